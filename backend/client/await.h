/* client/await - the one way to wait for a task, of this node's agent or of another's.
 *
 *     g_auto(TaskWatch) watch = task_watch(request, id);      in a task: agent/task/ask.h
 *     if (!task_await(&watch, 0, job, error))
 *         return FALSE;
 *     task_pass_warnings(&watch, job, NULL);
 *
 * Whoever follows several tasks at once keeps a watch for each and calls task_poll() on them
 * in turn. A task outlives a restart of its agent, so an agent that does not answer is waited
 * for. All functions block.
 */
#pragma once

#include "backend/base/job.h"
#include "backend/wire/task.h"

typedef struct TaskWatch TaskWatch;

struct TaskWatch {
    /* Calls a method of the agent that has the task. Steals params. */
    json_t *(*call)(const TaskWatch *watch, const char *method, json_t *params, GError **error);
    gconstpointer user; /* for call */
    const char *node;   /* for call; may be NULL */
    const char *id;     /* borrowed */
    guint patience;     /* seconds for which the agent may fail to answer */
    gboolean owned;     /* task_await() cancels the task when its own job is cancelled */

    /* What was last seen. */
    TaskState state;
    double percent;       /* 0 when it is not known; task_await() sees only the end */
    const json_t *result; /* or NULL; the watch's */
    json_t *task;         /* the whole object, or NULL */
    gint64 silent_since;  /* monotonic; 0: the agent answers */
};

void task_watch_clear(TaskWatch *watch);
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(TaskWatch, task_watch_clear)

/* Looks once and returns the state. TASK_FAILED and TASK_CANCELLED come with an error: the
 * task's own message as WIRE_ERROR_FAILED, or, as the state of a task that can't be followed
 * is TASK_FAILED too, the agent's refusal or its last failure to answer. */
TaskState task_poll(TaskWatch *watch, GError **error);

/* TRUE once the task is done. Errors are those of task_poll(); and, with a state that has not
 * ended, WIRE_ERROR_TIMEOUT after so many seconds (0: no limit) or WIRE_ERROR_CANCELLED when
 * the job is cancelled. */
gboolean task_await(TaskWatch *watch, guint seconds, const Job *job, GError **error);

/* Asks the task to stop, and does not wait. */
void task_cancel(const TaskWatch *watch);

/* The warnings of a task that has ended become the job's, after "SUBJECT: " unless that is
 * NULL. */
void task_pass_warnings(const TaskWatch *watch, const Job *job, const char *subject);
