/* The HTTP/1.1 client. */
#include "backend/pbs/http.h"

#include "backend/base/error.h"

#include <string.h>

enum { LINE_BYTES = 4096, HEADERS_MAX = 100, ERROR_BODY_MAX = 64 << 10, PIECE = 64 << 10 };

void pbs_response_clear(PbsResponse *response)
{
    g_clear_pointer(&response->body, g_byte_array_unref);
    response->status = 0;
}

guint8 *pbs_response_grow_body(PbsResponse *response, const PbsRequest *request, guint64 length,
                               GError **error)
{
    const size_t max = response->status == 200 ? request->max : ERROR_BODY_MAX;
    const guint before = response->body->len;
    if (before > max || length > max - before)
        return wire_fail_null(error, WIRE_ERROR_UNAVAILABLE,
                              "the server's reply is longer than the limit of %zu bytes", max);
    return g_byte_array_set_size(response->body, before + (guint)length)->data + before;
}

typedef struct {
    PbsLink *link;
    const PbsRequest *request;
    PbsResponse *answer;
    PbsDeadline wait;
    char line[LINE_BYTES];
} Exchange;

static gboolean fail_not_http(GError **error)
{
    return wire_fail(
        error, WIRE_ERROR_UNAVAILABLE,
        "the server's answer is not HTTP: is this a Proxmox Backup Server's port?");
}

static gboolean transfer_bytes(Exchange *exchange, gboolean sending, void *data, size_t length,
                               GError **error)
{
    PbsLink *link = exchange->link;
    for (guint8 *at = data; length > 0;) {
        gssize moved;
        if (sending)
            moved = link->write(link, at, length, error);
        else
            moved = link->read(link, at, length, error);
        if (moved < 0 || !pbs_deadline_check_may_continue(&exchange->wait, error))
            return FALSE;

        if (moved == 0)
            pbs_link_poll_socket(link, link->events, -1);
        at += moved;
        length -= (size_t)moved;
    }
    return TRUE;
}

/* Reads byte by byte from the TLS buffer: after an upgrade, the next byte belongs to HTTP/2. */
static gboolean read_line(Exchange *exchange, GError **error)
{
    for (char *at = exchange->line; at < exchange->line + sizeof exchange->line; at++) {
        if (!transfer_bytes(exchange, FALSE, at, 1, error))
            return FALSE;
        if (*at == '\n') {
            *at = '\0';
            (void)g_strchomp(exchange->line);
            return TRUE;
        }
    }
    return fail_not_http(error);
}

/* The buffer grows with the data received, not with the announced length. */
static gboolean read_body(Exchange *exchange, guint64 length, GError **error)
{
    for (size_t piece; (piece = MIN(length, PIECE)) > 0; length -= piece) {
        guint8 *buffer =
            pbs_response_grow_body(exchange->answer, exchange->request, piece, error);
        if (!buffer || !transfer_bytes(exchange, FALSE, buffer, piece, error))
            return FALSE;
        pbs_deadline_extend_for_bytes(&exchange->wait, piece);
    }
    return TRUE;
}

/* Reads headers up to the empty line. *length is unchanged if there is no Content-Length. */
static gboolean read_headers(Exchange *exchange, guint64 *length, gboolean *chunked,
                             GError **error)
{
    char *name = exchange->line;
    for (int count = 0; count < HEADERS_MAX; count++) {
        if (!read_line(exchange, error))
            return FALSE;

        char *value = strchr(name, ':');
        if (!value)
            return !*name || fail_not_http(error);
        *value++ = '\0';
        (void)g_strstrip(value);

        if (g_ascii_strcasecmp(name, "Transfer-Encoding") == 0)
            *chunked = g_ascii_strcasecmp(value, "chunked") == 0;
        else if (g_ascii_strcasecmp(name, "Content-Length") == 0 &&
                 !g_ascii_string_to_unsigned(value, 10, 0, G_MAXUINT64, length, NULL))
            break;
    }
    return fail_not_http(error);
}

static gboolean read_chunks(Exchange *exchange, GError **error)
{
    guint64 length = 0;
    gboolean chunked = FALSE;
    while (read_line(exchange, error)) {
        *strchrnul(exchange->line, ';') = '\0';
        if (!g_ascii_string_to_unsigned(exchange->line, 16, 0, G_MAXUINT64, &length, NULL))
            return fail_not_http(error);
        if (length == 0)
            return read_headers(exchange, &length, &chunked, error);

        if (!read_body(exchange, length, error) || !read_line(exchange, error))
            return FALSE;
        if (*exchange->line)
            return fail_not_http(error);
    }
    return FALSE;
}

static gboolean read_response(Exchange *exchange, GError **error)
{
    guint64 length = 0;
    gboolean chunked = FALSE;
    if (!read_line(exchange, error))
        return FALSE;
    if (!g_regex_match_simple("^HTTP/1\\.[01] [1-5]\\d\\d( |$)", exchange->line, G_REGEX_RAW,
                              0))
        return fail_not_http(error);
    exchange->answer->status = (guint)g_ascii_strtoull(strchr(exchange->line, ' '), NULL, 10);

    if (!read_headers(exchange, &length, &chunked, error))
        return FALSE;

    if (exchange->answer->status == 101)
        return TRUE;
    if (chunked)
        return read_chunks(exchange, error);
    return read_body(exchange, length, error);
}

gboolean pbs_http_call(PbsLink *link, const PbsRequest *request, const char *headers,
                       const Job *job, PbsResponse *response, GError **error)
{
    Exchange exchange = {link, request, response,
                         pbs_deadline_after_seconds(request->seconds, job)};

    g_autoptr(GString) text = g_string_new(NULL);
    g_string_printf(text, "%s %s HTTP/1.1\r\nHost: %s\r\nUser-Agent: gantry\r\n%s",
                    request->method, request->path, request->host, headers);
    if (request->body)
        g_string_append_printf(text, "Content-Type: %s\r\nContent-Length: %zu\r\n",
                               request->type, g_bytes_get_size(request->body));
    g_string_append(text, "\r\n");
    if (request->body)
        g_string_append_len(text, g_bytes_get_data(request->body, NULL),
                            (gssize)g_bytes_get_size(request->body));

    response->body = g_byte_array_new();
    return transfer_bytes(&exchange, TRUE, text->str, text->len, error) &&
           read_response(&exchange, error);
}
