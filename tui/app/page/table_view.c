#include "tui/app/page/table_view.h"

#include "tui/app/page/page.h"
#include "tui/app/shared_settings.h"
#include "tui/model/units.h"
#include "tui/model/verbs.h"
#include "tui/widget/panel.h"

#include <string.h>

gpointer table_view_open(Console *console, const TableSetup *setup)
{
    TableView *view = g_new0(TableView, 1);
    const char *columns = console_layout(console, setup->kind, "columns");
    view->console = console;
    view->table = table_new(console_model(console), setup);
    view->preview = pager_new(false);
    view->summary = object_summary_new(console);
    if (!columns)
        columns = shared_columns(console, setup->kind);
    if (columns)
        table_set_columns(view->table, columns);
    table_set_sort_text(view->table, console_layout(console, setup->kind, "sort"));
    return view;
}

void table_view_close(gpointer data)
{
    TableView *view = data;
    table_free(view->table);
    pager_free(view->preview);
    object_summary_free(view->summary);
    g_free(view);
}

static void describe_task(Page *page, const Model *model, const ModelTask *task)
{
    char text[1024];
    const ModelNode *node = model_node(model, task->base.node);
    task_format_title(task, text, sizeof text);
    page_fact(page, "Task", text);
    task_format_status(task, text, sizeof text);
    page_fact_in(page, task->error ? ROLE_ERROR : ROLE_TEXT, "Result", text);
    page_fact(page, "Node", node ? node->name : NULL);
    page_fact(page, "By", task->owner);
    units_when(task->created, (double)g_get_real_time() / G_USEC_PER_SEC, text, sizeof text);
    page_fact(page, "Time", text);
    page_section(page, NULL);
    page_line(page, ROLE_DIM, "Enter shows its log.");
}

void table_view_detail(gpointer data, Screen *screen, Box box)
{
    TableView *view = data;
    const Model *model = console_model(view->console);
    const ModelObject *object = table_current(view->table);
    if (object && (object->kind == OBJECT_GUEST || object->kind == OBJECT_NODE)) {
        bool nothing_below = box.row + box.rows >= screen_rows(screen) - 1;
        object_summary_draw_detail(view->summary, object, box, nothing_below);
        return;
    }
    box = panel_draw(screen, box, &(Panel){.title = "Details"});
    if (!object || object->kind != OBJECT_TASK) {
        panel_draw_placeholder(screen, box, "The selected row is shown here.");
        return;
    }
    g_autoptr(Page) page = page_new(screen_glyphs(screen));
    describe_task(page, model, (const ModelTask *)object);
    page_show(page, view->preview);
    box.columns--;
    pager_draw(view->preview, screen, box);
}

void table_view_below(gpointer data, Screen *screen, Box box)
{
    TableView *view = data;
    const ModelObject *object = table_current(view->table);
    if (object)
        object_summary_draw_charts(view->summary, object, box);
    else
        panel_draw_placeholder(screen, panel_draw(screen, box, &(Panel){.title = "Charts"}),
                               "The charts of the selected row are shown here.");
}

void table_view_draw(gpointer data, Screen *screen, Box box)
{
    TableView *view = data;
    table_draw(view->table, screen, box);
}

Table *table_view_table(gpointer data)
{
    const TableView *view = data;
    return view->table;
}
