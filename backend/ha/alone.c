#include "backend/ha/alone.h"

#include "backend/ha/faults.h"

static HaAloneAction choose_sole_voter_action(const HaAloneView *view)
{
    const LeaseStatus *keeper = &view->keeper;
    gboolean is_free = view->sole != HA_SOLE_OTHER || ha_has_fault(HA_FAULT_TWO_SOLE);
    gboolean is_listed = view->is_listed || ha_has_fault(HA_FAULT_UNLISTED);

    if (!view->is_listed && (keeper->is_paired || keeper->is_sole))
        return HA_ALONE_LIST;
    if (keeper->is_sole)
        return ha_has_fault(HA_FAULT_EARLY_GIVE) ? HA_ALONE_GIVE : HA_ALONE_NOTHING;
    if (keeper->is_unanswered && view->is_able && is_listed && is_free)
        return HA_ALONE_TAKE;
    return view->sole == HA_SOLE_OWN && keeper->is_settled ? HA_ALONE_GIVE : HA_ALONE_NOTHING;
}

static HaAloneAction choose_lease_self_renewal_action(const HaAloneView *view, gint64 *span)
{
    const LeaseStatus *keeper = &view->keeper;
    gint64 needed = view->frozen ? view->frozen + keeper->time : 0;
    gint64 left = keeper->hold - view->now;
    *span = needed ? needed + HA_HOLD_SLACK : 0;

    if (keeper->hold && (!needed || left > *span + 2 * HA_HOLD_SLACK))
        return HA_ALONE_SHORTEN;
    if (needed && (left < needed || !view->is_confirmed)) {
        *span = (MAX(*span, left) / LEASE_S(1) + 1) * LEASE_S(1);
        return HA_ALONE_HOLD;
    }

    gboolean is_over = !needed && (keeper->is_settled || ha_has_fault(HA_FAULT_EARLY_THAW));
    return view->has_hold && is_over ? HA_ALONE_RELEASE : HA_ALONE_NOTHING;
}

HaAloneAction ha_next_lease_action_for_lone_node(const HaAloneView *view, gint64 *span)
{
    HaAloneAction action = choose_sole_voter_action(view);
    return action != HA_ALONE_NOTHING ? action : choose_lease_self_renewal_action(view, span);
}

/* Returns the time by which another node's self-renewed HA lease has certainly ended. The rates
 * of two clocks differ by less than 1/256. */
gint64 ha_self_renewed_lease_end_time(gint64 read_at, gint64 span)
{
    return read_at + (ha_has_fault(HA_FAULT_NO_WAIT) ? 0 : span + span / 256) + LEASE_AFTER;
}
