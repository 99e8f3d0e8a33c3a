#include "agent/proxmox/https/head.h"

#include "backend/base/text.h"

#include <string.h>

enum { FIELDS_MAX = 128 };

/* RFC 9110, 5.6.2: the characters of methods and field names. */
static gboolean is_http_token(const char *text)
{
    for (const char *p = text; *p; p++)
        if (!g_ascii_isalnum(*p) && !strchr("!#$%&'*+-.^_`|~", *p))
            return FALSE;
    return *text != '\0';
}

static guint reject_request(const char **reason, guint status, const char *message)
{
    *reason = message;
    return status;
}

static guint read_request_line(const char *line, ApiHttpHeaders *head, const char **reason)
{
    g_auto(GStrv) words = g_strsplit(line, " ", 4);
    if (g_strv_length(words) != 3 || !is_http_token(words[0]) || !*words[1] ||
        strpbrk(words[1], "\r\n"))
        return reject_request(reason, 400, "not an HTTP request");

    head->verb = g_strdup(words[0]);
    head->target = g_strdup(words[1]);
    head->keep = g_str_equal(words[2], "HTTP/1.1");
    if (!head->keep && !g_str_equal(words[2], "HTTP/1.0"))
        return reject_request(reason, 505, "only HTTP/1.1 is supported");
    return 0;
}

static guint parse_header_field(char *line, ApiHttpHeaders *head, const char **reason)
{
    char *colon = strchr(line, ':');
    if (!colon || strpbrk(line, "\r\n"))
        return reject_request(reason, 400, "a header field has no name");
    *colon = '\0';
    if (!is_http_token(line))
        return reject_request(reason, 400, "a header field has an invalid name");

    g_autofree char *name = g_ascii_strdown(line, -1);
    g_autofree char *value = g_strdup(g_strstrip(colon + 1));
    const char *before = g_hash_table_lookup(head->fields, name);
    if (before && g_str_equal(name, "cookie"))
        text_replace_owned(&value, g_strconcat(before, "; ", value, NULL));
    else if (before && g_str_equal(name, "content-length") && !g_str_equal(before, value))
        return reject_request(reason, 400, "the body has two lengths");

    g_hash_table_replace(head->fields, g_steal_pointer(&name), g_steal_pointer(&value));
    return 0;
}

static guint interpret_http_headers(ApiHttpHeaders *head, const char **reason)
{
    const char *length = api_http_headers_lookup(head, "content-length");
    const char *connection = api_http_headers_lookup(head, "connection");
    const char *expect = api_http_headers_lookup(head, "expect");

    if (api_http_headers_lookup(head, "transfer-encoding"))
        return reject_request(reason, 501,
                              "chunked bodies are not supported: send Content-Length");
    if (length && !g_ascii_string_to_unsigned(length, 10, 0, G_MAXINT64, &head->length, NULL))
        return reject_request(reason, 400, "Content-Length is not a number");

    head->waits = expect && g_ascii_strcasecmp(expect, "100-continue") == 0;
    if (connection && g_ascii_strcasecmp(connection, "close") == 0)
        head->keep = FALSE;
    return 0;
}

guint api_http_headers_parse(const char *text, gsize length, ApiHttpHeaders *head,
                             const char **reason)
{
    *head = (ApiHttpHeaders){
        .fields = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, g_free)};
    if (memchr(text, '\0', length))
        return reject_request(reason, 400, "not an HTTP request");

    g_autofree char *copy = g_strndup(text, length);
    g_auto(GStrv) lines = g_strsplit(copy, "\r\n", FIELDS_MAX + 2);
    if (g_strv_length(lines) > FIELDS_MAX + 1)
        return reject_request(reason, 431, "the request has too many header fields");

    guint status = read_request_line(lines[0] ? lines[0] : "", head, reason);
    for (char **line = lines + 1; !status && lines[0] && *line; line++)
        status = parse_header_field(*line, head, reason);
    return status ? status : interpret_http_headers(head, reason);
}

const char *api_http_headers_lookup(const ApiHttpHeaders *head, const char *name)
{
    return g_hash_table_lookup(head->fields, name);
}

void api_http_headers_clear(ApiHttpHeaders *head)
{
    g_free(head->verb);
    g_free(head->target);
    g_clear_pointer(&head->fields, g_hash_table_unref);
    *head = (ApiHttpHeaders){0};
}
