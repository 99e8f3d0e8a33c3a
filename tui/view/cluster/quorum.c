/* The cluster as one of its nodes sees it: problems, votes, and the nodes with their links.
 * Also lists the console's standalone nodes. */
#include "tui/view/list_view.h"

#include "backend/wire/params/cluster.h"
#include "backend/wire/params/results.h"
#include "tui/app/frame.h"
#include "tui/model/cluster_text.h"
#include "tui/model/units.h"
#include "tui/view/overview.h"

static json_t *format_member_state(const MemberItem *node)
{
    gint64 since = node->lost_since;
    if (node->member)
        return json_string("member");
    const char *age = UNITS_DURATION((double)MAX(wire_now_unix_seconds() - since, 0));
    return since > 0 ? json_sprintf("lost %s", age) : json_string("lost");
}

/* Summarizes the links to a node: "up: 2", "down: 1 of 2", or null for the queried node. */
static json_t *summarize_corosync_links(const json_t *links, const MemberItem *node)
{
    size_t count = 0, down = 0;
    WIRE_EACH (cluster_link_item, link, links) {
        if (!g_str_equal(link.node, node->name))
            continue;
        count++;
        down += !g_str_equal(link.state, "connected");
    }

    if (!count || node->local)
        return json_null();
    if (down)
        return json_sprintf("down: %zu of %zu", down, count);
    return json_sprintf("up: %zu", count);
}

static void cluster_members_to_rows(const ListPage *page, const json_t *status, json_t *rows)
{
    const ClusterStatusResult cluster = cluster_status_result(status);
    WIRE_EACH (member_item, node, cluster.nodes) {
        json_t *row = list_add_row(rows, node.json);
        json_object_set_new(row, "state", format_member_state(&node));
        json_object_set_new(row, "links", summarize_corosync_links(cluster.links, &node));
        wire_set_nonempty_string(row, "settings", store_report(node.store).state);
    }

    PTR_EACH (const ModelNode, own,
              model_get_objects_of_kind(list_page_get_inventory_model(page), OBJECT_NODE))
        if (!own->cluster && own->connection == MODEL_CONNECTION_UP)
            json_array_append_new(rows, json_pack("{s:o,s:s,s:b}", "name",
                                                  wire_json_string_new(own->name), "state",
                                                  "standalone", "alone", TRUE));
}

static void show_quorum_votes(Page *out, const json_t *status)
{
    const ClusterStatusResult cluster = cluster_status_result(status);
    g_autofree char *words_of_device = qdevice_describe(cluster.device);

    page_add_styled_field(out, cluster.quorate ? ROLE_RUNNING : ROLE_ERROR, "Quorum",
                          cluster.quorate ? "yes" : "no: nothing can be changed");
    page_add_field_printf(out, "Votes", "%d of %d, %d are needed", (int)cluster.votes,
                          (int)cluster.expected, (int)cluster.quorum);

    if (words_of_device)
        page_add_styled_field(out, qdevice_is_voting(cluster.device) ? ROLE_TEXT : ROLE_ERROR,
                              "Quorum device", words_of_device);
    else if (cluster.expected % 2 == 0)
        page_add_styled_field(out, ROLE_TEXT, "Quorum device", "none");
}

static void show_quorum_status(const ListPage *page, const json_t *status, Page *out)
{
    const ClusterStatusResult cluster = cluster_status_result(status);
    const char *state = WIRE_OR(cluster, state, "none");
    const ClusterSettingsSetParams settings = cluster_settings_set_params(cluster.settings);
    const char *about = WIRE_OR(settings, description, "");
    if (status && g_str_equal(state, "none"))
        page_add_line(out, ROLE_TEXT,
                      "These nodes are in no cluster. Press + to create one, or to join one.");
    if (g_str_equal(state, "none"))
        return;

    page_add_field_printf(out, "Cluster", "%s%s%s, as %s sees it",
                          WIRE_OR(cluster, cluster, ""), *about ? ": " : "", about,
                          WIRE_OR(cluster, node, "?"));
    if (!g_str_equal(state, "up"))
        page_add_styled_field(out, ROLE_ERROR, "corosync",
                              g_str_equal(state, "silent") ? "does not answer"
                                                           : "does not run");
    if (cluster.nodes)
        show_quorum_votes(out, status);

    WIRE_EACH (cluster_problem_item, problem, cluster.problems)
        page_add_line(out, g_str_equal(problem.severity, "error") ? ROLE_ERROR : ROLE_WARNING,
                      problem.text);
}

/* Shows the selected node's corosync links, as measured by the queried node. For the queried
 * node itself, shows its links to all peers. */
static void add_corosync_links_table(const ListPage *page, const json_t *row, Page *out)
{
    static const char *const titles[] = {"To",    ">Link",   "State", ">Latency ms",
                                         ">Lost", "Address", NULL};
    TextTable *table = text_table_new(titles);
    const MemberItem node = member_item(row);
    WIRE_EACH (cluster_link_item, link,
               cluster_status_result(list_page_get_query_reply(page, 0)).links) {
        if (!node.local && !g_str_equal(link.node, node.name))
            continue;

        text_table_add_cell(table, g_strdup(link.node));
        text_table_add_cell(table, g_strdup_printf("%d", (int)link.link));
        text_table_add_cell(table, g_strdup(link.state));
        text_table_add_cell(
            table, link.given.latency_ms ? g_strdup_printf("%.2f", link.latency_ms) : NULL);
        text_table_add_cell(table,
                            link.given.lost ? g_strdup_printf("%d", (int)link.lost) : NULL);
        text_table_add_cell(table, g_strdup(link.address));
    }
    page_add_table(out, table);
}

static void open_node_page(ListPage *page, const json_t *row)
{
    Console *console = list_page_get_console(page);
    const ModelNode *node =
        model_node_by_name(console_inventory(console), member_item(row).name);
    if (node)
        console_open_object(console, &node->base);
}

static bool lay_out(gpointer page, Box *panel)
{
    enum { AROUND_LINKS = 3, ACTIVITY_ROWS = 16 };
    const json_t *links = cluster_status_result(list_page_get_query_reply(page, 0)).links;
    return overview_lay_out(page, panel, (int)json_array_size(links) + AROUND_LINKS,
                            ACTIVITY_ROWS);
}

static void draw_activity(const ListPage *page, const json_t *row, Screen *screen, Box box)
{
    activity_draw_panel(list_page_get_console(page), SECTION_CLUSTER, box);
}

static const ListColumn columns[] = {{"name", "Node"},
                                     {"id", "Number", LIST_NUMBER},
                                     {"state", "State", LIST_STATE},
                                     {"votes", "Votes", LIST_NUMBER},
                                     {"links", "Links", LIST_STATE},
                                     {"settings", "Store"},
                                     {"addresses", "Addresses"},
                                     {"config_version", "Config version", LIST_NUMBER},
                                     {0}};

static const ListAction actions_of_nodes[] = {
    {"Enter", "open", .when = "name", .run = open_node_page},
    {"+", "create or join", "cluster.create", .when = "alone"},
    {"+", "create or join", "cluster.enter", .when = "alone"},
    {"+", "add a node", "cluster.join", .when = "!alone"},
    {"-", "remove", "cluster.leave", .when = "member"},
    {"-", "remove", "cluster.remove", .when = "!member !alone"},
    {0}};

static const ListSetup status = {
    .sources = ONE_SOURCE(.method = "cluster.status", .shape = cluster_members_to_rows),
    .columns = columns,
    .actions = actions_of_nodes,
    .node = "name",
    .head = show_quorum_status,
    .detail = add_corosync_links_table,
    .panels = draw_activity,
    .again = 2};

LIST_VIEW(view_quorum, status, .name = "cluster", .title = "Cluster", .top = true,
          .where = IN_CLUSTER, .lay_out = lay_out);
