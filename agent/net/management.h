/* net/management - the methods of the management network (backend/net/management.h). All of
 * these block. */
#pragma once

#include "agent/task/kind.h"
#include "backend/net/plan.h"

/* Returns the result of network.management. */
json_t *net_management_describe(const char *node, GError **error);
/* Plans network.setup from its parameters. */
NetPlan *net_management_plan(const json_t *params, GError **error);
/* The task network.ports_up. */
gboolean net_management_run_ports_up(const TaskRequest *request, const Job *job,
                                     json_t **result, GError **error);
