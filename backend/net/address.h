/* net/address - IPv4 and IPv6 addresses as text. Pure. */
#pragma once

#include <glib.h>

/* Is it "192.0.2.1", "2001:db8::1/64"? *family is AF_INET or AF_INET6, *prefix that of a
 * single host where there is none. */
gboolean net_address_parse(const char *text, int *family, guint8 bytes[16], guint *prefix);
/* Is the address in the subnet of the other one, which has a prefix? */
gboolean net_address_in(const char *address, const char *subnet);
/* However they are spelled. Prefixes count where both have one. */
gboolean net_address_equal(const char *a, const char *b);
/* "inet" or "inet6". */
const char *net_address_family(const char *address);
