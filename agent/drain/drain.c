/* drain/drain - tasks that move many guests. node.drain migrates all guests off this node, and
 * node.undrain brings them back. guest.recover distributes a failed node's guests to this node
 * and the others. cluster.balance, rule.mend and rule.move run the migrations of cluster.moves
 * in the same way, one at a time and between any nodes.
 *
 * A drain migrates nothing itself. It runs guest.migrate on the agent of each guest's node, and
 * monitors those tasks. It checks local guests itself (check.c), and others with guest.plan:
 *
 *    plan    each guest gets the best node from guest.place that has no obstacle. If a guest
 *            has no such node, nothing is migrated, unless such guests are to be skipped
 *    move    a few at once; a failure is reported at the end and stops no other migration
 *    list    drained_list.h: each guest is recorded on disk before it leaves, for node.undrain
 *
 * It calls all agents, including the local one, through the peer protocol
 * (agent/migration/peer.h): migration.send starts a task there on behalf of the drain's user.
 * If a drain is killed, its migrations finish on their own and its recovery waits for them; if
 * it is cancelled, it cancels them. Either way each guest ends up on one node, and the list
 * shows which have left.
 *
 * The journal for recovery: {"moves":[{"object","node","task"}]}. */
#include "agent/agent.h"
#include "agent/cluster/settings/settings.h"
#include "agent/drain/drained_list.h"
#include "agent/drain/private.h"
#include "agent/guest/lifecycle/orphans.h"
#include "agent/ha/manager/manager.h"
#include "agent/ha/placement/status.h"
#include "agent/migration/outgoing/outgoing.h"
#include "agent/task/config.h"
#include "agent/task/kind.h"
#include "agent/task/start.h"
#include "backend/base/error.h"
#include "backend/base/text.h"
#include "backend/base/wait.h"
#include "backend/wire/action/plan.h"
#include "backend/wire/message.h"
#include "backend/wire/params/cluster.h"
#include "backend/wire/params/guest.h"
#include "backend/wire/params/ha.h"
#include "backend/wire/params/migration.h"
#include "backend/wire/params/node.h"
#include "backend/wire/params/results.h"
#include "backend/wire/recovery_plan.h"
#include "backend/wire/struct.h"

#define JOURNALED_MOVE(X) X(STRING, task) X(STRING, node) X(JSON, object)
WIRE_STRUCT(JournaledMove, journaled_move, JOURNALED_MOVE)

enum {
    PARALLEL_DEFAULT = 1,
    /* Guests moved at once from a lost node: they are down, and no data is copied. */
    PARALLEL_LOST = 4,
    NAMED_MAX = 10,
    POLL_US = 1000000
};

/* Values of TaskKind.variant. */
typedef enum {
    DRAIN_AWAY,
    DRAIN_BACK,
    DRAIN_FROM_LOST,
    DRAIN_BALANCE,
    DRAIN_MEND,
    DRAIN_GROUP
} DrainMode;

typedef struct {
    MigrationPeer route;
    PeerSession session;
} DrainPeer;

/* ---- setup and cleanup ---- */

static void peer_free(gpointer data)
{
    DrainPeer *peer = data;
    peer_session_clear(&peer->session);
    migration_peer_clear(&peer->route);
    g_free(peer);
}

static void guest_free(gpointer data)
{
    DrainGuest *guest = data;
    json_decref(guest->object);
    json_decref(guest->plan);
    json_decref(guest->options);
    g_free(guest->from);
    g_free(guest->to);
    g_free(guest->native);
    g_free(guest->task);
    g_free(guest->call_id);
    task_watch_clear(&guest->watch);
    g_free(guest->reason);
    g_free(guest->error);
    g_free(guest);
}

static Drain drain_init(const TaskRequest *request, const Job *job)
{
    const DrainMode *mode = request->variant;
    gboolean lost = *mode == DRAIN_FROM_LOST;
    gint64 parallel = lost ? PARALLEL_LOST : PARALLEL_DEFAULT;
    static const char *const aims[] = {
        [DRAIN_BALANCE] = "balance", [DRAIN_MEND] = "mend", [DRAIN_GROUP] = "group"};
    NodeDrainParams params = node_drain_params(request->params);
    params.skip |= *mode == DRAIN_BALANCE || *mode == DRAIN_MEND;

    const TaskConfig config = task_config(request->settings);
    return (Drain){.request = request,
                   .params = params,
                   .job = job,
                   .own = config.node,
                   .state = config.state,
                   .back = *mode == DRAIN_BACK,
                   .aim = aims[*mode],
                   .lost = lost ? guest_recover_params(request->params).node : NULL,
                   .parallel = (guint)WIRE_OR(params, parallel, parallel),
                   .peers = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, peer_free),
                   .guests = g_ptr_array_new_with_free_func(guest_free)};
}

static void drain_context_clear(Drain *drain)
{
    json_decref(drain->arrangement);
    g_hash_table_unref(drain->peers);
    g_ptr_array_unref(drain->guests);
}
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(Drain, drain_context_clear)

DrainGuest *drain_add_guest(Drain *drain, const json_t *object, const char *from)
{
    DrainGuest *guest = g_new0(DrainGuest, 1);
    guest->object = json_deep_copy(object);

    const LostGuestRecord record = lost_guest_record(guest->object);
    guest->id = WIRE_OR(record, id, "?");
    guest->name = record.name;
    guest->label = WIRE_OR(record, name, guest->id);
    guest->from = g_strdup(from);
    guest->runs =
        text_is_any(WIRE_OR(record, last_state, record.state), "running", "starting", "paused");

    g_ptr_array_add(drain->guests, guest);
    return guest;
}

const char *drain_get_node_for_guest_task(const Drain *drain, const DrainGuest *guest)
{
    return drain->lost ? guest->to : guest->from;
}

/* ---- calling agents ---- */

json_t *drain_send_rpc_to_node(Drain *drain, const char *node, const char *method,
                               json_t *params, gboolean *refused, GError **error)
{
    DrainPeer *peer = g_hash_table_lookup(drain->peers, node);
    if (!peer) {
        peer = g_new0(DrainPeer, 1);
        if (!migration_peer_init(&peer->route, drain->request, drain->job, node, error)) {
            json_decref(params);
            peer_free(peer);
            return NULL;
        }
        peer->session.to = migration_peer_get_connect_params(&peer->route);
        g_hash_table_insert(drain->peers, g_strdup(node), peer);
    }

    return peer_session_call(&peer->session, method, params, refused, error);
}

static json_t *call_node_of_watched_task(const TaskWatch *watch, const char *method,
                                         json_t *params, GError **error)
{
    return drain_send_rpc_to_node((Drain *)(gintptr)watch->user, watch->node, method, params,
                                  NULL, error);
}

TaskWatch drain_make_remote_task_poller(Drain *drain, const char *node, const char *task,
                                        guint timeout)
{
    return (TaskWatch){.call = call_node_of_watched_task,
                       .user = drain,
                       .node = node,
                       .id = task,
                       .patience = timeout};
}

const char *drain_get_migration_rpc_name(const Drain *drain)
{
    return drain->aim ? "migration.arrange" : "migration.send";
}

json_t *drain_migration_params(const Drain *drain, const DrainGuest *guest, gboolean plan)
{
    const NodeDrainParams *params = &drain->params;
    return migration_send_params_json(
        &(MigrationSendParams){.guest = guest->id,
                               .node = guest->to,
                               .with_disks = params->with_disks,
                               .drop_snapshots = params->drop_snapshots,
                               .storage = params->storage,
                               .bandwidth = params->bandwidth,
                               .link = params->link,
                               .plan = plan,
                               .given.link = params->given.link});
}

/* ---- results and errors ---- */

static json_t *drain_plan_to_json(const Drain *drain)
{
    json_t *plans = json_array();
    PTR_EACH (const DrainGuest, guest, drain->guests)
        json_array_append(plans, guest->plan);

    const ClusterMovesResult arrangement = cluster_moves_result(drain->arrangement);
    return json_pack("{s:o,s:I,s:O*,s:O*,s:s*}", "guests", plans, "blocked",
                     (json_int_t)drain_count_blocked(drain), "nodes", arrangement.nodes, "even",
                     arrangement.even, "note", arrangement.note);
}

static json_t *drain_result_to_json(const Drain *drain)
{
    json_t *rows = json_array();
    PTR_EACH (const DrainGuest, guest, drain->guests) {
        gboolean moved = guest->state == DRAIN_MOVED || guest->taken;
        json_t *row =
            json_pack("{s:o,s:o,s:o,s:b}", "guest", wire_json_string_new(guest->id), "name",
                      wire_json_string_new(guest->label), "node",
                      wire_json_string_new(moved ? guest->to : guest->from), "moved", moved);

        if (guest->task)
            wire_set_string(row, "task", guest->task);
        if (moved && guest->reason)
            wire_set_string(row, "reason", guest->reason);
        if (guest->error)
            wire_set_string(row, "error", guest->error);
        if (moved && drain->lost && guest->plan)
            wire_set_string(row, "copy", recovery_row(guest->plan).copy);
        if (drain->lost && guest->taken && guest->runs && guest->state == DRAIN_MOVED)
            wire_set_boolean(row, "started", TRUE);
        json_array_append_new(rows, row);
    }

    guint count = drain_count_guests_in_state(drain, DRAIN_MOVED);
    return json_pack("{s:o,s:I,s:s*,s:o*}", "guests", rows, "moved", (json_int_t)count, "note",
                     cluster_moves_result(drain->arrangement).note, "recovered",
                     drain->lost ? json_sprintf("%u of %u guests", count, drain->guests->len)
                                 : NULL);
}

/* Appends the first NAMED_MAX failed guests and their errors, and returns how many failed. */
static guint describe_failed_guests(const Drain *drain, gboolean tried_only, GString *text)
{
    guint failed = 0;
    PTR_EACH (const DrainGuest, guest, drain->guests)
        if (guest->state == DRAIN_FAILED && (guest->tried || !tried_only) &&
            failed++ < NAMED_MAX)
            g_string_append_printf(text, "; %s %s: %s", guest->id, guest->name,
                                   guest->error ? guest->error : "it failed");
    return failed;
}

/* Fails, listing the guests that did not migrate and why. Skipped guests do not count. */
static gboolean fail_if_any_guest_move_failed(const Drain *drain, GError **error)
{
    g_autoptr(GString) named = g_string_new(NULL);
    guint failed = describe_failed_guests(drain, TRUE, named);
    if (!failed)
        return TRUE;
    return wire_fail(error, WIRE_ERROR_FAILED, "%u of %u guests %s%s%s", failed,
                     drain->guests->len, drain->lost ? "were not recovered" : "did not move",
                     named->str, failed > NAMED_MAX ? "; and more" : "");
}

static gboolean check_all_guests_can_migrate(const Drain *drain, GError **error)
{
    guint blocked = drain_count_blocked(drain);
    g_autoptr(GString) named = g_string_new(NULL);
    if (blocked == 0 || drain->lost || drain->params.skip)
        return TRUE;
    (void)describe_failed_guests(drain, FALSE, named);
    return wire_fail(
        error, WIRE_ERROR_STATE, "nothing was moved: %u of %u guests cannot migrate%s%s",
        blocked, drain->guests->len, drain->aim ? "" : " (skip leaves them here)", named->str);
}

/* Returns NULL if the guest stays. */
static char *describe_step(const Drain *drain, const DrainGuest *guest)
{
    if (guest->state == DRAIN_WAITS && guest->to)
        return g_strdup_printf("%s %s from %s to %s", drain->lost ? "Recover" : "Migrate",
                               guest->label, guest->from, guest->to);
    if (!drain->lost || !guest_recover_params(drain->request->params).restore)
        return NULL;

    const RecoveryRow row = recovery_row(guest->plan);
    if (!row.backup)
        return NULL;
    return g_strdup_printf("Restore %s from %s", guest->label, row.backup);
}

/* Adds the members that every plan has (backend/wire/action/plan.h). */
static void add_steps_and_obstacles(const Drain *drain, json_t *plan)
{
    g_autoptr(GError) refusal = NULL;
    if (!check_all_guests_can_migrate(drain, &refusal)) {
        plan_append(plan, "obstacles", plan_obstacle_from_error(refusal));
        return;
    }

    PTR_EACH (const DrainGuest, guest, drain->guests) {
        g_autofree char *step = describe_step(drain, guest);
        if (step)
            plan_append(plan, "steps", wire_json_string_new(step));
    }
}

/* Sets or clears maintenance mode, in which no guests are placed on this node. This fails
 * without quorum, but then no guests are placed anyway. */
static gboolean update_maintenance_mode(Drain *drain, GError **error)
{
    const HaMaintainParams params = {.on = !drain->back, .given.on = true};
    g_autoptr(json_t) done = drain_send_rpc_to_node(
        drain, drain->own, "ha.maintain", ha_maintain_params_json(&params), NULL, error);
    if (!done)
        return wire_fail_prefix(error, "cannot record the maintenance state in the cluster: ");
    return TRUE;
}

/* Forgets the drained guests too, or the end of a later drain would bring them back. */
static gboolean end_maintenance_only(Drain *drain, json_t **result, GError **error)
{
    if (drain->params.plan) {
        *result = drain_plan_to_json(drain);
        return TRUE;
    }

    if (!update_maintenance_mode(drain, error))
        return FALSE;
    if (!drained_list_clear(drain->state, error))
        return FALSE;

    *result = drain_result_to_json(drain);
    return TRUE;
}

static gboolean drain_run(const TaskRequest *request, const Job *job, json_t **result,
                          GError **error)
{
    g_auto(Drain) drain = drain_init(request, job);
    if (drain.back && node_undrain_params(request->params).stay)
        return end_maintenance_only(&drain, result, error);
    if (!drain_plan(&drain, error))
        return FALSE;

    if (drain.params.plan) {
        if (!drain_decide_kept_files(&drain, error))
            return FALSE;
        *result = drain_plan_to_json(&drain);
        add_steps_and_obstacles(&drain, *result);
        return TRUE;
    }

    if (!check_all_guests_can_migrate(&drain, error))
        return FALSE;

    const char *note = cluster_moves_result(drain.arrangement).note;
    if (note)
        job_log(job, "%s", note);

    g_autoptr(GError) failure = NULL;
    if (!drain.lost && !drain.aim && !update_maintenance_mode(&drain, &failure))
        job_log(job, "%s", failure->message);

    if (!drain_migrate_all(&drain, error))
        return FALSE;
    if (drain.lost && !drain_restore_lost_node_guests(&drain, error))
        return FALSE;
    if (!fail_if_any_guest_move_failed(&drain, error))
        return FALSE;

    *result = drain_result_to_json(&drain);
    return TRUE;
}

/* A killed drain's migrations keep running, so its recovery only waits for them to end. */
static gboolean drain_recover_interrupted(const TaskRequest *request, const json_t *journal,
                                          const Job *job, char **outcome, GError **error)
{
    const DrainJournal saved = drain_journal(journal);
    if (saved.check)
        return outgoing_recover_migration(request, saved.check, job, outcome, error);

    g_auto(Drain) drain = drain_init(request, job);
    WIRE_EACH (journaled_move, move, saved.moves) {
        if (!move.task || !move.node)
            continue;
        DrainGuest *guest = drain_add_guest(&drain, move.object, move.node);
        guest->to = drain.lost ? g_strdup(move.node) : NULL;
        guest->task = g_strdup(move.task);
        guest->state = DRAIN_MOVES;
        while (!drain_advance_guest(&drain, guest)) {
            job_report_progress(job, -1, "waiting for the migrations in progress");
            if (!wait_sleep_cancellable(job, POLL_US, error))
                return FALSE;
        }
        if (!drain_list_remove_guest_if_local(&drain, guest, error))
            return FALSE;
    }
    *outcome = g_strdup_printf("of the guests that were migrating, %u moved and %u did not",
                               drain_count_guests_in_state(&drain, DRAIN_MOVED),
                               drain_count_guests_in_state(&drain, DRAIN_FAILED));
    return TRUE;
}

/* ---- task kinds ---- */

/* Fills in omitted parameters from the cluster settings. */
static gboolean fill_drain_defaults(TaskStart *start, GError **error)
{
    g_autoptr(json_t) all = cluster_settings_get_all(start->agent->store);
    const NodeDrainParams params = node_drain_params(start->params);
    const ClusterSettingsSetParams settings = cluster_settings_set_params(all);
    const NodeDrainParams filled = {
        .parallel = WIRE_OR(params, parallel, WIRE_OR(settings, drain_parallel, 1)),
        .order = WIRE_OR(params, order, settings.drain_order)};

    json_object_update_new(start->params, node_drain_params_json(&filled));
    return TRUE;
}

/* Takes a cluster-wide lock, not the node's, so only one balancing or rule task runs at
 * once. */
static gboolean lock_cluster_for_rebalance_task(TaskStart *start, GError **error)
{
    task_start_set_object(start, node_drain_params(start->params).plan ? "" : HA_PLAN_OBJECT,
                          "the cluster", "");
    return TRUE;
}

/* A dry run needs no confirmation, and takes no lock that would block a real recovery. */
static gboolean check_guest_recover_request(TaskStart *start, GError **error)
{
    const GuestRecoverParams params = guest_recover_params(start->params);
    if (params.plan)
        wire_set_string(start->params, "confirm", params.node);
    if (!guest_recover_validate_request(start, error))
        return FALSE;

    if (params.plan)
        task_start_set_object(start, "", params.node, "");
    return TRUE;
}

static void on_placement_rule_repair_ended(Agent *agent, const TaskInfo *info)
{
    ha_manager_save_rule_repair_error(agent->ha, info);
}

#define KIND(name, mode, ...)                                                                  \
    {                                                                                          \
        .method = (name), .variant = &(const DrainMode){mode}, .lane = TASK_LANE_FREE,         \
        .migrates = TRUE, .run = drain_run, .recover = drain_recover_interrupted, __VA_ARGS__  \
    }
const TaskKind drain_task_kinds[] = {
    KIND("node.drain", DRAIN_AWAY, .check = fill_drain_defaults),
    KIND("guest.recover", DRAIN_FROM_LOST, .check = check_guest_recover_request),
    KIND("node.undrain", DRAIN_BACK, .check = fill_drain_defaults),
    KIND("cluster.balance", DRAIN_BALANCE, .check = lock_cluster_for_rebalance_task),
    KIND("rule.mend", DRAIN_MEND, .check = lock_cluster_for_rebalance_task,
         .ended = on_placement_rule_repair_ended),
    KIND("rule.move", DRAIN_GROUP, .check = lock_cluster_for_rebalance_task),
    {.method = NULL},
};
