/* The options of a transfer's connection: its limits, its authorities and its route. */
#include "backend/http/private.h"

#include <sys/socket.h>

enum { BUFFER_BYTES = 128 << 10, REDIRECTS_MAX = 50 };

static gpointer initialize_curl(gpointer unused)
{
    (void)curl_global_init(CURL_GLOBAL_DEFAULT); /* or each transfer fails */
    return NULL;
}

static int on_progress(void *user, curl_off_t expected, curl_off_t received, curl_off_t size,
                       curl_off_t sent)
{
    const HttpRequest *request = user;
    if (request->deadline && g_get_monotonic_time() > request->deadline)
        return TRUE;
    return !job_may_continue(request->job, NULL);
}

/* curl's own sockets would be inherited by the programs that a task starts. */
static curl_socket_t open_socket(void *user, curlsocktype purpose,
                                 struct curl_sockaddr *address)
{
    return socket(address->family, address->socktype | SOCK_CLOEXEC, address->protocol);
}

static void set_limits(HttpTransfer *transfer)
{
    const HttpRequest *request = transfer->request;
    CURL *curl = transfer->curl;
    const long connect =
        request->connect_seconds ? request->connect_seconds : request->stall_seconds;

    curl_easy_setopt(curl, CURLOPT_CONNECTTIMEOUT, connect);
    curl_easy_setopt(curl, CURLOPT_LOW_SPEED_LIMIT, (long)MAX(request->slowest, 1));
    curl_easy_setopt(curl, CURLOPT_LOW_SPEED_TIME, (long)request->stall_seconds);
    curl_easy_setopt(curl, CURLOPT_MAX_RECV_SPEED_LARGE, (curl_off_t)request->rate);
    curl_easy_setopt(curl, CURLOPT_MAXREDIRS, (long)REDIRECTS_MAX);
    curl_easy_setopt(curl, CURLOPT_NOPROGRESS, 0L);
    curl_easy_setopt(curl, CURLOPT_XFERINFOFUNCTION, on_progress);
    curl_easy_setopt(curl, CURLOPT_XFERINFODATA, request);
}

static void set_from_environment(CURL *curl, CURLoption option, const char *variable)
{
    const char *value = g_getenv(variable);
    if (value && *value)
        curl_easy_setopt(curl, option, value);
}

static void set_storage_options(CURL *curl)
{
    curl_easy_setopt(curl, CURLOPT_USERAGENT, "gantry");
    curl_easy_setopt(curl, CURLOPT_HTTP_VERSION, (long)CURL_HTTP_VERSION_1_1);
    curl_easy_setopt(curl, CURLOPT_SSLVERSION, (long)CURL_SSLVERSION_TLSv1_2);
    curl_easy_setopt(curl, CURLOPT_PATH_AS_IS, 1L);
}

static void set_web_options(HttpTransfer *transfer)
{
    const HttpRequest *request = transfer->request;

    /* Some sites send a page in place of the file to a client that they do not know. */
    curl_easy_setopt(transfer->curl, CURLOPT_USERAGENT, "curl/" LIBCURL_VERSION);
    set_from_environment(transfer->curl, CURLOPT_CAINFO, "CURL_CA_BUNDLE");
    http_transfer_set_verification(transfer, !request->insecure);
}

void http_transfer_prepare(HttpTransfer *transfer)
{
    static GOnce once = G_ONCE_INIT;
    (void)g_once(&once, initialize_curl, NULL);
    if (!transfer->curl)
        transfer->curl = curl_easy_init(); /* libcurl refuses each call on NULL */

    const HttpRequest *request = transfer->request;
    CURL *curl = transfer->curl;
    curl_easy_setopt(curl, CURLOPT_URL, request->url);
    curl_easy_setopt(curl, CURLOPT_PROTOCOLS_STR, request->https_only ? "https" : "http,https");
    curl_easy_setopt(curl, CURLOPT_FOLLOWLOCATION, (long)request->follows_redirects);
    curl_easy_setopt(curl, CURLOPT_ERRORBUFFER, transfer->detail);
    curl_easy_setopt(curl, CURLOPT_NOSIGNAL, 1L);
    curl_easy_setopt(curl, CURLOPT_OPENSOCKETFUNCTION, open_socket);
    curl_easy_setopt(curl, CURLOPT_TCP_KEEPALIVE, 1L); /* routers drop idle connections */
    curl_easy_setopt(curl, CURLOPT_BUFFERSIZE, (long)BUFFER_BYTES);
    curl_easy_setopt(curl, CURLOPT_UPLOAD_BUFFERSIZE, (long)BUFFER_BYTES);
    set_from_environment(curl, CURLOPT_CAINFO, "SSL_CERT_FILE");
    set_from_environment(curl, CURLOPT_CAPATH, "SSL_CERT_DIR");
    set_limits(transfer);

    if (request->client)
        set_storage_options(curl);
    else
        set_web_options(transfer);
    http_proxy_apply(transfer);
    http_ca_apply(transfer);
}

void http_transfer_add_header(HttpTransfer *transfer, const char *line)
{
    transfer->headers = curl_slist_append(transfer->headers, line);
    curl_easy_setopt(transfer->curl, CURLOPT_HTTPHEADER, transfer->headers);
}

void http_transfer_set_verification(const HttpTransfer *transfer, gboolean verifies)
{
    curl_easy_setopt(transfer->curl, CURLOPT_SSL_VERIFYPEER, (long)verifies);
    curl_easy_setopt(transfer->curl, CURLOPT_SSL_VERIFYHOST, verifies ? 2L : 0L);
}

void http_transfer_clear(HttpTransfer *transfer)
{
    g_clear_pointer(&transfer->curl, curl_easy_cleanup);
    g_clear_pointer(&transfer->headers, curl_slist_free_all);
}
