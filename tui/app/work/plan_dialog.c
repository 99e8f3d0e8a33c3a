#include "tui/app/work/plan_dialog.h"

#include "backend/wire/action/plan_text.h"
#include "backend/wire/message.h"
#include "backend/wire/params/results.h"
#include "tui/app/action/outcomes.h"
#include "tui/app/action/remedy.h"
#include "tui/model/task_text.h"
#include "tui/screen/markup.h"
#include "tui/widget/table_records.h"

typedef struct {
    Console *console;
    PlanChoice choice;
    GArray *left_out; /* of guint, ascending: places in choice.subjects */
    bool has_box;
    json_t *remedy;
    InventoryRef remedy_subject;

    FormAnswer answer;
    void (*other_chosen)(gpointer user);
    gpointer user;
    GDestroyNotify free_user;
} PlanDialog;

/* The dialog's text, and the one that Enter shows in its place. */
typedef struct {
    GString *brief, *whole;
} PlanTexts;

/* ---- the targets ---- */

/* A single target is never left out: its call gets the refusal, which reopens its form. */
static const char *find_reason_to_leave_out(const WorkPlan *plan, guint target)
{
    if (!plan || plan->work->len == 1)
        return NULL;
    return work_plan_find_refusal(plan, target);
}

guint plan_dialog_count_taking(const WorkPlan *plan, guint count)
{
    guint taking = 0;
    for (guint i = 0; i < count; i++)
        taking += !find_reason_to_leave_out(plan, i);
    return taking;
}

/* Returns "vm/100 web1 on node1". */
static char *describe_subject(const Model *model, const InventoryRef *subject)
{
    const ModelObject *object = inventory_ref_resolve_same_identity(subject, model);
    const ModelNode *node = model_node_at(model, object ? object->node : subject->node);
    g_autofree char *name = NULL;

    if (object && object->kind == OBJECT_TASK)
        name = task_title((const ModelTask *)object);
    else if (object && object->kind == OBJECT_GUEST)
        name = g_strjoin(" ", subject->id, model_object_display_name(model, object), NULL);
    return g_strdup_printf("%s on %s", name ? name : subject->id, node ? node->name : "?");
}

Table *plan_dialog_build_table(const Model *model, const GArray *subjects, const WorkPlan *plan)
{
    static const ListColumn columns[] = {{"text", "", LIST_REASON}, {0}};
    g_autoptr(json_t) records = json_array();
    g_autoptr(json_t) left_out = json_array();

    ARRAY_EACH (const InventoryRef, subject, subjects) {
        g_autofree char *target = describe_subject(model, subject);
        const char *reason = find_reason_to_leave_out(plan, (guint)EACH_INDEX(subject));
        if (reason)
            json_array_append_new(left_out,
                                  json_pack("{s:s++,s:s}", "text", target,
                                            ", left out: ", reason, LIST_ROLE, "dim"));
        else
            json_array_append_new(records, json_pack("{s:s}", "text", target));
    }
    (void)json_array_extend(records, left_out);

    Table *table = table_new_for_records(&(RecordSetup){.columns = columns});
    table_set_records(table, records);
    return table;
}

/* ---- the lines ---- */

static void add_line(PlanTexts texts, const char *label, const char *text)
{
    g_string_append_printf(texts.brief, "%s%s\n", label, text);
    g_string_append_printf(texts.whole, "%s%s\n", label, text);
}

static bool needs_downtime(const WorkPlan *plan, guint target)
{
    const PlanObstacle obstacle = work_plan_get_obstacle(plan, target);
    return wire_reason_from_name(obstacle.reason) == WIRE_REASON_DOWNTIME;
}

/* Guests with the same reason share a line. */
static void add_obstacles(PlanTexts texts, const WorkPlan *plan, const char *label,
                          bool of_refused)
{
    g_autoptr(json_t) outcomes = json_array();
    ARRAY_EACH (const WorkTarget, target, plan->work) {
        const guint index = (guint)EACH_INDEX(target);
        const PlanObstacle obstacle = work_plan_get_obstacle(plan, index);
        if (!obstacle.json || needs_downtime(plan, index))
            continue;
        if ((work_plan_find_refusal(plan, index) != NULL) != of_refused)
            continue;

        if (plan->work->len == 1) {
            add_line(texts, label, obstacle.text);
            return;
        }
        outcomes_add(outcomes, target->name, "failed", obstacle.text);
        g_string_append_printf(texts.whole, "%s%s: %s\n", label, target->name, obstacle.text);
    }

    g_autofree char *summary = outcomes_summarize(outcomes, "failed");
    if (*summary)
        g_string_append_printf(texts.brief, "%s%s\n", label, summary);
}

/* Returns whether there is one. */
static bool add_downtime(PlanTexts texts, const WorkPlan *plan)
{
    g_autoptr(GString) names = g_string_new(NULL);
    ARRAY_EACH (const WorkTarget, target, plan->work)
        if (needs_downtime(plan, (guint)EACH_INDEX(target)))
            text_append_item(names, ", ", "%s", target->name ? target->name : "the guest");
    if (!names->len)
        return false;

    g_string_append(names, " will be shut down for this, and started again.");
    add_line(texts, FORM_MARK_WARNING "Downtime: ", names->str);
    return true;
}

/* The form's own text has that, once for all targets. */
static void drop_loss_of_method(json_t *plan, const WorkTarget *target)
{
    const char *method = action_step(json_array_get(target->calls, 0)).method;
    g_autoptr(json_t) others = json_array();
    STRINGS_EACH (loss, plan_of(plan).loses)
        if (g_strcmp0(loss, wire_method_find(method)->loses) != 0)
            wire_array_add(others, loss);

    (void)json_object_set(plan, "loses", others);
}

/* Returns one plan of the targets that take the action, without their obstacles. */
static json_t *merge_plans(const WorkPlan *plan, bool leaves_out)
{
    json_t *all = json_object();
    ARRAY_EACH (const WorkTarget, target, plan->work) {
        const guint index = (guint)EACH_INDEX(target);
        if (leaves_out && find_reason_to_leave_out(plan, index))
            continue;

        const ActionOutcome outcome = action_outcome(json_array_get(plan->outcomes, index));
        g_autoptr(json_t) own = json_deep_copy(outcome.result);
        STRINGS_EACH (step, plan_of(own).steps) /* they name their guest */
            plan_append(all, "steps", json_string(step));

        (void)json_object_del(own, "steps");
        (void)json_object_del(own, "obstacles");
        drop_loss_of_method(own, target);
        plan_merge(all, own, plan->work->len > 1 ? target->name : NULL);
    }
    return all;
}

static void add_plan_lines(PlanTexts texts, const json_t *plan)
{
    g_autoptr(json_t) lines = plan_list_lines(plan);
    WIRE_EACH (plan_line, line, lines) {
        g_autofree char *text = g_strconcat(plan_line_get_label(&line), line.text, NULL);
        if (line.kind == PLAN_LINE_LOSS)
            add_line(texts, FORM_MARK_DANGER, text);
        else if (line.kind == PLAN_LINE_WARNING)
            add_line(texts, FORM_MARK_WARNING, text);
        else
            g_string_append_printf(texts.whole, "%s\n", text);

        STRINGS_EACH (detail, line.details)
            g_string_append_printf(texts.whole, "  %s\n", detail);
    }
}

static void add_own_notes(PlanTexts texts, const WorkPlan *plan)
{
    guint unanswered = 0;
    JSON_EACH (outcome, plan->outcomes)
        unanswered += json_is_null(outcome);

    if (unanswered)
        add_line(texts, "Not checked: ", "a node gave no plan.");
    if (plan->has_dropped_keys)
        add_line(texts, "", "The keys that you typed ahead were ignored.");
}

/* ---- the remedy ---- */

static CommandLine *resolve_remedy(const PlanDialog *dialog)
{
    const Model *model = console_inventory(dialog->console);
    const ModelObject *subject =
        *dialog->remedy_subject.id
            ? inventory_ref_resolve_same_identity(&dialog->remedy_subject, model)
            : NULL;
    return remedy_resolve_for_error(model, dialog->remedy, subject);
}

static void on_remedy_chosen(gpointer user)
{
    const PlanDialog *dialog = user;
    g_autoptr(CommandLine) line = resolve_remedy(dialog);
    if (line)
        dialog->console->hooks->run_command_line(dialog->console, line, false);
}

/* Keeps the first remedy that the console can open. Returns its label, or NULL. */
static const char *choose_remedy(PlanDialog *dialog, const WorkPlan *plan)
{
    ARRAY_EACH (const WorkTarget, target, plan->work) {
        const PlanObstacle obstacle = work_plan_get_obstacle(plan, (guint)EACH_INDEX(target));
        if (!obstacle.remedy_call)
            continue;

        wire_json_unref_and_set(&dialog->remedy, json_deep_copy(obstacle.remedy_call));
        dialog->remedy_subject = target->subject;
        g_autoptr(CommandLine) line = resolve_remedy(dialog);
        if (line)
            return line->action ? line->action->label : line->view->title;
    }
    return NULL;
}

/* ---- the dialog ---- */

static void apply_choice(const PlanDialog *dialog)
{
    const PlanChoice choice = dialog->choice;
    if (dialog->has_box)
        *choice.consent = consent_add(*choice.consent, WIRE_REASON_DOWNTIME);

    for (guint i = dialog->left_out->len; i-- > 0;)
        g_array_remove_index(choice.subjects, g_array_index(dialog->left_out, guint, i));
}

static void on_answer(const char *const *answers, gpointer user)
{
    const PlanDialog *dialog = user;
    const GArray *subjects = dialog->choice.subjects;
    if (subjects && dialog->left_out->len == subjects->len)
        answers = NULL;

    if (answers)
        apply_choice(dialog);
    dialog->answer(answers, dialog->user);
}

static void on_other_chosen(gpointer user)
{
    const PlanDialog *dialog = user;
    dialog->other_chosen(dialog->user);
}

static void plan_dialog_free(gpointer data)
{
    g_autofree PlanDialog *dialog = data;
    dialog->free_user(dialog->user);
    g_array_unref(dialog->left_out);
    json_decref(dialog->remedy);
}

static PlanDialog *plan_dialog_new(Console *console, const WorkPlan *plan,
                                   const FormSetup *form, PlanChoice choice)
{
    PlanDialog *dialog = g_new(PlanDialog, 1);
    *dialog = (PlanDialog){.console = console,
                           .choice = choice,
                           .left_out = g_array_new(FALSE, FALSE, sizeof(guint)),
                           .answer = form->answer,
                           .other_chosen = form->other.chosen,
                           .user = form->user,
                           .free_user = form->free_user};

    for (guint i = 0; choice.subjects && i < choice.subjects->len; i++)
        if (find_reason_to_leave_out(plan, i))
            g_array_append_val(dialog->left_out, i);
    return dialog;
}

void plan_dialog_show(Console *console, const WorkPlan *plan, const FormSetup *form,
                      PlanChoice choice)
{
    if (!plan) {
        console_push_overlay(console, form_new(form));
        return;
    }

    PlanDialog *dialog = plan_dialog_new(console, plan, form, choice);
    g_autoptr(GString) brief = g_string_new(NULL);
    g_autoptr(GString) whole = g_string_new(NULL);
    const PlanTexts texts = {brief, whole};

    add_obstacles(texts, plan,
                  dialog->left_out->len ? FORM_MARK_DANGER "Left out: "
                                        : FORM_MARK_DANGER "Not possible: ",
                  true);
    const bool has_downtime = add_downtime(texts, plan);
    g_autoptr(json_t) merged = merge_plans(plan, choice.subjects != NULL);
    add_plan_lines(texts, merged);
    add_obstacles(texts, plan, FORM_MARK_WARNING "In the way: ", false);
    add_own_notes(texts, plan);

    const bool has_details = !g_string_equal(brief, whole);
    if (brief->len)
        g_string_append_c(brief, '\n');
    g_string_append(brief, form->text);

    FormSetup setup = *form;
    setup.text = brief->str;
    setup.details = has_details ? whole->str : NULL;
    setup.answer = on_answer;
    setup.user = dialog;
    setup.free_user = plan_dialog_free;

    /* A form has a box or fields. With fields, the box comes after the agent's refusal. */
    dialog->has_box = has_downtime && !form->count;
    if (dialog->has_box)
        setup.box = "accept downtime";
    if (choice.subjects && dialog->left_out->len == choice.subjects->len) {
        setup.consent = setup.word = setup.closing = NULL;
        setup.count = 0;
    }

    if (form->other.chosen) {
        setup.other.chosen = on_other_chosen;
    } else {
        setup.other.label = choose_remedy(dialog, plan);
        setup.other.key = REMEDY_KEY;
        setup.other.chosen = setup.other.label ? on_remedy_chosen : NULL;
    }
    console_push_overlay(console, form_new(&setup));
}
