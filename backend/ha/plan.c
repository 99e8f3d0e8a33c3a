#include "backend/ha/plan.h"

#include "backend/ha/faults.h"

#include <stdlib.h>

/* Planning state. `cluster` is view->cluster plus the guest assignments planned so far. */
typedef struct {
    const HaView *view;
    PlacementCluster cluster;
} Plan;

gboolean ha_guest_has_failed(const HaView *view, const HaGuest *guest)
{
    if (guest->failures <= guest->restarts)
        return FALSE;
    PlacementGuest needs = guest->needs;
    needs.group_policy = PLACEMENT_ALONE; /* do not move its affinity group with it */
    return guest->moved >= guest->moves ||
           !(placement_choose_node(&view->cluster, &needs).suitable & ~needs.tried);
}

/* Time allowed for a node to get a lease after it is assigned its first guest. */
#define TO_LEASE LEASE_S(1)

/* Returns TRUE if the node provably held no HA lease at some time after this node read the
 * guest's current assignment. */
static gboolean is_node_fenced(const HaView *view, const HaGuest *guest, guint node)
{
    if (node >= view->cluster.count || node == view->own ||
        (view->nodes[node].away == HA_RETURNS && !ha_has_fault(HA_FAULT_NO_RETURN)))
        return FALSE;
    gint64 out_at = view->nodes[node].out_at;
    return out_at > guest->known + TO_LEASE || (ha_has_fault(HA_FAULT_OLD_PROOF) && out_at > 0);
}

static gboolean is_guest_on_fenced_node(const HaView *view, const HaGuest *guest)
{
    return is_node_fenced(view, guest, guest->node) &&
           (guest->to == LEASE_NODES_MAX || ha_has_fault(HA_FAULT_ONE_END) ||
            is_node_fenced(view, guest, guest->to));
}

static gboolean place_guest(Plan *plan, const HaGuest *guest, HaAction *action)
{
    action->kind = HA_PLACE;
    action->placement = placement_choose_node(&plan->cluster, &guest->needs);
    action->node = action->placement.node;
    if (action->node != PLACEMENT_NONE)
        placement_add_guest_to_node(&plan->cluster, &guest->needs, action->node);
    return action->node != PLACEMENT_NONE;
}

/* Chooses the HA action for a migrating guest whose source or target is this node. While the
 * migration task runs, only the task knows where the guest is, unless the other node is proven
 * to hold no lease: then the guest can only be here. */
static gboolean plan_action_for_migrating_guest(const HaView *view, const HaGuest *guest,
                                                HaAction *action)
{
    guint own = view->own, other = own == guest->to ? guest->node : guest->to;
    if (!view->leased)
        return FALSE;

    action->kind = HA_CLAIM;
    action->node = own;
    if (!guest->claimed)
        return TRUE;

    action->kind = HA_ARRIVE;
    if (is_node_fenced(view, guest, other))
        return TRUE;
    if (guest->moving)
        return FALSE;
    if (own == guest->node && guest->gone)
        action->node = other;
    return guest->runs || own == guest->node;
}

/* Chooses the next HA action for a guest that this node owns. Guests that should not run get
 * HA_CLAIM too, so that they can be started later. */
static gboolean plan_action_for_local_guest(Plan *plan, const HaGuest *guest, HaAction *action)
{
    const HaView *view = plan->view;
    HaShutdownState away = view->nodes[view->own].away;
    if (!view->leased)
        return view->unable && !view->frozen && !guest->runs && !guest->lingers &&
               place_guest(plan, guest, action);

    action->kind = guest->claimed || ha_has_fault(HA_FAULT_NO_CLAIM) ? HA_START : HA_CLAIM;
    action->node = view->own;
    if (action->kind == HA_CLAIM)
        return TRUE;

    if (away == HA_LEAVES && guest->needs.runs && ha_has_fault(HA_FAULT_EARLY_GIFT))
        return place_guest(plan, guest, action);
    if (guest->runs || guest->lingers || !(guest->needs.runs || guest->undefined) ||
        away == HA_RETURNS)
        return FALSE;
    if (away == HA_LEAVES)
        return place_guest(plan, guest, action);
    if (guest->failures <= guest->restarts)
        return !guest->waits;
    return !view->frozen && !ha_guest_has_failed(view, guest) &&
           place_guest(plan, guest, action);
}

static gboolean plan_ha_action_for_guest(Plan *plan, const HaGuest *guest, HaAction *action)
{
    const HaView *view = plan->view;
    if (guest->busy)
        return FALSE;

    if (guest->to != LEASE_NODES_MAX && (guest->node == view->own || guest->to == view->own))
        return plan_action_for_migrating_guest(view, guest, action);
    if (guest->node == view->own)
        return plan_action_for_local_guest(plan, guest, action);
    return view->manages && !view->frozen && !guest->awaits_boot &&
           is_guest_on_fenced_node(view, guest) && place_guest(plan, guest, action);
}

static int compare_placement_priority(const void *a, const void *b, void *guests)
{
    const HaGuest *first = (const HaGuest *)guests + *(const guint *)a;
    const HaGuest *second = (const HaGuest *)guests + *(const guint *)b;
    return placement_compare_guests(&first->needs, &second->needs);
}

guint ha_plan_actions(const HaView *view, HaAction *actions)
{
    Plan plan = {view, view->cluster};
    guint count = 0;
    if (view->guest_count == 0)
        return 0;

    g_autofree guint *order = g_new(guint, view->guest_count);
    for (guint i = 0; i < view->guest_count; i++)
        order[i] = i;
    qsort_r(order, view->guest_count, sizeof *order, compare_placement_priority,
            (void *)view->guests);

    for (guint i = 0; i < view->guest_count; i++) {
        actions[count].guest = order[i];
        if (plan_ha_action_for_guest(&plan, &view->guests[order[i]], &actions[count]))
            count++;
    }
    return count;
}
