#include "backend/storage/filesystem/mount.h"

#include "backend/base/directory.h"
#include "backend/base/each.h"
#include "backend/base/error.h"
#include "backend/base/io.h"
#include "backend/base/lock.h"
#include "backend/base/mounts.h"
#include "backend/base/wait.h"
#include "backend/storage/filesystem/attach.h"
#include "backend/storage/filesystem/ext4.h"
#include "backend/storage/filesystem/mount_users.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

enum { RELEASE_SECONDS = 60, PAUSE = 100000 /* microseconds */ };
#define EXT4_RESIZE _IOW('f', 16, guint64)

/* ---- mounting ---- */

/* Gives the parent directory the group of the container's root user, who must traverse it to
 * unpack the template into a new volume (as in storage_files_make_parent()). Each container
 * start grants access again, according to its ID map. */
static void set_parent_directory_group(const char *path, const VolumeSpec *spec)
{
    g_autofree char *directory = g_path_get_dirname(path);
    if (spec && spec->gid)
        (void)!chown(directory, 0, spec->gid);
}

static gboolean is_nearly_full(const struct statvfs *space)
{
    const guint64 little = 4 << 20;
    return (guint64)space->f_bavail * space->f_frsize < little;
}

gboolean filesystem_is_full(const char *path)
{
    struct statvfs space;
    return statvfs(path, &space) == 0 && (space.f_favail == 0 || is_nearly_full(&space));
}

gboolean filesystem_image_storage_is_full(const VolumeLocator *raw)
{
    struct statvfs space;
    return raw->kind == STORAGE_AT_FILE && statvfs(raw->path, &space) == 0 &&
           is_nearly_full(&space);
}

static const char *explain_mount_failure(const FilesystemSource *source)
{
    if (filesystem_image_storage_is_full(source->raw))
        return "The storage that holds its image file is full: free some space there, or run "
               "'gantry guest disk-move' with --format raw";
    return source->shared ? "Another node may have it mounted; dmesg has the details"
                          : "Its file system may need 'pct fsck'; dmesg has the details";
}

static gboolean mount_volume(const char *path, const char *state,
                             const FilesystemSource *source, GError **error)
{
    g_auto(AttachedDevice) device = {0}, mounted = {0};
    if (!attach_volume(state, source->raw, &device, error))
        return FALSE;

    const gboolean is_mounted = attached_device_open_if_mounted(state, &mounted);
    if (!is_mounted && !ext4_prepare_for_mount(device.path, path, source, error))
        return FALSE;

    /* Use errors=remount-ro: by default ext4 goes on writing after an error, even after it has
     * detected a mount by another node. */
    if ((mkdir(path, 0700) < 0 && errno != EEXIST) ||
        mount(device.path, path, "ext4", 0, "discard,errors=remount-ro") < 0) {
        int problem = errno;
        (void)rmdir(path);
        return wire_fail(error, WIRE_ERROR_UNAVAILABLE, "cannot mount %s: %s. %s", path,
                         g_strerror(problem), explain_mount_failure(source));
    }
    return TRUE;
}

gboolean filesystem_is_held_by_this_process(const char *path)
{
    return mount_users_has_joined(path);
}

gboolean filesystem_acquire_mount(const char *path, const FilesystemSource *source,
                                  GError **error)
{
    g_auto(MountLock) volume = mount_lock(path, 0);
    if (filesystem_is_held_by_this_process(path))
        return TRUE;

    const int users = mount_users_join(&volume);
    if (users < 0)
        return wire_fail_errno(error, WIRE_ERROR_FAILED, "cannot lock %s", path);

    if (!mounts_is_mount_point(path) && !mount_volume(path, volume.state, source, error)) {
        (void)close(users);
        (void)detach_volume(volume.state);
        return FALSE;
    }
    set_parent_directory_group(path, source->format);

    mount_users_keep(path, users);
    return TRUE;
}

void filesystem_set_guest_starting(const char *path, gboolean starting)
{
    g_auto(MountLock) volume = mount_lock(path, 0);
    mount_users_set_starting(&volume, starting);
}

/* ---- unmounting ---- */

/* The unmount is lazy because LXC's monitor keeps the root open. Removing the mount point also
 * unmounts the copies that other namespaces have inherited. */
static gboolean unmount_if_unused(const char *path, int lock_flags)
{
    g_auto(MountLock) volume = mount_lock(path, lock_flags);
    if (volume.lock < 0)
        return errno == ENOENT;
    if (mount_users_exist(&volume))
        return FALSE;

    (void)umount2(path, MNT_DETACH | UMOUNT_NOFOLLOW);
    (void)rmdir(path);
    return detach_volume(volume.state);
}

gboolean filesystem_release_mount(const char *path)
{
    mount_users_leave(path);
    return unmount_if_unused(path, 0);
}

gboolean filesystem_unmount_when_unused(const char *path, GError **error)
{
    Waiter waiter = waiter_with_retry_timeout(NULL, RELEASE_SECONDS, PAUSE);
    while (!filesystem_release_mount(path))
        if (!wait_before_retry(&waiter))
            return wire_fail(
                error, WIRE_ERROR_BUSY,
                "%s is still in use on this node: stop the container or program that uses it",
                path);
    return TRUE;
}

void filesystem_release_all_mounts(void)
{
    g_auto(GStrv) paths = mount_users_list_joined();
    for (char **path = paths; *path; path++)
        (void)filesystem_release_mount(*path);
}

void filesystem_unmount_unused(const char *directory)
{
    g_autoptr(GPtrArray) names = directory_list(directory, NULL);
    PTR_EACH (const char, name, names) {
        if (!g_str_has_suffix(name, ".source"))
            continue;
        g_autofree char *path = g_build_filename(directory, name + 1, NULL);
        path[strlen(path) - strlen(".source")] = '\0';
        (void)unmount_if_unused(path, LOCK_NB);
    }
}

/* ---- sizes ---- */

gboolean filesystem_grow(const char *path, guint64 size, GError **error)
{
    g_auto(MountLock) volume = mount_lock(path, 0);
    g_auto(AttachedDevice) device = {0};
    if (!attached_device_open_if_mounted(volume.state, &device))
        return wire_fail(error, WIRE_ERROR_STATE, "cannot grow %s: it is not mounted", path);
    if (!attached_device_refresh_size(volume.state, &device, size, error))
        return FALSE;

    guint64 blocks = (guint64)lseek(device.descriptor, 0, SEEK_END) / EXT4_BLOCK;
    g_auto(Descriptor) top = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (top < 0 || ioctl(top, EXT4_RESIZE, &blocks) < 0)
        return wire_fail(error, WIRE_ERROR_STORAGE,
                         "the volume %s has grown, but its file system has not: %s. "
                         "Stop the container, and resize it to the same size again",
                         path, g_strerror(errno));
    return TRUE;
}

gboolean filesystem_get_size_and_usage(const char *path, const char *raw_path, guint64 *size,
                                       guint64 *used)
{
    g_auto(MountLock) volume = mount_lock(path, LOCK_NB);
    g_auto(AttachedDevice) device = {0};
    const gboolean mounted =
        volume.lock >= 0 && attached_device_open_if_mounted(volume.state, &device);

    const char *source = mounted ? device.path : raw_path;
    const gint64 left =
        mounted ? ext4_get_free_bytes_mounted(source) : ext4_get_free_bytes_unmounted(source);

    g_auto(Descriptor) file = left < 0 ? -1 : open(source, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
    const off_t end = file < 0 ? -1 : lseek(file, 0, SEEK_END);
    if (end < 0)
        return FALSE;

    *size = (guint64)end;
    *used = (guint64)(end - MIN(left, end));
    return TRUE;
}

/* ---- maintenance ---- */

static gboolean use_unmounted_device(const char *path, const char *state,
                                     const VolumeLocator *raw, FilesystemUse use,
                                     gconstpointer user, GError **error)
{
    g_auto(AttachedDevice) device = {0}, mounted = {0};
    if (!attach_volume(state, raw, &device, error))
        return FALSE;
    if (attached_device_open_if_mounted(state, &mounted))
        return wire_fail(error, WIRE_ERROR_BUSY, "%s is mounted: stop its container first",
                         path);

    if (!use(device.path, user, error))
        return FALSE;
    return ext4_fix_lost_and_found(device.path, error);
}

gboolean filesystem_run_while_unmounted(const char *path, const VolumeLocator *raw,
                                        FilesystemUse use, gconstpointer user, GError **error)
{
    g_auto(MountLock) volume = mount_lock(path, 0);
    const gboolean done = use_unmounted_device(path, volume.state, raw, use, user, error);
    (void)detach_volume(volume.state);
    return done;
}
