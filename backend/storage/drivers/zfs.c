/* Storages of the kind `zfs`: a ZFS pool, or a file system in one, with one dataset per volume.
 *
 *   tank/guests/vm-101-disk-0    a VM disk: a block device, at /dev/zvol/...
 *   tank/guests/ct-102-disk-0    a container's root file system, mounted at /tank/guests/...
 *   ...@before                   the snapshot `before`
 *
 * The zfs command does the work. Incomplete volumes end in STORAGE_TOOL_PART.
 *
 * The origin snapshot of a linked clone is marked for deferred destruction: ZFS removes it with
 * the clone, and this driver does not list it. When the origin volume is deleted, the clone is
 * promoted and takes the snapshot over. */
#include "backend/base/error.h"
#include "backend/base/io.h"
#include "backend/base/mounts.h"
#include "backend/base/program.h"
#include "backend/base/wait.h"
#include "backend/storage/clone.h"
#include "backend/storage/drivers/zfs_extents.h"
#include "backend/storage/handle.h"
#include "backend/storage/identity.h"
#include "backend/storage/lock.h"
#include "backend/storage/stream.h"
#include "backend/storage/tool.h"
#include "backend/wire/message.h"

#include <fcntl.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <unistd.h>

#define DEVICES "/dev/zvol/"
/* The ioctl that returns a zvol's dataset name, as used by udev's zvol_id. */
#define DATASET_MAX 256
#define BLKZNAME    _IOR(0x12, 125, char[DATASET_MAX])

extern const StorageDriver storage_driver_zfs;

enum { QUERY = STORAGE_TOOL_QUERY, CHANGE = STORAGE_TOOL_CHANGE, STEP = 1 << 20 };
enum { SETTLE = 30 /* seconds */, DEVICE_POLLS = 600, DEVICE_PAUSE = 50000 /* microseconds */ };

static const StorageToolError known[] = {
    {"dataset does not exist", WIRE_ERROR_NOT_FOUND, "it does not exist"},
    {"could not find any snapshots", WIRE_ERROR_NOT_FOUND, "it has no such snapshot"},
    {"dataset already exists", WIRE_ERROR_STATE, "it is there already"},
    {"more recent snapshots", WIRE_ERROR_STATE,
     "it has newer snapshots, and ZFS rolls back only to the newest: delete them first"},
    {"being held", WIRE_ERROR_BUSY, "another program holds it: see 'zfs holds'"},
    {"is busy", WIRE_ERROR_BUSY, "a guest or a program uses it"},
    {"has dependent clones", WIRE_ERROR_BUSY, "clones depend on it"},
    {"less than current used", WIRE_ERROR_LIMIT,
     "its files need more than that size: make the disk larger"},
    {"out of space", WIRE_ERROR_STORAGE, "the pool is full"},
    {"/dev/zfs", WIRE_ERROR_UNAVAILABLE, "this node's kernel has no ZFS: modprobe zfs"},
    {NULL},
};

#define RUN(place, seconds, output, error, ...)                                                \
    storage_command_run(place, known, (const char *const[]){"zfs", __VA_ARGS__, NULL},         \
                        seconds, output, error)

static const char *zfs_pool_name(const StorageConfig *storage)
{
    return wire_get_string(storage->parameters, "pool", "");
}

static char *dataset_name(const StorageConfig *storage, const char *volume)
{
    return g_strdup_printf("%s/%s", zfs_pool_name(storage), volume);
}

/* ---- queries ---- */

/* Returns NULL if the property cannot be read or does not apply. volume NULL: the storage's. */
static char *read_property(const StorageConfig *storage, const char *volume,
                           const char *property)
{
    g_autofree char *full =
        volume ? dataset_name(storage, volume) : g_strdup(zfs_pool_name(storage));
    g_autofree char *value = NULL;
    (void)RUN(storage, QUERY, &value, NULL, "get", "-Hp", "-o", "value", property, full);
    return g_strcmp0(value, "-") == 0 ? NULL : g_steal_pointer(&value);
}

static gboolean zfs_identify(const VolumeHandle *volume, VolumeIdentity *identity,
                             GError **error)
{
    g_autofree char *full = dataset_name(&volume->storage, volume->volume);
    g_autofree char *lines = NULL;
    if (!RUN(&volume->storage, QUERY, &lines, error, "get", "-Hp", "-o", "value",
             "creation,guid", full))
        return FALSE;

    char *guid = NULL;
    identity->created = g_ascii_strtod(lines, &guid);
    identity->id = g_strdup(g_strstrip(guid));
    return TRUE;
}

/* Without its key a dataset is still listed, but it has no device and cannot be mounted. */
static gboolean check_zfs_key_loaded(const StorageConfig *storage, GError **error)
{
    g_autofree char *status = read_property(storage, NULL, "keystatus");
    if (g_strcmp0(status, "unavailable") != 0)
        return TRUE;
    g_autofree char *root = read_property(storage, NULL, "encryptionroot");
    return !root || wire_fail(error, WIRE_ERROR_UNAVAILABLE,
                              "the encrypted ZFS dataset %s is locked: run 'zfs load-key %s'",
                              root, root);
}

static gboolean zfs_get_usage(const StorageConfig *storage, StorageUsage *usage, GError **error)
{
    g_autofree char *output = NULL;
    g_autoptr(GError) failure = NULL;
    if (!RUN(storage, QUERY, &output, &failure, "get", "-Hp", "-o", "value", "used,available",
             zfs_pool_name(storage))) {
        /* A missing pool is reported as unavailable, to tell it apart from a missing volume. */
        return wire_fail(error, WIRE_ERROR_UNAVAILABLE, "%s%s", failure->message,
                         g_error_matches(failure, WIRE_ERROR, WIRE_ERROR_NOT_FOUND)
                             ? ": is the pool imported? zpool import lists those that are not"
                             : "");
    }
    if (!check_zfs_key_loaded(storage, error))
        return FALSE;

    char *rest = output;
    guint64 used = g_ascii_strtoull(output, &rest, 10), left = g_ascii_strtoull(rest, NULL, 10);
    *usage = (StorageUsage){.total = used + left, .used = used, .filesystem = g_strdup("zfs")};
    return TRUE;
}

static gboolean zfs_activate(const StorageConfig *storage, GError **error)
{
    StorageUsage usage = {0};
    gboolean ok = zfs_get_usage(storage, &usage, error);
    g_free(usage.filesystem);
    return ok;
}

/* Parses a line such as "tank/guests/vm-101-disk-0 volume 1073741824 8192 1700000000 -". */
static void add_dataset_to_listing(StorageListing *listing, const char *line, const char *pool)
{
    g_auto(GStrv) words = g_strsplit(line, "\t", -1);
    size_t length = strlen(pool);
    if (g_strv_length(words) < 6 || !g_str_has_prefix(words[0], pool) ||
        words[0][length] != '/' || g_str_has_suffix(words[0], STORAGE_TOOL_PART))
        return;

    gboolean disk = strcmp(words[1], "volume") == 0;
    const StorageVolume volume = {.name = g_strdup(words[0] + length + 1),
                                  .format = disk ? "raw" : "tree",
                                  .size = g_ascii_strtoull(words[disk ? 2 : 5], NULL, 10),
                                  .allocation = g_ascii_strtoull(words[3], NULL, 10),
                                  .modified = (gint64)g_ascii_strtoull(words[4], NULL, 10)};
    storage_listing_add(listing, volume);
}

static gboolean zfs_list(const StorageConfig *storage, StorageListing *listing, GError **error)
{
    g_autofree char *output = NULL;
    if (!RUN(storage, QUERY, &output, error, "list", "-Hp", "-d", "1", "-t",
             "filesystem,volume", "-o", "name,type,volsize,referenced,creation,refquota",
             zfs_pool_name(storage)))
        return FALSE;
    if (!check_zfs_key_loaded(storage, error))
        return FALSE;

    *listing = storage_listing_new();
    SPLIT_EACH (line, output, "\n")
        add_dataset_to_listing(listing, line, zfs_pool_name(storage));
    g_ptr_array_sort(listing->volumes, storage_volume_compare);
    return TRUE;
}

static void zfs_scan(const StorageConfig *storage, json_t *offers)
{
    g_autofree char *output = NULL;
    json_t *pools = json_array();
    (void)RUN(storage, QUERY, &output, NULL, "list", "-H", "-d", "1", "-t", "filesystem", "-o",
              "name");

    SPLIT_EACH (line, output, "\n")
        if (*line)
            wire_array_add(pools, line);
    json_object_set_new(offers, "pool", pools);
}

static char *zfs_volume_path(const StorageConfig *storage, const char *volume,
                             StorageFormat format)
{
    return g_strconcat(format == STORAGE_TREE ? "/" : DEVICES, zfs_pool_name(storage), "/",
                       volume, NULL);
}

static VolumeLocator make_volume_locator(const StorageConfig *storage, const char *volume,
                                         StorageFormat format)
{
    return (VolumeLocator){format == STORAGE_TREE ? STORAGE_AT_FILE : STORAGE_AT_BLOCK,
                           zfs_volume_path(storage, volume, format), NULL, format};
}

/* Checks that the dataset is mounted at its default path. A changed mountpoint property, or a
 * pool imported with -R, puts it somewhere else. */
static gboolean check_mount_point(const char *full, GError **error)
{
    g_autoptr(GPtrArray) mounts = mounts_read(NULL);
    g_autofree char *path = g_strconcat("/", full, NULL), *real = realpath(path, NULL);
    const char *other = NULL;

    PTR_EACH (const Mount, mount, mounts) {
        if (!g_str_equal(mount->source, full))
            continue;
        if (g_strcmp0(mount->path, real) == 0)
            return TRUE;
        other = mount->path;
    }

    if (other)
        return wire_fail(error, WIRE_ERROR_UNAVAILABLE,
                         "the ZFS dataset %s is mounted on %s, not on %s: correct its "
                         "mountpoint property",
                         full, other, path);
    return TRUE;
}

/* Mounts the dataset if needed; otherwise its mount point is just an empty directory. For a
 * zvol the property `mounted` is "-". */
static gboolean zfs_ensure_dataset_mounted(const StorageConfig *storage, const char *volume,
                                           GError **error)
{
    g_autofree char *full = dataset_name(storage, volume), *before = NULL, *after = NULL;
    g_autoptr(GError) failure = NULL;
    if (!RUN(storage, QUERY, &before, error, "get", "-H", "-o", "value", "mounted", full))
        return FALSE;
    if (!g_str_equal(before, "no"))
        return check_mount_point(full, error);

    /* Check the property, not the exit status: another process may mount the dataset
     * meanwhile. */
    (void)RUN(storage, CHANGE, NULL, &failure, "mount", full);
    if (!RUN(storage, QUERY, &after, error, "get", "-H", "-o", "value", "mounted", full))
        return FALSE;
    if (g_str_equal(after, "yes"))
        return check_mount_point(full, error);
    return wire_fail(error, WIRE_ERROR_UNAVAILABLE,
                     "cannot mount the ZFS dataset %s: %s. If it is encrypted, load its key "
                     "with 'zfs load-key'",
                     full, failure ? failure->message : "zfs mount had no effect");
}

static gboolean zfs_locate_volume(const StorageConfig *storage, const char *volume,
                                  VolumeLocator *address, GError **error)
{
    g_autofree char *full = dataset_name(storage, volume), *output = NULL;
    if (!storage_check_volume_name(storage, volume, error) ||
        !RUN(storage, QUERY, &output, error, "get", "-H", "-o", "value", "type", full))
        return FALSE;
    *address = make_volume_locator(storage, volume,
                                   g_str_equal(output, "volume") ? STORAGE_RAW : STORAGE_TREE);
    return TRUE;
}

static char *zfs_volume_name_for_path(const StorageConfig *storage, const char *location)
{
    g_autofree char *prefix = dataset_name(storage, "");
    const char *name = g_str_has_prefix(location, DEVICES) ? location + strlen(DEVICES)
                       : *location == '/'                  ? location + 1
                                                           : location;
    if (!g_str_has_prefix(name, prefix))
        return NULL;
    name += strlen(prefix);
    return g_strndup(name, strcspn(name, "/")); /* a container's path ends in /rootfs */
}

/* A snapshot or a bookmark. */
typedef struct {
    char *name;  /* a bookmark's begins with '#' */
    guint64 txg; /* ZFS transaction group at creation; a bookmark has its snapshot's */
    gboolean held, deferred;
    char *clone; /* name of one clone of the snapshot, or NULL */
} SnapshotEntry;

static void snapshot_entry_clear(gpointer data)
{
    SnapshotEntry *mark = data;
    g_free(mark->name);
    g_free(mark->clone);
}

/* Returns a volume's snapshots and bookmarks, oldest first. */
static GArray *list_snapshots_and_bookmarks(const StorageConfig *storage, const char *volume,
                                            GError **error)
{
    g_autofree char *full = dataset_name(storage, volume), *output = NULL;
    if (!RUN(storage, QUERY, &output, error, "list", "-Hp", "-d", "1", "-t",
             "snapshot,bookmark", "-s", "createtxg", "-o",
             "name,createtxg,userrefs,defer_destroy,clones", full))
        return NULL;

    GArray *marks = g_array_new(FALSE, FALSE, sizeof(SnapshotEntry));
    g_array_set_clear_func(marks, snapshot_entry_clear);
    SPLIT_EACH (line, output, "\n") {
        g_auto(GStrv) words = g_strsplit(line, "\t", -1);
        const char *own = g_strv_length(words) >= 4 ? strpbrk(words[0], "@#") : NULL;
        if (!own)
            continue;

        const char *clones = words[4] && strchr(words[4], '/') ? words[4] : NULL;
        const SnapshotEntry mark = {.name = g_strdup(*own == '@' ? own + 1 : own),
                                    .txg = g_ascii_strtoull(words[1], NULL, 10),
                                    .held = g_ascii_strtoull(words[2], NULL, 10) > 0,
                                    .deferred = g_str_equal(words[3], "on"),
                                    .clone = clones ? g_strndup(clones, strcspn(clones, ","))
                                                    : NULL};
        g_array_append_val(marks, mark);
    }
    return marks;
}

static const SnapshotEntry *find_snapshot_entry(const GArray *marks, const char *name)
{
    ARRAY_EACH (const SnapshotEntry, mark, marks)
        if (g_str_equal(mark->name, name))
            return mark;
    return NULL;
}

static char *snapshot_or_bookmark_name(const StorageConfig *storage, const char *volume,
                                       const char *name)
{
    return g_strdup_printf("%s/%s%s%s", zfs_pool_name(storage), volume, *name == '#' ? "" : "@",
                           name);
}

/* ---- creating ---- */

/* Waits for a zvol's symlink, which udev creates some time after ZFS has created or renamed the
 * zvol. Until then the link may point to a device that now belongs to another disk. ZFS also
 * recreates the device when it sets volmode, so an existing link can vanish until udev catches
 * up. */
static gboolean await_device(const char *path, GError **error)
{
    (void)program_run((const char *const[]){"udevadm", "settle", NULL}, SETTLE, NULL, NULL);

    Waiter waiter = waiter_with_max_attempts(NULL, DEVICE_POLLS, DEVICE_PAUSE);
    do {
        char name[DATASET_MAX + 1] = "";
        g_auto(Descriptor) device = open(path, O_RDONLY | O_CLOEXEC);
        if (device >= 0 && ioctl(device, BLKZNAME, name) == 0 &&
            g_str_equal(name, path + strlen(DEVICES)))
            return TRUE;
    } while (wait_before_retry(&waiter));

    return wire_fail(error, WIRE_ERROR_UNAVAILABLE,
                     "the device %s did not appear: is udev running?", path);
}

/* Builds the command line that creates the dataset `name`: `arguments`, the properties for its
 * format, `origin` (may be NULL), and the dataset's full name followed by `ending`. The node
 * must not see a guest's partitions: LVM would activate them and hold the disk. */
static GStrv build_create_argv(const StorageConfig *storage, const char *const *arguments,
                               StorageFormat format, const char *origin, const char *name,
                               const char *ending)
{
    g_autoptr(GStrvBuilder) argv = g_strv_builder_new();
    g_autofree char *full = dataset_name(storage, name),
                    *target = g_strconcat(full, ending, NULL);
    g_autofree char *mountpoint = g_strconcat("mountpoint=/", full, NULL);

    g_strv_builder_addv(argv, (const char **)(gintptr)arguments);
    if (format == STORAGE_TREE)
        g_strv_builder_add_many(argv, "-o", "acltype=posix", "-o", "xattr=sa", "-o", mountpoint,
                                NULL);
    else
        g_strv_builder_add_many(argv, "-o", "volmode=dev", NULL);
    if (origin)
        g_strv_builder_add(argv, origin);
    g_strv_builder_add(argv, target);
    return g_strv_builder_end(argv);
}

static char *format_rounded_size(const char *before, guint64 size)
{
    return g_strdup_printf("%s%" G_GUINT64_FORMAT, before, (size + STEP - 1) / STEP * STEP);
}

/* ZFS removes a mount point directory only if it chose the path itself. */
static void remove_mount_point(const StorageConfig *storage, const char *name)
{
    g_autofree char *path = zfs_volume_path(storage, name, STORAGE_TREE);
    (void)rmdir(path);
}

/* Creates a dataset, as a clone of the snapshot `origin` unless that is NULL. Disks are thin,
 * without a reservation. A file system gets its size limit at commit. */
static gboolean create_dataset(const StorageConfig *storage, const char *name,
                               const char *origin, const VolumeSpec *spec, GError **error)
{
    g_autofree char *size = format_rounded_size("", spec->size);
    const char *const clone[] = {"zfs", "clone", NULL};
    const char *const create[] = {"zfs", "create", spec->format == STORAGE_TREE ? NULL : "-s",
                                  "-V",  size,     NULL};
    g_auto(GStrv) argv =
        build_create_argv(storage, origin ? clone : create, spec->format, origin, name, NULL);
    return (origin || storage_check_free_space(&storage_driver_zfs, storage, spec, error)) &&
           storage_command_run(storage, known, (const char *const *)argv, CHANGE, NULL, error);
}

static gboolean destroy_dataset(const StorageConfig *storage, const char *name, GError **error)
{
    g_autofree char *full = dataset_name(storage, name);
    g_autoptr(GError) failure = NULL;

    /* Retry while busy: udev briefly opens a disk after each writer closes it. */
    Waiter waiter = waiter_with_max_attempts(NULL, 11, G_USEC_PER_SEC / 2);
    while (!RUN(storage, CHANGE, NULL, &failure, "destroy", "-r", full) &&
           g_error_matches(failure, WIRE_ERROR, WIRE_ERROR_BUSY) && wait_before_retry(&waiter))
        g_clear_error(&failure);
    if (failure && !g_error_matches(failure, WIRE_ERROR, WIRE_ERROR_NOT_FOUND))
        return wire_pass(error, &failure);

    remove_mount_point(storage, name);
    return TRUE;
}

static gboolean create_staging_dataset(const StorageConfig *storage, const char *origin,
                                       const VolumeSpec *spec, VolumeHandle *part,
                                       GError **error)
{
    g_autofree char *name = g_strconcat(spec->name, STORAGE_TOOL_PART, NULL);
    g_autofree char *path = zfs_volume_path(storage, name, spec->format);
    const gboolean tree = spec->format == STORAGE_TREE;

    if (!storage_check_volume_name(storage, spec->name, error))
        return FALSE;
    if (!destroy_dataset(storage, name, error))
        return FALSE;
    if (!create_dataset(storage, name, origin, spec, error))
        return FALSE;
    if (!tree && !await_device(path, error))
        return FALSE;
    if (tree && !origin && (chmod(path, 0755) < 0 || chown(path, spec->uid, spec->gid) < 0))
        return wire_fail_errno(error, WIRE_ERROR_STORAGE,
                               "cannot change the owner of %s to the container's root user",
                               path);

    *part = (VolumeHandle){&storage_driver_zfs, *storage, g_strdup(name),
                           make_volume_locator(storage, name, spec->format)};
    return TRUE;
}

static gboolean zfs_begin_create_volume(const StorageConfig *storage, const VolumeSpec *spec,
                                        VolumeHandle *part, GError **error)
{
    return create_staging_dataset(storage, NULL, spec, part, error);
}

static gboolean zfs_begin_linked_clone(const VolumeHandle *origin, const char *snapshot,
                                       const VolumeSpec *spec, VolumeHandle *part,
                                       GError **error)
{
    g_autofree char *from =
        snapshot_or_bookmark_name(&origin->storage, origin->volume, snapshot);
    return create_staging_dataset(&origin->storage, from, spec, part, error);
}

/* Renames the finished dataset to its final name. A file system also gets its size limit and
 * mount point. */
static gboolean zfs_commit_new_volume(const VolumeHandle *part, const VolumeSpec *spec,
                                      GError **error)
{
    const StorageConfig *storage = &part->storage;
    gboolean tree = spec->format == STORAGE_TREE;
    g_autofree char *from = dataset_name(storage, part->volume),
                    *to = dataset_name(storage, spec->name);
    g_autofree char *mountpoint = g_strdup_printf("mountpoint=/%s", to);
    g_autofree char *limit = format_rounded_size("refquota=", spec->size);
    g_autofree char *path = zfs_volume_path(storage, spec->name, spec->format);

    if (tree && spec->size && !RUN(storage, CHANGE, NULL, error, "set", limit, from))
        return FALSE;
    if (!RUN(storage, CHANGE, NULL, error, "rename", from, to))
        return FALSE;

    gboolean ok;
    if (tree)
        ok = RUN(storage, CHANGE, NULL, error, "set", mountpoint, to);
    else
        ok = await_device(path, error);
    if (!ok)
        (void)destroy_dataset(storage, spec->name, NULL);

    remove_mount_point(storage, part->volume);
    return ok;
}

static gboolean zfs_remove_partial(const StorageConfig *storage, const char *volume,
                                   GError **error)
{
    g_autofree char *part = g_strconcat(volume, STORAGE_TOOL_PART, NULL);
    return storage_check_volume_name(storage, volume, error) &&
           destroy_dataset(storage, part, error);
}

/* Promotes the newest linked clone, which takes over the snapshots up to its origin, and with
 * them the other clones. The volume's own snapshots are destroyed first, or the clone would
 * inherit them. */
static gboolean promote_clone_before_delete(const StorageConfig *storage, const char *volume,
                                            GError **error)
{
    g_autoptr(GError) failure = NULL;
    g_autoptr(GArray) marks = list_snapshots_and_bookmarks(storage, volume, &failure);
    const char *heir = NULL;
    if (!marks && wire_error_code(failure) != WIRE_ERROR_NOT_FOUND)
        return wire_pass(error, &failure);

    ARRAY_EACH (const SnapshotEntry, mark, marks) {
        if (mark->clone && !mark->deferred)
            return wire_fail(error, WIRE_ERROR_BUSY,
                             "cannot delete %s:%s: the ZFS clone %s depends on its snapshot "
                             "'%s'. Destroy or promote the clone first",
                             storage->name, volume, mark->clone, mark->name);
        heir = mark->clone ? mark->clone : heir;
    }
    if (!heir)
        return TRUE;

    ARRAY_EACH (const SnapshotEntry, mark, marks) {
        g_autofree char *full = snapshot_or_bookmark_name(storage, volume, mark->name);
        if (!mark->deferred && !RUN(storage, CHANGE, NULL, error, "destroy", full))
            return FALSE;
    }

    return RUN(storage, CHANGE, NULL, error, "promote", heir);
}

/* Clones inherit from each other, so two deletions at once could each promote the other's. */
static gboolean destroy_and_keep_clones(const StorageConfig *storage, const char *volume,
                                        GError **error)
{
    g_autofree char *name = g_strconcat("zfs-clones-", storage->name, NULL);
    g_autoptr(StorageLock) lock = storage_lock_acquire(name, FALSE, error);
    if (!lock)
        return FALSE;
    if (!promote_clone_before_delete(storage, volume, error))
        return FALSE;
    return destroy_dataset(storage, volume, error);
}

static gboolean zfs_delete_volume(const StorageConfig *storage, const char *volume,
                                  GError **error)
{
    if (!zfs_remove_partial(storage, volume, error))
        return FALSE;
    return destroy_and_keep_clones(storage, volume, error);
}

/* ZFS accepts a smaller volsize, and discards the data beyond it. */
static gboolean zfs_resize(const VolumeHandle *volume, guint64 size, GError **error)
{
    const gboolean tree = volume->address.format == STORAGE_TREE;
    g_autofree char *full = dataset_name(&volume->storage, volume->volume), *now = NULL;
    g_autofree char *text = format_rounded_size(tree ? "refquota=" : "volsize=", size);
    if (!tree && (!RUN(&volume->storage, QUERY, &now, error, "get", "-Hp", "-o", "value",
                       "volsize", full) ||
                  !storage_check_not_shrinking(volume, g_ascii_strtoull(now, NULL, 10), size,
                                               STEP, error)))
        return FALSE;
    return RUN(&volume->storage, CHANGE, NULL, error, "set", text, full);
}

/* ---- snapshots ---- */

static char *full_snapshot_name(const VolumeHandle *volume, const char *snapshot)
{
    return snapshot_or_bookmark_name(&volume->storage, volume->volume, snapshot);
}

static GPtrArray *zfs_snapshots(const VolumeHandle *volume, GError **error)
{
    g_autoptr(GArray) marks =
        list_snapshots_and_bookmarks(&volume->storage, volume->volume, error);
    GPtrArray *names = marks ? g_ptr_array_new_with_free_func(g_free) : NULL;
    ARRAY_EACH (const SnapshotEntry, mark, marks)
        if (*mark->name != '#' && !mark->deferred)
            g_ptr_array_add(names, g_strdup(mark->name));
    return names;
}

/* Lists the snapshots and bookmarks that a rollback must discard: ZFS refuses to roll back
 * while there is a newer snapshot, or a bookmark of one. */
static GPtrArray *zfs_list_newer_snapshots(const VolumeHandle *volume, const char *snapshot,
                                           GError **error)
{
    g_autoptr(GArray) marks =
        list_snapshots_and_bookmarks(&volume->storage, volume->volume, error);
    if (!marks)
        return NULL;

    g_autoptr(GPtrArray) names = g_ptr_array_new_with_free_func(g_free);
    g_autofree char *name = volume_handle_display_name(volume);
    const SnapshotEntry *goal = find_snapshot_entry(marks, snapshot);

    for (guint i = marks->len; goal && i-- > 0;) {
        const SnapshotEntry *mark = &g_array_index(marks, SnapshotEntry, i);
        if (mark->txg <= goal->txg)
            break;
        if (mark->clone)
            return wire_fail_null(error, WIRE_ERROR_BUSY,
                                  "%s has a newer snapshot that the clone %s depends on: "
                                  "delete that clone, or move it to another storage",
                                  name, mark->clone);
        if (mark->held)
            return wire_fail_null(
                error, WIRE_ERROR_BUSY,
                "another program holds the newer snapshot '%s' of %s: see 'zfs "
                "holds' and 'zfs release'",
                mark->name, name);
        g_ptr_array_add(names, g_strdup(mark->name));
    }
    return g_steal_pointer(&names);
}

static gboolean zfs_snapshot_atomically(const VolumeHandle *const *volumes, guint count,
                                        const char *snapshot, GError **error)
{
    g_auto(GStrv) argv = g_new0(char *, count + 3);
    argv[0] = g_strdup("zfs");
    argv[1] = g_strdup("snapshot");
    for (guint i = 0; i < count; i++)
        argv[i + 2] = full_snapshot_name(volumes[i], snapshot);
    return storage_check_snapshot_name(snapshot, error) &&
           storage_command_run(&volumes[0]->storage, known, (const char *const *)argv, CHANGE,
                               NULL, error);
}

static gboolean zfs_snapshot(const VolumeHandle *volume, const char *snapshot, const Job *job,
                             GError **error)
{
    return zfs_snapshot_atomically(&volume, 1, snapshot, error);
}

static gboolean zfs_roll_back(const VolumeHandle *volume, const char *snapshot, gint64 staged,
                              GError **error)
{
    g_autofree char *full = full_snapshot_name(volume, snapshot);
    return RUN(&volume->storage, CHANGE, NULL, error, "rollback", full);
}

/* Destroys only a snapshot found in the listing: zfs would expand "a%b" and "a,b" to several,
 * and other programs' snapshots may have names that Gantry does not allow. */
static gboolean zfs_snapshot_delete(const VolumeHandle *volume, const char *snapshot,
                                    GError **error)
{
    g_autoptr(GArray) marks =
        list_snapshots_and_bookmarks(&volume->storage, volume->volume, error);
    g_autofree char *full = full_snapshot_name(volume, snapshot);
    const SnapshotEntry *mark = find_snapshot_entry(marks, snapshot);
    if (!mark || mark->deferred)
        return marks != NULL;

    if (mark->clone)
        return RUN(&volume->storage, CHANGE, NULL, error, "destroy", "-d", full);
    return RUN(&volume->storage, CHANGE, NULL, error, "destroy", full);
}

/* ---- streams ---- */

static gboolean zfs_is_encrypted(const StorageConfig *storage, const char *volume)
{
    g_autofree char *cipher = read_property(storage, volume, "encryption");
    return cipher && !g_str_equal(cipher, "off");
}

static gboolean zfs_send(const VolumeHandle *volume, const char *snapshot, const char *base,
                         StorageStream *stream, GError **error)
{
    g_autofree char *full = full_snapshot_name(volume, snapshot);
    g_autofree char *parent = base ? full_snapshot_name(volume, base) : NULL;
    g_autofree char *own = dataset_name(&volume->storage, volume->volume), *datasets = NULL;

    if (!RUN(&volume->storage, QUERY, &datasets, error, "list", "-H", "-d", "1", "-t",
             "filesystem,volume", "-o", "name", own))
        return FALSE;
    if (strchr(g_strchomp(datasets), '\n'))
        return wire_fail(
            error, WIRE_ERROR_STATE,
            "%s has datasets below it, which a copy would lose: move them elsewhere "
            "with 'zfs rename'",
            own);

    /* Always pass -L: a dataset with records over 128 KiB refuses increments sent without
     * it. */
    const char *argv[] = {"zfs", "send", "-L", base ? "-i" : full, parent, full, NULL};
    return storage_stream_from_program(stream, argv, FALSE, error);
}

static char *zfs_get_resume_token(const VolumeHandle *volume)
{
    return read_property(&volume->storage, volume->volume, "receive_resume_token");
}

/* The dry run fails if the snapshot is gone. Its output has a line "toname = DATASET@NAME". */
static char *zfs_snapshot_from_resume_token(const VolumeHandle *volume, const char *token)
{
    g_autofree char *own = full_snapshot_name(volume, ""), *output = NULL;
    g_autofree char *label = g_strconcat("toname = ", own, NULL);
    (void)RUN(&volume->storage, CHANGE, &output, NULL, "send", "-nvt", token);
    const char *found = output ? strstr(output, label) : NULL;
    return found ? g_strndup(found + strlen(label), strcspn(found + strlen(label), "\n"))
                 : NULL;
}

static gboolean zfs_resume_send(const char *token, StorageStream *stream, GError **error)
{
    const char *const argv[] = {"zfs", "send", "-t", token, NULL};
    return storage_stream_from_program(stream, argv, FALSE, error);
}

/* Finding the holes reads the data once more, so it pays only if the disk is mostly holes. */
static GArray *zfs_list_data_extents(const VolumeHandle *volume, const char *snapshot)
{
    g_autofree char *full = snapshot ? full_snapshot_name(volume, snapshot)
                                     : dataset_name(&volume->storage, volume->volume);
    g_autofree char *sizes = NULL;
    if (!RUN(&volume->storage, QUERY, &sizes, NULL, "get", "-Hp", "-o", "value",
             "volsize,logicalreferenced", full))
        return NULL;

    char *rest = sizes;
    guint64 size = g_ascii_strtoull(sizes, &rest, 10), data = g_ascii_strtoull(rest, NULL, 10);
    return data < size / 2 ? zfs_extents_read(full) : NULL;
}

/* Removes the quota before receiving: the original may have grown beyond this copy's limit. The
 * limit is set again before the copy is used. */
static gboolean remove_refquota(const VolumeHandle *volume, GError **error)
{
    g_autofree char *full = dataset_name(&volume->storage, volume->volume);
    g_autofree char *quota = read_property(&volume->storage, volume->volume, "refquota");
    return !quota || g_str_equal(quota, "0") ||
           RUN(&volume->storage, CHANGE, NULL, error, "set", "refquota=none", full);
}

/* A full stream recreates the dataset: the stream sets a disk's block size, and ZFS does not
 * let it overwrite an encrypted dataset. The new dataset inherits the storage's encryption. */
static gboolean zfs_receive(const VolumeHandle *volume, const char *snapshot, const char *base,
                            StorageStream *stream, GError **error)
{
    StorageFormat format = volume->address.format;
    g_autofree char *ending = g_strconcat("@", snapshot, NULL);
    const char *const resumable = stream->resumable ? "-s" : NULL;
    const char *const arguments[] = {"zfs", "receive", base ? "-F" : resumable,
                                     base ? resumable : NULL, NULL};
    g_auto(GStrv) argv =
        build_create_argv(&volume->storage, arguments, format, NULL, volume->volume, ending);

    if (base) {
        if (!remove_refquota(volume, error))
            return FALSE;
    } else {
        if (!destroy_and_keep_clones(&volume->storage, volume->volume, error))
            return FALSE;
    }

    if (!storage_stream_to_program(stream, (const char *const *)argv, FALSE, error))
        return FALSE;
    if (format == STORAGE_TREE)
        return TRUE;
    return await_device(volume->address.path, error);
}

/* ---- driver table ---- */

static const StorageCapability abilities[] = {
    {STORAGE_RAW, STORAGE_CAN_ALL,
     STORAGE_CAN_RESIZE | STORAGE_CAN_SNAPSHOT | STORAGE_CAN_MOVE},
    {STORAGE_TREE, STORAGE_CAN_ALL, STORAGE_CAN_RESIZE | STORAGE_CAN_SNAPSHOT},
};

const StorageDriver storage_driver_zfs = {
    .kind = "zfs",
    .label = "ZFS",
    .parameters = "pool",
    .needed = 1,
    .contents = STORAGE_IMAGES | STORAGE_ROOTDIR,
    .thin = TRUE,
    .abilities = abilities,
    .ability_count = G_N_ELEMENTS(abilities),
    .activate = zfs_activate,
    .get_usage = zfs_get_usage,
    .list = zfs_list,
    .scan = zfs_scan,
    .locate = zfs_locate_volume,
    .identify = zfs_identify,
    .activate_tree = zfs_ensure_dataset_mounted,
    .volume_for_location = zfs_volume_name_for_path,
    .volume_path = zfs_volume_path,
    .new_volume_name = storage_volume_name_from_spec,
    .remove_partial = zfs_remove_partial,
    .delete_volume = zfs_delete_volume,
    .resize = zfs_resize,
    .snapshots = zfs_snapshots,
    .list_newer_snapshots = zfs_list_newer_snapshots,
    .snapshot = zfs_snapshot,
    .snapshot_together = zfs_snapshot_atomically,
    .roll_back = zfs_roll_back,
    .snapshot_delete = zfs_snapshot_delete,
    .extents = zfs_list_data_extents,
    .begin_create = zfs_begin_create_volume,
    .commit_create = zfs_commit_new_volume,
    .begin_linked_clone = zfs_begin_linked_clone,
    .stream = "zfs",
    .send = zfs_send,
    .receive = zfs_receive,
    .resume_token = zfs_get_resume_token,
    .snapshot_to_resume = zfs_snapshot_from_resume_token,
    .send_rest = zfs_resume_send,
    .is_encrypted = zfs_is_encrypted,
};
