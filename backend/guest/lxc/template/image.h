/* template/image - reads an OCI image, and unpacks it into a container's root.
 *
 * A template is docker://REFERENCE, or the path of an archive in OCI's or Docker's format,
 * which may be compressed. Images are untrusted: umoci unpacks them within the container's ID
 * mapping.
 *
 * All functions block. Errors about the image name the field "template". */
#pragma once

#include "backend/guest/lxc/root.h"

typedef struct {
    char *digest;   /* sha256:HEX, as the registry reports it; or of an archive's manifest */
    json_t *config; /* the image's "config": Env, Entrypoint, Cmd, User, Volumes, ... */
} LxcImage;

void lxc_image_free(LxcImage *image);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(LxcImage, lxc_image_free)

gboolean lxc_image_is_oci(const char *template);

/* Downloads no layers. Fails if the image is for another architecture. */
LxcImage *lxc_image_inspect(const char *template, const Job *job, GError **error);

/* Fills the empty directory root with all of the image but /.gantry, which gets the list of
 * changes.h. A failure leaves files in root. */
LxcImage *lxc_image_unpack(const char *root, const char *template, const LxcSubidRange *mapping,
                           const Job *job, GError **error);

/* Returns the image's VOLUME paths, absolute and canonical, as a new array. */
json_t *lxc_image_list_volumes(const LxcImage *image);

/* Removes what killed processes have left in /var/tmp. Each download also does this. */
void lxc_image_remove_abandoned_downloads(void);
