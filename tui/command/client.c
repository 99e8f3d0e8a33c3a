#include "tui/command/client.h"

#include "backend/base/each.h"
#include "backend/base/error.h"
#include "backend/wire/message.h"
#include "backend/wire/params/results.h"
#include "backend/wire/reason.h"
#include "backend/wire/values/accept.h"
#include "tui/command/context.h"
#include "tui/command/spelling.h"
#include "tui/connection/routes.h"
#include "tui/prompt/ask.h"

#include <glib-unix.h>
#include <signal.h>
#include <unistd.h>

struct Client {
    const CommandOptions *options;
    Consent consent;      /* --accept, and what the user has accepted at a prompt */
    GPtrArray *nodes;     /* of ClientNode */
    GPtrArray *excluded;  /* nodes dropped by client_select_node(); may still be jump hosts */
    guint sources[3];     /* signal sources */
    gboolean interrupted; /* SIGINT was received; client_clear_interrupt() resets this */
    gboolean ended;       /* by SIGTERM or SIGHUP */
    gboolean has_peers;   /* client_connect_other_nodes() has added the cluster's other nodes */
    GHashTable *logins;   /* target name -> ClientLogin */
    ClientNotified notified;
    gpointer user;
};

/* Well below the agent's limit of requests for a session. */
enum { CALLS_AT_ONCE = 32 };

static gboolean on_signal(gpointer user)
{
    ((Client *)user)->interrupted = TRUE;
    return G_SOURCE_CONTINUE;
}

static gboolean on_exit_signal(gpointer user)
{
    ((Client *)user)->ended = TRUE;
    return on_signal(user);
}

static void login_free(gpointer data)
{
    ClientLogin *login = data;
    secret_wipe_and_free(login->password);
    secret_wipe_and_free(login->passphrase);
    secret_wipe_and_free(login->sudo_password);
    g_free(login);
}

ClientLogin *client_get_login(Client *client, const char *target)
{
    if (!g_hash_table_contains(client->logins, target))
        g_hash_table_insert(client->logins, g_strdup(target), g_new0(ClientLogin, 1));
    return g_hash_table_lookup(client->logins, target);
}

/* Returns where the login caches the answer to that prompt, or NULL if it is not cached. */
static char **get_cache_slot_for_secret(ClientLogin *login, const Prompt *prompt)
{
    if (prompt->kind == PROMPT_PASSPHRASE)
        return &login->passphrase;
    gboolean by_pam = prompt->kind == PROMPT_QUESTIONS && prompt->count == 1 &&
                      g_str_has_prefix(prompt->fields[0].label, "Password:");
    return by_pam || prompt->kind == PROMPT_PASSWORD ? &login->password : NULL;
}

void client_login_cache_secret(ClientLogin *login, const Prompt *prompt,
                               const char *const *answers)
{
    char **secret = get_cache_slot_for_secret(login, prompt);
    if (!secret || !answers)
        return;
    secret_wipe_and_free(*secret);
    *secret = g_strdup(answers[0]);
}

static void on_connection_changed(Connection *connection, gpointer user)
{
    const Prompt *prompt = connection_pending_prompt(connection);
    if (!prompt)
        return;

    char *const *known = get_cache_slot_for_secret(
        client_get_login(user, connection_target(connection)->name), prompt);
    if (known && *known) {
        connection_answer_prompt(connection, (const char *const[]){*known, NULL});
        return;
    }

    g_auto(AskAnswers) answers = ask_on_terminal(prompt);
    connection_answer_prompt(connection, (const char *const *)answers);
}

static void on_notification(Connection *connection, const char *method, const json_t *params,
                            gpointer user)
{
    const Client *client = user;
    if (client->notified)
        client->notified(connection, method, params, client->user);
}

static void on_warning(Connection *connection, const char *text, gpointer user)
{
    command_print_notice("gantry: %s", text);
}

static void node_free(gpointer data)
{
    ClientNode *node = data;
    connection_close(node->connection);
    g_clear_error(&node->error);
    g_free(node->name);
    g_free(node);
}

static const ConnectionEvents client_events = {on_connection_changed, on_notification,
                                               on_warning};

static Connection *open_agent_connection(Client *client, const Target *target, Connection *via)
{
    const ClientLogin *login = client_get_login(client, target->name);
    ConnectionOptions options = {.ssh_config = client->options->ssh_config,
                                 .via = via,
                                 .once = TRUE,
                                 .unattended = !ask_can_prompt_user(),
                                 .sudo = login->sudo,
                                 .sudo_password = login->sudo_password};
    return connection_new(target, &options, &client_events, client);
}

static ClientNode *add_node_and_connect(Client *client, const Target *target)
{
    ClientNode *node = g_new0(ClientNode, 1);
    node->connection = open_agent_connection(client, target, NULL);
    g_ptr_array_add(client->nodes, node);
    return node;
}

static ClientNode *add_node(Client *client, const char *text, GError **error)
{
    g_autoptr(Target) target = connect_target_parse(text, error);
    return target ? add_node_and_connect(client, target) : NULL;
}

gboolean client_iterate_main_loop(Client *client, GError **error)
{
    if (!client->interrupted)
        g_main_context_iteration(NULL, TRUE);
    return !client->interrupted || wire_fail(error, WIRE_ERROR_CANCELLED, "interrupted");
}

static gboolean clear_fired_source_id(gpointer source)
{
    *(guint *)source = 0;
    return G_SOURCE_REMOVE;
}

static gboolean on_descriptor_ready(int descriptor, GIOCondition condition, gpointer source)
{
    return clear_fired_source_id(source);
}

/* Runs the main loop until the source has fired, which sets *source to 0. */
static gboolean run_loop_until_source_fires(Client *client, guint *source, GError **error)
{
    gboolean ok = TRUE;
    while (*source && ok)
        ok = client_iterate_main_loop(client, error);
    g_clear_handle_id(source, g_source_remove);
    return ok;
}

gboolean client_sleep(Client *client, guint milliseconds, GError **error)
{
    guint timer = g_timeout_add(milliseconds, clear_fired_source_id, &timer);
    return run_loop_until_source_fires(client, &timer, error);
}

gboolean client_wait_for_io(Client *client, int descriptor, GIOCondition condition,
                            GError **error)
{
    guint watch = g_unix_fd_add(descriptor, condition, on_descriptor_ready, &watch);
    return run_loop_until_source_fires(client, &watch, error);
}

gboolean client_clear_interrupt(Client *client)
{
    /* Drain pending signals, since Ctrl-C may have been pressed more than once. */
    while (g_main_context_iteration(NULL, FALSE))
        continue;
    client->interrupted = client->ended;
    return !client->ended;
}

static gboolean wait_while_connecting(Client *client, const ClientNode *node, GError **error)
{
    while (connection_state(node->connection) == CONNECTION_CONNECTING ||
           connection_state(node->connection) == CONNECTION_ASKING)
        if (!client_iterate_main_loop(client, error))
            return FALSE;
    return TRUE;
}

static gboolean await_connection(Client *client, ClientNode *node, GError **error)
{
    if (!wait_while_connecting(client, node, error))
        return FALSE;
    if (connection_state(node->connection) != CONNECTION_CONNECTED)
        node->error = g_error_copy(connection_get_error(node->connection));
    return TRUE;
}

Client *client_new_empty(const CommandOptions *options)
{
    Client *client = g_new0(Client, 1);
    client->options = options;
    client->consent = options->consent;
    client->logins = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, login_free);
    client->nodes = g_ptr_array_new_with_free_func(node_free);

    client->sources[0] = g_unix_signal_add(SIGINT, on_signal, client);
    client->sources[1] = g_unix_signal_add(SIGTERM, on_exit_signal, client);
    client->sources[2] = g_unix_signal_add(SIGHUP, on_exit_signal, client);
    return client;
}

void client_accept(Client *client, WireReason obstacle)
{
    g_autoptr(json_t) names = json_pack("[s]", wire_reason_name(obstacle));
    client->consent = consent_merge(client->consent, consent_from_json(names));
}

Client *client_new(const CommandOptions *options, GError **error)
{
    g_autoptr(Client) client = client_new_empty(options);
    if (options->targets->len == 0) {
        if (access(TARGET_LOCAL_SOCKET, F_OK) != 0)
            return wire_fail_null(
                error, WIRE_ERROR_UNREACHABLE,
                "no agent runs on this machine (there is no " TARGET_LOCAL_SOCKET
                "): name a node with -H user@host, or on a node run 'systemctl start gantryd'");
        if (!add_node(client, "local", error))
            return NULL;
    }
    PTR_EACH (const char, target, options->targets)
        if (!add_node(client, target, error))
            return NULL;

    PTR_EACH (ClientNode, node, client->nodes)
        if (!await_connection(client, node, error))
            return NULL;
    return g_steal_pointer(&client);
}

/* Waits for the node to connect, and returns it. An error begins with name. */
static ClientNode *await_node_connected(Client *client, ClientNode *node, const char *name,
                                        GError **error)
{
    if (!await_connection(client, node, error))
        return NULL;
    if (!node->error)
        return node;
    g_propagate_prefixed_error(error, g_error_copy(node->error), "%s: ", name);
    return NULL;
}

ClientNode *client_connect_node(Client *client, const char *target, GError **error)
{
    ClientNode *node = add_node(client, target, error);
    if (!node)
        return NULL;
    return await_node_connected(client, node, target, error);
}

ClientNode *client_reconnect(Client *client, const Connection *connection, const char *address,
                             GError **error)
{
    g_autoptr(Target) target = connect_target_dup(connection_target(connection));
    if (address)
        text_replace_with_copy(&target->address, address);
    return await_node_connected(client, add_node_and_connect(client, target), target->name,
                                error);
}

gboolean client_restore_connection(Client *client, Connection *connection, GError **error)
{
    if (connection_state(connection) == CONNECTION_CONNECTED)
        return TRUE;

    /* The attempt begins in the main loop. */
    connection_retry(connection);
    if (!client_sleep(client, 1, error))
        return FALSE;

    ClientNode node = {connection};
    if (!await_connection(client, &node, error))
        return FALSE;
    if (node.error)
        return wire_pass(error, &node.error);
    return TRUE;
}

/* ---- the cluster's other nodes ---- */

const Connection *client_find_origin(const Client *client, const Connection *connection)
{
    PTR_EACH (const ClientNode, node, client->nodes)
        if (node->connection == connection && node->reporter)
            return node->reporter;
    return connection;
}

typedef struct {
    GArray *routes;
    guint next_route;
    Connection *through;
    ClientNode *node; /* in the client's list */
} Peer;

static void peer_free(gpointer data)
{
    Peer *peer = data;
    g_array_unref(peer->routes);
    g_free(peer);
}

static gboolean has_node_named(const Client *client, const char *name)
{
    PTR_EACH (const ClientNode, node, client->nodes)
        if (g_strcmp0(node->name, name) == 0 ||
            (node->connection && g_strcmp0(connection_name(node->connection), name) == 0))
            return TRUE;
    return FALSE;
}

/* Adds the new peers that a connected node reports. If `only` is set, adds just those in that
 * array. */
static void add_peers_reported_by_node(Client *client, const ClientNode *reporter,
                                       const json_t *only, GPtrArray *peers)
{
    const RpcPeer *hello = connection_peer(reporter->connection);
    WIRE_EACH (peer_item, peer, hello ? hello->peers : NULL) {
        const char *name = peer.name;
        if (!*name || has_node_named(client, name) || (only && !wire_array_has(only, name)))
            continue;

        ClientNode *node = g_new0(ClientNode, 1);
        node->name = g_strdup(name);
        node->reporter = client_find_origin(client, reporter->connection);
        g_ptr_array_add(client->nodes, node);
        if (!WIRE_OR(peer, member, TRUE)) {
            wire_error_set(&node->error, WIRE_ERROR_UNREACHABLE,
                           "%s: dropped out of the cluster: not seen by %s", name, hello->node);
            continue;
        }

        const Target *origin = connection_target(reporter->connection);
        Peer *wanted = g_new0(Peer, 1);
        wanted->routes = routes_list_ways_to_reach_node(peer.json, origin);
        if (origin->path) {
            /* Add a route through the local agent: nodes may have no SSH access to each other,
             * but their agents are connected. */
            Route relay = {connect_target_dup(origin), FALSE};
            text_replace_with_copy(&relay.target->name, name);
            text_replace_with_copy(&relay.target->relay, name);
            g_array_prepend_val(wanted->routes, relay);
        }
        wanted->through = origin->host ? reporter->connection : NULL;
        wanted->node = node;
        g_ptr_array_add(peers, wanted);
    }
}

/* Starts connecting to the peer by the next of peer->routes. Returns FALSE if none is left. */
static gboolean try_next_ssh_route(Client *client, Peer *peer)
{
    if (peer->next_route >= peer->routes->len)
        return FALSE;
    const Route *route = &g_array_index(peer->routes, Route, peer->next_route++);
    connection_close(peer->node->connection);
    peer->node->connection =
        open_agent_connection(client, route->target, route->through ? peer->through : NULL);
    return TRUE;
}

/* Returns TRUE if no other way to reach the node should be tried. Keeps the first error. */
static gboolean record_peer_connection_result(const Peer *peer)
{
    GError *failure = NULL;
    ClientNode *node = peer->node;
    if (connection_state(node->connection) == CONNECTION_CONNECTED) {
        if (g_str_equal(connection_name(node->connection), node->name)) {
            g_clear_error(&node->error);
            return TRUE;
        }
        wire_error_set(&failure, WIRE_ERROR_UNREACHABLE,
                       "%s: connected to another node, %s, instead", node->name,
                       connection_name(node->connection));
        connection_force_reconnect(node->connection, failure->message);
    } else {
        failure = g_error_copy(connection_get_error(node->connection));
    }

    gboolean refused = wire_error_code(failure) != WIRE_ERROR_UNREACHABLE;
    gboolean may_log_in = connection_target(node->connection)->relay &&
                          peer->next_route < peer->routes->len &&
                          wire_error_code(failure) != WIRE_ERROR_TIMEOUT;
    if (may_log_in || (node->error && !refused)) {
        g_error_free(failure);
        return FALSE;
    }

    g_clear_error(&node->error);
    node->error = failure;
    return refused;
}

gboolean client_connect_named_nodes(Client *client, const json_t *names, GError **error)
{
    g_autoptr(GPtrArray) peers = g_ptr_array_new_with_free_func(peer_free);
    guint given = client->nodes->len;
    for (guint i = 0; !client->has_peers && i < given; i++)
        if (!client_node_at(client, i)->error)
            add_peers_reported_by_node(client, client_node_at(client, i), names, peers);
    client->has_peers |= !names;

    /* Connect to all peers in parallel, trying each peer's routes in order. */
    while (peers->len) {
        for (guint i = peers->len; i-- > 0;)
            if (!try_next_ssh_route(client, peers->pdata[i]))
                g_ptr_array_remove_index(peers, i);
        for (guint i = peers->len; i-- > 0;) {
            const Peer *peer = peers->pdata[i];
            if (!wait_while_connecting(client, peer->node, error))
                return FALSE;
            if (record_peer_connection_result(peer))
                g_ptr_array_remove_index(peers, i);
        }
    }
    return TRUE;
}

gboolean client_connect_other_nodes(Client *client, GError **error)
{
    return client_connect_named_nodes(client, NULL, error);
}

static gboolean fail_unknown_node(Client *client, const char *name, GError **error)
{
    const Connection *first = client_connection(client, 0, error);
    if (!first)
        return FALSE;

    const RpcPeer *asked = connection_peer(first);
    g_autoptr(GPtrArray) names = g_ptr_array_new_with_free_func(g_free);
    WIRE_EACH (peer_item, peer, asked->peers)
        g_ptr_array_add(names, g_strdup(peer.name));
    g_ptr_array_add(names, g_strdup(asked->node));

    if (!asked->peers)
        wire_error_set(error, WIRE_ERROR_NOT_FOUND,
                       "%s is not in a cluster with %s: connect to that node with -H %s",
                       asked->node, name, name);
    else
        wire_error_set(error, WIRE_ERROR_NOT_FOUND, "the cluster of %s has no node %s",
                       asked->node, name);
    return command_add_did_you_mean_hint(error, match_nearest_spelling(name, names));
}

gboolean client_select_node(Client *client, const char *name, GError **error)
{
    g_autoptr(json_t) names = json_pack("[o]", wire_json_string_new(name));
    if (!client_connect_named_nodes(client, names, error))
        return FALSE;
    client->has_peers = TRUE;

    for (guint i = 0; i < client->nodes->len; i++) {
        const ClientNode *node = client_node_at(client, i);
        if (g_strcmp0(node->name ? node->name : connection_name(node->connection), name) != 0)
            continue;

        client->excluded = client->nodes;
        client->nodes = g_ptr_array_new_with_free_func(node_free);
        g_ptr_array_add(client->nodes, g_ptr_array_steal_index(client->excluded, i));
        return TRUE;
    }
    return fail_unknown_node(client, name, error);
}

void client_free(Client *client)
{
    if (!client)
        return;

    g_ptr_array_unref(client->nodes);
    g_hash_table_unref(client->logins);
    g_clear_pointer(&client->excluded, g_ptr_array_unref);
    for (size_t i = 0; i < G_N_ELEMENTS(client->sources); i++)
        g_source_remove(client->sources[i]);
    g_free(client);
}

guint client_node_count(const Client *client)
{
    return client->nodes->len;
}

ClientNode *client_node_at(Client *client, guint index)
{
    return g_ptr_array_index(client->nodes, index);
}

Connection *client_connection(Client *client, guint index, GError **error)
{
    const ClientNode *node = client_node_at(client, index);
    if (!node->error)
        return node->connection;
    g_propagate_error(error, g_error_copy(node->error));
    return NULL;
}

void client_set_notify_callback(Client *client, ClientNotified notified, gpointer user)
{
    client->notified = notified;
    client->user = user;
}

/* ---- calls ---- */

static void client_call_clear(gpointer data)
{
    ClientCall *call = data;
    json_decref(call->params);
    json_decref(call->result);
    g_clear_error(&call->error);
}

GArray *client_calls_new(void)
{
    GArray *calls = g_array_new(FALSE, FALSE, sizeof(ClientCall));
    g_array_set_clear_func(calls, client_call_clear);
    return calls;
}

void client_calls_add(GArray *calls, Connection *connection, const char *method, json_t *params)
{
    const ClientCall call = {connection, method, params};
    g_array_append_val(calls, call);
}

static void on_call_reply(const json_t *result, const GError *error, gpointer user)
{
    ClientCall *call = user;
    call->is_pending = FALSE;
    if (error)
        call->error = g_error_copy(error);
    else
        call->result = json_incref((json_t *)(gintptr)result);
}

static void send_call(const Client *client, ClientCall *call, guint deadline)
{
    RpcClient *rpc = connection_get_rpc_client(call->connection);
    if (!rpc) {
        wire_error_set(&call->error, WIRE_ERROR_UNREACHABLE, "%s is not connected",
                       connection_name(call->connection));
        return;
    }

    json_t *params = accept_attach(json_incref(call->params), client->consent,
                                   connection_peer(call->connection)->agent);
    call->is_pending = TRUE;
    call->number = rpc_call(rpc, call->method, params, deadline, on_call_reply, call);
}

static guint count_pending(const GArray *calls)
{
    guint count = 0;
    ARRAY_EACH (const ClientCall, call, calls)
        count += call->is_pending ? 1 : 0;
    return count;
}

static void cancel_pending(GArray *calls)
{
    ARRAY_EACH (const ClientCall, call, calls) {
        RpcClient *rpc = connection_get_rpc_client(call->connection);
        if (call->is_pending && rpc)
            rpc_cancel(rpc, call->number);
    }
}

gboolean client_call_all(Client *client, GArray *calls, guint deadline, GError **error)
{
    for (guint sent = 0;;) {
        while (sent < calls->len && count_pending(calls) < CALLS_AT_ONCE)
            send_call(client, &g_array_index(calls, ClientCall, sent++), deadline);
        if (count_pending(calls) == 0)
            return TRUE;

        if (!client_iterate_main_loop(client, error)) {
            cancel_pending(calls);
            return FALSE;
        }
    }
}

json_t *client_call(Client *client, Connection *connection, const char *method, json_t *params,
                    guint deadline, GError **error)
{
    g_autoptr(GArray) calls = client_calls_new();
    client_calls_add(calls, connection, method, params);
    if (!connection)
        return NULL;
    if (!client_call_all(client, calls, deadline, error))
        return NULL;

    ClientCall *call = &g_array_index(calls, ClientCall, 0);
    if (call->error)
        return wire_pass_null(error, &call->error);
    return g_steal_pointer(&call->result);
}
