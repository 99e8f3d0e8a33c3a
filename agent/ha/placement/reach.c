#include "agent/ha/placement/reach.h"

#include "agent/core/worker.h"
#include "agent/ha/facts.h"
#include "agent/ha/keeper_protocol.h"
#include "agent/peer/session.h"
#include "backend/base/wait.h"
#include "backend/wire/message.h"
#include "backend/wire/params/recovery.h"

enum { DEFINITION_SECONDS = 15, POLL_US = 200000 };

struct HaQueries {
    const Agent *agent;
    GSList *rounds; /* the pending AllNodesQuery */
};

typedef struct {
    HaQueries *queries;
    HaQuery query;
    json_t *answers;
    GPtrArray *replies;
    guint open;
} AllNodesQuery;

/* The calls to one node. Holds copies, since a slow worker can outlive its AllNodesQuery. */
#define NODE_QUERY(X)                                                                          \
    X(TEXT, own) X(TEXT, node) X(STRING, awaited) X(INTEGER, port) X(JSON, calls)
WIRE_STRUCT(NodeQuery, node_query, NODE_QUERY)

typedef struct {
    AllNodesQuery *round;
    char node[];
} Reply;

static json_t *call_peer_methods(PeerSession *session, const json_t *calls, GError **error)
{
    g_autoptr(json_t) answer = json_object();
    JSON_MEMBERS (method, params, calls) {
        g_autoptr(GError) failure = NULL;
        gboolean refused = FALSE;
        json_t *result =
            peer_session_call(session, method, json_incref(params), &refused, &failure);
        if (result)
            json_object_set_new(answer, method, result);
        else if (!refused)
            return wire_pass_null(error, &failure);
    }
    return g_steal_pointer(&answer);
}

static gpointer run_node_query(gpointer data, GError **error)
{
    const NodeQuery visit = node_query(data);
    g_autoptr(PeerDirectory) peers = peer_directory_from_corosync(error);
    if (!peers)
        return NULL;

    g_auto(PeerSession)
        session = {.to = {peers, visit.own, visit.node, (guint)visit.port, "ha"}};
    Waiter waiter = waiter_with_retry_timeout(NULL, DEFINITION_SECONDS, POLL_US);
    for (;;) {
        json_t *answer = call_peer_methods(&session, visit.calls, error);
        if (json_object_size(answer) == 0 || !visit.awaited ||
            ha_get_guest_prereq_check_result(answer, visit.awaited) ||
            !wait_before_retry(&waiter))
            return answer;
        json_decref(answer);
    }
}

static void all_nodes_query_free(AllNodesQuery *round)
{
    round->queries->rounds = g_slist_remove(round->queries->rounds, round);
    json_decref(round->query.calls);
    json_decref(round->answers);
    g_ptr_array_unref(round->replies);
    g_free(round);
}

static void finish_node_queries_if_done(AllNodesQuery *round)
{
    if (--round->open > 0)
        return;
    round->query.done(round->answers, round->query.user);
    all_nodes_query_free(round);
}

static void on_node_reply(gpointer answer, const GError *error, gpointer user)
{
    const Reply *reply = user;
    json_object_set_new(reply->round->answers, reply->node,
                        answer ? answer : wire_json_string_new(error->message));
    finish_node_queries_if_done(reply->round);
}

void ha_send_query_to_all_nodes(HaQueries *queries, const json_t *members, const HaQuery *query)
{
    const Agent *agent = queries->agent;
    AllNodesQuery *round = g_new(AllNodesQuery, 1);
    *round = (AllNodesQuery){queries, *query, json_object(),
                             g_ptr_array_new_with_free_func(g_free), 1};
    queries->rounds = g_slist_prepend(queries->rounds, round);

    WIRE_EACH (keeper_node, member, keeper_members(members).nodes) {
        const char *node = member.name;
        if (json_object_size(query->calls) == 0 || g_strcmp0(node, query->except) == 0 ||
            ha_node_is_lost(agent, node))
            continue;

        g_autofree char *key = g_strconcat("the agent of ", node, NULL);
        Reply *reply = g_malloc(sizeof *reply + strlen(node) + 1);
        const NodeQuery visit = {agent->node, node, query->awaited, agent->config->cluster_port,
                                 query->calls};
        reply->round = round;
        (void)g_stpcpy(reply->node, node);
        g_ptr_array_add(round->replies, reply);
        round->open++;
        worker_submit_json_in_out(agent->workers, key, query->seconds * 1000, run_node_query,
                                  node_query_json(&visit), on_node_reply, reply);
    }

    finish_node_queries_if_done(round);
}

HaQueries *ha_queries_new(const Agent *agent)
{
    HaQueries *queries = g_new(HaQueries, 1);
    *queries = (HaQueries){agent};
    return queries;
}

void ha_queries_free(HaQueries *queries)
{
    while (queries->rounds) {
        AllNodesQuery *round = queries->rounds->data;
        if (round->query.drop)
            round->query.drop(round->query.user);
        all_nodes_query_free(round);
    }
    g_free(queries);
}

json_t *ha_build_guest_prereq_check_rpcs(const char *node, const char *guest, gboolean managed)
{
    const RecoveryLookParams params = {.node = node, .managed = managed, .guest = guest};
    return json_pack("{s:o}", "recovery.look", recovery_look_params_json(&params));
}

const json_t *ha_get_guest_prereq_check_result(const json_t *answer, const char *guest)
{
    const json_t *look = json_object_get(
        json_object_get(json_object_get(answer, "recovery.look"), "guests"), guest);
    return ha_guest_probe(look).obstacle ? NULL : look;
}

json_t *ha_merge_unmet_guest_prereqs(const json_t *answers, const HaGuestDocument *before)
{
    g_autoptr(json_t) lacks = json_copy(before->lacks);
    gboolean is_told = FALSE;
    json_object_del(lacks, before->node);

    JSON_MEMBERS (node, answer, answers) {
        const json_t *found = ha_get_guest_prereq_check_result(answer, before->id);
        HaGuestProbe look = ha_guest_probe(found);
        is_told |= found != NULL;
        if (look.unreached || look.shared || look.lacks)
            json_object_set_new(lacks, node, ha_guest_probe_json(&look));
        else if (found)
            json_object_del(lacks, node);
    }
    return is_told ? g_steal_pointer(&lacks) : NULL;
}
