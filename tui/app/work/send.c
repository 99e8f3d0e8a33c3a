#include "tui/app/work/send.h"

#include "backend/wire/message.h"
#include "backend/wire/method.h"
#include "backend/wire/params/results.h"
#include "backend/wire/reason.h"
#include "backend/wire/task.h"
#include "backend/wire/task_text.h"
#include "backend/wire/values/accept.h"
#include "tui/app/action/call_queue.h"
#include "tui/app/action/results.h"
#include "tui/app/form/accept_box.h"

enum { DEADLINE = 30000 /* ms */ };

#define ROWS_NOUN "items"

/* Reference-counted, by its Result, by each call that is under way, and by the box. */
typedef struct {
    Console *console;
    Cluster *cluster;
    const Action *action;
    GArray *work; /* without the targets that are gone */
    Consent consent;
    bool is_for_rows;
    gint64 sent;       /* monotonic */
    Result *result;    /* valid until every target is recorded */
    GHashTable *tasks; /* the ID of a direct call's task -> WorkTarget */

    GArray *obstructed; /* a work: those that met the first obstacle that can be accepted */
    WireReason obstacle;
    GString *obstacle_text;

    WorkRetry retry;
    GArray *refused; /* of InventoryRef */
    char *problem;
} Sending;

typedef struct {
    Sending *sending;
    GPtrArray *part; /* of WorkTarget */
    guint node;
    char *task; /* that of an action.run, once it is known */
} Call;

static void sending_clear(gpointer data)
{
    Sending *sending = data;
    if (sending->retry.free_user)
        sending->retry.free_user(sending->retry.user);

    g_array_unref(sending->work);
    g_hash_table_unref(sending->tasks);
    g_array_unref(sending->obstructed);
    g_string_free(sending->obstacle_text, TRUE);
    g_array_unref(sending->refused);
    g_free(sending->problem);
}

static void sending_unref(Sending *sending)
{
    g_rc_box_release_full(sending, sending_clear);
}

G_DEFINE_AUTOPTR_CLEANUP_FUNC(Sending, sending_unref)

static void call_free(Call *call)
{
    g_ptr_array_unref(call->part);
    sending_unref(call->sending);
    g_free(call->task);
    g_free(call);
}

G_DEFINE_AUTOPTR_CLEANUP_FUNC(Call, call_free)

/* ---- a second try ---- */

static void note_obstacle(Sending *sending, const WorkTarget *target, WireReason reason,
                          const char *text)
{
    if (!consent_is_possible(reason))
        return;
    if (sending->obstructed->len && reason != sending->obstacle)
        return;

    const bool has_several = sending->work->len > 1;
    sending->obstacle = reason;
    work_add_copy(sending->obstructed, target);
    text_append_item(sending->obstacle_text, "\n\n", "%s%s%s", has_several ? target->name : "",
                     has_several ? ": " : "", text);
}

static void note_error(Sending *sending, const WorkTarget *target, const GError *error)
{
    if (consent_is_possible(wire_error_reason(error))) {
        note_obstacle(sending, target, wire_error_reason(error), error->message);
        return;
    }

    g_array_append_vals(sending->refused, &target->subject, 1);
    if (sending->problem)
        return;
    sending->problem = sending->work->len > 1
                           ? g_strdup_printf("%s: %s", target->name, error->message)
                           : g_strdup(error->message);
}

static void on_task_failed(const ModelTask *task, gpointer user)
{
    Sending *sending = user;
    const WorkTarget *target = g_hash_table_lookup(sending->tasks, task->base.id);
    if (target)
        note_obstacle(sending, target, wire_reason_from_name(task->reason), task->error);
}

static void on_obstacle_answered(const Consent *consent, gpointer user)
{
    g_autoptr(Sending) sending = user;
    if (!consent)
        return;

    const WorkRetry retry = sending->retry;
    sending->retry = (WorkRetry){0};
    GArray *work = g_array_ref(sending->obstructed);
    if (sending->is_for_rows)
        work_send_rows(sending->console, sending->action, work, *consent);
    else
        work_send(sending->console, sending->action, work, *consent, &retry);
}

/* A dialog would take keys that are meant for something else. */
static bool has_user_moved_on(const Sending *sending)
{
    const Console *console = sending->console;
    return !console->screen || console->last_key > sending->sent || console->overlays->len;
}

static void on_result_ended(gpointer user)
{
    g_autoptr(Sending) sending = user;
    if (has_user_moved_on(sending))
        return;

    if (sending->obstructed->len)
        accept_box_show(sending->console,
                        &(AcceptQuestion){.action = sending->action,
                                          .reason = sending->obstacle,
                                          .text = sending->obstacle_text->str,
                                          .consent = sending->consent,
                                          .answer = on_obstacle_answered,
                                          .user = g_rc_box_acquire(sending),
                                          .free_user = (GDestroyNotify)sending_unref});
    else if (sending->refused->len && sending->retry.refused)
        sending->retry.refused(sending->refused, sending->problem, sending->retry.user);
}

/* ---- the replies ---- */

static void record(Sending *sending, const WorkTarget *target, const json_t *answer,
                   const GError *error)
{
    /* This comes first, since the last record ends the Result. */
    if (error)
        note_error(sending, target, error);
    action_result_record_reply(sending->result, target->node, target->name, answer, error);
}

static void on_direct_reply(const json_t *answer, const GError *error, gpointer user)
{
    g_autoptr(Call) call = user;
    Sending *sending = call->sending;
    sending->console->pending -= sending->console->pending > 0;
    if (!sending->console->screen) /* the console is shutting down */
        return;

    if (task_reply(answer).given.task)
        g_hash_table_insert(sending->tasks, g_strdup(task_reply(answer).task),
                            call->part->pdata[0]);
    record(sending, call->part->pdata[0], answer, error);
}

/* An action that was killed has no outcomes. */
static void record_outcome(Sending *sending, const WorkTarget *target, const json_t *task,
                           size_t index)
{
    const ActionOutcome outcome =
        action_outcome(json_array_get(action_result(task_result_of(task)).targets, index));
    const PlanObstacle obstacle = plan_obstacle(outcome.error);

    const TaskItem ended = task_item(task);
    g_autoptr(GError) error = NULL;
    if (obstacle.json)
        (void)plan_obstacle_fail(&obstacle, &error);
    else if (!outcome.json)
        wire_error_set(&error, WIRE_ERROR_FAILED, "%s",
                       WIRE_OR(ended, error, "it was cancelled"));
    record(sending, target, outcome.result, error);
}

static void on_action_ended(const json_t *task, const GError *error, gpointer user)
{
    g_autoptr(Call) call = user;
    Sending *sending = call->sending;
    if (!sending->console->screen)
        return;

    action_result_forget_action(sending->result, call->task);
    PTR_EACH (const WorkTarget, target, call->part) {
        if (error)
            action_result_record_ok_or_skip(sending->result, target->name,
                                            "the connection was lost while the task ran: check "
                                            "its result in the task list");
        else
            record_outcome(sending, target, task, EACH_INDEX(target));
    }
}

static void on_action_started(const json_t *answer, const GError *error, gpointer user)
{
    g_autoptr(Call) call = user;
    Sending *sending = call->sending;
    sending->console->pending -= sending->console->pending > 0;
    if (!sending->console->screen)
        return;

    if (error) {
        PTR_EACH (const WorkTarget, target, call->part)
            record(sending, target, NULL, error);
        return;
    }

    call->task = g_strdup(task_reply(answer).task);
    action_result_follow_action(sending->result, call->node, call->task, call->part->len);

    const guint node = call->node;
    json_t *params = json_pack("{s:s}", "task", call->task);
    (void)cluster_call(sending->cluster, node, "task.wait", params, 0, on_action_ended,
                       g_steal_pointer(&call));
}

/* ---- the calls ---- */

/* Steals part and params. */
static void start_call(Sending *sending, GPtrArray *part, const char *method, json_t *params,
                       RpcReply reply)
{
    const WorkTarget *first = part->pdata[0];
    Call *call = g_new(Call, 1);
    *call = (Call){g_rc_box_acquire(sending), part, first->node};

    sending->console->pending++;
    cluster_call_retry_if_busy(sending->console, sending->cluster, call->node, method,
                               accept_attach(params, sending->consent, NULL), DEADLINE, reply,
                               call);
}

static void send_directly(Sending *sending, WorkTarget *target)
{
    const ActionStep step = action_step(json_array_get(target->calls, 0));
    GPtrArray *part = g_ptr_array_new();
    g_ptr_array_add(part, target);
    start_call(sending, part, step.method, json_deep_copy(step.params), on_direct_reply);
}

/* The agent would name the task after the first call, which may not hold for the others. */
static char *format_title(const Sending *sending, const GPtrArray *part)
{
    const WorkTarget *first = part->pdata[0];
    const char *noun = sending->is_for_rows ? ROWS_NOUN : "guests";
    g_autofree char *name =
        part->len == 1 ? g_strdup(first->name) : g_strdup_printf("%u %s", part->len, noun);
    if (sending->is_for_rows || json_array_size(first->calls) > 1) {
        g_autofree char *label = action_title(sending->action);
        return g_strjoin(": ", label, name, NULL);
    }

    g_autoptr(json_t) params = work_find_common_params(sending->work, 0);
    return task_text_format_title(&(TaskTextFacts){sending->action->method, name, params});
}

static bool needs_action(const Sending *sending, const GPtrArray *part)
{
    const WorkTarget *first = part->pdata[0];
    if (part->len == 1 && json_array_size(first->calls) == 1)
        return false;
    if (!sending->is_for_rows)
        return first->subject.kind == OBJECT_GUEST;

    /* Viewers may revoke their tokens, but start no action. */
    return wire_method_find(sending->action->method)->role > WIRE_ROLE_VIEWER;
}

static void send_part(Sending *sending, GPtrArray *part)
{
    if (!needs_action(sending, part)) {
        PTR_EACH (WorkTarget, target, part)
            send_directly(sending, target);
        return;
    }

    g_autofree char *title = format_title(sending, part);
    json_t *params = work_build_params(part, cluster_get_inventory_model(sending->cluster));
    wire_set_string(params, "title", title);
    if (sending->action->in_turn)
        wire_set_boolean(params, "in_turn", TRUE);
    if (sending->is_for_rows) {
        wire_set_integer(params, "parallel", 1);
        wire_set_string(json_object_get(params, "work"), "noun", ROWS_NOUN);
    }

    start_call(sending, g_ptr_array_ref(part), ACTION_RUN, params, on_action_started);
}

static Result *begin_result(Console *console, const Action *action, const GArray *work)
{
    const WorkTarget *first = &g_array_index(work, WorkTarget, 0);
    const size_t told = action->tells_then ? json_array_size(first->calls) - 1 : 0;
    g_autoptr(json_t) params = work_find_common_params(work, told);

    return action_result_new(console, action_step(json_array_get(first->calls, told)).method,
                             params, work->len, work->len == 1 ? first->name : NULL);
}

static Sending *sending_new(Console *console, const Action *action, Consent consent,
                            Result *result)
{
    Sending *sending = g_rc_box_new(Sending);
    *sending = (Sending){.console = console,
                         .cluster = console_current_cluster(console),
                         .action = action,
                         .work = work_new(),
                         .consent = consent,
                         .sent = g_get_monotonic_time(),
                         .result = result,
                         .tasks = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL),
                         .obstructed = work_new(),
                         .obstacle_text = g_string_new(NULL),
                         .refused = g_array_new(FALSE, FALSE, sizeof(InventoryRef))};
    return sending;
}

static void send_all(Sending *sending, const GArray *wanted)
{
    action_result_watch(sending->result, (ResultWatcher){on_task_failed, on_result_ended,
                                                         g_rc_box_acquire(sending)});

    const Model *model = console_inventory(sending->console);
    ARRAY_EACH (const WorkTarget, target, wanted) {
        const InventoryRef *subject = &target->subject;
        if (!*subject->id || inventory_ref_resolve_same_identity(subject, model))
            work_add_copy(sending->work, target);
        else
            action_result_record_ok_or_skip(sending->result, target->name, INVENTORY_REF_GONE);
    }

    g_autoptr(GPtrArray) parts = work_split(sending->work, model);
    PTR_EACH (GPtrArray, part, parts)
        send_part(sending, part);
}

void work_send(Console *console, const Action *action, GArray *work, Consent consent,
               const WorkRetry *retry)
{
    g_autoptr(GArray) wanted = work;
    g_autoptr(Sending) sending =
        sending_new(console, action, consent, begin_result(console, action, wanted));
    if (retry)
        sending->retry = *retry;
    send_all(sending, wanted);
}

void work_send_rows(Console *console, const Action *action, GArray *work, Consent consent)
{
    g_autoptr(GArray) wanted = work;
    g_autoptr(Sending) sending = sending_new(
        console, action, consent, action_result_new_for_rows(console, action, wanted->len));
    sending->is_for_rows = true;
    send_all(sending, wanted);
}
