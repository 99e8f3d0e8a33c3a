/* health/patches - what follows the update of a local guest's system (timeline/updates.h).
 *
 * A system that has been out of order since has the problem bad-update, and keeps the update's
 * snapshot. That of any other is deleted when it expires. Overdue security updates are the
 * problem unpatched. */
#pragma once

#include "agent/agent.h"
#include "agent/local/task_info.h"

/* Call every few seconds. It reads the documents only once a minute, or after a change. */
void guest_patches_review(Agent *agent);

/* TaskKind.ended of guest.update and guest.updates_refresh. */
void guest_patches_on_task_ended(Agent *agent, const TaskInfo *info);
/* TaskKind.ended of snapshot.drop. */
void guest_patches_on_drop_ended(Agent *agent, const TaskInfo *info);
