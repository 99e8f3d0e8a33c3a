/* task/kind - one row a kind of long task: all that the agent knows of it.
 *
 *     const TaskKind backup_run_task_kinds[] = {
 *         {.method = "backup.run", .lane = TASK_LANE_BULK, .lets_power = TRUE,
 *          .check = check, .run = run, .recover = recover},
 *         {.method = NULL}};
 *
 * A task's file ends with such a table, needs no header, and has a line in agent/tables.c. The
 * method's row (backend/wire/methods/) has its parameters and who may call it. With both, the
 * method is served: see start.h. What is special about a task stands in its row.
 *
 * check(), locks(), changed() and ended() are called in the agent's main loop and must not
 * block. run() and recover() are called in a process of the task's own, which may block, make
 * connections and be killed at any moment (child.h).
 *
 * Lanes. A task waits until its lane has room, so that starting a guest never waits for copies:
 *
 *   POWER    over in seconds: start, stop, pause. tasks.parallel at once
 *   PATIENT  asks somebody and waits, up to minutes, at no cost: shutdown. tasks.patient
 *   BULK     moves much data: move, copy, back up, delete. tasks.bulk at once
 *   FREE     has other tasks do its work, or works for another node's task; never waits, or two
 *            nodes could wait for each other for ever
 *
 * Locks. A task holds its object and what locks() adds, from its submission to its end. It
 * takes them all at once, so no two tasks wait for each other. The engine refuses another task
 * on one of these objects with WIRE_ERROR_BUSY, with four exceptions:
 *
 *   - Both only `reads` it. They run side by side.
 *   - One of the two `lets_power`, and the other is `power`. They run side by side.
 *   - The new task `overrules` the holder. The engine cancels the holder, and the new task
 * waits for its end.
 *   - The new task is `power` and `helps`, as a stop is, and the holder is still queued in the
 *     BULK lane. The new task goes first, so that it never waits for other guests' copies.
 */
#pragma once

#include "agent/local/task_info.h"
#include "backend/base/job.h"
#include "backend/wire/struct.h"

struct Agent;
struct TaskStart;

typedef enum {
    TASK_LANE_POWER,
    TASK_LANE_PATIENT,
    TASK_LANE_BULK,
    TASK_LANE_FREE,
    TASK_LANES
} TaskLane;

/* A task as its process knows it. */
typedef struct {
    const char *id, *method, *object, *name, *native, *owner;
    const Caller *caller;   /* the owner's rights when the task was submitted */
    const json_t *params;   /* an object */
    const json_t *settings; /* the agent's, an object: see TaskSettings */
    gconstpointer variant;  /* of its kind */
} TaskRequest;

typedef struct TaskKind {
    const char *method; /* guest.start */
    TaskLane lane;
    gboolean power; /* it changes only whether its guest runs: a start, a stop, a failover */
    gboolean lets_power;          /* such tasks may run beside it on its objects */
    const char *const *overrules; /* methods, ended by NULL; may be NULL */
    gboolean elsewhere; /* its guest may be one of a node that is not there: check() finds it */
    gboolean takes_over; /* it brings a guest here whose node is lost, maybe from a replica */
    gboolean helps;      /* it makes room, or somebody needs it when there is none: it runs also
                            while its record can't be written */
    gboolean plans; /* it only finds out what another task would do: watches leave it out */
    gboolean peers_cancel; /* the agent of a node that drains may cancel it */
    gboolean migrates;     /* guests, or has that done: their rules are not mended meanwhile */
    /* Its owner chooses the calls that it makes, so they have only the owner's present rights.
     * Other kinds choose their own calls, and may call what an admin may. */
    gboolean as_owner;
    guint grace;           /* seconds from SIGTERM to SIGKILL; 0: the engine's */
    gconstpointer variant; /* what tells kinds apart that share run() or recover() */

    /* Whether it makes sense now, and what the task is about: see start.h. May be NULL. */
    gboolean (*check)(struct TaskStart *start, GError **error);
    /* Adds the further objects that it needs (g_strdup). May be NULL. Also called for tasks of
     * the record, so it knows nothing but what is on record. */
    void (*locks)(const TaskInfo *info, GPtrArray *objects);
    /* The one of these that it only reads, borrowed from info; or NULL. May be NULL. */
    const char *(*reads)(const TaskInfo *info);

    /* May set *result to a new object. */
    gboolean (*run)(const TaskRequest *request, const Job *job, json_t **result,
                    GError **error);
    /* Finishes or undoes what an interrupted run began, from the note that it left
     * (job_note()), and says which in *outcome (to be g_freed). May be interrupted and called
     * again. NULL when run leaves no notes. */
    gboolean (*recover)(const TaskRequest *request, const json_t *note, const Job *job,
                        char **outcome, GError **error);

    /* The task is new, began or went on. May be NULL. */
    void (*changed)(struct Agent *agent, const TaskInfo *info);
    /* The task has ended, and the agent has looked at its guest since. Clients hear of the end
     * when the store has answered what this function commits, with a refusal too, or after
     * 20 seconds. May be NULL. */
    void (*ended)(struct Agent *agent, const TaskInfo *info);
} TaskKind;

/* NULL: this version of gantryd knows no such task. */
typedef const TaskKind *(*TaskKindFind)(const char *method);
