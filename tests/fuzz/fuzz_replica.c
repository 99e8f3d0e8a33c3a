/* Messages of the store's protocol as a broken peer sends them: decoded, written again
 * the same, and fed to a replica that takes them for its own cluster's. */
#include "backend/store/consensus/message.h"
#include "backend/store/consensus/replica.h"

#include <stdint.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static ConsensusReplica *make_replica(const ConsensusMessage *message)
{
    ConsensusMembers members = {.count = 3};
    for (guint32 i = 0; i < 3; i++)
        members.list[i] = (ConsensusMember){.node = i + 1, .votes = 1, .birth = i + 1};
    ConsensusSettings settings = {.node = 1,
                                  .keep = 4,
                                  .size_kept = 1 << 19,
                                  .size_max = 1 << 20,
                                  .piece_size = 1024,
                                  .batch_size = 1024};
    ConsensusDiskState durable = {.cluster = message->cluster,
                                  .birth = 1,
                                  .base =
                                      consensus_initial_log_base(message->cluster, &members)};
    return consensus_replica_new(&settings, &durable);
}

/* Carries out what the replica wants written. */
static void step(ConsensusReplica *replica, const ConsensusEvent *event)
{
    g_autoptr(GArray) actions = consensus_actions_new();
    consensus_process_event(replica, event, actions);
    for (guint i = 0; i < actions->len; i++) {
        const ConsensusAction *action = &g_array_index(actions, ConsensusAction, i);
        if (action->kind == CONSENSUS_WRITE)
            step(replica,
                 &(ConsensusEvent){.kind = CONSENSUS_WRITTEN, .token = action->batch->token});
    }
}

static void feed(const ConsensusMessage *message, GBytes *bytes)
{
    static const guint32 nodes[] = {1, 2, 3};
    g_autoptr(ConsensusReplica) replica = make_replica(message);
    step(replica, &(ConsensusEvent){.kind = CONSENSUS_VIEW_CHANGED,
                                    .view = message->view,
                                    .nodes = nodes,
                                    .node_count = G_N_ELEMENTS(nodes)});
    for (guint32 i = 0; i < 3; i++) {
        step(replica,
             &(ConsensusEvent){.kind = CONSENSUS_RECEIVED, .node = nodes[i], .bytes = bytes});
        step(replica, &(ConsensusEvent){.kind = CONSENSUS_TICKED});
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    g_autoptr(GBytes) bytes = g_bytes_new(data, size);
    g_autoptr(ConsensusMessage) message = consensus_message_decode(bytes, NULL);
    if (!message)
        return 0;

    g_autoptr(GBytes) again = consensus_message_encode(message);
    g_assert_true(g_bytes_equal(bytes, again));

    feed(message, bytes);
    return 0;
}
