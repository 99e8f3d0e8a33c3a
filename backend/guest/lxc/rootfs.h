/* guest/lxc/rootfs - accesses a container's root file system from the host.
 *
 * Everything in it is untrusted, and may change at any moment. Paths are relative, and are
 * resolved as if the directory were /, so a symbolic link cannot escape to the host. Only
 * regular files are read or written. New files belong to the container's root.
 *
 * Errors are WIRE_ERROR_STORAGE, and name the path as the container sees it. */
#pragma once

#include <glib.h>
#include <sys/stat.h>

typedef struct LxcRootfs LxcRootfs;

LxcRootfs *lxc_rootfs_open(const char *path, GError **error);
/* For a root that no configuration names yet. Its files are not flushed one by one, since
 * lxc_config_create() flushes them all before the container exists. */
LxcRootfs *lxc_rootfs_open_new(const char *path, GError **error);
void lxc_rootfs_free(LxcRootfs *root);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(LxcRootfs, lxc_rootfs_free)

/* Whether the path exists, following symlinks. */
gboolean lxc_rootfs_exists(const LxcRootfs *root, const char *path);
/* Whether the path is a dangling symlink, such as one into the container's /run. */
gboolean lxc_rootfs_is_dangling_symlink(const LxcRootfs *root, const char *path);
/* Returns the path's base name after resolving all symlinks, or NULL. The caller frees it. */
char *lxc_rootfs_realpath_basename(const LxcRootfs *root, const char *path);
/* Returns the absolute path (g_free) in the container without symlinks, or NULL if it is
 * missing. */
char *lxc_rootfs_resolve(const LxcRootfs *root, const char *path);
/* Returns a descriptor for reading, or -1. */
int lxc_rootfs_open_directory(const LxcRootfs *root, const char *path);
/* These return a modification time in microseconds since 1970; 0 if the file is missing. */
gint64 lxc_rootfs_get_mtime(const LxcRootfs *root, const char *path);
gint64 lxc_rootfs_status_to_mtime(const struct stat *status);

/* Returns the file's text (g_free), or "" if it is missing. Returns NULL if it is not a regular
 * file, not text, or larger than 16 MiB. */
char *lxc_rootfs_read_file(const LxcRootfs *root, const char *path, GError **error);
/* Reads the first bytes of a regular file. Returns FALSE if it does not have that many. */
gboolean lxc_rootfs_read_head(const LxcRootfs *root, const char *path, void *head,
                              size_t length);
/* Writes a file durably. An existing file keeps its owner and mode. Missing directories are
 * created, private ones when their names begin with a dot. */
gboolean lxc_rootfs_write_file(const LxcRootfs *root, const char *path, mode_t mode,
                               const char *text, GError **error);
gboolean lxc_rootfs_write_data(const LxcRootfs *root, const char *path, mode_t mode,
                               const void *data, size_t length, GError **error);
/* Creates a symlink unless the path already exists. */
gboolean lxc_rootfs_create_symlink(const LxcRootfs *root, const char *path, const char *target,
                                   GError **error);
/* Removes the path without following a final symlink. A missing file is not an error. */
gboolean lxc_rootfs_remove(const LxcRootfs *root, const char *path, GError **error);
