#include "backend/guest/lxc/spec/hotplug_mounts.h"

#include "backend/base/directory.h"
#include "backend/base/each.h"
#include "backend/base/error.h"
#include "backend/base/io.h"
#include "backend/base/mounts.h"
#include "backend/guest/lxc/spec/devices.h"
#include "backend/guest/lxc/spec/mounts.h"

#include <errno.h>
#include <fcntl.h>
#include <sched.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <unistd.h>

/* ---- inside the container; each function returns an errno, or 0 ---- */

typedef struct MountStep {
    int (*run)(const struct MountStep *step);
    const char *path; /* in the container */
    int tree;         /* for attach_tree() */
    bool is_file;     /* for attach_tree() */
    int flags;        /* for unmount() */
    int space;        /* the container's mount namespace */
} MountStep;

/* It belongs to the container's root, and has its mode regardless of the umask. */
static int create_if_missing(const char *path, gboolean is_file)
{
    if ((is_file ? mknod(path, S_IFREG | 0644, 0) : mkdir(path, 0755)) < 0)
        return errno == EEXIST ? 0 : errno;

    struct stat root;
    if (stat("/", &root) < 0)
        return errno;
    if (lchown(path, root.st_uid, root.st_gid) < 0)
        return errno;
    return chmod(path, is_file ? 0644 : 0755) < 0 ? errno : 0;
}

static int create_mount_point(const char *path, gboolean is_file)
{
    for (const char *slash = strchr(path + 1, '/'); slash; slash = strchr(slash + 1, '/')) {
        g_autofree char *parent = g_strndup(path, (gsize)(slash - path));
        const int failure = create_if_missing(parent, FALSE);
        if (failure)
            return failure;
    }
    return create_if_missing(path, is_file);
}

static gboolean is_attached(int tree, const char *path)
{
    struct stat wanted, there;
    if (fstat(tree, &wanted) < 0)
        return FALSE;
    if (stat(path, &there) < 0)
        return FALSE;
    return wanted.st_dev == there.st_dev && wanted.st_ino == there.st_ino;
}

/* Keeps the node's later mounts out. */
static int make_private(const MountStep *step)
{
    return mount(NULL, step->path, NULL, MS_REC | MS_PRIVATE, NULL) < 0 ? errno : 0;
}

static int attach_tree(const MountStep *step)
{
    const int failure = create_mount_point(step->path, step->is_file);
    if (failure || is_attached(step->tree, step->path))
        return failure;

    if (move_mount(step->tree, "", AT_FDCWD, step->path, MOVE_MOUNT_F_EMPTY_PATH) < 0)
        return errno;
    return make_private(step);
}

static int unmount(const MountStep *step)
{
    if (umount2(step->path, UMOUNT_NOFOLLOW | step->flags) == 0)
        return 0;
    return errno == EINVAL || errno == ENOENT ? 0 : errno;
}

/* A mount that another one covers has no path. */
static int make_read_only(const MountStep *step)
{
    struct mount_attr change = {.attr_set = MOUNT_ATTR_RDONLY};
    if (mount_setattr(AT_FDCWD, step->path, AT_SYMLINK_NOFOLLOW | AT_NO_AUTOMOUNT, &change,
                      sizeof change) == 0)
        return 0;
    return errno == EINVAL || errno == ENOENT ? 0 : errno;
}

/* The thread exits in the container's namespace, so need not switch back. */
static gpointer run_step_in_thread(gpointer data)
{
    const MountStep *step = data;
    if (unshare(CLONE_FS) < 0)
        return GINT_TO_POINTER(errno);
    if (setns(step->space, CLONE_NEWNS) < 0)
        return GINT_TO_POINTER(errno);
    return GINT_TO_POINTER(step->run(step));
}

static int run_in_container(pid_t init, MountStep step)
{
    g_autofree char *path = g_strdup_printf("/proc/%d/ns/mnt", (int)init);
    g_auto(Descriptor) space = open(path, O_RDONLY | O_CLOEXEC);
    if (space < 0)
        return errno;

    step.space = space;
    return GPOINTER_TO_INT(g_thread_join(g_thread_new("lxc-mount", run_step_in_thread, &step)));
}

/* ---- changes ---- */

/* Returns an array of Mount, or NULL if the container has ended. */
static GPtrArray *read_mounts_below(pid_t init, const char *directory)
{
    g_autofree char *table = io_read_text("/proc/%d/mountinfo", (int)init);
    if (!table)
        return NULL;

    GPtrArray *mounts = mounts_parse(table);
    for (guint i = mounts->len; i > 0; i--) {
        const Mount *mount = mounts->pdata[i - 1];
        if (g_str_equal(mount->path, directory) || !path_is_within(mount->path, directory))
            g_ptr_array_remove_index(mounts, i - 1);
    }
    return mounts;
}

typedef struct {
    const char *name;
    pid_t init;
    int unmount_flags;
} Container;

static gboolean fail_change(const Container *container, const GuestDiskSpec *disk, int failure,
                            GError **error)
{
    return wire_fail(error, WIRE_ERROR_FAILED,
                     "cannot change the mount %s in the running container '%s': %s", disk->path,
                     container->name, g_strerror(failure));
}

static gboolean mount_disk(const Container *container, const GuestDiskSpec *disk,
                           GError **error)
{
    const guint depth = disk->recursive ? AT_RECURSIVE : 0;
    g_auto(Descriptor) tree =
        open_tree(AT_FDCWD, disk->source, OPEN_TREE_CLONE | OPEN_TREE_CLOEXEC | depth);
    if (tree < 0)
        return fail_change(container, disk, errno, error);

    struct mount_attr change = {.attr_set = MOUNT_ATTR_RDONLY};
    if (disk->readonly &&
        mount_setattr(tree, "", AT_EMPTY_PATH | depth, &change, sizeof change) < 0)
        return fail_change(container, disk, errno, error);

    const int failure =
        run_in_container(container->init, (MountStep){attach_tree, disk->path, .tree = tree,
                                                      .is_file = disk->is_file});
    if (failure)
        return fail_change(container, disk, failure, error);
    return TRUE;
}

static gboolean has_disk_below(const GuestSpec *spec, const char *directory)
{
    for (const GuestDiskSpec *disk = spec->disks; disk; disk = disk->next)
        if (!g_str_equal(disk->path, directory) && path_is_within(disk->path, directory))
            return TRUE;
    return FALSE;
}

/* One by one, since a lazy unmount would leave their users their access. The kernel locks those
 * that an unprivileged container has had since its start, and they stay. */
static gboolean unmount_below(const Container *container, const GuestDiskSpec *disk,
                              GError **error)
{
    g_autoptr(GPtrArray) below = read_mounts_below(container->init, disk->path);
    for (guint left = below ? below->len : 0; left > 0; left--) {
        const Mount *mount = below->pdata[left - 1];
        const MountStep step = {.run = unmount, .path = mount->path};
        const int failure = run_in_container(container->init, step);
        if (failure)
            return wire_fail(
                error, failure == EBUSY ? WIRE_ERROR_BUSY : WIRE_ERROR_FAILED,
                "cannot unmount %s in container '%s' (%s): stop the container first%s",
                mount->path, container->name, g_strerror(failure),
                left < below->len ? ". Until then, it may lack other mounts below "
                                    "that directory"
                                  : "");
    }
    return TRUE;
}

static gboolean unmount_disk(const Container *container, const GuestDiskSpec *disk,
                             const GuestSpec *spec, GError **error)
{
    const gboolean goes_in_parts =
        disk->recursive && !container->unmount_flags && !has_disk_below(spec, disk->path);
    if (goes_in_parts && !unmount_below(container, disk, error))
        return FALSE;

    const int failure = run_in_container(
        container->init, (MountStep){unmount, disk->path, .flags = container->unmount_flags});
    if (!failure)
        return TRUE;
    if (failure != EBUSY)
        return fail_change(container, disk, failure, error);

    g_autoptr(GPtrArray) below = read_mounts_below(container->init, disk->path);
    if (below && below->len)
        return wire_fail(error, WIRE_ERROR_BUSY,
                         "cannot unmount %s while container '%s' runs, since it has mounts "
                         "below it: stop the container first",
                         disk->path, container->name);
    return wire_fail(error, WIRE_ERROR_BUSY,
                     "container '%s' uses %s: stop the processes that use it, or stop the "
                     "container first",
                     container->name, disk->path);
}

static gboolean has_mount(const GuestSpec *spec, const GuestDiskSpec *disk)
{
    for (const GuestDiskSpec *other = spec->disks; other; other = other->next)
        if (g_str_equal(other->path, disk->path) && g_str_equal(other->source, disk->source) &&
            other->readonly == disk->readonly && other->recursive == disk->recursive)
            return TRUE;
    return FALSE;
}

static gboolean has_all_mounts(const GuestSpec *spec, const GuestSpec *other)
{
    for (const GuestDiskSpec *disk = other->disks; disk; disk = disk->next)
        if (!has_mount(spec, disk))
            return FALSE;
    return TRUE;
}

gboolean lxc_hotplug_mounts_differ(const GuestSpec *old, const GuestSpec *spec)
{
    return !has_all_mounts(old, spec) || !has_all_mounts(spec, old);
}

/* Unmounts in reverse order, since a mount may be nested in an earlier one. */
static gboolean unmount_removed_disks(const Container *container, const GuestDiskSpec *disk,
                                      const GuestSpec *spec, GError **error)
{
    if (!disk)
        return TRUE;
    if (!unmount_removed_disks(container, disk->next, spec, error))
        return FALSE;
    return has_mount(spec, disk) || unmount_disk(container, disk, spec, error);
}

static gboolean change_mounts(const Container *container, const GuestSpec *old,
                              const GuestSpec *spec, GError **error)
{
    if (!unmount_removed_disks(container, old->disks, spec, error))
        return FALSE;

    for (const GuestDiskSpec *disk = spec->disks; disk; disk = disk->next)
        if (!has_mount(old, disk) && !mount_disk(container, disk, error))
            return FALSE;
    return TRUE;
}

gboolean lxc_hotplug_mounts(const char *name, pid_t init, const GuestSpec *old,
                            const GuestSpec *spec, GError **error)
{
    return change_mounts(&(Container){name, init, 0}, old, spec, error);
}

gboolean lxc_hotplug_mounts_before_init(const char *name, pid_t init, const GuestSpec *old,
                                        const GuestSpec *spec, GError **error)
{
    return change_mounts(&(Container){name, init, MNT_DETACH}, old, spec, error);
}

/* ---- read-only trees ---- */

static const LxcMount *find_last_entry_above(const GPtrArray *entries, const char *path)
{
    const LxcMount *found = NULL;
    PTR_EACH (const LxcMount, entry, entries)
        if (path_is_within(path, entry->inside))
            found = entry;
    return found;
}

static gboolean fail_seal(const char *path, int failure, GError **error)
{
    return wire_fail(error, WIRE_ERROR_FAILED, "cannot make %s read-only in the container: %s",
                     path, g_strerror(failure));
}

static gboolean seal_tree(const GPtrArray *entries, const LxcMount *top, pid_t init,
                          GError **error)
{
    int failure = run_in_container(init, (MountStep){.run = make_private, .path = top->inside});
    if (failure)
        return fail_seal(top->inside, failure, error);

    g_autoptr(GPtrArray) below = read_mounts_below(init, top->inside);
    if (!below)
        return fail_seal(top->inside, ESRCH, error);

    PTR_EACH (const Mount, mount, below) {
        if (find_last_entry_above(entries, mount->path) != top)
            continue;

        failure =
            run_in_container(init, (MountStep){.run = make_read_only, .path = mount->path});
        if (failure)
            return fail_seal(mount->path, failure, error);
    }
    return TRUE;
}

static gboolean is_mounted(pid_t init, const char *path)
{
    g_autoptr(GPtrArray) mounts = read_mounts_below(init, "/");
    PTR_EACH (const Mount, mount, mounts)
        if (g_str_equal(mount->path, path))
            return TRUE;
    return FALSE;
}

gboolean lxc_hotplug_seal_trees(const char *config, pid_t init, GError **error)
{
    g_autoptr(GPtrArray) entries = lxc_mounts_read(config);
    PTR_EACH (const LxcMount, entry, entries) {
        if (!entry->entry || !lxc_mount_entry_has_flag(entry->entry, LXC_MOUNT_SEALED))
            continue;

        /* It may be covered, optional, or added by an edit that a reboot does not read. */
        if (find_last_entry_above(entries, entry->inside) != entry ||
            !is_mounted(init, entry->inside))
            continue;

        if (!seal_tree(entries, entry, init, error))
            return FALSE;
    }
    return TRUE;
}
