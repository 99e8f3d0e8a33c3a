#include "tui/view/table_view.h"

#include "tui/app/shared_settings.h"
#include "tui/view/page.h"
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

static void describe_fields(Page *page, const Model *model, const ModelObject *object)
{
    const ModelField *field = model_fields((ObjectKind)object->kind);
    for (; field->name; field++) {
        char value[512];
        model_field_format(model, field, object, value, sizeof value);
        if (strcmp(value, "-") != 0)
            page_fact(page, field->title, value);
    }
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
    if (!object) {
        panel_say_empty(screen, box, "The selected row is shown here.");
        return;
    }
    g_autoptr(Page) page = page_new(screen_glyphs(screen));
    describe_fields(page, model, object);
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
        panel_say_empty(screen, panel_draw(screen, box, &(Panel){.title = "Charts"}),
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
