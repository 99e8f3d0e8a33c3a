#include "backend/ha/lease.h"

#include "backend/ha/faults.h"

#include <string.h>

static guint majority_size(const Lease *lease)
{
    return lease->voters.count / 2 + 1 - (ha_has_fault(HA_FAULT_MINORITY) ? 1 : 0);
}

/* Returns the largest value that at least `votes` entries reach: the votes-th largest. */
static gint64 nth_largest(const gint64 *values, guint count, guint votes)
{
    gint64 sorted[LEASE_NODES_MAX] = {0};
    for (guint node = 0; node < count; node++) {
        guint at = node;
        for (; at > 0 && sorted[at - 1] < values[node]; at--)
            sorted[at] = sorted[at - 1];
        sorted[at] = values[node];
    }
    return sorted[votes - 1];
}

/* ---- this node's lease ---- */

static gint64 lease_duration(const Lease *lease)
{
    if (ha_has_fault(HA_FAULT_STRETCH))
        return MAX(lease->time, lease->times.wanted);
    return ha_has_fault(HA_FAULT_LONG_LEASE) ? 2 * lease->time : lease->time;
}

static gint64 lease_end_time(const Lease *lease)
{
    return lease->begin + lease_duration(lease) - LEASE_KILLING;
}

gboolean lease_is_held(const Lease *lease, gint64 now)
{
    return lease->phase == LEASE_HELD && now < lease_end_time(lease);
}

/* Runs first for every event. If the lease expired while this process was not scheduled, the
 * event must not renew it. */
static void end_lease_if_expired(Lease *lease, gint64 now)
{
    if (lease->phase == LEASE_HELD && now >= lease_end_time(lease))
        lease->phase = LEASE_ENDING;
}

static gboolean extend_lease(Lease *lease, gint64 begin, gint64 now, LeaseActions *actions)
{
    if (begin <= lease->begin || lease->phase == LEASE_ENDING)
        return FALSE;
    /* If the watchdog must now be armed or given a new timeout, accept only a renewal at most
     * LEASE_FRESH old, since an older renewal must not feed the watchdog. */
    if ((lease->phase == LEASE_SEEK || lease->asking != lease->time) &&
        now - begin > LEASE_FRESH)
        return FALSE;

    if (lease->phase == LEASE_SEEK)
        lease->session++;
    lease->phase = LEASE_HELD;
    lease->time = lease->asking;
    lease->begin = begin;
    if (now - begin <= LEASE_FRESH)
        actions->feed = lease_duration(lease);
    return TRUE;
}

/* Renews the lease from the newest renewal request that a majority has granted. This node may
 * already have used that request to renew its lease without a majority. */
static void renew_lease(Lease *lease, gint64 now, LeaseActions *actions)
{
    gint64 renewed[LEASE_NODES_MAX];
    for (guint node = 0; node < lease->voters.count; node++)
        renewed[node] = node == lease->voters.own ? now : lease->nodes[node].renewed;

    gint64 begin = nth_largest(renewed, lease->voters.count, majority_size(lease));
    if (extend_lease(lease, begin, now, actions) ||
        (lease->phase == LEASE_HELD && begin == lease->begin && lease->asking == lease->time)) {
        lease->is_backed = TRUE;
        lease->is_sole = FALSE;
    }
}

static gboolean is_lease_held_without_majority(const Lease *lease, gint64 now)
{
    return lease->is_sole ||
           now + (ha_has_fault(HA_FAULT_LONG_HOLD) ? 0 : lease->asking) <= lease->hold;
}

static gboolean is_lease_absent_or_majority_backed(const Lease *lease)
{
    return lease->phase == LEASE_REST || lease->phase == LEASE_SEEK || lease->is_backed;
}

LeaseStatus lease_get_ha_status(const Lease *lease, gint64 now)
{
    gboolean is_pair = lease->voters.is_pair;
    return (LeaseStatus){.is_settled = is_lease_absent_or_majority_backed(lease),
                         .is_paired = is_pair && is_lease_absent_or_majority_backed(lease) &&
                                      lease->nodes[!lease->voters.own].is_settled,
                         .is_unanswered = is_pair && lease->unanswered &&
                                          now > lease->unanswered + LEASE_SILENCE,
                         .is_sole = lease->is_sole,
                         .hold = lease->hold,
                         .time = MAX(lease->time, lease->times.wanted)};
}

static void set_ha_lease_needed(Lease *lease, gboolean needed)
{
    if (needed && lease->phase == LEASE_REST)
        lease->phase = LEASE_SEEK;
    else if (!needed && lease->phase != LEASE_ENDING)
        lease->phase = LEASE_REST;
}

/* A node that is not a voter neither gets nor renews a lease, not even by self-renewal. */
static gboolean should_request_ha_lease(const Lease *lease)
{
    return lease->voters.count > 0 &&
           (lease->phase == LEASE_SEEK || lease->phase == LEASE_HELD);
}

/* Returns a lease time that all voters allow, not only a majority. Otherwise losing one voter
 * would end the lease. */
static gint64 choose_lease_duration(const Lease *lease, gint64 now)
{
    gint64 time = lease->times.wanted;
    if (lease->is_pinned)
        return lease->time;

    for (guint node = 0; node < lease->voters.count; node++)
        if (lease->nodes[node].limit && now < lease->nodes[node].answered + LEASE_LONGEST)
            time = MIN(time, lease->nodes[node].limit);
    return time;
}

/* Updates the lease duration to request. A reply does not state which duration it grants, so
 * after a change the replies to earlier requests no longer count. */
static void update_requested_lease_duration(Lease *lease, gint64 now)
{
    gint64 time = should_request_ha_lease(lease) ? choose_lease_duration(lease, now) : 0;
    if (time == lease->asking)
        return;

    lease->asking = time;
    lease->changed = lease->asked;
    for (guint node = 0; node < lease->voters.count; node++)
        lease->nodes[node].renewed = 0;
}

/* ---- other nodes' leases ---- */

gint64 lease_max_duration(const Lease *lease, gint64 now)
{
    return MAX(lease->times.allowed, now < lease->longer_until ? lease->longer : 0);
}

static void extend_max_lease_duration(Lease *lease, gint64 now)
{
    lease->longer = lease_max_duration(lease, now);
    lease->longer_until = now + lease->longer + LEASE_AFTER;
}

static guint32 nodes_with_expired_lease(const Lease *lease, gint64 now)
{
    guint32 out = 0;
    if (now < lease->quiet && !ha_has_fault(HA_FAULT_NOT_QUIET))
        return 0;

    for (guint node = 0; node < lease->voters.count; node++)
        if (node != lease->voters.own && now >= lease->nodes[node].until)
            out |= 1U << node;
    return out;
}

static void answer_ha_lease_renewal(Lease *lease, const LeaseEvent *event,
                                    LeaseActions *actions)
{
    const LeaseMessage *request = event->message;
    gint64 margin = ha_has_fault(HA_FAULT_IMPATIENT) ? -LEASE_KILLING : LEASE_AFTER;
    gboolean renews =
        request->time > 0 && request->time <= lease_max_duration(lease, event->now);

    if (renews && request->time > lease->times.allowed)
        extend_max_lease_duration(lease, event->now);
    if (renews)
        lease->nodes[event->from].until =
            MAX(lease->nodes[event->from].until, event->now + request->time + margin);

    actions->reply = TRUE;
    actions->to = event->from;
    actions->answer = (LeaseMessage){.version = lease->voters.version,
                                     .run = request->run,
                                     .at = request->at,
                                     .time = lease->times.allowed,
                                     .out = nodes_with_expired_lease(lease, event->now),
                                     .is_answer = TRUE,
                                     .renewed = renews,
                                     .is_settled = is_lease_absent_or_majority_backed(lease)};
}

/* ---- proving that a node holds no lease ---- */

gint64 lease_node_fenced_time(const Lease *lease, guint node)
{
    return lease->nodes[node].out_at;
}

/* Updates the node's fenced time. If a majority reports within LEASE_SPREAD that their grants
 * to the node have expired, it held no lease when the oldest of those requests was sent. */
static void update_fenced_time(Lease *lease, guint node, gint64 now)
{
    gint64 asked[LEASE_NODES_MAX] = {0};
    gint64 last = 0;
    for (guint voter = 0; voter < lease->voters.count; voter++) {
        gboolean own = voter == lease->voters.own;
        guint32 out = own ? nodes_with_expired_lease(lease, now) : lease->nodes[voter].out;
        if (voter != node && out & 1U << node)
            asked[voter] = own ? now : lease->nodes[voter].asked;
    }

    gint64 oldest =
        nth_largest(asked, lease->voters.count, lease->is_sole ? 1 : majority_size(lease));
    for (guint voter = 0; voter < lease->voters.count; voter++)
        if (asked[voter] >= oldest)
            last = MAX(last, voter == lease->voters.own ? now : lease->nodes[voter].answered);

    if (oldest > lease->nodes[node].out_at && last - oldest <= LEASE_SPREAD)
        lease->nodes[node].out_at = oldest;
}

static void update_fenced_times(Lease *lease, gint64 now)
{
    for (guint node = 0; node < lease->voters.count; node++)
        if (lease->watched & 1U << node)
            update_fenced_time(lease, node, now);
}

static void handle_reply(Lease *lease, const LeaseEvent *event, LeaseActions *actions)
{
    const LeaseMessage *message = event->message;
    if (message->run != lease->run || message->at > event->now ||
        message->at <= lease->nodes[event->from].asked)
        return;

    lease->nodes[event->from].asked = message->at;
    lease->nodes[event->from].answered = event->now;
    lease->nodes[event->from].out = message->out;
    lease->nodes[event->from].is_settled = message->is_settled;
    lease->unanswered = 0;
    if (lease->phase == LEASE_REST)
        lease->is_sole = FALSE;

    lease->nodes[event->from].limit = MAX(message->time, LEASE_SHORTEST);

    gboolean is_current = lease->asking && message->at > lease->changed;
    if (is_current && message->renewed) {
        lease->nodes[event->from].renewed = message->at;
        if (should_request_ha_lease(lease))
            renew_lease(lease, event->now, actions);
    }

    update_fenced_times(lease, event->now);
}

static void handle_message(Lease *lease, const LeaseEvent *event, LeaseActions *actions)
{
    if (event->from >= lease->voters.count || event->from == lease->voters.own ||
        event->message->version != lease->voters.version)
        return;
    if (event->message->is_answer)
        handle_reply(lease, event, actions);
    else
        answer_ha_lease_renewal(lease, event, actions);
}

/* ---- requests ---- */

static gboolean is_waiting_for_majority_reply(const Lease *lease)
{
    guint answers = 1;
    for (guint node = 0; node < lease->voters.count; node++)
        answers += lease->nodes[node].asked >= lease->asked ? 1 : 0;
    return answers < majority_size(lease) &&
           !is_lease_held_without_majority(lease, lease->asked);
}

/* Returns TRUE if a watched node's HA lease is about to expire. The voters are then polled more
 * often, as their replies must arrive close together. */
static gboolean is_peer_lease_about_to_expire(const Lease *lease)
{
    for (guint node = 0; node < lease->voters.count; node++)
        if (lease->watched & 1U << node &&
            lease->nodes[node].until <= lease->asked + LEASE_EVERY &&
            lease->nodes[node].out_at <= lease->nodes[node].until)
            return TRUE;
    return FALSE;
}

/* Returns the earliest time at which this voter may report that one of the nodes that the local
 * agent monitors holds no HA lease. */
static gint64 earliest_fenced_time(const Lease *lease)
{
    gint64 first = G_MAXINT64;
    for (guint node = 0; node < lease->voters.count; node++)
        if (lease->watched & 1U << node)
            first = MIN(first, lease->nodes[node].until);
    return first;
}

/* Returns when this node must next send a lease request. A node that needs no lease sends none
 * while all nodes that it watches keep renewing their leases with it. In a two-node cluster it
 * still does, to notice when its peer goes silent and when it returns. */
static gint64 next_lease_request_time(const Lease *lease)
{
    gboolean hurries = lease->phase == LEASE_SEEK || is_waiting_for_majority_reply(lease) ||
                       is_peer_lease_about_to_expire(lease) ||
                       (lease->asking && lease->asked <= lease->changed);
    gint64 next = lease->asked + (hurries ? LEASE_HURRY : LEASE_EVERY);
    gboolean watches = lease->voters.is_pair && (lease->watched || lease->is_sole);
    gint64 out = should_request_ha_lease(lease) || watches ? 0 : earliest_fenced_time(lease);
    return out == G_MAXINT64 ? out : MAX(next, out - LEASE_EVERY);
}

gboolean lease_is_in_steady_state(const Lease *lease, gint64 now)
{
    return lease->phase != LEASE_SEEK && lease->phase != LEASE_ENDING &&
           (lease->is_sole || !lease_get_ha_status(lease, now).is_unanswered) &&
           earliest_fenced_time(lease) > now + LEASE_CALM;
}

static void send_request(Lease *lease, gint64 now, LeaseActions *actions)
{
    lease->asked = now;
    actions->ask = TRUE;
    actions->question = (LeaseMessage){
        .version = lease->voters.version, .run = lease->run, .at = now, .time = lease->asking};

    if (!lease->unanswered)
        lease->unanswered = now;
    if (should_request_ha_lease(lease) && is_lease_held_without_majority(lease, now) &&
        extend_lease(lease, now, now, actions))
        lease->is_backed = FALSE;
    if (lease->is_sole)
        update_fenced_times(lease, now);
}

gint64 lease_next_wakeup(const Lease *lease)
{
    gint64 next = next_lease_request_time(lease);
    if (lease->phase == LEASE_HELD)
        next = MIN(next, lease_end_time(lease));
    if (lease->phase == LEASE_ENDING)
        next = MIN(next, lease->ending + LEASE_HURRY);
    return next;
}

/* ---- events ---- */

void lease_handle_event(Lease *lease, const LeaseEvent *event, LeaseActions *actions)
{
    memset(actions, 0, sizeof *actions);
    end_lease_if_expired(lease, event->now);

    switch (event->kind) {
    case LEASE_TICK:
        break;
    case LEASE_HEARD:
        handle_message(lease, event, actions);
        break;
    case LEASE_NEED:
        set_ha_lease_needed(lease, event->need);
        break;
    case LEASE_ENDED:
        if (lease->phase == LEASE_ENDING)
            lease->phase = LEASE_REST;
        break;
    case LEASE_WATCH:
        lease->watched = event->nodes;
        break;
    case LEASE_SOLE:
        lease->is_sole = lease->voters.is_pair;
        break;
    case LEASE_HOLD:
        lease->hold = event->until;
        break;
    }

    update_requested_lease_duration(lease, event->now);
    if (lease->voters.count == 1 && should_request_ha_lease(lease))
        renew_lease(lease, event->now, actions);
    if (event->now >= next_lease_request_time(lease))
        send_request(lease, event->now, actions);

    if (lease->phase == LEASE_ENDING && event->now >= lease->ending + LEASE_HURRY) {
        lease->ending = event->now;
        actions->end = TRUE;
    }
    if (ha_has_fault(HA_FAULT_FEED_ALWAYS) && event->kind == LEASE_TICK)
        actions->feed = lease_duration(lease);
}

/* ---- initialization ---- */

void lease_set_durations(Lease *lease, const LeaseTimes *times, gint64 now)
{
    const LeaseTimes next = {CLAMP(times->wanted, LEASE_SHORTEST, LEASE_LONGEST),
                             CLAMP(times->usual, LEASE_SHORTEST, LEASE_LONGEST),
                             CLAMP(times->allowed, LEASE_SHORTEST, LEASE_LONGEST)};
    if (next.allowed < lease->times.allowed)
        extend_max_lease_duration(lease, now);
    if (next.wanted != lease->times.wanted)
        lease->is_pinned = FALSE;
    lease->times = next;
}

void lease_init(Lease *lease, const LeaseVoters *voters, guint64 run, const LeaseTimes *times,
                gint64 before, gint64 now)
{
    memset(lease, 0, sizeof *lease);
    lease->voters = *voters;
    lease->run = run;
    /* Start from a session number that differs between runs, so that claims made before this
     * host booted do not count as made under a new lease. */
    lease->session = ha_has_fault(HA_FAULT_SAME_SESSIONS) ? 0 : (guint)(run >> 34);

    lease_set_durations(lease, times, now);
    lease->time = lease->times.wanted;
    lease->longer = ha_has_fault(HA_FAULT_SHORT_MEMORY) ? 0 : MIN(before, LEASE_LONGEST);
    lease->longer_until = now + lease->longer + LEASE_AFTER;
    lease->quiet = now + lease_max_duration(lease, now) + LEASE_AFTER;
    lease->asked = now - LEASE_EVERY;
    lease->ending = now - LEASE_HURRY;
}

void lease_resume_on_keeper_restart(Lease *lease, guint session, gint64 begin, gint64 time)
{
    lease->time = CLAMP(time, LEASE_SHORTEST, LEASE_LONGEST);
    lease->phase = LEASE_HELD;
    lease->session = session;
    lease->begin = begin;
}

void lease_set_voters(Lease *lease, const LeaseVoters *voters, const int *previous_indexes,
                      gint64 now)
{
    Lease before = *lease;
    if (voters->version == before.voters.version && voters->count == before.voters.count)
        return;

    lease->voters = *voters;
    lease->watched = 0;
    lease->unanswered = 0;
    lease->is_backed = FALSE;
    /* Stay the sole voter only if this is the very next version of the voter list, so that no
     * list with other nodes came in between. */
    lease->is_sole = before.is_sole && voters->is_pair && previous_indexes[0] >= 0 &&
                     previous_indexes[1] >= 0 && voters->version == before.voters.version + 1;

    memset(lease->nodes, 0, sizeof lease->nodes);
    for (guint node = 0; node < voters->count; node++) {
        /* Keep only each node's lease expiry from the old voter list: renewals and replies are
         * valid only for the list they were made under. */
        if (previous_indexes[node] >= 0)
            lease->nodes[node].until = before.nodes[previous_indexes[node]].until;
    }

    lease->quiet = MAX(before.quiet, now + lease_max_duration(lease, now) + LEASE_AFTER);
}
