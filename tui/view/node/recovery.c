/* The page of a lost node: its guests, the best way to recover each, and what that loses. A
 * quorate member makes the plan (guest.recover); the guests' present states come from the
 * model. */
#include "backend/base/error.h"
#include "backend/wire/message.h"
#include "backend/wire/params/guest.h"
#include "backend/wire/params/results.h"
#include "backend/wire/recovery_plan.h"
#include "backend/wire/task.h"
#include "tui/app/action/call.h"
#include "tui/app/core/core.h"
#include "tui/app/issue_list.h"
#include "tui/model/parameter.h"
#include "tui/model/units.h"
#include "tui/widget/cell.h"
#include "tui/widget/dialog.h"
#include "tui/widget/table_records.h"

#include <math.h>

enum {
    DEADLINE = 180000, /* ms */
    RETRY = 5,         /* seconds to wait before retrying a failed planning request */
    BELOW = 6          /* rows for the selected guest's details */
};

#define TAKEOVERS "ha.start guest.take"

typedef struct {
    Console *console;
    Model *model;
    InventoryRef node;
    json_t *rows;    /* RecoveryRow; a guest stays listed after it is recovered */
    json_t *choices; /* guest id -> whether the user has ticked it */
    Table *table;
    ClusterCall *ask;
    guint planner;       /* the node that makes the plan */
    gint64 due;          /* monotonic time at which to request the next recovery plan */
    char *trouble;       /* why there is no recovery plan, or the plan's warning */
    const char *partial; /* that parameter of guest.recover; static, or NULL */
    bool planned;
    bool as_copies; /* restored guests do not replace their originals */
    char enter[48];
    const char *keys[DIALOG_KEYS_MAX];
} Recovery;

static const ListColumn columns[] = {
    {"name", "Guest"},
    {"state", "State", LIST_SPANS, .rank = COLUMN_ESSENTIAL},
    {"how", "Recovery", LIST_REASON},
    {"target", "On", .rank = COLUMN_ESSENTIAL},
    {"loses", "Loses", LIST_SPANS, .rank = COLUMN_ESSENTIAL, .sort_by = "loss"},
    {0},
};

/* Ticks take the place of marks, since they have defaults and Esc keeps them. */
static const RecordSetup table_setup = {
    .columns = columns, .identity = "guest", .sort = "urgency -loss name", .unmarkable = true};

static const ModelNode *find_lost_node(const Recovery *self)
{
    return model_node_at(self->model, self->node.node);
}

/* Returns the row's guest, on whichever node it is now, or NULL. */
static const ModelGuest *find_guest(const Recovery *self, const RecoveryRow *row)
{
    return (const ModelGuest *)model_find_object(self->model, self->node.node, OBJECT_GUEST,
                                                 row->guest);
}

static bool is_guest_recovered(const Recovery *self, const RecoveryRow *row)
{
    const ModelGuest *guest = find_guest(self, row);
    return guest && is_owning_node_connected(self->model, &guest->base);
}

static bool can_tick(const Recovery *self, const RecoveryRow *row)
{
    return self->planned && recovery_is_possible(row) && !is_guest_recovered(self, row);
}

/* Returns whether the guest is ticked for recovery. By default a stopped guest is not, since it
 * can wait for its node, unless it is on shared storage and so loses nothing. */
static bool is_selected_for_recovery(const Recovery *self, const RecoveryRow *row)
{
    return can_tick(self, row) &&
           wire_get_boolean(self->choices, row->guest,
                            row->running || recovery_guest_strategy_equals(row, "shared"));
}

static bool lacks_quorum(const Recovery *self)
{
    const ModelNode *member = action_choose_node_to_query(self->model, find_lost_node(self));
    return member && member->cluster && member->quorate == FALSE;
}

/* ---- the plan ---- */

static void add_guest_recovery_row(const Recovery *self, const ModelGuest *guest)
{
    if (!guest || wire_array_find(self->rows, "guest", model_object_get_id(&guest->base)))
        return;
    const RecoveryRow row = {model_object_get_id(&guest->base), guest->name,
                             guest_state_is_active((GuestState)guest->state)};
    json_array_append_new(self->rows, recovery_row_json(&row));
}

/* Adds the node's guests, and those that other nodes have taken over since its loss. */
static void add_own_and_failed_over_guests(const Recovery *self, const ModelNode *node)
{
    const ModelAlarm *loss = model_find_node_lost_alarm(self->model, node);
    PTR_EACH (const ModelGuest, guest, model_get_objects_of_kind(self->model, OBJECT_GUEST))
        if (guest->base.node == node->base.node && !self->planned)
            add_guest_recovery_row(self, guest);

    PTR_EACH (const ModelTask, task, model_get_objects_of_kind(self->model, OBJECT_TASK))
        if (loss && task->object && task->created >= (double)loss->since && task->method &&
            parameter_name_in_list(task->method, TAKEOVERS))
            add_guest_recovery_row(self, model_find_guest_by_id(self->model, task->object));
}

static void finish_recovery_planning(Recovery *self, bool planned, const char *problem)
{
    text_replace_with_copy(&self->trouble, problem);
    self->planned = planned;
    if (!planned)
        self->due = g_get_monotonic_time() + (gint64)RETRY * G_USEC_PER_SEC;
    console_queue_redraw(self->console);
}

static void on_recovery_plan_reply(const json_t *task, const GError *error, gpointer user)
{
    Recovery *self = user;
    const json_t *rows = guest_recover_result(task_result_of(task)).guests;
    self->ask = NULL;

    JSON_EACH (row, rows) {
        const char *id = recovery_row(row).guest;
        json_t *known = id ? wire_array_find(self->rows, "guest", id) : NULL;
        if (known && json_object_clear(known) == 0)
            json_object_update(known, row);
        else if (id)
            json_array_append_new(self->rows, json_copy(row));
    }

    const TaskItem ended = task_item(task);
    const char *trouble = rows ? ended.warning : ended.error;
    finish_recovery_planning(self, rows != NULL, error ? error->message : trouble);
}

static void on_recovery_planning_started(const json_t *result, const GError *error,
                                         gpointer user)
{
    Recovery *self = user;
    self->ask = NULL;

    if (error)
        finish_recovery_planning(self, false, error->message);
    else
        self->ask =
            cluster_call(console_current_cluster(self->console), self->planner, "task.wait",
                         json_pack("{s:s}", "task", task_reply(result).task), DEADLINE,
                         on_recovery_plan_reply, self);
}

static void recovery_view_tick(gpointer data)
{
    Recovery *self = data;
    const ModelNode *node = find_lost_node(self),
                    *member = action_choose_node_to_query(self->model, node);
    if (!node || node->connection == MODEL_CONNECTION_UP || self->ask ||
        g_get_monotonic_time() < self->due)
        return;
    g_autofree char *reason = action_refusal(action_find("guest.recover"), self->model,
                                             &node->base, self->console->options->readonly);
    add_own_and_failed_over_guests(self, node);
    if (reason || !member) {
        finish_recovery_planning(self, false, reason);
        return;
    }

    const GuestRecoverParams params = {.node = node->name,
                                       .plan = true,
                                       .replace = !self->as_copies,
                                       .partial = self->partial};
    self->due = G_MAXINT64;
    self->planner = member->base.node;
    self->ask = cluster_call(console_current_cluster(self->console), self->planner,
                             "guest.recover", guest_recover_params_json(&params), DEADLINE,
                             on_recovery_planning_started, self);
}

static void on_inventory_changed(ModelChange change, ModelObject *object, guint64 fields,
                                 gpointer user)
{
    const ModelTask *task = (const ModelTask *)object;
    const ModelNode *node = find_lost_node(user);
    if (object->kind == OBJECT_TASK && !isnan(task->ended) && node &&
        task->object == node->name)
        ((Recovery *)user)->due = 0;
}

static gpointer recovery_view_open(Console *console, const InventoryRef *subject)
{
    Recovery *self = g_new(Recovery, 1);
    *self =
        (Recovery){console, console_inventory(console), *subject, json_array(), json_object()};
    self->table = table_new_for_records(&table_setup);
    model_add_change_listener(self->model, on_inventory_changed, self);
    recovery_view_tick(self);
    return self;
}

static void recovery_view_close(gpointer data)
{
    Recovery *self = data;
    model_remove_change_listener(self->model, on_inventory_changed, self);
    cluster_call_cancel(&self->ask);
    table_free(self->table);
    json_decref(self->rows);
    json_decref(self->choices);
    g_free(self->trouble);
    g_free(self);
}

/* ---- drawing ---- */

/* Returns the state of the guest's restored copy, or GUEST_STATE_STOPPED if there is none. */
static GuestState state_of_restored_guest(const Recovery *self, const RecoveryRow *row)
{
    if (recovery_guest_strategy_equals(row, "restored"))
        PTR_EACH (const ModelGuest, guest, model_get_objects_of_kind(self->model, OBJECT_GUEST))
            if (g_strcmp0(guest->name, row->copy) == 0 &&
                is_owning_node_connected(self->model, &guest->base))
                return (GuestState)guest->state;
    return GUEST_STATE_STOPPED;
}

static bool is_guest_still_down(const Recovery *self, const RecoveryRow *row)
{
    return row->running && !is_guest_recovered(self, row) &&
           !guest_state_is_active(state_of_restored_guest(self, row));
}

static char *format_recovery_method(const Recovery *self, const RecoveryRow *row)
{
    const char *tick = is_selected_for_recovery(self, row) ? "[x]" : "[ ]";
    if (is_guest_recovered(self, row))
        return g_strdup(find_guest(self, row)->ha ? "done, under HA" : "done");
    if (!self->planned || !row->way)
        return g_strdup(self->ask && !self->trouble ? "checking that its node is off..." : "");

    if (recovery_guest_strategy_equals(row, "ha"))
        return g_strdup("left to HA");
    if (recovery_guest_strategy_equals(row, "shared"))
        return g_strconcat(tick, " from shared storage", NULL);
    if (recovery_guest_strategy_equals(row, "replica"))
        return g_strconcat(tick, " from its replica", NULL);
    if (recovery_guest_strategy_equals(row, "backup"))
        return g_strconcat(tick, " from a backup", NULL);
    return recovery_describe_strategy(row);
}

/* The worst comes first: a guest that is down and cannot be recovered. */
static int rank_urgency(const Recovery *self, const RecoveryRow *row)
{
    enum { DOWN_FOR_GOOD, DOWN, STOPPED_FOR_GOOD, STOPPED, RECOVERED };
    const bool has_way = recovery_is_possible(row) || recovery_guest_strategy_equals(row, "ha");

    if (is_guest_recovered(self, row) || recovery_guest_strategy_equals(row, "restored"))
        return RECOVERED;
    if (row->running)
        return has_way ? DOWN : DOWN_FOR_GOOD;
    return has_way ? STOPPED : STOPPED_FOR_GOOD;
}

static void set_coloured_text(json_t *record, const char *member, Role role, const char *text)
{
    json_t *spans = json_array();
    table_add_span(spans, role, text);
    json_object_set_new(record, member, spans);
}

/* The state is unknown until the plan confirms that the node is off: it may still be running
 * its guests. */
static void add_state(const Recovery *self, const RecoveryRow *row, json_t *record)
{
    const bool down = self->planned && is_guest_still_down(self, row);
    GuestState state = GUEST_STATE_UNKNOWN;
    if (is_guest_recovered(self, row))
        state = (GuestState)find_guest(self, row)->state;
    else if (self->planned)
        state = down ? GUEST_STATE_CRASHED : state_of_restored_guest(self, row);

    Role role;
    const char *glyph =
        glyph_text(cell_guest_glyph(state, &role), screen_glyphs(self->console->screen));
    g_autofree char *text =
        g_strjoin(" ", glyph, down ? "down" : guest_state_name(state), NULL);
    set_coloured_text(record, "state", role, text);
}

/* Returns a copy of a RecoveryRow with the members of `columns`. */
static json_t *build_record(const Recovery *self, json_t *planned)
{
    const RecoveryRow row = recovery_row(planned);
    g_autofree char *how = format_recovery_method(self, &row);
    json_t *record = json_copy(planned);

    wire_set_string(record, "name", row.name ? row.name : row.guest);
    wire_set_string(record, "how", how);
    wire_set_integer(record, "urgency", rank_urgency(self, &row));
    add_state(self, &row, record);

    if (is_guest_recovered(self, &row)) {
        const ModelNode *node = model_node_at(self->model, find_guest(self, &row)->base.node);
        wire_set_nonempty_string(record, "target", node ? node->name : NULL);
    } else if (self->planned && recovery_is_possible(&row)) {
        g_autofree char *loss = recovery_describe_data_loss(&row);
        const char *amount = strchr(loss, ' ') + 1; /* the heading has the verb */
        set_coloured_text(
            record, "loses",
            recovery_guest_strategy_equals(&row, "shared") ? ROLE_DIM : ROLE_WARNING, amount);
        wire_set_nonempty_string(record, "target", row.node);
    }
    return record;
}

static void update_table(const Recovery *self)
{
    g_autoptr(json_t) records = json_array();
    JSON_EACH (row, self->rows)
        json_array_append_new(records, build_record(self, row));

    table_set_records(self->table, records);
    table_set_loading(self->table, !self->planned);
}

static char *explain_recovery_method(const Recovery *self, const RecoveryRow *row)
{
    if (!row->way || !self->planned || is_guest_recovered(self, row))
        return NULL;

    if (recovery_replaces_original(row))
        return g_strdup_printf(
            "No other node has the disks of %s. Its backup %s on %s takes its name, number, "
            "jobs and rules. The original is kept, stopped. Press r for a copy instead.",
            row->name, row->backup, row->storage);
    if (row->backup)
        return g_strdup_printf(
            "No other node has the disks of %s. Its backup %s on %s becomes the new guest %s. "
            "The original is kept, in case its node returns. Press r to replace it.",
            row->name, row->backup, row->storage, row->copy);
    return g_strconcat(row->name, ": ",
                       row->copy ? "when its node returns, keep either the original or the copy"
                                 : row->reason,
                       NULL);
}

static void recovery_view_draw(gpointer data, Screen *screen, Box box)
{
    Recovery *self = data;
    const ModelNode *node = find_lost_node(self);
    guint count = (guint)json_array_size(self->rows);

    update_table(self);
    int rows = MIN(table_preferred_height(self->table), box.rows - BELOW);
    table_draw(self->table, screen, (Box){box.row, box.column, rows, box.columns});

    const RecoveryRow selected = recovery_row(table_record_at_cursor(self->table));
    g_autofree char *explanation =
        lacks_quorum(self) ? g_strdup("Start the missing nodes. If they are off and will stay "
                                      "off, Enter lets the cluster go on with fewer votes.")
        : count            ? explain_recovery_method(self, &selected)
                           : g_strdup("The node has no guests.");
    g_autofree char *problem =
        self->trouble
            ? g_strconcat(self->planned ? "Warning: " : "No plan: ", self->trouble, NULL)
            : NULL;
    Box text = {box.row, box.column + 2, box.rows, box.columns - 4};
    if (!node || node->connection == MODEL_CONNECTION_UP)
        return;
    rows += 1 + dialog_draw_error_text(screen, text, rows + 1, ROLE_WARNING, problem);
    rows += 1 + dialog_draw_text(screen, text, rows, ROLE_TEXT, explanation);
    const ModelAlarm *loss = model_find_node_lost_alarm(self->model, node);
    (void)dialog_draw_text(
        screen, text, rows, ROLE_DIM,
        loss ? "If the machine can be started again soon, that loses the least. "
               "Recover its guests only if it is off."
             : NULL);
}

static void recovery_fill_heading(gpointer data, ViewHeading *out)
{
    const Recovery *self = data;
    const ModelNode *node = find_lost_node(self);
    guint down = 0;
    if (!node)
        return;

    const ModelAlarm *loss = model_find_node_lost_alarm(self->model, node);
    g_snprintf(out->title, sizeof out->title, "%s %s%s", node->name,
               loss                                      ? "was lost at "
               : node->connection == MODEL_CONNECTION_UP ? "is back"
                                                         : "is unreachable",
               loss ? UNITS_TIMESTAMP((double)loss->since) : "");

    JSON_EACH (one, self->rows) {
        const RecoveryRow row = recovery_row(one);
        down +=
            self->planned ? is_guest_still_down(self, &row) : !is_guest_recovered(self, &row);
    }
    g_snprintf(out->note, sizeof out->note, "%u guest%s %s", down, down == 1 ? "" : "s",
               self->planned ? "down" : "affected");
    out->note_role = down ? ROLE_ERROR : ROLE_TEXT;
}

/* ---- keys ---- */

/* Returns the parameters that recover the ticked guests, and lists their losses in text. */
static json_t *build_params_to_recover_guests(const Recovery *self, GString *text)
{
    json_t *params = json_pack("{s:[]}", "guests");
    JSON_EACH (one, self->rows) {
        const RecoveryRow row = recovery_row(one);
        if (!is_selected_for_recovery(self, &row))
            continue;

        g_autofree char *loss = recovery_describe_data_loss(&row);
        wire_array_add(json_object_get(params, "guests"), row.guest);
        if (row.backup)
            wire_set_boolean(params, "restore", TRUE);
        if (recovery_replaces_original(&row))
            wire_set_boolean(params, "replace", TRUE);
        if (row.partial)
            wire_set_nonempty_string(params, "partial", self->partial);
        if (text)
            g_string_append_printf(text, "%s %s. ", row.name, loss);
    }
    return params;
}

static void begin_recovering_selected_guests(const Recovery *self, const ModelNode *node)
{
    g_autoptr(GString) losses = g_string_new(NULL);
    g_autoptr(json_t) params = build_params_to_recover_guests(self, losses);
    if (!losses->len)
        console_notify(self->console, ROLE_WARNING, "Nothing to recover: %s",
                       self->planned ? "no guest is ticked" : "there is no plan yet");
    else
        console_begin_action(self->console, action_find("guest.recover.planned"),
                             &(ActionCall){node->base.node, node->name, json_incref(params),
                                           .loss = losses->str});
}

static void toggle_replacement(Recovery *self)
{
    cluster_call_cancel(&self->ask);
    self->as_copies = !self->as_copies;
    self->planned = false;
    self->due = 0;
}

static bool has_partial_backups(const Recovery *self)
{
    WIRE_EACH (recovery_row, row, self->rows)
        if (row.partial)
            return true;
    return false;
}

static bool skips_partial_backups(const Recovery *self)
{
    return g_strcmp0(self->partial, "skip") == 0;
}

static void toggle_partial_backups(Recovery *self)
{
    cluster_call_cancel(&self->ask);
    self->partial = skips_partial_backups(self) ? "use" : "skip";
    self->planned = false;
    self->due = 0;
}

static void plan_again(Recovery *self)
{
    self->due = 0;
    console_notify(self->console, ROLE_TEXT, "Planning again");
}

static void tick_all(const Recovery *self, bool ticked)
{
    JSON_EACH (row, self->rows)
        wire_set_boolean(self->choices, recovery_row(row).guest, ticked);
}

static bool recovery_handle_key(gpointer data, Key key)
{
    Recovery *self = data;
    const ModelNode *node = find_lost_node(self);
    const RecoveryRow row = recovery_row(table_record_at_cursor(self->table));
    IssueList *attention = self->console->attention;

    if (key == K_ENTER && lacks_quorum(self))
        console_begin_action(self->console, action_find("cluster.expected"),
                             &(ActionCall){CALL_ANY_NODE});
    else if (key == K_ENTER && node)
        begin_recovering_selected_guests(self, node);
    else if (key == K_SPACE && row.guest && !can_tick(self, &row))
        console_notify(self->console, ROLE_WARNING, "The plan has nothing to tick for %s",
                       row.name);
    else if (key == '*' || key == 'U')
        tick_all(self, key == '*');
    else if (key == K_SPACE && row.guest)
        wire_set_boolean(self->choices, row.guest, !is_selected_for_recovery(self, &row));
    else if (key == 'r')
        toggle_replacement(self);
    else if (key == 'p' && has_partial_backups(self))
        toggle_partial_backups(self);
    else if (key == 'R')
        plan_again(self);
    else if (key == 'w' && node)
        (void)issue_list_handle_keypress(
            attention, wire_array_find(issue_list_get_issues(attention), "object", node->name),
            key);
    else if (key == K_TAB && node)
        console_open_tab(self->console, &node->base, "Charts");
    else
        return false;
    return true;
}

static const char *const *recovery_view_get_key_hints(gpointer data)
{
    static const char *const without_quorum[] = {"Enter", "expect fewer votes", "w", "why",
                                                 "Tab",   "the node",           NULL};
    Recovery *self = data;
    if (lacks_quorum(self))
        return without_quorum;

    g_autoptr(json_t) params = build_params_to_recover_guests(self, NULL);
    size_t count = json_array_size(json_object_get(params, "guests"));
    g_snprintf(self->enter, sizeof self->enter, "recover %zu guest%s", count,
               count == 1 ? "" : "s");
    const char *partial = skips_partial_backups(self) ? "use partial" : "skip partial";
    return dialog_drop_empty_key_hints(
        self->keys,
        (const char *[]){count ? "Enter" : "", self->enter,
                         has_partial_backups(self) ? "p" : "", partial, "Space", "tick", "w",
                         "why", "R", "replan", "Tab", "the node", NULL});
}

static char *build_recover_command_line(gpointer data)
{
    const ModelNode *node = find_lost_node(data);
    g_autoptr(json_t) params = build_params_to_recover_guests(data, NULL);
    if (!node || !json_array_size(json_object_get(params, "guests")))
        return NULL;
    wire_set_string(params, "node", node->name);
    return parameters_to_cli_command(
        "gantry guest recover", wire_method_find("guest.recover")->parameters, params, false);
}

static ModelObject *recovery_view_get_node(gpointer data)
{
    const Recovery *self = data;
    return inventory_ref_resolve(&self->node, self->model);
}

static Table *recovery_get_table(gpointer data)
{
    const Recovery *self = data;
    return self->table;
}

const ViewClass view_recovery = {.name = "recovery",
                                 .title = "Lost node",
                                 .open = recovery_view_open,
                                 .close = recovery_view_close,
                                 .draw = recovery_view_draw,
                                 .handle_key = recovery_handle_key,
                                 .key_hints = recovery_view_get_key_hints,
                                 .fill_heading = recovery_fill_heading,
                                 .table = recovery_get_table,
                                 .object = recovery_view_get_node,
                                 .text_to_copy = build_recover_command_line,
                                 .tick = recovery_view_tick};
