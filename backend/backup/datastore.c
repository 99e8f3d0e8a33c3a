#include "backend/backup/datastore.h"

#include "backend/backup/datastore_private.h"
#include "backend/wire/error.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

enum { FOLDERS = 65536, LOCK_POLL_US = 200000, RESERVE_PART = 50 };
static const guint64 RESERVE_MAX = 2ull << 30;

/* ---- the directory ---- */

static gboolean refuse(GError **error, const char *path, const char *what)
{
    return wire_fail(error, WIRE_ERROR_STORAGE, "%s %s: %s", what, path, g_strerror(errno));
}

static Datastore *open_directory(const char *path, GError **error)
{
    struct stat status;
    int directory = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (directory < 0 || fstat(directory, &status) != 0) {
        wire_error_set(error, errno == ENOENT ? WIRE_ERROR_NOT_FOUND : WIRE_ERROR_UNAVAILABLE,
                       "the directory of backups %s can't be opened: %s", path,
                       g_strerror(errno));
        if (directory >= 0)
            (void)close(directory);
        return NULL;
    }
    Datastore *store = g_new0(Datastore, 1);
    store->path = g_strdup(path);
    store->directory = directory;
    store->chunks = store->lock = -1;
    store->user = status.st_uid;
    store->group = status.st_gid;
    return store;
}

/* Without root there is nothing to give away. */
static gboolean is_foreign(const Datastore *store)
{
    return geteuid() == 0 && (store->user != 0 || store->group != 0);
}

void datastore_adopt(const Datastore *store, int descriptor)
{
    /* Over NFS it may be refused: the file is as good as before. */
    if (is_foreign(store) && fchown(descriptor, store->user, store->group) != 0)
        return;
}

gboolean datastore_make_folder(const Datastore *store, int parent, const char *name)
{
    if (mkdirat(parent, name, 0750) != 0)
        return errno == EEXIST;
    return !is_foreign(store) ||
           fchownat(parent, name, store->user, store->group, AT_SYMLINK_NOFOLLOW) == 0 ||
           errno == EPERM;
}

static gboolean make_layout(const Datastore *store)
{
    if (!datastore_make_folder(store, store->directory, ".chunks"))
        return FALSE;
    int lock =
        openat(store->directory, ".lock", O_RDWR | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0644);
    if (lock < 0)
        return FALSE;
    datastore_adopt(store, lock);
    (void)close(lock);
    return TRUE;
}

gboolean datastore_complete(const Datastore *store, GError **error)
{
    char name[5];
    for (unsigned i = 0; i < FOLDERS; i++) {
        g_snprintf(name, sizeof name, "%04x", i);
        if (!datastore_make_folder(store, store->chunks, name))
            return refuse(error, store->path, "can't make the folders of chunks in");
    }
    return TRUE;
}

gboolean datastore_create(const char *path, GError **error)
{
    if (g_mkdir_with_parents(path, 0755) != 0)
        return refuse(error, path, "can't make the directory of backups");
    g_autoptr(Datastore) store = open_directory(path, error);
    if (!store)
        return FALSE;
    if (faccessat(store->directory, ".lock", F_OK, 0) == 0)
        return TRUE;
    return make_layout(store) || refuse(error, path, "can't prepare the directory of backups");
}

/* A copy of a datastore may lack the empty file. Where it can't be made, the copy is read
 * without a lock. */
static gboolean open_lock(Datastore *store)
{
    if (faccessat(store->directory, ".lock", F_OK, AT_SYMLINK_NOFOLLOW) != 0 &&
        errno == ENOENT && !make_layout(store))
        return errno == EACCES || errno == EROFS;
    store->lock = openat(store->directory, ".lock", O_RDWR | O_NOFOLLOW | O_CLOEXEC);
    if (store->lock < 0 && (errno == EACCES || errno == EROFS))
        store->lock = openat(store->directory, ".lock", O_RDONLY | O_NOFOLLOW | O_CLOEXEC);
    return store->lock >= 0;
}

Datastore *datastore_open(const char *path, GError **error)
{
    g_autoptr(Datastore) store = open_directory(path, error);
    if (!store)
        return NULL;
    store->chunks =
        openat(store->directory, ".chunks", O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    if (store->chunks >= 0 && open_lock(store))
        return g_steal_pointer(&store);
    return wire_fail_null(
        error, errno == ENOENT ? WIRE_ERROR_NOT_FOUND : WIRE_ERROR_UNAVAILABLE,
        errno == ENOENT ? "there are no backups in %s" : "can't open backups in %s", path);
}

void datastore_close(Datastore *store)
{
    if (!store)
        return;
    int descriptors[] = {store->lock, store->chunks, store->directory};
    for (size_t i = 0; i < G_N_ELEMENTS(descriptors); i++)
        if (descriptors[i] >= 0)
            (void)close(descriptors[i]);
    g_free(store->path);
    g_free(store);
}

const char *datastore_path(const Datastore *store)
{
    return store->path;
}

int datastore_directory(const Datastore *store)
{
    return store->directory;
}

static int compare_names(gconstpointer a, gconstpointer b)
{
    return strcmp(*(char *const *)a, *(char *const *)b);
}

GPtrArray *datastore_folders(const Datastore *store)
{
    GPtrArray *names = g_ptr_array_new_with_free_func(g_free);
    int folder = openat(store->chunks, ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    DIR *stream = folder >= 0 ? fdopendir(folder) : NULL;
    const struct dirent *entry;
    while (stream && (entry = readdir(stream)) != NULL)
        if (strlen(entry->d_name) == 4 && strspn(entry->d_name, "0123456789abcdef") == 4)
            g_ptr_array_add(names, g_strdup(entry->d_name));
    if (stream)
        (void)closedir(stream);
    g_ptr_array_sort(names, compare_names);
    return names;
}

/* ---- the lock ---- */

/* A record lock over the whole file, as Proxmox's server takes it, but one that belongs to
 * the descriptor: the kernel lets both kinds exclude each other, and this one is not lost
 * when something else in the process closes the file. */
gboolean datastore_lock(Datastore *store, DatastoreUse use, gboolean patient, const Job *job,
                        GError **error)
{
    static const char *const waits[] = {
        [DATASTORE_SHARED] = "waiting for a clean-up of the backups to end",
        [DATASTORE_CLEAN] = "waiting for backups and restores to end",
    };
    struct flock lock = {.l_type = use == DATASTORE_CLEAN ? F_WRLCK : F_RDLCK,
                         .l_whence = SEEK_SET};
    gboolean told = FALSE;
    if (store->lock < 0 && use == DATASTORE_SHARED)
        return TRUE;
    while (fcntl(store->lock, F_OFD_SETLK, &lock) != 0) {
        if (errno != EAGAIN && errno != EACCES && errno != EINTR)
            return refuse(error, store->path, "can't lock the directory of backups");
        if (!patient)
            return wire_fail(error, WIRE_ERROR_BUSY, "%s is in use: %s", store->path,
                             waits[use]);
        if (!told) {
            job_progress(job, -1, waits[use]);
            job_log(job, "%s", waits[use]);
        }
        told = TRUE;
        if (!job_continue(job, error))
            return FALSE;
        g_usleep(LOCK_POLL_US);
    }
    return TRUE;
}

/* ---- room ---- */

guint64 datastore_room(const Datastore *store)
{
    struct statvfs status;
    if (fstatvfs(store->directory, &status) != 0)
        return 0;
    guint64 block = status.f_frsize;
    guint64 reserve = MIN(status.f_blocks * block / RESERVE_PART, RESERVE_MAX);
    guint64 available = status.f_bavail * block;
    return available > reserve ? available - reserve : 0;
}

gboolean datastore_has_room(const Datastore *store, guint64 bytes, GError **error)
{
    if (datastore_room(store) >= bytes)
        return TRUE;
    return wire_fail(error, WIRE_ERROR_STORAGE,
                     "the disk with the backups in %s is nearly full: delete old backups and "
                     "clean up, or make it larger",
                     store->path);
}

gboolean datastore_sync(const Datastore *store, GError **error)
{
    return syncfs(store->directory) == 0 ||
           refuse(error, store->path, "can't bring backups to the disk in");
}

/* ---- small files ---- */

static gboolean read_all(int file, guint8 *data, size_t length)
{
    for (size_t done = 0; done < length;) {
        ssize_t got = read(file, data + done, length - done);
        if (got < 0 && errno == EINTR)
            continue;
        if (got <= 0) {
            errno = got == 0 ? EIO : errno;
            return FALSE;
        }
        done += (size_t)got;
    }
    return TRUE;
}

GBytes *datastore_file_read(int directory, const char *name, size_t max, GError **error)
{
    struct stat status;
    int file = openat(directory, name, O_RDONLY | O_NOFOLLOW | O_CLOEXEC | O_NONBLOCK);
    guint8 *data = NULL;
    if (file >= 0 && fstat(file, &status) == 0) {
        if (!S_ISREG(status.st_mode) || (guint64)status.st_size > max) {
            errno = EFBIG;
        } else {
            data = g_try_malloc((size_t)status.st_size + 1);
            if (data && !read_all(file, data, (size_t)status.st_size))
                g_clear_pointer(&data, g_free);
        }
    }
    int reason = errno;
    if (file >= 0)
        (void)close(file);
    if (data)
        return g_bytes_new_take(data, (size_t)status.st_size);
    return wire_fail_null(error, reason == ENOENT ? WIRE_ERROR_NOT_FOUND : WIRE_ERROR_STORAGE,
                          "can't read %s: %s", name, g_strerror(reason));
}

gboolean datastore_write_all(int file, const void *data, size_t length)
{
    for (size_t done = 0; done < length;) {
        ssize_t put = write(file, (const guint8 *)data + done, length - done);
        if (put < 0 && errno != EINTR)
            return FALSE;
        if (put > 0)
            done += (size_t)put;
    }
    return TRUE;
}

gboolean datastore_file_write(const Datastore *store, int directory, const char *name,
                              const void *data, size_t length, GError **error)
{
    g_autofree char *draft = g_strdup_printf("%s.tmp", name);
    (void)unlinkat(directory, draft, 0);
    /* The settings hold secrets, and under a default ACL the umask does not count. */
    mode_t mode = g_str_has_prefix(name, "cluster.json") ? 0600 : 0644;
    int file = openat(directory, draft, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, mode);
    if (file < 0)
        return refuse(error, name, "can't write");
    datastore_adopt(store, file);
    gboolean good = datastore_write_all(file, data, length) && fsync(file) == 0;
    good = close(file) == 0 && good && renameat(directory, draft, directory, name) == 0 &&
           fsync(directory) == 0;
    if (good)
        return TRUE;
    (void)refuse(error, name, "can't write");
    (void)unlinkat(directory, draft, 0);
    return FALSE;
}
