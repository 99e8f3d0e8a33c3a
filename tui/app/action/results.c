#include "tui/app/action/results.h"

#include "backend/base/error_remedy.h"
#include "backend/wire/message.h"
#include "backend/wire/params/results.h"
#include "backend/wire/task.h"
#include "backend/wire/task_text.h"
#include "backend/wire/values/way_back.h"
#include "tui/app/action/outcomes.h"

#include <math.h>
#include <string.h>

struct Results {
    GPtrArray *running;    /* of Result */
    GHashTable *own_tasks; /* task ID -> Result, for running tasks that this console started */
    char form_task[128];   /* task started by the last form, which shows its failure; or "" */
};

struct Result {
    Console *console;
    char *method, *name;
    json_t *params;
    char *title, *outcome; /* texts from the reply or task, if the action has one target */
    guint count, done, failed;
    json_t *outcomes;
    GString *warnings; /* of the object that is being recorded */
    bool warned;
    guint partial;   /* how many of the failed ones were done in part */
    guint deferred;  /* how many of the done ones wait for their guest's next start */
    json_t *actions; /* the task of each followed action.run -> the number of its targets */
    guint reported;  /* how many objects have ended, by the progress of such a task */
    ResultWatcher watcher;
    char *label;   /* names an action on the rows of a list; otherwise NULL */
    json_t *names; /* of those rows, by task */
    const char *advice;
    InventoryRef task; /* the first task that failed, otherwise the last one */
    json_t *remedy;    /* that of the first failure, or NULL */
};

static void action_result_free(gpointer data)
{
    Result *result = data;
    if (result->watcher.ended)
        result->watcher.ended(result->watcher.user);

    g_free(result->method);
    g_free(result->name);
    json_decref(result->params);
    json_decref(result->remedy);
    g_free(result->title);
    g_free(result->outcome);
    json_decref(result->outcomes);
    json_decref(result->names);
    json_decref(result->actions);
    g_free(result->label);
    g_string_free(result->warnings, TRUE);
    g_free(result);
}

static char *format_result_title(const Result *result, const char *name)
{
    return result->title
               ? g_strdup(result->title)
               : task_text_format_title(&(TaskTextFacts){result->method, name, result->params});
}

/* Returns the progress text: "Starting web1", "Starting 10 guests: 3 done". */
static char *progress_text(const Result *result)
{
    if (result->label)
        return g_strdup_printf("%s: %u of %u done", result->label, result->done, result->count);

    g_autofree char *several = g_strdup_printf("%u guests", result->count);
    g_autofree char *title =
        format_result_title(result, result->count == 1 ? result->name : several);
    g_autofree char *ongoing = task_text_to_gerund(title);
    return result->count == 1
               ? g_steal_pointer(&ongoing)
               : g_strdup_printf("%s: %u done", ongoing, MAX(result->done, result->reported));
}

/* Returns "web1 started" or "Can't start web1: it is running". */
static char *single_outcome_text(const Result *result)
{
    const char *reason = object_outcome(json_array_get(result->outcomes, 0)).reason;
    if (result->failed) {
        g_autofree char *title = format_result_title(result, result->name);
        g_autofree char *wanted = task_text_name_failed_work(title, result->partial > 0);
        return g_strdup_printf("Can't %s: %s%s", wanted, reason,
                               result->advice ? result->advice : "");
    }

    g_autofree char *outcome = g_strdup(result->outcome);
    if (!outcome)
        outcome = task_text_format_outcome(
            &(TaskTextFacts){result->method, result->name, result->params});
    return g_strconcat(outcome, *reason ? ". Warning: " : "", reason, NULL);
}

/* The phrases are written for one guest: "4 of 4 has 32 MiB" becomes "4 of 4 have 32 MiB". */
static void put_verb_in_plural(GString *text, const char *subject)
{
    static const char *const verbs[][2] = {{" has ", " have "}, {" is ", " are "}};
    if (!g_str_has_prefix(text->str, subject))
        return;

    for (size_t i = 0; i < G_N_ELEMENTS(verbs); i++)
        if (g_str_has_prefix(text->str + strlen(subject), verbs[i][0]))
            (void)g_string_replace(text, verbs[i][0], verbs[i][1], 1);
}

static char *count_text(const Result *result)
{
    if (result->label)
        return progress_text(result);

    g_autofree char *count = g_strdup_printf("%u of %u", result->done, result->count);
    g_autofree char *outcome =
        task_text_format_outcome(&(TaskTextFacts){result->method, count, result->params});
    GString *text = g_string_new(outcome);
    if (!strstr(outcome, count))
        g_string_append_printf(text, ": %s", count);
    if (result->done != 1)
        put_verb_in_plural(text, count);

    if (result->deferred)
        g_string_append_printf(text, ", %u of them from the next start", result->deferred);
    return g_string_free(text, FALSE);
}

/* For several objects: "10 of 10 started" or "8 of 10 started. db, web: the name is taken". */
static char *outcome_text(const Result *result)
{
    if (result->count == 1 && !result->label)
        return single_outcome_text(result);

    g_autofree char *count = count_text(result);
    g_autofree char *errors = outcomes_summarize(result->outcomes, "failed");
    g_autofree char *warnings = outcomes_summarize(result->outcomes, "warning");
    if (result->partial)
        text_set_printf(&count, "%s, %u more in part", count, result->partial);
    return g_strconcat(count, *errors ? ". " : "", errors, *warnings ? ". Warning for " : "",
                       warnings, NULL);
}

/* Shows an action's progress or outcome. Frees result once all its objects are finished. */
static void show_action_progress_or_result(Result *result)
{
    Console *console = result->console;
    bool ended = result->done + result->failed == result->count;
    if (!console->screen) /* the console is shutting down */
        return;

    char *text = ended ? outcome_text(result) : progress_text(result);
    Role role = result->failed ? ROLE_ERROR : result->warned ? ROLE_WARNING : ROLE_TEXT;
    message_show_and_record(console, role, text, result, &result->task, result->remedy);
    /* The form reopens with this error, so put it only in the list of messages. In the status
     * line it would prompt a key press, which keeps the form from reopening. */
    if (result->failed && result->advice &&
        g_str_equal(console->results->form_task, result->task.id))
        console_hide_message(console);
    if (!ended)
        return;

    if (role == ROLE_TEXT && way_back_is_kept(result->method, result->params))
        console_extend_message(console, ". Z undoes it");

    /* Clear the last status message's pointer to this Result, since a later Result may be
     * allocated at the same address. */
    Message *last = console->messages->pdata[console->messages->len - 1];
    last->about = NULL;
    if (result->count > 1)
        last->outcomes = json_incref(result->outcomes);
    g_ptr_array_remove(console->results->running, result);
}

Result *action_result_new(Console *console, const char *method, const json_t *params,
                          guint count, const char *name)
{
    Result *result = g_new0(Result, 1);
    *result = (Result){.console = console,
                       .method = g_strdup(method),
                       .params = json_deep_copy(params),
                       .name = g_strdup(name),
                       .count = count,
                       .outcomes = json_array(),
                       .actions = json_object(),
                       .warnings = g_string_new(NULL)};
    g_ptr_array_add(console->results->running, result);
    show_action_progress_or_result(result);
    return result;
}

Result *action_result_new_for_rows(Console *console, const Action *action, guint count)
{
    Result *result = action_result_new(console, action->method, NULL, count, NULL);
    result->label = action_title(action);
    result->names = json_object();
    show_action_progress_or_result(result);
    return result;
}

void action_result_watch(Result *result, ResultWatcher watcher)
{
    result->watcher = watcher;
}

void action_result_set_error_hint(Result *result, const char *advice)
{
    result->advice = advice;
}

void action_result_record_ok_or_skip(Result *result, const char *name, const char *error)
{
    const char *warnings = result->warnings->str;
    if (error) {
        g_autofree char *reason =
            g_strconcat(error, *warnings ? ". Warning: " : "", warnings, NULL);
        outcomes_add(result->outcomes, name, "failed", reason);
        result->failed++;
    } else {
        outcomes_add(result->outcomes, name, *warnings ? "warning" : "done",
                     *warnings ? warnings : NULL);
        result->done++;
    }

    g_string_truncate(result->warnings, 0);
    show_action_progress_or_result(result);
}

static void add_warning(Result *result, const char *warning)
{
    if (!warning)
        return;

    text_append_item(result->warnings, ". Warning: ", "%s", warning);
    result->warned = true;
}

static void record_task_outcome_in_result(Result *result, const ModelTask *task)
{
    bool failed = g_strcmp0(task->state, "done") != 0;
    if ((failed || task->warning) && !result->failed)
        result->task = inventory_ref_from_object(&task->base);
    if (failed && !result->failed) /* the remedy for a warning does not mend an error */
        g_clear_pointer(&result->remedy, json_decref);
    if (task->remedy && !result->failed)
        wire_json_unref_and_set(&result->remedy, json_loads(task->remedy, 0, NULL));
    add_warning(result, task->warning);

    if (!failed && g_str_equal(result->method, "guest.create"))
        text_replace_with_copy(&result->console->latest_guest, task->object);
    if (result->count == 1) {
        result->title = g_strdup(task->title);
        result->outcome = g_strdup(task->outcome);
    }
    if (g_strcmp0(task->state, "failed") != 0 || task->partial == TRUE)
        result->advice = NULL;
    result->partial += task->partial == TRUE;
    if (failed && result->watcher.task_failed)
        result->watcher.task_failed(task, result->watcher.user);

    const char *name =
        wire_get_string(result->names, task->base.id, task->name ? task->name : task->object);
    const char *error = task->error ? task->error : "it was cancelled";
    action_result_record_ok_or_skip(result, name ? name : "", failed ? error : NULL);
}

static void note_started_task(Result *result, guint node, const char *task)
{
    if (!result->failed) {
        result->task = (InventoryRef){.node = node, .kind = OBJECT_TASK};
        g_strlcpy(result->task.id, task, sizeof result->task.id);
    }
    text_replace_with_copy(&result->console->latest_task, task);
}

void action_result_follow_action(Result *result, guint node, const char *task, guint count)
{
    note_started_task(result, node, task);
    wire_set_integer(result->actions, task, count);
    g_hash_table_insert(result->console->results->own_tasks, g_strdup(task), result);
}

void action_result_forget_action(Result *result, const char *task)
{
    g_hash_table_remove(result->console->results->own_tasks, task);
}

static void show_progress_of_action(Result *result, const ModelTask *task)
{
    if (isnan(task->progress))
        return;

    const double count = wire_get_number(result->actions, task->base.id, 0);
    const guint ended = (guint)lround(CLAMP(task->progress, 0, 100) * count / 100);
    if (result->count == 1 || ended <= result->reported)
        return;

    result->reported = ended;
    show_action_progress_or_result(result);
}

static void track_task(Result *result, guint node, const char *task)
{
    Console *console = result->console;
    const ModelObject *object =
        model_find_object(console_inventory(console), node, OBJECT_TASK, task);
    note_started_task(result, node, task);

    /* The task may have ended before the reply with its identifier arrived. */
    if (object && !isnan(((const ModelTask *)object)->ended))
        record_task_outcome_in_result(result, (const ModelTask *)object);
    else
        g_hash_table_insert(console->results->own_tasks, g_strdup(task), result);
}

/* The first remark of a schedule that was set names its next runs. */
static char *describe_answer(const Result *result, const json_t *answer)
{
    g_autofree char *outcome = task_text_format_outcome(
        &(TaskTextFacts){result->method, result->name, result->params, answer});
    if (!schedule_set_result(answer).next_runs)
        return g_steal_pointer(&outcome);

    const char *remark = wire_strings_get_nth(result_notes(answer).remarks, 0);
    return g_strjoin(". ", outcome, remark, NULL);
}

void action_result_record_reply(Result *result, guint node, const char *name,
                                const json_t *answer, const GError *error)
{
    const TaskReply reply = task_reply(answer);
    const char *task = WIRE_OR(reply, task, NULL);
    /* Tasks end in any order, so among several, a warning would go to the wrong object. */
    if (!task || result->count == 1)
        STRINGS_EACH (warning, result_notes(answer).warnings)
            add_warning(result, warning);

    if (task) {
        if (result->names)
            wire_set_string(result->names, task, name);
        track_task(result, node, task);
        return;
    }

    /* Strip the method's name, with which a parameter error begins; only programmers need
     * it. */
    g_autofree char *prefix = g_strconcat(result->method, ": ", NULL);
    const char *reason = error ? error->message : NULL;
    if (reason && g_str_has_prefix(reason, prefix))
        reason += strlen(prefix);

    result->deferred += !error && result_notes(answer).pending.count > 0;
    result->partial += g_error_matches(error, WIRE_ERROR, WIRE_ERROR_PARTIAL);
    if (error && !result->failed)
        wire_json_unref_and_set(&result->remedy, json_incref(wire_error_get_remedy(error)));
    add_warning(result, ha_add_result(answer).warning);

    if (result->count == 1 && !error)
        result->outcome = describe_answer(result, answer);
    action_result_record_ok_or_skip(result, name ? name : "", reason);
}

/* Compares only the parameters that both have: a result for several guests names no guest. */
static bool action_result_is_for_same_call(const Result *result, const char *method,
                                           const json_t *params)
{
    JSON_MEMBERS (name, value, params) {
        const json_t *earlier = json_object_get(result->params, name);
        if (earlier && !json_equal(earlier, value))
            return false;
    }
    return strcmp(result->method, method) == 0;
}

bool console_owns_other_task(const Console *console, const char *task, const char *method,
                             const json_t *params)
{
    gpointer result = NULL;
    return g_hash_table_lookup_extended(console->results->own_tasks, task, NULL, &result) &&
           !action_result_is_for_same_call(result, method, params);
}

void console_finish_action_on_task_end(Console *console, const ModelTask *task)
{
    Result *result = g_hash_table_lookup(console->results->own_tasks, task->base.id);
    if (!result)
        return;
    if (json_object_get(result->actions, task->base.id)) {
        show_progress_of_action(result, task);
        return;
    }
    if (isnan(task->ended))
        return;

    g_hash_table_remove(console->results->own_tasks, task->base.id);
    record_task_outcome_in_result(result, task);
}

void console_defer_task_error(Console *console, const char *task)
{
    g_strlcpy(console->results->form_task, task, sizeof console->results->form_task);
}

void console_show_deferred_task_error(Console *console, const char *task)
{
    if (!console->screen || !g_str_equal(console->results->form_task, task))
        return;

    *console->results->form_task = '\0';
    PTR_EACH (const Message, message, console->messages)
        if (message->role == ROLE_ERROR && g_str_equal(message->task.id, task))
            console_show_message(console, message);
}

void console_init_results(Console *console)
{
    console->results = g_new0(struct Results, 1);
    console->results->running = g_ptr_array_new_with_free_func(action_result_free);
    console->results->own_tasks = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
}

void console_free_results(Console *console)
{
    g_clear_pointer(&console->results->own_tasks, g_hash_table_unref);
    g_clear_pointer(&console->results->running, g_ptr_array_unref);
    g_clear_pointer(&console->results, g_free);
    g_clear_pointer(&console->latest_task, g_free);
    g_clear_pointer(&console->latest_guest, g_free);
}
