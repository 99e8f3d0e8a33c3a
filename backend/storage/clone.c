#include "backend/storage/clone.h"

#include "backend/base/each.h"
#include "backend/base/size.h"
#include "backend/storage/access.h"
#include "backend/storage/block/extents.h"
#include "backend/storage/drivers/files.h"
#include "backend/storage/filesystem/layer.h"
#include "backend/storage/handle.h"
#include "backend/storage/template_cache.h"
#include "backend/storage/tool.h"
#include "backend/storage/transfer.h"
#include "backend/storage/tree/tree.h"

#include <glib-unix.h>
#include <unistd.h>

/* A volume that is being created. */
typedef struct {
    const StorageDriver *driver;
    const StorageConfig *storage;
    VolumeSpec spec;
    StorageOrigin origin; /* copy source; origin.volume is NULL for an empty volume */
    const Job *job;
    const GArray *extents; /* the source's allocated extents, to copy only those; or NULL */
} Creation;

/* Returns the name of the temporary snapshot used to clone a volume's current state. */
static char *temp_snapshot_name(const char *name)
{
    return g_strconcat(STORAGE_CLONE_SNAPSHOT, name, NULL);
}

/* ---- copying through a stream ---- */

typedef struct {
    const VolumeHandle *volume;
    StorageSendOptions options;
    StorageChannel channel;
    GError *failure;
    gint failed; /* atomic: sending failed; set before the receiver can notice */
} Sender;

static gpointer volume_sender_thread(gpointer user)
{
    Sender *sender = user;
    if (!storage_send_volume(sender->volume, &sender->options, &sender->channel,
                             &sender->failure))
        g_atomic_int_set(&sender->failed, 1);
    (void)close(sender->channel.descriptor);
    return NULL;
}

/* Sends and receives through a pipe. When one side fails, so does the other; the first error is
 * reported. */
static gboolean copy_via_stream(const Creation *work, GError **error)
{
    const StorageOrigin *origin = &work->origin;
    int ends[2];
    if (!g_unix_open_pipe(ends, FD_CLOEXEC, error))
        return FALSE;

    const char *name = work->spec.name;
    Sender sender = {
        origin->volume,
        {work->driver->kind, work->spec.format, origin->snapshot, NULL, origin->history},
        {ends[1], storage_config_get_write_limit(work->storage), name, 0, 100, work->job}};
    StorageChannel channel = {ends[0], 0, name, 0, 100, work->job};
    g_autoptr(GError) failure = NULL;

    GThread *thread = g_thread_new("send", volume_sender_thread, &sender);
    gboolean received =
        storage_receive(work->driver, work->storage, &work->spec, &channel, &failure);
    gboolean by_sender = received || g_atomic_int_get(&sender.failed);
    (void)close(ends[0]);
    (void)g_thread_join(thread);

    g_autoptr(GError) unsent = sender.failure;
    if (received && !unsent)
        return TRUE;
    if (!by_sender)
        return wire_pass(error, &failure);
    return wire_pass(error, &unsent);
}

/* Copies a snapshot by stream, then deletes the snapshot that the stream left on the copy. */
static gboolean copy_snapshot_via_stream(const Creation *work, GError **error)
{
    const StorageDriver *driver = work->driver;
    g_auto(VolumeHandle) copy = {driver, *work->storage, driver->new_volume_name(&work->spec)};

    if (!copy_via_stream(work, error))
        return FALSE;
    if (!driver->locate(work->storage, copy.volume, &copy.address, error))
        return FALSE;
    return driver->snapshot_delete(&copy, work->origin.snapshot, error);
}

/* ---- copying with the driver's native clones ---- */

static gboolean create_linked_clone(const Creation *work, GError **error)
{
    g_auto(VolumeHandle) part = {0};
    return work->driver->begin_linked_clone(work->origin.volume, work->origin.snapshot,
                                            &work->spec, &part, error) &&
           work->driver->commit_create(&part, &work->spec, error);
}

/* Takes the origin's snapshot anew, and clones or copies it. The caller removes the snapshot.
 */
static gboolean create_from_new_snapshot(const Creation *work, GError **error)
{
    const StorageOrigin *origin = &work->origin;
    if (!work->driver->snapshot_delete(origin->volume, origin->snapshot, error))
        return FALSE;
    if (!work->driver->snapshot(origin->volume, origin->snapshot, work->job, error))
        return FALSE;

    if (origin->linked)
        return create_linked_clone(work, error);
    return copy_snapshot_via_stream(work, error);
}

/* ZFS refuses a size limit that the clone exceeds already. */
static gboolean clone_cache_snapshot(const Creation *work, GError **error)
{
    g_autoptr(GError) failure = NULL;
    if (create_linked_clone(work, &failure))
        return TRUE;
    if (wire_error_code(failure) != WIRE_ERROR_LIMIT)
        return wire_pass(error, &failure);

    (void)work->driver->remove_partial(work->storage, work->spec.name, NULL);
    g_autofree char *size = size_format(work->spec.size);
    return wire_fail_field(
        error, WIRE_ERROR_FAILED, "disk",
        "the template does not fit into a root disk of %s: make the disk larger", size);
}

/* All clones of a cache have one snapshot: the kernel maps no rbd image whose parent has more
 * than 510. The first clone takes it, unless another is quicker. */
static gboolean clone_template_cache(Creation work, GError **error)
{
    work.origin.snapshot = TEMPLATE_CACHE_SNAPSHOT;
    g_autoptr(GError) failure = NULL;
    if (clone_cache_snapshot(&work, &failure))
        return TRUE;
    if (wire_error_code(failure) != WIRE_ERROR_NOT_FOUND)
        return wire_pass(error, &failure);

    g_clear_error(&failure);
    (void)work.driver->snapshot(work.origin.volume, work.origin.snapshot, work.job, &failure);
    if (failure && wire_error_code(failure) != WIRE_ERROR_STATE)
        return wire_pass(error, &failure);
    return clone_cache_snapshot(&work, error);
}

/* Copies between volumes of one driver that has begin_linked_clone(). Linked and full copies
 * both start from a snapshot. */
static gboolean copy_via_driver_snapshot(Creation work, GError **error)
{
    const VolumeHandle *volume = work.origin.volume;
    if (work.origin.is_template_cache)
        return clone_template_cache(work, error);
    if (work.origin.snapshot)
        return copy_snapshot_via_stream(&work, error);

    g_autofree char *temporary = temp_snapshot_name(work.spec.name);
    work.origin.snapshot = temporary;
    if (!create_from_new_snapshot(&work, error)) {
        (void)storage_remove_clone_leftovers(volume, work.spec.name, NULL);
        return FALSE;
    }
    return storage_remove_clone_leftovers(volume, work.spec.name, error);
}

gboolean storage_remove_clone_leftovers(const VolumeHandle *origin, const char *name,
                                        GError **error)
{
    const StorageDriver *driver = origin->driver;
    g_autofree char *temporary = temp_snapshot_name(name);
    if (!driver->begin_linked_clone)
        return TRUE;

    g_autofree char *raw = ext4_layer_backing_raw_volume_name(name);
    if (origin->lower) {
        if (!driver->remove_partial(&origin->storage, name, error))
            return FALSE;
        return storage_remove_clone_leftovers(origin->lower, raw, error);
    }

    gboolean swept = driver->remove_partial(&origin->storage, name, error);
    return driver->snapshot_delete(origin, temporary, swept ? error : NULL) && swept;
}

gboolean storage_check_linked_clone(const VolumeHandle *origin, StorageFormat *format,
                                    GError **error)
{
    const StorageDriver *driver = origin->driver;
    StorageFormat own = origin->address.format;
    const gboolean has_overlays = storage_driver_check_support(
        driver, STORAGE_QCOW2, STORAGE_CAN_LINKED_CLONE, FALSE, NULL);
    *format = own != STORAGE_TREE && has_overlays ? STORAGE_QCOW2 : own;
    return storage_driver_check_support(driver, *format, STORAGE_CAN_LINKED_CLONE, FALSE,
                                        error);
}

/* ---- copying by reading the origin ---- */

/* Returns whether the copy will share blocks with its origin. If the driver has no
 * begin_linked_clone(), clone() shares them within one storage. */
static gboolean will_copy_share_origin_blocks(const StorageConfig *storage,
                                              const StorageOrigin *origin)
{
    return origin->linked || (!origin->history && !origin->volume->driver->begin_linked_clone &&
                              g_str_equal(origin->volume->storage.name, storage->name));
}

/* Returns the origin's extents if the copy is to be made extent by extent, else NULL. From ZFS
 * to ZFS, the stream already omits the holes. */
static GArray *read_extents_for_sparse_copy(const StorageDriver *driver,
                                            const StorageConfig *storage,
                                            const StorageOrigin *origin, const Job *job)
{
    const VolumeHandle *volume = origin->volume;
    if (will_copy_share_origin_blocks(storage, origin) || origin->history ||
        volume->address.format == STORAGE_TREE ||
        (driver == volume->driver && !driver->snapshot_locate))
        return NULL;

    GArray *extents = storage_extents_read(volume, origin->snapshot);
    if (!extents && volume->driver->extents)
        job_log(job, "all of %s:%s is read, including its holes", volume->storage.name,
                volume->volume);
    return extents;
}

gboolean storage_copy_into_volume(const VolumeHandle *from, const VolumeHandle *to,
                                  const Job *job, GError **error)
{
    g_autoptr(GArray) extents = storage_extents_read(from, NULL);
    return storage_copy_disk_to_volume(&from->address, NULL, extents, to, job, error);
}

/* On failure the caller removes the partial volume. */
static gboolean write_volume_from_extents(const Creation *work, const VolumeLocator *from,
                                          const VolumeSpec *spec, GError **error)
{
    g_auto(VolumeHandle) part = {0};
    if (!work->driver->begin_create(work->storage, spec, &part, error))
        return FALSE;
    if (!storage_copy_disk_to_volume(from, NULL, work->extents, &part, work->job, error))
        return FALSE;
    return work->driver->commit_create(&part, spec, error);
}

static gboolean create_volume_from_extents(const Creation *work, const VolumeLocator *from,
                                           GError **error)
{
    VolumeSpec spec = work->spec;
    g_autofree char *name = work->driver->new_volume_name(&spec);

    if (!storage_image_size(from, &spec.size, error))
        return FALSE;
    spec.size = MAX(spec.size, work->spec.size);

    if (!write_volume_from_extents(work, from, &spec, error)) {
        (void)work->driver->remove_partial(work->storage, name, NULL);
        return FALSE;
    }
    return TRUE;
}

static gboolean create_volume_as_copy(const Creation *work, const VolumeLocator *from,
                                      GError **error)
{
    const StorageDriver *driver = work->driver;
    const char *internal = from->format == STORAGE_QCOW2 ? work->origin.snapshot : NULL;
    g_autofree char *made = NULL;

    if (work->extents)
        return create_volume_from_extents(work, from, error);
    if (driver->clone)
        return driver->clone(work->storage, from, internal, &work->spec, work->job, &made,
                             error);
    return storage_create_volume_generic(driver, work->storage, from, internal, &work->spec,
                                         work->job, &made, error);
}

/* If the driver has no snapshot_locate(), reads the snapshot through a temporary clone. */
static gboolean copy_data_from_source_volume(const Creation *work, GError **error)
{
    const VolumeHandle *volume = work->origin.volume;
    const StorageDriver *from = volume->driver;
    const char *snapshot = work->origin.snapshot;
    g_auto(VolumeHandle) view = {0};
    if (!snapshot)
        return create_volume_as_copy(work, &volume->address, error);

    if (from->snapshot_locate) {
        if (!from->snapshot_locate(volume, snapshot, &view.address, error))
            return FALSE;
        return create_volume_as_copy(work, &view.address, error);
    }

    const VolumeSpec same_format = {work->spec.name, volume->address.format};
    gboolean ok = from->begin_linked_clone(volume, snapshot, &same_format, &view, error) &&
                  create_volume_as_copy(work, &view.address, error);
    return from->remove_partial(&volume->storage, work->spec.name, ok ? error : NULL) && ok;
}

static gboolean create_or_copy_volume(Creation *work, GError **error)
{
    const StorageDriver *driver = work->driver;
    const VolumeHandle *from = work->origin.volume;
    VolumeSpec *spec = &work->spec;
    g_autofree char *made = NULL;

    if (from && work->origin.linked && spec->format == STORAGE_QCOW2)
        spec->backing = from->volume;
    if (!from || spec->backing) {
        if (driver->allocate)
            return driver->allocate(work->storage, spec, &made, error);
        return storage_create_volume_generic(driver, work->storage, NULL, NULL, spec, NULL,
                                             &made, error);
    }

    if (work->origin.history)
        return copy_via_stream(work, error);

    /* On Ceph, use native clones only for a linked clone: a full copy would take and release
     * snapshots, each of which waits for the monitors. */
    gboolean native = driver == from->driver && driver->begin_linked_clone &&
                      from->address.format == spec->format &&
                      (work->origin.linked || !driver->snapshot_locate);
    if (native)
        return copy_via_driver_snapshot(*work, error);
    return copy_data_from_source_volume(work, error);
}

/* ---- what a new volume needs of its storage ---- */

gboolean storage_is_encrypted(const StorageDriver *driver, const StorageConfig *storage,
                              const char *volume)
{
    return driver && driver->is_encrypted && driver->is_encrypted(storage, volume);
}

gboolean storage_check_stays_encrypted(const VolumeHandle *from, const json_t *catalog,
                                       const char *storage, const Job *job, GError **error)
{
    if (!storage || !storage_is_encrypted(from->driver, &from->storage, from->volume))
        return TRUE;

    StorageConfig config;
    const StorageDriver *driver = storage_config_find(catalog, storage, &config, error);
    if (!driver)
        return FALSE;
    if (storage_is_encrypted(driver, &config, NULL))
        return TRUE;

    return job_check_consent(job, WIRE_REASON_PLAIN_STORAGE, error,
                             "%s:%s is encrypted, but storage %s is no encrypted ZFS dataset, "
                             "so its copy there would be plain",
                             from->storage.name, from->volume, storage);
}

gboolean storage_check_guest_access(const StorageDriver *driver, const StorageConfig *storage,
                                    const VolumeSpec *spec, GError **error)
{
    if (!(driver->contents & STORAGE_ISO)) /* it has no files */
        return TRUE;

    /* The node itself mounts a container's image. */
    const gboolean is_tree = spec->format == STORAGE_TREE;
    if (is_tree && ext4_layer_uses_raw_volumes(driver))
        return TRUE;

    g_autofree char *top = storage_files_root_path(storage);
    if (!storage_access_check(top, is_tree ? spec->uid : STORAGE_ACCESS_QEMU, error))
        return wire_fail_prefix(error, "the guest could not use storage %s, because ",
                                storage->name);
    return TRUE;
}

/* ---- free space ---- */

static gboolean read_free_space(const StorageDriver *driver, const StorageConfig *storage,
                                guint64 *bytes, GError **error)
{
    StorageUsage usage = {0};
    if (!driver->get_usage(storage, &usage, error))
        return FALSE;
    g_free(usage.filesystem);
    *bytes = usage.total - MIN(usage.used, usage.total);
    return TRUE;
}

/* Only the storage knows how much of a thin block device is allocated. */
gboolean storage_volume_allocation(const VolumeHandle *volume, guint64 *bytes, GError **error)
{
    g_auto(StorageListing) listing = {0};
    g_autoptr(GArray) extents =
        volume->address.kind == STORAGE_AT_NETWORK ? storage_extents_read(volume, NULL) : NULL;
    if (extents) {
        *bytes = storage_extents_total_bytes(extents);
        return TRUE;
    }

    if (volume->address.kind != STORAGE_AT_BLOCK || !volume->driver->thin)
        return storage_image_allocation(&volume->address, bytes, error);

    if (!volume->driver->list(&volume->storage, &listing, error))
        return FALSE;
    PTR_EACH (const StorageVolume, one, listing.volumes)
        if (g_str_equal(one->name, volume->volume))
            *bytes = one->allocation;
    return TRUE;
}

gboolean storage_check_free_space(const StorageDriver *driver, const StorageConfig *storage,
                                  const VolumeSpec *spec, GError **error)
{
    guint64 left = spec->known_free;
    return (left || read_free_space(driver, storage, &left, error)) &&
           storage_check_volume_fits(storage, left, spec, error);
}

static void warn_overcommitted(const char *name, guint64 size, guint64 left, const Job *job)
{
    g_autofree char *whole = size_format(size);
    g_autofree char *free = size_format(left);
    job_warn(job,
             "%s (%s) is larger than the free space of its storage (%s): it takes space as it "
             "is written to, and guests stop when the storage is full",
             name, whole, free);
}

void storage_warn_if_overcommitted(const VolumeHandle *volume, guint64 before, guint64 size,
                                   const Job *job)
{
    /* A container's ext4 file system takes its space in the raw volume below it. */
    const VolumeHandle *image = volume->lower ? volume->lower : volume;
    if (image->address.format == STORAGE_TREE)
        return;
    if (!image->driver->thin && image->address.kind != STORAGE_AT_FILE)
        return;

    guint64 left = 0;
    if (!read_free_space(image->driver, &image->storage, &left, NULL))
        return;

    g_autofree char *name = volume_handle_display_name(volume);
    before = before ? before : volume->size;
    if (size - MIN(before, size) > left)
        warn_overcommitted(name, size, left, job);
}

/* Unlike a directory, a file system needs a size, and space for its own structures. */
static gboolean choose_filesystem_size(VolumeSpec *spec, const VolumeHandle *from,
                                       const Job *job, GError **error)
{
    const guint64 limit = spec->size ? spec->size : spec->capacity;
    guint64 needed = spec->reserve;
    if (!from && limit)
        return TRUE;

    if (from &&
        !ext4_layer_estimate_space_for_tree(from->address.path, &spec->reserve, &needed, error))
        return FALSE;

    spec->size = ext4_layer_choose_volume_size(limit, needed);
    g_autofree char *text = size_format(spec->size);
    if (spec->size != limit)
        job_warn(job, "volume %s gets a size of %s: 'gantry guest disk-resize' grows it",
                 spec->name, text);
    return TRUE;
}

static gboolean copy_filesystem_of_template(const StorageDriver *driver,
                                            const StorageConfig *storage, VolumeSpec spec,
                                            const StorageOrigin *origin, const Job *job,
                                            GError **error)
{
    if (!choose_filesystem_size(&spec, NULL, job, error))
        return FALSE;
    if (!ext4_layer_copy_container_volume(storage, &spec, origin, job, error))
        return FALSE;
    if (spec.size == origin->volume->size)
        return TRUE;

    g_auto(VolumeHandle) copy = {driver, *storage, driver->new_volume_name(&spec)};
    if (!driver->locate(storage, copy.volume, &copy.address, error))
        return FALSE;
    if (!ext4_layer_open_raw_volume(&copy, error))
        return FALSE;
    if (!driver->resize(&copy, spec.size, error))
        return FALSE;

    storage_warn_if_overcommitted(&copy, 0, spec.size, job);
    return TRUE;
}

/* A full thin pool stops all of its guests, so check that the data fits before copying to one.
 * On a file system only the copy would fail. */
gboolean storage_create_volume(const StorageDriver *driver, const StorageConfig *storage,
                               const VolumeSpec *spec, const StorageOrigin *origin,
                               const Job *job, GError **error)
{
    const VolumeHandle *from = origin ? origin->volume : NULL;
    VolumeSpec thin = *spec;
    guint64 size = origin ? from->size : 0, left = G_MAXUINT64, data = 0;
    gboolean formats = spec->format == STORAGE_TREE && ext4_layer_uses_raw_volumes(driver);

    if (formats && from && origin->is_template_cache)
        return copy_filesystem_of_template(driver, storage, *spec, origin, job, error);
    if (formats && from && from->lower)
        return ext4_layer_copy_container_volume(storage, spec, origin, job, error);
    if (formats && !choose_filesystem_size(&thin, from, job, error))
        return FALSE;

    if (spec->format != STORAGE_TREE || (formats && !from)) {
        if (!read_free_space(driver, storage, &left, error))
            return FALSE;
        if (origin && !size && driver->thin &&
            !storage_image_size(&from->address, &size, error))
            return FALSE;
    }
    size = MAX(size, spec->size);

    g_autoptr(GArray) extents =
        origin ? read_extents_for_sparse_copy(driver, storage, origin, job) : NULL;
    if (extents)
        data = driver->thin && size > left ? storage_extents_total_bytes(extents) : 0;
    else if (size > left && origin && driver->thin &&
             !will_copy_share_origin_blocks(storage, origin) &&
             !storage_volume_allocation(from, &data, error))
        return FALSE;

    if (!thin.reserve)
        thin.reserve = MAX(MIN(data, size), 1);
    thin.known_free = left == G_MAXUINT64 ? 0 : left;

    Creation work = {driver, storage, thin, .job = job, .extents = extents};
    if (origin)
        work.origin = *origin;
    if (!create_or_copy_volume(&work, error))
        return storage_rewrite_enospc_error(storage, error);

    g_autofree char *volume = driver->new_volume_name(spec);
    g_autofree char *name = g_strdup_printf("%s:%s", storage->name, volume);
    if (size > left)
        warn_overcommitted(name, size, left, job);
    return TRUE;
}

guint64 storage_reapply_size_limit(const json_t *catalog, const VolumeLocator *copy,
                                   guint64 size, const char *disk, const Job *job)
{
    g_auto(VolumeHandle) volume = {0};
    g_autoptr(GError) failure = NULL;
    guint64 used = 0;
    if (!size || ext4_layer_is_container_mount(copy->path))
        return 0;

    if (volume_handle_find_and_mount(catalog, copy, &volume, &failure)) {
        if (volume.size)
            return 0;
        if (!storage_driver_check_support(volume.driver, STORAGE_TREE, STORAGE_CAN_RESIZE,
                                          FALSE, NULL))
            return size;
        if (dir_tree_disk_usage(copy->path, &used, &failure) && used <= size)
            (void)volume.driver->resize(&volume, size, &failure);
    }

    if (failure || used > size)
        job_warn(job,
                 "the disk %s does not get its former size limit: %s. Set a new one with "
                 "'gantry guest disk-resize'",
                 disk, failure ? failure->message : "its files have outgrown it");
    return 0;
}
