/* Recent activity of the displayed objects, drawn beside a row or below a short list. */
#include "tui/app/frame.h"

#include "backend/base/each.h"
#include "tui/app/console_private.h"
#include "tui/app/summary/charts.h"
#include "tui/app/summary/guest_details.h"
#include "tui/model/match.h"
#include "tui/model/units.h"
#include "tui/widget/cell.h"
#include "tui/widget/panel.h"

#include <string.h>

enum { RELATED_MAX = 12, CHARTED_NODES = 4, CHART_ROWS = 14, NARROW = 100 };

static bool is_backup_task(const ModelObject *object, gpointer model)
{
    const char *method = ((const ModelTask *)object)->method;
    return method && g_str_has_prefix(method, "backup.");
}

static bool is_running(const ModelObject *object, gpointer model)
{
    return ((const ModelGuest *)object)->state == GUEST_STATE_RUNNING;
}

static bool is_event_about_node(const ModelObject *object, gpointer model)
{
    const char *about = ((const ModelEvent *)object)->object;
    return !about || !strchr(about, '/');
}

static bool is_storage_related_task(const ModelObject *object, gpointer model)
{
    static const char *const words[] = {"storage", "volume",   "image",
                                        "disk",    "snapshot", "replica"};
    const char *method = ((const ModelTask *)object)->method;
    for (size_t i = 0; method && i < G_N_ELEMENTS(words); i++)
        if (strstr(method, words[i]))
            return true;
    return false;
}

static Chart make_node_disk_io_chart(const ModelNode *node)
{
    return chart_of_disk(node->disk_read, node->disk_write);
}

static Chart make_node_traffic_chart(const ModelNode *node)
{
    return chart_for_network_traffic(node->net_in, node->net_out);
}

/* One or two tables. Above them is a chart for each of the first nodes, if one tells something
 * about the section. */
static const struct {
    Chart (*chart)(const ModelNode *node);
    const char *titles[2];
    TableSetup tables[2];
} panels[SECTION_COUNT + 1] = {
    [SECTION_STORAGE] = {make_node_disk_io_chart,
                         {"Guests by disk I/O", "Latest storage tasks"},
                         {{OBJECT_GUEST, "name node disk trend disk_read disk_write disk_ops",
                           "-disk", is_running, .empty = "No guest is running."},
                          {OBJECT_TASK, "created node what how", "-created",
                           is_storage_related_task, .empty = "None has run yet."}}},
    [SECTION_NETWORK] = {make_node_traffic_chart,
                         {"Guests by traffic"},
                         {{OBJECT_GUEST, "id name node net trend net_in net_out addresses",
                           "-net", is_running, .empty = "No guest is running."}}},
    [SECTION_BACKUP] = {NULL,
                        {"Guests by last backup", "Latest backup tasks"},
                        {{OBJECT_GUEST, "name node backup replica snapshots ha", "-backup",
                          .empty = "No guests yet."},
                         {OBJECT_TASK, "created node what how", "-created", is_backup_task,
                          .empty = "None has run yet."}}},
    [SECTION_CLUSTER] = {NULL,
                         {"Latest events of the nodes"},
                         {{OBJECT_EVENT, "time severity node text", "-time",
                           is_event_about_node, .empty = "Nothing has happened yet."}}},
};

typedef struct Activity {
    Section section;
    Table *tables[2];
    GuestDetails *extras;
    ChartHistory *histories[CHARTED_NODES]; /* by node index; NULL for an unreachable node */
} Activity;

bool section_has_activity_panel(Section section)
{
    return panels[section].titles[0] != NULL;
}

void activity_panel_free(Activity *activity)
{
    for (size_t i = 0; i < G_N_ELEMENTS(activity->tables); i++)
        table_free(activity->tables[i]);
    for (size_t i = 0; i < CHARTED_NODES; i++)
        chart_history_free(activity->histories[i]);
    guest_details_free(activity->extras);
    g_free(activity);
}

static Box nth_column_of_box(Box box, int index, int count)
{
    int left = box.columns * index / count;
    return (Box){box.row, box.column + left, box.rows,
                 box.columns * (index + 1) / count - left};
}

static void draw_node_chart(Console *console, guint index, Box box)
{
    const ModelNode *node = model_node_at(console_inventory(console), index);
    ChartHistory **history = &console->priv->activity->histories[index];
    if (!node || !is_owning_node_connected(console_inventory(console), &node->base)) {
        g_clear_pointer(history, chart_history_free);
        if (node)
            panel_draw_placeholder(
                console->screen,
                panel_draw(console->screen, box, &(Panel){.title = node->name}), "no data");
        return;
    }

    if (!*history && node->ready)
        *history = chart_history_new(console, inventory_ref_from_object(&node->base));

    Chart chart = panels[console->priv->activity->section].chart(node);
    g_autofree char *label = g_strjoin(": ", node->name, chart.label, NULL);
    chart.label = label;
    (void)charts_draw(console, box, &chart, 1, &(ChartSource){*history, 1}, *history != NULL);
}

static void draw_table(Console *console, int index, Box box)
{
    Activity *self = console->priv->activity;
    if (!self->tables[index])
        self->tables[index] =
            table_new(console_inventory(console), &panels[self->section].tables[index]);

    const Panel panel = {.title = panels[self->section].titles[index]};
    table_draw_with_flags(self->tables[index], console->screen,
                          panel_draw(console->screen, box, &panel), TABLE_NO_CURSOR);
    guest_details_fetch_for_columns(self->extras, self->tables[index]);
}

/* Stacks the charts above one table. */
static void draw_narrow_panel(Console *console, int nodes, int table, Box box)
{
    const int rows = box.rows / 2 / MAX(nodes, 1);
    for (int i = 0; rows >= CHART_ROWS_MIN && i < nodes; i++) {
        draw_node_chart(console, (guint)i, (Box){box.row, box.column, rows, box.columns});
        box.row += rows;
        box.rows -= rows;
    }
    draw_table(console, table, box);
}

void activity_draw_panel(Console *console, Section section, Box box)
{
    if (!console->priv->activity || console->priv->activity->section != section) {
        g_clear_pointer(&console->priv->activity, activity_panel_free);
        console->priv->activity = g_new(Activity, 1);
        *console->priv->activity = (Activity){section, .extras = guest_details_new(console)};
    }

    const bool has_charts = panels[section].chart != NULL;
    const int nodes =
        has_charts ? (int)MIN(model_node_count(console_inventory(console)), CHARTED_NODES) : 0;
    const int tables = panels[section].titles[1] ? 2 : 1;
    const Box above = {box.row, box.column, has_charts ? MIN(box.rows / 2, CHART_ROWS) : 0,
                       box.columns};
    const Box below = {box.row + above.rows, box.column, box.rows - above.rows, box.columns};
    if (box.columns < NARROW) {
        draw_narrow_panel(console, nodes, tables - 1, box);
        return;
    }

    for (int i = 0; i < nodes; i++)
        draw_node_chart(console, (guint)i, nth_column_of_box(above, i, nodes));
    for (int i = 0; i < tables; i++)
        draw_table(console, i, nth_column_of_box(below, i, tables));
}

static int compare_newest_first(gconstpointer a, gconstpointer b)
{
    double newer = (*(ModelEvent *const *)b)->time - (*(ModelEvent *const *)a)->time;
    return (newer > 0) - (newer < 0);
}

void activity_show_events_about_object(const Model *model, const char *name, Page *out)
{
    g_autoptr(GPtrArray) related = g_ptr_array_new();
    PTR_EACH (ModelEvent, event, model_get_objects_of_kind(model, OBJECT_EVENT))
        if (event->text &&
            (g_strcmp0(event->object, name) == 0 ||
             (strstr(event->text, name) && match_words(name, event->text) >= MATCH_WORDS)))
            g_ptr_array_add(related, event);
    g_ptr_array_sort(related, compare_newest_first);

    if (related->len)
        page_add_section_heading(out, "Latest events");
    for (guint i = 0; i < MIN(related->len, RELATED_MAX); i++) {
        const ModelEvent *event = related->pdata[i];
        page_add_label_and_value(out, UNITS_TIMESTAMP(event->time), event->text);
    }
}
