#include "backend/storage/filesystem/mount.h"

#include "backend/base/directory.h"
#include "backend/base/error.h"
#include "backend/base/io.h"
#include "backend/base/lock.h"
#include "backend/base/mounts.h"
#include "backend/base/program.h"
#include "backend/base/wait.h"
#include "backend/storage/filesystem/attach.h"
#include "backend/storage/filesystem/mmp.h"
#include "backend/storage/tool.h"
#include "backend/wire/message.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#define RUN(error, ...)                                                                        \
    program_run((const char *[]){__VA_ARGS__, NULL}, STORAGE_TOOL_BULK, NULL, error)

enum { START_SECONDS = 120, RELEASE_SECONDS = 60, PAUSE = 100000 /* microseconds */ };

/* The superblock as 32-bit words: see Documentation/filesystems/ext4/super.rst in Linux. */
enum {
    SUPER_OFFSET = 1024,
    SUPER_WORDS = 256,
    FREE_LOW = 3,
    FREE_INODES = 4,
    STATE = 14,
    INCOMPAT = 24,
    FREE_HIGH = 86
};
enum { BLOCK = 4096, INCOMPAT_RECOVER = 0x4, INCOMPAT_MMP = 0x100, STATE_ERRORS = 2 << 16 };
#define EXT4_RESIZE _IOW('f', 16, guint64)

G_LOCK_DEFINE_STATIC(held);
static json_t *held; /* path -> fd of the volume's .users file, held with a shared lock */

/* A volume's state files: STATE.lock serializes changes, each process using the mount holds a
 * shared lock on STATE.users, and STATE.starting has the monotonic time until which a starting
 * guest keeps it mounted, and the session of that start. */
typedef struct {
    char *state;
    int lock;
} VolumeLock;

static void unlock_volume(VolumeLock *volume)
{
    io_close(&volume->lock);
    g_free(volume->state);
}
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(VolumeLock, unlock_volume)

static int lock_state_file(const char *state, const char *suffix, int operation)
{
    g_autofree char *file = g_strconcat(state, suffix, NULL);
    return lock_file(file, operation);
}

static VolumeLock lock_volume(const char *path, int flags)
{
    g_autofree char *directory = g_path_get_dirname(path), *name = g_path_get_basename(path);
    char *state = g_strconcat(directory, "/.", name, NULL);
    return (VolumeLock){state, lock_state_file(state, ".lock", LOCK_EX | flags)};
}

static gboolean read_superblock(const char *device, guint32 *words)
{
    const size_t size = SUPER_WORDS * sizeof *words;
    g_auto(Descriptor) file = open(device, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
    return file >= 0 && io_pread_up_to(file, words, size, SUPER_OFFSET) == (ssize_t)size;
}

/* ---- mounting ---- */

/* Enables ext4's multiple-mount protection on shared storage, and clears a stale one. The
 * volume may have come from another storage, or from a snapshot of a mounted volume. */
static gboolean enable_or_reset_ext4_mmp(const char *device, const char *path,
                                         const guint32 *words, const FilesystemSource *source,
                                         GError **error)
{
    if (!(GUINT32_FROM_LE(words[INCOMPAT]) & INCOMPAT_MMP))
        return !source->shared || RUN(error, "tune2fs", "-O", "mmp", device);

    if (source->shared && !source->copied)
        return mmp_release_own_lock(device, path, error);
    return mmp_clear(device, error);
}

static gboolean superblock_has_errors(const char *device)
{
    guint32 words[SUPER_WORDS];
    return !read_superblock(device, words) || (GUINT32_FROM_LE(words[STATE]) & STATE_ERRORS);
}

/* Returns the descriptor of a detached mount, which is unmounted on close; or -1. */
static int create_detached_ext4_mount(const char *device)
{
    g_auto(Descriptor) context = fsopen("ext4", FSOPEN_CLOEXEC);
    return fsconfig(context, FSCONFIG_SET_STRING, "source", device, 0) == 0 &&
                   fsconfig(context, FSCONFIG_CMD_CREATE, NULL, NULL, 0) == 0
               ? fsmount(context, FSMOUNT_CLOEXEC, 0)
               : -1;
}

/* Call only after mkfs or e2fsck. They create lost+found for the node's root, so an
 * unprivileged container could neither read nor chown it. Databases want an empty directory,
 * too. A file system that still has errors is left as it is. */
static gboolean remove_or_chown_lost_and_found(const char *device, gboolean is_new,
                                               GError **error)
{
    const char *name = "lost+found";
    struct stat owner, status;
    if (superblock_has_errors(device))
        return TRUE;

    g_auto(Descriptor) top = create_detached_ext4_mount(device);
    if (top < 0) /* the real mount that follows reports the error */
        return TRUE;

    if (fstat(top, &owner) < 0 || fstatat(top, name, &status, AT_SYMLINK_NOFOLLOW) < 0)
        return TRUE;
    if (!S_ISDIR(status.st_mode) || status.st_uid != 0)
        return TRUE;
    if (!is_new && owner.st_uid == 0)
        return TRUE;

    if (unlinkat(top, name, AT_REMOVEDIR) == 0)
        return TRUE;
    if (fchownat(top, name, owner.st_uid, owner.st_gid, AT_SYMLINK_NOFOLLOW) != 0)
        return wire_fail_errno(error, WIRE_ERROR_STORAGE,
                               "cannot chown lost+found on %s to the container's root user",
                               device);
    return TRUE;
}

/* A full check creates lost+found. Without a free inode it gives up halfway, and leaves the
 * file system inconsistent. So a clean one without inodes gets a full check that only
 * reads, and grows first. Inodes come with each 128 MiB; if it gains none, *is_checkable
 * becomes FALSE. */
static gboolean grow_if_out_of_inodes(const char *device, const guint32 *before,
                                      gboolean *is_checkable, GError **error)
{
    if (superblock_has_errors(device))
        return TRUE;

    /* This only replays the journal, and updates the counts. */
    if (GUINT32_FROM_LE(before[INCOMPAT]) & INCOMPAT_RECOVER)
        (void)RUN(NULL, "e2fsck", "-p", device);

    guint32 words[SUPER_WORDS];
    if (!read_superblock(device, words) || words[FREE_INODES] != 0)
        return TRUE;
    if ((GUINT32_FROM_LE(words[INCOMPAT]) & INCOMPAT_RECOVER) || superblock_has_errors(device))
        return TRUE;

    if (!RUN(error, "e2fsck", "-f", "-n", device))
        return wire_fail_prefix(
            error,
            "the file system has not grown, as it has no free inode and fails its check. "
            "Delete a file in the container, and resize it to the same size again: ");

    /* -f, since a check that only reads is not recorded. */
    if (!RUN(error, "resize2fs", "-f", device))
        return FALSE;

    if (!read_superblock(device, words) || words[FREE_INODES] == 0)
        *is_checkable = FALSE;
    return TRUE;
}

/* e2fsck's status is not 0 after a repair; resize2fs refuses a file system that still has
 * errors. One whose errors need a decision is mounted anyway, so its data can be saved. */
static gboolean format_or_check_filesystem(const char *device, const char *path,
                                           const FilesystemSource *source, GError **error)
{
    guint32 words[SUPER_WORDS];
    if (source->format) {
        g_autofree char *owner =
            g_strdup_printf("root_owner=%u:%u", source->format->uid, source->format->gid);
        return RUN(error, "mkfs.ext4", "-q", "-F", "-T", "default", "-b", "4096", "-m", "0",
                   "-O", source->shared ? "mmp" : "^mmp", "-E", owner, device) &&
               remove_or_chown_lost_and_found(device, TRUE, error);
    }
    if (!read_superblock(device, words))
        return wire_fail(error, WIRE_ERROR_STORAGE,
                         "cannot read the file system on %s: see dmesg", device);
    if (!enable_or_reset_ext4_mmp(device, path, words, source, error))
        return FALSE;
    if (!source->grow && !superblock_has_errors(device))
        return TRUE;

    gboolean is_checkable = TRUE;
    if (source->grow && !grow_if_out_of_inodes(device, words, &is_checkable, error))
        return FALSE;
    if (!is_checkable)
        return TRUE;

    (void)RUN(NULL, "e2fsck", "-f", "-p", device);
    return (!source->grow || RUN(error, "resize2fs", device)) &&
           remove_or_chown_lost_and_found(device, FALSE, error);
}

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
    if (!is_mounted && !format_or_check_filesystem(device.path, path, source, error))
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
    G_LOCK(held);
    gboolean found = json_object_get(held, path) != NULL;
    G_UNLOCK(held);
    return found;
}

gboolean filesystem_acquire_mount(const char *path, const FilesystemSource *source,
                                  GError **error)
{
    g_auto(VolumeLock) volume = lock_volume(path, 0);
    if (filesystem_is_held_by_this_process(path))
        return TRUE;

    int users = volume.lock < 0 ? -1 : lock_state_file(volume.state, ".users", LOCK_SH);
    if (users < 0)
        return wire_fail_errno(error, WIRE_ERROR_FAILED, "cannot lock %s", path);

    if (!mounts_is_mount_point(path) && !mount_volume(path, volume.state, source, error)) {
        (void)close(users);
        (void)detach_volume(volume.state);
        return FALSE;
    }
    set_parent_directory_group(path, source->format);

    G_LOCK(held);
    if (!held)
        held = json_object();
    wire_set_integer(held, path, users);
    G_UNLOCK(held);
    return TRUE;
}

void filesystem_set_guest_starting(const char *path, gboolean starting)
{
    g_auto(VolumeLock) volume = lock_volume(path, 0);
    g_autofree char *file = g_strconcat(volume.state, ".starting", NULL);
    g_autofree char *session = g_strdup_printf(" %d", (int)getsid(0));
    if (starting) {
        const gint64 deadline = g_get_monotonic_time() + START_SECONDS * G_TIME_SPAN_SECOND;
        g_autofree char *mark = g_strdup_printf("%" G_GINT64_FORMAT "%s", deadline, session);
        (void)io_replace_path(file, mark, -1, 0644, NULL);
        return;
    }

    /* LXC runs the post-stop hook after the container counts as stopped, so the mark may be
     * that of its next start. The hooks of one run are in the session of its monitor. */
    g_autofree char *mark = io_read_text("%s", file);
    if (mark && g_str_has_suffix(mark, session))
        (void)unlink(file);
}

/* ---- unmounting ---- */

static gboolean is_mount_in_use_or_guest_starting(const char *state)
{
    int users = lock_state_file(state, ".users", LOCK_EX | LOCK_NB);
    if (users < 0)
        return TRUE;
    (void)close(users);
    g_autofree char *deadline = io_read_text("%s.starting", state);
    return deadline && g_ascii_strtoll(deadline, NULL, 10) > g_get_monotonic_time();
}

/* The unmount is lazy because LXC's monitor keeps the root open. Removing the mount point also
 * unmounts the copies that other namespaces have inherited. */
static gboolean unmount_if_unused(const char *path, int lock_flags)
{
    g_auto(VolumeLock) volume = lock_volume(path, lock_flags);
    if (volume.lock < 0)
        return errno == ENOENT;
    if (is_mount_in_use_or_guest_starting(volume.state))
        return FALSE;

    (void)umount2(path, MNT_DETACH | UMOUNT_NOFOLLOW);
    (void)rmdir(path);
    return detach_volume(volume.state);
}

gboolean filesystem_release_mount(const char *path)
{
    G_LOCK(held);
    if (json_object_get(held, path))
        (void)close((int)json_integer_value(json_object_get(held, path)));
    (void)json_object_del(held, path);
    G_UNLOCK(held);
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
    while (json_object_size(held)) {
        g_autofree char *path = g_strdup(json_object_iter_key(json_object_iter(held)));
        (void)filesystem_release_mount(path);
    }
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
    g_auto(VolumeLock) volume = lock_volume(path, 0);
    g_auto(AttachedDevice) device = {0};
    if (!attached_device_open_if_mounted(volume.state, &device))
        return wire_fail(error, WIRE_ERROR_STATE, "cannot grow %s: it is not mounted", path);
    if (!attached_device_refresh_size(volume.state, &device, size, error))
        return FALSE;

    guint64 blocks = (guint64)lseek(device.descriptor, 0, SEEK_END) / BLOCK;
    g_auto(Descriptor) top = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (top < 0 || ioctl(top, EXT4_RESIZE, &blocks) < 0)
        return wire_fail(error, WIRE_ERROR_STORAGE,
                         "the volume %s has grown, but its file system has not: %s. "
                         "Stop the container, and resize it to the same size again",
                         path, g_strerror(errno));
    return TRUE;
}

/* The superblock of a mounted file system is stale, so this queries a detached mount. */
static gint64 get_free_bytes_via_mount(const char *device)
{
    struct statvfs status;
    g_auto(Descriptor) top = create_detached_ext4_mount(device);
    return top >= 0 && fstatvfs(top, &status) == 0 ? (gint64)(status.f_bavail * status.f_frsize)
                                                   : -1;
}

static gint64 free_space_from_superblock(const char *raw_path)
{
    guint32 words[SUPER_WORDS];
    if (!read_superblock(raw_path, words))
        return -1;
    return ((gint64)(guint16)GUINT32_FROM_LE(words[FREE_HIGH]) << 32 |
            GUINT32_FROM_LE(words[FREE_LOW])) *
           BLOCK;
}

gboolean filesystem_get_size_and_usage(const char *path, const char *raw_path, guint64 *size,
                                       guint64 *used)
{
    g_auto(VolumeLock) volume = lock_volume(path, LOCK_NB);
    g_auto(AttachedDevice) device = {0};
    const gboolean mounted =
        volume.lock >= 0 && attached_device_open_if_mounted(volume.state, &device);

    const char *source = mounted ? device.path : raw_path;
    const gint64 left =
        mounted ? get_free_bytes_via_mount(source) : free_space_from_superblock(source);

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
    return remove_or_chown_lost_and_found(device.path, FALSE, error);
}

gboolean filesystem_run_while_unmounted(const char *path, const VolumeLocator *raw,
                                        FilesystemUse use, gconstpointer user, GError **error)
{
    g_auto(VolumeLock) volume = lock_volume(path, 0);
    const gboolean done = use_unmounted_device(path, volume.state, raw, use, user, error);
    (void)detach_volume(volume.state);
    return done;
}
