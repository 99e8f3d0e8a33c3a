/* filesystem/mount - creates, mounts and grows the ext4 file system in a raw volume.
 *
 * `path` is FILESYSTEM_MOUNTS/STORAGE/NAME. It exists only while the volume is mounted there,
 * so it is never mistaken for an empty volume. It is mounted only while a process holds it or a
 * container is starting. A running container has mounts of its own, which end with it however
 * it dies: a fenced node has nothing left to write.
 *
 * On a shared storage, ext4's multiple-mount protection (MMP) refuses a second node. After a
 * crash it delays the next mount by up to a minute.
 *
 * All functions block, and must run in the node's own mount namespace: not in the agent. */
#pragma once

#include "backend/storage/driver.h"

#define FILESYSTEM_MOUNTS          "/run/gantry-volumes"
#define FILESYSTEM_BYTES_PER_INODE 16384 /* mkfs.ext4's default */

typedef struct {
    const VolumeLocator *raw;
    gboolean shared;
    gboolean copied; /* just copied or rolled back, so its ext4 multi-mount marker is stale */
    gboolean grow;   /* before mounting, grow the file system to fill the volume */
    const VolumeSpec *format; /* if not NULL, run mkfs first; the spec gives the root's owner */
} FilesystemSource;

/* Mounts the volume, and keeps it mounted until this process releases it or ends. */
gboolean filesystem_acquire_mount(const char *path, const FilesystemSource *source,
                                  GError **error);
gboolean filesystem_is_held_by_this_process(const char *path);
/* Keeps a volume that this process acquired mounted after the process exits, for two minutes or
 * until a process of the same session calls this with `starting` FALSE. */
void filesystem_set_guest_starting(const char *path, gboolean starting);
/* Unmounts the volume unless others hold it. Returns TRUE if nothing on this node uses it. */
gboolean filesystem_release_mount(const char *path);
/* Like filesystem_release_mount(), but waits a while for other users, then WIRE_ERROR_BUSY. */
gboolean filesystem_unmount_when_unused(const char *path, GError **error);
void filesystem_release_all_mounts(void);
/* Unmounts the volumes that killed processes and containers left in a storage's directory. */
void filesystem_unmount_unused(const char *directory);

/* Whether a filesystem_acquire_mount() volume has no free inodes, or almost no free blocks. */
gboolean filesystem_is_full(const char *path);
/* Whether an image file's storage is too full to mount it: replaying the journal writes to the
 * file's holes. */
gboolean filesystem_image_storage_is_full(const VolumeLocator *raw);

/* Grows a file system from filesystem_acquire_mount() to fill its volume, which has at least
 * `size` bytes. */
gboolean filesystem_grow(const char *path, guint64 size, GError **error);
/* Gets the bytes of the volume, and those that are not free in its file system. raw_path is
 * read if the volume is not mounted. Returns FALSE if neither is possible. */
gboolean filesystem_get_size_and_usage(const char *path, const char *raw_path, guint64 *size,
                                       guint64 *used);

/* Calls use() on the volume's unmounted block device, e.g. to check it; this node cannot mount
 * it meanwhile. WIRE_ERROR_BUSY if it is mounted here. */
typedef gboolean (*FilesystemUse)(const char *device, gconstpointer user, GError **error);
gboolean filesystem_run_while_unmounted(const char *path, const VolumeLocator *raw,
                                        FilesystemUse use, gconstpointer user, GError **error);
