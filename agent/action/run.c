#include "agent/action/run.h"

#include "agent/action/target.h"
#include "backend/base/error_reason.h"
#include "backend/base/text.h"
#include "backend/wire/params/results.h"

/* Each target has one call in progress, and SESSION_REQUESTS_MAX limits those of a node. */
enum { THREADS_MAX = 128, OFF_MAX = 4, NAMED_MAX = 10 };

typedef struct {
    gboolean plans;
    const Job *job;
    GArray *runs; /* of TargetRun */
    const ActionPace *pace;
    gint ended;
    const char *failed; /* in turn: the name of the first target that has */
} Action;

static void target_run_clear(gpointer data)
{
    TargetRun *run = data;
    json_decref(run->result);
    json_decref(run->task);
    g_clear_error(&run->error);
}

static void report_progress(const Action *action, guint ended)
{
    g_autofree char *count = g_strdup_printf("%u of %u", ended, action->runs->len);
    job_report_progress(action->job, 100.0 * ended / action->runs->len, count);
}

/* Nothing was tried on it, so its shortfall says nothing about the next target. */
static gboolean was_skipped(const TargetRun *run)
{
    return guest_update_result(run->result).skipped;
}

static void act_if_due(Action *action, TargetRun *run)
{
    const ActionPace *pace = action->pace;
    if (action->failed) {
        wire_error_set(&run->error, WIRE_ERROR_CANCELLED, "not begun, since %s has failed",
                       action->failed);
        return;
    }
    if (pace->may_begin && !pace->may_begin(run->request, &run->error))
        return;

    target_act(run);
    if (pace->in_turn && run->error && !was_skipped(run))
        action->failed = run->target.name;
}

static void run_target(gpointer data, gpointer user)
{
    TargetRun *run = data;
    Action *action = user;
    if (action->plans)
        target_plan(run);
    else
        act_if_due(action, run);

    job_log(action->job, "%s: %s", run->target.name, run->error ? run->error->message : "done");
    if (action->runs->len > 1)
        report_progress(action, (guint)g_atomic_int_add(&action->ended, 1) + 1);
}

static int choose_threads(const TaskRequest *request, const ActionPace *pace)
{
    if (request->caller->is_dry_run)
        return THREADS_MAX;
    if (pace->in_turn)
        return 1;
    if (pace->parallel)
        return (int)MIN(pace->parallel, THREADS_MAX);

    /* More would be off while their work waits for a slot. */
    if (consent_is_explicit(request->caller->consent, WIRE_REASON_DOWNTIME))
        return OFF_MAX;
    return THREADS_MAX;
}

static void run_targets(Action *action, const TaskRequest *request, const json_t *targets)
{
    g_autoptr(Links) links = links_new(request, FALSE);
    g_autoptr(Downtime) downtime = downtime_new(request, links, action->job);
    WIRE_EACH (action_target, target, targets) {
        const TargetRun run = {.request = request,
                               .job = action->job,
                               .links = links,
                               .downtime = downtime,
                               .target = target,
                               .is_alone = json_array_size(targets) == 1,
                               .busy = action->pace->busy,
                               .result = json_object()};
        g_array_append_val(action->runs, run);
    }

    const int threads = choose_threads(request, action->pace);
    GThreadPool *pool = g_thread_pool_new(run_target, action, threads, FALSE, NULL);
    if (action->runs->len > 1)
        report_progress(action, 0);
    ARRAY_EACH (TargetRun, run, action->runs)
        (void)g_thread_pool_push(pool, run, NULL);
    g_thread_pool_free(pool, FALSE, TRUE);
}

/* ---- the result ---- */

static json_t *describe_error(const TargetRun *run)
{
    json_t *obstacle = plan_obstacle_from_error(run->error);
    wire_set_nonempty_string(obstacle, "guest", run->target.guest);
    wire_set_string(obstacle, "name", run->target.name);

    /* A command whose task fails has that status, whatever the task's code. */
    if (run->task && task_state_of(run->task) != TASK_DONE)
        wire_set_integer(obstacle, "status", wire_error_exit_status(WIRE_ERROR_FAILED));
    return obstacle;
}

static json_t *list_outcomes(const Action *action)
{
    json_t *outcomes = json_array();
    ARRAY_EACH (const TargetRun, run, action->runs) {
        g_autoptr(json_t) error = run->error ? describe_error(run) : NULL;
        const ActionOutcome outcome = {.guest = run->target.guest,
                                       .name = run->target.name,
                                       .node = run->target.node,
                                       .error = error,
                                       .result = run->result,
                                       .task = run->task,
                                       .is_task_error = run->is_task_error};
        (void)json_array_append_new(outcomes, action_outcome_json(&outcome));
    }
    return outcomes;
}

static void add_target_to_plan(const Action *action, const TargetRun *run, json_t *plan)
{
    g_autoptr(json_t) own = json_deep_copy(run->result);
    g_autoptr(json_t) steps = json_object();
    (void)json_object_set(steps, "steps", json_object_get(own, "steps")); /* they name it */
    (void)json_object_del(own, "steps");

    JSON_EACH (obstacle, plan_of(own).obstacles) {
        wire_set_nonempty_string(obstacle, "guest", run->target.guest);
        wire_set_string(obstacle, "name", run->target.name);
    }
    if (run->error && json_array_size(plan_of(own).obstacles) == 0)
        plan_append(own, "obstacles", describe_error(run));

    plan_merge(plan, steps, NULL);
    plan_merge(plan, own, action->runs->len > 1 ? run->target.name : NULL);
}

static json_t *build_plan(const Action *action)
{
    json_t *plan = json_pack("{s:[],s:[],s:[],s:[],s:[]}", "steps", "obstacles", "effects",
                             "loses", "unchecked");
    ARRAY_EACH (const TargetRun, run, action->runs)
        add_target_to_plan(action, run, plan);
    return plan;
}

static void forward_warnings(const Action *action)
{
    ARRAY_EACH (const TargetRun, run, action->runs) {
        STRINGS_EACH (warning, result_notes(run->result).warnings) {
            if (action->runs->len > 1)
                job_warn(action->job, "%s: %s", run->target.name, warning);
            else
                job_warn(action->job, "%s", warning);
        }
    }
}

/* The error keeps the code and reason that all have, so that an obstacle can be accepted. */
static gboolean fail_as_all_did(const Action *action, GError **error)
{
    const GError *first = g_array_index(action->runs, TargetRun, 0).error;
    if (action->runs->len == 1) {
        g_propagate_error(error, g_error_copy(first));
        return FALSE;
    }

    g_autoptr(GString) text = g_string_new(NULL);
    gboolean is_alike = TRUE;
    ARRAY_EACH (const TargetRun, run, action->runs) {
        is_alike &= run->error->code == first->code &&
                    wire_error_reason(run->error) == wire_error_reason(first);
        if (EACH_INDEX(run) < NAMED_MAX)
            text_append_item(text, "; ", "%s: %s", run->target.name, run->error->message);
    }
    if (action->runs->len > NAMED_MAX)
        g_string_append_printf(text, "; and %u more", action->runs->len - NAMED_MAX);

    if (!is_alike)
        return wire_fail(error, WIRE_ERROR_FAILED, "%s", text->str);
    return wire_fail_reason(error, wire_error_reason(first), wire_error_code(first),
                            wire_error_get_field_name(first), "%s", text->str);
}

static gboolean judge(const Action *action, GError **error)
{
    gboolean has_changed = FALSE;
    ARRAY_EACH (const TargetRun, run, action->runs)
        has_changed |= run->has_changed || !run->error;
    if (!has_changed)
        return fail_as_all_did(action, error);

    ARRAY_EACH (const TargetRun, run, action->runs) {
        if (run->error && action->runs->len > 1)
            job_fall_short(action->job, "%s: %s", run->target.name, run->error->message);
        else if (run->error)
            job_fall_short(action->job, "%s", run->error->message);
    }
    return TRUE;
}

static void add_single_result(const TargetRun *run, json_t *result)
{
    (void)json_object_update_missing(result, run->result);
    if (run->has_changed && json_array_size(run->target.calls) == 1)
        wire_set_nonempty_string(result, "summary", task_item(run->task).outcome);
}

gboolean action_run(const TaskRequest *request, const Job *job, const json_t *targets,
                    guint parallel, json_t **result, GError **error)
{
    return action_run_paced(request, job, targets, &(ActionPace){parallel}, result, error);
}

gboolean action_run_paced(const TaskRequest *request, const Job *job, const json_t *targets,
                          const ActionPace *pace, json_t **result, GError **error)
{
    g_autoptr(GArray) runs = g_array_new(FALSE, FALSE, sizeof(TargetRun));
    g_array_set_clear_func(runs, target_run_clear);
    Action action = {request->caller->is_dry_run, job, runs, pace};
    run_targets(&action, request, targets);

    *result = action.plans ? build_plan(&action) : json_object();
    (void)json_object_set_new(*result, "targets", list_outcomes(&action));
    if (runs->len == 1)
        add_single_result(&g_array_index(runs, TargetRun, 0), *result);
    if (action.plans || runs->len == 0)
        return TRUE;

    forward_warnings(&action);
    return judge(&action, error);
}

gboolean action_recover(const TaskRequest *request, const json_t *note, const Job *job,
                        char **outcome, GError **error)
{
    g_autoptr(Links) links = links_new(request, TRUE);
    g_autoptr(Downtime) downtime = downtime_new(request, links, job);
    *outcome = downtime_recover(downtime, note);
    return TRUE;
}
