/* Firewall queries: rules with their hit counts, the verdict for one packet, and dropped
 * packets. */
#include "tui/command/network/firewall.h"

#include "backend/wire/params/firewall.h"
#include "backend/wire/params/results.h"
#include "backend/wire/task.h"
#include "tui/command/output.h"
#include "tui/command/warning.h"
#include "tui/model/firewall.h"

enum { FOLLOW_EVERY = 1000 /* ms */ };

static void print_firewall_remarks(const json_t *answer)
{
    command_print_reply_warnings(answer);
    STRINGS_EACH (remark, result_notes(answer).remarks)
        command_print_notice("%s", remark);
}

/* ---- rules ---- */

/* Fetches the rules with their hit counts from the target's node, or from all nodes if the
 * target belongs to no single node. */
static json_t *fetch_rules_with_hits(const CommandContext *cmd, GError **error)
{
    FirewallListParams params = firewall_list_params(cmd->params);
    g_autoptr(json_t) listed = firewall_fetch_rules(cmd, params.target, error);
    if (!listed)
        return NULL;

    const char *node = firewall_list_result(listed).node;
    if (node && !firewall_get_node_rpc_connection(cmd, node, error))
        return NULL;
    if (!node && !client_connect_other_nodes(cmd->client, error))
        return NULL;

    params.hits = true;
    for (guint i = 0; i < client_node_count(cmd->client); i++) {
        const ClientNode *one = client_node_at(cmd->client, i);
        g_autoptr(GError) failure = NULL;
        const char *name = one->error ? one->name : connection_name(one->connection);
        if (node && g_strcmp0(node, name) != 0)
            continue;

        g_autoptr(json_t) there = command_call_node(
            cmd, i, "firewall.list", firewall_list_params_json(&params), &failure);
        if (!there)
            command_print_notice("cannot get a node's firewall rule counters: %s",
                                 failure->message);
        firewall_sum_hit_counts(listed, there);
    }
    return g_steal_pointer(&listed);
}

static void print_rules(const CommandContext *cmd, const json_t *listed)
{
    static const CommandColumn columns[] = {{"pos", "POS"},         {"state", "STATE"},
                                            {"hits", "HITS"},       {"shown", "RULE"},
                                            {"comment", "COMMENT"}, {NULL}};
    g_autoptr(json_t) rows = json_array();
    g_autofree char *state = firewall_state_text(listed);
    firewall_add_rule_rows(listed, rows);
    command_print_table(cmd, columns, rows);

    command_print_notice("%s", state);
    print_firewall_remarks(listed);
    WIRE_EACH (firewall_rule_item, rule, rows)
        if (rule.problem)
            command_print_notice("rule %d is not in force: %s", (int)rule.pos, rule.problem);
}

gboolean command_firewall_rules(const CommandContext *cmd, GError **error)
{
    g_autoptr(json_t) listed = fetch_rules_with_hits(cmd, error);
    if (!listed || !command_is_human_output(cmd))
        return listed && command_print_result(cmd, firewall_list_result(listed).rules);
    print_rules(cmd, listed);
    return TRUE;
}

gboolean command_firewall_show(const CommandContext *cmd, GError **error)
{
    static const CommandColumn options[] = {
        {"option", "OPTION"}, {"value", "VALUE"}, {"help", "MEANING"}, {NULL}};
    static const CommandColumn names[] = {{"kind", "KIND"},
                                          {"name", "NAME"},
                                          {"address", "ADDRESS"},
                                          {"comment", "COMMENT"},
                                          {NULL}};

    g_autoptr(json_t) listed = fetch_rules_with_hits(cmd, error), rows = json_array();
    if (!listed || !command_is_human_output(cmd))
        return listed && command_print_result(cmd, listed);

    command_print_table(cmd, options, firewall_list_result(listed).options);
    firewall_add_alias_ipset_group_rows(listed, rows);
    if (json_array_size(rows) && command_print_text(cmd, "\n"))
        command_print_table(cmd, names, rows);
    (void)command_print_text(cmd, "\n");
    print_rules(cmd, listed);
    return TRUE;
}

/* ---- one packet ---- */

gboolean command_firewall_check(const CommandContext *cmd, GError **error)
{
    g_autoptr(json_t) answer = command_call_method(cmd, NULL, error);
    if (!answer || !command_is_human_output(cmd))
        return answer && command_print_result(cmd, answer);

    g_autofree char *text = firewall_verdict_text(answer);
    (void)command_print_text(cmd, text);
    print_firewall_remarks(answer);
    return TRUE;
}

/* ---- drops ---- */

static json_t *fetch_dropped_packets(const CommandContext *cmd, gboolean warns, GError **error)
{
    g_autoptr(json_t) all = json_array();
    for (guint i = 0; i < client_node_count(cmd->client); i++) {
        g_autoptr(GError) failure = NULL;
        g_autoptr(json_t) answer = command_call_node(
            cmd, i, cmd->method->name, command_params_for_method(cmd, cmd->method), &failure);
        if (!answer && (i == 0 || wire_error_code(failure) == WIRE_ERROR_CANCELLED))
            return wire_pass_null(error, &failure);
        if (!answer && !follow_arguments(cmd->params).follow)
            command_print_notice("cannot get a node's log of dropped packets: %s",
                                 failure->message);
        if (warns && i == 0)
            command_print_reply_warnings(answer);
        JSON_EACH (drop, firewall_drops_result(answer).drops)
            (void)json_array_append(all, drop);
    }
    return g_steal_pointer(&all);
}

static void print_dropped_packet(const CommandContext *cmd, const json_t *drop)
{
    g_autofree char *line = command_is_human_output(cmd)
                                ? output_format_row_as_line(cmd->command->columns, drop)
                                : json_dumps(drop, WIRE_DUMP);
    (void)command_print_line(cmd, "%s", line);
}

/* Prints the drops that are new or have more packets, oldest first. Returns the packet count of
 * each drop. */
static json_t *print_newly_dropped_packets(const CommandContext *cmd, const json_t *drops,
                                           const json_t *before)
{
    json_t *packets = json_object();
    for (size_t i = json_array_size(drops); i-- > 0;) {
        const json_t *drop = json_array_get(drops, i);
        g_autoptr(json_t) same = json_deep_copy(drop);
        (void)json_object_del(same, "time");
        (void)json_object_del(same, "packets");
        g_autofree char *key = json_dumps(same, JSON_SORT_KEYS);

        wire_set_integer(packets, key, dropped_packet_item(drop).packets);
        if (!json_equal(json_object_get(before, key), json_object_get(packets, key)))
            print_dropped_packet(cmd, drop);
    }
    return packets;
}

gboolean command_firewall_drops(const CommandContext *cmd, GError **error)
{
    g_autoptr(json_t) seen = NULL;
    g_autoptr(GError) failure = NULL;
    if (!client_connect_other_nodes(cmd->client, error))
        return FALSE;

    do {
        g_autoptr(json_t) drops = fetch_dropped_packets(cmd, seen == NULL, &failure),
                          before = g_steal_pointer(&seen);
        if (!drops)
            break;
        if (!follow_arguments(cmd->params).follow)
            return command_print_result(cmd, drops);
        seen = print_newly_dropped_packets(cmd, drops, before);
    } while (!output_is_closed() && client_sleep(cmd->client, FOLLOW_EVERY, &failure));

    if (failure && wire_error_code(failure) != WIRE_ERROR_CANCELLED)
        return wire_pass(error, &failure);
    return TRUE;
}
