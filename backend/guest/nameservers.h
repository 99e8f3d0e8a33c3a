/* guest/nameservers - DNS for a guest that has a static address, where no DHCP server names
 * any.
 */
#pragma once

#include "backend/guest/spec.h"
#include "backend/job/job.h"

/* The node's DNS servers that the guest can reach too, separated by spaces; the caller frees
 * them. NULL if the guest needs none, or, with a warning, if the node has none. Reads files. */
char *guest_inherit_nameservers(const GuestSpec *spec, const Job *job);
