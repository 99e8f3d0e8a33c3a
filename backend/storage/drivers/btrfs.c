/* Storages of the kind `btrfs`: a directory on btrfs whose volumes are subvolumes, so snapshots
 * and copies are instant at any size.
 *
 *   images/vm-101-disk-0/disk.raw   VM disks, always raw
 *   rootdir/ct-102-disk-0/          container root file systems
 *   images/vm-101-disk-0@before/    the read-only snapshot `before`
 *
 * All other content is laid out as in a dir storage and handled by that driver. The names are
 * Proxmox VE's, except for the per-guest directory. */
#include "backend/base/directory.h"
#include "backend/base/each.h"
#include "backend/base/error.h"
#include "backend/base/io.h"
#include "backend/base/text.h"
#include "backend/storage/drivers/files.h"
#include "backend/storage/handle.h"
#include "backend/storage/image/copy.h"
#include "backend/storage/snapshot.h"
#include "backend/storage/stream.h"
#include "backend/storage/tool.h"
#include "backend/storage/tree/nested.h"
#include "backend/storage/tree/snapshot.h"
#include "backend/storage/tree/subvolume.h"
#include "backend/storage/tree/tree.h"
#include "backend/wire/remedy.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/btrfs.h>
#include <stdio.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <unistd.h>

#define DISK "disk.raw"

extern const StorageDriver storage_driver_btrfs;

/* QEMU opens a disk with O_DIRECT, which on btrfs needs whole blocks. */
static guint64 round_up_to_blocks(guint64 size)
{
    return (size + 4095) / 4096 * 4096;
}

static gboolean btrfs_activate(const StorageConfig *storage, GError **error)
{
    g_auto(Descriptor) directory = storage_files_open_directory(storage, error);
    if (directory < 0)
        return FALSE;
    return subvolume_fd_is_btrfs(directory) ||
           wire_fail(error, WIRE_ERROR_UNAVAILABLE,
                     "storage %s: its directory is not on btrfs: mount the btrfs file "
                     "system, or add the storage with the kind dir",
                     storage->name);
}

static gboolean btrfs_get_usage(const StorageConfig *storage, StorageUsage *usage,
                                GError **error)
{
    return btrfs_activate(storage, error) &&
           storage_driver_dir.get_usage(storage, usage, error);
}

static void btrfs_scan(const StorageConfig *storage, json_t *offers)
{
    storage_files_scan_mounts("btrfs", offers);
}

/* ---- names ---- */

/* Succeeds if problem is 0; otherwise turns that errno into a storage error. */
static gboolean check_btrfs_errno(const StorageConfig *storage, const char *verb,
                                  const char *name, int problem, GError **error)
{
    return !problem ||
           wire_fail(error, problem == EEXIST ? WIRE_ERROR_STATE : WIRE_ERROR_STORAGE,
                     problem == ENOTCONN ? "storage %s cannot %s %s: size limits need btrfs "
                                           "quotas; turn them on with 'btrfs quota enable'"
                                         : "storage %s can't %s %s: %s",
                     storage->name, verb, name, g_strerror(problem));
}

/* The caller frees the paths that these functions return. */
static char *subvolume_path(const VolumeHandle *volume)
{
    return g_str_has_suffix(volume->address.path, "/" DISK)
               ? g_path_get_dirname(volume->address.path)
               : g_strdup(volume->address.path);
}

static char *snapshot_path(const VolumeHandle *volume, const char *snapshot)
{
    g_autofree char *path = subvolume_path(volume);
    return g_strconcat(path, "@", snapshot, NULL);
}

static VolumeLocator volume_locator_for_subvolume(const char *subvolume, StorageFormat format)
{
    return (VolumeLocator){
        STORAGE_AT_FILE,
        g_build_filename(subvolume, format == STORAGE_TREE ? NULL : DISK, NULL), NULL, format};
}

static char *btrfs_new_volume_name(const VolumeSpec *spec)
{
    return g_strconcat(spec->format == STORAGE_TREE ? "rootdir/" : "images/", spec->name, NULL);
}

static gboolean btrfs_locate_volume(const StorageConfig *storage, const char *volume,
                                    VolumeLocator *address, GError **error)
{
    if (!storage_driver_dir.locate(storage, volume, address, error))
        return FALSE;
    if (g_str_has_prefix(volume, "images/") && address->format == STORAGE_TREE) {
        text_replace_owned(&address->path, g_build_filename(address->path, DISK, NULL));
        address->format = STORAGE_RAW;
    }
    return TRUE;
}

static char *btrfs_volume_name_for_path(const StorageConfig *storage, const char *location)
{
    char *volume = storage_files_volume_name_for_path(storage, location);
    if (volume && g_str_has_suffix(volume, "/" DISK))
        volume[strlen(volume) - strlen("/" DISK)] = '\0';
    return volume;
}

/* ---- listing ---- */

static void fill_volume_from_stat(const StorageConfig *storage, StorageVolume *volume)
{
    g_auto(VolumeLocator) address = {0};
    struct stat status;
    if (!btrfs_locate_volume(storage, volume->name, &address, NULL) ||
        stat(address.path, &status) < 0)
        return;

    volume->format = "raw";
    volume->size = (guint64)status.st_size;
    volume->allocation = (guint64)status.st_blocks * 512;
    volume->modified = status.st_mtim.tv_sec;
}

static void read_quota(const StorageConfig *storage, StorageVolume *volume)
{
    g_autofree char *path = storage_files_volume_path(storage, volume->name, STORAGE_TREE);
    g_auto(Descriptor) subvolume = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (subvolume < 0)
        return;
    volume->size = subvolume_get_limit(subvolume);
    volume->allocation = subvolume_get_usage(subvolume);
}

static gboolean btrfs_list(const StorageConfig *storage, StorageListing *listing,
                           GError **error)
{
    if (!btrfs_activate(storage, error))
        return FALSE;
    if (!storage_driver_dir.list(storage, listing, error))
        return FALSE;
    if (!storage_files_list_directories(storage, "images", listing, error))
        return FALSE;

    PTR_EACH (StorageVolume, volume, listing->volumes) {
        if (g_strcmp0(volume->format, "tree") != 0)
            continue;
        if (g_str_has_prefix(volume->name, "images/"))
            fill_volume_from_stat(storage, volume);
        else
            read_quota(storage, volume);
    }
    return TRUE;
}

/* ---- single subvolumes: each returns 0 or an errno ---- */

static int open_directory(const char *path)
{
    return open(path, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
}

static int set_quota_limit(const char *path, guint64 bytes)
{
    g_auto(Descriptor) subvolume = open_directory(path);
    int problem = subvolume < 0 ? errno : subvolume_set_limit(subvolume, bytes);
    if (problem == ENOTCONN && subvolume_enable_quotas(subvolume) == 0)
        problem = subvolume_set_limit(subvolume, bytes);
    return problem;
}

/* Creates an empty subvolume or, if from is given, a read-only snapshot of from. */
static int create_subvolume_or_snapshot(const char *path, const char *from)
{
    g_autofree char *above = g_path_get_dirname(path), *name = g_path_get_basename(path);
    g_auto(Descriptor) folder = open_directory(above);
    g_auto(Descriptor) source = from ? open_directory(from) : -1;
    return from ? subvolume_snapshot(folder, name, source, TRUE)
                : subvolume_create(folder, name);
}

static int rename_durably(const char *from, const char *to)
{
    return renameat2(AT_FDCWD, from, AT_FDCWD, to, RENAME_NOREPLACE) < 0
               ? errno
               : storage_files_sync_parent(to);
}

/* ---- creating volumes ---- */

/* Removes a volume's snapshots, including incomplete ones and a staged rollback. */
static gboolean remove_snapshots(const char *path, GError **error)
{
    g_autofree char *above = g_path_get_dirname(path), *name = g_path_get_basename(path);
    g_autofree char *hidden = g_strconcat(above, "/.", name, NULL);

    if (!dir_tree_remove_snapshots(path, '@', error))
        return FALSE;
    if (!dir_tree_remove_snapshots(hidden, '@', error))
        return FALSE;
    return dir_tree_unstage_rollback(path, 0, error);
}

/* Snapshots without a volume are leftovers of an interrupted commit or deletion. */
static gboolean btrfs_remove_partial_volume(const StorageConfig *storage, const char *volume,
                                            GError **error)
{
    if (!storage_files_check_volume_path(storage, volume, error))
        return FALSE;
    if (!btrfs_activate(storage, error))
        return FALSE;

    g_autofree char *path = storage_files_volume_path(storage, volume, STORAGE_TREE);
    g_autofree char *hidden = storage_files_temporary_path(path);

    if (!remove_snapshots(hidden, error))
        return FALSE;
    if (!dir_tree_remove(hidden, error))
        return FALSE;

    if (access(path, F_OK) == 0 || errno != ENOENT)
        return TRUE;
    return remove_snapshots(path, error);
}

static int create_empty_volume(const char *path, const VolumeSpec *spec)
{
    int problem = create_subvolume_or_snapshot(path, NULL);
    if (problem || chmod(path, 0755) < 0 || lchown(path, spec->uid, spec->gid) < 0)
        return problem ? problem : errno;
    if (spec->format == STORAGE_TREE)
        return 0;

    g_autofree char *file = g_build_filename(path, DISK, NULL);
    g_auto(Descriptor) disk = open(file, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    return disk < 0 || ftruncate(disk, (off_t)round_up_to_blocks(spec->size)) < 0 ? errno : 0;
}

/* Clears the way for a new volume. *part gets its hidden place, where nothing exists yet. */
static gboolean prepare_new_volume(const StorageConfig *storage, const VolumeSpec *spec,
                                   VolumeHandle *part, GError **error)
{
    g_autofree char *name = btrfs_new_volume_name(spec);
    g_autofree char *path = storage_files_volume_path(storage, name, spec->format);
    g_autofree char *hidden = storage_files_temporary_path(path);

    if (!storage_files_check_volume_name(storage, spec, error))
        return FALSE;
    if (!btrfs_remove_partial_volume(storage, name, error))
        return FALSE;
    if (!storage_files_check_free_space(storage, spec, error))
        return FALSE;
    if (!storage_files_make_parent(path, spec, error))
        return FALSE;

    *part = (VolumeHandle){&storage_driver_btrfs, *storage, g_steal_pointer(&name),
                           volume_locator_for_subvolume(hidden, spec->format)};
    return TRUE;
}

static gboolean btrfs_begin_create(const StorageConfig *storage, const VolumeSpec *spec,
                                   VolumeHandle *part, GError **error)
{
    if (!prepare_new_volume(storage, spec, part, error))
        return FALSE;

    g_autofree char *hidden = subvolume_path(part);
    return check_btrfs_errno(storage, "make", spec->name, create_empty_volume(hidden, spec),
                             error);
}

/* The size limit is set last: copying briefly needs more space than a full volume has left. */
static gboolean btrfs_commit_new_volume(const VolumeHandle *part, const VolumeSpec *spec,
                                        GError **error)
{
    g_autofree char *hidden = subvolume_path(part);
    g_autofree char *path =
        storage_files_volume_path(&part->storage, part->volume, spec->format);

    g_autoptr(GPtrArray) snapshots = dir_tree_list_snapshots(hidden, '@', error);
    if (!snapshots)
        return FALSE;

    int problem = access(path, F_OK) == 0 ? EEXIST : 0;
    if (!problem && spec->format == STORAGE_TREE && spec->size)
        problem = set_quota_limit(hidden, spec->size);

    for (guint i = 0; i < snapshots->len && !problem; i++) {
        g_autofree char *from = snapshot_path(part, snapshots->pdata[i]);
        g_autofree char *to = g_strconcat(path, "@", snapshots->pdata[i], NULL);
        problem = rename_durably(from, to);
    }

    if (!problem)
        problem = rename_durably(hidden, path);
    return check_btrfs_errno(&part->storage, "make", spec->name, problem, error);
}

static gboolean clone_tree(const StorageConfig *storage, const char *from,
                           const VolumeSpec *spec, const Job *job, GError **error)
{
    g_auto(VolumeHandle) part = {0};
    if (!prepare_new_volume(storage, spec, &part, error))
        return FALSE;
    if (!storage_copy_tree_to_subvolume(from, part.address.path, job, error))
        return FALSE;
    return btrfs_commit_new_volume(&part, spec, error);
}

/* Clones a volume. Needs almost no space: the copy may share all blocks with its original. */
static gboolean btrfs_clone(const StorageConfig *storage, const VolumeLocator *from,
                            const char *snapshot, const VolumeSpec *spec, const Job *job,
                            char **clone, GError **error)
{
    VolumeSpec thin = *spec;
    thin.reserve = MAX(spec->reserve, 1);
    if (spec->format != STORAGE_TREE)
        return storage_create_volume_generic(&storage_driver_btrfs, storage, from, snapshot,
                                             &thin, job, clone, error);

    g_autofree char *name = btrfs_new_volume_name(spec);
    if (!clone_tree(storage, from->path, &thin, job, error)) {
        (void)btrfs_remove_partial_volume(storage, name, NULL);
        return FALSE;
    }

    *clone = g_steal_pointer(&name);
    return TRUE;
}

/* ---- snapshots ---- */

static gboolean btrfs_check_can_snapshot(const VolumeHandle *volume, gboolean running,
                                         GError **error)
{
    return volume->address.format == STORAGE_TREE ||
           g_str_has_suffix(volume->address.path, "/" DISK) ||
           wire_fail_remedy(
               error, REMEDY("guest.disk_move"), WIRE_ERROR_STATE, NULL,
               "cannot snapshot %s:%s: it is a plain file. 'gantry guest disk-move' to "
               "%s makes it a subvolume",
               volume->storage.name, volume->volume, volume->storage.name);
}

static GPtrArray *btrfs_list_snapshots(const VolumeHandle *volume, GError **error)
{
    g_autofree char *path = subvolume_path(volume);
    return dir_tree_list_snapshots(path, '@', error);
}

/* Accepts any snapshot name that does not lead out of the directory. */
static gboolean check_snapshot_name(const char *snapshot, GError **error)
{
    return !strchr(snapshot, '/') || storage_check_snapshot_name(snapshot, error);
}

/* Returns the path (g_free) of a subvolume that is nested in path and has files or cannot be
 * read, or NULL. */
static char *find_nonempty_nested_subvolume(const char *path)
{
    g_autoptr(GPtrArray) nested = g_ptr_array_new_with_free_func(g_free);
    g_auto(Descriptor) top = open_directory(path);
    (void)nested_subvolumes_list(top, nested); /* of a plain directory, the snapshot fails */

    PTR_EACH (const char, relative, nested) {
        g_autofree char *inner = g_build_filename(path, relative, NULL);
        g_autoptr(GPtrArray) names = directory_list(inner, NULL);
        if (!names || names->len > 0)
            return g_steal_pointer(&inner);
    }
    return NULL;
}

/* Takes a snapshot without walking the files, as replication needs one every few seconds. */
static gboolean take_subvolume_snapshot(const VolumeHandle *volume, const char *path,
                                        const char *copy, GError **error)
{
    g_autofree char *nested = find_nonempty_nested_subvolume(path);
    if (nested)
        return wire_fail(error, WIRE_ERROR_STATE,
                         "%s is a subvolume of its own, whose files btrfs would not send: make "
                         "it a plain directory, or a mount point of the container",
                         nested);
    return check_btrfs_errno(&volume->storage, "make", copy,
                             create_subvolume_or_snapshot(copy, path), error);
}

/* Builds the snapshot as `hidden`, which a failure may leave behind. */
static gboolean snapshot_with_nested(const VolumeHandle *volume, const char *path,
                                     const char *hidden, const char *copy, const Job *job,
                                     GError **error)
{
    if (!storage_copy_tree_as_replacement(path, hidden, path, job, error))
        return FALSE;

    g_auto(Descriptor) taken = open_directory(hidden);
    (void)subvolume_set_read_only(taken, TRUE); /* fails harmlessly unless it is a subvolume */
    return check_btrfs_errno(&volume->storage, "make", copy, rename_durably(hidden, copy),
                             error);
}

static gboolean btrfs_snapshot(const VolumeHandle *volume, const char *snapshot, const Job *job,
                               GError **error)
{
    g_autofree char *path = subvolume_path(volume), *copy = snapshot_path(volume, snapshot);
    g_autofree char *hidden = storage_files_temporary_path(copy);
    if (!check_snapshot_name(snapshot, error))
        return FALSE;
    if (!btrfs_check_can_snapshot(volume, FALSE, error))
        return FALSE;

    /* A subvolume outlasts the disk in it. */
    if (access(volume->address.path, F_OK) < 0)
        return check_btrfs_errno(&volume->storage, "snapshot", volume->address.path, errno,
                                 error);

    if (g_str_has_prefix(snapshot, STORAGE_REPLICA_SNAPSHOT))
        return take_subvolume_snapshot(volume, path, copy, error);

    /* A paused guest waits for one transaction instead of three. Where this fails, as with an
     * active swap file, the files can still be copied. */
    if (storage_tree_is_bare_subvolume(path) && create_subvolume_or_snapshot(copy, path) == 0)
        return TRUE;

    if (!dir_tree_remove(hidden, error))
        return FALSE;

    const gboolean ok = snapshot_with_nested(volume, path, hidden, copy, job, error);
    (void)dir_tree_remove(hidden, NULL);
    return ok;
}

static gboolean btrfs_snapshot_delete(const VolumeHandle *volume, const char *snapshot,
                                      GError **error)
{
    g_autofree char *copy = snapshot_path(volume, snapshot);
    g_autofree char *hidden = storage_files_temporary_path(copy);

    if (!check_snapshot_name(snapshot, error))
        return FALSE;
    if (!dir_tree_remove(hidden, error))
        return FALSE;
    return dir_tree_remove(copy, error);
}

static gboolean btrfs_stage_rollback(const VolumeHandle *volume, const char *snapshot,
                                     const Job *job, gint64 *staged, GError **error)
{
    g_autofree char *path = subvolume_path(volume), *copy = snapshot_path(volume, snapshot);
    return check_snapshot_name(snapshot, error) &&
           dir_tree_stage_rollback(path, copy, job, staged, error);
}

static gboolean btrfs_roll_back(const VolumeHandle *volume, const char *snapshot, gint64 staged,
                                GError **error)
{
    g_autofree char *path = subvolume_path(volume);
    return dir_tree_apply_staged_rollback(path, staged, error);
}

static gboolean btrfs_unstage_rollback(const VolumeHandle *volume, gint64 undo, GError **error)
{
    g_autofree char *path = subvolume_path(volume);
    return dir_tree_unstage_rollback(path, undo, error);
}

static gboolean btrfs_snapshot_locate(const VolumeHandle *volume, const char *snapshot,
                                      VolumeLocator *address, GError **error)
{
    g_autofree char *copy = snapshot_path(volume, snapshot);
    *address = volume_locator_for_subvolume(copy, volume->address.format);
    return TRUE;
}

/* ---- streams ---- */

static gboolean btrfs_send(const VolumeHandle *volume, const char *snapshot, const char *base,
                           StorageStream *stream, GError **error)
{
    g_autofree char *copy = snapshot_path(volume, snapshot);
    g_autofree char *parent = base ? snapshot_path(volume, base) : NULL;
    const char *argv[] = {"btrfs", "send", "-q", base ? "-p" : copy, parent, copy, NULL};
    return storage_stream_from_program(stream, argv, FALSE, error);
}

/* An incremental stream may return to the node where its base was taken. btrfs-progs 6.2 looks
 * for the source of a cloned extent only among received subvolumes, so mark the base as
 * received from itself. Errors are ignored: if they matter, receiving the stream fails. */
static void set_received_uuid_on_base(const VolumeHandle *volume, const char *base)
{
    static const guint8 none[BTRFS_UUID_SIZE];
    g_autofree char *path = snapshot_path(volume, base);
    struct btrfs_ioctl_get_subvol_info_args info = {0};
    g_auto(Descriptor) subvolume = open_directory(path);

    if (subvolume >= 0 && ioctl(subvolume, BTRFS_IOC_GET_SUBVOL_INFO, &info) == 0 &&
        memcmp(info.received_uuid, none, sizeof none) == 0 &&
        subvolume_set_read_only(subvolume, FALSE) == 0) {
        struct btrfs_ioctl_received_subvol_args received = {.stransid = info.ctransid};
        memcpy(received.uuid, info.uuid, sizeof received.uuid);
        (void)ioctl(subvolume, BTRFS_IOC_SET_RECEIVED_SUBVOL, &received);
    }

    /* Make the base snapshot read-only in any case: an earlier receive may have been killed
     * while it was writable. */
    (void)subvolume_set_read_only(subvolume, TRUE);
}

static gboolean receive_into_inbox(const VolumeHandle *volume, const char *inbox,
                                   StorageStream *stream, GError **error)
{
    if (!dir_tree_remove(inbox, error))
        return FALSE;
    if (mkdir(inbox, 0700) < 0)
        return check_btrfs_errno(&volume->storage, "make", inbox, errno, error);

    const char *argv[] = {"btrfs", "-q", "receive", inbox, NULL};
    return storage_stream_to_program(stream, argv, FALSE, error);
}

/* Snapshots the received subvolume as copy, and removes the inbox even if that fails. */
static gboolean move_out_of_inbox(const VolumeHandle *volume, const char *inbox,
                                  const char *copy, GError **error)
{
    g_autoptr(GDir) listing = g_dir_open(inbox, 0, NULL);
    const char *name = listing ? g_dir_read_name(listing) : NULL;
    g_autofree char *received = g_build_filename(inbox, name, NULL);

    const int problem = name ? create_subvolume_or_snapshot(copy, received) : ENOENT;
    const gboolean copied =
        check_btrfs_errno(&volume->storage, "receive", copy, problem, error);

    GError **removal_error = copied ? error : NULL;
    if (name && !dir_tree_remove(received, removal_error))
        return FALSE;
    if (!dir_tree_remove(inbox, removal_error))
        return FALSE;
    return copied;
}

/* The subvolume arrives under the sender's name, so it is received into a separate directory. A
 * read-only subvolume cannot be moved out of there, but a read-only snapshot of it is an
 * equally good base for the next increment. A replica only needs the snapshot: its volume is
 * rolled back when its guest is about to start. */
static gboolean btrfs_receive(const VolumeHandle *volume, const char *snapshot,
                              const char *base, StorageStream *stream, GError **error)
{
    g_autofree char *copy = snapshot_path(volume, snapshot);
    g_autofree char *incoming = snapshot_path(volume, "gantry:receive");
    g_autofree char *inbox = storage_files_temporary_path(incoming);

    if (base)
        set_received_uuid_on_base(volume, base);

    if (!receive_into_inbox(volume, inbox, stream, error)) {
        (void)dir_tree_remove(inbox, NULL);
        return FALSE;
    }
    if (!move_out_of_inbox(volume, inbox, copy, error))
        return FALSE;

    if (g_str_has_prefix(snapshot, STORAGE_REPLICA_SNAPSHOT))
        return TRUE;
    return storage_roll_back(volume, snapshot, stream->channel->job, error);
}

/* ---- deleting and resizing ---- */

/* The volume is first renamed to its hidden name, so a half-removed tree is never used as a
 * root file system. */
static gboolean btrfs_delete_volume(const StorageConfig *storage, const char *volume,
                                    GError **error)
{
    if (!btrfs_remove_partial_volume(storage, volume, error))
        return FALSE;
    if (!storage_dir_delete_volume(storage, volume, error))
        return FALSE;
    return btrfs_remove_partial_volume(storage, volume, error);
}

static gboolean btrfs_resize(const VolumeHandle *volume, guint64 size, GError **error)
{
    const StorageConfig *storage = &volume->storage;
    if (volume->address.format != STORAGE_TREE)
        return storage_dir_resize(volume, round_up_to_blocks(size), error);

    int problem = set_quota_limit(volume->address.path, size);
    if (problem == ENOTDIR)
        return wire_fail_remedy(
            error, REMEDY("guest.disk_move"), WIRE_ERROR_STATE, NULL,
            "%s:%s cannot have a size limit: it is a plain directory. 'gantry guest "
            "disk-move' to %s makes it a subvolume",
            storage->name, volume->volume, storage->name);
    return check_btrfs_errno(storage, "limit", volume->volume, problem, error);
}

/* ---- driver table ---- */

static const StorageCapability abilities[] = {
    {STORAGE_RAW, STORAGE_CAN_ALL,
     STORAGE_CAN_RESIZE | STORAGE_CAN_SNAPSHOT | STORAGE_CAN_MOVE},
    {STORAGE_TREE, STORAGE_CAN_ALL, STORAGE_CAN_RESIZE | STORAGE_CAN_SNAPSHOT},
};

const StorageDriver storage_driver_btrfs = {
    .kind = "btrfs",
    .label = "btrfs",
    .parameters = "path mountpoint",
    .needed = 1,
    .contents = STORAGE_ANY_CONTENT,
    .abilities = abilities,
    .ability_count = G_N_ELEMENTS(abilities),
    .activate = btrfs_activate,
    .get_usage = btrfs_get_usage,
    .list = btrfs_list,
    .scan = btrfs_scan,
    .locate = btrfs_locate_volume,
    .volume_for_location = btrfs_volume_name_for_path,
    .volume_path = storage_files_volume_path,
    .new_volume_name = btrfs_new_volume_name,
    .remove_partial = btrfs_remove_partial_volume,
    .delete_volume = btrfs_delete_volume,
    .resize = btrfs_resize,
    .check_can_snapshot = btrfs_check_can_snapshot,
    .snapshots = btrfs_list_snapshots,
    .snapshot = btrfs_snapshot,
    .stage_rollback = btrfs_stage_rollback,
    .unstage_rollback = btrfs_unstage_rollback,
    .snapshot_locate = btrfs_snapshot_locate,
    .roll_back = btrfs_roll_back,
    .snapshot_delete = btrfs_snapshot_delete,
    .clone = btrfs_clone,
    .begin_create = btrfs_begin_create,
    .commit_create = btrfs_commit_new_volume,
    .stream = "btrfs",
    .send = btrfs_send,
    .receive = btrfs_receive,
};
