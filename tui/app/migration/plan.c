#include "tui/app/migration/plan.h"

#include "backend/base/text.h"
#include "backend/wire/action/plan_text.h"
#include "backend/wire/message.h"
#include "backend/wire/params/guest.h"
#include "backend/wire/params/results.h"
#include "backend/wire/remedy.h"
#include "backend/wire/task.h"
#include "backend/wire/values/accept.h"
#include "tui/model/units.h"

#include <math.h>

enum { BEGIN_DEADLINE = 30000, PLAN_DEADLINE = 120000 /* ms */ };

guint move_plan_count_rows(const MovePlan *plan, PlanState state)
{
    guint found = 0;
    PTR_EACH (const MoveRow, row, plan->rows)
        found += row->state == state;
    return found;
}

bool move_row_is_awaited(const MoveRow *row)
{
    return row->state == PLAN_WAITS || row->state == PLAN_ASKED;
}

bool move_row_can_migrate(const MoveRow *row)
{
    return row->state == PLAN_READY && json_array_size(plan_of(row->plan).obstacles) == 0;
}

const char *move_row_get_target(const MoveRow *row)
{
    const char *chosen = g_hash_table_lookup(row->dialog->places, row->subject.id);
    const GuestPlanResult planned = guest_plan_result(row->plan);
    return WIRE_OR(planned, node, chosen ? chosen : row->dialog->node);
}

/* ---- display ---- */

static const ListColumn columns[] = {
    {"id", "Guest"},
    {"name", "Name"},
    {"from", "From", .rank = COLUMN_MINOR},
    {"node", "To", .rank = COLUMN_ESSENTIAL},
    {"mode", "How"},
    {"memory_bytes", "Memory", LIST_BYTES, .rank = COLUMN_MINOR},
    {"disk_bytes", "Disks", LIST_BYTES},
    {"takes", "About", LIST_NUMBER, .sort_by = "seconds"},
    {"verdict", "Plan", LIST_REASON},
    {0},
};

static json_t *build_record(const MoveRow *row, guint place)
{
    static const char *const states[] = {"waits", "checking", "stays", "can't"};
    const bool blocked = !move_row_can_migrate(row) && !move_row_is_awaited(row);
    json_t *record = json_object();

    (void)json_object_update(record, row->plan);
    wire_set_integer(record, "place", place);
    wire_set_integer(record, "blocked", blocked);
    wire_set_string(record, "id", row->subject.id);
    wire_set_string(record, "name", row->name);
    wire_set_string(record, "node", move_row_get_target(row));
    wire_set_string(record, "verdict",
                    move_row_can_migrate(row) ? "can go" : states[row->state]);
    wire_set_string(record, LIST_ROLE, blocked ? "warning" : "text");

    const GuestPlanResult plan = guest_plan_result(row->plan);
    if (plan.json)
        wire_set_string(record, "takes", UNITS_DURATION(UNITS_KNOWN(plan, seconds)));
    return record;
}

MoveRow *move_plan_get_row(const MovePlan *plan, const json_t *record)
{
    return plan->rows->pdata[wire_get_integer(record, "place", 0)];
}

GPtrArray *move_plan_list_movable(const MovePlan *plan)
{
    GPtrArray *rows = g_ptr_array_new();
    PTR_EACH (MoveRow, row, plan->rows)
        if (move_row_can_migrate(row))
            g_ptr_array_add(rows, row);
    return rows;
}

static void add_plan_line(Page *page, const PlanLine *line)
{
    page_add_linef(page, line->kind <= PLAN_LINE_LOSS ? ROLE_WARNING : ROLE_TEXT, "%s%s",
                   plan_line_get_label(line), line->text);

    if (guest_migrate_params(remedy_of(line->remedy_call).params).with_disks) {
        page_add_line(page, ROLE_TEXT, "fix: copy it, with d");
        return;
    }
    STRINGS_EACH (detail, line->details)
        page_add_line(page, ROLE_TEXT, detail);
}

static void add_plan_of_row(Page *page, const MoveRow *row)
{
    g_autoptr(json_t) lines = plan_list_lines(row->plan);
    const char *reason = guest_plan_result(row->plan).reason;
    if (!row->trouble && !*reason && json_array_size(lines) == 0)
        return;

    page_add_line(page, ROLE_TITLE, row->title);
    if (row->trouble)
        page_add_line(page, ROLE_ERROR, row->trouble);
    WIRE_EACH (plan_line, line, lines)
        add_plan_line(page, &line);
    if (*reason)
        page_add_line(page, ROLE_DIM, reason);
}

static void show_memory_use_after_migrations(Page *page, const MovePlan *plan,
                                             const ModelNode *node)
{
    double more = 0;
    bool named = false;
    PTR_EACH (const MoveRow, row, plan->rows) {
        if (g_strcmp0(move_row_get_target(row), node->name) != 0)
            continue;
        named = true;
        if (move_row_can_migrate(row))
            more += (double)guest_plan_result(row->plan).memory_bytes;
    }
    if (!named || isnan(node->mem_used) || !(node->mem_total > 0))
        return;

    double percent = ((double)node->mem_used + more) / (double)node->mem_total * 100;
    page_add_linef(page, percent > 90 ? ROLE_WARNING : ROLE_TEXT,
                   "%s uses %.0f%% of its memory now, and up to %.0f%% afterwards.", node->name,
                   (double)node->mem_used / (double)node->mem_total * 100, percent);
}

static bool offers_dropping_snapshots(const MovePlan *plan)
{
    PTR_EACH (const MoveRow, row, plan->rows)
        if (guest_plan_result(row->plan).given.droppable)
            return true;
    return plan->drop_snapshots;
}

/* Returns the obstacle that has a box in the dialog, or WIRE_REASON_OTHER. */
static WireReason find_acceptable_obstacle(const MovePlan *plan)
{
    if (plan->accepted)
        return plan->accepted;

    PTR_EACH (const MoveRow, row, plan->rows)
        WIRE_EACH (plan_obstacle, obstacle, plan_of(row->plan).obstacles)
            if (obstacle.reason)
                return wire_reason_from_name(obstacle.reason);
    return WIRE_REASON_OTHER;
}

void move_plan_add_notes(Page *page, const MovePlan *plan, Role role, const char *state)
{
    if (offers_dropping_snapshots(plan))
        page_add_linef(page, ROLE_WARNING,
                       "Press x to %s the automatic snapshots that are in the way.",
                       plan->drop_snapshots ? "keep" : "drop");

    const WireReason acceptable = find_acceptable_obstacle(plan);
    if (acceptable)
        page_add_linef(page, ROLE_WARNING, "[%c] accept %s (press a)",
                       plan->accepted ? 'x' : ' ', wire_reason_name(acceptable));

    const json_t *record = table_record_at_cursor(plan->list.table);
    const MoveRow *selected = record ? move_plan_get_row(plan, record) : NULL;
    if (selected)
        add_plan_of_row(page, selected);

    if (state)
        page_add_line(page, role, state);
    else if (plan->rows->len == 0)
        page_add_line(
            page, ROLE_TEXT,
            "There is no guest to move; the node still enters or leaves maintenance mode.");
    PTR_EACH (const ModelNode, node, model_get_objects_of_kind(plan->model, OBJECT_NODE))
        show_memory_use_after_migrations(page, plan, node);

    PTR_EACH (const MoveRow, row, plan->rows)
        if (row != selected &&
            (!move_row_can_migrate(row) || plan_of(row->plan).warnings.count))
            add_plan_of_row(page, row);
}

void move_plan_show(MovePlan *plan, bool is_loading)
{
    g_autoptr(json_t) records = json_array();
    PTR_EACH (const MoveRow, row, plan->rows)
        json_array_append_new(records, build_record(row, (guint)EACH_INDEX(row)));

    table_set_records(plan->list.table, records);
    table_set_loading(plan->list.table, is_loading);
    console_queue_redraw(plan->console);
}

/* ---- requests ---- */

void move_row_fail(MoveRow *row, const char *reason)
{
    row->state = PLAN_FAILED;
    row->trouble = g_strdup(reason);
}

static void on_migration_plan_reply(const json_t *task, const GError *error, gpointer user)
{
    MoveRow *row = user;
    const TaskItem ended = task_item(task);
    row->ask = NULL;
    if (error) {
        move_row_fail(row, error->message);
    } else if (task_state_of(task) != TASK_DONE) {
        move_row_fail(row, WIRE_OR(ended, error, "the check was cancelled"));
    } else {
        row->state = PLAN_READY;
        row->plan = json_incref(task_result_of(task));
    }

    row->dialog->on_planned(row);
}

static void on_migration_planning_started(const json_t *result, const GError *error,
                                          gpointer user)
{
    MoveRow *row = user;
    if (error)
        on_migration_plan_reply(NULL, error, row);
    else
        row->ask = cluster_call(row->dialog->cluster, row->subject.node, "task.wait",
                                json_pack("{s:s}", "task", task_reply(result).task),
                                PLAN_DEADLINE, on_migration_plan_reply, row);
}

void move_row_ask(MoveRow *row, const char *method, json_t *params)
{
    row->state = PLAN_ASKED;
    row->ask = cluster_call(row->dialog->cluster, row->subject.node, method, params,
                            BEGIN_DEADLINE, on_migration_planning_started, row);
}

void move_plan_add_options(const MovePlan *plan, json_t *params)
{
    if (plan->with_disks)
        wire_set_boolean(params, "with_disks", TRUE);
    if (plan->drop_snapshots)
        wire_set_boolean(params, "drop_snapshots", TRUE);
}

Consent move_plan_get_consent(const MovePlan *plan)
{
    return consent_add((Consent){0}, plan->accepted);
}

void move_row_reset(MoveRow *row)
{
    cluster_call_cancel(&row->ask);
    g_clear_pointer(&row->plan, json_decref);
    g_clear_pointer(&row->trouble, g_free);
    row->state = PLAN_WAITS;
}

/* ---- the dialog ---- */

char *move_plan_describe_enter(const MovePlan *plan, guint ready)
{
    if (ready == 0)
        return g_strdup("none can go");
    return ready < plan->rows->len
               ? g_strdup_printf("Enter migrate %u of %u", ready, plan->rows->len)
               : g_strdup_printf("Enter migrate %u guest%s", ready, ready == 1 ? "" : "s");
}

void move_plan_draw(MovePlan *plan, const char *place, const Page *notes, const char *status,
                    const char *own_keys)
{
    const guint all = plan->rows->len;
    g_autofree char *title = g_strdup_printf("%s %s: %u guest%s", plan->action->label, place,
                                             all, all == 1 ? "" : "s");
    *title = g_ascii_toupper(*title);

    g_autofree char *keys = g_strdup_printf("%s  d copy VM disks: %s  e target%s  Esc", status,
                                            plan->with_disks ? "yes" : "no", own_keys);
    table_dialog_draw(&plan->list, title, notes, keys);
}

void move_plan_refuse_start(const MovePlan *plan, bool is_planning)
{
    console_notify(plan->console, ROLE_WARNING, "%s: %s", plan->action->label,
                   is_planning ? "the plan is not ready"
                               : "no guest can migrate; see the obstacles");
}

/* ---- changing the target of the selected guests ---- */

static GPtrArray *build_migration_picker_items(const char *typed, gpointer user)
{
    const MovePlan *plan = user;
    GPtrArray *items = picker_items_new();
    PTR_EACH (const ModelNode, node, model_get_objects_of_kind(plan->model, OBJECT_NODE))
        (void)picker_add(items, (int)EACH_INDEX(node), node->name, NULL);
    return items;
}

static bool on_target_picked(const PickerItem *item, gpointer user)
{
    MovePlan *plan = user;
    g_autoptr(json_t) selected = table_selected_records(plan->list.table);
    JSON_EACH (record, selected)
        g_hash_table_insert(plan->places, g_strdup(move_plan_get_row(plan, record)->subject.id),
                            g_strdup(item->label));

    table_clear_marks(plan->list.table);
    plan->replan(plan);
    return true;
}

static void open_target_node_picker(MovePlan *plan)
{
    g_autoptr(json_t) selected = table_selected_records(plan->list.table);
    const size_t count = json_array_size(selected);
    if (!count)
        return;

    g_autofree char *title = NULL;
    if (count == 1)
        title = g_strdup_printf("Target node for %s",
                                move_plan_get_row(plan, json_array_get(selected, 0))->title);
    else
        title = g_strdup_printf("Target node for %zu guests", count);

    const PickerSetup setup = {.title = title,
                               .items = build_migration_picker_items,
                               .chosen = on_target_picked,
                               .user = plan};
    console_push_overlay(plan->console, picker_new(&setup));
}

const char *const *move_plan_get_key_hints(Overlay *overlay)
{
    return table_dialog_get_key_hints(&((MovePlan *)overlay)->list);
}

bool move_plan_handle_key(MovePlan *plan, Key key, bool is_planning)
{
    if (plan->list.filtering)
        return table_dialog_handle_key(&plan->list, key);

    if (key == 'e') {
        if (!is_planning)
            open_target_node_picker(plan);
    } else if (key == 'd') {
        plan->with_disks = !plan->with_disks;
        plan->replan(plan);
    } else if (key == 'x' && offers_dropping_snapshots(plan)) {
        plan->drop_snapshots = !plan->drop_snapshots;
        plan->replan(plan);
    } else if (key == 'a' && find_acceptable_obstacle(plan)) {
        plan->accepted = plan->accepted ? WIRE_REASON_OTHER : find_acceptable_obstacle(plan);
        plan->replan(plan);
    } else if (!table_dialog_handle_key(&plan->list, key)) {
        console_notify(plan->console, ROLE_TEXT, "%s: nothing was done", plan->action->label);
        return false;
    }
    return true;
}

void move_row_free(gpointer data)
{
    MoveRow *row = data;
    move_row_reset(row);
    g_free(row->title);
    g_free(row->name);
    g_free(row);
}

void move_plan_clear(MovePlan *plan)
{
    g_ptr_array_unref(plan->rows);
    g_hash_table_unref(plan->places);
    table_dialog_clear(&plan->list);
    g_free(plan->node);
}

MoveRow *move_row_new(MovePlan *plan, const InventoryRef *subject)
{
    const ModelObject *object = inventory_ref_resolve_same_identity(subject, plan->model);
    MoveRow *row = g_new(MoveRow, 1);
    *row = (MoveRow){.dialog = plan, .subject = *subject};
    row->name = g_strdup(object ? model_object_display_name(plan->model, object) : "");
    row->title = g_strdup_printf("%s %s", subject->id, row->name);
    return row;
}

void move_plan_init(MovePlan *plan, Console *console, const Action *action, const char *node)
{
    plan->console = console;
    plan->cluster = console_current_cluster(console);
    plan->model = console_inventory(console);
    plan->action = action;
    plan->node = g_strdup(node);
    table_dialog_init(&plan->list, console,
                      &(RecordSetup){.columns = columns, .sort = "-blocked"});
    plan->places = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, g_free);
    plan->rows = g_ptr_array_new_with_free_func(move_row_free);
}
