/* The dashboard: the verdict first, then the nodes, storage, protection and load. Tab moves the
 * focus from panel to panel. */
#include "tui/app/core/core.h"

#include "backend/base/text.h"
#include "backend/wire/message.h"
#include "tui/app/issue_list.h"
#include "tui/app/shared_settings.h"
#include "tui/app/summary/charts.h"
#include "tui/view/home/get_started.h"
#include "tui/view/home/home_layout.h"
#include "tui/view/home/verdict.h"
#include "tui/view/views.h"
#include "tui/widget/panel.h"

#include <math.h>

enum {
    FRAME = 2,
    FEW_GUESTS = 4,
    STORAGE_HEADINGS_FROM = 56, /* columns of its panel */
    ALL_CHARTS_FROM = 120,      /* columns */
};

typedef struct {
    Console *console;
    Table *tables[HOME_CURSORS]; /* per panel; NULL except for nodes and storage */
    char *node_columns;          /* the configured ones that are in effect, or NULL */
    GPtrArray *histories;        /* metrics history per node; NULL until the node replies */
    DashboardData facts;
    Verdict verdict;
    OnboardingPanel started;
    HomePanel focus;
    bool chosen;            /* the user has moved the focus */
    Box boxes[HOME_PANELS]; /* as last drawn */
} Dashboard;

static gpointer dashboard_open(Console *console, const InventoryRef *subject)
{
    Model *model = console_inventory(console);
    const TableSetup setups[HOME_CURSORS] = {
        [HOME_NODES] = {OBJECT_NODE,
                        "name state cpu mem guests mem_free mem_promised load boot net updates "
                        "kernel",
                        "name", .gauges = "cpu mem"},
        [HOME_STORAGE] = {OBJECT_STORAGE, "id node full free total state", "-full",
                          model_storage_is_not_shared_dup, model, .gauges = "full",
                          .essential = "node full", .minor = "free total state",
                          .empty = "No storage yet. 4 shows how to add one."},
    };

    Dashboard *view = g_new0(Dashboard, 1);
    view->console = view->facts.console = view->verdict.console = console;
    view->started.facts = &view->facts;
    view->focus = HOME_NODES;
    for (guint i = HOME_NODES; i <= HOME_STORAGE; i++)
        view->tables[i] = table_new(model, &setups[i]);
    view->histories = g_ptr_array_new_with_free_func((GDestroyNotify)chart_history_free);
    return view;
}

static void dashboard_reenter(gpointer data)
{
    Dashboard *view = data;

    view->chosen = false;
    verdict_select_worst(&view->verdict);
    if (view->verdict.selected)
        view->focus = HOME_VERDICT;
}

static void dashboard_close(gpointer data)
{
    Dashboard *view = data;
    for (guint i = 0; i < HOME_CURSORS; i++)
        table_free(view->tables[i]);
    g_ptr_array_unref(view->histories);
    dashboard_data_clear(&view->facts);
    verdict_clear(&view->verdict);
    g_free(view->node_columns);
    g_free(view);
}

/* Fetches a node's metrics history when the node first answers. */
static void sync_node_metric_histories(const Dashboard *view)
{
    const Model *model = console_inventory(view->console);
    if (view->histories->len != model_node_count(model))
        g_ptr_array_set_size(view->histories, (gint)model_node_count(model));

    for (guint i = 0; i < view->histories->len; i++) {
        const ModelNode *node = model_node_at(model, i);
        if (!node)
            g_clear_pointer(&view->histories->pdata[i], chart_history_free);
        else if (!view->histories->pdata[i] && node->connection == MODEL_CONNECTION_UP &&
                 node->ready)
            view->histories->pdata[i] =
                chart_history_new(view->console, inventory_ref_from_object(&node->base));
    }
}

static void draw_charts(const Dashboard *view, Box box)
{
    const Model *model = console_inventory(view->console);
    ChartSource sources[MODEL_NODES_MAX];
    guint count = 0;
    const Totals totals = sum_node_totals(model);
    for (guint i = 0; i < view->histories->len && count < MODEL_NODES_MAX; i++) {
        const ModelNode *node = model_node_at(model, i);
        if (node && view->histories->pdata[i] && node->connection == MODEL_CONNECTION_UP)
            sources[count++] = (ChartSource){view->histories->pdata[i],
                                             (float)(MAX(node->cpus, 0) / MAX(totals.cpus, 1))};
    }

    Chart charts[] = {
        chart_for_percent_series(
            "CPU", CHART_CPU, totals.cpus > 0 ? 100 * totals.cpu_busy / totals.cpus : NAN, 100),
        chart_of_byte_usage("Memory", CHART_MEMORY, count ? totals.memory_used : NAN,
                            totals.memory),
        chart_for_network_traffic(count ? totals.net_in : NAN, totals.net_out),
        chart_of_disk(count ? totals.disk_read : NAN, totals.disk_write),
    };
    if (totals.cpus > 0)
        g_snprintf(charts[0].full, sizeof charts[0].full, "%s of %.0f threads", charts[0].brief,
                   totals.cpus);

    const guint shown = box.columns >= ALL_CHARTS_FROM ? G_N_ELEMENTS(charts) : 2;
    (void)charts_draw(view->console, box, charts, shown, sources, count);

    /* Nothing may be louder than the error. */
    if (verdict_has_error(&view->verdict))
        draw_set_box_style(view->console->screen, box, ROLE_DIM);
}

static void draw_table(const Dashboard *view, Screen *screen, HomePanel panel)
{
    Table *table = view->tables[panel];
    const Box box = view->boxes[panel];
    const bool focused = view->focus == panel;
    const bool brief = panel == HOME_STORAGE && box.columns < STORAGE_HEADINGS_FROM;
    g_autoptr(GString) note = g_string_new(NULL);
    g_autoptr(GString) foot = g_string_new(NULL);

    table_draw_with_flags(table, screen, panel_inner_box(box),
                          (focused ? 0 : TABLE_NO_CURSOR) |
                              (brief ? TABLE_BRIEF : TABLE_QUIET));

    table_append_status(table, note);
    table_append_overflow_note(table, foot);
    if (panel == HOME_NODES && !view->boxes[HOME_STARTED].rows &&
        onboarding_panel_is_shown(&view->started))
        text_append_item(foot, "   ", "Get started: Shift-Tab");
    panel_draw(screen, box,
               &(Panel){panel == HOME_NODES ? "Nodes" : "Storage", note->str, ROLE_DIM,
                        foot->str, focused});
}

static void apply_configured_columns(Dashboard *view)
{
    const char *columns = shared_columns(view->console, OBJECT_NODE);
    if (g_strcmp0(columns, view->node_columns) == 0)
        return;

    text_replace_with_copy(&view->node_columns, columns);
    table_set_columns(view->tables[HOME_NODES], columns);
}

static void lay_out_panels(Dashboard *view, Box box)
{
    const guint guests =
        model_get_objects_of_kind(console_inventory(view->console), OBJECT_GUEST)->len;
    const bool has_steps = onboarding_panel_is_shown(&view->started);
    const bool has_issues = verdict_count_issues(&view->verdict) > 0;

    if (!view->chosen && has_issues)
        view->focus = HOME_VERDICT;
    else if (!view->chosen)
        view->focus = has_steps && !guests ? HOME_STARTED : HOME_NODES;
    else if (view->focus == HOME_VERDICT && !has_issues)
        view->focus = HOME_NODES;

    const int protection = home_measure_protection(box.columns);
    const bool is_storage_brief = box.columns - protection < STORAGE_HEADINGS_FROM;
    HomeSizes needs = {
        .verdict = verdict_count_rows(&view->verdict, box.columns),
        .nodes = FRAME + table_preferred_height(view->tables[HOME_NODES]),
        .storage =
            FRAME + table_preferred_height(view->tables[HOME_STORAGE]) - is_storage_brief,
        .protection = dashboard_count_protection_rows(&view->facts, protection),
        .started_first = view->focus == HOME_STARTED,
    };

    /* On a site that is in use, the first steps appear only when the user asks for them. */
    if (has_steps && (guests <= FEW_GUESTS || needs.started_first))
        needs.started = onboarding_panel_height();

    home_lay_out(box, &needs, view->boxes);
    if (!view->boxes[view->focus].rows)
        view->focus = HOME_NODES;
}

static void dashboard_draw(gpointer data, Screen *screen, Box box)
{
    Dashboard *view = data;
    const Box *boxes = view->boxes;
    issue_list_run_health_checks_if_due(view->console->attention);
    sync_node_metric_histories(view);
    dashboard_data_poll_if_due(&view->facts);
    apply_configured_columns(view);
    lay_out_panels(view, box);

    verdict_draw(&view->verdict, boxes[HOME_VERDICT], view->focus == HOME_VERDICT);
    if (boxes[HOME_STARTED].rows)
        onboarding_panel_draw(&view->started, screen, boxes[HOME_STARTED],
                              view->focus == HOME_STARTED);
    for (HomePanel panel = HOME_NODES; panel <= HOME_STORAGE; panel++)
        if (boxes[panel].rows)
            draw_table(view, screen, panel);
    if (boxes[HOME_PROTECTION].rows)
        dashboard_draw_protection(&view->facts, boxes[HOME_PROTECTION],
                                  view->focus == HOME_PROTECTION);
    draw_charts(view, boxes[HOME_CHARTS]);
}

static bool can_focus(const Dashboard *view, HomePanel panel)
{
    if (panel == HOME_VERDICT)
        return verdict_count_issues(&view->verdict) > 0;
    if (panel == HOME_STARTED)
        return onboarding_panel_is_shown(&view->started);
    return view->boxes[panel].rows > 0;
}

static bool dashboard_handle_key(gpointer data, Key key)
{
    Dashboard *view = data;
    if (view->focus == HOME_VERDICT && verdict_handle_key(&view->verdict, key))
        return true;
    if (view->focus == HOME_PROTECTION && key == K_ENTER) {
        g_autoptr(GPtrArray) none = g_ptr_array_new();
        console_dispatch_action(view->console, action_find("columns.protection"), none);
        return true;
    }

    if (key != K_TAB && key != K_BACK_TAB) {
        bool taken =
            view->focus == HOME_STARTED && onboarding_panel_handle_key(&view->started, key);
        /* Once the user moves the cursor, a new issue must not take the focus away. */
        view->chosen |= taken || list_handle_key(&(List){0}, 0, key);
        return taken;
    }

    for (int i = 0; i < HOME_CURSORS; i++) {
        view->focus = (view->focus + (key == K_TAB ? 1 : HOME_CURSORS - 1)) % HOME_CURSORS;
        if (can_focus(view, view->focus))
            break;
    }
    view->chosen = true;
    return true;
}

static bool dashboard_handle_click(gpointer data, int row, int column)
{
    Dashboard *view = data;
    for (HomePanel panel = 0; panel < HOME_PANELS; panel++) {
        if (!box_contains(view->boxes[panel], row, column) || panel == HOME_CHARTS)
            continue;
        if (panel == HOME_VERDICT || panel == HOME_PROTECTION) {
            console_open_view(view->console,
                              panel == HOME_VERDICT ? &view_problems : &view_backups, NULL);
            return false;
        }

        view->focus = panel;
        view->chosen = true;
        return panel == HOME_STARTED ? onboarding_panel_handle_click(&view->started, row)
                                     : table_handle_click(view->tables[panel], row, column);
    }
    return false;
}

static const char *const *dashboard_key_hints(gpointer data)
{
    static const char *const steps[] = {"Enter", "do it", "x", "hide this list", NULL};
    static const char *const protection[] = {"Enter", "each guest's protection", NULL};
    Dashboard *view = data;
    if (view->focus == HOME_PROTECTION)
        return protection;

    return view->focus == HOME_VERDICT   ? verdict_get_key_hints(&view->verdict)
           : view->focus == HOME_STARTED ? steps
                                         : NULL;
}

static char *dashboard_text_to_copy(gpointer data)
{
    const Dashboard *view = data;
    const Issue selected = issue_of(view->verdict.selected);
    return view->focus == HOME_VERDICT ? g_strdup(WIRE_OR(selected, text, NULL)) : NULL;
}

static Table *dashboard_table(gpointer data)
{
    const Dashboard *view = data;
    return view->tables[view->focus];
}

/* Returns the object that actions apply to. In the "Get started" panel that is the node. */
static ModelObject *dashboard_current_object(gpointer data)
{
    const Dashboard *view = data;
    if (view->focus == HOME_PROTECTION)
        return NULL;

    return view->focus == HOME_VERDICT ? issue_list_find_affected_object(
                                             view->console->attention, view->verdict.selected)
                                       : table_object_at_cursor(view->tables[HOME_NODES]);
}

const ViewClass view_dashboard = {.name = "dashboard",
                                  .title = "Home",
                                  .top = true,
                                  .own_panels = true,
                                  .where = IN_DASHBOARD | IN_CHARTS,
                                  .open = dashboard_open,
                                  .close = dashboard_close,
                                  .reenter = dashboard_reenter,
                                  .draw = dashboard_draw,
                                  .handle_key = dashboard_handle_key,
                                  .key_hints = dashboard_key_hints,
                                  .handle_click = dashboard_handle_click,
                                  .text_to_copy = dashboard_text_to_copy,
                                  .table = dashboard_table,
                                  .object = dashboard_current_object};
