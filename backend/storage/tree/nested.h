/* tree/nested - snapshots and deletes a btrfs subvolume together with those nested in it.
 *
 * The kernel lists nested subvolumes, so the time does not depend on the number of files. The
 * tree is not trusted: no symbolic link is followed, and no mount is entered. Each function
 * returns 0 or an errno. ELOOP and ENAMETOOLONG mean that the tree is too deep; a walk
 * (tree.h) handles that.
 */
#pragma once

#include "backend/base/job.h"

/* Appends the paths (g_free) of the subvolumes directly nested in an open one, relative to it.
 * If one cannot be named, the others are still appended. */
int nested_subvolumes_list(int subvolume, GPtrArray *paths);

/* Makes `to` a writable snapshot of the subvolume `from`, without a size limit. Nested ones
 * keep their limits and stay read-only. The copy is on disk when this returns. A failure may
 * leave a part of it. ENOTDIR: `from` is no subvolume. EXDEV: it is on another file system. */
int nested_subvolumes_snapshot(const char *from, const char *to, const Job *job);

/* Deletes the subvolume at an absolute path. A failure may leave a part of it. */
int nested_subvolumes_destroy(const char *path);
