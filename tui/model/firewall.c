#include "tui/model/firewall.h"

#include "backend/wire/message.h"

static const char *const lists[] = {"rules", "policies"};

void firewall_sum_hit_counts(json_t *listed, const json_t *other)
{
    if (!json_equal(json_object_get(listed, "digest"), json_object_get(other, "digest")))
        return;

    for (size_t list = 0; list < G_N_ELEMENTS(lists); list++) {
        JSON_EACH (their, json_object_get(other, lists[list])) {
            json_t *rule =
                json_array_get(json_object_get(listed, lists[list]), EACH_INDEX(their));
            gint64 hits = wire_get_integer(their, "hits", -1);
            if (hits >= 0)
                wire_set_integer(rule, "hits", wire_get_integer(rule, "hits", 0) + hits);
        }
    }
}

/* Takes ownership of row. */
static void add_row(const json_t *listed, json_t *rows, json_t *row)
{
    (void)json_object_set(row, "target", json_object_get(listed, "target"));
    (void)json_object_set(row, "digest", json_object_get(listed, "digest"));
    json_array_append_new(rows, row);
}

void firewall_add_rule_rows(const json_t *listed, json_t *rows)
{
    for (size_t list = 0; list < G_N_ELEMENTS(lists); list++)
        JSON_EACH (rule, json_object_get(listed, lists[list])) {
            json_t *row = json_deep_copy(rule);
            wire_set_string(row, "state",
                            !wire_get_boolean(rule, "enabled", TRUE) ? "off"
                            : json_object_get(rule, "problem")       ? "broken"
                                                                     : "on");

            const char *note = wire_get_string(rule, "note", NULL);
            json_object_set_new(
                row, "shown",
                note ? json_sprintf("%s (%s)", wire_get_string(rule, "rule", ""), note)
                     : json_incref(json_object_get(rule, "rule")));
            add_row(listed, rows, row);
        }
}

static void add_alias_or_ipset_rows(const json_t *listed, const char *member, const char *kind,
                                    json_t *rows)
{
    JSON_EACH (one, json_object_get(listed, member)) {
        json_t *name = json_object_get(one, "name");
        add_row(listed, rows,
                json_pack("{s:s,s:O,s:O*,s:O*}", "kind", kind, "name", name, "address",
                          json_object_get(one, "address"), "comment",
                          json_object_get(one, "comment")));
        JSON_EACH (entry, json_object_get(one, "entries"))
            add_row(listed, rows,
                    json_pack("{s:s,s:O,s:o,s:O*}", "kind", "entry", "name", name, "address",
                              json_sprintf(
                                  "%s%s", wire_get_boolean(entry, "excluded", FALSE) ? "!" : "",
                                  wire_get_string(entry, "address", "")),
                              "comment", json_object_get(entry, "comment")));
    }
}

void firewall_add_alias_ipset_group_rows(const json_t *listed, json_t *rows)
{
    add_alias_or_ipset_rows(listed, "aliases", "alias", rows);
    add_alias_or_ipset_rows(listed, "ipsets", "ipset", rows);
    add_alias_or_ipset_rows(listed, "groups", "group", rows);
}

char *firewall_state_text(const json_t *listed)
{
    const char *target = wire_get_string(listed, "target", "");
    const char *state = wire_get_boolean(listed, "enabled", FALSE) ? "on" : "off";
    const char *trial = wire_get_boolean(listed, "on_trial", FALSE)
                            ? "; a change to these rules awaits its confirmation"
                            : "";

    if (g_str_has_prefix(target, "group/"))
        return g_strdup_printf("these rules apply wherever a rule says GROUP %s%s",
                               wire_get_string(listed, "name", ""), trial);
    if (g_str_equal(target, "cluster"))
        return g_strdup_printf("these rules are for nodes, whose firewall is %s by default%s",
                               state, trial);
    return g_strdup_printf("the firewall of %s is %s%s", target, state, trial);
}

static void append_rule(GString *text, const json_t *step)
{
    if (json_is_integer(json_object_get(step, "pos")))
        g_string_append_printf(text, "rule %d of ", (int)wire_get_integer(step, "pos", 0));
    g_string_append_printf(text, "%s: %s\n", wire_get_string(step, "target", ""),
                           wire_get_string(step, "rule", ""));
}

char *firewall_verdict_text(const json_t *checked)
{
    GString *text = g_string_new(wire_get_string(checked, "verdict", ""));
    append_rule(g_string_append(text, " by "), checked);
    g_string_append_printf(text, "  from %s to %s\n", wire_get_string(checked, "source", ""),
                           wire_get_string(checked, "dest", ""));

    JSON_EACH (step, json_object_get(checked, "steps")) {
        g_string_append_printf(text, "  %s %s: %s, ", wire_get_string(step, "at", ""),
                               wire_get_string(step, "direction", ""),
                               wire_get_string(step, "verdict", ""));
        append_rule(text, step);
    }
    return g_string_free(text, FALSE);
}
