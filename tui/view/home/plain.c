/* Prints the dashboard once, as plain text. */
#include "backend/base/text.h"
#include "backend/wire/message.h"
#include "tui/app/problem_feed.h"
#include "tui/cluster/cluster.h"
#include "tui/model/issues.h"
#include "tui/model/task_text.h"
#include "tui/model/units.h"
#include "tui/screen/text.h"
#include "tui/view/home/dashboard_data.h"
#include "tui/view/views.h"
#include "tui/widget/cell.h"

#include <math.h>
#include <stdio.h>
#include <string.h>

enum { GUESTS = 20, TASKS = 10 };

typedef struct {
    GMainLoop *loop;
    Cluster *cluster;
    bool is_late; /* the deadline has passed */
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

static gboolean on_deadline(gpointer user)
{
    PlainDashboard *plain = user;
    plain->is_late = true;
    g_main_loop_quit(plain->loop);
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

static void print_problems(const Model *model, const ProblemFeed *feed)
{
    const IssueContext context = {.opened = wall_clock_seconds(),
                                  .problems = problem_feed_get_lists(feed)};
    g_autoptr(json_t) issues = issues_collect(model, &context, NULL);

    JSON_EACH (issue, issues) {
        if (!issue_is_error_or_warning(issue))
            continue;

        g_autofree char *text = text_sanitize(issue_of(issue).text);
        printf("%s %s\n", issue_has_severity(issue, "error") ? "ERROR" : "WARNING", text);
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

static void print_dashboard(const Cluster *cluster, const ProblemFeed *feed)
{
    const Model *model = cluster_get_inventory_model(cluster);
    const GPtrArray *guests = model_get_objects_of_kind(model, OBJECT_GUEST);
    g_autoptr(GPtrArray) busiest = g_ptr_array_new(), tasks = g_ptr_array_new();
    PTR_EACH (ModelGuest, guest, guests)
        if (guest->state == GUEST_STATE_RUNNING && !isnan(guest->cpu))
            g_ptr_array_add(busiest, guest);
    g_ptr_array_sort(busiest, compare_busiest_first);
    PTR_EACH (ModelObject, task, model_get_objects_of_kind(model, OBJECT_TASK))
        if (task_is_top_level(task, (gpointer)model))
            g_ptr_array_add(tasks, task);
    g_ptr_array_sort(tasks, compare_newest_first);

    print_totals(cluster);
    print_problems(model, feed);
    print_table(model, OBJECT_NODE, "name state cpu mem disk load guests boot",
                model_get_objects_of_kind(model, OBJECT_NODE), G_MAXUINT);
    if (guests->len)
        print_table(model, OBJECT_GUEST, "id name node state cpu mem_used mem_max addresses",
                    guests->len <= GUESTS ? guests : busiest, GUESTS);
    if (tasks->len)
        print_table(model, OBJECT_TASK, "created state what owner", tasks, TASKS);
}

/* Returns a feed that has the lists of the nodes that answered before the deadline. */
static ProblemFeed *await_problems(const PlainDashboard *plain)
{
    ProblemFeed *feed = problem_feed_new(plain->cluster, NULL, NULL);
    problem_feed_poll(feed);

    while (!plain->is_late && problem_feed_is_asking(feed))
        (void)g_main_context_iteration(NULL, TRUE);
    return feed;
}

gboolean console_print_dashboard(const ConsoleOptions *options)
{
    static const ClusterEvents events = {decline_connection_prompt, on_cluster_changed};
    gboolean whole = TRUE;
    for (guint i = 0; i < options->cluster_count; i++) {
        PlainDashboard plain = {.loop = g_main_loop_new(NULL, FALSE)};
        plain.cluster =
            cluster_new(&options->clusters[i], options->ssh_config, FALSE, &events, &plain);
        guint timer = g_timeout_add_seconds(CONSOLE_PLAIN_DEADLINE, on_deadline, &plain);
        if (!cluster_inventory_is_loaded(plain.cluster))
            g_main_loop_run(plain.loop);

        ProblemFeed *feed = await_problems(&plain);
        (void)g_source_remove(timer);

        const ModelCounts counts =
            model_count_cluster_objects(cluster_get_inventory_model(plain.cluster));
        whole = whole && counts.nodes_ready == counts.nodes;
        if (i)
            printf("\n");
        print_dashboard(plain.cluster, feed);

        problem_feed_free(feed);
        cluster_free(g_steal_pointer(&plain.cluster));
        g_main_loop_unref(plain.loop);
    }
    return whole;
}
