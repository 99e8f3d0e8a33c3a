#include "tui/command/action/run_action.h"

#include "backend/base/error_reason.h"
#include "backend/wire/action/action.h"
#include "backend/wire/params/action.h"
#include "backend/wire/params/results.h"
#include "backend/wire/task.h"
#include "tui/command/action/dry_run.h"
#include "tui/command/action/outcome.h"
#include "tui/command/action/print_plan.h"
#include "tui/command/warning.h"

typedef struct {
    const SelectedGuest *guest;
    Connection *host; /* the node that runs its action */
    json_t *outcome;  /* an ActionOutcome; NULL if the action has none to give */
    json_t *task;     /* the outcome's task, with its params and result */
} Part;

static void part_clear(gpointer data)
{
    Part *part = data;
    json_decref(part->outcome);
    json_decref(part->task);
}

void command_add_action_call(json_t *calls, const char *method, json_t *params)
{
    g_autoptr(json_t) given = params;
    (void)json_object_del(given, "guest");
    (void)json_array_append_new(calls, action_step_json(&(ActionStep){method, given}));
}

/* ---- the actions ---- */

/* The action runs beside one of its guests, so that it needs no further node. */
static Connection *choose_host(const CommandContext *cmd, const GArray *guests,
                               const SelectedGuest *guest)
{
    const Connection *origin = client_find_origin(cmd->client, guest->connection);
    Connection *host = NULL;
    ARRAY_EACH (const SelectedGuest, other, guests) {
        if (other->connection == origin)
            return other->connection;
        if (!host && client_find_origin(cmd->client, other->connection) == origin)
            host = other->connection;
    }
    return host;
}

/* Returns a Part for each guest, and adds their distinct hosts to `hosts`. */
static GArray *list_parts(const CommandContext *cmd, const GArray *guests, GPtrArray *hosts)
{
    GArray *parts = g_array_new(FALSE, FALSE, sizeof(Part));
    g_array_set_clear_func(parts, part_clear);
    ARRAY_EACH (const SelectedGuest, guest, guests) {
        const Part part = {guest, choose_host(cmd, guests, guest)};
        g_array_append_val(parts, part);
        if (!g_ptr_array_find(hosts, part.host, NULL))
            g_ptr_array_add(hosts, part.host);
    }
    return parts;
}

static json_t *build_params(const CommandContext *cmd, const CommandAction *action,
                            const GArray *parts, const Connection *host)
{
    g_autoptr(json_t) targets = json_array();
    ARRAY_EACH (const Part, part, parts) {
        const SelectedGuest *guest = part->guest;
        const ActionTarget target = {guest->id, guest->name, connection_name(guest->connection),
                                     guest->calls};
        if (part->host == host)
            (void)json_array_append_new(targets, action_target_json(&target));
    }

    /* Copies of data compete for space and bandwidth. */
    const gboolean is_serial = cmd->command->creates || cmd->command->copies;
    g_autoptr(json_t) work = action_work_json(&(ActionWork){action->calls, targets});
    return action_run_params_json(
        &(ActionRunParams){.work = work, .parallel = is_serial, .in_turn = action->in_turn});
}

/* Returns FALSE if the result has no outcomes. */
static gboolean take_outcomes(GArray *parts, const Connection *host, const json_t *result)
{
    const json_t *outcomes = action_result(result).targets;
    size_t next = 0;
    ARRAY_EACH (Part, part, parts)
        if (part->host == host)
            part->outcome = json_incref(json_array_get(outcomes, next++));
    return json_array_size(outcomes) > 0;
}

static void report_error(const CommandContext *cmd, const GError *error)
{
    *cmd->status = command_report_error(error);
}

/* Returns a new array with each host's reply, or with null if it has refused. */
static json_t *start_actions(const CommandContext *cmd, const CommandAction *action,
                             const GArray *parts, const GPtrArray *hosts)
{
    json_t *replies = json_array();
    PTR_EACH (Connection, host, hosts) {
        g_autoptr(GError) failure = NULL;
        json_t *params = build_params(cmd, action, parts, host);
        json_t *reply = command_send_rpc(cmd, host, ACTION_RUN, params, &failure);
        if (!reply)
            report_error(cmd, failure);
        (void)json_array_append_new(replies, reply ? reply : json_null());
    }
    return replies;
}

static gboolean follow_action(const CommandContext *cmd, GArray *parts, Connection *host,
                              const json_t *reply, GError **error)
{
    if (cmd->no_wait)
        return command_await_and_print_result(cmd, host, reply, error);

    g_autoptr(json_t) ended = command_await_task_end(cmd, host, task_reply(reply).task, error);
    if (!ended)
        return FALSE;

    command_mark_failure_as_seen(cmd, host, ended);
    if (take_outcomes(parts, host, task_result_of(ended)))
        return TRUE;
    return command_fail_as_task_did(host, ended, error);
}

/* ---- the outcomes ---- */

/* All viewers can read an action's result, so its tasks lack their parameters, and what a guest
 * has printed. If a node does not answer now, that much has to do. */
static void fetch_tasks(const CommandContext *cmd, GArray *parts)
{
    g_autoptr(GArray) calls = client_calls_new();
    ARRAY_EACH (const Part, part, parts) {
        const TaskItem task = task_item(action_outcome(part->outcome).task);
        if (task.json)
            client_calls_add(calls, part->guest->connection, "task.show",
                             command_build_task_id_params(task.id));
    }
    (void)client_call_all(cmd->client, calls, ANSWER_DEADLINE, NULL);

    guint next = 0;
    ARRAY_EACH (Part, part, parts) {
        const ActionOutcome outcome = action_outcome(part->outcome);
        if (!outcome.task)
            continue;

        part->task = json_incref(g_array_index(calls, ClientCall, next++).result);
        if (part->task)
            continue;

        part->task = json_deep_copy(outcome.task);
        (void)json_object_set_new(part->task, "result", json_deep_copy(outcome.result));
    }
}

/* The task's own error has what the guest has printed, but the action may have more to say. */
static void set_error_of_part(const Part *part, GError **error)
{
    const ActionOutcome outcome = action_outcome(part->outcome);
    const PlanObstacle obstacle = plan_obstacle(outcome.error);
    if (outcome.is_task_error)
        (void)command_fail_as_task_did(part->guest->connection, part->task, error);
    else if (!part->task && wire_error_from_name(obstacle.code) == WIRE_ERROR_CANCELLED)
        wire_error_set(error, WIRE_ERROR_CANCELLED, "nothing was done");
    else
        (void)plan_obstacle_fail(&obstacle, error);
}

static void report_failure(const CommandContext *cmd, const Part *part)
{
    g_autoptr(GError) failure = NULL;
    set_error_of_part(part, &failure);
    if (cmd->results)
        g_prefix_error(&failure, "%s: ", part->guest->name);

    const PlanObstacle obstacle = plan_obstacle(action_outcome(part->outcome).error);
    const int status = command_report_error(failure);
    *cmd->status = (int)WIRE_OR(obstacle, status, status);
}

/* The notes of several guests come together, so each must say whose it is. */
static void print_notes(const CommandContext *cmd, const Part *part)
{
    static const char *const lists[] = {"warnings", "remarks", "pending"};
    const char *name = part->guest->name;
    g_autoptr(json_t) result = json_deep_copy(action_outcome(part->outcome).result);
    for (size_t i = 0; cmd->results && i < G_N_ELEMENTS(lists); i++) {
        JSON_EACH (note, json_object_get(result, lists[i])) {
            g_autofree char *named = g_strdup_printf("%s: %s", name, json_string_value(note));
            if (json_is_string(note))
                (void)json_string_set(note, named);
        }
    }

    command_print_reply_warnings(result);
    if (task_state_of(part->task) == TASK_DONE || task_is_partial(part->task))
        command_print_task_result_notes(result);
}

static void print_part(const CommandContext *cmd, const CommandAction *action, const Part *part)
{
    const ActionOutcome outcome = action_outcome(part->outcome);
    g_autoptr(json_t) params = json_copy(cmd->params);
    wire_set_string(params, "guest", part->guest->id);
    CommandContext one = *cmd;
    one.params = params;

    if (part->task)
        print_notes(cmd, part);

    if (!outcome.error && action->print_success && command_is_human_output(cmd))
        action->print_success(cmd, part->guest);
    else if (part->task)
        command_print_outcome(&one, NULL, part->task);
    else if (!outcome.error)
        command_print_outcome(&one, outcome.result, NULL);

    if (outcome.error)
        report_failure(cmd, part);
}

static gboolean needs_downtime(const Part *part)
{
    const PlanObstacle obstacle = plan_obstacle(action_outcome(part->outcome).error);
    return wire_reason_from_name(obstacle.reason) == WIRE_REASON_DOWNTIME;
}

/* Unless `running` is NULL, it gets the guests that were refused because they run. */
static void run_once(const CommandContext *cmd, const CommandAction *action, GArray *running)
{
    g_autoptr(GPtrArray) hosts = g_ptr_array_new();
    g_autoptr(GArray) parts = list_parts(cmd, action->guests, hosts);
    g_autoptr(json_t) replies = start_actions(cmd, action, parts, hosts);
    for (guint i = 0; i < hosts->len; i++) {
        const json_t *reply = json_array_get(replies, i);
        g_autoptr(GError) failure = NULL;
        if (json_is_null(reply))
            continue;
        if (!follow_action(cmd, parts, hosts->pdata[i], reply, &failure))
            report_error(cmd, failure);
    }

    fetch_tasks(cmd, parts);
    ARRAY_EACH (const Part, part, parts) {
        if (running && needs_downtime(part))
            g_array_append_val(running, *part->guest);
        else if (part->outcome)
            print_part(cmd, action, part);
    }
}

void command_run_action(const CommandContext *cmd, const CommandAction *action)
{
    g_autoptr(GArray) running = g_array_new(FALSE, FALSE, sizeof(SelectedGuest));
    run_once(cmd, action, command_may_ask_for_downtime(cmd) ? running : NULL);
    if (running->len == 0)
        return;

    g_autofree char *names = guests_join_names(running);
    g_autoptr(GError) refusal = NULL;
    if (!command_ask_for_downtime(cmd, names, &refusal)) {
        report_error(cmd, refusal);
        return;
    }

    CommandAction rest = *action;
    rest.guests = running;
    run_once(cmd, &rest, NULL);
}

/* ---- the plan ---- */

/* Returns the guest's own plan, with the lists that every action's has. */
static json_t *build_guest_plan(const Part *part)
{
    const ActionOutcome outcome = action_outcome(part->outcome);
    json_t *plan =
        json_pack("{s:s,s:s,s:[],s:[],s:[],s:[],s:[]}", "guest", part->guest->id, "name",
                  part->guest->name, "steps", "obstacles", "effects", "loses", "unchecked");
    (void)json_object_update_new(plan, json_deep_copy(outcome.result));
    if (outcome.error && json_array_size(plan_of(plan).obstacles) == 0)
        plan_append(plan, "obstacles", json_deep_copy(outcome.error));
    return plan;
}

static void add_to_plan(json_t *plan, const json_t *own)
{
    plan_merge(plan, own, NULL);
    JSON_EACH (target, action_result(own).targets)
        plan_append(plan, "targets", json_incref(target));
}

gboolean command_plan_action(const CommandContext *cmd, const CommandAction *action,
                             GError **error)
{
    g_autoptr(GPtrArray) hosts = g_ptr_array_new();
    g_autoptr(GArray) parts = list_parts(cmd, action->guests, hosts);
    g_autoptr(json_t) plan = json_object();
    PTR_EACH (Connection, host, hosts) {
        json_t *params = build_params(cmd, action, parts, host);
        g_autoptr(json_t) own = command_fetch_plan(cmd, host, ACTION_RUN, params, error);
        if (!own)
            return FALSE;
        if (!cmd->results)
            return command_print_dry_run(cmd, own, error);

        (void)take_outcomes(parts, host, own);
        add_to_plan(plan, own);
    }

    if (command_is_human_output(cmd))
        return command_print_dry_run(cmd, plan, error);

    ARRAY_EACH (const Part, part, parts)
        (void)json_array_append_new(cmd->results, build_guest_plan(part));
    if (command_get_plan_status(plan))
        *cmd->status = command_get_plan_status(plan);
    return TRUE;
}
