#include "agent/cluster/peer_poll.h"

#include "backend/base/error.h"
#include "backend/peer/directory.h"
#include "backend/wire/message.h"
#include "backend/wire/struct.h"

enum {
    FIRST_DELAY = 2,    /* seconds before the first poll, so corosync can find the peers */
    POLL_INTERVAL = 15, /* seconds */
    ROUND_TIMEOUT = 30, /* seconds after which no more peers are tried */
    DEADLINE = 60000,   /* ms */
};

struct ClusterPeerPoll {
    Agent *agent;
    void (*changed)(gpointer user);
    gpointer user;
    gboolean isolated, querying;
    guint timer;
    ClusterPeerVerdict *verdict; /* a peer's last report on this node's membership, or NULL */
};

static void peer_membership_report_free(gpointer data)
{
    g_autofree ClusterPeerVerdict *verdict = data;
    if (verdict)
        g_free(verdict->peer);
}

/* ---- polling peers, in a worker ---- */

#define PEER_QUERY(X) X(TEXT, local_node) X(INTEGER, port)
WIRE_STRUCT(PeerQuery, peer_query, PEER_QUERY)

/* Asks the peers about this node's membership. An authentication failure counts as an answer
 * too: it means that the key has changed. */
static gpointer query_peers(gpointer data, GError **error)
{
    const PeerQuery query = peer_query(data);
    g_autoptr(PeerDirectory) peers = peer_directory_from_corosync(error);
    ClusterPeerVerdict verdict = {0}; /* .peer borrows from `peers` until the loop ends */
    gint64 end = g_get_monotonic_time() + ROUND_TIMEOUT * G_TIME_SPAN_SECOND;
    guint first = peers && peers->nodes->len ? g_random_int() % peers->nodes->len : 0;
    for (guint i = 0; peers && i < peers->nodes->len && g_get_monotonic_time() < end; i++) {
        const CorosyncNode *node = peers->nodes->pdata[(first + i) % peers->nodes->len];
        g_autoptr(GError) failure = NULL;
        if (!node->name || g_str_equal(node->name, query.local_node))
            continue;

        g_autoptr(json_t) answer = peer_directory_send_query_to_node(
            peers, query.local_node, node->name, (guint)query.port,
            json_pack("{s:s}", "want", "standing"), &failure);
        if (answer) {
            verdict = (ClusterPeerVerdict){.peer = node->name,
                                           .removed = !wire_get_boolean(answer, "member", TRUE),
                                           .version =
                                               (guint64)wire_get_integer(answer, "version", 0)};
            break;
        }
        if (!verdict.peer && wire_error_code(failure) == WIRE_ERROR_AUTH)
            verdict = (ClusterPeerVerdict){.peer = node->name, .key_rejected = TRUE};
    }

    verdict.peer = g_strdup(verdict.peer);
    return verdict.peer ? g_memdup2(&verdict, sizeof verdict) : NULL;
}

static void on_peer_poll_result(gpointer result, const GError *error, gpointer user)
{
    ClusterPeerPoll *peer_poll = user;
    ClusterPeerVerdict *verdict = result;
    peer_poll->querying = FALSE;
    if (!peer_poll->isolated || !verdict) {
        peer_membership_report_free(verdict);
        return;
    }

    ClusterPeerVerdict *last = peer_poll->verdict;
    gboolean same =
        last && g_str_equal(last->peer, verdict->peer) && last->removed == verdict->removed &&
        last->key_rejected == verdict->key_rejected && last->version == verdict->version;
    peer_membership_report_free(last);
    peer_poll->verdict = verdict;

    if (!same)
        peer_poll->changed(peer_poll->user);
}

static gboolean on_timer(gpointer user)
{
    ClusterPeerPoll *peer_poll = user;
    peer_poll->timer = g_timeout_add_seconds(POLL_INTERVAL, on_timer, peer_poll);
    if (peer_poll->querying)
        return G_SOURCE_REMOVE;

    peer_poll->querying = TRUE;
    const PeerQuery query = {peer_poll->agent->node, peer_poll->agent->config->cluster_port};
    worker_submit(peer_poll->agent->workers,
                  &(WorkerJob){.key = "cluster membership query",
                               .deadline = DEADLINE,
                               .run = query_peers,
                               .data = peer_query_json(&query),
                               .free_data = wire_json_free,
                               .free_result = peer_membership_report_free,
                               .done = on_peer_poll_result,
                               .user = peer_poll});
    return G_SOURCE_REMOVE;
}

/* ---- when to poll ---- */

static gboolean is_local_node_isolated(const ClusterFacts *facts)
{
    if (!facts->conf || corosync_text_count_sections(facts->conf, "nodelist.node") < 2)
        return FALSE;
    return facts->state == MEMBERSHIP_ABSENT ||
           (facts->state == MEMBERSHIP_UP && facts->view &&
            membership_view_count_members(facts->view) < 2);
}

void cluster_peer_poll_start_or_stop(ClusterPeerPoll *peer_poll, ClusterFacts *facts)
{
    gboolean isolated = is_local_node_isolated(facts);
    if (isolated == peer_poll->isolated)
        return;

    peer_poll->isolated = isolated;
    g_clear_handle_id(&peer_poll->timer, g_source_remove);
    g_clear_pointer(&peer_poll->verdict, peer_membership_report_free);
    facts->peer_verdict = NULL;

    if (isolated)
        peer_poll->timer = g_timeout_add_seconds(FIRST_DELAY, on_timer, peer_poll);
}

const ClusterPeerVerdict *cluster_peer_poll_get_last_reply(const ClusterPeerPoll *peer_poll)
{
    return peer_poll->verdict;
}

ClusterPeerPoll *cluster_peer_poll_new(Agent *agent, void (*changed)(gpointer user),
                                       gpointer user)
{
    ClusterPeerPoll *peer_poll = g_new(ClusterPeerPoll, 1);
    *peer_poll = (ClusterPeerPoll){.agent = agent, .changed = changed, .user = user};
    return peer_poll;
}

void cluster_peer_poll_free(ClusterPeerPoll *peer_poll)
{
    g_clear_handle_id(&peer_poll->timer, g_source_remove);
    peer_membership_report_free(peer_poll->verdict);
    g_free(peer_poll);
}
