/* Confirmation before an action that loses data or removes something. The description of the
 * loss comes from the method table, from the page, and from the node's plan. */
#include "backend/wire/remedy.h"
#include "backend/wire/task.h"
#include "tui/app/action/pending_action.h"

#include "backend/base/error.h"
#include "backend/wire/message.h"
#include "backend/wire/params/results.h"
#include "backend/wire/task_text.h"
#include "backend/wire/values/way_back.h"
#include "tui/app/action/call.h"
#include "tui/app/work/plan_dialog.h"
#include "tui/screen/markup.h"

static guint find_node_index(const PendingAction *pending)
{
    const ModelNode *node = model_node_by_name(pending->model, pending->node);
    return node ? node->base.node : CALL_ANY_NODE;
}

static const ModelGuest *find_guest_by_param(const PendingAction *pending,
                                             const char *parameter)
{
    const char *id = wire_get_string(pending->params, parameter, NULL);
    return model_find_guest_near(pending->model, find_node_index(pending), id);
}

/* Returns the name that the user must type to confirm; borrowed. */
static const char *name_to_type_for_confirmation(const PendingAction *pending)
{
    const char *parameter = pending->action->confirms;
    const ModelGuest *guest = parameter ? find_guest_by_param(pending, parameter) : NULL;
    const char *word = parameter ? wire_get_string(pending->params, parameter, NULL) : NULL;

    /* If the form still names the guest that it was opened for, use the name recorded at that
     * time: another guest may have taken the number meanwhile. */
    if (guest && guest->name && g_strcmp0(word, pending->guest.id) != 0)
        return guest->name;
    if (pending->name && (guest || !word))
        return pending->name;
    return word ? word : pending->node;
}

static void on_confirm_answered(const char *const *answers, gpointer user)
{
    PendingAction *pending = g_steal_pointer((PendingAction **)user);
    if (!answers && json_object_size(pending->typed) > 0) {
        form_show(pending);
    } else if (!answers) {
        pending->steps->submit(pending, NULL);
    } else {
        if (answers[0] && !json_object_get(pending->params, "confirm"))
            wire_set_string(pending->params, "confirm", answers[0]);
        pending->steps->send(pending);
    }
}

static void on_clone_snapshot_chosen(gpointer user)
{
    const PendingAction *pending = *(PendingAction **)user;
    pending->steps->begin(
        pending->console, action_find("guest.clone"),
        &(ActionCall){
            .node = find_node_index(pending),
            .given = json_pack("{s:O}", "guest", json_object_get(pending->params, "guest")),
            .preset =
                json_pack("{s:O}", "snapshot", json_object_get(pending->params, "snapshot"))});
}

static void add_sentence(GString *text, const char *words)
{
    if (!words || !*words)
        return;
    gsize begins = text->len;
    g_string_append_printf(text, "%s%s\n", words, g_str_has_suffix(words, ".") ? "" : ".");
    text->str[begins] = g_ascii_toupper(text->str[begins]);
}

static bool is_single_rollback(const PendingAction *pending)
{
    return pending->action->act == GUEST_ACTION_ROLLBACK && !pending->subjects;
}

char *confirm_name_both_sites(const PendingAction *pending)
{
    return g_strdup_printf("This acts in the cluster %s. The other site is %s.\n",
                           console_cluster_display_name(pending->console),
                           wire_get_string(pending->params, "site", ""));
}

/* plan and note may be NULL. */
static void show_confirmation(PendingAction *pending, const WorkPlan *plan, const char *note)
{
    const Action *action = pending->action;
    bool typed = action_needs_typed_name(action, pending->params);
    const char *loss = action_data_loss_warning(action, pending->params);
    const bool has_table = plan && pending->subjects;
    const guint count = has_table ? plan_dialog_count_taking(plan, pending->subjects->len) : 0;
    g_autofree char *counted = g_strdup_printf("%u guest%s", count, count == 1 ? "" : "s");
    const char *name = count ? counted : pending->name;
    g_autofree char *phrase =
        task_text_format_title(&(TaskTextFacts){action->method, name, pending->params});
    g_autofree char *title = g_strconcat(phrase, "?", NULL),
                    *button = action_button_label(action);
    g_autofree char *consent = g_ascii_strdown(button, -1);

    g_autofree char *sides = action->of_site ? confirm_name_both_sites(pending) : NULL;
    g_autoptr(GString) text = g_string_new(sides);
    if (pending->loss && !has_table)
        g_string_append_printf(text, "%s\n", pending->loss);
    add_sentence(text, loss ? loss : action->help);
    if (note)
        g_string_append(text, note);
    add_sentence(text, way_back_find_warning(action->method, pending->params));

    const char *word = name_to_type_for_confirmation(pending);
    if (word == pending->name)
        word = name;
    g_autofree char *closing = typed ? g_strdup_printf("Type %s to %s.", word, consent) : NULL;

    FormSetup form = {.title = title,
                      .text = text->str,
                      .closing = closing,
                      .consent = consent,
                      .word = typed ? word : NULL,
                      .danger = true,
                      .fields = {{count ? "Confirm" : "Name"}},
                      .count = typed,
                      .answer = on_confirm_answered,
                      .user = pending_action_alloc_pointer(pending),
                      .free_user = free_boxed_pending_action};
    if (has_table)
        form.table = plan_dialog_build_table(pending->model, pending->subjects, plan);
    if (is_single_rollback(pending)) {
        form.other.key = K_CTRL('n');
        form.other.text = "Or: Ctrl-N makes a new guest from the snapshot, and loses nothing.";
        form.other.label = "new guest";
        form.other.chosen = on_clone_snapshot_chosen;
    }

    console_hide_message(pending->console);
    plan_dialog_show(pending->console, plan, &form,
                     (PlanChoice){&pending->consent, pending->subjects});
}

/* ---- plans that a method makes itself ---- */

static void on_own_plan(const json_t *plan, const GError *error, gpointer user)
{
    PendingAction *pending = user;
    pending_action_mark_rpc_done(pending);

    g_autoptr(GArray) held = pending_action_steal_typeahead(pending);
    if (!held) {
        pending_action_free(pending);
        return;
    }

    if (!error) {
        pending->show_plan(pending, plan);
        return;
    }

    if (!action_has_form(pending->action)) {
        console_show_refusal(pending->console, pending->action, pending->name, error->message);
        pending_action_free(pending);
        return;
    }

    g_clear_error(&pending->problem);
    pending->problem = g_error_copy(error);
    form_show(pending);
}

static void on_planning_ended(const json_t *task, const GError *error, gpointer user)
{
    if (error || task_state_of(task) == TASK_DONE) {
        on_own_plan(task_result_of(task), error, user);
        return;
    }

    const TaskItem ended = task_item(task);
    g_autoptr(GError) failure = NULL;
    wire_error_set_with_remedy(&failure, remedy_copy_from(task), WIRE_ERROR_FAILED,
                               task_show_result(task).field, "%s",
                               WIRE_OR(ended, error, "the plan was cancelled"));
    on_own_plan(NULL, failure, user);
}

static void on_planning_answered(const json_t *reply, const GError *error, gpointer user)
{
    PendingAction *pending = user;
    if (error || !task_reply(reply).given.task) {
        on_own_plan(reply, error, pending);
        return;
    }

    (void)cluster_call(pending->cluster, pending_action_choose_node(pending), "task.wait",
                       json_pack("{s:s}", "task", task_reply(reply).task), 0, on_planning_ended,
                       pending);
}

void confirm_with_own_plan(PendingAction *pending, const char *parameter,
                           void (*show)(PendingAction *pending, const json_t *plan))
{
    json_t *params = action_copy_accepted_params(pending->action, pending->params);
    wire_set_boolean(params, parameter, TRUE);

    pending->show_plan = show;
    pending_action_start_key_buffering(pending);
    pending_action_send_rpc(pending, pending->action->method, params, on_planning_answered,
                            pending);
}

static void show_preview(PendingAction *pending, const json_t *preview)
{
    /* The agent may have chosen a default, which must not change before the real call. */
    const char *confirms = pending->action->confirms;
    if (confirms && json_object_get(preview, confirms))
        json_object_set(pending->params, confirms, json_object_get(preview, confirms));

    /* The retention rules are applied again, so limit the deletion to what was shown. */
    const json_t *only = backup_prune_result(preview).only.items;
    if (only)
        json_object_set_new(pending->params, "only", json_deep_copy(only));
    if (only && json_array_size(only) == 0) {
        console_notify(pending->console, ROLE_TEXT, "%s: there is nothing to delete on %s",
                       pending->action->label, name_to_type_for_confirmation(pending));
        pending_action_free(pending);
        return;
    }

    g_auto(WorkPlan) plan = work_plan_from_own(pending->action, pending->params, preview);
    show_confirmation(pending, &plan, NULL);
}

/* ---- the plan ---- */

/* Returns a warning that names the guests of the node to be removed, or NULL if it has none. */
static char *format_remaining_guests_warning(const PendingAction *pending)
{
    enum { NAMED = 12 };
    const ModelNode *node = pending_action_get_node(pending);
    g_autoptr(GString) names = g_string_new(NULL);
    int count = 0;
    PTR_EACH (const ModelObject, guest, model_get_objects_of_kind(pending->model, OBJECT_GUEST))
        if (node && guest->node == node->base.node && count++ < NAMED)
            g_string_append_printf(names, " %s",
                                   model_object_display_name(pending->model, guest));

    return count ? g_strdup_printf(
                       FORM_WARNING "it still has %d guest%s:%s%s. Recover them first: "
                                    "Enter on the node shows how.\n",
                       count, count == 1 ? "" : "s", names->str, count > NAMED ? " ..." : "")
                 : NULL;
}

static bool always_asks(const PendingAction *pending)
{
    return action_needs_typed_name(pending->action, pending->params) ||
           action_needs_confirmation(pending->action, pending->typed != NULL);
}

static void confirm_rollback(PendingAction *pending, const WorkPlan *plan)
{
    /* The dialog names them as lost. */
    if (guest_rollback_plan_result(work_plan_get_result(plan, 0)).discards.count > 0)
        wire_set_boolean(pending->params, "discard_newer", TRUE);

    g_autoptr(GString) note = g_string_new(NULL);
    STRINGS_EACH (remark, plan_of(work_plan_get_result(plan, 0)).remarks)
        g_string_append_printf(note, "- %s\n", remark);

    const ModelGuest *guest = find_guest_by_param(pending, "guest");
    if (guest && (guest->state == GUEST_STATE_RUNNING || guest->state == GUEST_STATE_PAUSED))
        g_string_append_printf(note, "%s is running: it will be stopped and started again.\n",
                               pending->name);
    show_confirmation(pending, plan, note->str);
}

static void confirm_rollback_of_several(PendingAction *pending, const WorkPlan *plan)
{
    g_autoptr(GPtrArray) guests = inventory_refs_resolve(pending->subjects, pending->model);
    bool restarts = false;
    PTR_EACH (const ModelGuest, guest, guests)
        restarts |= guest_state_is_active((GuestState)guest->state);

    show_confirmation(pending, plan,
                      restarts ? "Running guests will be stopped and started again.\n" : NULL);
}

static void confirm_with_summaries(PendingAction *pending, const WorkPlan *plan)
{
    enum { SUMMARIES_MAX = 5 }; /* the details have all steps */
    g_autoptr(GString) note = g_string_new(NULL);
    for (guint i = 0; i < MIN(plan->work->len, SUMMARIES_MAX); i++) {
        const char *summary = action_result(work_plan_get_result(plan, i)).summary;
        if (summary)
            g_string_append_printf(note, "%s.\n", summary);
    }
    show_confirmation(pending, plan, note->str);
}

static void on_plan_known(const WorkPlan *plan, gpointer user)
{
    PendingAction *pending = user;
    if (!pending->console->screen)
        pending_action_free(pending);
    else if (is_single_rollback(pending))
        confirm_rollback(pending, plan);
    else if (pending->action->act == GUEST_ACTION_ROLLBACK)
        confirm_rollback_of_several(pending, plan);
    else if (pending->action->in_turn)
        confirm_with_summaries(pending, plan);
    else if (work_plan_is_notable(plan) || always_asks(pending))
        show_confirmation(pending, plan, NULL);
    else
        pending->steps->send(pending);
}

static GArray *build_work_to_plan(const PendingAction *pending)
{
    if (pending->subjects)
        return work_new_for_subjects(pending->action, pending->model, pending->subjects,
                                     pending->params);

    /* The user types the name only after the plan. */
    g_autoptr(json_t) params = json_deep_copy(pending->params);
    if (action_needs_typed_name(pending->action, params) && !json_object_get(params, "confirm"))
        wire_set_string(params, "confirm", name_to_type_for_confirmation(pending));

    /* Of several guests, each node refuses a rollback that would delete newer snapshots. */
    if (is_single_rollback(pending))
        wire_set_boolean(params, "discard_newer", TRUE);

    GArray *work = work_new();
    work_add(work, pending->action, pending->name, pending_action_choose_node(pending),
             &pending->guest, params);
    return work;
}

void confirm_with_dry_run(PendingAction *pending)
{
    plan_query_start(pending->console, pending->cluster, build_work_to_plan(pending),
                     on_plan_known, pending);
}

static bool has_preview_of_loss(const PendingAction *pending)
{
    if (!action_data_loss_warning(pending->action, pending->params))
        return false;
    return wire_parameter_find(wire_method_find(pending->action->method), "preview") != NULL;
}

void confirm_and_send_action(PendingAction *pending)
{
    const Action *action = pending->action;

    if (action->confirm) {
        action->confirm(pending);
    } else if (has_preview_of_loss(pending)) {
        confirm_with_own_plan(pending, "preview", show_preview);
    } else if (action_has_effects(action) || pending->subjects || is_single_rollback(pending)) {
        confirm_with_dry_run(pending);
    } else if (always_asks(pending)) {
        g_autofree char *orphans = action == action_find("cluster.remove")
                                       ? format_remaining_guests_warning(pending)
                                       : NULL;
        show_confirmation(pending, NULL, orphans);
    } else {
        pending->steps->send(pending);
    }
}
