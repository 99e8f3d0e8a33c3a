#include "backend/storage/tree/tree.h"

#include "backend/base/error.h"
#include "backend/base/error_reason.h"
#include "backend/base/io.h"
#include "backend/base/program.h"
#include "backend/base/text.h"
#include "backend/storage/tree/nested.h"
#include "backend/storage/tree/subvolume.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/fs.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <sys/vfs.h>
#include <unistd.h>

/* Beyond this depth, a directory is closed while its children are walked, to save
 * descriptors. */
enum { OPEN_LEVELS = 64 };

/* ---- walking ---- */

typedef struct {
    DirTreeEntry entry;
    struct statx status;
    GPtrArray *names; /* of its directory entries */
    guint next;
    gsize path_length;
} Level;

typedef struct {
    const char *top;
    /* A Level per directory being walked; the first is the parent of `top`. */
    GPtrArray *levels;
    GString *path;
    DirTreeVisit enter, leave;
    gpointer user;
} Walk;

static void walk_level_free(gpointer data)
{
    Level *level = data;
    io_close(&level->entry.file);
    g_ptr_array_unref(level->names);
    g_free(level);
}

static Level *push_directory_level(Walk *walk, DirTreeEntry entry)
{
    Level *level = g_new(Level, 1);
    *level = (Level){.entry = entry,
                     .names = g_ptr_array_new_with_free_func(g_free),
                     .path_length = walk->path->len};
    g_ptr_array_add(walk->levels, level);
    return level;
}

static gboolean fail_read(const Walk *walk, int problem, GError **error)
{
    return wire_fail_cause(error, problem, WIRE_ERROR_STORAGE, "%.300s in %s cannot be read",
                           walk->path->str, walk->top);
}

static int statx_fd(int file, struct statx *status)
{
    return statx(file, "", AT_EMPTY_PATH | AT_SYMLINK_NOFOLLOW, STATX_TYPE | STATX_INO,
                 status) < 0
               ? errno
               : 0;
}

static int read_directory_names(Level *level)
{
    int directory = openat(level->entry.file, ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    DIR *listing = directory < 0 ? NULL : fdopendir(directory);

    const struct dirent *entry;
    while (listing && (errno = 0, entry = readdir(listing)))
        if (!text_is_any(entry->d_name, ".", ".."))
            g_ptr_array_add(level->names, g_strdup(entry->d_name));
    int problem = errno == ENOENT ? 0 : errno;

    if (listing)
        (void)closedir(listing);
    else
        io_close(&directory);
    return problem;
}

static gboolean visit_next_directory_entry(Walk *walk, Level *parent, GError **error)
{
    const char *name = parent->names->pdata[parent->next++];
    guint depth = walk->levels->len - 1;
    g_string_truncate(walk->path, parent->path_length);
    g_string_append_printf(walk->path, "%s%s", depth ? "/" : ".", depth ? name : "");

    int file = openat(parent->entry.file, name, O_PATH | O_NOFOLLOW | O_CLOEXEC);
    if (file < 0)
        return (errno == ENOENT && depth) || fail_read(walk, errno, error);

    Level *level = push_directory_level(
        walk, (DirTreeEntry){parent->entry.file, name, walk->path->str, file, depth});
    DirTreeEntry *entry = &level->entry;
    int problem = statx_fd(file, &level->status);
    if (problem)
        return fail_read(walk, problem, error);

    entry->mode = level->status.stx_mode;
    entry->mount = depth && (level->status.stx_attributes & STATX_ATTR_MOUNT_ROOT);
    entry->subvolume = S_ISDIR(entry->mode) && !entry->mount && subvolume_fd_is_root(file);
    if (!walk->enter(entry, walk->user, error))
        return FALSE;

    if (S_ISDIR(entry->mode) && !entry->mount && (problem = read_directory_names(level)))
        return fail_read(walk, problem, error);
    if (depth > OPEN_LEVELS && level->names->len)
        io_close(&parent->entry.file);
    return TRUE;
}

/* Reopens the parent through "..". Returns ESTALE if the directory has been moved meanwhile. */
static int reopen_parent_directory(Level *parent, const Level *level)
{
    struct statx status;
    parent->entry.file = openat(level->entry.file, "..", O_PATH | O_DIRECTORY | O_CLOEXEC);
    if (parent->entry.file < 0 || statx_fd(parent->entry.file, &status))
        return errno;
    return status.stx_ino == parent->status.stx_ino &&
                   status.stx_dev_major == parent->status.stx_dev_major &&
                   status.stx_dev_minor == parent->status.stx_dev_minor
               ? 0
               : ESTALE;
}

static gboolean leave_directory(Walk *walk, Level *level, GError **error)
{
    Level *parent = walk->levels->pdata[walk->levels->len - 2];
    g_string_truncate(walk->path, level->path_length);
    int problem = parent->entry.file < 0 ? reopen_parent_directory(parent, level) : 0;
    if (problem)
        return fail_read(walk, problem, error);

    level->entry.parent = parent->entry.file;
    level->entry.path = walk->path->str;
    /* Close the file before it is removed, or NFS keeps it under a hidden name. */
    io_close(&level->entry.file);

    gboolean ok = !walk->leave || walk->leave(&level->entry, walk->user, error);
    g_ptr_array_remove_index(walk->levels, walk->levels->len - 1);
    return ok;
}

gboolean dir_tree_walk(const char *top, DirTreeVisit enter, DirTreeVisit leave, gpointer user,
                       GError **error)
{
    g_autoptr(GPtrArray) levels = g_ptr_array_new_with_free_func(walk_level_free);
    g_autoptr(GString) path = g_string_new(NULL);
    g_autofree char *clean = g_canonicalize_filename(top, NULL);
    g_autofree char *folder = g_path_get_dirname(clean);
    Walk walk = {top, levels, path, enter, leave, user};

    int outside = open(folder, O_PATH | O_DIRECTORY | O_CLOEXEC);
    if (outside < 0)
        return fail_read(&walk, errno, error);
    g_ptr_array_add(push_directory_level(&walk, (DirTreeEntry){.file = outside})->names,
                    g_path_get_basename(clean));

    gboolean ok = TRUE;
    do {
        Level *level = levels->pdata[levels->len - 1];
        if (level->next < level->names->len)
            ok = visit_next_directory_entry(&walk, level, error);
        else
            ok = leave_directory(&walk, level, error);
    } while (ok && levels->len > 1);
    return ok;
}

int dir_tree_open_entry(const DirTreeEntry *entry)
{
    char link[32];
    errno = ENOTTY;
    if (!S_ISREG(entry->mode) && !S_ISDIR(entry->mode))
        return -1;
    /* Reopen by descriptor: the name may refer to a device by now. */
    (void)g_snprintf(link, sizeof link, "/proc/self/fd/%d", entry->file);
    return open(link, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
}

/* ---- removing ---- */

static gboolean fail_cannot_remove(const char *top, const DirTreeEntry *entry,
                                   const char *reason, GError **error)
{
    return wire_fail(error, WIRE_ERROR_STORAGE, "%s%.300s cannot be removed: %s", top,
                     entry->path + 1, reason);
}

/* Clears read-only, immutable and append-only flags. The removal reports any failure. */
static gboolean clear_immutable_and_read_only(const DirTreeEntry *entry, gpointer top,
                                              GError **error)
{
    struct statx status = {0};
    int flags = 0;
    if (statx_fd(entry->file, &status) == 0 && (status.stx_attributes & STATX_ATTR_MOUNT_ROOT))
        return fail_cannot_remove(top, entry, "a file system is mounted there; unmount it",
                                  error);

    if (!entry->subvolume &&
        !(status.stx_attributes & (STATX_ATTR_IMMUTABLE | STATX_ATTR_APPEND)))
        return TRUE;

    g_auto(Descriptor) file = dir_tree_open_entry(entry);
    if (file < 0)
        return TRUE;

    if (entry->subvolume && subvolume_is_read_only(file))
        (void)subvolume_set_read_only(file, FALSE);
    if (ioctl(file, FS_IOC_GETFLAGS, &flags) == 0 &&
        (flags & (FS_IMMUTABLE_FL | FS_APPEND_FL))) {
        flags &= ~(FS_IMMUTABLE_FL | FS_APPEND_FL);
        (void)ioctl(file, FS_IOC_SETFLAGS, &flags);
    }
    return TRUE;
}

/* rmdir(2) removes an empty subvolume too. */
static gboolean unlink_tree_entry(const DirTreeEntry *entry, gpointer top, GError **error)
{
    return unlinkat(entry->parent, entry->name, S_ISDIR(entry->mode) ? AT_REMOVEDIR : 0) == 0 ||
           errno == ENOENT || fail_cannot_remove(top, entry, g_strerror(errno), error);
}

gboolean dir_tree_remove(const char *path, GError **error)
{
    struct stat status;
    g_autofree char *top = g_canonicalize_filename(path, NULL);
    if (lstat(top, &status) < 0 && errno == ENOENT)
        return TRUE;

    /* A subvolume is deleted in one step, which needs no free space within its quota. */
    if (nested_subvolumes_destroy(top) == 0)
        return TRUE;
    return dir_tree_walk(top, clear_immutable_and_read_only, unlink_tree_entry, top, error);
}

static gboolean run_du(const char *top, const char *option, guint64 *bytes, GError **error)
{
    const guint seconds = 3600;
    const char *const argv[] = {"du", "-s", option, "--", top, NULL};
    g_autofree char *output = NULL;
    /* The exit status is ignored: du also fails when a running container deletes a file. */
    if (!program_run_ignore_status(argv, seconds, &output, error))
        return wire_fail_prefix(error, "the size of %s cannot be measured: ", top);

    *bytes = g_ascii_strtoull(output, NULL, 10);
    if (!g_ascii_isdigit(*output))
        return wire_fail(error, WIRE_ERROR_STORAGE,
                         "the size of %s cannot be measured: it is missing or unreadable", top);
    return TRUE;
}

gboolean dir_tree_disk_usage(const char *top, guint64 *bytes, GError **error)
{
    return run_du(top, "-B1", bytes, error);
}

/* Counts a tree's inodes and, on ZFS only, its apparent size. Only ZFS reports blocks after
 * compression; elsewhere the apparent size would just add the holes. */
gboolean dir_tree_measure_uncompressed(const char *top, guint64 *bytes, guint64 *inodes,
                                       GError **error)
{
    const guint32 zfs_magic = 0x2fc12fc1;
    struct statfs on;
    const gboolean compresses = statfs(top, &on) == 0 && (guint32)on.f_type == zfs_magic;
    *bytes = 0;
    return (!compresses || run_du(top, "-b", bytes, error)) &&
           run_du(top, "--inodes", inodes, error);
}
