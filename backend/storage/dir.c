/* Storages of the kind `dir`: a directory of files, on whatever file system.
 *
 *   images/vm-101-disk-0.qcow2   disks of VMs; .raw likewise
 *   rootdir/ct-102-disk-0/       root file systems of containers
 *   template/iso/ template/cache/ import/ backup/
 *
 * The names of folders are those of Proxmox VE where it has one, so a directory of its can be
 * taken over. How volumes are named and made: files.h.
 */
#include "backend/proc/program.h"
#include "backend/storage/copy.h"
#include "backend/storage/files.h"
#include "backend/storage/tree.h"
#include "backend/wire/error.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

enum { QUICK = 60 /* seconds for a program that only writes headers */ };

/* ---- reaching it ---- */

static gboolean dir_activate(const StoragePlace *place, GError **error)
{
    int directory = storage_files_open(place, error);
    if (directory < 0)
        return FALSE;
    (void)close(directory);
    return TRUE;
}

gboolean storage_dir_measure(const StoragePlace *place, StorageRoom *room, GError **error)
{
    if (!dir_activate(place, error))
        return FALSE;
    g_autofree char *path = storage_files_path(place);
    g_autoptr(Storage) storage = storage_measure(place->name, path);
    if (storage->state != STORAGE_AVAILABLE)
        return wire_fail(error, WIRE_ERROR_UNAVAILABLE, "storage %s: %s", place->name,
                         storage->reason);
    *room = (StorageRoom){.total = storage->total,
                          .used = storage->used,
                          .filesystem = g_steal_pointer(&storage->filesystem)};
    return TRUE;
}

gboolean storage_dir_list(const StoragePlace *place, StorageListing *listing, GError **error)
{
    g_autofree char *path = storage_files_path(place);
    if (!dir_activate(place, error) || !storage_volumes_read(path, listing, error))
        return FALSE;
    storage_files_list_trees(place, "rootdir", listing);
    return TRUE;
}

static void dir_offer(const StoragePlace *place, json_t *offers)
{
    storage_files_offer(NULL, offers);
}

/* ---- names ---- */

static char *full_path(const StoragePlace *place, const char *volume)
{
    g_autofree char *top = storage_files_path(place);
    return g_build_filename(top, volume, NULL);
}

static StorageFormat format_of(const char *volume)
{
    if (g_str_has_prefix(volume, "rootdir/"))
        return STORAGE_TREE;
    return g_str_has_suffix(volume, ".qcow2") ? STORAGE_QCOW2 : STORAGE_RAW;
}

gboolean storage_dir_locate(const StoragePlace *place, const char *volume,
                            StorageAddress *address, GError **error)
{
    if (!storage_files_check(place, volume, error))
        return FALSE;
    g_autofree char *path = full_path(place, volume);
    struct stat status;
    if (lstat(path, &status) < 0)
        return wire_fail(error, errno == ENOENT ? WIRE_ERROR_NOT_FOUND : WIRE_ERROR_UNAVAILABLE,
                         "%s:%s: %s", place->name, volume, g_strerror(errno));
    *address = (StorageAddress){STORAGE_AT_FILE, g_steal_pointer(&path), NULL,
                                S_ISDIR(status.st_mode) ? STORAGE_TREE : format_of(volume)};
    return TRUE;
}

/* ---- making volumes ---- */

char *storage_dir_name(const StorageWish *wish)
{
    static const char *const endings[STORAGE_FORMATS] = {".raw", ".qcow2", ""};
    return g_strconcat(wish->format == STORAGE_TREE ? "rootdir/" : "images/", wish->name,
                       endings[wish->format], NULL);
}

/* qcow2 with clusters of 1 MiB: a snapshot of a large disk takes a tenth of a second with them,
 * and seconds, for which the guest stands still, with the usual 64 KiB. */
static gboolean make_image(const StoragePlace *place, const StorageWish *wish, const char *path,
                           GError **error)
{
    char size[32];
    (void)g_snprintf(size, sizeof size, "%" G_GUINT64_FORMAT, wish->size);
    g_autofree char *backing = NULL;
    if (wish->backing) {
        g_auto(StorageAddress) base = {0};
        if (!storage_dir_locate(place, wish->backing, &base, error))
            return FALSE;
        backing = g_steal_pointer(&base.path);
    }
    const char *words[16] = {"qemu-img", "create", "-q", "-f",
                             wish->format == STORAGE_QCOW2 ? "qcow2" : "raw"};
    size_t count = 5;
    if (wish->format == STORAGE_QCOW2) {
        words[count++] = "-o";
        words[count++] = "cluster_size=1M,lazy_refcounts=off";
    }
    if (backing) {
        words[count++] = "-b";
        words[count++] = backing;
        words[count++] = "-F";
        words[count++] = storage_format_name(format_of(wish->backing));
    }
    words[count++] = path;
    if (wish->size)
        words[count++] = size;
    return program_run(words, QUICK, NULL, error);
}

static gboolean make_tree(const StorageWish *wish, const char *path, GError **error)
{
    if (mkdir(path, 0755) == 0 && chmod(path, 0755) == 0 &&
        chown(path, wish->uid, wish->gid) == 0)
        return TRUE;
    return wire_fail(error, WIRE_ERROR_STORAGE, "%s can't be made: %s", path,
                     g_strerror(errno));
}

static gboolean make_volume(const StoragePlace *place, const StorageWish *wish,
                            const char *path, GError **error)
{
    return wish->format == STORAGE_TREE ? make_tree(wish, path, error)
                                        : make_image(place, wish, path, error);
}

gboolean storage_dir_allocate(const StoragePlace *place, const StorageWish *wish, char **volume,
                              GError **error)
{
    g_autofree char *name = storage_dir_name(wish);
    g_autofree char *path = full_path(place, name);
    g_autofree char *temporary = storage_files_temporary(path);
    if (!storage_files_check_name(wish, error) || !dir_activate(place, error) ||
        !storage_files_has_room(place, wish->size, error) ||
        !storage_files_make_parent(path, wish, error) || !tree_remove(temporary, error))
        return FALSE;
    if (!make_volume(place, wish, temporary, error) ||
        !storage_files_put(temporary, path, error)) {
        (void)tree_remove(temporary, NULL);
        return FALSE;
    }
    *volume = g_steal_pointer(&name);
    return TRUE;
}

/* ---- the rest of a volume's life ---- */

gboolean storage_dir_sweep(const StoragePlace *place, const char *volume, GError **error)
{
    if (!storage_files_check(place, volume, error) || !dir_activate(place, error))
        return FALSE;
    g_autofree char *path = full_path(place, volume);
    g_autofree char *hidden = storage_files_temporary(path);
    return tree_remove(hidden, error);
}

/* First it gets a hidden name: a half-removed tree is nobody's root file system. */
gboolean storage_dir_release(const StoragePlace *place, const char *volume, GError **error)
{
    if (!storage_files_check(place, volume, error) || !dir_activate(place, error))
        return FALSE;
    g_autofree char *path = full_path(place, volume);
    g_autofree char *hidden = storage_files_temporary(path);
    if (rename(path, hidden) == 0 || errno == ENOENT)
        return tree_remove(hidden, error);
    return wire_fail(error, WIRE_ERROR_STORAGE, "%s can't be removed: %s", path,
                     g_strerror(errno));
}

gboolean storage_dir_resize(const StoragePlace *place, const char *volume, guint64 size,
                            GError **error)
{
    g_auto(StorageAddress) address = {0};
    return storage_dir_locate(place, volume, &address, error) &&
           storage_image_resize(&address, size, error);
}

/* -c, -a, -d: take, apply, delete a snapshot inside of a qcow2 image. */
static gboolean change_snapshot(const StoragePlace *place, const char *volume,
                                const char *option, const char *snapshot, GError **error)
{
    g_auto(StorageAddress) address = {0};
    if (!storage_dir_locate(place, volume, &address, error))
        return FALSE;
    if (address.format != STORAGE_QCOW2)
        return wire_fail(error, WIRE_ERROR_STATE,
                         "%s:%s has no snapshots: only qcow2 images have them here",
                         place->name, volume);
    const char *words[] = {"qemu-img", "snapshot", "-q", option, snapshot, address.path, NULL};
    return program_run(words, QUICK, NULL, error);
}

gboolean storage_dir_snapshot(const StoragePlace *place, const char *volume,
                              const char *snapshot, GError **error)
{
    return change_snapshot(place, volume, "-c", snapshot, error);
}

gboolean storage_dir_roll_back(const StoragePlace *place, const char *volume,
                               const char *snapshot, GError **error)
{
    return change_snapshot(place, volume, "-a", snapshot, error);
}

gboolean storage_dir_snapshot_release(const StoragePlace *place, const char *volume,
                                      const char *snapshot, GError **error)
{
    return change_snapshot(place, volume, "-d", snapshot, error);
}

/* ---- copies ---- */

/* A smaller size than the original's would cut it, so that one is kept. */
static gboolean make_copy(const StoragePlace *place, const StorageAddress *from,
                          const char *snapshot, const StorageWish *wish, char *path,
                          const Job *job, GError **error)
{
    const StorageAddress to = {STORAGE_AT_FILE, path, NULL, wish->format};
    if (wish->format == STORAGE_TREE)
        return make_tree(wish, path, error) && storage_copy_tree(from->path, path, job, error);
    return storage_copy_image(place, from, snapshot, &to, STORAGE_COPY_CREATE, job, error) &&
           (!wish->size || storage_image_resize(&to, wish->size, error));
}

gboolean storage_dir_clone(const StoragePlace *place, const StorageAddress *from,
                           const char *snapshot, const StorageWish *wish, const Job *job,
                           char **clone, GError **error)
{
    g_autofree char *name = storage_dir_name(wish);
    g_autofree char *path = full_path(place, name);
    g_autofree char *temporary = storage_files_temporary(path);
    if (!storage_files_check_name(wish, error) || !dir_activate(place, error) ||
        !storage_files_make_parent(path, wish, error) || !tree_remove(temporary, error))
        return FALSE;
    if (!make_copy(place, from, snapshot, wish, temporary, job, error) ||
        !storage_files_put(temporary, path, error)) {
        (void)tree_remove(temporary, NULL);
        return FALSE;
    }
    *clone = g_steal_pointer(&name);
    return TRUE;
}

/* ---- the table ---- */

enum {
    EVERY_FORMAT = STORAGE_CAN_CREATE | STORAGE_CAN_CLONE | STORAGE_CAN_MOVE,
    STOPPED = EVERY_FORMAT | STORAGE_CAN_DELETE,
    SNAPSHOTS = STORAGE_CAN_SNAPSHOT | STORAGE_CAN_ROLL_BACK,
};

const StorageAbility storage_dir_abilities[STORAGE_FORMATS] = {
    {STORAGE_QCOW2, STOPPED | SNAPSHOTS | STORAGE_CAN_RESIZE | STORAGE_CAN_LINKED_CLONE,
     STORAGE_CAN_MOVE | STORAGE_CAN_RESIZE | STORAGE_CAN_SNAPSHOT},
    {STORAGE_RAW, STOPPED | STORAGE_CAN_RESIZE, STORAGE_CAN_MOVE | STORAGE_CAN_RESIZE},
    {STORAGE_TREE, STOPPED, 0},
};

const StorageDriver storage_driver_dir = {
    .kind = "dir",
    .label = "Directory",
    .parameters = "path mountpoint shared",
    .needed = 1,
    .contents = STORAGE_IMAGES | STORAGE_ROOTDIR | STORAGE_ISO | STORAGE_TEMPLATE |
                STORAGE_IMPORT | STORAGE_BACKUP,
    .abilities = storage_dir_abilities,
    .ability_count = STORAGE_FORMATS,
    .activate = dir_activate,
    .measure = storage_dir_measure,
    .marker = storage_files_marker,
    .list = storage_dir_list,
    .offer = dir_offer,
    .locate = storage_dir_locate,
    .volume_at = storage_files_volume_at,
    .where = storage_files_where,
    .name = storage_dir_name,
    .allocate = storage_dir_allocate,
    .sweep = storage_dir_sweep,
    .release = storage_dir_release,
    .resize = storage_dir_resize,
    .snapshot = storage_dir_snapshot,
    .roll_back = storage_dir_roll_back,
    .snapshot_release = storage_dir_snapshot_release,
    .clone = storage_dir_clone,
};
