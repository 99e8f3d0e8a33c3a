/* Storages of the kind `btrfs`: a directory on btrfs, whose volumes are subvolumes, so that a
 * snapshot or a copy of any size is made at once.
 *
 *   images/vm-101-disk-0/disk.raw   disks of VMs, always raw
 *   rootdir/ct-102-disk-0/          root file systems of containers
 *   images/vm-101-disk-0@before/    the snapshot `before`, which nobody can write to
 *
 * Everything else in it is as in a storage of the kind dir, whose functions serve it. The names
 * are Proxmox VE's but for the folder of the guest.
 */
#include "backend/storage/copy.h"
#include "backend/storage/files.h"
#include "backend/storage/subvolume.h"
#include "backend/storage/tree.h"
#include "backend/wire/error.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define DISK "disk.raw"

/* QEMU opens a disk with O_DIRECT, which on btrfs needs whole blocks. */
static guint64 in_blocks(guint64 size)
{
    return (size + 4095) / 4096 * 4096;
}

static gboolean btrfs_activate(const StoragePlace *place, GError **error)
{
    int directory = storage_files_open(place, error);
    if (directory < 0)
        return FALSE;
    gboolean here = subvolume_is_here(directory);
    (void)close(directory);
    if (!here)
        wire_error_set(error, WIRE_ERROR_UNAVAILABLE,
                       "storage %s: its directory is not on btrfs: mount that there, or add it "
                       "with the kind dir",
                       place->name);
    return here;
}

static gboolean btrfs_measure(const StoragePlace *place, StorageRoom *room, GError **error)
{
    return btrfs_activate(place, error) && storage_driver_dir.measure(place, room, error);
}

static void btrfs_offer(const StoragePlace *place, json_t *offers)
{
    storage_files_offer("btrfs", offers);
}

/* ---- a volume and the folder that it stands in ---- */

typedef struct {
    int folder; /* -1: not open */
    char *path; /* of the folder */
    char *name; /* in the folder */
    char *hidden;
} Spot;

static void spot_clear(Spot *spot)
{
    if (spot->folder >= 0)
        (void)close(spot->folder);
    g_free(spot->path);
    g_free(spot->name);
    g_free(spot->hidden);
}
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(Spot, spot_clear)

static gboolean fail(const StoragePlace *place, const char *act, const char *name, int problem,
                     GError **error)
{
    return wire_fail(error, problem == EEXIST ? WIRE_ERROR_STATE : WIRE_ERROR_STORAGE,
                     problem == ENOTCONN
                         ? "storage %s can't %s %s: limits of size want btrfs's quotas, which "
                           "'btrfs quota enable' turns on"
                         : "storage %s can't %s %s: %s",
                     place->name, act, name, g_strerror(problem));
}

/* wish: of a volume that is to be made; its folder is made for it. Else NULL. */
static gboolean open_spot(const StoragePlace *place, const char *volume,
                          const StorageWish *wish, Spot *spot, GError **error)
{
    if (!storage_files_check(place, volume, error) || !btrfs_activate(place, error))
        return FALSE;
    g_autofree char *top = storage_files_path(place);
    g_autofree char *path = g_build_filename(top, volume, NULL);
    g_autofree char *folder = g_path_get_dirname(path);
    if (wish && !storage_files_make_parent(path, wish, error))
        return FALSE;
    spot->folder = open(folder, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    if (spot->folder < 0)
        return fail(place, "open", folder, errno, error);
    spot->path = g_steal_pointer(&folder);
    spot->name = g_path_get_basename(path);
    g_autofree char *hidden = storage_files_temporary(path);
    spot->hidden = g_path_get_basename(hidden);
    return TRUE;
}

/* One that is not there is no error. */
static gboolean destroy(const Spot *spot, const char *name, GError **error)
{
    g_autofree char *path = g_build_filename(spot->path, name, NULL);
    return tree_remove(path, error);
}

static char *btrfs_name(const StorageWish *wish)
{
    return g_strconcat(wish->format == STORAGE_TREE ? "rootdir/" : "images/", wish->name, NULL);
}

static gboolean btrfs_locate(const StoragePlace *place, const char *volume,
                             StorageAddress *address, GError **error)
{
    g_auto(StorageAddress) found = {0};
    if (!storage_driver_dir.locate(place, volume, &found, error))
        return FALSE;
    if (g_str_has_prefix(volume, "images/") && found.format == STORAGE_TREE) {
        char *disk = g_build_filename(found.path, DISK, NULL);
        g_free(found.path);
        found.path = disk;
        found.format = STORAGE_RAW;
    }
    *address = found;
    found = (StorageAddress){0};
    return TRUE;
}

static char *btrfs_volume_at(const StoragePlace *place, const char *where)
{
    char *volume = storage_files_volume_at(place, where);
    if (volume && g_str_has_suffix(volume, "/" DISK))
        volume[strlen(volume) - strlen("/" DISK)] = '\0';
    return volume;
}

/* ---- listing ---- */

static void read_disk(const StoragePlace *place, StorageVolume *volume)
{
    g_auto(StorageAddress) address = {0};
    struct stat status;
    if (!btrfs_locate(place, volume->name, &address, NULL) || stat(address.path, &status) < 0)
        return;
    volume->format = "raw";
    volume->size = (guint64)status.st_size;
    volume->allocation = (guint64)status.st_blocks * 512;
    volume->modified = status.st_mtim.tv_sec;
}

static gboolean btrfs_list(const StoragePlace *place, StorageListing *listing, GError **error)
{
    if (!btrfs_activate(place, error) || !storage_driver_dir.list(place, listing, error))
        return FALSE;
    storage_files_list_trees(place, "images", listing);
    for (guint i = 0; i < listing->volumes->len; i++) {
        StorageVolume *volume = listing->volumes->pdata[i];
        if (g_strcmp0(volume->format, "tree") != 0)
            continue;
        g_autofree char *path = storage_files_where(place, volume->name, STORAGE_TREE);
        if (g_str_has_prefix(volume->name, "images/"))
            read_disk(place, volume);
        else
            volume->size = storage_tree_limit(path);
    }
    return TRUE;
}

/* ---- making ---- */

static int give_to(int subvolume, const StorageWish *wish)
{
    return fchmod(subvolume, 0755) < 0 || fchown(subvolume, wish->uid, wish->gid) < 0 ? errno
                                                                                      : 0;
}

static int make_disk(int subvolume, guint64 size)
{
    int disk = openat(subvolume, DISK, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    int problem = disk < 0 || ftruncate(disk, (off_t)in_blocks(size)) < 0 ? errno : 0;
    if (disk >= 0)
        (void)close(disk);
    return problem;
}

static int open_hidden(const Spot *spot)
{
    return openat(spot->folder, spot->hidden, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
}

static int limit_hidden(const Spot *spot, guint64 bytes)
{
    int subvolume = open_hidden(spot);
    int problem = subvolume < 0 ? errno : subvolume_limit(subvolume, bytes);
    if (subvolume >= 0)
        (void)close(subvolume);
    return problem;
}

/* What is whole under its hidden name gets its own. The limit comes last: copying takes more
 * space for a moment than a full volume has left. */
static gboolean finish(const StoragePlace *place, const Spot *spot, const StorageWish *wish,
                       int problem, GError **error)
{
    if (!problem && wish->format == STORAGE_TREE && wish->size)
        problem = limit_hidden(spot, wish->size);
    if (!problem &&
        renameat2(spot->folder, spot->hidden, spot->folder, spot->name, RENAME_NOREPLACE) < 0)
        problem = errno;
    if (!problem) {
        (void)fsync(spot->folder); /* before anybody deletes what it was made from */
        return TRUE;
    }
    (void)destroy(spot, spot->hidden, NULL);
    return fail(place, "make", spot->name, problem, error);
}

static int make_hidden(const Spot *spot, const StorageWish *wish)
{
    int problem = subvolume_make(spot->folder, spot->hidden);
    int subvolume = problem ? -1 : open_hidden(spot);
    if (!problem)
        problem = subvolume < 0 ? errno : give_to(subvolume, wish);
    if (!problem && wish->format == STORAGE_RAW)
        problem = make_disk(subvolume, wish->size);
    if (subvolume >= 0)
        (void)close(subvolume);
    return problem;
}

static gboolean btrfs_allocate(const StoragePlace *place, const StorageWish *wish,
                               char **volume, GError **error)
{
    g_autofree char *name = btrfs_name(wish);
    g_auto(Spot) spot = {.folder = -1};
    if (!storage_files_check_name(wish, error) || !open_spot(place, name, wish, &spot, error) ||
        !storage_files_has_room(place, wish->size, error) ||
        !destroy(&spot, spot.hidden, error) ||
        !finish(place, &spot, wish, make_hidden(&spot, wish), error))
        return FALSE;
    *volume = g_steal_pointer(&name);
    return TRUE;
}

/* Fills the hidden one with what is at from. */
static gboolean fill(const StoragePlace *place, const Spot *spot, const StorageAddress *from,
                     const char *snapshot, const StorageWish *wish, const Job *job,
                     GError **error)
{
    g_autofree char *top = storage_files_path(place);
    g_autofree char *path = g_build_filename(
        top, wish->format == STORAGE_TREE ? "rootdir" : "images", spot->hidden, NULL);
    g_autofree char *disk = g_build_filename(path, DISK, NULL);
    const StorageAddress to = {STORAGE_AT_FILE, disk, NULL, STORAGE_RAW};
    if (wish->format == STORAGE_TREE)
        return storage_copy_tree(from->path, path, job, error);
    guint64 size = wish->size;
    return storage_copy_image(place, from, snapshot, &to, STORAGE_COPY_CREATE, job, error) &&
           (size || storage_image_size(&to, &size, error)) &&
           storage_image_resize(&to, in_blocks(size), error);
}

static gboolean btrfs_clone(const StoragePlace *place, const StorageAddress *from,
                            const char *snapshot, const StorageWish *wish, const Job *job,
                            char **clone, GError **error)
{
    g_autofree char *name = btrfs_name(wish);
    g_auto(Spot) spot = {.folder = -1};
    if (!storage_files_check_name(wish, error) || !open_spot(place, name, wish, &spot, error) ||
        !destroy(&spot, spot.hidden, error))
        return FALSE;
    int problem = make_hidden(&spot, wish);
    if (!problem && !fill(place, &spot, from, snapshot, wish, job, error)) {
        (void)destroy(&spot, spot.hidden, NULL);
        return FALSE;
    }
    if (!finish(place, &spot, wish, problem, error))
        return FALSE;
    *clone = g_steal_pointer(&name);
    return TRUE;
}

/* ---- snapshots ---- */

/* Copies one of the folder to the hidden name, which then becomes `to` in one step. */
static gboolean copy_over(const StoragePlace *place, const Spot *spot, const char *from,
                          const char *to, unsigned how, GError **error)
{
    g_autofree char *source = g_build_filename(spot->path, from, NULL);
    g_autofree char *hidden = g_build_filename(spot->path, spot->hidden, NULL);
    g_autofree char *model = g_build_filename(spot->path, spot->name, NULL);
    gboolean good = destroy(spot, spot->hidden, error) &&
                    storage_copy_tree_like(source, hidden, model, NULL, error) &&
                    (renameat2(spot->folder, spot->hidden, spot->folder, to, how) == 0 ||
                     fail(place, "make", to, errno, error));
    return destroy(spot, spot->hidden, good ? error : NULL) && good;
}

static gboolean btrfs_snapshot(const StoragePlace *place, const char *volume,
                               const char *snapshot, GError **error)
{
    g_auto(Spot) spot = {.folder = -1};
    if (!open_spot(place, volume, NULL, &spot, error))
        return FALSE;
    g_autofree char *copy = g_strdup_printf("%s@%s", spot.name, snapshot);
    if (!copy_over(place, &spot, spot.name, copy, RENAME_NOREPLACE, error))
        return FALSE;
    int taken = openat(spot.folder, copy, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    if (taken >= 0) {
        (void)subvolume_set_read_only(taken, TRUE);
        (void)close(taken);
    }
    return TRUE;
}

static gboolean btrfs_roll_back(const StoragePlace *place, const char *volume,
                                const char *snapshot, GError **error)
{
    g_auto(Spot) spot = {.folder = -1};
    if (!open_spot(place, volume, NULL, &spot, error))
        return FALSE;
    g_autofree char *copy = g_strdup_printf("%s@%s", spot.name, snapshot);
    return copy_over(place, &spot, copy, spot.name, RENAME_EXCHANGE, error);
}

static gboolean btrfs_snapshot_release(const StoragePlace *place, const char *volume,
                                       const char *snapshot, GError **error)
{
    g_auto(Spot) spot = {.folder = -1};
    if (!open_spot(place, volume, NULL, &spot, error))
        return FALSE;
    g_autofree char *copy = g_strdup_printf("%s@%s", spot.name, snapshot);
    return destroy(&spot, copy, error);
}

/* ---- the rest of a volume's life ---- */

/* The snapshots of a volume, by their names in its folder. */
static GPtrArray *snapshots_of(const Spot *spot)
{
    GPtrArray *names = g_ptr_array_new_with_free_func(g_free);
    g_autofree char *prefix = g_strconcat(spot->name, "@", NULL);
    int again = openat(spot->folder, ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    DIR *directory = again < 0 ? NULL : fdopendir(again);
    const struct dirent *entry;
    while (directory && (entry = readdir(directory)))
        if (g_str_has_prefix(entry->d_name, prefix))
            g_ptr_array_add(names, g_strdup(entry->d_name));
    if (directory)
        (void)closedir(directory);
    else if (again >= 0)
        (void)close(again);
    return names;
}

static gboolean btrfs_sweep(const StoragePlace *place, const char *volume, GError **error)
{
    g_auto(Spot) spot = {.folder = -1};
    return open_spot(place, volume, NULL, &spot, error) && destroy(&spot, spot.hidden, error);
}

static gboolean btrfs_release(const StoragePlace *place, const char *volume, GError **error)
{
    g_auto(Spot) spot = {.folder = -1};
    struct stat status;
    if (!open_spot(place, volume, NULL, &spot, error))
        return FALSE;
    if (fstatat(spot.folder, spot.name, &status, AT_SYMLINK_NOFOLLOW) == 0 &&
        !S_ISDIR(status.st_mode))
        return storage_driver_dir.release(place, volume, error);
    g_autoptr(GPtrArray) snapshots = snapshots_of(&spot);
    for (guint i = 0; i < snapshots->len; i++)
        if (!destroy(&spot, snapshots->pdata[i], error))
            return FALSE;
    /* First it gets its hidden name: a half-removed tree is nobody's root file system. */
    return destroy(&spot, spot.hidden, error) &&
           (renameat(spot.folder, spot.name, spot.folder, spot.hidden) == 0 ||
            errno == ENOENT || fail(place, "remove", volume, errno, error)) &&
           destroy(&spot, spot.hidden, error);
}

static gboolean btrfs_resize(const StoragePlace *place, const char *volume, guint64 size,
                             GError **error)
{
    g_auto(StorageAddress) address = {0};
    if (!btrfs_locate(place, volume, &address, error))
        return FALSE;
    if (address.format != STORAGE_TREE)
        return storage_image_resize(&address, in_blocks(size), error);
    int subvolume = open(address.path, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    int problem = subvolume < 0 ? errno : subvolume_limit(subvolume, size);
    if (subvolume >= 0)
        (void)close(subvolume);
    if (problem == ENOTDIR)
        return wire_fail(
            error, WIRE_ERROR_STATE,
            "%s:%s cannot have a size limit: it is a plain directory. 'gantry guest "
            "disk-move' to %s makes it a subvolume",
            place->name, volume, place->name);
    return !problem || fail(place, "limit", volume, problem, error);
}

/* ---- the table ---- */

enum {
    STOPPED = STORAGE_CAN_CREATE | STORAGE_CAN_RESIZE | STORAGE_CAN_SNAPSHOT |
              STORAGE_CAN_ROLL_BACK | STORAGE_CAN_CLONE | STORAGE_CAN_MOVE | STORAGE_CAN_DELETE,
    RUNNING = STORAGE_CAN_RESIZE | STORAGE_CAN_SNAPSHOT,
};

static const StorageAbility abilities[] = {
    {STORAGE_RAW, STOPPED, RUNNING | STORAGE_CAN_MOVE},
    {STORAGE_TREE, STOPPED, RUNNING},
};

const StorageDriver storage_driver_btrfs = {
    .kind = "btrfs",
    .label = "btrfs",
    .parameters = "path mountpoint",
    .needed = 1,
    .contents = STORAGE_IMAGES | STORAGE_ROOTDIR | STORAGE_ISO | STORAGE_TEMPLATE |
                STORAGE_IMPORT | STORAGE_BACKUP,
    .abilities = abilities,
    .ability_count = G_N_ELEMENTS(abilities),
    .activate = btrfs_activate,
    .measure = btrfs_measure,
    .list = btrfs_list,
    .offer = btrfs_offer,
    .locate = btrfs_locate,
    .volume_at = btrfs_volume_at,
    .where = storage_files_where,
    .name = btrfs_name,
    .allocate = btrfs_allocate,
    .sweep = btrfs_sweep,
    .release = btrfs_release,
    .resize = btrfs_resize,
    .snapshot = btrfs_snapshot,
    .roll_back = btrfs_roll_back,
    .snapshot_release = btrfs_snapshot_release,
    .clone = btrfs_clone,
};
