/* tree/snapshot - snapshots that are copies of a directory and lie beside it, as the
 * kinds dir and btrfs keep them.
 *
 * A rollback copies the snapshot to a stage beside the directory, and the two change places in
 * one step, so there is always a whole tree. `staged` is the identity of that copy: by it a
 * repeated call knows whether they have changed places already. All functions block.
 */
#pragma once

#include "backend/base/job.h"

/* What follows the directory's name and the separator in the names beside it; of char *. */
GPtrArray *tree_snapshots(const char *path, char separator);

/* Whether a rollback can put another directory in its place. */
gboolean tree_is_exchangeable(const char *path);
/* Whether a copy beside it shares its blocks, and so is made at once. */
gboolean tree_shares_blocks(const char *path);

/* As the driver's stage(), roll_back() and unstage(). The directory need not exist. */
gboolean tree_stage(const char *path, const char *copy, const Job *job, gint64 *staged,
                    GError **error);
gboolean tree_exchange(const char *path, gint64 staged, GError **error);
gboolean tree_unstage(const char *path, gint64 undo, GError **error);
