/* spec/root_ops - operations on the files of a container's root: what a new volume covers, and
 * the steps of guest.update (agent/guest/change/update.c). GuestDriver.roots has the table.
 *
 * All functions block, and must run in their own process. */
#pragma once

#include "backend/guest/driver.h"
#include "backend/guest/spec/spec.h"

/* An OCI image. volumes: the directories in which it keeps data. */
#define GUEST_ROOT_IMAGE(X) X(TEXT, digest) X(STRINGS, volumes) X(STRINGS, env)
WIRE_STRUCT(GuestRootImage, guest_root_image, GUEST_ROOT_IMAGE)

/* The files at or below a path that were written since the image was unpacked. is_data: an
 * image names the path as a volume. Only such a path is listed without any files. */
#define GUEST_ROOT_FILES(X)                                                                    \
    X(TEXT, path) X(INTEGER, files) X(INTEGER, bytes) X(BOOLEAN, is_data)
WIRE_STRUCT(GuestRootFiles, guest_root_files, GUEST_ROOT_FILES)

typedef struct GuestRootOps {
    /* Gives an empty volume, before it is attached, the owner and mode of the directory that it
     * will cover. Copies the files there if disk->takes_files, and otherwise warns of them. */
    gboolean (*prepare_volume)(const char *native, const GuestSpec *old,
                               const GuestDiskSpec *disk, const Job *job, GError **error);
    /* Returns a new GuestRootImage for docker://REFERENCE, or for the path of an archive. */
    json_t *(*inspect_image)(const char *template, const Job *job, GError **error);
    /* Unpacks any template into an empty directory. GuestDriver.create takes a copy of that as
     * a root with `is_from_cache`. owner: the node's UID of the container's root user. Sets
     * *digest (g_free) for an OCI image. */
    gboolean (*unpack_for_cache)(const char *root, const char *template, uid_t owner,
                                 const Job *job, char **digest, GError **error);

    /* Fails with WIRE_ERROR_STATE unless the guest is an application from an OCI image. The
     * functions below take only a spec that has passed. */
    gboolean (*check_replaceable)(const GuestSettings *settings, const GuestSpec *spec,
                                  GError **error);
    /* Returns the node's UID of the container's root user. */
    uid_t (*get_owner)(const GuestSpec *spec);
    /* Returns a new array of GuestRootFiles for what lies outside the mounts, without temporary
     * files. data_paths: the new image's volumes. */
    json_t *(*survey)(const GuestSpec *spec, WireStrings data_paths, GError **error);
    /* Adds to spec the settings that the container has only in an edited /sbin/init. */
    gboolean (*convert)(GuestSpec *spec, const json_t *image, const Job *job, GError **error);
    /* Unpacks the `archive` of spec's empty root, gives that the old root's identity, and sets
     * the image's fields. Returns the definition (g_free) for it; the guest is not changed. */
    char *(*fill)(const char *native, const GuestSpec *old, GuestSpec *spec, const Job *job,
                  GError **error);
    /* Replaces a stopped guest's definition atomically, if that is still `before`. */
    gboolean (*replace)(const char *native, const char *before, const char *text,
                        GError **error);
    /* Fails, with its status and last lines, if the application ends within that time. */
    gboolean (*wait_until_up)(const char *native, int seconds, const Job *job, GError **error);
    /* Returns a new summary of the guest as it is now. */
    GuestSummary *(*summarize)(const char *native, GError **error);
    /* Turns a shutdown that is under way into a reboot. FALSE if the guest's init cannot. */
    gboolean (*restart_after_shutdown)(const char *native);
    /* Waits for a start or stop that is under way, and removes a killed task's download. */
    void (*settle)(const char *native);
} GuestRootOps;

extern const GuestRootOps guest_root_ops_lxc;
