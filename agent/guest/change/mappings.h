/* change/mappings - cluster-wide names for devices and directories
 * (backend/guest/passthrough.h). Each is a document mapping/NAME:
 *
 *   {"kind": "pci", "comment": "...", "nodes": {"node1": {"source": "0000:01:00.0", "id":
 * "..."}}}
 *
 * A node adds its own source, having looked at it.
 */
#pragma once

#include "agent/agent.h"

#include <jansson.h>

/* GuestSettings.mappings of this node: a new object. */
json_t *mappings_here(const Agent *agent);
/* Tells the task engine of each change, for as long as the store is open. */
void mappings_follow(Agent *agent);
