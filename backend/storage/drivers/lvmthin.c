/* Storages of the kind `lvmthin`: an LVM thin pool, whose volumes are block devices that
 * allocate space as the guest writes. The LVM tools do the work.
 *
 *   GROUP/vm-101-disk-0                the volume, at /dev/GROUP/vm-101-disk-0
 *   GROUP/snap_vm-101-disk-0_before    its snapshot `before`, as Proxmox VE names them
 *   GROUP/vm-101-disk-0+next           the volume's replacement during a rollback
 *   GROUP/vm-101-disk-0.part           an incomplete copy
 *
 * Other volumes in the group are ignored. */
#include "backend/base/error.h"
#include "backend/base/io.h"
#include "backend/storage/block/devmapper.h"
#include "backend/storage/clone.h"
#include "backend/storage/drivers/lvm_tool.h"
#include "backend/wire/message.h"

#include <errno.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define SNAPSHOT "snap_"
#define NEXT     "+next" /* suffix of a rollback's new volume; never in a real volume name */

extern const StorageDriver storage_driver_lvmthin;

#define FIELDS                                                                                 \
    "lv_name,lv_size,lv_attr,pool_lv,data_percent,metadata_percent,chunk_size,vg_extent_size"

static const char *thin_pool_name(const StorageConfig *storage)
{
    return wire_get_string(storage->parameters, "pool", "");
}

/* LVM accepts only sizes that are whole sectors. */
static char *format_size(guint64 size)
{
    return g_strdup_printf("%" G_GUINT64_FORMAT "b", (size + 511) / 512 * 512);
}

static char *snapshot_name(const char *volume, const char *snapshot)
{
    return g_strdup_printf(SNAPSHOT "%s_%s", volume, snapshot);
}

/* ---- queries ---- */

/* Returns the lvs row of a volume or pool, a new reference; an empty object if lvs has none. */
static json_t *query_volume(const StorageConfig *storage, const char *name, GError **error)
{
    g_autofree char *full = lvm_full_name(storage, name);
    g_autoptr(json_t) rows =
        lvm_report(storage, "lvs", FIELDS "," LVM_METADATA_FIELDS, full, error);
    if (!rows)
        return NULL;
    return json_array_size(rows) ? json_incref(json_array_get(rows, 0)) : json_object();
}

/* Returns the pool's volumes, after waiting for changes that a killed task left running. A
 * volume of the same name in another pool of the group does not belong to this storage. */
static json_t *list_pool_volumes(const StorageConfig *storage, GError **error)
{
    lvm_wait_for_changes_to_finish();
    json_t *rows = lvm_report(storage, "lvs", FIELDS, lvm_group_name(storage), error);
    for (size_t i = json_array_size(rows); i-- > 0;)
        if (!g_str_equal(lvm_row_text(json_array_get(rows, i), "pool_lv"),
                         thin_pool_name(storage)))
            (void)json_array_remove(rows, i);
    return rows;
}

static gboolean lvmthin_get_usage(const StorageConfig *storage, StorageUsage *usage,
                                  GError **error)
{
    g_autoptr(json_t) row = query_volume(storage, thin_pool_name(storage), error);
    if (!row)
        return FALSE;
    if (*wire_get_string(row, "lv_attr", "-") != 't')
        return wire_fail(error, WIRE_ERROR_UNAVAILABLE, "storage %s: %s/%s is not a thin pool",
                         storage->name, lvm_group_name(storage), thin_pool_name(storage));

    double size = lvm_row_field_as_number(row, "lv_size"),
           data = lvm_row_field_as_number(row, "data_percent") / 100;
    *usage = (StorageUsage){
        .total = (guint64)size,
        .used = (guint64)(size * data),
        .fullness = MAX(data, lvm_row_field_as_number(row, "metadata_percent") / 100),
        .metadata = lvm_row_metadata_fullness(row)};
    return TRUE;
}

static gboolean lvmthin_activate(const StorageConfig *storage, GError **error)
{
    StorageUsage usage;
    return lvmthin_get_usage(storage, &usage, error);
}

static gboolean lvmthin_list(const StorageConfig *storage, StorageListing *listing,
                             GError **error)
{
    g_autoptr(json_t) rows = lvm_report(storage, "lvs", FIELDS, lvm_group_name(storage), error);
    if (!rows)
        return FALSE;

    *listing = storage_listing_new();
    JSON_EACH (row, rows) {
        g_autofree char *name = g_strdup(lvm_row_text(row, "lv_name"));
        if (g_str_has_suffix(name, NEXT)) {
            name[strlen(name) - strlen(NEXT)] = '\0';
            if (lvm_find_row(rows, name))
                continue;
        }
        if (strcmp(lvm_row_text(row, "pool_lv"), thin_pool_name(storage)) != 0 ||
            g_str_has_prefix(name, SNAPSHOT) || g_str_has_suffix(name, STORAGE_TOOL_PART))
            continue;

        const double size = lvm_row_field_as_number(row, "lv_size");
        const double used = size * lvm_row_field_as_number(row, "data_percent") / 100;
        storage_listing_add(listing, (StorageVolume){.name = g_steal_pointer(&name),
                                                     .format = "raw",
                                                     .size = (guint64)size,
                                                     .allocation = (guint64)used});
    }

    g_ptr_array_sort(listing->volumes, storage_volume_compare);
    return TRUE;
}

/* Offers the thin pools of all groups: the user chooses "group" first, then "pool". */
static void lvmthin_scan(const StorageConfig *storage, json_t *offers)
{
    g_autofree char *output = NULL;
    json_t *groups = json_array(), *pools = json_array();
    const char *chosen = lvm_group_name(storage);

    (void)LVM_RUN(storage, &output, NULL, "lvs", "--noheadings", "--separator", "/",
                  "--options", "vg_name,lv_name", "--select", "segtype=thin-pool");
    SPLIT_EACH (line, output, "\n") {
        char *slash = strchr(g_strstrip(line), '/');
        if (!slash)
            continue;
        *slash = '\0';
        wire_array_add(groups, line);
        if (!*chosen || strcmp(chosen, line) == 0)
            wire_array_add(pools, slash + 1);
    }

    json_object_set_new(offers, "group", groups);
    json_object_set_new(offers, "pool", pools);
}

/* Returns the pool's chunk size if it does not zero new chunks (lvchange -Zn), else 0. */
static guint64 nonzeroing_thin_pool_chunk_size(const json_t *pool)
{
    enum { ZERO = 7 }; /* index of the zeroing flag in lv_attr, see lvs(8) */
    const char *attributes = lvm_row_text(pool, "lv_attr");
    gboolean zeroes = strlen(attributes) > ZERO && attributes[ZERO] == 'z';
    return zeroes ? 0 : (guint64)lvm_row_field_as_number(pool, "chunk_size");
}

static gboolean rename_volume(const StorageConfig *storage, const char *from, const char *to,
                              GError **error)
{
    return LVM_CHANGE(storage, error, "lvrename", lvm_group_name(storage), from, to);
}

static gboolean activate_volume(const StorageConfig *storage, const char *volume,
                                GError **error)
{
    g_autofree char *full = lvm_full_name(storage, volume);
    return LVM_RUN(storage, NULL, error, "lvchange", "--activate", "y",
                   "--ignoreactivationskip", full);
}

/* Renames the complete replacement after a rollback has removed the volume. Another process may
 * rename it first, so errors are ignored. */
static void finish_rollback(const StorageConfig *storage, const char *volume)
{
    g_autofree char *next = g_strconcat(volume, NEXT, NULL);
    (void)rename_volume(storage, next, volume, NULL);
}

static gboolean is_rollback_unfinished(const json_t *rows, const char *volume)
{
    g_autofree char *next = g_strconcat(volume, NEXT, NULL);
    return lvm_find_row(rows, next) && !lvm_find_row(rows, volume);
}

/* An LV's device path does not name its thin pool. So if two storages have thin pools in one
 * volume group, a guest's disk looked up by path may be attributed to either storage. */
static gboolean is_thin_guest_disk(const json_t *row)
{
    return *lvm_row_text(row, "pool_lv") &&
           g_regex_match_simple("^(vm|ct|base)-[0-9]+-", lvm_row_text(row, "lv_name"), 0, 0);
}

static gboolean lvmthin_locate_volume(const StorageConfig *storage, const char *volume,
                                      VolumeLocator *address, GError **error)
{
    g_autoptr(GError) failure = NULL;
    if (!storage_check_volume_name(storage, volume, error))
        return FALSE;
    g_autoptr(json_t) group =
        lvm_report(storage, "lvs", FIELDS, lvm_group_name(storage), error);
    if (!group)
        return FALSE;

    /* Not WIRE_ERROR_NOT_FOUND, which would mean that a new volume can have this name. */
    const json_t *row = lvm_find_row(group, volume);
    const char *pool = row ? lvm_row_text(row, "pool_lv") : thin_pool_name(storage);
    if (!g_str_equal(pool, thin_pool_name(storage)) && !is_thin_guest_disk(row))
        return wire_fail(error, WIRE_ERROR_STATE,
                         "the logical volume %s/%s exists outside the thin pool of storage %s: "
                         "use the storage that has it, or another name",
                         lvm_group_name(storage), volume, storage->name);

    if (!activate_volume(storage, volume, &failure)) {
        g_autoptr(json_t) rows = list_pool_volumes(storage, NULL);
        if (is_rollback_unfinished(rows, volume))
            finish_rollback(storage, volume);
        else if (!lvm_find_row(rows, volume))
            return wire_pass(error, &failure);
    }
    if (failure && !activate_volume(storage, volume, error))
        return FALSE;

    const guint64 stale = nonzeroing_thin_pool_chunk_size(lvm_find_row(group, pool));
    *address = (VolumeLocator){STORAGE_AT_BLOCK, lvm_device_path(storage, volume), NULL,
                               STORAGE_RAW, stale};
    return TRUE;
}

/* ---- creating ---- */

static gboolean create_volume(const StorageConfig *storage, const char *name,
                              const VolumeSpec *spec, GError **error)
{
    g_autofree char *pool = lvm_full_name(storage, thin_pool_name(storage));
    g_autofree char *text = format_size(spec->size);
    return storage_check_free_space(&storage_driver_lvmthin, storage, spec, error) &&
           LVM_CHANGE(storage, error, "lvcreate", "--yes", "--wipesignatures", "y",
                      "--virtualsize", text, "--name", name, "--thinpool", pool);
}

static gboolean lvmthin_allocate(const StorageConfig *storage, const VolumeSpec *spec,
                                 char **volume, GError **error)
{
    if (!storage_check_volume_name(storage, spec->name, error) ||
        !create_volume(storage, spec->name, spec, error))
        return FALSE;
    *volume = storage_volume_name_from_spec(spec);
    return TRUE;
}

static gboolean remove_volume(const StorageConfig *storage, const char *name, GError **error)
{
    g_autofree char *full = lvm_full_name(storage, name);
    g_autoptr(GError) failure = NULL;

    if (LVM_CHANGE(storage, &failure, "lvremove", "--yes", full))
        return TRUE;
    if (!g_error_matches(failure, WIRE_ERROR, WIRE_ERROR_NOT_FOUND))
        return wire_pass(error, &failure);
    return TRUE;
}

/* Returns the volume's snapshot names, an array of char *: the suffixes after snap_VOLUME_.
 * snap_a_b_c does not belong to volume a if there is a volume a_b. */
static GPtrArray *find_snapshots(const json_t *rows, const char *volume)
{
    GPtrArray *names = g_ptr_array_new_with_free_func(g_free);
    g_autofree char *prefix = snapshot_name(volume, "");

    JSON_EACH (row, rows) {
        const char *name = lvm_row_text(row, "lv_name");
        const char *own = g_str_has_prefix(name, prefix) ? name + strlen(prefix) : NULL;
        for (const char *at = own; own && (at = strchr(at, '_')); at++) {
            g_autofree char *other =
                g_strndup(name + strlen(SNAPSHOT), (gsize)(at - name) - strlen(SNAPSHOT));
            own = lvm_find_row(rows, other) ? NULL : own;
        }
        if (own)
            g_ptr_array_add(names, g_strdup(own));
    }
    return names;
}

static gboolean remove_snapshots(const StorageConfig *storage, const json_t *rows,
                                 const char *volume, GError **error)
{
    g_autoptr(GPtrArray) snapshots = find_snapshots(rows, volume);
    PTR_EACH (const char, snapshot, snapshots) {
        g_autofree char *name = snapshot_name(volume, snapshot);
        if (!remove_volume(storage, name, error))
            return FALSE;
    }
    return TRUE;
}

/* Snapshots without a volume are leftovers of an interrupted commit or deletion. The volume is
 * removed before its snapshots, so nothing is removed while a guest has it open. */
static gboolean remove_partial_or_whole_volume(const StorageConfig *storage, const char *volume,
                                               gboolean whole, GError **error)
{
    g_autofree char *part = g_strconcat(volume, STORAGE_TOOL_PART, NULL);
    g_autofree char *next = g_strconcat(volume, NEXT, NULL);

    if (!storage_check_volume_name(storage, volume, error))
        return FALSE;
    g_autoptr(json_t) rows = list_pool_volumes(storage, error);
    if (!rows)
        return FALSE;

    if (lvm_find_row(rows, part) && !remove_volume(storage, part, error))
        return FALSE;
    if (!remove_snapshots(storage, rows, part, error))
        return FALSE;

    if (!whole && (lvm_find_row(rows, volume) || lvm_find_row(rows, next)))
        return TRUE;

    if (lvm_find_row(rows, next) && !remove_volume(storage, next, error))
        return FALSE;
    if (lvm_find_row(rows, volume) && !remove_volume(storage, volume, error))
        return FALSE;
    return remove_snapshots(storage, rows, volume, error);
}

static gboolean lvmthin_remove_partial_volume(const StorageConfig *storage, const char *volume,
                                              GError **error)
{
    return remove_partial_or_whole_volume(storage, volume, FALSE, error);
}

static gboolean lvmthin_delete_volume(const StorageConfig *storage, const char *volume,
                                      GError **error)
{
    return remove_partial_or_whole_volume(storage, volume, TRUE, error);
}

static gboolean lvmthin_resize(const VolumeHandle *volume, guint64 size, GError **error)
{
    g_autofree char *full = lvm_full_name(&volume->storage, volume->volume);
    g_autofree char *text = format_size(size);

    g_autoptr(json_t) row = query_volume(&volume->storage, volume->volume, error);
    const guint64 now = (guint64)lvm_row_field_as_number(row, "lv_size"),
                  extent = (guint64)lvm_row_field_as_number(row, "vg_extent_size");
    if (!row || !storage_check_not_shrinking(volume, now, size, extent, error))
        return FALSE;

    /* Succeed if the volume already has that size: it may have grown before a crash, without
     * its QEMU having been notified. */
    if (size <= now)
        return TRUE;
    return LVM_CHANGE(&volume->storage, error, "lvextend", "--size", text, full);
}

/* ---- snapshots ---- */

static GPtrArray *lvmthin_list_snapshots(const VolumeHandle *volume, GError **error)
{
    g_autoptr(json_t) rows = list_pool_volumes(&volume->storage, error);
    return rows ? find_snapshots(rows, volume->volume) : NULL;
}

static gboolean lvmthin_snapshot(const VolumeHandle *volume, const char *snapshot,
                                 const Job *job, GError **error)
{
    g_autofree char *name = snapshot_name(volume->volume, snapshot);
    g_autofree char *full = lvm_full_name(&volume->storage, volume->volume);
    return storage_check_snapshot_name(snapshot, error) &&
           LVM_CHANGE(&volume->storage, error, "lvcreate", "--snapshot", "--setactivationskip",
                      "y", "--name", name, full);
}

/* Creates an empty volume of the same size as a placeholder, because lvcreate --snapshot blocks
 * writes to the origin while it runs. Only a real snapshot inherits an external origin, the
 * third field of the table. */
static gboolean create_snapshot_placeholder(const VolumeHandle *volume, const char *snapshot,
                                            const char *name, GError **error)
{
    const StorageConfig *storage = &volume->storage;
    struct stat status;
    g_auto(GStrv) thin = stat(volume->address.path, &status) == 0
                             ? devmapper_read_table(status.st_rdev, "thin")
                             : NULL;
    if (!thin || g_strv_length(thin) != 2)
        return lvmthin_snapshot(volume, snapshot, NULL, error);

    if (!storage_check_snapshot_name(snapshot, error))
        return FALSE;

    g_autofree char *pool = lvm_full_name(storage, thin_pool_name(storage));
    g_autoptr(json_t) row = query_volume(storage, volume->volume, error);
    g_autofree char *size = g_strdup_printf("%.0fb", lvm_row_field_as_number(row, "lv_size"));
    return row &&
           LVM_CHANGE(storage, error, "lvcreate", "--activate", "n", "--setactivationskip", "y",
                      "--virtualsize", size, "--name", name, "--thinpool", pool);
}

/* Creates only a placeholder LV, since lvcreate reads and writes the VG's metadata for one
 * volume at a time. That metadata identifies a snapshot's content only by its thin device ID,
 * so the kernel can take the real snapshot later. */
static gboolean lvmthin_snapshot_prepare(const VolumeHandle *volume, const char *snapshot,
                                         gint64 *prepared, GError **error)
{
    g_autofree char *name = snapshot_name(volume->volume, snapshot);
    g_autofree char *full = lvm_full_name(&volume->storage, name);

    if (!create_snapshot_placeholder(volume, snapshot, name, error))
        return FALSE;

    g_autoptr(json_t) rows =
        lvm_report(&volume->storage, "lvs", "lv_name,thin_id", full, error);
    if (!rows)
        return FALSE;
    const char *thin_id = lvm_row_text(lvm_find_row(rows, name), "thin_id");
    if (!g_ascii_string_to_signed(thin_id, 10, 1, G_MAXUINT32, prepared, NULL))
        return wire_fail(error, WIRE_ERROR_FAILED, "storage %s: lvs reports no thin_id of %s",
                         volume->storage.name, full);
    return TRUE;
}

static gboolean lvmthin_snapshot_finish(const VolumeHandle *volume, const char *snapshot,
                                        gint64 prepared, GError **error)
{
    struct stat status;
    g_auto(Descriptor) change = lvm_take_change_lock();
    int problem = change < 0 || stat(volume->address.path, &status) < 0
                      ? errno
                      : devmapper_replace_with_snapshot(status.st_rdev, (guint32)prepared);
    return !problem || wire_fail(error, WIRE_ERROR_STORAGE,
                                 "storage %s: the kernel failed to snapshot %s: %s; see dmesg",
                                 volume->storage.name, volume->volume, g_strerror(problem));
}

/* Replaces the volume with a copy of the snapshot. LVM's merge would do that in one step, but
 * only for a snapshot of the current volume, and so only until the first rollback. */
static gboolean lvmthin_roll_back(const VolumeHandle *volume, const char *snapshot,
                                  gint64 staged, GError **error)
{
    const StorageConfig *storage = &volume->storage;
    g_autofree char *name = snapshot_name(volume->volume, snapshot);
    g_autofree char *from = lvm_full_name(storage, name);
    g_autofree char *next = g_strconcat(volume->volume, NEXT, NULL);

    if (!storage_check_snapshot_name(snapshot, error))
        return FALSE;
    g_autoptr(json_t) rows = list_pool_volumes(storage, error);
    if (!rows)
        return FALSE;

    if (is_rollback_unfinished(rows, volume->volume))
        finish_rollback(storage, volume->volume);
    else if (lvm_find_row(rows, next) && !remove_volume(storage, next, error))
        return FALSE;

    if (!LVM_CHANGE(storage, error, "lvcreate", "--snapshot", "--setactivationskip", "n",
                    "--activate", "n", "--name", next, from))
        return FALSE;
    if (!remove_volume(storage, volume->volume, error))
        return FALSE;

    finish_rollback(storage, volume->volume);
    if (!activate_volume(storage, volume->volume, error))
        return FALSE;
    return storage_await_device(volume->address.path, error);
}

static gboolean lvmthin_snapshot_delete(const VolumeHandle *volume, const char *snapshot,
                                        GError **error)
{
    g_autofree char *name = snapshot_name(volume->volume, snapshot);
    g_autoptr(json_t) rows = list_pool_volumes(&volume->storage, error);
    return rows && (!lvm_find_row(rows, name) || remove_volume(&volume->storage, name, error));
}

static gboolean lvmthin_snapshot_locate(const VolumeHandle *volume, const char *snapshot,
                                        VolumeLocator *address, GError **error)
{
    g_autofree char *name = snapshot_name(volume->volume, snapshot);
    return lvmthin_locate_volume(&volume->storage, name, address, error);
}

/* ---- copies ---- */

static GArray *lvmthin_read_allocated_extents(const VolumeHandle *volume, const char *snapshot)
{
    g_autofree char *name =
        snapshot ? snapshot_name(volume->volume, snapshot) : g_strdup(volume->volume);
    g_autofree char *device = lvm_device_path(&volume->storage, name);
    return access(device, F_OK) == 0 || activate_volume(&volume->storage, name, NULL)
               ? thin_map_read(device)
               : NULL;
}

static gboolean lvmthin_begin_create(const StorageConfig *storage, const VolumeSpec *spec,
                                     VolumeHandle *part, GError **error)
{
    g_autofree char *name = g_strconcat(spec->name, STORAGE_TOOL_PART, NULL);
    g_autofree char *device = lvm_device_path(storage, name);

    if (!lvmthin_remove_partial_volume(storage, spec->name, error))
        return FALSE;
    g_autoptr(json_t) pool = query_volume(storage, thin_pool_name(storage), error);
    if (!pool)
        return FALSE;

    if (!create_volume(storage, name, spec, error))
        return FALSE;
    if (!storage_await_device(device, error))
        return FALSE;

    const guint64 stale = nonzeroing_thin_pool_chunk_size(pool);
    *part =
        (VolumeHandle){&storage_driver_lvmthin,
                       *storage,
                       g_steal_pointer(&name),
                       {STORAGE_AT_BLOCK, g_steal_pointer(&device), NULL, STORAGE_RAW, stale}};
    return TRUE;
}

static gboolean lvmthin_commit_new_volume(const VolumeHandle *part, const VolumeSpec *spec,
                                          GError **error)
{
    g_autoptr(json_t) rows = list_pool_volumes(&part->storage, error);
    g_autoptr(GPtrArray) snapshots = find_snapshots(rows, part->volume);

    for (guint i = 0; i < snapshots->len && !lvm_find_row(rows, spec->name); i++) {
        g_autofree char *from = snapshot_name(part->volume, snapshots->pdata[i]);
        g_autofree char *to = snapshot_name(spec->name, snapshots->pdata[i]);
        if (!rename_volume(&part->storage, from, to, error))
            return FALSE;
    }

    return rows && rename_volume(&part->storage, part->volume, spec->name, error);
}

/* Returns VG/LV for the disk at `address` if it is in this thin pool and has >= size bytes. */
static char *find_volume_in_pool(const StorageConfig *storage, const VolumeLocator *address,
                                 guint64 size)
{
    g_autofree char *name =
        address->path ? lvm_volume_name_for_path(storage, address->path) : NULL;
    g_autoptr(json_t) row = name ? query_volume(storage, name, NULL) : NULL;
    gboolean fits = row && g_str_equal(lvm_row_text(row, "pool_lv"), thin_pool_name(storage)) &&
                    lvm_row_field_as_number(row, "lv_size") >= (double)size;
    return fits ? lvm_full_name(storage, name) : NULL;
}

/* Within a pool, the clone is a thin snapshot: an ordinary volume, independent of its
 * origin. */
static gboolean lvmthin_clone(const StorageConfig *storage, const VolumeLocator *from,
                              const char *snapshot, const VolumeSpec *spec, const Job *job,
                              char **clone, GError **error)
{
    g_autofree char *origin =
        from->format == STORAGE_RAW ? find_volume_in_pool(storage, from, spec->size) : NULL;
    g_autofree char *device = lvm_device_path(storage, spec->name);
    if (!origin)
        return storage_create_volume_generic(&storage_driver_lvmthin, storage, from, snapshot,
                                             spec, job, clone, error);

    if (!storage_check_volume_name(storage, spec->name, error))
        return FALSE;
    if (!LVM_CHANGE(storage, error, "lvcreate", "--snapshot", "--setactivationskip", "n",
                    "--permission", "rw", "--name", spec->name, origin))
        return FALSE;
    if (!storage_await_device(device, error))
        return FALSE;

    *clone = storage_volume_name_from_spec(spec);
    return TRUE;
}

/* ---- driver table ---- */

static const StorageCapability abilities[] = {
    {STORAGE_RAW, STORAGE_CAN_ALL,
     STORAGE_CAN_RESIZE | STORAGE_CAN_SNAPSHOT | STORAGE_CAN_MOVE},
};

const StorageDriver storage_driver_lvmthin = {
    .kind = "lvmthin",
    .label = "LVM thin pool",
    .parameters = "group pool",
    .needed = 2,
    .contents = STORAGE_IMAGES,
    .thin = TRUE,
    .stores_zeros = TRUE,
    .abilities = abilities,
    .ability_count = G_N_ELEMENTS(abilities),
    .activate = lvmthin_activate,
    .get_usage = lvmthin_get_usage,
    .list = lvmthin_list,
    .scan = lvmthin_scan,
    .locate = lvmthin_locate_volume,
    .volume_for_location = lvm_volume_name_for_path,
    .volume_path = lvm_volume_path,
    .new_volume_name = storage_volume_name_from_spec,
    .allocate = lvmthin_allocate,
    .remove_partial = lvmthin_remove_partial_volume,
    .delete_volume = lvmthin_delete_volume,
    .resize = lvmthin_resize,
    .snapshots = lvmthin_list_snapshots,
    .snapshot = lvmthin_snapshot,
    .snapshot_prepare = lvmthin_snapshot_prepare,
    .snapshot_finish = lvmthin_snapshot_finish,
    .snapshot_locate = lvmthin_snapshot_locate,
    .extents = lvmthin_read_allocated_extents,
    .roll_back = lvmthin_roll_back,
    .snapshot_delete = lvmthin_snapshot_delete,
    .clone = lvmthin_clone,
    .begin_create = lvmthin_begin_create,
    .commit_create = lvmthin_commit_new_volume,
};
