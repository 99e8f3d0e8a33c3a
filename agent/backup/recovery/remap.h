/* backup/recovery/remap - maps the storages and bridges of a guest in a backup to those of this
 * cluster. A restore and a site's plan ask the same functions. renames: see
 * backend/guest/spec/renames.h. */
#pragma once

#include "backend/guest/backup/restore.h"

/* Returns the storage for a disk of the backup, borrowed; NULL stands for the default. facts:
 * those in the backup, if they are to name the disk's old storage in place of disk->storage; or
 * NULL. */
const char *backup_remap_storage(WireStrings renames, const json_t *facts,
                                 const GuestDiskSpec *disk);
/* Renames the bridges of the NICs that `present`, which may be NULL, does not have. */
gboolean backup_remap_bridges(WireStrings renames, GuestSpec *spec, const GuestSpec *present,
                              GError **error);

/* Checks the parameters `storages` and `bridges` of backup.restore, and applies the latter. */
gboolean backup_remap_apply(const json_t *params, const GuestTransition *parts, GError **error);
