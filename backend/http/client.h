/* http/client - sends one HTTP request, with libcurl. proxy.h says which route it takes.
 *
 * A request to a storage's server has an HttpClient, which keeps its connections and may be
 * used by any number of threads. A request without one is for the web: a download or a webhook.
 *
 * Calls block. An HTTP status is no error here. Errors are WIRE_ERROR_CANCELLED, _TIMEOUT or
 * _UNAVAILABLE. They give the cause in words, and leave it to the caller to name the server. */
#pragma once

#include "backend/base/job.h"

typedef struct HttpClient HttpClient;

/* fingerprint: SHA-256 of the server's certificate, as hexadecimal bytes with colons; without
 * it, the node's authorities decide. Nothing is sent to a server that is not trusted. proxy
 * overrides the cluster's. Both may be NULL or empty. Does no I/O. */
HttpClient *http_client_new(const char *fingerprint, const char *proxy);
void http_client_free(HttpClient *client); /* accepts NULL */
/* If the client has refused a certificate, gives *error the remedy of trusting that one. */
void http_client_offer_trust(HttpClient *client, GError **error);

typedef enum {
    HTTP_NO_FAILURE,
    HTTP_UNRESOLVED,  /* a name has no address */
    HTTP_UNREACHABLE, /* there was no connection */
    HTTP_CUT,
    HTTP_STALLED,
    HTTP_LATE,      /* the deadline has passed */
    HTTP_UNTRUSTED, /* with a client, the error shows the fingerprint, and has that field */
    HTTP_TOO_LARGE,
    HTTP_STOPPED, /* by the job, or by receive() */
    HTTP_INVALID, /* all else, such as a wrong URL or protocol */
} HttpFailure;

typedef struct {
    guint status;        /* 0: the server did not answer */
    GHashTable *headers; /* see http_reply_get_header() */
    GBytes *body;        /* as much as has arrived, unless receive() took it */
    HttpFailure failure;
} HttpReply;

void http_reply_clear(HttpReply *reply);
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(HttpReply, http_reply_clear)
/* name is in lower case. Returns NULL if the reply lacks it. */
const char *http_reply_get_header(const HttpReply *reply, const char *name);
/* Returns a header's date in seconds since 1970, or 0. */
gint64 http_reply_get_date(const HttpReply *reply, const char *name);
/* Returns the seconds that the server asks a retry to wait, or 0. */
gint64 http_reply_get_retry_delay(const HttpReply *reply);

typedef struct {
    HttpClient *client; /* NULL: for the web */
    const char *method; /* NULL: GET, or POST with a body */
    const char *url;
    const GPtrArray *headers; /* of "Name: value"; may be NULL */
    GBytes *body;             /* may be NULL */
    gboolean follows_redirects, https_only;
    gboolean insecure; /* for the web: accepts any certificate */

    size_t max; /* bytes of the reply's body; 0: it is discarded */
    /* If set, takes the body piece by piece instead. Its error ends the request. */
    gboolean (*receive)(const HttpReply *reply, const void *data, size_t length, gpointer user,
                        GError **error);
    gpointer user;

    /* Each request needs a deadline or stall_seconds. */
    const Job *job;
    gint64 deadline;       /* monotonic time; 0: none */
    guint stall_seconds;   /* of silence; 0: no limit */
    guint slowest;         /* fewer bytes a second count as silence */
    guint connect_seconds; /* 0: stall_seconds */
    guint64 rate;          /* most bytes a second to receive; 0: no limit */
} HttpRequest;

/* Makes one attempt. reply must be zeroed, and is filled in also after a failure. */
gboolean http_send(const HttpRequest *request, HttpReply *reply, GError **error);

/* Whether the same request may succeed later. */
gboolean http_status_is_temporary(guint status);
/* Fails with WIRE_ERROR_FAILED, and the meaning of the status, unless that is 2xx. */
gboolean http_check_status(guint status, GError **error);
