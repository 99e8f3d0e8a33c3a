#include "backend/store/consensus/state.h"

/* Truncates the log to `last`, up to which it is known to match the leader's. */
static void truncate_log(ConsensusReplica *replica, guint64 last)
{
    if (consensus_log_last_index(&replica->log) <= last ||
        consensus_has_fault(replica, CONSENSUS_FAULT_KEEP_TAIL))
        return;
    consensus_log_truncate(&replica->log, last);
    consensus_disk_note_truncation(replica, last);
}

/* Adopts the epoch once the local log has all entries that the leader had when the epoch began.
 * Drops later entries: they were never committed, or the leader would have them. */
static void adopt_leader_log(ConsensusReplica *replica, guint64 last)
{
    if (replica->committed > last) {
        consensus_mark_diverged(replica);
        return;
    }
    truncate_log(replica, last);
    replica->fetching = FALSE;
    consensus_mark_in_sync(replica);
}

void consensus_catch_up(ConsensusReplica *replica)
{
    if (replica->phase != CONSENSUS_CATCHING || replica->diverged || replica->fetching)
        return;
    if (consensus_log_hash_matches(&replica->log, replica->start, &replica->start_hash))
        adopt_leader_log(replica, replica->start);
    else
        consensus_fetch_entries(replica);
}

static void add_log_hash_to_fetch_request(const ConsensusReplica *replica,
                                          ConsensusMessage *message, guint64 index)
{
    ConsensusProbe *probe = &message->probes[message->probe_count];
    if (message->probe_count == CONSENSUS_PROBES_MAX ||
        !consensus_log_hash(&replica->log, index, &probe->hash))
        return;
    probe->index = index;
    message->probe_count++;
}

/* Asks the leader for the entries after the latest one that both have. Probes the end of the
 * log, then earlier indexes at growing distances. */
void consensus_fetch_entries(ConsensusReplica *replica)
{
    if (replica->fetching || !replica->epoch || replica->leader == replica->settings.node)
        return;

    replica->fetching = TRUE;
    replica->fetch_ticks = 0;

    ConsensusMessage *message = consensus_message_new(CONSENSUS_FETCH);
    message->epoch = replica->epoch;
    if (replica->installing) {
        message->index = replica->install_index;
        message->offset = replica->install_offset;
    } else if (!replica->resync) {
        guint64 index = consensus_log_last_index(&replica->log), lowest = replica->committed;
        for (guint64 step = 1; index > lowest; step *= 2) {
            add_log_hash_to_fetch_request(replica, message, index);
            index = index - lowest > step ? index - step : lowest;
        }
        add_log_hash_to_fetch_request(replica, message, lowest);
        add_log_hash_to_fetch_request(replica, message, replica->matched);
        /* Also send the hash at the log's base, to detect diverging committed entries. */
        add_log_hash_to_fetch_request(replica, message, replica->log.base.index);
    }

    consensus_send(replica, message);
}

/* ---- the leader's side ---- */

static void send_log_entries(ConsensusReplica *replica, guint32 to, const ConsensusProbe *after)
{
    ConsensusMessage *message = consensus_message_new(CONSENSUS_ENTRIES);
    message->epoch = replica->epoch;
    message->to = to;
    message->end = consensus_log_last_index(&replica->log);
    message->committed = replica->committed;
    message->index = after->index;
    message->hash = after->hash;

    message->entries = g_ptr_array_new_with_free_func(consensus_entry_unref);
    gsize size = 0;
    for (guint64 i = after->index + 1; i <= message->end; i++) {
        ConsensusEntry *entry = consensus_log_at(&replica->log, i);
        size += g_bytes_get_size(entry->bytes);
        if (message->entries->len == CONSENSUS_ENTRIES_MAX ||
            (message->entries->len > 0 && size > replica->settings.piece_size))
            break;
        g_ptr_array_add(message->entries, consensus_entry_ref(entry));
    }

    consensus_send(replica, message);
}

/* Requests the next snapshot piece. Pieces are multicast, so only one is sent at a time, for
 * all receivers: if several ask for the next piece, the first is answered. */
static void request_snapshot_chunk(ConsensusReplica *replica, const ConsensusPeer *peer,
                                   guint64 index, guint64 offset)
{
    gboolean is_next =
        offset > 0 && index == replica->sent_index && offset == replica->sent_offset;
    if (replica->sending && !is_next)
        return;

    replica->sending = TRUE;
    replica->sending_ticks = 0;
    replica->sent_offset = 0;

    ConsensusAction *action = consensus_queue_action(replica, CONSENSUS_READ_PIECE);
    action->node = peer->node;
    action->index = index;
    action->offset = offset;
    action->base = g_new0(ConsensusBase, 1);
    action->base->index = replica->applied;
    action->base->members = replica->members;
    (void)consensus_log_hash(&replica->log, replica->applied, &action->base->hash);
}

void consensus_on_log_fetch_request(ConsensusReplica *replica, ConsensusPeer *peer,
                                    const ConsensusMessage *message)
{
    if (replica->phase != CONSENSUS_LEADING || message->epoch != replica->epoch ||
        peer->node == replica->settings.node)
        return;

    if (message->offset > 0) {
        request_snapshot_chunk(replica, peer, message->index, message->offset);
        return;
    }

    const ConsensusProbe *best = NULL;
    for (guint i = 0; i < message->probe_count; i++) {
        const ConsensusProbe *probe = &message->probes[i];
        if ((!best || probe->index > best->index) &&
            consensus_log_hash_matches(&replica->log, probe->index, &probe->hash))
            best = probe;
    }

    if (best)
        send_log_entries(replica, peer->node, best);
    else
        request_snapshot_chunk(replica, peer, 0, 0);
}

void consensus_send_snapshot_chunk(ConsensusReplica *replica, const ConsensusEvent *event)
{
    if (replica->phase != CONSENSUS_LEADING)
        return;

    ConsensusMessage *message = consensus_message_new(CONSENSUS_SNAPSHOT);
    message->epoch = replica->epoch;
    message->to = event->node;
    message->base = *event->base;
    message->digest = event->digest;
    message->offset = event->offset;
    message->last = event->last;
    message->bytes = g_bytes_ref(event->bytes);

    replica->sending = !event->last;
    replica->sending_ticks = 0;
    replica->sent_index = event->base->index;
    replica->sent_offset = event->offset + g_bytes_get_size(event->bytes);
    consensus_send(replica, message);
}

/* ---- the follower's side ---- */

static gboolean is_log_fetch_reply(const ConsensusReplica *replica, const ConsensusPeer *peer,
                                   const ConsensusMessage *message)
{
    return message->epoch == replica->epoch && peer->node == replica->leader &&
           replica->fetching &&
           (replica->phase == CONSENSUS_CATCHING || replica->phase == CONSENSUS_FOLLOWING);
}

/* Returns TRUE if this node can use a snapshot piece. A piece sent to another node is usable
 * too if this node is waiting for it, or if it is the first piece and this node has no
 * documents, or only part of a snapshot that the leader has dropped. */
static gboolean can_use_snapshot_chunk(const ConsensusReplica *replica,
                                       const ConsensusMessage *message)
{
    gboolean is_fresh = replica->log.members.count == 0;
    return message->to == replica->settings.node || replica->installing ||
           (is_fresh && message->offset == 0);
}

static gboolean log_entries_equal(const ConsensusEntry *a, const ConsensusEntry *b)
{
    return a->epoch == b->epoch && a->origin == b->origin && a->incarnation == b->incarnation &&
           a->sequence == b->sequence && a->kind == b->kind &&
           g_bytes_equal(a->bytes, b->bytes);
}

/* Copies the message's entries that the local log lacks or has differently. Equal ones are
 * kept, as this node may have acked them. Returns FALSE if a committed entry differs. */
static gboolean merge_fetched_log_entries(ConsensusReplica *replica,
                                          const ConsensusMessage *message)
{
    for (guint i = 0; i < message->entries->len; i++) {
        ConsensusEntry *entry = g_ptr_array_index(message->entries, i);
        guint64 index = message->index + 1 + i;
        const ConsensusEntry *own = consensus_log_at(&replica->log, index);
        if (own && (log_entries_equal(own, entry) ||
                    consensus_has_fault(replica, CONSENSUS_FAULT_KEEP_TAIL)))
            continue;
        if (index <= replica->committed)
            return FALSE;

        truncate_log(replica, index - 1);
        consensus_log_append(&replica->log, consensus_entry_ref(entry));
    }
    return TRUE;
}

void consensus_on_entries(ConsensusReplica *replica, ConsensusPeer *peer,
                          const ConsensusMessage *message)
{
    if (!is_log_fetch_reply(replica, peer, message) || message->to != replica->settings.node ||
        replica->diverged)
        return;

    replica->fetching = FALSE;
    if (!consensus_log_hash_matches(&replica->log, message->index, &message->hash)) {
        consensus_fetch_entries(replica);
        return;
    }
    if (!merge_fetched_log_entries(replica, message)) {
        consensus_mark_diverged(replica);
        return;
    }

    replica->matched = message->index + message->entries->len;
    if (replica->phase == CONSENSUS_CATCHING && replica->matched >= replica->start)
        adopt_leader_log(replica, replica->matched);
    if (replica->phase == CONSENSUS_FOLLOWING)
        consensus_commit(replica,
                         MIN(message->committed, consensus_log_last_index(&replica->log)));

    if (replica->matched < message->end)
        consensus_fetch_entries(replica);
}

/* Installs the complete snapshot as of `base`. Later entries that follow from it are kept,
 * because they may have been acked. */
static void install_snapshot(ConsensusReplica *replica, const ConsensusMessage *message)
{
    const ConsensusBase *base = &message->base;
    if (consensus_log_hash_matches(&replica->log, base->index, &base->hash)) {
        consensus_log_compact(&replica->log, base->index);
    } else {
        consensus_log_clear(&replica->log);
        consensus_log_init(&replica->log, base);
    }

    replica->verified = consensus_log_last_index(&replica->log);
    replica->committed = replica->applied = base->index;
    replica->members = base->members;
    replica->diverged = replica->resync = replica->installing = FALSE;
    memset(replica->checks, 0, sizeof replica->checks);
    consensus_disk_mark_for_reset(replica);

    ConsensusAction *action = consensus_queue_action(replica, CONSENSUS_LOAD);
    action->index = base->index;
    action->digest = message->digest;
    consensus_recheck_pending_requests(replica);
}

/* A snapshot older than the local commit index is useless, unless the histories diverge before
 * it. In that case the local committed entries are not the leader's, and a resync discards
 * them. Whatever this node acked of the leader's history precedes the divergence, so the
 * snapshot contains it. */
static gboolean should_install_snapshot(ConsensusReplica *replica,
                                        const ConsensusMessage *message)
{
    guint64 index = message->base.index;
    gboolean fresh = replica->log.members.count == 0;
    if (index > replica->committed || fresh || (replica->resync && index == replica->committed))
        return TRUE;

    ConsensusHash own;
    if (!consensus_log_hash(&replica->log, index, &own) ||
        consensus_hash_equal(&own, &message->base.hash))
        return FALSE;

    if (!replica->resync)
        consensus_mark_diverged(replica);
    return replica->resync;
}

void consensus_on_snapshot(ConsensusReplica *replica, ConsensusPeer *peer,
                           const ConsensusMessage *message)
{
    if (!is_log_fetch_reply(replica, peer, message) ||
        !can_use_snapshot_chunk(replica, message) || (replica->diverged && !replica->resync) ||
        !should_install_snapshot(replica, message))
        return;

    if (message->offset == 0) {
        replica->installing = TRUE;
        replica->install_index = message->base.index;
        replica->install_offset = 0;
    } else if (!replica->installing || message->base.index != replica->install_index ||
               message->offset != replica->install_offset) {
        return;
    }

    replica->fetching = FALSE;
    ConsensusAction *action = consensus_queue_action(replica, CONSENSUS_KEEP_PIECE);
    action->offset = message->offset;
    action->bytes = g_bytes_ref(message->bytes);
    replica->install_offset += g_bytes_get_size(message->bytes);

    if (!message->last) {
        consensus_fetch_entries(replica);
        return;
    }

    install_snapshot(replica, message);
    consensus_catch_up(replica);
}

void consensus_on_catch_up_tick(ConsensusReplica *replica)
{
    /* After a timeout, assume that the node that requested the snapshot is gone. */
    if (replica->sending && ++replica->sending_ticks >= CONSENSUS_SENDING_TICKS)
        replica->sending = FALSE;

    if (replica->fetching && ++replica->fetch_ticks >= CONSENSUS_RETRY_TICKS) {
        replica->fetching = FALSE;
        consensus_fetch_entries(replica);
    }

    if (replica->resync && !replica->fetching)
        consensus_fetch_entries(replica);
    consensus_catch_up(replica);
}
