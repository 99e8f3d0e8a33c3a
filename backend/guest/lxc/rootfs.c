#include "backend/guest/lxc/rootfs.h"

#include "backend/base/error.h"
#include "backend/base/io.h"
#include "backend/storage/filesystem/layer.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/openat2.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

enum { FILE_MAX = 16 << 20 };

struct LxcRootfs {
    int directory;
    uid_t owner;
    gid_t group;
    gboolean is_new; /* see lxc_rootfs_open_new() */
};

/* Opens a root file system. The directory's owner is taken as the container's root user. */
LxcRootfs *lxc_rootfs_open(const char *path, GError **error)
{
    if (!ext4_layer_acquire_volume_mount(path, error))
        return NULL;

    struct stat status;
    g_auto(Descriptor) directory = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (directory < 0 || fstat(directory, &status) < 0)
        return wire_fail_errno_null(error, WIRE_ERROR_STORAGE,
                                    "the root file system %s can't be opened", path);
    return g_memdup2(&(LxcRootfs){g_steal_fd(&directory), status.st_uid, status.st_gid},
                     sizeof(LxcRootfs));
}

LxcRootfs *lxc_rootfs_open_new(const char *path, GError **error)
{
    LxcRootfs *root = lxc_rootfs_open(path, error);
    if (root)
        root->is_new = TRUE;
    return root;
}

void lxc_rootfs_free(LxcRootfs *root)
{
    (void)close(root->directory);
    g_free(root);
}

/* Symlinks are resolved as if the container's root were /. */
static int open_in_root(const LxcRootfs *root, const char *path, int flags, mode_t mode)
{
    /* With O_PATH, openat2() rejects the other open flags. */
    int more = flags & O_PATH ? O_CLOEXEC : O_CLOEXEC | O_NONBLOCK | O_NOCTTY;
    struct open_how how = {.flags = (guint64)(flags | more),
                           .mode = flags & O_CREAT ? mode : 0,
                           .resolve = RESOLVE_IN_ROOT | RESOLVE_NO_MAGICLINKS};
    /* A concurrent rename or mount anywhere on the node makes a ".." lookup fail with
     * EAGAIN. */
    int file, tries = 0;
    do
        file = (int)syscall(SYS_openat2, root->directory, path, &how, sizeof how);
    while (file < 0 && errno == EAGAIN && ++tries < 128);
    return file;
}

/* A privileged container can replace a file with a device node at any time. So this reopens
 * exactly the file that was checked, or creates a new one owned by the container's root. */
static int open_file_in_root(const LxcRootfs *root, const char *path, int flags, mode_t mode)
{
    struct stat status;
    g_auto(Descriptor) place = open_in_root(root, path, O_PATH, 0);
    if (place < 0) {
        int file = flags & O_CREAT ? open_in_root(root, path, flags | O_EXCL, mode) : -1;
        if (file < 0 ||
            (fchown(file, root->owner, root->group) == 0 && fchmod(file, mode) == 0))
            return file;
        (void)close(file);
        return -1;
    }

    g_autofree char *same = g_strdup_printf("/proc/self/fd/%d", place);
    errno = EINVAL;
    if (fstat(place, &status) == 0 && S_ISREG(status.st_mode))
        return open(same, (flags & ~O_CREAT) | O_CLOEXEC | O_NONBLOCK);
    return -1;
}

/* Reports errno unless `ok`. */
static gboolean check_file_operation_result(gboolean ok, const char *path,
                                            const char *participle, GError **error)
{
    const char *reason = errno == EINVAL ? "it is not a regular file" : g_strerror(errno);
    return ok || wire_fail(error, WIRE_ERROR_STORAGE, "/%s can't be %s in the container: %s",
                           path, participle, reason);
}

/* ---- reading ---- */

static gboolean can_open_path_in_rootfs(const LxcRootfs *root, const char *path, int flags)
{
    g_auto(Descriptor) file = open_in_root(root, path, O_PATH | flags, 0);
    return file >= 0;
}

gboolean lxc_rootfs_exists(const LxcRootfs *root, const char *path)
{
    return can_open_path_in_rootfs(root, path, 0);
}

gboolean lxc_rootfs_is_dangling_symlink(const LxcRootfs *root, const char *path)
{
    return can_open_path_in_rootfs(root, path, O_NOFOLLOW) &&
           !can_open_path_in_rootfs(root, path, 0);
}

static char *find_path_on_node(const LxcRootfs *root, const char *path)
{
    g_auto(Descriptor) file = open_in_root(root, path, O_PATH, 0);
    if (file < 0)
        return NULL;

    g_autofree char *link = g_strdup_printf("/proc/self/fd/%d", file);
    return g_file_read_link(link, NULL);
}

char *lxc_rootfs_realpath_basename(const LxcRootfs *root, const char *path)
{
    g_autofree char *target = find_path_on_node(root, path);

    return target ? g_path_get_basename(target) : NULL;
}

char *lxc_rootfs_resolve(const LxcRootfs *root, const char *path)
{
    g_autofree char *top = find_path_on_node(root, ".");
    g_autofree char *target = find_path_on_node(root, path);
    if (!top || !target || !g_str_has_prefix(target, top))
        return NULL;

    return g_build_filename("/", target + strlen(top), NULL);
}

int lxc_rootfs_open_directory(const LxcRootfs *root, const char *path)
{
    return open_in_root(root, path, O_RDONLY | O_DIRECTORY, 0);
}

gint64 lxc_rootfs_status_to_mtime(const struct stat *status)
{
    const gint64 seconds = CLAMP(status->st_mtime, 0, G_MAXINT64 / G_USEC_PER_SEC - 1);

    return seconds * G_USEC_PER_SEC + status->st_mtim.tv_nsec / 1000;
}

gint64 lxc_rootfs_get_mtime(const LxcRootfs *root, const char *path)
{
    g_auto(Descriptor) file = open_in_root(root, path, O_PATH, 0);
    struct stat status;
    if (file < 0 || fstat(file, &status) < 0)
        return 0;

    return lxc_rootfs_status_to_mtime(&status);
}

char *lxc_rootfs_read_file(const LxcRootfs *root, const char *path, GError **error)
{
    if (!lxc_rootfs_exists(root, path))
        return g_strdup("");

    g_auto(Descriptor) file = open_file_in_root(root, path, O_RDONLY, 0);
    g_autoptr(GString) text = file >= 0 ? io_read_to_end(file, FILE_MAX) : NULL;
    if (text)
        errno = EILSEQ;
    if (!check_file_operation_result(text && strlen(text->str) == text->len, path, "read",
                                     error))
        return NULL;
    return g_strdup(text->str);
}

gboolean lxc_rootfs_read_head(const LxcRootfs *root, const char *path, void *head,
                              size_t length)
{
    g_auto(Descriptor) file = open_file_in_root(root, path, O_RDONLY, 0);
    if (file < 0)
        return FALSE;

    return io_read_all(file, head, length);
}

/* ---- writing ---- */

static int open_parent_directory(const LxcRootfs *root, const char *path)
{
    g_autofree char *parent = g_path_get_dirname(path);
    return open_in_root(root, parent, O_RDONLY | O_DIRECTORY, 0);
}

static void make_directory(const LxcRootfs *root, const char *path)
{
    g_autofree char *name = g_path_get_basename(path);
    mode_t mode = *name == '.' ? 0700 : 0755;
    g_auto(Descriptor) parent = open_parent_directory(root, path);
    g_auto(Descriptor) made =
        parent >= 0 && mkdirat(parent, name, 0700) == 0
            ? openat(parent, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC)
            : -1;
    if (made >= 0 && fchown(made, root->owner, root->group) == 0)
        (void)fchmod(made, mode);
}

/* Errors are reported when the path is used. */
static void make_parents(const LxcRootfs *root, const char *path)
{
    for (const char *slash = strchr(path, '/'); slash; slash = strchr(slash + 1, '/')) {
        g_autofree char *directory = g_strndup(path, (gsize)(slash - path));
        make_directory(root, directory);
    }
}

gboolean lxc_rootfs_write_data(const LxcRootfs *root, const char *path, mode_t mode,
                               const void *data, size_t length, GError **error)
{
    make_parents(root, path);
    /* Truncate only after writing, so that a full disk cannot leave the file empty. */
    g_auto(Descriptor) file = open_file_in_root(root, path, O_WRONLY | O_CREAT, mode);
    gboolean written =
        file >= 0 && io_write_all(file, data, length) && ftruncate(file, (off_t)length) == 0;
    if (written && !root->is_new)
        written = fsync(file) == 0;
    return check_file_operation_result(written, path, "written", error);
}

gboolean lxc_rootfs_write_file(const LxcRootfs *root, const char *path, mode_t mode,
                               const char *text, GError **error)
{
    return lxc_rootfs_write_data(root, path, mode, text, strlen(text), error);
}

gboolean lxc_rootfs_create_symlink(const LxcRootfs *root, const char *path, const char *target,
                                   GError **error)
{
    if (can_open_path_in_rootfs(root, path, O_NOFOLLOW))
        return TRUE;

    make_parents(root, path);
    g_autofree char *name = g_path_get_basename(path);
    g_auto(Descriptor) parent = open_parent_directory(root, path);
    gboolean made = parent >= 0 && symlinkat(target, parent, name) == 0 &&
                    fchownat(parent, name, root->owner, root->group, AT_SYMLINK_NOFOLLOW) == 0;
    return check_file_operation_result(made, path, "created", error);
}

gboolean lxc_rootfs_remove(const LxcRootfs *root, const char *path, GError **error)
{
    if (!can_open_path_in_rootfs(root, path, O_NOFOLLOW))
        return TRUE;
    g_autofree char *name = g_path_get_basename(path);
    g_auto(Descriptor) parent = open_parent_directory(root, path);
    return check_file_operation_result(parent >= 0 && unlinkat(parent, name, 0) == 0, path,
                                       "removed", error);
}
