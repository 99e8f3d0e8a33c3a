/* backup/place - the store of backups that a storage has.
 *
 * A storage that is a datastore itself, as one that Proxmox Backup Server has made, is used as
 * it is; in any other one the directory "backup" is. Storages that are no directory can't hold
 * backups.
 */
#pragma once

#include "backend/backup/backup.h"

/* storages: the catalog, as agent/storage/catalog.h has it and the settings of tasks. storage:
 * NULL for the oldest that was made for backups, else the oldest; but if that lacks `backup`
 * (a name, or NULL) and another has it, that one. Blocks.
 *
 * WIRE_ERROR_NOT_FOUND, with the field "storage" when it is not one for backups and without
 * when it has none yet; WIRE_ERROR_AMBIGUOUS; and why the storage is offline: no backup goes
 * into an empty mount point. */
BackupStore *backup_place_open(const json_t *storages, const char *storage, const char *backup,
                               GError **error);
/* The same for a new backup: the store is made if it is not there. */
BackupStore *backup_place_create(const json_t *storages, const char *storage, GError **error);
/* All backups of a storage, as backup_list(); none if it has no store yet. */
GPtrArray *backup_place_list(const json_t *storages, const char *storage, GError **error);
