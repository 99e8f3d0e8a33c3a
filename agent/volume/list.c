/* volume.list: lists all of this node's storages, then asks all nodes which guests use the
 * volumes.
 *
 * A volume is unused if no definition in the cluster refers to it, whether or not that guest is
 * present. It stays until a user deletes it. */
#include "agent/guest/disks/refs.h"
#include "agent/guest/inventory/guests.h"
#include "agent/guest/rules/protection.h"
#include "agent/replication/document.h"
#include "agent/rpc/handlers.h"
#include "agent/storage/catalog.h"
#include "agent/storage/owner.h"
#include "agent/storage/query.h"
#include "agent/storage/storages.h"
#include "agent/store/document.h"
#include "backend/base/error.h"
#include "backend/guest/refs.h"
#include "backend/storage/driver.h"
#include "backend/storage/template_cache.h"
#include "backend/wire/message.h"
#include "backend/wire/params/results.h"
#include "backend/wire/params/volume.h"
#include "backend/wire/values/volume_name.h"

#include <string.h>

enum { LIST_SECONDS = 20 };

typedef struct {
    ClusterPathUsage *refs;
    json_t *catalog;
    char *storage; /* list only this storage; NULL: all storages */
    gboolean unused;
} ListJob;

static void volume_list_job_free(gpointer data)
{
    ListJob *work = data;
    cluster_path_usage_free(work->refs);
    json_decref(work->catalog);
    g_free(work->storage);
    g_free(work);
}

static void add_volumes(json_t *all, const json_t *listing, const StorageDriver *driver,
                        const StorageConfig *storage)
{
    WIRE_EACH (volume_item, volume, storage_show_result(listing).volumes) {
        StorageFormat format = STORAGE_RAW;
        (void)storage_format_from_name(volume.format, &format);
        g_autofree char *where = driver->volume_path(storage, volume.name, format);

        wire_set_string_printf(volume.json, "volume", "%s:%s", storage->name, volume.name);

        /* An installation image does not count as unused. */
        if (volume_name_owner_vmid(volume.name, NULL) || template_cache_is_name(volume.name))
            wire_set_string(volume.json, "where", where);
        if (template_cache_is_name(volume.name))
            wire_set_string(volume.json, "purpose",
                            "a template's cache, from which new containers are cloned. It goes "
                            "by itself after a week without use. Deleting it harms no guest");
        json_array_append(all, volume.json);
    }
}

/* If the storage cannot be queried, skips it and adds its name and error to `silent`. */
static void list_storage_volumes(const ListJob *work, const char *name, json_t *volumes,
                                 json_t *silent)
{
    g_autoptr(GError) failure = NULL;
    StorageConfig storage = {0};
    const StorageDriver *driver = storage_config_find(work->catalog, name, &storage, &failure);
    g_autoptr(json_t) listing = NULL;
    if (driver)
        listing = storage_run_query("list", name, work->catalog, LIST_SECONDS, &failure);

    if (listing)
        add_volumes(volumes, listing, driver, &storage);
    else
        wire_set_string(silent, name, failure->message);
}

/* Sets "users" on the volumes that have "where". Each volume is looked up
 * twice: by its path, and by a key that matches guests that still refer to an old path. */
static gboolean add_guests_using_volumes(const ListJob *work, const json_t *volumes,
                                         GError **error)
{
    g_autoptr(GPtrArray) paths = g_ptr_array_new_with_free_func(g_free),
                         asked = g_ptr_array_new();
    JSON_EACH (volume, volumes) {
        const char *where = wire_get_string(volume, "where", NULL);
        if (!where)
            continue;
        g_ptr_array_add(paths, g_strdup(where));
        g_ptr_array_add(paths, guest_refs_missing_volume_lookup_key(where));
        g_ptr_array_add(asked, volume);
    }

    g_autoptr(GPtrArray) users =
        guest_refs_query_who_uses_paths(cluster_path_usage_guest_settings(work->refs),
                                        &(GuestRefsQuery){.paths = paths}, error);
    if (!users)
        return FALSE;

    for (guint i = 0; i + 1 < users->len; i += 2) {
        const char *whom = users->pdata[i] ? users->pdata[i] : users->pdata[i + 1];
        wire_set_string(asked->pdata[i / 2], "users", whom);
    }
    return TRUE;
}

static void filter_out_volumes_in_use(json_t *volumes)
{
    for (size_t i = json_array_size(volumes); i > 0; i--)
        if (!json_is_null(json_object_get(json_array_get(volumes, i - 1), "users")))
            json_array_remove(volumes, i - 1);
}

static gpointer run_volume_list(gpointer data, GError **error)
{
    const ListJob *work = data;
    g_autoptr(json_t) volumes = json_array(), silent = json_object();
    JSON_MEMBERS (name, document, work->catalog)
        if (!work->storage || strcmp(work->storage, name) == 0)
            list_storage_volumes(work, name, volumes, silent);

    if (!add_guests_using_volumes(work, volumes, error))
        return NULL;
    if (work->unused)
        filter_out_volumes_in_use(volumes);
    return json_pack("{s:O,s:O}", "volumes", volumes, "silent", silent);
}

static void on_volumes_listed(gpointer result, const GError *error, gpointer user)
{
    Request *request = user;
    g_autoptr(json_t) catalog = storage_catalog_build(request->agent);
    WIRE_EACH (volume_item, volume, volume_list_result(result).volumes) {
        g_autofree char *storage = g_strndup(volume.volume, strcspn(volume.volume, ":"));
        volume_json_add_owner(request->agent, catalog, storage, volume.json);
        storage_table_add_measurement(request->agent->storages, storage, volume.json);
        (void)json_object_del(volume.json, "where");
        wire_set_string(volume.json, "node", request->agent->node);
    }

    request_finish_with_worker_result(result, error, request);
}

static void serve_volume_list(Request *request)
{
    const VolumeListParams params = volume_list_params(request->params);
    ListJob *work = g_new(ListJob, 1);
    *work = (ListJob){cluster_path_usage_new(request->agent, request->user),
                      storage_catalog_build(request->agent), g_strdup(params.storage),
                      params.unused};
    worker_submit(request->agent->workers, &(WorkerJob){.key = "volumes of all storages",
                                                        .deadline = GUEST_REFS_DEADLINE,
                                                        .run = run_volume_list,
                                                        .data = work,
                                                        .free_data = volume_list_job_free,
                                                        .free_result = wire_json_free,
                                                        .done = on_volumes_listed,
                                                        .user = request});
}

/* Refuses to change a volume's owner if it belongs to a protected guest, or is named after a
 * guest that never existed, as the volumes of storage plugins are. */
static gboolean check_owner_transfer(const Agent *agent, VolumeAssignParams params,
                                     GError **error)
{
    g_autoptr(json_t) catalog = storage_catalog_build(agent);
    g_autofree char *owner = volume_owner(catalog, params.volume);
    if (!owner || !params.owner || g_str_equal(owner, params.owner))
        return TRUE;

    if (!volume_owner_guest_exists(agent->store, owner))
        return wire_fail(error, WIRE_ERROR_STATE,
                         "it is named after %s, which is not a guest of this cluster", owner);
    return guest_check_unprotected(agent, owner, "keeps its volumes", error);
}

static StoreTransaction *build_set_volume_owner_transaction(const Store *store, gpointer user,
                                                            GError **error)
{
    const Request *request = user;
    const VolumeAssignParams params = volume_assign_params(request->params);
    if (params.owner && !volume_owner_guest_exists(store, params.owner))
        return wire_fail_field_null(error, WIRE_ERROR_NOT_FOUND, "owner",
                                    "the cluster has no guest %s", params.owner);

    if (params.replica) {
        g_autoptr(json_t) replication =
            replica_document_read(store, guest_number_in_id(params.owner));
        if (!replica_document_find_copy(replication, params.replica).state)
            return wire_fail_field_null(error, WIRE_ERROR_NOT_FOUND, "replica",
                                        "the guest has no replica on %s", params.replica);
        return volume_record_build_kept_replica(request->agent, params.volume, params.owner,
                                                params.replica,
                                                replica_document(replication).id);
    }

    if (!check_owner_transfer(request->agent, params, error))
        return NULL;

    if (params.origin)
        return volume_record_build_move(request->agent, params.volume, params.owner,
                                        params.origin, params.origin_node);
    return volume_record_build_transaction(request->agent, params.volume, params.owner,
                                           params.disk);
}

static void serve_volume_assign(Request *request)
{
    request->object = g_strdup(volume_assign_params(request->params).volume);
    document_commit_change(request->agent->store, build_set_volume_owner_transaction,
                           request_answer_on_store_commit, request);
}

const HandlerRow handlers_volume[] = {
    {"volume.assign", serve_volume_assign}, {"volume.list", serve_volume_list}, {NULL, NULL}};
