/* replication/list - replica.list and replica.status. A copy's age comes from its own node, and
 * its last run from the source; data from unresponsive nodes is omitted. */
#pragma once

#include "agent/rpc/request.h"

void replica_serve_list(Request *request);
void replica_serve_status(Request *request);
