/* The files that a container has now (present.h). */
#include "backend/backup/pxar/tree.h"
#include "backend/base/directory.h"
#include "backend/base/error.h"
#include "backend/base/io.h"
#include "backend/base/mounts.h"
#include "backend/formats/vzdump/tar.h"
#include "backend/guest/backup/backup.h"
#include "backend/guest/backup/restore.h"
#include "backend/guest/spec/root_ops.h"
#include "backend/import/browse/present.h"
#include "backend/import/browse/volumes.h"
#include "backend/storage/tree/tree.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/xattr.h>
#include <unistd.h>

enum { PIECE = 1 << 18 };

typedef struct {
    GuestFiles base;
    const GuestDriver *driver;
    const char *native;
    GuestSpec *spec;
    ArchiveIdmap ids;
} Files;

/* ---- reading ---- */

static gboolean stat_path(BackupBrowser *base, const char *path, BackupBrowserListing *listing,
                          const Job *job, GError **error)
{
    const Files *files = (Files *)base;
    g_auto(VolumeFile) found = VOLUME_FILE_NONE;
    if (!volumes_resolve(files->spec, path, FALSE, &found, error))
        return FALSE;

    g_autofree char *name = g_path_get_basename(path);
    volumes_add_file(&files->ids, found.file, "", name, listing);
    return TRUE;
}

static gboolean list_path(BackupBrowser *base, const char *path, BackupBrowserListing *listing,
                          const Job *job, GError **error)
{
    const Files *files = (Files *)base;
    g_auto(VolumeFile) found = VOLUME_FILE_NONE;
    if (!volumes_resolve(files->spec, path, TRUE, &found, error))
        return FALSE;

    listing->directory = S_ISDIR(found.status.st_mode);
    listing->total = 1;
    if (!listing->directory)
        return stat_path(base, found.path, listing, job, error);

    g_auto(Descriptor) directory = file_tree_open_directory(found.file, ".");
    g_autoptr(GPtrArray) names = directory < 0 ? NULL : file_tree_list_directory(directory);
    if (!names)
        return backup_browser_fail_errno_at_path(error, path, "can't be read");

    listing->total = names->len;
    PTR_EACH (const char, name, names)
        if (EACH_INDEX(name) >= listing->from && !backup_browser_listing_is_full(listing))
            volumes_add_file(&files->ids, directory, name, name, listing);
    return TRUE;
}

static gboolean find_files(BackupBrowser *base, FileSearch *search, GError **error)
{
    const Files *files = (Files *)base;
    return volumes_search(files->spec, &files->ids, search, error);
}

static gboolean send_file(BackupBrowser *base, const char *path,
                          const BackupBrowserOutput *output, const Job *job, GError **error)
{
    g_auto(VolumeFile) found = VOLUME_FILE_NONE;
    if (!volumes_resolve(((Files *)base)->spec, path, TRUE, &found, error))
        return FALSE;
    if (!S_ISREG(found.status.st_mode))
        return backup_browser_fail_at_path(error, WIRE_ERROR_STATE, path, "is no regular file");

    /* Its name could be a device's by now. */
    g_autofree char *same = g_strdup_printf("/proc/self/fd/%d", found.file);
    g_auto(Descriptor) file = open(same, O_RDONLY | O_NONBLOCK | O_NOATIME | O_CLOEXEC);
    if (file < 0)
        return backup_browser_fail_errno_at_path(error, path, "can't be opened");

    g_autofree char *piece = g_malloc(PIECE);
    for (ssize_t got; (got = io_read_up_to(file, piece, PIECE)) != 0;) {
        if (got < 0)
            return backup_browser_fail_errno_at_path(error, path, "can't be read");
        if (!output->write(output->user, piece, (size_t)got, error))
            return FALSE;
    }
    return TRUE;
}

/* ---- checking ---- */

/* Finds the path's file, or else the nearest directory above it. */
static gboolean find_nearest(const Files *files, const char *path, VolumeFile *found,
                             gboolean *is_itself, GError **error)
{
    g_autofree char *nearest = g_strdup(path);
    for (*is_itself = TRUE;; *is_itself = FALSE) {
        g_autoptr(GError) failure = NULL;
        if (volumes_resolve(files->spec, nearest, !*is_itself, found, &failure))
            return TRUE;
        if (wire_error_code(failure) != WIRE_ERROR_NOT_FOUND || g_str_equal(nearest, "/"))
            return wire_pass(error, &failure);

        text_replace_owned(&nearest, g_path_get_dirname(nearest));
    }
}

static gboolean fail_at_mount_point(const char *point, GError **error)
{
    g_autofree char *text = backup_browser_escape_name(point);
    return wire_fail_field(error, WIRE_ERROR_STATE, "path",
                           "the mount point %s can't be moved aside: put back the files and "
                           "directories in it, or restore the guest",
                           text);
}

static gboolean check_no_mount_below(int pid, const char *path, GError **error)
{
    g_autofree char *table = io_read_text("/proc/%d/mountinfo", pid);
    if (!table)
        return wire_fail(error, WIRE_ERROR_STATE,
                         "the container's mounts can't be read, as it is stopping: try again");

    g_autoptr(GPtrArray) mounts = mounts_parse(table);
    PTR_EACH (const Mount, mount, mounts)
        if (path_is_within(mount->path, path))
            return fail_at_mount_point(mount->path, error);
    return TRUE;
}

static gboolean check_not_covered(int pid, const VolumeFile *found, GError **error)
{
    struct stat seen;
    g_autofree char *inside = g_strdup_printf("/proc/%d/root/%s", pid, found->path);
    if (lstat(inside, &seen) == 0 && seen.st_dev == found->status.st_dev &&
        seen.st_ino == found->status.st_ino)
        return TRUE;

    return backup_browser_fail_at_path(error, WIRE_ERROR_STATE,
                                       *found->path ? found->path : "/",
                                       "is on another file system in the running container, "
                                       "which would hide the file: shut the container down");
}

/* A running container may have mounted something there, such as a tmpfs. */
static gboolean check_own_mounts(const Files *files, const VolumeFile *found, gboolean is_moved,
                                 GError **error)
{
    g_autoptr(GuestSummary) summary = files->driver->roots->summarize(files->native, error);
    if (!summary)
        return FALSE;
    if (!summary->pid)
        return TRUE;

    if (!check_not_covered(summary->pid, found, error))
        return FALSE;
    return !is_moved || check_no_mount_below(summary->pid, found->path, error);
}

static gboolean check_replaceable(GuestFiles *base, const char *path, GError **error)
{
    const Files *files = (Files *)base;
    g_auto(VolumeFile) found = VOLUME_FILE_NONE;
    gboolean exists = FALSE;
    if (!find_nearest(files, path, &found, &exists, error))
        return FALSE;

    const GuestDiskSpec *mount =
        volumes_find_mount_below(files->spec, exists ? found.path : path);
    if (mount)
        return fail_at_mount_point(mount->path, error);
    if (found.disk->readonly)
        return wire_fail_field(error, WIRE_ERROR_STATE, "path",
                               "the volume at %s is read-only in the container",
                               found.disk->path);
    if (!exists && !S_ISDIR(found.status.st_mode))
        return backup_browser_fail_at_path(error, WIRE_ERROR_STATE, found.path,
                                           "is no directory in the guest: put that back first");

    return check_own_mounts(files, &found, exists, error);
}

/* ---- changing ---- */

static gboolean open_parent(const Files *files, const char *path, VolumeFile *parent,
                            GError **error)
{
    g_autofree char *above = g_path_get_dirname(path);
    return volumes_resolve(files->spec, above, TRUE, parent, error);
}

static const char *get_name(const char *path)
{
    return strrchr(path, '/') + 1;
}

static gboolean make_directory(GuestFiles *base, const char *path, const BackupFile *like,
                               GError **error)
{
    const Files *files = (Files *)base;
    guint32 uid = like->uid, gid = like->gid;
    if (!archive_idmap_translate(&files->ids, ARCHIVE_TO_NODE, FALSE, &uid) ||
        !archive_idmap_translate(&files->ids, ARCHIVE_TO_NODE, TRUE, &gid))
        return backup_browser_fail_at_path(error, WIRE_ERROR_LIMIT, path,
                                           "has an owner that the container lacks");

    g_auto(VolumeFile) parent = VOLUME_FILE_NONE;
    if (!open_parent(files, path, &parent, error))
        return FALSE;
    if (mkdirat(parent.file, get_name(path), 0700) != 0)
        return backup_browser_fail_errno_at_path(error, path, "can't be created");

    g_auto(Descriptor) made = file_tree_open_directory(parent.file, get_name(path));
    if (made < 0 || fchown(made, uid, gid) != 0 || fchmod(made, like->mode) != 0)
        return backup_browser_fail_errno_at_path(error, path, "can't be given to its owner");
    return TRUE;
}

/* tar runs as the container's root, and can write only to that volume, whatever the archive has
 * and whatever the container does meanwhile. */
static GStrv build_tar_argv(const Files *files, const VolumeFile *directory)
{
    g_autofree char *point = g_canonicalize_filename(directory->disk->path, "/");
    g_autoptr(GStrvBuilder) argv = g_strv_builder_new();

    tar_add_sandbox_argv(argv, &(TarVolume){point, directory->disk->source}, 1, &files->ids,
                         directory->path, NULL);
    tar_add_extract_argv(argv);

    /* As in a whole restore. The kernel refuses these to an unprivileged container's root. */
    g_strv_builder_add_many(argv, "--xattrs-include=security.*", "--xattrs-include=trusted.*",
                            NULL);
    return g_strv_builder_end(argv);
}

typedef struct {
    int socket;
    gboolean has_ended; /* tar then has the reason */
    const Job *job;
} TarInput;

static gboolean feed_tar(gpointer user, const void *data, size_t length, GError **error)
{
    TarInput *input = user;
    if (!job_may_continue(input->job, error))
        return FALSE;

    input->has_ended = !io_send_all(input->socket, data, length);
    if (input->has_ended)
        return wire_fail(error, WIRE_ERROR_FAILED, "tar has ended early");
    return TRUE;
}

static gboolean run_tar(const char *const *argv, BackupBrowser *backup, const char *path,
                        const Job *job, GError **error)
{
    g_auto(Subprocess) tar = {.death_signal = SIGKILL};
    TarInput input = {import_spawn_with_stdin_socket(&tar, argv, SUBPROCESS_NULL, error),
                      .job = job};
    if (input.socket < 0)
        return FALSE;

    g_autoptr(GError) failure = NULL;
    const BackupBrowserOutput output = {feed_tar, &input, .as_tar = TRUE};
    const gboolean is_sent = backup->ops->get(backup, path, &output, job, &failure);
    io_close(&input.socket);

    g_autofree char *messages = NULL;
    const gboolean is_unpacked = subprocess_finish(&tar, &messages);
    if (!is_sent && !input.has_ended)
        return wire_pass(error, &failure);
    if (!is_unpacked || !is_sent)
        return wire_fail(error, WIRE_ERROR_FAILED, "it can't be unpacked: %s", messages);

    if (messages && *messages)
        job_fall_short(job, "some attributes were not restored: %s", messages);
    return TRUE;
}

static gboolean unpack(GuestFiles *base, const char *directory, BackupBrowser *backup,
                       const char *path, const Job *job, GError **error)
{
    const Files *files = (Files *)base;
    g_auto(VolumeFile) found = VOLUME_FILE_NONE;
    if (!volumes_resolve(files->spec, directory, FALSE, &found, error))
        return FALSE;

    g_auto(Descriptor) opened = file_tree_open_directory(found.file, ".");
    if (opened < 0)
        return backup_browser_fail_errno_at_path(error, directory, "can't be opened");

    /* The files get the backup's ACLs, not those that their place hands down. */
    (void)fremovexattr(opened, ACL_DEFAULT);
    (void)fremovexattr(opened, ACL_ACCESS);

    g_auto(GStrv) argv = build_tar_argv(files, &found);
    if (!run_tar((const char *const *)argv, backup, path, job, error))
        return FALSE;

    if (syncfs(opened) != 0)
        return backup_browser_fail_errno_at_path(error, path, "can't be written");
    return TRUE;
}

/* NFS and older ZFS lack RENAME_NOREPLACE. */
static int rename_if_free(int from, const char *old, int to, const char *name)
{
    if (renameat2(from, old, to, name, RENAME_NOREPLACE) == 0)
        return 0;
    if (errno != EINVAL)
        return -1;

    if (faccessat(to, name, F_OK, AT_SYMLINK_NOFOLLOW) != 0)
        return renameat(from, old, to, name);
    errno = EEXIST;
    return -1;
}

static gboolean move_file(GuestFiles *base, const char *from, const char *to, GError **error)
{
    g_auto(VolumeFile) source = VOLUME_FILE_NONE;
    if (!open_parent((Files *)base, from, &source, error))
        return FALSE;

    g_auto(VolumeFile) target = VOLUME_FILE_NONE;
    if (!open_parent((Files *)base, to, &target, error))
        return FALSE;

    if (rename_if_free(source.file, get_name(from), target.file, get_name(to)) != 0)
        return backup_browser_fail_errno_at_path(error, from, "can't be renamed");

    g_auto(Descriptor) directory = file_tree_open_directory(target.file, ".");
    (void)fsync(directory);
    return TRUE;
}

/* The path is never missing, unless the file system lacks RENAME_EXCHANGE. The exchange comes
 * last, so that the guest's file is never in a draft, which a recovery removes. */
static gboolean replace_file(GuestFiles *base, const char *incoming, const char *path,
                             const char *aside, GError **error)
{
    g_auto(VolumeFile) parent = VOLUME_FILE_NONE;
    if (!open_parent((Files *)base, path, &parent, error))
        return FALSE;
    if (!move_file(base, incoming, aside, error))
        return FALSE;

    g_auto(Descriptor) directory = file_tree_open_directory(parent.file, ".");
    if (renameat2(directory, get_name(aside), directory, get_name(path), RENAME_EXCHANGE) ==
        0) {
        (void)fsync(directory);
        return TRUE;
    }
    if (errno != EINVAL)
        return backup_browser_fail_errno_at_path(error, path, "can't be replaced");

    if (!move_file(base, aside, incoming, error))
        return FALSE;
    if (!move_file(base, path, aside, error))
        return FALSE;
    return move_file(base, incoming, path, error);
}

static guint64 get_inode(GuestFiles *base, const char *path)
{
    g_auto(VolumeFile) found = VOLUME_FILE_NONE;
    if (!volumes_resolve(((Files *)base)->spec, path, FALSE, &found, NULL))
        return 0;
    return found.status.st_ino;
}

static gboolean remove_file(GuestFiles *base, const char *path, GError **error)
{
    g_autoptr(GError) failure = NULL;
    g_auto(VolumeFile) parent = VOLUME_FILE_NONE;
    if (!open_parent((Files *)base, path, &parent, &failure))
        return wire_error_code(failure) == WIRE_ERROR_NOT_FOUND || wire_pass(error, &failure);

    g_autofree char *here = g_strdup_printf("/proc/self/fd/%d/%s", parent.file, get_name(path));
    return dir_tree_remove(here, error);
}

/* ---- opening and closing ---- */

static void close_files(BackupBrowser *base)
{
    guest_spec_free(((Files *)base)->spec);
    g_free(base);
}

GuestFiles *guest_files_open_container(const GuestDriver *driver, const GuestSettings *settings,
                                       const char *native, GError **error)
{
    static const BackupBrowserOps reading = {list_path, stat_path, find_files, send_file,
                                             close_files};
    static const GuestFilesOps changing = {check_replaceable, make_directory, unpack,
                                           move_file,         replace_file,   remove_file,
                                           get_inode};

    GuestSpec *spec = driver->get_spec(settings, native, FALSE, error);
    if (!spec)
        return NULL;

    Files *files = g_new(Files, 1);
    *files = (Files){.base = {{&reading}, &changing},
                     .driver = driver,
                     .native = native,
                     .spec = spec,
                     .ids = driver->saver->restorer->read_idmap(spec->definition)};
    return &files->base;
}
