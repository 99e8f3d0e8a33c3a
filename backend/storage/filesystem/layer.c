#include "backend/storage/filesystem/layer.h"

#include "backend/base/directory.h"
#include "backend/base/error.h"
#include "backend/base/error_reason.h"
#include "backend/base/io.h"
#include "backend/base/text.h"
#include "backend/storage/drivers/files.h"
#include "backend/storage/handle.h"
#include "backend/storage/image/copy.h"
#include "backend/storage/snapshot.h"
#include "backend/storage/template_cache.h"
#include "backend/storage/tool.h"
#include "backend/storage/tree/tree.h"
#include "backend/wire/message.h"

#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define NAME "(?:ct-[0-9]+-disk-[0-9]+|" TEMPLATE_CACHE_PATTERN ")"
#define RAW  ".ext4"
#define VIEW "-view" /* a temporary clone, through which a snapshot is read */
/* Directory with each storage's saved kind and parameters, for
 * ext4_layer_acquire_volume_mount(). */
#define STORAGE_RECORDS "/var/lib/gantry/storage-places"

#define MIB          ((guint64)1 << 20)
#define SIZE_STEP    (4 * MIB)  /* LVM's extent */
#define SIZE_MIN     (16 * MIB) /* a smaller ext4 has no room for a journal */
#define SIZE_DEFAULT (8192 * MIB)

/* ---- names ---- */

static gboolean name_matches(const char *pattern, const char *text)
{
    if (!strstr(text, "ct-") && !strstr(text, TEMPLATE_CACHE_PREFIX))
        return FALSE;
    return g_regex_match_simple(pattern, text, G_REGEX_RAW | G_REGEX_DOLLAR_ENDONLY, 0);
}

static gboolean is_container_volume_name(const char *volume)
{
    return name_matches("^" NAME "$", volume);
}

static gboolean is_raw_volume_name(const char *volume)
{
    return name_matches("(?i)" NAME "\\" RAW, volume);
}

gboolean ext4_layer_is_container_mount(const char *path)
{
    return path && g_str_has_prefix(path, FILESYSTEM_MOUNTS) &&
           name_matches("^" FILESYSTEM_MOUNTS "/[^./][^/]*/" NAME "$", path);
}

char *ext4_layer_backing_raw_volume_name(const char *name)
{
    return g_strconcat(name, RAW, NULL);
}

/* suffix may be NULL. */
static char *ext4_image_volume_name(const StorageConfig *storage, const char *name,
                                    const char *suffix)
{
    g_autofree char *raw = g_strconcat(name, RAW, suffix, NULL);
    return storage->base->new_volume_name(&(VolumeSpec){.name = raw, .format = STORAGE_RAW});
}

static char *build_mount_point_path(const StorageConfig *storage, const char *name,
                                    const char *suffix)
{
    return g_strconcat(FILESYSTEM_MOUNTS "/", storage->name, "/", name, suffix, NULL);
}

static guint64 round_size(guint64 size)
{
    return MAX((size + SIZE_STEP - 1) / SIZE_STEP * SIZE_STEP, SIZE_MIN);
}

guint64 ext4_layer_choose_volume_size(guint64 limit, guint64 used)
{
    return round_size(MAX(limit ? limit : SIZE_DEFAULT, used + used / 4 + SIZE_MIN));
}

gboolean ext4_layer_estimate_space_for_tree(const char *top, guint64 *used, guint64 *needed,
                                            GError **error)
{
    guint64 expanded = 0, inodes = 0;
    if (!dir_tree_disk_usage(top, used, error) ||
        !dir_tree_measure_uncompressed(top, &expanded, &inodes, error))
        return FALSE;
    *needed = MAX(MAX(*used, expanded), inodes * FILESYSTEM_BYTES_PER_INODE);
    return TRUE;
}

/* ---- this node's record of a storage ---- */

/* Removes the file if text is NULL. */
static void write_if_changed_or_unlink(const char *path, const char *text)
{
    g_autofree char *present = NULL;
    if (!text)
        (void)unlink(path);
    else if (!g_file_get_contents(path, &present, NULL, NULL) || !g_str_equal(present, text))
        (void)io_replace_path(path, text, -1, 0600, NULL);
}

static void save_storage_config(const StorageConfig *storage)
{
    g_autofree char *directory = build_mount_point_path(storage, "", NULL),
                    *shared = build_mount_point_path(storage, ".shared", NULL);
    g_autofree char *file = g_build_filename(STORAGE_RECORDS, storage->name, NULL);
    g_autoptr(json_t) catalog =
        json_pack("{s:{s:s,s:O}}", storage->name, "kind", storage->base->kind, "parameters",
                  storage->parameters);
    g_autofree char *text = json_dumps(catalog, JSON_SORT_KEYS);

    (void)g_mkdir_with_parents(directory, 0700);
    (void)chmod(FILESYSTEM_MOUNTS, 0711);
    (void)chmod(directory, 0710);
    (void)mkdir(STORAGE_RECORDS, 0700);

    write_if_changed_or_unlink(shared,
                               storage_config_is_shared(storage->base, storage) ? "" : NULL);
    write_if_changed_or_unlink(file, text);
}

static gboolean has_storage_state_marker(const char *path, const char *flag)
{
    if (!ext4_layer_is_container_mount(path))
        return FALSE;
    g_autofree char *directory = g_path_get_dirname(path),
                    *file = g_build_filename(directory, flag, NULL);
    return access(file, F_OK) == 0;
}

gboolean ext4_layer_is_on_shared_storage(const char *path)
{
    return has_storage_state_marker(path, ".shared");
}

gboolean ext4_layer_volume_is_reachable(const char *path)
{
    return ext4_layer_is_on_shared_storage(path) && has_storage_state_marker(path, ".online");
}

/* ---- mounting ---- */

static gboolean acquire_mount(const char *path, const VolumeHandle *raw,
                              FilesystemSource source, GError **error)
{
    source.raw = &raw->address;
    source.shared = storage_config_is_shared(raw->storage.base, &raw->storage);
    save_storage_config(&raw->storage);
    return filesystem_acquire_mount(path, &source, error);
}

static gboolean open_raw_volume(const StorageConfig *storage, const char *name,
                                const char *suffix, VolumeHandle *raw, GError **error)
{
    *raw =
        (VolumeHandle){storage->base, *storage, ext4_image_volume_name(storage, name, suffix)};
    return raw->driver->locate(storage, raw->volume, &raw->address, error);
}

static gboolean mount_container_volume(const StorageConfig *storage, const char *volume,
                                       GError **error)
{
    g_autofree char *path = build_mount_point_path(storage, volume, NULL);
    g_auto(VolumeHandle) raw = {0};
    g_autoptr(GError) failure = NULL;
    if (!is_container_volume_name(volume) || filesystem_is_held_by_this_process(path))
        return TRUE;

    if (!storage->base->activate(storage, &failure) ||
        !open_raw_volume(storage, volume, NULL, &raw, &failure))
        return wire_fail(error, WIRE_ERROR_UNAVAILABLE, "cannot mount %s:%s: %s", storage->name,
                         volume, failure->message);
    return acquire_mount(path, &raw, (FilesystemSource){0}, error);
}

/* Returns the saved config of path's storage, or NULL. *storage borrows from the result. */
static json_t *load_saved_storage_config(const char *path, StorageConfig *storage)
{
    if (!ext4_layer_is_container_mount(path))
        return NULL;

    g_autofree char *directory = g_path_get_dirname(path);
    g_autofree char *file =
        g_strconcat(STORAGE_RECORDS, directory + strlen(FILESYSTEM_MOUNTS), NULL);
    g_autoptr(json_t) catalog = json_load_file(file, 0, NULL);

    const char *name = json_object_iter_key(json_object_iter(catalog));
    return name && storage_config_find_even_if_down(catalog, name, storage, NULL)
               ? json_incref(catalog)
               : NULL;
}

gboolean ext4_layer_acquire_volume_mount(const char *path, GError **error)
{
    StorageConfig storage;
    if (!ext4_layer_is_container_mount(path))
        return TRUE;

    g_autoptr(json_t) catalog = load_saved_storage_config(path, &storage);
    g_autofree char *name = g_path_get_basename(path);
    if (!catalog)
        return wire_fail(error, WIRE_ERROR_UNAVAILABLE,
                         "cannot mount %s: its storage was never available on this node", path);
    return mount_container_volume(&storage, name, error);
}

gboolean ext4_layer_run_while_unmounted(const char *path, FilesystemUse use, gconstpointer user,
                                        GError **error)
{
    StorageConfig storage;
    g_autoptr(json_t) catalog = load_saved_storage_config(path, &storage);
    g_autofree char *name = g_path_get_basename(path);
    g_auto(VolumeHandle) raw = {0};
    if (!catalog)
        return wire_fail(error, WIRE_ERROR_UNAVAILABLE,
                         "cannot open %s: its storage was never available on this node", path);

    if (!storage.base->activate(&storage, error))
        return FALSE;
    if (!open_raw_volume(&storage, name, NULL, &raw, error))
        return FALSE;
    return filesystem_run_while_unmounted(path, &raw.address, use, user, error);
}

gboolean ext4_layer_volume_exists(const char *path)
{
    StorageConfig storage;
    g_autoptr(json_t) catalog = load_saved_storage_config(path, &storage);
    g_autofree char *name = g_path_get_basename(path);
    g_auto(VolumeHandle) raw = {0};
    return catalog && open_raw_volume(&storage, name, NULL, &raw, NULL);
}

char *ext4_layer_raw_volume_path(const char *path)
{
    StorageConfig storage;
    g_autoptr(json_t) catalog = load_saved_storage_config(path, &storage);
    if (!catalog)
        return NULL;

    g_autofree char *name = g_path_get_basename(path);
    g_autofree char *raw = ext4_image_volume_name(&storage, name, NULL);
    return storage.base->volume_path(&storage, raw, STORAGE_RAW);
}

GPtrArray *ext4_layer_list_namesakes(const char *path, GError **error)
{
    g_autoptr(GPtrArray) storages = directory_list(STORAGE_RECORDS, error);
    if (!storages)
        return NULL;

    GPtrArray *paths = g_ptr_array_new_with_free_func(g_free);
    g_autofree char *name = g_path_get_basename(path);
    PTR_EACH (const char, storage, storages) {
        g_autofree char *other = g_build_filename(FILESYSTEM_MOUNTS, storage, name, NULL);
        if (!g_str_equal(other, path))
            g_ptr_array_add(paths, g_steal_pointer(&other));
    }
    return paths;
}

gboolean ext4_layer_open_raw_volume(VolumeHandle *handle, GError **error)
{
    if (!ext4_layer_is_container_mount(handle->address.path))
        return TRUE;

    handle->driver = ext4_layer_pick_storage_driver(handle->driver, STORAGE_TREE, TRUE);
    handle->lower = g_new0(VolumeHandle, 1);
    gboolean found =
        open_raw_volume(&handle->storage, handle->volume, NULL, handle->lower, error);
    handle->lower->size = handle->size;
    return found;
}

/* ---- the driver for a whole storage ---- */

/* Gets the storage's usage. This runs periodically, so it also unmounts unused volumes. */
static gboolean get_ext4_backing_storage_usage(const StorageConfig *storage,
                                               StorageUsage *usage, GError **error)
{
    g_autofree char *directory = build_mount_point_path(storage, "", NULL),
                    *online = build_mount_point_path(storage, ".online", NULL);

    gboolean works = storage->base->get_usage(storage, usage, error);
    if (works) {
        save_storage_config(storage);
        filesystem_unmount_unused(directory);
    }
    write_if_changed_or_unlink(online, works ? "" : NULL);
    return works;
}

static gboolean deactivate_ext4_backing_storage(const StorageConfig *storage, GError **error)
{
    g_autofree char *online = build_mount_point_path(storage, ".online", NULL);
    (void)unlink(online);
    return !storage->base->deactivate || storage->base->deactivate(storage, error);
}

static gboolean list_volumes_including_ext4(const StorageConfig *storage,
                                            StorageListing *listing, GError **error)
{
    if (!storage->base->list(storage, listing, error))
        return FALSE;

    for (guint i = listing->volumes->len; i-- > 0;) {
        StorageVolume *volume = listing->volumes->pdata[i];
        if (!is_raw_volume_name(volume->name))
            continue;

        g_autofree char *name = g_strdelimit(g_path_get_basename(volume->name), ".", '\0');
        g_autofree char *raw = ext4_image_volume_name(storage, name, NULL);
        if (!is_container_volume_name(name) || !g_str_equal(raw, volume->name)) {
            g_ptr_array_remove_index(listing->volumes, i);
            continue;
        }

        text_replace_with_copy(&volume->name, name);
        volume->format = "tree";
        volume->allocation = volume->file_size = 0;
    }

    g_ptr_array_sort(listing->volumes, storage_volume_compare);
    return TRUE;
}

gboolean ext4_layer_read_volume_usage(const StorageConfig *storage, const char *volume,
                                      guint64 *size, guint64 *used)
{
    if (ext4_layer_wrap_storage_driver(storage->base) == storage->base ||
        !is_container_volume_name(volume))
        return FALSE;
    g_autofree char *path = build_mount_point_path(storage, volume, NULL),
                    *raw = ext4_image_volume_name(storage, volume, NULL);
    g_autofree char *raw_path = storage->base->volume_path(storage, raw, STORAGE_RAW);
    return filesystem_get_size_and_usage(path, raw_path, size, used);
}

void ext4_layer_fill_allocated_sizes(const StorageConfig *storage,
                                     const StorageListing *listing)
{
    guint64 size;
    PTR_EACH (StorageVolume, volume, listing->volumes)
        (void)ext4_layer_read_volume_usage(storage, volume->name, &size, &volume->allocation);
}

/* Locates a volume. Falls back to the underlying driver, since an ordinary volume may be named
 * like a container's file system. */
static gboolean locate_ext4_or_plain_volume(const StorageConfig *storage, const char *volume,
                                            VolumeLocator *address, GError **error)
{
    g_auto(VolumeHandle) raw = {0};
    g_autoptr(GError) failure = NULL;
    if (is_raw_volume_name(volume))
        return wire_fail(error, WIRE_ERROR_PARAMS,
                         "the name %s:%s is reserved for the file system of a container",
                         storage->name, volume);

    if (is_container_volume_name(volume) &&
        open_raw_volume(storage, volume, NULL, &raw, &failure)) {
        *address = (VolumeLocator){
            STORAGE_AT_FILE, build_mount_point_path(storage, volume, NULL), NULL, STORAGE_TREE};
        return TRUE;
    }

    if (failure && wire_error_code(failure) != WIRE_ERROR_NOT_FOUND)
        return wire_pass(error, &failure);
    return storage->base->locate(storage, volume, address, error);
}

static guint64 get_raw_or_base_volume_size(const StorageConfig *storage, const char *volume)
{
    g_autofree char *raw =
        is_container_volume_name(volume) ? ext4_image_volume_name(storage, volume, NULL) : NULL;
    guint64 size = raw ? storage->base->size(storage, raw) : 0;
    return size ? size : storage->base->size(storage, volume);
}

static char *ext4_or_plain_volume_name_for_path(const StorageConfig *storage,
                                                const char *location)
{
    g_autofree char *directory = build_mount_point_path(storage, "", NULL);
    return g_str_has_prefix(location, directory) && ext4_layer_is_container_mount(location)
               ? g_path_get_basename(location)
               : storage->base->volume_for_location(storage, location);
}

static char *path_of_ext4_or_plain_volume(const StorageConfig *storage, const char *volume,
                                          StorageFormat format)
{
    return format == STORAGE_TREE && is_container_volume_name(volume)
               ? build_mount_point_path(storage, volume, NULL)
               : storage->base->volume_path(storage, volume, format);
}

static gboolean can_snapshot_raw_volumes(const StorageDriver *base)
{
    return storage_driver_check_support(base, STORAGE_RAW, STORAGE_CAN_SNAPSHOT, FALSE, NULL);
}

static gboolean remove_partial_ext4_or_plain_volume(const StorageConfig *storage,
                                                    const char *volume, GError **error)
{
    const StorageDriver *base = storage->base;
    if (!is_container_volume_name(volume))
        return base->remove_partial(storage, volume, error);

    g_autofree char *part = build_mount_point_path(storage, volume, STORAGE_TOOL_PART),
                    *view = build_mount_point_path(storage, volume, VIEW);
    g_autofree char *raw = ext4_image_volume_name(storage, volume, NULL),
                    *raw_view = ext4_image_volume_name(storage, volume, VIEW);

    if (!filesystem_unmount_when_unused(part, error))
        return FALSE;
    if (!filesystem_unmount_when_unused(view, error))
        return FALSE;
    if (!base->remove_partial(storage, raw, error))
        return FALSE;
    if (!can_snapshot_raw_volumes(base))
        return TRUE;
    return base->delete_volume(storage, raw_view, error);
}

static gboolean delete_ext4_or_plain_volume(const StorageConfig *storage, const char *volume,
                                            GError **error)
{
    g_autofree char *path = build_mount_point_path(storage, volume, NULL),
                    *raw = ext4_image_volume_name(storage, volume, NULL);

    if (is_container_volume_name(volume)) {
        if (!filesystem_unmount_when_unused(path, error))
            return FALSE;
        if (!remove_partial_ext4_or_plain_volume(storage, volume, error))
            return FALSE;
        if (!storage->base->delete_volume(storage, raw, error))
            return FALSE;
    }
    return storage->base->delete_volume(storage, volume, error);
}

/* ---- creating a tree ---- */

static gboolean check_name(const StorageConfig *storage, const char *name, GError **error)
{
    return is_container_volume_name(name) ||
           wire_fail_field(error, WIRE_ERROR_PARAMS, "name",
                           "a container's volume on storage %s needs a name like ct-101-disk-0",
                           storage->name);
}

/* Returns a handle for a temporary ext4 volume. The caller sets `lower`, its raw volume. */
static VolumeHandle make_temporary_volume_handle(const StorageConfig *storage, const char *name,
                                                 const char *suffix)
{
    return (VolumeHandle){
        ext4_layer_pick_storage_driver(storage->base, STORAGE_TREE, TRUE),
        *storage,
        g_strdup(name),
        {STORAGE_AT_FILE, build_mount_point_path(storage, name, suffix), NULL, STORAGE_TREE},
        .lower = g_new0(VolumeHandle, 1)};
}

static gboolean begin_create_ext4_volume(const StorageConfig *storage, const VolumeSpec *spec,
                                         VolumeHandle *part, GError **error)
{
    g_autofree char *name = ext4_layer_backing_raw_volume_name(spec->name);
    guint64 size = spec->size ? spec->size : spec->capacity;
    const VolumeSpec raw = {name, STORAGE_RAW, size ? round_size(size) : SIZE_DEFAULT,
                            .reserve = MAX(spec->reserve, SIZE_MIN)};

    g_auto(VolumeHandle) made =
        make_temporary_volume_handle(storage, spec->name, STORAGE_TOOL_PART);
    if (!check_name(storage, spec->name, error))
        return FALSE;
    if (!filesystem_unmount_when_unused(made.address.path, error))
        return FALSE;

    if (!storage->base->begin_create(storage, &raw, made.lower, error))
        return FALSE;
    if (!acquire_mount(made.address.path, made.lower, (FilesystemSource){.format = spec},
                       error))
        return FALSE;

    *part = made;
    memset(&made, 0, sizeof made); /* ownership has moved to *part */
    return TRUE;
}

static gboolean flush_volume(const VolumeHandle *volume, GError **error)
{
    int problem = storage_flush_path_to_disk(volume->address.path);
    return !problem || wire_fail_cause(error, problem, WIRE_ERROR_STORAGE,
                                       "cannot write %s to its storage", volume->address.path);
}

/* Leaves the new volume mounted, because the caller fills it next. */
static gboolean commit_new_ext4_volume(const VolumeHandle *part, const VolumeSpec *spec,
                                       GError **error)
{
    g_autofree char *name = ext4_layer_backing_raw_volume_name(spec->name);
    if (!flush_volume(part, error))
        return FALSE;
    if (!filesystem_unmount_when_unused(part->address.path, error))
        return FALSE;
    if (!part->lower->driver->commit_create(part->lower, &(VolumeSpec){name, STORAGE_RAW},
                                            error))
        return FALSE;
    return mount_container_volume(&part->storage, spec->name, error);
}

gboolean ext4_layer_copy_container_volume(const StorageConfig *storage, const VolumeSpec *spec,
                                          const StorageOrigin *origin, const Job *job,
                                          GError **error)
{
    g_autofree char *name = ext4_layer_backing_raw_volume_name(spec->name),
                    *path = build_mount_point_path(storage, spec->name, NULL);
    g_auto(VolumeHandle) copy = {0};
    StorageOrigin blocks = *origin;
    blocks.volume = origin->volume->lower;

    /* If the source's storage is full, mounting it would fail, so leave it unmounted; the ext4
     * journal is replayed when the copy is mounted. This is impossible while other clones of
     * the same template keep the source mounted. */
    const gboolean unmountable = filesystem_image_storage_is_full(&blocks.volume->address) &&
                                 filesystem_release_mount(origin->volume->address.path);
    if (!origin->snapshot && !origin->is_template_cache && !unmountable) {
        if (!ext4_layer_acquire_volume_mount(origin->volume->address.path, error))
            return FALSE;
        if (!flush_volume(origin->volume, error))
            return FALSE;
    }
    (void)filesystem_release_mount(origin->volume->address.path);

    if (!check_name(storage, spec->name, error))
        return FALSE;
    if (!storage_create_volume(storage->base, storage, &(VolumeSpec){name, STORAGE_RAW},
                               &blocks, job, error))
        return FALSE;
    if (!open_raw_volume(storage, spec->name, NULL, &copy, error))
        return FALSE;
    return acquire_mount(path, &copy, (FilesystemSource){.copied = TRUE}, error);
}

/* Mounts a temporary clone to read a snapshot. ext4_layer_copy_container_volume() makes guests'
 * linked clones.
 */
static gboolean mount_snapshot_clone(const VolumeHandle *origin, const char *snapshot,
                                     const VolumeSpec *spec, VolumeHandle *view, GError **error)
{
    const StorageConfig *storage = &origin->storage;
    g_autofree char *name = g_strconcat(spec->name, RAW VIEW, NULL);
    const VolumeSpec raw = {name, STORAGE_RAW};

    g_auto(VolumeHandle) made = make_temporary_volume_handle(storage, spec->name, VIEW);
    if (storage->base->begin_linked_clone) {
        if (!storage->base->begin_linked_clone(origin->lower, snapshot, &raw, made.lower,
                                               error))
            return FALSE;
    } else {
        if (!storage_create_volume(storage->base, storage, &raw,
                                   &(StorageOrigin){origin->lower, snapshot}, NULL, error))
            return FALSE;
        if (!open_raw_volume(storage, spec->name, VIEW, made.lower, error))
            return FALSE;
    }

    if (!acquire_mount(made.address.path, made.lower, (FilesystemSource){.copied = TRUE},
                       error))
        return FALSE;

    *view = made;
    memset(&made, 0, sizeof made); /* ownership has moved to *view */
    return TRUE;
}

/* ---- changing a tree ---- */

gboolean ext4_layer_check_new_size(const VolumeHandle *volume, guint64 wanted, guint64 *now,
                                   GError **error)
{
    if (!storage_image_size(&volume->lower->address, now, error))
        return FALSE;
    if (round_size(wanted) < *now)
        return wire_fail_field(error, WIRE_ERROR_PARAMS, "size",
                               "%s:%s is a file system, and cannot shrink; to add to its size, "
                               "put + before the number",
                               volume->storage.name, volume->volume);
    return TRUE;
}

static gboolean resize_ext4_volume(const VolumeHandle *volume, guint64 wanted, GError **error)
{
    const VolumeHandle *raw = volume->lower;
    guint64 size = round_size(wanted), now = 0;
    if (!ext4_layer_check_new_size(volume, wanted, &now, error))
        return FALSE;

    const char *path = volume->address.path;
    g_autoptr(GError) failure = NULL;
    if (!acquire_mount(path, raw, (FilesystemSource){0}, error))
        return FALSE;
    if (size > now && !raw->driver->resize(raw, size, error))
        return FALSE;
    if (filesystem_grow(path, size, &failure))
        return TRUE;

    /* Online resizing fails without CAP_SYS_RESOURCE or if the file system has errors, so
     * unmount it and resize it offline. */
    if (!filesystem_release_mount(path))
        return wire_pass(error, &failure);
    return acquire_mount(path, raw, (FilesystemSource){.grow = TRUE}, error);
}

static const char *explain_unsupported_ext4_volume_op(StorageOperation operation)
{
    return operation & (STORAGE_CAN_SNAPSHOT | STORAGE_CAN_ROLL_BACK | STORAGE_CAN_LINKED_CLONE)
               ? "image files and thick LVM volumes have no snapshots. Make a backup, or move "
                 "it to an lvmthin, rbd, btrfs or zfs storage"
               : NULL;
}

static GPtrArray *list_ext4_volume_snapshots(const VolumeHandle *volume, GError **error)
{
    return volume->lower->driver->snapshots(volume->lower, error);
}

/* The container is frozen, so the flushed file system, with its journal, is consistent. */
static gboolean take_ext4_volume_snapshot(const VolumeHandle *volume, const char *name,
                                          const Job *job, GError **error)
{
    if (!storage_check_can_snapshot(volume, FALSE, error))
        return FALSE;
    if (!filesystem_is_held_by_this_process(volume->address.path) &&
        !acquire_mount(volume->address.path, volume->lower, (FilesystemSource){0}, error))
        return FALSE;
    if (!flush_volume(volume, error))
        return FALSE;
    return volume->lower->driver->snapshot(volume->lower, name, job, error);
}

static gboolean delete_ext4_volume_snapshot(const VolumeHandle *volume, const char *name,
                                            GError **error)
{
    return !can_snapshot_raw_volumes(volume->storage.base) ||
           volume->lower->driver->snapshot_delete(volume->lower, name, error);
}

static gboolean roll_back_ext4_volume(const VolumeHandle *volume, const char *name,
                                      gint64 staged, GError **error)
{
    const char *path = volume->address.path;
    if (!filesystem_unmount_when_unused(path, error))
        return FALSE;
    if (!storage_roll_back(volume->lower, name, NULL, error))
        return FALSE;
    return acquire_mount(path, volume->lower, (FilesystemSource){.copied = TRUE}, error);
}

/* ---- building the layer's drivers ---- */

typedef struct {
    StorageDriver whole, trees;
    StorageCapability abilities[STORAGE_FORMATS], tree;
    gboolean has_directories;
} Layer;

static void override_driver_methods(StorageDriver *driver, const StorageDriver *base)
{
    driver->contents = base->contents | STORAGE_ROOTDIR;
    driver->get_usage = get_ext4_backing_storage_usage;
    driver->deactivate = deactivate_ext4_backing_storage;
    driver->list = list_volumes_including_ext4;
    driver->locate = locate_ext4_or_plain_volume;
    driver->activate_tree = mount_container_volume;
    driver->size = base->size ? get_raw_or_base_volume_size : NULL;
    driver->volume_for_location = ext4_or_plain_volume_name_for_path;
    driver->volume_path = path_of_ext4_or_plain_volume;
    driver->remove_partial = remove_partial_ext4_or_plain_volume;
    driver->delete_volume = delete_ext4_or_plain_volume;
}

static Layer *ext4_volume_drivers_new(const StorageDriver *base)
{
    const StorageCapability *raw = storage_driver_capability(base, STORAGE_RAW);
    Layer *layer = g_new0(Layer, 1);
    layer->has_directories = storage_driver_capability(base, STORAGE_TREE) != NULL;
    layer->tree = (StorageCapability){STORAGE_TREE, raw->stopped,
                                      raw->running & ~(unsigned)STORAGE_CAN_MOVE};

    layer->whole = *base;
    layer->whole.abilities =
        memcpy(layer->abilities, base->abilities, base->ability_count * sizeof *raw);
    if (!layer->has_directories)
        layer->abilities[layer->whole.ability_count++] = layer->tree;

    layer->trees = (StorageDriver){
        .kind = base->kind,
        .label = base->label,
        .shared = base->shared,
        .thin = base->thin,
        .abilities = &layer->tree,
        .ability_count = 1,
        .why_unsupported = explain_unsupported_ext4_volume_op,
        .activate = base->activate,
        .new_volume_name = storage_volume_name_from_spec,
        .begin_create = begin_create_ext4_volume,
        .commit_create = commit_new_ext4_volume,
        .begin_linked_clone = can_snapshot_raw_volumes(base) ? mount_snapshot_clone : NULL,
        .resize = resize_ext4_volume,
        .snapshots = list_ext4_volume_snapshots,
        .snapshot = take_ext4_volume_snapshot,
        .snapshot_delete = delete_ext4_volume_snapshot,
        .roll_back = roll_back_ext4_volume};

    override_driver_methods(&layer->whole, base);
    override_driver_methods(&layer->trees, base);
    return layer;
}

/* Builds a driver for ext4 file systems in raw volumes for each storage kind that can create
 * raw volumes, but has no directories with a size limit of their own. */
static gpointer build_all_ext4_volume_drivers(gpointer unused)
{
    GHashTable *layers = g_hash_table_new(g_str_hash, g_str_equal);
    for (const StorageDriver *const *base = storage_drivers; *base; base++) {
        const StorageCapability *raw = storage_driver_capability(*base, STORAGE_RAW),
                                *tree = storage_driver_capability(*base, STORAGE_TREE);
        if (raw && (raw->stopped & STORAGE_CAN_CREATE) &&
            !(tree && (tree->stopped & STORAGE_CAN_RESIZE)))
            g_hash_table_insert(layers, g_strdup((*base)->kind),
                                ext4_volume_drivers_new(*base));
    }
    return layers;
}

static const Layer *find_ext4_volume_drivers(const StorageDriver *driver)
{
    static GOnce once = G_ONCE_INIT;
    return driver ? g_hash_table_lookup(g_once(&once, build_all_ext4_volume_drivers, NULL),
                                        driver->kind)
                  : NULL;
}

const StorageDriver *ext4_layer_wrap_storage_driver(const StorageDriver *driver)
{
    const Layer *layer = find_ext4_volume_drivers(driver);
    return layer ? &layer->whole : driver;
}

const StorageDriver *ext4_layer_pick_storage_driver(const StorageDriver *driver,
                                                    StorageFormat format, gboolean image)
{
    const Layer *layer = find_ext4_volume_drivers(driver);
    return layer && format == STORAGE_TREE && (image || !layer->has_directories) ? &layer->trees
                                                                                 : driver;
}

gboolean ext4_layer_uses_raw_volumes(const StorageDriver *driver)
{
    const Layer *layer = find_ext4_volume_drivers(driver);
    return layer && (driver == &layer->trees || !layer->has_directories);
}
