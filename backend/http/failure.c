/* Puts a failure into words. libcurl's own messages count bytes and milliseconds, so that a
 * lasting fault would look like a new one at each attempt. */
#include "backend/http/private.h"

#define UNREACHABLE "the server can't be reached"
#define CUT         "the connection was cut"

typedef struct {
    CURLcode code;
    HttpFailure failure;
    const char *words; /* NULL: libcurl's */
} Cause;

static const Cause causes[] = {
    {CURLE_COULDNT_RESOLVE_HOST, HTTP_UNRESOLVED, UNREACHABLE ": its name has no address"},
    {CURLE_COULDNT_RESOLVE_PROXY, HTTP_UNRESOLVED, "the proxy's name has no address"},
    {CURLE_COULDNT_CONNECT, HTTP_UNREACHABLE, UNREACHABLE},
    {CURLE_PROXY, HTTP_UNREACHABLE, "the proxy does not connect to the server"},
    {CURLE_SSL_CONNECT_ERROR, HTTP_UNREACHABLE},
    {CURLE_PARTIAL_FILE, HTTP_CUT, CUT},
    {CURLE_GOT_NOTHING, HTTP_CUT, CUT},
    {CURLE_SEND_ERROR, HTTP_CUT, CUT},
    {CURLE_RECV_ERROR, HTTP_CUT, CUT},
    {CURLE_HTTP2, HTTP_CUT, CUT},
    {CURLE_HTTP2_STREAM, HTTP_CUT, CUT},
    {CURLE_OPERATION_TIMEDOUT, HTTP_STALLED, UNREACHABLE ": the connection timed out"},
    {CURLE_ABORTED_BY_CALLBACK, HTTP_LATE, "the server has not answered in time"},
    {CURLE_PEER_FAILED_VERIFICATION, HTTP_UNTRUSTED},
    {CURLE_SSL_PINNEDPUBKEYNOTMATCH, HTTP_UNTRUSTED},
    {CURLE_SSL_CACERT_BADFILE, HTTP_UNTRUSTED},
    {CURLE_WEIRD_SERVER_REPLY, HTTP_INVALID, "the server's answer is not HTTP"},
    {CURLE_UNSUPPORTED_PROTOCOL, HTTP_INVALID,
     "the server's answer is not HTTP, or the URL leads to a protocol that is not allowed"},
    {CURLE_TOO_MANY_REDIRECTS, HTTP_INVALID, "the server redirects in a loop"},
    {CURLE_URL_MALFORMAT, HTTP_INVALID, "the URL is invalid"},
};

static Cause find_cause(CURLcode code)
{
    for (size_t i = 0; i < G_N_ELEMENTS(causes); i++)
        if (causes[i].code == code)
            return causes[i];
    return (Cause){.code = code, .failure = HTTP_INVALID};
}

static long get_number(const HttpTransfer *transfer, CURLINFO which)
{
    long number = 0;
    (void)curl_easy_getinfo(transfer->curl, which, &number);
    return number;
}

static char *describe_cause(const HttpTransfer *transfer, const Cause *cause)
{
    const int reason = (int)get_number(transfer, CURLINFO_OS_ERRNO);
    if (cause->code == CURLE_COULDNT_CONNECT && reason)
        return g_strdup_printf(UNREACHABLE ": %s", g_strerror(reason));
    if (cause->words)
        return g_strdup(cause->words);

    const char *detail = *transfer->detail ? transfer->detail : curl_easy_strerror(cause->code);
    if (cause->failure == HTTP_UNTRUSTED)
        return g_strdup_printf(
            "the server's certificate is not trusted (%s): check its dates and its chain, or "
            "give its authority as the cluster setting http_ca",
            detail);
    if (cause->code == CURLE_SSL_CONNECT_ERROR)
        return g_strdup_printf("TLS failed: %s", detail);
    return g_strdup(detail);
}

static gboolean has_connected(const HttpTransfer *transfer)
{
    return get_number(transfer, CURLINFO_REQUEST_SIZE) > 0 ||
           get_number(transfer, CURLINFO_NUM_CONNECTS) > 0;
}

gboolean http_transfer_fail(HttpTransfer *transfer, CURLcode code, GError **error)
{
    transfer->failure = HTTP_STOPPED;
    if (!job_may_continue(transfer->request->job, error))
        return FALSE;

    const Cause cause = find_cause(code);
    g_autofree char *words = describe_cause(transfer, &cause);
    WireErrorCode kind = WIRE_ERROR_UNAVAILABLE;
    transfer->failure = cause.failure;

    const long tunnel = get_number(transfer, CURLINFO_HTTP_CONNECTCODE);
    if (tunnel >= 300) {
        transfer->failure = HTTP_UNREACHABLE;
        text_set_printf(
            &words, "the proxy %s (HTTP %ld)",
            tunnel == 407 ? "needs a valid login" : "does not connect to the server", tunnel);
    } else if (cause.failure == HTTP_STALLED && has_connected(transfer)) {
        kind = WIRE_ERROR_TIMEOUT;
        if (get_number(transfer, CURLINFO_REQUEST_SIZE) > 0)
            text_set_printf(&words, "the server has not answered for %u s",
                            transfer->request->stall_seconds);
    }

    if (transfer->route)
        return wire_fail(error, kind, "%s; %s", words, transfer->route);
    return wire_fail(error, kind, "%s", words);
}

gboolean http_status_is_temporary(guint status)
{
    return status == 408 || status == 429 || (status >= 500 && status != 501 && status != 507);
}

static const char *describe_status(guint status)
{
    if (status == 401 || status == 403)
        return "access is denied; check the URL's login or signature";
    if (status == 404 || status == 410)
        return "the server has no such file; check the URL";
    if (status == 407)
        return "the proxy needs a valid login";
    if (http_status_is_temporary(status))
        return "the server is overloaded or failing; try again later";
    return "the server refuses the request; check the URL";
}

gboolean http_check_status(guint status, GError **error)
{
    if (status >= 200 && status < 300)
        return TRUE;
    return wire_fail(error, WIRE_ERROR_FAILED, "%s (HTTP %u)", describe_status(status), status);
}
