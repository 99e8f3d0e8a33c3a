#include "tui/connection/rpc.h"

#include "backend/base/error.h"
#include "backend/base/error_reason.h"
#include "backend/base/source.h"
#include "backend/base/text.h"
#include "backend/wire/channel.h"
#include "backend/wire/message.h"
#include "backend/wire/params/results.h"
#include "backend/wire/release/version.h"
#include "backend/wire/task_text.h"
#include "config.h"

#include <string.h>

typedef struct {
    RpcClient *client;
    gint64 id;
    RpcReply reply;
    gpointer user;
    GSource *deadline;
    char *method;
} Call;

struct RpcClient {
    gint references;
    gboolean freed;
    WireChannel *channel;
    GMainContext *context;
    RpcEvents events;
    gpointer user;
    char *name;
    RpcPeer peer; /* the agent's reply to hello; all zero until it arrives */
    gint64 last_id;
    GHashTable *calls;  /* id -> Call, which it owns */
    GQueue early;       /* lines to send once hello is answered */
    gsize greeted;      /* bytes that came before the agent's first message */
    char greeting[160]; /* first bytes of the login banner before the agent's first message */
};

static void call_free(gpointer data)
{
    Call *call = data;
    gsource_destroy_and_clear(&call->deadline);
    g_free(call->method);
    g_free(call);
}

/* References keep the client alive until the outermost event has returned. */
static void client_unref(RpcClient *client)
{
    if (--client->references > 0)
        return;

    g_hash_table_unref(client->calls);
    g_queue_clear_full(&client->early, free);
    g_main_context_unref(client->context);
    json_decref(client->peer.hello);
    g_free(client->name);
    g_free(client);
}

static void complete_call(Call *call, const json_t *result, const GError *error)
{
    g_hash_table_steal(call->client->calls, &call->id);
    if (call->reply)
        call->reply(result, error, call->user);
    call_free(call);
}

/* Fails every pending call with the error, including calls made by the reply callbacks. */
static void fail_all_calls(RpcClient *client, const GError *error)
{
    GHashTableIter iter;
    gpointer call;
    for (;;) {
        g_hash_table_iter_init(&iter, client->calls);
        if (!g_hash_table_iter_next(&iter, NULL, &call))
            return;
        complete_call(call, NULL, error);
    }
}

void rpc_client_mark_lost(RpcClient *client, const GError *reason)
{
    g_clear_pointer(&client->channel, wire_channel_free);
    g_autoptr(GError) lost = NULL;
    wire_error_set(&lost, WIRE_ERROR_UNREACHABLE, "the connection to %s was lost: %s",
                   client->name, reason->message);
    client->references++;
    fail_all_calls(client, lost);
    client_unref(client);
}

static void close_rpc_client_with_error(RpcClient *client, const GError *error)
{
    if (!client->channel)
        return;

    g_clear_pointer(&client->channel, wire_channel_free);
    client->references++;
    if (client->events.closed)
        client->events.closed(error, client->user);
    if (!client->freed)
        rpc_client_mark_lost(client, error);
    client_unref(client);
}

G_GNUC_PRINTF(3, 4)
static void fail_client(RpcClient *client, WireErrorCode code, const char *format, ...)
{
    g_autofree char *text = TEXT_FROM_ARGUMENTS(format);
    g_autoptr(GError) error = NULL;
    wire_error_set(&error, code, "%s", text);
    close_rpc_client_with_error(client, error);
}

const char *rpc_skip_login_banner(const char *line)
{
    return strstr(line, "{\"jsonrpc\"");
}

const char *rpc_client_login_banner(const RpcClient *client)
{
    return client->peer.hello || !client->greeted ? NULL : client->greeting;
}

static void record_login_banner(RpcClient *client, const char *text, size_t length)
{
    if (!client->greeted)
        g_strlcpy(client->greeting, text, sizeof client->greeting);
    client->greeted += length + 1;
    if (client->greeted > RPC_GREETING_MAX)
        fail_client(
            client, WIRE_ERROR_PARSE,
            "no agent answers on %s: received unexpected output that begins with \"%s\"",
            client->name, client->greeting);
}

static void handle_rpc_message_line(const char *text, size_t length, gpointer user)
{
    RpcClient *client = user;
    if (!client->peer.hello) {
        const char *begin = rpc_skip_login_banner(text);
        if (!begin) {
            record_login_banner(client, text, length);
            return;
        }
        length -= (size_t)(begin - text);
        text = begin;
    }

    g_autoptr(GError) error = NULL;
    g_autoptr(WireMessage) message = wire_message_parse(text, length, &error);
    if (!message || message->kind == WIRE_REQUEST) {
        fail_client(client, WIRE_ERROR_PARSE, "%s does not speak Gantry's protocol: %s",
                    client->name, error ? error->message : "it sent a request");
        return;
    }

    client->references++;
    if (message->kind == WIRE_NOTIFICATION) {
        if (client->events.notified && client->peer.hello)
            client->events.notified(message->method, message->params, client->user);
    } else {
        Call *call = g_hash_table_lookup(client->calls, &message->id);
        wire_version_add_upgrade_hint(message->error, client->peer.node, client->peer.agent);
        if (call)
            complete_call(call, message->result, message->error);
    }
    client_unref(client);
}

static void on_channel_closed(const GError *error, gpointer user)
{
    fail_client(user, WIRE_ERROR_UNREACHABLE, "%s",
                error ? error->message : "the agent closed the connection");
}

static void on_hello(const json_t *result, const GError *error, gpointer user)
{
    RpcClient *client = user;
    if (!client->channel)
        return; /* hello failed only because the client is being closed or freed */
    if (error) {
        close_rpc_client_with_error(client, error);
        return;
    }

    const HelloResult hello = hello_result(result);
    const RpcPeer peer = {.hello = hello.json,
                          .major = (int)hello.major,
                          .minor = (int)hello.minor,
                          .agent = WIRE_OR(hello, agent, "?"),
                          .node = WIRE_OR(hello, node, "?"),
                          .user = WIRE_OR(hello, user, "?"),
                          .role = WIRE_OR(hello, role, "?"),
                          .pool_role = hello.pool_role,
                          .pool_methods = g_intern_string(hello.pool_methods),
                          .read_methods = g_intern_string(hello.read_methods),
                          .peers = hello.peers};
    if (peer.major != WIRE_PROTOCOL_MAJOR) {
        fail_client(client, WIRE_ERROR_VERSION,
                    "gantryd %s on %s speaks protocol %d.%d, this gantry " GANTRY_VERSION
                    " speaks %d.%d: update %s",
                    peer.agent, client->name, peer.major, peer.minor, WIRE_PROTOCOL_MAJOR,
                    WIRE_PROTOCOL_MINOR,
                    peer.major < WIRE_PROTOCOL_MAJOR ? "the agent there" : "gantry here");
        return;
    }

    client->peer = peer;
    json_incref(peer.hello);
    for (char *line; (line = g_queue_pop_head(&client->early));)
        wire_channel_send_steal(client->channel, line);
    if (client->events.ready)
        client->events.ready(&client->peer, client->user);
}

static gboolean on_call_timeout(gpointer user)
{
    Call *call = user;
    RpcClient *client = call->client;
    g_autoptr(GError) error = NULL;
    g_autofree char *title = task_text_format_title(&(TaskTextFacts){.method = call->method});
    g_autofree char *wanted = task_text_lowercase_first(title);

    if (client->channel)
        wire_error_set_with_reason(&error, WIRE_REASON_AGENT_SILENT, WIRE_ERROR_TIMEOUT, NULL,
                                   "%s did not answer in time when asked to %s", client->name,
                                   wanted);
    else
        wire_error_set(&error, WIRE_ERROR_UNREACHABLE, "not connected to %s", client->name);

    client->references++;
    complete_call(call, NULL, error);
    client_unref(client);
    return G_SOURCE_REMOVE;
}

gint64 rpc_call(RpcClient *client, const char *method, json_t *params, guint deadline,
                RpcReply reply, gpointer user)
{
    Call *call = g_new(Call, 1);
    *call = (Call){client, ++client->last_id, reply, user, .method = g_strdup(method)};
    g_hash_table_insert(client->calls, &call->id, call);

    char *line = wire_message_format_request(call->id, method, params);
    if (!client->channel) {
        /* Fail the call in the next main loop iteration. */
        call->deadline = gsource_attach_with_callback(g_idle_source_new(), client->context,
                                                      on_call_timeout, call);
        free(line);
        return call->id;
    }

    if (deadline)
        call->deadline = gsource_attach_with_callback(g_timeout_source_new(deadline),
                                                      client->context, on_call_timeout, call);
    if (reply == on_hello || client->peer.hello)
        wire_channel_send_steal(client->channel, line);
    else
        g_queue_push_tail(&client->early, line);
    return call->id;
}

void rpc_cancel(RpcClient *client, gint64 call)
{
    g_hash_table_remove(client->calls, &call);
}

RpcClient *rpc_client_new(int descriptor, const char *name, const char *relay,
                          guint hello_deadline, const RpcEvents *events, gpointer user)
{
    static const WireChannelEvents channel_events = {.line = handle_rpc_message_line,
                                                     .closed = on_channel_closed};
    RpcClient *client = g_new0(RpcClient, 1);
    client->references = 1;
    client->context = g_main_context_ref_thread_default();
    client->events = *events;
    client->user = user;
    client->name = g_strdup(name);
    client->calls = g_hash_table_new_full(g_int64_hash, g_int64_equal, NULL, call_free);

    client->channel = wire_channel_new(descriptor, &channel_events, client);
    rpc_call(client, "hello",
             json_pack("{s:s*,s:i,s:i,s:s}", "node", relay, "major", WIRE_PROTOCOL_MAJOR,
                       "minor", WIRE_PROTOCOL_MINOR, "client", "gantry " GANTRY_VERSION),
             hello_deadline, on_hello, client);
    return client;
}

void rpc_client_free(RpcClient *client)
{
    if (!client || client->freed)
        return;

    client->freed = TRUE;
    client->events = (RpcEvents){0};
    g_clear_pointer(&client->channel, wire_channel_free);

    g_autoptr(GError) error = NULL;
    wire_error_set(&error, WIRE_ERROR_CANCELLED, "the connection to %s was closed",
                   client->name);
    fail_all_calls(client, error);
    client_unref(client);
}

const RpcPeer *rpc_client_get_server_info(const RpcClient *client)
{
    return client->peer.hello ? &client->peer : NULL;
}
