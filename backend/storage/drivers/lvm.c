/* Storages of the kind `lvm`: a volume group with thick-provisioned volumes, on one node or on
 * a device that several nodes share.
 *
 *   GROUP/vm-101-disk-0              the volume, at /dev/GROUP/vm-101-disk-0 while it is active
 *   GROUP/vm-101-disk-0.NODE.part    extents that are being zeroed or filled for it
 *
 * LVM metadata allows only one writer, so every change to a shared group is made under the
 * cluster lock (lock.h). Zeroing and copying run without the lock. For when a volume is active,
 * see lvm_active.h, and for qcow2, lvm_image.h. Volumes with neither a guest ID in their name
 * nor LVM_TAG belong to the node and are ignored. */
#include "backend/base/error_reason.h"
#include "backend/base/io.h"
#include "backend/storage/device.h"
#include "backend/storage/drivers/lun.h"
#include "backend/storage/drivers/lvm_active.h"
#include "backend/storage/drivers/lvm_image.h"
#include "backend/storage/drivers/lvm_lock.h"
#include "backend/storage/drivers/lvm_tool.h"
#include "backend/storage/drivers/san.h"
#include "backend/wire/message.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/fs.h>
#include <string.h>
#include <sys/ioctl.h>
#include <unistd.h>

#define VOLUME_FIELDS "lv_name,lv_size,lv_attr,lv_tags"
#define GROUP_FIELDS                                                                           \
    "vg_size,vg_free,vg_extent_size,vg_uuid,vg_tags,vg_missing_pv_count," LVM_METADATA_FIELDS
#define HINTS "/run/lvm/hints"

enum { ZERO_PIECE = 1 << 28 /* bytes zeroed per call; a call cannot be interrupted */ };

extern const StorageDriver storage_driver_lvm;

/* ---- the group ---- */

static gboolean check_volume_group_name(const StorageConfig *storage, GError **error)
{
    return g_regex_match_simple("^[A-Za-z0-9][A-Za-z0-9_.+-]*$", lvm_group_name(storage),
                                G_REGEX_DOLLAR_ENDONLY, 0) ||
           wire_fail_field(error, WIRE_ERROR_PARAMS, "group",
                           "'%s' is not a valid volume group name", lvm_group_name(storage));
}

static json_t *query_volume_group(const StorageConfig *storage, GError **error)
{
    g_autoptr(json_t) rows =
        lvm_report(storage, "vgs", GROUP_FIELDS, lvm_group_name(storage), error);
    json_t *row = json_array_get(rows, 0);
    gboolean whole = row && lvm_row_field_as_number(row, "vg_missing_pv_count") == 0;
    if (rows && !whole)
        wire_error_set(error, WIRE_ERROR_UNAVAILABLE,
                       "storage %s: a disk of the volume group %s is missing: see pvs",
                       storage->name, lvm_group_name(storage));
    return whole ? json_incref(row) : NULL;
}

/* Returns the group's report row, a new reference. LVM scans only the disks in its hints file,
 * so it misses a disk that another node added to a group until the hints are regenerated. */
static json_t *query_volume_group_with_rescan(const StorageConfig *storage, GError **error)
{
    g_autoptr(GError) failure = NULL;
    json_t *row = query_volume_group(storage, &failure);
    if (row)
        return row;

    if (lvm_storage_is_shared(storage) && wire_error_code(failure) == WIRE_ERROR_UNAVAILABLE &&
        unlink(HINTS) == 0)
        return query_volume_group(storage, error);
    return wire_pass_null(error, &failure);
}

/* Accepts only plain volumes, including RAID and cached ones; see lv_attr in lvs(8). */
static gboolean is_guest_volume(const json_t *row)
{
    const char *name = lvm_row_text(row, "lv_name"), type = *lvm_row_text(row, "lv_attr");
    return type && strchr("-rRmMoC", type) && !g_str_has_suffix(name, STORAGE_TOOL_PART) &&
           (lvm_has_gantry_tag(row, "lv_tags") ||
            g_regex_match_simple("^(vm|base)-[0-9]+-", name, 0, 0));
}

static json_t *query_logical_volumes(const StorageConfig *storage, GError **error)
{
    return lvm_report(storage, "lvs", VOLUME_FIELDS, lvm_group_name(storage), error);
}

/* Rejects a volume group on a SAN disk: two nodes that both treat a shared volume group as
 * local corrupt it. */
static gboolean check_not_on_san(const StorageConfig *storage, GError **error)
{
    g_autoptr(json_t) rows =
        lvm_report(storage, "vgs", "pv_name", lvm_group_name(storage), error);
    JSON_EACH (row, rows) {
        const char *device = lvm_row_text(row, "pv_name");
        if (lun_is_remote(device))
            return wire_fail_field(error, WIRE_ERROR_PARAMS, "shared",
                                   "storage %s is on %s, a SAN disk: specify --shared, or "
                                   "--shared=no if no other node ever sees that disk",
                                   storage->name, device);
    }
    return rows != NULL;
}

/* Rejects a volume group with volumes that the node itself uses: without autoactivation the
 * node would boot without them, or not at all. */
static gboolean check_vg_can_be_shared(const StorageConfig *storage, GError **error)
{
    enum { OPEN = 5 }; /* index in lv_attr */
    g_autoptr(json_t) rows = query_logical_volumes(storage, error);

    JSON_EACH (row, rows) {
        const char *attributes = lvm_row_text(row, "lv_attr");
        if (strlen(attributes) > OPEN && attributes[OPEN] == 'o' && !is_guest_volume(row) &&
            !lvm_has_gantry_tag(row, "lv_tags"))
            return wire_fail_field(error, WIRE_ERROR_STATE, "shared",
                                   "the volume group %s can't be shared: this node uses its "
                                   "volume %s, which would no longer be activated at boot",
                                   lvm_group_name(storage), lvm_row_text(row, "lv_name"));
    }
    return rows != NULL;
}

/* Checks and tags the VG on every node: storage.add may have run elsewhere or skipped
 * checks. */
static gboolean prepare_volume_group(const StorageConfig *storage, const json_t *group,
                                     GError **error)
{
    if (!json_object_get(storage->parameters, "shared"))
        return check_not_on_san(storage, error);
    /* Disable autoactivation, or every node would activate all volumes at boot. */
    return !lvm_storage_is_shared(storage) || lvm_has_gantry_tag(group, "vg_tags") ||
           (check_vg_can_be_shared(storage, error) &&
            LVM_CHANGE_GROUP(storage, error, "vgchange", "--setautoactivation", "n", "--addtag",
                             LVM_TAG, lvm_group_name(storage)));
}

/* Like query_volume_group_with_rescan(); also records whether the storage works on this
 * node. */
static json_t *probe_vg_and_record_state(const StorageConfig *storage, GError **error)
{
    if (!check_volume_group_name(storage, error))
        return NULL;
    g_autoptr(json_t) row = query_volume_group_with_rescan(storage, error);
    gboolean works =
        row && (lvm_group_is_online(storage) || prepare_volume_group(storage, row, error));
    lvm_record_vg_online_state(storage, works ? lvm_row_text(row, "vg_uuid") : NULL);
    return works ? g_steal_pointer(&row) : NULL;
}

static gboolean lvm_activate(const StorageConfig *storage, GError **error)
{
    g_autoptr(json_t) group = probe_vg_and_record_state(storage, error);
    return group != NULL;
}

/* As this runs periodically, it also deactivates volumes that tasks have left active. */
static gboolean lvm_get_usage(const StorageConfig *storage, StorageUsage *usage, GError **error)
{
    g_autoptr(json_t) group = probe_vg_and_record_state(storage, error);
    if (!group)
        return FALSE;

    lvm_group_deactivate_idle_volumes(storage);

    guint64 total = (guint64)lvm_row_field_as_number(group, "vg_size");
    *usage = (StorageUsage){.total = total,
                            .used = total - (guint64)lvm_row_field_as_number(group, "vg_free"),
                            .metadata = lvm_row_metadata_fullness(group)};
    return TRUE;
}

static gboolean lvm_deactivate(const StorageConfig *storage, GError **error)
{
    lvm_group_deactivate_idle_volumes(storage);
    lvm_record_vg_online_state(storage, NULL);
    return TRUE;
}

static void lvm_scan(const StorageConfig *storage, json_t *offers)
{
    g_autoptr(json_t) rows = lvm_report(storage, "vgs", "vg_name", NULL, NULL);
    json_t *groups = json_array();
    JSON_EACH (row, rows)
        wire_array_add(groups, lvm_row_text(row, "vg_name"));
    json_object_set_new(offers, "group", groups);

    json_t *bases = lun_list_symlinked_volumes();
    san_list_luns(bases);
    json_object_set_new(offers, "base", bases);
}

/* For a group on the LUN of an iscsi storage, that storage reports the paths. */
static char *lvm_find_path_problem(const StorageConfig *storage)
{
    if (*wire_get_string(storage->parameters, "base", "/") != '/' || !san_has_multipath())
        return NULL;

    g_autofree char *maps = NULL;
    g_autoptr(json_t) rows =
        lvm_report(storage, "vgs", "pv_name", lvm_group_name(storage), NULL);
    JSON_EACH (row, rows) {
        char *problem = san_find_path_problem(storage->name, lvm_row_text(row, "pv_name"),
                                              lvm_storage_is_shared(storage), &maps);
        if (problem)
            return problem;
    }
    return NULL;
}

/* ---- a new storage ---- */

/* Returns 0 if the device cannot be opened, which vgcreate then reports. */
static guint64 read_device_size(const char *path)
{
    g_auto(Descriptor) device = open(path, O_RDONLY | O_CLOEXEC);
    if (device < 0)
        return 0;

    guint64 size = 0;
    (void)ioctl(device, BLKGETSIZE64, &size);
    return size;
}

/* Creates the volume group. A device with data is refused, because vgcreate prompts before it
 * overwrites a signature, and gets no answer. */
static gboolean create_volume_group(const StorageConfig *storage, const char *base,
                                    GError **error)
{
    g_autofree char *device = *base == '/' ? g_strdup(base) : lun_path_of_volume(base);
    if (!device)
        return wire_fail_field(error, WIRE_ERROR_PARAMS, "base",
                               "'%s' is neither a device nor a LUN: specify /dev/NAME, or "
                               "STORAGE:LUN as 'gantry storage show' lists them",
                               base);

    if (*base == '/' && !san_check_not_single_path(device, error))
        return FALSE;
    if (!storage_device_acquire(device, error))
        return FALSE;

    g_autofree char *link = lun_is_symlink_path(device) ? g_file_read_link(device, NULL) : NULL;
    g_autofree char *metadata = lvm_format_metadata_option(read_device_size(device));
    return LVM_CHANGE_GROUP(storage, error, "vgcreate", metadata, "--setautoactivation", "n",
                            "--addtag", LVM_TAG, lvm_group_name(storage), link ? link : device);
}

/* Records the VG as a storage only after the checks, since the node itself may be using it. */
static gboolean lvm_set_up(const StorageConfig *storage, GError **error)
{
    const char *base = wire_get_string(storage->parameters, "base", NULL);
    if (!check_volume_group_name(storage, error))
        return FALSE;

    g_autoptr(json_t) group = query_volume_group_with_rescan(storage, base ? NULL : error);
    if (group && base && !lvm_has_gantry_tag(group, "vg_tags"))
        return wire_fail_field(error, WIRE_ERROR_STATE, "group",
                               "there is a volume group %s already: choose another name for "
                               "the new one, or leave out --base to use that one",
                               lvm_group_name(storage));

    if (group)
        return prepare_volume_group(storage, group, error);
    if (!base)
        return FALSE;
    return create_volume_group(storage, base, error);
}

/* ---- volumes ---- */

static gboolean lvm_list(const StorageConfig *storage, StorageListing *listing, GError **error)
{
    g_autoptr(json_t) rows = query_logical_volumes(storage, error);
    if (!rows)
        return FALSE;

    *listing = storage_listing_new();
    JSON_EACH (row, rows) {
        if (!is_guest_volume(row))
            continue;
        const guint64 size = (guint64)lvm_row_field_as_number(row, "lv_size");
        const guint64 image = lvm_image_size_in_row(row);
        storage_listing_add(listing,
                            (StorageVolume){.name = g_strdup(lvm_row_text(row, "lv_name")),
                                            .format = image ? "qcow2" : "raw",
                                            .size = image ? image : size,
                                            .allocation = size});
    }

    g_ptr_array_sort(listing->volumes, storage_volume_compare);
    return TRUE;
}

/* Returns the volume's report row, a new reference. */
static json_t *query_guest_volume(const StorageConfig *storage, const char *volume,
                                  GError **error)
{
    g_autoptr(json_t) rows = query_logical_volumes(storage, error);
    if (!rows)
        return NULL;

    const json_t *row = lvm_find_row(rows, volume);
    if (!is_guest_volume(row))
        return wire_fail_null(error, WIRE_ERROR_NOT_FOUND, "storage %s has no volume '%s'",
                              storage->name, volume);
    return json_deep_copy(row);
}

/* Returns the volume's address without activating it: see device.h. */
static gboolean lvm_locate_volume(const StorageConfig *storage, const char *volume,
                                  VolumeLocator *address, GError **error)
{
    if (!storage_check_volume_name(storage, volume, error))
        return FALSE;

    g_autoptr(json_t) row = query_guest_volume(storage, volume, error);
    if (!row)
        return FALSE;

    *address = (VolumeLocator){STORAGE_AT_BLOCK, lvm_device_path(storage, volume), NULL,
                               lvm_image_size_in_row(row) ? STORAGE_QCOW2 : STORAGE_RAW};
    return TRUE;
}

/* ---- removing ---- */

static gboolean remove_volume(const StorageConfig *storage, const char *name, GError **error)
{
    g_autofree char *full = lvm_full_name(storage, name);
    g_autoptr(GError) failure = NULL;
    g_autofree char *device = lvm_device_path(storage, name);

    if (!lvm_volume_reserve_name(device, error))
        return FALSE;
    if (LVM_CHANGE_GROUP(storage, &failure, "lvremove", "--yes", full))
        return TRUE;
    if (!g_error_matches(failure, WIRE_ERROR, WIRE_ERROR_NOT_FOUND))
        return wire_pass(error, &failure);
    return TRUE;
}

/* Removes the volume's temporary LV (NAME.part), and all others that killed processes on this
 * node left behind, as no listing shows the space they use. */
static gboolean remove_partial_or_whole_volume(const StorageConfig *storage, const char *volume,
                                               gboolean whole, GError **error)
{
    g_autofree char *own = storage_temp_name_for_volume(volume),
                    *ending = storage_temp_name_for_volume("");

    lvm_wait_for_changes_to_finish();
    if (!storage_check_volume_name(storage, volume, error))
        return FALSE;
    g_autoptr(json_t) rows = query_logical_volumes(storage, error);
    if (!rows)
        return FALSE;

    JSON_EACH (row, rows) {
        const char *name = lvm_row_text(row, "lv_name");
        g_autofree char *device = lvm_device_path(storage, name);
        if (g_str_equal(name, own) ||
            (whole && g_str_equal(name, volume) && is_guest_volume(row))) {
            if (!remove_volume(storage, name, error))
                return FALSE;
        } else if (g_str_has_suffix(name, ending) && lvm_has_gantry_tag(row, "lv_tags") &&
                   !lvm_volume_is_in_use_locally(device)) {
            (void)remove_volume(storage, name, NULL);
        }
    }
    return TRUE;
}

static gboolean lvm_remove_partial_volume(const StorageConfig *storage, const char *volume,
                                          GError **error)
{
    return remove_partial_or_whole_volume(storage, volume, FALSE, error);
}

static gboolean lvm_delete_volume(const StorageConfig *storage, const char *volume,
                                  GError **error)
{
    return remove_partial_or_whole_volume(storage, volume, TRUE, error);
}

/* ---- creating ---- */

/* Zeroes a device. The device does so itself if it can, without allocating space if it is thin;
 * otherwise the kernel writes zeros. Returns 0 or an errno. */
static int zero_device(const char *path)
{
    guint64 size = 0;
    g_auto(Descriptor) device = open(path, O_WRONLY | O_CLOEXEC);
    int problem = device < 0 || ioctl(device, BLKGETSIZE64, &size) < 0 ? errno : 0;

    for (guint64 at = 0; at < size && !problem; at += ZERO_PIECE) {
        guint64 range[2] = {at, MIN(size - at, ZERO_PIECE)};
        if (fallocate(device, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, (off_t)range[0],
                      (off_t)range[1]) < 0 &&
            ioctl(device, BLKZEROOUT, range) < 0)
            problem = errno;
    }

    if (!problem && fsync(device) < 0)
        problem = errno;
    return problem;
}

/* Creates and activates the volume's .part. tag: a further one, or NULL. */
static gboolean create_staging_lv(const StorageConfig *storage, const char *volume,
                                  guint64 size, const char *tag, GError **error)
{
    g_autofree char *name = storage_temp_name_for_volume(volume),
                    *device = lvm_device_path(storage, name);
    g_autofree char *text = g_strdup_printf("%" G_GUINT64_FORMAT "b", (size + 511) / 512 * 512);

    if (!lvm_remove_partial_volume(storage, volume, error))
        return FALSE;

    g_autoptr(json_t) group = probe_vg_and_record_state(storage, error);
    if (!group)
        return FALSE;
    const guint64 free_bytes = (guint64)lvm_row_field_as_number(group, "vg_free");
    if (!storage_check_volume_fits(storage, free_bytes, &(VolumeSpec){.size = size}, error))
        return FALSE;

    if (!lvm_volume_reserve_name(device, error))
        return FALSE;
    if (!LVM_CHANGE_GROUP(storage, error, "lvcreate", "--yes", "--wipesignatures", "y",
                          "--setautoactivation", "n", "--addtag", LVM_TAG, "--size", text,
                          "--name", name, lvm_group_name(storage), tag ? "--addtag" : NULL,
                          tag))
        return FALSE;
    return storage_await_device(device, error);
}

/* The new extents may hold other guests' data. */
static gboolean create_zeroed_staging_lv(const StorageConfig *storage, const char *volume,
                                         guint64 size, GError **error)
{
    if (!create_staging_lv(storage, volume, size, NULL, error))
        return FALSE;

    g_autofree char *name = storage_temp_name_for_volume(volume);
    g_autofree char *device = lvm_device_path(storage, name);
    int problem = zero_device(device);
    if (problem)
        return wire_fail_cause(error, problem, WIRE_ERROR_STORAGE,
                               "storage %s: %s can't be zeroed", storage->name, volume);
    return TRUE;
}

static gboolean create_staging_image(const StorageConfig *storage, const VolumeSpec *spec,
                                     GError **error)
{
    if (!storage_can_make_format(&storage_driver_lvm, storage, STORAGE_QCOW2))
        return wire_fail(error, WIRE_ERROR_STATE,
                         "storage %s makes only raw volumes: run 'gantry storage set %s "
                         "--format qcow2' first",
                         storage->name, storage->name);

    const guint64 size = MAX(spec->size, 1);
    g_autofree char *tag = lvm_image_make_tag(size);
    if (!create_staging_lv(storage, spec->name, lvm_image_first_volume_size(size), tag, error))
        return FALSE;

    g_autofree char *name = storage_temp_name_for_volume(spec->name);
    g_autofree char *device = lvm_device_path(storage, name);
    return lvm_image_create(device, size, error);
}

static gboolean lvm_begin_create(const StorageConfig *storage, const VolumeSpec *spec,
                                 VolumeHandle *part, GError **error)
{
    const StorageFormat format = spec->format == STORAGE_QCOW2 ? STORAGE_QCOW2 : STORAGE_RAW;
    if (format == STORAGE_QCOW2 && !create_staging_image(storage, spec, error))
        return FALSE;
    if (format == STORAGE_RAW &&
        !create_zeroed_staging_lv(storage, spec->name, spec->size, error))
        return FALSE;

    char *name = storage_temp_name_for_volume(spec->name);
    *part = (VolumeHandle){&storage_driver_lvm,
                           *storage,
                           name,
                           {STORAGE_AT_BLOCK, lvm_device_path(storage, name), NULL, format}};
    return TRUE;
}

static gboolean lvm_commit_new_volume(const VolumeHandle *part, const VolumeSpec *spec,
                                      GError **error)
{
    const StorageConfig *storage = &part->storage;
    g_autofree char *device = lvm_device_path(storage, spec->name);
    if (!lvm_volume_reserve_name(device, error))
        return FALSE;
    if (!LVM_CHANGE_GROUP(storage, error, "lvrename", lvm_group_name(storage), part->volume,
                          spec->name))
        return FALSE;
    return storage_await_device(device, error);
}

/* Passes the plain LVM driver explicitly, or cleanup would use the ext4 wrapper driver. */
static gboolean lvm_clone(const StorageConfig *storage, const VolumeLocator *from,
                          const char *snapshot, const VolumeSpec *spec, const Job *job,
                          char **clone, GError **error)
{
    return storage_create_volume_generic(&storage_driver_lvm, storage, from, snapshot, spec,
                                         job, clone, error);
}

static gboolean lvm_allocate(const StorageConfig *storage, const VolumeSpec *spec,
                             char **volume, GError **error)
{
    return lvm_clone(storage, NULL, NULL, spec, NULL, volume, error);
}

/* ---- growing ---- */

/* Extends the volume with exactly the extents of its zeroed temporary LV (NAME.part), so it
 * never has an unzeroed extent, even if the process is killed. */
static gboolean extend_lv_with_zeroed_extents(const StorageConfig *storage, const char *volume,
                                              guint64 size, GError **error)
{
    g_autofree char *name = storage_temp_name_for_volume(volume),
                    *part = lvm_full_name(storage, name);
    g_autofree char *full = lvm_full_name(storage, volume);
    g_autofree char *text = g_strdup_printf("%" G_GUINT64_FORMAT "b", (size + 511) / 512 * 512);
    g_autoptr(GStrvBuilder) builder = g_strv_builder_new();

    g_auto(LvmGroupLock) change = {0};
    if (!lvm_group_lock(&change, storage, error))
        return FALSE;
    g_autoptr(json_t) segments = lvm_report(storage, "lvs", "seg_pe_ranges", part, error);
    if (!segments)
        return FALSE;

    g_strv_builder_add_many(builder, "lvextend", "--size", text, full, NULL);
    JSON_EACH (segment, segments)
        g_strv_builder_add(builder, lvm_row_text(segment, "seg_pe_ranges"));
    g_auto(GStrv) argv = g_strv_builder_end(builder);

    const char *const remove_part[] = {"lvremove", "--yes", part, NULL};
    if (!lvm_group_run_locked(&change, remove_part, error))
        return FALSE;
    return lvm_group_run_locked(&change, (const char *const *)argv, error);
}

static gboolean lvm_resize(const VolumeHandle *volume, guint64 size, GError **error)
{
    const StorageConfig *storage = &volume->storage;
    if (lvm_is_image(volume))
        return lvm_image_resize(volume, size, error);
    if (!lvm_volume_reserve_name(volume->address.path, error))
        return FALSE;

    g_autoptr(json_t) row = query_guest_volume(storage, volume->volume, error);
    if (!row)
        return FALSE;

    const guint64 now = (guint64)lvm_row_field_as_number(row, "lv_size");
    g_autoptr(json_t) group = probe_vg_and_record_state(storage, error);
    const guint64 extent = (guint64)lvm_row_field_as_number(group, "vg_extent_size");
    if (!group || !storage_check_not_shrinking(volume, now, size, extent, error))
        return FALSE;

    /* Succeed if the volume already has that size: it may have grown before a crash, without
     * its QEMU having been notified. */
    if (size <= now)
        return TRUE;

    if (create_zeroed_staging_lv(storage, volume->volume, size - now, error) &&
        extend_lv_with_zeroed_extents(storage, volume->volume, size, error))
        return TRUE;
    (void)lvm_remove_partial_volume(storage, volume->volume, NULL);
    return FALSE;
}

/* ---- driver table ---- */

static const char *lvm_why_unsupported(StorageOperation operation)
{
    if (operation == STORAGE_CAN_LINKED_CLONE)
        return "volumes of thick LVM share no blocks. Make a full clone";
    if (operation & (STORAGE_CAN_SNAPSHOT | STORAGE_CAN_ROLL_BACK))
        return "on thick LVM only qcow2 disks have snapshots. Run 'gantry storage set STORAGE "
               "--format qcow2', then 'gantry guest disk-move GUEST DISK STORAGE --format "
               "qcow2'";
    return NULL;
}

#define RUNNING (STORAGE_CAN_RESIZE | STORAGE_CAN_MOVE)
#define STOPPED (RUNNING | STORAGE_CAN_CREATE | STORAGE_CAN_CLONE | STORAGE_CAN_DELETE)

static const StorageCapability abilities[] = {
    {STORAGE_RAW, STOPPED, RUNNING},
    {STORAGE_QCOW2, STOPPED | STORAGE_CAN_SNAPSHOT | STORAGE_CAN_ROLL_BACK,
     RUNNING | STORAGE_CAN_SNAPSHOT, .is_opt_in = TRUE},
};

const StorageDriver storage_driver_lvm = {
    .kind = "lvm",
    .label = "LVM volume group",
    .parameters = "group shared base",
    .needed = 1,
    .contents = STORAGE_IMAGES,
    .abilities = abilities,
    .ability_count = G_N_ELEMENTS(abilities),
    .why_unsupported = lvm_why_unsupported,
    .set_up = lvm_set_up,
    .activate = lvm_activate,
    .deactivate = lvm_deactivate,
    .get_usage = lvm_get_usage,
    .find_path_problem = lvm_find_path_problem,
    .read_marker = lvm_group_read_recorded_uuid,
    .scan = lvm_scan,
    .list = lvm_list,
    .locate = lvm_locate_volume,
    .volume_for_location = lvm_volume_name_for_path,
    .volume_path = lvm_volume_path,
    .new_volume_name = storage_volume_name_from_spec,
    .allocate = lvm_allocate,
    .remove_partial = lvm_remove_partial_volume,
    .delete_volume = lvm_delete_volume,
    .resize = lvm_resize,
    .snapshots = lvm_image_snapshots,
    .snapshot = lvm_image_snapshot,
    .snapshot_delete = lvm_image_snapshot_delete,
    .roll_back = lvm_image_roll_back,
    .snapshot_locate = lvm_image_snapshot_locate,
    .clone = lvm_clone,
    .begin_create = lvm_begin_create,
    .commit_create = lvm_commit_new_volume,
};
