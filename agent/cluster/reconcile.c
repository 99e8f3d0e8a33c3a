#include "agent/cluster/reconcile.h"

#include "backend/base/each.h"

static const CorosyncNode *find_node(const GPtrArray *nodes, guint32 id)
{
    PTR_EACH (const CorosyncNode, node, nodes)
        if (node->id == id)
            return node;
    return NULL;
}

static const ClusterCandidate *find_member_candidate_by_node(const ClusterCandidate *candidates,
                                                             guint count, guint32 node)
{
    for (guint i = 0; i < count; i++)
        if (candidates[i].node == node)
            return &candidates[i];
    return NULL;
}

static gboolean member_is_gone_or_replaced(const ConsensusMember *member,
                                           const GPtrArray *nodes,
                                           const ClusterCandidate *candidate)
{
    if (member->removed)
        return FALSE;
    return !find_node(nodes, member->node) || (candidate && candidate->birth != member->birth);
}

/* Returns the member's votes after one step towards wanted; unchanged if no step is needed. */
static guint step_member_votes_towards_wanted(const ConsensusMember *member,
                                              const ClusterCandidate *candidate, guint wanted)
{
    if (wanted == 0 || member->votes == wanted || (member->votes == 0 && !candidate->working))
        return member->votes;
    return member->votes < wanted ? member->votes + 1 : member->votes - 1;
}

/* Sets *change to the next step for an online node: add it to the store's members, or adjust
 * its votes. Returns FALSE if no change is needed. */
static gboolean plan_member_change(const ConsensusMembers *members, const CorosyncNode *node,
                                   const ClusterCandidate *candidate, ConsensusChange *change)
{
    const ConsensusMember *member =
        consensus_members_find((ConsensusMembers *)(gintptr)members, node->id);
    *change = (ConsensusChange){.node = node->id, .birth = candidate->birth};
    if (!member)
        return TRUE;
    change->votes = step_member_votes_towards_wanted(member, candidate,
                                                     MIN(node->votes, CONSENSUS_VOTES_MAX));
    return change->votes != member->votes;
}

/* Plans to remove one vote from an offline member, if the online members lack a majority. */
static gboolean plan_absent_member_vote_removal(const ConsensusMembers *members,
                                                const ClusterCandidate *candidates, guint count,
                                                ConsensusChange *change)
{
    const ConsensusMember *absent = NULL;
    guint here = 0;
    for (guint i = 0; i < members->count; i++) {
        const ConsensusMember *member = &members->list[i];
        const ClusterCandidate *candidate =
            find_member_candidate_by_node(candidates, count, member->node);
        if (candidate && candidate->birth == member->birth)
            here += member->votes;
        else if (member->votes > 0)
            absent = member;
    }
    if (!absent || consensus_members_is_majority(members, here))
        return FALSE;

    *change = (ConsensusChange){
        .node = absent->node, .birth = absent->birth, .votes = absent->votes - 1};
    return TRUE;
}

gboolean cluster_reconcile_plan_member_change(const ConsensusMembers *members,
                                              const GPtrArray *nodes,
                                              const ClusterCandidate *candidates, guint count,
                                              gboolean outlive, ConsensusChange *change)
{
    if (outlive && plan_absent_member_vote_removal(members, candidates, count, change))
        return TRUE;

    for (guint i = 0; i < members->count; i++) {
        const ConsensusMember *member = &members->list[i];
        if (!member_is_gone_or_replaced(
                member, nodes, find_member_candidate_by_node(candidates, count, member->node)))
            continue;
        *change =
            (ConsensusChange){.node = member->node, .birth = member->birth, .remove = TRUE};
        return TRUE;
    }

    PTR_EACH (const CorosyncNode, node, nodes) {
        const ClusterCandidate *candidate =
            find_member_candidate_by_node(candidates, count, node->id);
        if (candidate && plan_member_change(members, node, candidate, change))
            return TRUE;
    }
    return FALSE;
}
