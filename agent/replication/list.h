/* replication/list - replica.list and replica.status. A copy's age is asked of its own node,
 * and its last run of the source; what a node that does not answer would say is left out. */
#pragma once

#include "agent/rpc/request.h"

void replica_serve_list(Request *request);
void replica_serve_status(Request *request);
