/* pxar/before - the last backup's archive, walked beside the tree that is being
 * saved. Both are in the order of names, so one pass over the old metadata is enough and
 * nothing of it is kept.
 */
#pragma once

#include "backend/backup/pxar/private.h"

#include <sys/stat.h>

/* What proves that a file is unchanged: volume, inode and ctime in nanoseconds, as they are
 * stored (little-endian). All zeros proves nothing. */
typedef struct {
    guint64 volume, inode, changed;
} Stamp;

/* volume: archive_volume() of the file's directory, which is on `device`. */
Stamp before_stamp(const struct stat *status, guint64 volume, dev_t device);

typedef struct BeforeWalk BeforeWalk;

/* NULL when there is nothing to compare with. */
BeforeWalk *before_walk_new(const Archive *before);
void before_walk_free(BeforeWalk *walk);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(BeforeWalk, before_walk_free)

/* The old entry of that name in the directory that the walk is in, whose entries have that
 * depth. Names must be asked for in their order. NULL: there was none. */
const ArchiveEntry *before_walk_find(BeforeWalk *walk, guint depth, const char *name);
/* Into the directory that was found last, or that is the root. */
void before_walk_enter(BeforeWalk *walk);
/* Past the end of the directory whose entries have that depth. */
void before_walk_leave(BeforeWalk *walk, guint depth);

/* Returns whether the entry found last is the same file, with unchanged content. */
gboolean before_walk_is_same(BeforeWalk *walk, const struct stat *status, const Stamp *stamp);

/* Walks the tree once and returns, for each chunk of the old payload, whether it is worth
 * reusing. */
gboolean *before_survey(const ArchiveSource *source);
