/* net/bridges - the guests that use a bridge. */
#pragma once

#include "agent/agent.h"
#include "agent/task/kind.h"

/* This node's guests, for the parameter "guests" of a task that calls the next function. */
json_t *net_bridge_list_guests(const Agent *agent);
/* WIRE_ERROR_STATE if one of them, running or not, has a NIC on that bridge. Blocks. */
gboolean net_bridge_check_unused(const TaskRequest *request, const char *bridge,
                                 GError **error);
