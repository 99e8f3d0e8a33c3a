/* snapshot/former_root - a snapshot from before `guest update` belongs to the root volume that
 * the container had then. That volume stays in use: a rollback returns to it, and a migration
 * takes it along. */
#pragma once

#include <glib.h>

/* Returns the path (g_free) of that volume. Returns NULL if it is the present root, or if
 * neither configuration is an application's. Pure. */
char *lxc_snapshot_get_former_root(const char *config, const char *snapshot_config,
                                   const char *snapshot);
/* The same, but also NULL if the volume is missing. Blocks. */
char *lxc_snapshot_find_former_root(const char *config, const char *snapshot_config,
                                    const char *snapshot);
