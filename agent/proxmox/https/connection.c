#include "agent/proxmox/https/connection.h"

#include "agent/proxmox/https/head.h"
#include "agent/proxmox/https/upload.h"
#include "agent/proxmox/https/websocket.h"
#include "backend/base/io.h"
#include "backend/wire/message.h"

#include <event2/buffer.h>
#include <event2/bufferevent_ssl.h>
#include <event2/event.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <openssl/ssl.h>
#include <string.h>
#include <sys/socket.h>

enum {
    IDLE_SECONDS = 120,
    WHOLE_SECONDS = 60,   /* max. time to receive a request, from first byte to last */
    LINGER_SECONDS = 2,   /* max. idle time while discarding input in a lingering close */
    LINGER_MAX = 1 << 28, /* bytes of discarded input */
    LINGER_PIECE = 64 << 10,
};

typedef enum { HEAD, BODY, WORK, ENDING } Stage;

struct ApiConnection {
    struct bufferevent *channel; /* NULL once the client has disconnected */
    char *address;
    ApiConnectionRequest request;
    gpointer user;
    Stage stage;
    gint64 begun; /* arrival of the request's first byte; 0: none yet */
    ApiHttpHeaders head;
    struct bufferevent *pipe; /* passes an upload's body to the worker */
    int upload;               /* read end of `pipe`, used by the worker */
    guint64 left;             /* upload bytes still to come */
    struct event *linger;
    guint64 thrown;
    gint gone; /* atomic */
};

static void end_connection(ApiConnection *connection)
{
    g_atomic_int_set(&connection->gone, 1);
    g_clear_pointer(&connection->pipe, bufferevent_free);
    g_clear_pointer(&connection->linger, event_free);
    g_clear_pointer(&connection->channel, bufferevent_free);

    if (connection->stage == WORK)
        return; /* api_connection_send_reply() frees the connection */

    api_http_headers_clear(&connection->head);
    g_free(connection->address);
    g_free(connection);
}

/* ---- answers ---- */

static void on_closing_socket_readable(evutil_socket_t socket, short what, void *user)
{
    ApiConnection *connection = user;
    static char piece[LINGER_PIECE];
    ssize_t got = what & EV_TIMEOUT ? 0 : recv(socket, piece, sizeof piece, MSG_DONTWAIT);
    connection->thrown += (guint64)MAX(got, 0);
    if (got <= 0 || connection->thrown > LINGER_MAX)
        end_connection(connection);
}

/* Starts a lingering close after the last reply. Closing while input still arrives could make
 * the client lose the reply. */
static void begin_lingering_close(ApiConnection *connection)
{
    const struct timeval pause = {.tv_sec = LINGER_SECONDS};
    struct bufferevent *channel = connection->channel;
    SSL *tls = bufferevent_openssl_get_ssl(channel);

    (void)bufferevent_disable(channel, EV_READ | EV_WRITE);
    SSL_set_shutdown(tls, SSL_RECEIVED_SHUTDOWN);
    (void)SSL_shutdown(tls);
    (void)shutdown(bufferevent_getfd(channel), SHUT_WR);

    connection->linger =
        event_new(bufferevent_get_base(channel), bufferevent_getfd(channel),
                  EV_READ | EV_PERSIST, on_closing_socket_readable, connection);
    (void)event_add(connection->linger, &pause);
}

static void unref_body_bytes(const void *data, size_t length, void *body)
{
    g_bytes_unref(body);
}

/* TLS writes 16 KiB at a time. On a corked socket, the kernel merges those into large
 * packets. */
static void set_cork(const ApiConnection *connection, int corked)
{
    (void)setsockopt(bufferevent_getfd(connection->channel), IPPROTO_TCP, TCP_CORK, &corked,
                     sizeof corked);
}

static void send_reply(ApiConnection *connection, const ApiReply *reply)
{
    struct evbuffer *output = bufferevent_get_output(connection->channel);
    gsize length;
    const void *data = g_bytes_get_data(reply->body, &length);
    gboolean keep = connection->head.keep && reply->status < 400;

    set_cork(connection, TRUE);
    /* Some clients compare the Content-Type exactly. */
    (void)evbuffer_add_printf(output,
                              "HTTP/1.1 %u %s\r\n"
                              "Content-Type: %s\r\n"
                              "%sContent-Length: %zu\r\n"
                              "Cache-Control: no-store\r\n"
                              "Connection: %s\r\n\r\n",
                              reply->status, reply->reason,
                              reply->type ? reply->type : "application/json;charset=UTF-8",
                              reply->packed ? "Content-Encoding: gzip\r\n" : "", length,
                              keep ? "keep-alive" : "close");

    if (g_strcmp0(connection->head.verb, "HEAD") != 0)
        (void)evbuffer_add_reference(output, data, length, unref_body_bytes,
                                     g_bytes_ref(reply->body));

    connection->stage = keep ? HEAD : ENDING;
}

/* ---- requests ---- */

static ApiRequest *build_request(const ApiConnection *connection, const char *body,
                                 gsize length)
{
    static const char *const roots[] = {"/api2/json", "/api2/extjs"};
    const ApiHttpHeaders *head = &connection->head;
    const char *target = head->target;
    for (size_t i = 0; i < G_N_ELEMENTS(roots); i++)
        if (g_str_has_prefix(target, roots[i])) {
            target += strlen(roots[i]);
            break;
        }

    const char *mark = strchr(target, '?');
    ApiRequest *request = g_new0(ApiRequest, 1);
    request->verb = g_strdup(head->verb);
    request->path = mark ? g_strndup(target, (gsize)(mark - target)) : g_strdup(target);
    request->address = g_strdup(connection->address);
    request->csrf = g_strdup(api_http_headers_lookup(head, "csrfpreventiontoken"));

    const char *type = api_http_headers_lookup(head, "content-type");
    request->body = connection->upload;
    request->boundary = request->body < 0 ? NULL : api_upload_get_multipart_boundary(type);
    request->length = head->length;
    request->params =
        api_http_parse_params(mark ? mark + 1 : NULL, request->boundary ? NULL : type, body,
                              length, &request->refusal);

    api_http_parse_credentials(api_http_headers_lookup(head, "authorization"),
                               api_http_headers_lookup(head, "cookie"), &request->credentials);
    const char *codings = api_http_headers_lookup(head, "accept-encoding");
    request->unpacks = codings && strstr(codings, "gzip") != NULL;

    const char *who = api_credentials_get_token_or_ticket(&request->credentials);
    request->upgrade = api_websocket_handshake_reply(head);
    if (who && length == 0 && !request->upgrade && strcmp(head->verb, "GET") == 0)
        request->question = g_strdup_printf("%s\n%s\n%d", who, target, request->unpacks);
    return request;
}

static gboolean is_upload(const ApiHttpHeaders *head)
{
    g_autofree char *boundary =
        api_upload_get_multipart_boundary(api_http_headers_lookup(head, "content-type"));
    return boundary && strcmp(head->verb, "POST") == 0;
}

/* Reads from the client no faster than the worker consumes the data. */
static void pump_upload(struct bufferevent *unused, void *user)
{
    ApiConnection *connection = user;
    struct evbuffer *input = bufferevent_get_input(connection->channel),
                    *output = bufferevent_get_output(connection->pipe);
    size_t length = MIN(evbuffer_get_length(input), connection->left);

    if (evbuffer_get_length(output) < API_BODY_MAX) {
        connection->left -= length;
        (void)evbuffer_remove_buffer(input, output, length);
        (void)bufferevent_enable(connection->channel, EV_READ);
    } else {
        (void)bufferevent_disable(connection->channel, EV_READ);
    }
}

static void begin_upload(ApiConnection *connection)
{
    int ends[2];
    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends) < 0) {
        api_connection_refuse(connection, 503, "too many requests");
        return;
    }

    (void)evutil_make_socket_nonblocking(ends[0]);
    connection->pipe = bufferevent_socket_new(bufferevent_get_base(connection->channel),
                                              ends[0], BEV_OPT_CLOSE_ON_FREE);
    bufferevent_setcb(connection->pipe, NULL, pump_upload, NULL, connection);

    connection->upload = ends[1];
    connection->left = connection->head.length;
    connection->head.keep = FALSE;
    connection->stage = WORK;

    pump_upload(NULL, connection);
    connection->request(connection, build_request(connection, "", 0), connection->user);
}

/* Returns FALSE if the header is incomplete or was rejected. */
static gboolean read_request_header(ApiConnection *connection)
{
    struct evbuffer *input = bufferevent_get_input(connection->channel);
    const char *reason = "";

    struct evbuffer_ptr mark = evbuffer_search(input, "\r\n\r\n", 4, NULL);
    size_t length = mark.pos < 0 ? evbuffer_get_length(input) : (size_t)mark.pos;
    if (length > API_HTTP_HEADERS_MAX) {
        api_connection_refuse(connection, 431, "the request header is too large");
        return FALSE;
    }
    if (mark.pos < 0)
        return FALSE;

    api_http_headers_clear(&connection->head);
    const char *text = (const char *)evbuffer_pullup(input, (ev_ssize_t)length + 4);
    guint status = api_http_headers_parse(text, length, &connection->head, &reason);
    (void)evbuffer_drain(input, length + 4);
    if (!status && connection->head.length > API_BODY_MAX && !is_upload(&connection->head)) {
        status = 413;
        reason = "the body is too large";
    }

    if (status)
        api_connection_refuse(connection, status, reason);
    else if (connection->head.waits && connection->head.length > 0)
        (void)evbuffer_add_printf(bufferevent_get_output(connection->channel),
                                  "HTTP/1.1 100 Continue\r\n\r\n");
    return !status;
}

/* Skips empty lines between two requests. */
static gboolean has_buffered_http_request_bytes(ApiConnection *connection)
{
    struct evbuffer *input = bufferevent_get_input(connection->channel);
    while (evbuffer_get_length(input) >= 2 && memcmp(evbuffer_pullup(input, 2), "\r\n", 2) == 0)
        (void)evbuffer_drain(input, 2);
    if (evbuffer_get_length(input) == 0)
        return FALSE;

    if (!connection->begun)
        connection->begun = g_get_monotonic_time();
    return TRUE;
}

static void on_readable(struct bufferevent *channel, void *user)
{
    ApiConnection *connection = user;
    struct evbuffer *input = bufferevent_get_input(channel);
    if (connection->stage == HEAD && has_buffered_http_request_bytes(connection) &&
        read_request_header(connection))
        connection->stage = BODY;

    if (connection->pipe) {
        pump_upload(NULL, connection);
    } else if (connection->stage == BODY && is_upload(&connection->head)) {
        begin_upload(connection);
    } else if (connection->stage == BODY &&
               evbuffer_get_length(input) >= connection->head.length) {
        gsize length = (gsize)connection->head.length;
        g_autofree char *body = g_malloc0(length + 1);
        (void)evbuffer_remove(input, body, length);
        connection->stage = WORK;
        connection->begun = 0;
        connection->request(connection, build_request(connection, body, length),
                            connection->user);
    } else if (connection->begun && connection->stage <= BODY &&
               connection->begun + (gint64)WHOLE_SECONDS * G_USEC_PER_SEC <
                   g_get_monotonic_time()) {
        api_connection_refuse(connection, 408, "timed out reading the request");
    }
}

static void on_output_written(struct bufferevent *channel, void *user)
{
    ApiConnection *connection = user;
    set_cork(connection, FALSE);
    /* Close only if the output is empty: this callback may be for an earlier "100 Continue",
     * with the reply still unsent. */
    if (connection->stage == ENDING && !connection->linger &&
        evbuffer_get_length(bufferevent_get_output(channel)) == 0)
        begin_lingering_close(connection);
}

static void on_connection_event(struct bufferevent *channel, short what, void *user)
{
    if (!(what & BEV_EVENT_CONNECTED))
        end_connection(user);
}

/* ---- public functions ---- */

void api_connection_start(struct bufferevent *channel, const char *address,
                          ApiConnectionRequest request, gpointer user)
{
    const struct timeval idle = {.tv_sec = IDLE_SECONDS};
    ApiConnection *connection = g_new0(ApiConnection, 1);
    *connection = (ApiConnection){.channel = channel,
                                  .address = g_strdup(address),
                                  .request = request,
                                  .user = user,
                                  .upload = -1};

    bufferevent_setcb(channel, on_readable, on_output_written, on_connection_event, connection);
    bufferevent_setwatermark(channel, EV_READ, 0, API_HTTP_HEADERS_MAX + API_BODY_MAX);
    /* Raise the write size, or a large reply would take one loop iteration per 16 KiB. */
    (void)bufferevent_set_max_single_write(channel, 1 << 20);
    bufferevent_set_timeouts(channel, &idle, &idle);
    (void)bufferevent_enable(channel, EV_READ | EV_WRITE);
}

void api_connection_send_reply(ApiConnection *connection, const ApiReply *reply)
{
    connection->stage = ENDING;
    g_clear_pointer(&connection->pipe, bufferevent_free);
    io_close(&connection->upload);
    if (!connection->channel) {
        end_connection(connection);
        return;
    }

    send_reply(connection, reply);
    if (connection->stage == HEAD)
        on_readable(connection->channel, connection); /* a pipelined request */
}

void api_connection_refuse(ApiConnection *connection, guint status, const char *reason)
{
    g_autoptr(json_t) body =
        json_pack("{s:n,s:o}", "data", "message", json_sprintf("%s\n", reason));
    char *text = json_dumps(body, JSON_COMPACT);
    ApiReply reply = {.status = status,
                      .reason = g_strdup(reason),
                      .body = g_bytes_new_with_free_func(text, strlen(text), free, text)};
    api_connection_send_reply(connection, &reply);
    api_reply_clear(&reply);
}

struct bufferevent *api_connection_steal_channel(ApiConnection *connection)
{
    if (connection->channel)
        set_cork(connection, FALSE);
    struct bufferevent *channel = g_steal_pointer(&connection->channel);
    connection->stage = ENDING;
    end_connection(connection);
    return channel;
}

gboolean api_connection_is_open(const ApiConnection *connection)
{
    return !g_atomic_int_get(&connection->gone);
}
