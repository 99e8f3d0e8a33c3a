#include "backend/pbs/client.h"

#include "backend/base/each.h"
#include "backend/base/error.h"
#include "backend/base/text.h"
#include "backend/base/wait.h"
#include "backend/wire/message.h"

#include <string.h>

#define API  "/api2/json"
#define NAME "[A-Za-z0-9_][A-Za-z0-9_.-]*"

enum { JSON_MAX = 16 << 20, QUOTED_MAX = 400, CONNECT_S = 10, SLOW = 20 };
enum { TICKET_S = 3600 }; /* the server accepts a ticket for two hours */
/* The server releases a session's locks shortly after the session ends. */
enum { LOCK_TRIES = 20, LOCK_PAUSE_US = 250000 };

static gboolean check_setting_format(const char *field, const char *text, const char *pattern,
                                     const char *form, GError **error)
{
    g_autofree char *whole = g_strconcat("^(", pattern, ")\\z", NULL);
    return g_regex_match_simple(whole, text ? text : "", 0, 0) ||
           wire_fail_field(error, WIRE_ERROR_PARAMS, field, "the %s must be %s", field, form);
}

PbsClient *pbs_client_new(const PbsSettings *settings, GError **error)
{
    const struct {
        const char *field, *value, *pattern, *expected;
    } formats[] = {
        {"server", settings->server, "[][A-Za-z0-9_.:-]+", "HOST or HOST:PORT"},
        {"datastore", settings->datastore, NAME, "its name on the server"},
        {"namespace", settings->namespace, "|" NAME "(/" NAME "){0,6}",
         "like berlin or berlin/test"},
        {"token", settings->token, "[^\\s:/[:cntrl:]]+@" NAME "(!" NAME ")?",
         "USER@REALM!NAME, in single quotes for the shell, or USER@REALM for a password"},
        {"secret", settings->secret, ".+", "given with the token"},
        {"fingerprint", settings->fingerprint, "|([[:xdigit:]]{2}:){31}[[:xdigit:]]{2}",
         "32 pairs of hexadecimal digits with colons between"},
    };
    for (size_t i = 0; i < G_N_ELEMENTS(formats); i++)
        if (!check_setting_format(formats[i].field, formats[i].value, formats[i].pattern,
                                  formats[i].expected, error))
            return NULL;

    g_autofree char *secret = g_uri_escape_string(settings->secret, NULL, FALSE);
    PbsClient *client = g_new(PbsClient, 1);
    const gboolean bare_ipv6 =
        strchr(settings->server, ':') && g_hostname_is_ip_address(settings->server);
    *client = (PbsClient){.server = bare_ipv6 ? g_strdup_printf("[%s]", settings->server)
                                              : g_strdup(settings->server),
                          .authorization = g_ptr_array_new_with_free_func(g_free),
                          .datastore = g_strdup(settings->datastore),
                          .namespace = g_strdup(settings->namespace ? settings->namespace : ""),
                          .seconds = settings->seconds,
                          .http = http_client_new(settings->fingerprint, NULL),
                          .send = http_send,
                          .connect = pbs_link_connect_tls};

    if (strchr(settings->token, '!'))
        text_array_add_printf(client->authorization, "Authorization: PBSAPIToken %s:%s",
                              settings->token, secret);
    else
        client->login =
            json_pack("{s:o,s:o}", "username", wire_json_string_new(settings->token),
                      "password", wire_json_string_new(settings->secret));
    return client;
}

void pbs_client_free(PbsClient *client)
{
    if (!client)
        return;

    http_client_free(client->http);
    g_free(client->server);
    g_free(client->datastore);
    g_free(client->namespace);
    g_ptr_array_unref(client->authorization);
    json_decref(client->login);
    g_free(client);
}

/* ---- requests ---- */

static char *path_with_query(const char *path, json_t *params)
{
    GString *text = g_string_new(path);
    const char *separator = "?";
    JSON_MEMBERS (name, value, params) {
        g_autofree char *other =
            json_is_string(value) ? NULL : json_dumps(value, JSON_ENCODE_ANY);
        g_string_append_printf(text, "%s%s=", separator, name);
        g_string_append_uri_escaped(text, other ? other : json_string_value(value), NULL,
                                    FALSE);
        separator = "&";
    }
    return g_string_free(text, FALSE);
}

static GBytes *params_to_request_body(const json_t *params)
{
    char *text = params ? json_dumps(params, JSON_COMPACT) : g_strdup("{}");
    return g_bytes_new_take(text, strlen(text));
}

/* ---- responses ---- */

/* Returns FALSE. */
static gboolean prefix_error_with_server(const PbsClient *client, GError **error)
{
    if (error && *error && wire_error_code(*error) != WIRE_ERROR_CANCELLED)
        g_prefix_error(error, "backup server %s: ", client->server);
    return FALSE;
}

gboolean pbs_client_fail_invalid_reply(const PbsClient *client, GError **error)
{
    wire_error_set(error, WIRE_ERROR_UNAVAILABLE,
                   "its reply is invalid: is this a Proxmox Backup Server?");
    return prefix_error_with_server(client, error);
}

#define CHECK_PERMISSIONS ": check the permissions of the token and of its user on the server"

typedef struct {
    guint status;
    const char *pattern;
    WireErrorCode code;
    const char *remedy;
} Refusal;

/* The server returns 400 for nearly every error, so only the message tells them apart. Since
 * 3.4 the message for a held lock has only its context, e.g. "while destroying snapshot". */
static Refusal classify_pbs_error(guint status, const char *text)
{
    static const Refusal known[] = {
        {401, "", WIRE_ERROR_NOT_ALLOWED,
         ": check the token and its secret, or the user and password"},
        {403, "", WIRE_ERROR_NOT_ALLOWED, CHECK_PERMISSIONS},
        {404, "", WIRE_ERROR_NOT_FOUND, ""},
        {400, "owner check failed", WIRE_ERROR_NOT_ALLOWED,
         ": the backup group belongs to another user or token. Change its owner on the server "
         "('proxmox-backup-client change-owner'), or use another namespace"},
        {400, "no permissions", WIRE_ERROR_NOT_ALLOWED, CHECK_PERMISSIONS},
        {400, "unable to open chunk store|is not mounted", WIRE_ERROR_UNAVAILABLE,
         ": check on the server that the datastore's disk is mounted"},
        {400, "maintenance mode|is being (unmounted|deleted)", WIRE_ERROR_UNAVAILABLE,
         ": try again when the datastore's maintenance has ended"},
        {400,
         "No such file|does not exist|cannot find chunk with|could not fetch object with key",
         WIRE_ERROR_NOT_FOUND, ""},
        {400, "open (fixed|dynamic) index .* - (index too small|invalid index size|got )",
         WIRE_ERROR_PARSE, ""},
        {400, "(reading file|open file|File open|open (fixed|dynamic) index).*os error",
         WIRE_ERROR_FAILED,
         ": check that file's owner, permissions and disk on the server, before a verification "
         "there takes it for damaged"},
        {400, "remove protected", WIRE_ERROR_STATE, ""},
        {400, " lock|while (destroying|reading|updating the protection status of) snapshot",
         WIRE_ERROR_BUSY,
         ": it is in use by a backup, restore or verification; try again later"},
        {400, "older than last backup|already exists", WIRE_ERROR_CONFLICT, ""},
        {400, "", WIRE_ERROR_FAILED, ""}};
    for (size_t i = 0; i < G_N_ELEMENTS(known); i++)
        if (known[i].status == status &&
            g_regex_match_simple(known[i].pattern, text, G_REGEX_RAW, 0))
            return known[i];
    return (Refusal){.code = WIRE_ERROR_UNAVAILABLE, .remedy = ""};
}

/* Drops the parts in Rust's debug format: the wrapper of a nested error, and the server's own
 * structures with all that follows them. */
static char *strip_rust_debug_text(const char *message)
{
    g_autofree char *start = g_strndup(message, QUOTED_MAX);
    g_auto(GStrv) parts = g_regex_split_simple("Error \\{\\s*context: \"| \\\\?'Backup.*",
                                               start, G_REGEX_RAW | G_REGEX_DOTALL, 0);
    return g_strstrip(g_strjoinv("", parts));
}

static gboolean check_http_status(guint status, guint expected, GBytes *reply, GError **error)
{
    if (status == expected)
        return TRUE;

    const gsize length = g_bytes_get_size(reply);
    const char *body = length ? g_bytes_get_data(reply, NULL) : "";
    g_autoptr(json_t) object = json_loadb(body, length, 0, NULL);
    g_autofree char *plain = g_strndup(body, length);
    g_autofree char *text = strip_rust_debug_text(wire_get_string(object, "message", plain));
    const Refusal refusal = classify_pbs_error(status, text);

    return wire_fail(error, refusal.code, "%s (HTTP %u)%s", *text ? text : "request refused",
                     status, refusal.remedy);
}

json_t *pbs_client_parse_reply(const PbsClient *client, GBytes *body, GError **error)
{
    g_autoptr(GBytes) taken = body;
    if (!taken)
        return NULL;

    gsize length;
    const char *text = g_bytes_get_data(taken, &length);
    g_autoptr(json_t) answer = json_loadb(text ? text : "", length, 0, NULL);
    json_t *data = json_object_get(answer, "data");
    if (!data)
        (void)pbs_client_fail_invalid_reply(client, error);
    return json_incref(data);
}

/* ---- HTTP/1.1 ---- */

typedef struct {
    const char *method;
    const char *path; /* with its query, escaped */
    GBytes *body;     /* JSON; may be NULL */
    size_t max;
    const Job *job;
    const char *protocol; /* to upgrade to; NULL for a plain request */
    PbsLink **link;       /* gets the upgraded connection */
} ApiCall;

static char *build_url(const PbsClient *client, const char *path)
{
    if (g_regex_match_simple(":[0-9]+$", client->server, 0, 0))
        return g_strconcat("https://", client->server, path, NULL);
    return g_strdup_printf("https://%s:%d%s", client->server, PBS_PORT, path);
}

static GPtrArray *build_headers(const PbsClient *client, const ApiCall *call)
{
    GPtrArray *headers = g_ptr_array_new_with_free_func(g_free);
    PTR_EACH (const char, line, client->authorization)
        g_ptr_array_add(headers, g_strdup(line));

    if (call->body)
        text_array_add_printf(headers, "Content-Type: application/json");
    if (call->protocol) {
        text_array_add_printf(headers, "Connection: upgrade");
        text_array_add_printf(headers, "Upgrade: %s", call->protocol);
    }
    return headers;
}

static GBytes *upgrade_connection(const PbsClient *client, const HttpRequest *request,
                                  PbsLink **upgraded, GError **error)
{
    g_autoptr(PbsLink) link = client->connect(request, error);
    if (!link)
        return NULL;

    g_auto(HttpReply) reply = {0};
    if (!pbs_http_upgrade(link, request, &reply, error))
        return NULL;
    if (!check_http_status(reply.status, 101, reply.body, error))
        return NULL;

    *upgraded = g_steal_pointer(&link);
    return g_steal_pointer(&reply.body);
}

static GBytes *attempt_call(const PbsClient *client, const ApiCall *call, GError **error)
{
    g_autofree char *url = build_url(client, call->path);
    g_autoptr(GPtrArray) headers = build_headers(client, call);
    const HttpRequest request = {
        .client = client->http,
        .method = call->method,
        .url = url,
        .headers = headers,
        .body = call->body,
        .max = MAX(call->max, PBS_REFUSAL_MAX),
        .job = call->job,
        .stall_seconds = client->seconds,
        .slowest = PBS_SLOWEST,
        .connect_seconds = MIN(client->seconds, CONNECT_S),
    };
    if (call->protocol)
        return upgrade_connection(client, &request, call->link, error);

    g_auto(HttpReply) reply = {0};
    if (!client->send(&request, &reply, error))
        return NULL;
    if (!check_http_status(reply.status, 200, reply.body, error))
        return NULL;
    return g_steal_pointer(&reply.body);
}

/* With a password, gets a ticket unless a recent one exists. */
static gboolean ensure_login_ticket(PbsClient *client, const Job *job, GError **error)
{
    if (!client->login || g_get_monotonic_time() < client->ticket_expires)
        return TRUE;

    g_ptr_array_set_size(client->authorization, 0);
    g_autoptr(GBytes) body = params_to_request_body(client->login);
    const ApiCall call = {.method = "POST",
                          .path = API "/access/ticket",
                          .body = body,
                          .max = JSON_MAX,
                          .job = job};
    GBytes *reply = attempt_call(client, &call, error);
    if (!reply)
        return prefix_error_with_server(client, error);

    g_autoptr(json_t) data = pbs_client_parse_reply(client, reply, error);
    if (!data)
        return FALSE;
    const char *ticket = wire_get_string(data, "ticket", ""),
               *csrf = wire_get_string(data, "CSRFPreventionToken", "");
    if (strstr(ticket, "!tfa!"))
        return wire_fail(error, WIRE_ERROR_NOT_ALLOWED,
                         "backup server %s: the user needs a second factor; use an API token",
                         client->server);
    if (!*ticket || strpbrk(csrf, "\r\n"))
        return pbs_client_fail_invalid_reply(client, error);

    g_autofree char *escaped = g_uri_escape_string(ticket, NULL, FALSE);
    text_array_add_printf(client->authorization, "Cookie: PBSAuthCookie=%s", escaped);
    text_array_add_printf(client->authorization, "CSRFPreventionToken: %s", csrf);
    client->ticket_expires = g_get_monotonic_time() + (gint64)TICKET_S * G_USEC_PER_SEC;
    return TRUE;
}

static GBytes *send_request(PbsClient *client, const ApiCall *call, GError **error)
{
    if (!ensure_login_ticket(client, call->job, error))
        return NULL;

    Waiter waiter = waiter_with_max_attempts(NULL, LOCK_TRIES, LOCK_PAUSE_US);
    for (;;) {
        g_autoptr(GError) failure = NULL;
        GBytes *reply = attempt_call(client, call, &failure);
        if (reply)
            return reply;

        if (wire_error_code(failure) != WIRE_ERROR_BUSY || !wait_before_retry(&waiter)) {
            g_propagate_error(error, g_steal_pointer(&failure));
            prefix_error_with_server(client, error);
            return NULL;
        }
    }
}

static GBytes *call_api(PbsClient *client, const char *method, const char *path, json_t *params,
                        size_t max, GError **error)
{
    g_autoptr(json_t) taken = params;
    const gboolean in_body = text_is_any(method, "POST", "PUT");
    g_autofree char *whole =
        *path == '/' ? g_strconcat(API, path, NULL)
                     : g_strconcat(API "/admin/datastore/", client->datastore, "/", path, NULL);
    g_autofree char *target = path_with_query(whole, in_body ? NULL : taken);
    g_autoptr(GBytes) body = in_body ? params_to_request_body(taken) : NULL;
    const ApiCall call = {.method = method, .path = target, .body = body, .max = max};
    return send_request(client, &call, error);
}

json_t *pbs_client_call(PbsClient *client, const char *method, const char *path, json_t *params,
                        GError **error)
{
    return pbs_client_parse_reply(
        client, call_api(client, method, path, params, JSON_MAX, error), error);
}

json_t *pbs_client_get_json_array(PbsClient *client, const char *path, json_t *params,
                                  GError **error)
{
    g_autoptr(json_t) rows = pbs_client_call(client, "GET", path, params, error);
    return rows && (json_is_array(rows) || pbs_client_fail_invalid_reply(client, error))
               ? g_steal_pointer(&rows)
               : NULL;
}

GBytes *pbs_client_download(PbsClient *client, const char *path, json_t *params, size_t max,
                            GError **error)
{
    return call_api(client, "GET", path, params, max, error);
}

/* ---- sessions ---- */

PbsHttp2 *pbs_session_open(PbsClient *client, gboolean writes, json_t *params, const Job *job,
                           GError **error)
{
    g_autoptr(json_t) taken = params;
    json_object_set_new(taken, "store", json_string(client->datastore));
    g_autofree char *path = path_with_query(writes ? API "/backup" : API "/reader", taken);

    PbsLink *link = NULL;
    const ApiCall call = {.path = path,
                          .job = job,
                          .protocol = writes ? "proxmox-backup-protocol-v1"
                                             : "proxmox-backup-reader-protocol-v1",
                          .link = &link};
    g_autoptr(GBytes) nothing = send_request(client, &call, error);
    return nothing ? pbs_http2_new(link, job) : NULL;
}

/* Parameters go in the query string, except for a PUT, which has so many that it needs a
 * body. */
GBytes *pbs_session_call(const PbsClient *client, PbsHttp2 *session, PbsSessionCall call,
                         GError **error)
{
    g_autoptr(json_t) params = call.params;
    g_autoptr(GBytes) body =
        g_str_equal(call.method, "PUT") ? params_to_request_body(params) : NULL;
    g_autofree char *path = path_with_query(call.path, body ? NULL : params);
    const PbsRequest request = {call.method,
                                client->server,
                                path,
                                body ? "application/json" : "application/octet-stream",
                                body ? body : call.upload,
                                call.max ? call.max : JSON_MAX,
                                client->seconds * (call.slow ? SLOW : 1)};

    g_auto(PbsResponse) response = {0};
    if (pbs_http2_call(session, &request, &response, error)) {
        g_autoptr(GBytes) reply = g_byte_array_free_to_bytes(g_steal_pointer(&response.body));
        if (check_http_status(response.status, 200, reply, error))
            return g_steal_pointer(&reply);
    }

    prefix_error_with_server(client, error);
    return NULL;
}
