/* net/firewall - what the node's own packet filter does to a new bridge. Gantry reads the rules
 * (nftables, and with that Debian's iptables) and never changes them.
 */
#pragma once

#include "backend/net/apply.h"

/* After net_apply(): warns of rules that no longer match because their link has become a port,
 * and of a policy that drops the traffic of a new bridge's guests. Blocks, and needs
 * CAP_NET_ADMIN. Without nft it only logs that. */
void net_firewall_warn(const NetTransition *transition);
