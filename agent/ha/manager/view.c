/* The cluster as the planner sees it (backend/ha/plan.h). */
#include "agent/cluster/cluster.h"
#include "agent/cluster/store/store.h"
#include "agent/guest/recovery/site_marks.h"
#include "agent/ha/away.h"
#include "agent/ha/freeze.h"
#include "agent/ha/keeper_protocol.h"
#include "agent/ha/manager/private.h"

void ha_view_fill(const HaManager *manager, HaView *view)
{
    const Agent *agent = manager->agent;
    *view = (HaView){
        .own = ha_members_index(manager->members, agent->node),
        .manages = cluster_store_is_leader(cluster_manager_get_store(agent->cluster)),
        .leased = manager->is_held,
        .frozen = ha_freeze_end_time(agent->store) > 0,
        .unable = ha_manager_get_watchdog_error(manager) && keeper_reply(manager->answer).idle};

    ha_placement_build_cluster_input(&manager->placer, &view->cluster);
    for (guint index = 0; index < view->cluster.count; index++) {
        const char *name = view->cluster.nodes[index].name;
        view->nodes[index] = (HaNode){ha_node_shutdown_state(agent->store, name),
                                      ha_manager_node_fenced_at(manager, name)};
    }

    /* After a boot, the store still marks this node as leaving until
     * ha_withdraw_node_shutdown_notice() corrects that. Treat it as returning, so that its
     * guests stay here. */
    if (view->own < view->cluster.count && view->nodes[view->own].away == HA_LEAVES &&
        !ha_node_is_shutting_down())
        view->nodes[view->own].away = HA_RETURNS;
}

HaGuest ha_view_build_guest_state(const HaEntry *entry)
{
    const HaManager *manager = entry->manager;
    const HaGuestDocument *document = entry->document;
    const GuestTable *guests = manager->agent->guests;
    gboolean is_ours = ha_entry_is_local_or_incoming(entry);
    const Guest *guest = is_ours ? ha_entry_find_local_guest(entry) : NULL;

    return (HaGuest){
        .node = ha_members_index(manager->members, document->node),
        .to =
            *document->to ? ha_members_index(manager->members, document->to) : LEASE_NODES_MAX,
        .known = entry->known,
        .awaits_boot = entry->awaits_boot,
        .needs = ha_placement_build_guest_input(&manager->placer, document->number,
                                                PLACEMENT_FAILOVER),
        .claimed = is_ours && manager->session == ha_entry_get_owning_lease_session_id(entry),
        .runs = ha_guest_is_active(guest),
        .lingers = is_ours && ha_entry_has_leftover_processes(entry),
        .undefined = document->moved > 0 && !entry->starts.is_defined,
        .waits = ha_clock_now() < entry->starts.retry ||
                 (is_ours && guest_site_hold_get(guests, document->number)),
        .gone = !guest && guest_table_is_complete(guests),
        .moving = guest_table_guest_has_task(guests, document->id) ||
                  (guest && !guest_state_is_stable(guest)),
        .busy = entry->busy || entry->adding,
        .failures = entry->storage.is_evicted ? document->restarts + 1 : entry->starts.failures,
        .restarts = document->restarts,
        .moved = document->relocations,
        .moves = document->moves};
}
