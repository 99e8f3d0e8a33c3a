/* session/session_private - shared by the files that implement session.h: the connection and
 * the table of sessions (session.c), hello (hello.c), and requests (serve.c). */
#pragma once

#include "agent/agent.h"
#include "agent/core/rate.h"
#include "agent/rpc/request.h"
#include "agent/session/session.h"
#include "backend/wire/channel.h"

typedef struct {
    int number;
    InventoryWatch *watch;
} SessionWatch;

struct Session {
    RequestClient client; /* must be first: see session_of_requesting_client() */
    SessionTable *table;
    WireChannel *channel;
    Identity *identity;     /* NULL until hello was answered */
    WireRole most_on_pools; /* the highest role that this session may have on a pool */
    Caller *task_caller;    /* set if a task makes its calls through this session; or NULL */
    uid_t uid;              /* the user whose limits this session counts against */
    /* Whether the client is root: by its UID before hello, by caller_is_root() afterwards. Such
     * sessions have separate slots, so that no other caller can lock root out. */
    bool privileged;
    gboolean greeted; /* hello was received; the reply may still be pending */
    guint hello_deadline;
    GQueue held;     /* requests that wait for a read barrier, oldest first; see session.c */
    GArray *watches; /* of SessionWatch */
    int watch_number;
    Caller *watcher;         /* the caller's rights when it subscribed to changes; or NULL */
    json_t *shown;           /* see privacy_redact_watch_event() */
    gboolean watches_quotes; /* a watched object has had a quote: see quotes.h */
};

struct SessionTable {
    Agent *agent;
    GPtrArray *sessions;
    RateLimiter *changes; /* store changes, per user */
    RateLimiter *logins;  /* password logins, per user and per address */
    struct AccessReview *review;
    gboolean serves_unconfirmed; /* the last request found the read barrier overdue */
    struct Users *users;         /* NULL until the store is read */
};

/* ---- session.c ---- */

/* Returns a new reference to the caller of the session, with its current rights. */
Caller *session_get_caller_with_rights(const Session *session);
/* Likewise for an identity whose `role` is current. */
Caller *session_get_caller_of_identity(const Agent *agent, const Identity *identity,
                                       WireRole most_on_pools);
/* Closes and frees the session. */
void session_close_and_free(Session *session);
/* Takes ownership of the error. */
void session_send_error(Session *session, gint64 id, GError *error);
/* Creates a request, which counts as pending until it is answered. */
Request *session_new_request(Session *session, const WireMessage *message,
                             const WireMethod *method);

/* ---- hello.c ---- */

/* Returns the name of the user's highest pool role if above the session's role, else NULL. */
const char *session_highest_pool_role(const Session *session);
/* Whether the store has a say in who this client is, or in whether it is admitted. */
gboolean session_hello_reads_store(const Session *session, const WireMessage *message);
/* Handles a request that arrives before hello was answered; only hello is valid. May end the
 * session later, but never during this call. */
void session_handle_client_hello(Session *session, const WireMessage *message);

/* ---- access_review.c ---- */

/* Every few seconds, closes the streams and watches of users who have lost access. */
struct AccessReview *session_access_review_new(SessionTable *table);
void session_access_review_free(struct AccessReview *review);
/* Keeps track of this account for as long as it has a session or a stream. */
void session_access_review_cache_account(struct AccessReview *review, const Identity *identity);

/* ---- serve.c ---- */

/* Describes the method for messages, e.g. "starting a guest". The caller frees it. */
char *session_describe_rpc_method(const WireMethod *method);
/* Returns the identity's current role according to gantryd.yaml and the store. without: the
 * store path of a role assignment to ignore, or NULL. */
WireRole session_current_role(const Agent *agent, const Identity *identity,
                              const char *without);
/* Call for an identity that has no role. Returns FALSE with an error if the reason is an
 * unusable account or an invalid token. */
gboolean session_check_not_locked_out(const Agent *agent, const Identity *identity,
                                      GError **error);
void session_handle_request(Session *session, const WireMessage *message);
