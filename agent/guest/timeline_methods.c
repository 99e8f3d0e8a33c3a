/* guest.history and undo.last ask all their sources at once: each node's database, and for a
 * guest the lists of snapshots and backups. One that fails or is late becomes a gap in the
 * reply. */
#include "agent/cluster/cluster.h"
#include "agent/guest/inventory/guests_private.h"
#include "agent/guest/inventory/remote.h"
#include "agent/guest/timeline/merge.h"
#include "agent/guest/timeline/patch.h"
#include "agent/guest/timeline/record.h"
#include "agent/local/database.h"
#include "agent/peer/session.h"
#include "agent/rpc/handlers.h"
#include "agent/store/guest_record.h"
#include "backend/wire/params/firewall.h"
#include "backend/wire/params/guest.h"
#include "backend/wire/params/results.h"
#include "backend/wire/params/undo.h"

enum { DEADLINE = 12000 /* ms */, LIMIT_DEFAULT = 200 };

/* Lives until its last source has answered, which may be after the reply. */
typedef struct Collection {
    Request *request; /* NULL once it is answered */
    json_t *(*build_result)(const struct Collection *collection, const Request *request);
    TimelineParts parts;
    json_t *gaps;
    GPtrArray *awaited; /* of Source */
    guint timer;
} Collection;

typedef struct {
    Collection *collection;
    char *name;
} Source;

#define PEER_QUERY(X) X(TEXT, own) X(TEXT, node) X(TEXT, user) X(INTEGER, port) X(JSON, params)
WIRE_STRUCT(PeerQuery, peer_query, PEER_QUERY)

/* ---- collecting ---- */

static void add_gap(const Collection *collection, const char *source, const char *reason)
{
    /* Errors name hosts, paths and storages. */
    if (collection->parts.confined_to)
        reason = "ask an administrator";
    wire_array_add_printf(collection->gaps, "%s may be missing: %s", source, reason);
}

static gboolean is_admin_of_guest(const Request *request)
{
    const Caller *caller = request->caller;
    g_autoptr(json_t) metadata = guest_documents_read_metadata(
        request->agent->guests->documents, guest_number_in_id(request->object));
    const GuestSetParams settings = guest_set_params(metadata);

    return caller->role == WIRE_ROLE_ADMIN ||
           wire_get_integer(caller->pools, request->object, 0) == WIRE_ROLE_ADMIN ||
           wire_get_integer(caller->pools, WIRE_OR(settings, pool, ""), 0) == WIRE_ROLE_ADMIN;
}

/* A call about a firewall has its target already. */
static void complete_call(const json_t *call, const char *parameter, const Request *request,
                          gboolean is_admin)
{
    json_t *params = json_object_get(call, "params");
    if (!firewall_list_params(params).target)
        wire_set_string(params, parameter, request->object);
    if (!is_admin)
        spec_patch_hide_secrets(undo_guest_params(params).change);
}

static json_t *build_history(const Collection *collection, const Request *request)
{
    const GuestHistoryParams params = guest_history_params(request->params);
    const gint64 limit = WIRE_OR(params, limit, LIMIT_DEFAULT);
    const gboolean is_admin = is_admin_of_guest(request);
    json_t *history = timeline_merge(&collection->parts, (size_t)limit);

    WIRE_EACH (guest_history_item, entry, history) {
        if (!entry.undo)
            continue;

        complete_call(entry.undo, entry.backup ? "over" : "guest", request, is_admin);
        JSON_EACH (call, json_object_get(entry.undo, "then"))
            complete_call(call, "guest", request, is_admin);
    }
    return json_pack("{s:o,s:O}", "history", history, "gaps", collection->gaps);
}

/* A guest's number is used again. */
static void check_guest_exists(const GuestTable *table, const char *id, json_t *pointer)
{
    g_autoptr(json_t) record =
        guest_documents_read_by_number(table->documents, guest_number_in_id(id));
    if (g_strcmp0(guest_record(record).identity, wire_get_string(pointer, "identity", "")) != 0)
        wire_set_string(pointer, "obstacle", "the guest has been deleted");
    (void)json_object_del(pointer, "identity");
}

static json_t *build_last_change(const Collection *collection, const Request *request)
{
    json_t *last = NULL;
    JSON_EACH (entry, collection->parts.entries)
        if (wire_get_number(entry, "time", 0) > wire_get_number(last, "time", 0))
            last = entry;

    const char *guest = wire_get_string(last, "guest", NULL);
    if (guest)
        check_guest_exists(request->agent->guests, guest, last);

    /* The entry has rules and parameters that only an admin may still read. */
    if (last && !guest && request->caller->role != WIRE_ROLE_ADMIN)
        return json_pack("{s:{s:s,s:s},s:O}", "last", "text", "a change of a job or a firewall",
                         "obstacle", "it needs the role admin", "gaps", collection->gaps);
    return json_pack("{s:O?,s:O}", "last", last, "gaps", collection->gaps);
}

static void reply(Collection *collection)
{
    Request *request = g_steal_pointer(&collection->request);
    request_reply_with_result(request, collection->build_result(collection, request));
}

static gboolean on_deadline(gpointer user)
{
    Collection *collection = user;
    collection->timer = 0;
    PTR_EACH (const Source, source, collection->awaited)
        add_gap(collection, source->name, "no answer in time");
    reply(collection);
    return G_SOURCE_REMOVE;
}

static void collection_free(Collection *collection)
{
    g_clear_handle_id(&collection->timer, g_source_remove);
    json_decref(collection->parts.entries);
    json_decref(collection->parts.snapshots);
    json_decref(collection->parts.backups);
    g_free(collection->parts.confined_to);
    json_decref(collection->gaps);
    g_ptr_array_unref(collection->awaited);
    g_free(collection);
}

static Source *source_new(Collection *collection, const char *name)
{
    Source *source = g_new(Source, 1);
    *source = (Source){.collection = collection, .name = g_strdup(name)};
    g_ptr_array_add(collection->awaited, source);
    return source;
}

/* Frees the source, and after the last one the collection. error may be NULL. */
static void source_finish(Source *source, const GError *error)
{
    Collection *collection = source->collection;
    if (error)
        add_gap(collection, source->name, error->message);

    g_ptr_array_remove(collection->awaited, source);
    g_free(source->name);
    g_free(source);
    if (collection->awaited->len > 0)
        return;

    if (collection->request)
        reply(collection);
    collection_free(collection);
}

/* ---- the sources ---- */

static void on_entries(json_t *entries, const GError *error, gpointer user)
{
    Source *source = user;
    (void)json_array_extend(source->collection->parts.entries, entries);
    source_finish(source, error);
}

static void on_peer_reply(gpointer result, const GError *error, gpointer source)
{
    g_autoptr(json_t) answer = result;
    on_entries(json_object_get(answer, "history"), error, source);
}

static void on_snapshots(const json_t *result, const GError *error, gpointer user)
{
    Source *source = user;
    source->collection->parts.snapshots =
        json_deep_copy(guest_snapshots_result(result).snapshots);
    source_finish(source, error);
}

static void on_backups(const json_t *result, const GError *error, gpointer user)
{
    Source *source = user;
    source->collection->parts.backups = json_deep_copy(backup_list_result(result).backups);
    source_finish(source, error);
}

static gpointer run_peer_query(gpointer data, GError **error)
{
    const PeerQuery query = peer_query(data);
    g_autoptr(PeerDirectory) peers = peer_directory_from_corosync(error);
    if (!peers)
        return NULL;

    const PeerTarget target = {.peers = peers,
                               .local_node = query.own,
                               .node = query.node,
                               .port = (guint)query.port,
                               .user = query.user};
    return peer_call(target, "guest.history_part", json_deep_copy(query.params), error);
}

static gboolean is_agent_silent(const ClusterManager *cluster, const char *name)
{
    const MembershipView *view = membership_get_view(cluster_manager_membership(cluster));
    if (!view)
        return FALSE;

    const MembershipNode *node = membership_view_find_by_name(view, name);
    return node && cluster_manager_agent_is_silent(cluster, node->id);
}

static void ask_peer(Collection *collection, const char *node,
                     const GuestHistoryPartParams *part)
{
    const Agent *agent = collection->request->agent;
    g_autofree char *name = g_strconcat("entries of ", node, NULL);
    if (guest_table_node_is_lost(agent->guests, node)) {
        add_gap(collection, name, "it is unreachable");
        return;
    }

    if (is_agent_silent(agent->cluster, node)) {
        add_gap(collection, name, "its agent does not answer");
        return;
    }

    g_autoptr(json_t) params = guest_history_part_params_json(part);
    const PeerQuery query = {.own = agent->node,
                             .node = node,
                             .user = "history",
                             .port = agent->config->cluster_port,
                             .params = params};
    g_autofree char *key = g_strconcat("the history on ", node, NULL);
    worker_submit_json_in_out(agent->workers, key, DEADLINE, run_peer_query,
                              peer_query_json(&query), on_peer_reply,
                              source_new(collection, name));
}

static void ask_sources(Collection *collection, const GuestHistoryPartParams *part)
{
    const Request *request = collection->request;
    Agent *agent = request->agent;

    /* Added first and asked last: it keeps the collection open if others answer at once. */
    g_autofree char *name = g_strconcat("entries of ", agent->node, NULL);
    Source *local = source_new(collection, name);

    g_autoptr(json_t) nodes = cluster_manager_list_nodes(agent->cluster);
    JSON_EACH (node, nodes) {
        const char *peer = wire_get_string(node, "name", "");
        if (!g_str_equal(peer, agent->node))
            ask_peer(collection, peer, part);
    }

    if (!part->kind || g_str_equal(part->kind, "snapshot"))
        request_dispatch_as_caller(agent, request->caller, "guest.snapshots",
                                   json_pack("{s:s}", "guest", request->object), on_snapshots,
                                   source_new(collection, "snapshots"));
    if (!part->kind || g_str_equal(part->kind, "backup"))
        request_dispatch_as_caller(agent, request->caller, "backup.list",
                                   json_pack("{s:s}", "of", request->object), on_backups,
                                   source_new(collection, "backups"));
    local_history_list(agent->local, part->identity, part->kind, (guint)part->limit, on_entries,
                       local);
}

/* ---- the methods ---- */

/* Returns the ID of a guest of any node. The caller frees it. */
static char *resolve_guest_id(const GuestTable *table, const char *text, GError **error)
{
    g_autoptr(GError) failure = NULL;
    const Guest *guest = guest_table_resolve(table, text, &failure);
    if (guest)
        return g_strdup(guest->id);

    g_autoptr(json_t) remote = guest_find_remote_or_missing(table, text);
    if (!remote)
        return wire_pass_null(error, &failure);
    return g_strdup(cluster_guest_item(remote).id);
}

/* pool: see TimelineParts.confined_to. */
static Collection *collection_new(Request *request, const char *pool)
{
    Collection *collection = g_new(Collection, 1);
    *collection = (Collection){.request = request,
                               .parts.entries = json_array(),
                               .gaps = json_array(),
                               .awaited = g_ptr_array_new(),
                               .timer = g_timeout_add(DEADLINE, on_deadline, collection)};
    if (request->caller->confined)
        collection->parts.confined_to = g_strdup(pool);
    return collection;
}

static void serve_history(Request *request)
{
    GError *error = NULL;
    const GuestTable *table = request->agent->guests;
    text_replace_owned(
        &request->object,
        resolve_guest_id(table, guest_history_params(request->params).guest, &error));
    if (!request->object) {
        request_fail(request, error);
        return;
    }

    const int number = guest_number_in_id(request->object);
    g_autoptr(json_t) document = guest_documents_read_by_number(table->documents, number);
    g_autoptr(json_t) metadata = guest_documents_read_metadata(table->documents, number);
    const GuestRecord record = guest_record(document);
    const GuestSetParams settings = guest_set_params(metadata);

    const GuestHistoryParams params = guest_history_params(request->params);
    Collection *collection = collection_new(request, WIRE_OR(settings, pool, ""));
    collection->build_result = build_history;
    ask_sources(collection,
                &(GuestHistoryPartParams){.identity = WIRE_OR(record, identity, ""),
                                          .kind = params.kind,
                                          .limit = WIRE_OR(params, limit, LIMIT_DEFAULT)});
}

static void serve_last_change(Request *request)
{
    g_autofree char *identity = timeline_identity_of_user(request->user);
    Collection *collection = collection_new(request, "");
    collection->build_result = build_last_change;
    ask_sources(collection,
                &(GuestHistoryPartParams){.identity = identity, .kind = "change", .limit = 1});
}

static void on_part_read(json_t *entries, const GError *error, gpointer request)
{
    request_finish_with_worker_result(json_pack("{s:O}", "history", entries), error, request);
}

static void serve_history_part(Request *request)
{
    const GuestHistoryPartParams params = guest_history_part_params(request->params);
    local_history_list(request->agent->local, params.identity, params.kind,
                       (guint)WIRE_OR(params, limit, LIMIT_DEFAULT), on_part_read, request);
}

const HandlerRow handlers_timeline[] = {
    {"guest.history", serve_history},
    {"guest.history_part", serve_history_part},
    {"undo.last", serve_last_change},
    {NULL, NULL},
};
