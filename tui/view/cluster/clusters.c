/* All clusters from the command line or the configuration, with their problems and guests. The
 * page only reads: Enter goes to the row's cluster, so that an action is always within one. */
#include "backend/base/error.h"
#include "backend/wire/message.h"
#include "backend/wire/params/results.h"
#include "tui/app/console_private.h"
#include "tui/app/issue_list.h"
#include "tui/app/page/table_dialog.h"
#include "tui/app/problem_feed.h"
#include "tui/model/recovery/sites.h"
#include "tui/model/units.h"
#include "tui/widget/cell.h"

enum { DEADLINE = 20000 /* ms */, ASK_AGAIN = 10 /* s */ };
enum { TAB_CLUSTERS, TAB_PROBLEMS, TAB_GUESTS, TAB_COUNT };

typedef struct ClustersView ClustersView;

/* What the page knows of one cluster beyond its model. */
typedef struct {
    ClustersView *view;
    guint index;
    const char *name;
    Cluster *cluster;  /* NULL until the page connects */
    ProblemFeed *feed; /* NULL for the current cluster, whose list the console has */
    json_t *issues;
    json_t *sites;       /* of cluster.sites */
    char *sites_trouble; /* why they are unknown, or NULL */
    ClusterCall *call;
    gint64 due; /* monotonic */
} Watched;

struct ClustersView {
    Console *console;
    GArray *watched; /* of Watched; it never grows, since calls point into it */
    Table *tables[TAB_COUNT];
    guint tab;
    Pager *details;
    gint64 built; /* monotonic second of the shown records; 0: they are out of date */
};

static const char *const tab_names[] = {"Clusters", "Problems", "Guests", NULL};

static const ListColumn cluster_columns[] = {
    {"name", "Cluster"},
    {"problems", "Problems", LIST_SPANS, .rank = COLUMN_ESSENTIAL, .sort_by = "open"},
    {"losses", "Possible loss", .rank = COLUMN_ESSENTIAL, .sort_by = "loss"},
    {"state", "State", LIST_REASON},
    {0}};

static const ListColumn problem_columns[] = {{"cluster", "Cluster"},
                                             {"severity", "Severity", LIST_STATE},
                                             {"time", "Since", LIST_WHEN, .rank = COLUMN_MINOR},
                                             {"name", "Object"},
                                             {"cause", "What is wrong", LIST_REASON},
                                             {"text", "Details", .detail = true},
                                             {"remedy", "Remedy", .detail = true},
                                             {0}};

static const ListColumn guest_columns[] = {{"name", "Guest"},
                                           {"cluster", "Cluster", .rank = COLUMN_ESSENTIAL},
                                           {"id", "Id"},
                                           {"node", "Node"},
                                           {"state", "State", LIST_STATE},
                                           {"site", "Site"},
                                           {"tags", "Tags", .rank = COLUMN_MINOR},
                                           {"ips", "Addresses", .detail = true},
                                           {"pool", "Pool", .detail = true},
                                           {0}};

static const RecordSetup table_setups[TAB_COUNT] = {
    [TAB_CLUSTERS] = {.columns = cluster_columns, .identity = "index", .unmarkable = true},
    [TAB_PROBLEMS] = {.columns = problem_columns,
                      .identity = "index key",
                      .sort = "severity -time",
                      .empty = "No cluster has a problem.",
                      .unmarkable = true},
    [TAB_GUESTS] = {.columns = guest_columns,
                    .identity = "index node id",
                    .sort = "name index",
                    .empty = "No cluster has reported a guest.",
                    .unmarkable = true}};

static Model *get_model(const Watched *watched)
{
    return cluster_get_inventory_model(watched->cluster);
}

/* ---- asking the clusters ---- */

static void on_changed(gpointer user)
{
    ClustersView *view = user;
    view->built = 0;
    console_queue_redraw(view->console);
}

static void on_sites_listed(const json_t *result, const GError *error, gpointer user)
{
    Watched *watched = user;
    watched->call = NULL;
    wire_json_unref_and_set(&watched->sites,
                            json_deep_copy(cluster_sites_result(result).sites));

    /* A tenant sees no sites. */
    const bool has_none = g_error_matches(error, WIRE_ERROR, WIRE_ERROR_NOT_ALLOWED);
    text_replace_with_copy(&watched->sites_trouble, error && !has_none ? error->message : NULL);
    on_changed(watched->view);
}

static const ModelNode *find_answering_node(const Model *model)
{
    const ModelNode *best = action_choose_node_to_query(model, NULL);
    if (!best || !model_node_is_unresponsive(best))
        return best;

    PTR_EACH (const ModelNode, node, model_get_objects_of_kind(model, OBJECT_NODE))
        if (node->connection == MODEL_CONNECTION_UP && !model_node_is_unresponsive(node))
            return node;
    return NULL;
}

static void ask_for_sites(Watched *watched)
{
    const ModelNode *node = find_answering_node(get_model(watched));
    const gint64 now = g_get_monotonic_time();
    if (!node) {
        /* A loss grows, so an old figure would be too low. */
        g_clear_pointer(&watched->sites, json_decref);
        watched->due = 0;
        return;
    }
    if (watched->call || now < watched->due)
        return;

    watched->due = now + ASK_AGAIN * G_TIME_SPAN_SECOND;
    watched->call = cluster_call(watched->cluster, node->base.node, "cluster.sites", NULL,
                                 DEADLINE, on_sites_listed, watched);
}

static json_t *collect_issues(Watched *watched)
{
    Console *console = watched->view->console;
    if (watched->index == console->cluster)
        return json_deep_copy(issue_list_get_issues(console->attention));

    if (!watched->feed)
        watched->feed = problem_feed_new(watched->cluster, on_changed, watched->view);
    problem_feed_poll(watched->feed);
    model_expire_node_and_guest_state(get_model(watched), g_get_monotonic_time());

    const IssueContext context = {.opened = wall_clock_seconds(),
                                  .problems = problem_feed_get_lists(watched->feed)};
    return issues_collect(get_model(watched), &context, NULL);
}

static void refresh_cluster(Watched *watched)
{
    Console *console = watched->view->console;

    /* The page's key may yet turn out to be a digit of a count, as in 10j. */
    if (console->clusters->pdata[watched->index] ||
        g_get_monotonic_time() > console->count.until)
        watched->cluster = console_connect_cluster(console, watched->index);
    if (!watched->cluster)
        return;

    ask_for_sites(watched);

    g_autoptr(json_t) issues = collect_issues(watched);
    json_array_clear(watched->issues);
    JSON_EACH (issue, issues)
        if (issue_is_error_or_warning(issue))
            json_array_append(watched->issues, issue);
}

/* ---- records ---- */

static json_t *add_record(const Watched *watched, json_t *record, json_t *records)
{
    wire_set_integer(record, "index", watched->index);
    wire_set_string(record, "cluster", watched->name);
    json_array_append_new(records, record);
    return record;
}

/* Returns a node that has failed to connect, or NULL. */
static const ModelNode *find_failed_node(const Model *model)
{
    PTR_EACH (const ModelNode, node, model_get_objects_of_kind(model, OBJECT_NODE))
        if (node->connection == MODEL_CONNECTION_DOWN ||
            node->connection == MODEL_CONNECTION_FAILED)
            return node;
    return NULL;
}

/* The connection to a node that has lost its power stays open for a long time. */
static guint count_silent_nodes(const Model *model)
{
    guint count = 0;
    PTR_EACH (const ModelNode, node, model_get_objects_of_kind(model, OBJECT_NODE))
        count += model_node_is_unresponsive(node);
    return count;
}

static void set_state(const Watched *watched, json_t *record)
{
    const char *here = watched->index == watched->view->console->cluster ? "  (here)" : "";
    const ModelCounts counts = model_count_cluster_objects(get_model(watched));
    const ModelNode *failed = find_failed_node(get_model(watched));
    const guint silent = count_silent_nodes(get_model(watched));

    if (counts.nodes_up > silent) {
        wire_set_string_printf(record, "state", "%u of %u nodes answer, %u guests%s",
                               counts.nodes_ready - silent, counts.nodes, counts.guests, here);
    } else if (cluster_needs_login(watched->cluster)) {
        wire_set_string(record, "state", "not logged in; Enter tries it");
        wire_set_string(record, LIST_ROLE, "warning");
    } else if (failed || silent) {
        wire_set_string_printf(record, "state", "no node answers%s", here);
        wire_set_string(record, LIST_ROLE, "error");
    } else {
        wire_set_string_printf(record, "state", "connecting%s", here);
    }
}

static void set_problem_count(const Watched *watched, json_t *record)
{
    const json_t *worst = json_array_get(watched->issues, 0);
    if (!worst && !model_count_cluster_objects(get_model(watched)).nodes_ready)
        return;

    const size_t count = json_array_size(watched->issues);
    g_autofree char *text = count ? g_strdup_printf("%zu", count) : g_strdup("none");
    json_t *spans = json_array();
    table_add_span(spans, issue_list_choose_role(worst), text);
    json_object_set_new(record, "problems", spans);
    wire_set_integer(record, "open", (gint64)count);
}

static void set_losses(const Watched *watched, json_t *record)
{
    g_autoptr(GString) text = g_string_new(watched->sites_trouble ? "unknown" : NULL);
    gint64 most = 0;

    WIRE_EACH (site_item, site, watched->sites) {
        if (site.given.loss)
            text_append_item(text, ", ", "%s %s", site.name, UNITS_DURATION((double)site.loss));
        else if (site.theirs)
            text_append_item(text, ", ", "%s unknown", site.name);
        most = MAX(most, site.loss);
    }

    wire_set_nonempty_string(record, "losses", text->str);
    wire_set_integer(record, "loss", most);
}

static void add_cluster_record(const Watched *watched, json_t *records)
{
    json_t *record = add_record(watched, json_object(), records);
    wire_set_string(record, "name", watched->name);
    if (!watched->cluster) {
        wire_set_string(record, "state", "connecting");
        return;
    }

    set_state(watched, record);
    set_problem_count(watched, record);
    set_losses(watched, record);
}

static void add_problem_records(const Watched *watched, json_t *records)
{
    JSON_EACH (issue, watched->issues)
        (void)add_record(watched, json_copy(issue), records);
}

static void add_guest_records(const Watched *watched, json_t *records)
{
    if (!watched->cluster)
        return;

    const Model *model = get_model(watched);
    PTR_EACH (const ModelGuest, guest, model_get_objects_of_kind(model, OBJECT_GUEST)) {
        g_autofree char *site = site_describe_guest(guest);
        json_t *record = add_record(watched, json_object(), records);

        wire_set_string(record, "name", model_object_display_name(model, &guest->base));
        wire_set_string(record, "id", model_object_get_id(&guest->base));
        wire_set_string(record, "node", model_node_at(model, guest->base.node)->name);
        wire_set_integer(record, "node_index", guest->base.node);
        wire_set_string(record, "state",
                        guest_state_name(cell_get_shown_guest_state(model, guest)));
        wire_set_nonempty_string(record, "site", site);
        wire_set_nonempty_string(record, "tags", guest->tags);
        wire_set_nonempty_string(record, "ips", guest->addresses);
        wire_set_nonempty_string(record, "pool", guest->pool);
    }
}

/* It walks all guests of all clusters, so it runs once a second, not for each frame. */
static void update_table(ClustersView *view)
{
    static void (*const add_records[TAB_COUNT])(const Watched *, json_t *) = {
        add_cluster_record, add_problem_records, add_guest_records};

    const gint64 second = g_get_monotonic_time() / G_USEC_PER_SEC;
    if (view->built == second)
        return;

    g_autoptr(json_t) records = json_array();
    ARRAY_EACH (Watched, watched, view->watched) {
        refresh_cluster(watched);
        add_records[view->tab](watched, records);
    }

    table_set_records(view->tables[view->tab], records);
    view->built = second;
}

/* ---- drawing ---- */

static void describe_cluster(const Watched *watched, Page *out)
{
    if (watched->sites_trouble)
        page_add_linef(out, ROLE_WARNING, "Its sites are unknown: %s", watched->sites_trouble);

    WIRE_EACH (site_item, site, watched->sites) {
        g_autofree char *text = site_describe_readiness(&site);
        page_add_line(out, site.problem ? ROLE_WARNING : ROLE_TEXT, text);
    }

    /* The error would blame a missing terminal. */
    if (watched->cluster && cluster_needs_login(watched->cluster)) {
        page_add_line(
            out, ROLE_WARNING,
            "A node's host key or login needs your attention. This page asks nothing: "
            "Enter goes there, and shows SSH's question or error.");
        if (!action_choose_node_to_query(get_model(watched), NULL))
            return;
    }

    JSON_EACH (issue, watched->issues)
        page_add_line(out, issue_list_choose_role(issue), issue_of(issue).text);
}

static Watched *find_watched(const ClustersView *view, const json_t *record)
{
    return &g_array_index(view->watched, Watched, wire_get_integer(record, "index", 0));
}

static void clusters_draw(gpointer data, Screen *screen, Box box)
{
    ClustersView *view = data;
    Table *table = view->tables[view->tab];
    update_table(view);
    table_fit_columns(table, box.columns);

    const json_t *record = table_record_at_cursor(table);
    g_autoptr(Page) details = page_new(screen_glyphs(screen));
    if (record && view->tab == TAB_CLUSTERS)
        describe_cluster(find_watched(view, record), details);
    else
        page_add_record_values(details, table_setups[view->tab].columns, record, table);
    page_load_into_pager(details, view->details);

    const int rows = MIN(table_preferred_height(table) + 1, box.rows * 3 / 4);
    table_draw(table, screen, (Box){box.row, box.column, rows, box.columns});
    pager_draw(view->details, screen,
               (Box){box.row + rows, box.column + 1, box.rows - rows, box.columns - 2});
}

static void clusters_fill_heading(gpointer data, ViewHeading *out)
{
    const ClustersView *view = data;
    out->tabs = tab_names;
    out->tab = view->tab;
}

/* ---- the view ---- */

static gpointer clusters_open(Console *console, const InventoryRef *subject)
{
    ClustersView *view = g_new(ClustersView, 1);
    *view = (ClustersView){.console = console,
                           .watched = g_array_new(FALSE, FALSE, sizeof(Watched)),
                           .details = pager_new(false)};
    for (guint tab = 0; tab < TAB_COUNT; tab++)
        view->tables[tab] = table_new_for_records(&table_setups[tab]);

    g_autoptr(json_t) records = json_array();
    for (guint i = 0; i < console->options->cluster_count; i++) {
        const Watched watched = {view, i, console->options->clusters[i].name,
                                 .issues = json_array()};
        g_array_append_val(view->watched, watched);
        add_cluster_record(&watched, records);
    }

    table_set_records(view->tables[TAB_CLUSTERS], records);
    (void)table_select_record(view->tables[TAB_CLUSTERS],
                              json_array_get(records, console->cluster));
    return view;
}

static void clusters_close(gpointer data)
{
    ClustersView *view = data;
    ARRAY_EACH (Watched, watched, view->watched) {
        cluster_call_cancel(&watched->call);
        g_clear_pointer(&watched->feed, problem_feed_free);
        json_decref(watched->issues);
        json_decref(watched->sites);
        g_free(watched->sites_trouble);
    }

    for (guint tab = 0; tab < TAB_COUNT; tab++)
        table_free(view->tables[tab]);
    g_array_unref(view->watched);
    pager_free(view->details);
    g_free(view);
}

static void clusters_open_tab(gpointer data, guint tab)
{
    ClustersView *view = data;
    view->tab = tab;
    view->built = 0;
    update_table(view);
}

static void go_to_selected_row(const ClustersView *view)
{
    Console *console = view->console;
    const guint tab = view->tab;
    g_autoptr(json_t) record = json_deep_copy(table_record_at_cursor(view->tables[tab]));
    if (!record)
        return;

    /* Closes this view, too. */
    console_go_to_cluster(console, (guint)wire_get_integer(record, "index", 0));

    if (tab == TAB_PROBLEMS)
        console_open_view(console, view_class_find("problems"), NULL);
    if (tab != TAB_GUESTS)
        return;

    const ModelObject *guest = model_find_object(
        console_inventory(console), (guint)wire_get_integer(record, "node_index", 0),
        OBJECT_GUEST, wire_get_string(record, "id", ""));
    if (guest)
        console_open_object(console, guest);
    else
        console_notify(console, ROLE_WARNING, "%s: " INVENTORY_REF_GONE,
                       wire_get_string(record, "name", ""));
}

static void begin_finding_guest(ClustersView *view)
{
    g_autoptr(GPtrArray) nothing = g_ptr_array_new();
    clusters_open_tab(view, TAB_GUESTS);
    (void)table_set_filter(view->tables[TAB_GUESTS], "", NULL);
    console_dispatch_action(view->console, action_find("filter"), nothing);
}

static void reconnect_all(const ClustersView *view)
{
    PTR_EACH (Cluster, cluster, view->console->clusters)
        if (cluster)
            cluster_retry_connections(cluster);
    console_notify(view->console, ROLE_TEXT, "reconnecting to the lost nodes of all clusters");
}

static bool clusters_handle_key(gpointer data, Key key)
{
    ClustersView *view = data;
    if (key == K_ENTER)
        go_to_selected_row(view);
    else if (key == 'f')
        begin_finding_guest(view);
    else if (action_for_key(view->console->keys, key, IN_ANY) == action_find("retry"))
        reconnect_all(view);
    else
        return false;
    return true;
}

static Table *clusters_get_table(gpointer data)
{
    const ClustersView *view = data;
    return view->tables[view->tab];
}

static const char *const clusters_keys[] = {"Enter", "go there", "f", "find a guest", NULL};

const ViewClass view_clusters = {.name = "clusters",
                                 .title = "Clusters",
                                 .top = true,
                                 .open = clusters_open,
                                 .close = clusters_close,
                                 .draw = clusters_draw,
                                 .fill_heading = clusters_fill_heading,
                                 .open_tab = clusters_open_tab,
                                 .handle_key = clusters_handle_key,
                                 .table = clusters_get_table,
                                 .keys = clusters_keys};
