/* backup/restore - the task backup.restore.
 *
 * A restored guest is made as any other (agent/guest/create/create.h): it gets its number
 * first, and its volumes are named after it, on a storage of any kind. What a restore that does
 * not end has made goes again. A new guest gets the saved tags, notes, pool and template flag;
 * one whose place is taken keeps its own. It also gets the saved number, UUID and MAC
 * addresses, each unless a guest of the cluster has it.
 */
#pragma once

#include "agent/rpc/request.h"
#include "backend/wire/params/backup.h"

/* What a backup says of its guest. */
typedef struct SavedGuest SavedGuest;

/* Blocks. */
SavedGuest *backup_restore_inspect(const json_t *storages, const BackupRestoreParams *params,
                                   GError **error);
void saved_guest_free(gpointer saved);
/* Answers the request with the task for such a guest. */
void backup_restore_begin(Request *request, const SavedGuest *saved);
