/* node/mounts - which mounts count as the node's file systems (facts.h). */
#pragma once

#include <glib.h>

/* Whether node_mounts_read() omits file systems of this type, such as tmpfs and overlay. They
 * have no space alarm of their own. FALSE for NULL. */
gboolean node_mounts_omit_type(const char *type);
