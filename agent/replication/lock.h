/* replication/lock - runs are no tasks, so a lock of the kernel keeps the two apart.
 *
 * Each task on a guest shares the guest's lock for as long as its process lives. A run has it
 * alone, and gives way: it is told to stop by SIGTERM, and killed if it does not.
 */
#pragma once

#include "backend/base/job.h"

/* For a run; WIRE_ERROR_BUSY. ousts: an older run gives way. */
gboolean replica_lock_run(int number, gboolean ousts, GError **error);
/* For a task. A run gets so many milliseconds to end by itself. WIRE_ERROR_BUSY when it hangs
 * in the kernel. */
gboolean replica_lock_task(int number, guint patience, const Job *job, GError **error);
/* Within a task: no other process of this node sends the guest, or repairs it, until this one
 * gives that up or ends. FALSE: one does. */
gboolean replica_lock_work(int number, gboolean take_it);
