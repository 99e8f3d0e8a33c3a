#include "agent/storage/storages.h"

#include "agent/core/alarms.h"
#include "agent/core/events.h"
#include "agent/core/inventory.h"
#include "agent/core/metric.h"
#include "agent/core/until.h"
#include "agent/storage/catalog.h"
#include "agent/storage/encryption.h"
#include "agent/storage/locks.h"
#include "agent/storage/owner.h"
#include "agent/storage/query.h"
#include "agent/storage/secrets.h"
#include "agent/storage/trend.h"
#include "agent/store/document.h"
#include "agent/task/manager.h"
#include "backend/base/error.h"
#include "backend/base/error_reason.h"
#include "backend/guest/host_lvm.h"
#include "backend/node/mounts.h"
#include "backend/storage/directories.h"
#include "backend/storage/document.h"
#include "backend/storage/driver.h"
#include "backend/storage/handle.h"
#include "backend/store/store.h"
#include "backend/wire/message.h"
#include "backend/wire/params/results.h"
#include "backend/wire/params/storage.h"
#include "backend/wire/struct.h"
#include "backend/wire/values/volume_name.h"

#include <string.h>

/* The answer of the helper process; see query.c. */
/* clang-format off */
#define MEASUREMENT(X)                                                                         \
    X(STRING, filesystem) X(STRING, marker) X(INTEGER, total) X(INTEGER, used)                 \
    X(NUMBER, fullness) X(STRING, marker_error) X(BOOLEAN, marker_missing) X(STRING, paths)  \
    X(NUMBER, metadata) X(NUMBER, inodes)
/* clang-format on */
WIRE_STRUCT(Measurement, measurement_of, MEASUREMENT)

/* A helper process's timeout is shorter than that of the worker waiting for it. */
enum {
    MEASURE_SECONDS = 15,
    LIST_SECONDS = 20,
    DEAD_SECONDS = 30,
    UNVERIFIED_SECONDS = 60, /* before an unreadable marker is an alarm */
    NEW_SECONDS = 120,
    DEADLINE = 20000,          /* ms */
    MEASURE_DEADLINE = 300000, /* ms; a slow storage may need MEASURE_SECONDS several times */
    VOLUMES_DEADLINE = 25000,
    POOLS_EVERY_ROUNDS = 3
};

typedef struct {
    char *name;
    json_t *document; /* from the catalog; NULL for a libvirt pool */
    char *trouble;    /* see storage_table_get_access_problem() */
    gint64 answered;  /* seconds since 1970 */
    SizeTrend used;
    SizeTrend fill;           /* likewise, but a thin pool's metadata counts if it is fuller */
    json_t *volumes;          /* a MeasuredVolume by name, or NULL */
    const char *marker_fault; /* "differs", "is missing" or NULL */
    gint64 unverified_since;  /* monotonic time since when the marker is unreadable, or 0 */
    gboolean waiting, measured;
    guint owed;  /* measurements until the figures show that the storage has grown */
    guint round; /* the last polling round in which the storage was seen */
} Entry;

struct StorageTable {
    Agent *agent;
    GHashTable *entries; /* name -> Entry */
    StorageLocks *locks;
    guint timer, watch, keys_watch;
    guint round;
    gboolean pools_waiting;
};

/* Input of a storage query in a worker; also tells the callback what the result is for. */
typedef struct {
    StorageTable *table;
    char *name, *uri;
    json_t *document;
    const char *operation; /* for run_storage_query_in_worker() */
    guint seconds;
    GStrv known;
    Request *request;
} StorageJob;

static void storage_job_free(gpointer data)
{
    StorageJob *work = data;
    g_free(work->name);
    json_decref(work->document);
    g_free(work->uri);
    g_strfreev(work->known);
    g_free(work);
}

static StorageJob *storage_job_new(const char *name, json_t *document, const char *operation,
                                   guint seconds)
{
    const StorageJob work = {.name = g_strdup(name),
                             .document = json_incref(document),
                             .operation = operation,
                             .seconds = seconds};
    return g_memdup2(&work, sizeof work);
}

static void storage_entry_free(gpointer data)
{
    Entry *entry = data;
    g_free(entry->name);
    json_decref(entry->document);
    json_decref(entry->volumes);
    g_free(entry->trouble);
    g_free(entry);
}

static Entry *ensure_storage_entry(StorageTable *table, const char *name, json_t *document)
{
    Entry *entry = g_hash_table_lookup(table->entries, name);
    if (!entry) {
        entry = g_new(Entry, 1);
        *entry = (Entry){g_strdup(name), .answered = wire_now_unix_seconds()};
        g_hash_table_insert(table->entries, entry->name, entry);
    }

    wire_json_unref_and_set(&entry->document, json_incref(document));
    return entry;
}

/* ---- publishing results ---- */

/* document is NULL for a libvirt pool. */
static gboolean is_storage_shared(const json_t *document)
{
    const StorageDriver *driver = storage_driver_find(storage_document(document).kind);
    return (driver && driver->shared) || storage_options_of(document).shared;
}

static void publish_storage_to_inventory(StorageTable *table, Entry *entry,
                                         const Storage *storage)
{
    entry->answered = wire_now_unix_seconds();
    entry->round = table->round;

    gboolean known = storage->total > 0;
    inventory_update(table->agent->inventory, OBJECT_STORAGE, entry->name,
                     json_pack("{s:s,s:o,s:o,s:o,s:s,s:o,s:o,s:o,s:n,s:b}", "node",
                               table->agent->node, "type", wire_json_string_new(storage->type),
                               "path", wire_json_string_new(storage->path), "filesystem",
                               wire_json_string_new(storage->filesystem), "state",
                               storage_state_name(storage->state), "reason",
                               wire_json_string_new(storage->reason), "total",
                               metric_nonzero_or_null((gint64)storage->total), "used",
                               known ? json_integer((json_int_t)storage->used) : json_null(),
                               "stale_since", "shared", is_storage_shared(entry->document)));

    alarms_clear(table->agent->alarms, PROBLEM_STORAGE_SILENT, entry->name);
    g_autofree char *subject = g_strdup_printf("storage %s: ", entry->name);
    const char *reason = storage->reason ? storage->reason : "it can't be used";
    if (storage->state == STORAGE_FAILED)
        alarms_raise(table->agent->alarms, EVENT_ERROR, PROBLEM_STORAGE_FAILED, entry->name,
                     entry->name, "storage %s on %s: %s", entry->name, table->agent->node,
                     g_str_has_prefix(reason, subject) ? reason + strlen(subject) : reason);
    else
        alarms_clear(table->agent->alarms, PROBLEM_STORAGE_FAILED, entry->name);
}

static void publish_unresponsive_storage(StorageTable *table, const Entry *entry,
                                         const GError *error)
{
    const StorageDocument document = storage_document(entry->document);
    inventory_update(
        table->agent->inventory, OBJECT_STORAGE, entry->name,
        json_pack("{s:s,s:s,s:s,s:o,s:I}", "node", table->agent->node, "type",
                  WIRE_OR(document, kind, "pool"), "state", "silent", "reason",
                  wire_json_string_new(entry->trouble ? entry->trouble : error->message),
                  "stale_since", (json_int_t)entry->answered));

    alarms_clear(table->agent->alarms, PROBLEM_STORAGE_FAILED, entry->name);
    if (!entry->document)
        return; /* see update_libvirt_pools_alarm() */
    alarms_raise(table->agent->alarms, EVENT_ERROR, PROBLEM_STORAGE_SILENT, entry->name,
                 entry->name, "storage %s on %s does not answer: check its server or disk",
                 entry->name, table->agent->node);
}

/* ---- the alarm for a storage that is filling up ---- */

enum { MINUTE = 60, HOUR = 3600, DAY = 24 * HOUR };

typedef struct {
    int warning, error, clear; /* percent */
} FullLimits;

/* A full thin-provisioned pool stops all its guests at once, so it warns early. */
static const FullLimits pool_limits = {.warning = 80, .error = 90, .clear = 78};
/* As in alarms_check_space(), which this alarm stands in for. */
static const FullLimits directory_limits = {.warning = 90, .error = 97, .clear = 88};

/* Returns the seconds until the storage is full, or 0 if unknown or if usage is not growing. */
static gint64 update_forecast(const Agent *agent, Entry *entry, const Measurement *measured)
{
    const gint64 now = g_get_monotonic_time() / G_USEC_PER_SEC;
    const gint64 filled = (gint64)(measured->fullness * (double)measured->total);
    size_trend_add(&entry->used, now, measured->used);
    size_trend_add(&entry->fill, now, MAX(measured->used, filled));

    const gint64 left =
        measured->total ? size_trend_forecast(&entry->fill, measured->total) : 0;
    const gint64 full_at =
        left ? (wire_now_unix_seconds() + left + MINUTE) / MINUTE * MINUTE : 0;
    inventory_update(agent->inventory, OBJECT_STORAGE, entry->name,
                     json_pack("{s:I,s:o}", "growth",
                               (json_int_t)size_trend_get_growth(&entry->used), "full_at",
                               metric_nonzero_or_null(full_at)));
    return left;
}

static char *format_time_left(gint64 left)
{
    if (left == 0)
        return g_strdup("");
    if (left < HOUR)
        return g_strdup(", and will be full in less than an hour at this rate");
    gboolean days = left >= (gint64)2 * DAY;
    return g_strdup_printf(", and will be full in %d %s at this rate",
                           (int)(left / (days ? DAY : HOUR)), days ? "days" : "hours");
}

static void update_storage_full_alarm(const Agent *agent, Entry *entry,
                                      const Measurement *measured)
{
    const double percent = 100 * measured->fullness;
    g_autofree char *left = format_time_left(update_forecast(agent, entry, measured));
    const FullLimits *limits =
        node_mounts_omit_type(measured->filesystem) ? &directory_limits : &pool_limits;

    if (percent >= limits->warning)
        alarms_raise(agent->alarms, percent >= limits->error ? EVENT_ERROR : EVENT_WARNING,
                     PROBLEM_STORAGE_FULL, entry->name, entry->name,
                     "storage %s on %s is %.0f%% full%s: guests stop when it fills up; delete "
                     "volumes or make it larger",
                     entry->name, agent->node, percent, left);
    else if (percent < limits->clear)
        alarms_clear(agent->alarms, PROBLEM_STORAGE_FULL, entry->name);
}

static void update_metadata_alarm(const Agent *agent, const Entry *entry, double fullness)
{
    enum { CLEAR = 70, WARNING = 75, ERROR = 95 };
    const double percent = 100 * fullness;

    if (percent >= WARNING)
        alarms_raise(agent->alarms, percent >= ERROR ? EVENT_ERROR : EVENT_WARNING,
                     PROBLEM_METADATA_FULL, entry->name, entry->name,
                     "the metadata of the volume group of storage %s on %s is %.0f%% full: "
                     "snapshots, resizing and new disks fail when it fills up; delete "
                     "snapshots, or move disks to another storage",
                     entry->name, agent->node, percent);
    else if (percent < CLEAR)
        alarms_clear(agent->alarms, PROBLEM_METADATA_FULL, entry->name);
}

static void update_inodes_alarm(const Agent *agent, const Entry *entry, double share)
{
    enum { CLEAR = 85, WARNING = 90, ERROR = 99 };
    const double percent = 100 * share;

    if (percent >= WARNING)
        alarms_raise(
            agent->alarms, percent >= ERROR ? EVENT_ERROR : EVENT_WARNING,
            PROBLEM_STORAGE_INODES, entry->name, entry->name,
            "storage %s on %s has used %.0f%% of its inodes: new disks, backups and "
            "containers' files fail when none is left; delete files, or make it larger",
            entry->name, agent->node, percent);
    else if (percent < CLEAR)
        alarms_clear(agent->alarms, PROBLEM_STORAGE_INODES, entry->name);
}

/* ---- storages of the catalog ---- */

/* Records the storage's error and passes it on to tasks, so that none blocks on the storage. */
static void set_storage_error(StorageTable *table, Entry *entry, const char *problem)
{
    if (g_strcmp0(entry->trouble, problem) == 0)
        return;

    text_replace_with_copy(&entry->trouble, problem);
    g_autoptr(json_t) catalog = storage_catalog_build(table->agent);
    storage_catalog_skip_unresponsive(catalog);
    if (table->agent->tasks)
        task_manager_reload_settings(table->agent->tasks);
}

#define MARKER_WRITE(X) X(STRING, path) X(STRING, marker)
WIRE_STRUCT(MarkerWrite, marker_write, MARKER_WRITE)

static StoreTransaction *build_marker_transaction(const Store *store, gpointer user,
                                                  GError **error)
{
    const MarkerWrite marking = marker_write(user);
    g_autoptr(json_t) document = document_read(store, marking.path, NULL);
    if (json_object_size(document) == 0 || storage_document(document).marker)
        return wire_fail_null(error, WIRE_ERROR_STATE,
                              "the ID in the shared storage's marker file is already recorded, "
                              "or the storage was removed");
    wire_set_string(document, "marker", marking.marker);
    return document_replace(store, marking.path, document);
}

static void on_shared_storage_id_committed(guint64 revision, const GError *error, gpointer user)
{
    json_decref(user);
}

/* The first node to find a shared storage's marker records it in the cluster store. */
static void record_marker(const StorageTable *table, const Entry *entry, const char *marker)
{
    g_autofree char *path = storage_catalog_path(entry->name);
    if (table->agent->store && store_get(table->agent->store, path))
        document_commit_change(
            table->agent->store, build_marker_transaction, on_shared_storage_id_committed,
            marker_write_json(&(MarkerWrite){.path = path, .marker = marker}));
}

/* reason: why the marker could not be read, or NULL. */
static void update_unverified_alarm(const StorageTable *table, Entry *entry, const char *reason)
{
    if (!reason) {
        entry->unverified_since = 0;
        alarms_clear(table->agent->alarms, PROBLEM_STORAGE_UNVERIFIED, entry->name);
        return;
    }

    const gint64 now = g_get_monotonic_time();
    if (!entry->unverified_since)
        entry->unverified_since = now;
    if (now - entry->unverified_since < UNVERIFIED_SECONDS * G_TIME_SPAN_SECOND)
        return;

    alarms_raise(table->agent->alarms, EVENT_WARNING, PROBLEM_STORAGE_UNVERIFIED, entry->name,
                 entry->name,
                 "%s cannot verify that it shares storage %s with the other nodes: %s",
                 table->agent->node, entry->name, reason);
}

/* Returns why this is not the cluster's storage (g_free), or NULL. */
static char *check_marker(const StorageTable *table, Entry *entry, const Measurement *measured)
{
    const char *agreed = storage_document(entry->document).marker;
    if (!agreed && measured->marker)
        record_marker(table, entry, measured->marker);
    update_unverified_alarm(table, entry, agreed ? measured->marker_error : NULL);

    if (!agreed)
        entry->marker_fault = NULL;
    else if (measured->marker_missing)
        entry->marker_fault = "is missing";
    else if (measured->marker)
        entry->marker_fault = g_str_equal(measured->marker, agreed) ? NULL : "differs";
    if (!entry->marker_fault)
        return NULL;

    return g_strdup_printf(
        "this is not the storage that the other nodes have, as its marker %s: "
        "check what this node has at that location; if it is the right storage, accept it with "
        "'gantry storage set %s'",
        entry->marker_fault, entry->name);
}

static void update_paths_alarm(const StorageTable *table, const Entry *entry,
                               const char *problem)
{
    if (problem)
        alarms_raise(table->agent->alarms, EVENT_WARNING, PROBLEM_SAN_PATHS, entry->name,
                     entry->name, "storage %s on %s: %s", entry->name, table->agent->node,
                     problem);
    else
        alarms_clear(table->agent->alarms, PROBLEM_SAN_PATHS, entry->name);
}

static void publish_storage_usage(StorageTable *table, Entry *entry, const json_t *answer,
                                  const char *problem)
{
    const Measurement measured = measurement_of(answer);
    g_autofree char *mismatch = problem ? NULL : check_marker(table, entry, &measured);
    if (mismatch)
        problem = mismatch;
    set_storage_error(table, entry, mismatch);

    const StorageDocument document = storage_document(entry->document);
    publish_storage_to_inventory(
        table, entry,
        &(Storage){.name = entry->name,
                   .type = (char *)(gintptr)WIRE_OR(document, kind, "dir"),
                   .path = (char *)(gintptr)storage_display_location(document.parameters),
                   .filesystem = (char *)(gintptr)measured.filesystem,
                   .state = problem ? STORAGE_FAILED : STORAGE_AVAILABLE,
                   .reason = (char *)(gintptr)problem,
                   .total = (guint64)measured.total,
                   .used = (guint64)measured.used});
    update_paths_alarm(table, entry, measured.paths);
    if (!answer)
        return;

    update_storage_full_alarm(table->agent, entry, &measured);
    update_metadata_alarm(table->agent, entry, measured.metadata);
    update_inodes_alarm(table->agent, entry, measured.inodes);
}

static gpointer run_storage_query_in_worker(gpointer data, GError **error)
{
    const StorageJob *work = data;
    g_autoptr(json_t) catalog = json_pack("{s:O}", work->name, work->document);
    return storage_run_query(work->operation, work->name, catalog, work->seconds, error);
}

static void submit_storage_usage_query(StorageTable *table, Entry *entry);
static void leave_storage(StorageTable *table, const char *name, json_t *document);

static void on_storage_measured(gpointer result, const GError *error, gpointer user)
{
    const StorageJob *work = user;
    g_autoptr(json_t) answer = result;
    Entry *entry = g_hash_table_lookup(work->table->entries, work->name);
    if (!entry) {
        /* It was removed meanwhile, and this measurement may have mounted it again. */
        leave_storage(work->table, work->name, work->document);
        return;
    }

    entry->waiting = FALSE;
    if (entry->owed && --entry->owed)
        submit_storage_usage_query(work->table, entry);

    /* The storage was changed meanwhile, so this may be the marker of its former location. */
    if (!json_equal(storage_document(work->document).parameters,
                    storage_document(entry->document).parameters))
        (void)json_object_del(answer, "marker");
    if (answer && is_storage_shared(entry->document))
        storage_secrets_sync_to_libvirt(work->table->agent);

    if (answer || wire_error_code(error) != WIRE_ERROR_TIMEOUT) {
        publish_storage_usage(work->table, entry, answer, error ? error->message : NULL);
    } else {
        /* Mark the storage dead only after a while: overload also slows healthy disks. */
        g_autofree char *problem = g_strdup_printf(
            "storage %s does not answer: check its server or disk", entry->name);
        if (wire_now_unix_seconds() - entry->answered >= DEAD_SECONDS)
            set_storage_error(work->table, entry, problem);
        publish_unresponsive_storage(work->table, entry, error);
    }
}

static void submit_job(StorageTable *table, const char *key, guint deadline, StorageJob *work,
                       WorkerFunction run, GDestroyNotify free_result, WorkerDone done)
{
    work->table = table;
    worker_submit(table->agent->workers, &(WorkerJob){.key = key,
                                                      .deadline = deadline,
                                                      .run = run,
                                                      .data = work,
                                                      .free_data = storage_job_free,
                                                      .free_result = free_result,
                                                      .done = done,
                                                      .user = work});
}

static void on_storage_left(gpointer result, const GError *error, gpointer user)
{
    const StorageJob *work = user;
    json_decref(result);
    if (!error)
        return;

    event_log_add(work->table->agent->events, EVENT_WARNING, work->name, NULL,
                  "%s may still be connected to the storage %s, which it no longer has: %s; "
                  "disconnect it by hand, or reboot the node",
                  work->table->agent->node, work->name, error->message);
}

/* Unmounts a removed storage, or logs out of it. */
static void leave_storage(StorageTable *table, const char *name, json_t *document)
{
    StorageJob *work = storage_job_new(name, document, "leave", LIST_SECONDS);
    submit_job(table, name, VOLUMES_DEADLINE, work, run_storage_query_in_worker, wire_json_free,
               on_storage_left);
}

static void submit_storage_usage_query(StorageTable *table, Entry *entry)
{
    entry->round = table->round;
    /* A new secret takes a moment to reach this node; that is no reason for an alarm. */
    if (entry->waiting || (storage_secrets_missing_on_node(table->agent, entry->document) &&
                           wire_now_unix_seconds() - entry->answered < MEASURE_SECONDS))
        return;

    entry->waiting = TRUE;
    g_autofree char *key = g_strdup_printf("storage %s", entry->name);
    /* Create the directory only once, right after the storage was added. Later, a missing
     * directory may mean a missing disk, and nothing must be written in its place. */
    gboolean is_new =
        !entry->measured &&
        wire_now_unix_seconds() - storage_document(entry->document).added < NEW_SECONDS;
    entry->measured = TRUE;

    StorageJob *work = storage_job_new(entry->name, entry->document,
                                       is_new ? "prepare" : "measure", MEASURE_SECONDS);
    submit_job(table, key, MEASURE_DEADLINE, work, run_storage_query_in_worker, wire_json_free,
               on_storage_measured);
}

/* ---- libvirt pools ---- */

static gpointer run_list_pools(gpointer data, GError **error)
{
    const StorageJob *work = data;
    return storage_pools_read(work->uri, (const char *const *)work->known, error);
}

static gboolean is_libvirt_pool(const Entry *entry)
{
    return entry->document == NULL;
}

static void remove_vanished_pools(StorageTable *table)
{
    HASH_EACH (const Entry, entry, table->entries) {
        if (!is_libvirt_pool(entry) || entry->round == table->round)
            continue;
        alarms_clear(table->agent->alarms, PROBLEM_STORAGE_FAILED, entry->name);
        inventory_remove_object(table->agent->inventory, OBJECT_STORAGE, entry->name);
        HASH_REMOVE(entry);
    }
}

/* libvirt's storage pools are queried together, so they share one alarm. It is not raised while
 * the alarm for libvirt itself is active. */
static void update_libvirt_pools_alarm(const StorageTable *table, gboolean unresponsive)
{
    const Agent *agent = table->agent;
    if (unresponsive && !alarms_is_raised(agent->alarms, PROBLEM_LIBVIRT, NULL))
        alarms_raise(
            agent->alarms, EVENT_ERROR, PROBLEM_LIBVIRT_POOLS, NULL, agent->node,
            "libvirt's storage pools on %s do not answer: check libvirtd, and the pools' "
            "servers and disks",
            agent->node);
    else
        alarms_clear(agent->alarms, PROBLEM_LIBVIRT_POOLS, NULL);
}

static void on_pools_listed(gpointer result, const GError *error, gpointer user)
{
    StorageTable *table = ((const StorageJob *)user)->table;
    g_autoptr(GPtrArray) pools = result;
    table->pools_waiting = FALSE;
    if (!pools) {
        /* Without libvirt there are no pools; if it hangs, the known pools are marked
         * unresponsive. */
        gboolean any = FALSE;
        HASH_EACH (const Entry, entry, table->entries)
            if (is_libvirt_pool(entry)) {
                publish_unresponsive_storage(table, entry, error);
                any = TRUE;
            }
        update_libvirt_pools_alarm(table, any && wire_error_code(error) == WIRE_ERROR_TIMEOUT);
        return;
    }

    update_libvirt_pools_alarm(table, FALSE);
    PTR_EACH (const Storage, pool, pools) {
        const Entry *present = g_hash_table_lookup(table->entries, pool->name);
        /* A storage defined in Gantry hides a libvirt pool of the same name. */
        if (!present || is_libvirt_pool(present))
            publish_storage_to_inventory(table, ensure_storage_entry(table, pool->name, NULL),
                                         pool);
    }

    remove_vanished_pools(table);
}

/* Returns the catalog's directories, which are not listed again as pools. */
static GStrv list_paths_of_defined_storages(const StorageTable *table)
{
    g_autoptr(json_t) catalog = storage_catalog_read_for_this_node(table->agent);
    g_autoptr(GStrvBuilder) paths = g_strv_builder_new();
    JSON_MEMBERS (name, storage, catalog) {
        const StorageOptions options = storage_options_of(storage);
        if (options.given.path)
            g_strv_builder_add(paths, options.path);
    }
    return g_strv_builder_end(paths);
}

static void start_listing_libvirt_pools(StorageTable *table)
{
    if (table->pools_waiting)
        return;

    table->pools_waiting = TRUE;
    StorageJob *work = g_new0(StorageJob, 1);
    work->uri = g_strdup(table->agent->config->libvirt_uri);
    work->known = list_paths_of_defined_storages(table);
    submit_job(table, "libvirt's pools", DEADLINE, work, run_list_pools,
               (GDestroyNotify)g_ptr_array_unref, on_pools_listed);
}

/* ---- storages in use by tasks ---- */

static gboolean parameter_refers_to_storage(const WireParameter *row, const json_t *params,
                                            const char *storage)
{
    const char *text = wire_get_string(params, row->name, "");
    if (!g_str_has_prefix(text, storage))
        return FALSE;

    char next = text[strlen(storage)];
    if (row->names == WIRE_NAMES_STORAGE)
        return next == '\0';
    return next == ':' && (row->names == WIRE_NAMES_MEDIUM || g_str_equal(row->name, "volume"));
}

const TaskInfo *storage_find_task_using(const Agent *agent, const char *storage)
{
    const TaskEngine *engine = agent->tasks ? task_manager_get_engine(agent->tasks) : NULL;
    g_autoptr(GPtrArray) tasks = engine ? task_engine_list(engine, G_MAXUINT) : NULL;

    PTR_EACH (const TaskInfo, task, tasks) {
        const WireMethod *method =
            task_info_has_ended(task) ? NULL : wire_method_find(task->method);
        for (const WireParameter *row = method ? method->parameters : NULL; row && row->name;
             row++)
            if (parameter_refers_to_storage(row, task->params, storage))
                return task;
    }
    return NULL;
}

void storage_table_add_removed_but_in_use(const StorageTable *table, json_t *catalog)
{
    HASH_EACH (const Entry, entry, table->entries) {
        const TaskInfo *newest = is_libvirt_pool(entry) || json_object_get(catalog, entry->name)
                                     ? NULL
                                     : storage_find_task_using(table->agent, entry->name);
        if (!newest)
            continue;

        json_t *document = json_copy(entry->document);
        if (!storage_document(document).held_for)
            json_object_update_new(
                document, storage_document_json(&(StorageDocument){.held_for = newest->id}));
        json_object_set_new(catalog, entry->name, document);
    }
}

/* ---- the storage table ---- */

/* Unregisters the storages that were no longer in the catalog when it was last read. Returns
 * FALSE if there were none. */
static gboolean unregister_removed_storages(StorageTable *table)
{
    guint before = g_hash_table_size(table->entries);
    HASH_EACH (const Entry, entry, table->entries) {
        if (is_libvirt_pool(entry) || entry->round == table->round)
            continue;

        alarms_clear(table->agent->alarms, PROBLEM_STORAGE_SILENT, entry->name);
        alarms_clear(table->agent->alarms, PROBLEM_STORAGE_FAILED, entry->name);
        alarms_clear(table->agent->alarms, PROBLEM_STORAGE_FULL, entry->name);
        alarms_clear(table->agent->alarms, PROBLEM_METADATA_FULL, entry->name);
        alarms_clear(table->agent->alarms, PROBLEM_STORAGE_INODES, entry->name);
        alarms_clear(table->agent->alarms, PROBLEM_STORAGE_UNVERIFIED, entry->name);
        alarms_clear(table->agent->alarms, PROBLEM_SAN_PATHS, entry->name);
        inventory_remove_object(table->agent->inventory, OBJECT_STORAGE, entry->name);

        leave_storage(table, entry->name, entry->document);
        HASH_REMOVE(entry);
    }
    return g_hash_table_size(table->entries) < before;
}

static gpointer record_lvm_groups_of_storages(gpointer catalog, GError **error)
{
    host_lvm_record_storage_vgs(catalog);
    return NULL;
}

static gpointer record_directories_of_storages(gpointer catalog, GError **error)
{
    g_autoptr(GError) failure = NULL;
    if (!storage_directories_save(catalog, &failure))
        g_info("cannot record the directories of the storages: %s", failure->message);
    return NULL;
}

void storage_table_reload(StorageTable *table)
{
    g_autoptr(json_t) catalog = storage_catalog_read_for_this_node(table->agent);
    if (table->round % POOLS_EVERY_ROUNDS == 0)
        start_listing_libvirt_pools(table);
    table->round++;

    storage_secrets_sync_with_members(table->agent);
    worker_submit_json_in_out(table->agent->workers, "volume groups", DEADLINE,
                              record_lvm_groups_of_storages, json_deep_copy(catalog), NULL,
                              NULL);

    /* Until the store is loaded, the catalog lacks most storages. */
    if (table->watch)
        worker_submit_json_in_out(table->agent->workers, "the storages' directories", DEADLINE,
                                  record_directories_of_storages, json_deep_copy(catalog), NULL,
                                  NULL);

    storage_exposure_update_problems(table->agent, catalog);
    JSON_MEMBERS (name, document, catalog)
        submit_storage_usage_query(table, ensure_storage_entry(table, name, document));
    if (unregister_removed_storages(table))
        task_manager_reload_settings(table->agent->tasks);
}

static gboolean on_reload_timer(gpointer user)
{
    storage_table_reload(user);
    return G_SOURCE_CONTINUE;
}

StorageTable *storage_table_new(Agent *agent)
{
    StorageTable *table = g_new0(StorageTable, 1);
    table->agent = agent;
    table->entries = g_hash_table_new_full(g_str_hash, g_str_equal, NULL, storage_entry_free);
    table->timer = g_timeout_add_seconds(STORAGE_EVERY, on_reload_timer, table);
    storage_table_reload(table);
    return table;
}

const char *storage_table_get_access_problem(const StorageTable *table, const char *name)
{
    const Entry *entry = table ? g_hash_table_lookup(table->entries, name) : NULL;
    return entry ? entry->trouble : NULL;
}

void storage_table_free(StorageTable *table)
{
    if (!table)
        return;

    g_source_remove(table->timer);
    if (table->watch)
        store_unwatch(table->agent->store, table->watch);
    if (table->keys_watch)
        store_unwatch(table->agent->store, table->keys_watch);

    storage_locks_free(table->locks);
    g_hash_table_destroy(table->entries);
    g_free(table);
}

static void on_documents_changed(const char *path, const StoreDocument *document,
                                 guint64 revision, gpointer user)
{
    StorageTable *table = user;
    storage_table_reload(table);
    task_manager_reload_settings(table->agent->tasks);
}

void storage_table_watch_config(StorageTable *table)
{
    table->watch = store_watch(table->agent->store, STORAGE_CATALOG_PATH, on_documents_changed,
                               table, NULL);
    table->keys_watch =
        store_watch(table->agent->store, ENCRYPTION_FOLDER, on_documents_changed, table, NULL);
    table->locks = storage_locks_new(table->agent->store);
    on_documents_changed(NULL, NULL, 0, table);
}

/* ---- waiting for a new storage ---- */

typedef struct {
    Request *request;
    char *storage;
    RequestHandler answer;
} NewStorageWait;

static gboolean answer_if_measured(double waited, gpointer user)
{
    NewStorageWait *wait = user;
    const Agent *agent = wait->request->agent;
    const int patience = wait->storage ? LIST_SECONDS : STORAGE_EVERY / 2;

    HASH_EACH (const Entry, entry, agent->storages->entries) {
        if (!entry->document || (wait->storage && !g_str_equal(entry->name, wait->storage)))
            continue;
        if (entry->owed && waited < LIST_SECONDS)
            return FALSE;
        if (!inventory_find(agent->inventory, OBJECT_STORAGE, entry->name) &&
            wire_now_unix_seconds() - entry->answered <= patience && waited < patience)
            return FALSE;
    }

    wait->answer(wait->request);
    g_free(wait->storage);
    g_free(wait);
    return TRUE;
}

void storage_table_await_new(Request *request, const char *storage, RequestHandler answer)
{
    NewStorageWait *wait = g_new(NewStorageWait, 1);
    *wait = (NewStorageWait){request, g_strdup(storage), answer};
    until_done(answer_if_measured, wait);
}

void storage_table_note_grown(StorageTable *table, const char *storage)
{
    Entry *entry = g_hash_table_lookup(table->entries, storage);
    if (!entry || is_libvirt_pool(entry))
        return;

    entry->owed = entry->waiting ? 2 : 1;
    submit_storage_usage_query(table, entry);
}

/* ---- volumes ---- */

void storage_table_set_measured_volumes(StorageTable *table, const char *storage,
                                        json_t *volumes)
{
    Entry *entry = g_hash_table_lookup(table->entries, storage);
    if (entry)
        wire_json_unref_and_set(&entry->volumes, volumes);
    else
        json_decref(volumes);
}

void storage_table_add_measurement(const StorageTable *table, const char *storage,
                                   json_t *volume)
{
    const Entry *entry = g_hash_table_lookup(table->entries, storage);
    if (entry)
        (void)json_object_update(volume,
                                 json_object_get(entry->volumes, volume_item(volume).name));
}

static gpointer run_list_volumes(gpointer data, GError **error)
{
    const StorageJob *work = data;
    g_auto(StorageListing) listing = {0};
    if (work->document)
        return run_storage_query_in_worker(data, error);

    if (!storage_pool_volumes_read(work->uri, work->name, &listing, error))
        return NULL;
    return storage_listing_json(&listing);
}

static void on_volumes_listed(gpointer result, const GError *error, gpointer user)
{
    const StorageJob *work = user;
    g_autoptr(json_t) catalog = storage_catalog_build(work->table->agent);
    JSON_EACH (volume, storage_show_result(result).volumes) {
        volume_json_add_owner(work->table->agent, catalog, work->name, volume);
        storage_table_add_measurement(work->table, work->name, volume);
    }

    if (result)
        json_object_set(result, "storage",
                        (json_t *)(gintptr)inventory_find(work->table->agent->inventory,
                                                          OBJECT_STORAGE, work->name));
    request_finish_with_worker_result(result, error, work->request);
}

void storage_table_reply_with_details(Request *request)
{
    StorageTable *table = request->agent->storages;
    const char *name = storage_show_params(request->params).storage;
    const Entry *entry = g_hash_table_lookup(table->entries, name);
    if (!entry) {
        g_autoptr(json_t) catalog = storage_catalog_read_for_this_node(table->agent);
        (void)json_object_del(catalog, name); /* the hint must not offer the unknown name */
        g_autoptr(GPtrArray) names = storage_list_storages_oldest_first(catalog);
        g_autofree char *advice = volume_name_suggest_storages(name, names);
        GError *error = NULL;
        wire_error_set_with_reason(&error, WIRE_REASON_NO_SUCH_STORAGE, WIRE_ERROR_NOT_FOUND,
                                   "storage", "there is no storage %s on %s: %s", name,
                                   table->agent->node, advice);
        request_fail(request, error);
        return;
    }

    g_autofree char *key = g_strdup_printf("storage %s", name);
    StorageJob *work = storage_job_new(entry->name, entry->document, "list", LIST_SECONDS);
    work->uri = g_strdup(table->agent->config->libvirt_uri);
    work->request = request;
    submit_job(table, key, VOLUMES_DEADLINE, work, run_list_volumes, wire_json_free,
               on_volumes_listed);
}
