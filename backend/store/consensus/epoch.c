#include "backend/store/consensus/state.h"

/* An epoch (a leader's term) consists of a counter and the leader's node number, so no two
 * nodes can lead the same one. A node never leads one twice, because it records its promise for
 * that epoch first. */
#define EPOCH_COUNTER_SHIFT 32
#define EPOCH_COUNTER_MAX   0xffffff00u
/* Added to the epoch counter when a user forces a recovery. No cluster begins this many epochs
 * between two such recoveries. */
#define EPOCH_CLAIM (1ull << 16)

guint32 consensus_epoch_leader(guint64 epoch)
{
    return (guint32)epoch;
}

static guint64 advance_epoch_for_leader(guint64 epoch, guint64 step, guint32 leader)
{
    guint64 counter = (epoch >> EPOCH_COUNTER_SHIFT) + step;
    return counter > EPOCH_COUNTER_MAX ? 0 : counter << EPOCH_COUNTER_SHIFT | leader;
}

/* Compares the rank of two logs: the later adopted epoch wins, then the longer log. */
static int compare_log_recency(const ConsensusReplica *replica, guint64 adopted_a,
                               guint64 end_a, guint64 adopted_b, guint64 end_b)
{
    if (adopted_a != adopted_b && !consensus_has_fault(replica, CONSENSUS_FAULT_RANK_BY_LENGTH))
        return adopted_a < adopted_b ? -1 : 1;
    return end_a == end_b ? 0 : end_a < end_b ? -1 : 1;
}

void consensus_leave_current_epoch(ConsensusReplica *replica)
{
    replica->epoch = 0;
    replica->leader = 0;
    replica->in_force = FALSE;
    replica->has_acked = FALSE;
    replica->owes_notice = FALSE;
    replica->told = 0;
    replica->fetching = FALSE;
    replica->installing = FALSE;
    replica->sending = FALSE;
    replica->matched = 0;
    replica->owes_propose = replica->owes_promise = FALSE;

    consensus_clear_waiting_requests(replica);
    for (guint i = 0; i < replica->peer_count; i++) {
        ConsensusPeer *peer = &replica->peers[i];
        *peer = (ConsensusPeer){.node = peer->node, .birth = peer->birth};
    }
}

/* A voter may lead. So may a node whose removal is in its log but not committed: it may have
 * the only log recent enough to win an election, and must then commit its own removal. */
static gboolean can_become_leader(const ConsensusReplica *replica)
{
    guint votes = consensus_members_vote_weight(&replica->members, replica->settings.node,
                                                replica->birth);
    return (consensus_is_voter(replica) || votes > 0) && !replica->diverged;
}

void consensus_begin_election(ConsensusReplica *replica, guint32 round)
{
    consensus_leave_current_epoch(replica);
    replica->phase = CONSENSUS_GATHERING;
    replica->round = round;
    replica->ticks = 0;

    ConsensusMessage *message = consensus_message_new(CONSENSUS_STATE);
    message->round = round;
    message->epoch = replica->promised;
    message->adopted = replica->adopted;
    message->end = consensus_log_last_index(&replica->log);
    message->committed = replica->committed;
    message->electable = can_become_leader(replica) && !replica->disk.failed;
    consensus_send(replica, message);
}

void consensus_on_membership_view(ConsensusReplica *replica, const ConsensusEvent *event)
{
    replica->view = event->view;
    replica->electorate = event->electorate;
    replica->claims = event->claim;

    replica->peer_count = MIN(event->node_count, CONSENSUS_MEMBERS_MAX);
    for (guint i = 0; i < replica->peer_count; i++)
        replica->peers[i] = (ConsensusPeer){.node = event->nodes[i]};
    ConsensusPeer *self = consensus_find_peer(replica, replica->settings.node);
    if (self)
        self->birth = replica->birth;

    consensus_begin_election(replica, 0);
}

static gboolean peer_has_sent_election_state(const ConsensusPeer *peer)
{
    return peer->has_state;
}

static gboolean peer_has_promised_epoch(const ConsensusPeer *peer)
{
    return peer->has_promised;
}

/* Returns TRUE if this node proposes in this round. The node with the best log proposes in the
 * first round; if that fails, the next best proposes in the next. */
static gboolean is_round_proposer(const ConsensusReplica *replica)
{
    guint better = 0, candidates = 0;
    guint32 node = replica->settings.node;
    const ConsensusPeer *self = consensus_find_peer((ConsensusReplica *)replica, node);
    if (!self || !self->has_state || !self->electable)
        return FALSE;

    for (guint i = 0; i < replica->peer_count; i++) {
        const ConsensusPeer *peer = &replica->peers[i];
        if (!peer->has_state || !peer->electable)
            continue;
        candidates++;
        int order =
            compare_log_recency(replica, peer->adopted, peer->end, self->adopted, self->end);
        better += order > 0 || (order == 0 && peer->node < node);
    }
    return candidates > 0 && replica->round % candidates == better;
}

static void propose_new_leader_epoch(ConsensusReplica *replica)
{
    guint64 highest = replica->promised;
    for (guint i = 0; i < replica->peer_count; i++)
        highest = MAX(highest, replica->peers[i].promised);
    guint64 epoch = advance_epoch_for_leader(highest, replica->claims ? EPOCH_CLAIM : 1,
                                             replica->settings.node);
    if (!epoch)
        return;

    for (guint i = 0; i < replica->peer_count; i++)
        replica->peers[i].has_promised = FALSE;
    replica->promised = epoch;
    replica->phase = CONSENSUS_PROPOSING;
    replica->ticks = 0;
    replica->owes_propose = TRUE;

    if (consensus_has_fault(replica, CONSENSUS_FAULT_PROMISE_UNSYNCED))
        consensus_on_epoch_written(replica);
}

static void propose_epoch_if_ready(ConsensusReplica *replica)
{
    gboolean everybody = TRUE;
    for (guint i = 0; i < replica->peer_count; i++)
        everybody &= replica->peers[i].has_state;

    if (replica->phase != CONSENSUS_GATHERING || !can_become_leader(replica) ||
        !is_round_proposer(replica))
        return;
    if (!everybody && replica->ticks < CONSENSUS_GATHER_TICKS)
        return;

    if (consensus_is_majority(replica,
                              consensus_count_votes(replica, peer_has_sent_election_state)))
        propose_new_leader_epoch(replica);
}

void consensus_on_state_message(ConsensusReplica *replica, ConsensusPeer *peer,
                                const ConsensusMessage *message)
{
    if (message->round > replica->round)
        consensus_begin_election(replica, message->round);
    if (message->round < replica->round)
        return;

    peer->has_state = TRUE;
    peer->promised = message->epoch;
    peer->adopted = message->adopted;
    peer->end = message->end;
    peer->electable = message->electable;
    propose_epoch_if_ready(replica);
}

void consensus_on_propose(ConsensusReplica *replica, ConsensusPeer *peer,
                          const ConsensusMessage *message)
{
    if (peer->node == replica->settings.node || message->round != replica->round ||
        consensus_epoch_leader(message->epoch) != peer->node ||
        message->epoch <= replica->promised || replica->diverged)
        return;
    if (compare_log_recency(replica, message->adopted, message->end, replica->adopted,
                            consensus_log_last_index(&replica->log)) < 0)
        return;

    consensus_leave_current_epoch(replica);
    replica->promised = message->epoch;
    replica->phase = CONSENSUS_PROMISED;
    replica->ticks = 0;
    replica->owes_promise = TRUE;

    if (consensus_has_fault(replica, CONSENSUS_FAULT_PROMISE_UNSYNCED))
        consensus_on_epoch_written(replica);
}

static void send_propose(ConsensusReplica *replica)
{
    ConsensusMessage *message = consensus_message_new(CONSENSUS_PROPOSE);
    message->round = replica->round;
    message->epoch = replica->promised;
    message->adopted = replica->adopted;
    message->end = consensus_log_last_index(&replica->log);
    consensus_send(replica, message);
}

/* Becomes the leader. A majority no longer accepts lower epochs, so their uncommitted entries
 * can be committed only through this leader's log. */
static void begin_leading(ConsensusReplica *replica)
{
    replica->phase = CONSENSUS_LEADING;
    replica->ticks = 0;
    replica->epoch = replica->promised;
    replica->leader = replica->settings.node;
    replica->start = replica->announced = consensus_log_last_index(&replica->log);
    for (guint i = 0; i < CONSENSUS_LEADS; i++)
        replica->leads[i] = 0;
    (void)consensus_log_hash(&replica->log, replica->start, &replica->start_hash);

    consensus_send_heartbeat(replica);
    consensus_mark_in_sync(replica);
}

static void become_leader_if_majority_promised(ConsensusReplica *replica)
{
    if (replica->phase != CONSENSUS_PROPOSING)
        return;
    if (consensus_is_majority(replica,
                              consensus_count_votes(replica, peer_has_promised_epoch)) ||
        consensus_has_fault(replica, CONSENSUS_FAULT_ADOPT_EARLY))
        begin_leading(replica);
}

void consensus_on_promise(ConsensusReplica *replica, ConsensusPeer *peer,
                          const ConsensusMessage *message)
{
    gboolean mine = message->epoch == replica->promised ||
                    consensus_has_fault(replica, CONSENSUS_FAULT_ANY_EPOCH);
    if (replica->phase != CONSENSUS_PROPOSING || !mine)
        return;
    peer->has_promised = TRUE;
    become_leader_if_majority_promised(replica);
}

void consensus_on_epoch_written(ConsensusReplica *replica)
{
    if (replica->disk.promised < replica->promised &&
        !consensus_has_fault(replica, CONSENSUS_FAULT_PROMISE_UNSYNCED))
        return;

    if (replica->owes_promise) {
        replica->owes_promise = FALSE;
        ConsensusMessage *message = consensus_message_new(CONSENSUS_PROMISE);
        message->epoch = replica->promised;
        consensus_send(replica, message);
    }

    if (replica->owes_propose) {
        replica->owes_propose = FALSE;
        send_propose(replica);
        ConsensusPeer *self = consensus_find_peer(replica, replica->settings.node);
        if (self)
            self->has_promised = TRUE;
        become_leader_if_majority_promised(replica);
    }
}

void consensus_on_election_tick(ConsensusReplica *replica)
{
    replica->ticks++;

    guint limit = CONSENSUS_LEADER_TICKS;
    switch (replica->phase) {
    case CONSENSUS_GATHERING:
        propose_epoch_if_ready(replica);
        if (!consensus_sees_majority(replica))
            return;
        limit = CONSENSUS_ROUND_TICKS;
        break;
    case CONSENSUS_PROPOSING:
    case CONSENSUS_PROMISED:
        limit = CONSENSUS_ROUND_TICKS;
        break;
    case CONSENSUS_LEADING:
        return;
    case CONSENSUS_CATCHING:
    case CONSENSUS_FOLLOWING:
        break;
    }

    if (replica->ticks > limit)
        consensus_begin_election(replica, replica->round + 1);
}
