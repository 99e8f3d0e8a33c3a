/* observe/traits - reads a container's GuestTraits (backend/guest/spec/traits.h). */
#pragma once

#include <jansson.h>

/* Returns a new object with the traits that a configuration holds. Pure. */
json_t *lxc_traits_parse(const char *config);
/* The same, with those of the container's files. Blocks, but touches no root file system that
 * is on a server. */
json_t *lxc_traits_read(const char *native, const char *config);
