/* live/protection - protects a backup from deletion and pruning during its live restores.
 *
 * The flag is in the backup store, so it also holds against other nodes and a server's own
 * jobs. The last of this node's restores clears it, unless it was set before. A store that
 * refuses either, such as a read-only one, causes only a warning. The functions block, change
 * the VM's record, and need the backup to be closed: a server locks one that is being read. */
#pragma once

#include "agent/task/kind.h"
#include "backend/backup/store.h"

gboolean live_restore_protect_backup(const TaskRequest *request, BackupStore *store,
                                     json_t *record, const Job *job, GError **error);
gboolean live_restore_release_backup(const TaskRequest *request, json_t *record, const Job *job,
                                     GError **error);
/* Fails instead of warning, so that it can be repeated. */
gboolean live_restore_try_release_backup(const TaskRequest *request, json_t *record,
                                         GError **error);

/* Fails with WIRE_ERROR_BUSY if a restore on this node would clear the user's protection. */
gboolean live_restore_check_user_may_protect(const BackupStore *store, const char *backup,
                                             GError **error);
