/* cluster.moves: plans the migrations that would balance the cluster, satisfy its rules or move
 * a group (backend/placement/moves.h). It changes nothing; agent/drain/plan.c runs them.
 */
#include "backend/placement/moves.h"
#include "agent/cluster/nodes.h"
#include "agent/guest/inventory/guests.h"
#include "agent/ha/freeze.h"
#include "agent/ha/manager/manager.h"
#include "agent/ha/placement/placer.h"
#include "agent/ha/placement/rests.h"
#include "agent/ha/placement/rules.h"
#include "agent/store/document.h"
#include "backend/base/error.h"
#include "backend/guest/spec/spec.h"
#include "backend/placement/answer.h"
#include "backend/placement/load.h"
#include "backend/wire/params/cluster.h"
#include "backend/wire/params/results.h"
#include "backend/wire/remedy.h"
#include "backend/wire/values/selection.h"

#include <math.h>

enum { ANSWER_SECONDS = 25, PLAN_MS = 60000 };
enum { TOLERANCE = 10 /* percentage points */, LIMIT = 50 };

/* The fields that the reply shows for a guest, besides its name. */
typedef struct {
    const char *id;
    GuestState state;
} GuestLabel;

/* Planning may take a second, so it runs in a worker, on copies of all inputs. */
typedef struct {
    json_t *given;
    ClusterMovesParams params;
    GStringChunk *strings;
    PlacementRules *rules;
    PlacementCluster cluster;
    GArray *guests; /* PlacementMovable */
    GArray *labels; /* one GuestLabel per guest */
    PlacementBalance balance;
    guint node; /* index of the node named in the request, or PLACEMENT_NONE */
} PlanJob;

static void migration_planning_job_free(gpointer data)
{
    g_autofree PlanJob *job = data;
    json_decref(job->given);
    g_string_chunk_free(job->strings);
    placement_rules_free(job->rules);
    g_array_unref(job->guests);
    g_array_unref(job->labels);
}

/* ---- inputs ---- */

static void intern_string(const PlanJob *job, const char **text)
{
    if (*text)
        *text = g_string_chunk_insert_const(job->strings, *text);
}

static void build_cluster_model_for_placement(PlanJob *job, const HaPlacer *placer,
                                              const json_t *answers)
{
    g_autoptr(json_t) rules = document_read(placer->agent->store, HA_RULES_PATH, NULL);
    ha_placement_input_from_replies(placer, answers, &job->cluster);
    if (job->cluster.rules) {
        job->rules = ha_rules_build(placer, rules);
        ha_rules_add_to_placement_input(placer, job->rules, &job->cluster);
    }

    for (guint i = 0; i < job->cluster.count; i++) {
        intern_string(job, &job->cluster.nodes[i].name);
        intern_string(job, &job->cluster.nodes[i].unresponsive_reason);
        intern_string(job, &job->cluster.nodes[i].ha_error);
    }
}

static gint compare_numbers(gconstpointer a, gconstpointer b)
{
    return ((const PlacementMovable *)a)->guest.number -
           ((const PlacementMovable *)b)->guest.number;
}

static void collect_movable_guests(PlanJob *job, const HaPlacer *placer, const json_t *answers)
{
    HASH_EACH (const LedgerRecord, owner, ha_owners_get_all(placer->owners)) {
        PlacementMovable guest = {
            ha_placement_build_guest_input(placer, owner->entry.number, PLACEMENT_MIGRATION)};
        ha_placement_set_unmet_guest_needs(placer, answers, owner->id, &guest.guest);

        intern_string(job, &guest.guest.name);
        for (guint i = 0; i < job->cluster.count; i++) {
            intern_string(job, &guest.guest.gaps[i].disks);
            intern_string(job, &guest.guest.gaps[i].others);
            intern_string(job, &guest.guest.gaps[i].namesake);
        }

        guest.restarts =
            !guest_driver_of(owner->entry.kind)->mover->migrate_live && guest.guest.runs;
        if (guest.guest.here & (guest.guest.here - 1))
            guest.pinned = "it is migrating";
        else if (!selection_includes(
                     &(Selection){.except = job->params.except},
                     (SelectionGuest){.id = owner->id, .name = owner->entry.name}))
            guest.pinned = "it, or a guest that stays with it, can't migrate";
        else if (guest.restarts && job->params.live_only)
            guest.pinned = "a migration would restart it";
        g_array_append_val(job->guests, guest);
    }

    g_array_sort(job->guests, compare_numbers);
    for (guint i = 0; i < job->guests->len; i++) {
        int number = g_array_index(job->guests, PlacementMovable, i).guest.number;
        const LedgerRecord *owner = ha_owners_find(placer->owners, number);
        GuestLabel label = {owner->id, owner->state};
        intern_string(job, &label.id);
        g_array_append_val(job->labels, label);
    }
}

static PlacementMovable *find_movable_guest(const PlanJob *job, const char *id)
{
    PlacementMovable key = {.guest.number = guest_number_in_id(id)};
    guint index;
    if (!key.guest.number || !g_array_binary_search(job->guests, &key, compare_numbers, &index))
        return NULL;
    return &g_array_index(job->guests, PlacementMovable, index);
}

/* Gathers load and capacity, in CPUs. */
static void gather_cpu_load(PlanJob *job, const Store *store, const json_t *answers, guint node)
{
    PlacementBalance *balance = &job->balance;
    const char *name = job->cluster.nodes[node].name;
    const json_t *list = json_object_get(json_object_get(answers, name), "guest.list");
    g_autoptr(json_t) known = cluster_nodes_read_document(store, name);
    balance->capacity[node] = list ? wire_get_number(known, "cpus", 0) : 0;

    WIRE_EACH (guest_item, row, json_object_get(list, "guests")) {
        PlacementMovable *guest = find_movable_guest(job, row.id);
        const double cpus = wire_get_number(row.json, "vcpus", balance->capacity[node]);
        const double wait = wire_get_number(row.json, "cpu_wait", 0);
        const double throttled = wire_get_number(row.json, "cpu_throttled", 0);
        const double load = placement_cpu_demand(row.cpu, wait, throttled, cpus) / 100;
        balance->load[node] += load;
        if (guest)
            guest->load = load;
    }
}

/* A node that does not report its load takes no part in relief. */
static void gather_lasting_load(PlanJob *job, const Store *store, const json_t *answers,
                                guint node)
{
    PlacementBalance *balance = &job->balance;
    PlacementNode *host = &job->cluster.nodes[node];
    const json_t *reply = json_object_get(json_object_get(answers, host->name), "node.load");
    if (!reply && !host->unresponsive_reason)
        host->unresponsive_reason = "its load is not known";

    const gboolean by_cpu = balance->by_cpu;
    g_autoptr(json_t) known = cluster_nodes_read_document(store, host->name);
    balance->cpus[node] = wire_get_number(known, "cpus", 0);
    if (by_cpu)
        balance->capacity[node] = balance->cpus[node];

    WIRE_EACH (placement_guest_load, row, json_object_get(reply, "guests")) {
        const double least = (double)row.least / 1000, most = (double)row.most / 1000;
        balance->most_cpu[node] += most;
        if (by_cpu)
            balance->load[node] += least;

        PlacementMovable *guest = find_movable_guest(job, row.id);
        if (!guest)
            continue;
        guest->most_cpu = most;
        if (by_cpu)
            guest->load = least;
    }
}

static gboolean has_passthrough(const HaPlacer *placer, int number)
{
    const LedgerRecord *owner = ha_owners_find(placer->owners, number);
    g_autoptr(GuestSpec) spec =
        ha_read_guest_spec(placer->agent->store, owner->entry.kind, number);
    if (!spec)
        return FALSE;

    for (const GuestDeviceSpec *device = spec->devices; device; device = device->next)
        if (g_strcmp0(device->kind, "directory") != 0)
            return TRUE;
    return FALSE;
}

/* Relief runs unattended, so it spares more guests than a balance on request does. */
static void pin_guests_for_relief(PlanJob *job, const HaPlacer *placer)
{
    const guint32 overloaded = placement_find_overloaded_nodes(&job->cluster, &job->balance);
    const gint64 now = wire_now_unix_seconds();
    g_autoptr(json_t) rests = document_read(placer->agent->store, PLACEMENT_RESTS_PATH, NULL);
    for (guint i = 0; i < job->guests->len; i++) {
        PlacementMovable *guest = &g_array_index(job->guests, PlacementMovable, i);
        if (guest->pinned || !(guest->guest.here & overloaded))
            continue;

        if (placement_rests_contain(rests, g_array_index(job->labels, GuestLabel, i).id, now))
            guest->pinned = "it has migrated within the last hour";
        else if (has_passthrough(placer, guest->guest.number))
            guest->pinned = "it uses a device of its node";
    }
}

static void gather_loads_for_balancing(PlanJob *job, const Store *store, const json_t *answers)
{
    PlacementBalance *balance = &job->balance;
    const gboolean by_cpu = balance->by_cpu;
    ARRAY_EACH (PlacementMovable, guest, by_cpu ? NULL : job->guests)
        guest->load = guest->guest.runs ? (double)guest->guest.memory : 0;

    for (guint i = 0; i < job->cluster.count; i++) {
        if (!by_cpu) {
            balance->capacity[i] = (double)job->cluster.nodes[i].memory;
            balance->load[i] = (double)job->cluster.nodes[i].running;
        }

        if (job->params.above)
            gather_lasting_load(job, store, answers, i);
        else if (by_cpu)
            gather_cpu_load(job, store, answers, i);
    }
}

/* ---- computing the plan ---- */

static gint64 node_load_percent(const PlacementBalance *balance, guint node)
{
    return balance->capacity[node] > 0
               ? llround(100 * balance->load[node] / balance->capacity[node])
               : 0;
}

static json_t *node_loads_to_json(const PlacementCluster *cluster,
                                  const PlacementBalance *before, const PlacementBalance *after)
{
    json_t *rows = json_array();
    for (guint i = 0; i < cluster->count; i++) {
        const PlacementLoadRow row = {cluster->nodes[i].name, node_load_percent(before, i),
                                      node_load_percent(after, i),
                                      placement_node_unavailable_reason(&cluster->nodes[i]),
                                      .given = {.before = true, .after = true}};
        json_array_append_new(rows, placement_load_row_json(&row));
    }
    return rows;
}

static void report_remaining_overload(const PlanJob *job, const PlacementBalance *after,
                                      json_t *answer)
{
    const guint32 overloaded = placement_find_overloaded_nodes(&job->cluster, after);
    g_autoptr(GString) names = g_string_new(NULL);
    for (guint i = 0; i < job->cluster.count; i++)
        if (overloaded & 1U << i)
            text_append_item(names, ", ", "%s", job->cluster.nodes[i].name);

    wire_set_boolean(answer, "even", names->len == 0);
    if (names->len == 0)
        return;

    g_autofree char *note = g_strdup_printf(
        "the load of %s stays above %d%%: the guests there must stay, have migrated within the "
        "last hour, or fit on no other node",
        names->str, (int)job->params.above);
    wire_set_string(answer, "note", note);
}

static GArray *plan_balance(PlanJob *job, json_t *answer)
{
    PlacementBalance balance = job->balance;
    GArray *moves = placement_plan_balancing(&job->cluster, (gpointer)job->guests->data,
                                             job->guests->len, &balance);
    double spread = placement_get_load_imbalance(&job->cluster, &balance);
    json_object_set_new(answer, "nodes",
                        node_loads_to_json(&job->cluster, &job->balance, &balance));
    if (job->params.above)
        report_remaining_overload(job, &balance, answer);
    else
        wire_set_boolean(answer, "even", spread < balance.tolerance + 0.005);
    return moves;
}

static GArray *plan_affinity_group_migration(PlanJob *job, GError **error)
{
    const ClusterMovesParams *params = &job->params;
    const PlacementRules *rules = job->cluster.rules;
    const PlacementRule *rule = placement_rules_find_by_name(rules, WIRE_OR(*params, name, ""));
    guint node = job->node;

    if (!rule || rule->kind != PLACEMENT_TOGETHER || rule->members->len == 0)
        return wire_fail_remedy_null(
            error, REMEDY("rule.list"), WIRE_ERROR_NOT_FOUND, NULL,
            "there is no rule %s that keeps guests together: see 'gantry "
            "rule ls'",
            WIRE_OR(*params, name, "of that name"));
    if (node == PLACEMENT_NONE)
        return wire_fail_null(error, WIRE_ERROR_NOT_FOUND, "%s is not a member of the cluster",
                              WIRE_OR(*params, node, "the node"));

    const PlacementMember *first =
        rules->members->pdata[g_array_index(rule->members, guint, 0)];
    return placement_plan_group_move(&job->cluster, (gpointer)job->guests->data,
                                     job->guests->len, first->number, node, params->with_disks);
}

static json_t *placement_move_to_json(const PlanJob *job, const PlacementMove *move)
{
    const GuestLabel *label = &g_array_index(job->labels, GuestLabel, move->guest);
    const PlacementNode *nodes = job->cluster.nodes;
    const PlacementMovable *guest = &g_array_index(job->guests, PlacementMovable, move->guest);
    return placement_move_row_json(
        &(PlacementMoveRow){.id = label->id,
                            .name = guest->guest.name,
                            .state = guest_state_name(label->state),
                            .from = nodes[move->from].name,
                            .node = move->to == PLACEMENT_NONE ? NULL : nodes[move->to].name,
                            .restarts = guest->restarts,
                            .reason = move->reason});
}

static gpointer plan_migrations(gpointer data, GError **error)
{
    PlanJob *job = data;
    g_autoptr(json_t) answer = json_pack("{s:[]}", "moves");
    const char *aim = WIRE_OR(job->params, aim, "balance");

    g_autoptr(GArray) moves = NULL;
    if (g_str_equal(aim, "balance"))
        moves = plan_balance(job, answer);
    else if (g_str_equal(aim, "group"))
        moves = plan_affinity_group_migration(job, error);
    else
        moves = placement_plan_rule_repair(&job->cluster, (gpointer)job->guests->data,
                                           job->guests->len, job->params.with_disks);
    if (!moves)
        return NULL;

    ARRAY_EACH (const PlacementMove, move, moves)
        json_array_append_new(json_object_get(answer, "moves"),
                              placement_move_to_json(job, move));
    return g_steal_pointer(&answer);
}

/* ---- the method ---- */

static void on_node_replies(const json_t *answers, gpointer user)
{
    Request *request = user;
    const Agent *agent = request->agent;
    json_t *given = json_deep_copy(request->params);
    const ClusterMovesParams params = cluster_moves_params(given);
    PlanJob *job = g_new(PlanJob, 1);
    const HaPlacer *placer = ha_manager_get_placer(agent->ha);
    *job =
        (PlanJob){.given = given,
                  .params = params,
                  .strings = g_string_chunk_new(1 << 12),
                  .guests = g_array_new(FALSE, FALSE, sizeof(PlacementMovable)),
                  .labels = g_array_new(FALSE, FALSE, sizeof(GuestLabel)),
                  .balance = {.tolerance = (double)WIRE_OR(params, tolerance, TOLERANCE) / 100,
                              .limit = (guint)WIRE_OR(params, limit, LIMIT),
                              .copies = params.with_disks,
                              .above = (double)params.above / 100,
                              .by_cpu = g_strcmp0(params.by, "cpu") == 0},
                  .node = ha_members_index(placer->members, params.node)};

    build_cluster_model_for_placement(job, placer, answers);
    collect_movable_guests(job, placer, answers);
    gather_loads_for_balancing(job, agent->store, answers);
    if (params.above)
        pin_guests_for_relief(job, placer);

    request_serve_in_worker(request, "the search for a plan", PLAN_MS, plan_migrations, job,
                            migration_planning_job_free);
}

/* A new migration plan would be stale while a node is still migrating guests for another. */
static gboolean may_run_moves(const Agent *agent, GError **error)
{
    if (ha_freeze_end_time(agent->store))
        return wire_fail(error, WIRE_ERROR_STATE,
                         "no guest is moved while high availability is frozen: wait for the "
                         "end, or run 'gantry ha thaw'");

    const char *mover = ha_find_node_with_running_migration(
        agent, ha_manager_get_placer(agent->ha)->members, FALSE);
    if (mover)
        return wire_fail(error, WIRE_ERROR_BUSY,
                         "%s is migrating guests: try again when it is done", mover);
    return TRUE;
}

/* Relief is tried again within minutes, so a freeze or a drain is no failure. Takes the error.
 */
static void refuse_or_postpone(Request *request, GError *error)
{
    if (!cluster_moves_params(request->params).above) {
        request_fail(request, error);
        return;
    }

    request_reply_with_result(request, json_pack("{s:[],s:o}", "moves", "note",
                                                 wire_json_string_new(error->message)));
    g_error_free(error);
}

void ha_placement_serve_migrations_plan(Request *request)
{
    const ClusterMovesParams params = cluster_moves_params(request->params);
    GError *error = NULL;
    if (!ha_placement_is_ready(request->agent, &error)) {
        request_fail(request, error);
        return;
    }

    if (params.to_run && !may_run_moves(request->agent, &error)) {
        refuse_or_postpone(request, error);
        return;
    }

    json_t *calls = ha_build_guest_prereq_check_rpcs("*", NULL, FALSE);
    if (params.above)
        json_object_set_new(calls, "node.load", json_object());
    else if (g_strcmp0(params.by, "cpu") == 0)
        json_object_set_new(calls, "guest.list", json_object());
    ha_placement_query_nodes(ha_manager_get_placer(request->agent->ha),
                             &(HaQuery){.calls = calls,
                                        .seconds = ANSWER_SECONDS,
                                        .done = on_node_replies,
                                        .drop = (GDestroyNotify)request_free,
                                        .user = request});
}
