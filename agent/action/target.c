#include "agent/action/target.h"

#include "backend/base/error_reason.h"
#include "backend/wire/action/origin.h"
#include "backend/wire/method.h"
#include "backend/wire/params/guest.h"
#include "backend/wire/params/results.h"
#include "backend/wire/quote.h"
#include "backend/wire/task_text.h"
#include "backend/wire/values/accept.h"
#include "backend/wire/values/effects.h"

static json_t *build_params(const TargetRun *run, const ActionStep *step)
{
    json_t *params = step->params ? json_deep_copy(step->params) : json_object();
    const WireMethod *method = wire_method_find(step->method);
    if (method && wire_parameter_find(method, "guest") && !guest_show_params(params).guest)
        wire_set_nonempty_string(params, "guest", run->target.guest);
    return params;
}

/* Adds a call's result to those before it, and keeps their lists of messages. */
static void merge_result(json_t *all, const json_t *result)
{
    g_autoptr(json_t) lists = json_object();
    plan_merge(lists, all, NULL);
    plan_merge(lists, result, NULL);

    (void)json_object_update_new(all, json_deep_copy(result));
    (void)json_object_update(all, lists);
}

/* Viewers see the action's result, so it must not have a guest's output. */
static void keep_task(TargetRun *run, const TaskWatch *watch)
{
    run->is_task_error = task_item(watch->task).error != NULL;
    if (!watch->task)
        return;

    wire_json_unref_and_set(&run->task, json_deep_copy(watch->task));
    (void)json_object_del(run->task, "params");
    (void)json_object_del(run->task, "result");
    (void)json_object_del(run->task, QUOTE_MEMBER);
}

/* ---- the plan ---- */

/* Only a task can need a guest off. A job would take the consent for its own. */
static gboolean starts_task(const ActionStep *step)
{
    const WireMethod *method = wire_method_find(step->method);
    return method && method->task;
}

static Consent accept_all_for(const ActionStep *step)
{
    Consent all = {0};
    for (WireReason reason = 0; reason < WIRE_REASON_COUNT; reason++)
        if (reason != WIRE_REASON_DOWNTIME || starts_task(step))
            all = consent_add(all, reason);
    return all;
}

static gboolean add_dry_run(TargetRun *run, const ActionStep *step, json_t *plan,
                            GError **error)
{
    /* Whether the guest may be stopped is asked once, when all else is known to work. */
    json_t *params = build_params(run, step);
    if (starts_task(step))
        params = accept_attach(params, consent_add((Consent){0}, WIRE_REASON_DOWNTIME), NULL);
    params = call_origin_attach(params, (CallOrigin){.dry_run = true});

    g_auto(TaskWatch) watch = links_watch_new(run->links, run->target.node);
    watch.owned = TRUE;
    g_autoptr(json_t) part = task_run(&watch, step->method, params, run->job, error);
    if (!part) {
        keep_task(run, &watch);
        return FALSE;
    }

    const WireMethod *method = wire_method_find(step->method);
    if (method && method->loses && plan_of(part).loses.count == 0)
        plan_append(part, "loses", json_string(method->loses));
    merge_result(plan, part);

    const PlanObstacle first = plan_obstacle(json_array_get(plan_of(part).obstacles, 0));
    if (first.json)
        return plan_obstacle_fail(&first, error);
    return TRUE;
}

/* Whether the call would be refused is the dry run's to say. */
static void add_effects(const TargetRun *run, const ActionStep *step, json_t *plan)
{
    if (!effects_are_known(step->method))
        return;

    g_autoptr(json_t) params = build_params(run, step);
    json_t *question = effects_build_question(step->method, params, EFFECTS_PLAN_SECONDS);

    /* The effects are what a user weighs before accepting an obstacle. */
    question = accept_attach(question, accept_all_for(step), NULL);

    g_autoptr(GError) failure = NULL;
    const TaskWatch watch = links_watch_new(run->links, run->target.node);
    g_autoptr(json_t) answer = watch.call(&watch, EFFECTS_METHOD, question, &failure);
    if (run->error) /* they would repeat the obstacle */
        (void)json_object_del(answer, "warnings");
    if (answer)
        plan_merge(plan, answer, NULL);
    else if (!run->error)
        plan_append(plan, "unchecked",
                    json_sprintf("the effects on guests: %s", failure->message));
}

static gboolean check_steps(TargetRun *run, json_t *plan, GError **error)
{
    WIRE_EACH (action_step, step, run->target.calls) {
        if (step.depends)
            continue;
        if (!add_dry_run(run, &step, plan, error))
            return FALSE;
    }
    if (!plan_of(plan).stops)
        return TRUE;

    /* The shutdown has checks too: a paused guest would not hear it. */
    g_autoptr(json_t) params =
        guest_shutdown_params_json(&(GuestShutdownParams){.guest = plan_of(plan).stops});
    return add_dry_run(run, &(ActionStep){.method = "guest.shutdown", .params = params}, plan,
                       error);
}

/* Puts the calls before the steps that they have named, and both within the downtime. */
static void list_steps(const TargetRun *run, json_t *plan)
{
    const Plan found = plan_of(plan);
    g_autoptr(json_t) steps = json_array();
    if (found.stops)
        wire_array_add_printf(steps, "Shut down %s", run->target.name);

    WIRE_EACH (action_step, step, run->target.calls) {
        g_autoptr(json_t) params = build_params(run, &step);
        g_autofree char *title = task_text_format_title(
            &(TaskTextFacts){step.method, run->target.name, params, NULL});
        wire_array_add(steps, title);
    }
    STRINGS_EACH (step, found.steps)
        wire_array_add(steps, step);

    if (found.stops)
        wire_array_add_printf(steps, "Start %s again", run->target.name);
    (void)json_object_set(plan, "steps", steps);
}

static gboolean check_downtime_is_accepted(const TargetRun *run, GError **error)
{
    const Consent consent = run->request->caller->consent;
    if (consent_is_explicit(consent, WIRE_REASON_DOWNTIME))
        return TRUE;

    g_autofree char *text = g_strdup_printf("%s must be off for this", run->target.name);
    return consent_fail_running(consent, text, error);
}

void target_plan(TargetRun *run)
{
    /* An obstacle may be accepted, or end, and the effects then follow. */
    const gboolean is_possible = check_steps(run, run->result, &run->error);
    WIRE_EACH (action_step, step, run->target.calls)
        if (!step.depends)
            add_effects(run, &step, run->result);
    if (!is_possible)
        return;

    list_steps(run, run->result);

    if (plan_of(run->result).stops)
        (void)check_downtime_is_accepted(run, &run->error);
}

/* ---- the act ---- */

static gboolean make_call(TargetRun *run, const ActionStep *step, GError **error)
{
    if (!job_may_continue(run->job, error))
        return FALSE;

    g_auto(TaskWatch) watch = links_watch_new(run->links, run->target.node);
    watch.owned = TRUE;
    watch.shows_progress = run->is_alone;
    watch.busy = run->busy;
    g_autoptr(json_t) result =
        task_run(&watch, step->method, build_params(run, step), run->job, error);

    keep_task(run, &watch);
    merge_result(run->result, result ? result : watch.result);
    if (watch.task)
        plan_merge(run->result, watch.reply, NULL);
    run->has_changed |= result || task_is_partial(watch.task);
    return result != NULL;
}

static gboolean make_calls(TargetRun *run, GError **error)
{
    WIRE_EACH (action_step, step, run->target.calls) {
        if (make_call(run, &step, error))
            continue;
        if (EACH_INDEX(step) == 0)
            return FALSE;

        run->is_task_error = FALSE;
        return wire_fail_prefix(error, "only %zu of %zu steps are done: ", EACH_INDEX(step),
                                json_array_size(run->target.calls));
    }
    return TRUE;
}

static gboolean make_calls_while_off(TargetRun *run, const char *guest, GError **error)
{
    if (!downtime_begin(run->downtime, run->target.node, guest, error))
        return FALSE;

    g_autoptr(GError) failure = NULL;
    (void)make_calls(run, &failure);

    g_autoptr(GError) off = NULL;
    if (!downtime_end(run->downtime, run->target.node, guest, &off) && failure)
        g_prefix_error(&off, "%s; then ", failure->message);

    if (off) {
        run->is_task_error = FALSE;
        return wire_pass(error, &off);
    }
    if (failure)
        return wire_pass(error, &failure);
    return TRUE;
}

static gboolean needs_plan(const TargetRun *run)
{
    return json_array_size(run->target.calls) > 1 ||
           consent_is_explicit(run->request->caller->consent, WIRE_REASON_DOWNTIME);
}

void target_act(TargetRun *run)
{
    if (!job_may_continue(run->job, &run->error))
        return;

    g_autoptr(json_t) plan = json_object();
    if (needs_plan(run) && !check_steps(run, plan, &run->error))
        return;

    const char *guest = plan_of(plan).stops;
    if (!guest) {
        (void)make_calls(run, &run->error);
        return;
    }

    if (!check_downtime_is_accepted(run, &run->error))
        return;
    (void)make_calls_while_off(run, guest, &run->error);
}
