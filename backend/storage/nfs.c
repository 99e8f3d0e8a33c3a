/* Storages of the kind `nfs`: a directory that a server exports, mounted on every node by the
 * kernel below STORAGE_MOUNTS. Its volumes are those of the kind dir.
 *
 * Whoever touches the mount of a dead server waits for it without end. So the server's port is
 * asked first, with a time limit, and whether it is mounted is read from the kernel's list.
 *
 * By default a server maps root to nobody (root_squash). That does for backups and media, but
 * root can then give a disk neither to QEMU's user nor to a container's. Both are refused
 * before anything is made, with the remedy; VM disks do work where all users are one
 * (all_squash).
 */
#include "backend/proc/directory.h"
#include "backend/proc/program.h"
#include "backend/storage/files.h"
#include "backend/wire/error.h"
#include "backend/wire/message.h"

#include <errno.h>
#include <fcntl.h>
#include <gio/gio.h>
#include <mntent.h>
#include <string.h>
#include <sys/fsuid.h>
#include <unistd.h>

#define REMEDY                                                                                 \
    "add no_root_squash to the export's options on the server, and run 'exportfs -ra'"

enum {
    PORT = 2049,
    ANSWER_SECONDS = 3,
    MOUNT_SECONDS = 60,
    LOOK_SECONDS = 10,
    OFFERS_MAX = 100,
    STRANGER = 64055 /* any user but root and nobody; this one is Debian's libvirt-qemu */
};

static const char *parameter(const StoragePlace *place, const char *name)
{
    return wire_get_string(place->parameters, name, "");
}

static gboolean server_answers(const StoragePlace *place, GError **error)
{
    const char *server = parameter(place, "server");
    g_autoptr(GError) problem = NULL;
    g_autoptr(GSocketClient) client = g_socket_client_new();
    g_socket_client_set_timeout(client, ANSWER_SECONDS);
    g_autoptr(GSocketConnection) connection =
        g_socket_client_connect_to_host(client, server, PORT, NULL, &problem);
    if (!connection)
        wire_error_set(
            error, WIRE_ERROR_UNAVAILABLE,
            "storage %s: port %d of %s does not answer (%s): check its NFS server, and "
            "the network to it",
            place->name, PORT, server, problem->message);
    return connection != NULL;
}

static gboolean is_mounted(const char *path)
{
    FILE *mounts = setmntent("/proc/self/mounts", "re");
    struct mntent mount;
    char text[PATH_MAX * 2];
    gboolean found = FALSE;
    while (mounts && !found && getmntent_r(mounts, &mount, text, sizeof text))
        found = strcmp(mount.mnt_dir, path) == 0;
    if (mounts)
        (void)endmntent(mounts);
    return found;
}

static gboolean nfs_deactivate(const StoragePlace *place, GError **error)
{
    g_autofree char *path = storage_files_path(place);
    const char *argv[] = {"umount", "--", path, NULL};
    return !is_mounted(path) || program_run(argv, LOOK_SECONDS, NULL, error);
}

/* A mount may be left from an earlier storage of this name. The kernel's list spells the export
 * its own way, so a file beside the mount says what was asked for; without one it is trusted.
 */
static gboolean nfs_activate(const StoragePlace *place, GError **error)
{
    g_autofree char *path = storage_files_path(place), *mounted = NULL;
    g_autofree char *note = g_strdup_printf(STORAGE_MOUNTS "/.%s.source", place->name);
    g_autofree char *source =
        g_strdup_printf("%s:%s", parameter(place, "server"), parameter(place, "export"));
    if (!server_answers(place, error))
        return FALSE;
    if (is_mounted(path) &&
        (!g_file_get_contents(note, &mounted, NULL, NULL) || g_str_equal(mounted, source)))
        return TRUE;
    if (mounted && !nfs_deactivate(place, error)) {
        g_prefix_error(error,
                       "storage %s: its earlier export %s can't be unmounted: ", place->name,
                       mounted);
        return FALSE;
    }
    const char *options = parameter(place, "options");
    const char *argv[] = {"mount", "-t",   "nfs", "-o", *options ? options : "rw",
                          "--",    source, path,  NULL};
    if (directory_make(path, error) && g_file_set_contents(note, source, -1, error) &&
        program_run(argv, MOUNT_SECONDS, NULL, error))
        return TRUE;
    g_prefix_error(error, "storage %s: its export can't be mounted: ", place->name);
    return FALSE;
}

/* ---- what root may do ---- */

static gboolean fail_squashed(const StoragePlace *place, const char *so, GError **error)
{
    return wire_fail(error, WIRE_ERROR_STORAGE,
                     "storage %s: %s does not treat root as root, so %s: " REMEDY, place->name,
                     parameter(place, "server"), so);
}

/* An export that root can't write to is still good for reading media, unless it has none. */
static gboolean check_of_use(const StoragePlace *place, GError **error)
{
    g_autofree char *path = storage_files_path(place);
    if (access(path, W_OK) == 0 || errno != EACCES)
        return TRUE;
    g_autoptr(GDir) directory = g_dir_open(path, 0, NULL);
    for (const char *name; directory && (name = g_dir_read_name(directory));)
        if (!g_str_equal(name, "lost+found"))
            return TRUE;
    return fail_squashed(place, "nothing can be written", error);
}

/* The file system's user is this thread's alone. */
static gboolean opens_for_stranger(const char *path)
{
    int before = setfsuid(STRANGER);
    int file = open(path, O_RDWR | O_CLOEXEC);
    (void)setfsuid((uid_t)before);
    return file >= 0 && close(file) == 0;
}

/* Tries it on a file. Other failures are left to whoever makes the volume. */
static gboolean check_owners(const StoragePlace *place, const VolumeSpec *spec, GError **error)
{
    g_autofree char *top = storage_files_path(place);
    g_autofree char *path = g_build_filename(top, ".gantry-probe-XXXXXX", NULL);
    int file = g_mkstemp_full(path, O_RDWR | O_CLOEXEC, 0600);
    if (file < 0)
        return errno != EACCES || fail_squashed(place, "nothing can be written", error);
    gboolean tree = spec->format == STORAGE_TREE;
    gboolean works =
        fchown(file, STRANGER, (gid_t)-1) == 0 || (!tree && opens_for_stranger(path));
    (void)close(file);
    (void)unlink(path);
    return works || fail_squashed(place,
                                  tree ? "a container's files can't keep their owners"
                                       : "QEMU could not open the disk",
                                  error);
}

static gboolean nfs_begin(const StoragePlace *place, const VolumeSpec *spec,
                          StorageHandle *part, GError **error)
{
    return nfs_activate(place, error) && check_owners(place, spec, error) &&
           storage_dir_begin(place, spec, part, error);
}

static gboolean nfs_allocate(const StoragePlace *place, const VolumeSpec *spec, char **volume,
                             GError **error)
{
    return nfs_activate(place, error) && check_owners(place, spec, error) &&
           storage_dir_allocate(place, spec, volume, error);
}

static gboolean nfs_clone(const StoragePlace *place, const StorageAddress *from,
                          const char *snapshot, const VolumeSpec *spec, const Job *job,
                          char **clone, GError **error)
{
    return nfs_activate(place, error) && check_owners(place, spec, error) &&
           storage_dir_clone(place, from, snapshot, spec, job, clone, error);
}

/* ---- looking ---- */

/* A mount whose server is gone hangs whoever touches it. Reported as a timeout, the storage
 * counts as silent, and work on other storages keeps away from it. */
static gboolean nfs_measure(const StoragePlace *place, StorageRoom *room, GError **error)
{
    g_autofree char *path = storage_files_path(place);
    g_autoptr(GError) failure = NULL;
    if (nfs_activate(place, &failure))
        return check_of_use(place, error) && storage_dir_measure(place, room, error);
    if (wire_error_code(failure) == WIRE_ERROR_UNAVAILABLE && is_mounted(path))
        failure->code = WIRE_ERROR_TIMEOUT;
    g_propagate_error(error, g_steal_pointer(&failure));
    return FALSE;
}

static gboolean nfs_list(const StoragePlace *place, StorageListing *listing, GError **error)
{
    return nfs_activate(place, error) && storage_dir_list(place, listing, error);
}

/* "/srv/images 192.0.2.0/24" a line. */
static void nfs_offer(const StoragePlace *place, json_t *offers)
{
    const char *server = parameter(place, "server");
    g_autofree char *output = NULL;
    const char *argv[] = {"showmount", "--exports", "--no-headers", "--", server, NULL};
    if (!*server || !program_run(argv, LOOK_SECONDS, &output, NULL))
        return;
    g_auto(GStrv) lines = g_strsplit(output, "\n", OFFERS_MAX);
    json_t *exports = json_array();
    for (size_t i = 0; lines[i]; i++) {
        lines[i][strcspn(lines[i], " \t")] = '\0';
        if (*lines[i] == '/')
            json_array_append_new(exports, wire_string(lines[i]));
    }
    json_object_set_new(offers, "export", exports);
}

const StorageDriver storage_driver_nfs = {
    .kind = "nfs",
    .label = "NFS",
    .parameters = "server export options",
    .needed = 2,
    .contents = STORAGE_IMAGES | STORAGE_ROOTDIR | STORAGE_ISO | STORAGE_TEMPLATE |
                STORAGE_IMPORT | STORAGE_BACKUP,
    .shared = TRUE,
    .abilities = storage_dir_abilities,
    .ability_count = STORAGE_FORMATS,
    .activate = nfs_activate,
    .deactivate = nfs_deactivate,
    .measure = nfs_measure,
    .marker = storage_files_marker,
    .offer = nfs_offer,
    .list = nfs_list,
    .locate = storage_dir_locate,
    .volume_at = storage_files_volume_at,
    .where = storage_files_where,
    .name = storage_dir_name,
    .allocate = nfs_allocate,
    .sweep = storage_dir_sweep,
    .release = storage_dir_release,
    .resize = storage_dir_resize,
    .snapshot_check = storage_dir_snapshot_check,
    .snapshots = storage_dir_snapshots,
    .snapshot = storage_dir_snapshot,
    .stage = storage_dir_stage,
    .unstage = storage_dir_unstage,
    .snapshot_locate = storage_dir_snapshot_locate,
    .begin = nfs_begin,
    .commit = storage_dir_commit,
    .roll_back = storage_dir_roll_back,
    .snapshot_release = storage_dir_snapshot_release,
    .clone = nfs_clone,
};
