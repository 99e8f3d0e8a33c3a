/* create/bridge - the bridge of a new NIC. */
#pragma once

#include "backend/base/job.h"

/* Fails with WIRE_ERROR_NOT_FOUND, and a remedy, if this node has no such bridge. NULL and
 * "none" pass. Does not block. */
gboolean guest_bridge_check(const char *name, GError **error);
/* The same for a guest's NIC, but any name passes where COMPAT_MISSING_BRIDGE applies. */
gboolean guest_bridge_accept(const char *name, GError **error);
/* The same for the parameters of a task that adds a NIC. If they name no bridge they get vmbr0
 * or, without that, the best of the others. */
gboolean guest_bridge_resolve(json_t *params, GError **error);
/* For a new guest: warns if its bridge is libvirt's or LXC's and the node has no better one. */
void guest_bridge_warn_of_nat(const char *name, const Job *job);
