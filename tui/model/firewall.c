#include "tui/model/firewall.h"

#include "backend/wire/message.h"
#include "backend/wire/params/results.h"

static void sum_hits(const json_t *rules, const json_t *others)
{
    WIRE_EACH (firewall_rule_item, other, others) {
        const FirewallRuleItem rule =
            firewall_rule_item(json_array_get(rules, EACH_INDEX(other)));
        if (other.given.hits)
            wire_set_integer(rule.json, "hits", rule.hits + other.hits);
    }
}

void firewall_sum_hit_counts(json_t *listed, const json_t *other)
{
    const FirewallListResult own = firewall_list_result(listed);
    const FirewallListResult theirs = firewall_list_result(other);
    if (!own.digest || g_strcmp0(own.digest, theirs.digest) != 0)
        return;

    sum_hits(own.rules, theirs.rules);
    sum_hits(own.policies, theirs.policies);
}

/* Takes ownership of row. */
static void add_row(const FirewallListResult *firewall, json_t *rows, json_t *row)
{
    wire_set_nonempty_string(row, "target", firewall->target);
    wire_set_nonempty_string(row, "digest", firewall->digest);
    json_array_append_new(rows, row);
}

static const char *describe_rule_state(const FirewallRuleItem *rule)
{
    if (!WIRE_OR(*rule, enabled, true))
        return "off";
    return rule->problem ? "broken" : "on";
}

static void add_rule_rows(const FirewallListResult *firewall, const json_t *rules, json_t *rows)
{
    WIRE_EACH (firewall_rule_item, rule, rules) {
        json_t *row = json_deep_copy(rule.json);
        wire_set_string(row, "state", describe_rule_state(&rule));
        if (rule.note)
            wire_set_string_printf(row, "shown", "%s (%s)", rule.rule, rule.note);
        else
            wire_set_string(row, "shown", rule.rule);
        add_row(firewall, rows, row);
    }
}

void firewall_add_rule_rows(const json_t *listed, json_t *rows)
{
    const FirewallListResult firewall = firewall_list_result(listed);
    add_rule_rows(&firewall, firewall.rules, rows);
    add_rule_rows(&firewall, firewall.policies, rows);
}

/* address and comment may be NULL. */
static json_t *build_name_row(const char *kind, const char *name, const char *address,
                              const char *comment)
{
    return json_pack("{s:s,s:s,s:s*,s:s*}", "kind", kind, "name", name, "address", address,
                     "comment", comment);
}

void firewall_add_alias_ipset_group_rows(const json_t *listed, json_t *rows)
{
    const FirewallListResult firewall = firewall_list_result(listed);
    WIRE_EACH (firewall_alias_item, alias, firewall.aliases)
        add_row(&firewall, rows,
                build_name_row("alias", alias.name, alias.address, alias.comment));

    WIRE_EACH (firewall_ipset_item, set, firewall.ipsets) {
        add_row(&firewall, rows, build_name_row("ipset", set.name, NULL, set.comment));
        WIRE_EACH (firewall_entry_item, entry, set.entries) {
            g_autofree char *address =
                g_strconcat(entry.excluded ? "!" : "", entry.address, NULL);
            add_row(&firewall, rows, build_name_row("entry", set.name, address, entry.comment));
        }
    }

    WIRE_EACH (firewall_group_item, group, firewall.groups)
        add_row(&firewall, rows, build_name_row("group", group.name, NULL, group.comment));
}

char *firewall_state_text(const json_t *listed)
{
    const FirewallListResult firewall = firewall_list_result(listed);
    const char *target = firewall.target;
    const char *state = firewall.enabled ? "on" : "off";
    const char *trial =
        firewall.on_trial ? "; a change to these rules awaits its confirmation" : "";

    if (g_str_has_prefix(target, "group/"))
        return g_strdup_printf("these rules apply wherever a rule says GROUP %s%s",
                               firewall.name, trial);
    if (g_str_equal(target, "cluster"))
        return g_strdup_printf("these rules are for nodes, whose firewall is %s by default%s",
                               state, trial);
    return g_strdup_printf("the firewall of %s is %s%s", target, state, trial);
}

static void append_rule(GString *text, const FirewallStepItem *step)
{
    if (step->given.pos)
        g_string_append_printf(text, "rule %d of ", (int)step->pos);
    g_string_append_printf(text, "%s: %s\n", step->target, step->rule);
}

char *firewall_verdict_text(const json_t *checked)
{
    const FirewallCheckResult packet = firewall_check_result(checked);
    const FirewallStepItem deciding = firewall_step_item(checked);
    GString *text = g_string_new(deciding.verdict);
    append_rule(g_string_append(text, " by "), &deciding);
    g_string_append_printf(text, "  from %s to %s\n", packet.source, packet.dest);

    WIRE_EACH (firewall_step_item, step, packet.steps) {
        g_string_append_printf(text, "  %s %s: %s, ", step.at, step.direction, step.verdict);
        append_rule(text, &step);
    }
    return g_string_free(text, FALSE);
}
