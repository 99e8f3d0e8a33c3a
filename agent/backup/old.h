/* backup/old - prunes backups by a retention policy, for the method and for jobs. */
#pragma once

#include "backend/backup/prune.h"
#include "backend/wire/params/backup.h"

/* Returns TRUE if the backup is of guest: vm/100, 100, or its name in the backup. NULL matches
 * any. */
gboolean backup_belongs_to_guest(const Backup *backup, const char *guest);
/* Returns a job's retention policy. */
PruneKeep backup_retention_from_params(const BackupAllParams *params);
/* "3 last, 7 daily". The caller frees it. */
char *backup_retention_describe(const BackupAllParams *params);

/* Backups that a job's retention neither prunes nor counts: those of other jobs, and those of
 * other programs, such as Proxmox VE's for a guest with the same number. */
typedef struct {
    WireStrings jobs;
    gboolean copies; /* a copy job: it owns all copied backups, regardless of origin */
} BackupSpared;

/* Deletes the backups, of all guests or of one, that the policy does not keep; with preview,
 * only reports them. spared is NULL for a manual prune. Returns a new array of {id, name, kept,
 * why}. */
json_t *backup_prune(BackupStore *store, const PruneKeep *keep, const char *of,
                     const BackupSpared *spared, gboolean preview, GError **error);
/* Like backup_prune(), for the given backups, in backup_list() order. A preview needs no
 * store. */
json_t *backup_prune_among(BackupStore *store, const GPtrArray *all, const PruneKeep *keep,
                           const char *of, const BackupSpared *spared, gboolean preview,
                           GError **error);
