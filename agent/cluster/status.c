#include "agent/cluster/status.h"

#include "agent/cluster/lost_nodes.h"
#include "agent/cluster/nodes.h"
#include "agent/cluster/settings/settings.h"
#include "agent/cluster/store/store.h"
#include "agent/core/metric.h"
#include "backend/corosync/quorum_device.h"
#include "backend/wire/message.h"

const char *cluster_status_cluster_name(const ClusterFacts *facts)
{
    if (facts->conf)
        return corosync_conf_cluster_name(facts->conf);
    return facts->view ? facts->view->cluster : NULL;
}

static const char *corosync_state_name(const ClusterFacts *facts)
{
    static const char *const names[] = {"absent", "silent", "up"};
    return !facts->conf && !facts->view ? "none" : names[facts->state];
}

/* Returns the store status that the node last reported, or null if it is not reporting. */
static json_t *store_status_of_node_json(const ClusterFacts *facts, guint node)
{
    const ClusterStorePeer *peer =
        facts->cluster_store ? cluster_store_peer_status(facts->cluster_store, node) : NULL;
    if (!peer)
        return json_null();
    return json_pack("{s:s,s:I,s:I,s:b}", "state", store_state_to_string(peer->state),
                     "revision", (json_int_t)peer->revision, "applied",
                     (json_int_t)peer->applied, "voting",
                     cluster_store_has_vote(facts->cluster_store, node));
}

/* Adds the clock offset, which only other nodes have: this node is the reference. */
static void add_clock_offset_and_agent_version(json_t *object, const ClusterFacts *facts,
                                               const MembershipNode *node)
{
    const ClusterClockSample *sample =
        facts->clocks ? g_hash_table_lookup(facts->clocks, GUINT_TO_POINTER(node->id)) : NULL;
    gboolean clock = sample && sample->sampled_at;
    json_object_set_new(object, "clock_ms",
                        clock ? json_real((double)sample->offset / 1000) : json_null());
    json_object_set_new(object, "clock_uncertainty_ms",
                        clock ? json_real((double)sample->uncertainty / 1000) : json_null());

    /* For a node that is down, use the version that it last wrote to the store. */
    g_autoptr(json_t) known = cluster_nodes_read_document(facts->documents, node->name);
    const char *agent = wire_get_string(known, "agent", NULL);
    if (sample && sample->agent)
        agent = sample->agent;
    wire_set_string(object, "agent", agent);
}

static json_t *node_json(const ClusterFacts *facts, const MembershipNode *node)
{
    g_autoptr(CorosyncNode) known =
        facts->conf ? corosync_conf_find_node(facts->conf, node->name) : NULL;
    json_t *addresses = json_array();
    for (guint i = 0; known && i < corosync_node_link_count(known); i++)
        wire_array_add(addresses, known->addresses[i]);

    json_t *version = metric_nonzero_or_null((json_int_t)node->config_version);
    json_t *object = json_pack("{s:i,s:o,s:b,s:b,s:i,s:o,s:o}", "id", (int)node->id, "name",
                               wire_json_string_new(node->name), "member", node->member,
                               "local", node->id == facts->view->own, "votes", (int)node->votes,
                               "config_version", version, "addresses", addresses);

    gint64 since = cluster_lost_node_since(facts->lost, node->name);
    json_object_set_new(object, "lost_since", metric_nonzero_or_null(since));
    add_clock_offset_and_agent_version(object, facts, node);
    json_object_set_new(object, "store", store_status_of_node_json(facts, node->id));
    return object;
}

static json_t *us_to_ms_json(guint microseconds)
{
    return microseconds ? json_real((double)microseconds / 1000) : json_null();
}

static json_t *corosync_link_to_json(const MembershipNode *node, const MembershipLink *link)
{
    json_t *one = json_pack(
        "{s:o,s:i,s:o,s:s,s:i,s:i,s:I,s:I,s:I,s:I,s:i}", "node",
        wire_json_string_new(node->name), "link", (int)link->link, "address",
        wire_json_string_new(link->address), "state", link->connected ? "connected" : "down",
        "lost", (int)link->down_count, "found", (int)link->up_count, "sent",
        (json_int_t)link->sent, "received", (json_int_t)link->received, "retries",
        (json_int_t)link->retries, "errors", (json_int_t)link->errors, "mtu", (int)link->mtu);
    json_object_set_new(one, "latency_ms",
                        link->connected ? us_to_ms_json(link->latency) : json_null());
    json_object_set_new(one, "latency_max_ms", us_to_ms_json(link->latency_max));
    return one;
}

static json_t *corosync_links_to_json(const MembershipView *view)
{
    json_t *list = json_array();
    PTR_EACH (const MembershipNode, node, view->nodes)
        ARRAY_EACH (const MembershipLink, link, node->links)
            json_array_append_new(list, corosync_link_to_json(node, link));
    return list;
}

static json_t *totem_ring_statistics_to_json(const MembershipView *view)
{
    const MembershipRing *ring = &view->statistics;
    return json_pack("{s:i,s:i,s:I,s:I,s:I,s:I}", "token_timeout_ms", (int)ring->token_timeout,
                     "token_mean_ms", (int)ring->token_mean, "tokens", (json_int_t)ring->tokens,
                     "retransmitted", (json_int_t)ring->retransmitted, "lost_tokens",
                     (json_int_t)ring->lost_tokens, "gathers", (json_int_t)ring->gathers);
}

/* Describes the quorum device from its configuration in corosync.conf, its votequorum state and
 * the local corosync-qdevice daemon's report. */
static json_t *quorum_device_json(const ClusterFacts *facts)
{
    const MembershipView *view = facts->view;
    g_autoptr(CorosyncQuorumDevice) device = corosync_quorum_device_read(facts->conf);
    const MembershipNode *own = view ? membership_view_find_by_id(view, view->own) : NULL;
    if (!device)
        return json_null();

    json_t *object =
        json_pack("{s:o,s:o,s:o,s:i,s:b,s:b}", "host", wire_json_string_new(device->host),
                  "algorithm", wire_json_string_new(device->algorithm), "model",
                  wire_json_string_new(device->model), "votes", (int)device->votes, "running",
                  own && own->qdevice_alive, "voting", own && own->qdevice_votes);
    if (facts->qdevice_report)
        json_object_update_missing_new(object, json_deep_copy(facts->qdevice_report));
    return object;
}

static json_t *cluster_problems_to_json(const GPtrArray *problems)
{
    json_t *list = json_array();
    PTR_EACH (const ClusterProblem, problem, problems)
        json_array_append_new(list,
                              json_pack("{s:s,s:o,s:o}", "severity",
                                        problem->severity == EVENT_ERROR ? "error" : "warning",
                                        "object", wire_json_string_new(problem->object), "text",
                                        wire_json_string_new(problem->text)));
    return list;
}

static void add_membership_fields(json_t *answer, const ClusterFacts *facts)
{
    const MembershipView *view = facts->view;
    json_t *nodes = json_array();
    PTR_EACH (const MembershipNode, node, view->nodes)
        json_array_append_new(nodes, node_json(facts, node));

    g_autofree char *ring =
        g_strdup_printf("%u.%" G_GINT64_MODIFIER "x", view->ring_node, view->ring_sequence);
    json_t *more = json_pack(
        "{s:b,s:i,s:i,s:i,s:I,s:s,s:i,s:o,s:o,s:o}", "quorate",
        view->quorate && facts->state == MEMBERSHIP_UP, "votes", (int)view->total, "expected",
        (int)view->expected, "quorum", (int)view->quorum, "config_version",
        (json_int_t)view->config_version, "ring", ring, "members",
        (int)membership_view_count_members(view), "nodes", nodes, "links",
        corosync_links_to_json(view), "ring_statistics", totem_ring_statistics_to_json(view));
    json_object_update_new(answer, more);
}

json_t *cluster_status_json(const ClusterFacts *facts, const GPtrArray *problems)
{
    const char *name = cluster_status_cluster_name(facts);
    json_t *answer =
        json_pack("{s:s,s:o,s:s,s:o,s:o}", "node", facts->node, "cluster",
                  wire_json_string_new(name), "state", corosync_state_name(facts), "device",
                  quorum_device_json(facts), "problems", cluster_problems_to_json(problems));
    json_object_set_new(answer, "store",
                        json_pack("{s:s,s:I}", "state",
                                  store_state_to_string(facts->store.state), "revision",
                                  (json_int_t)facts->store.revision));

    if (facts->documents)
        json_object_set_new(answer, "settings", cluster_settings_get_all(facts->documents));
    if (facts->view) {
        double age = (double)(g_get_monotonic_time() - facts->view->taken) / G_USEC_PER_SEC;
        json_object_set_new(answer, "age", json_real(age));
        add_membership_fields(answer, facts);
    }
    return answer;
}

json_t *cluster_status_peers_json(const ClusterFacts *facts)
{
    if (!facts->conf)
        return json_null();

    json_t *list = json_array();
    gboolean view_is_current = facts->view && facts->state == MEMBERSHIP_UP;
    g_autoptr(GPtrArray) nodes = corosync_conf_nodes(facts->conf);
    PTR_EACH (const CorosyncNode, node, nodes) {
        if (!node->name || !*node->name)
            continue;

        const MembershipNode *seen = membership_view_find_by_name(facts->view, node->name);
        json_t *member = view_is_current ? json_boolean(seen && seen->member) : json_null();
        gint64 since = cluster_lost_node_since(facts->lost, node->name);
        json_array_append_new(
            list, json_pack("{s:o,s:o,s:o,s:o*}", "name", wire_json_string_new(node->name),
                            "member", member, "addresses", cluster_node_addresses_json(node),
                            "lost_since", since ? json_integer(since) : NULL));
    }
    return list;
}
