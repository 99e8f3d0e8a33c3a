/* guest/lxc/live_mounts - what running containers have mounted, whatever their configurations
 * say now.
 *
 * It asks only the kernel, so a stopped monitor or a dead storage cannot hang it. An
 * LxcLiveMounts shows one moment, and belongs to one thread. */
#pragma once

#include <glib.h>

typedef struct LxcLiveMounts LxcLiveMounts;

LxcLiveMounts *lxc_live_mounts_new(void);
void lxc_live_mounts_free(LxcLiveMounts *live);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(LxcLiveMounts, lxc_live_mounts_free)

/* Returns the node's paths (g_strfreev) of what the container has mounted; none unless it runs.
 * The node's own mount points are left out. A path that another mount covers may be missing.
 * Returns NULL if the node's processes, mounts or attached volumes cannot be listed. */
GStrv lxc_live_mounts_list(LxcLiveMounts *live, const char *native, GError **error);
