#include "agent/ha/supervisor.h"

#include "agent/guest/lifecycle/stop_all.h"
#include "agent/ha/alone.h"
#include "agent/ha/away.h"
#include "agent/ha/manager/private.h"
#include "backend/base/error.h"

/* Returns the entry of the local guest with this native identifier, or NULL. */
static HaEntry *find_ha_guest_by_uuid_or_path(const HaManager *manager, const char *native)
{
    HASH_EACH (HaEntry, entry, manager ? manager->entries : NULL)
        if (g_str_equal(entry->document->native, native) &&
            !ha_entry_has_local_name_conflict(entry))
            return entry;
    return NULL;
}

static gboolean is_managed_by_ha(const Agent *agent, const Guest *guest)
{
    return ha_manager_has_guest(agent->ha, guest);
}

static const char *get_guest_ha_state(const Agent *agent, const Guest *guest)
{
    const HaEntry *entry = ha_manager_find_guest_entry(agent->ha, guest->number);
    return entry ? entry->state : NULL;
}

static gboolean ha_wants_running(const Agent *agent, const Guest *guest)
{
    const HaEntry *entry = ha_manager_find_guest_entry(agent->ha, guest->number);
    return entry && entry->document->wanted;
}

static gboolean is_stale_guest_definition(const Agent *agent, const Guest *guest)
{
    const HaEntry *entry = find_ha_guest_by_uuid_or_path(agent->ha, guest->summary->native);
    return entry && !entry->adding && !ha_guest_is_active(guest) &&
           (!agent->ha->was_current || !ha_entry_is_local_or_incoming(entry));
}

static gboolean check_not_ha_managed(const Agent *agent, const Guest *guest, GError **error)
{
    if (!is_managed_by_ha(agent, guest))
        return TRUE;
    return wire_fail(
        error, WIRE_ERROR_STATE,
        "%s %s is under high availability, which would start it again: take it out "
        "first, with 'gantry ha remove %s'",
        guest->id, guest->summary->name, guest->id);
}

static gboolean check_placement_allows_takeover(const Agent *agent, const char *id,
                                                GError **error)
{
    return ha_manager_check_placement_rules(agent->ha, id, agent->node, PLACEMENT_WITH_NODE,
                                            error);
}

static void update_wanted_state_from_power_task(Agent *agent, const TaskInfo *info,
                                                gboolean run)
{
    HaEntry *entry = find_ha_guest_by_uuid_or_path(agent->ha, info->native);
    if (!entry || g_strcmp0(info->owner, "ha") == 0 ||
        g_file_test(GUEST_CLUSTER_SHUTDOWN_MARK, G_FILE_TEST_EXISTS))
        return;
    if (task_info_has_ended(info) && info->state != TASK_DONE)
        entry->wish = WISH_NONE;
    else
        entry->wish = run ? WISH_RUN : WISH_STOP;
}

static gboolean has_fenced(const Agent *agent, const char *node)
{
    return agent->ha && ha_manager_node_fenced_at(agent->ha, node) != 0;
}

const GuestSupervisor ha_supervisor = {
    .has = is_managed_by_ha,
    .state = get_guest_ha_state,
    .wants = ha_wants_running,
    .hides = is_stale_guest_definition,
    .lets_go = check_not_ha_managed,
    .lets_take = check_placement_allows_takeover,
    .power_task = update_wanted_state_from_power_task,
    .node_is_leaving = ha_node_is_shutting_down,
    .has_fenced = has_fenced,
    .away_since = ha_node_away_since,
};
