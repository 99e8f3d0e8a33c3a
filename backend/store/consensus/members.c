#include "backend/store/consensus/members.h"

#include <string.h>

#define MEMBER_SIZE 33 /* encoded size of a ConsensusMember, in bytes */

static ConsensusMember *find_member_including_removed(ConsensusMembers *members, guint32 node)
{
    for (guint i = 0; i < members->count; i++)
        if (members->list[i].node == node)
            return &members->list[i];
    return NULL;
}

ConsensusMember *consensus_members_find(ConsensusMembers *members, guint32 node)
{
    ConsensusMember *member = find_member_including_removed(members, node);
    return member && !member->removed ? member : NULL;
}

guint consensus_members_vote_weight(const ConsensusMembers *members, guint32 node,
                                    guint64 birth)
{
    for (guint i = 0; i < members->count; i++)
        if (members->list[i].node == node)
            return members->list[i].birth == birth ? members->list[i].votes : 0;
    return 0;
}

guint consensus_members_total_votes(const ConsensusMembers *members)
{
    guint votes = 0;
    for (guint i = 0; i < members->count; i++)
        votes += members->list[i].votes;
    return votes;
}

gboolean consensus_members_is_majority(const ConsensusMembers *members, guint votes)
{
    return 2 * votes > consensus_members_total_votes(members);
}

static gboolean is_membership_change_allowed(ConsensusMembers *members,
                                             const ConsensusChange *change)
{
    const ConsensusMember *old = consensus_members_find(members, change->node);
    guint before = old ? old->votes : 0, after = change->remove ? 0 : change->votes;

    if (change->node == 0 || (change->remove && !old) || (old && old->birth != change->birth))
        return FALSE;
    if (after > CONSENSUS_VOTES_MAX || after > before + 1 || before > after + 1)
        return FALSE;
    return consensus_members_total_votes(members) - before + after > 0 &&
           (members->count < CONSENSUS_MEMBERS_MAX ||
            find_member_including_removed(members, change->node));
}

/* Inserts a node that was never a member, keeping the list sorted by number. */
static ConsensusMember *insert_node_into_member_list(ConsensusMembers *members, guint32 node)
{
    guint position = 0;
    while (position < members->count && members->list[position].node < node)
        position++;

    ConsensusMember *at = &members->list[position];
    memmove(at + 1, at, (members->count - position) * sizeof *at);
    members->count++;
    *at = (ConsensusMember){.node = node};
    return at;
}

gboolean consensus_members_apply_change(ConsensusMembers *members,
                                        const ConsensusChange *change)
{
    if (!is_membership_change_allowed(members, change))
        return FALSE;

    ConsensusMember *member = find_member_including_removed(members, change->node);
    if (!member)
        member = insert_node_into_member_list(members, change->node);

    if (member->birth != change->birth)
        member->incarnation = member->sequence = 0;
    member->birth = change->birth;
    member->votes = change->remove ? 0 : change->votes;
    member->removed = change->remove;
    return TRUE;
}

static void encode_or_decode_member_change(ConsensusCodec *codec, ConsensusChange *change)
{
    consensus_encode_or_decode_u32(codec, &change->node);
    consensus_encode_or_decode_u32(codec, &change->votes);
    consensus_encode_or_decode_u64(codec, &change->birth);
    consensus_encode_or_decode_flag(codec, &change->remove);
}

GBytes *consensus_change_encode(const ConsensusChange *change)
{
    ConsensusCodec codec = consensus_codec_for_writing();
    ConsensusChange copy = *change;
    encode_or_decode_member_change(&codec, &copy);
    return consensus_codec_steal_bytes(&codec);
}

gboolean consensus_change_decode(GBytes *bytes, ConsensusChange *change)
{
    ConsensusCodec codec = consensus_codec_for_reading(bytes);
    ConsensusChange read = {0};
    encode_or_decode_member_change(&codec, &read);
    if (!consensus_codec_is_fully_read(&codec))
        return FALSE;

    *change = read;
    return TRUE;
}

void consensus_encode_or_decode_members(ConsensusCodec *codec, ConsensusMembers *members)
{
    consensus_encode_or_decode_count(codec, &members->count, CONSENSUS_MEMBERS_MAX,
                                     MEMBER_SIZE);

    guint32 last = 0;
    for (guint i = 0; i < members->count; i++) {
        ConsensusMember *member = &members->list[i];
        consensus_encode_or_decode_u32(codec, &member->node);
        consensus_encode_or_decode_u32(codec, &member->votes);
        consensus_encode_or_decode_u64(codec, &member->birth);
        consensus_encode_or_decode_u64(codec, &member->incarnation);
        consensus_encode_or_decode_u64(codec, &member->sequence);
        consensus_encode_or_decode_flag(codec, &member->removed);

        if (member->node <= last || member->votes > CONSENSUS_VOTES_MAX)
            codec->bad = TRUE;
        last = member->node;
    }
}
