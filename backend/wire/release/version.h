/* release/version - compares this program's release with that of an agent. */
#pragma once

#include <glib.h>

/* The oldest release that a member of a cluster may run beside this one: the previous one. */
#define WIRE_OLDEST_MEMBER "0.5.0"
/* The refusal of a larger step. It takes the node's name and its version. */
#define WIRE_TOO_OLD_FORMAT                                                                    \
    "%s runs Gantry %s, and the nodes of a cluster may differ by one release: upgrade all "    \
    "older nodes to " WIRE_OLDEST_MEMBER " first"

/* Returns whether version ("0.1.0") is older than this program's. FALSE for NULL. */
gboolean wire_version_is_older(const char *version);
/* Likewise, whether it is older than WIRE_OLDEST_MEMBER. */
gboolean wire_version_is_too_old(const char *version);

/* An older agent rejects methods and parameters that were added later. If error (may be NULL),
 * from the agent of this node and version, could be such a rejection, adds both versions and
 * the remedy to its message. */
void wire_version_add_upgrade_hint(GError *error, const char *node, const char *version);
