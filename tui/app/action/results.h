/* action/results - what came of an action, in one sentence for all its objects, and the
 * messages that were shown, to be read again. The words are those of backend/wire/phrase.h.
 *
 * An action makes a Result for its objects. Each of them ends in it once: with the agent's
 * answer (result_answer()), or without one (result_end()). After the last the result frees
 * itself.
 */
#pragma once

#include "tui/app/console_private.h"

typedef struct Result Result;

/* name: of the only guest or node, or NULL. params: of the call, or NULL; they are copied. */
Result *result_begin(Console *console, const char *method, const json_t *params, guint count,
                     const char *name);
/* Of one object, from that node: follows the task that the answer names, if it names one. */
void result_answer(Result *result, guint node, const char *name, const json_t *answer,
                   const GError *error);
/* A static text that follows the reason when the only object's task fails. */
void result_advise(Result *result, const char *advice);
/* error: why it was not done, or NULL. */
void result_end(Result *result, const char *name, const char *error);

/* The id of a task that this console has begun and that the refusal names, borrowed; NULL when
 * there is none, or when that task is this very call. */
const char *results_task_in_way(const Console *console, const char *refusal, const char *method,
                                const json_t *params);
/* A task is another than it was. */
void results_task_changed(Console *console, const ModelTask *task);
/* Room for what is going on; console->results. */
GPtrArray *results_new(void);
void results_clear(Console *console);

/* A message that was shown; the newest is the last of console->messages. */
typedef struct {
    gint64 when; /* seconds since 1970 */
    Role role;
    char *text;
    gconstpointer about; /* a later message about the same replaces it; or NULL */
    Subject task;        /* whose log tells more; its id is empty when there is none */
} Message;

void message_free(gpointer message);
/* Shows it, and keeps it. Takes the text over. */
void message_add(Console *console, Role role, char *text, gconstpointer about,
                 const Subject *task);
