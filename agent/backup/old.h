/* backup/old - deleting the backups that a rule does not keep: for the method and for jobs. */
#pragma once

#include "backend/backup/prune.h"

/* A guest as vm/100, 100, or its name in the backup; NULL: any. */
gboolean backup_is_of(const Backup *backup, const char *guest);
/* The parameters last, hourly, ... with a prefix: "keep_". */
PruneKeep backup_keep_read(const json_t *params, const char *prefix);
/* Deletes those of every guest, or of one, that the rule does not keep; with preview it only
 * says so. Backups made by a job in `spared` (an array of names, or NULL) stay and do not
 * count. A new array of {id, name, kept, why}. */
json_t *backup_prune(const Datastore *store, const PruneKeep *keep, const char *of,
                     const json_t *spared, gboolean preview, GError **error);
