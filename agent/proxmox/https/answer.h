/* https/answer - a request over HTTPS, from what was read to what is sent; without the network.
 * Blocks: for a worker. */
#pragma once

#include "agent/proxmox/https/pool.h"
#include "agent/proxmox/routes/guest/console.h"

typedef struct {
    char *verb, *path; /* the path from behind /api2/json */
    json_t *params;
    GError *refusal; /* why there are no params */
    ApiCredentials credentials;
    char *csrf;       /* CSRFPreventionToken, or NULL */
    char *address;    /* of the client */
    gboolean unpacks; /* it takes answers that are packed by gzip */
    /* All that the answer depends on, of a request that only reads; NULL: it may change
     * something, and is like no other. */
    char *question;
    /* Of an upload, else NULL. Its body is read from a descriptor while it comes. */
    char *boundary;
    int body; /* borrowed */
    guint64 length;
    char *upgrade; /* the answer that makes it a WebSocket, if it asks for one; or NULL */
} ApiRequest;

/* A console that is open at its node. */
typedef struct {
    ProxmoxConsole to;
    int descriptor; /* owned, or -1 */
} ApiStream;

typedef struct {
    guint status;
    char *reason;
    GBytes *body; /* JSON */
    gboolean packed;
    ApiStream *stream; /* or NULL; else the answer is the request's upgrade */
} ApiReply;

void api_request_free(ApiRequest *request);
void api_stream_free(ApiStream *stream);
void api_reply_clear(ApiReply *reply);
/* What its client has shown, or NULL. Borrowed. */
const char *api_request_person(const ApiRequest *request);

/* TRUE: the answer was kept (kept.h), and a new one should be made for the next. */
gboolean api_answer(ApiPool *pool, const char *socket, const ApiRequest *request,
                    ApiReply *reply);
void api_answer_anew(ApiPool *pool, const char *socket, const ApiRequest *request,
                     ApiReply *reply);
