#include "agent/guest/steps/volumes.h"

#include "agent/guest/disks/sizes.h"
#include "agent/guest/disks/task_refs.h"
#include "agent/guest/disks/unused.h"
#include "agent/guest/inventory/guests.h"
#include "agent/guest/inventory/settings.h"
#include "agent/guest/rules/quota.h"
#include "agent/guest/rules/room.h"
#include "agent/guest/rules/tenant.h"
#include "agent/guest/steps/template.h"
#include "agent/storage/owner.h"
#include "agent/storage/references.h"
#include "agent/store/retired.h"
#include "agent/task/agent_call.h"
#include "backend/base/error.h"
#include "backend/guest/index.h"
#include "backend/guest/migration/replicator.h"
#include "backend/ha/stored.h"
#include "backend/storage/filesystem/layer.h"
#include "backend/storage/handle.h"
#include "backend/storage/image/copy.h"
#include "backend/storage/snapshot.h"
#include "backend/storage/tree/tree.h"
#include "backend/wire/params/results.h"
#include "backend/wire/struct.h"
#include "backend/wire/values/volume_name.h"

enum { VOLUMES_MAX = 1000 /* per guest and use */ };

/* An entry of the list "volumes" in the task's recovery journal. */
#define ENTRY(X)                                                                               \
    X(STRING, storage)                                                                         \
    X(STRING, volume)                                                                          \
    X(STRING, name) X(STRING, origin_storage) X(STRING, origin_volume) X(BOOLEAN, history)
WIRE_STRUCT(Entry, entry_of, ENTRY)

char *guest_volumes_journal_and_get_name(const json_t *catalog, const VolumeLocator *address,
                                         json_t *note)
{
    g_auto(VolumeHandle) volume = {0};
    if (!volume_handle_from_locator(catalog, address, &volume, NULL))
        volume_handle_init_unmanaged(address, &volume);
    if (note && !volume.adhoc &&
        storage_driver_check_support(volume.driver, address->format, STORAGE_CAN_DELETE, FALSE,
                                     NULL))
        json_array_append_new(note, json_pack("{s:s,s:s}", "storage", volume.storage.name,
                                              "volume", volume.volume));
    return volume_handle_display_name(&volume);
}

/* ---- creating and releasing ---- */

/* Adds the paths in the saved and live definitions of the task's guest, and in its snapshots. A
 * guest that is being created has none. */
static gboolean collect_own_paths(const GuestVolumes *volumes, GuestRefs *refs, GError **error)
{
    const TaskRequest *request = volumes->request;
    const GuestDriver *driver = guest_driver_for_guest_id(request->object);
    const GuestSettings settings = guest_task_settings_read(request->settings);
    g_autoptr(GError) failure = NULL;

    for (int saved = FALSE; saved <= TRUE; saved++) {
        g_autofree char *definition =
            driver->get_definition(&settings, request->native, saved, &failure);
        if (g_error_matches(failure, WIRE_ERROR, WIRE_ERROR_NOT_FOUND))
            return TRUE;
        if (!definition)
            return wire_pass(error, &failure);
        if (!driver->collect_definition_paths(definition, refs, error))
            return FALSE;
    }

    const GuestReplicator *replicator = guest_replicator_for_kind(driver->kind);
    if (!replicator->records)
        return TRUE;

    g_autofree char *snapshots = replicator->records(request->native, &failure);
    if (failure) /* a damaged snapshot must not prevent a restore */
        job_warn(volumes->job, "cannot read the snapshots of %s: %s", request->name,
                 failure->message);
    if (snapshots) /* in JSON text, an escaped line break ends a path too */
        guest_refs_add_paths_from_text(refs, g_strdelimit(snapshots, "\\", ' '));
    return TRUE;
}

/* Returns a new array of the storage's volumes that the task's guest refers to, missing or not.
 */
static json_t *list_referenced_volumes(const GuestVolumes *volumes, const StorageDriver *driver,
                                       const StorageConfig *storage, GError **error)
{
    g_autoptr(GuestRefs) refs = guest_refs_new_path_index(NULL);
    guest_refs_set_current_path_user(refs, volumes->guest);
    if (!collect_own_paths(volumes, refs, error))
        return NULL;

    json_t *referenced = json_array();
    g_autofree char *paths = guest_refs_serialize_used_paths(refs);
    SPLIT_EACH (path, paths, "\n") {
        g_autofree char *volume = driver->volume_for_location(storage, path);
        if (volume)
            wire_array_add(referenced, volume);
    }
    return referenced;
}

/* Looks both inside and outside a VM's folder: in Proxmox's API the two have the same name. */
static gboolean is_name_referenced(const GuestVolumes *volumes, const json_t *own,
                                   const StorageDriver *driver, const char *storage,
                                   VolumeSpec spec)
{
    const int folders[] = {0, volume_name_owner_vmid(spec.name, NULL)};
    for (size_t i = 0; i < G_N_ELEMENTS(folders); i++) {
        spec.folder = folders[i];
        g_autofree char *volume = driver->new_volume_name(&spec);
        if (wire_array_has(own, volume) ||
            volume_references_find_guest(volumes->catalog, storage, volume, 0))
            return TRUE;
    }
    return FALSE;
}

/* The agent's index also has other guests' snapshots and live disks, replicas, and definitions
 * that have not reached the store yet. */
static gboolean is_name_in_index(const GuestVolumes *volumes, const StorageDriver *driver,
                                 const StorageConfig *storage, const VolumeSpec *spec)
{
    const TaskRequest *request = volumes->request;
    const GuestSettings settings = guest_task_settings_read(request->settings);
    if (!settings.agent_socket)
        return FALSE;

    g_autofree char *volume = driver->new_volume_name(spec);
    g_autofree char *path = driver->volume_path(storage, volume, spec->format);
    return guest_index_is_path_named(settings.agent_socket,
                                     guest_driver_for_guest_id(request->object)->kind,
                                     request->native, path);
}

/* Finds the index after the last disk that the guest has lost on this storage. */
static gboolean find_first_disk_index(const GuestVolumes *volumes, const StorageDriver *driver,
                                      const StorageConfig *storage, int *first, GError **error)
{
    const TaskRequest *request = volumes->request;
    if (!guest_task_settings_read(request->settings).agent_socket)
        return TRUE;

    g_autoptr(json_t) answer = task_call_agent(
        request, "cluster.guests", json_pack("{s:[s]}", "named", volumes->guest), error);
    if (!answer)
        return FALSE;

    const int number = guest_number_in_id(volumes->guest);
    STRINGS_EACH (path, cluster_guests_result(answer).former_volumes) {
        g_autofree char *volume = driver->volume_for_location(storage, path);
        if (volume)
            *first = MAX(*first, guest_volume_parse_disk_index(path, number) + 1);
    }
    return TRUE;
}

/* Returns the first new volume name for this guest and use that the storage lacks and nothing
 * refers to. */
static char *find_free_name(const StorageDriver *driver, const StorageConfig *storage,
                            const GuestVolumes *volumes, const char *use, VolumeSpec spec,
                            GError **error)
{
    g_autoptr(json_t) own = list_referenced_volumes(volumes, driver, storage, error);
    if (!own)
        return NULL;

    int first = 0;
    if (g_str_equal(use, "disk") &&
        !find_first_disk_index(volumes, driver, storage, &first, error))
        return NULL;

    g_autofree char *owner = g_strdelimit(g_strdup(volumes->guest), "/", '-');
    for (int number = first; number < first + VOLUMES_MAX; number++) {
        g_autofree char *name = g_strdup_printf("%s-%s-%d", owner, use, number);
        spec.name = name;
        g_autofree char *volume = driver->new_volume_name(&spec);
        g_autofree char *whole = g_strconcat(storage->name, ":", volume, NULL);
        if (volume_has_owner_record(volumes->catalog, whole) ||
            is_name_referenced(volumes, own, driver, storage->name, spec))
            continue;

        g_autoptr(GError) failure = NULL;
        if (!storage_check_new_name_unused(driver, storage, &spec, &failure)) {
            if (g_error_matches(failure, WIRE_ERROR, WIRE_ERROR_STATE))
                continue;
            return wire_pass_null(error, &failure);
        }

        /* Last, since it asks the agent. */
        if (!is_name_in_index(volumes, driver, storage, &spec))
            return g_steal_pointer(&name);
    }
    return wire_fail_null(error, WIRE_ERROR_LIMIT,
                          "storage %s has %d volumes named %s-%s already, which is the limit",
                          storage->name, VOLUMES_MAX, owner, use);
}

/* Journals a volume. For a copy it also records the origin, where a killed task may leave a
 * temporary snapshot. */
static gboolean record_volume_in_journal(GuestVolumes *volumes, const StorageConfig *storage,
                                         const char *volume, const char *name,
                                         const StorageOrigin *from, GError **error)
{
    const VolumeHandle *origin = from ? from->volume : NULL;
    Entry entry = {
        .storage = storage->name, .volume = volume, .history = from && from->history};
    if (origin && origin->driver->begin_linked_clone) {
        entry.name = name;
        entry.origin_storage = origin->storage.name;
        entry.origin_volume = origin->volume;
    }

    json_array_append_new(json_object_get(volumes->note, "volumes"), entry_of_json(&entry));
    return job_save_journal(volumes->job, volumes->note, error);
}

void guest_volumes_warn_if_size_unenforced(const Job *job, const StorageDriver *driver,
                                           const StorageConfig *storage, const char *volume,
                                           guint64 size)
{
    g_autofree char *text = g_format_size_full(size, G_FORMAT_SIZE_IEC_UNITS);
    if (size &&
        !storage_driver_check_support(driver, STORAGE_TREE, STORAGE_CAN_RESIZE, FALSE, NULL))
        job_warn(
            job,
            "%s:%s is not limited to %s: on a %s storage a container can fill all free "
            "space; for a limit, use an image file (--format raw) or another kind of storage",
            storage->name, volume, text, driver->kind);
}

/* Returns the size limit for a copy of a container's volume. The copy of a full volume gets
 * extra space for the clone's new host name and keys. */
static guint64 size_limit_for_volume_copy(const GuestVolumes *volumes, const VolumeHandle *from)
{
    const guint64 headroom = 8 << 20;
    g_autofree char *name = volume_handle_display_name(from);
    if (from->adhoc)
        return guest_volumes_size_limit_of_path(volumes->catalog, from->address.path);
    if (!from->size || from->used < from->size - MIN(from->size / 10, headroom) ||
        volume_is_owned_by(volumes->catalog, name, volumes->guest))
        return from->size;

    job_warn(volumes->job, "volume %s is full, so its copy is 8 MiB larger", name);
    return from->size + headroom;
}

static gboolean measure_footprint_once(GuestVolumes *volumes, GError **error)
{
    if (volumes->before)
        return TRUE;

    const TaskRequest *request = volumes->request;
    const GuestSettings settings = guest_task_settings_read(request->settings);
    const GuestContext guest = {.driver = guest_driver_for_guest_id(request->object),
                                .settings = &settings,
                                .catalog = volumes->catalog,
                                .id = request->object,
                                .native = request->native};
    volumes->before = guest_footprint_measure(&guest, TRUE, error);
    if (!volumes->before)
        return FALSE;

    volumes->after = guest_footprint_copy(volumes->before);
    return TRUE;
}

/* Returns a name (g_free) that stands for a new volume in the footprint. */
static char *make_placeholder(const char *use)
{
    g_autofree char *unique = g_uuid_string_random();

    return g_strdup_printf("new-%s-%s", use, unique);
}

gboolean guest_volumes_admit_size(GuestVolumes *volumes, const char *where, guint64 bytes,
                                  GError **error)
{
    if (!guest_quota_has_disk_limit(volumes->request))
        return TRUE;
    if (!measure_footprint_once(volumes, error))
        return FALSE;

    if (where && bytes && ext4_layer_is_container_mount(where))
        bytes = ext4_layer_choose_volume_size(bytes, 0);

    g_autofree char *name = where ? g_strdup(where) : make_placeholder("space");
    guest_footprint_set_volume(volumes->after, volumes->catalog, name, bytes);
    return guest_quota_admit(volumes->request, volumes->before, volumes->after, volumes->plan,
                             error);
}

/* Gives a container's volume a size if it has none. origin may be NULL. */
static gboolean admit_new_volume(GuestVolumes *volumes, const char *placeholder,
                                 VolumeSpec *spec, const StorageOrigin *origin, GError **error)
{
    if (spec->format == STORAGE_TREE && !spec->size)
        spec->size = ext4_layer_choose_volume_size(spec->capacity, 0);

    guint64 now = 0, then = 0;
    if (origin && spec->format != STORAGE_TREE) {
        now = origin->volume->size;
        if (!now && !storage_image_size(&origin->volume->address, &now, error))
            return FALSE;
    }
    if (origin && origin->snapshot &&
        !storage_snapshot_size(origin->volume, origin->snapshot, &then, error))
        return FALSE;

    const guint64 copied = MAX(now, then);
    return guest_volumes_admit_size(volumes, placeholder, MAX(spec->size, copied), error);
}

/* Finds the most that a new volume takes once it is filled. from may be NULL. */
static gboolean estimate_volume(const VolumeSpec *spec, const VolumeHandle *from,
                                guint64 *bytes, GError **error)
{
    *bytes = spec->size ? spec->size : spec->capacity;
    if (!from)
        return TRUE;

    if (spec->format == STORAGE_TREE && !spec->size)
        return dir_tree_disk_usage(from->address.path, bytes, error);

    *bytes = MAX(*bytes, from->size);
    if (*bytes)
        return TRUE;
    return storage_image_size(&from->address, bytes, error);
}

void guest_volumes_plan_space(GuestVolumes *volumes, const char *storage, guint64 bytes)
{
    if (!volumes->needs)
        volumes->needs = json_object();
    guest_room_add_need(volumes->needs, storage, bytes);
}

static void plan_volume(GuestVolumes *volumes, const char *storage, const VolumeSpec *spec,
                        const StorageOrigin *origin)
{
    if (origin && origin->linked)
        return;

    guint64 bytes = 0;
    g_autoptr(GError) failure = NULL;
    if (!estimate_volume(spec, origin ? origin->volume : NULL, &bytes, &failure)) {
        job_warn(volumes->job, "cannot tell whether storage %s has enough free space: %s",
                 storage, failure->message);
        return;
    }

    guest_volumes_plan_space(volumes, storage, bytes);
}

void guest_volumes_warn_of_shortages(const GuestVolumes *volumes)
{
    g_autoptr(json_t) shortages = guest_room_list_shortages(volumes->catalog, volumes->needs);

    JSON_EACH (shortage, shortages)
        job_warn(volumes->job, "%s", json_string_value(shortage));
}

gboolean guest_volumes_check_planned_room(const GuestVolumes *volumes, GError **error)
{
    JSON_MEMBERS (name, need, volumes->needs) {
        StorageConfig storage;
        const StorageDriver *driver =
            storage_config_find(volumes->catalog, name, &storage, error);
        if (!driver)
            return FALSE;

        /* Only thick LVM takes all the space at once. The others are refused when full. */
        const VolumeSpec spec = {.size = (guint64)json_integer_value(need),
                                 .reserve = g_str_equal(driver->kind, "lvm") ? 0 : 1};
        if (!storage_check_free_space(driver, &storage, &spec, error))
            return FALSE;
    }

    guest_volumes_warn_of_shortages(volumes);
    return TRUE;
}

/* root: NULL unless the volume is a container's root. */
static gboolean create_volume(const StorageDriver *driver, const StorageConfig *storage,
                              const VolumeSpec *spec, const StorageOrigin *origin,
                              GuestDiskSpec *root, const Job *job, GError **error)
{
    if (root && root->is_from_cache)
        return guest_template_copy_cache(driver, storage, spec, origin, root, job, error);
    return storage_create_volume(driver, storage, spec, origin, job, error);
}

static gboolean make_volume(GuestVolumes *volumes, const StorageDriver *driver,
                            const StorageConfig *storage, const char *use, VolumeSpec spec,
                            const StorageOrigin *origin, GuestDiskSpec *root,
                            VolumeLocator *address, GError **error)
{
    GuestKind kind;
    if (volumes->in_folder && g_str_equal(use, "disk"))
        (void)guest_id_parse(volumes->guest, &kind, &spec.folder);
    g_autofree char *name = find_free_name(driver, storage, volumes, use, spec, error);
    if (!name)
        return FALSE;

    spec.name = name;
    g_autofree char *volume = driver->new_volume_name(&spec);
    if (!record_volume_in_journal(volumes, storage, volume, name, origin, error))
        return FALSE;

    job_log(volumes->job, "creating %s:%s", storage->name, volume);
    g_autoptr(GError) failure = NULL;
    if (create_volume(driver, storage, &spec, origin, root, volumes->job, &failure)) {
        if (spec.format == STORAGE_TREE)
            guest_volumes_warn_if_size_unenforced(volumes->job, driver, storage, volume,
                                                  spec.size);
        return driver->locate(storage, volume, address, error);
    }

    /* Another process took the name first, so this task must not remove that volume. */
    json_t *list = json_object_get(volumes->note, "volumes");
    if (g_error_matches(failure, WIRE_ERROR, WIRE_ERROR_STATE) &&
        json_array_remove(list, json_array_size(list) - 1) == 0)
        (void)job_save_journal(volumes->job, volumes->note, NULL);
    return wire_pass(error, &failure);
}

/* At most one of origin and root is not NULL. */
static gboolean admit_and_make_volume(GuestVolumes *volumes, const char *storage,
                                      const char *use, VolumeSpec spec,
                                      const StorageOrigin *origin, GuestDiskSpec *root,
                                      VolumeLocator *address, GError **error)
{
    StorageConfig config;
    StorageContent content = spec.format == STORAGE_TREE ? STORAGE_ROOTDIR : STORAGE_IMAGES;
    const StorageDriver *driver =
        guest_volumes_find_storage(volumes->catalog, storage, content, &config, error);
    if (!driver || !driver->activate(&config, error))
        return FALSE;
    const gboolean counts = guest_quota_has_disk_limit(volumes->request);
    const gboolean needs_size =
        spec.format == STORAGE_TREE &&
        (counts || (origin && guest_tenant_needs_size_limit(volumes->request)));
    spec.image |= needs_size; /* a plain directory has no size limit */
    /* An NFS server takes the root user of an unprivileged container for an ordinary user, who
     * cannot give files their owners. */
    spec.image |= spec.filled_by_owner && spec.uid && g_str_equal(driver->kind, "nfs");
    driver = ext4_layer_pick_storage_driver(driver, spec.format, spec.image);
    if (!storage_can_make_format(driver, &config, spec.format))
        spec.format = driver->abilities[0].format;
    if (!storage_check_guest_access(driver, &config, &spec, error))
        return FALSE;

    const VolumeHandle *from = origin ? origin->volume : NULL;
    if (from && spec.format == STORAGE_TREE && !spec.size)
        spec.size = size_limit_for_volume_copy(volumes, from);
    if (from && needs_size && !spec.size) {
        guint64 used = 0, needed = 0;
        if (!ext4_layer_estimate_space_for_tree(from->address.path, &used, &needed, error))
            return FALSE;
        spec.size = ext4_layer_choose_volume_size(spec.capacity, needed);
    }

    if (counts && spec.size && spec.format == STORAGE_TREE &&
        ext4_layer_uses_raw_volumes(driver))
        spec.size =
            ext4_layer_choose_volume_size(spec.size, 0); /* as the layer will round it */

    g_autofree char *placeholder = make_placeholder(use);
    if (counts && !admit_new_volume(volumes, placeholder, &spec, origin, error))
        return FALSE;
    if (volumes->plan) {
        /* A directory takes only what its files need. */
        if (spec.format == STORAGE_TREE && spec.reserve && !ext4_layer_uses_raw_volumes(driver))
            spec.capacity = spec.reserve;
        plan_volume(volumes, config.name, &spec, origin);
        return TRUE;
    }

    g_auto(TemplateCache) cache = {0};
    if (root) {
        if (!guest_template_open_cache(volumes, driver, &config, &spec, root->archive, &cache,
                                       error))
            return FALSE;
        root->is_from_cache = cache.origin.volume != NULL;
        origin = root->is_from_cache ? &cache.origin : NULL;
    }

    if (make_volume(volumes, driver, &config, use, spec, origin, root, address, error))
        return TRUE;

    if (counts) /* the caller may try again */
        guest_footprint_set_volume(volumes->after, volumes->catalog, placeholder, 0);
    return FALSE;
}

gboolean guest_volumes_copy(GuestVolumes *volumes, const char *storage, const char *use,
                            VolumeSpec spec, const StorageOrigin *origin,
                            VolumeLocator *address, GError **error)
{
    return admit_and_make_volume(volumes, storage, use, spec, origin, NULL, address, error);
}

gboolean guest_volumes_create_root(GuestVolumes *volumes, const char *storage, VolumeSpec spec,
                                   GuestDiskSpec *root, VolumeLocator *address, GError **error)
{
    return admit_and_make_volume(volumes, storage, "disk", spec, NULL, root, address, error);
}

gboolean guest_volumes_create(GuestVolumes *volumes, const char *storage, const char *use,
                              VolumeSpec spec, const VolumeLocator *from,
                              VolumeLocator *address, GError **error)
{
    g_auto(VolumeHandle) image = {0};
    const StorageOrigin origin = {&image};
    if (from)
        volume_handle_init_unmanaged(from, &image);
    return guest_volumes_copy(volumes, storage, use, spec, from ? &origin : NULL, address,
                              error);
}

void guest_volumes_remove_temp_snapshot(const json_t *catalog, const char *storage,
                                        const char *volume, const char *name, const Job *job)
{
    g_auto(VolumeHandle) origin = {0};
    g_autoptr(GError) failure = NULL;
    if ((!volume_handle_open(catalog, storage, volume, &origin, &failure) ||
         !storage_remove_clone_leftovers(&origin, name, &failure)) &&
        wire_error_code(failure) != WIRE_ERROR_NOT_FOUND)
        job_fall_short(job, "a temporary snapshot of %s:%s is left: %s", storage, volume,
                       failure->message);
}

/* Removes the snapshots of a rootfs in a directory storage. They are not removed with the
 * rootfs, and may exist without it. */
static gboolean delete_rootfs_snapshots(const StorageDriver *driver,
                                        const StorageConfig *storage, const char *volume,
                                        GError **error)
{
    if (storage->base != &storage_driver_dir || !g_str_has_prefix(volume, "rootdir/"))
        return TRUE;

    g_auto(VolumeHandle)
        tree = {driver,
                *storage,
                g_strdup(volume),
                {STORAGE_AT_FILE, driver->volume_path(storage, volume, STORAGE_TREE), NULL,
                 STORAGE_TREE}};
    g_autoptr(GPtrArray) names = driver->snapshots(&tree, error);
    PTR_EACH (const char, name, names)
        if (!driver->snapshot_delete(&tree, name, error))
            return FALSE;
    return names != NULL;
}

gboolean guest_volumes_delete_journal_listed(const TaskRequest *request, const json_t *note,
                                             const Job *job, GError **error)
{
    /* A failover must not find a definition whose disk is gone. */
    if (json_array_size(json_object_get(note, "volumes")) &&
        !ha_stored_ensure(request->native, error))
        return FALSE;

    const json_t *catalog = json_object_get(request->settings, "storages");
    if (!guest_template_recover(catalog, note, error))
        return FALSE;

    WIRE_EACH (entry_of, entry, json_object_get(note, "volumes")) {
        StorageConfig config;
        g_auto(VolumeLocator) address = {0};
        g_autoptr(GError) user = NULL;
        const char *volume = WIRE_OR(entry, volume, "");
        const StorageDriver *driver =
            storage_config_find(catalog, WIRE_OR(entry, storage, ""), &config, error);
        if (!driver)
            return FALSE;

        if (entry.origin_storage && entry.origin_volume && entry.name)
            guest_volumes_remove_temp_snapshot(catalog, entry.origin_storage,
                                               entry.origin_volume, entry.name, job);

        /* The volume may have come into use since it was journaled. */
        if (driver->locate(&config, volume, &address, NULL) &&
            !guest_volumes_require_unused(request, &address, &user)) {
            if (!g_error_matches(user, WIRE_ERROR, WIRE_ERROR_BUSY))
                return wire_pass(error, &user);
            job_warn(job, "%s:%s is kept: %s", config.name, volume, user->message);
            continue;
        }

        if (entry.history && !delete_rootfs_snapshots(driver, &config, volume, error))
            return FALSE;
        if (!driver->delete_volume(&config, volume, error))
            return FALSE;
        guest_volume_clear_owner(request, config.name, volume);
        job_log(job, "removed %s:%s", config.name, volume);
    }
    return TRUE;
}

static gboolean check_volume_unused(const TaskRequest *request, const VolumeLocator *address,
                                    GuestRefsQuery query, GError **error)
{
    GuestRefsResolver resolver = task_make_path_in_use_checker(request);
    GuestSettings settings = guest_task_settings_read(request->settings);
    g_autoptr(GPtrArray) paths = g_ptr_array_new_with_free_func(g_free);
    settings.needs = &resolver;
    g_ptr_array_add(paths, volume_locator_to_absolute_path(address));
    query.paths = paths;

    return guest_refs_check_paths_unused(&settings, &query, error);
}

gboolean guest_volumes_require_unused(const TaskRequest *request, const VolumeLocator *address,
                                      GError **error)
{
    return check_volume_unused(request, address, (GuestRefsQuery){0}, error);
}

gboolean guest_volumes_check_unused_by_others(const TaskRequest *request,
                                              const VolumeLocator *address, GError **error)
{
    return check_volume_unused(
        request, address,
        (GuestRefsQuery){.kind = guest_driver_for_guest_id(request->object)->kind,
                         .native = request->native},
        error);
}
