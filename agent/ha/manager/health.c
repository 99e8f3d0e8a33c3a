/* Describes each guest's HA state, and raises the HA alarms. The state depends only on the
 * store and the membership, so that all nodes report the same. */
#include "agent/core/alarms.h"
#include "agent/core/inventory.h"
#include "agent/guest/recovery/site_marks.h"
#include "agent/ha/freeze.h"
#include "agent/ha/maintenance.h"
#include "agent/ha/manager/private.h"

enum { STUCK = 60 /* seconds */ };

static const char PROTECTED[] = "protected", UNPROTECTED[] = "unprotected",
                  RECOVERING[] = "recovering", FAILED[] = "failed", UNKNOWN[] = "unknown";

G_GNUC_PRINTF(3, 4)
static HaHealth format_health(const char *state, gboolean alarms, const char *format, ...)
{
    char *reason = TEXT_FROM_ARGUMENTS(format);
    return (HaHealth){state, reason, alarms};
}

/* Evaluates a guest whose node is lost or cannot run it. */
static HaHealth assess_guest_on_failed_node(const HaEntry *entry, const HaView *view,
                                            const HaGuest *guest, const char *what)
{
    const char *node = entry->document->node, *state = guest->needs.runs ? FAILED : UNPROTECTED;
    if (guest->awaits_boot)
        return format_health(
            RECOVERING, TRUE,
            "it waits up to %d s for %s to boot. To fail over now: gantry cluster "
            "settings ha_boot_wait=0",
            (int)ha_cold_start_seconds_left(entry), node);
    if (view->nodes[guest->node].away == HA_RETURNS)
        return format_health(RECOVERING, FALSE, "it waits for %s, which reboots", node);
    if (view->cluster.count < HA_NODES_LEAST &&
        !ha_is_two_node_with_qdevice(entry->manager->agent))
        return format_health(state, TRUE,
                             "%s %s, and two nodes need a quorum device for a failover", node,
                             what);

    gint64 waits = ha_node_seconds_left_without_quorum(entry->manager->alone, node);
    if (waits > 0 && !ha_freeze_seconds_left(entry->manager->agent->store))
        return format_health(
            RECOVERING, TRUE,
            "%s %s, and may run it for up to %d min, as it missed the end of the freeze. If it "
            "is off, run 'gantry ha remove %s' and 'gantry guest recover %s'",
            node, what, (int)(waits / 60 + 1), entry->document->id, node);

    const Placement placement = placement_choose_node(&view->cluster, &guest->needs);
    if (guest->to < LEASE_NODES_MAX || placement.suitable)
        return format_health(RECOVERING, FALSE, "%s %s", node, what);
    g_autofree char *reason =
        placement_explain_choice(&view->cluster, &guest->needs, &placement);
    return format_health(state, TRUE, "%s %s, and %s", node, what, reason);
}

/* Evaluates what would happen to the guest if its node were lost now. */
static HaHealth assess_guest_ha_protection(const HaEntry *entry, const HaView *view,
                                           HaGuest guest)
{
    guint present = 0;
    for (guint place = 0; place < view->cluster.count; place++)
        present += view->cluster.nodes[place].lost ? 0 : 1;

    guest.needs.here = 1U << guest.node;
    guest.needs.runs = TRUE;
    const Placement placement = placement_choose_node(&view->cluster, &guest.needs);
    if (!placement.suitable) {
        g_autofree char *reason =
            placement_explain_choice(&view->cluster, &guest.needs, &placement);
        return format_health(UNPROTECTED, TRUE, "%s", reason);
    }

    if (*entry->document->risk)
        return format_health(UNPROTECTED, TRUE, "%s", entry->document->risk);
    if (view->frozen) /* no alarm here: an HA freeze raises its own */
        return format_health(UNPROTECTED, FALSE, "high availability is frozen");

    /* The cases below raise no alarm for the guest: the offline nodes have alarms. */
    gboolean is_pair = present == 2 && ha_is_two_node_with_qdevice(entry->manager->agent);
    const char *obstacle =
        is_pair ? ha_two_node_failover_obstacle(entry->manager->agent, entry->manager->members)
                : NULL;
    if (obstacle)
        return format_health(UNPROTECTED, FALSE, "%s", obstacle);
    if (!is_pair && present - 1 <= view->cluster.count / 2)
        return format_health(UNPROTECTED, FALSE,
                             "the loss of one more node leaves no majority");
    return format_health(PROTECTED, FALSE, "%s", "");
}

HaHealth ha_health_assess(const HaEntry *entry, const HaView *view)
{
    const HaManager *manager = entry->manager;
    const HaGuestDocument *document = entry->document;
    const LedgerRecord *owner = ha_owners_find(entry->manager->owners, entry->document->number);
    const HaGuest guest = ha_view_build_guest_state(entry);
    const char *node = document->node;

    if (!ha_store_is_current(manager->agent) ||
        (!ha_members_get_list(manager->members) && !store_is_standalone(manager->agent->store)))
        return format_health(UNKNOWN, FALSE, "%s cannot reach a majority of the nodes",
                             manager->agent->node);
    if (guest.node == LEASE_NODES_MAX || store_is_standalone(manager->agent->store))
        return format_health(
            FAILED, TRUE,
            "%s has left the cluster. Run 'gantry ha remove %s', then start it there, "
            "or elsewhere after 'gantry guest take'",
            node, document->id);

    if (view->frozen && ha_node_is_lost(manager->agent, node))
        return format_health(UNKNOWN, FALSE,
                             "%s is not seen, and keeps the guest until the freeze ends", node);
    if (ha_node_is_lost(manager->agent, node) ||
        (guest.awaits_boot && view->nodes[guest.node].out_at))
        return assess_guest_on_failed_node(entry, view, &guest, "is not seen");

    if (document->failed)
        return format_health(FAILED, TRUE, "%s. Fix that, then retry with 'gantry ha set %s'",
                             document->failure, document->id);
    if (*document->failure)
        return format_health(RECOVERING, TRUE, "%s", document->failure);
    if (view->cluster.count < HA_NODES_LEAST && !ha_is_two_node_with_qdevice(manager->agent))
        return format_health(
            UNPROTECTED, TRUE,
            "with two nodes and no quorum device it is stopped when either fails. Add a node "
            "or a device ('gantry cluster device add'), or run 'gantry ha remove %s'",
            document->id);

    gboolean runs =
        ha_entry_is_local(entry) ? guest.runs : owner && guest_state_is_active(owner->state);
    if (!document->wanted || runs || *document->to)
        return assess_guest_ha_protection(entry, view, guest);
    if (guest_site_hold_get(manager->agent->guests, document->number))
        return format_health(
            RECOVERING, FALSE, "it is held for site %s",
            guest_site_hold_get_site(manager->agent->guests, document->number));
    if (view->cluster.nodes[guest.node].ha_error)
        return assess_guest_on_failed_node(entry, view, &guest,
                                           "has no working keeper or watchdog");
    if (ha_clock_now() > entry->down + STUCK * G_TIME_SPAN_SECOND && entry->down)
        return format_health(
            RECOVERING, TRUE,
            "%s has not started it for a minute: see the tasks and alarms there", node);
    return format_health(RECOVERING, FALSE, "it is being started on %s", node);
}

/* Returns TRUE if this node raises the guest's HA alarm: because the guest is on this node, or
 * because this node is the leader and the guest's node cannot. */
static gboolean this_node_raises_guest_alarm(const HaEntry *entry, const HaView *view)
{
    guint place = ha_members_index(entry->manager->members, entry->document->node);
    return ha_entry_is_local(entry) ||
           (view->manages && (place == LEASE_NODES_MAX || view->cluster.nodes[place].outdated ||
                              ha_node_is_lost(entry->manager->agent, entry->document->node)));
}

void ha_health_update(HaManager *manager, const HaView *view)
{
    gboolean changed = FALSE;
    HASH_EACH (HaEntry, entry, manager->entries) {
        const HaGuestDocument *document = entry->document;
        g_autofree char *subject = g_strdup_printf("%d", entry->document->number);
        if (entry->adding || !this_node_raises_guest_alarm(entry, view)) {
            entry->down = 0;
            alarms_clear(manager->agent->alarms, PROBLEM_HA_GUEST, subject);
            continue;
        }

        HaHealth health = ha_health_assess(entry, view);
        /* Clear the alarm when the HA state changes, so that raising it again logs an event and
         * sends a notification. */
        if (health.state != UNKNOWN && (!health.alarms || health.state != entry->state))
            alarms_clear(manager->agent->alarms, PROBLEM_HA_GUEST, subject);
        if (health.alarms)
            alarms_raise(manager->agent->alarms,
                         health.state == FAILED ? EVENT_ERROR : EVENT_WARNING, PROBLEM_HA_GUEST,
                         subject, document->id, "high availability: %s %s %s %s: %s",
                         document->id, document->name, health.state == FAILED ? "has" : "is",
                         health.state, health.reason);

        if (health.state != RECOVERING)
            entry->down = 0;
        else if (!entry->down)
            entry->down = ha_clock_now();
        changed |= health.state != entry->state;
        entry->state = health.state;
        g_free(health.reason);
    }

    if (changed)
        guest_table_publish_all(manager->agent->guests);
}

void ha_health_clear_alarms(const HaEntry *entry)
{
    g_autofree char *subject = g_strdup_printf("%d", entry->document->number);
    alarms_clear(entry->manager->agent->alarms, PROBLEM_HA_GUEST, subject);
    alarms_clear(entry->manager->agent->alarms, PROBLEM_HA_STRAY, subject);
}

void ha_health_update_node_alarms(const Agent *agent, const char *problem, gboolean has_guests)
{
    if (problem && has_guests)
        alarms_raise(agent->alarms, EVENT_ERROR, PROBLEM_HA_NODE, NULL, agent->node,
                     "guests under high availability can't run on %s: %s", agent->node,
                     problem);
    else
        alarms_clear(agent->alarms, PROBLEM_HA_NODE, NULL);

    const gboolean drained = ha_maintenance_since(agent->store, agent->node) > 0;
    inventory_update(agent->inventory, OBJECT_NODE, agent->node,
                     json_pack("{s:b}", "maintenance", drained));
    if (has_guests && drained)
        alarms_raise(agent->alarms, EVENT_WARNING, PROBLEM_MAINTENANCE, NULL, agent->node,
                     "%s is in maintenance and gets no guests under high availability: end it "
                     "with 'gantry node undrain %s'",
                     agent->node, agent->node);
    else
        alarms_clear(agent->alarms, PROBLEM_MAINTENANCE, NULL);
}
