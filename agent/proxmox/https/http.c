#include "agent/proxmox/https/http.h"

#include "agent/proxmox/routes/api.h"
#include "backend/base/error.h"
#include "backend/formats/pveconf/config.h"
#include "backend/wire/message.h"
#include "backend/wire/values/json_text.h"

#include <string.h>

enum { REASON_MAX = 500, TICKET_TIME = 8 /* digits */ };

/* Percent-decodes "a+b%20c"; + becomes a space only in a form. Returns NULL if the result is
 * not UTF-8. */
static char *percent_decode(const char *text, gboolean form)
{
    g_autofree char *spaced = g_strdup(text);
    if (form)
        g_strdelimit(spaced, "+", ' ');
    g_autofree char *decoded = g_uri_unescape_string(spaced, NULL);
    return decoded && g_utf8_validate(decoded, -1, NULL) ? g_steal_pointer(&decoded) : NULL;
}

/* Only `env` may contain NUL bytes, which are converted to line breaks. */
#define ENV "env"

static json_t *refuse_line_break(GError **error)
{
    return wire_fail_field_null(error, WIRE_ERROR_PARAMS, ENV,
                                "env contains a line break: separate variables with NUL");
}

static json_t *parse_urlencoded_form(const char *text, GError **error)
{
    g_auto(GStrv) pairs = g_strsplit(text, "&", API_PARAMS_MAX + 1);
    g_autoptr(json_t) params = json_object();

    for (char **pair = pairs; *pair; pair++) {
        char *equals = strchr(*pair, '=');
        if (!**pair)
            continue;
        if (equals)
            *equals = '\0';

        g_autofree char *name = percent_decode(*pair, TRUE);
        g_autoptr(GString) encoded = g_string_new(equals ? equals + 1 : "");
        if (g_strcmp0(name, ENV) == 0) {
            if (g_regex_match_simple("%0[aA]|\n", encoded->str, G_REGEX_RAW, 0))
                return refuse_line_break(error);
            (void)g_string_replace(encoded, "%00", "%0A", 0);
        }

        g_autofree char *value = percent_decode(encoded->str, TRUE);
        if (!name || !value || pair - pairs >= API_PARAMS_MAX)
            return wire_fail_null(error, WIRE_ERROR_PARAMS,
                                  "the parameters are not a valid UTF-8 form");
        proxmox_params_add(params, name, value);
    }
    return g_steal_pointer(&params);
}

static json_t *read_json(const char *body, gsize length, GError **error)
{
    if (strlen(body) < length)
        return wire_fail_null(error, WIRE_ERROR_PARAMS,
                              "the body is not a JSON object: it has a NUL byte; send UTF-8");

    g_autoptr(json_t) sent =
        json_text_parse_object(length > 0 ? body : "{}", JSON_ALLOW_NUL, error);
    if (!sent)
        return wire_fail_prefix_null(error, "the body is not a JSON object: ");

    const json_t *env = json_object_get(sent, ENV);
    if (json_is_string(env)) {
        if (memchr(json_string_value(env), '\n', json_string_length(env)))
            return refuse_line_break(error);
        g_autofree char *lines = proxmox_env_to_lines(env);
        json_object_set_new(sent, ENV, json_string(lines));
    }
    /* Parsing again without JSON_ALLOW_NUL rejects any remaining NUL. */
    g_autofree char *text = json_dumps(sent, JSON_COMPACT);
    g_autoptr(json_t) params = text ? json_loads(text, 0, NULL) : NULL;
    if (json_is_object(params) && json_object_size(params) <= API_PARAMS_MAX)
        return g_steal_pointer(&params);
    return wire_fail_null(error, WIRE_ERROR_PARAMS, "the body is not a JSON object");
}

json_t *api_http_parse_params(const char *query, const char *type, const char *body,
                              gsize length, GError **error)
{
    g_autofree char *text = g_strndup(body ? body : "", length);
    gboolean json = type && g_ascii_strncasecmp(type, "application/json", 16) == 0;
    if (type && length > 0 && !json &&
        g_ascii_strncasecmp(type, "application/x-www-form-urlencoded", 33) != 0)
        return wire_fail_null(error, WIRE_ERROR_PARAMS, "unsupported content type %.64s", type);

    g_autoptr(json_t) params = NULL;
    if (json)
        params = read_json(text, length, error);
    else
        params = parse_urlencoded_form(text, error);
    if (!params)
        return NULL;

    g_autoptr(json_t) more = parse_urlencoded_form(query ? query : "", error);
    if (!more)
        return NULL;
    json_object_update(params, more);
    return g_steal_pointer(&params);
}

void api_http_parse_credentials(const char *authorization, const char *cookie,
                                ApiCredentials *credentials)
{
    static const char token[] = "PVEAPIToken=", ticket[] = "PVEAuthCookie=";
    static const char bearer[] = "Bearer "; /* Prometheus puts a space after the scheme */
    *credentials = (ApiCredentials){0};
    if (authorization && g_str_has_prefix(authorization, token))
        credentials->token = percent_decode(authorization + strlen(token), FALSE);
    else if (authorization && g_str_has_prefix(authorization, ticket))
        credentials->ticket = percent_decode(authorization + strlen(ticket), FALSE);
    g_auto(GStrv) pairs = g_strsplit(cookie ? cookie : "", ";", 64);
    for (char **pair = pairs; *pair && !credentials->token && !credentials->ticket; pair++)
        if (g_str_has_prefix(g_strstrip(*pair), ticket))
            credentials->ticket = percent_decode(*pair + strlen(ticket), FALSE);

    /* A ticket comes first, since a proxy may add a bearer token of its own. */
    if (!credentials->ticket && authorization && g_str_has_prefix(authorization, bearer))
        credentials->token = g_strdup(authorization + strlen(bearer));
}

const char *api_credentials_get_token_or_ticket(const ApiCredentials *credentials)
{
    return credentials->token ? credentials->token : credentials->ticket;
}

void api_credentials_clear(ApiCredentials *credentials)
{
    g_free(credentials->ticket);
    g_free(credentials->token);
    *credentials = (ApiCredentials){0};
}

char *api_http_csrf_token(const char *ticket)
{
    guint8 digest[32];
    gsize size = sizeof digest;
    const char *user = strchr(ticket, ':');
    const char *time = user ? strchr(user + 1, ':') : NULL;

    g_autoptr(GChecksum) checksum = g_checksum_new(G_CHECKSUM_SHA256);
    g_checksum_update(checksum, (const guchar *)"CSRFPreventionToken:", -1);
    g_checksum_update(checksum, (const guchar *)ticket, -1);
    g_checksum_get_digest(checksum, digest, &size);

    g_autofree char *text = g_base64_encode(digest, size);
    return g_strdup_printf("%.*s:%s", TICKET_TIME, time ? time + 1 : "", text);
}

char *api_http_reason_phrase(const char *message)
{
    char *reason = g_strndup(message, MIN(strcspn(message, "\r\n"), REASON_MAX));
    for (char *p = reason; *p; p++)
        if (g_ascii_iscntrl(*p))
            *p = ' ';
    return reason;
}
