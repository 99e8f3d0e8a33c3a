/* cluster/addresses - which of a node's addresses a cluster's links can use. Pure.
 *
 * No other machine reaches: loopback, link-local, unspecified, multicast and broadcast
 * addresses, the names of localhost, an address of an interface that is switched off, and one
 * of a bridge whose only ports are guests (the NAT bridges of libvirt, LXC and Docker, whatever
 * they are called). A routed address on lo, a dummy interface or a VPN is fine. */
#pragma once

#include <glib.h>
#include <jansson.h>

/* Of NetLink: the first address of each network that other machines can be on, IPv4 before
 * IPv6, bridges before bare links; without loopback, link-local addresses, taps, and the
 * private bridges of libvirt, LXC and Docker. New strings, without a prefix length; at most
 * `most`. */
GStrv cluster_addresses_choose(const GPtrArray *links, guint most);
/* Has one of the links this address? */
gboolean cluster_addresses_have(const GPtrArray *links, const char *address);
/* WIRE_ERROR_PARAMS with that field (may be NULL) when no other machine can reach the address
 * or host name. links: those of `node`, which has the address; NULL: the address alone is
 * judged. */
gboolean cluster_address_check(const GPtrArray *links, const char *node, const char *address,
                               const char *field, GError **error);
/* A new object: for each of the links' addresses that fails that check, its message. */
json_t *cluster_addresses_unreachable(const GPtrArray *links, const char *node);
