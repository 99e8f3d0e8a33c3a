/* live/protection - protects a backup from deletion and pruning during its live restores.
 *
 * The flag is in the backup store, so it holds against other clusters and a server's own
 * jobs; this cluster also has agent/backup/live/holds.h. The last of this node's restores
 * clears it, unless it was set before. A store that refuses either, such as a read-only one,
 * causes only a warning. The functions block, change the VM's record, and need the backup to be
 * closed: a server locks one that is being read. */
#pragma once

#include "agent/task/kind.h"
#include "backend/backup/store.h"

gboolean live_restore_protect_backup(const TaskRequest *request, BackupStore *store,
                                     json_t *record, GError **error);
gboolean live_restore_release_backup(const TaskRequest *request, json_t *record, const Job *job,
                                     GError **error);
/* Fails instead of warning, so that it can be repeated. */
gboolean live_restore_try_release_backup(const TaskRequest *request, json_t *record,
                                         GError **error);

/* Returns a warning (g_free) if the store has refused the flag, or NULL. Does not block. */
char *live_restore_describe_missing_protection(const json_t *record);
void live_restore_warn_if_unprotected(const TaskRequest *request, const Job *job);

/* Fails with WIRE_ERROR_BUSY if a restore on this node would clear the user's protection. */
gboolean live_restore_check_user_may_protect(const BackupStore *store, const char *backup,
                                             GError **error);
