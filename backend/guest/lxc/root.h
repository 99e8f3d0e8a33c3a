/* guest/lxc/root - a new container's root file system: unpacking a template into it, and what
 * is written in it so that the system inside knows its name, network and who may log in.
 *
 * A template is somebody else's work. It is unpacked by tar inside of the container's own
 * mapping of users, so nothing in it can be more than the container may be; and files are
 * opened as if the directory were /, so a symbolic link in it leads nowhere else.
 */
#pragma once

#include "backend/job/job.h"

#include <sys/types.h>

/* Users of the container are those of the node from first on; first 0: the same ones. */
typedef struct {
    uid_t first;
    guint count;
} LxcMapping;

/* What /etc/subuid and /etc/subgid give to root; gives it a part when it has none. */
gboolean lxc_mapping_find(LxcMapping *mapping, const Job *job, GError **error);
/* Whether root has none yet; then this is the part that it would get. */
gboolean lxc_mapping_foresee(LxcMapping *mapping);

/* The first of them: the container's root. */
gboolean lxc_root_user(const Job *job, uid_t *user, GError **error);

gboolean lxc_root_unpack(const char *root, const char *archive, const LxcMapping *mapping,
                         const Job *job, GError **error);

typedef struct {
    const char *name;     /* its host name; NULL: as it is */
    const json_t *before; /* its fields until now; NULL: the container is new */
    const json_t *after;
    const char *password; /* root's, a hash; NULL: as it is */
    const json_t *keys;   /* of SSH, that root gets; may be NULL */
} LxcInside;

/* Writes what changes, also while the container runs. Where the system inside can't set its
 * network up, the addresses go into config. WIRE_ERROR_CONFLICT when somebody has written the
 * network's file by hand. */
gboolean lxc_root_write(const char *root, const LxcInside *inside, GString *config,
                        GError **error);
/* After a copy: its host name, no machine's identity, and SSH host keys of its own. */
gboolean lxc_root_renew(const char *root, const char *name, const Job *job, GError **error);
/* Whether init is busybox's, which has signals of its own. */
gboolean lxc_root_has_busybox(const char *root);
