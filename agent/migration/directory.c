#include "agent/migration/directory.h"

#include "backend/base/directory.h"
#include "backend/base/each.h"
#include "backend/base/error.h"
#include "backend/base/io.h"
#include "backend/base/lock.h"
#include "backend/peer/relay.h"
#include "backend/storage/tree/tree.h"

#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <time.h>
#include <unistd.h>

#define QEMU   "qemu"
#define MEMORY "memory"
#define DISKS  "disks"

/* Recognizes QEMU's sockets by the kind that migration_format_socket_name() puts first in the
 * name. */
static gboolean is_qemu_socket(const char *name)
{
    return name && (g_str_has_prefix(name, MEMORY) || g_str_has_prefix(name, DISKS));
}

char *migration_dir_path(const char *id, const char *name)
{
    return is_qemu_socket(name) ? g_build_filename(MIGRATION_DIRECTORY, id, QEMU, name, NULL)
                                : g_build_filename(MIGRATION_DIRECTORY, id, name, NULL);
}

char *migration_format_socket_name(const char *kind, const char *guest)
{
    g_autofree char *name = g_strdup_printf("%s.tunnelmigrate.dest.%s", kind, guest);
    size_t room = sizeof(((struct sockaddr_un *)0)->sun_path) - strlen(MIGRATION_DIRECTORY) -
                  (size_t)2 * PEER_ID_BYTES - strlen(QEMU) - 4;
    return peer_socket_name_is_valid(name) && strlen(name) <= room ? g_steal_pointer(&name)
                                                                   : g_strdup(kind);
}

/* Sets errno on failure. */
static gboolean make_directories(const char *path, uid_t uid, gid_t gid)
{
    if (g_mkdir_with_parents(MIGRATION_DIRECTORY, 0711) != 0 ||
        chmod(MIGRATION_DIRECTORY, 0711) != 0)
        return FALSE;
    if (mkdir(path, 0711) != 0 || chmod(path, 0711) != 0)
        return FALSE;

    g_autofree char *qemu = g_build_filename(path, QEMU, NULL);
    if (mkdir(qemu, 0711) != 0 || chmod(qemu, uid ? 0700 : 0711) != 0)
        return FALSE;
    return lchown(qemu, uid, gid) == 0;
}

gboolean migration_dir_create(const char *id, uid_t uid, gid_t gid, GError **error)
{
    g_autofree char *path = migration_dir_path(id, NULL);
    if (!make_directories(path, uid, gid))
        return wire_fail_errno(error, WIRE_ERROR_FAILED, "cannot create the directory %s",
                               path);
    return TRUE;
}

static int open_migration_directory(const char *id)
{
    g_autofree char *path = migration_dir_path(id, NULL);
    return open(path, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
}

static gboolean is_trusted_socket(int socket, int directory, gboolean shared)
{
    struct stat owner, found;
    if (fstat(directory, &owner) != 0 || fstat(socket, &found) != 0)
        return FALSE;
    if (!S_ISSOCK(found.st_mode))
        return FALSE;
    return (owner.st_uid == 0 && !shared) || found.st_uid == owner.st_uid;
}

int migration_dir_connect_socket(const char *id, const char *name, GError **error)
{
    struct stat owner;
    g_auto(Descriptor) place = open_migration_directory(id);
    g_auto(Descriptor) within =
        place >= 0 && is_qemu_socket(name)
            ? openat(place, QEMU, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC)
            : fcntl(place, F_DUPFD_CLOEXEC, 0);
    gboolean shared = place >= 0 && fstat(place, &owner) == 0 && owner.st_mode & S_ISVTX;
    g_auto(Descriptor) socket =
        within < 0 ? -1
                   : openat(shared ? place : within, name, O_PATH | O_NOFOLLOW | O_CLOEXEC);
    if (socket < 0 || !is_trusted_socket(socket, within, shared))
        return wire_fail_negative(error, WIRE_ERROR_NOT_FOUND,
                                  "there is no socket %s in the directory of migration %s",
                                  name, id);

    g_autofree char *path = g_strdup_printf("/proc/self/fd/%d", socket);
    return peer_socket_connect(path, error);
}

int migration_dir_lock_shared(const char *id)
{
    g_auto(Descriptor) place = open_migration_directory(id);
    /* Check for the socket only after locking: migration_dir_unlink_socket() unlinks it first
     * and then tests the lock. */
    if (place >= 0 && lock_flock_retry_eintr(place, LOCK_SH | LOCK_NB) &&
        faccessat(place, MIGRATION_CONTROL_SOCKET, F_OK, 0) == 0)
        return g_steal_fd(&place);
    return -1;
}

gboolean migration_dir_unlink_socket(const char *id)
{
    g_auto(Descriptor) place = open_migration_directory(id);
    if (place < 0)
        return TRUE;
    (void)unlinkat(place, MIGRATION_CONTROL_SOCKET, 0);
    return lock_flock_retry_eintr(place, LOCK_EX | LOCK_NB);
}

void migration_dir_remove(const char *id)
{
    g_autofree char *path = migration_dir_path(id, NULL);
    (void)dir_tree_remove(path, NULL);
}

/* ---- withdrawn migrations ---- */

#define WITHDRAWN "withdrawn"

enum { KEEP_SECONDS = 365 * 24 * 3600 };

static void remove_expired_marker_files(const char *directory)
{
    g_autoptr(GPtrArray) names = directory_list(directory, NULL);
    PTR_EACH (const char, name, names) {
        g_autofree char *path = g_build_filename(directory, name, NULL);
        struct stat status;
        if (stat(path, &status) == 0 && status.st_mtime < time(NULL) - KEEP_SECONDS)
            (void)unlink(path);
    }
}

gboolean migration_mark_aborted(const char *state, const char *id, GError **error)
{
    g_autofree char *directory = g_build_filename(state, WITHDRAWN, NULL);
    g_autofree char *path = g_build_filename(directory, id, NULL);
    remove_expired_marker_files(directory);
    return (g_mkdir_with_parents(directory, 0700) == 0 && io_sync_path(state) &&
            io_replace_file(AT_FDCWD, path, "", 0, 0600, FALSE) && io_sync_path(directory)) ||
           wire_fail_errno(error, WIRE_ERROR_STORAGE, "%s can't be written", path);
}

gboolean migration_is_marked_aborted(const char *state, const char *id)
{
    g_autofree char *path = g_build_filename(state, WITHDRAWN, id, NULL);
    return access(path, F_OK) == 0;
}
