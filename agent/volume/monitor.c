#include "agent/volume/monitor.h"

#include "agent/core/alarms.h"
#include "agent/core/inventory.h"
#include "agent/core/worker.h"
#include "agent/guest/disks/refs.h"
#include "agent/guest/inventory/guests_private.h"
#include "agent/guest/inventory/settings.h"
#include "agent/guest/rules/admission.h"
#include "agent/rpc/request.h"
#include "agent/storage/catalog.h"
#include "agent/storage/owner.h"
#include "agent/storage/query.h"
#include "agent/storage/references.h"
#include "agent/store/paths.h"
#include "agent/task/manager.h"
#include "agent/volume/usage.h"
#include "backend/guest/migration/replicated.h"
#include "backend/storage/document.h"
#include "backend/storage/drivers/files.h"
#include "backend/storage/filesystem/layer.h"
#include "backend/storage/handle.h"
#include "backend/storage/template_cache.h"
#include "backend/wire/message.h"
#include "backend/wire/params/results.h"
#include "backend/wire/params/volume.h"
#include "backend/wire/values/volume_name.h"

enum { FIRST_SECONDS = 3, EVERY_SECONDS = 30, LIST_SECONDS = 20, DEADLINE = 25000 /* ms */ };
enum { ROUNDS_PER_DAY = 86400 / EVERY_SECONDS };
enum { FULL_RAISE = 90, FULL_CLEAR = 85 /* percent */ };

struct VolumeMonitor {
    Agent *agent;
    VolumeUsage *usage;
    guint rounds, timer, records_watch, guests_watch, index_watch;
    gboolean is_index_renewed; /* no guest has changed since */
    gint64 started;            /* seconds since 1970 */
    json_t *seen;    /* set of storages whose orphans from before `started` have records */
    json_t *limited; /* STORAGE:VOLUME -> the id of the container that uses it */
};

typedef struct {
    VolumeMonitor *survey;
    char *storage;
    json_t *catalog; /* read before listing volumes, so records added later are not dropped */
    json_t *expired; /* the worker adds the templates' caches that are to go */
} Listing;

static void volume_list_query_free(gpointer data)
{
    Listing *listing = data;
    g_free(listing->storage);
    json_decref(listing->catalog);
    json_decref(listing->expired);
    g_free(listing);
}

static void commit_volume_owner(const Agent *agent, const char *volume, const char *guest)
{
    store_commit(agent->store, volume_record_build_transaction(agent, volume, guest, NULL),
                 NULL, NULL);
}

/* ---- processing one storage's listing ---- */

static void update_volume_full_alarm(const VolumeMonitor *survey, const char *name,
                                     VolumeItem volume)
{
    const Guest *guest =
        guest_table_find(survey->agent->guests, wire_get_string(survey->limited, name, ""));
    double percent =
        volume.size > 0 ? 100 * (double)volume.allocation / (double)volume.size : 0;

    if (guest && percent >= FULL_RAISE)
        alarms_raise(survey->agent->alarms, EVENT_WARNING, PROBLEM_VOLUME_FULL, name, guest->id,
                     "volume %s of %s is %.0f%% full: delete files in the container, or grow "
                     "it with 'gantry guest disk-resize'",
                     name, guest->summary->name, MIN(percent, 100));
    else if (percent < FULL_CLEAR)
        alarms_clear(survey->agent->alarms, PROBLEM_VOLUME_FULL, name);
}

/* Returns TRUE if the volume is an orphan that had no owner record. The commit of the record
 * may fail, so the caller must check again later. */
static gboolean record_owner_of_orphaned_volume(const Agent *agent, const json_t *catalog,
                                                const char *volume)
{
    g_autofree char *owner = volume_owner(NULL, volume);
    if (!owner || volume_owner_guest_exists(agent->store, owner))
        return FALSE;
    if (volume_record_find(catalog, volume).volume)
        return FALSE;

    commit_volume_owner(agent, volume, owner);
    return TRUE;
}

static gpointer run_volume_list(gpointer data, GError **error)
{
    const Listing *listing = data;
    json_t *answer =
        storage_run_query("list", listing->storage, listing->catalog, LIST_SECONDS, error);

    WIRE_EACH (volume_item, volume, storage_show_result(answer).volumes)
        if (template_cache_has_expired(listing->storage, volume.name))
            wire_array_add_printf(listing->expired, "%s:%s", listing->storage, volume.name);
    return answer;
}

static void on_deletion_started(const json_t *result, const GError *error, gpointer user)
{
    if (error)
        g_debug("the cache of a template cannot expire yet: %s", error->message);
}

static void delete_expired_caches(const Listing *listing)
{
    STRINGS_EACH (volume, wire_strings_from_json(listing->expired)) {
        const VolumeDeleteParams params = {.volume = volume, .confirm = volume};
        request_dispatch_as_agent(listing->survey->agent, "cache", "volume.delete",
                                  volume_delete_params_json(&params), on_deletion_started,
                                  NULL);
    }
}

static void on_volumes_listed(gpointer result, const GError *error, gpointer user)
{
    const Listing *listing = user;
    g_autoptr(json_t) answer = result, present = json_object();
    if (!answer)
        return;

    delete_expired_caches(listing);

    const VolumeMonitor *survey = listing->survey;
    const gboolean is_new = !json_object_get(survey->seen, listing->storage);
    g_autoptr(json_t) current = is_new ? storage_catalog_build(survey->agent) : NULL;

    gboolean is_recording = FALSE;
    const StorageShowResult shown = storage_show_result(answer);
    WIRE_EACH (volume_item, volume, shown.volumes) {
        g_autofree char *name = g_strconcat(listing->storage, ":", volume.name, NULL);
        json_object_set(present, name, volume.json);
        update_volume_full_alarm(survey, name, volume);
        if (is_new && volume.modified < survey->started)
            is_recording |= record_owner_of_orphaned_volume(survey->agent, current, name);
    }
    if (!is_recording)
        wire_set_boolean(survey->seen, listing->storage, TRUE);

    if (shown.more)
        return;
    WIRE_EACH (volume_record, known,
               storage_document(json_object_get(listing->catalog, listing->storage)).volumes) {
        if (known.elsewhere || json_object_get(present, known.volume))
            continue;

        /* The record of one missing volume may still protect a replica's data. */
        if ((known.replica || known.lender) && guest_has_replication_claim_file(known.guest))
            continue;

        commit_volume_owner(survey->agent, known.volume, NULL);
    }
}

/* ---- the index of references ---- */

static gpointer run_index_renewal(gpointer settings, GError **error)
{
    g_autoptr(GuestRefs) refs =
        guest_refs_collect_local_used_paths(settings, NULL, GUEST_KIND_VM, NULL, error);
    return refs ? json_object() : NULL;
}

static void on_index_renewed(gpointer result, const GError *error, gpointer user)
{
    json_decref(result); /* the next query meets any failure again, and reports it */
}

/* Reads the changed guests ahead of the next query: see backend/guest/index.h. */
static void renew_index(VolumeMonitor *survey)
{
    if (survey->is_index_renewed)
        return;

    survey->is_index_renewed = TRUE;
    const GuestSettings settings = agent_get_guest_settings(survey->agent);
    worker_submit(survey->agent->workers,
                  &(WorkerJob){.key = "index of references",
                               .deadline = GUEST_REFS_DEADLINE,
                               .run = run_index_renewal,
                               .data = g_memdup2(&settings, sizeof settings),
                               .free_data = g_free,
                               .free_result = wire_json_free,
                               .done = on_index_renewed});
}

static void on_guest_changed(const char *path, const StoreDocument *document, guint64 revision,
                             gpointer user)
{
    VolumeMonitor *survey = user;
    survey->is_index_renewed = FALSE;
}

/* ---- one survey round ---- */

/* Adds the guest's size-limited volumes to survey->limited, and their storages to `due`. */
static void scan_guest_volumes(const VolumeMonitor *survey, Guest *guest, const json_t *catalog,
                               json_t *due)
{
    gboolean has_trees = guest->driver->volume_format == STORAGE_TREE;
    /* After a failover, the old node's copy of the guest briefly has another number. Skip it:
     * its volumes become the replica of the guest that kept the number. */
    if (guest->former_number &&
        guest_is_replicated_under_number(guest->former_number, guest->summary->native))
        return;

    g_autofree char *files =
        has_trees || guest->former_number
            ? guest_table_get_guest_file_paths(survey->agent->guests, guest->number)
            : NULL;
    if (!files)
        return;

    SPLIT_EACH (path, files, "\n") {
        StorageConfig config;
        g_autofree char *volume = NULL;
        const char *storage = storage_name_for_location(catalog, path, &volume);
        const StorageDriver *driver =
            storage ? storage_config_find_even_if_down(catalog, storage, &config, NULL) : NULL;
        if (!driver || !volume_name_owner_vmid(volume, NULL))
            continue;

        g_autofree char *name = g_strconcat(storage, ":", volume, NULL);
        /* Claim a volume named after the guest's former number, except on shared storage, where
         * the guest that now has that number may use it too. */
        if (volume_name_owner_vmid(volume, NULL) == guest->former_number &&
            !storage_config_is_shared(driver, &config))
            commit_volume_owner(survey->agent, name, guest->id);
        if (has_trees && (ext4_layer_is_container_mount(path) ||
                          storage_driver_check_support(driver, STORAGE_TREE, STORAGE_CAN_RESIZE,
                                                       FALSE, NULL))) {
            json_object_set_new(survey->limited, name, json_string(guest->id));
            wire_set_boolean(due, storage, TRUE);
        }
    }

    if (!store_unwritable_reason(survey->agent->store))
        guest->former_number = 0;
}

static void start_volume_listing_in_worker(VolumeMonitor *survey, const char *storage,
                                           const json_t *catalog)
{
    const StorageItem shown =
        storage_item(inventory_find(survey->agent->inventory, OBJECT_STORAGE, storage));
    if (g_strcmp0(shown.state, "available") != 0)
        return;

    Listing *listing = g_new(Listing, 1);
    *listing = (Listing){survey, g_strdup(storage), json_deep_copy(catalog), json_array()};
    g_autofree char *key = g_strconcat("survey of ", storage, NULL);
    worker_submit(survey->agent->workers, &(WorkerJob){.key = key,
                                                       .deadline = DEADLINE,
                                                       .run = run_volume_list,
                                                       .data = listing,
                                                       .free_data = volume_list_query_free,
                                                       .free_result = wire_json_free,
                                                       .done = on_volumes_listed,
                                                       .user = listing});
}

static gboolean on_volume_scan_timer(gpointer user)
{
    VolumeMonitor *survey = user;
    const Agent *agent = survey->agent;
    if (!agent->guests || !guest_table_is_complete(agent->guests) ||
        !store_has_all_documents(agent->store, NULL))
        return G_SOURCE_CONTINUE;

    survey->timer = g_timeout_add_seconds(EVERY_SECONDS, on_volume_scan_timer, survey);
    renew_index(survey);

    g_autoptr(json_t) catalog = storage_catalog_build(agent), due = json_object(),
                      before = survey->limited;
    g_autoptr(GList) guests = g_hash_table_get_values(agent->guests->by_id);
    survey->limited = json_object();
    for (const GList *item = guests; item; item = item->next)
        scan_guest_volumes(survey, item->data, catalog, due);

    JSON_MEMBERS (volume, unused, before) {
        if (!json_object_get(survey->limited, volume))
            alarms_clear(agent->alarms, PROBLEM_VOLUME_FULL, volume);
    }

    const gboolean lists_all = ++survey->rounds % ROUNDS_PER_DAY == 0;
    JSON_MEMBERS (name, document, catalog) {
        const StorageDocument storage = storage_document(document);
        const StorageDriver *driver = storage_driver_find(storage.kind);
        gboolean is_due = driver && (lists_all || !json_object_get(survey->seen, name)) &&
                          (storage_allows_content(document, driver, STORAGE_IMAGES) ||
                           storage_allows_content(document, driver, STORAGE_ROOTDIR));
        if (is_due || json_object_get(due, name) || storage.volumes)
            start_volume_listing_in_worker(survey, name, catalog);
    }
    return G_SOURCE_REMOVE;
}

/* Reloads the settings passed to tasks: they include each volume's ownership record, and
 * whether its guest exists. */
static void on_store_changed(const char *path, const StoreDocument *document, guint64 revision,
                             gpointer user)
{
    const Agent *agent = user;
    const char *rest;
    if (agent->tasks && (!guest_store_path_parse(path, &rest) || (!document && !*rest)))
        task_manager_reload_settings(agent->tasks);
}

VolumeMonitor *volume_monitor_new(Agent *agent)
{
    VolumeMonitor *survey = g_new(VolumeMonitor, 1);
    *survey = (VolumeMonitor){
        .agent = agent,
        .usage = volume_usage_new(agent),
        .timer = g_timeout_add_seconds(FIRST_SECONDS, on_volume_scan_timer, survey),
        .started = wire_now_unix_seconds(),
        .seen = json_object(),
        .limited = json_object()};
    survey->records_watch =
        store_watch(agent->store, VOLUME_RECORDS_FOLDER, on_store_changed, agent, NULL);
    survey->guests_watch =
        store_watch(agent->store, GUEST_DOCUMENTS_FOLDER, on_store_changed, agent, NULL);
    survey->index_watch =
        store_watch(agent->store, GUEST_DOCUMENTS_FOLDER, on_guest_changed, survey, NULL);

    agent->volume_references = volume_references_new(agent);
    if (agent->tasks)
        task_manager_reload_settings(agent->tasks);
    return survey;
}

void volume_monitor_free(VolumeMonitor *survey)
{
    if (!survey)
        return;

    g_source_remove(survey->timer);
    volume_usage_free(survey->usage);
    store_unwatch(survey->agent->store, survey->records_watch);
    store_unwatch(survey->agent->store, survey->guests_watch);
    store_unwatch(survey->agent->store, survey->index_watch);

    g_clear_pointer(&survey->agent->volume_references, volume_references_free);
    json_decref(survey->seen);
    json_decref(survey->limited);
    g_free(survey);
}
