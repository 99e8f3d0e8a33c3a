/* rules/restoring - what a VM may do while its live restore (backend/guest/backup/live.h) is
 * unfinished. Only this node's task can present its whole disks, so nothing may copy, move or
 * change them or the definition. The VM may be started and stopped. */
#pragma once

#include "agent/task/kind.h"

/* Fails with WIRE_ERROR_STATE if the guest is being restored. Reads only a local directory. */
gboolean guest_check_not_restoring(const char *native, const char *name, GError **error);

/* The same check for a task that is about to run, unless its kind is allowed. Blocks. */
gboolean guest_restoring_admit_task(const TaskKind *kind, const TaskRequest *request,
                                    const Job *job, GError **error);

/* Before the start of a guest that is being restored: waits until its disks are exported, and
 * resumes the restore if necessary. They are not merged until this process exits. Blocks. */
gboolean guest_restoring_prepare_start(const TaskRequest *request, const Job *job,
                                       GError **error);
