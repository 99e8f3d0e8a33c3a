/* http/private - declarations shared by the HTTP client's source files. */
#pragma once

#include "backend/base/each.h"
#include "backend/base/error.h"
#include "backend/base/io.h"
#include "backend/base/text.h"
#include "backend/http/client.h"
#include "backend/http/proxy.h"

#include <curl/curl.h>

struct HttpClient {
    char *fingerprint, *proxy; /* may be NULL */
    GMutex mutex;              /* protects the fields below */
    GSList *idle;              /* of CURL, each with its connection; the last used is first */
    char *pin;                 /* the public key of the certificate that has the fingerprint */
    char *untrusted;           /* the fingerprint of the last certificate that was refused */
};

/* A handle, and what it points to while it runs. It must not move. */
typedef struct {
    const HttpRequest *request;
    CURL *curl;
    struct curl_slist *headers;
    const char *route; /* for messages: which proxy applies; may be NULL */
    char detail[CURL_ERROR_SIZE];
    HttpFailure failure;
} HttpTransfer;

/* ---- connection.c ---- */

/* Sets the options for the request's connection, on a new handle unless there is one. */
void http_transfer_prepare(HttpTransfer *transfer);
void http_transfer_add_header(HttpTransfer *transfer, const char *line);
void http_transfer_set_verification(const HttpTransfer *transfer, gboolean verifies);
void http_transfer_clear(HttpTransfer *transfer);
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(HttpTransfer, http_transfer_clear)

/* ---- certificate.c ---- */

/* Runs a prepared transfer, if the server's certificate is to be trusted. */
gboolean http_transfer_run(HttpTransfer *transfer, GError **error);

/* ---- failure.c ---- */

/* Sets the transfer's failure, and the error. Returns FALSE. */
gboolean http_transfer_fail(HttpTransfer *transfer, CURLcode code, GError **error);

/* ---- proxy.c ---- */

void http_proxy_apply(HttpTransfer *transfer);
void http_ca_apply(const HttpTransfer *transfer);
