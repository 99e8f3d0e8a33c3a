/* ip/net_address - IPv4 and IPv6 addresses as text. Pure. */
#pragma once

#include <glib.h>
#include <jansson.h>

/* Parses an address such as "192.0.2.1" or "2001:db8::1/64". Sets *family to AF_INET or
 * AF_INET6. If the text has no prefix, *prefix is that of a single host. */
gboolean net_address_parse(const char *text, int *family, guint8 bytes[16], guint *prefix);
/* Returns whether `address` is in `subnet`, an address with a prefix. */
gboolean net_address_in_subnet(const char *address, const char *subnet);
/* Compares two addresses regardless of notation. Compares prefixes only if both have one. */
gboolean net_address_equal(const char *a, const char *b);
/* Return whether a NULL-terminated list, or a JSON array of strings, has an equal address. */
gboolean net_address_in_list(const char *address, char *const *list);
gboolean net_address_in_array(const char *address, const json_t *array);
/* Returns "inet" or "inet6". */
const char *net_address_family(const char *address);
