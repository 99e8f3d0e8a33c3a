#include "tui/app/action/site.h"

#include "backend/base/error.h"
#include "backend/wire/message.h"
#include "backend/wire/params/cluster.h"
#include "backend/wire/params/results.h"
#include "backend/wire/task.h"
#include "tui/app/action/call.h"
#include "tui/app/action/pending_action.h"
#include "tui/app/page/sections.h"
#include "tui/app/work/plan_dialog.h"
#include "tui/model/parameter.h"
#include "tui/model/recovery/sites.h"
#include "tui/model/units.h"
#include "tui/screen/markup.h"
#include "tui/widget/table_records.h"

static const char *get_site(const json_t *params)
{
    return wire_get_string(params, "site", "");
}

void site_begin_action(Console *console, const Action *action, const json_t *params)
{
    const char *site = get_site(params);
    if (action == action_find("cluster.site_show")) {
        InventoryRef subject = {.kind = OBJECT_ALARM}; /* no object has that identifier */
        g_strlcpy(subject.id, site, sizeof subject.id);
        console_open_view(console, view_registry_get()->site, &subject);
        return;
    }

    json_t *preset = json_deep_copy(params);
    (void)json_object_del(preset, "site");
    console_begin_action(console, action,
                         &(ActionCall){.node = CALL_ANY_NODE,
                                       .name = site,
                                       .given = json_pack("{s:s}", "site", site),
                                       .preset = preset});
}

/* ---- forms ---- */

void site_compose_drill_schedule(json_t *params)
{
    const char *site = get_site(params);
    wire_set_string(params, "method", "cluster.site_test");
    json_object_set_new(params, "with", json_pack("[s+]", "site=", site));
    if (!json_object_get(params, "name"))
        wire_set_string_printf(params, "name", "drill-%s", site);
}

/* ---- the guests of a plan or a result ---- */

void site_set_duration(json_t *row, const char *text, const char *seconds)
{
    const json_t *value = json_object_get(row, seconds);
    if (json_is_number(value))
        wire_set_string(row, text, UNITS_DURATION(json_number_value(value)));
}

static Table *make_table(const json_t *guests)
{
    static const ListColumn columns[] = {{"name", "Guest"},
                                         {"node", "Node"},
                                         {"way", "Way"},
                                         {"loses", "Loses", .rank = COLUMN_ESSENTIAL},
                                         {"wait", "Wait", .rank = COLUMN_MINOR},
                                         {"runs", "Starts"},
                                         {"result", "Result", LIST_STATE},
                                         {0}};

    g_autoptr(json_t) records = json_deep_copy(guests);
    JSON_EACH (record, records) {
        site_set_duration(record, "loses", "loss");
        site_set_duration(record, "wait", "seconds");
    }

    Table *table =
        table_new_for_records(&(RecordSetup){.columns = columns, .identity = "uuid"});
    table_set_records(table, records);
    return table;
}

static void append_remarks(GString *text, const json_t *result)
{
    const json_t *guests = cluster_site_recover_result(result).guests;

    g_auto(GStrv) obstacles = site_list_remarks(guests, "obstacles");
    for (char **line = obstacles; *line; line++)
        g_string_append_printf(text, FORM_MARK_DANGER "%s\n", *line);

    STRINGS_EACH (warning, result_notes(result).warnings)
        g_string_append_printf(text, FORM_WARNING "%s\n", warning);

    g_auto(GStrv) warnings = site_list_remarks(guests, "warnings");
    for (char **line = warnings; *line; line++)
        g_string_append_printf(text, FORM_MARK_WARNING "%s\n", *line);
}

void site_show_results(Console *console, const json_t *params, const json_t *task)
{
    const json_t *result = task_result_of(task);
    const json_t *guests = cluster_site_recover_result(result).guests;
    if (!json_array_size(guests))
        return;

    const bool is_drill = g_strcmp0(task_item(task).method, "cluster.site_test") == 0;
    g_autofree char *title =
        g_strdup_printf("%s of %s in %s", is_drill ? "Drill" : "Recovery", get_site(params),
                        console_cluster_display_name(console));
    g_autofree char *summary = site_summarize_results(guests);
    g_autoptr(GString) text = g_string_new(NULL);
    g_string_printf(text, "%s.\n", summary);
    append_remarks(text, result);

    console_push_overlay(
        console,
        form_new(&(FormSetup){
            .title = title, .text = text->str, .table = make_table(guests), .uncalled = true}));
}

/* ---- the plan of a recovery ---- */

static void on_plan_answered(const char *const *answers, gpointer user)
{
    PendingAction *pending = g_steal_pointer((PendingAction **)user);
    if (!answers || !answers[0]) {
        pending_action_submit(pending, NULL);
        return;
    }

    wire_set_string(pending->params, "confirm", answers[0]);
    pending_action_send(pending);
}

static void show_plan(PendingAction *pending, const json_t *plan)
{
    const char *site = get_site(pending->params);
    const char *cluster = console_cluster_display_name(pending->console);
    const json_t *guests = cluster_site_recover_result(plan).guests;
    const bool force = cluster_site_recover_params(pending->params).force;
    const guint count = site_count_recoverable(guests, force);

    g_autofree char *sides = confirm_name_both_sites(pending);
    g_autofree char *title = g_strdup_printf("Recover the guests of %s in %s?", site, cluster);
    g_autofree char *risk = site_describe_recovery_risk(site, plan);
    g_autofree char *question = g_strdup_printf("%s Type %s to recover %u guest%s in %s.", risk,
                                                site, count, count == 1 ? "" : "s", cluster);
    FormSetup form = {.title = title,
                      .text = sides,
                      .table = make_table(guests),
                      .closing = "No guest can be recovered.",
                      .danger = true,
                      .answer = on_plan_answered,
                      .user = pending_action_alloc_pointer(pending),
                      .free_user = free_boxed_pending_action};
    if (count) {
        form.closing = question;
        form.consent = "recover";
        form.word = site;
        form.fields[0].label = "Name";
        form.count = 1;
    }

    console_hide_message(pending->console);
    g_auto(WorkPlan) own = work_plan_from_own(pending->action, pending->params, plan);
    plan_dialog_show(pending->console, &own, &form, (PlanChoice){&pending->consent});
}

void site_confirm_recovery(PendingAction *pending)
{
    console_notify(pending->console, ROLE_TEXT, "Planning the recovery of %s. Esc cancels.",
                   get_site(pending->params));
    confirm_with_own_plan(pending, "plan", show_plan);
}
