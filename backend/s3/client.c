/* A client's settings, and the options of its connections. */
#include "backend/s3/private.h"

#include <string.h>
#include <sys/socket.h>

enum { INTERACTIVE_SILENCE = 20 /* seconds */, BUFFER_BYTES = 128 << 10 };

#define HOST "(?:[A-Za-z0-9._-]+|\\[[0-9A-Fa-f:.]+\\])(?::[0-9]{1,5})?"
#define NAME "[A-Za-z0-9_][A-Za-z0-9._-]*"

static char *copy_unless_empty(const char *text)
{
    return text && *text ? g_strdup(text) : NULL;
}

/* Returns the pattern's groups from index 1 on, or NULL if the text does not match. */
static GStrv match_groups(const char *pattern, const char *text)
{
    g_autoptr(GRegex) regex = g_regex_new(pattern, G_REGEX_DOLLAR_ENDONLY, 0, NULL);
    g_autoptr(GMatchInfo) match = NULL;
    if (!g_regex_match(regex, text, 0, &match))
        return NULL;
    return g_match_info_fetch_all(match);
}

static gboolean check_formats(const S3Settings *settings, GError **error)
{
    const struct {
        const char *field, *value, *pattern, *advice;
    } formats[] = {
        {"access_key", settings->access_key, "^[!-+\\-.0-~]+$",
         "the access key is invalid: give its ID, without spaces, commas or slashes"},
        {"region", settings->region, "^(" NAME ")?$",
         "the region is invalid: give a name such as eu-central-1"},
        {"fingerprint", settings->fingerprint, "^([[:xdigit:]]{2}(:[[:xdigit:]]{2}){31})?$",
         "the fingerprint is invalid: give 32 hexadecimal bytes, separated by colons"},
        {"proxy", settings->proxy, "^(http://" HOST "/?)?$",
         "the proxy is invalid: give http://HOST:PORT, without a login"},
        {"secret", settings->secret, ".", "the access key needs its secret: add --secret -"},
    };

    for (size_t i = 0; i < G_N_ELEMENTS(formats); i++) {
        g_auto(GStrv) groups =
            match_groups(formats[i].pattern, formats[i].value ? formats[i].value : "");
        if (!groups)
            return wire_fail_field(error, WIRE_ERROR_PARAMS, formats[i].field, "%s",
                                   formats[i].advice);
    }
    return TRUE;
}

static char *choose_region(const char *given, const char *host)
{
    if (given && *given)
        return g_strdup(given);

    g_auto(GStrv) groups = match_groups("^s3\\.([a-z]{2}-[a-z-]+-[0-9]+)\\.", host);
    return g_strdup(groups ? groups[1] : "us-east-1");
}

static gpointer initialize_curl(gpointer unused)
{
    (void)curl_global_init(CURL_GLOBAL_DEFAULT); /* or each transfer fails */
    return NULL;
}

S3Client *s3_client_new(const S3Settings *settings, GError **error)
{
    enum { ORIGIN = 1, AUTHORITY, BUCKET, PREFIX };
    g_auto(GStrv) url = match_groups("^(https?://(" HOST "))/(" NAME ")((?:/" NAME ")*)/?$",
                                     settings->url ? settings->url : "");
    if (!url)
        return wire_fail_field_null(error, WIRE_ERROR_PARAMS, "url",
                                    "the URL is invalid: give https://HOST/BUCKET or "
                                    "https://HOST/BUCKET/PREFIX, with letters, digits, '.', "
                                    "'_' and '-' in the names");
    if (!check_formats(settings, error))
        return NULL;

    g_autofree char *fingerprint = copy_unless_empty(settings->fingerprint);
    if (fingerprint && !g_str_has_prefix(url[ORIGIN], "https:"))
        return wire_fail_field_null(error, WIRE_ERROR_PARAMS, "fingerprint",
                                    "a fingerprint needs a URL that begins with https://");

    static GOnce once = G_ONCE_INIT;
    (void)g_once(&once, initialize_curl, NULL);

    S3Client *client = g_new(S3Client, 1);
    *client = (S3Client){
        .url = g_strconcat(url[ORIGIN], "/", url[BUCKET], url[PREFIX], NULL),
        .origin = g_strdup(url[ORIGIN]),
        .host = g_strdup(url[AUTHORITY]),
        .bucket = g_strdup(url[BUCKET]),
        .prefix = *url[PREFIX] ? g_strconcat(url[PREFIX] + 1, "/", NULL) : g_strdup(""),
        .access_key = g_strdup(settings->access_key),
        .secret = g_strdup(settings->secret),
        .region = choose_region(settings->region, url[AUTHORITY]),
        .fingerprint = g_steal_pointer(&fingerprint),
        .proxy = copy_unless_empty(settings->proxy),
        .timeout = settings->timeout ? settings->timeout : S3_TIMEOUT_DEFAULT,
    };
    g_mutex_init(&client->mutex);
    return client;
}

void s3_client_free(S3Client *client)
{
    if (!client)
        return;

    g_slist_free_full(client->idle, curl_easy_cleanup);
    g_mutex_clear(&client->mutex);
    explicit_bzero(client->secret, strlen(client->secret));
    g_free(client->url);
    g_free(client->origin);
    g_free(client->host);
    g_free(client->bucket);
    g_free(client->prefix);
    g_free(client->access_key);
    g_free(client->secret);
    g_free(client->region);
    g_free(client->fingerprint);
    g_free(client->proxy);
    g_free(client->pin);
    g_free(client);
}

const char *s3_client_get_url(const S3Client *client)
{
    return client->url;
}

char *s3_client_seal(const S3Client *client, const char *text)
{
    g_autofree char *message = g_strjoin("\n", "gantry", client->url, text, NULL);
    return g_compute_hmac_for_string(G_CHECKSUM_SHA256, (const guint8 *)client->secret,
                                     strlen(client->secret), message, -1);
}

static int on_progress(void *user, curl_off_t expected, curl_off_t received, curl_off_t size,
                       curl_off_t sent)
{
    const S3Context *context = user;
    if (context->deadline && g_get_monotonic_time() > context->deadline)
        return TRUE;
    return !job_may_continue(context->job, NULL);
}

/* curl's own sockets would be inherited by the programs that a task starts. */
static curl_socket_t open_socket(void *user, curlsocktype purpose,
                                 struct curl_sockaddr *address)
{
    return socket(address->family, address->socktype | SOCK_CLOEXEC, address->protocol);
}

void s3_set_connection_options(const S3Context *context, CURL *curl)
{
    const S3Client *client = context->client;
    const long timeout =
        context->job ? client->timeout : MIN(client->timeout, INTERACTIVE_SILENCE);

    /* The empty strings override the environment's variables. */
    curl_easy_setopt(curl, CURLOPT_PROXY, client->proxy ? client->proxy : "");
    curl_easy_setopt(curl, CURLOPT_NOPROXY, "");
    curl_easy_setopt(curl, CURLOPT_HTTP_VERSION, (long)CURL_HTTP_VERSION_1_1);
    curl_easy_setopt(curl, CURLOPT_SSLVERSION, (long)CURL_SSLVERSION_TLSv1_2);
    curl_easy_setopt(curl, CURLOPT_PATH_AS_IS, 1L);
    curl_easy_setopt(curl, CURLOPT_USERAGENT, "gantry");
    curl_easy_setopt(curl, CURLOPT_NOSIGNAL, 1L);
    curl_easy_setopt(curl, CURLOPT_OPENSOCKETFUNCTION, open_socket);
    curl_easy_setopt(curl, CURLOPT_BUFFERSIZE, (long)BUFFER_BYTES);
    curl_easy_setopt(curl, CURLOPT_UPLOAD_BUFFERSIZE, (long)BUFFER_BYTES);

    curl_easy_setopt(curl, CURLOPT_CONNECTTIMEOUT, timeout);
    curl_easy_setopt(curl, CURLOPT_LOW_SPEED_LIMIT, 1L);
    curl_easy_setopt(curl, CURLOPT_LOW_SPEED_TIME, timeout);
    curl_easy_setopt(curl, CURLOPT_NOPROGRESS, 0L);
    curl_easy_setopt(curl, CURLOPT_XFERINFOFUNCTION, on_progress);
    curl_easy_setopt(curl, CURLOPT_XFERINFODATA, context);
}
