#include "backend/base/error.h"
#include "backend/base/text.h"
#include "backend/wire/message.h"
#include "backend/wire/params/results.h"
#include "tui/cluster/private.h"

enum {
    PING_DEADLINE = 3000, /* ms, for pinging a node that the others have lost */
    GUEST_QUERY_DEADLINE = 15000,
    ROUND_PAUSE = 10, /* seconds to wait before trying all routes to a node again */
    ROUND_JITTER = 5
};

/* ---- identifying nodes ---- */

static gboolean is_connected(const Member *member)
{
    return member->connection && connection_state(member->connection) == CONNECTION_CONNECTED;
}

/* Returns the node's name as reported by itself or by a peer, if known. */
static const char *member_node_name(const Member *member)
{
    const RpcPeer *peer = member->connection ? connection_peer(member->connection) : NULL;
    return peer ? peer->node : member->name;
}

/* A configured target that has never replied has no known node name. If its host is the peer's
 * name or address, assume that it is this peer until it reports otherwise. */
static gboolean member_matches_peer(const Member *member, const json_t *peer)
{
    const char *name = peer_item(peer).name;
    if (member_node_name(member))
        return g_str_equal(member_node_name(member), name);
    const Target *target = member->connection ? connection_target(member->connection) : NULL;
    return target && target->host &&
           (g_str_equal(target->host, name) ||
            wire_array_has(peer_item(peer).addresses, target->host));
}

static Member *find_cluster_member_for_peer(const Cluster *cluster, const json_t *peer)
{
    PTR_EACH (Member, member, cluster->members)
        if (member && member_matches_peer(member, peer))
            return member;
    return NULL;
}

static const json_t *find_peer(const Member *member, const char *name)
{
    return wire_array_find(member->peers, "name", name);
}

/* ---- connecting ---- */

/* Returns the SSH jump host's connection: a configured node that lists the member as a peer. */
static Connection *find_jump_host_connection(const Member *member)
{
    PTR_EACH (const Member, other, member->cluster->members)
        if (other && !other->name && is_connected(other) &&
            connection_target(other->connection)->host && find_peer(other, member->name))
            return other->connection;
    return NULL;
}

/* Starts connecting over the next usable route. Returns FALSE if none is left. */
static gboolean try_next_ssh_route(Member *member)
{
    for (; member->route < member->routes->len; member->route++) {
        const Route *route = &g_array_index(member->routes, Route, member->route);
        Connection *via = route->through ? find_jump_host_connection(member) : NULL;
        if (route->through && !via)
            continue;

        ConnectionOptions options = {.ssh_config = member->cluster->ssh_config,
                                     .via = via,
                                     .once = TRUE,
                                     .unattended =
                                         member->relay || member->cluster->unattended};
        connection_close(member->connection);
        member->connection =
            connection_new(route->target, &options, &cluster_connection_events, member);
        return TRUE;
    }
    return FALSE;
}

void members_retry_all_ssh_routes(Member *member)
{
    g_clear_handle_id(&member->retry_timer, g_source_remove);
    member->route = 0;
    (void)try_next_ssh_route(member);
}

static gboolean on_retry_timer(gpointer user)
{
    Member *member = user;
    member->retry_timer = 0;
    members_retry_all_ssh_routes(member);
    return G_SOURCE_REMOVE;
}

static void connect_through_agent(Member *member)
{
    const ConnectionOptions options = {.once = TRUE};
    connection_close(member->connection);
    member->connection =
        connection_new(member->relay, &options, &cluster_connection_events, member);
}

/* Returns TRUE if SSH is tried again at once, now with its questions. */
static gboolean handle_relay_failure(Member *member, WireErrorCode code)
{
    member->reached = false;
    if (code == WIRE_ERROR_NOT_ALLOWED || code == WIRE_ERROR_VERSION) {
        g_clear_pointer(&member->relay, connect_target_free);
        return try_next_ssh_route(member);
    }

    if (!member->cluster->once)
        member->retry_timer = g_timeout_add_seconds(ROUND_PAUSE, on_retry_timer, member);
    return FALSE;
}

gboolean members_try_next_address(Member *member)
{
    if (!member->routes || member->retry_timer || !connection_get_error(member->connection))
        return FALSE;

    const WireErrorCode code = wire_error_code(connection_get_error(member->connection));
    if (connection_target(member->connection)->relay)
        return handle_relay_failure(member, code);
    if (member->relay && code == WIRE_ERROR_AUTH) {
        connect_through_agent(member);
        return TRUE;
    }

    /* Another way of connecting to the node can help if nothing replied or the wrong node did,
     * but not if access was refused. */
    if (code != WIRE_ERROR_UNREACHABLE && code != WIRE_ERROR_TIMEOUT &&
        code != WIRE_ERROR_NOT_FOUND)
        return FALSE;
    if (!member->reached) {
        member->route++;
        if (try_next_ssh_route(member))
            return TRUE;
    }
    /* Retry after one second if the node was connected before; otherwise wait longer. */
    member->reached = false;
    guint pause = member->route < member->routes->len
                      ? 1
                      : ROUND_PAUSE + (guint)g_random_int_range(0, ROUND_JITTER);
    if (!member->cluster->once)
        member->retry_timer = g_timeout_add_seconds(pause, on_retry_timer, member);
    return FALSE;
}

/* ---- adding and removing members ---- */

/* Returns NULL unless origin is this machine's agent. */
static Target *make_relay_target(const Target *origin, const char *name)
{
    if (!origin->path)
        return NULL;

    Target *target = connect_target_dup(origin);
    text_replace_with_copy(&target->name, name);
    text_replace_with_copy(&target->relay, name);
    return target;
}

static void add_discovered_member(Cluster *cluster, const Member *reporter, const json_t *peer)
{
    const char *name = peer_item(peer).name;
    g_autoptr(GArray) routes =
        routes_list_ways_to_reach_node(peer, connection_target(reporter->connection));
    const GPtrArray *nodes = model_get_objects_of_kind(cluster->model, OBJECT_NODE);
    if (!*name || routes->len == 0 || nodes->len >= MODEL_NODES_MAX)
        return;

    Member *member = g_new0(Member, 1);
    member->cluster = cluster;
    member->name = g_strdup(name);
    member->routes = g_steal_pointer(&routes);
    member->relay = make_relay_target(connection_target(reporter->connection), name);

    member->index = model_add_cluster_node(cluster->model, name, name);
    if (member->index >= cluster->members->len)
        g_ptr_array_set_size(cluster->members, (gint)member->index + 1);
    cluster->members->pdata[member->index] = member;

    (void)try_next_ssh_route(member);
    cluster->events.changed(cluster, member->index, cluster->user);
}

static void forget_cluster_member(Member *member)
{
    Cluster *cluster = member->cluster;
    guint index = member->index;
    model_node_remove(cluster->model, index);
    cluster->members->pdata[index] = NULL;
    cluster_member_free(member);

    cluster->events.asking(cluster, index, cluster->user);
    cluster->events.changed(cluster, index, cluster->user);
}

/* Returns whether this member connection leads to the same node as another. A configured
 * connection wins over a discovered one, and an earlier configured one over a later one. Two
 * standalone machines with the same name are distinct. */
static gboolean is_duplicate_cluster_member(const Member *member)
{
    const char *name = member_node_name(member);
    PTR_EACH (const Member, other, name ? member->cluster->members : NULL) {
        if (!other || other == member || g_strcmp0(member_node_name(other), name) != 0)
            continue;

        gboolean stays = !other->name && (member->name || EACH_INDEX(other) < member->index);
        if (stays && (member->name || (member->peers && other->peers)))
            return TRUE;
    }
    return FALSE;
}

/* Returns TRUE if a connected node lists the member as a peer, or if no other is connected. */
static gboolean is_member_listed_by_peers(const Member *member)
{
    gboolean any_connected = FALSE;
    PTR_EACH (const Member, other, member->cluster->members) {
        if (!other || other == member || !is_connected(other))
            continue;

        any_connected = TRUE;
        if (find_peer(other, member->name))
            return TRUE;
    }
    return !any_connected;
}

/* Returns whether a configured node is down, and its former peers have removed it. */
static gboolean was_removed_by_peers(const Member *member)
{
    const Cluster *cluster = member->cluster;
    const ModelNode *node = model_node_at(cluster->model, member->index);
    gboolean removed = FALSE;
    if (is_connected(member) || !node->cluster)
        return FALSE;

    PTR_EACH (const Member, other, cluster->members) {
        if (!other || !is_connected(other) || !other->peers ||
            !find_peer(member, member_node_name(other)) ||
            model_node_at(cluster->model, EACH_INDEX(other))->cluster != node->cluster)
            continue;

        if (find_peer(other, node->name))
            return FALSE;
        removed = TRUE;
    }
    return removed;
}

static void update_members_from_peer_lists(Cluster *cluster)
{
    PTR_EACH (const Member, reporter, cluster->members)
        JSON_EACH (peer, reporter && is_connected(reporter) ? reporter->peers : NULL) {
            const Member *known = find_cluster_member_for_peer(cluster, peer);
            if (!known)
                add_discovered_member(cluster, reporter, peer);
            else if (!member_node_name(known))
                model_node_set_name(cluster->model, known->index, peer_item(peer).name);
        }

    PTR_EACH (Member, member, cluster->members)
        if (member && (is_duplicate_cluster_member(member) ||
                       (member->name ? !is_member_listed_by_peers(member)
                                     : was_removed_by_peers(member))))
            forget_cluster_member(member);
}

/* ---- nodes that are lost or return ---- */

/* Returns the names of the nodes that report this node as lost; NULL if any node sees it, or
 * none knows. since: the earliest reported time of the loss, or 0. */
static char *nodes_reporting_member_lost(const Member *member, gint64 *since)
{
    const Cluster *cluster = member->cluster;
    const ModelNode *node = model_node_at(cluster->model, member->index);
    const char *name = member_node_name(member) ? member_node_name(member) : node->name;
    g_autoptr(GString) names = g_string_new(NULL);
    *since = 0;

    PTR_EACH (const Member, other, name ? cluster->members : NULL) {
        if (!other || other == member || !is_connected(other))
            continue;

        const PeerItem peer = peer_item(find_peer(other, name));
        if (peer.lost_since > 0 && (*since == 0 || peer.lost_since < *since))
            *since = peer.lost_since;

        if (peer.member)
            return NULL;
        if (peer.given.member)
            text_append_item(names, ", ", "%s", member_node_name(other));
    }

    return names->len ? g_strdup(names->str) : NULL;
}

static void on_ping_reply(const json_t *result, const GError *error, gpointer user)
{
    Member *member = user;
    member->ping = NULL;
    if (error && is_connected(member))
        connection_force_reconnect(member->connection,
                                   "it dropped out of its cluster and does not answer");
}

static void mark_member_lost(Member *member, const char *reporters, gint64 since)
{
    g_autofree char *problem =
        g_strdup_printf("dropped out of the cluster: not seen by %s", reporters);
    model_node_mark_lost_by_peers(member->cluster->model, member->index, problem, since);
    /* Ping the node: one that is cut off from its peers may still respond to this console. */
    cluster_call_cancel(&member->ping);
    if (is_connected(member))
        member->ping = cluster_call(member->cluster, member->index, "session.ping", NULL,
                                    PING_DEADLINE, on_ping_reply, member);
}

static void reconnect_recovered_node(Member *member)
{
    /* Do not interrupt a connection that is waiting for the user's answer to a prompt. */
    if (is_connected(member) ||
        (member->connection && connection_state(member->connection) == CONNECTION_ASKING))
        return;
    if (member->routes && !member->reached)
        members_retry_all_ssh_routes(member);
    else if (member->connection)
        connection_retry(member->connection);
}

static void update_members_lost_state(const Cluster *cluster)
{
    PTR_EACH (Member, member, cluster->members) {
        gint64 since = 0;
        g_autofree char *reporters =
            member ? nodes_reporting_member_lost(member, &since) : NULL;
        if (!member || member->lost == (reporters != NULL))
            continue;

        member->lost = reporters != NULL;
        if (reporters)
            mark_member_lost(member, reporters, since);
        else
            reconnect_recovered_node(member);
    }
}

/* ---- guests of an unreachable node ---- */

static void on_lost_node_guests_reply(const json_t *result, const GError *error, gpointer user)
{
    Member *member = user;
    member->guest_query = NULL;
    JSON_EACH (guest, error ? NULL : cluster_guests_result(result).guests)
        model_add_guest_of_offline_node(member->cluster->model, member->guest_query_node,
                                        guest);
}

void members_fetch_guests_via_peer(Member *member)
{
    const Cluster *cluster = member->cluster;
    const ModelNode *node = model_node_at(cluster->model, member->index);
    for (guint i = 0; !member->guest_query && !node->ready && i < cluster->members->len; i++) {
        const Member *other = cluster_get_member_at(cluster, i);
        if (!other || other == member || !is_connected(other) ||
            !peer_item(find_peer(other, node->name)).member)
            continue;

        member->guest_query_node = i;
        member->guest_query = cluster_call(
            member->cluster, i, "cluster.guests", json_pack("{s:s}", "node", node->name),
            GUEST_QUERY_DEADLINE, on_lost_node_guests_reply, member);
    }
}

/* Runs from the main loop, since it may close the connection whose event triggered it. */
static gboolean on_member_list_sync_due(gpointer user)
{
    Cluster *cluster = user;
    cluster->review = 0;
    update_members_from_peer_lists(cluster);
    update_members_lost_state(cluster);
    /* Notify listeners that are waiting for the member list to be updated. */
    cluster->events.changed(cluster, 0, cluster->user);
    return G_SOURCE_REMOVE;
}

/* All nodes usually report the same peer list, so share one copy. */
static json_t *intern_peer_list(const Cluster *cluster, const json_t *peers)
{
    PTR_EACH (const Member, member, cluster->members)
        if (member && member->peers && json_equal(member->peers, peers))
            return json_incref(member->peers);
    return json_incref((json_t *)(gintptr)peers);
}

void members_store_reported_peers(Member *member, const json_t *peers)
{
    Cluster *cluster = member->cluster;
    wire_json_unref_and_set(&member->peers,
                            json_is_array(peers) ? intern_peer_list(cluster, peers) : NULL);
    if (!cluster->alone && !cluster->review)
        cluster->review = g_timeout_add(0, on_member_list_sync_due, cluster);
}

gboolean members_verify_connected_peer(Member *member, const RpcPeer *peer)
{
    if (member->name && !g_str_equal(member->name, peer->node))
        return FALSE;
    member->reached = true;
    member->lost = false;
    members_store_reported_peers(member, peer->peers);
    return TRUE;
}
