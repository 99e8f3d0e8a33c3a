/* guest/nameservers - DNS for a guest that has a static address, where no DHCP server names
 * any.
 */
#pragma once

#include "backend/base/job.h"
#include "backend/guest/spec/spec.h"

/* The node's DNS servers that a guest can reach too, separated by spaces; the caller frees
 * them. NULL: it has none. Reads files. */
char *guest_node_nameservers(void);
/* The same, but NULL if the guest needs none; it warns if the node has none. */
char *guest_inherit_nameservers(const GuestSpec *spec, const Job *job);
/* Gives the node's DNS servers to a container that has none. old: its spec before a change, or
 * NULL.
 *
 * A container configured through Proxmox keys also records them in `node_nameserver`, which
 * hides them from those keys. Only such a container gets them on a change: when it loses its
 * own servers or its gateway changes. */
void guest_default_nameservers(GuestSpec *spec, const GuestSpec *old, const Job *job);
