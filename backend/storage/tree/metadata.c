#include "backend/storage/tree/metadata.h"

#include "backend/base/error.h"
#include "backend/base/error_reason.h"
#include "backend/base/io.h"
#include "backend/storage/tree/subvolume.h"
#include "backend/storage/tree/tree.h"
#include "backend/wire/message.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/fs.h>
#include <linux/limits.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <sys/xattr.h>

enum {
    FLAGS = FS_IMMUTABLE_FL | FS_APPEND_FL | FS_NODUMP_FL | FS_NOATIME_FL | FS_SYNC_FL |
            FS_DIRSYNC_FL,
    /* btrfs storage flags. New files inherit them, and NOCOW can be set only on empty files. */
    BTRFS_FLAGS = FS_NOCOW_FL | FS_COMPR_FL | FS_NOCOMP_FL,
};

static int get_inode_flags(int file)
{
    int flags = 0;
    return ioctl(file, FS_IOC_GETFLAGS, &flags) == 0 ? flags : 0;
}

/* Sets the flags in mask to their values in wanted. Returns 0 or an errno. */
static int set_inode_flags(int file, int mask, int wanted)
{
    int old = get_inode_flags(file), flags = (old & ~mask) | (wanted & mask);
    if (flags == old)
        return 0;
    if (ioctl(file, FS_IOC_SETFLAGS, &flags) < 0)
        return errno == ENOTTY ? EOPNOTSUPP : errno;
    return (get_inode_flags(file) & mask) == (wanted & mask) ? 0 : EOPNOTSUPP;
}

/* Resolves the path `top` first, since the directory to copy may be a symbolic link. */
static gboolean walk_source_tree(const char *top, DirTreeVisit visit, gpointer user,
                                 GError **error)
{
    char real[PATH_MAX];
    return dir_tree_walk(realpath(top, real) ? real : top, visit, NULL, user, error);
}

/* ---- reading ---- */

typedef struct {
    const char *top;
    const Job *job;
    json_t *extras;
    GArray *inherited; /* BTRFS_FLAGS of the parent directory at each tree depth */
} ExtrasScan;

static void record_inode_flags_and_subvolume(ExtrasScan *scan, const DirTreeEntry *entry,
                                             int file, int flags)
{
    g_autofree char *path = g_uri_escape_string(entry->path, "/", FALSE);
    json_t *extra = json_pack("{s:s,s:b,s:i}", "path", path, "directory", S_ISDIR(entry->mode),
                              "flags", flags);
    if (entry->subvolume && entry->depth)
        json_object_update_new(extra, json_pack("{s:b,s:b,s:I}", "subvolume", TRUE, "read_only",
                                                subvolume_is_read_only(file), "limit",
                                                (json_int_t)subvolume_get_limit(file)));
    json_array_append_new(scan->extras, extra);
}

static gboolean collect_inode_flags_and_subvolumes(const DirTreeEntry *entry, gpointer user,
                                                   GError **error)
{
    ExtrasScan *scan = user;
    if (entry->mount)
        return wire_fail(error, WIRE_ERROR_STATE,
                         "%s cannot be copied whole: another file system is mounted on %s%s. "
                         "Unmount it, or give it to the container as a mount point",
                         scan->top, scan->top, entry->path + 1);

    g_auto(Descriptor) file = dir_tree_open_entry(entry);
    /* EWOULDBLOCK: a program of a running container holds a lease on it. */
    if (file < 0)
        return errno == ENOTTY || errno == EWOULDBLOCK ||
               wire_fail_errno(error, WIRE_ERROR_STORAGE, "%s%s cannot be read", scan->top,
                               entry->path + 1);

    int flags = get_inode_flags(file) & (FLAGS | BTRFS_FLAGS),
        handed_down = flags & BTRFS_FLAGS;
    g_array_set_size(scan->inherited, entry->depth + 1);
    if ((flags & FLAGS) || (entry->subvolume && entry->depth) ||
        handed_down != g_array_index(scan->inherited, int, entry->depth))
        record_inode_flags_and_subvolume(scan, entry, file, flags);
    g_array_append_val(scan->inherited, handed_down);

    return job_may_continue(scan->job, error);
}

json_t *dir_tree_read_inode_attrs(const char *top, const Job *job, GError **error)
{
    g_autoptr(json_t) extras = json_array();
    g_autoptr(GArray) inherited = g_array_new(FALSE, TRUE, sizeof(int));
    ExtrasScan scan = {top, job, extras, inherited};
    return walk_source_tree(top, collect_inode_flags_and_subvolumes, &scan, error)
               ? json_incref(extras)
               : NULL;
}

/* ---- applying to the target ---- */

/* Opens name in directory, and closes directory. Opens only regular files and directories. If
 * extra is given, a missing entry is created as extra describes; otherwise it must exist. */
static int open_path_component(int directory, const char *name, const json_t *extra)
{
    struct stat status;
    int file = -1;
    if (extra && wire_get_boolean(extra, "subvolume", FALSE))
        (void)subvolume_create(directory, name);
    else if (extra && wire_get_boolean(extra, "directory", TRUE))
        (void)mkdirat(directory, name, 0700);
    else if (extra)
        (void)mknodat(directory, name, S_IFREG | 0600, 0);

    if (fstatat(directory, name, &status, AT_SYMLINK_NOFOLLOW) == 0) {
        errno = ENOTDIR;
        if (S_ISDIR(status.st_mode) || S_ISREG(status.st_mode))
            file = openat(directory, name, O_RDONLY | O_NOFOLLOW | O_CLOEXEC);
    }
    io_close(&directory);
    return file;
}

/* Returns a descriptor, or -1 with errno set. With make, creates the entry and its parent
 * directories, whose owners and modes the copy sets later. */
static int open_or_create_path_in_tree(const char *top, const json_t *extra, gboolean make)
{
    g_autofree char *path = g_uri_unescape_string(wire_get_string(extra, "path", ""), "/");
    g_auto(GStrv) names = g_strsplit(path ? path : "", "/", -1);
    g_autoptr(json_t) directory = json_object();

    errno = EINVAL;
    if (g_strcmp0(names[0], ".") != 0 || g_strv_contains((const char *const *)names, ".."))
        return -1;

    int file = open(top, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    for (char **name = names + 1; file >= 0 && *name; name++)
        file = open_path_component(file, *name, !make ? NULL : name[1] ? directory : extra);
    return file;
}

/* Returns the path as seen inside the container. The caller frees it. */
static char *get_path_in_container(const json_t *extra)
{
    g_autofree char *path = g_uri_unescape_string(wire_get_string(extra, "path", ""), NULL);
    return g_strdup(path && strlen(path) > 1 ? path + 1 : "/");
}

gboolean dir_tree_precreate_btrfs_inodes(const char *top, const json_t *extras, GError **error)
{
    if (!subvolume_path_is_on_btrfs(top))
        return TRUE;

    JSON_EACH (extra, extras) {
        g_auto(Descriptor) file = open_or_create_path_in_tree(top, extra, TRUE);
        int problem = errno;
        /* The file's type may have changed since an earlier copy pass; this pass replaces
         * it. */
        if (file < 0 && problem == ENOTDIR)
            continue;
        g_autofree char *name = get_path_in_container(extra);
        if (file < 0)
            return wire_fail_cause(error, problem, WIRE_ERROR_STORAGE,
                                   "%s cannot be created in %s", name, top);

        /* dir_tree_apply_inode_attrs() reports any failure. */
        (void)set_inode_flags(file, BTRFS_FLAGS, (int)wire_get_integer(extra, "flags", 0));
    }
    return TRUE;
}

static int apply_subvolume_settings(int file, const json_t *extra, const char *name,
                                    const Job *job)
{
    guint64 limit = (guint64)wire_get_integer(extra, "limit", 0);
    if (!subvolume_fd_is_root(file)) {
        job_warn(job,
                 "the btrfs subvolume %s is a plain directory in the copy, with all its files",
                 name);
        return 0;
    }

    int problem = limit ? subvolume_set_limit(file, limit) : 0;
    if (problem)
        job_warn(job, "the subvolume %s has no size limit in the copy: %s", name,
                 problem == ENOTCONN ? "btrfs quotas are off there" : g_strerror(problem));

    return wire_get_boolean(extra, "read_only", FALSE) ? subvolume_set_read_only(file, TRUE)
                                                       : 0;
}

static int set_inode_flags_and_subvolume_props(int file, const json_t *extra, const char *name,
                                               const Job *job)
{
    int flags = (int)wire_get_integer(extra, "flags", 0);
    if (subvolume_fd_is_btrfs(file) && set_inode_flags(file, BTRFS_FLAGS, flags))
        job_warn(job,
                 "%s has other btrfs flags (chattr C, c, m) in the copy than in the original",
                 name);
    int problem = set_inode_flags(file, FLAGS, flags);
    return problem || !wire_get_boolean(extra, "subvolume", FALSE)
               ? problem
               : apply_subvolume_settings(file, extra, name, job);
}

gboolean dir_tree_apply_inode_attrs(const char *top, const json_t *extras, const Job *job,
                                    GError **error)
{
    /* In reverse order: nothing can be changed inside a subvolume once it is read-only. */
    for (size_t i = json_array_size(extras); i-- > 0;) {
        const json_t *extra = json_array_get(extras, i);
        g_autofree char *name = get_path_in_container(extra);
        g_auto(Descriptor) file = open_or_create_path_in_tree(top, extra, FALSE);
        int problem =
            file < 0 ? errno : set_inode_flags_and_subvolume_props(file, extra, name, job);
        if (problem)
            return wire_fail(error, WIRE_ERROR_STORAGE,
                             "the copy of %s cannot get its flags (see lsattr): %s. Choose "
                             "another storage, or clear them with chattr",
                             name, g_strerror(problem));
    }
    return TRUE;
}

/* ---- extended attributes ---- */

typedef struct {
    const char *to;
    char names[XATTR_LIST_MAX], value[XATTR_SIZE_MAX], copy[XATTR_SIZE_MAX];
} Comparison;

/* These attributes are specific to a file system or an inode, and are not part of the file. */
static gboolean is_fs_specific_xattr(const char *name)
{
    return g_str_has_prefix(name, "btrfs.") || g_str_has_prefix(name, "system.nfs4") ||
           g_str_has_prefix(name, "trusted.SGI_") || strcmp(name, "security.evm") == 0;
}

static gboolean copy_tree_entry_xattrs(const DirTreeEntry *entry, gpointer user, GError **error)
{
    Comparison *work = user;
    g_autofree char *from = g_strdup_printf("/proc/self/fd/%d/%s", entry->parent, entry->name);
    g_autofree char *to = g_strconcat(work->to, entry->path + 1, NULL);

    ssize_t length = llistxattr(from, work->names, sizeof work->names);
    if (length < 0 && errno != ENOTSUP)
        return wire_fail_errno(error, WIRE_ERROR_STORAGE, "the attributes of %s cannot be read",
                               entry->path + 1);

    for (const char *name = work->names; name < work->names + MAX(length, 0);
         name += strlen(name) + 1) {
        if (is_fs_specific_xattr(name))
            continue;

        ssize_t size = lgetxattr(from, name, work->value, sizeof work->value);
        if (size >= 0 && ((lgetxattr(to, name, work->copy, sizeof work->copy) == size &&
                           memcmp(work->value, work->copy, (size_t)size) == 0) ||
                          lsetxattr(to, name, work->value, (size_t)size, 0) == 0))
            continue;
        return wire_fail_reason(
            error, wire_reason_from_errno(errno), WIRE_ERROR_STORAGE, NULL,
            "the copy of %s cannot get its extended attribute %s: %s. Choose "
            "another storage, or remove the attribute",
            entry->depth ? entry->path + 1 : "/", name, g_strerror(errno));
    }
    return TRUE;
}

gboolean dir_tree_copy_xattrs(const char *from, const char *to, GError **error)
{
    g_autofree Comparison *work = g_new(Comparison, 1);
    work->to = to;
    return walk_source_tree(from, copy_tree_entry_xattrs, work, error);
}
