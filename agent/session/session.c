/* Sessions, their connections and their table. */
#include "agent/rpc/handlers.h"
#include "agent/rpc/roles.h"
#include "agent/session/privacy.h"
#include "agent/session/quotes.h"
#include "agent/session/session_private.h"
#include "agent/session/users.h"
#include "backend/base/error.h"
#include "backend/store/barrier.h"

#include <errno.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/uio.h>
#include <unistd.h>

/* A line that waits for a read barrier. */
typedef struct {
    Session *session;     /* NULL once it has ended */
    WireMessage *message; /* or NULL */
    GError *error;        /* why it is no request, or NULL */
} HeldLine;

static void client_session_free(gpointer data)
{
    Session *session = data;
    ARRAY_EACH (const SessionWatch, watch, session->watches)
        inventory_unwatch(session->table->agent->inventory, watch->watch);
    PTR_EACH (Request, request, session->client.requests)
        request->client = NULL;
    for (HeldLine *held; (held = g_queue_pop_head(&session->held));)
        held->session = NULL;
    g_clear_handle_id(&session->hello_deadline, g_source_remove);

    g_ptr_array_unref(session->client.requests);
    g_array_unref(session->watches);
    wire_channel_free(session->channel);
    identity_free_rpc_caller(session->identity);
    caller_unref(session->task_caller);
    caller_unref(session->watcher);
    json_decref(session->shown);
    g_free(session);
}

void session_close_and_free(Session *session)
{
    g_ptr_array_remove(session->table->sessions, session);
}

/* ---- requests ---- */

Session *session_of_requesting_client(const Request *request)
{
    return (Session *)request->client;
}

static void send_reply(const Request *request, char *line)
{
    if (request->caller->confined)
        line = privacy_filter_reply(request, line);
    wire_channel_send_steal(session_of_requesting_client(request)->channel,
                            quotes_filter_reply(request, line));
}

void session_send_error(Session *session, gint64 id, GError *error)
{
    wire_channel_send_steal(session->channel, wire_message_serialize_error(id, error));
    g_error_free(error);
}

Caller *session_get_caller_of_identity(const Agent *agent, const Identity *identity,
                                       WireRole most_on_pools)
{
    g_autoptr(json_t) pools = roles_highest_per_scope(agent->store, identity, NULL);
    JSON_MEMBERS (pool, role, pools)
        (void)json_integer_set(role, MIN(json_integer_value(role), most_on_pools));

    const bool confined =
        !identity->peer &&
        identity_role_from_config(identity, agent->config) == WIRE_ROLE_NONE &&
        roles_user_sees_only_own_scopes(agent->store, identity, pools);
    return caller_new(&(Caller){identity->user, identity->uid, identity->role, pools,
                                identity->token, confined});
}

Caller *session_get_caller_with_rights(const Session *session)
{
    const Identity *identity = session->identity;
    if (!identity)
        return caller_new(&(Caller){.uid = session->uid, .role = WIRE_ROLE_NONE});
    if (session->task_caller)
        return caller_ref(session->task_caller);

    return session_get_caller_of_identity(session->table->agent, identity,
                                          session->most_on_pools);
}

Request *session_new_request(Session *session, const WireMessage *message,
                             const WireMethod *method)
{
    g_autoptr(Caller) caller = session_get_caller_with_rights(session);
    Request *request =
        request_new(session->table->agent, caller, method, json_incref(message->params));
    request->client = &session->client;
    request->id = message->id;
    if (session->identity) {
        request->role = session->identity->role;
        request->peer = g_strdup(session->identity->peer);
    }

    g_ptr_array_add(session->client.requests, request);
    return request;
}

/* ---- the connection ---- */

static void log_overdue_barrier(SessionTable *table)
{
    const gboolean is_overdue = store_barrier_is_overdue(table->agent->store);
    if (is_overdue && !table->serves_unconfirmed)
        g_message("store: the cluster is slow to answer: serving requests from this node's "
                  "copy, which may lack the latest changes");
    table->serves_unconfirmed = is_overdue;
}

static void serve_line(gpointer user)
{
    g_autofree HeldLine *held = user;
    g_autoptr(WireMessage) message = held->message;
    g_autoptr(GError) error = held->error;
    Session *session = held->session;
    if (!session)
        return;

    g_queue_remove(&session->held, held);
    wire_channel_set_paused(session->channel, session->held.length > 0);
    log_overdue_barrier(session->table);

    if (!message || error)
        session_send_error(session, message ? message->id : 0, g_steal_pointer(&error));
    else if (session->identity)
        session_handle_request(session, message);
    else
        session_handle_client_hello(session, message);
}

static gboolean must_wait(const Session *session, const HeldLine *held)
{
    if (session->held.length > 1) /* lines are served in their order */
        return TRUE;
    if (!held->message || held->error)
        return FALSE;
    if (!session->identity)
        return session_hello_reads_store(session, held->message);

    const HandlerRow *row = session->table->agent->routes->find(held->message->method);
    return !row || !row->skips_barrier || !row->skips_barrier(held->message->params);
}

/* Every request of a client, a task or another node passes here. The barrier precedes even the
 * check of its role, which may just have been granted or revoked elsewhere. */
static void on_request_line(const char *line, size_t length, gpointer user)
{
    Session *session = user;
    HeldLine *held = g_new0(HeldLine, 1);
    held->session = session;
    held->message = wire_message_parse(line, length, &held->error);
    if (held->message && held->message->kind != WIRE_REQUEST)
        wire_error_set(&held->error, WIRE_ERROR_PARSE,
                       "only RPC requests are accepted, not replies or notifications");

    g_queue_push_tail(&session->held, held);
    if (must_wait(session, held))
        store_barrier_wait(session->table->agent->store, serve_line, held);
    else
        serve_line(held);

    /* This bounds what a client can queue, and answers one that has closed its sending side. */
    wire_channel_set_paused(session->channel, session->held.length > 0);
}

static void on_channel_closed(const GError *error, gpointer user)
{
    Session *session = user;
    if (error) {
        g_info("session of uid %u closed: %s", (unsigned)session->uid, error->message);
        wire_channel_send_before_close(session->channel,
                                       wire_message_serialize_error(0, error));
    }
    session_close_and_free(session);
}

static gboolean on_hello_deadline(gpointer user)
{
    Session *session = user;
    session->hello_deadline = 0;
    session_close_and_free(session);
    return G_SOURCE_REMOVE;
}

/* ---- session limits ---- */

/* Picks a session to evict: the oldest without a successful hello, of the user who has the most
 * such sessions. Returns NULL unless that user has more of them than the newcomer would. */
static Session *find_pre_hello_session_to_evict(const SessionTable *table, uid_t newcomer)
{
    g_autoptr(GHashTable) counts = g_hash_table_new(NULL, NULL);
    Session *found = NULL;
    guint most = 0, own = 1;

    for (guint i = table->sessions->len; i > 0; i--) { /* the newest first */
        Session *session = table->sessions->pdata[i - 1];
        gpointer user = GUINT_TO_POINTER(session->uid);
        if (session->identity || session->privileged)
            continue;

        guint count = GPOINTER_TO_UINT(g_hash_table_lookup(counts, user)) + 1;
        g_hash_table_insert(counts, user, GUINT_TO_POINTER(count));
        if (session->uid == newcomer) {
            own++;
        } else if (count > most) {
            most = count;
            found = session;
        }
    }

    return most > own ? found : NULL;
}

static void evict_session_awaiting_hello(Session *session)
{
    g_autoptr(GError) error = NULL;
    wire_error_set(&error, WIRE_ERROR_LIMIT,
                   "%s has reached its limit of sessions, and closed this one, which had not "
                   "completed the handshake",
                   session->table->agent->node);
    wire_channel_send_before_close(session->channel, wire_message_serialize_error(0, error));
    session_close_and_free(session);
}

/* Each task's process has sessions of root, and so has each command of a script. */
enum { ROOT_SESSIONS = 1024 };

static gboolean enforce_client_session_limits(const SessionTable *table, uid_t uid,
                                              bool privileged, GError **error)
{
    const AgentConfig *config = table->agent->config;
    guint of_user = 0, of_class = 0; /* counts of sessions with this uid; with this privilege */
    PTR_EACH (const Session, session, table->sessions) {
        of_user += session->uid == uid;
        of_class += session->privileged == privileged;
    }

    if (!privileged && of_user >= config->session_max_per_user)
        return wire_fail(error, WIRE_ERROR_LIMIT,
                         "this user has %u sessions open on %s, which is the limit "
                         "(sessions.max_per_user)",
                         config->session_max_per_user, table->agent->node);

    const guint limit = config->session_max + (privileged ? ROOT_SESSIONS : 0);
    if (of_class < limit)
        return TRUE;

    Session *displaced = privileged ? NULL : find_pre_hello_session_to_evict(table, uid);
    if (displaced) {
        evict_session_awaiting_hello(displaced);
        return TRUE;
    }

    return wire_fail(error, WIRE_ERROR_LIMIT,
                     "%u sessions are open on %s, which is the limit (sessions.max)", limit,
                     table->agent->node);
}

/* Sends the error and closes the connection. The short message fits any socket buffer. */
static void reject_connection(int descriptor, GError *error)
{
    g_autofree char *line = wire_message_serialize_error(0, error);
    struct iovec parts[] = {{line, strlen(line)}, {(char[]){'\n'}, 1}};
    if (writev(descriptor, parts, 2) < 0)
        g_info("could not tell a client that it was rejected: %s", g_strerror(errno));
    g_error_free(error);
    close(descriptor);
}

void session_table_accept_client(SessionTable *table, int descriptor)
{
    static const WireChannelEvents events = {on_request_line, on_channel_closed};
    GError *error = NULL;
    struct ucred peer;
    socklen_t length = sizeof peer;
    if (getsockopt(descriptor, SOL_SOCKET, SO_PEERCRED, &peer, &length) < 0) {
        close(descriptor);
        return;
    }

    const bool privileged = identity_is_root_account(peer.uid);
    if (!enforce_client_session_limits(table, peer.uid, privileged, &error)) {
        reject_connection(descriptor, error);
        return;
    }

    Session *session = g_new(Session, 1);
    *session = (Session){.table = table, .uid = peer.uid, .privileged = privileged};
    session->client = (RequestClient){send_reply, g_ptr_array_new(), g_get_monotonic_time()};
    session->watches = g_array_new(FALSE, FALSE, sizeof(SessionWatch));
    session->shown = json_object();

    session->channel = wire_channel_new(descriptor, &events, session);
    wire_channel_set_line_limit(session->channel, SESSION_HELLO_MAX);
    session->hello_deadline =
        g_timeout_add_seconds(SESSION_HELLO_DEADLINE, on_hello_deadline, session);
    g_ptr_array_add(table->sessions, session);
}

SessionTable *session_table_new(Agent *agent)
{
    SessionTable *table = g_new0(SessionTable, 1);
    table->agent = agent;
    table->sessions = g_ptr_array_new_with_free_func(client_session_free);
    table->changes = rate_limiter_new();
    table->logins = rate_limiter_new();
    table->review = session_access_review_new(table);
    return table;
}

void session_table_free(SessionTable *table)
{
    if (!table)
        return;

    table->agent->sessions = NULL;
    session_access_review_free(table->review);
    users_free(table->users);
    g_ptr_array_unref(table->sessions);
    rate_limiter_free(table->changes);
    rate_limiter_free(table->logins);
    g_free(table);
}
