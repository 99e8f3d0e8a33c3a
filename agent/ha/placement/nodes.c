/* Gathers the nodes' inputs for a placement. */
#include "agent/cluster/nodes.h"
#include "agent/ha/away.h"
#include "agent/ha/facts.h"
#include "agent/ha/maintenance.h"
#include "agent/ha/placement/placer.h"
#include "agent/ha/placement/rules.h"
#include "backend/base/error.h"
#include "backend/placement/moves.h"
#include "backend/wire/release/version.h"

static PlacementNode build_placement_node(const HaPlacer *placer, const char *name)
{
    const Agent *agent = placer->agent;
    g_autoptr(json_t) known = cluster_nodes_read_document(agent->store, name);
    const HaStatus status = ha_statuses_read(placer->statuses, name);
    return (PlacementNode){.name = name,
                           .lost = ha_node_is_lost(agent, name),
                           .leaving = ha_node_shutdown_state(agent->store, name) != HA_STAYS,
                           .maintenance = ha_maintenance_since(agent->store, name) > 0,
                           .ha_error = status.trouble,
                           .outdated =
                               wire_version_is_too_old(wire_get_string(known, "agent", NULL)),
                           .memory = wire_get_integer(known, "memory", 0),
                           .running = status.memory};
}

void ha_placement_build_cluster_input(const HaPlacer *placer, PlacementCluster *cluster)
{
    const char *name;
    for (cluster->count = 0; cluster->count < PLACEMENT_NODES_MAX &&
                             *(name = ha_members_name_at(placer->members, cluster->count));
         cluster->count++)
        cluster->nodes[cluster->count] = build_placement_node(placer, name);
    ha_rules_add_to_placement_input(placer, NULL, cluster);

    HASH_EACH (const LedgerRecord, owner, ha_owners_get_all(placer->owners)) {
        const HaGuestDocument *managed =
            ha_owners_find_managed(placer->owners, owner->entry.number).document;
        gboolean runs = managed ? managed->wanted : guest_state_is_active(owner->state);
        for (guint i = 0; i < cluster->count && owner->state != GUEST_STATE_TEMPLATE; i++) {
            PlacementNode *node = &cluster->nodes[i];
            if (g_str_equal(node->name, managed ? managed->node : owner->node))
                *(runs ? &node->running : &node->stopped) +=
                    ha_owners_read_definition(placer->owners, owner).memory;
        }
    }
}

void ha_placement_input_from_replies(const HaPlacer *placer, const json_t *answers,
                                     PlacementCluster *cluster)
{
    ha_placement_build_cluster_input(placer, cluster);
    for (guint i = 0; i < cluster->count; i++)
        cluster->nodes[i].unresponsive_reason =
            json_string_value(json_object_get(answers, cluster->nodes[i].name));
}

gboolean ha_placement_check_rules(const HaPlacer *placer, const char *id, const char *node,
                                  PlacementGroupPolicy group_policy, GError **error)
{
    const LedgerRecord *owner = ha_owners_find_by_id(placer->owners, id);
    guint place = owner ? ha_members_index(placer->members, node) : PLACEMENT_NONE;
    PlacementCluster cluster;
    if (place == PLACEMENT_NONE || !store_get(placer->agent->store, HA_RULES_PATH))
        return TRUE;

    ha_placement_build_cluster_input(placer, &cluster);
    PlacementGuest guest =
        ha_placement_build_guest_input(placer, owner->entry.number, PLACEMENT_MIGRATION);
    guest.group_policy = group_policy;

    g_autofree char *reason = placement_explain_forbidden_move(&cluster, &guest, place);
    if (reason)
        return wire_fail(error, WIRE_ERROR_STATE, "%s %s can't be placed on %s: %s", id,
                         owner->entry.name, node, reason);
    return TRUE;
}

void ha_placement_query_nodes(const HaPlacer *placer, const HaQuery *query)
{
    ha_send_query_to_all_nodes(placer->queries, ha_members_get_list(placer->members), query);
}
