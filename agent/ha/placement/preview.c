/* ha.preview: simulates the loss of a node. Guests are placed as in a real failover, from the
 * same inputs and in the same order. */
#include "agent/ha/alone.h"
#include "agent/ha/freeze.h"
#include "agent/ha/manager/manager.h"
#include "agent/ha/placement/placer.h"
#include "backend/base/error.h"
#include "backend/placement/answer.h"
#include "backend/wire/params/ha.h"

typedef struct {
    const HaPlacer *placer;
    PlacementCluster cluster; /* without the lost node */
    guint node;
    const char *obstacle; /* reason why no guest can fail over; or NULL */
    char *trouble;        /* describes the first guest to stay down or lack memory; or NULL */
    guint restarted, unprotected;
    json_t *rows; /* per-guest result rows; NULL if the caller needs none */
} NodeFailure;

static const char *find_failover_obstacle(const HaPlacer *placer,
                                          const PlacementCluster *cluster)
{
    guint left = 0;
    for (guint i = 0; i < cluster->count; i++)
        left += cluster->nodes[i].lost ? 0 : 1;

    if (ha_freeze_end_time(placer->agent->store))
        return "high availability is frozen";
    if (left == 1 && ha_is_two_node_with_qdevice(placer->agent))
        return ha_two_node_failover_obstacle(placer->agent, placer->members);
    return left > cluster->count / 2 ? NULL : "no majority would be left";
}

static void add_row(const NodeFailure *failure, const PlacementGuest *guest, guint node,
                    const char *outcome, const char *reason)
{
    const LedgerRecord *owner = ha_owners_find(failure->placer->owners, guest->number);
    const PlacementMoveRow row = {
        .id = owner->id,
        .name = owner->entry.name,
        .from = failure->cluster.nodes[failure->node].name,
        .node = node == PLACEMENT_NONE ? NULL : failure->cluster.nodes[node].name,
        .outcome = outcome,
        .reason = reason};
    if (failure->rows)
        json_array_append_new(failure->rows, placement_move_row_json(&row));
}

static void simulate_failover(NodeFailure *failure, const PlacementGuest *guest)
{
    const Placement placement = placement_choose_node(&failure->cluster, guest);
    guint node = failure->obstacle ? PLACEMENT_NONE : placement.node;
    g_autofree char *reason =
        failure->obstacle ? g_strdup(failure->obstacle)
                          : placement_explain_choice(&failure->cluster, guest, &placement);
    const PlacementNode *target = node == PLACEMENT_NONE ? NULL : &failure->cluster.nodes[node];

    if (guest->runs && !failure->trouble && !target)
        failure->trouble = g_strdup_printf("%s would stay down: %s", guest->name, reason);
    else if (guest->runs && !failure->trouble && target->memory &&
             placement.ranks[0].free < guest->memory)
        failure->trouble = g_strdup_printf("%s would have too little memory for %s",
                                           target->name, guest->name);

    failure->restarted += guest->runs && target;
    add_row(failure, guest, node,
            !target       ? "stays down"
            : guest->runs ? "starts"
                          : "moves, stopped",
            reason);
    if (target)
        placement_add_guest_to_node(&failure->cluster, guest, node);
}

static gint compare_guests(gconstpointer a, gconstpointer b)
{
    const PlacementGuest *one = a, *two = b;
    return one->ha != two->ha ? two->ha - one->ha : placement_compare_guests(one, two);
}

static GArray *list_guests_on_node(const HaPlacer *placer, const char *node)
{
    GArray *guests = g_array_new(FALSE, FALSE, sizeof(PlacementGuest));
    HASH_EACH (const LedgerRecord, owner, ha_owners_get_all(placer->owners)) {
        const HaGuestDocument *managed =
            ha_owners_find_managed(placer->owners, owner->entry.number).document;
        if (!g_str_equal(managed ? managed->node : owner->node, node) ||
            !(managed || guest_state_is_active(owner->state)))
            continue;
        PlacementGuest guest =
            ha_placement_build_guest_input(placer, owner->entry.number, PLACEMENT_FAILOVER);
        g_array_append_val(guests, guest);
    }

    g_array_sort(guests, compare_guests);
    return guests;
}

static char *summarize_failure(const NodeFailure *failure)
{
    GString *text = g_string_new(failure->obstacle ? failure->obstacle : failure->trouble);
    if (!text->len && failure->restarted)
        g_string_printf(text, "%u guest%s would start elsewhere", failure->restarted,
                        failure->restarted == 1 ? "" : "s");
    if (failure->unprotected)
        text_append_item(text, "; ", "%u guest%s without high availability would stay down",
                         failure->unprotected, failure->unprotected == 1 ? "" : "s");
    if (!text->len)
        g_string_append(text, "it runs no guest");
    return g_string_free(text, FALSE);
}

static json_t *preview_node_failure(const HaPlacer *placer, const PlacementCluster *cluster,
                                    guint node, json_t *rows)
{
    NodeFailure failure = {placer, *cluster, node, .rows = rows};
    failure.cluster.nodes[node].lost = TRUE;
    failure.obstacle = find_failover_obstacle(placer, &failure.cluster);

    g_autoptr(GArray) guests = list_guests_on_node(placer, cluster->nodes[node].name);
    ARRAY_EACH (const PlacementGuest, guest, guests) {
        failure.unprotected += !guest->ha;
        if (guest->ha)
            simulate_failover(&failure, guest);
        else
            add_row(&failure, guest, PLACEMENT_NONE, "stays down",
                    "it is not under high availability: see 'gantry guest recover'");
    }

    g_autofree char *reason = summarize_failure(&failure);
    g_autofree char *problem = failure.trouble;
    return json_pack("{s:s,s:s,s:o}", "node", cluster->nodes[node].name, "borne",
                     failure.obstacle || problem ? "no"
                     : failure.unprotected       ? "partly"
                                                 : "yes",
                     "reason", wire_json_string_new(reason));
}

void ha_serve_failover_preview(Request *request)
{
    const HaPlacer *placer = ha_manager_get_placer(request->agent->ha);
    const char *only = ha_preview_params(request->params).node;
    PlacementCluster cluster;
    GError *error = NULL;

    if (ha_placement_is_ready(request->agent, &error) && only &&
        ha_members_index(placer->members, only) == PLACEMENT_NONE)
        wire_error_set_field(&error, WIRE_ERROR_NOT_FOUND, "node",
                             "%s is not a member of the cluster", only);
    if (error) {
        request_fail(request, error);
        return;
    }

    json_t *nodes = json_array(), *guests = only ? json_array() : NULL;
    ha_placement_build_cluster_input(placer, &cluster);
    for (guint i = 0; i < cluster.count; i++)
        if (only ? g_str_equal(only, cluster.nodes[i].name) : !cluster.nodes[i].lost)
            json_array_append_new(nodes, preview_node_failure(placer, &cluster, i, guests));

    request_reply_with_result(
        request, json_pack("{s:o,s:o*,s:I}", "nodes", nodes, "guests", guests, "protected",
                           (json_int_t)ha_manager_count_guests(request->agent->ha)));
}
