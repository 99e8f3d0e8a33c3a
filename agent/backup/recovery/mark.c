#include "agent/backup/recovery/mark.h"

#include "agent/backup/foreign.h"
#include "agent/backup/storage.h"
#include "agent/backup/tasks.h"
#include "agent/cluster/cluster.h"
#include "agent/guest/inventory/guests.h"
#include "agent/guest/recovery/start_gate.h"
#include "agent/rpc/handlers.h"
#include "agent/storage/catalog.h"
#include "backend/base/error.h"
#include "backend/storage/document.h"
#include "backend/storage/drivers/backups_only.h"
#include "backend/wire/params/backup.h"
#include "backend/wire/params/results.h"
#include "backend/wire/recovery_plan.h"

#include <string.h>

enum { DEADLINE = 60000 /* ms */ };

/* guest, node: the original's. storages: those that its node reads. */
#define PLANNED_MARK(X) X(STRING, group) X(TEXT, guest) X(TEXT, node) X(STRINGS, storages)
WIRE_STRUCT(PlannedMark, planned_mark, PLANNED_MARK)
#define ADDED(X) X(JSON, recovery_mark)
WIRE_STRUCT(Added, added, ADDED)

/* suffix: of this node's marks. */
#define MARK_SEARCH(X) X(JSON, catalog) X(STRINGS, storages) X(TEXT, suffix)
WIRE_STRUCT(MarkSearch, mark_search, MARK_SEARCH)

static char *format_suffix(const Agent *agent, const char *node)
{
    g_autofree char *cluster = backup_cluster_id(agent->store);
    g_autofree char *text = g_strconcat(cluster, "/", node, NULL);
    g_autofree char *digest = g_compute_checksum_for_string(G_CHECKSUM_SHA256, text, -1);
    return g_strdup_printf("-%.12s", digest);
}

/* ---- a storage's groups ---- */

typedef struct {
    BackupStore *store; /* NULL if the storage has at most vzdump archives */
    GPtrArray *groups;  /* of the store, and of the archives */
} StorageGroups;

static void storage_groups_clear(StorageGroups *listing)
{
    backup_store_close(listing->store);
    g_clear_pointer(&listing->groups, g_ptr_array_unref);
}
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(StorageGroups, storage_groups_clear)

/* The empty mount point of a share has no mark either. */
static gboolean check_is_the_shared_one(const json_t *catalog, const char *name, GError **error)
{
    StorageConfig config;
    const StorageDriver *driver = storage_config_find(catalog, name, &config, error);
    if (!driver)
        return FALSE;

    const char *agreed = storage_document(json_object_get(catalog, name)).marker;
    if (!agreed || !driver->read_marker)
        return TRUE;

    g_autofree char *found = driver->read_marker(&config, error);
    if (!found)
        return FALSE;
    if (!g_str_equal(found, agreed))
        return wire_fail(error, WIRE_ERROR_UNAVAILABLE,
                         "storage %s is not the one that the other nodes have: mount it", name);
    return TRUE;
}

static gboolean add_groups(BackupStore *store, GPtrArray *groups, GError **error)
{
    if (!store)
        return TRUE;

    g_autoptr(GPtrArray) found = g_ptr_array_new_with_free_func(g_free);
    if (!store->ops->list_groups(store, found, error))
        return FALSE;

    g_ptr_array_extend_and_steal(groups, g_steal_pointer(&found));
    return TRUE;
}

static gboolean storage_groups_read(StorageGroups *listing, const json_t *catalog,
                                    const char *name, GError **error)
{
    listing->groups = g_ptr_array_new_with_free_func(g_free);
    if (!backup_storage_open_if_exists(catalog, name, FALSE, &listing->store, error))
        return FALSE;
    if (!add_groups(listing->store, listing->groups, error))
        return FALSE;

    const char *kind = storage_document(json_object_get(catalog, name)).kind;
    if (storage_holds_only_backups(storage_driver_find(kind)))
        return TRUE;

    g_autoptr(BackupStore) archives = NULL;
    if (!backup_storage_open_if_exists(catalog, name, TRUE, &archives, error))
        return FALSE;
    if (!add_groups(archives, listing->groups, error))
        return FALSE;

    return check_is_the_shared_one(catalog, name, error);
}

/* ---- writing ---- */

static gboolean is_name_of_successor(const char *name, const char *original)
{
    if (!original || !g_str_has_prefix(name, original))
        return FALSE;

    const char *rest = name + strlen(original);
    return !*rest || g_str_equal(rest, RECOVERY_COPY_SUFFIX);
}

static gboolean is_lost(const Agent *agent, const char *node)
{
    return g_hash_table_contains(cluster_manager_lost_nodes(agent->cluster), node) ||
           cluster_manager_node_has_left(agent->cluster, node);
}

void recovery_mark_plan(const Agent *agent, json_t *params, const char *saved_name)
{
    const BackupRestoreParams restore = backup_restore_params(params);
    g_autofree char *group = backup_storage_parse_group(restore.backup, NULL);
    g_autoptr(json_t) guests = guest_table_list_cluster_guests(agent->guests, NULL);
    const ClusterGuestItem original =
        cluster_guest_item(wire_array_find(guests, "id", backup_group_guest_id(group)));
    if (!original.json || !is_lost(agent, original.node))
        return;

    if (!is_name_of_successor(restore.name, original.name) &&
        !is_name_of_successor(restore.name, saved_name))
        return;

    const int number = guest_number_in_id(original.id);
    if (!start_gate_relies_on_marks(agent->guests, number))
        return;

    g_autofree char *suffix = format_suffix(agent, original.node);
    g_autofree char *name = g_strdup_printf(RECOVERY_MARK_PREFIX "%d%s", number, suffix);
    g_autoptr(json_t) storages = start_gate_list_mark_storages(agent, original.node);
    const PlannedMark mark = {.group = name,
                              .guest = original.id,
                              .node = original.node,
                              .storages = wire_strings_from_json(storages)};
    json_object_set_new(params, "recovery_mark", planned_mark_json(&mark));
}

static gboolean put_mark(BackupStore *store, const PlannedMark *mark, const Job *job,
                         GError **error)
{
    g_autoptr(Backup) present = backup_find_last(store, mark->group, NULL, NULL);
    if (present)
        return TRUE;

    if (store->ops->lock_new_backups)
        store->ops->lock_new_backups(store, 0);
    g_autoptr(BackupWriter) writer = backup_writer_new(store, mark->group, job, error);
    if (!writer)
        return FALSE;

    g_autofree char *text = g_strdup_printf(
        "%s was recovered elsewhere: keep this until %s is back", mark->guest, mark->node);
    if (!backup_writer_add_blob(writer, "mark.blob", text, strlen(text), error))
        return FALSE;

    g_autoptr(json_t) unprotected = json_pack("{s:s}", "notes", text);
    return backup_writer_finish(writer, unprotected, error);
}

static gboolean has_guest(const StorageGroups *listing, const char *id)
{
    PTR_EACH (const char, group, listing->groups)
        if (g_str_equal(backup_group_guest_id(group), id))
            return TRUE;
    return FALSE;
}

/* Counts the storage in *marked, unless it has no backup of the guest. */
static gboolean mark_storage(const json_t *catalog, const char *name, const PlannedMark *mark,
                             const Job *job, guint *marked, GError **error)
{
    g_auto(StorageGroups) listing = {0};
    if (!storage_groups_read(&listing, catalog, name, error))
        return FALSE;
    if (!has_guest(&listing, mark->guest))
        return TRUE;

    if (!listing.store)
        listing.store = backup_storage_open_or_create(catalog, name, error);
    if (!listing.store)
        return FALSE;
    if (!put_mark(listing.store, mark, job, error))
        return FALSE;

    ++*marked;
    return TRUE;
}

/* One mark is enough, since the node starts nothing until it has read all its storages. */
static gboolean mark_storages(const TaskRequest *request, const Job *job, GError **error)
{
    const PlannedMark mark = planned_mark(added(request->params).recovery_mark);
    g_autoptr(GError) first = NULL;
    guint marked = 0;

    STRINGS_EACH (name, mark.storages) {
        g_autoptr(GError) failure = NULL;
        if (mark_storage(backup_task_storages(request), name, &mark, job, &marked, &failure))
            continue;

        g_prefix_error(&failure, "cannot mark %s as recovered on storage %s: ", mark.guest,
                       name);
        job_log(job, "%s", failure->message);
        if (!first)
            first = g_steal_pointer(&failure);
    }

    if (first && !marked)
        return wire_pass(error, &first);
    return TRUE;
}

void recovery_mark_write(const TaskRequest *request, const Job *job)
{
    (void)mark_storages(request, job, NULL);
}

void recovery_mark_confirm(const TaskRequest *request, const Job *job, json_t *result)
{
    g_autoptr(GError) failure = NULL;
    if (mark_storages(request, job, &failure))
        return;

    job_warn(job,
             "%s. If %s boots without quorum, it may start the original too: keep it off until "
             "it can reach the cluster",
             failure->message, planned_mark(added(request->params).recovery_mark).node);
    wire_set_boolean(result, "unmarked", TRUE);
}

/* ---- reading and removing, in a worker ---- */

/* Returns this node's marks, as Backup. An unfinished or damaged one counts. */
static GPtrArray *list_marks(const StorageGroups *listing, const MarkSearch *search,
                             GError **error)
{
    g_autoptr(GPtrArray) marks = g_ptr_array_new_with_free_func((GDestroyNotify)backup_free);
    PTR_EACH (const char, group, listing->groups) {
        if (!g_str_has_prefix(group, RECOVERY_MARK_PREFIX) ||
            !g_str_has_suffix(group, search->suffix))
            continue;

        GPtrArray *found = backup_list(listing->store, group, error);
        if (!found)
            return NULL;
        g_ptr_array_extend_and_steal(marks, found);
    }
    return g_steal_pointer(&marks);
}

static gpointer read_marks(gpointer data, GError **error)
{
    const MarkSearch search = mark_search(data);
    g_autoptr(json_t) saved = json_object(), marked = json_object();

    STRINGS_EACH (name, search.storages) {
        g_auto(StorageGroups) listing = {0};
        if (!storage_groups_read(&listing, search.catalog, name, error))
            return NULL;

        g_autoptr(GPtrArray) marks = list_marks(&listing, &search, error);
        if (!marks)
            return NULL;

        PTR_EACH (const char, group, listing.groups) {
            g_autofree char *number = g_path_get_basename(group);
            wire_set_string(saved, number, name);
        }
        PTR_EACH (const Backup, mark, marks) {
            const char *digits = mark->group + strlen(RECOVERY_MARK_PREFIX);
            g_autofree char *number = g_strndup(digits, strspn(digits, G_CSET_DIGITS));
            wire_set_string(marked, number, name);
        }
    }
    return json_pack("{s:O,s:O}", "saved", saved, "marked", marked);
}

static gpointer remove_marks(gpointer data, GError **error)
{
    const MarkSearch search = mark_search(data);
    json_t *kept = json_array();

    STRINGS_EACH (name, search.storages) {
        /* A storage that cannot be read has an alarm. Its marks go with the next quorum. */
        g_auto(StorageGroups) listing = {0};
        if (!storage_groups_read(&listing, search.catalog, name, NULL))
            continue;

        g_autoptr(GPtrArray) marks = list_marks(&listing, &search, NULL);
        PTR_EACH (const Backup, mark, marks) {
            g_autoptr(GError) failure = NULL;
            if (!listing.store->ops->remove(listing.store, mark->name, &failure))
                wire_array_add_printf(kept, "%s on storage %s: %s", mark->name, name,
                                      failure->message);
        }
    }
    return json_pack("{s:o}", "kept", kept);
}

static void serve_in_worker(Request *request)
{
    const Agent *agent = request->agent;
    g_autoptr(json_t) catalog = storage_catalog_build(agent);
    g_autoptr(json_t) storages = start_gate_list_mark_storages(agent, agent->node);
    g_autofree char *suffix = format_suffix(agent, agent->node);
    const MarkSearch search = {
        .catalog = catalog, .storages = wire_strings_from_json(storages), .suffix = suffix};

    request_serve_in_worker(request, "the marks of recoveries", DEADLINE, request->row->run,
                            mark_search_json(&search), wire_json_free);
}

const HandlerRow handlers_recovery_mark[] = {
    {.method = "recovery.marks", .handle = serve_in_worker, .run = read_marks},
    {.method = "recovery.unmark", .handle = serve_in_worker, .run = remove_marks},
    {.method = NULL},
};
