/* An action without a form: lists the refused and the affected objects, and asks for
 * confirmation if it is dangerous or has several targets. */
#include "backend/wire/task.h"
#include "tui/app/core/core.h"

#include "backend/base/error.h"
#include "backend/wire/message.h"
#include "backend/wire/params/results.h"
#include "backend/wire/task_text.h"
#include "backend/wire/values/accept.h"
#include "backend/wire/values/way_back.h"
#include "tui/app/action/command_line.h"
#include "tui/app/action/outcomes.h"
#include "tui/app/action/run.h"
#include "tui/app/work/plan_dialog.h"
#include "tui/app/work/send.h"
#include "tui/widget/method_form.h"

#include <string.h>

enum { NAMED = 12 };

/* A requested action. Its objects are stored by name, since they may disappear before the user
 * confirms. */
typedef struct {
    Console *console;
    const Action *action;
    GArray *subjects; /* of InventoryRef */
    char *value;      /* text that the user entered at the action's prompt */
    json_t *params;   /* additional parameters, or NULL */
    Consent consent;
    char *problem; /* why the prompt is shown again */
    guint hidden;
    json_t *refusals; /* outcomes.h: the skipped objects */
} ActionRequest;

static void ask_confirmation(ActionRequest *request, const WorkPlan *plan);
static void ask_for_value(ActionRequest *request);

static void action_request_free(gpointer data)
{
    ActionRequest *request = data;
    g_array_unref(request->subjects);
    g_free(request->value);
    json_decref(request->params);
    json_decref(request->refusals);
    g_free(request->problem);
    g_free(request);
}

G_DEFINE_AUTOPTR_CLEANUP_FUNC(ActionRequest, action_request_free)

static ActionRequest *action_request_new(Console *console, const Action *action,
                                         GArray *subjects)
{
    ActionRequest *request = g_new0(ActionRequest, 1);
    request->console = console;
    request->action = action;
    request->subjects = subjects;
    request->refusals = json_array();
    return request;
}

static GArray *build_work(const ActionRequest *request)
{
    g_autoptr(json_t) params = json_object();
    if (request->action->field)
        action_add_input_to_params(request->action, request->value, params);
    if (request->params)
        (void)json_object_update(params, request->params);

    return work_new_for_subjects(request->action, console_inventory(request->console),
                                 request->subjects, params);
}

/* Reopens the prompt for the refused objects, with the entered value and the first error. */
static void ask_again(const GArray *subjects, const char *problem, gpointer user)
{
    const ActionRequest *request = user;
    ActionRequest *retry = action_request_new(request->console, request->action,
                                              g_array_new(FALSE, TRUE, sizeof(InventoryRef)));
    g_array_append_vals(retry->subjects, subjects->data, subjects->len);
    retry->value = g_strdup(request->value);
    retry->params = json_incref(request->params);
    retry->problem = g_strdup(problem);

    ask_for_value(retry);
}

/* Takes ownership of request. */
static void send_request(ActionRequest *request)
{
    const WorkRetry retry = {request->action->field ? ask_again : NULL, request,
                             action_request_free};
    work_send(request->console, request->action, build_work(request), request->consent, &retry);
}

static void on_plan_known(const WorkPlan *plan, gpointer user)
{
    ActionRequest *request = user;
    if (!request->console->screen) {
        action_request_free(request);
        return;
    }

    /* With a prompt, the call's own refusal reopens it. */
    const char *refusal = work_plan_find_refusal(plan, 0);
    if (refusal && plan->work->len == 1 && !request->action->field) {
        console_show_error(request->console, request->action->label, refusal);
        action_request_free(request);
        return;
    }

    if (request->action->field && !work_plan_is_notable(plan))
        send_request(request);
    else
        ask_confirmation(request, plan);
}

/* Takes ownership of request. */
static void ask_for_plan(ActionRequest *request)
{
    Console *console = request->console;
    plan_query_start(console, console_current_cluster(console), build_work(request),
                     on_plan_known, request);
}

static bool has_several_guests(const ActionRequest *request)
{
    return request->subjects->len > 1 && request->action->where & ON_GUEST;
}

static void cancel_request(ActionRequest *request)
{
    console_notify(request->console, ROLE_TEXT, "%s: nothing was done", request->action->label);
    action_request_free(request);
}

static void on_confirmed(const char *const *answers, gpointer user)
{
    ActionRequest *request = g_steal_pointer((ActionRequest **)user);
    if (answers)
        send_request(request);
    else
        cancel_request(request);
}

/* Called when the dialog is freed, possibly unanswered because the console is exiting. */
static void free_boxed_request(gpointer user)
{
    g_clear_pointer((ActionRequest **)user, action_request_free);
    g_free(user);
}

/* ---- the form of an action with one field ---- */

static const WireParameter value_forms[][2] = {
    {{"name", WIRE_TYPE_STRING, true, 1, 255, .label = "New name"}},
    {{"pool", WIRE_TYPE_STRING, false, 0, 64, .label = "Pool",
      .help = "an existing pool; leave it empty for none"}},
    {{"tags", WIRE_TYPE_STRING, true, 1, 4096, .label = "Tags",
      .help = "tags to add, and with - before them to remove: web -test"}},
};

static const WireParameter *find_value_form(const Action *action)
{
    for (size_t i = 0; i < G_N_ELEMENTS(value_forms); i++)
        if (g_str_equal(value_forms[i]->name, action->field))
            return value_forms[i];
    g_assert_not_reached();
}

static void on_value_given(json_t *given, json_t *typed, gpointer user)
{
    ActionRequest *request = g_steal_pointer((ActionRequest **)user);
    g_autoptr(json_t) params = given;
    json_decref(typed);
    if (!params) {
        cancel_request(request);
        return;
    }

    text_replace_with_copy(&request->value,
                           wire_get_string(params, request->action->field, ""));
    g_clear_pointer(&request->problem, g_free);
    if (action_has_effects(request->action) || has_several_guests(request))
        ask_for_plan(request);
    else
        send_request(request);
}

/* Returns the guests that the action applies to, and those that it skips (g_free). */
static char *describe_targets(const json_t *texts, gpointer user)
{
    const ActionRequest *request = *(ActionRequest **)user;
    const Model *model = console_inventory(request->console);
    g_autoptr(GPtrArray) guests = inventory_refs_resolve(request->subjects, model);
    g_autofree char *refusals = outcomes_summarize(request->refusals, "failed");
    GString *text = g_string_new(NULL);

    g_string_printf(text, "Applies to %u", guests->len);
    if (request->hidden)
        g_string_append_printf(text, " (%u hidden by the filter)", request->hidden);
    g_string_append_c(text, ':');

    PTR_EACH (const ModelObject, guest, guests)
        if (EACH_INDEX(guest) < NAMED)
            g_string_append_printf(text, " %s", model_object_display_name(model, guest));
    if (guests->len > NAMED)
        g_string_append(text, " ...");
    if (*refusals)
        g_string_append_printf(text, ". Skipped: %s", refusals);
    return g_string_free(text, FALSE);
}

static char *format_value_title(const ActionRequest *request)
{
    const Model *model = console_inventory(request->console);
    g_autofree char *label = action_title(request->action);
    const ModelObject *first =
        inventory_ref_resolve(&g_array_index(request->subjects, InventoryRef, 0), model);

    if (request->subjects->len > 1 || !first)
        return g_strdup_printf("%s: %u guests", label, request->subjects->len);
    return g_strdup_printf("%s: %s %s", label, model_object_get_id(first),
                           model_object_display_name(model, first));
}

/* Takes ownership of request. */
static void ask_for_value(ActionRequest *request)
{
    const Action *action = request->action;
    const bool is_plain = request->subjects->len == 1 && !json_array_size(request->refusals);
    g_autofree char *title = format_value_title(request);
    g_autofree char *button = action_button_label(action);
    g_autoptr(json_t) preset = json_object();
    g_autoptr(GError) problem = NULL;

    wire_set_nonempty_string(preset, action->field, request->value);
    if (request->problem)
        wire_error_set_field(&problem, WIRE_ERROR_FAILED, action->field, "%s",
                             request->problem);

    const MethodFormSetup setup = {.parameters = find_value_form(action),
                                   .title = title,
                                   .button = button,
                                   .outcome = is_plain ? NULL : describe_targets,
                                   .preset = preset,
                                   .problem = problem,
                                   .answer = on_value_given,
                                   .user = g_memdup2(&request, sizeof request),
                                   .free_user = free_boxed_request};
    console_push_overlay(request->console, method_form_new(&setup));
}

/* ---- the confirmation ---- */

/* Appends what only a deletion's plan has: the paths that stay, and the jobs that end. */
static void append_leftovers(const json_t *plan, GString *text)
{
    const json_t *kept = result_notes(plan).kept;
    WIRE_EACH (removal_file_item, file, kept)
        if (EACH_INDEX(file) < NAMED)
            g_string_append_printf(text, "\nKept: %s%s%s", WIRE_OR(file, path, "?"),
                                   file.why ? ": " : "", WIRE_OR(file, why, ""));
    if (json_array_size(kept) > NAMED)
        g_string_append_printf(text, "\nKept: %zu more", json_array_size(kept) - NAMED);

    WIRE_EACH (guest_reference_item, reference, guest_removal_result(plan).references)
        g_string_append_printf(text, "\nEnds: %s%s", reference.text,
                               reference.last ? " (its last guest)" : "");
}

/* Returns NULL if y confirms. The caller frees it. */
static char *choose_word_to_type(const ActionRequest *request, guint count)
{
    const Action *action = request->action;
    if (!action_needs_typed_name(action, NULL))
        return NULL;

    const Model *model = console_inventory(request->console);
    const ModelObject *first = inventory_ref_resolve_same_identity(
        &g_array_index(request->subjects, InventoryRef, 0), model);
    if (request->subjects->len == 1 && first)
        return g_strdup(model_object_display_name(model, first));
    return g_strdup_printf("%.*s %u", (int)strcspn(action->label, " ,"), action->label, count);
}

/* plan may be NULL. */
static void ask_confirmation(ActionRequest *request, const WorkPlan *plan)
{
    const Action *action = request->action;
    g_autofree char *refusals = outcomes_summarize(request->refusals, "failed");
    guint count = plan_dialog_count_taking(plan, request->subjects->len);
    g_autofree char *word = choose_word_to_type(request, count);
    const char *loss = action_data_loss_warning(action, NULL);
    const char *finality = way_back_find_warning(action->method, NULL);
    g_autoptr(GString) text = g_string_new(action->help);
    g_autofree char *heading = action_title(action);
    text->str[0] = g_ascii_toupper(text->str[0]);
    g_string_append_c(text, '.');
    if (loss)
        g_string_append_printf(text, "\n%c%s.", g_ascii_toupper(*loss), loss + 1);
    if (finality)
        g_string_append_printf(text, " %s", finality);
    if (*refusals)
        g_string_append_printf(text, "\n\nSkipped: %s", refusals);
    for (guint i = 0; plan && i < plan->work->len; i++)
        append_leftovers(work_plan_get_result(plan, i), text);
    g_string_append_printf(text, "\n\nApplies to %u:", count);

    g_autoptr(GString) closing = g_string_new(NULL);
    if (request->hidden)
        g_string_append_printf(closing, "%u of them %s hidden by the filter.", request->hidden,
                               request->hidden == 1 ? "is" : "are");
    if (word)
        text_append_item(closing, "\n", "Type %s to confirm.", word);

    g_autofree char *consent =
        count == 1 || (action->field && strchr(action->label, ' '))
            ? g_strdup(action->label)
            : g_strdup_printf(
                  "%s %u %ss", action->label, count,
                  object_kind_name(g_array_index(request->subjects, InventoryRef, 0).kind));
    FormSetup form = {.title = heading,
                      .text = text->str,
                      .table = plan_dialog_build_table(console_inventory(request->console),
                                                       request->subjects, plan),
                      .closing = closing->len ? closing->str : NULL,
                      .consent = consent,
                      .word = word,
                      .danger = action->danger != DANGER_NONE,
                      .answer = on_confirmed,
                      .user = g_memdup2(&request, sizeof request),
                      .free_user = free_boxed_request};
    if (word)
        form.fields[form.count++] = (FormField){"Confirm", "", false};

    plan_dialog_show(request->console, plan, &form,
                     (PlanChoice){&request->consent, request->subjects});
}

void console_run_action_unconfirmed(Console *console, const Action *action, GArray *subjects,
                                    json_t *params)
{
    ActionRequest *request = action_request_new(console, action, subjects);
    request->consent = accept_detach(&params);
    request->params = params;
    send_request(request);
}

static ActionRequest *build_action_for_allowed_objects(Console *console, const Action *action,
                                                       const GPtrArray *targets)
{
    ActionRequest *request =
        action_request_new(console, action, g_array_new(FALSE, TRUE, sizeof(InventoryRef)));
    PTR_EACH (const ModelObject, target, targets) {
        Model *model = console_inventory(console);
        g_autofree char *reason =
            action_refusal(action, model, target, console->options->readonly);
        if (!reason) {
            InventoryRef subject = inventory_ref_from_object(target);
            g_array_append_val(request->subjects, subject);
        } else {
            outcomes_add(request->refusals, model_object_display_name(model, target), "failed",
                         reason);
        }
    }
    return request;
}

/* Counts the affected objects (not all marked ones) that the filter hides. */
static guint count_filtered_out_action_targets(const ActionRequest *request)
{
    guint hidden = 0;
    Table *table = console_current_table(request->console);
    g_autoptr(GPtrArray) objects =
        inventory_refs_resolve(request->subjects, console_inventory(request->console));
    PTR_EACH (const ModelObject, object, objects)
        hidden += table && object->kind == table_object_kind(table) &&
                  !table_passes_filter(table, object);
    return hidden;
}

void console_run_action_with_params(Console *console, const Action *action,
                                    const GPtrArray *targets, const json_t *params)
{
    g_autoptr(ActionRequest) request =
        build_action_for_allowed_objects(console, action, targets);
    request->params = json_deep_copy(params);
    if (action->field) {
        request->value = g_strdup(wire_get_string(params, action->field, NULL));
        json_object_del(request->params, action->field);
    }

    guint count = request->subjects->len;
    if (count == 0) {
        const ModelObject *only = targets->len == 1 ? targets->pdata[0] : NULL;
        g_autofree char *reason = only ? action_refusal(action, console_inventory(console),
                                                        only, console->options->readonly)
                                       : NULL;
        g_autofree char *all = outcomes_summarize(request->refusals, "failed");
        if (reason)
            console_show_refusal(console, action,
                                 model_object_display_name(console_inventory(console), only),
                                 reason);
        else
            console_show_error(console, action->label, all);
        return;
    }
    if (action->field && !action_accepts_many_guests(action) && count > 1) {
        console_notify(console, ROLE_WARNING, "%s: select only one", action->label);
        return;
    }

    if (targets->len == 1 && action->act == GUEST_ACTION_REBOOT) {
        reboot_ask_confirmation(console, action, targets->pdata[0], params,
                                console_run_action_unconfirmed);
        return;
    }
    /* A harmless action on a single object runs at once; anything else needs confirmation. */
    if (count == 1 && targets->len == 1 && !action_is_dangerous(action) && !action->field) {
        send_request(g_steal_pointer(&request));
        return;
    }

    request->hidden = count_filtered_out_action_targets(request);

    if (action->field)
        ask_for_value(g_steal_pointer(&request));
    else if (action->act == GUEST_ACTION_DELETE || has_several_guests(request))
        ask_for_plan(g_steal_pointer(&request));
    else
        ask_confirmation(g_steal_pointer(&request), NULL);
}
