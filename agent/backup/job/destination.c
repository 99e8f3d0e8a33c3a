#include "agent/backup/job/destination.h"

#include "agent/backup/job/jobs.h"
#include "agent/backup/storage.h"
#include "agent/schedule/nodes.h"
#include "agent/schedule/schedules.h"
#include "agent/storage/catalog.h"
#include "agent/storage/encryption.h"
#include "agent/store/document.h"
#include "agent/store/paths.h"
#include "agent/store/schedule_guests.h"
#include "backend/wire/params/backup.h"
#include "backend/wire/params/results.h"
#include "backend/wire/params/storage.h"

#include <string.h>

#define NOWHERE  "no storage" /* a storage's name has no space */
#define KEY_FILE "file"

/* ---- defaults ---- */

/* Returns a node's storages as a new object. stored: the cluster's documents, by name. */
static json_t *list_storages_of_node(const Agent *agent, const json_t *stored, const char *node)
{
    json_t *catalog = json_object();
    for (guint i = 0; i < agent->config->storage_count; i++)
        json_object_set_new(catalog, agent->config->storages[i].name,
                            json_pack("{s:s,s:{}}", "kind", "dir", "parameters"));

    JSON_MEMBERS (name, document, stored)
        if (storage_catalog_is_enabled_on_node(document, node))
            json_object_set(catalog, name, document);
    return catalog;
}

/* Returns a new object with the default storage, or NOWHERE, of that node (NULL: of each). */
static json_t *find_defaults(const Agent *agent, const json_t *stored, const char *only)
{
    json_t *defaults = json_object();
    g_autoptr(GPtrArray) nodes = schedule_list_nodes(agent, &(ScheduleDocument){.node = only});
    PTR_EACH (const char, node, nodes) {
        g_autoptr(json_t) catalog = list_storages_of_node(agent, stored, node);
        const char *storage = backup_storage_choose(catalog, NULL, NULL);
        wire_set_string(defaults, node, storage ? storage : NOWHERE);
    }
    return defaults;
}

/* Returns NULL if the nodes have different defaults. */
static const char *find_common_default(const json_t *defaults)
{
    const char *common = NULL;
    JSON_MEMBERS (node, storage, defaults) {
        if (common && !g_str_equal(common, json_string_value(storage)))
            return NULL;
        common = json_string_value(storage);
    }
    return common;
}

static char *describe_defaults(const json_t *defaults)
{
    const char *common = find_common_default(defaults);
    if (common)
        return g_strdup(common);

    GString *text = g_string_new(NULL);
    JSON_MEMBERS (node, storage, defaults)
        text_append_item(text, ", ", "%s on %s", json_string_value(storage), node);
    return g_string_free(text, FALSE);
}

char *backup_destination_describe_default(const Agent *agent, const char *node)
{
    g_autoptr(json_t) stored = document_read_all_in_folder(agent->store, STORAGE_CATALOG_PATH);
    g_autoptr(json_t) defaults = find_defaults(agent, stored, node);
    return describe_defaults(defaults);
}

char *backup_destination_find_default(const Agent *agent, const char *node)
{
    g_autoptr(json_t) stored = document_read_all_in_folder(agent->store, STORAGE_CATALOG_PATH);
    g_autoptr(json_t) defaults = find_defaults(agent, stored, node);
    const char *common = find_common_default(defaults);
    return g_strcmp0(common, NOWHERE) == 0 ? NULL : g_strdup(common);
}

/* ---- encryption ---- */

static void put_document(const Store *store, StoreTransaction *transaction, const char *path,
                         const json_t *content)
{
    g_autofree char *text = json_dumps(content, JSON_COMPACT | JSON_SORT_KEYS);
    document_require_unchanged(store, transaction, path);
    store_transaction_put(transaction, path, text, strlen(text));
}

static gboolean is_encrypted(const Store *store, const char *storage)
{
    g_autoptr(json_t) encryption = encryption_describe(store, storage);
    return encryption_of(encryption).key != NULL;
}

/* Returns the document of the key with that name, or NULL. */
static const StoreDocument *find_key(const Store *store, const char *name)
{
    DOCUMENT_EACH (document, store, ENCRYPTION_KEYS) {
        g_autoptr(json_t) key = document_parse(document->content);
        if (g_strcmp0(encryption_key(key).name, name) == 0)
            return document;
    }
    return NULL;
}

typedef struct {
    Request *request;
    RequestHandler next;
} KeyCreation;

static void on_key_created(const json_t *result, const GError *error, gpointer user)
{
    g_autofree KeyCreation *creation = user;
    Request *request = creation->request;
    if (error) {
        request_refuse(request, wire_error_code(error), "encrypt",
                       "cannot create the storage's key: %s", error->message);
        return;
    }

    json_object_set(request->notes, KEY_FILE, json_object_get(result, KEY_FILE));
    creation->next(request);
}

static void provide_key(Request *request, RequestHandler next)
{
    const Store *store = request->agent->store;
    const StorageAddParams params = storage_add_params(request->params);
    if (!params.encrypt || is_encrypted(store, params.storage) ||
        find_key(store, params.storage)) {
        next(request);
        return;
    }

    KeyCreation *creation = g_new(KeyCreation, 1);
    *creation = (KeyCreation){request, next};
    request_dispatch_as_caller(
        request->agent, request->caller, "backup.key_create",
        backup_key_create_params_json(&(BackupKeyCreateParams){.name = params.storage}),
        on_key_created, creation);
}

static gboolean encrypt_storage(const StorageChange *change, StoreTransaction *transaction,
                                GError **error)
{
    const Store *store = change->request->agent->store;
    if (change->is_trial || is_encrypted(store, change->name))
        return TRUE;

    const StoreDocument *document = find_key(store, change->name);
    if (!document)
        return wire_fail_field(error, WIRE_ERROR_STATE, "encrypt",
                               "the key %s has just been removed: try again", change->name);

    g_autoptr(json_t) key = document_parse(document->content);
    g_autoptr(json_t) chosen =
        encryption_of_json(&(Encryption){.key = encryption_key(key).fingerprint});
    g_autofree char *path = g_strconcat(ENCRYPTION_STORAGES "/", change->name, NULL);
    document_require_unchanged(store, transaction, document->path);
    put_document(store, transaction, path, chosen);

    request_warn(change->request,
                 "backups on %s cannot be read without the key %s: keep the output of 'gantry "
                 "backup key-export %s' outside the cluster",
                 change->name, change->name, change->name);
    return TRUE;
}

/* ---- redirected jobs ---- */

/* schedule: its document. from, to: as from find_defaults(). */
#define REDIRECTION(X) X(TEXT, name) X(TEXT, path) X(JSON, schedule) X(JSON, from) X(JSON, to)
WIRE_STRUCT(Redirection, redirection_of, REDIRECTION)

static gboolean uses_default_storage(const ScheduleDocument *schedule)
{
    const WireMethod *method = wire_method_find(schedule->method);
    if (!method || !g_str_has_prefix(method->name, "backup."))
        return FALSE;

    const BackupAllParams params = backup_all_params(schedule->params);
    return wire_parameter_find(method, "storage") && !*WIRE_OR(params, storage, "");
}

/* The backup of one guest goes to the storage of its job. */
static gboolean follows_job(const Agent *agent, const ScheduleDocument *schedule)
{
    if (!scheduled_params(schedule->params).guest)
        return FALSE;

    g_autoptr(json_t) jobs = guest_jobs_list(agent, SCHEDULE_BACKUP_METHOD, NULL);
    WIRE_EACH (selection_member, member, json_object_get(schedule->json, SELECTION_MEMBERS))
        WIRE_EACH (backup_job_item, job, jobs)
            if (job.enabled && wire_strings_contain(job.covered, member.id))
                return TRUE;
    return FALSE;
}

/* Returns a new array of Redirection. before, after: the cluster's storages, by name. */
static json_t *list_redirections(const Agent *agent, const json_t *before, const json_t *after)
{
    json_t *list = json_array();
    DOCUMENT_EACH (document, agent->store, SCHEDULE_FOLDER) {
        g_autoptr(json_t) content = document_parse(document->content);
        const ScheduleDocument schedule = schedule_document(content);
        if (!uses_default_storage(&schedule) || follows_job(agent, &schedule))
            continue;

        g_autoptr(json_t) from = find_defaults(agent, before, schedule.node);
        g_autoptr(json_t) to = find_defaults(agent, after, schedule.node);
        const Redirection job = {.name = document->path + strlen(SCHEDULE_FOLDER "/"),
                                 .path = document->path,
                                 .schedule = content,
                                 .from = from,
                                 .to = to};
        if (!json_equal(from, to))
            json_array_append_new(list, redirection_of_json(&job));
    }
    return list;
}

static char *format_command_to_choose(const Redirection *job)
{
    if (g_str_equal(schedule_document(job->schedule).method, SCHEDULE_BACKUP_METHOD))
        return g_strdup_printf("gantry backup job-set %s --storage STORAGE", job->name);
    return g_strdup_printf("gantry schedule set %s --with storage=STORAGE", job->name);
}

static gboolean lacks_default(const json_t *defaults)
{
    JSON_MEMBERS (node, storage, defaults)
        if (g_strcmp0(json_string_value(storage), NOWHERE) == 0)
            return TRUE;
    return FALSE;
}

static char *describe_redirection(const Redirection *job)
{
    const char *noun = schedule_noun_for_method(schedule_document(job->schedule).method);
    g_autofree char *from = describe_defaults(job->from);
    g_autofree char *to = describe_defaults(job->to);
    g_autofree char *command = format_command_to_choose(job);
    const char *effect = lacks_default(job->to) ? ", and fails without one" : "";

    return g_strdup_printf("%s %s now uses %s (before: %s)%s. To choose its storage, run '%s'",
                           noun, job->name, to, from, effect, command);
}

/* Adds the storages that the job begins to write backups to, as keys. */
static void collect_new_destinations(const Redirection *job, json_t *storages)
{
    if (!text_is_any(schedule_document(job->schedule).method, SCHEDULE_BACKUP_METHOD,
                     "backup.run"))
        return;

    JSON_MEMBERS (node, storage, job->to) {
        const char *name = json_string_value(storage);
        if (!g_str_equal(name, NOWHERE) &&
            !json_equal(storage, json_object_get(job->from, node)))
            wire_set_boolean(storages, name, TRUE);
    }
}

static void warn_of_unencrypted(const Store *store, const json_t *storages, json_t *warnings)
{
    JSON_MEMBERS (name, value, storages)
        if (!is_encrypted(store, name))
            wire_array_add_printf(
                warnings,
                "backups on %s are unencrypted. To encrypt the next ones, run 'gantry backup "
                "key-create KEY' and 'gantry backup encrypt %s KEY'",
                name, name);
}

void backup_destination_report_added(const Agent *agent, WireStrings paths, json_t *report)
{
    g_autoptr(json_t) after = document_read_all_in_folder(agent->store, STORAGE_CATALOG_PATH);
    g_autoptr(json_t) before = json_copy(after);
    STRINGS_EACH (path, paths)
        if (g_str_has_prefix(path, STORAGE_CATALOG_PATH "/"))
            (void)json_object_del(before, path + strlen(STORAGE_CATALOG_PATH "/"));

    g_autoptr(json_t) jobs = list_redirections(agent, before, after);
    g_autoptr(json_t) destinations = json_object();
    WIRE_EACH (redirection_of, job, jobs) {
        if (wire_strings_contain(paths, job.path))
            continue;

        g_autofree char *line = describe_redirection(&job);
        wire_array_add(report, line);
        collect_new_destinations(&job, destinations);
    }
    warn_of_unencrypted(agent->store, destinations, report);
}

/* ---- changes of storages ---- */

/* Returns the one storage that all the job's nodes have used, or NULL. */
static const char *find_former_storage(const Redirection *job)
{
    const char *storage = find_common_default(job->from);
    return g_strcmp0(storage, NOWHERE) == 0 ? NULL : storage;
}

static void keep_job(const StorageChange *change, const Redirection *job,
                     StoreTransaction *transaction)
{
    wire_set_string(json_object_get(job->schedule, "params"), "storage",
                    find_former_storage(job));
    put_document(change->request->agent->store, transaction, job->path, job->schedule);
}

/* For a job that cannot name the storage that it has used. */
static gboolean check_job_may_move(const StorageChange *change, const Redirection *job,
                                   GError **error)
{
    const Request *request = change->request;
    const gboolean has_none = find_common_default(job->from) != NULL;
    if (has_none || !change->document || request->caller->consent.is_presumed)
        return TRUE;

    const char *noun = schedule_noun_for_method(schedule_document(job->schedule).method);
    g_autofree char *from = describe_defaults(job->from);
    g_autofree char *to = describe_defaults(job->to);
    g_autofree char *command = format_command_to_choose(job);
    return wire_fail_field(error, WIRE_ERROR_STATE, "keep_jobs",
                           "%s %s would move from %s to %s: run '%s' first, or let it move "
                           "with --keep-jobs=no",
                           noun, job->name, from, to, command);
}

/* Each of their runs will fail, with an alarm. */
static void warn_of_jobs_on_removed_storage(const StorageChange *change)
{
    const Agent *agent = change->request->agent;
    g_autoptr(json_t) jobs = guest_jobs_list(agent, SCHEDULE_BACKUP_METHOD, NULL);
    WIRE_EACH (backup_job_item, job, jobs) {
        const BackupAllParams params = backup_all_params(job.params);
        g_autofree char *usual = backup_destination_find_default(agent, job.node);
        if (g_strcmp0(params.storage ? params.storage : usual, change->name) == 0)
            request_warn(change->request,
                         "backup job %s fails without %s: run 'gantry backup job-set %s "
                         "--storage STORAGE'",
                         job.name, change->name, job.name);
    }
}

static gboolean amend_change(const StorageChange *change, StoreTransaction *transaction,
                             GError **error)
{
    Request *request = change->request;
    const Store *store = request->agent->store;
    const StorageAddParams params = storage_add_params(request->params);
    json_array_clear(request->warnings); /* those of an earlier attempt */

    g_autoptr(json_t) before = document_read_all_in_folder(store, STORAGE_CATALOG_PATH);
    g_autoptr(json_t) after = json_copy(before);
    if (change->document)
        json_object_set_new(after, change->name, json_deep_copy(change->document));
    else
        (void)json_object_del(after, change->name);

    if (!change->document)
        warn_of_jobs_on_removed_storage(change);

    const gboolean keeps_jobs = WIRE_OR(params, keep_jobs, TRUE);
    g_autoptr(json_t) jobs = list_redirections(request->agent, before, after);
    g_autoptr(json_t) destinations = json_object();
    WIRE_EACH (redirection_of, job, jobs) {
        if (keeps_jobs && find_former_storage(&job)) {
            keep_job(change, &job, transaction);
            continue;
        }

        if (keeps_jobs && !check_job_may_move(change, &job, error))
            return FALSE;

        g_autofree char *warning = describe_redirection(&job);
        request_warn(request, "%s", warning);
        collect_new_destinations(&job, destinations);
    }

    if (params.encrypt) {
        if (!encrypt_storage(change, transaction, error))
            return FALSE;
        (void)json_object_del(destinations, change->name);
    }

    warn_of_unencrypted(store, destinations, request->warnings);
    return TRUE;
}

const StorageChangeHooks backup_destination_hooks = {.prepare = provide_key,
                                                     .amend = amend_change};
