/* migration.*: methods called by other nodes' agents and by local tasks. libvirt is queried in
 * a worker. */
#include "agent/guest/inventory/guests.h"
#include "agent/guest/inventory/mappings.h"
#include "agent/guest/inventory/settings.h"
#include "agent/ha/manager/manager.h"
#include "agent/migration/directory.h"
#include "agent/migration/incoming/plan.h"
#include "agent/migration/outgoing/outgoing.h"
#include "agent/migration/protocol.h"
#include "agent/replication/manager.h"
#include "agent/rpc/handlers.h"
#include "agent/storage/catalog.h"
#include "agent/task/manager.h"
#include "agent/task/start.h"
#include "backend/base/error.h"
#include "backend/guest/driver.h"
#include "backend/wire/message.h"
#include "backend/wire/params/migration.h"

#include <string.h>

enum { CHECK_DEADLINE = 30000, PROBE_DEADLINE = 15000 /* ms */ };

static void start_migration(Request *request, PlacementGroupPolicy group_policy)
{
    const MigrationSendParams params = migration_send_params(request->params);
    GError *error = NULL;
    if (ha_manager_check_placement_rules(request->agent->ha, params.guest, params.node,
                                         group_policy, &error))
        task_start_with_method_override(request, params.plan ? "guest.plan" : "guest.migrate");
    else
        request_fail(request, error);
}

/* A peer may have guests migrated to itself, and a local task may send them to any node. No
 * peer may send this node's guests to a third node. */
static void serve_migration_send(Request *request)
{
    const MigrationSendParams params = migration_send_params(request->params);
    if (g_strcmp0(request->peer, request->agent->node) == 0 ||
        g_strcmp0(request->peer, params.node) == 0)
        start_migration(request, PLACEMENT_WITH_NODE);
    else
        request_refuse(request, WIRE_ERROR_NOT_ALLOWED, "node",
                       "node %s may request migrations from node %s only to itself",
                       request->peer, request->agent->node);
}

/* Serves one migration of a cluster-wide plan, which any member may run. Placement rules are
 * checked only when it runs, since an earlier migration may have to make room for it. */
static void serve_planned_migration_start(Request *request)
{
    if (migration_send_params(request->params).plan)
        task_start_with_method_override(request, "guest.plan");
    else
        start_migration(request, PLACEMENT_WITH_GROUP);
}

/* Makes the checks with which migration.send would start guest.plan, but starts no task. */
static json_t *prepare_check(const Request *request, GError **error)
{
    Agent *agent = request->agent;
    const MigrationSendParams given = migration_send_params(request->params);
    if (g_strcmp0(request->peer, agent->node) != 0)
        return wire_fail_null(error, WIRE_ERROR_NOT_ALLOWED,
                              "only the tasks of %s check its guests themselves", agent->node);

    const Guest *guest = guest_table_resolve(agent->guests, given.guest, error);
    if (!guest)
        return NULL;
    if (guest_table_guest_has_task(agent->guests, guest->id))
        return wire_fail_null(error, WIRE_ERROR_BUSY, "a task is working on %s", guest->id);
    if (!ha_manager_check_placement_rules(agent->ha, guest->id, given.node, PLACEMENT_WITH_NODE,
                                          error))
        return NULL;

    g_autoptr(json_t) params = json_copy(request->params);
    TaskStart start = {.agent = agent,
                       .request = request,
                       .kind = task_manager_get_hooks(agent->tasks)->find("guest.plan"),
                       .subject = guest,
                       .params = params};
    if (!start.kind->check(&start, error))
        return NULL;

    json_object_update_new(params, check_options_json(&(CheckOptions){.defers_kept = true}));
    return prepared_check_json(&(PreparedCheck){
        .name = guest->summary->name, .native = guest->summary->native, .params = params});
}

static void serve_migration_prepare(Request *request)
{
    GError *error = NULL;
    json_t *prepared = prepare_check(request, &error);
    request_finish(request, prepared, error);
}

static void serve_migration_cancel(Request *request)
{
    GError *error = NULL;
    TaskEngine *engine = task_manager_get_engine(request->agent->tasks);
    const char *id = migration_cancel_params(request->params).task;
    const TaskInfo *task = task_engine_find_task_info(engine, id);
    const TaskKind *kind =
        task ? task_manager_get_hooks(request->agent->tasks)->find(task->method) : NULL;

    if (task && !(kind && kind->peers_cancel))
        wire_error_set_field(&error, WIRE_ERROR_NOT_ALLOWED, "task",
                             "%s is not a migration task", id);
    else
        (void)task_engine_cancel(engine, id, request->user, &error);
    request_finish(request, error ? NULL : json_object(), error);
}

typedef struct {
    GuestSettings settings;
    MigrationOffer *offer; /* for migration.check */
    json_t *catalog, *mappings;
    gboolean deletes_replica;
    json_t *params; /* for migration.outcome */
    char *state;
} MigrationQuery;

static void migration_query_free(gpointer data)
{
    MigrationQuery *query = data;
    migration_offer_free(query->offer);
    json_decref(query->catalog);
    json_decref(query->mappings);
    json_decref(query->params);
    g_free(query->state);
    g_free(query);
}

static void queue_migration_query_in_worker(Request *request, MigrationQuery *query,
                                            WorkerFunction run, guint deadline, WorkerDone done)
{
    worker_submit(request->agent->workers, &(WorkerJob){.key = "migration queries",
                                                        .deadline = deadline,
                                                        .run = run,
                                                        .data = query,
                                                        .free_data = migration_query_free,
                                                        .free_result = wire_json_free,
                                                        .done = done,
                                                        .user = request});
}

static MigrationOffer *parse_migration_offer(const Request *request, GError **error)
{
    const char *text = migration_check_params(request->params).offer;
    return migration_offer_parse(text, strlen(text), error);
}

static gpointer check_migration_offer_in_worker(gpointer data, GError **error)
{
    const MigrationQuery *query = data;
    g_autoptr(MigrationVerdict) verdict =
        incoming_plan_migration(&query->settings, query->offer, error);
    if (!verdict)
        return NULL;

    verdict->deletes_replica = query->deletes_replica;
    return migration_verdict_json(verdict);
}

static void serve_migration_check(Request *request)
{
    GError *error = NULL;
    MigrationOffer *offer = parse_migration_offer(request, &error);
    if (!offer) {
        request_fail(request, error);
        return;
    }

    MigrationQuery *query = g_new(MigrationQuery, 1);
    g_autoptr(json_t) catalog = storage_catalog_build(request->agent);
    *query = (MigrationQuery){agent_get_guest_settings(request->agent), offer,
                              json_deep_copy(catalog), mappings_for_this_node(request->agent)};
    query->settings.storages = query->catalog;
    query->settings.mappings = query->mappings;
    query->deletes_replica =
        replica_manager_is_deleting(request->agent->replicas, offer->number);

    queue_migration_query_in_worker(request, query, check_migration_offer_in_worker,
                                    CHECK_DEADLINE, request_finish_with_worker_result);
}

static gpointer probe_guest_presence(gpointer data, GError **error)
{
    const MigrationQuery *query = data;
    const MigrationOutcomeParams params = migration_outcome_params(query->params);
    GuestKind kind = GUEST_KIND_VM;
    GuestPresence here;
    (void)guest_kind_from_name(params.kind, &kind);
    if (!guest_driver_of(kind)->mover->probe_presence(&query->settings, params.native, &here,
                                                      error))
        return NULL;

    gboolean withdrawn = params.migration && peer_random_id_is_valid(params.migration) &&
                         migration_is_marked_aborted(query->state, params.migration);
    return migration_outcome_json(&(MigrationOutcome){here.working, here.defined, here.active,
                                                      here.paused, .withdrawn = withdrawn,
                                                      .given = {true, true, true, true}});
}

/* Checks for a running task only after probing the guest's presence: see
 * incoming/incoming.c. */
static void on_guest_presence_probed(gpointer result, const GError *error, gpointer user)
{
    Request *request = user;
    const TaskEngine *engine = task_manager_get_engine(request->agent->tasks);
    const char *native = migration_outcome_params(request->params).native;
    if (!result) {
        request_fail(request, g_error_copy(error));
        return;
    }

    g_autoptr(GPtrArray) tasks = task_engine_list(engine, TASK_KEPT_IN_MEMORY);
    gboolean busy = FALSE;
    PTR_EACH (const TaskInfo, task, tasks)
        if (g_strcmp0(task->native, native) == 0)
            busy |= !task_manager_has_ended(request->agent->tasks, task);

    json_object_update_new(
        result, migration_outcome_json(&(MigrationOutcome){.busy = busy, .given.busy = true}));
    request_reply_with_result(request, result);
}

static void serve_migration_outcome_get(Request *request)
{
    MigrationQuery *query = g_new(MigrationQuery, 1);
    *query = (MigrationQuery){agent_get_guest_settings(request->agent),
                              .params = json_deep_copy(request->params),
                              .state = g_strdup(request->agent->config->state)};
    queue_migration_query_in_worker(request, query, probe_guest_presence, PROBE_DEADLINE,
                                    on_guest_presence_probed);
}

static void on_incoming_migration_submitted(const char *task, const GError *error,
                                            gpointer user)
{
    Request *request = user;
    const MigrationReceipt receipt = {task, guest_number_in_id(request->object)};
    request_finish_with_worker_result(task ? migration_receipt_json(&receipt) : NULL, error,
                                      request);
}

static void serve_migration_receive(Request *request)
{
    GError *error = NULL;
    g_autoptr(MigrationOffer) offer = parse_migration_offer(request, &error);
    if (offer && !peer_random_id_is_valid(offer->id))
        wire_error_set_field(&error, WIRE_ERROR_PARAMS, "offer",
                             "the migration has no identifier");
    if (!offer || error) {
        request_fail(request, error);
        return;
    }

    /* Register the guest's number before it arrives, or it would be assigned a new one. */
    guest_table_expect_incoming_guest(request->agent->guests, offer->kind, offer->number,
                                      offer->native, offer->name);

    request->object = g_strdup_printf("%s/%d", guest_kind_name(offer->kind), offer->number);
    task_engine_submit(task_manager_get_engine(request->agent->tasks),
                       &(TaskSubmission){.method = request->method->name,
                                         .object = request->object,
                                         .name = offer->name,
                                         .native = offer->native,
                                         .params = request->params,
                                         .caller = request->caller},
                       on_incoming_migration_submitted, request);
}

const HandlerRow handlers_move[] = {
    {"migration.check", serve_migration_check},
    {"migration.receive", serve_migration_receive},
    {"migration.outcome", serve_migration_outcome_get},
    {"migration.send", serve_migration_send},
    {"migration.arrange", serve_planned_migration_start},
    {"migration.prepare", serve_migration_prepare},
    {"migration.cancel", serve_migration_cancel},
    {NULL, NULL},
};
