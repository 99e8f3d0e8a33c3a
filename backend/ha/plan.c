#include "backend/ha/plan.h"

#include "backend/ha/faults.h"

#include <stdlib.h>
#include <string.h>

/* Memory that guests will need on the nodes that they were given to in this plan. */
typedef struct {
    const HaView *view;
    guint64 promised[LEASE_NODES_MAX];
} Room;

guint32 ha_guest_options(const HaView *view, const HaGuest *guest)
{
    guint32 nodes = 0;
    for (guint node = 0; node < view->node_count; node++)
        if (node != guest->node && node != guest->to && view->nodes[node].takes &&
            (guest->wanted || view->nodes[node].takes_stopped))
            nodes |= 1U << node;
    return nodes & guest->possible;
}

/* The node with the most memory left, and one on which it has not failed if there is any;
 * LEASE_NODES_MAX: none takes it. A guest for which there is no room is given away all the
 * same: the kernel may find some, and else its node says so. */
static guint choose_node(const Room *room, const HaGuest *guest)
{
    const HaView *view = room->view;
    guint32 options = ha_guest_options(view, guest);
    guint best = LEASE_NODES_MAX;
    gint64 most = G_MININT64;
    if (options & ~guest->tried)
        options &= ~guest->tried;
    for (guint node = 0; node < view->node_count; node++) {
        gint64 left = view->nodes[node].free - (gint64)room->promised[node];
        if (!(options & 1U << node) || left <= most)
            continue;
        best = node;
        most = left;
    }
    return best;
}

gboolean ha_guest_has_failed(const HaView *view, const HaGuest *guest)
{
    return guest->failures > guest->restarts &&
           (guest->moved >= guest->moves || !(ha_guest_options(view, guest) & ~guest->tried));
}

/* So long a node that was given its first guest may take to get a lease. */
#define TO_LEASE LEASE_S(1)

/* That node has no lease, and no claim that came later. */
static gboolean is_out(const HaView *view, const HaGuest *guest, guint node)
{
    if (node >= view->node_count || node == view->own ||
        (view->nodes[node].away == HA_RETURNS && !ha_has_fault(HA_FAULT_NO_RETURN)))
        return FALSE;
    gint64 out_at = view->nodes[node].out_at;
    return out_at > guest->known + TO_LEASE || (ha_has_fault(HA_FAULT_OLD_PROOF) && out_at > 0);
}

static gboolean is_lost(const HaView *view, const HaGuest *guest)
{
    return is_out(view, guest, guest->node) &&
           (guest->to == LEASE_NODES_MAX || ha_has_fault(HA_FAULT_ONE_END) ||
            is_out(view, guest, guest->to));
}

static gboolean place(Room *room, const HaGuest *guest, HaAct *act)
{
    guint node = choose_node(room, guest);
    if (node == LEASE_NODES_MAX)
        return FALSE;
    room->promised[node] += guest->wanted ? guest->memory : 0;
    act->kind = HA_PLACE;
    act->node = node;
    return TRUE;
}

/* This is the node that it leaves, or goes to. While the task that moves it is at work only
 * that knows where it is, unless the other node is out: then it can be here only. */
static gboolean plan_end_of_move(const HaView *view, const HaGuest *guest, HaAct *act)
{
    guint own = view->own, other = own == guest->to ? guest->node : guest->to;
    if (!view->leased)
        return FALSE;
    *act = (HaAct){HA_CLAIM, act->guest, own};
    if (!guest->claimed)
        return TRUE;
    act->kind = HA_ARRIVE;
    if (is_out(view, guest, other))
        return TRUE;
    if (guest->moving)
        return FALSE;
    if (own == guest->node && guest->gone)
        act->node = other;
    return guest->runs || own == guest->node;
}

/* It claims those that are not to run, too, so that somebody may start them. */
static gboolean plan_own(Room *room, const HaGuest *guest, HaAct *act)
{
    const HaView *view = room->view;
    HaAway away = view->nodes[view->own].away;
    if (!view->leased)
        return view->unable && !guest->runs && !guest->lingers && place(room, guest, act);
    act->kind = guest->claimed || ha_has_fault(HA_FAULT_NO_CLAIM) ? HA_START : HA_CLAIM;
    act->node = view->own;
    if (act->kind == HA_CLAIM)
        return TRUE;
    if (away == HA_LEAVES && guest->wanted && ha_has_fault(HA_FAULT_EARLY_GIFT))
        return place(room, guest, act);
    if (guest->runs || guest->lingers || !(guest->wanted || guest->undefined) ||
        away == HA_RETURNS)
        return FALSE;
    if (away == HA_LEAVES)
        return place(room, guest, act);
    if (guest->failures <= guest->restarts)
        return !guest->waits;
    return !ha_guest_has_failed(view, guest) && place(room, guest, act);
}

static gboolean plan_guest(Room *room, const HaGuest *guest, HaAct *act)
{
    const HaView *view = room->view;
    if (guest->busy)
        return FALSE;
    if (guest->to != LEASE_NODES_MAX && (guest->node == view->own || guest->to == view->own))
        return plan_end_of_move(view, guest, act);
    if (guest->node == view->own)
        return plan_own(room, guest, act);
    return view->manages && is_lost(view, guest) && place(room, guest, act);
}

static int compare_urgency(const void *a, const void *b, void *guests)
{
    const HaGuest *first = (const HaGuest *)guests + *(const guint *)a;
    const HaGuest *second = (const HaGuest *)guests + *(const guint *)b;
    if (first->priority != second->priority)
        return first->priority > second->priority ? -1 : 1;
    /* What needs the most room finds it while there is some. */
    if (first->memory != second->memory)
        return first->memory > second->memory ? -1 : 1;
    return *(const guint *)a < *(const guint *)b ? -1 : 1;
}

guint ha_plan(const HaView *view, HaAct *acts)
{
    Room room = {.view = view};
    guint count = 0;
    if (view->guest_count == 0)
        return 0;
    g_autofree guint *order = g_new(guint, view->guest_count);
    for (guint i = 0; i < view->guest_count; i++)
        order[i] = i;
    qsort_r(order, view->guest_count, sizeof *order, compare_urgency, (void *)view->guests);
    for (guint i = 0; i < view->guest_count; i++) {
        acts[count].guest = order[i];
        if (plan_guest(&room, &view->guests[order[i]], &acts[count]))
            count++;
    }
    return count;
}
