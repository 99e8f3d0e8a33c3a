#include "backend/pbs/link.h"

#include "backend/base/error.h"

#include <errno.h>
#include <gio/gio.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <poll.h>

enum { SLEEP_MS = 200, SLOWEST = 4096 /* bytes a second */, UNSENT_MAX = 256 << 10 };
enum { KEEPALIVE_S = 60 };

/* ---- waiting ---- */

PbsDeadline pbs_deadline_after_seconds(guint seconds, const Job *job)
{
    return (PbsDeadline){job, seconds,
                         g_get_monotonic_time() + (gint64)seconds * G_USEC_PER_SEC};
}

void pbs_deadline_extend_for_bytes(PbsDeadline *wait, size_t bytes)
{
    gint64 most = pbs_deadline_after_seconds(wait->seconds, NULL).deadline;
    wait->deadline = MIN(wait->deadline + (gint64)bytes * G_USEC_PER_SEC / SLOWEST, most);
}

gboolean pbs_deadline_check_may_continue(const PbsDeadline *wait, GError **error)
{
    if (g_get_monotonic_time() > wait->deadline)
        return wire_fail(
            error, WIRE_ERROR_TIMEOUT,
            "the server has not answered for %u s: check the server and the network",
            wait->seconds);
    return job_may_continue(wait->job, error);
}

void pbs_link_poll_socket(const PbsLink *link, short events, int wake)
{
    struct pollfd files[] = {{link->socket, events}, {wake, POLLIN}};
    (void)poll(files, G_N_ELEMENTS(files), SLEEP_MS);
}

/* ---- TLS ---- */

typedef struct {
    PbsLink base;
    GSocketConnection *connection;
    SSL *ssl;
} Tls;

/* Converts an OpenSSL result to a byte count, 0 if the call would block, or -1 and an error. */
static gssize map_ssl_result(Tls *tls, int result, GError **error)
{
    int reason = errno, state = SSL_get_error(tls->ssl, result);
    if (result > 0)
        return result;
    if (state == SSL_ERROR_WANT_READ || state == SSL_ERROR_WANT_WRITE) {
        tls->base.events = state == SSL_ERROR_WANT_READ ? POLLIN : POLLOUT;
        return 0;
    }

    const char *cause =
        state == SSL_ERROR_SSL ? ERR_reason_error_string(ERR_peek_error()) : NULL;
    if (cause)
        wire_error_set(error, WIRE_ERROR_UNAVAILABLE, "TLS failed: %s", cause);
    else if (state == SSL_ERROR_SYSCALL && reason != 0)
        wire_error_set(error, WIRE_ERROR_UNAVAILABLE, "the connection was cut: %s",
                       g_strerror(reason));
    else
        wire_error_set(error, WIRE_ERROR_UNAVAILABLE, "the connection was cut");
    ERR_clear_error();
    return -1;
}

static gssize tls_read(PbsLink *link, void *data, size_t length, GError **error)
{
    Tls *tls = (Tls *)link;
    ERR_clear_error();
    return map_ssl_result(tls, SSL_read(tls->ssl, data, (int)MIN(length, G_MAXINT)), error);
}

static gssize tls_write(PbsLink *link, const void *data, size_t length, GError **error)
{
    Tls *tls = (Tls *)link;
    ERR_clear_error();
    return map_ssl_result(tls, SSL_write(tls->ssl, data, (int)MIN(length, G_MAXINT)), error);
}

static void tls_close(PbsLink *link)
{
    Tls *tls = (Tls *)link;
    if (tls->ssl && SSL_is_init_finished(tls->ssl))
        (void)SSL_shutdown(tls->ssl);

    SSL_free(tls->ssl);
    ERR_clear_error();
    g_object_unref(tls->connection);
    g_free(tls);
}

void pbs_link_close(PbsLink *link)
{
    if (link)
        link->close(link);
}

/* HTTP delimits each response, so an EOF without a TLS shutdown is acceptable. */
static SSL *new_ssl(int socket, const char *host, gboolean pinned)
{
    SSL_CTX *context = SSL_CTX_new(TLS_client_method());
    gboolean ok = context && SSL_CTX_set_min_proto_version(context, TLS1_2_VERSION) &&
                  (pinned || SSL_CTX_set_default_verify_paths(context));
    SSL *ssl = ok ? SSL_new(context) : NULL;
    SSL_CTX_free(context);

    g_autofree char *name = g_strdup(host);
    if (!ssl || !SSL_set_fd(ssl, socket) || !SSL_set1_host(ssl, host) ||
        (!g_hostname_is_ip_address(host) && !SSL_set_tlsext_host_name(ssl, name))) {
        SSL_free(ssl);
        return NULL;
    }

    (void)SSL_set_options(ssl, SSL_OP_IGNORE_UNEXPECTED_EOF | SSL_OP_NO_RENEGOTIATION);
    (void)SSL_set_mode(ssl, SSL_MODE_ENABLE_PARTIAL_WRITE);
    return ssl;
}

static gboolean check_certificate(const SSL *ssl, const char *fingerprint, GError **error)
{
    guint8 digest[EVP_MAX_MD_SIZE];
    unsigned length = 0;
    const X509 *certificate = SSL_get0_peer_certificate(ssl);
    if (!certificate || !X509_digest(certificate, EVP_sha256(), digest, &length))
        return wire_fail(error, WIRE_ERROR_UNAVAILABLE, "the server presented no certificate");

    g_autoptr(GString) seen = g_string_new(NULL);
    for (unsigned i = 0; i < length; i++)
        g_string_append_printf(seen, "%s%02x", i ? ":" : "", digest[i]);

    long verdict = SSL_get_verify_result(ssl);
    if (fingerprint ? g_ascii_strcasecmp(fingerprint, seen->str) == 0 : verdict == X509_V_OK)
        return TRUE;
    return wire_fail_field(error, WIRE_ERROR_UNAVAILABLE, "fingerprint",
                           "the server's certificate has the fingerprint %s, %s%s. If the "
                           "server's dashboard shows the same, give it as --fingerprint to "
                           "'gantry storage add' or 'gantry storage set'",
                           seen->str,
                           fingerprint ? "not the one that was given" : "and is not trusted: ",
                           fingerprint ? "" : X509_verify_cert_error_string(verdict));
}

/* Limits unsent data in the kernel, so that write() progress reflects what the network has
 * carried. Keepalives stop routers from dropping a session that is idle for hours. */
static void set_socket_options(GSocket *socket)
{
    g_socket_set_keepalive(socket, TRUE);
    (void)g_socket_set_option(socket, IPPROTO_TCP, TCP_KEEPIDLE, KEEPALIVE_S, NULL);
    (void)g_socket_set_option(socket, IPPROTO_TCP, TCP_NODELAY, 1, NULL);
    (void)g_socket_set_option(socket, IPPROTO_TCP, TCP_NOTSENT_LOWAT, UNSENT_MAX, NULL);
}

PbsLink *pbs_link_connect_tls(const char *server, const char *fingerprint, guint seconds,
                              const Job *job, GError **error)
{
    g_autoptr(GError) failure = NULL;
    g_autoptr(GSocketClient) client = g_socket_client_new();
    g_socket_client_set_timeout(client, seconds);
    g_socket_client_set_enable_proxy(client, FALSE);

    g_autoptr(GSocketConnectable) address = g_network_address_parse(server, PBS_PORT, &failure);
    GSocketConnection *connection = NULL;
    if (address)
        connection = g_socket_client_connect(client, address, NULL, &failure);
    if (!connection)
        return wire_fail_null(error, WIRE_ERROR_UNAVAILABLE, "the server can't be reached: %s",
                              failure ? failure->message : "no address");
    GSocket *socket = g_socket_connection_get_socket(connection);
    set_socket_options(socket);

    Tls *tls = g_new(Tls, 1);
    *tls = (Tls){{tls_read, tls_write, tls_close, g_socket_get_fd(socket)}, connection};
    g_autoptr(PbsLink) link = &tls->base;
    tls->ssl = new_ssl(link->socket, g_network_address_get_hostname(G_NETWORK_ADDRESS(address)),
                       fingerprint != NULL);
    if (!tls->ssl)
        return wire_fail_null(error, WIRE_ERROR_UNAVAILABLE, "cannot set up TLS");

    const PbsDeadline wait = pbs_deadline_after_seconds(seconds, job);
    gssize done;
    ERR_clear_error();
    while ((done = map_ssl_result(tls, SSL_connect(tls->ssl), error)) == 0 &&
           pbs_deadline_check_may_continue(&wait, error))
        pbs_link_poll_socket(link, link->events, -1);
    if (done <= 0)
        return NULL;

    if (!check_certificate(tls->ssl, fingerprint, error))
        return NULL;
    return g_steal_pointer(&link);
}
