#include "backend/store/consensus/state.h"

void consensus_batch_free(ConsensusBatch *batch)
{
    if (!batch)
        return;
    g_clear_pointer(&batch->entries, g_ptr_array_unref);
    g_free(batch);
}

void consensus_disk_init(ConsensusReplica *replica)
{
    replica->disk = (ConsensusDisk){.incarnation = replica->incarnation,
                                    .promised = replica->promised,
                                    .adopted = replica->adopted,
                                    .base = replica->log.base.index,
                                    .applied = replica->applied,
                                    .diverged = replica->diverged,
                                    .end = consensus_log_last_index(&replica->log),
                                    .synced = consensus_log_last_index(&replica->log)};
}

void consensus_disk_note_truncation(ConsensusReplica *replica, guint64 last)
{
    replica->disk.synced = MIN(replica->disk.synced, last);
    replica->disk.cut = MIN(replica->disk.cut, last);
}

void consensus_disk_mark_for_reset(ConsensusReplica *replica)
{
    consensus_disk_note_truncation(replica, 0);
    replica->disk.reset = TRUE;
}

static gboolean has_state_to_persist(const ConsensusReplica *replica)
{
    const ConsensusDisk *disk = &replica->disk;
    guint64 end = consensus_log_last_index(&replica->log);
    if (disk->settle && disk->applied < MIN(replica->applied, disk->synced))
        return TRUE;
    /* A node whose write failed cannot lead, so it must retry to detect recovery. */
    if (disk->failed)
        return TRUE;

    const gboolean log_differs = disk->reset || disk->synced < end || disk->end > end;
    const gboolean state_differs =
        disk->promised != replica->promised || disk->adopted != replica->adopted ||
        disk->incarnation != replica->incarnation || disk->diverged != replica->diverged;
    return log_differs || state_differs;
}

static void fill_batch_with_unwritten_entries(const ConsensusReplica *replica,
                                              ConsensusBatch *batch)
{
    batch->entries = g_ptr_array_new_with_free_func(consensus_entry_unref);

    gsize size = 0;
    guint64 end = consensus_log_last_index(&replica->log);
    for (guint64 i = batch->first; i <= end && size < replica->settings.batch_size; i++) {
        ConsensusEntry *entry = consensus_log_at(&replica->log, i);
        size += g_bytes_get_size(entry->bytes);
        g_ptr_array_add(batch->entries, consensus_entry_ref(entry));
    }
}

/* An epoch is saved as adopted only if this disk write includes all the log entries taken over
 * from its leader. */
static gboolean disk_write_covers_leader_log(const ConsensusReplica *replica, guint64 last)
{
    return last >= MIN(replica->verified, consensus_log_last_index(&replica->log)) ||
           consensus_has_fault(replica, CONSENSUS_FAULT_ADOPT_PART);
}

/* Decides whether the batch includes document changes. They can be deferred because the log has
 * everything, and writing many costs little more than one. A standalone node cannot defer them:
 * it has no ticks to write the last ones. */
static gboolean should_write_documents_to_disk(const ConsensusReplica *replica, guint64 last)
{
    const ConsensusDisk *disk = &replica->disk;
    if (disk->settle || disk->failed || disk->reset || replica->peer_count <= 1)
        return TRUE;
    if (replica->log.base.index > disk->applied ||
        last >= disk->applied + CONSENSUS_SHOW_ENTRIES)
        return TRUE;

    gsize size = 0;
    for (guint64 i = disk->applied + 1; i <= last; i++)
        size += g_bytes_get_size(consensus_log_at(&replica->log, i)->bytes);
    return size >= CONSENSUS_SHOW_SIZE;
}

static gboolean batch_leaves_state_unchanged(const ConsensusDisk *disk,
                                             const ConsensusBatch *batch)
{
    return !disk->failed && !batch->install && batch->incarnation == disk->incarnation &&
           batch->promised == disk->promised && batch->adopted == disk->adopted &&
           batch->diverged == disk->diverged && batch->applied == disk->applied &&
           batch->base.index == disk->base;
}

void consensus_disk_write_if_behind(ConsensusReplica *replica)
{
    ConsensusDisk *disk = &replica->disk;
    disk->retry = TRUE;
    disk->settle |= disk->applied < MIN(replica->applied, disk->synced);
}

void consensus_disk_start_write(ConsensusReplica *replica)
{
    ConsensusDisk *disk = &replica->disk;
    if (disk->writing || !has_state_to_persist(replica) || (disk->failed && !disk->retry))
        return;

    ConsensusBatch *batch = g_new0(ConsensusBatch, 1);
    *batch = (ConsensusBatch){.token = ++disk->token,
                              .incarnation = replica->incarnation,
                              .promised = replica->promised,
                              .adopted = disk->adopted,
                              .diverged = replica->diverged,
                              .install = disk->reset,
                              .first = MAX(disk->synced, replica->log.base.index) + 1,
                              .base = replica->log.base};
    fill_batch_with_unwritten_entries(replica, batch);

    disk->batch_end = batch->first - 1 + batch->entries->len;
    guint64 shown = MIN(replica->applied, disk->batch_end);
    batch->applied = should_write_documents_to_disk(replica, shown) ? shown : disk->applied;
    if (disk_write_covers_leader_log(replica, disk->batch_end))
        batch->adopted = replica->adopted;
    batch->same_state = batch_leaves_state_unchanged(disk, batch);

    disk->reset = FALSE;
    disk->batch = g_memdup2(batch, sizeof *batch);
    disk->batch->entries = NULL;
    disk->cut = G_MAXUINT64;
    disk->writing = TRUE;
    disk->retry = FALSE;
    consensus_queue_action(replica, CONSENSUS_WRITE)->batch = batch;
}

void consensus_on_write_done(ConsensusReplica *replica, guint64 token, gboolean written)
{
    ConsensusDisk *disk = &replica->disk;
    if (!disk->writing || token != disk->token)
        return;

    g_autoptr(ConsensusBatch) batch = g_steal_pointer(&disk->batch);
    disk->writing = FALSE;
    disk->failed = !written;
    if (!written) {
        disk->reset |= batch->install;
        consensus_drop_unwritten_requests(replica);
        return;
    }

    disk->incarnation = batch->incarnation;
    disk->promised = batch->promised;
    disk->adopted = batch->adopted;
    disk->diverged = batch->diverged;
    disk->base = batch->base.index;
    disk->applied = batch->applied;
    disk->settle &= disk->applied < MIN(replica->applied, disk->synced);
    disk->end = disk->batch_end;
    disk->synced = MIN(disk->batch_end, disk->cut);

    consensus_on_epoch_written(replica);
    consensus_send_ack(replica);
    consensus_send_pending_requests(replica);
}
