#include "backend/storage/tree/nested.h"

#include "backend/base/io.h"
#include "backend/storage/tree/subvolume.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/btrfs.h>
#include <linux/fs.h>
#include <linux/openat2.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/syscall.h>
#include <unistd.h>

/* Each level of nesting holds a few descriptors. */
enum { MAX_DEPTH = 32 };

int nested_subvolumes_list(int subvolume, GPtrArray *paths)
{
    struct btrfs_ioctl_get_subvol_rootref_args found = {0};
    int problem = 0;
    for (gboolean more = TRUE; more;) {
        more = ioctl(subvolume, BTRFS_IOC_GET_SUBVOL_ROOTREF, &found) < 0;
        if (more && errno != EOVERFLOW)
            return errno;

        for (guint i = 0; i < found.num_items; i++) {
            struct btrfs_ioctl_ino_lookup_user_args lookup = {
                .dirid = found.rootref[i].dirid, .treeid = found.rootref[i].treeid};
            if (ioctl(subvolume, BTRFS_IOC_INO_LOOKUP_USER, &lookup) == 0)
                g_ptr_array_add(paths, g_strconcat(lookup.path, lookup.name, NULL));
            else if (errno != ENOENT) /* a running container has deleted it */
                problem = errno;
        }
    }
    return problem;
}

static int open_beneath(int directory, const char *path)
{
    struct open_how how = {.flags = O_RDONLY | O_DIRECTORY | O_CLOEXEC,
                           .resolve = RESOLVE_BENEATH | RESOLVE_NO_SYMLINKS | RESOLVE_NO_XDEV};
    return (int)syscall(SYS_openat2, directory, path, &how, sizeof how);
}

static int open_parent_beneath(int directory, const char *path)
{
    g_autofree char *above = g_path_get_dirname(path);
    return open_beneath(directory, above);
}

static int open_parent(const char *path)
{
    g_autofree char *above = g_path_get_dirname(path);
    return open(above, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
}

/* ---- snapshots ---- */

typedef struct {
    const Job *job;
    guint depth;
    gboolean uncommitted; /* a limit or a flag has been set since the last snapshot */
} Copy;

static int snapshot_nested(Copy *copy, int from, int to);

/* A snapshot has an empty directory where its source has a nested subvolume. Replaces that one,
 * and leaves the times and flags of the folder as they were. */
static int replace_placeholder(Copy *copy, int folder, const char *name, int from)
{
    struct stat before;
    if (fstat(folder, &before) < 0)
        return errno;

    int flags = 0;
    if (ioctl(folder, FS_IOC_GETFLAGS, &flags) < 0)
        return errno;

    int unlocked = flags & ~(FS_IMMUTABLE_FL | FS_APPEND_FL);
    if (unlocked != flags && ioctl(folder, FS_IOC_SETFLAGS, &unlocked) < 0)
        return errno;
    if (unlinkat(folder, name, AT_REMOVEDIR) < 0)
        return errno;

    int problem = subvolume_snapshot(folder, name, from, FALSE);
    if (problem)
        return problem;

    if (futimens(folder, (struct timespec[]){before.st_atim, before.st_mtim}) < 0)
        return errno;

    copy->uncommitted = unlocked != flags;
    if (unlocked != flags && ioctl(folder, FS_IOC_SETFLAGS, &flags) < 0)
        return errno;
    return 0;
}

/* NOLINTNEXTLINE(misc-no-recursion): limited by MAX_DEPTH */
static int snapshot_one_nested(Copy *copy, int from_top, int to_top, const char *path)
{
    g_auto(Descriptor) from = open_beneath(from_top, path);
    if (from < 0)
        return errno;
    if (!subvolume_fd_is_root(from))
        return ESTALE;

    g_auto(Descriptor) folder = open_parent_beneath(to_top, path);
    if (folder < 0)
        return errno;

    g_autofree char *name = g_path_get_basename(path);
    int problem = replace_placeholder(copy, folder, name, from);
    if (problem)
        return problem;

    g_auto(Descriptor) to = open_beneath(folder, name);
    if (to < 0)
        return errno;

    copy->depth++;
    problem = snapshot_nested(copy, from, to);
    copy->depth--;
    if (problem)
        return problem;

    /* Last, since a full or read-only subvolume takes no nested one. */
    const guint64 limit = subvolume_get_limit(from);
    if (limit) {
        copy->uncommitted = TRUE;
        problem = subvolume_set_limit(to, limit);
    }
    if (problem || !subvolume_is_read_only(from))
        return problem;
    return subvolume_set_read_only(to, TRUE);
}

/* NOLINTNEXTLINE(misc-no-recursion): limited by MAX_DEPTH */
static int snapshot_nested(Copy *copy, int from, int to)
{
    if (copy->depth > MAX_DEPTH)
        return ELOOP;

    g_autoptr(GPtrArray) paths = g_ptr_array_new_with_free_func(g_free);
    int problem = nested_subvolumes_list(from, paths);
    for (guint i = 0; i < paths->len && !problem; i++) {
        if (!job_may_continue(copy->job, NULL))
            return ECANCELED;
        problem = snapshot_one_nested(copy, from, to, paths->pdata[i]);
    }
    return problem;
}

int nested_subvolumes_snapshot(const char *from, const char *to, const Job *job)
{
    /* Given a plain directory, older kernels snapshot the subvolume that contains it. */
    g_auto(Descriptor) source = open(from, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (!subvolume_fd_is_root(source))
        return ENOTDIR;

    g_auto(Descriptor) folder = open_parent(to);
    g_autofree char *name = g_path_get_basename(to);
    int problem = subvolume_snapshot(folder, name, source, FALSE);
    if (problem)
        return problem;

    g_auto(Descriptor) target = open_beneath(folder, name);
    if (target < 0)
        return errno;

    /* A snapshot inherits the limit, of which a full subvolume has nothing left. */
    Copy copy = {job, .uncommitted = subvolume_get_limit(source) != 0};
    if (copy.uncommitted)
        problem = subvolume_set_limit(target, SUBVOLUME_NO_LIMIT);
    if (problem)
        return problem;

    problem = snapshot_nested(&copy, source, target);
    if (problem || !copy.uncommitted)
        return problem;
    return subvolume_commit(target);
}

/* ---- deleting ---- */

/* NOLINTNEXTLINE(misc-no-recursion): limited by MAX_DEPTH */
static int destroy_with_nested(int folder, const char *name, guint depth)
{
    int problem = subvolume_destroy(folder, name);
    if (problem != ENOTEMPTY)
        return problem;
    if (depth > MAX_DEPTH)
        return ELOOP;

    g_auto(Descriptor) top = open_beneath(folder, name);
    if (top < 0)
        return errno;

    g_autoptr(GPtrArray) paths = g_ptr_array_new_with_free_func(g_free);
    problem = nested_subvolumes_list(top, paths);
    if (!problem && subvolume_is_read_only(top))
        problem = subvolume_set_read_only(top, FALSE);

    for (guint i = 0; i < paths->len && !problem; i++) {
        g_auto(Descriptor) parent = open_parent_beneath(top, paths->pdata[i]);
        if (parent < 0)
            return errno;

        g_autofree char *inner = g_path_get_basename(paths->pdata[i]);
        problem = destroy_with_nested(parent, inner, depth + 1);
    }
    return problem ? problem : subvolume_destroy(folder, name);
}

int nested_subvolumes_destroy(const char *path)
{
    g_auto(Descriptor) folder = open_parent(path);
    if (!subvolume_fd_is_btrfs(folder))
        return ENOTDIR;

    g_autofree char *name = g_path_get_basename(path);
    const int problem = destroy_with_nested(folder, name, 0);

    /* The space comes back when btrfs's cleaner wakes, after up to half a minute. A sync wakes
     * it, but takes too long for each deletion. */
    struct statvfs space;
    if (!problem && fstatvfs(folder, &space) == 0 && space.f_bavail < space.f_blocks / 10)
        (void)ioctl(folder, BTRFS_IOC_SYNC);
    return problem;
}
