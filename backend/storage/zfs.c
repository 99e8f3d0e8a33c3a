/* Storages of the kind `zfs`: a pool of ZFS, or a file system in one, whose volumes are
 * datasets of their own.
 *
 *   tank/guests/vm-101-disk-0    a disk of a VM: a block device, at /dev/zvol/...
 *   tank/guests/ct-102-disk-0    a container's root file system, mounted at /tank/guests/...
 *   ...@before                   the snapshot `before`
 *
 * ZFS's own program does the work. What is not whole yet ends in STORAGE_TOOL_PART.
 */
#include "backend/storage/handle.h"
#include "backend/storage/stream.h"
#include "backend/storage/tool.h"
#include "backend/wire/error.h"
#include "backend/wire/message.h"

#include <errno.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define DEVICES "/dev/zvol/"

extern const StorageDriver storage_driver_zfs;

enum { LOOK = STORAGE_TOOL_LOOK, CHANGE = STORAGE_TOOL_CHANGE, STEP = 1 << 20 };

static const StorageToolWord known[] = {
    {"dataset does not exist", WIRE_ERROR_NOT_FOUND, "it is not there"},
    {"could not find any snapshots", WIRE_ERROR_NOT_FOUND, "it has no such snapshot"},
    {"dataset already exists", WIRE_ERROR_STATE, "it is there already"},
    {"more recent snapshots", WIRE_ERROR_STATE,
     "it has newer snapshots, and ZFS goes back to the newest only: delete them first"},
    {"is busy", WIRE_ERROR_BUSY, "a guest or a program uses it"},
    {"has dependent clones", WIRE_ERROR_BUSY, "copies stand on it"},
    {"out of space", WIRE_ERROR_STORAGE, "the pool is full"},
    {"/dev/zfs", WIRE_ERROR_UNAVAILABLE, "this node's kernel has no ZFS: modprobe zfs"},
    {NULL},
};

#define RUN(place, seconds, output, error, ...)                                                \
    storage_tool_run(place, known, (const char *const[]){"zfs", __VA_ARGS__, NULL}, seconds,   \
                     output, error)

static const char *pool_of(const StoragePlace *place)
{
    return wire_get_string(place->parameters, "pool", "");
}

static char *dataset(const StoragePlace *place, const char *volume)
{
    return g_strdup_printf("%s/%s", pool_of(place), volume);
}

/* ---- asking ---- */

static gboolean zfs_measure(const StoragePlace *place, StorageRoom *room, GError **error)
{
    g_autofree char *output = NULL;
    g_autoptr(GError) failure = NULL;
    if (!RUN(place, LOOK, &output, &failure, "get", "-Hp", "-o", "value", "used,available",
             pool_of(place))) {
        /* An object that is not there is one thing, a storage another. */
        return wire_fail(error, WIRE_ERROR_UNAVAILABLE, "%s%s", failure->message,
                         g_error_matches(failure, WIRE_ERROR, WIRE_ERROR_NOT_FOUND)
                             ? ": is the pool imported? zpool import lists those that are not"
                             : "");
    }
    char *rest = output;
    guint64 used = g_ascii_strtoull(output, &rest, 10), left = g_ascii_strtoull(rest, NULL, 10);
    *room = (StorageRoom){.total = used + left, .used = used, .filesystem = g_strdup("zfs")};
    return TRUE;
}

static gboolean zfs_activate(const StoragePlace *place, GError **error)
{
    StorageRoom room = {0};
    gboolean good = zfs_measure(place, &room, error);
    g_free(room.filesystem);
    return good;
}

/* "tank/guests/vm-101-disk-0 volume 1073741824 8192 1700000000 -" */
static StorageVolume *read_line(const char *line, const char *pool)
{
    g_auto(GStrv) words = g_strsplit(line, "\t", -1);
    size_t length = strlen(pool);
    if (g_strv_length(words) < 6 || !g_str_has_prefix(words[0], pool) ||
        words[0][length] != '/' || g_str_has_suffix(words[0], STORAGE_TOOL_PART))
        return NULL;
    StorageVolume *volume = g_new0(StorageVolume, 1);
    volume->name = g_strdup(words[0] + length + 1);
    gboolean disk = strcmp(words[1], "volume") == 0;
    volume->format = disk ? "raw" : "tree";
    volume->size = g_ascii_strtoull(words[disk ? 2 : 5], NULL, 10);
    volume->allocation = g_ascii_strtoull(words[3], NULL, 10);
    volume->modified = (gint64)g_ascii_strtoull(words[4], NULL, 10);
    return volume;
}

static gboolean zfs_list(const StoragePlace *place, StorageListing *listing, GError **error)
{
    g_autofree char *output = NULL;
    StorageListing found = {0};
    if (!RUN(place, LOOK, &output, error, "list", "-Hp", "-d", "1", "-t", "filesystem,volume",
             "-o", "name,type,volsize,referenced,creation,refquota", pool_of(place)))
        return FALSE;
    g_auto(GStrv) lines = g_strsplit(output, "\n", -1);
    found.volumes = g_ptr_array_new_with_free_func((GDestroyNotify)storage_volume_free);
    for (size_t i = 0; lines[i] && !found.more; i++) {
        StorageVolume *volume = read_line(lines[i], pool_of(place));
        found.more = volume && found.volumes->len >= STORAGE_VOLUMES_MAX;
        if (volume && !found.more)
            g_ptr_array_add(found.volumes, volume);
        else
            storage_volume_free(volume);
    }
    g_ptr_array_sort(found.volumes, storage_volume_compare);
    *listing = found;
    return TRUE;
}

static void zfs_offer(const StoragePlace *place, json_t *offers)
{
    g_autofree char *output = NULL;
    json_t *pools = json_array();
    (void)RUN(place, LOOK, &output, NULL, "list", "-H", "-d", "1", "-t", "filesystem", "-o",
              "name");
    g_auto(GStrv) lines = g_strsplit(output ? output : "", "\n", -1);
    for (size_t i = 0; lines[i]; i++)
        if (*lines[i])
            json_array_append_new(pools, wire_string(lines[i]));
    json_object_set_new(offers, "pool", pools);
}

static StorageAddress address_of(const StoragePlace *place, const char *volume,
                                 StorageFormat format)
{
    g_autofree char *full = dataset(place, volume);
    return format == STORAGE_TREE
               ? (StorageAddress){STORAGE_AT_FILE, g_strconcat("/", full, NULL), NULL, format}
               : (StorageAddress){STORAGE_AT_BLOCK, g_strconcat(DEVICES, full, NULL), NULL,
                                  format};
}

static gboolean zfs_locate(const StoragePlace *place, const char *volume,
                           StorageAddress *address, GError **error)
{
    g_autofree char *full = dataset(place, volume), *output = NULL;
    if (!storage_tool_check_name(place, volume, error) ||
        !RUN(place, LOOK, &output, error, "get", "-H", "-o", "value", "type", full))
        return FALSE;
    *address =
        address_of(place, volume, strcmp(output, "volume") == 0 ? STORAGE_RAW : STORAGE_TREE);
    return TRUE;
}

static char *zfs_volume_at(const StoragePlace *place, const char *where)
{
    g_autofree char *prefix = dataset(place, "");
    const char *name = g_str_has_prefix(where, DEVICES) ? where + strlen(DEVICES)
                       : *where == '/'                  ? where + 1
                                                        : where;
    if (!g_str_has_prefix(name, prefix))
        return NULL;
    name += strlen(prefix);
    return g_strndup(name, strcspn(name, "/")); /* a container's is .../rootfs */
}

static char *zfs_where(const StoragePlace *place, const char *volume, StorageFormat format)
{
    return address_of(place, volume, format).path;
}

/* ---- making ---- */

static char *zfs_name(const VolumeSpec *spec)
{
    return g_strdup(spec->name);
}

/* A dataset of that name and of the spec's kind, mounted where the whole one will be. */
static gboolean create(const StoragePlace *place, const char *name, const VolumeSpec *spec,
                       GError **error)
{
    guint64 size = spec->size;
    StorageRoom room = {0};
    g_autofree char *full = dataset(place, name);
    g_autofree char *mountpoint = g_strdup_printf("mountpoint=/%s/%s", pool_of(place), name);
    g_autofree char *text =
        g_strdup_printf("%s%" G_GUINT64_FORMAT, spec->format == STORAGE_TREE ? "refquota=" : "",
                        (size + STEP - 1) / STEP * STEP);
    if (!zfs_measure(place, &room, error))
        return FALSE;
    g_free(room.filesystem);
    if (!storage_room_suffices(place, room.total - room.used, spec, error))
        return FALSE;
    /* The node must not see the guest's partitions: LVM would activate them and hold the disk.
     */
    if (spec->format != STORAGE_TREE)
        return RUN(place, CHANGE, NULL, error, "create", "-s", "-o", "volmode=dev", "-V", text,
                   full);
    return RUN(place, CHANGE, NULL, error, "create", "-o", "acltype=posix", "-o", "xattr=sa",
               "-o", mountpoint, "-o", size ? text : "refquota=none", full);
}

static gboolean destroy(const StoragePlace *place, const char *name, GError **error)
{
    g_autofree char *full = dataset(place, name);
    g_autoptr(GError) failure = NULL;
    /* udev opens a disk for a moment after each writer. */
    for (int tries = 0; !RUN(place, CHANGE, NULL, &failure, "destroy", "-r", full) &&
                        g_error_matches(failure, WIRE_ERROR, WIRE_ERROR_BUSY) && tries < 10;
         tries++, g_usleep(G_USEC_PER_SEC / 2))
        g_clear_error(&failure);
    if (!failure || g_error_matches(failure, WIRE_ERROR, WIRE_ERROR_NOT_FOUND))
        return TRUE;
    g_propagate_error(error, g_steal_pointer(&failure));
    return FALSE;
}

static gboolean give_to(const char *path, const VolumeSpec *spec, GError **error)
{
    if (chmod(path, 0755) == 0 && chown(path, spec->uid, spec->gid) == 0)
        return TRUE;
    return wire_fail(error, WIRE_ERROR_STORAGE, "%s can't be given to its container: %s", path,
                     g_strerror(errno));
}

static gboolean zfs_begin(const StoragePlace *place, const VolumeSpec *spec,
                          StorageHandle *part, GError **error)
{
    g_autofree char *name = g_strconcat(spec->name, STORAGE_TOOL_PART, NULL);
    g_auto(StorageAddress) address = address_of(place, name, spec->format);
    if (!storage_tool_check_name(place, spec->name, error) || !destroy(place, name, error) ||
        !create(place, name, spec, error) ||
        !(spec->format == STORAGE_TREE ? give_to(address.path, spec, error)
                                       : storage_tool_await_device(address.path, error)))
        return FALSE;
    *part = (StorageHandle){&storage_driver_zfs, *place, g_steal_pointer(&name),
                            storage_address_copy(&address)};
    return TRUE;
}

/* What is whole under its first name gets its own, and a file system its place. */
static gboolean zfs_commit(const StorageHandle *part, const VolumeSpec *spec, GError **error)
{
    const StoragePlace *place = &part->place;
    g_autofree char *from = dataset(place, part->volume), *to = dataset(place, spec->name);
    g_autofree char *mountpoint = g_strdup_printf("mountpoint=/%s", to);
    if (!RUN(place, CHANGE, NULL, error, "rename", from, to))
        return FALSE;
    g_auto(StorageAddress) address = address_of(place, spec->name, spec->format);
    if (spec->format == STORAGE_TREE ? RUN(place, CHANGE, NULL, error, "set", mountpoint, to)
                                     : storage_tool_await_device(address.path, error))
        return TRUE;
    (void)destroy(place, spec->name, NULL);
    return FALSE;
}

static gboolean zfs_allocate(const StoragePlace *place, const VolumeSpec *spec, char **volume,
                             GError **error)
{
    return storage_tool_make(&storage_driver_zfs, place, NULL, NULL, spec, NULL, volume, error);
}

static gboolean zfs_clone(const StoragePlace *place, const StorageAddress *from,
                          const char *snapshot, const VolumeSpec *spec, const Job *job,
                          char **clone, GError **error)
{
    return storage_tool_make(&storage_driver_zfs, place, from, snapshot, spec, job, clone,
                             error);
}

static gboolean zfs_sweep(const StoragePlace *place, const char *volume, GError **error)
{
    g_autofree char *part = g_strconcat(volume, STORAGE_TOOL_PART, NULL);
    return storage_tool_check_name(place, volume, error) && destroy(place, part, error);
}

static gboolean zfs_release(const StoragePlace *place, const char *volume, GError **error)
{
    return zfs_sweep(place, volume, error) && destroy(place, volume, error);
}

static gboolean zfs_resize(const StorageHandle *volume, guint64 size, GError **error)
{
    g_autofree char *full = dataset(&volume->place, volume->volume);
    g_autofree char *text =
        g_strdup_printf("%s=%" G_GUINT64_FORMAT,
                        volume->address.format == STORAGE_TREE ? "refquota" : "volsize",
                        (size + STEP - 1) / STEP * STEP);
    return RUN(&volume->place, CHANGE, NULL, error, "set", text, full);
}

/* ---- snapshots ---- */

static char *snapshot_of(const StorageHandle *volume, const char *snapshot)
{
    return g_strdup_printf("%s/%s@%s", pool_of(&volume->place), volume->volume, snapshot);
}

static GPtrArray *zfs_snapshots(const StorageHandle *volume, GError **error)
{
    g_autofree char *full = dataset(&volume->place, volume->volume), *output = NULL;
    g_autofree char *prefix = snapshot_of(volume, "");
    if (!RUN(&volume->place, LOOK, &output, error, "list", "-H", "-d", "1", "-t", "snapshot",
             "-s", "createtxg", "-o", "name", full))
        return NULL;
    g_auto(GStrv) lines = g_strsplit(output, "\n", -1);
    GPtrArray *names = g_ptr_array_new_with_free_func(g_free);
    for (char **line = lines; *line; line++)
        if (g_str_has_prefix(*line, prefix))
            g_ptr_array_add(names, g_strdup(*line + strlen(prefix)));
    return names;
}

static gboolean zfs_snapshot(const StorageHandle *volume, const char *snapshot, const Job *job,
                             GError **error)
{
    g_autofree char *full = snapshot_of(volume, snapshot);
    return storage_tool_check_snapshot(snapshot, error) &&
           RUN(&volume->place, CHANGE, NULL, error, "snapshot", full);
}

static gboolean zfs_roll_back(const StorageHandle *volume, const char *snapshot, gint64 staged,
                              GError **error)
{
    g_autofree char *full = snapshot_of(volume, snapshot);
    return RUN(&volume->place, CHANGE, NULL, error, "rollback", full);
}

/* Only a name from the list: "a%b" and "a,b" would be several, and other programs' snapshots
 * have names that Gantry would not give. */
static gboolean zfs_snapshot_release(const StorageHandle *volume, const char *snapshot,
                                     GError **error)
{
    g_autoptr(GPtrArray) names = zfs_snapshots(volume, error);
    g_autofree char *full = snapshot_of(volume, snapshot);
    return names && (!g_ptr_array_find_with_equal_func(names, snapshot, g_str_equal, NULL) ||
                     RUN(&volume->place, CHANGE, NULL, error, "destroy", full));
}

/* ---- streams ---- */

static gboolean zfs_send(const StorageHandle *volume, const char *snapshot, const char *base,
                         StorageStream *stream, GError **error)
{
    g_autofree char *full = snapshot_of(volume, snapshot);
    g_autofree char *parent = base ? snapshot_of(volume, base) : NULL;
    g_autofree char *own = dataset(&volume->place, volume->volume), *datasets = NULL;
    if (!RUN(&volume->place, LOOK, &datasets, error, "list", "-H", "-d", "1", "-t",
             "filesystem,volume", "-o", "name", own))
        return FALSE;
    if (strchr(g_strchomp(datasets), '\n'))
        return wire_fail(
            error, WIRE_ERROR_STATE,
            "%s has datasets below it, which a copy would lose: move them elsewhere "
            "with 'zfs rename'",
            own);
    const char *argv[] = {"zfs", "send", base ? "-i" : full, parent, full, NULL};
    return storage_stream_from_program(stream, argv, FALSE, error);
}

/* A new file system keeps the properties that begin() gave it. A new disk is made by the
 * stream, which has its block size. */
static gboolean zfs_receive(const StorageHandle *volume, const char *snapshot, const char *base,
                            StorageStream *stream, GError **error)
{
    gboolean disk = volume->address.format != STORAGE_TREE;
    g_autofree char *full = snapshot_of(volume, snapshot);
    const char *argv[] = {
        "zfs", "receive", "-F", disk ? "-o" : full, disk ? "volmode=dev" : NULL, full, NULL};
    return (base || !disk || destroy(&volume->place, volume->volume, error)) &&
           storage_stream_to_program(stream, argv, FALSE, error) &&
           (!disk || storage_tool_await_device(volume->address.path, error));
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

const StorageDriver storage_driver_zfs = {
    .kind = "zfs",
    .label = "ZFS",
    .parameters = "pool",
    .needed = 1,
    .contents = STORAGE_IMAGES | STORAGE_ROOTDIR,
    .thin = TRUE,
    .linear = TRUE,
    .abilities = abilities,
    .ability_count = G_N_ELEMENTS(abilities),
    .activate = zfs_activate,
    .measure = zfs_measure,
    .list = zfs_list,
    .offer = zfs_offer,
    .locate = zfs_locate,
    .volume_at = zfs_volume_at,
    .where = zfs_where,
    .name = zfs_name,
    .allocate = zfs_allocate,
    .sweep = zfs_sweep,
    .release = zfs_release,
    .resize = zfs_resize,
    .snapshots = zfs_snapshots,
    .snapshot = zfs_snapshot,
    .roll_back = zfs_roll_back,
    .snapshot_release = zfs_snapshot_release,
    .clone = zfs_clone,
    .begin = zfs_begin,
    .commit = zfs_commit,
    .stream = "zfs",
    .send = zfs_send,
    .receive = zfs_receive,
};
