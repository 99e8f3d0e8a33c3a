#include "tui/app/form/firewall_form.h"

#include "backend/wire/message.h"
#include "backend/wire/struct.h"

#define RULE_FIELDS(X)                                                                         \
    X(STRING, direction)                                                                       \
    X(STRING, action)                                                                          \
    X(STRING, macro)                                                                           \
    X(STRING, group)                                                                           \
    X(STRING, comment)
WIRE_STRUCT(RuleFields, rule_fields, RULE_FIELDS)

#define TEXT(name, words, text)                                                                \
    {                                                                                          \
        name, WIRE_TYPE_STRING, false, 1, 1024, .label = (words), .help = "" text              \
    }

const WireParameter firewall_form_rule[] = {
    {"direction", WIRE_TYPE_STRING, false, .choices = "IN|OUT", .initial = "IN"},
    {"action", WIRE_TYPE_STRING, false, .choices = "ACCEPT|DROP|REJECT", .initial = "ACCEPT"},
    TEXT("macro", "Service", "a well-known service" BY_DEFAULT("by port")),
    TEXT("dport", "Ports", "such as 443, 8000:8099 or 80,443" BY_DEFAULT("all")),
    TEXT("proto", "Protocol",
         "a name or a number" BY_DEFAULT("tcp if there are ports, else all")),
    TEXT("source", "From", "addresses, networks, an alias or +IPSET" BY_DEFAULT("anywhere")),
    TEXT("dest", "To", "addresses, networks, an alias or +IPSET" BY_DEFAULT("anywhere")),
    TEXT("comment", "Comment", "what the rule is for"),
    {"at", WIRE_TYPE_INTEGER, false, 0, 100000, .label = "Position",
     .help = "the first rule that matches decides, from 0" BY_DEFAULT("last")},
    TEXT("sport", "Source ports", "as for Ports" BY_DEFAULT("all")),
    TEXT("iface", "Interface",
         "a guest's NIC such as net0, or a node's interface" BY_DEFAULT("all")),
    {"log", WIRE_TYPE_STRING, false,
     .choices = "nolog|emerg|alert|crit|err|warning|notice|info|debug", .label = "Log level"},
    {.name = NULL}};

const WireParameter firewall_form_group[] = {
    {"group", WIRE_TYPE_STRING, true, 1, 64, .label = "Group",
     .help = "the security group whose rules apply here"},
    TEXT("iface", "Interface",
         "a guest's NIC such as net0, or a node's interface" BY_DEFAULT("all")),
    TEXT("comment", "Comment", "what the rule is for"),
    {"at", WIRE_TYPE_INTEGER, false, 0, 100000, .label = "Position",
     .help = "the first rule that matches decides, from 0" BY_DEFAULT("last")},
    {.name = NULL}};

const WireParameter firewall_form_management[] = {
    {"address", WIRE_TYPE_STRING, true, 1, 64, .label = "Allowed network",
     .help = "such as 192.0.2.0/24; for more networks, use the IP set management"},
    {.name = NULL}};

void firewall_form_set_management_alias(json_t *params)
{
    wire_set_string(params, "name", "local_network");
}

static const char *const options[][2] = {
    {"iface", "-i"},     {"source", "-source"}, {"dest", "-dest"}, {"proto", "-p"},
    {"dport", "-dport"}, {"sport", "-sport"},   {"log", "-log"}};

/* Appends a field's value as one comma-separated word. A # would turn the rest of the rule into
 * a comment, so it is replaced by ?, which the agent refuses. */
static void append_field_to_rule(GString *rule, const char *value)
{
    g_auto(GStrv) items = g_strsplit_set(value, " ,", -1);
    gsize begins = rule->len;
    for (char **item = items; *item; item++)
        if (**item)
            g_string_append_printf(rule, "%s%s", rule->len > begins ? "," : "",
                                   g_strdelimit(*item, "#", '?'));
}

void firewall_form_compose_rule(json_t *params)
{
    const RuleFields fields = rule_fields(params);
    const char *macro = fields.macro, *comment = fields.comment, *group = fields.group;

    g_autoptr(GString) rule = g_string_new(group ? "GROUP" : WIRE_OR(fields, direction, "IN"));
    append_field_to_rule(g_string_append_c(rule, ' '), group ? group : macro ? macro : "");
    if (!group)
        g_string_append_printf(rule, macro ? "(%s)" : "%s", WIRE_OR(fields, action, "ACCEPT"));

    if (!macro && !json_object_get(params, "proto") &&
        (json_object_get(params, "dport") || json_object_get(params, "sport")))
        wire_set_string(params, "proto", "tcp");
    for (size_t i = 0; i < G_N_ELEMENTS(options); i++) {
        const char *value = wire_get_string(params, options[i][0], NULL);
        if (!value)
            continue;
        g_string_append_printf(rule, " %s ", options[i][1]);
        append_field_to_rule(rule, value);
    }
    if (comment)
        g_string_append_printf(rule, " # %s", comment);

    wire_set_string(params, "rule", rule->str);
    json_object_set(params, "to", json_object_get(params, "at"));
}

json_t *firewall_form_parse_rule(const char *rule)
{
    if (!g_regex_match_simple("^(IN|OUT) ((ACCEPT|DROP|REJECT)|\\w+\\((?3)\\))( -\\w+ \\S+)*$",
                              rule, 0, 0))
        return NULL;

    g_auto(GStrv) words = g_strsplit(rule, " ", -1);
    g_auto(GStrv) verdict = g_strsplit_set(words[1], "()", -1);
    g_autoptr(json_t) fields =
        json_pack("{s:s,s:s,s:s*}", "direction", words[0], "action",
                  verdict[verdict[1] != NULL], "macro", verdict[1] ? verdict[0] : NULL);

    for (char **word = words + 2; word[0] && word[1]; word += 2) {
        size_t i = 0;
        while (i < G_N_ELEMENTS(options) && !g_str_equal(options[i][1], *word))
            i++;
        if (i == G_N_ELEMENTS(options))
            return NULL;
        wire_set_string(fields, options[i][0], word[1]);
    }
    return g_steal_pointer(&fields);
}
