/* net/probe - tests whether the node's gateways, DNS servers and time servers answer.
 *
 * Only the servers that the node is configured with are asked. It needs no privilege: a gateway
 * is found by ARP or neighbour discovery, so one that drops pings passes too. */
#pragma once

#include <glib.h>
#include <jansson.h>

#define NET_PROBE_NAME "deb.debian.org"

/* Returns the `checks` of network.test, as a new array; name is what the DNS servers are asked
 * for. Blocks for less than a minute. A failed check is no error; an invalid name is
 * WIRE_ERROR_PARAMS. */
json_t *net_probe_run(const char *name, GError **error);
