/* Storages of the kind `nfs`: an NFS export, mounted on every node by the kernel (remote.h). It
 * holds the same volumes as a dir storage.
 *
 * By default a server maps root to nobody (root_squash). That is enough for backups and media,
 * but root then cannot chown a disk to QEMU's user or to a container's. Both cases are rejected
 * before anything is created, with a hint at the fix. VM disks do work if all users are mapped
 * to one (all_squash). */
#include "backend/base/directory.h"
#include "backend/base/error.h"
#include "backend/base/program.h"
#include "backend/storage/drivers/files.h"
#include "backend/storage/drivers/remote.h"
#include "backend/wire/message.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/fsuid.h>
#include <unistd.h>

#define REMEDY                                                                                 \
    "add no_root_squash to the export's options on the server, and run 'exportfs -ra'"

enum {
    PORT = 2049,
    MOUNT_SECONDS = 60,
    QUERY_SECONDS = 10,
    OFFERS_MAX = 100,
    PROBE_UID = 64055 /* any UID but root's or nobody's works; this is Debian's libvirt-qemu */
};

static const char *get_storage_parameter(const StorageConfig *storage, const char *name)
{
    return wire_get_string(storage->parameters, name, "");
}

static gboolean mount_export(const StorageConfig *storage, const char *source, const char *path,
                             GError **error)
{
    const char *options = get_storage_parameter(storage, "options");
    const char *argv[] = {"mount", "-t",   "nfs", "-o", *options ? options : "rw",
                          "--",    source, path,  NULL};
    return program_run(argv, MOUNT_SECONDS, NULL, error) ||
           wire_fail_prefix(error, "storage %s: its export can't be mounted: ", storage->name);
}

static gboolean nfs_activate(const StorageConfig *storage, GError **error)
{
    const char *server = get_storage_parameter(storage, "server");
    g_autofree char *source =
        g_strdup_printf("%s:%s", server, get_storage_parameter(storage, "export"));
    /* The probe uses TCP, so it cannot reach a port that is configured for RDMA or UDP. */
    const gboolean uses_tcp = !g_regex_match_simple(
        "(^|,)(proto=)?(rdma|udp)6?(,|$)", get_storage_parameter(storage, "options"), 0, 0);
    const guint16 port = uses_tcp ? remote_port_from_mount_options(storage, PORT) : PORT;
    return remote_probe_server(storage, server, port, "NFS server", NULL, error) &&
           remote_ensure_share_mounted(storage, source, mount_export, error);
}

/* ---- root squashing ---- */

static gboolean fail_root_squash(const StorageConfig *storage, const char *consequence,
                                 GError **error)
{
    return wire_fail(error, WIRE_ERROR_STORAGE,
                     "storage %s: %s does not treat root as root (root_squash), so %s: " REMEDY,
                     storage->name, get_storage_parameter(storage, "server"), consequence);
}

/* An export that root cannot write to is still useful for reading media, unless it is empty. */
static gboolean check_nfs_export_usable(const StorageConfig *storage, GError **error)
{
    g_autofree char *path = storage_files_root_path(storage);
    if (access(path, W_OK) == 0 || errno != EACCES)
        return TRUE;
    if (access(path, R_OK) < 0 && errno == EACCES)
        return fail_root_squash(storage, "nothing can be written", error);

    g_autoptr(GPtrArray) names = directory_list(path, error);
    if (!names)
        return wire_fail_prefix(error, "storage %s: ", storage->name);

    PTR_EACH (const char, name, names)
        if (!g_str_equal(name, "lost+found"))
            return TRUE;
    return fail_root_squash(storage, "nothing can be written", error);
}

/* setfsuid() affects only the calling thread. */
static gboolean can_open_as_other_user(const char *path)
{
    int before = setfsuid(PROBE_UID);
    int file = open(path, O_RDWR | O_CLOEXEC);
    (void)setfsuid((uid_t)before);
    return file >= 0 && close(file) == 0;
}

/* Tests with a probe file whether the volume can get its owner. Other failures are reported
 * when the volume is created. */
static gboolean check_can_set_owner(const StorageConfig *storage, const VolumeSpec *spec,
                                    GError **error)
{
    g_autofree char *top = storage_files_root_path(storage);
    g_autofree char *path = g_build_filename(top, ".gantry-probe-XXXXXX", NULL);
    int file = g_mkstemp_full(path, O_RDWR | O_CLOEXEC, 0600);
    if (file < 0)
        return errno != EACCES || fail_root_squash(storage, "nothing can be written", error);

    gboolean tree = spec->format == STORAGE_TREE;
    gboolean works =
        fchown(file, PROBE_UID, (gid_t)-1) == 0 || (!tree && can_open_as_other_user(path));
    (void)close(file);
    (void)unlink(path);

    if (!works)
        return fail_root_squash(storage,
                                tree ? "a container's files can't keep their owners"
                                     : "QEMU could not open the disk",
                                error);
    return TRUE;
}

static gboolean nfs_begin_create_volume(const StorageConfig *storage, const VolumeSpec *spec,
                                        VolumeHandle *part, GError **error)
{
    if (!nfs_activate(storage, error))
        return FALSE;
    if (!check_can_set_owner(storage, spec, error))
        return FALSE;
    return storage_dir_begin_create_volume(storage, spec, part, error);
}

static gboolean nfs_allocate(const StorageConfig *storage, const VolumeSpec *spec,
                             char **volume, GError **error)
{
    if (!nfs_activate(storage, error))
        return FALSE;
    if (!check_can_set_owner(storage, spec, error))
        return FALSE;
    return storage_dir_allocate(storage, spec, volume, error);
}

static gboolean nfs_clone(const StorageConfig *storage, const VolumeLocator *from,
                          const char *snapshot, const VolumeSpec *spec, const Job *job,
                          char **clone, GError **error)
{
    if (!nfs_activate(storage, error))
        return FALSE;
    if (!check_can_set_owner(storage, spec, error))
        return FALSE;
    return storage_dir_clone(storage, from, snapshot, spec, job, clone, error);
}

/* ---- status and listing ---- */

static gboolean nfs_get_usage(const StorageConfig *storage, StorageUsage *usage, GError **error)
{
    if (!remote_mount_for_usage_query(storage, nfs_activate, error))
        return FALSE;
    if (!check_nfs_export_usable(storage, error))
        return FALSE;
    return storage_driver_dir.get_usage(storage, usage, error);
}

static gboolean nfs_list_volumes(const StorageConfig *storage, StorageListing *listing,
                                 GError **error)
{
    return nfs_activate(storage, error) && storage_driver_dir.list(storage, listing, error);
}

/* Each output line looks like "/srv/images 192.0.2.0/24". */
static void nfs_scan(const StorageConfig *storage, json_t *offers)
{
    const char *server = get_storage_parameter(storage, "server");
    g_autofree char *output = NULL;
    const char *argv[] = {"showmount", "--exports", "--no-headers", "--", server, NULL};
    if (!*server || !program_run(argv, QUERY_SECONDS, &output, NULL))
        return;

    g_auto(GStrv) lines = g_strsplit(output, "\n", OFFERS_MAX);
    json_t *exports = json_array();
    for (size_t i = 0; lines[i]; i++) {
        lines[i][strcspn(lines[i], " \t")] = '\0';
        if (*lines[i] == '/')
            wire_array_add(exports, lines[i]);
    }
    json_object_set_new(offers, "export", exports);
}

const StorageDriver storage_driver_nfs = {
    .kind = "nfs",
    .label = "NFS",
    .parameters = "server export options",
    .needed = 2,
    .contents = STORAGE_ANY_CONTENT,
    .shared = TRUE,
    .ability_count = STORAGE_FORMATS,
    STORAGE_DIR_OPERATIONS,
    .activate = nfs_activate,
    .deactivate = remote_unmount_network_storage,
    .get_usage = nfs_get_usage,
    .scan = nfs_scan,
    .list = nfs_list_volumes,
    .allocate = nfs_allocate,
    .stage_rollback = storage_dir_stage_rollback,
    .unstage_rollback = storage_dir_unstage_rollback,
    .begin_create = nfs_begin_create_volume,
    .clone = nfs_clone,
};
