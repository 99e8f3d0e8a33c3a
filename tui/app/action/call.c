/* Turns an action into an agent call: see pending_action.h.
 *
 *  Input is never lost on an error. When the agent refuses the call, or its task fails, the
 * form reopens with the reason. If the user has moved on by then, the console keeps the form as
 * a draft, and the same action on the same object reopens it.
 */
#include "tui/app/action/call.h"

#include "backend/base/error.h"
#include "backend/wire/message.h"
#include "backend/wire/namesakes.h"
#include "backend/wire/params/results.h"
#include "backend/wire/reason.h"
#include "backend/wire/remedy.h"
#include "backend/wire/task.h"
#include "backend/wire/task_text.h"
#include "backend/wire/values/accept.h"
#include "tui/app/action/background.h"
#include "tui/app/action/follow_up.h"
#include "tui/app/action/pending_action.h"
#include "tui/app/action/results.h"
#include "tui/app/action/trust.h"
#include "tui/app/form/accept_box.h"
#include "tui/app/form/setting_groups.h"
#include "tui/app/page/sections.h"
#include "tui/app/work/send.h"
#include "tui/model/parameter.h"
#include "tui/widget/cell.h"

#include <string.h>

enum { HELD_KEYS_MAX = 16384 };

#define KEPT ". Your input is kept in the form"

static const PendingSteps steps = {pending_action_submit, confirm_and_send_action,
                                   pending_action_send, console_begin_action};

/* ---- keys typed before their dialog opens ---- */

bool console_buffer_key_while_form_opens(Console *console, Key key)
{
    PendingAction *pending = console_get_opening_form(console);
    if (!pending || console->overlays->len > 0 || key == K_CTRL('z'))
        return false;

    if (key == K_ESC || key == K_CTRL('c')) {
        console_cancel_opening_form(console);
        if (pending->problem)
            console_notify(console, ROLE_ERROR, "Can't %s: %s" KEPT, pending->action->label,
                           pending->problem->message);
        else if (!form_reopen_previous(pending, "no reply received"))
            console_notify(console, ROLE_TEXT, "%s: nothing was done", pending->action->label);
        return true;
    }

    /* Track the paste markers here too: if no form opens, the rest of a paste must still not
     * trigger key bindings. */
    if (key == K_PASTE_BEGIN || key == K_PASTE_END)
        console->pasting = key == K_PASTE_BEGIN;
    if (key != K_MOUSE && (pending->held->len < HELD_KEYS_MAX || key == K_PASTE_END))
        g_array_append_val(pending->held, key);
    return true;
}

/* ---- the call and its result ---- */

/* A dialog may open only if the user has done nothing since submitting the action: otherwise it
 * would capture keys meant for something else. */
static bool is_user_waiting(const PendingAction *pending)
{
    const Console *console = pending->console;
    return console->last_key <= pending->submitted && !console->overlays->len &&
           !console_get_opening_form(console) &&
           pending->cluster == console_current_cluster(console);
}

static bool can_reopen_form(const PendingAction *pending)
{
    return pending->typed && is_user_waiting(pending);
}

static void on_obstacle_answered(const Consent *consent, gpointer user)
{
    PendingAction *pending = user;
    if (consent) {
        pending->consent = *consent;
        pending_action_send(pending);
    } else if (pending->typed) {
        form_show(pending);
    } else {
        pending_action_free(pending);
    }
}

/* Takes ownership of pending if it returns true. */
static bool offer_to_accept(PendingAction *pending)
{
    const WireReason reason = wire_error_reason(pending->problem);
    if (!consent_is_possible(reason) || !is_user_waiting(pending))
        return false;

    accept_box_show(pending->console, &(AcceptQuestion){.action = pending->action,
                                                        .reason = reason,
                                                        .text = pending->problem->message,
                                                        .consent = pending->consent,
                                                        .answer = on_obstacle_answered,
                                                        .user = pending,
                                                        .free_user = pending_action_free});
    return true;
}

/* Reopens the form with the error, or keeps it as a draft. Takes ownership of both
 * arguments. */
static void reopen_form(PendingAction *pending, GError *problem)
{
    g_clear_error(&pending->problem);
    pending->problem = problem;
    if (offer_to_accept(pending))
        return;

    /* What was done in part is not submitted again. */
    if (!pending->typed || g_error_matches(problem, WIRE_ERROR, WIRE_ERROR_PARTIAL))
        pending_action_free(pending);
    else if (!can_reopen_form(pending))
        pending_action_keep_as_draft(pending);
    else if (json_object_get(pending->given, "digest")) /* reload: the guest may have changed */
        form_open(pending);
    else if (!action_offer_trust(pending))
        form_show(pending);
}

static void on_task_end(const json_t *task, const GError *error, gpointer user)
{
    PendingAction *pending = user;
    const bool failed = pending->console->screen && !error &&
                        task_state_of(task) == TASK_FAILED && !task_is_partial(task);
    if (!failed || !can_reopen_form(pending))
        console_show_deferred_task_error(pending->console, pending->task);

    if (pending->console->screen && error) { /* task may yet succeed: don't reopen the form */
        wire_error_set(
            &pending->problem, WIRE_ERROR_FAILED,
            "the connection was lost while the task ran: check its result in the task list");
        pending_action_keep_as_draft(pending);
    } else if (failed) {
        const TaskItem ended = task_item(task);
        GError *problem = NULL;
        wire_error_set_field(&problem, WIRE_ERROR_FAILED, task_show_result(task).field, "%s",
                             WIRE_OR(ended, error, "the task failed"));
        wire_error_take_remedy(&problem, remedy_copy_from(task));
        wire_error_set_reason(&problem, wire_reason_of_task(task));
        reopen_form(pending, problem);
    } else {
        pending_action_free(pending);
    }
}

/* For a task whose form is not kept: only an obstacle leads to another dialog. */
static void on_task_end_without_form(const json_t *task, const GError *error, gpointer user)
{
    PendingAction *pending = user;
    if (!pending->console->screen || error || task_state_of(task) != TASK_FAILED) {
        pending_action_free(pending);
        return;
    }

    const TaskItem ended = task_item(task);
    wire_error_set_with_reason(&pending->problem, wire_reason_of_task(task), WIRE_ERROR_FAILED,
                               NULL, "%s", WIRE_OR(ended, error, ""));
    if (!offer_to_accept(pending))
        pending_action_free(pending);
}

/* Returns a copy of the answer, which may be NULL, with the console's own warnings. */
static json_t *add_own_warnings(const PendingAction *pending, const json_t *answer)
{
    json_t *copy = json_deep_copy(answer);
    json_t *warnings = json_copy(pending->warnings);
    STRINGS_EACH (warning, result_notes(answer).warnings)
        wire_array_add(warnings, warning);
    (void)json_object_set_new(copy, "warnings", warnings);
    return copy;
}

static void on_action_reply(const json_t *answer, const GError *error, gpointer user)
{
    PendingAction *pending = user;
    Console *console = pending->console;
    const Action *action = pending->action;
    const TaskReply reply = task_reply(answer);
    const char *task = WIRE_OR(reply, task, NULL);
    bool keeps = json_object_size(pending->typed) > 0 && !(task && action->reports);

    pending_action_mark_rpc_done(pending);
    g_clear_error(&pending->problem);
    if (!console->screen) { /* the console is shutting down */
        pending_action_free(pending);
        return;
    }

    if (task && keeps) {
        text_replace_with_copy(&pending->task, task);
        console_defer_task_error(console, task);
    }

    const bool is_partial = g_error_matches(error, WIRE_ERROR, WIRE_ERROR_PARTIAL);
    if (!error || is_partial || !can_reopen_form(pending)) {
        Result *result =
            action_result_new(console, action->method, pending->params, 1, pending->name);
        action_result_set_error_hint(result, keeps && !is_partial ? KEPT : NULL);
        g_autoptr(json_t) noted = add_own_warnings(pending, answer);
        action_result_record_reply(result, pending_action_choose_node(pending), pending->name,
                                   noted, error);
    }

    if (!error)
        follow_up_show_task(console, pending->cluster, pending_action_choose_node(pending),
                            action, pending->params, answer);
    if (!error && action->shows) {
        /* Copy `preview` from the request: the result does not say whether it is only a
         * preview. */
        g_autoptr(json_t) shown = json_deep_copy(answer);
        (void)json_object_set(shown, "preview", json_object_get(pending->params, "preview"));
        action->shows(console, shown);
    }

    if (error)
        reopen_form(pending, g_error_copy(error));
    else if (task)
        (void)cluster_call(pending->cluster, pending_action_choose_node(pending), "task.wait",
                           json_pack("{s:s}", "task", task), 0,
                           keeps ? on_task_end : on_task_end_without_form, pending);
    else
        pending_action_free(pending);
}

static void on_subcommand_ended(const char *outcome, const GError *error, bool watched,
                                gpointer user)
{
    PendingAction *pending = user;
    Console *console = pending->console;
    g_autofree char *title = action_title(pending->action);
    if (watched)
        pending->submitted = g_get_monotonic_time();

    if (!console->screen || (!outcome && !error)) {
        pending_action_free(pending);
    } else if (!error) {
        g_autofree char *phrase = task_text_format_outcome(
            &(TaskTextFacts){pending->action->method, pending->name, pending->params});
        /* Single-word output is the created object's id, meant for scripts, so show a phrase
         * instead. */
        console_notify(console, ROLE_TEXT, "%s",
                       pending->action->outcome ? pending->action->outcome
                       : strchr(outcome, ' ')   ? outcome
                                                : phrase);
        pending_action_free(pending);
    } else if (wire_error_code(error) == WIRE_ERROR_CANCELLED) {
        console_notify(console, ROLE_WARNING, "%s: %s", title, error->message);
        pending->submitted = 0; /* the user declined, so do not reopen the form */
        reopen_form(pending, NULL);
    } else {
        if (watched && !pending->typed && !consent_is_possible(wire_error_reason(error)))
            console_show_error(console, title, error->message);
        if (!can_reopen_form(pending))
            message_show_and_record(
                console, ROLE_ERROR,
                g_strdup_printf("Can't %s: %s", pending->action->label, error->message), NULL,
                NULL, wire_error_get_remedy(error));
        reopen_form(pending, g_error_copy(error));
    }
}

static void run_subcommand(PendingAction *pending)
{
    g_autoptr(GError) error = NULL;
    const ModelNode *at = pending_action_get_node(pending);
    BackgroundRun run = {.action = pending->action,
                         .params = pending->params,
                         .at = at ? at->base.node : MODEL_NODES_MAX,
                         .member = pending_action_choose_node(pending),
                         .name = pending->name,
                         .consent = pending->consent,
                         .end = on_subcommand_ended,
                         .user = pending};
    if (!background_command_start(pending->console, &run, &error))
        on_subcommand_ended(NULL, error, true, pending);
}

static void send_calls(PendingAction *pending)
{
    g_autoptr(GArray) work = work_new();
    work_add(work, pending->action, pending->name, pending_action_choose_node(pending),
             &pending->guest, pending->params);

    const char *method;
    json_t *params =
        work_build_call(&g_array_index(work, WorkTarget, 0), pending->model, &method);
    pending_action_send_rpc(pending, method, accept_attach(params, pending->consent, NULL),
                            on_action_reply, pending);
}

void pending_action_send(PendingAction *pending)
{
    pending->submitted = g_get_monotonic_time();
    if (*pending->guest.id && !pending->subjects &&
        !inventory_ref_resolve_same_identity(&pending->guest, pending->model)) {
        console_show_refusal(pending->console, pending->action, pending->name,
                             INVENTORY_REF_GONE);
        pending_action_free(pending);
    } else if (action_runs_subcommand(pending->action)) {
        run_subcommand(pending);
    } else if (pending->subjects) {
        work_send(pending->console, pending->action,
                  work_new_for_subjects(pending->action, pending->model, pending->subjects,
                                        pending->params),
                  pending->consent, NULL);
        pending_action_free(pending);
    } else {
        send_calls(pending);
    }
}

/* Returns the guests of the action's cluster, in the form that NamesakeCheck takes. */
static json_t *list_guests(const PendingAction *pending)
{
    const ModelNode *own = pending_action_get_node(pending);
    json_t *guests = json_array();
    PTR_EACH (const ModelGuest, guest,
              model_get_objects_of_kind(pending->model, OBJECT_GUEST)) {
        const ModelNode *node = model_node_at(pending->model, guest->base.node);
        if (!own || !node || (node != own && (!own->cluster || node->cluster != own->cluster)))
            continue;

        json_array_append_new(guests, json_pack("{s:s,s:s?,s:s}", "id",
                                                model_object_get_id(&guest->base), "name",
                                                guest->name, "node", node->name));
    }
    return guests;
}

/* Only the form of a selected guest has a node that the user has chosen. */
static gboolean check_guest_names(const PendingAction *pending, GError **error)
{
    const char *name = pending->action->method;
    const WireMethod *method = name ? wire_method_find(name) : NULL;
    if (!method)
        return TRUE;

    g_autoptr(json_t) guests = list_guests(pending);
    g_autoptr(json_t) nodes = *pending->guest.id ? json_pack("[s]", pending->node) : NULL;
    const NamesakeCheck check = {.guests = guests,
                                 .nodes = nodes,
                                 .loses = namesakes_call_loses_data(method, pending->params),
                                 .previews =
                                     wire_get_boolean(pending->params, "preview", FALSE),
                                 .warnings = pending->warnings};
    json_array_clear(pending->warnings);
    return namesakes_check_params(&check, method, pending->params, error);
}

void pending_action_submit(PendingAction *pending, json_t *params)
{
    wire_json_unref_and_set(&pending->params, params);
    if (!params) {
        console_notify(pending->console, ROLE_TEXT, "%s: nothing was done",
                       pending->action->label);
        pending_action_free(pending);
        return;
    }

    pending->consent = (Consent){0};
    (void)json_object_update(params, pending->given);
    form_choices_add_implied_params(pending, params);
    if (pending->action->compose)
        pending->action->compose(params);

    g_clear_error(&pending->problem);
    if (check_guest_names(pending, &pending->problem)) {
        confirm_and_send_action(pending);
    } else if (pending->typed) {
        form_show(pending);
    } else {
        console_show_refusal(pending->console, pending->action, pending->name,
                             pending->problem->message);
        pending_action_free(pending);
    }
}

/* ---- starting an action ---- */

/* Returns the facts about a guest that a parameter's `when` can test. */
static json_t *guest_type_and_state_to_json(const ModelGuest *guest)
{
    const char *type = guest_kind_name(guest->kind);
    bool runs = guest->state == GUEST_STATE_RUNNING || guest->state == GUEST_STATE_PAUSED;
    return json_pack("{s:s,s:s,s:s}", "type", type, "state", guest_state_name(guest->state),
                     "running", runs ? type : "");
}

static void set_action_target(PendingAction *pending, const ModelObject *object)
{
    const char *id = model_object_get_id(object);
    bool guest = object->kind == OBJECT_GUEST;
    pending->name =
        g_strdup(model_object_display_name(console_inventory(pending->console), object));
    pending->about = guest ? g_strdup_printf("%s %s", id, pending->name)
                           : g_strdup_printf("%s of %s", id, pending->node);
    wire_set_string(pending->given, guest ? "guest" : "network", id);

    if (!guest)
        return;
    pending->facts = guest_type_and_state_to_json((const ModelGuest *)object);
    pending->guest = inventory_ref_from_object(object);
}

static bool is_form_draft_for_action(const PendingAction *pending, const PendingAction *draft)
{
    if (!draft || draft->action != pending->action || draft->cluster != pending->cluster)
        return false;
    /* Saved form input (a draft) for two different backups or disks of a guest has the same
     * title, so compare the parameters too. */
    JSON_MEMBERS (name, value, pending->given)
        if (!json_equal(value, json_object_get(draft->given, name)))
            return false;
    return g_strcmp0(draft->about, pending->about) == 0 &&
           g_strcmp0(draft->only, pending->only) == 0 &&
           strcmp(draft->node, pending->node) == 0;
}

static bool has_all_required_params(const PendingAction *pending)
{
    for (const WireParameter *row = pending_action_parameters(pending); row && row->name; row++)
        if (row->required && !json_object_get(pending->preset, row->name) &&
            !json_object_get(pending->given, row->name))
            return false;
    return json_object_size(pending->preset) > 0;
}

/* Skips a form without fields if a confirmation follows anyway. */
static void begin_action(PendingAction *pending)
{
    const Action *action = pending->action;
    PendingAction *draft = console_get_draft(pending->console);
    if (is_form_draft_for_action(pending, draft)) {
        pending->typed = g_steal_pointer(&draft->typed);
        pending->problem = g_steal_pointer(&draft->problem);
        console_discard_draft(pending->console);
    }

    if (action->recovery) {
        const ModelNode *node = pending_action_get_node(pending);
        if (node)
            console_open_view_of_object(pending->console, view_registry_get()->recovery,
                                        &node->base);
        pending_action_free(pending);
        return;
    }

    if (pending->at_once && has_all_required_params(pending))
        pending_action_submit(pending, json_deep_copy(pending->preset));
    else if (action_has_form(action) &&
             (form_has_fields(pending) || !action_is_dangerous(action)))
        form_open(pending);
    else
        pending_action_submit(pending, json_object());
}

static bool show_refusal_if_any(Console *console, const Action *action, const char *reason)
{
    if (reason)
        console_show_refusal(console, action, NULL, reason);
    return reason != NULL;
}

static const ModelObject *get_first_object_if_kind_is(const GPtrArray *targets, ObjectKind kind)
{
    const ModelObject *first = targets->len ? targets->pdata[0] : NULL;
    return first && first->kind == kind ? first : NULL;
}

/* Returns the guest or network link to act on; NULL if none is needed or none is selected. */
static const ModelObject *find_action_object(const Action *action, const GPtrArray *targets)
{
    return action->where & ON_GUEST      ? get_first_object_if_kind_is(targets, OBJECT_GUEST)
           : action->needs & RUN_ON_LINK ? get_first_object_if_kind_is(targets, OBJECT_LINK)
                                         : NULL;
}

/* Returns the action's node, or NULL if the user must choose one. */
static const ModelNode *choose_node_for_action(Console *console, const Action *action,
                                               const GPtrArray *targets)
{
    const Model *model = console_inventory(console);
    const GPtrArray *nodes = model_get_objects_of_kind(model, OBJECT_NODE);
    const ModelObject *first = targets->len ? targets->pdata[0] : NULL;

    if (!(action->needs & RUN_ON_NODE) && !(action->where & ON_GUEST))
        return action_choose_node_to_query(model, NULL);
    if (first && (action->command != DO_RUN || first->kind == OBJECT_NODE ||
                  action->where & 1u << first->kind))
        return first->kind == OBJECT_GUEST ? action_node_to_call_for_guest(action, model, first)
                                           : model_node_at(model, first->node);
    if (action->command != DO_RUN)
        return action_choose_node_to_query(model, NULL);
    return nodes->len == 1 ? nodes->pdata[0] : NULL;
}

char *console_action_refusal(Console *console, const Action *action, const GPtrArray *targets)
{
    const ModelObject *object = find_action_object(action, targets);
    const ModelNode *node = choose_node_for_action(console, action, targets);

    if (!object && (action->where & ON_GUEST || action->needs & RUN_ON_LINK))
        return g_strdup(action->needs & RUN_ON_LINK
                            ? "select an interface in the Network section first"
                            : "no guest is selected");
    if (object && action_accepts_many_guests(action))
        return action_refusal_if_no_target_allowed(action, console_inventory(console), targets,
                                                   console->options->readonly);

    if (!object && node && action->needs & RUN_ON_NODE)
        object = &node->base;
    return action_refusal(action, console_inventory(console), object,
                          console->options->readonly);
}

typedef struct {
    Console *console;
    const Action *action;
} NodeChoice;

static gint compare_disabled_choices_last(gconstpointer a, gconstpointer b)
{
    return ((*(PickerItem *const *)a)->refusal != NULL) -
           ((*(PickerItem *const *)b)->refusal != NULL);
}

static GPtrArray *list_node_picker_items(const char *typed, gpointer user)
{
    const NodeChoice *choice = user;
    const Model *model = console_inventory(choice->console);
    GPtrArray *items = picker_items_new();
    PTR_EACH (const ModelNode, node, model_get_objects_of_kind(model, OBJECT_NODE)) {
        PickerItem *item = picker_add(items, (int)node->base.node, node->name,
                                      node->cluster ? node->cluster : "standalone");
        item->refusal = action_refusal(choice->action, model, &node->base,
                                       choice->console->options->readonly);
    }

    g_ptr_array_sort(items, compare_disabled_choices_last); /* a stable sort */
    return items;
}

static bool on_node_picked(const PickerItem *item, gpointer user)
{
    const NodeChoice *choice = user;
    if (show_refusal_if_any(choice->console, choice->action, item->refusal))
        return false;

    ModelObject *node =
        (ModelObject *)model_node_at(console_inventory(choice->console), (guint)item->id);
    if (!node ||
        !choice->console->hooks->dispatch_for_node(choice->console, choice->action, node))
        console_begin_action(choice->console, choice->action,
                             &(ActionCall){.node = (guint)item->id});
    return true;
}

void console_choose_node(Console *console, const Action *action)
{
    g_autofree char *label = action_title(action);
    g_autofree char *title = g_strdup_printf("%s: which node", label);
    NodeChoice choice = {console, action};
    console_push_overlay(console,
                         picker_new(&(PickerSetup){.title = title,
                                                   .items = list_node_picker_items,
                                                   .chosen = on_node_picked,
                                                   .user = g_memdup2(&choice, sizeof choice),
                                                   .free_user = g_free}));
}

/* Lets the cluster choose the node, unless the selection or a saved draft determines it. */
static bool begin_action_with_auto_placement(Console *console, const Action *action,
                                             const GPtrArray *targets, const json_t *preset)
{
    const ModelNode *member = action_choose_node_to_query(console_inventory(console), NULL);
    if (!action->places || !member || !member->cluster)
        return false;
    if (get_first_object_if_kind_is(targets, OBJECT_NODE) ||
        get_first_object_if_kind_is(targets, OBJECT_STORAGE) ||
        get_first_object_if_kind_is(targets, OBJECT_LINK))
        return false;

    const PendingAction *draft = console_get_draft(console);
    const ModelNode *drafted = NULL;
    if (draft && draft->action == action && draft->cluster == console_current_cluster(console))
        drafted = pending_action_get_node(draft);
    const ModelNode *node = drafted ? drafted : member;

    g_autofree char *reason = action_refusal(action, console_inventory(console), &node->base,
                                             console->options->readonly);
    if (show_refusal_if_any(console, action, reason))
        return true;

    PendingAction *pending = pending_action_new(console, &steps, action, node);
    (void)json_object_update_new(pending->preset, json_deep_copy(preset));
    if (drafted)
        begin_action(pending);
    else
        form_open_on_auto_chosen_node(pending);
    return true;
}

/* Returns whether the parameter says what the action is about. An optional guest never does: it
 * narrows an action on something else, such as a user's role. */
static bool takes_selection(const Action *action, const WireParameter *row,
                            const ModelObject *selected)
{
    const WireNames names = wire_parameter_get_object_kind(row);
    if (selected->kind == OBJECT_GUEST)
        return names == WIRE_NAMES_GUEST && row->required && row->type != WIRE_TYPE_STRINGS;

    if (selected->kind != OBJECT_STORAGE || names != WIRE_NAMES_STORAGE)
        return false;
    if (!g_str_equal(row->name, "storage") || action->where & ON_STORAGE)
        return false;
    return g_strcmp0(((const ModelStorage *)selected)->state, "available") == 0;
}

static void prefill_from_selection(const PendingAction *pending, const ModelObject *selected)
{
    if (!action_has_form(pending->action))
        return;

    for (const WireParameter *row = pending_action_parameters(pending); row && row->name; row++)
        if (takes_selection(pending->action, row, selected))
            wire_set_string(pending->preset, row->name,
                            model_object_display_name(pending->model, selected));
}

/* Prepares one form for all guests to which the action applies; it names the skipped ones. */
static PendingAction *prepare_bulk_action(Console *console, const Action *action,
                                          const GPtrArray *targets)
{
    const Model *model = console_inventory(console);
    g_autoptr(GPtrArray) able = g_ptr_array_new();
    g_autofree char *notice = action_describe_targets(action, model, targets, able);

    const ModelGuest *first = able->pdata[0];
    PendingAction *pending =
        pending_action_new(console, &steps, action, model_node_at(model, first->base.node));
    set_action_target(pending, &first->base);
    PTR_EACH (const ModelGuest, guest, able)
        if (guest->kind != first->kind)
            (void)json_object_update_new(pending->facts,
                                         json_pack("{s:s,s:s}", "type", "", "running", ""));

    pending->subjects = inventory_refs_from_objects(able);
    pending->notice = g_strdup(notice);
    pending->loss = g_steal_pointer(&notice);
    text_set_printf(&pending->about, "%u guest%s", able->len, able->len == 1 ? "" : "s");
    text_replace_with_copy(&pending->name, pending->about);
    return pending;
}

/* ---- a guest's settings ---- */

static GPtrArray *list_setting_groups(const char *typed, gpointer user)
{
    const PendingAction *pending = *(PendingAction **)user;
    const char *type = wire_get_string(pending->facts, "type", "");
    GPtrArray *items = picker_items_new();

    for (int i = 0; setting_groups[i].title; i++) {
        const SettingGroup *group = &setting_groups[i];
        if (!group->of_application && setting_fields_apply(group->fields, type))
            picker_add(items, i, group->title, NULL);
    }
    return items;
}

static bool on_setting_group_chosen(const PickerItem *item, gpointer user)
{
    PendingAction *pending = g_steal_pointer((PendingAction **)user);
    pending->only = g_strdup(setting_groups[item->id].fields);
    begin_action(pending);
    return true;
}

/* Returns the fields that the preset or the search has named (g_free), or NULL. */
static char *find_named_settings(const PendingAction *pending)
{
    const char *search = pending->console->field_search;
    if (json_object_size(pending->preset))
        return setting_groups_list_fields(pending->preset);
    if (!search)
        return NULL;

    const SettingGroup *group =
        setting_groups_search(search, wire_get_string(pending->facts, "type", ""));
    return group ? g_strdup(group->fields) : NULL;
}

/* A form has one group of settings. Unless that is known, the user chooses it in the guest's
 * Settings tab, or from a menu for several guests. Takes ownership of pending. */
static void begin_configuring(PendingAction *pending, const ModelObject *guest)
{
    Console *console = pending->console;

    pending->only = find_named_settings(pending);
    if (pending->only) {
        begin_action(pending);
        return;
    }
    if (!pending->subjects) {
        pending_action_free(pending);
        console_open_tab(console, guest, "Settings");
        return;
    }

    g_autofree char *title = g_strconcat("Settings of ", pending->about, NULL);
    console_push_overlay(
        console, picker_new(&(PickerSetup){.title = title,
                                           .items = list_setting_groups,
                                           .chosen = on_setting_group_chosen,
                                           .user = pending_action_alloc_pointer(pending),
                                           .free_user = free_boxed_pending_action}));
}

void console_open_action_form(Console *console, const Action *action, const GPtrArray *targets,
                              const json_t *preset, bool at_once)
{
    if (begin_action_with_auto_placement(console, action, targets, preset))
        return;

    const ModelObject *object = find_action_object(action, targets);
    const ModelNode *node = choose_node_for_action(console, action, targets);
    bool several = targets->len > 1 &&
                   (object || (action->command == DO_RUN && action->needs & RUN_ON_NODE &&
                               get_first_object_if_kind_is(targets, OBJECT_NODE)));
    g_autofree char *reason = several && !action_accepts_many_guests(action)
                                  ? g_strdup("select only one")
                                  : console_action_refusal(console, action, targets);
    if (show_refusal_if_any(console, action, reason))
        return;
    if (!node) {
        console_choose_node(console, action);
        return;
    }

    PendingAction *pending = several ? prepare_bulk_action(console, action, targets)
                                     : pending_action_new(console, &steps, action, node);
    if (object && !several)
        set_action_target(pending, object);
    else if (targets->len == 1)
        prefill_from_selection(pending, targets->pdata[0]);
    (void)json_object_update_new(pending->preset, json_deep_copy(preset));
    pending->at_once = at_once;

    if (object && action == action_find("guest.configure"))
        begin_configuring(pending, object);
    else
        begin_action(pending);
}

void console_begin_action(Console *console, const Action *action, const ActionCall *call)
{
    const Model *model = console_inventory(console);
    g_autoptr(json_t) given = call->given;
    g_autoptr(json_t) now = call->now;
    g_autoptr(json_t) preset = call->preset;
    const char *id = wire_get_string(given, "guest", NULL);
    const ModelGuest *guest = model_find_guest_near(model, call->node, id);
    const ModelNode *node = guest ? action_node_to_call_for_guest(action, model, &guest->base)
                            : call->node == CALL_ANY_NODE
                                ? action_choose_node_to_query(model, NULL)
                                : model_node_at(model, call->node);

    if (guest && json_object_get(given, "over") &&
        !is_owning_node_connected(model, &guest->base)) {
        console_show_refusal(console, action, NULL,
                             "its node is unreachable; restore it as a new guest");
        return;
    }
    g_autofree char *reason =
        action_refusal_on_node(action, model, node, guest, console->options->readonly);
    if (show_refusal_if_any(console, action, reason) || !node)
        return;

    PendingAction *pending = pending_action_new(console, &steps, action, node);
    (void)json_object_update(pending->given, given);
    (void)json_object_update(pending->preset, preset);
    pending->now = json_incref(now);
    pending->loss = g_strdup(call->loss);
    if (call->only)
        text_replace_with_copy(&pending->only, call->only);
    if (guest) {
        set_action_target(pending, &guest->base);
        pending->notice = g_strdup(call->notice);
    } else {
        pending->name = g_strdup(call->name);
        pending->about = g_strdup(call->name);
    }

    begin_action(pending);
}
