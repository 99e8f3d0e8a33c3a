#include "backend/node/facts.h"

#include "backend/base/mounts.h"
#include "backend/node/mounts.h"
#include "backend/node/text.h"
#include "backend/storage/filesystem/mount.h"

#include <string.h>

/* Kernel interfaces, and file systems that are in memory or layered on others. */
static const char *const without_data[] = {"autofs",
                                           "binfmt_misc",
                                           "bpf",
                                           "cgroup",
                                           "cgroup2",
                                           "configfs",
                                           "debugfs",
                                           "devpts",
                                           "devtmpfs",
                                           "efivarfs",
                                           "fusectl",
                                           "hugetlbfs",
                                           "mqueue",
                                           "nsfs",
                                           "overlay",
                                           "proc",
                                           "pstore",
                                           "ramfs",
                                           "rpc_pipefs",
                                           "securityfs",
                                           "selinuxfs",
                                           "squashfs",
                                           "sysfs",
                                           "tmpfs",
                                           "tracefs",
                                           "fuse.lxcfs",
                                           "fuse.portal",
                                           "fuse.gvfsd-fuse",
                                           "fuse.gantry-pvefs",
                                           NULL};

gboolean node_mounts_omit_type(const char *type)
{
    return type && g_strv_contains(without_data, type);
}

void node_mount_free(NodeMount *mount)
{
    g_free(mount->path);
    g_free(mount->source);
    g_free(mount->type);
    g_free(mount);
}

/* Of two mounts of one file system, prefer its root to a part of it, then the shorter path. */
static gboolean is_preferred_mount(const Mount *mount, const Mount *other)
{
    if (strlen(mount->root) != strlen(other->root))
        return strlen(mount->root) < strlen(other->root);
    return strlen(mount->path) < strlen(other->path);
}

static NodeMount *node_mount_new(const Mount *mount)
{
    NodeMount *listed = g_new(NodeMount, 1);
    *listed = (NodeMount){
        .path = g_strdup(mount->path),
        .source = untrusted_text_sanitize(mount->source, -1),
        .type = untrusted_text_sanitize(mount->type, -1),
        .remote = mount->is_remote,
        .read_only = mount->read_only || mount->read_only_after_error,
    };
    return listed;
}

GPtrArray *node_mounts_filter_for_report(const GPtrArray *mounts)
{
    GPtrArray *selected = g_ptr_array_new_with_free_func((GDestroyNotify)node_mount_free);
    g_autoptr(GHashTable) best = g_hash_table_new(g_str_hash, g_str_equal);    /* by device */
    g_autoptr(GHashTable) topmost = g_hash_table_new(g_str_hash, g_str_equal); /* by path */

    PTR_EACH (Mount, mount, mounts)
        if (!node_mounts_omit_type(mount->type))
            g_hash_table_insert(topmost, mount->path, mount);

    PTR_EACH (Mount, mount, mounts) {
        if (g_hash_table_lookup(topmost, mount->path) != mount)
            continue;

        const Mount *other = g_hash_table_lookup(best, mount->device);
        /* Skip container volumes: they are mounted on the node only briefly and have their own
         * alarm. */
        if (!g_str_has_prefix(mount->path, FILESYSTEM_MOUNTS "/") &&
            (!other || is_preferred_mount(mount, other)))
            g_hash_table_insert(best, mount->device, mount);
    }

    PTR_EACH (const Mount, mount, mounts) {
        gpointer chosen;
        if (selected->len < NODE_MOUNTS_MAX &&
            g_hash_table_steal_extended(best, mount->device, NULL, &chosen))
            g_ptr_array_add(selected, node_mount_new(chosen));
    }
    return selected;
}

GPtrArray *node_mounts_read(GError **error)
{
    g_autoptr(GPtrArray) mounts = mounts_read(error);
    return mounts ? node_mounts_filter_for_report(mounts) : NULL;
}
