/* session/session_private - what the parts of session.h share: the connection and the table of
 * sessions (session.c), hello (hello.c), and requests (serve.c).
 */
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
    RequestClient client; /* first: see session_of() */
    SessionTable *table;
    WireChannel *channel;
    Identity *identity;     /* NULL until hello was answered */
    WireRole most_on_pools; /* as the identity's most, for its roles on pools */
    Caller *task_caller;    /* of the task that makes its own calls through it; or NULL */
    uid_t uid;              /* whose limits it counts against */
    pid_t pid;
    gboolean greeted; /* hello came; its answer may still be under way */
    guint hello_deadline;
    GArray *watches; /* of SessionWatch */
    int watch_number;
};

struct SessionTable {
    Agent *agent;
    GPtrArray *sessions;
    RateTable *changes; /* of the store, by user */
    RateTable *logins;  /* by password, by user and by address */
    struct Review *review;
};

/* ---- session.c ---- */

/* Closes and frees it. */
void session_end(Session *session);
/* Takes the error. */
void session_refuse(Session *session, gint64 id, GError *error);
/* A request that counts as under way until it is answered. */
Request *session_request(Session *session, const WireMessage *message,
                         const WireMethod *method);

/* ---- hello.c ---- */

/* Ends the session unless hello succeeds in time. */
void session_expect_hello(Session *session);
/* A request before hello was answered, which must be hello itself. May end the session later,
 * not at once. */
void session_greet(Session *session, const WireMessage *message);

/* ---- review.c ---- */

/* Every few seconds, ends the streams and watches of users who have lost the right to them. */
struct Review *review_new(SessionTable *table);
void review_free(struct Review *review);
/* Keeps track of this account for as long as it has a session or a stream. */
void review_add(struct Review *review, const Identity *identity);

/* ---- serve.c ---- */

/* A role by what gantryd.yaml and the store say now; without: see session_role_without(). */
WireRole session_role_now(const Agent *agent, const Identity *identity, const char *without);
/* For an identity without a role: FALSE and an error if its account or token is the reason. */
gboolean session_explain_lockout(const Agent *agent, const Identity *identity, GError **error);
void session_serve(Session *session, const WireMessage *message);
