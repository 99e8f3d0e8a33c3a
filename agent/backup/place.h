/* backup/place - the stores of backups that a storage has.
 *
 * A storage that is a datastore itself, as one that Proxmox Backup Server has made, is used as
 * it is; in any other one the directory "backup" is. The archives of vzdump in "dump" are a
 * second store, and a backup's name says in which it is. A storage of the kind pbs is one
 * store. Others that are no directory can't hold backups. A store that is opened has the
 * cluster's keys (agent/storage/encryption.h).
 */
#pragma once

#include "backend/backup/backup.h"
#include "backend/guest/backup/source.h"

/* storages: the catalog, as agent/storage/catalog.h has it and the settings of tasks. storage:
 * NULL for the oldest that was made for backups, else the oldest; but if that lacks `backup`
 * (a name, or NULL) and another has it, that one. Blocks.
 *
 * WIRE_ERROR_NOT_FOUND, with the field "storage" when it is not one for backups and without
 * when it has none yet; WIRE_ERROR_AMBIGUOUS; and why the storage is offline: no backup goes
 * into an empty mount point. */
BackupStore *backup_place_open(const json_t *storages, const char *storage, const char *backup,
                               GError **error);
/* The same for work on all backups, or all vzdump archives, of a storage. *store is NULL if it
 * has had none yet. WIRE_ERROR_NOT_FOUND without a field if they were there and are not. */
gboolean backup_place_open_whole(const json_t *storages, const char *storage, gboolean archives,
                                 BackupStore **store, GError **error);
/* As backup_place_open(), for a new backup: the store is made if it is not there, and must have
 * its key. */
BackupStore *backup_place_create(const json_t *storages, const char *storage, GError **error);
/* The name of the storage that is meant when `storage` is NULL or empty; else that. Borrowed.
 * Does not block. */
const char *backup_place_choose(const json_t *storages, const char *storage, GError **error);
/* The backups of all its stores, as backup_list_rows(). */
gboolean backup_place_list(const json_t *storages, const char *storage, BackupRow row,
                           gconstpointer user, json_t *rows, GError **error);

/* The name of the storage that NULL stands for. Borrowed. Does not block. */
const char *backup_place_default(const json_t *storages, GError **error);
/* The group of a backup of any store, to be freed. WIRE_ERROR_PARAMS. Does not block. */
char *backup_place_group(const char *backup, GError **error);
/* The guest in a backup of a store that backup_place_open() has opened for it. The store and
 * the job must outlive it. */
GuestSource *backup_place_source(BackupStore *store, const char *backup, const Job *job,
                                 GError **error);
/* The directory of a storage for vzdump archives, which is made if it is missing. The caller
 * frees it. */
char *backup_place_dumps(const json_t *storages, const char *storage, GError **error);
