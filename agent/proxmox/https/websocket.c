#include "agent/proxmox/https/websocket.h"

#include <string.h>
#include <wslay/wslay.h>

#define ACCEPT_SALT "258EAFA5-E914-47DA-95CA-C5AB0DC85B11" /* RFC 6455, 1.3 */

enum { KEY_LENGTH = 24, SHA1_BYTES = 20, REASON_MAX = 123 };

struct ApiWebsocket {
    wslay_event_context_ptr frames;
    struct evbuffer *output;
    struct evbuffer *input, *content; /* during api_websocket_read() */
    gboolean is_control;              /* the current frame is a control frame */
};

/* ---- the handshake ---- */

/* Whether a field like "keep-alive, Upgrade" has that word. */
static gboolean http_header_has_word(const ApiHttpHeaders *head, const char *name,
                                     const char *word)
{
    const char *value = api_http_headers_lookup(head, name);
    g_auto(GStrv) words = g_strsplit(value ? value : "", ",", 16);
    for (char **one = words; *one; one++)
        if (g_ascii_strcasecmp(g_strstrip(*one), word) == 0)
            return TRUE;
    return FALSE;
}

char *api_websocket_handshake_reply(const ApiHttpHeaders *head)
{
    const char *key = api_http_headers_lookup(head, "sec-websocket-key");
    gboolean binary = http_header_has_word(head, "sec-websocket-protocol", "binary");

    if (!g_str_equal(head->verb, "GET") || !http_header_has_word(head, "upgrade", "websocket"))
        return NULL;
    if (!http_header_has_word(head, "sec-websocket-version", "13"))
        return NULL;
    if (!key || strlen(key) != KEY_LENGTH)
        return NULL;
    if (!binary && api_http_headers_lookup(head, "sec-websocket-protocol"))
        return NULL;

    guint8 digest[SHA1_BYTES];
    gsize size = sizeof digest;
    g_autoptr(GChecksum) checksum = g_checksum_new(G_CHECKSUM_SHA1);
    g_checksum_update(checksum, (const guchar *)key, -1);
    g_checksum_update(checksum, (const guchar *)ACCEPT_SALT, -1);
    g_checksum_get_digest(checksum, digest, &size);
    g_autofree char *proof = g_base64_encode(digest, size);

    return g_strdup_printf("HTTP/1.1 101 Switching Protocols\r\n"
                           "Upgrade: websocket\r\n"
                           "Connection: Upgrade\r\n"
                           "Sec-WebSocket-Accept: %s\r\n%s\r\n",
                           proof, binary ? "Sec-WebSocket-Protocol: binary\r\n" : "");
}

/* ---- frames ---- */

static ssize_t on_recv(wslay_event_context_ptr frames, uint8_t *bytes, size_t length, int flags,
                       void *user)
{
    const ApiWebsocket *socket = user;
    int got = evbuffer_remove(socket->input, bytes, length);
    if (got > 0)
        return got;
    wslay_event_set_error(frames, WSLAY_ERR_WOULDBLOCK);
    return -1;
}

static ssize_t on_wslay_send(wslay_event_context_ptr frames, const uint8_t *bytes,
                             size_t length, int flags, void *user)
{
    const ApiWebsocket *socket = user;
    (void)evbuffer_add(socket->output, bytes, length);
    return (ssize_t)length;
}

static void on_websocket_frame_start(wslay_event_context_ptr frames,
                                     const struct wslay_event_on_frame_recv_start_arg *frame,
                                     void *user)
{
    ApiWebsocket *socket = user;
    socket->is_control = wslay_is_ctrl_frame(frame->opcode);
}

static void on_websocket_frame_chunk(wslay_event_context_ptr frames,
                                     const struct wslay_event_on_frame_recv_chunk_arg *piece,
                                     void *user)
{
    const ApiWebsocket *socket = user;
    if (!socket->is_control && piece->data_length > 0)
        (void)evbuffer_add(socket->content, piece->data, piece->data_length);
}

ApiWebsocket *api_websocket_new(struct evbuffer *output)
{
    static const struct wslay_event_callbacks callbacks = {
        .recv_callback = on_recv,
        .send_callback = on_wslay_send,
        .on_frame_recv_start_callback = on_websocket_frame_start,
        .on_frame_recv_chunk_callback = on_websocket_frame_chunk};

    ApiWebsocket *socket = g_new0(ApiWebsocket, 1);
    socket->output = output;
    if (wslay_event_context_server_init(&socket->frames, &callbacks, socket) != 0)
        g_error("out of memory for a WebSocket");
    wslay_event_config_set_no_buffering(socket->frames, 1);
    return socket;
}

void api_websocket_free(ApiWebsocket *socket)
{
    wslay_event_context_free(socket->frames);
    g_free(socket);
}

gboolean api_websocket_read(ApiWebsocket *socket, struct evbuffer *input,
                            struct evbuffer *content)
{
    socket->input = input;
    socket->content = content;
    gboolean ok = wslay_event_recv(socket->frames) == 0;
    (void)evbuffer_drain(input, evbuffer_get_length(input));
    (void)wslay_event_send(socket->frames);
    return ok && wslay_event_want_read(socket->frames);
}

static void send_frame(ApiWebsocket *socket, uint8_t opcode, const uint8_t *bytes,
                       size_t length)
{
    if (wslay_event_queue_msg(socket->frames,
                              &(struct wslay_event_msg){opcode, bytes, length}) == 0)
        (void)wslay_event_send(socket->frames);
}

void api_websocket_write(ApiWebsocket *socket, struct evbuffer *content)
{
    size_t length = evbuffer_get_length(content);
    if (length > 0)
        send_frame(socket, WSLAY_BINARY_FRAME, evbuffer_pullup(content, -1), length);
    (void)evbuffer_drain(content, length);
}

void api_websocket_ping(ApiWebsocket *socket)
{
    send_frame(socket, WSLAY_PING, NULL, 0);
}

void api_websocket_close(ApiWebsocket *socket, ApiCloseCode code, const char *reason)
{
    const char *end;
    (void)g_utf8_validate(reason, (gssize)MIN(strlen(reason), REASON_MAX), &end);
    if (wslay_event_queue_close(socket->frames, (uint16_t)code, (const uint8_t *)reason,
                                (size_t)(end - reason)) == 0)
        (void)wslay_event_send(socket->frames);
}
