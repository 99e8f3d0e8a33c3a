/* drain/private - a drain or its way back while it is at work, shared by its files. */
#pragma once

#include "agent/migration/route.h"
#include "backend/client/await.h"
#include "backend/wire/params/node.h"

typedef enum {
    DRAIN_WAITS,
    DRAIN_MOVES,
    DRAIN_MOVED,
    DRAIN_FAILED, /* or stays, for what stands in its way */
} DrainState;

typedef struct {
    json_t *object; /* as guest.list says it, or the list of drained guests */
    const char *id; /* its own */
    char *from, *to;
    gboolean runs;   /* it ran when the object was written */
    gboolean taken;  /* a lost node's is at `to`, and is started there if it ran */
    json_t *plan;    /* what guest.plan said; obstacles alone when it could not */
    guint64 bytes;   /* that the move takes */
    char *task;      /* of the move */
    TaskWatch watch; /* on it */
    char *reason;    /* why it goes to `to`; may be NULL */
    DrainState state;
    gboolean tried;  /* it was to move; else what stands in its way keeps it */
    gboolean unsure; /* it was asked to move, and the answer was lost */
    gint64 silent;   /* since when its node does not answer; 0: it does */
    char *error;
} DrainGuest;

typedef struct {
    MoveRoute route;
    PeerSession session;
} DrainPeer;

typedef struct {
    const TaskRequest *request;
    NodeDrainParams params; /* node.undrain has fewer, guest.recover none of them */
    const Job *job;
    const char *own, *state; /* this node; the directory of its state */
    gboolean back;           /* undrain */
    const char *lost;        /* the node whose guests are to be recovered; else NULL */
    const char *aim;         /* of cluster.moves, for a task that runs its plan; else NULL */
    json_t *arrangement;     /* its last answer */
    guint parallel;
    gint64 began;      /* seconds since 1970 */
    GHashTable *peers; /* node -> DrainPeer */
    GPtrArray *guests; /* of DrainGuest */
} Drain;

/* drain.c */
/* Calls the agent of a node, this one's too; steals params. See peer_session_call(). */
json_t *drain_call(Drain *drain, const char *node, const char *method, json_t *params,
                   gboolean *refused, GError **error);
/* On a task of that node; both strings are borrowed. */
TaskWatch drain_watch(Drain *drain, const char *node, const char *task, guint patience);
/* The method that has a guest migrated by its node, and its parameters. */
const char *drain_migration_method(const Drain *drain);
json_t *drain_migration(const Drain *drain, const DrainGuest *guest, gboolean plan);
DrainGuest *drain_add(Drain *drain, const json_t *object, const char *from);
/* The node whose agent does the guest's task: the one that has it, if that is there. */
const char *drain_doer(const Drain *drain, const DrainGuest *guest);

/* plan.c */
/* Which guests, from where, where to, and what stands in the way of each. */
gboolean drain_plan(Drain *drain, GError **error);
/* drain_call() that waits for this node's agent while it is starting or busy. */
json_t *drain_ask(Drain *drain, const char *node, const char *method, json_t *params,
                  GError **error);
/* Has its migration to that node checked. to NULL: it stays, for that reason. FALSE only when
 * the task was cancelled. */
gboolean drain_plan_guest(Drain *drain, DrainGuest *guest, const char *to, const char *reason,
                          GError **error);
/* The guests with something in their way. */
guint drain_count_blocked(const Drain *drain);

/* arrange.c */
/* drain_plan() of a task with an aim. */
gboolean drain_arrange(Drain *drain, GError **error);

/* moves.c */
/* Moves all that may; FALSE when it was cancelled, or the list can't be written. */
gboolean drain_move_all(Drain *drain, GError **error);
/* Begins what the guest waits for, or looks once how its task is. TRUE: it has ended, and there
 * is nothing more to be done. */
gboolean drain_follow(Drain *drain, DrainGuest *guest);
/* The list keeps what has left this node, or may have. */
gboolean drain_update_list(Drain *drain, const DrainGuest *guest, GError **error);
guint drain_count(const Drain *drain, DrainState state);
