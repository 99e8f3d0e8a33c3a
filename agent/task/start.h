/* task/start - from the call of a method to its task on record.
 *
 * Whoever starts a task does it by calling its method: people through their sessions, schedules
 * and the manager of high availability through request_call() (rpc/request.h). So everybody
 * meets the same checks and leaves the same trace.
 *
 * A method with a kind (kind.h) and no handler of its own is served here: when it has a
 * parameter `guest`, that guest is found and is the task's object; the kind's check() says
 * whether the task makes sense; then the task is submitted, and its identifier is the answer.
 */
#pragma once

#include "agent/rpc/request.h"
#include "agent/task/kind.h"

/* A task that is about to be submitted. check() may change everything but the first four. */
typedef struct TaskStart {
    Agent *agent;
    const Request *request; /* who asks, and for what; its params stay as they were asked */
    const TaskKind *kind;
    gconstpointer subject; /* what TaskHooks.find_subject found: see guest_of_task() */
    json_t *params;        /* the task's own copy */
    char *object, *name;   /* as TaskSubmission's; the guest's, or the node's */
    char *native;          /* the guest's, or "" */
} TaskStart;

/* For check(): the task is about something else. The object "" locks nothing. */
void task_start_set_object(TaskStart *start, const char *object, const char *name,
                           const char *native);

/* A RequestHandler. */
void task_start_serve(Request *request);
/* Another method's task for this request, which has the parameters of both. */
void task_start_serve_as(Request *request, const char *method);

/* A TaskSubmitted whose user is the request, which it answers with {"task": id}. */
void task_start_answer(const char *id, const GError *error, gpointer user);
