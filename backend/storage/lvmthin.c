/* Storages of the kind `lvmthin`: a thin pool of LVM, whose volumes are block devices that take
 * room when a guest writes. LVM's own programs do the work.
 *
 *   GROUP/vm-101-disk-0                the volume, at /dev/GROUP/vm-101-disk-0
 *   GROUP/snap_vm-101-disk-0_before    its snapshot `before`, as Proxmox VE names them
 *   GROUP/vm-101-disk-0.part           a copy that is not whole yet
 *
 * Other volumes of the group are nobody's business here.
 */
#include "backend/storage/tool.h"
#include "backend/wire/error.h"
#include "backend/wire/message.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define SNAPSHOT "snap_"
#define SPARE    ".spare"

enum { LOOK = STORAGE_TOOL_LOOK, CHANGE = STORAGE_TOOL_CHANGE };

static const StorageToolWord known[] = {
    {"Volume group \"", WIRE_ERROR_UNAVAILABLE,
     "this node has no such volume group: vgs lists what there is"},
    {"Failed to find logical volume", WIRE_ERROR_NOT_FOUND, "it is not there"},
    {"already exists in volume group", WIRE_ERROR_STATE, "it is there already"},
    {"in use", WIRE_ERROR_BUSY, "a guest or a program has it open"},
    {"nsufficient free space", WIRE_ERROR_STORAGE, "the volume group is full"},
    {"matches existing size", WIRE_ERROR_STATE, "it has that size already"},
    {"/dev/mapper/control", WIRE_ERROR_UNAVAILABLE, "this node's kernel has no device mapper"},
    {NULL},
};

#define RUN(place, seconds, said, error, ...)                                                  \
    storage_tool_run(place, known, (const char *const[]){__VA_ARGS__, NULL}, seconds, said,    \
                     error)

static const char *parameter(const StoragePlace *place, const char *name)
{
    return wire_get_string(place->parameters, name, "");
}

static char *full_name(const StoragePlace *place, const char *volume)
{
    return g_strdup_printf("%s/%s", parameter(place, "group"), volume);
}

static char *device_of(const StoragePlace *place, const char *volume)
{
    return g_strdup_printf("/dev/%s/%s", parameter(place, "group"), volume);
}

static char *snapshot_name(const char *volume, const char *snapshot)
{
    return g_strdup_printf(SNAPSHOT "%s_%s", volume, snapshot);
}

/* ---- asking ---- */

/* The rows of lvs about a group or a volume; an array. Without that setting its errors are in
 * the table, and not on stderr. */
static json_t *read_rows(const StoragePlace *place, const char *what, GError **error)
{
    g_autofree char *said = NULL;
    if (!RUN(place, LOOK, &said, error, "lvs", "--config", "log/report_command_log=0",
             "--reportformat", "json", "--units", "b", "--nosuffix", "--options",
             "lv_name,lv_size,lv_attr,pool_lv,data_percent,metadata_percent", what))
        return NULL;
    g_autoptr(json_t) report = json_loads(said, 0, NULL);
    json_t *rows = json_object_get(json_array_get(json_object_get(report, "report"), 0), "lv");
    if (!json_is_array(rows))
        wire_error_set(error, WIRE_ERROR_FAILED, "storage %s: lvs answers no table",
                       place->name);
    return json_is_array(rows) ? json_incref(rows) : NULL;
}

/* LVM writes numbers as text. */
static double number(const json_t *row, const char *field)
{
    return strtod(wire_get_string(row, field, "0"), NULL);
}

static gboolean lvmthin_measure(const StoragePlace *place, StorageRoom *room, GError **error)
{
    g_autofree char *pool = full_name(place, parameter(place, "pool"));
    g_autoptr(json_t) rows = read_rows(place, pool, error);
    const json_t *row = json_array_get(rows, 0);
    if (!rows)
        return FALSE;
    if (*wire_get_string(row, "lv_attr", "-") != 't')
        return wire_fail(error, WIRE_ERROR_UNAVAILABLE, "storage %s: %s is no thin pool",
                         place->name, pool);
    double size = number(row, "lv_size"), data = number(row, "data_percent") / 100;
    *room = (StorageRoom){.total = (guint64)size,
                          .used = (guint64)(size * data),
                          .fullness = MAX(data, number(row, "metadata_percent") / 100)};
    return TRUE;
}

static gboolean lvmthin_activate(const StoragePlace *place, GError **error)
{
    StorageRoom room;
    return lvmthin_measure(place, &room, error);
}

static gboolean lvmthin_list(const StoragePlace *place, StorageListing *listing, GError **error)
{
    g_autoptr(json_t) rows = read_rows(place, parameter(place, "group"), error);
    StorageListing found = {0};
    size_t index;
    const json_t *row;
    if (!rows)
        return FALSE;
    found.volumes = g_ptr_array_new_with_free_func((GDestroyNotify)storage_volume_free);
    json_array_foreach(rows, index, row)
    {
        const char *name = wire_get_string(row, "lv_name", "");
        if (strcmp(wire_get_string(row, "pool_lv", ""), parameter(place, "pool")) != 0 ||
            g_str_has_prefix(name, SNAPSHOT) || g_str_has_suffix(name, STORAGE_TOOL_PART))
            continue;
        found.more = found.volumes->len >= STORAGE_VOLUMES_MAX;
        if (found.more)
            break;
        StorageVolume *volume = g_new0(StorageVolume, 1);
        volume->name = g_strdup(name);
        volume->format = "raw";
        volume->size = (guint64)number(row, "lv_size");
        volume->allocation =
            (guint64)(number(row, "lv_size") * number(row, "data_percent") / 100);
        g_ptr_array_add(found.volumes, volume);
    }
    g_ptr_array_sort(found.volumes, storage_volume_compare);
    *listing = found;
    return TRUE;
}

/* The thin pools of all groups: "group" and "pool" are chosen one after the other. */
static void lvmthin_offer(const StoragePlace *place, json_t *offers)
{
    g_autofree char *said = NULL;
    json_t *groups = json_array(), *pools = json_array();
    const char *chosen = parameter(place, "group");
    (void)RUN(place, LOOK, &said, NULL, "lvs", "--noheadings", "--separator", "/", "--options",
              "vg_name,lv_name", "--select", "segtype=thin-pool");
    g_auto(GStrv) lines = g_strsplit(said ? said : "", "\n", -1);
    for (size_t i = 0; lines[i]; i++) {
        char *slash = strchr(g_strstrip(lines[i]), '/');
        if (!slash)
            continue;
        *slash = '\0';
        json_array_append_new(groups, wire_string(lines[i]));
        if (!*chosen || strcmp(chosen, lines[i]) == 0)
            json_array_append_new(pools, wire_string(slash + 1));
    }
    json_object_set_new(offers, "group", groups);
    json_object_set_new(offers, "pool", pools);
}

static gboolean exists(const StoragePlace *place, const char *volume)
{
    g_autofree char *full = full_name(place, volume);
    return RUN(place, LOOK, NULL, NULL, "lvs", full);
}

static gboolean lvmthin_locate(const StoragePlace *place, const char *volume,
                               StorageAddress *address, GError **error)
{
    g_autofree char *full = full_name(place, volume);
    if (!storage_tool_check_name(place, volume, error) ||
        !RUN(place, LOOK, NULL, error, "lvchange", "--activate", "y", full))
        return FALSE;
    *address = (StorageAddress){STORAGE_AT_BLOCK, device_of(place, volume), NULL, STORAGE_RAW};
    return TRUE;
}

static char *lvmthin_volume_at(const StoragePlace *place, const char *where)
{
    g_autofree char *prefix = device_of(place, "");
    return g_str_has_prefix(where, prefix) ? g_strdup(where + strlen(prefix)) : NULL;
}

static char *lvmthin_where(const StoragePlace *place, const char *volume, StorageFormat format)
{
    return device_of(place, volume);
}

/* ---- making ---- */

static char *lvmthin_name(const StorageWish *wish)
{
    return g_strdup(wish->name);
}

static gboolean create(const StoragePlace *place, const char *name, guint64 size,
                       GError **error)
{
    StorageRoom room = {0};
    g_autofree char *pool = full_name(place, parameter(place, "pool"));
    g_autofree char *text = g_strdup_printf("%" G_GUINT64_FORMAT "b", size);
    return lvmthin_measure(place, &room, error) &&
           storage_room_suffices(place, room.total - room.used, size, error) &&
           RUN(place, CHANGE, NULL, error, "lvcreate", "--yes", "--wipesignatures", "y",
               "--virtualsize", text, "--name", name, "--thinpool", pool);
}

static gboolean lvmthin_allocate(const StoragePlace *place, const StorageWish *wish,
                                 char **volume, GError **error)
{
    if (!storage_tool_check_name(place, wish->name, error) ||
        !create(place, wish->name, wish->size, error))
        return FALSE;
    *volume = lvmthin_name(wish);
    return TRUE;
}

static gboolean remove_volume(const StoragePlace *place, const char *name, GError **error)
{
    g_autofree char *full = full_name(place, name);
    g_autoptr(GError) failure = NULL;
    if (RUN(place, CHANGE, NULL, &failure, "lvremove", "--yes", full) ||
        g_error_matches(failure, WIRE_ERROR, WIRE_ERROR_NOT_FOUND))
        return TRUE;
    g_propagate_error(error, g_steal_pointer(&failure));
    return FALSE;
}

static gboolean remove_snapshots(const StoragePlace *place, const char *volume, GError **error)
{
    g_autofree char *prefix = snapshot_name(volume, "");
    g_autoptr(json_t) rows = read_rows(place, parameter(place, "group"), error);
    size_t index;
    const json_t *row;
    json_array_foreach(rows, index, row)
    {
        const char *name = wire_get_string(row, "lv_name", "");
        if (g_str_has_prefix(name, prefix) && !remove_volume(place, name, error))
            return FALSE;
    }
    return rows != NULL;
}

/* Snapshots whose volume is gone are of a release that was not finished. */
static gboolean lvmthin_sweep(const StoragePlace *place, const char *volume, GError **error)
{
    g_auto(StorageAddress) address = {0};
    g_autofree char *part = g_strconcat(volume, STORAGE_TOOL_PART, NULL);
    g_autoptr(GError) failure = NULL;
    if (!storage_tool_check_name(place, volume, error) || !remove_volume(place, part, error))
        return FALSE;
    return lvmthin_locate(place, volume, &address, &failure) ||
           !g_error_matches(failure, WIRE_ERROR, WIRE_ERROR_NOT_FOUND) ||
           remove_snapshots(place, volume, error);
}

/* The volume before its snapshots: while a guest has it open, nothing is removed. */
static gboolean lvmthin_release(const StoragePlace *place, const char *volume, GError **error)
{
    return lvmthin_sweep(place, volume, error) && remove_volume(place, volume, error) &&
           remove_snapshots(place, volume, error);
}

static gboolean lvmthin_resize(const StoragePlace *place, const char *volume, guint64 size,
                               GError **error)
{
    g_autofree char *full = full_name(place, volume);
    g_autofree char *text = g_strdup_printf("%" G_GUINT64_FORMAT "b", size);
    g_autoptr(json_t) rows =
        storage_tool_check_name(place, volume, error) ? read_rows(place, full, error) : NULL;
    double now = number(json_array_get(rows, 0), "lv_size");
    if (!rows)
        return FALSE;
    /* It has grown before a crash, and the QEMU that has it open is still to be told. */
    if (now == (double)size)
        return TRUE;
    return RUN(place, CHANGE, NULL, error, "lvextend", "--size", text, full);
}

/* ---- snapshots ---- */

static gboolean take(const StoragePlace *place, const char *from, const char *name,
                     GError **error)
{
    g_autofree char *full = full_name(place, from);
    return RUN(place, CHANGE, NULL, error, "lvcreate", "--snapshot", "--name", name, full);
}

static gboolean rename_volume(const StoragePlace *place, const char *from, const char *to,
                              GError **error)
{
    return RUN(place, CHANGE, NULL, error, "lvrename", parameter(place, "group"), from, to);
}

static gboolean check_both(const StoragePlace *place, const char *volume, const char *snapshot,
                           GError **error)
{
    return storage_tool_check_name(place, volume, error) &&
           storage_tool_check_name(place, snapshot, error);
}

static gboolean lvmthin_snapshot(const StoragePlace *place, const char *volume,
                                 const char *snapshot, GError **error)
{
    g_autofree char *name = snapshot_name(volume, snapshot);
    return check_both(place, volume, snapshot, error) && take(place, volume, name, error);
}

/* LVM puts a snapshot in the place of its volume in one step, and it is used up by that: so the
 * snapshot that stays is a copy of it, made before. After a crash the next call goes on. */
static gboolean lvmthin_roll_back(const StoragePlace *place, const char *volume,
                                  const char *snapshot, GError **error)
{
    g_autofree char *name = snapshot_name(volume, snapshot);
    g_autofree char *spare = g_strconcat(name, SPARE, NULL);
    g_autofree char *full = full_name(place, volume), *from = full_name(place, name);
    if (!check_both(place, volume, snapshot, error))
        return FALSE;
    if (exists(place, spare) && !exists(place, name))
        return rename_volume(place, spare, name, error);
    return remove_volume(place, spare, error) && take(place, name, spare, error) &&
           RUN(place, CHANGE, NULL, error, "lvchange", "--activate", "n", full) &&
           RUN(place, CHANGE, NULL, error, "lvconvert", "--yes", "--merge", from) &&
           RUN(place, CHANGE, NULL, error, "lvchange", "--activate", "y", full) &&
           rename_volume(place, spare, name, error);
}

static gboolean lvmthin_snapshot_release(const StoragePlace *place, const char *volume,
                                         const char *snapshot, GError **error)
{
    g_autofree char *name = snapshot_name(volume, snapshot);
    return check_both(place, volume, snapshot, error) && remove_volume(place, name, error);
}

/* ---- copies ---- */

/* In a pool that does not zero new chunks (lvchange -Zn), the part of a chunk that a copy skips
 * would show what another volume had there. */
static StorageCopyTarget copy_target(const StoragePlace *place)
{
    enum { ZERO = 7 }; /* in lv_attr, see lvs(8) */
    g_autofree char *pool = full_name(place, parameter(place, "pool"));
    g_autoptr(json_t) rows = read_rows(place, pool, NULL);
    const char *attributes = wire_get_string(json_array_get(rows, 0), "lv_attr", "");
    return strlen(attributes) > ZERO && attributes[ZERO] == 'z' ? STORAGE_COPY_SPARSE
                                                                : STORAGE_COPY_OVERWRITE;
}

static gboolean copy_into(const StoragePlace *place, const StorageAddress *from,
                          const char *snapshot, const StorageWish *wish, const char *part,
                          const Job *job, GError **error)
{
    g_autofree char *device = device_of(place, part);
    guint64 size;
    return storage_tool_size(from, wish, &size, error) && create(place, part, size, error) &&
           storage_tool_fill(place, device, copy_target(place), from, snapshot, job, error) &&
           rename_volume(place, part, wish->name, error);
}

static gboolean lvmthin_clone(const StoragePlace *place, const StorageAddress *from,
                              const char *snapshot, const StorageWish *wish, const Job *job,
                              char **clone, GError **error)
{
    g_autofree char *part = g_strconcat(wish->name, STORAGE_TOOL_PART, NULL);
    if (!lvmthin_sweep(place, wish->name, error))
        return FALSE;
    if (!copy_into(place, from, snapshot, wish, part, job, error)) {
        (void)lvmthin_sweep(place, wish->name, NULL);
        return FALSE;
    }
    *clone = lvmthin_name(wish);
    return TRUE;
}

/* ---- the table ---- */

static const StorageAbility abilities[] = {
    {STORAGE_RAW,
     STORAGE_CAN_CREATE | STORAGE_CAN_RESIZE | STORAGE_CAN_SNAPSHOT | STORAGE_CAN_ROLL_BACK |
         STORAGE_CAN_CLONE | STORAGE_CAN_MOVE | STORAGE_CAN_DELETE,
     STORAGE_CAN_RESIZE | STORAGE_CAN_SNAPSHOT | STORAGE_CAN_MOVE},
};

const StorageDriver storage_driver_lvmthin = {
    .kind = "lvmthin",
    .label = "LVM thin pool",
    .parameters = "group pool",
    .needed = 2,
    .contents = STORAGE_IMAGES,
    .thin = TRUE,
    .abilities = abilities,
    .ability_count = G_N_ELEMENTS(abilities),
    .activate = lvmthin_activate,
    .measure = lvmthin_measure,
    .list = lvmthin_list,
    .offer = lvmthin_offer,
    .locate = lvmthin_locate,
    .volume_at = lvmthin_volume_at,
    .where = lvmthin_where,
    .name = lvmthin_name,
    .allocate = lvmthin_allocate,
    .sweep = lvmthin_sweep,
    .release = lvmthin_release,
    .resize = lvmthin_resize,
    .snapshot = lvmthin_snapshot,
    .roll_back = lvmthin_roll_back,
    .snapshot_release = lvmthin_snapshot_release,
    .clone = lvmthin_clone,
};
