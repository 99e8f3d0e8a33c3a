#include "backend/peer/stream.h"

#include "backend/base/error.h"
#include "backend/base/text.h"
#include "backend/wire/message.h"

#include <errno.h>
#include <glib-unix.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <poll.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

struct PeerStream {
    int socket;
    SSL *ssl;
    GString *input; /* received, but not yet consumed as lines */
    /* Used during the handshake. */
    const char *local_node;
    const char *identity; /* client only */
    PeerKey key;
    PeerKeyFinder find; /* server only */
    gpointer user;
    char *client;
};

enum { SLICE = 200 /* ms between checks for cancellation */ };

/* ---- OpenSSL's PSK callbacks ---- */

static SSL_SESSION *psk_session_new(SSL *ssl, const PeerKey *key)
{
    static const unsigned char aes_128_gcm_sha256[] = {0x13, 0x01};
    const SSL_CIPHER *cipher = SSL_CIPHER_find(ssl, aes_128_gcm_sha256);
    SSL_SESSION *session = SSL_SESSION_new();
    if (cipher && session &&
        SSL_SESSION_set1_master_key(session, key->bytes, sizeof key->bytes) &&
        SSL_SESSION_set_cipher(session, cipher) &&
        SSL_SESSION_set_protocol_version(session, TLS1_3_VERSION))
        return session;

    SSL_SESSION_free(session);
    return NULL;
}

static int on_psk_use_session(SSL *ssl, const EVP_MD *digest, const unsigned char **identity,
                              size_t *length, SSL_SESSION **session)
{
    const PeerStream *stream = SSL_get_app_data(ssl);
    *session = psk_session_new(ssl, &stream->key);
    *identity = (const unsigned char *)stream->identity;
    *length = strlen(stream->identity);
    return *session != NULL;
}

static int on_psk_find_session(SSL *ssl, const unsigned char *identity, size_t length,
                               SSL_SESSION **session)
{
    PeerStream *stream = SSL_get_app_data(ssl);
    g_autofree char *client =
        peer_identity_extract_client_name((const char *)identity, length, stream->local_node);

    *session = NULL;
    if (client && stream->find(client, &stream->key, stream->user)) {
        *session = psk_session_new(ssl, &stream->key);
        text_replace_owned(&stream->client, g_steal_pointer(&client));
    }
    return 1; /* without a PSK session the handshake fails later: there is no certificate */
}

static SSL_CTX *create_tls_context(gboolean server)
{
    SSL_CTX *context = SSL_CTX_new(server ? TLS_server_method() : TLS_client_method());
    if (!context)
        return NULL;

    (void)SSL_CTX_set_min_proto_version(context, TLS1_3_VERSION);
    (void)SSL_CTX_set_ciphersuites(context, "TLS_AES_128_GCM_SHA256");
    (void)SSL_CTX_set_num_tickets(context, 0);
    (void)SSL_CTX_set_session_cache_mode(context, SSL_SESS_CACHE_OFF);
    (void)SSL_CTX_set_mode(context, SSL_MODE_ENABLE_PARTIAL_WRITE |
                                        SSL_MODE_ACCEPT_MOVING_WRITE_BUFFER |
                                        SSL_MODE_RELEASE_BUFFERS);
    (void)SSL_CTX_set_options(context, SSL_OP_NO_RENEGOTIATION);

    if (server) {
        SSL_CTX_set_psk_find_session_callback(context, on_psk_find_session);
    } else {
        SSL_CTX_set_verify(context, SSL_VERIFY_PEER, NULL); /* no certificate is trusted */
        SSL_CTX_set_psk_use_session_callback(context, on_psk_use_session);
    }
    return context;
}

/* ---- waiting ---- */

/* Returns TRUE if the OpenSSL call that returned `result` must wait for the socket. */
static gboolean tls_would_block(const PeerStream *stream, int result)
{
    int want = SSL_get_error(stream->ssl, result);
    return want == SSL_ERROR_WANT_READ || want == SSL_ERROR_WANT_WRITE;
}

/* Sets the error for a broken connection from OpenSSL's error queue, or else from errno. */
static gboolean fail_connection(GError **error)
{
    const char *text = errno ? g_strerror(errno) : "the other node hung up";
    unsigned long reason = ERR_get_error();
    if (reason && ERR_GET_LIB(reason) == ERR_LIB_SSL)
        text = ERR_reason_error_string(reason);
    ERR_clear_error();
    return wire_fail(error, WIRE_ERROR_UNREACHABLE, "the connection broke: %s", text);
}

/* Waits until the OpenSSL call that returned `result` can be repeated. Fails if it cannot. */
static gboolean wait_for_tls(const PeerStream *stream, int result, gint64 deadline,
                             const PeerCancellation *cancellation, GError **error)
{
    if (!tls_would_block(stream, result))
        return fail_connection(error);

    int want = SSL_get_error(stream->ssl, result);
    short events = want == SSL_ERROR_WANT_READ ? POLLIN : POLLOUT;
    for (;;) {
        struct pollfd poll_one = {stream->socket, events, 0};
        int slice = SLICE;
        if (deadline) {
            gint64 left = (deadline - g_get_monotonic_time()) / 1000;
            if (left <= 0)
                return wire_fail(error, WIRE_ERROR_TIMEOUT, "the other node does not answer");
            slice = (int)MIN(left, SLICE);
        }
        if (cancellation && cancellation->cancelled &&
            cancellation->cancelled(cancellation->user))
            return wire_fail(error, WIRE_ERROR_CANCELLED, "it was cancelled");

        int ready = poll(&poll_one, 1, slice);
        if (ready > 0)
            return TRUE;
        if (ready < 0 && errno != EINTR)
            return wire_fail_errno(error, WIRE_ERROR_FAILED, "cannot poll the connection");
    }
}

static gint64 deadline_after_seconds(guint seconds)
{
    return seconds ? g_get_monotonic_time() + (gint64)seconds * G_USEC_PER_SEC : 0;
}

/* ---- setup and teardown ---- */

static void set_socket_options(int socket)
{
    int on = 1, idle = PEER_SILENCE / 4, count = 3;
    unsigned silence = PEER_SILENCE * 1000;

    g_unix_set_fd_nonblocking(socket, TRUE, NULL);
    (void)setsockopt(socket, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
    (void)setsockopt(socket, SOL_SOCKET, SO_KEEPALIVE, &on, sizeof on);
    (void)setsockopt(socket, IPPROTO_TCP, TCP_KEEPIDLE, &idle, sizeof idle);
    (void)setsockopt(socket, IPPROTO_TCP, TCP_KEEPINTVL, &idle, sizeof idle);
    (void)setsockopt(socket, IPPROTO_TCP, TCP_KEEPCNT, &count, sizeof count);
    (void)setsockopt(socket, IPPROTO_TCP, TCP_USER_TIMEOUT, &silence, sizeof silence);
}

static PeerStream *stream_new(int socket, gboolean server, GError **error)
{
    g_autoptr(PeerStream) stream = g_new0(PeerStream, 1);
    stream->socket = socket;
    stream->input = g_string_new(NULL);

    SSL_CTX *context = create_tls_context(server);
    stream->ssl = context ? SSL_new(context) : NULL;
    SSL_CTX_free(context);
    set_socket_options(socket);
    if (!stream->ssl || SSL_set_fd(stream->ssl, socket) != 1)
        return wire_fail_null(error, WIRE_ERROR_INTERNAL,
                              "OpenSSL cannot create a TLS 1.3 connection");

    SSL_set_app_data(stream->ssl, stream);
    return g_steal_pointer(&stream);
}

/* Detects a disconnect. OpenSSL 3 reports a peer that gave up waiting as a protocol error. */
static gboolean is_tls_disconnect_error(unsigned long problem)
{
    return ERR_GET_LIB(problem) == ERR_LIB_SYS ||
           ERR_GET_REASON(problem) == SSL_R_UNEXPECTED_EOF_WHILE_READING;
}

static gboolean tls_handshake(PeerStream *stream, int (*step)(SSL *), GError **error)
{
    gint64 deadline = deadline_after_seconds(PEER_HANDSHAKE);
    int result;
    ERR_clear_error();
    while ((result = step(stream->ssl)) != 1) {
        if (!tls_would_block(stream, result)) {
            gboolean tls = SSL_get_error(stream->ssl, result) == SSL_ERROR_SSL &&
                           !is_tls_disconnect_error(ERR_peek_error());
            ERR_clear_error();
            return wire_fail(error, tls ? WIRE_ERROR_AUTH : WIRE_ERROR_UNREACHABLE,
                             tls ? "the nodes do not have the same cluster key "
                                   "(/etc/corosync/authkey), or they disagree on a node's name"
                                 : "the other node hung up during the TLS handshake");
        }
        if (!wait_for_tls(stream, result, deadline, NULL, error))
            return FALSE;
    }

    if (SSL_session_reused(stream->ssl)) /* TRUE only if the pre-shared key was used */
        return TRUE;
    return wire_fail(error, WIRE_ERROR_AUTH,
                     "the other node did not authenticate with the cluster key");
}

PeerStream *peer_stream_new_client(int socket, const char *local_node, const char *server,
                                   const PeerKey *key, GError **error)
{
    g_autoptr(PeerStream) stream = stream_new(socket, FALSE, error);
    g_autofree char *identity = peer_identity_format(local_node, server);
    if (!stream)
        return NULL;

    stream->identity = identity;
    stream->key = *key;
    gboolean ok = tls_handshake(stream, SSL_connect, error);
    stream->identity = NULL;
    OPENSSL_cleanse(&stream->key, sizeof stream->key);
    return ok ? g_steal_pointer(&stream) : NULL;
}

PeerStream *peer_stream_new_server(int socket, const char *local_node, PeerKeyFinder find,
                                   gpointer user, char **client, GError **error)
{
    g_autoptr(PeerStream) stream = stream_new(socket, TRUE, error);
    if (!stream)
        return NULL;

    stream->local_node = local_node;
    stream->find = find;
    stream->user = user;
    gboolean ok = tls_handshake(stream, SSL_accept, error);
    stream->local_node = NULL;
    OPENSSL_cleanse(&stream->key, sizeof stream->key);
    if (!ok)
        return NULL;

    *client = g_steal_pointer(&stream->client);
    return g_steal_pointer(&stream);
}

void peer_stream_free(PeerStream *stream)
{
    if (!stream)
        return;

    if (stream->ssl && SSL_is_init_finished(stream->ssl))
        (void)SSL_shutdown(stream->ssl);
    SSL_free(stream->ssl);
    ERR_clear_error();

    (void)close(stream->socket);
    g_string_free(stream->input, TRUE);
    g_free(stream->client);
    g_free(stream);
}

/* ---- lines ---- */

gboolean peer_stream_send(PeerStream *stream, const json_t *object, guint seconds,
                          GError **error)
{
    gint64 deadline = deadline_after_seconds(seconds);
    g_autofree char *dumped = json_dumps(object, WIRE_DUMP);
    g_autofree char *text = g_strconcat(dumped ? dumped : "{}", "\n", NULL);
    size_t length = strlen(text);

    for (size_t done = 0; done < length;) {
        size_t put = 0;
        errno = 0;
        int result = SSL_write_ex(stream->ssl, text + done, length - done, &put);
        if (result == 1)
            done += put;
        else if (!wait_for_tls(stream, result, deadline, NULL, error))
            return FALSE;
    }
    return TRUE;
}

json_t *peer_parse_json_line(const char *text, size_t length, GError **error)
{
    g_autoptr(json_t) object = json_loadb(text, length, JSON_REJECT_DUPLICATES, NULL);
    if (json_is_object(object))
        return g_steal_pointer(&object);
    return wire_fail_null(error, WIRE_ERROR_PARSE,
                          "the other node sent a line that is not JSON");
}

json_t *peer_stream_receive(PeerStream *stream, guint seconds,
                            const PeerCancellation *cancellation, GError **error)
{
    gint64 deadline = deadline_after_seconds(seconds);
    char piece[4096];
    while (!memchr(stream->input->str, '\n', stream->input->len)) {
        size_t got = 0;
        if (stream->input->len > PEER_LINE_MAX)
            return wire_fail_null(error, WIRE_ERROR_LIMIT,
                                  "the other node sent a line of over %u bytes", PEER_LINE_MAX);

        errno = 0;
        int result = SSL_read_ex(stream->ssl, piece, sizeof piece, &got);
        if (result == 1)
            g_string_append_len(stream->input, piece, (gssize)got);
        else if (!wait_for_tls(stream, result, deadline, cancellation, error))
            return NULL;
    }

    const char *end = memchr(stream->input->str, '\n', stream->input->len);
    size_t length = (size_t)(end - stream->input->str);
    json_t *object = peer_parse_json_line(stream->input->str, length, error);
    g_string_erase(stream->input, 0, (gssize)length + 1);
    return object;
}

/* ---- raw bytes in both directions, after the lines ---- */

/* The buffer holds many TLS records of 16 KiB each, because waking the next process costs more
 * than encrypting a record. */
enum { PIECE = 256 << 10, CHECK_MS = 2000 };

typedef struct {
    PeerStream *stream;
    int descriptor;
    const PeerPumpWatch *watch;
    gboolean tls_wants_out;         /* TLS waits for the socket to become writable */
    gboolean out_ended, out_closed; /* outbound (fd to TLS): EOF was read; EOF was forwarded */
    gboolean in_ended, in_closed;   /* TLS -> descriptor */
    GError *broken;                 /* read error, reported after the preceding data */
    gint64 checked;                 /* time of is_peer_silent()'s last kernel query */
    size_t out_begin, out_end, in_begin, in_end;
    char out[PIECE], in[PIECE];
} Pump;

static void report_relayed_data(const Pump *pump, gboolean in, const char *data, ssize_t size)
{
    if (pump->watch)
        pump->watch->passed(in, data, (gsize)size, pump->watch->user);
}

static gboolean read_fd_into_send_buffer(Pump *pump, GError **error)
{
    ssize_t got = read(pump->descriptor, pump->out, sizeof pump->out);
    if (got > 0) {
        report_relayed_data(pump, FALSE, pump->out, got);
        pump->out_begin = 0;
        pump->out_end = (size_t)got;
    } else if (got == 0 || errno == EPIPE || errno == ECONNRESET || errno == EIO) {
        pump->out_ended = TRUE;
    } else if (errno != EAGAIN && errno != EINTR) {
        return wire_fail_errno(error, WIRE_ERROR_FAILED, "cannot read the data to send");
    }
    return TRUE;
}

static gboolean write_received_data_to_fd(Pump *pump)
{
    ssize_t put =
        write(pump->descriptor, pump->in + pump->in_begin, pump->in_end - pump->in_begin);
    if (put < 0)
        return errno == EAGAIN || errno == EINTR; /* other errors: the local reader is gone */
    report_relayed_data(pump, TRUE, pump->in + pump->in_begin, put);
    pump->in_begin += (size_t)put;
    return TRUE;
}

static void set_cork(const Pump *pump, int on)
{
    (void)setsockopt(pump->stream->socket, IPPROTO_TCP, TCP_CORK, &on, sizeof on);
}

static gboolean flush_output_to_tls(Pump *pump, GError **error)
{
    const gboolean several = pump->out_end - pump->out_begin > SSL3_RT_MAX_PLAIN_LENGTH;
    int result = 1;
    if (several)
        set_cork(pump, 1);

    while (result == 1 && pump->out_begin < pump->out_end) {
        size_t put = 0;
        errno = 0;
        result = SSL_write_ex(pump->stream->ssl, pump->out + pump->out_begin,
                              pump->out_end - pump->out_begin, &put);
        pump->out_begin += put;
    }

    pump->tls_wants_out = SSL_get_error(pump->stream->ssl, result) == SSL_ERROR_WANT_WRITE;
    if (result != 1 && !tls_would_block(pump->stream, result))
        return fail_connection(error);
    if (several)
        set_cork(pump, 0);
    return TRUE;
}

static void fill_input_from_tls(Pump *pump)
{
    int result = 1;
    pump->in_begin = pump->in_end = 0;
    while (result == 1 && pump->in_end < sizeof pump->in) {
        size_t got = 0;
        errno = 0;
        result = SSL_read_ex(pump->stream->ssl, pump->in + pump->in_end,
                             sizeof pump->in - pump->in_end, &got);
        pump->in_end += got;
    }

    if (SSL_get_error(pump->stream->ssl, result) == SSL_ERROR_ZERO_RETURN)
        pump->in_ended = TRUE;
    else if (result != 1 && !tls_would_block(pump->stream, result))
        (void)fail_connection(&pump->broken);
}

static void forward_half_close(Pump *pump)
{
    if (pump->out_ended && pump->out_begin == pump->out_end && !pump->out_closed) {
        (void)SSL_shutdown(pump->stream->ssl);
        pump->out_closed = TRUE;
    }
    if (pump->in_ended && pump->in_begin == pump->in_end && !pump->in_closed) {
        (void)shutdown(pump->descriptor, SHUT_WR);
        pump->in_closed = TRUE;
    }
}

/* Detects a dead peer. TCP_USER_TIMEOUT would also end a connection whose receiver is only
 * waiting for its disk; such a peer still acknowledges window probes. */
static gboolean is_peer_silent(Pump *pump)
{
    struct tcp_info info;
    socklen_t size = sizeof info;
    if (g_get_monotonic_time() < pump->checked + CHECK_MS * G_TIME_SPAN_MILLISECOND)
        return FALSE;
    pump->checked = g_get_monotonic_time();
    return getsockopt(pump->stream->socket, IPPROTO_TCP, TCP_INFO, &info, &size) == 0 &&
           info.tcpi_last_ack_recv >= PEER_SILENCE * 1000 &&
           (info.tcpi_retransmits > 0 || info.tcpi_probes > 1);
}

static gboolean poll_and_relay_once(Pump *pump, GError **error)
{
    gboolean out_full = pump->out_begin < pump->out_end;
    gboolean in_full = pump->in_begin < pump->in_end;
    gboolean buffered = !in_full && !pump->in_ended && SSL_pending(pump->stream->ssl) > 0;
    short tls = (short)((!in_full && !pump->in_ended ? POLLIN : 0) |
                        (out_full && pump->tls_wants_out ? POLLOUT : 0));
    short local =
        (short)((!out_full && !pump->out_ended ? POLLIN : 0) | (in_full ? POLLOUT : 0));
    struct pollfd polls[] = {{tls ? pump->stream->socket : -1, tls, 0},
                             {local ? pump->descriptor : -1, local, 0}};
    gboolean ready = buffered || (out_full && !pump->tls_wants_out);

    if (is_peer_silent(pump))
        return wire_fail(error, WIRE_ERROR_UNREACHABLE, "the connection broke: %s",
                         g_strerror(ETIMEDOUT));
    if (poll(polls, 2, ready ? 0 : CHECK_MS) < 0 && errno != EINTR)
        return wire_fail_errno(error, WIRE_ERROR_FAILED, "cannot poll the connection");

    short seen = polls[1].revents;
    if (!out_full && !pump->out_ended && seen & (POLLIN | POLLHUP | POLLERR) &&
        !read_fd_into_send_buffer(pump, error))
        return FALSE;
    if (in_full && seen & (POLLOUT | POLLHUP | POLLERR) && !write_received_data_to_fd(pump)) {
        pump->out_ended = pump->in_ended = TRUE; /* the local reader has closed its end */
        pump->in_begin = pump->in_end = pump->out_begin = pump->out_end = 0;
    }

    if (pump->out_begin < pump->out_end && !flush_output_to_tls(pump, error))
        return FALSE;
    if (pump->in_begin == pump->in_end && !pump->in_ended && !pump->broken &&
        (buffered || polls[0].revents & (POLLIN | POLLHUP | POLLERR)))
        fill_input_from_tls(pump);

    if (!pump->broken || pump->in_begin < pump->in_end)
        return TRUE;
    return wire_pass(error, &pump->broken);
}

gboolean peer_stream_pump(PeerStream *stream, int descriptor, const PeerPumpWatch *watch,
                          GError **error)
{
    g_autofree Pump *pump = g_new0(Pump, 1);
    pump->stream = stream;
    pump->descriptor = descriptor;
    pump->watch = watch;

    g_unix_set_fd_nonblocking(descriptor, TRUE, NULL);
    (void)setsockopt(stream->socket, IPPROTO_TCP, TCP_USER_TIMEOUT, &(unsigned){0},
                     sizeof(unsigned));

    /* Data that was read beyond the last line begins the byte stream. */
    pump->in_end = MIN(stream->input->len, sizeof pump->in);
    memcpy(pump->in, stream->input->str, pump->in_end);
    g_string_truncate(stream->input, 0);

    do {
        forward_half_close(pump);
        if (pump->out_closed && pump->in_closed)
            return TRUE;
    } while (poll_and_relay_once(pump, error));

    g_clear_error(&pump->broken);
    return FALSE;
}
