/* network/network - which of a machine's addresses is in a network of another's. Pure. */
#pragma once

#include <glib.h>
#include <jansson.h>

/* Returns the first address of `theirs` in the same network as `own`, an address of `links`;
 * without prefix length, to be g_freed; or NULL. links: the result of link.list, or an object
 * with its member links. */
char *network_choose_address(const json_t *links, const char *own, const json_t *theirs);
/* Is that address, another machine's, in the network of `own`, one of `links`? */
gboolean network_reaches(const json_t *links, const char *own, const char *address);
/* Returns TRUE if address is one of the addresses of `links`. */
gboolean network_has_address(const json_t *links, const char *address);
