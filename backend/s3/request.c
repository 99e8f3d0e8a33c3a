/* Sends a request, and retries it. */
#include "backend/base/wait.h"
#include "backend/s3/private.h"

enum { DOCUMENT_MAX = 8 << 20, REFUSAL_MAX = 64 << 10 };       /* bytes */
enum { FIRST_PAUSE = 100000, PAUSE_MAX = 4 * G_USEC_PER_SEC }; /* microseconds */
enum { INTERACTIVE_RETRIES = 8 };                              /* seconds */

typedef struct {
    GByteArray *data;
    size_t max;
    gboolean overflowed;
} Download;

void s3_reply_clear(S3Reply *reply)
{
    g_clear_pointer(&reply->body, g_bytes_unref);
    g_free(reply->version);
    g_free(reply->note);
    *reply = (S3Reply){0};
}

static CURL *take_connection(S3Client *client)
{
    g_autoptr(GMutexLocker) locker = g_mutex_locker_new(&client->mutex);
    if (!client->idle)
        return curl_easy_init();

    CURL *curl = client->idle->data;
    client->idle = g_slist_delete_link(client->idle, client->idle);
    return curl;
}

static void return_connection(S3Client *client, CURL *curl)
{
    curl_easy_reset(curl);

    g_autoptr(GMutexLocker) locker = g_mutex_locker_new(&client->mutex);
    client->idle = g_slist_prepend(client->idle, curl);
}

static size_t on_data(char *data, size_t one, size_t length, void *user)
{
    Download *download = user;
    download->overflowed = length > download->max - download->data->len;
    if (download->overflowed)
        return 0;

    g_byte_array_append(download->data, (const guint8 *)data, (guint)length);
    return length;
}

/* The result is valid until the next call. */
static const char *find_header(CURL *curl, const char *name)
{
    struct curl_header *header;
    if (curl_easy_header(curl, name, 0, CURLH_HEADER, -1, &header) != CURLHE_OK)
        return NULL;
    return header->value;
}

static void read_headers(CURL *curl, S3Reply *reply)
{
    (void)curl_easy_getinfo(curl, CURLINFO_RESPONSE_CODE, &reply->status);
    reply->version = g_strdup(find_header(curl, "x-amz-version-id"));
    reply->note = g_strdup(find_header(curl, S3_NOTE_HEADER));
    reply->locked_until = s3_time_parse(find_header(curl, S3_LOCK_HEADER));
    reply->is_compliant =
        text_is_any(find_header(curl, "x-amz-object-lock-mode"), "COMPLIANCE");

    const char *date = find_header(curl, "date");
    const gint64 time = date ? curl_getdate(date, NULL) : 0;
    reply->date = MAX(time, 0);
}

static CURLcode transfer(const S3Context *context, const S3Request *request, CURL *curl,
                         Download *download)
{
    g_autofree char *url = NULL;
    struct curl_slist *headers = s3_sign_request(context->client, request, &url);
    headers = curl_slist_append(headers, "Expect:"); /* saves a round trip for each upload */

    s3_set_connection_options(context, curl);
    curl_easy_setopt(curl, CURLOPT_URL, url);
    curl_easy_setopt(curl, CURLOPT_HTTPHEADER, headers);
    curl_easy_setopt(curl, CURLOPT_CUSTOMREQUEST, request->method);
    curl_easy_setopt(curl, CURLOPT_WRITEFUNCTION, on_data);
    curl_easy_setopt(curl, CURLOPT_WRITEDATA, download);
    if (request->body) {
        gsize size;
        const char *data = g_bytes_get_data(request->body, &size);
        curl_easy_setopt(curl, CURLOPT_POSTFIELDSIZE_LARGE, (curl_off_t)size);
        curl_easy_setopt(curl, CURLOPT_POSTFIELDS, size ? data : "");
    }

    const CURLcode code = curl_easy_perform(curl);
    curl_slist_free_all(headers);
    return code;
}

static S3Outcome attempt(const S3Context *context, const S3Request *request, CURL *curl,
                         S3Reply *reply, GError **error)
{
    if (context->deadline && g_get_monotonic_time() > context->deadline)
        return s3_explain_transfer(context, CURLE_ABORTED_BY_CALLBACK, error);

    const S3Outcome pinned = s3_pin_certificate(context, curl, error);
    if (pinned != S3_DONE)
        return pinned;

    char reason[CURL_ERROR_SIZE] = "";
    Download download = {.data = g_byte_array_new(),
                         .max = request->max ? MAX(request->max, REFUSAL_MAX) : DOCUMENT_MAX};
    curl_easy_setopt(curl, CURLOPT_ERRORBUFFER, reason);
    const CURLcode code = transfer(context, request, curl, &download);
    curl_easy_setopt(curl, CURLOPT_ERRORBUFFER, NULL);
    reply->body = g_byte_array_free_to_bytes(download.data);

    if (code == CURLE_PEER_FAILED_VERIFICATION || code == CURLE_SSL_PINNEDPUBKEYNOTMATCH ||
        code == CURLE_SSL_CACERT_BADFILE) {
        s3_explain_certificate(context, reason, error);
        return S3_FAILED;
    }
    if (code != CURLE_OK && !download.overflowed)
        return s3_explain_transfer(context, code, error);

    read_headers(curl, reply);
    if (reply->status != 200 && reply->status != 204)
        return s3_explain_refusal(context->client, request, reply,
                                  find_header(curl, "x-amz-bucket-region"), error);
    if (!download.overflowed)
        return S3_DONE;

    wire_error_set(error, request->max ? WIRE_ERROR_PARSE : WIRE_ERROR_UNAVAILABLE,
                   "%s/%s is larger than %zu bytes", context->client->url,
                   request->key ? request->key : "", download.max);
    return S3_FAILED;
}

gboolean s3_send(const S3Context *context, const S3Request *request, S3Reply *reply,
                 GError **error)
{
    g_auto(S3Reply) unwanted = {0};
    if (!reply)
        reply = &unwanted;

    const guint timeout = context->client->timeout;
    const gint64 patience =
        (context->job ? timeout : MIN(timeout, INTERACTIVE_RETRIES)) * G_TIME_SPAN_SECOND;
    gint64 limit = g_get_monotonic_time() + patience;
    for (gint32 pause = FIRST_PAUSE;; pause = MIN(2 * pause, PAUSE_MAX)) {
        CURL *curl = take_connection(context->client);
        if (!curl)
            return wire_fail(error, WIRE_ERROR_UNAVAILABLE, "cannot set up libcurl");

        g_autoptr(GError) failure = NULL;
        s3_reply_clear(reply);
        const S3Outcome outcome = attempt(context, request, curl, reply, &failure);
        return_connection(context->client, curl);
        if (outcome == S3_DONE)
            return TRUE;

        /* A job's first attempt does not count: it may have been a long upload. */
        if (context->job && pause == FIRST_PAUSE)
            limit = g_get_monotonic_time() + patience;
        if (outcome == S3_FAILED || g_get_monotonic_time() + pause > limit)
            return wire_pass(error, &failure);

        if (!wait_sleep_cancellable(context->job, g_random_int_range(pause / 2, pause), error))
            return FALSE;
    }
}
