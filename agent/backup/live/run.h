/* live/run - brings a live restore (backend/guest/backup/live.h) from any state to its end.
 *
 * Both are a TaskKind.run. They need no journal: after a failure or a kill, the record and the
 * VM's definition tell the next run where to continue. */
#pragma once

#include "agent/task/kind.h"

/* Exports the disks, copies the backup into their volumes, and merges the VM's writes. */
gboolean live_restore_run(const TaskRequest *request, const Job *job, json_t **result,
                          GError **error);
/* Deletes the unfinished disks of a stopped VM. */
gboolean live_restore_abandon(const TaskRequest *request, const Job *job, json_t **result,
                              GError **error);
