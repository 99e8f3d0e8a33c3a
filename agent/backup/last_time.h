/* backup/last_time - keeps the names of a guest's backups distinct across storages.
 *
 * A name counts whole seconds, and finds its backup without a storage, so two storages may have
 * the same name only for copies of one backup. A store can only avoid its own names. The node
 * therefore notes the time of each guest's last backup, until it reboots. */
#pragma once

#include "backend/backup/backup.h"

/* Like backup_writer_new(), but also dated after this node's last backup of the group, wherever
 * that went. The caller holds the guest's lock. */
BackupWriter *backup_begin_after_last(BackupStore *store, const char *group, const Job *job,
                                      GError **error);
