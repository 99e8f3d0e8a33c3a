/* backup/dump - backups in vzdump archive format (--format vzdump).
 *
 * The guest is first backed up as usual, into a temporary staging datastore, and the archive is
 * written from there. So the guest is held no longer than usual, and a container can be read in
 * several passes, which a stream would not allow. */
#pragma once

#include "agent/task/kind.h"
#include "backend/backup/store.h"

/* Returns TRUE if the parameter `format` requests a vzdump archive. Accepts NULL. */
gboolean backup_format_is_vzdump(const char *format);
/* Opens a storage's datastore, or its vzdump archives if format requests them. create: like
 * backup_storage_open_or_create(). */
BackupStore *backup_open_store_for_format(const json_t *storages, const char *storage,
                                          const char *format, gboolean create, GError **error);

/* Creates the task's staging datastore, next to the archives of `dumps` or on the task's
 * scratch storage. The task must have a journal, so that a recovery removes it. */
BackupStore *backup_create_vzdump_staging_store(const TaskRequest *request, BackupStore *dumps,
                                                GError **error);
/* Writes the archive for the staged backup that `result` names, and updates result to name the
 * archive. */
gboolean backup_write_vzdump_from_staging(BackupStore *stage, BackupStore *dumps,
                                          const Job *job, json_t *result, GError **error);
/* Removes the staging datastore, and any partial archive of the backup `staged` (may be NULL)
 * left by a killed task. *archive (g_free; may be NULL) gets the archive's name if it is
 * complete, else NULL. */
gboolean backup_remove_vzdump_staging(const TaskRequest *request, BackupStore *dumps,
                                      const char *staged, char **archive, GError **error);
