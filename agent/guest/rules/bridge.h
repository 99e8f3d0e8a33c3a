/* rules/bridge - the bridge of a new NIC. */
#pragma once

#include "backend/base/job.h"

/* Fails with WIRE_ERROR_NOT_FOUND, and a remedy, if this node has no such bridge. NULL and
 * "none" pass. Does not block. */
gboolean guest_bridge_check_exists(const char *name, GError **error);
/* Checks the bridge in the parameters of a task that adds a NIC. If there is none, sets vmbr0
 * or, failing that, the best other bridge. */
gboolean guest_bridge_resolve(json_t *params, GError **error);
/* For a new guest: warns if its bridge is libvirt's or LXC's and the node has no better one. */
void guest_bridge_warn_of_nat(const char *name, const Job *job);
