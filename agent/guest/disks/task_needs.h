/* disks/task_needs - how the process of a task asks who needs a path: its own agent knows the
 * cluster (method cluster.needs). An agent that is just being started anew is waited for. */
#pragma once

#include "agent/task/kind.h"
#include "backend/guest/needs.h"

/* Both must outlive the door. */
GuestNeedsDoor task_needs_door(const TaskRequest *request);
