/* import/rules - what a guest's firewall rules need of the cluster.fw where it comes from: the
 * security groups, IP sets and aliases that they name, and those that these name in turn.
 *
 * They are added to this cluster's firewall, unless it has the name already. The rest of that
 * file is about nodes or about all guests, and is never taken over on the side. Both calls do
 * nothing for a source without cluster_firewall, and block.
 */
#pragma once

#include "agent/task/kind.h"
#include "backend/guest/backup/source.h"

/* Tells the source what would be added, and what means something else here. */
void import_rules_plan(const TaskRequest *request, GuestSource *source);
/* Adds them, and then gives the task's guest its rules. */
gboolean import_rules_bring(const TaskRequest *request, const GuestSource *source,
                            const Job *job, GError **error);
