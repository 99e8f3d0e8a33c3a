/* Prints the dashboard once, as plain text. Scripts read its lines, so it describes problems
 * itself instead of using model/issues.h. */
#include "backend/base/text.h"
#include "backend/wire/event_codes.h"
#include "backend/wire/message.h"
#include "tui/cluster/cluster.h"
#include "tui/model/task_text.h"
#include "tui/model/units.h"
#include "tui/screen/text.h"
#include "tui/view/home/dashboard_data.h"
#include "tui/view/views.h"
#include "tui/widget/cell.h"

#include <math.h>
#include <stdio.h>
#include <string.h>

enum { GUESTS = 20, TASKS = 10, ERRORS_MAX = 5, ERROR_AGE = 600 /* s */ };

typedef struct {
    GMainLoop *loop;
    Cluster *cluster;
} PlainDashboard;

static void on_cluster_changed(Cluster *cluster, guint node, gpointer user)
{
    const PlainDashboard *plain = user;
    if (plain->cluster && cluster_inventory_is_loaded(plain->cluster))
        g_main_loop_quit(plain->loop);
}

/* Not interactive: prints any prompt and declines it. */
static void decline_connection_prompt(Cluster *cluster, guint node, gpointer user)
{
    Connection *connection = cluster_get_node_connection(cluster, node);
    if (connection && connection_pending_prompt(connection)) {
        g_printerr("gantry: %s: %s\n", connection_pending_prompt(connection)->title,
                   connection_pending_prompt(connection)->instruction);
        connection_answer_prompt(connection, NULL);
    }
}

static gboolean on_deadline(gpointer loop)
{
    g_main_loop_quit(loop);
    return G_SOURCE_CONTINUE; /* the caller removes the timer */
}

/* Returns the column's heading, and then its cells. */
static GPtrArray *format_column(const Model *model, ObjectKind kind, const ModelField *field,
                                const GPtrArray *objects, guint rows)
{
    GPtrArray *cells = g_ptr_array_new_with_free_func(g_free);
    g_ptr_array_add(cells, g_strdup(field->title));

    for (guint row = 0; row < rows; row++) {
        char text[256];
        if (kind == OBJECT_NODE && g_str_equal(field->name, "state"))
            cell_format_node_state(objects->pdata[row], text, sizeof text);
        else
            model_field_format_value(model, field, objects->pdata[row], text, sizeof text);
        g_ptr_array_add(cells, text_sanitize(text));
    }
    return cells;
}

/* The column grows to its longest cell. */
static void append_column(GString **lines, const GPtrArray *cells, const ModelField *field)
{
    int width = field->width;
    PTR_EACH (const char, cell, cells)
        width = MAX(width, text_display_width(cell, true));

    PTR_EACH (const char, cell, cells) {
        const int spaces = width - text_display_width(cell, true);
        const int before = model_field_is_number(field) ? spaces : 0;
        g_string_append_printf(lines[EACH_INDEX(cell)], "%*s%s%*s  ", before, "", cell,
                               spaces - before, "");
    }
}

static void print_table(const Model *model, ObjectKind kind, const char *columns,
                        const GPtrArray *objects, guint most)
{
    const guint rows = MIN(objects->len, most);
    g_autofree GString **lines = g_new0(GString *, rows + 1);
    for (guint i = 0; i <= rows; i++)
        lines[i] = g_string_new(NULL);

    const ModelField *fields = model_fields_for_object_kind(kind);
    g_auto(GStrv) names = g_strsplit(columns, " ", -1);
    for (int i = 0; names[i]; i++) {
        const ModelField *field = &fields[model_find_field_index(kind, names[i])];
        g_autoptr(GPtrArray) cells = format_column(model, kind, field, objects, rows);
        append_column(lines, cells, field);
    }

    printf("\n");
    for (guint i = 0; i <= rows; i++) {
        g_autofree char *line = g_string_free(lines[i], FALSE);
        printf("%s\n", g_strchomp(line));
    }
}

G_GNUC_PRINTF(3, 4)
static void add_problem(GPtrArray *problems, bool is_error, const char *format, ...)
{
    g_autofree char *text = TEXT_FROM_ARGUMENTS(format);
    g_ptr_array_add(problems, g_strconcat(is_error ? "ERROR " : "WARNING ", text, NULL));
}

static bool has_driver_alarm(const Model *model, const ModelNode *node)
{
    PTR_EACH (const ModelAlarm, alarm, model_get_objects_of_kind(model, OBJECT_ALARM))
        if (alarm->base.node == node->base.node && g_str_has_prefix(alarm->base.id, "driver/"))
            return true;
    return false;
}

static void add_node_problem(GPtrArray *problems, const Model *model, const ModelNode *node)
{
    const char *reason = model_node_why_disconnected(node);
    bool down = node->connection == MODEL_CONNECTION_DOWN ||
                node->connection == MODEL_CONNECTION_FAILED;
    const char *age = UNITS_DURATION((double)(wire_now_unix_seconds() - node->heard));

    if (down && node->heard > 0)
        add_problem(problems, true, "node %s was lost %s ago: %s", node->name, age, reason);
    else if (down)
        add_problem(problems, true, "node %s is unreachable: %s", node->name, reason);
    else if (model_node_is_unresponsive(node))
        add_problem(problems, false, "node %s has been silent for %s: its metrics are stale",
                    node->name, age);
    else if (node->connection == MODEL_CONNECTION_UP && node->drivers &&
             !has_driver_alarm(model, node))
        add_problem(problems, false, "node %s: %s", node->name, node->drivers);
}

/* Checks whether the event marks the start of an alarm. An alarm is shown only while it lasts
 * (the agent's core/alarms.h). */
static bool is_alarm_event(const Model *model, const ModelEvent *event)
{
    if (event->code)
        return g_str_equal(event->code, EVENT_CODE_ALARM_RAISED);

    /* It was logged before 0.4.0: look for the active alarm, or the event that ends it. */
    PTR_EACH (const ModelAlarm, alarm, model_get_objects_of_kind(model, OBJECT_ALARM))
        if (alarm->base.node == event->base.node &&
            fabs((double)alarm->since - event->time) < 2)
            return true;
    PTR_EACH (const ModelEvent, end, model_get_objects_of_kind(model, OBJECT_EVENT))
        if (end->base.node == event->base.node && end->time >= event->time && end->text &&
            g_str_has_prefix(end->text, "over: ") &&
            g_strcmp0(end->text + strlen("over: "), event->text) == 0)
            return true;
    return false;
}

/* Adds recent error events, even if the problem is over. */
static void add_recent_error_events(GPtrArray *problems, const Model *model)
{
    const GPtrArray *events = model_get_objects_of_kind(model, OBJECT_EVENT);
    double now = wall_clock_seconds();
    guint added = 0;
    for (guint i = events->len; i-- > 0 && added < ERRORS_MAX;) {
        const ModelEvent *event = events->pdata[i];
        const ModelNode *node = model_node_at(model, event->base.node);
        if (g_strcmp0(event->severity, "error") != 0 || !(now - event->time < ERROR_AGE) ||
            is_alarm_event(model, event))
            continue;

        const char *age = UNITS_DURATION(MAX(now - event->time, 0));
        add_problem(problems, false, "%s: %s (%s ago)", node ? node->name : "?",
                    event->text ? event->text : "-", age);
        added++;
    }
}

/* Prints lost nodes, unresponsive drivers, alarms and recent errors. Sorting the lines puts
 * ERROR before WARNING. */
static void print_problems(const Model *model)
{
    g_autoptr(GPtrArray) problems = g_ptr_array_new_with_free_func(g_free);
    double now = wall_clock_seconds();
    PTR_EACH (const ModelNode, node, model_get_objects_of_kind(model, OBJECT_NODE))
        add_node_problem(problems, model, node);
    PTR_EACH (const ModelAlarm, alarm, model_get_objects_of_kind(model, OBJECT_ALARM)) {
        const ModelNode *node = model_node_at(model, alarm->base.node);
        const char *age = UNITS_DURATION(alarm->since > 0 ? now - (double)alarm->since : NAN);
        add_problem(problems, g_strcmp0(alarm->severity, "error") == 0, "%s: %s (for %s)",
                    node ? node->name : "?",
                    alarm->text ? alarm->text : model_object_get_id(&alarm->base), age);
    }
    add_recent_error_events(problems, model);

    g_ptr_array_sort(problems, wire_compare_strings);
    PTR_EACH (const char, problem, problems) {
        g_autofree char *clean = text_sanitize(problem);
        printf("%s\n", clean);
    }
}

static int compare_busiest_first(gconstpointer a, gconstpointer b)
{
    const ModelGuest *x = *(ModelGuest *const *)a, *y = *(ModelGuest *const *)b;
    if (x->cpu != y->cpu)
        return x->cpu > y->cpu ? -1 : 1;
    return (x->base.number > y->base.number) - (x->base.number < y->base.number);
}

/* Running tasks come first. */
static int compare_newest_first(gconstpointer a, gconstpointer b)
{
    const ModelTask *x = *(ModelTask *const *)a, *y = *(ModelTask *const *)b;
    bool x_runs = isnan(x->ended), y_runs = isnan(y->ended);
    double later = x_runs ? x->created - y->created : x->ended - y->ended;

    if (x_runs != y_runs)
        return y_runs - x_runs;
    if (later != 0)
        return later > 0 ? -1 : 1;
    return strcmp(y->base.id, x->base.id);
}

static void print_totals(const Cluster *cluster)
{
    const Model *model = cluster_get_inventory_model(cluster);
    const ModelCounts counts = model_count_cluster_objects(model);
    const Totals totals = sum_node_totals(model);

    printf("%s: ", cluster_name(cluster));
    if (counts.cluster_size)
        printf("%s %d/%d, ", counts.quorate ? "quorate" : "not quorate", counts.members,
               counts.cluster_size);
    printf("%u of %u nodes, %u guests (%u running, %u stopped), %u alarms, %u tasks\n",
           counts.nodes_ready, counts.nodes, counts.guests, counts.running, counts.stopped,
           counts.alarms, counts.tasks);
    printf("cpu %.1f of %.0f processors, memory %s of %s\n", totals.cpu_busy, totals.cpus,
           UNITS_BYTES(totals.memory_used), UNITS_BYTES(totals.memory));
}

static void print_dashboard(const Cluster *cluster)
{
    const Model *model = cluster_get_inventory_model(cluster);
    const GPtrArray *guests = model_get_objects_of_kind(model, OBJECT_GUEST);
    g_autoptr(GPtrArray) busiest = g_ptr_array_new(), tasks = g_ptr_array_new();
    PTR_EACH (ModelGuest, guest, guests)
        if (guest->state == GUEST_STATE_RUNNING && !isnan(guest->cpu))
            g_ptr_array_add(busiest, guest);
    g_ptr_array_sort(busiest, compare_busiest_first);
    PTR_EACH (ModelObject, task, model_get_objects_of_kind(model, OBJECT_TASK))
        if (task_is_not_paired_migration_target(task, (gpointer)model))
            g_ptr_array_add(tasks, task);
    g_ptr_array_sort(tasks, compare_newest_first);

    print_totals(cluster);
    print_problems(model);
    print_table(model, OBJECT_NODE, "name state cpu mem disk load guests boot",
                model_get_objects_of_kind(model, OBJECT_NODE), G_MAXUINT);
    if (guests->len)
        print_table(model, OBJECT_GUEST, "id name node state cpu mem_used mem_max addresses",
                    guests->len <= GUESTS ? guests : busiest, GUESTS);
    if (tasks->len)
        print_table(model, OBJECT_TASK, "created state what owner", tasks, TASKS);
}

gboolean console_print_dashboard(const ConsoleOptions *options)
{
    static const ClusterEvents events = {decline_connection_prompt, on_cluster_changed};
    gboolean whole = TRUE;
    for (guint i = 0; i < options->cluster_count; i++) {
        PlainDashboard plain = {.loop = g_main_loop_new(NULL, FALSE)};
        plain.cluster =
            cluster_new(&options->clusters[i], options->ssh_config, FALSE, &events, &plain);
        guint timer = g_timeout_add_seconds(CONSOLE_PLAIN_DEADLINE, on_deadline, plain.loop);
        if (!cluster_inventory_is_loaded(plain.cluster))
            g_main_loop_run(plain.loop);
        (void)g_source_remove(timer);

        const ModelCounts counts =
            model_count_cluster_objects(cluster_get_inventory_model(plain.cluster));
        whole = whole && counts.nodes_ready == counts.nodes;
        if (i)
            printf("\n");
        print_dashboard(plain.cluster);

        cluster_free(g_steal_pointer(&plain.cluster));
        g_main_loop_unref(plain.loop);
    }
    return whole;
}
