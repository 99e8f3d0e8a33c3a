/* net/bridges - what guests and a node's bridges must know of each other. */
#pragma once

#include "agent/agent.h"
#include "agent/task/kind.h"

/* For the parameters of a task that connects a NIC. WIRE_ERROR_NOT_FOUND, with the remedy, if
 * their "bridge" is none of this node's. with_default: parameters that name none get vmbr0 or,
 * without that, the best of the other bridges. Does not block. */
gboolean net_bridge_resolve(json_t *params, gboolean with_default, GError **error);
/* For a new guest: warns if its bridge is libvirt's or LXC's and the node has no better one. */
void net_bridge_warn_of_nat(const json_t *params, const Job *job);

/* This node's guests, for the parameter "guests" of a task that calls the next function. */
json_t *net_bridge_list_guests(const Agent *agent);
/* WIRE_ERROR_STATE if one of them, running or not, has a NIC on that bridge. Blocks. */
gboolean net_bridge_check_unused(const TaskRequest *request, const char *bridge,
                                 GError **error);
