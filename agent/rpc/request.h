/* rpc/request - one call of a method, from its check to its answer.
 *
 * A handler gets a request whose parameters are checked and whose caller may call
 * the method, and owns it from then on: it answers at once or later, with
 * request_answer() or request_fail(), exactly once. What the method table marks as
 * audited leaves its trace there, also when the session has ended meanwhile and
 * nobody hears the answer.
 */
#pragma once

#include "agent/agent.h"
#include "agent/local/caller.h"
#include "agent/rpc/identity.h"
#include "backend/base/error.h"
#include "backend/wire/message.h"
#include "backend/wire/method.h"

/* Both borrowed; one of them is NULL. */
typedef void (*RequestDone)(const json_t *result, const GError *error, gpointer user);

typedef struct Request Request;

/* The connection that a request came from. */
typedef struct RequestClient {
    /* Takes what wire_message_*() made. */
    void (*send)(struct RequestClient *client, char *line);
    /* Its requests under way. When it ends, it sets their client to NULL. */
    GPtrArray *requests;
    gint64 began; /* monotonic microseconds */
} RequestClient;

struct Request {
    Agent *agent;
    RequestClient *client; /* NULL once the session has ended */
    gint64 id;
    const WireMethod *method;
    json_t *params;   /* checked; owned by the request */
    char *object;     /* what it is about (vm/100), for the audit; NULL: nothing yet */
    const char *user; /* the caller's name */
    Caller *caller;   /* never NULL */
    /* The role for this call: the caller's, or a higher one by a role on the guest's pool or
     * because the agent or a task has chosen the call. */
    WireRole role;
    char *peer;        /* the node whose agent asks; NULL: a person */
    gboolean recorded; /* its entry of the cluster's audit went with the change */
    RequestDone done;  /* of request_call(): hears the answer */
    gpointer done_user;
};

typedef void (*RequestHandler)(Request *request);

typedef struct RequestRoutes {
    /* NULL when nothing serves that method. */
    RequestHandler (*find)(const char *method);
    /* Whether it starts a task that does more than start, stop or adjust a guest. */
    gboolean (*is_long)(const char *method);
} RequestRoutes;

/* A request of a session. who is the session's identity, or NULL before hello. */
Request *request_new(Agent *agent, RequestClient *client, const Identity *who,
                     const Caller *caller, const WireMessage *message,
                     const WireMethod *method);
/* caller_is_root() of its caller. */
gboolean request_is_root(const Request *request);
/* Whether what it answers with is known here. */
gboolean request_is_known(const Agent *agent, const WireMethod *method, GError **error);
/* The agent calls a method by itself, as an administrator does: for schedules and for the
 * manager of high availability. Checks, tasks and audit are those of everybody; who ("ha",
 * "schedule nightly") is the name in them. params are stolen. done may be called from within;
 * its user must live until then. */
void request_call(Agent *agent, const char *who, const char *method, json_t *params,
                  RequestDone done, gpointer user);
/* The same for a call that has been authorized before, on behalf of that caller. */
void request_call_for(Agent *agent, const Caller *caller, const char *method, json_t *params,
                      RequestDone done, gpointer user);
/* Drops it without an answer, for one whose session has ended. */
void request_free(Request *request);

/* Answers and frees the request. result and error are stolen. */
void request_answer(Request *request, json_t *result);
/* With an object of one member, whose text (stolen) is JSON already. Not for
 * methods that are audited. */
void request_answer_list(Request *request, const char *member, GString *list);
void request_fail(Request *request, GError *error);
/* Either: with what a GError * function left. */
void request_finish(Request *request, json_t *result, GError *error);
/* Fails it with a new error; field may be NULL. */
void request_refuse(Request *request, WireErrorCode code, const char *field, const char *format,
                    ...) G_GNUC_PRINTF(4, 5);

/* Callbacks whose user is the request, which they answer: a WorkerDone whose result is the
 * answer, and a StoreDone that answers with an empty object. */
void request_on_worked(gpointer answer, const GError *error, gpointer request);
void request_on_stored(guint64 revision, const GError *error, gpointer request);
