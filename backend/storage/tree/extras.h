/* tree/extras - what cp and rsync do not copy of a tree: nested btrfs subvolumes with
 * their limits, and file flags (chattr(1)).
 *
 * A copy reads the extras of its source, prepares the target, copies the files, and applies the
 * extras. They are JSON, so that another node can be the target:
 *
 *   [{"path": "./srv/db", "directory": B, "flags": N, "subvolume": B, "read_only": B,
 *     "limit": BYTES}, ...]
 *
 * parents first, with paths escaped as in a URI and flags as in linux/fs.h. They are not
 * trusted: no path leads out of the target. What only btrfs has (subvolumes, limits, the flags
 * C, c and m) is a warning of the job where the target cannot have it; any other flag is an
 * error there.
 */
#pragma once

#include "backend/base/job.h"

/* A new array. WIRE_ERROR_STATE when a file system is mounted in the tree: no copy would have
 * its files. */
json_t *tree_extras_read(const char *top, const Job *job, GError **error);

/* Whether any entry has that key set, as "subvolume". */
gboolean tree_extras_have(const json_t *extras, const char *key);
/* Whether tree_extras_apply() would fail where no flag can be set. */
gboolean tree_extras_need_flags(const json_t *extras);

/* Creates the entries that must exist before the files are copied. Existing ones are kept. */
gboolean tree_extras_prepare(const char *top, const json_t *extras, GError **error);
/* Applies the extras. Call it last, since files may be immutable afterwards. */
gboolean tree_extras_apply(const char *top, const json_t *extras, const Job *job,
                           GError **error);

/* Checks that each file in to has the extended attributes and ACLs of its original in from. */
gboolean tree_extras_compare_attributes(const char *from, const char *to, GError **error);
