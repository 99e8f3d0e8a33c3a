#include "backend/storage/tree/subvolume.h"

#include <errno.h>
#include <linux/btrfs.h>
#include <linux/btrfs_tree.h>
#include <linux/magic.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <sys/vfs.h>

gboolean subvolume_fd_is_btrfs(int directory)
{
    struct statfs status;
    return fstatfs(directory, &status) == 0 && status.f_type == BTRFS_SUPER_MAGIC;
}

gboolean subvolume_path_is_on_btrfs(const char *path)
{
    struct statfs status;
    return statfs(path, &status) == 0 && status.f_type == BTRFS_SUPER_MAGIC;
}

gboolean subvolume_fd_is_root(int directory)
{
    struct stat status;
    return fstat(directory, &status) == 0 && status.st_ino == BTRFS_FIRST_FREE_OBJECTID &&
           subvolume_fd_is_btrfs(directory);
}

guint64 subvolume_id(int directory)
{
    struct btrfs_ioctl_ino_lookup_args arguments = {.objectid = BTRFS_FIRST_FREE_OBJECTID};
    return subvolume_fd_is_root(directory) &&
                   ioctl(directory, BTRFS_IOC_INO_LOOKUP, &arguments) == 0
               ? arguments.treeid
               : 0;
}

static int run_btrfs_name_ioctl(int folder, unsigned long request, const char *name)
{
    struct btrfs_ioctl_vol_args arguments = {0};
    if (g_strlcpy(arguments.name, name, sizeof arguments.name) >= sizeof arguments.name)
        return ENAMETOOLONG;
    return ioctl(folder, request, &arguments) < 0 ? errno : 0;
}

int subvolume_create(int folder, const char *name)
{
    return run_btrfs_name_ioctl(folder, BTRFS_IOC_SUBVOL_CREATE, name);
}

int subvolume_snapshot(int folder, const char *name, int from, gboolean read_only)
{
    struct btrfs_ioctl_vol_args_v2 arguments = {.fd = from,
                                                .flags = read_only ? BTRFS_SUBVOL_RDONLY : 0};
    if (g_strlcpy(arguments.name, name, sizeof arguments.name) >= sizeof arguments.name)
        return ENAMETOOLONG;
    return ioctl(folder, BTRFS_IOC_SNAP_CREATE_V2, &arguments) < 0 ? errno : 0;
}

int subvolume_destroy(int folder, const char *name)
{
    return run_btrfs_name_ioctl(folder, BTRFS_IOC_SNAP_DESTROY, name);
}

int subvolume_set_limit(int subvolume, guint64 bytes)
{
    struct btrfs_ioctl_qgroup_limit_args arguments = {
        .lim = {.flags = BTRFS_QGROUP_LIMIT_MAX_RFER, .max_rfer = bytes}};
    /* Refuse a plain directory: the kernel would limit the subvolume that contains it. */
    if (!subvolume_fd_is_root(subvolume))
        return ENOTDIR;
    return ioctl(subvolume, BTRFS_IOC_QGROUP_LIMIT, &arguments) < 0 ? errno : 0;
}

int subvolume_enable_quotas(int directory)
{
    struct btrfs_ioctl_quota_ctl_args arguments = {.cmd = BTRFS_QUOTA_CTL_ENABLE};
    return ioctl(directory, BTRFS_IOC_QUOTA_CTL, &arguments) < 0 ? errno : 0;
}

int subvolume_commit(int directory)
{
    guint64 transaction = 0;
    if (ioctl(directory, BTRFS_IOC_START_SYNC, &transaction) < 0)
        return errno;
    return ioctl(directory, BTRFS_IOC_WAIT_SYNC, &transaction) < 0 ? errno : 0;
}

/* Reads an item of the subvolume's quota group; if there is none, the output is unchanged. */
static void read_btrfs_qgroup_item(int subvolume, guint32 type, void *item, size_t size)
{
    guint64 id = subvolume_id(subvolume);
    struct btrfs_ioctl_search_args search = {.key = {.tree_id = BTRFS_QUOTA_TREE_OBJECTID,
                                                     .min_type = type,
                                                     .max_type = type,
                                                     .min_offset = id,
                                                     .max_offset = id,
                                                     .max_transid = G_MAXUINT64,
                                                     .nr_items = 1}};
    if (id && ioctl(subvolume, BTRFS_IOC_TREE_SEARCH, &search) == 0 && search.key.nr_items)
        memcpy(item, search.buf + sizeof(struct btrfs_ioctl_search_header), size);
}

guint64 subvolume_get_limit(int subvolume)
{
    struct btrfs_qgroup_limit_item item = {0};
    read_btrfs_qgroup_item(subvolume, BTRFS_QGROUP_LIMIT_KEY, &item, sizeof item);
    return GUINT64_FROM_LE(item.flags) & BTRFS_QGROUP_LIMIT_MAX_RFER
               ? GUINT64_FROM_LE(item.max_rfer)
               : 0;
}

guint64 subvolume_get_usage(int subvolume)
{
    struct btrfs_qgroup_info_item item = {0};
    read_btrfs_qgroup_item(subvolume, BTRFS_QGROUP_INFO_KEY, &item, sizeof item);
    return GUINT64_FROM_LE(item.rfer);
}

gboolean subvolume_is_read_only(int subvolume)
{
    guint64 flags = 0;
    return ioctl(subvolume, BTRFS_IOC_SUBVOL_GETFLAGS, &flags) == 0 &&
           (flags & BTRFS_SUBVOL_RDONLY);
}

int subvolume_set_read_only(int subvolume, gboolean read_only)
{
    guint64 flags = read_only ? BTRFS_SUBVOL_RDONLY : 0;
    return ioctl(subvolume, BTRFS_IOC_SUBVOL_SETFLAGS, &flags) < 0 ? errno : 0;
}
