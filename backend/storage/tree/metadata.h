/* tree/metadata - the metadata of a tree that cp and rsync do not copy: nested btrfs subvolumes
 * with their limits, and file flags (chattr(1)).
 *
 * A copy reads the extras of its source, prepares the target, copies the files, and applies the
 * extras. They are JSON, so that another node can be the target:
 *
 *   [{"path": "./srv/db", "directory": B, "flags": N, "subvolume": B, "read_only": B,
 *     "limit": BYTES}, ...]
 *
 * parents first, with paths escaped as in a URI and flags as in linux/fs.h. They are not
 * trusted: no path leads out of the target. If the target lacks a btrfs feature (subvolumes,
 * limits, the flags C, c and m), the job gets a warning; any other flag that cannot be set is
 * an error.
 */
#pragma once

#include "backend/base/job.h"

/* Returns the directory tree's extras (nested subvolumes and chattr flags) as a new array.
 * Fails with WIRE_ERROR_STATE if a file system is mounted inside the tree, since a copy would
 * lack its files. */
json_t *dir_tree_read_inode_attrs(const char *top, const Job *job, GError **error);

/* Creates the paths in `extras` that must exist before the file copy. Keeps existing ones. */
gboolean dir_tree_precreate_btrfs_inodes(const char *top, const json_t *extras, GError **error);
/* Applies the metadata from dir_tree_read_inode_attrs(). Call it last: it may make files
 * immutable. */
gboolean dir_tree_apply_inode_attrs(const char *top, const json_t *extras, const Job *job,
                                    GError **error);

/* Gives each file in `to` the extended attributes and ACLs of its original in `from`. */
gboolean dir_tree_copy_xattrs(const char *from, const char *to, GError **error);
