/* live/begin - what backup.restore adds for a live restore (backend/guest/backup/live.h).
 *
 * It defines the VM with empty volumes, writes the record, and starts the VM. That start
 * submits backup.restore_resume (tasks.c), which does the rest. Until the VM is defined, the
 * record is only in the task's journal. All functions block.
 *
 * A VM that is replaced keeps its snapshots, its replicas and high availability. It cannot fail
 * over meanwhile, since only its node has its writes. */
#pragma once

#include "agent/task/kind.h"
#include "backend/guest/backup/restore.h"

/* Refuses what cannot be restored live, and adds the record to the journal. Returns the array
 * for GuestRestore.live_disks, which the journal owns. */
json_t *live_restore_prepare(const TaskRequest *request, const BackupStore *store,
                             const RestoreSource *source, json_t *journal, GError **error);
/* Call before a VM is replaced, or that is planned. Outdates its replicas, and adds the volumes
 * with its snapshots to the journal. */
gboolean live_restore_prepare_replacement(const TaskRequest *request,
                                          const GuestRestore *restore,
                                          const GuestTransition *parts, GError **error);
/* Call once the VM is defined. Does nothing for the journal of an ordinary restore. */
gboolean live_restore_commit(const TaskRequest *request, const json_t *journal, const Job *job,
                             GError **error);
/* Commits the restore and sets *continues if the VM was defined; else deletes the overlays. */
gboolean live_restore_recover(const TaskRequest *request, const json_t *journal, const Job *job,
                              gboolean *continues, GError **error);
