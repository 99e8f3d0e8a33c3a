/* filesystem/ext4 - formats, checks and measures the ext4 file system on a block device. The
 * caller holds the volume's lock (mount_users.h). All functions block. */
#pragma once

#include "backend/storage/filesystem/mount.h"

#define EXT4_BLOCK 4096 /* bytes, in each file system that Gantry makes */

/* Makes an unmounted device ready to be mounted at path: formats it, or else sets up its
 * multiple-mount protection, and repairs and grows it as needed. */
gboolean ext4_prepare_for_mount(const char *device, const char *path,
                                const FilesystemSource *source, GError **error);
/* Call after e2fsck. It creates lost+found for the node's root, so an unprivileged container
 * could neither read nor chown it. A file system that still has errors is left as it is. */
gboolean ext4_fix_lost_and_found(const char *device, GError **error);

/* Both return the free bytes, or -1. The superblock of a mounted file system is stale. */
gint64 ext4_get_free_bytes_mounted(const char *device);
gint64 ext4_get_free_bytes_unmounted(const char *device);
