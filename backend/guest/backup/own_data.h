/* backup/own_data - whether a backup of every disk has all of a guest's own data, as a handover
 * to another site needs. Bound directories are the node's, unless they hold an image's data. */
#pragma once

#include "backend/guest/spec/spec.h"

/* spec: of a guest of this node. runs: it runs until that backup. Fails with WIRE_ERROR_STATE,
 * and names what the backup would lack. Blocks. */
gboolean guest_own_data_check(const GuestSpec *spec, gboolean runs, GError **error);

/* Returns a list (g_free) of what an ordinary backup with these exclusions leaves out, such as
 * "/data, *.tmp"; "" for nothing. Pure. */
char *guest_own_data_describe_excluded(const GuestSpec *spec, WireStrings disks,
                                       WireStrings paths);
