/* wire/task - the states and identifiers of tasks.
 * To wait for one, see backend/client/await.h. */
#pragma once

#include "backend/wire/struct.h"

typedef enum {
    TASK_QUEUED,
    TASK_RUNNING,
    TASK_DONE,
    TASK_FAILED,
    TASK_CANCELLED,
    TASK_STATE_COUNT
} TaskState;

const char *task_state_name(TaskState state);
gboolean task_state_from_name(const char *name, TaskState *out);
gboolean task_state_has_ended(TaskState state);

/* Returns the state of a task object; TASK_FAILED if task is NULL or its state is unknown. */
TaskState task_state_of(const json_t *task);
/* Whether a task object has failed with a shortfall (job_fall_short()). */
gboolean task_is_partial(const json_t *task);
/* Whether the task with that ID and owner has started this task object. Any caller may name a
 * parent, so a task of another user is no child. */
gboolean task_is_child_of(const json_t *task, const char *id, const char *owner);
/* Returns the result of a task object, borrowed, or NULL. */
json_t *task_result_of(const json_t *task);

/* The reply of a method that starts a task. */
#define TASK_REPLY(X) X(TEXT, task)
WIRE_STRUCT(TaskReply, task_reply, TASK_REPLY)

/* Messages for the user, which any reply or task result may have. kept: paths that were not
 * deleted, as in guest.removal. pending: changes that wait for a guest's next start.
 * unrecorded: why the task may be missing from the history. shortfalls: what a task that was
 * done in part lacks; its error has the same texts. silent: why storages could not be listed,
 * by name. */
#define RESULT_NOTES(X)                                                                        \
    X(STRINGS, warnings)                                                                       \
    X(STRINGS, shortfalls)                                                                     \
    X(STRINGS, remarks) X(JSON, kept) X(STRINGS, pending) X(STRING, unrecorded) X(JSON, silent)
WIRE_STRUCT(ResultNotes, result_notes, RESULT_NOTES)

/* The reply of any method that a parameter's `offers` names. */
#define OFFERS_REPLY(X) X(JSON, offers)
WIRE_STRUCT(OffersReply, offers_reply, OFFERS_REPLY)

/* Returns a new array of the storages that a call names, also as part of a volume's name, or
 * that its result names. params and result may be NULL. */
json_t *task_list_storages(const char *method, const json_t *params, const json_t *result);

/* Identifiers: time with microseconds, a dash, the node (letters, digits, - and
 * .). They sort by time and are safe as file names. */
gboolean task_id_is_valid(const char *id);
/* Returns the timestamp in a validated task ID, in microseconds since 1970. */
gint64 task_id_time(const char *id);
/* Returns the node in a validated task ID, borrowed. */
const char *task_id_node(const char *id);
char *task_id_new(gint64 microseconds, const char *node);
