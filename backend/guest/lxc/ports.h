/* guest/lxc/ports - the fields `rate` and `disconnect` of a container's NICs. Blocks.
 *
 * LXC has no keys for them. They are set on the node's end of the veth, which the container
 * cannot reach, and go away with it. What goes to the container is queued by tc-tbf(8); what
 * comes from it too fast is dropped by tc-police(8).
 */
#pragma once

#include "backend/guest/spec/spec.h"

#include <sys/types.h>

/* If spec has a rate limit that old (may be NULL) lacks, tests one in a temporary network
 * namespace, since not every kernel supports it. */
gboolean lxc_ports_check(const GuestSpec *old, const GuestSpec *spec, GError **error);
/* For LXC's hook start-host, when the NICs are there and init has yet to run. */
gboolean lxc_ports_start(const GuestSpec *spec, pid_t init, GError **error);
/* Applies the differences between two specs to the ports of `running`, whose NICs must have
 * `tap` set. Idempotent. */
gboolean lxc_ports_change(const GuestSpec *running, const GuestSpec *old, const GuestSpec *spec,
                          GError **error);
