#include "backend/store/consensus/log.h"

ConsensusEntry *consensus_entry_new(ConsensusEntryKind kind, guint32 origin,
                                    guint64 incarnation, guint64 sequence, GBytes *bytes)
{
    ConsensusEntry *entry = g_new0(ConsensusEntry, 1);
    *entry = (ConsensusEntry){.incarnation = incarnation,
                              .sequence = sequence,
                              .origin = origin,
                              .kind = kind,
                              .bytes = g_bytes_ref(bytes)};
    g_atomic_ref_count_init(&entry->references);
    return entry;
}

ConsensusEntry *consensus_entry_ref(ConsensusEntry *entry)
{
    g_atomic_ref_count_inc(&entry->references);
    return entry;
}

void consensus_entry_unref(gpointer data)
{
    ConsensusEntry *entry = data;
    if (!entry || !g_atomic_ref_count_dec(&entry->references))
        return;
    g_bytes_unref(entry->bytes);
    g_free(entry);
}

static void finish_hash(GChecksum *checksum, ConsensusHash *hash)
{
    gsize size = sizeof hash->bytes;
    g_checksum_get_digest(checksum, hash->bytes, &size);
    g_checksum_free(checksum);
}

static void compute_hash(ConsensusEntry *entry, const ConsensusHash *before)
{
    guint64 fields[] = {GUINT64_TO_LE(entry->index),       GUINT64_TO_LE(entry->epoch),
                        GUINT64_TO_LE(entry->incarnation), GUINT64_TO_LE(entry->sequence),
                        GUINT64_TO_LE(entry->origin),      GUINT64_TO_LE(entry->kind)};
    gsize size;
    const guint8 *data = g_bytes_get_data(entry->bytes, &size);

    GChecksum *checksum = g_checksum_new(G_CHECKSUM_SHA256);
    g_checksum_update(checksum, before->bytes, sizeof before->bytes);
    g_checksum_update(checksum, (const guchar *)fields, sizeof fields);
    if (size > 0)
        g_checksum_update(checksum, data, (gssize)size);
    finish_hash(checksum, &entry->hash);
}

ConsensusBase consensus_initial_log_base(guint64 cluster, const ConsensusMembers *members)
{
    ConsensusBase base = {.members = *members};
    ConsensusCodec codec = consensus_codec_for_writing();
    consensus_encode_or_decode_u64(&codec, &cluster);
    consensus_encode_or_decode_members(&codec, &base.members);
    g_autoptr(GBytes) bytes = consensus_codec_steal_bytes(&codec);

    gsize size;
    const guint8 *data = g_bytes_get_data(bytes, &size);
    GChecksum *checksum = g_checksum_new(G_CHECKSUM_SHA256);
    g_checksum_update(checksum, data, (gssize)size);
    finish_hash(checksum, &base.hash);
    return base;
}

void consensus_encode_or_decode_log_start(ConsensusCodec *codec, ConsensusBase *base)
{
    consensus_encode_or_decode_u64(codec, &base->index);
    consensus_encode_or_decode_buffer(codec, base->hash.bytes, sizeof base->hash.bytes);
    consensus_encode_or_decode_members(codec, &base->members);
}

void consensus_log_init(ConsensusLog *log, const ConsensusBase *base)
{
    *log = (ConsensusLog){.base = *base, .members = base->members, .changed = base->index};
    log->entries = g_ptr_array_new_with_free_func(consensus_entry_unref);
}

void consensus_log_clear(ConsensusLog *log)
{
    g_clear_pointer(&log->entries, g_ptr_array_unref);
}

guint64 consensus_log_last_index(const ConsensusLog *log)
{
    return log->base.index + log->entries->len;
}

ConsensusEntry *consensus_log_at(const ConsensusLog *log, guint64 index)
{
    if (index <= log->base.index || index > consensus_log_last_index(log))
        return NULL;
    return g_ptr_array_index(log->entries, index - log->base.index - 1);
}

gboolean consensus_log_hash(const ConsensusLog *log, guint64 index, ConsensusHash *hash)
{
    const ConsensusEntry *entry = consensus_log_at(log, index);
    if (!entry && index != log->base.index)
        return FALSE;
    *hash = entry ? entry->hash : log->base.hash;
    return TRUE;
}

gboolean consensus_log_hash_matches(const ConsensusLog *log, guint64 index,
                                    const ConsensusHash *hash)
{
    ConsensusHash own;
    return consensus_log_hash(log, index, &own) && consensus_hash_equal(&own, hash);
}

gboolean consensus_members_apply_entry(ConsensusMembers *members, const ConsensusEntry *entry)
{
    ConsensusMember *member = consensus_members_find(members, entry->origin);
    if (member) {
        member->incarnation = entry->incarnation;
        member->sequence = entry->sequence;
    }

    ConsensusChange change;
    if (entry->kind != CONSENSUS_CHANGE)
        return TRUE;
    return consensus_change_decode(entry->bytes, &change) &&
           consensus_members_apply_change(members, &change);
}

static void update_members_from_log_entry(ConsensusLog *log, const ConsensusEntry *entry)
{
    (void)consensus_members_apply_entry(&log->members, entry);
    if (entry->kind == CONSENSUS_CHANGE)
        log->changed = entry->index;
}

void consensus_log_append(ConsensusLog *log, ConsensusEntry *entry)
{
    ConsensusHash before;
    (void)consensus_log_hash(log, consensus_log_last_index(log), &before);
    entry->index = consensus_log_last_index(log) + 1;
    compute_hash(entry, &before);

    g_ptr_array_add(log->entries, entry);
    log->size += g_bytes_get_size(entry->bytes);
    update_members_from_log_entry(log, entry);
}

static void remove_log_entries(ConsensusLog *log, guint from, guint count)
{
    for (guint i = from; i < from + count; i++) {
        const ConsensusEntry *entry = g_ptr_array_index(log->entries, i);
        log->size -= g_bytes_get_size(entry->bytes);
    }
    if (count > 0)
        g_ptr_array_remove_range(log->entries, from, count);
}

void consensus_log_truncate(ConsensusLog *log, guint64 last)
{
    guint keep = (guint)(last - log->base.index);
    if (keep >= log->entries->len)
        return;

    remove_log_entries(log, keep, log->entries->len - keep);
    log->members = log->base.members;
    log->changed = log->base.index;
    for (guint i = 0; i < log->entries->len; i++)
        update_members_from_log_entry(log, g_ptr_array_index(log->entries, i));
}

void consensus_log_compact(ConsensusLog *log, guint64 index)
{
    const ConsensusEntry *entry = consensus_log_at(log, index);
    if (!entry)
        return;

    for (guint64 i = log->base.index + 1; i <= index; i++)
        (void)consensus_members_apply_entry(&log->base.members, consensus_log_at(log, i));
    log->base.hash = entry->hash;

    guint count = (guint)(index - log->base.index);
    log->base.index = index;
    log->changed = MAX(log->changed, index);
    remove_log_entries(log, 0, count);
}
