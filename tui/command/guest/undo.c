#include "tui/command/guest/undo.h"

#include "backend/wire/action/action.h"
#include "backend/wire/action/undo_plan.h"
#include "backend/wire/params/results.h"
#include "backend/wire/params/undo.h"
#include "backend/wire/task.h"
#include "backend/wire/values/accept.h"
#include "tui/command/action/print_plan.h"
#include "tui/command/extra_parameters.h"
#include "tui/command/network/firewall.h"
#include "tui/command/steps.h"
#include "tui/command/warning.h"
#include "tui/screen/text.h"

#define ARGUMENTS(X) X(STRING, guest) X(STRING, entry) X(BOOLEAN, plan) X(BOOLEAN, undo)
WIRE_STRUCT(UndoArguments, undo_arguments, ARGUMENTS)

/* guest may be NULL. */
static Connection *find_node(const CommandContext *cmd, const char *guest, GError **error)
{
    g_autoptr(json_t) params = undo_last_params_json(&(UndoLastParams){.guest = guest});
    CommandContext search = *cmd;
    search.method = wire_method_find(guest ? "guest.history" : "undo.last");
    search.params = params;
    return command_find_connection(&search, error);
}

/* The question that the command asks covers the shutdown. */
static json_t *accept_downtime(json_t *params)
{
    return accept_attach(params, consent_add((Consent){0}, WIRE_REASON_DOWNTIME), NULL);
}

/* ---- the plan ---- */

static json_t *fetch_plan(const CommandContext *cmd, UndoRunParams choice, GError **error)
{
    /* Nobody waits to read it, and the act makes the same checks. */
    choice.brief = confirm_arguments(cmd->params).yes && !undo_arguments(cmd->params).plan;

    json_t *params = accept_downtime(undo_run_params_json(&choice));
    return command_fetch_plan(cmd, cmd->connection, UNDO_RUN, params, error);
}

static gboolean fail_as_refused(const json_t *plan, const UndoRunParams *choice, GError **error)
{
    STRINGS_EACH (warning, plan_of(plan).warnings)
        command_print_warning("%s", warning);

    const json_t *obstacles = plan_of(plan).obstacles;
    g_autoptr(GString) text = g_string_new(NULL);
    WIRE_EACH (plan_obstacle, obstacle, obstacles) {
        if (obstacle.name && json_array_size(obstacles) > 1)
            text_append_item(text, "; ", "%s: %s", obstacle.name, obstacle.text);
        else
            text_append_item(text, "; ", "%s", obstacle.text);
    }

    const char *earlier = undo_plan(plan).earlier;
    if (earlier)
        g_string_append_printf(text, ". To take back your %s before it: gantry undo --entry %s",
                               choice->redo ? "undo" : "change", earlier);

    PlanObstacle first = plan_obstacle(json_array_get(obstacles, 0));
    first.text = text->str;
    return plan_obstacle_fail(&first, error);
}

static void print_heading(const CommandContext *cmd, const UndoPlan *plan, gboolean is_redo)
{
    g_autoptr(GDateTime) time = g_date_time_new_from_unix_local((gint64)plan->time);
    g_autofree char *when = time ? g_date_time_format(time, "%F %T") : g_strdup("?");
    g_autoptr(GString) text = g_string_new(is_redo ? "Take back the undo" : "Undo the change");
    if (plan->subject)
        g_string_append_printf(text, " of %s", plan->subject);
    if (plan->user)
        g_string_append_printf(text, " by %s", plan->user);
    g_string_append_printf(text, " at %s:\n  %s\n\n%s:\n", when, plan->text,
                           is_redo ? "To be done again" : "The way back");

    g_autofree char *clean = text_sanitize(text->str);
    command_print_prose(cmd, "%s", clean);
}

/* Returns the plan as people read it, with what stays among the remarks. */
static json_t *add_what_stays(const json_t *plan)
{
    json_t *shown = json_deep_copy(plan);
    STRINGS_EACH (text, undo_plan(plan).stays)
        plan_append(shown, "remarks", json_sprintf("Does not go back: %s.", text));
    return shown;
}

/* ---- the act ---- */

/* Only a new connection can show that a node's rules have not locked the user out. */
static gboolean confirm_firewall(const CommandContext *cmd, const json_t *result,
                                 GError **error)
{
    const char *trial = NULL;
    WIRE_EACH (action_outcome, outcome, action_result(result).targets)
        if (firewall_set_result(outcome.result).trial)
            trial = firewall_set_result(outcome.result).trial;
    if (!trial)
        return TRUE;

    g_autoptr(json_t) unprinted = json_array();
    CommandContext step = *cmd;
    step.results = unprinted;
    return command_firewall_confirm(&step, error);
}

static json_t *start_undo(const CommandContext *cmd, UndoRunParams choice, const UndoPlan *plan,
                          GError **error)
{
    /* The old rules may admit no new connection. */
    if (plan->changes_firewall && !client_connect_other_nodes(cmd->client, error))
        return NULL;

    choice.entry = plan->entry;
    json_t *params = undo_run_params_json(&choice);

    /* With this consent an action checks each guest twice. */
    if (plan->needs_shutdown)
        params = accept_downtime(params);
    return client_call(cmd->client, cmd->connection, UNDO_RUN, params, ANSWER_DEADLINE, error);
}

static gboolean await_undo(const CommandContext *cmd, const json_t *reply, json_t *plan,
                           gboolean is_redo, GError **error)
{
    g_autoptr(json_t) ended = NULL;
    g_autoptr(GError) failure = NULL;
    (void)command_follow_task(cmd, cmd->connection, task_reply(reply).task, &ended, &failure);
    if (failure && !task_is_partial(ended))
        return wire_pass(error, &failure);

    const json_t *result = task_result_of(ended);
    if (!confirm_firewall(cmd, result, error))
        return FALSE;

    (void)json_object_set_new(plan, "targets", json_deep_copy(action_result(result).targets));
    if (!failure)
        return command_print_prose_or_data(cmd, json_incref(plan), "The change is %s.\n",
                                           is_redo ? "made again" : "undone");

    (void)command_print_prose_or_data(
        cmd, json_incref(plan), "Only a part is %s. Repeat this to take up what is left.\n",
        is_redo ? "made again" : "undone");
    return wire_pass(error, &failure);
}

static gboolean run_undo(const CommandContext *given, UndoRunParams choice, GError **error)
{
    CommandContext cmd = *given;
    cmd.connection = find_node(given, choice.of, error);
    if (!cmd.connection)
        return FALSE;

    g_autoptr(json_t) json = fetch_plan(&cmd, choice, error);
    if (!json)
        return FALSE;

    const UndoPlan plan = undo_plan(json);
    if (!plan.is_possible)
        return fail_as_refused(json, &choice, error);

    const gboolean is_human = command_is_human_output(&cmd);
    g_autoptr(json_t) shown = add_what_stays(json);
    print_heading(&cmd, &plan, choice.redo);
    if (undo_arguments(cmd.params).plan)
        return command_print_plan(&cmd, is_human ? shown : json);
    if (is_human)
        command_print_plan_lines(&cmd, shown);

    if (!command_ask_to_continue(&cmd, "changed", error))
        return FALSE;

    g_autoptr(json_t) reply = start_undo(&cmd, choice, &plan, error);
    if (!reply)
        return FALSE;
    if (cmd.no_wait)
        return command_await_and_print_result(&cmd, cmd.connection, reply, error);
    return await_undo(&cmd, reply, json, choice.redo, error);
}

gboolean command_undo(const CommandContext *cmd, GError **error)
{
    const UndoArguments arguments = undo_arguments(cmd->params);
    return run_undo(cmd, (UndoRunParams){.of = arguments.guest, .entry = arguments.entry},
                    error);
}

gboolean command_redo(const CommandContext *cmd, GError **error)
{
    const UndoArguments arguments = undo_arguments(cmd->params);
    return run_undo(cmd, (UndoRunParams){.of = arguments.guest, .redo = true}, error);
}

gboolean command_guest_update(const CommandContext *cmd, GError **error)
{
    const UndoArguments arguments = undo_arguments(cmd->params);
    if (!arguments.undo)
        return command_run_method(cmd, error);

    g_autoptr(json_t) options = command_params_for_method(cmd, cmd->method);
    if (json_object_size(options) > 1 || cmd->no_wait)
        return wire_fail_field(error, WIRE_ERROR_PARAMS, "undo",
                               "--undo takes no other options than --plan and --yes");
    return run_undo(cmd, (UndoRunParams){.of = arguments.guest, .method = "guest.update"},
                    error);
}
