/* One task, with its children and a live view of its log. */
#include "tui/app/core/core.h"

#include "backend/wire/message.h"
#include "backend/wire/params/results.h"
#include "tui/model/task_text.h"
#include "tui/model/units.h"
#include "tui/widget/cell.h"
#include "tui/widget/dialog.h"

#include <math.h>

enum { DEADLINE = 15000, CHILDREN_ROWS_MIN = 2 };

typedef struct {
    Console *console;
    InventoryRef subject;
    Pager *pager;
    Table *children;
    ClusterCall *ask;
    gint64 offset; /* offset of the next log chunk to fetch */
    bool ended;
    char *trouble;
} TaskView;

static void request_more_log(TaskView *view);

static void on_log(const json_t *result, const GError *error, gpointer user)
{
    TaskView *view = user;
    view->ask = NULL;
    text_replace_with_copy(&view->trouble, error ? error->message : NULL);
    console_queue_redraw(view->console);
    if (error)
        return;

    const TaskLogResult piece = task_log_result(result);
    gint64 before = view->offset;
    if (piece.given.text)
        pager_append(view->pager, piece.text, strlen(piece.text));
    view->offset = MAX(WIRE_OR(piece, offset, before), before);
    view->ended = piece.end;

    /* More than one chunk may be waiting. */
    if (!view->ended && view->offset > before)
        request_more_log(view);
}

static void request_more_log(TaskView *view)
{
    if (view->ask || view->ended)
        return;
    json_t *params =
        json_pack("{s:s,s:I}", "task", view->subject.id, "offset", (json_int_t)view->offset);
    view->ask = cluster_call(console_current_cluster(view->console), view->subject.node,
                             "task.log", params, DEADLINE, on_log, view);
}

static ModelObject *task_view_get_task(gpointer data)
{
    const TaskView *view = data;
    return inventory_ref_resolve(&view->subject, console_inventory(view->console));
}

static bool is_child(const ModelObject *object, gpointer data)
{
    const TaskView *view = data;
    const ModelTask *task = (const ModelTask *)object;
    if (!task->parent || !task_has_parent(task, (const ModelTask *)task_view_get_task(data)))
        return false;

    return task_is_not_paired_migration_target(object, console_inventory(view->console));
}

static gpointer task_view_open(Console *console, const InventoryRef *subject)
{
    TaskView *view = g_new(TaskView, 1);
    *view = (TaskView){console, *subject, pager_new(true)};
    view->children =
        table_new(console_inventory(console), &(TableSetup){.kind = OBJECT_TASK,
                                                            .columns = "node what how",
                                                            .sort = "created",
                                                            .scope = is_child,
                                                            .user = view});

    request_more_log(view);
    return view;
}

static void task_view_close(gpointer data)
{
    TaskView *view = data;
    cluster_call_cancel(&view->ask);
    table_free(view->children);
    pager_free(view->pager);
    g_free(view->trouble);
    g_free(view);
}

/* Draws the header with the task's full result. Returns the number of rows used. */
static int draw_header(const TaskView *view, const ModelTask *task, Screen *screen, Box box)
{
    char how[2048];
    Role role;
    Glyph glyph = cell_task_glyph(task, &role);
    const ModelNode *node = model_node_at(console_inventory(view->console), task->base.node);
    g_autofree char *title = task_title(task);
    const char *from = UNITS_TIMESTAMP(isnan(task->started) ? task->created : task->started);
    task_format_status(task, how, sizeof how);

    int left = box.column + 2;
    draw_glyph(screen, box.row, box.column, role, glyph);
    draw_text(screen, box.row, left, box.columns - 4, ROLE_TITLE, title);
    draw_printf(screen, box.row + 1, left, box.columns - 4, ROLE_TEXT, "on %s, by %s, %s",
                node ? node->name : "?", task->owner ? task->owner : "?", from);

    bool runs = isnan(task->ended) && task->progress >= 0;
    int column = runs ? 23 : 2, row = 2;
    if (runs)
        gauge_draw(screen, box.row + row, left, 20, task->progress);

    g_autofree char *outcome = g_strcmp0(task->state, "done") == 0 ? task_outcome(task) : NULL;
    g_autofree char *text = outcome ? g_strdup_printf("%s; %s", outcome, how) : g_strdup(how);
    Box result = {box.row, box.column + column, runs ? 3 : box.rows / 2,
                  box.columns - column - 1};
    row += dialog_draw_error_text(screen, result, row, role, text);
    return MAX(MIN(row, result.rows), 3);
}

/* Leaves a third of the box to the log. Returns the number of rows used. */
static int draw_children(const TaskView *view, Screen *screen, Box box)
{
    if (table_total_count(view->children) == 0)
        return 0;

    box.rows = MIN(table_preferred_height(view->children), box.rows * 2 / 3);
    if (box.rows < CHILDREN_ROWS_MIN)
        return 0;

    table_draw(view->children, screen, box);
    return box.rows + 1;
}

static void task_draw(gpointer data, Screen *screen, Box box)
{
    TaskView *view = data;
    const ModelTask *task = (const ModelTask *)task_view_get_task(view);
    int head = 1 + (task ? draw_header(view, task, screen, box) : 1);
    if (!task)
        draw_text(screen, box.row, box.column + 2, box.columns - 4, ROLE_DIM,
                  "this task's record is gone");

    head += draw_children(view, screen,
                          (Box){box.row + head, box.column, box.rows - head, box.columns});

    Box log = {box.row + head, box.column, box.rows - head, box.columns - 2};
    if (view->trouble)
        draw_text(screen, log.row, box.column + 2, box.columns - 4, ROLE_ERROR, view->trouble);
    else if (pager_is_empty(view->pager))
        draw_text(screen, log.row, box.column + 2, box.columns - 4, ROLE_DIM,
                  view->ended ? "it wrote no log" : "no log yet");
    else
        pager_draw(view->pager, screen, log);
}

/* Task updates carry the log's size; fetch more when it has grown or the task has ended. */
static void task_tick(gpointer data)
{
    TaskView *view = data;
    const ModelTask *task = (const ModelTask *)task_view_get_task(view);
    if (task && (task->log_size > view->offset || !isnan(task->ended)))
        request_more_log(view);
}

/* Returns the action that repeats a failed task on its guest, or NULL. */
static const Action *find_retry_action(TaskView *view, ModelObject **guest)
{
    const ModelTask *task = (const ModelTask *)task_view_get_task(view);
    if (!task || !task->error || !task->object)
        return NULL;

    *guest = model_find_object(console_inventory(view->console), task->base.node, OBJECT_GUEST,
                               task->object);
    if (!*guest || ((const ModelGuest *)*guest)->name != task->name)
        return NULL;

    for (const Action *action = actions(); action->name; action++)
        if (g_strcmp0(action->method, task->method) == 0 && action_applies_to(action, *guest) &&
            (action->command != DO_NONE || g_str_equal(action->name, action->method)) &&
            action->act != GUEST_ACTION_DELETE)
            return action;
    return NULL;
}

/* Beyond the first and the last child, the arrows scroll the log. */
static bool handle_key_of_children(const TaskView *view, Key key)
{
    const ModelObject *child = table_object_at_cursor(view->children);
    if (!child || pager_is_prompting(view->pager))
        return false;

    if (key == K_ENTER) {
        console_open_object(view->console, child);
        return true;
    }

    if (key == K_UP || key == 'k')
        table_move_cursor(view->children, TABLE_UP);
    else if (key == K_DOWN || key == 'j')
        table_move_cursor(view->children, TABLE_DOWN);
    return table_object_at_cursor(view->children) != child;
}

static bool task_handle_key(gpointer data, Key key)
{
    TaskView *view = data;
    ModelObject *guest = NULL;
    if (handle_key_of_children(view, key))
        return true;
    if (pager_handle_key(view->pager, key))
        return true;

    const Action *retry = key == 'R' ? find_retry_action(view, &guest) : NULL;
    if (!retry)
        return false;

    g_autoptr(GPtrArray) targets = object_to_array(guest);
    console_dispatch_action(view->console, retry, targets);
    return true;
}

static const char *const *task_key_hints(gpointer data)
{
    static const char *const retry[] = {"R", "try again", NULL};
    static const char *const open[] = {"Enter", "open the child", NULL};
    static const char *const both[] = {"Enter", "open the child", "R", "try again", NULL};
    const TaskView *view = data;
    ModelObject *guest;
    const bool can_retry = find_retry_action(data, &guest) != NULL;

    if (table_total_count(view->children) > 0)
        return can_retry ? both : open;
    return can_retry ? retry : NULL;
}

static bool task_handle_click(gpointer data, int row, int column)
{
    const TaskView *view = data;
    return table_total_count(view->children) > 0 &&
           table_handle_click(view->children, row, column);
}

static void task_append_status(gpointer data, GString *out)
{
    const TaskView *view = data;
    g_string_append_printf(out, " %s", view->subject.id);
    pager_append_status(view->pager, out);
}

const ViewClass view_task = {.name = "task",
                             .title = "Task",
                             .open = task_view_open,
                             .close = task_view_close,
                             .draw = task_draw,
                             .handle_key = task_handle_key,
                             .handle_click = task_handle_click,
                             .key_hints = task_key_hints,
                             .tick = task_tick,
                             .append_status = task_append_status,
                             .object = task_view_get_task};
