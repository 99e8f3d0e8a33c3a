#include "tui/cluster/private.h"

#include "backend/base/error.h"
#include "backend/base/error_reason.h"
#include "backend/wire/delta.h"
#include "backend/wire/message.h"
#include "backend/wire/params/results.h"

#include <string.h>

enum { WATCH_DEADLINE = 30000 };

struct ClusterCall {
    RpcReply reply;
    gpointer user;
    GError *error; /* error to report if the request could not be sent */
};

static void on_cluster_call_reply(const json_t *result, const GError *error, gpointer user)
{
    g_autofree ClusterCall *call = user;
    if (call->reply)
        call->reply(result, error, call->user);
}

static gboolean fail_unsent_call(gpointer user)
{
    ClusterCall *call = user;
    g_autoptr(GError) error = call->error;
    on_cluster_call_reply(NULL, error, call);
    return G_SOURCE_REMOVE;
}

ClusterCall *cluster_call(Cluster *cluster, guint node, const char *method, json_t *params,
                          guint deadline, RpcReply reply, gpointer user)
{
    ClusterCall *call = g_new(ClusterCall, 1);
    *call = (ClusterCall){.reply = reply, .user = user};

    Connection *connection = cluster_get_node_connection(cluster, node);
    RpcClient *client = connection ? connection_get_rpc_client(connection) : NULL;
    if (client) {
        (void)rpc_call(client, method, params, deadline, on_cluster_call_reply, call);
        return call;
    }

    json_decref(params);
    const ModelNode *target = model_node_at(cluster->model, node);
    wire_error_set(&call->error, WIRE_ERROR_UNREACHABLE, "%s is unreachable",
                   target ? target->name : "the node");
    g_idle_add(fail_unsent_call, call);
    return call;
}

void cluster_call_cancel(ClusterCall **call)
{
    if (*call) {
        (*call)->reply = NULL;
        *call = NULL;
    }
}

/* error may be NULL. */
static void record_silent_part(const Member *member, const GError *error)
{
    ModelNode *node = model_node_at(member->cluster->model, member->index);
    if (!node)
        return;

    if (wire_error_reason(error) == WIRE_REASON_SSH_SILENT)
        node->silent_part = MODEL_SILENT_SSH;
    else if (wire_error_reason(error) == WIRE_REASON_AGENT_SILENT)
        node->silent_part = MODEL_SILENT_AGENT;
    else
        node->silent_part = MODEL_SILENT_UNKNOWN;
}

static void on_watch_reply(const json_t *result, const GError *error, gpointer user)
{
    Member *member = user;
    member->opening = NULL;
    if (error) {
        g_autofree char *problem =
            g_strdup_printf("cannot subscribe to changes: %s", error->message);
        if (wire_error_code(error) != WIRE_ERROR_CANCELLED &&
            connection_state(member->connection) == CONNECTION_CONNECTED) {
            record_silent_part(member, error);
            model_node_set_connection_state(member->cluster->model, member->index,
                                            MODEL_CONNECTION_FAILED, problem);
        }
        return;
    }

    member->watch = watch_open_result(result).watch;
    model_begin_node_inventory_sync(member->cluster->model, member->index, member->watch);
}

static void subscribe_to_node_updates(Member *member)
{
    cluster_call_cancel(&member->opening);
    member->watch = 0;
    member->opening = cluster_call(member->cluster, member->index, "watch.open", NULL,
                                   WATCH_DEADLINE, on_watch_reply, member);
}

static void on_settings_fetched(const json_t *result, const GError *error, gpointer user)
{
    const ClusterConsoleResult defaults = cluster_console_result(result);
    Cluster *cluster = user;
    cluster->settings_call = NULL;
    if (error)
        cluster->settings = -1; /* refetch once any node reports a settings revision */
    else
        cluster->events.settings(cluster, WIRE_OR(defaults, text, NULL), cluster->user);
}

/* All nodes report the same revision, so fetch the settings from the first that reports it. */
static void fetch_settings_if_changed(Member *member, const json_t *revision)
{
    Cluster *cluster = member->cluster;
    gint64 reported = json_integer_value(revision);
    if (!revision || !cluster->events.settings || reported == cluster->settings)
        return;

    cluster->settings = reported;
    cluster_call_cancel(&cluster->settings_call);
    cluster->settings_call = cluster_call(cluster, member->index, "cluster.console", NULL,
                                          WATCH_DEADLINE, on_settings_fetched, cluster);
}

/* Handles the fields not meant for display: the peer list (for connections) and the
 * settings. */
static void update_peers_and_settings(Member *member, const json_t *params)
{
    WIRE_EACH (delta_key, object, watch_delta(params).objects) {
        if (!g_str_equal(object.kind, "node"))
            continue;

        const json_t *peers = node_item(object.json).peers;
        if (peers)
            members_store_reported_peers(member, peers);
        /* A delta has null for a revision that is gone, which a struct cannot tell from absent.
         */
        fetch_settings_if_changed(member, json_object_get(object.json, "console_settings"));
    }
}

static void on_notification(Connection *connection, const char *method, const json_t *params,
                            gpointer user)
{
    Member *member = user;
    Cluster *cluster = member->cluster;
    gboolean ready = FALSE;
    if (strcmp(method, "watch.delta") != 0)
        return;

    if (model_apply_inventory_delta(cluster->model, member->index, params, &ready) ==
        MODEL_GAP) {
        json_t *old = json_pack("{s:I}", "watch", (json_int_t)member->watch);
        (void)cluster_call(cluster, member->index, "watch.close", old, WATCH_DEADLINE, NULL,
                           NULL);
        subscribe_to_node_updates(member);
    }

    update_peers_and_settings(member, params);
    if (ready)
        cluster->events.changed(cluster, member->index, cluster->user);
}

static void on_connected(Member *member)
{
    const RpcPeer *peer = connection_peer(member->connection);
    if (!members_verify_connected_peer(member, peer)) {
        g_autofree char *reason =
            g_strdup_printf("connected to %s instead of %s", peer->node, member->name);
        connection_force_reconnect(member->connection, reason);
        return;
    }

    WireRole role = WIRE_ROLE_NONE, everywhere = WIRE_ROLE_NONE;
    (void)wire_role_from_name(peer->pool_role ? peer->pool_role : peer->role, &role);
    (void)wire_role_from_name(peer->role, &everywhere);
    ModelNode *node = model_node_at(member->cluster->model, member->index);
    if (node) {
        const HelloResult hello = hello_result(peer->hello);
        node->cluster_role = (gint8)everywhere;
        node->pool_methods = peer->pool_methods;
        node->operator_on = g_intern_string(hello.operator_on);
        node->admin_on = g_intern_string(hello.admin_on);
    }

    model_node_apply_hello(member->cluster->model, member->index, peer->node, peer->agent,
                           role);
    model_node_set_connection_state(member->cluster->model, member->index, MODEL_CONNECTION_UP,
                                    NULL);
    subscribe_to_node_updates(member);
}

static void on_connection(Connection *connection, gpointer user)
{
    Member *member = user;
    Cluster *cluster = member->cluster;
    ConnectionState state = connection_state(connection);
    if ((state == CONNECTION_WAITING || state == CONNECTION_REFUSED) &&
        members_try_next_address(member))
        return;

    const GError *error = connection_get_error(connection);
    const char *problem = error ? error->message : NULL;
    switch (state) {
    case CONNECTION_CONNECTED:
        record_silent_part(member, NULL);
        on_connected(member);
        break;
    case CONNECTION_WAITING:
    case CONNECTION_REFUSED:
        record_silent_part(member, error);
        model_node_set_connection_state(cluster->model, member->index,
                                        state == CONNECTION_WAITING || member->retry_timer
                                            ? MODEL_CONNECTION_DOWN
                                            : MODEL_CONNECTION_FAILED,
                                        problem);
        members_fetch_guests_via_peer(member);
        break;
    case CONNECTION_CONNECTING:
    case CONNECTION_ASKING:
        /* While reconnecting, a lost node stays lost and keeps its reason. */
        if (!problem &&
            model_node_at(cluster->model, member->index)->connection != MODEL_CONNECTION_DOWN)
            model_node_set_connection_state(cluster->model, member->index,
                                            MODEL_CONNECTION_CONNECTING, NULL);
        break;
    }

    cluster->events.asking(cluster, member->index, cluster->user);
    cluster->events.changed(cluster, member->index, cluster->user);
}

static void on_warning(Connection *connection, const char *text, gpointer user)
{
    const Cluster *cluster = ((Member *)user)->cluster;
    if (cluster->events.warned)
        cluster->events.warned(text, cluster->user);
}

const ConnectionEvents cluster_connection_events = {
    .changed = on_connection, .notified = on_notification, .warned = on_warning};

static Connection *find_connection(const Cluster *cluster, const ClusterSetup *setup,
                                   const char *target)
{
    for (guint i = 0; target && i < cluster->members->len; i++)
        if (g_strcmp0(setup->targets[i].target, target) == 0)
            return cluster_get_node_connection(cluster, i);
    return NULL;
}

static void add_configured_member(Cluster *cluster, const ClusterSetup *setup, guint index)
{
    const ClusterMember *wanted = &setup->targets[index];
    ConnectionOptions options = {.ssh_config = cluster->ssh_config,
                                 .once = cluster->once,
                                 .unattended = cluster->unattended};
    Member *member = g_new0(Member, 1);
    member->cluster = cluster;
    member->index = model_add_cluster_node(cluster->model, wanted->target, NULL);
    options.via = find_connection(cluster, setup, wanted->via);
    member->has_jump_host = wanted->via != NULL;

    g_autoptr(GError) error = NULL;
    g_autoptr(Target) target = connect_target_parse(wanted->target, &error);
    if (target)
        member->connection =
            connection_new(target, &options, &cluster_connection_events, member);
    else
        model_node_set_connection_state(cluster->model, member->index, MODEL_CONNECTION_FAILED,
                                        error->message);

    g_ptr_array_add(cluster->members, member);
}

Cluster *cluster_new(const ClusterSetup *setup, const char *ssh_config, gboolean once,
                     const ClusterEvents *events, gpointer user)
{
    Cluster *cluster = g_new0(Cluster, 1);
    cluster->name = g_strdup(setup->name);
    cluster->model = model_inventory_new();
    cluster->members = g_ptr_array_new();
    cluster->events = *events;
    cluster->user = user;
    cluster->ssh_config = g_strdup(ssh_config);
    cluster->once = once;
    cluster->alone = setup->alone;
    cluster->unattended = setup->unattended;

    for (guint i = 0; i < MIN(setup->target_count, MODEL_NODES_MAX); i++)
        add_configured_member(cluster, setup, i);
    return cluster;
}

Member *cluster_get_member_at(const Cluster *cluster, guint node)
{
    return node < cluster->members->len ? cluster->members->pdata[node] : NULL;
}

void cluster_member_free(Member *member)
{
    g_clear_handle_id(&member->retry_timer, g_source_remove);
    cluster_call_cancel(&member->opening);
    cluster_call_cancel(&member->ping);
    cluster_call_cancel(&member->guest_query);
    connection_close(member->connection);
    g_clear_pointer(&member->routes, g_array_unref);
    connect_target_free(member->relay);
    json_decref(member->peers);
    g_free(member->name);
    g_free(member);
}

void cluster_free(Cluster *cluster)
{
    if (!cluster)
        return;

    g_clear_handle_id(&cluster->review, g_source_remove);
    cluster_call_cancel(&cluster->settings_call);

    /* A tunnelled connection comes after its jump host, so close in reverse order. */
    for (guint i = cluster->members->len; i-- > 0;)
        if (cluster_get_member_at(cluster, i))
            cluster_member_free(cluster_get_member_at(cluster, i));

    g_ptr_array_unref(cluster->members);
    model_inventory_free(cluster->model);
    g_free(cluster->name);
    g_free(cluster->ssh_config);
    g_free(cluster);
}

const char *cluster_name(const Cluster *cluster)
{
    return cluster->name;
}

Model *cluster_get_inventory_model(const Cluster *cluster)
{
    return cluster->model;
}

guint cluster_member_count(const Cluster *cluster)
{
    return cluster->members->len;
}

Connection *cluster_get_node_connection(const Cluster *cluster, guint node)
{
    const Member *member = cluster_get_member_at(cluster, node);
    return member ? member->connection : NULL;
}

char *cluster_get_ssh_host_if_direct(const Cluster *cluster, guint node)
{
    const Member *member = cluster_get_member_at(cluster, node);
    if (!member || !member->connection || member->has_jump_host)
        return NULL;

    /* Not the connection's target: that of a relay is this machine's socket. */
    if (member->routes && member->route < member->routes->len) {
        const Route *route = &g_array_index(member->routes, Route, member->route);
        return route->through ? NULL : connect_target_to_string(route->target);
    }
    return connect_target_to_string(connection_target(member->connection));
}

void cluster_retry_connections(Cluster *cluster)
{
    for (guint i = 0; i < cluster->members->len; i++) {
        Connection *connection = cluster_get_node_connection(cluster, i);
        if (!connection || (connection_state(connection) != CONNECTION_WAITING &&
                            connection_state(connection) != CONNECTION_REFUSED))
            continue;

        if (cluster_get_member_at(cluster, i)->routes)
            members_retry_all_ssh_routes(cluster_get_member_at(cluster, i));
        else
            connection_retry(connection);
    }
}

void cluster_allow_prompts(Cluster *cluster)
{
    if (!cluster->unattended)
        return;

    cluster->unattended = FALSE;
    PTR_EACH (Member, member, cluster->members) {
        if (!member || !member->connection)
            continue;

        if (!member->routes)
            connection_allow_prompts(member->connection);
        else if (connection_state(member->connection) != CONNECTION_CONNECTED)
            members_retry_all_ssh_routes(member);
    }
}

gboolean cluster_needs_login(const Cluster *cluster)
{
    PTR_EACH (const Member, member, cluster->unattended ? cluster->members : NULL) {
        if (!member || !member->connection)
            continue;

        if (g_error_matches(connection_get_error(member->connection), WIRE_ERROR,
                            WIRE_ERROR_AUTH))
            return TRUE;
    }
    return FALSE;
}

gboolean cluster_inventory_is_loaded(const Cluster *cluster)
{
    for (guint i = 0; i < cluster->members->len; i++) {
        const ModelNode *node = model_node_at(cluster->model, i);
        if (node && node->connection != MODEL_CONNECTION_FAILED &&
            !(node->connection == MODEL_CONNECTION_UP && node->ready))
            return FALSE;
    }
    return !cluster->review;
}
