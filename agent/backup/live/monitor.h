/* live/monitor - keeps a task running for each unfinished live restore of this node.
 *
 * A failed task is submitted again after a growing pause, or at once when a storage has come
 * back. A cancelled one is not, until the agent restarts. The VM has the alarm guest/ID/restore
 * meanwhile: a warning while the task copies, and otherwise an error. Without such a restore,
 * the monitor does nothing. There is one monitor in the agent, in its main loop. */
#pragma once

#include "agent/agent.h"
#include "agent/local/task_info.h"

#define LIVE_RESTORE_METHOD "backup.restore_resume"

void live_restore_monitor_start(Agent *agent);
/* The main loop must not run afterwards. */
void live_restore_monitor_stop(void);
/* Call when a restore may have begun. */
void live_restore_monitor_wake(void);

/* Returns the guest's newest task of LIVE_RESTORE_METHOD, borrowed; or NULL. */
const TaskInfo *live_restore_find_task(const Agent *agent, const char *id);
