/* Subpages of the high availability page: the rules, the effect of each node's failure, and the
 * migrations that would balance the cluster. */
#include "tui/view/list_view.h"

#include "backend/placement/answer.h"
#include "backend/wire/params/results.h"
#include "tui/model/units.h"

/* ---- rules ---- */

static void set_ha_rule_row_colour(const ListPage *page, json_t *row)
{
    const RuleItem rule = rule_item(row);
    const char *state = WIRE_OR(rule, state, "");
    if (!g_str_equal(state, "kept"))
        wire_set_nonempty_string(row, LIST_ROLE,
                                 g_str_equal(state, "broken") ? "error" : "warning");
}

static const ListColumn rule_columns[] = {{"name", "Rule"},
                                          {"kind", "Kind"},
                                          {"state", "State"},
                                          {"names", "Guests"},
                                          {"nodes", "Nodes"},
                                          {"failback", "Failback"},
                                          {"reason", "Why", LIST_PROBLEM, .detail = true},
                                          {0}};

static const ListAction rule_actions[] = {
    {"Enter", "change", "rule.set", "name", "kind=prefer|require", .now = ""},
    {"Enter", "change", "rule.set", "name", "kind=together|apart", .now = "", .only = "guests"},
    {"+", "add", "rule.add"},
    {"-", "remove", "rule.remove", "name"},
    {"m", "migrate all", "rule.move", "name", "kind=together"},
    {"e", "mend now", "rule.mend"},
    {0}};

static const ListSetup rules = {
    .sources =
        ONE_SOURCE(.method = "rule.list", .member = "rules", .amend = set_ha_rule_row_colour),
    .columns = rule_columns,
    .actions = rule_actions,
    .empty = "No rules yet. A rule keeps guests on some nodes, together, or apart. Press + to "
             "add one."};

LIST_VIEW(view_rules, rules, .name = "rules", .title = "Rules", .top = true);

/* ---- node failure preview ---- */

static void set_node_row_colour(const ListPage *page, json_t *row)
{
    const char *borne = node_loss_item(row).borne;
    if (!g_str_equal(borne, "yes"))
        wire_set_nonempty_string(row, LIST_ROLE,
                                 g_str_equal(borne, "no") ? "error" : "warning");
}

static const ListColumn loss_columns[] = {
    {"node", "Node"}, {"borne", "Tolerated"}, {"reason", "What would happen"}, {0}};

static const ListAction loss_actions[] = {{"Enter", "guest by guest", "ha.preview", "node"},
                                          {0}};

static const ListSetup losses = {
    .sources =
        ONE_SOURCE(.method = "ha.preview", .member = "nodes", .amend = set_node_row_colour),
    .columns = loss_columns,
    .actions = loss_actions,
    .empty = "No cluster node is online."};

LIST_VIEW(view_preview, losses, .name = "preview", .title = "If a node is lost", .top = true);

/* ---- balance ---- */

static void add_rebalanced_memory_table(const ListPage *page, const json_t *answer, Page *out)
{
    const ClusterMovesResult plan = cluster_moves_result(answer);
    static const char *const titles[] = {"Node", "Memory now", "Afterwards", NULL};
    TextTable *table = text_table_new(titles);
    WIRE_EACH (placement_load_row, node, plan.nodes) {
        text_table_add_cell(table, g_strdup(node.node));
        text_table_add_cell(table, page_format_usage_bar(out, 10, UNITS_KNOWN(node, before)));
        if (node.absence)
            text_table_add_cell(table, g_strdup(node.absence));
        else
            text_table_add_cell(table,
                                page_format_usage_bar(out, 10, UNITS_KNOWN(node, after)));
    }
    page_add_table(out, table);

    if (json_is_false(plan.even))
        page_add_line(out, ROLE_WARNING,
                      "Rules, local disks or the guests' sizes allow no better balance.");
}

static void open_balance_schedule_form(ListPage *page, const json_t *row)
{
    list_begin_action(page, "schedule.add",
                      (ActionCall){.node = CALL_ANY_NODE,
                                   .given = json_pack("{s:s}", "method", "cluster.balance"),
                                   .preset = json_pack("{s:s}", "name", "balance")});
}

static void open_relief_schedule_form(ListPage *page, const json_t *row)
{
    json_t *preset = json_pack("{s:s,s:s,s:[s,s,s]}", "name", "relief", "when", "*/5", "with",
                               "by=cpu", "above=80", "live_only=yes");
    list_begin_action(page, "schedule.add",
                      (ActionCall){.node = CALL_ANY_NODE,
                                   .given = json_pack("{s:s}", "method", "cluster.balance"),
                                   .preset = preset});
}

static const ListColumn move_columns[] = {{"id", "Guest"},
                                          {"name", "Name"},
                                          {"from", "From"},
                                          {"node", "To"},
                                          {"restarts", "Restarts"},
                                          {"reason", "Why"},
                                          {0}};

static const ListAction move_actions[] = {
    {"Enter", "balance", "cluster.balance"},
    {"+", "schedule", .run = open_balance_schedule_form},
    {"o", "on overload", .run = open_relief_schedule_form},
    {0}};

static const ListSetup moves = {.sources =
                                    ONE_SOURCE(.method = "cluster.moves", .member = "moves"),
                                .columns = move_columns,
                                .actions = move_actions,
                                .head = add_rebalanced_memory_table,
                                .plain = true,
                                .again = 20,
                                .empty = "No migration would even out the load."};

LIST_VIEW(view_balance, moves, .name = "balance", .title = "Balance", .top = true);
