/* Parses and prints a single rule: see file.h. */
#include "backend/base/each.h"
#include "backend/base/error.h"
#include "backend/firewall/address.h"
#include "backend/firewall/file_private.h"
#include "backend/firewall/service.h"

#include <string.h>

#define REFUSE(...) wire_fail(error, WIRE_ERROR_PARAMS, __VA_ARGS__)

enum { WORD_MAX = 512 };

/* A rule's options, in the order in which they are printed. */
static const struct {
    const char *name, *other;
    size_t offset;
} parameters[] = {
    {"i", "iface", offsetof(FirewallLine, iface)},
    {"source", "source", offsetof(FirewallLine, source)},
    {"dest", "dest", offsetof(FirewallLine, dest)},
    {"p", "proto", offsetof(FirewallLine, proto)},
    {"dport", "dport", offsetof(FirewallLine, dport)},
    {"sport", "sport", offsetof(FirewallLine, sport)},
    {"log", "log", offsetof(FirewallLine, log)},
    {"icmp-type", "icmp-type", offsetof(FirewallLine, icmp_type)},
};

/* Returns the entry of words that equals word, ignoring case, or NULL. */
static const char *find_word_nocase(const char *word, const char *const *words)
{
    while (*words && g_ascii_strcasecmp(word, *words) != 0)
        words++;
    return *words;
}

/* ---- checks ---- */

static gboolean require_same_address_family(int *family, int other, GError **error)
{
    if (*family && *family != other)
        return REFUSE("the rule mixes IPv4 and IPv6: write a rule for each");
    *family = other;
    return TRUE;
}

static gboolean check_addresses(const char *text, int *family, GError **error)
{
    if (!text || firewall_name_is_valid(firewall_name_without_scope(text + (*text == '+'))))
        return TRUE;

    SPLIT_EACH (item, text, ",") {
        FirewallRange range;
        if (!firewall_range_parse(item, &range))
            return REFUSE("'%s' is not an address, a network, a range, an alias or a +set",
                          *item ? item : text);
        if (!require_same_address_family(family, range.family, error))
            return FALSE;
    }
    return TRUE;
}

static gboolean check_rule_port_list(const FirewallLine *rule, int protocol, const char *ports,
                                     GError **error)
{
    g_autoptr(GArray) list = ports ? firewall_ports_parse(ports) : NULL;
    if (ports && !list)
        return REFUSE("'%s' is not a list of ports, such as 22,80:85,https", ports);
    if (ports && !rule->proto)
        return REFUSE("a port needs its protocol, such as -p tcp");
    if (!ports || firewall_protocol_has_ports(protocol))
        return TRUE;
    return REFUSE("the protocol %s has no ports", rule->proto);
}

/* Validates the protocol and ports. Older rules give the ICMP type in the port field. */
static gboolean check_protocol_and_ports(const FirewallLine *rule, int *family, GError **error)
{
    int protocol = rule->proto ? firewall_protocol_number(rule->proto) : FIREWALL_ANY;
    const char *icmp = rule->icmp_type ? rule->icmp_type : rule->dport;
    int type, code;

    if (rule->proto && protocol == FIREWALL_ANY)
        return REFUSE("there is no protocol '%s'", rule->proto);
    if (rule->macro && (rule->dport || rule->icmp_type))
        return REFUSE("the macro %s has its own ports", rule->macro);
    if (!check_rule_port_list(rule, protocol, rule->sport, error))
        return FALSE;

    if (!firewall_protocol_is_icmp(protocol)) {
        if (rule->icmp_type)
            return REFUSE("-icmp-type needs -p icmp or -p icmpv6");
        return check_rule_port_list(rule, protocol, rule->dport, error);
    }

    if (rule->icmp_type && rule->dport)
        return REFUSE("-icmp-type and -dport are mutually exclusive");
    if (icmp && !firewall_icmp_parse(protocol, icmp, &type, &code))
        return REFUSE("%s has no type '%s'", rule->proto, icmp);
    return require_same_address_family(family, protocol == IPPROTO_ICMP ? 4 : 6, error);
}

/* With a macro, -p must match the protocol of every part of the macro. */
static gboolean check_macro_protocol(const FirewallLine *rule, GError **error)
{
    if (!rule->macro || !rule->proto)
        return TRUE;

    SPLIT_EACH (part, firewall_macro_find(rule->macro)->traffic, " ") {
        gboolean has_source = strchr(part, '/') != strrchr(part, '/');
        part[strcspn(part, "/")] = '\0';
        if (firewall_protocol_number(part) != firewall_protocol_number(rule->proto) ||
            (has_source && rule->sport))
            return REFUSE("the macro %s has its own protocols and ports", rule->macro);
    }
    return TRUE;
}

/* Also normalizes the name of a guest's NIC, net01 to net1: the names are compared as text. */
static gboolean check_interface(FirewallFile *file, gboolean in_group, FirewallLine *rule,
                                GError **error)
{
    const char *name = rule->iface;
    guint64 index;
    if (!name)
        return TRUE;
    if (in_group)
        return REFUSE(
            "a rule in a group cannot have -i: put it on the GROUP rule that uses the group");

    if (file->scope == FIREWALL_GUEST) {
        if (!g_str_has_prefix(name, "net") ||
            !g_ascii_string_to_unsigned(name + strlen("net"), 10, 0, 31, &index, NULL))
            return REFUSE("-i of a guest's rule must be a NIC such as net0, not '%s'", name);
        g_autofree char *plain = g_strdup_printf("net%u", (unsigned)index);
        rule->iface = firewall_file_intern_string(file, plain);
        return TRUE;
    }

    if (strlen(name) >= 16 || name[strspn(name, G_CSET_a_2_z G_CSET_A_2_Z G_CSET_DIGITS "_-.")])
        return REFUSE("'%s' is not the name of an interface", name);
    return TRUE;
}

/* ---- reading ---- */

static gboolean parse_rule_action(FirewallFile *file, char *word, FirewallLine *rule,
                                  GError **error)
{
    static const char *const actions[] = {"ACCEPT", "DROP", "REJECT", NULL};
    char *open = strchr(word, '(');
    if (g_str_equal(rule->type, "group")) {
        rule->action = firewall_file_intern_string(file, word);
        if (!firewall_name_is_valid(word))
            return REFUSE("'%s' is not the name of a group", word);
        return TRUE;
    }

    if (open && g_str_has_suffix(open, ")")) {
        open[strlen(open) - 1] = '\0';
        *open = '\0';
        const FirewallMacro *macro = firewall_macro_find(word);
        if (!macro)
            return REFUSE("there is no macro '%s': 'gantry firewall macros' lists them", word);
        rule->macro = macro->name;
        word = open + 1;
    }

    if (!(rule->action = find_word_nocase(word, actions)))
        return REFUSE(
            "the action must be ACCEPT, DROP or REJECT, or a macro as in SSH(ACCEPT); not '%s'",
            word);
    if (g_str_equal(rule->type, "forward") && g_str_equal(rule->action, "REJECT"))
        return REFUSE("a FORWARD rule can only ACCEPT or DROP");
    return TRUE;
}

static gboolean read_parameter(FirewallFile *file, const char *word, const char *value,
                               FirewallLine *rule, GError **error)
{
    const char *name = word + MIN(strspn(word, "-"), 2);
    for (size_t i = 0; name > word && i < G_N_ELEMENTS(parameters); i++) {
        if (!g_str_equal(name, parameters[i].name) && !g_str_equal(name, parameters[i].other))
            continue;

        const char **field = &G_STRUCT_MEMBER(const char *, rule, parameters[i].offset);
        if (!value || strlen(value) > WORD_MAX)
            return REFUSE("%s needs a value, of at most %d characters", word, WORD_MAX);
        if (*field)
            return REFUSE("%s is given twice", word);
        if (g_str_equal(rule->type, "group") && field != &rule->iface)
            return REFUSE("a GROUP rule takes only -i, not %s", word);

        *field = firewall_file_intern_string(file, value);
        return TRUE;
    }

    return REFUSE(
        "unknown option '%s': use -source, -dest, -p, -dport, -sport, -icmp-type, -i or -log",
        word);
}

gboolean firewall_rule_parse(FirewallFile *file, gboolean in_group, char *text,
                             FirewallLine *rule, GError **error)
{
    static const char *const types[] = {"in", "out", "forward", "group", NULL};
    static const char *const levels[] = {"emerg",  "alert", "crit",  "err",   "warning",
                                         "notice", "info",  "debug", "nolog", NULL};
    char *rest = NULL;
    int family = 0;

    rule->off = *text == '|';
    const char *type = strtok_r(text + rule->off, FIREWALL_BLANKS, &rest);
    char *word = type ? strtok_r(NULL, FIREWALL_BLANKS, &rest) : NULL;
    if (!word || !(rule->type = find_word_nocase(type, types)))
        return REFUSE("a rule is IN, OUT, FORWARD or GROUP and an action, as in "
                      "'IN SSH(ACCEPT) -source 192.0.2.0/24'");
    if (in_group && g_str_equal(rule->type, "group"))
        return REFUSE("a group cannot contain another group");
    if (file->scope == FIREWALL_GUEST && g_str_equal(rule->type, "forward"))
        return REFUSE("FORWARD rules are allowed only for the cluster and for nodes");

    if (!parse_rule_action(file, word, rule, error))
        return FALSE;
    while ((word = strtok_r(NULL, FIREWALL_BLANKS, &rest)))
        if (!read_parameter(file, word, strtok_r(NULL, FIREWALL_BLANKS, &rest), rule, error))
            return FALSE;

    if (rule->log && !g_strv_contains(levels, rule->log))
        return REFUSE("-log must be nolog, or a level such as info; not '%s'", rule->log);
    if (!check_interface(file, in_group, rule, error))
        return FALSE;
    if (!check_protocol_and_ports(rule, &family, error))
        return FALSE;
    if (!check_macro_protocol(rule, error))
        return FALSE;
    if (!check_addresses(rule->source, &family, error))
        return FALSE;
    return check_addresses(rule->dest, &family, error);
}

char *firewall_rule_print(const FirewallLine *rule)
{
    GString *text = g_string_ascii_up(g_string_new(rule->type));
    if (rule->macro)
        g_string_append_printf(text, " %s(%s)", rule->macro, rule->action);
    else
        g_string_append(g_string_append_c(text, ' '), rule->action);

    for (size_t i = 0; i < G_N_ELEMENTS(parameters); i++) {
        const char *value = G_STRUCT_MEMBER(const char *, rule, parameters[i].offset);
        if (value)
            g_string_append_printf(text, " -%s %s", parameters[i].name, value);
    }
    return g_string_free(text, FALSE);
}
