/* guest/bridge - the bridge of a new NIC. */
#pragma once

#include "backend/job/job.h"

/* For the parameters of a task that connects a NIC. WIRE_ERROR_NOT_FOUND, with the remedy, if
 * their "bridge" is none of this node's. with_default: parameters that name none get vmbr0 or,
 * without that, the best of the other bridges. Does not block. */
gboolean guest_bridge_resolve(json_t *params, gboolean with_default, GError **error);
/* For a new guest: warns if its bridge is libvirt's or LXC's and the node has no better one. */
void guest_bridge_warn_of_nat(const json_t *params, const Job *job);
