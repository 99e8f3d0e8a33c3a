/* storage.*: the storages of this node, and the cluster's documents of them. */
#include "agent/storage/methods.h"

#include "agent/agent.h"
#include "agent/cluster/cluster.h"
#include "agent/core/inventory.h"
#include "agent/local/task_reason.h"
#include "agent/rpc/dry_run.h"
#include "agent/rpc/handlers.h"
#include "agent/storage/aliases.h"
#include "agent/storage/catalog.h"
#include "agent/storage/change.h"
#include "agent/storage/encryption.h"
#include "agent/storage/images.h"
#include "agent/storage/locks.h"
#include "agent/storage/query.h"
#include "agent/storage/secrets.h"
#include "agent/storage/storages.h"
#include "agent/storage/upload.h"
#include "agent/store/document.h"
#include "backend/base/error.h"
#include "backend/base/error_reason.h"
#include "backend/storage/document.h"
#include "backend/storage/driver.h"
#include "backend/wire/action/plan.h"
#include "backend/wire/message.h"
#include "backend/wire/params/results.h"
#include "backend/wire/params/storage.h"
#include "backend/wire/remedy.h"

#include <string.h>

enum { SCAN_SECONDS = 20, SCAN_DEADLINE = 25000 /* ms */ };
/* Timeout for setting up a storage, including the wait for a lock and for a volume group. */
enum { SET_UP_SECONDS = 50 };

static const char *requested_storage(const Request *request)
{
    return storage_show_params(request->params).storage;
}

/* Returns the document as parameters of storage.add, without the secret ones. */
static json_t *storage_settings_without_secrets(const json_t *document)
{
    json_t *settings = document ? json_object() : NULL;
    for (const WireParameter *row = wire_method_find("storage.add")->parameters;
         settings && row->name; row++) {
        json_t *value = json_object_get(storage_document(document).parameters, row->name);
        if (!row->secret)
            json_object_set(settings, row->name,
                            value ? value : json_object_get(document, row->name));
    }
    return settings;
}

/* Also returns each storage's settings: the inventory lacks new and other nodes' storages. */
static void reply_with_storages(Request *request)
{
    static const char *const for_admins[] = {"options", "user",       "token",
                                             "domain",  "access_key", "proxy"};
    const Agent *agent = request->agent;
    g_autoptr(json_t) documents = storage_catalog_read_for_cluster(agent);

    json_t *definitions = json_object();
    JSON_MEMBERS (name, document, documents) {
        json_t *settings = storage_settings_without_secrets(document);
        for (size_t i = 0; i < G_N_ELEMENTS(for_admins); i++)
            if (!wire_role_permits(request->role, WIRE_ROLE_ADMIN))
                (void)json_object_del(settings, for_admins[i]);
        json_object_set_new(definitions, name, settings);
    }

    g_autoptr(GString) text =
        inventory_list_as_json(agent->inventory, OBJECT_STORAGE, NULL, FALSE);
    request_reply_with_result(request, json_pack("{s:o,s:o}", "storages",
                                                 json_loadb(text->str, text->len, 0, NULL),
                                                 "definitions", definitions));
}

static void serve_storage_list(Request *request)
{
    storage_table_await_new(request, NULL, reply_with_storages);
}

static void serve_storage_kinds(Request *request)
{
    request_reply_with_result(request,
                              json_pack("{s:o}", "kinds", storage_drivers_list_capabilities()));
}

/* ---- scanning ---- */

static gpointer run_storage_scan(gpointer data, GError **error)
{
    const json_t *params = data;
    const char *kind = storage_scan_params(params).kind;
    g_autofree char *name = g_strdup_printf("of the kind %s", kind);
    g_autoptr(json_t) catalog =
        json_pack("{s:{s:s,s:O}}", name, "kind", kind, "parameters", params);
    return storage_run_query("scan", name, catalog, SCAN_SECONDS, error);
}

static void serve_storage_scan(Request *request)
{
    g_autofree char *key =
        g_strdup_printf("scan for %s", storage_scan_params(request->params).kind);
    request_serve_in_worker(request, key, SCAN_DEADLINE, run_storage_scan,
                            json_incref(request->params), wire_json_free);
}

#define RESCAN(X) X(TEXT, name) X(JSON, catalog)
WIRE_STRUCT(Rescan, rescan_of, RESCAN)

static gpointer run_storage_rescan(gpointer data, GError **error)
{
    const Rescan rescan = rescan_of(data);
    return storage_run_query("rescan", rescan.name, rescan.catalog, SCAN_SECONDS, error);
}

static void serve_storage_rescan(Request *request)
{
    g_autoptr(json_t) catalog = storage_catalog_build(request->agent);
    const Rescan rescan = {.name = requested_storage(request), .catalog = catalog};
    g_autofree char *key = g_strdup_printf("rescan of %s", rescan.name);

    request_serve_in_worker(request, key, 2 * SCAN_DEADLINE, run_storage_rescan,
                            rescan_of_json(&rescan), wire_json_free);
}

/* ---- documents ---- */

static gboolean check_name(const char *name, GError **error)
{
    return g_regex_match_simple("^[A-Za-z][A-Za-z0-9_.-]*$", name, 0, 0) ||
           wire_fail_field(error, WIRE_ERROR_PARAMS, "storage",
                           "a storage name must begin with a letter and contain only letters, "
                           "digits, '-', '_' and '.', not '%s'",
                           name);
}

/* Checks that the nodes exist: a storage on no node would not appear in any list. */
static gboolean check_nodes_exist(const Request *request, WireStrings nodes, GError **error)
{
    const CorosyncText *conf = cluster_manager_corosync_conf(request->agent->cluster);
    STRINGS_EACH (name, nodes) {
        g_autoptr(CorosyncNode) node = conf ? corosync_conf_find_node(conf, name) : NULL;
        if (!node && !g_str_equal(name, request->agent->node))
            return wire_fail_field(error, WIRE_ERROR_NOT_FOUND, "nodes",
                                   "the cluster has no node '%s'", name);
    }
    return TRUE;
}

static gboolean check_absolute_path(const char *path, GError **error)
{
    return !path || *path == '/' ||
           wire_fail_field(error, WIRE_ERROR_PARAMS, "path",
                           "'%s' is not an absolute path: begin it with /", path);
}

/* Everyone can see a storage's URL, so not even --unchecked may store a login in it. */
static gboolean check_url_has_no_login(const char *url, GError **error)
{
    if (url && strpbrk(url, "@?"))
        return wire_fail_field(error, WIRE_ERROR_PARAMS, "url",
                               "the URL must have no login and no query: give the credentials "
                               "as --access-key and --secret");
    return TRUE;
}

static json_t *storage_config_from_request(const Request *request, GError **error)
{
    const StorageAddParams params = storage_add_params(request->params);
    const StorageDriver *driver = storage_driver_find(params.kind);
    const json_t *content = params.content.items;
    if (!check_name(requested_storage(request), error))
        return NULL;
    if (!storage_driver_check_content(driver, storage_content_from_names(content), "content",
                                      error))
        return NULL;
    if (!check_nodes_exist(request, params.nodes, error))
        return NULL;
    if (!check_absolute_path(params.path, error))
        return NULL;
    if (!check_url_has_no_login(params.url, error))
        return NULL;

    json_t *parameters = storage_driver_extract_params(driver, request->params, error);
    if (!parameters)
        return NULL;
    storage_secrets_keep_existing(request, parameters);
    if (params.base && *params.base != '/' && !params.given.shared)
        wire_set_boolean(parameters, "shared", TRUE);
    return json_pack("{s:s,s:o,s:O*,s:O*}", "kind", driver->kind, "parameters", parameters,
                     "content", content, "nodes", params.nodes.items);
}

/* Returns the storage's document from the cluster, or else from this node, or NULL. */
static json_t *read_current_document(const Request *request)
{
    g_autofree char *path = storage_catalog_path(requested_storage(request));
    g_autoptr(json_t) stored = document_read(request->agent->store, path, NULL);
    g_autoptr(json_t) own = storage_catalog_read_for_this_node(request->agent);
    return json_incref(
        json_object_size(stored) ? stored : json_object_get(own, requested_storage(request)));
}

static StoreTransaction *build_change(const StorageChange *change, GError **error)
{
    const StorageChangeHooks *hooks = change->request->row->data;
    g_autofree char *path = storage_catalog_path(change->name);
    g_autoptr(StoreTransaction) transaction =
        document_replace(change->request->agent->store, path, change->document);
    if (!hooks->amend(change, transaction, error))
        return NULL;

    g_autoptr(json_t) old = read_current_document(change->request);
    if (!storage_change_check_guests(change->request, change->name, old, change->document,
                                     error))
        return NULL;

    return g_steal_pointer(&transaction);
}

/* A modified storage keeps its creation time, and thus its rank when a default is chosen. */
static StoreTransaction *build_addition(Request *request, gboolean is_trial, GError **error)
{
    const Store *store = request->agent->store;
    g_autofree char *path = storage_catalog_path(requested_storage(request));
    g_autoptr(json_t) document = storage_config_from_request(request, error);
    if (!document)
        return NULL;

    g_autoptr(json_t) old = read_current_document(request);
    if (!storage_change_check_safe(store, requested_storage(request), document, error))
        return NULL;
    if (!storage_exposure_admit(request, old, document, error))
        return NULL;

    gint64 added = wire_now_unix_seconds();
    g_autoptr(json_t) storages = document_read_all_in_folder(store, STORAGE_CATALOG_PATH);
    JSON_MEMBERS (name, storage, storages)
        added = MAX(added, storage_document(storage).added + 1);
    if (old)
        added = storage_document(old).added;
    if (added)
        json_object_update_new(document,
                               storage_document_json(&(StorageDocument){.added = added}));

    /* Drop the stored shared-storage marker, so that running storage.add again lets a recreated
     * storage register its new marker. */
    document_preserve_unknown_keys(store, path, document,
                                   "kind parameters content nodes marker accepted");
    return build_change(
        &(StorageChange){request, requested_storage(request), document, is_trial}, error);
}

static StoreTransaction *build_storage_add_transaction(const Store *store, gpointer request,
                                                       GError **error)
{
    return build_addition(request, FALSE, error);
}

static StoreTransaction *build_storage_removal_transaction(const Store *store, gpointer user,
                                                           GError **error)
{
    Request *request = user;
    const char *name = requested_storage(request);
    g_autofree char *path = storage_catalog_path(name);
    const TaskInfo *task = storage_find_task_using(request->agent, name);

    if (!g_str_equal(name, storage_remove_params(request->params).confirm))
        return wire_fail_reason_null(
            error, WIRE_REASON_NOT_CONFIRMED, WIRE_ERROR_PARAMS, "confirm",
            "wrong confirmation: the storage is named %s: nothing was removed", name);
    if (!store_get(store, path))
        return wire_fail_reason_null(
            error, WIRE_REASON_NO_SUCH_STORAGE, WIRE_ERROR_NOT_FOUND, "storage",
            "the cluster has no storage %s (if it is defined in gantryd.yaml, "
            "remove it from that file)",
            name);
    if (task) {
        (void)task_info_fail_busy(task, name, error);
        return wire_fail_prefix_null(error, "the storage ");
    }
    if (!storage_change_check_removal(store, name, error))
        return NULL;

    return build_change(&(StorageChange){.request = request, .name = name}, error);
}

static guint timeout_for_adding_storage(const json_t *document)
{
    const StorageDriver *driver = storage_driver_find(storage_document(document).kind);
    return driver->set_up ? SET_UP_SECONDS : SCAN_SECONDS;
}

static gpointer run_storage_setup(gpointer catalog, GError **error)
{
    void *only = json_object_iter(catalog);
    return storage_run_query("add", json_object_iter_key(only), catalog,
                             timeout_for_adding_storage(json_object_iter_value(only)), error);
}

static void on_secrets_shared(gpointer request)
{
    storage_table_await_new(request, requested_storage(request), storage_aliases_reply_to_add);
}

/* It waits among the notes, since each attempt at the commit begins the warnings anew. */
static void warn_of_hazard(const Request *request)
{
    const char *hazard = wire_get_string(request->notes, "hazard", NULL);
    if (hazard)
        request_warn(request, "%s", hazard);
    (void)json_object_del(request->notes, "hazard");
}

static void await_secrets(Request *request, const GError *error, void (*next)(gpointer request))
{
    g_autofree char *path = storage_catalog_path(requested_storage(request));
    warn_of_hazard(request);
    if (error)
        request_answer_on_store_commit(0, error, request);
    else
        storage_secrets_await_shared(request, path, next, request);
}

static void answer_change(gpointer request)
{
    request_answer_on_store_commit(0, NULL, request);
}

static void on_storage_changed(guint64 revision, const GError *error, gpointer request)
{
    await_secrets(request, error, answer_change);
}

static void on_storage_added(guint64 revision, const GError *error, gpointer request)
{
    await_secrets(request, error, on_secrets_shared);
}

/* Only a storage in a new place can have become another name for an existing one. */
static void commit_storage(Request *request)
{
    Store *store = request->agent->store;
    g_autofree char *path = storage_catalog_path(requested_storage(request));
    g_autoptr(json_t) stored = document_read(store, path, NULL);
    g_autoptr(json_t) wanted = storage_config_from_request(request, NULL);

    if (storage_aliases_have_same_place(stored, wanted))
        document_commit_change(store, build_storage_add_transaction, on_storage_changed,
                               request);
    else
        document_commit_change(store, build_storage_add_transaction, on_storage_added, request);
}

static void on_storage_set_up(gpointer result, const GError *error, gpointer user)
{
    Request *request = user;
    const StorageChangeHooks *hooks = request->row->data;
    wire_set_nonempty_string(request->notes, "hazard", wire_get_string(result, "hazard", NULL));
    json_decref(result);

    if (!error) {
        hooks->prepare(request, commit_storage);
        return;
    }

    GError *refusal = NULL;
    wire_error_set_with_remedy(
        &refusal, json_incref(wire_error_get_remedy(error)), wire_error_code(error), NULL,
        "%s. Nothing was changed; --unchecked skips this check", error->message);
    request_fail(request, refusal);
}

static gboolean is_storage_on_new_block_device(const Request *request, const json_t *document)
{
    g_autofree char *path = storage_catalog_path(requested_storage(request));
    g_autoptr(json_t) stored = document_read(request->agent->store, path, NULL);
    const StorageOptions options = storage_options_of(document),
                         old = storage_options_of(stored);
    return options.given.base && g_strcmp0(options.base, WIRE_OR(old, base, NULL)) != 0;
}

static StoreTransaction *build_trial(const Store *store, gpointer request, GError **error)
{
    return build_addition(request, TRUE, error);
}

static void add_storage_with_sealed_secrets(Request *request)
{
    GError *error = NULL;
    /* Validate first, so that no directory is created for a request that will be refused. */
    StoreTransaction *trial = build_addition(request, TRUE, &error);
    if (!trial) {
        request_fail(request, error);
        return;
    }
    store_transaction_free(trial);

    g_autoptr(json_t) document = storage_config_from_request(request, NULL);
    const gboolean sets_up = !storage_add_params(request->params).unchecked &&
                             storage_catalog_is_enabled_on_node(document, request->agent->node);
    if (!sets_up && is_storage_on_new_block_device(request, document)) {
        request_refuse(request, WIRE_ERROR_PARAMS, "base",
                       "the volume group would not be created: that needs a node where the "
                       "storage is enabled, and no --unchecked. Add the storage on such a "
                       "node, or leave out --base if the group exists");
        return;
    }

    if (request->caller->is_dry_run) {
        if (sets_up)
            dry_run_note_unchecked(request, "whether %s can set up the storage %s",
                                   request->agent->node, requested_storage(request));
        dry_run_commit_or_reply(request, build_trial, request_answer_on_store_commit);
        return;
    }
    if (!sets_up) {
        on_storage_set_up(NULL, NULL, request);
        return;
    }

    g_autofree char *key = g_strdup_printf("new storage %s", requested_storage(request));
    worker_submit_json_in_out(
        request->agent->workers, key, (timeout_for_adding_storage(document) + 5) * 1000,
        run_storage_setup, json_pack("{s:O}", requested_storage(request), document),
        on_storage_set_up, request);
}

void storage_serve_add(Request *request)
{
    request->object = g_strdup(requested_storage(request));
    storage_secrets_seal(request, add_storage_with_sealed_secrets);
}

static void serve_storage_lock_update(Request *request)
{
    document_commit_change(request->agent->store, request->row->build,
                           request_answer_on_store_commit, request);
}

static void serve_get_storage_settings(Request *request)
{
    g_autoptr(json_t) document = read_current_document(request);
    GError *error = NULL;
    if (!document)
        wire_error_set_with_reason(&error, WIRE_REASON_NO_SUCH_STORAGE, WIRE_ERROR_NOT_FOUND,
                                   "storage", "the cluster has no storage %s",
                                   requested_storage(request));
    request_finish(request, storage_settings_without_secrets(document), error);
}

static void remove_storage(Request *request)
{
    dry_run_commit_or_reply(request, build_storage_removal_transaction,
                            request_answer_on_store_commit);
}

static void plan_removal_without_volumes(Request *request, const char *cause)
{
    dry_run_note_unchecked(request, "the volumes that stay: %s", cause);
    remove_storage(request);
}

static void on_staying_volumes_listed(const json_t *result, const GError *error, gpointer user)
{
    enum { NAMED_MAX = 20 };
    Request *request = user;
    if (error) {
        plan_removal_without_volumes(request, error->message);
        return;
    }

    const char *storage = requested_storage(request), *node = request->agent->node;
    const json_t *volumes = storage_show_result(result).volumes;
    const size_t count = json_array_size(volumes);
    for (size_t i = 0; i < MIN(count, NAMED_MAX); i++)
        plan_append(request->notes, "remarks",
                    json_sprintf("Stays: %s:%s", storage,
                                 volume_item(json_array_get(volumes, i)).name));

    plan_append(request->notes, "remarks",
                json_sprintf("Volumes that stay on %s: %zu. 'gantry volume ls %s' lists those "
                             "of all nodes",
                             node, count, storage));
    remove_storage(request);
}

void storage_serve_remove(Request *request)
{
    const char *storage = requested_storage(request);
    request->object = g_strdup(storage);
    if (!request->caller->is_dry_run || dry_run_is_prediction(request)) {
        remove_storage(request);
        return;
    }

    const char *problem = storage_table_get_access_problem(request->agent->storages, storage);
    if (problem) {
        plan_removal_without_volumes(request, problem);
        return;
    }

    request_dispatch_as_agent(
        request->agent, request->user, "storage.show",
        storage_show_params_json(&(StorageShowParams){.storage = storage}),
        on_staying_volumes_listed, request);
}

const HandlerRow handlers_storage[] = {
    {"image.list", images_serve_list},
    {"image.put", upload_serve},
    {"storage.kinds", serve_storage_kinds},
    {"storage.list", serve_storage_list},
    {"storage.show", storage_table_reply_with_details},
    {"storage.scan", serve_storage_scan},
    {"storage.rescan", serve_storage_rescan},
    {"storage.settings", serve_get_storage_settings},
    {"storage.lock", serve_storage_lock_update, .build = storage_locks_build_lock_transaction},
    {"storage.unlock", serve_storage_lock_update,
     .build = storage_locks_build_unlock_transaction},
    {NULL, NULL},
};
