/* spec/mounts - the directories of the node that a container's configuration gives to it:
 * its root file system, and what lxc.mount.entry binds. Pure, but for
 * lxc_mounts_check_targets().
 *
 * A volume of a storage is the container's own: snapshots, clones and backups have a copy of
 * it. Any other directory is the node's, and the container only uses it.
 */
#pragma once

#include <glib.h>

#define LXC_MOUNT_KEY "lxc.mount.entry"

typedef struct {
    char *inside; /* "/", "/srv" */
    char *source; /* on the node */
    char *entry;  /* its line's value; NULL: it is the root file system */
    gboolean own;
} LxcMount;

/* By the names that storages give to their volumes. */
gboolean lxc_mounts_is_volume(const char *source);
/* The root file system; NULL: it is no plain directory. The caller frees all results. */
char *lxc_mounts_root(const char *config);
/* An array of LxcMount, the root file system first. What the configuration includes is left
 * out: all containers have that. */
GPtrArray *lxc_mounts_read(const char *config);
/* Borrowed, or NULL. */
const LxcMount *lxc_mounts_find(const GPtrArray *mounts, const char *inside);
const LxcMount *lxc_mounts_find_source(const GPtrArray *mounts, const char *source);

/* LXC creates a missing mount point before it enters the container, and follows symbolic links
 * on the way. In a privileged container a link would have root create it anywhere on the node:
 * WIRE_ERROR_STATE. Blocks. */
gboolean lxc_mounts_check_targets(const char *config, GError **error);

/* A path as an entry has it. */
char *lxc_mounts_escape(const char *path);
/* The configuration with one more, */
char *lxc_mounts_add(const char *config, const char *inside, const char *source);
/* and with another directory in the place of one. The order of mounts stays. */
void lxc_mounts_move(GString *config, const LxcMount *mount, const char *source);
