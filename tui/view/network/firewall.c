/* The firewall's pages: the overview of everything that can have rules, rules with hit counts,
 * aliases and IP sets, options, and dropped packets. */
#include "tui/model/firewall.h"
#include "backend/wire/params/firewall.h"
#include "backend/wire/params/results.h"
#include "tui/app/form/firewall_form.h"
#include "tui/view/list_view.h"
#include "tui/view/views.h"

#define HITS "{\"hits\":true}"

/* ---- shared helpers ---- */

static const char *shown_firewall_target(const ListPage *page)
{
    return *list_page_get_inventory_ref(page)->id ? list_page_get_inventory_ref(page)->id
                                                  : "cluster";
}

/* Steals the parameters `given`. Their "target" defaults to the firewall that is shown. */
static void begin_firewall_action(ListPage *page, const char *action, json_t *given)
{
    const Model *model = list_page_get_inventory_model(page);
    const ModelObject *object = inventory_ref_resolve(list_page_get_inventory_ref(page), model);
    g_autofree char *target =
        g_strdup(wire_get_string(given, "target", shown_firewall_target(page)));
    wire_set_string(given, "target", target);
    list_begin_action(
        page, action,
        (ActionCall){object ? model_choose_node_to_query(model, object->node) : CALL_ANY_NODE,
                     target, given});
}

static void begin_action_on_firewall_target(ListPage *page, const json_t *row,
                                            const char *action)
{
    begin_firewall_action(page, action, json_object());
}

static void open_firewall_view(ListPage *page, const ViewClass *view, const char *target)
{
    InventoryRef subject = {.kind = OBJECT_ALARM};
    if (g_str_equal(target, list_page_get_inventory_ref(page)->id))
        subject = *list_page_get_inventory_ref(page);
    (void)g_strlcpy(subject.id, target, sizeof subject.id);
    console_open_view(list_page_get_console(page), view, &subject);
}

static const char *local_network_alias_address(const json_t *answer)
{
    const FirewallAliasItem alias = firewall_alias_item(
        wire_array_find(firewall_list_result(answer).aliases, "name", "local_network"));
    return WIRE_OR(alias, address, NULL);
}

/* Adds a note on the built-in management access, which no rule or IP set entry shows. */
static void add_management_ipset_note(const ListPage *page, const json_t *answer, Page *out)
{
    if (!answer || !g_str_equal(shown_firewall_target(page), "cluster"))
        return;
    const char *address = local_network_alias_address(answer);
    page_add_linef(
        out, ROLE_DIM,
        "Built in: SSH and the API are open to the IP set management, which always includes "
        "%s. R restricts that.",
        address ? address : "the nodes' own networks");
}

static void add_firewall_state_header(const ListPage *page, const json_t *answer, Page *out)
{
    g_autofree char *state = answer ? firewall_state_text(answer) : NULL;
    if (!state)
        return;

    const FirewallListResult firewall = firewall_list_result(answer);
    *state = g_ascii_toupper(*state);
    page_add_line(out, firewall.enabled ? ROLE_TEXT : ROLE_DIM, state);
    STRINGS_EACH (remark, firewall.remarks)
        page_add_line(out, ROLE_WARNING, remark);
    add_management_ipset_note(page, answer, out);
}

static void toggle_firewall(ListPage *page, const json_t *listed, const char *target)
{
    begin_firewall_action(
        page, firewall_list_result(listed).enabled ? "firewall.disable" : "firewall.enable",
        json_pack("{s:s}", "target", target));
}

/* ---- rules ---- */

/* A default policy has neither a position nor a switch. */
static void add_rule_form_values(const FirewallRuleItem *rule)
{
    json_t *row = rule->json;
    if (!rule->given.pos || !WIRE_OR(*rule, enabled, true))
        wire_set_nonempty_string(row, LIST_ROLE, "dim");

    json_t *fields = firewall_form_parse_rule(rule->rule);
    (void)json_object_update_new(fields,
                                 json_pack("{s:s*,s:o*}", "comment", rule->comment, "at",
                                           rule->given.pos ? json_integer(rule->pos) : NULL));
    wire_set_boolean(row, "simple", fields);
    json_object_set_new(row, "fields", fields);

    g_autofree char *line = g_strjoin(" # ", rule->rule, rule->comment, NULL);
    const FirewallSetParams now = {
        .rule = line,
        .enabled = rule->enabled,
        .to = rule->pos,
        .given = {.enabled = rule->given.enabled, .to = rule->given.pos}};
    json_object_set_new(row, "now", firewall_set_params_json(&now));
}

/* Every node reports the same rules, with its own hit counts. */
static void rules_to_rows(const ListPage *page, const json_t *answer, json_t *rows)
{
    if (answer != list_page_get_query_reply(page, 0))
        return;

    g_autoptr(json_t) listed = json_deep_copy(answer);
    PTR_EACH (const ModelObject, node,
              model_get_objects_of_kind(list_page_get_inventory_model(page), OBJECT_NODE)) {
        const json_t *other = list_page_get_reply_from_node(page, 0, node->node);
        if (other != answer)
            firewall_sum_hit_counts(listed, other);
    }

    firewall_add_rule_rows(listed, rows);
    WIRE_EACH (firewall_rule_item, rule, rows)
        add_rule_form_values(&rule);
}

static void open_restrict_management_form(ListPage *page, const json_t *row)
{
    Console *console = list_page_get_console(page);
    json_t *preset = json_pack("{s:s*}", "address",
                               local_network_alias_address(list_page_get_query_reply(page, 0)));
    /* Switch to the cluster's rules page, which shows the result and the firewall's state. */
    if (console_current_view(console)->class == &view_firewall ||
        !g_str_equal(shown_firewall_target(page), "cluster"))
        open_firewall_view(page, &view_firewall_rules, "cluster");
    console_begin_action(console, action_find("firewall.restrict"),
                         &(ActionCall){CALL_ANY_NODE, "cluster",
                                       json_pack("{s:s}", "target", "cluster"),
                                       .preset = preset});
}

static void toggle_rule(ListPage *page, const json_t *row)
{
    const FirewallRuleItem rule = firewall_rule_item(row);
    begin_firewall_action(page, "firewall.rule.switch",
                          json_pack("{s:I,s:O,s:b}", "pos", (json_int_t)rule.pos, "digest",
                                    json_object_get(row, "digest"), "enabled",
                                    !WIRE_OR(rule, enabled, true)));
}

static void toggle_current_firewall_enabled(ListPage *page, const json_t *row)
{
    toggle_firewall(page, list_page_get_query_reply(page, 0), shown_firewall_target(page));
}

static const char *get_shown_firewall_config_owner(const ListPage *page)
{
    return g_str_has_prefix(shown_firewall_target(page), "group/")
               ? "cluster"
               : shown_firewall_target(page);
}

static void open_firewall_options(ListPage *page, const json_t *row)
{
    open_firewall_view(page, &view_firewall_options, get_shown_firewall_config_owner(page));
}

static void open_aliases_and_ipsets(ListPage *page, const json_t *row)
{
    open_firewall_view(page, &view_firewall_names,
                       g_str_has_prefix(shown_firewall_target(page), "node/")
                           ? "cluster"
                           : get_shown_firewall_config_owner(page));
}

static const ListColumn rule_columns[] = {{"pos", "Pos", LIST_NUMBER},
                                          {"state", "State"},
                                          {"hits", "Hits", LIST_NUMBER},
                                          {"shown", "Rule"},
                                          {"comment", "Comment"},
                                          {"problem", "Problem", LIST_PROBLEM},
                                          {0}};

static const ListAction rule_actions[] = {
    {"Enter", "change", "firewall.set", "target pos digest enabled", "type simple",
     .now = "fields", .whole = true},
    {"Enter", "change", "firewall.set.text", "target pos digest", "type !simple", .now = "now"},
    {"E", NULL, "firewall.set.text", "target pos digest", "type simple", .now = "now"},
    {"Enter", "change", .when = "!type", .run = open_firewall_options},
    {"+", "add", "firewall.add", .begin = begin_action_on_firewall_target},
    {"-", "remove", "firewall.remove", "target pos digest", "type"},
    {"t", "on/off", "firewall.rule.switch", .when = "type", .run = toggle_rule},
    {"F", "firewall on/off", .run = toggle_current_firewall_enabled},
    {NULL, NULL, "firewall.enable", .begin = begin_action_on_firewall_target},
    {NULL, NULL, "firewall.disable", .begin = begin_action_on_firewall_target},
    {"u", "use a group", "firewall.add.group", .begin = begin_action_on_firewall_target},
    {"R", NULL, "firewall.restrict", .run = open_restrict_management_form},
    {"O", "options", .run = open_firewall_options},
    {"I", "IP sets", .run = open_aliases_and_ipsets},
    {"D", "drops", .opens = &view_firewall_drops},
    {"N", "type a rule", "firewall.add.text", .begin = begin_action_on_firewall_target},
    {"T", "check", "firewall.check"},
    {0}};

#define RULES(list)                                                                            \
    {                                                                                          \
        .sources = (list), .columns = rule_columns, .actions = rule_actions,                   \
        .identity = "pos rule", .name = "target", .head = add_firewall_state_header,           \
        .plain = true, .empty = "No rules yet. Press + to add one."                            \
    }

static const ListSource all_hits[] = {{"firewall.list", .ask = LIST_ASK_ALL, .params = HITS,
                                       .subject = "target", .shape = rules_to_rows},
                                      {0}};
static const ListSource own_hits[] = {{"firewall.list", .ask = LIST_ASK_SUBJECT, .params = HITS,
                                       .subject = "target", .shape = rules_to_rows,
                                       .any_member = true},
                                      {0}};
static const ListSetup rules = RULES(all_hits), own_rules = RULES(own_hits);

LIST_VIEW(view_firewall_rules, rules, .name = "firewall-rules", .title = "Firewall rules");
LIST_VIEW(view_guest_firewall, own_rules, .name = "guest-firewall", .title = "Firewall rules");

/* ---- options ---- */

static void add_firewall_option_row_fields(const ListPage *page, json_t *row)
{
    const FirewallOptionItem item = firewall_option_item(row);
    json_t *option = json_sprintf("%s=%s", item.option, item.value);
    wire_set_nonempty_string(row, "target",
                             firewall_list_result(list_page_get_query_reply(page, 0)).target);
    json_object_set_new(row, "now", json_pack("{s:[o]}", "options", option));
    if (!item.given_)
        wire_set_nonempty_string(row, LIST_ROLE, "dim");
}

static const ListSetup options = {
    .sources = ONE_SOURCE("firewall.list", .subject = "target", .member = "options",
                          .amend = add_firewall_option_row_fields),
    .columns = (const ListColumn[]){{"option", "Option"},
                                    {"value", "Value"},
                                    {"help", "Meaning"},
                                    {"takes", "Takes", .detail = true},
                                    {0}},
    .actions =
        (const ListAction[]){
            {"Enter", "change", "firewall.option", "target", .now = "now", .whole = true}, {0}},
    .name = "target",
    .head = add_firewall_state_header};

LIST_VIEW(view_firewall_options, options, .name = "firewall-options",
          .title = "Firewall options");

/* ---- aliases and IP sets ---- */

static void aliases_and_ipsets_to_rows(const ListPage *page, const json_t *answer, json_t *rows)
{
    g_autoptr(json_t) all = json_array();
    firewall_add_alias_ipset_group_rows(answer, all);

    JSON_EACH (row, all) {
        if (g_str_equal(wire_get_string(row, "kind", ""), "entry"))
            json_object_set_new(row, "addresses",
                                json_pack("[O]", json_object_get(row, "address")));
        if (!g_str_equal(wire_get_string(row, "kind", ""), "group"))
            json_array_append(rows, row);
    }
}

static const ListSetup names = {
    .sources =
        ONE_SOURCE("firewall.list", .subject = "target", .shape = aliases_and_ipsets_to_rows),
    .columns = (const ListColumn[]){{"kind", "Kind"},
                                    {"name", "Name"},
                                    {"address", "Address"},
                                    {"comment", "Comment"},
                                    {0}},
    .actions =
        (const ListAction[]){
            {"Enter", "change", "firewall.alias.add", "target name", "kind=alias", .now = "",
             .whole = true},
            {"Enter", "add addresses", "firewall.ipset.add", "target name", "kind=ipset|entry"},
            {"+", "add", "firewall.alias.add", .begin = begin_action_on_firewall_target},
            {"+", "add", "firewall.ipset.add", .begin = begin_action_on_firewall_target},
            {"-", "remove", "firewall.alias.remove", "target name", "kind=alias"},
            {"-", "remove", "firewall.ipset.remove", "target name addresses",
             "kind=ipset|entry"},
            {"R", NULL, "firewall.restrict", .run = open_restrict_management_form},
            {0}},
    .head = add_management_ipset_note,
    .identity = "kind name address",
    .name = "name",
    .plain = true,
    .empty = "No aliases or IP sets yet. They name addresses for rules. Press + to add one."};

LIST_VIEW(view_firewall_names, names, .name = "firewall-names", .title = "Aliases and IP sets");

/* ---- overview of targets ---- */

static void cluster_firewall_to_rows(const ListPage *page, const json_t *answer, json_t *rows)
{
    const FirewallListResult cluster = firewall_list_result(answer);
    json_array_append_new(rows, json_pack("{s:s,s:b,s:s,s:s}", "target", "cluster", "enabled",
                                          cluster.enabled, "switches", "yes", "comment",
                                          "rules for every node; aliases and IP sets"));
    WIRE_EACH (firewall_group_item, group, cluster.groups)
        json_array_append_new(rows, json_pack("{s:o,s:s,s:s*}", "target",
                                              json_sprintf("group/%s", group.name), "name",
                                              group.name, "comment", group.comment));
}

static void append_firewall_row_for_node(const ListPage *page, const json_t *answer,
                                         json_t *rows)
{
    const FirewallStatusResult status = firewall_status_result(answer);
    if (!status.given.guests)
        return; /* a tenant is not told of them, and gets no row for the node */

    const FirewallTrialStatus trial = firewall_trial_status(status.trial);
    json_t *row = json_pack("{s:o,s:b,s:s,s:I,s:s*}", "target",
                            json_sprintf("node/%s", status.node), "enabled", status.enabled,
                            "switches", "yes", "guests", (json_int_t)status.guests, "problem",
                            wire_strings_get_nth(status.problems, 0));
    if (trial.id)
        wire_set_string_printf(row, "comment", "on trial: undone in %d s", (int)trial.left);
    json_array_append_new(rows, row);
}

/* The cluster stores each node's rules, so another member can show and change them. */
static void unreachable_nodes_to_rows(const ListPage *page, const json_t *answer, json_t *rows)
{
    PTR_EACH (const ModelNode, node,
              model_get_objects_of_kind(list_page_get_inventory_model(page), OBJECT_NODE))
        if (node->connection != MODEL_CONNECTION_UP &&
            !list_page_get_reply_from_node(page, 1, node->base.node))
            json_array_append_new(
                rows, json_pack("{s:o,s:s}", "target", json_sprintf("node/%s", node->name),
                                "comment", "unreachable; Enter edits its rules"));
}

static void open_firewall_rules_page(ListPage *page, const json_t *row)
{
    open_firewall_view(page, &view_firewall_rules, wire_get_string(row, "target", ""));
}

static void toggle_firewall_of_selected_row(ListPage *page, const json_t *row)
{
    toggle_firewall(page, row, wire_get_string(row, "target", ""));
}

static const ListSetup overview = {
    .sources = (const ListSource[]){{"firewall.list", .shape = cluster_firewall_to_rows},
                                    {"firewall.status", .ask = LIST_ASK_ALL,
                                     .shape = append_firewall_row_for_node},
                                    {.shape = unreachable_nodes_to_rows},
                                    {0}},
    .columns = (const ListColumn[]){{"target", "Rules of"},
                                    {"enabled", "Filtered"},
                                    {"guests", "Filtered guests", LIST_NUMBER},
                                    {"comment", "Comment"},
                                    {"problem", "Problem", LIST_PROBLEM},
                                    {0}},
    .actions =
        (const ListAction[]){
            {"Enter", "rules", .when = "target", .run = open_firewall_rules_page},
            {"F", "firewall on/off", .when = "switches",
             .run = toggle_firewall_of_selected_row},
            {"+", "add a group", "firewall.group.add"},
            {"-", "remove", "firewall.group.remove", "name", "name"},
            {"I", "IP sets", .run = open_aliases_and_ipsets},
            {"T", "check", "firewall.check"},
            {NULL, NULL, "firewall.enable", "target", "switches !enabled"},
            {NULL, NULL, "firewall.disable", "target", "switches enabled"},
            {"R", NULL, "firewall.restrict", .run = open_restrict_management_form},
            {NULL, NULL, "firewall.import"},
            {NULL, NULL, "firewall.confirm"},
            {NULL, NULL, "firewall.revert"},
            {0}},
    .plain = true};

/* Tenants may call its sources, but only for a guest. Checking needs the cluster's rules too.
 */
LIST_VIEW(view_firewall, overview, .name = "firewall", .title = "Firewall", .top = true,
          .needs = "firewall.check");

/* ---- drops ---- */

static const ListSetup drops = {
    .sources = ONE_SOURCE("firewall.drops", "drops", LIST_ASK_ALL),
    .columns = (const ListColumn[]){{"time", "Last", LIST_WHEN},
                                    {"target", "By"},
                                    {"source", "From"},
                                    {"dest", "To"},
                                    {"proto", "Proto"},
                                    {"dport", "Port", LIST_NUMBER},
                                    {"packets", "Packets", LIST_NUMBER},
                                    {"rule", "Rule"},
                                    {"node", "Node"},
                                    {0}},
    .identity = "node key source dest proto dport",
    .sort = "-time",
    .again = 1,
    .empty = "The firewall has dropped nothing in the last 5 minutes."};

LIST_VIEW(view_firewall_drops, drops, .name = "drops", .title = "Dropped packets", .top = true);
