#include "tui/app/results.h"

#include "tui/model/verbs.h"

#include <math.h>
#include <string.h>

enum { MESSAGES_MAX = 200, ERRORS_SHOWN = 3 };

struct Result {
    Console *console;
    char *method, *label, *name;
    guint count, done, failed;
    GString *errors, *warnings;
    const char *advice;
    Subject task; /* the first that failed, else the last */
};

/* ---- messages ---- */

void message_free(gpointer data)
{
    Message *message = data;
    g_free(message->text);
    g_free(message);
}

void message_add(Console *console, Role role, char *text, gconstpointer about,
                 const Subject *task)
{
    GPtrArray *all = console->messages;
    for (guint i = all->len; about && i-- > 0;)
        if (((const Message *)all->pdata[i])->about == about)
            g_ptr_array_remove_index(all, i);
    if (all->len == MESSAGES_MAX)
        g_ptr_array_remove_index(all, 0);
    Message *message = g_new0(Message, 1);
    message->when = g_get_real_time() / G_USEC_PER_SEC;
    message->role = role;
    message->text = text;
    message->about = about;
    if (task)
        message->task = *task;
    g_ptr_array_add(all, message);
    console_show_message(console);
}

/* ---- results ---- */

static void result_free(gpointer data)
{
    Result *result = data;
    g_free(result->method);
    g_free(result->label);
    g_free(result->name);
    g_string_free(result->errors, TRUE);
    g_string_free(result->warnings, TRUE);
    g_free(result);
}

/* While it goes on: "Starting web1", "Starting 10: 3 done". */
static char *say_now(const Result *result)
{
    const WireVerb *verb = verb_of(result->method);
    g_autofree char *begin = verb->now ? g_strdup(verb->now) : g_strdup(result->label);
    *begin = g_ascii_toupper(*begin);
    if (result->count == 1)
        return g_strdup_printf("%s %s", begin, result->name ? result->name : "");
    return g_strdup_printf("%s %u: %u done", begin, result->count, result->done);
}

/* "web1 started", "10 of 10 started", "9 of 10 started. db: the name is taken" */
static char *say_end(const Result *result)
{
    const WireVerb *verb = verb_of(result->method);
    const char *name = result->name ? result->name : "";
    if (result->count == 1 && result->failed)
        return g_strdup_printf("Can't %s%s%s: %s%s", verb->plain ? verb->plain : result->label,
                               *name ? " " : "", name, result->errors->str,
                               result->advice ? result->advice : "");
    if (result->count == 1)
        return verb->done && *name ? g_strdup_printf("%s %s", name, verb->done)
                                   : g_strdup_printf("%s: done", result->label);
    return g_strdup_printf("%u of %u %s%s%s", result->done, result->count,
                           verb->done ? verb->done : "done", result->failed ? ". " : "",
                           result->errors->str);
}

/* Frees it after its last object. */
static void tell(Result *result)
{
    Console *console = result->console;
    bool ended = result->done + result->failed == result->count;
    if (!console->screen) /* it is going down: nobody reads it */
        return;
    g_autofree char *text = ended ? say_end(result) : say_now(result);
    Role role = result->failed ? ROLE_ERROR : result->warnings->len ? ROLE_WARNING : ROLE_TEXT;
    message_add(console, role, g_strconcat(text, result->warnings->str, NULL), result,
                &result->task);
    if (!ended)
        return;
    /* Another result may get its address. */
    Message *last = console->messages->pdata[console->messages->len - 1];
    last->about = NULL;
    g_ptr_array_remove(console->results, result);
}

Result *result_new(Console *console, const char *method, const char *label, guint count,
                   const char *name)
{
    Result *result = g_new0(Result, 1);
    *result = (Result){.console = console,
                       .method = g_strdup(method),
                       .label = g_strdup(label),
                       .name = g_strdup(name),
                       .count = count,
                       .errors = g_string_new(NULL),
                       .warnings = g_string_new(NULL)};
    g_ptr_array_add(console->results, result);
    tell(result);
    return result;
}

void result_advise(Result *result, const char *advice)
{
    result->advice = advice;
}

void result_end(Result *result, const char *name, const char *error)
{
    if (!error) {
        result->done++;
    } else if (result->failed++ < ERRORS_SHOWN) {
        g_string_append_printf(result->errors, "%s%s%s%s", result->errors->len ? "; " : "",
                               result->count > 1 ? name : "", result->count > 1 ? ": " : "",
                               error);
    }
    tell(result);
}

static void end_with(Result *result, const ModelTask *task)
{
    bool failed = g_strcmp0(task->state, "done") != 0;
    if ((failed || task->warning) && !result->failed)
        subject_set(&result->task, &task->base);
    if (task->warning && result->count > 1 && task->name)
        g_string_append_printf(result->warnings, ". Warning for %s: %s", task->name,
                               task->warning);
    else if (task->warning)
        g_string_append_printf(result->warnings, ". Warning: %s", task->warning);
    if (g_strcmp0(task->state, "failed") != 0)
        result->advice = NULL;
    result_end(result,
               task->name     ? task->name
               : task->object ? task->object
                              : "",
               !failed       ? NULL
               : task->error ? task->error
                             : "it was cancelled");
}

void result_follow(Result *result, guint node, const char *task)
{
    Console *console = result->console;
    const ModelObject *object = model_find(console_model(console), node, OBJECT_TASK, task);
    if (!result->failed) {
        result->task = (Subject){.node = node, .kind = OBJECT_TASK};
        g_strlcpy(result->task.id, task, sizeof result->task.id);
    }
    g_free(console->latest_task);
    console->latest_task = g_strdup(task);
    /* It may be over before its identifier came. */
    if (object && !isnan(((const ModelTask *)object)->ended))
        end_with(result, (const ModelTask *)object);
    else
        g_hash_table_insert(console->own_tasks, g_strdup(task), result);
}

void results_task_changed(Console *console, const ModelTask *task)
{
    Result *result = g_hash_table_lookup(console->own_tasks, task->base.id);
    if (!result || isnan(task->ended))
        return;
    g_hash_table_remove(console->own_tasks, task->base.id);
    end_with(result, task);
}

void results_clear(Console *console)
{
    g_clear_pointer(&console->own_tasks, g_hash_table_unref);
    g_clear_pointer(&console->results, g_ptr_array_unref);
    g_clear_pointer(&console->messages, g_ptr_array_unref);
    g_clear_pointer(&console->latest_task, g_free);
}

GPtrArray *results_new(void)
{
    return g_ptr_array_new_with_free_func(result_free);
}
