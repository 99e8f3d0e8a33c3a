/* action/results - summarizes an action's outcome for all its objects in one sentence.
 * The wording comes from backend/wire/task_text.h.
 *
 * An action creates one Result. Each of its objects completes once, with the agent's reply
 * (action_result_record_reply()) or without (action_result_record_ok_or_skip()). After the last
 * one, the Result frees itself. */
#pragma once

#include "tui/app/core/core.h"

typedef struct Result Result;

/* name: the name of the object acted on, if there is only one, or NULL. params may be NULL.
 * Both are copied. */
Result *action_result_new(Console *console, const char *method, const json_t *params,
                          guint count, const char *name);
/* The same for the marked rows of a list, whose calls have no parameters in common. */
Result *action_result_new_for_rows(Console *console, const Action *action, guint count);
/* Records a node's reply for one object, and follows the task that it names, if any. */
void action_result_record_reply(Result *result, guint node, const char *name,
                                const json_t *answer, const GError *error);
/* Shows the progress of an action.run for `count` of the objects. Forget its task before
 * recording their outcomes. */
void action_result_follow_action(Result *result, guint node, const char *task, guint count);
void action_result_forget_action(Result *result, const char *task);
/* Tells of each task that fails, and of the Result's end, which may be the console's. */
typedef struct {
    void (*task_failed)(const ModelTask *task, gpointer user);
    GDestroyNotify ended;
    gpointer user;
} ResultWatcher;
void action_result_watch(Result *result, ResultWatcher watcher);
/* Sets static advice to append to the error if the only object's task fails. */
void action_result_set_error_hint(Result *result, const char *advice);
/* Records one object's outcome without a node's reply. error: why it was skipped, or NULL. */
void action_result_record_ok_or_skip(Result *result, const char *name, const char *error);

/* Whether this console started the task, by another call than this one. */
bool console_owns_other_task(const Console *console, const char *task, const char *method,
                             const json_t *params);
/* Completes the result that waits for this task, if it has ended. Call on every task change. */
void console_finish_action_on_task_end(Console *console, const ModelTask *task);
/* Keeps the failure of a form's task out of the status line, since the form reopens with it. */
void console_defer_task_error(Console *console, const char *task);
/* Call if the form does not reopen. If the task's failure was held back, shows it now. */
void console_show_deferred_task_error(Console *console, const char *task);

void console_init_results(Console *console);
void console_free_results(Console *console);
