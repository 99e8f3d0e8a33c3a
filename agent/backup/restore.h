/* backup/restore - the task backup.restore.
 *
 * A restored guest is made as any other (agent/guest/create.h): it gets its number first, and
 * its volumes are named after it, on a storage of any kind. What a restore that does not end
 * has made goes again. A new guest gets the saved tags, notes, pool and template flag; one
 * whose place is taken keeps its own. It also gets the saved number, UUID and MAC addresses,
 * each unless a guest of the cluster has it.
 */
#pragma once

#include "agent/rpc/request.h"
#include "backend/wire/params/backup.h"

/* What the backup that params name says of its guest: {type, name, document, identity}.
 * Blocks. */
json_t *backup_restore_look(const json_t *storages, const BackupRestoreParams *params,
                            GError **error);
/* Answers the request with the task for such a guest. */
void backup_restore_begin(Request *request, const json_t *saved);
