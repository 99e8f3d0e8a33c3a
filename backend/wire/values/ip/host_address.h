/* ip/host_address - whether an IP address can be a machine's own, or its gateway. Pure.
 *
 * Guests, a node's network and the installer's answers share these rules. A fault is a static
 * text that follows the address: "is a multicast address". */
#pragma once

#include <glib.h>

typedef struct {
    guint8 bytes[16];
    guint bits;   /* 32 or 128 */
    guint prefix; /* equals `bits` for an address without one */
} HostAddress;

/* These read either family. The first takes no prefix length, and the second needs one. */
gboolean host_address_parse(const char *text, HostAddress *address);
gboolean host_address_parse_with_prefix(const char *text, HostAddress *address);

/* Multicast and the unspecified address name no machine. */
gboolean host_address_is_unicast(const HostAddress *address);
gboolean host_address_is_loopback(const HostAddress *address);
/* Returns why no NIC can have the address, or NULL. */
const char *host_address_find_fault(const HostAddress *address);

/* Returns why the gateway cannot work for a NIC with the address `own`, or NULL. Lying outside
 * the subnet is no fault: hosting providers route through such gateways. */
const char *host_address_find_gateway_fault(const HostAddress *gateway, const HostAddress *own);
/* Whether the gateway is in own's subnet, or link-local. */
gboolean host_address_is_neighbour(const HostAddress *gateway, const HostAddress *own);
