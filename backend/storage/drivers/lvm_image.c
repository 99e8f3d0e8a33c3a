#include "backend/storage/drivers/lvm_image.h"

#include "backend/base/io.h"
#include "backend/base/size.h"
#include "backend/storage/device.h"
#include "backend/storage/drivers/lvm_active.h"
#include "backend/storage/drivers/lvm_lock.h"
#include "backend/storage/drivers/lvm_tool.h"
#include "backend/storage/handle.h"
#include "backend/storage/image/qcow2.h"
#include "backend/storage/snapshot.h"
#include "backend/wire/message.h"

#include <string.h>

#define TAG    "gantry_qcow2="
#define FIELDS "lv_name,lv_size,lv_tags,vg_free,vg_extent_size"

enum {
    SECTOR = 512,
    /* A first write copies a cluster, and a snapshot stops the disk for each million. */
    CLUSTER_MIN = 64 << 10,
    CLUSTER_MAX = 1 << 20,
    CLUSTERS_WANTED = 1 << 20,
    TABLE_ENTRY = 8,
    COUNT_ENTRY = 2,
    /* Clusters for the header and the top tables, which even a deletion has to write anew. */
    RESERVE = 16,
    /* Further clusters in each extension, so that the next check does not need another. */
    SPARE = 16,
    /* The part of a disk that its guest may allocate while a snapshot is being prepared. */
    SLACK_DIVISOR = 64,
    /* The part by which a volume with snapshots grows at least. Each extension adds a segment
     * to the group's metadata, which holds only some thousands. */
    STEP_DIVISOR = 16,
};

static guint64 round_up(guint64 bytes, guint64 step)
{
    return (bytes + step - 1) / step * step;
}

gboolean lvm_is_image(const VolumeHandle *volume)
{
    return volume->address.format == STORAGE_QCOW2 && g_str_equal(volume->driver->kind, "lvm");
}

guint64 lvm_image_size_in_row(const json_t *row)
{
    SPLIT_EACH (tag, lvm_row_text(row, "lv_tags"), ",")
        if (g_str_has_prefix(tag, TAG))
            return g_ascii_strtoull(tag + strlen(TAG), NULL, 10);
    return 0;
}

char *lvm_image_make_tag(guint64 size)
{
    return g_strdup_printf(TAG "%" G_GUINT64_FORMAT, round_up(size, SECTOR));
}

/* ---- sizes ---- */

/* The rule of lvm_image.h. */
static guint64 count_needed_bytes(Qcow2Space space)
{
    const guint64 clusters = round_up(space.size, space.cluster) / space.cluster;
    const guint64 whole =
        clusters * space.cluster + round_up(clusters * TABLE_ENTRY, space.cluster);
    const guint64 allocatable = whole - MIN(space.owned, whole);
    const guint64 counts = round_up(allocatable / space.cluster * COUNT_ENTRY, space.cluster);

    return MAX(space.filled + allocatable + counts, space.end) + RESERVE * space.cluster;
}

static guint64 choose_cluster_size(guint64 size)
{
    guint64 cluster = CLUSTER_MIN;
    while (cluster < CLUSTER_MAX && size / cluster > CLUSTERS_WANTED)
        cluster *= 2;
    return cluster;
}

guint64 lvm_image_first_volume_size(guint64 size)
{
    const guint64 cluster = choose_cluster_size(size);
    return count_needed_bytes((Qcow2Space){size, cluster, .filled = SPARE * cluster});
}

/* No preallocation: a cluster that is allocated but not written would show its old data. */
gboolean lvm_image_create(const char *device, guint64 size, GError **error)
{
    g_autofree char *bytes = g_strdup_printf("%" G_GUINT64_FORMAT, round_up(size, SECTOR));
    g_autofree char *options =
        g_strdup_printf("cluster_size=%" G_GUINT64_FORMAT, choose_cluster_size(size));

    return QEMU_IMG(STORAGE_TOOL_CHANGE, NULL, error, "create", "-q", "-f", "qcow2", "-o",
                    options, device, bytes);
}

/* ---- a volume and its image ---- */

/* In bytes. */
typedef struct {
    const VolumeHandle *volume;
    guint64 tagged;                /* the disk's size in the tag; if 0, `space` is not read */
    guint64 present, extent, free; /* of the volume, and of its group */
    Qcow2Space space;
} Image;

static gboolean read_volume(const VolumeHandle *volume, Image *image, GError **error)
{
    /* A killed task's lvreduce may still be running. */
    lvm_wait_for_changes_to_finish();

    g_autofree char *full = lvm_full_name(&volume->storage, volume->volume);
    g_autoptr(json_t) rows = lvm_report(&volume->storage, "lvs", FIELDS, full, error);
    if (!rows)
        return FALSE;

    const json_t *row = json_array_get(rows, 0);
    *image = (Image){.volume = volume,
                     .tagged = lvm_image_size_in_row(row),
                     .present = (guint64)lvm_row_field_as_number(row, "lv_size"),
                     .extent = (guint64)MAX(lvm_row_field_as_number(row, "vg_extent_size"), 1),
                     .free = (guint64)lvm_row_field_as_number(row, "vg_free")};
    return TRUE;
}

static gboolean read_image(const VolumeHandle *volume, Image *image, GError **error)
{
    if (!read_volume(volume, image, error))
        return FALSE;
    if (!image->tagged)
        return TRUE;

    if (!storage_device_acquire(volume->address.path, error))
        return FALSE;
    return qcow2_measure(volume->address.path, &image->space, error);
}

static gboolean read_own_image(const VolumeHandle *volume, Image *image, GError **error)
{
    if (!read_image(volume, image, error))
        return FALSE;
    if (image->tagged && lvm_is_image(volume))
        return TRUE;

    g_autofree char *name = volume_handle_display_name(volume);
    return wire_fail(
        error, WIRE_ERROR_STATE,
        "%s is not a qcow2 volume that Gantry has made: copy it with 'gantry guest "
        "disk-move GUEST DISK STORAGE --format qcow2' first",
        name);
}

static guint64 add_spare(const Image *image, guint64 needed)
{
    return round_up(needed + SPARE * image->space.cluster, image->extent);
}

static guint64 count_growth(const Image *image, guint64 needed)
{
    return needed > image->present ? add_spare(image, needed) - image->present : 0;
}

static gboolean check_group_has_room(const Image *image, guint64 growth, GError **error)
{
    if (growth <= image->free)
        return TRUE;

    g_autofree char *free = size_format(image->free), *needed = size_format(growth);
    return wire_fail(
        error, WIRE_ERROR_STORAGE,
        "storage %s has %s free, and needs %s more so that the guest can overwrite "
        "all of its disks: delete snapshots or volumes, or enlarge its LUN and run 'gantry "
        "storage grow %s'",
        image->volume->storage.name, free, needed, image->volume->storage.name);
}

/* A step takes at most half of what the group can spare, as other volumes may need that. */
static guint64 round_up_to_step(const Image *image, guint64 growth)
{
    if (image->space.snapshots == 0)
        return growth;

    const guint64 step =
        MIN(image->present / STEP_DIVISOR, growth + (image->free - growth) / 2);
    return MAX(growth, step / image->extent * image->extent);
}

static gboolean extend_volume(const Image *image, guint64 needed, GError **error)
{
    const VolumeHandle *volume = image->volume;
    const guint64 growth = count_growth(image, needed);
    if (growth == 0)
        return TRUE;
    if (!check_group_has_room(image, growth, error))
        return FALSE;

    g_autofree char *full = lvm_full_name(&volume->storage, volume->volume);
    g_autofree char *size = g_strdup_printf("%" G_GUINT64_FORMAT "b",
                                            image->present + round_up_to_step(image, growth));
    return LVM_CHANGE_GROUP(&volume->storage, error, "lvextend", "--size", size, full);
}

/* Since 2.03.17 LVM looks for a file system first, and could find one in the old data. */
static gboolean lvreduce_probes_content(const StorageConfig *storage)
{
    g_autofree char *help = NULL;
    return LVM_RUN(storage, &help, NULL, "lvreduce", "--help") && strstr(help, "--fs ");
}

static gboolean reduce_volume(const Image *image, guint64 needed, GError **error)
{
    const VolumeHandle *volume = image->volume;
    const guint64 wanted = add_spare(image, needed);
    if (wanted >= image->present)
        return TRUE;

    g_autofree char *full = lvm_full_name(&volume->storage, volume->volume);
    g_autofree char *size = g_strdup_printf("%" G_GUINT64_FORMAT "b", wanted);
    const char *no_probe = lvreduce_probes_content(&volume->storage) ? "--fs=ignore" : NULL;
    return LVM_CHANGE_GROUP(&volume->storage, error, "lvreduce", "--force", "--size", size,
                            full, no_probe);
}

static gboolean update_tag(const Image *image, GError **error)
{
    const VolumeHandle *volume = image->volume;
    if (image->tagged == round_up(image->space.size, SECTOR))
        return TRUE;

    g_autofree char *full = lvm_full_name(&volume->storage, volume->volume);
    g_autofree char *old = lvm_image_make_tag(image->tagged);
    g_autofree char *new = lvm_image_make_tag(image->space.size);
    return LVM_CHANGE_GROUP(&volume->storage, error, "lvchange", "--addtag", new, "--deltag",
                            old, full);
}

/* ---- before a change ---- */

/* Returns what the image needs once all its clusters belong to a snapshot. That also covers a
 * rollback to any of its snapshots, which frees all that the guest has allocated meanwhile. */
static guint64 count_needed_for_snapshot(Qcow2Space space)
{
    space.size = space.largest;
    space.owned = 0;
    return count_needed_bytes(space) + space.size / SLACK_DIVISOR;
}

/* 0.5.0 reserved only for the disk's present size, so a larger snapshot may lack room. */
static gboolean count_needed_for_rollback(const Image *image, const char *snapshot,
                                          guint64 *needed, GError **error)
{
    const char *path = image->volume->address.path;
    Qcow2Space space = {.cluster = image->space.cluster};
    if (!qcow2_snapshot_size(path, snapshot, &space.size, error))
        return FALSE;

    if (space.size <= image->space.size) {
        *needed = 0;
        return TRUE;
    }

    if (!qcow2_measure_snapshots(path, &space.filled, error))
        return FALSE;

    *needed = count_needed_bytes(space);
    return TRUE;
}

typedef struct {
    Image image;
    guint64 needed;
} Reservation;

static guint64 sum_growth_in_storage(const GArray *reservations, const char *storage)
{
    guint64 growth = 0;
    ARRAY_EACH (const Reservation, one, reservations)
        if (g_str_equal(one->image.volume->storage.name, storage))
            growth += count_growth(&one->image, one->needed);
    return growth;
}

static GArray *plan_reservations(const GPtrArray *volumes, const char *rollback, GError **error)
{
    g_autoptr(GArray) reservations = g_array_new(FALSE, FALSE, sizeof(Reservation));
    PTR_EACH (const VolumeHandle, volume, volumes) {
        Reservation one = {0};
        if (!read_own_image(volume, &one.image, error))
            return NULL;

        if (!rollback)
            one.needed = count_needed_for_snapshot(one.image.space);
        else if (!count_needed_for_rollback(&one.image, rollback, &one.needed, error))
            return NULL;

        g_array_append_val(reservations, one);
    }

    ARRAY_EACH (Reservation, one, reservations) {
        Image *image = &one->image;
        const guint64 growth = sum_growth_in_storage(reservations, image->volume->storage.name);
        if (!check_group_has_room(image, growth, error))
            return NULL;

        /* Its share, so that its step leaves room for the other volumes. */
        image->free = count_growth(image, one->needed) + (image->free - growth) / volumes->len;
    }
    return g_steal_pointer(&reservations);
}

gboolean lvm_images_check_room(const GPtrArray *volumes, const char *rollback, GError **error)
{
    g_autoptr(GArray) reservations = plan_reservations(volumes, rollback, error);
    return reservations != NULL;
}

gboolean lvm_images_reserve(const GPtrArray *volumes, const char *rollback, GError **error)
{
    g_autoptr(GArray) reservations = plan_reservations(volumes, rollback, error);
    if (!reservations)
        return FALSE;

    ARRAY_EACH (const Reservation, one, reservations)
        if (!extend_volume(&one->image, one->needed, error))
            return FALSE;
    return TRUE;
}

static gboolean reserve_for_one(const VolumeHandle *volume, const char *rollback,
                                GError **error)
{
    g_autoptr(GPtrArray) volumes = g_ptr_array_new();
    g_ptr_array_add(volumes, (gpointer)(gintptr)volume);
    return lvm_images_reserve(volumes, rollback, error);
}

gboolean lvm_image_reserve_size(const VolumeHandle *volume, guint64 size, GError **error)
{
    Image image;
    if (!read_own_image(volume, &image, error))
        return FALSE;
    if (!storage_check_not_shrinking(volume, image.space.size, size, SECTOR, error))
        return FALSE;

    image.space.size = size;
    return extend_volume(&image, count_needed_bytes(image.space), error);
}

/* ---- after a change ---- */

static gboolean fit_volume(const VolumeHandle *volume, gboolean may_reduce, GError **error)
{
    Image image;
    if (!read_image(volume, &image, error))
        return FALSE;
    if (!image.tagged)
        return TRUE;

    const guint64 needed = count_needed_bytes(image.space);
    if (!extend_volume(&image, needed, error))
        return FALSE;
    if (!update_tag(&image, error))
        return FALSE;

    /* Only without snapshots has qcow2_measure() seen every reference. */
    if (!may_reduce || image.space.snapshots > 0)
        return TRUE;
    return reduce_volume(&image, needed, error);
}

gboolean lvm_image_extend(const VolumeHandle *volume, GError **error)
{
    return fit_volume(volume, FALSE, error);
}

gboolean lvm_image_fit(const VolumeHandle *volume, GError **error)
{
    return fit_volume(volume, TRUE, error);
}

gboolean lvm_image_repair(const VolumeHandle *volume, const Job *job, GError **error)
{
    Image image;
    if (!read_volume(volume, &image, error))
        return FALSE;
    if (!image.tagged)
        return TRUE;

    if (!storage_device_acquire(volume->address.path, error))
        return FALSE;
    return qcow2_repair(volume->address.path, job, error);
}

/* ---- the driver's functions ----
 *
 * Each repairs the image first, since its last writer may have been a node that died. */

gboolean lvm_image_resize(const VolumeHandle *volume, guint64 size, GError **error)
{
    if (!lvm_image_reserve_size(volume, size, error))
        return FALSE;
    if (!qcow2_repair(volume->address.path, NULL, error))
        return FALSE;

    if (!storage_image_resize(&volume->address, round_up(size, SECTOR), error))
        return FALSE;
    return lvm_image_extend(volume, error);
}

GPtrArray *lvm_image_snapshots(const VolumeHandle *volume, GError **error)
{
    if (!lvm_is_image(volume))
        return storage_new_empty_snapshot_list(volume, error);
    return qcow2_snapshots(volume->address.path, error);
}

gboolean lvm_image_snapshot(const VolumeHandle *volume, const char *snapshot, const Job *job,
                            GError **error)
{
    if (!storage_check_can_snapshot(volume, FALSE, error))
        return FALSE;
    if (!reserve_for_one(volume, NULL, error))
        return FALSE;

    if (!qcow2_repair(volume->address.path, NULL, error))
        return FALSE;
    return qcow2_snapshot_create(volume->address.path, snapshot, error);
}

gboolean lvm_image_snapshot_delete(const VolumeHandle *volume, const char *snapshot,
                                   GError **error)
{
    if (!lvm_is_image(volume))
        return TRUE;
    if (!lvm_image_repair(volume, NULL, error))
        return FALSE;

    /* A deletion needs only the reserve, and must work in a full group or without quorum. What
     * stays too large is reduced when its VM starts. */
    (void)lvm_image_extend(volume, NULL);
    if (!qcow2_snapshot_delete(volume->address.path, snapshot, error))
        return FALSE;

    (void)lvm_image_fit(volume, NULL);
    return TRUE;
}

gboolean lvm_image_roll_back(const VolumeHandle *volume, const char *snapshot, gint64 staged,
                             GError **error)
{
    if (!storage_check_can_snapshot(volume, FALSE, error))
        return FALSE;
    if (!reserve_for_one(volume, snapshot, error))
        return FALSE;

    if (!qcow2_repair(volume->address.path, NULL, error))
        return FALSE;
    if (!qcow2_roll_back(volume->address.path, snapshot, error))
        return FALSE;

    Image image;
    if (!read_own_image(volume, &image, error))
        return FALSE;

    /* At most for a gap that QEMU may skip, which is no reason to fail in a full group. */
    (void)extend_volume(&image, count_needed_bytes(image.space), NULL);
    return update_tag(&image, error);
}

gboolean lvm_image_snapshot_locate(const VolumeHandle *volume, const char *snapshot,
                                   VolumeLocator *address, GError **error)
{
    *address = volume_locator_copy(&volume->address);
    return TRUE;
}

/* ---- the first start after a boot ---- */

#define PREPARED "/run/gantry-prepared-volumes"

static char *format_mark_path(const char *device)
{
    g_autofree char *digest = g_compute_checksum_for_string(G_CHECKSUM_SHA256, device, -1);
    return g_build_filename(PREPARED, digest, NULL);
}

gboolean lvm_image_is_unprepared(const VolumeLocator *address)
{
    if (address->kind != STORAGE_AT_BLOCK || address->format != STORAGE_QCOW2)
        return FALSE;
    if (!lvm_volume_is_in_storage(address->path))
        return FALSE;

    g_autofree char *mark = format_mark_path(address->path);
    return !g_file_test(mark, G_FILE_TEST_EXISTS);
}

void lvm_image_note_prepared(const char *device)
{
    g_autofree char *mark = format_mark_path(device);
    (void)g_mkdir_with_parents(PREPARED, 0700);
    (void)io_write_path(mark, "", 0, 0600, NULL);
}
