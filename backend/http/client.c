#include "backend/http/private.h"

typedef struct {
    HttpTransfer *transfer;
    HttpReply *reply;
    GByteArray *body;
    GError *refusal; /* why on_data() has ended the transfer */
} Receiver;

/* ---- clients ---- */

static char *copy_unless_empty(const char *text)
{
    return text && *text ? g_strdup(text) : NULL;
}

HttpClient *http_client_new(const char *fingerprint, const char *proxy)
{
    HttpClient *client = g_new(HttpClient, 1);
    *client = (HttpClient){.fingerprint = copy_unless_empty(fingerprint),
                           .proxy = copy_unless_empty(proxy)};
    g_mutex_init(&client->mutex);
    return client;
}

void http_client_free(HttpClient *client)
{
    if (!client)
        return;

    g_slist_free_full(client->idle, curl_easy_cleanup);
    g_mutex_clear(&client->mutex);
    g_free(client->fingerprint);
    g_free(client->proxy);
    g_free(client->pin);
    g_free(client->untrusted);
    g_free(client);
}

static CURL *take_connection(HttpClient *client)
{
    g_autoptr(GMutexLocker) locker = g_mutex_locker_new(&client->mutex);
    if (!client->idle)
        return NULL;

    CURL *curl = client->idle->data;
    client->idle = g_slist_delete_link(client->idle, client->idle);
    return curl;
}

static void return_connection(HttpClient *client, CURL *curl)
{
    curl_easy_reset(curl);

    g_autoptr(GMutexLocker) locker = g_mutex_locker_new(&client->mutex);
    client->idle = g_slist_prepend(client->idle, curl);
}

/* ---- replies ---- */

void http_reply_clear(HttpReply *reply)
{
    g_clear_pointer(&reply->headers, g_hash_table_unref);
    g_clear_pointer(&reply->body, g_bytes_unref);
    *reply = (HttpReply){0};
}

const char *http_reply_get_header(const HttpReply *reply, const char *name)
{
    return reply->headers ? g_hash_table_lookup(reply->headers, name) : NULL;
}

gint64 http_reply_get_date(const HttpReply *reply, const char *name)
{
    const char *text = http_reply_get_header(reply, name);
    const gint64 date = text ? curl_getdate(text, NULL) : 0;
    return MAX(date, 0);
}

gint64 http_reply_get_retry_delay(const HttpReply *reply)
{
    const char *text = http_reply_get_header(reply, "retry-after");
    if (!text)
        return 0;

    gint64 seconds;
    if (!g_ascii_string_to_signed(text, 10, 0, G_MAXINT32, &seconds, NULL))
        seconds =
            http_reply_get_date(reply, "retry-after") - g_get_real_time() / G_USEC_PER_SEC;
    return CLAMP(seconds, 0, G_MAXINT32);
}

static void read_head(CURL *curl, HttpReply *reply)
{
    if (reply->headers)
        return;

    long status = 0;
    (void)curl_easy_getinfo(curl, CURLINFO_RESPONSE_CODE, &status);
    reply->status = (guint)status;

    reply->headers = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, g_free);
    struct curl_header *header = NULL;
    while ((header = curl_easy_nextheader(curl, CURLH_HEADER, -1, header)))
        if (header->index == 0)
            g_hash_table_insert(reply->headers, g_ascii_strdown(header->name, -1),
                                g_strdup(header->value));
}

static gboolean take_data(const Receiver *receiver, const void *data, size_t length,
                          GError **error)
{
    const HttpRequest *request = receiver->transfer->request;
    if (request->receive)
        return request->receive(receiver->reply, data, length, request->user, error);
    if (!request->max)
        return TRUE;

    if (length > request->max - receiver->body->len)
        return wire_fail(error, WIRE_ERROR_UNAVAILABLE,
                         "the server's reply is longer than the limit of %zu bytes",
                         request->max);

    g_byte_array_append(receiver->body, data, (guint)length);
    return TRUE;
}

static size_t on_data(char *data, size_t one, size_t length, void *user)
{
    Receiver *receiver = user;
    if (receiver->refusal)
        return 0;

    read_head(receiver->transfer->curl, receiver->reply);
    return take_data(receiver, data, length, &receiver->refusal) ? length : 0;
}

/* ---- requests ---- */

static void set_message(HttpTransfer *transfer)
{
    const HttpRequest *request = transfer->request;
    CURL *curl = transfer->curl;
    if (text_is_any(request->method, "HEAD"))
        curl_easy_setopt(curl, CURLOPT_NOBODY, 1L);
    else
        curl_easy_setopt(curl, CURLOPT_CUSTOMREQUEST, request->method);

    for (guint i = 0; request->headers && i < request->headers->len; i++)
        http_transfer_add_header(transfer, request->headers->pdata[i]);
    if (!request->body)
        return;

    gsize size;
    const char *data = g_bytes_get_data(request->body, &size);
    curl_easy_setopt(curl, CURLOPT_POSTFIELDSIZE_LARGE, (curl_off_t)size);
    curl_easy_setopt(curl, CURLOPT_POSTFIELDS, size ? data : "");
    http_transfer_add_header(transfer, "Expect:"); /* saves a round trip */
}

gboolean http_send(const HttpRequest *request, HttpReply *reply, GError **error)
{
    g_auto(HttpTransfer) transfer = {.request = request};
    if (request->client)
        transfer.curl = take_connection(request->client);
    http_transfer_prepare(&transfer);
    set_message(&transfer);

    Receiver receiver = {.transfer = &transfer, .reply = reply, .body = g_byte_array_new()};
    curl_easy_setopt(transfer.curl, CURLOPT_WRITEFUNCTION, on_data);
    curl_easy_setopt(transfer.curl, CURLOPT_WRITEDATA, &receiver);

    g_autoptr(GError) failure = NULL;
    const gboolean is_complete = http_transfer_run(&transfer, &failure);
    reply->body = g_byte_array_free_to_bytes(receiver.body);
    reply->failure = transfer.failure;
    if (receiver.refusal) {
        reply->failure = request->receive ? HTTP_STOPPED : HTTP_TOO_LARGE;
        return wire_pass(error, &receiver.refusal);
    }
    if (!is_complete)
        return wire_pass(error, &failure);

    read_head(transfer.curl, reply);
    if (request->client)
        return_connection(request->client, g_steal_pointer(&transfer.curl));
    return TRUE;
}
