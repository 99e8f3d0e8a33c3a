/* tree/rsync - whether this node's rsync may be given a container's files. */
#pragma once

#include <glib.h>

/* WIRE_ERROR_UNAVAILABLE when it is missing or has known holes. Blocks. */
gboolean storage_rsync_check(GError **error);
