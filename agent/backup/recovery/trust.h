/* backup/recovery/trust - what a backup may do without `trust`. Whoever can write to a storage
 * can put a backup there, so:
 *
 *  - a storage that encrypts yields only backups that a key of this cluster has signed;
 *  - an unsigned backup that is not on record as this cluster's gets no more than a guest from
 *    a second site (untrusted.h).
 *
 * All refusals are WIRE_ERROR_STATE, for the field "trust". */
#pragma once

#include "agent/task/kind.h"
#include "backend/backup/backup.h"
#include "backend/guest/backup/source.h"

/* For a listing, which has no keys: whether the backup lacks a signature that its storage in
 * the catalog demands. Only reading the backup proves one. Pure. */
gboolean backup_trust_lacks_signature(const json_t *storages, const char *storage,
                                      const Backup *backup);

/* Applies the first rule. */
gboolean backup_trust_check_signature(const BackupStore *store, const char *backup,
                                      gboolean is_signed, GError **error);

/* Applies the second rule, for a task that would run the guest in `source`. allows_root: the
 * caller has asked for a privileged container, or cannot be asked. Blocks. */
gboolean backup_trust_check_privileges(const TaskRequest *request, const BackupStore *store,
                                       const RestoreSource *source, gboolean allows_root,
                                       GError **error);
