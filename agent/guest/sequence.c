/* guest/sequence - several calls as one task, for clients that can follow only one.
 *
 * The parameters and permissions of all steps are checked before the first one runs. A step
 * that starts or waits for a task ends with that task. The first failed step ends the sequence.
 * Earlier steps stay done, unless the failed step has an `undo` call, which is then made.
 * Cancelling the sequence cancels a task that it has started. */
#include "agent/guest/change/configure.h"
#include "agent/task/ask.h"
#include "agent/task/kind.h"
#include "agent/task/start.h"
#include "backend/base/error.h"
#include "backend/wire/message.h"
#include "backend/wire/params/task.h"

enum { STEPS_MAX = 256 };

/* The step parameters that the sequence itself inspects. */
#define STEP_PARAMS(X) X(STRING, task) X(STRING, password)
WIRE_STRUCT(StepParams, step_params, STEP_PARAMS)

static json_t *read_steps(const json_t *params, GError **error)
{
    g_autoptr(json_t) steps =
        json_loads(task_sequence_params(params).steps, JSON_REJECT_DUPLICATES, NULL);
    if (json_is_array(steps) && json_array_size(steps) <= STEPS_MAX)
        return json_incref(steps);
    return wire_fail_field_null(error, WIRE_ERROR_PARAMS, "steps",
                                "steps must be a JSON array of at most %d calls", STEPS_MAX);
}

/* A step is an operation on a guest or a volume, or a wait. */
static gboolean may_be_step(const WireMethod *method)
{
    return method->waits || (g_str_has_prefix(method->name, "volume.") && method->task) ||
           (g_str_has_prefix(method->name, "guest.") && (method->task || method->stored));
}

static gboolean check_step(const Request *request, const json_t *step, GError **error)
{
    const char *name = wire_get_string(step, "method", "");
    const WireMethod *method = wire_method_find(name);
    json_t *params = json_object_get(step, "params");
    if (!method || !may_be_step(method) || !json_is_object(params))
        wire_error_set_field(error, WIRE_ERROR_PARAMS, "steps",
                             "'%s' is not a valid step: a step must change a guest or wait, "
                             "and must have params",
                             name);
    else if (!wire_role_permits(request->role, method->role))
        wire_error_set(error, WIRE_ERROR_NOT_ALLOWED, "%s needs the role %s, %s is %s", name,
                       wire_role_name(method->role), request->user,
                       wire_role_name(request->role));
    else /* steps are written to disk, so hash any password */
        return wire_method_check(method, params, error) &&
               (!step_params(params).password || guest_configure_prepare(params, error));
    return FALSE;
}

static gboolean check(TaskStart *start, GError **error)
{
    g_autoptr(json_t) steps = read_steps(start->params, error);
    for (size_t i = 0; i < json_array_size(steps); i++) {
        const json_t *step = json_array_get(steps, i), *undo = json_object_get(step, "undo");
        if (!check_step(start->request, step, error) ||
            (undo && !check_step(start->request, undo, error)))
            return FALSE;
    }
    g_autofree char *text = json_dumps(steps, JSON_COMPACT);
    json_object_set_new(start->params, "steps", wire_string(text));
    task_start_set_object(start, "", WIRE_OR(task_sequence_params(start->params), title, ""),
                          "");
    return steps != NULL;
}

/* own: the sequence started this task, and may cancel it. */
static gboolean await_task(const TaskRequest *request, const char *id, gboolean own,
                           const Job *job, GError **error)
{
    g_auto(TaskWatch) watch = task_watch(request, id);
    watch.owned = own;
    gboolean done = task_await(&watch, 0, job, error);
    task_pass_warnings(&watch, job, NULL);
    return done;
}

static gboolean run_step(const TaskRequest *request, const json_t *step, const Job *job,
                         GError **error)
{
    const char *method = wire_get_string(step, "method", "");
    json_t *params = json_object_get(step, "params");
    const char *awaited = step_params(params).task;
    g_autoptr(json_t) answer =
        awaited ? json_object() : task_ask(request, method, json_incref(params), error);
    const char *task = wire_get_string(answer, "task", awaited);
    job_log(job, "%s %s", method, task ? task : "");
    const char *why = wire_get_string(answer, "error", NULL); /* of a stream that has failed */
    if (why)
        wire_error_set(error, WIRE_ERROR_FAILED, "%s", why);
    return answer && !why && (!task || await_task(request, task, !awaited, job, error));
}

static gboolean run(const TaskRequest *request, const Job *job, json_t **result, GError **error)
{
    g_autoptr(json_t) steps = read_steps(request->params, error);
    size_t count = json_array_size(steps);
    for (size_t i = 0; i < count; i++) {
        const json_t *step = json_array_get(steps, i);
        job_progress(job, 100.0 * (double)i / (double)count,
                     wire_get_string(step, "method", ""));
        if (job_continue(job, error) && run_step(request, step, job, error))
            continue;
        const json_t *undo = json_object_get(step, "undo");
        if (i > 0 && !(undo && job_continue(job, NULL) && run_step(request, undo, job, NULL)))
            g_prefix_error(error, "%zu of %zu steps are done, then %s failed: ", i, count,
                           wire_get_string(step, "method", ""));
        return FALSE;
    }
    return steps != NULL;
}

const TaskKind sequence_task_kinds[] = {
    {.method = "task.sequence",
     .lane = TASK_LANE_FREE,
     .as_owner = TRUE,
     .check = check,
     .run = run},
    {.method = NULL},
};
