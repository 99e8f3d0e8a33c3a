#include "backend/backup/datastore/private.h"
#include "backend/backup/pxar/tree.h"
#include "backend/base/error.h"
#include "backend/base/io.h"
#include "backend/base/wait.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

enum { LOCK_POLL_US = 200000, RESERVE_PART = 50 };
enum { SERVER_UID = 34 }; /* Debian's user `backup` */
static const guint64 RESERVE_MAX = 2ull << 30;

/* Files have little latency to hide, and each chunk in flight takes several times its size. */
enum { CHUNKS_AHEAD = 3 };

/* ---- the datastore's directory ---- */

/* Returns whether new files need a chown to the datastore's owner; only root can do that. */
static gboolean needs_chown(const Datastore *store)
{
    return geteuid() == 0 && (store->user != 0 || store->group != 0);
}

void datastore_chown_file(const Datastore *store, int descriptor)
{
    /* NFS may refuse the chown; the file is still usable. */
    if (needs_chown(store) && fchown(descriptor, store->user, store->group) != 0)
        return;
}

gboolean datastore_make_folder(const Datastore *store, int parent, const char *name,
                               mode_t mode)
{
    if (mkdirat(parent, name, mode) != 0)
        return errno == EEXIST;
    return !needs_chown(store) ||
           fchownat(parent, name, store->user, store->group, AT_SYMLINK_NOFOLLOW) == 0 ||
           errno == EPERM;
}

static gboolean create_datastore_layout(const Datastore *store)
{
    if (!datastore_make_folder(store, store->directory, ".chunks", 0750))
        return FALSE;

    g_auto(Descriptor) lock =
        openat(store->directory, ".lock", O_RDWR | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0644);
    if (lock < 0)
        return FALSE;
    datastore_chown_file(store, lock);
    return TRUE;
}

BackupStore *datastore_open(const char *path, gboolean create, GError **error)
{
    struct stat status;
    if (create && g_mkdir_with_parents(path, 0755) != 0)
        return wire_fail_errno_null(error, WIRE_ERROR_STORAGE,
                                    "cannot create the backup directory %s", path);

    int directory =
        stat(path, &status) == 0 ? open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC) : -1;
    if (directory < 0)
        return wire_fail_errno_null(
            error, errno == ENOENT ? WIRE_ERROR_NOT_FOUND : WIRE_ERROR_UNAVAILABLE,
            "cannot open the backup directory %s", path);

    Datastore *store = g_new(Datastore, 1);
    *store = (Datastore){{&datastore_operations, g_strdup(path), .chunks_ahead = CHUNKS_AHEAD},
                         directory,
                         -1,
                         status.st_uid,
                         status.st_gid};
    g_autoptr(BackupStore) base = &store->base;

    if (create && faccessat(directory, ".lock", F_OK, 0) != 0 &&
        !create_datastore_layout(store))
        return wire_fail_errno_null(error, WIRE_ERROR_STORAGE,
                                    "cannot prepare the backup directory %s", path);

    if (datastore_is_used_by_server(base))
        base->chunk_size = CHUNK_SIZE;

    store->chunks = file_tree_open_directory(directory, ".chunks");
    if (store->chunks >= 0)
        return g_steal_pointer(&base);
    return wire_fail_null(
        error, errno == ENOENT ? WIRE_ERROR_NOT_FOUND : WIRE_ERROR_UNAVAILABLE,
        errno == ENOENT ? "there are no backups in %s" : "can't open backups in %s", path);
}

gboolean datastore_exists(const char *path)
{
    g_autofree char *chunks = g_build_filename(path, ".chunks", NULL);
    return g_file_test(chunks, G_FILE_TEST_IS_DIR);
}

/* The server writes .gc-status only after a garbage collection, but must own the directory from
 * the start. Over a network the owner may look different. */
gboolean datastore_is_used_by_server(const BackupStore *base)
{
    if (base->ops != &datastore_operations)
        return FALSE;

    const Datastore *store = store_as_datastore(base);
    if (store->user == SERVER_UID)
        return TRUE;
    return faccessat(store->directory, ".gc-status", F_OK, AT_SYMLINK_NOFOLLOW) == 0;
}

WireErrorCode datastore_error_code(int reason)
{
    switch (reason) {
    case ENOENT:
        return WIRE_ERROR_NOT_FOUND;
    case EFBIG:
    case ELOOP:
    case ENOTDIR:
    case ENXIO:
        return WIRE_ERROR_PARSE;
    case EIO:
    case EBADMSG: /* EBADMSG and EUCLEAN: bad checksum or metadata in ext4 and XFS */
    case EUCLEAN:
        return WIRE_ERROR_STORAGE;
    default:
        return WIRE_ERROR_UNAVAILABLE;
    }
}

GPtrArray *datastore_list_directory(const Datastore *store, const char *path, GError **error)
{
    g_autoptr(GPtrArray) names = g_ptr_array_new_with_free_func(g_free);
    int folder = file_tree_open_directory(store->directory, path);
    DIR *stream = folder < 0 ? NULL : fdopendir(folder);
    const struct dirent *entry;
    while (stream && (errno = 0, entry = readdir(stream)) != NULL)
        if (*entry->d_name != '.')
            g_ptr_array_add(names, g_strdup(entry->d_name));

    const int reason = errno;
    if (stream)
        (void)closedir(stream);
    else
        io_close(&folder);
    if (reason != 0 && reason != ENOENT && reason != ENOTDIR && reason != ELOOP)
        return wire_fail_null(error, WIRE_ERROR_UNAVAILABLE, "can't read %s/%s: %s",
                              store->base.label, path, g_strerror(reason));

    g_ptr_array_sort(names, wire_compare_strings);
    return g_steal_pointer(&names);
}

GPtrArray *datastore_list_chunk_directories(const Datastore *store, GError **error)
{
    GPtrArray *names = datastore_list_directory(store, ".chunks", error);
    for (guint i = names ? names->len : 0; i-- > 0;)
        if (strlen(names->pdata[i]) != 4 || strspn(names->pdata[i], "0123456789abcdef") != 4)
            g_ptr_array_remove_index(names, i);
    return names;
}

/* ---- locking the datastore ---- */

static gboolean fail_cannot_lock_datastore(const Datastore *store, GError **error)
{
    return wire_fail_errno(error, WIRE_ERROR_UNAVAILABLE, "cannot lock the backup directory %s",
                           store->base.label);
}

/* A copy of a datastore may lack the empty lock file, or be read-only. */
static int open_lock_file(const Datastore *store)
{
    if (faccessat(store->directory, ".lock", F_OK, AT_SYMLINK_NOFOLLOW) != 0 &&
        errno == ENOENT && !create_datastore_layout(store))
        return -1;
    int file = openat(store->directory, ".lock", O_RDWR | O_NOFOLLOW | O_CLOEXEC);
    if (file < 0 && (errno == EACCES || errno == EROFS))
        file = openat(store->directory, ".lock", O_RDONLY | O_NOFOLLOW | O_CLOEXEC);
    return file;
}

/* Takes a record lock on the whole file, as Proxmox Backup Server does, but as an OFD lock: the
 * two kinds exclude each other, and an OFD lock is not lost when other code in the process
 * closes the file. */
static gboolean acquire_lock(const Datastore *store, int file, gboolean exclusive,
                             gboolean wait, const Job *job, GError **error)
{
    const char *waiting = exclusive ? "waiting for backups and restores to end"
                                    : "waiting for a clean-up of the backups to end";
    struct flock lock = {.l_type = exclusive ? F_WRLCK : F_RDLCK, .l_whence = SEEK_SET};
    for (gboolean told = FALSE; fcntl(file, F_OFD_SETLK, &lock) != 0; told = TRUE) {
        if (errno != EAGAIN && errno != EACCES && errno != EINTR)
            return fail_cannot_lock_datastore(store, error);
        if (!wait)
            return wire_fail(error, WIRE_ERROR_BUSY, "%s is in use: %s", store->base.label,
                             waiting);

        if (!told) {
            job_report_progress(job, -1, waiting);
            job_log(job, "%s", waiting);
        }
        if (!wait_sleep_cancellable(job, LOCK_POLL_US, error))
            return FALSE;
    }
    return TRUE;
}

int datastore_lock(const Datastore *store, gboolean exclusive, gboolean wait, const Job *job,
                   GError **error)
{
    g_auto(Descriptor) file = open_lock_file(store);
    /* If the lock file cannot be created, a copy of a datastore is read without a lock. */
    gboolean without = file < 0 && !exclusive && (errno == EACCES || errno == EROFS);
    if (without)
        file = fcntl(store->directory, F_DUPFD_CLOEXEC, 0);

    if (file < 0) {
        (void)fail_cannot_lock_datastore(store, error);
        return -1;
    }
    if (!without && !acquire_lock(store, file, exclusive, wait, job, error))
        return -1;
    return g_steal_fd(&file);
}

/* ---- free space ---- */

gboolean datastore_check_free_space(const Datastore *store, guint64 bytes, GError **error)
{
    if (store->base.uses_reserve)
        return TRUE;

    struct statvfs status = {0};
    (void)fstatvfs(store->directory, &status);
    guint64 block = status.f_frsize;
    guint64 reserve = MIN(status.f_blocks * block / RESERVE_PART, RESERVE_MAX);
    return status.f_bavail * block >= reserve + bytes ||
           wire_fail(error, WIRE_ERROR_STORAGE,
                     "the disk with the backups in %s is nearly full: delete old backups and "
                     "clean up, or make it larger",
                     store->base.label);
}

/* ---- small files ---- */

/* Reads the file in one call, sized by fstat(): io_read_file() would copy each chunk several
 * times. */
GBytes *datastore_file_read(int directory, const char *name, size_t max, GError **error)
{
    struct stat status;
    g_auto(Descriptor) file =
        openat(directory, name, O_RDONLY | O_NOFOLLOW | O_CLOEXEC | O_NONBLOCK);
    g_autofree guint8 *data = NULL;
    if (file >= 0 && fstat(file, &status) == 0) {
        const size_t size = (size_t)status.st_size;
        if (!S_ISREG(status.st_mode) || (guint64)status.st_size > max)
            errno = EFBIG;
        else if ((data = g_try_malloc(size + 1)) && io_read_all(file, data, size))
            return g_bytes_new_take(g_steal_pointer(&data), size);
    }
    return wire_fail_errno_null(error, datastore_error_code(errno), "can't read %s", name);
}

gboolean datastore_file_write(const Datastore *store, int directory, const char *name,
                              GBytes *content, mode_t mode, GError **error)
{
    g_autofree char *draft = g_strdup_printf("%s.tmp", name);
    (void)unlinkat(directory, draft, 0);
    int file = openat(directory, draft, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, mode);
    if (file < 0)
        return wire_fail_errno(error, WIRE_ERROR_STORAGE, "can't write %s", name);
    datastore_chown_file(store, file);

    gboolean ok =
        io_write_all(file, g_bytes_get_data(content, NULL), g_bytes_get_size(content)) &&
        fsync(file) == 0;
    if (close(file) == 0 && ok && renameat(directory, draft, directory, name) == 0 &&
        fsync(directory) == 0)
        return TRUE;

    wire_error_set_errno(error, WIRE_ERROR_STORAGE, "can't write %s", name);
    (void)unlinkat(directory, draft, 0);
    return FALSE;
}
