/* volume.*: creates, changes and deletes volumes independently of guests.
 *
 * Each task first checks the storage driver's capabilities (storage_driver_check_support()) and
 * asks all nodes who uses the volume: a volume that a guest uses is changed through that guest.
 */
#include "agent/guest/change/disks.h"
#include "agent/guest/disks/sizes.h"
#include "agent/guest/disks/task_refs.h"
#include "agent/guest/disks/unused.h"
#include "agent/guest/inventory/settings.h"
#include "agent/guest/rules/protection.h"
#include "agent/guest/steps/volumes.h"
#include "agent/storage/catalog.h"
#include "agent/storage/owner.h"
#include "agent/storage/private_media.h"
#include "agent/task/config.h"
#include "agent/task/start.h"
#include "backend/base/error.h"
#include "backend/base/error_reason.h"
#include "backend/base/text.h"
#include "backend/guest/refs.h"
#include "backend/storage/document.h"
#include "backend/storage/filesystem/layer.h"
#include "backend/storage/handle.h"
#include "backend/storage/snapshot.h"
#include "backend/storage/template_cache.h"
#include "backend/wire/params/volume.h"
#include "backend/wire/values/volume_name.h"

#include <string.h>

/* Parameters common to the volume methods; also the journal of a volume being created. */
#define VOLUME_NAMES(X) X(STRING, volume) X(STRING, storage) X(STRING, name)
WIRE_STRUCT(VolumeNames, volume_names, VOLUME_NAMES)

static const json_t *catalog_of(const TaskRequest *request)
{
    return task_config(request->settings).storages;
}

static gboolean open_volume(const TaskRequest *request, VolumeHandle *volume, GError **error)
{
    const char *text = volume_names(request->params).volume, *colon = strchr(text, ':');
    if (!colon)
        return wire_fail_field(
            error, WIRE_ERROR_PARAMS, "volume",
            "'%s' names no storage: use STORAGE:VOLUME, as 'gantry storage show' lists them",
            text);

    g_autofree char *storage = g_strndup(text, (gsize)(colon - text));
    if (!volume_handle_open(catalog_of(request), storage, colon + 1, volume, error))
        return FALSE;

    /* Refuse backup files, or even a protected backup could be deleted as a volume. */
    if (volume->driver->contents & STORAGE_BACKUP && storage_is_backup_path(volume->volume))
        return wire_fail_field(error, WIRE_ERROR_PARAMS, "volume",
                               "%s is not a volume, it belongs to the backups: see 'gantry "
                               "backup ls' and 'gantry backup delete'",
                               text);

    (void)guest_volumes_detect_format(&volume->address, NULL); /* deleting needs no format */
    return TRUE;
}

/* ---- creating volumes ---- */

/* Journals the volume before creating it, so that a killed task leaves no partial volume. */
static gboolean create_volume(const TaskRequest *request, const VolumeCreateParams *params,
                              const VolumeHandle *from, const Job *job, json_t **result,
                              GError **error)
{
    StorageConfig storage;
    const StorageDriver *driver =
        storage_config_find(catalog_of(request), params->storage, &storage, error);
    if (!driver)
        return FALSE;

    gboolean tree = from && from->address.format == STORAGE_TREE;
    VolumeSpec spec = {
        .name = params->name,
        .folder = (int)params->folder,
        .format = tree ? STORAGE_TREE : driver->abilities[0].format,
        .size = tree ? guest_volumes_size_limit_of_path(catalog_of(request), from->address.path)
                     : (guint64)params->size};
    if (!tree)
        (void)storage_format_from_name(storage_options(storage.parameters).format,
                                       &spec.format);
    if (params->format)
        (void)storage_format_from_name(params->format, &spec.format);
    if (from && tree != (spec.format == STORAGE_TREE))
        return wire_fail_field(error, WIRE_ERROR_PARAMS, "format",
                               "cannot convert between a disk image and a directory volume");

    /* A plain directory has no size. */
    driver = ext4_layer_pick_storage_driver(driver, spec.format, spec.size > 0);
    if (!storage_driver_check_support(driver, spec.format, STORAGE_CAN_CREATE, FALSE, error))
        return FALSE;
    if (!driver->activate(&storage, error))
        return FALSE;

    if (from &&
        !storage_check_stays_encrypted(from, catalog_of(request), storage.name, job, error))
        return FALSE;

    g_autofree char *name = driver->new_volume_name(&spec);
    if (template_cache_is_name(name))
        return wire_fail_field(error, WIRE_ERROR_PARAMS, "name",
                               "the name %s is reserved for a template's cache", spec.name);

    g_autoptr(json_t) journal = volume_names_json(&(VolumeNames){.volume = name});
    if (!storage_check_new_name_unused(driver, &storage, &spec, error))
        return FALSE;
    if (!job_save_journal(job, journal, error))
        return FALSE;

    if (!storage_create_volume(driver, &storage, &spec, from ? &(StorageOrigin){from} : NULL,
                               job, error)) {
        /* Clear the journal: a failed creation leaves no partial volume, and a volume of that
         * name may be someone else's by now. */
        (void)job_save_journal(job, NULL, NULL);
        return FALSE;
    }

    guest_volume_clear_owner(request, storage.name, name); /* an earlier volume's record */
    *result = json_pack("{s:o}", "volume", json_sprintf("%s:%s", storage.name, name));
    return TRUE; /* keep the journal: a kill before the result is written triggers a recovery */
}

static gboolean run_volume_create(const TaskRequest *request, const Job *job, json_t **result,
                                  GError **error)
{
    const VolumeCreateParams params = volume_create_params(request->params);
    return create_volume(request, &params, NULL, job, result, error);
}

static gboolean run_volume_copy_task(const TaskRequest *request, const Job *job,
                                     json_t **result, GError **error)
{
    const VolumeCopyParams params = volume_copy_params(request->params);
    const VolumeCreateParams copy = {.storage = params.storage,
                                     .name = params.name,
                                     .format = params.format,
                                     .folder = params.folder};
    g_auto(VolumeHandle) volume = {0};

    if (!open_volume(request, &volume, error))
        return FALSE;
    if (!storage_driver_check_support(volume.driver, volume.address.format, STORAGE_CAN_CLONE,
                                      FALSE, error))
        return FALSE;
    if (!guest_volumes_require_unused(request, &volume.address, error))
        return FALSE;
    if (volume.address.format == STORAGE_TREE &&
        !storage_ensure_mounted(catalog_of(request), volume.address.path, error))
        return FALSE;
    return create_volume(request, &copy, &volume, job, result, error);
}

/* Cleans up after a killed task. Volumes are created atomically, so only unfinished parts are
 * removed. A complete volume stays: on shared storage another node may have created it while
 * this one was down. Sets *exists if the volume exists. */
static gboolean remove_partial_volume(const TaskRequest *request, const char *storage,
                                      const char *volume, gboolean *exists, GError **error)
{
    StorageConfig config;
    g_autoptr(GError) failure = NULL;
    const StorageDriver *driver =
        storage_config_find(catalog_of(request), storage, &config, error);
    if (!driver)
        return FALSE;
    if (!driver->activate(&config, error))
        return FALSE;
    if (!driver->remove_partial(&config, volume, error))
        return FALSE;

    *exists = !storage_check_name_unused(driver, &config, volume, &failure);
    if (!*exists || g_error_matches(failure, WIRE_ERROR, WIRE_ERROR_STATE))
        return TRUE;
    return wire_pass(error, &failure);
}

static gboolean recover_interrupted_volume_create(const TaskRequest *request,
                                                  const json_t *journal, const Job *job,
                                                  char **outcome, GError **error)
{
    gboolean exists = FALSE;
    const VolumeNames made = volume_names(journal), asked = volume_names(request->params);
    g_auto(GStrv) origin = g_strsplit(WIRE_OR(asked, volume, ""), ":", 2);
    if (origin[0] && origin[1])
        guest_volumes_remove_temp_snapshot(catalog_of(request), origin[0], origin[1],
                                           asked.name, job);

    if (!remove_partial_volume(request, asked.storage, WIRE_OR(made, volume, ""), &exists,
                               error))
        return FALSE;

    *outcome = g_strdup(exists ? "finished: the volume exists"
                               : "the volume was not created, and nothing is left of it");
    return job_save_journal(job, NULL, error);
}

/* ---- changing existing volumes ---- */

static gboolean resize_volume(const TaskRequest *request, const VolumeHandle *volume,
                              const Job *job, GError **error)
{
    const VolumeResizeParams params = volume_resize_params(request->params);
    guint64 before = guest_volumes_size(catalog_of(request), params.volume);
    if ((volume->address.format == STORAGE_TREE &&
         !guest_disk_check_data_fits(catalog_of(request), &volume->address, params.volume,
                                     (guint64)params.size, error)) ||
        !volume->driver->resize(volume, (guint64)params.size, error))
        return FALSE;
    storage_warn_if_overcommitted(volume, before, (guint64)params.size, job);
    return TRUE;
}

static gboolean take_snapshot(const TaskRequest *request, const VolumeHandle *volume,
                              const Job *job, GError **error)
{
    const char *name = volume_snapshot_params(request->params).snapshot;
    if (storage_snapshot_check_exists(volume, name, NULL))
        return wire_fail_field(error, WIRE_ERROR_STATE, "snapshot",
                               "%s:%s has a snapshot '%s' already", volume->storage.name,
                               volume->volume, name);
    return volume->driver->snapshot(volume, name, job, error);
}

static gboolean roll_back_volume_to_snapshot(const TaskRequest *request,
                                             const VolumeHandle *volume, const Job *job,
                                             GError **error)
{
    const VolumeRollbackParams params = volume_rollback_params(request->params);
    g_autoptr(GPtrArray) newer = g_ptr_array_new_with_free_func(g_free);
    if (!storage_list_newer_snapshots(volume, params.snapshot, newer, error))
        return FALSE;
    if (!storage_check_may_drop_snapshots(newer, params.discard_newer, error))
        return FALSE;

    PTR_EACH (const char, snapshot, newer) {
        if (!volume->driver->snapshot_delete(volume, snapshot, error))
            return FALSE;
        job_warn(job, "the newer snapshot '%s' is deleted by the rollback", snapshot);
    }

    return storage_roll_back(volume, params.snapshot, job, error);
}

static gboolean delete_snapshot(const TaskRequest *request, const VolumeHandle *volume,
                                const Job *job, GError **error)
{
    return volume->driver->snapshot_delete(
        volume, volume_snapshot_delete_params(request->params).snapshot, error);
}

static gboolean delete_volume(const TaskRequest *request, const VolumeHandle *volume,
                              const Job *job, GError **error)
{
    if (template_cache_is_name(volume->volume))
        return template_cache_delete(volume, error);

    if (!volume->driver->delete_volume(&volume->storage, volume->volume, error))
        return FALSE;
    guest_volume_clear_owner(request, volume->storage.name, volume->volume);

    if (volume->address.path) /* removes an image's mark */
        (void)private_media_set_published(volume->address.path, TRUE, NULL);
    return TRUE;
}

static gboolean run_publish(const TaskRequest *request, const Job *job, json_t **result,
                            GError **error)
{
    const VolumePublishParams params = volume_publish_params(request->params);
    g_auto(VolumeHandle) volume = {0};
    if (!open_volume(request, &volume, error))
        return FALSE;

    if (!volume.address.path)
        return wire_fail_field(error, WIRE_ERROR_PARAMS, "volume", "%s is not a file",
                               params.volume);
    if (private_media_is_foreign(volume.volume, (WireStrings){0}))
        return wire_fail_field(error, WIRE_ERROR_PARAMS, "volume",
                               "%s is a pool's own upload: upload it under another name",
                               params.volume);

    return private_media_set_published(volume.address.path, !params.off, error);
}

/* The operation and handler of a task that changes a volume; stored in TaskKind.variant. */
typedef struct {
    StorageOperation operation;
    gboolean (*run)(const TaskRequest *request, const VolumeHandle *volume, const Job *job,
                    GError **error);
} TaskVariant;

/* Fails if a guest refers to a volume of this name by a path whose directory is gone. */
static gboolean check_no_stale_path_to_volume(const TaskRequest *request, const char *volume,
                                              GError **error)
{
    if (!volume_name_owner_vmid(volume, NULL))
        return TRUE;

    GuestRefsResolver resolver = task_make_path_in_use_checker(request);
    GuestSettings settings = guest_task_settings_read(request->settings);
    g_autoptr(GPtrArray) keys = g_ptr_array_new_with_free_func(g_free);
    settings.needs = &resolver;
    g_ptr_array_add(keys, guest_refs_missing_volume_lookup_key(volume));

    g_autoptr(GPtrArray) users =
        guest_refs_query_who_uses_paths(&settings, &(GuestRefsQuery){.paths = keys}, error);
    if (!users)
        return FALSE;
    if (users->pdata[0])
        return wire_fail(error, WIRE_ERROR_BUSY,
                         "%s may be the only copy of a disk of %s, whose definition has "
                         "this volume name under a directory that no longer exists: "
                         "restore that directory, or correct the guest's definition",
                         volume, (const char *)users->pdata[0]);
    return TRUE;
}

/* Checks that no guest uses the volume. The parameter `inserted` allows deleting an ISO that is
 * in use: a running VM can still read it, since QEMU has the file open. */
static gboolean check_volume_unused(const TaskRequest *request, const VolumeHandle *volume,
                                    const Job *job, GError **error)
{
    g_autoptr(GError) used = NULL;
    if (guest_volumes_require_unused(request, &volume->address, &used))
        return check_no_stale_path_to_volume(request, volume->volume, error);

    if (wire_error_code(used) != WIRE_ERROR_BUSY ||
        !volume_delete_params(request->params).inserted ||
        !g_regex_match_simple("^template/iso/[^/]+\\.iso$", volume->volume, G_REGEX_CASELESS,
                              0))
        return wire_pass(error, &used);
    job_log(job, "%s, which cannot start until the CD is ejected or the file is back",
            used->message);
    return TRUE;
}

static gboolean run_task_on_unused_volume(const TaskRequest *request, const Job *job,
                                          json_t **result, GError **error)
{
    const TaskVariant *variant = request->variant;
    g_auto(VolumeHandle) volume = {0};
    g_autoptr(json_t) journal = json_object();

    if (!open_volume(request, &volume, error))
        return FALSE;
    if (template_cache_is_name(volume.volume) && variant->operation != STORAGE_CAN_DELETE)
        return wire_fail_field(error, WIRE_ERROR_PARAMS, "volume",
                               "%s is a template's cache: it can only be copied or deleted",
                               volume.volume);
    if (!storage_driver_check_support(volume.driver, volume.address.format, variant->operation,
                                      FALSE, error))
        return FALSE;
    if (!check_volume_unused(request, &volume, job, error))
        return FALSE;
    if (!job_save_journal(job, journal, error))
        return FALSE;

    if (variant->run(request, &volume, job, error))
        return TRUE;
    (void)job_save_journal(job, NULL, NULL);
    return FALSE;
}

static gboolean recover_volume_delete(const TaskRequest *request, const json_t *journal,
                                      const Job *job, char **outcome, GError **error)
{
    gboolean exists = FALSE;
    g_auto(GStrv) names = g_strsplit(volume_delete_params(request->params).volume, ":", 2);
    if (!remove_partial_volume(request, names[0], names[1], &exists, error))
        return FALSE;
    *outcome = g_strdup(exists ? "the volume still exists: delete it again"
                               : "finished: the volume is gone");
    return job_save_journal(job, NULL, error);
}

/* Recovers by repeating the change, since a half rolled back volume is unusable. A change that
 * was already complete fails with NOT_FOUND or STATE, which is ignored. */
static gboolean recover_volume_change(const TaskRequest *request, const json_t *journal,
                                      const Job *job, char **outcome, GError **error)
{
    g_autoptr(GError) failure = NULL;
    if (!run_task_on_unused_volume(request, job, NULL, &failure) &&
        wire_error_code(failure) != WIRE_ERROR_NOT_FOUND &&
        wire_error_code(failure) != WIRE_ERROR_STATE)
        return wire_pass(error, &failure);
    *outcome = g_strdup("the interrupted change was finished");
    return job_save_journal(job, NULL, error);
}

/* ---- in the agent ---- */

/* The task locks the volume (list_volume_locks()): a second task is refused, not queued. */
static gboolean validate_volume_task_and_set_name(TaskStart *start, GError **error)
{
    const VolumeNames names = volume_names(start->params);
    const char *volume = names.volume, *confirm = volume_delete_params(start->params).confirm;
    if (confirm && g_strcmp0(confirm, volume) != 0)
        return wire_fail_reason(
            error, WIRE_REASON_NOT_CONFIRMED, WIRE_ERROR_PARAMS, "confirm",
            "wrong confirmation: the volume is %s, not %s: nothing was deleted", volume,
            confirm);

    g_autoptr(json_t) catalog = storage_catalog_build(start->agent);
    g_autofree char *owner = confirm ? volume_owner(catalog, volume) : NULL;
    if (owner && !guest_check_unprotected(start->agent, owner,
                                          "owns this volume, which can't be deleted", error))
        return FALSE;

    text_replace_with_copy(&start->object, "");
    text_replace_owned(&start->name, volume
                                         ? g_strdup(volume)
                                         : g_strdup_printf("%s:%s", names.storage, names.name));
    return TRUE;
}

static void list_volume_locks(const TaskInfo *info, GPtrArray *objects)
{
    const VolumeNames names = volume_names(info->params);
    if (names.volume)
        g_ptr_array_add(objects, g_strdup(names.volume));
    if (names.storage)
        text_array_add_printf(objects, "%s:%s", names.storage, names.name);
}

#define CHANGE(name, its_lane, operation, its_run, its_recovery)                               \
    {                                                                                          \
        .method = (name), .lane = TASK_LANE_##its_lane,                                        \
        .variant = &(const TaskVariant){STORAGE_CAN_##operation, its_run},                     \
        .check = validate_volume_task_and_set_name, .list_locks = list_volume_locks,           \
        .run = run_task_on_unused_volume, .recover = (its_recovery)                            \
    }
const TaskKind volume_task_kinds[] = {
    {.method = "volume.create",
     .lane = TASK_LANE_POWER,
     .check = validate_volume_task_and_set_name,
     .list_locks = list_volume_locks,
     .run = run_volume_create,
     .recover = recover_interrupted_volume_create},
    {.method = "volume.copy",
     .lane = TASK_LANE_BULK,
     .check = validate_volume_task_and_set_name,
     .list_locks = list_volume_locks,
     .run = run_volume_copy_task,
     .recover = recover_interrupted_volume_create},
    {.method = "volume.publish",
     .lane = TASK_LANE_POWER,
     .check = validate_volume_task_and_set_name,
     .list_locks = list_volume_locks,
     .run = run_publish},
    CHANGE("volume.resize", POWER, RESIZE, resize_volume, recover_volume_change),
    CHANGE("volume.snapshot", POWER, SNAPSHOT, take_snapshot, recover_volume_change),
    CHANGE("volume.rollback", POWER, ROLL_BACK, roll_back_volume_to_snapshot,
           recover_volume_change),
    CHANGE("volume.snapshot_delete", BULK, SNAPSHOT, delete_snapshot, recover_volume_change),
    CHANGE("volume.delete", BULK, DELETE, delete_volume, recover_volume_delete),
    {.method = NULL},
};
