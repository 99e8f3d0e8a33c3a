/* tree/subvolume - manages btrfs subvolumes with the kernel's ioctls (linux/btrfs.h).
 *
 * A subvolume is a directory that can be snapshotted instantly. `folder` is a directory
 * descriptor, and names are relative to it. Errors are returned as an errno, or 0 on success.
 */
#pragma once

#include <glib.h>

gboolean subvolume_fd_is_btrfs(int directory); /* whether the directory is on btrfs */
gboolean subvolume_path_is_on_btrfs(const char *path);
gboolean subvolume_fd_is_root(int directory); /* accepts O_PATH */
/* Returns the subvolume's permanent ID within its file system; 0 if it is not a subvolume. */
guint64 subvolume_id(int directory);

int subvolume_create(int folder, const char *name);
/* Snapshots the subvolume that is open as `from`, within the same file system. */
int subvolume_snapshot(int folder, const char *name, int from, gboolean read_only);
/* Returns ENOTEMPTY if it has nested subvolumes; see nested.h. */
int subvolume_destroy(int folder, const char *name);
/* Sets the subvolume's size limit. ENOTCONN: quotas are off. ENOTDIR: a plain directory. */
#define SUBVOLUME_NO_LIMIT G_MAXUINT64
int subvolume_set_limit(int subvolume, guint64 bytes);
guint64 subvolume_get_limit(int subvolume); /* 0: no limit, or not a subvolume */

/* Returns the bytes that count against the limit, as of the last commit; 0 without quotas. */
guint64 subvolume_get_usage(int subvolume);
int subvolume_enable_quotas(int directory); /* enables them for the whole file system */
/* Writes the file system's metadata to disk, without waiting for the data of other files. */
int subvolume_commit(int directory);
gboolean subvolume_is_read_only(int subvolume);
int subvolume_set_read_only(int subvolume, gboolean read_only);
