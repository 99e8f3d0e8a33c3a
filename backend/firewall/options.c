/* The options of the three kinds of files: see file.h. */
#include "backend/base/text.h"
#include "backend/firewall/file_private.h"

#include "backend/base/each.h"
#include "backend/base/error.h"

#include <string.h>

#define CLUSTER (1u << FIREWALL_CLUSTER)
#define NODE    (1u << FIREWALL_NODE)
#define GUEST   (1u << FIREWALL_GUEST)

#define SWITCH "[01]", "0 or 1"
#define OFF    "0", "0, as Gantry does not support it"
#define NUMBER "[1-9][0-9]{0,8}", "a number from 1 up"
#define POLICY "ACCEPT|DROP|REJECT", "ACCEPT, DROP or REJECT"
#define LEVEL                                                                                  \
    "emerg|alert|crit|err|warning|notice|info|debug|nolog", "nolog, or a level such as info"

const FirewallOption firewall_options[] = {
    {"enable", CLUSTER, SWITCH, NULL,
     "1 filters every node; 0 switches off all rules, those of guests too"},
    {"enable", NODE, SWITCH, NULL,
     "whether the node is filtered; default: as the cluster says"},
    {"enable", GUEST, SWITCH, "0", "whether the guest is filtered"},
    {"policy_in", CLUSTER | GUEST, POLICY, "DROP", "for incoming packets that match no rule"},
    {"policy_out", CLUSTER | GUEST, POLICY, "ACCEPT",
     "for outgoing packets that match no rule"},
    {"policy_forward", CLUSTER, "ACCEPT|DROP", "ACCEPT or DROP", "ACCEPT",
     "for routed packets that match no rule"},
    {"log_ratelimit", CLUSTER,
     "(((enable=)?[01]|rate=[1-9][0-9]{0,5}/(second|minute|hour|day)|burst=[0-9]{1,6})(,|$))+",
     "like enable=1,rate=1/second,burst=5", "enable=1,rate=1/second,burst=5",
     "how often each rule writes to the kernel's log"},
    {"ebtables", CLUSTER, SWITCH, "1", "no effect: frames are always filtered too"},
    {"dhcp", GUEST, SWITCH, "1", "the guest may ask for an address by DHCP"},
    {"ndp", NODE | GUEST, SWITCH, "1", "IPv6 neighbor discovery is allowed"},
    {"radv", GUEST, SWITCH, "0", "the guest may send IPv6 router advertisements"},
    {"macfilter", GUEST, SWITCH, "1", "the guest may send only from its own MAC addresses"},
    {"ipfilter", GUEST, SWITCH, "0", "the guest may send only from its own IP addresses"},
    {"layer2_protocols", GUEST, "[a-z0-9_.]+(,[a-z0-9_.]+)*", "a list such as ARP,0x8863", NULL,
     "the only Ethernet types besides IP that the guest may use"},
    {"log_level_in", NODE | GUEST, LEVEL, "nolog", "log what policy_in refuses"},
    {"log_level_out", NODE | GUEST, LEVEL, "nolog", "log what policy_out refuses"},
    {"log_level_forward", NODE, LEVEL, "nolog", "log what policy_forward refuses"},
    {"nosmurfs", NODE, SWITCH, "1", "drop packets from multicast and broadcast addresses"},
    {"smurf_log_level", NODE, LEVEL, "nolog", "log what nosmurfs drops"},
    {"tcpflags", NODE, SWITCH, "0", "drop impossible combinations of TCP flags"},
    {"tcp_flags_log_level", NODE, LEVEL, "nolog", "log what tcpflags drops"},
    {"protection_synflood", NODE, SWITCH, "0", "limit new TCP connections by their source"},
    {"protection_synflood_rate", NODE, NUMBER, "200", "SYN rate limit per second"},
    {"protection_synflood_burst", NODE, NUMBER, "1000", "SYN burst limit"},
    {"nf_conntrack_allow_invalid", NODE, SWITCH, "0",
     "apply the rules to guests' packets in the invalid state instead of dropping them"},
    {"nf_conntrack_max", NODE, NUMBER, NULL, "how many connections the kernel tracks"},
    {"nf_conntrack_tcp_timeout_established", NODE, NUMBER, NULL,
     "seconds until an idle connection is forgotten"},
    {"nf_conntrack_tcp_timeout_syn_recv", NODE, NUMBER, NULL,
     "seconds until a half-open connection is forgotten"},
    {"nftables", NODE, SWITCH, "1", "no effect: Gantry always uses nftables"},
    {"log_nf_conntrack", NODE, OFF, "0", "not supported"},
    {"ips", GUEST, OFF, "0", "not supported"},
    {NULL},
};

static const FirewallOption *find_option(FirewallScope scope, const char *name)
{
    for (const FirewallOption *option = firewall_options; option->name; option++)
        if (option->scopes & 1u << scope && g_ascii_strcasecmp(option->name, name) == 0)
            return option;
    return NULL;
}

int firewall_ethertype_parse(const char *name)
{
    static const struct {
        const char *name;
        int number;
    } types[] = {{"IPv4", 0x0800},   {"ARP", 0x0806},      {"RARP", 0x8035},
                 {"IPv6", 0x86dd},   {"PPP_DISC", 0x8863}, {"PPP_SES", 0x8864},
                 {"802_1Q", 0x8100}, {"MPLS", 0x8847},     {"LLDP", 0x88cc}};
    guint64 number;

    for (size_t i = 0; i < G_N_ELEMENTS(types); i++)
        if (g_ascii_strcasecmp(name, types[i].name) == 0)
            return types[i].number;

    const char *digits = g_ascii_strncasecmp(name, "0x", 2) == 0 ? name + 2 : name;
    if (!g_ascii_string_to_unsigned(digits, 16, 0x600, 0xffff, &number, NULL))
        return -1;
    return (int)number;
}

/* Checks a value against a plain list of choices, without a regex: every guest's file has
 * options, and compiling their patterns would dominate the run time. */
static gboolean matches_literal_choice(const FirewallOption *option, const char *value)
{
    g_auto(GStrv) words = g_strsplit(option->values, "|", -1);
    if (g_str_equal(option->values, "[01]"))
        return text_is_any(value, "0", "1");
    return !strpbrk(option->values, "[(") && g_strv_contains((const char *const *)words, value);
}

static gboolean is_valid_option_value(const FirewallOption *option, const char *value)
{
    if (matches_literal_choice(option, value))
        return TRUE;

    g_autofree char *pattern = g_strconcat("^(", option->values, ")$", NULL);
    SPLIT_EACH (type, g_str_equal(option->name, "layer2_protocols") ? value : "", ",")
        if (firewall_ethertype_parse(type) < 0)
            return FALSE;
    return g_regex_match_simple(pattern, value, G_REGEX_CASELESS | G_REGEX_DOLLAR_ENDONLY, 0);
}

gboolean firewall_option_parse(FirewallFile *file, const char *name, const char *value,
                               FirewallLine *line, GError **error)
{
    static const char *const scopes[] = {"the cluster", "a node", "a guest"};
    const FirewallOption *option = find_option(file->scope, name);
    if (!option)
        return wire_fail(error, WIRE_ERROR_PARAMS, "the firewall of %s has no option '%s'",
                         scopes[file->scope], name);
    if (*value && !is_valid_option_value(option, value))
        return wire_fail(error, WIRE_ERROR_PARAMS, "%s must be %s, not '%s'", option->name,
                         option->expected, value);

    g_autofree char *spelt = g_str_has_prefix(option->name, "policy") ? g_ascii_strup(value, -1)
                             : strstr(option->name, "log_") ? g_ascii_strdown(value, -1)
                                                            : g_strdup(value);
    line->name = option->name;
    line->value = firewall_file_intern_string(file, spelt);
    return TRUE;
}

const char *firewall_option_get(const FirewallFile *file, FirewallScope scope, const char *name)
{
    const FirewallLine *line =
        firewall_line_find_by_name(firewall_section_find(file, FIREWALL_OPTIONS, NULL), name);
    const FirewallOption *option = line && line->value ? NULL : find_option(scope, name);
    return option ? option->fallback : line ? line->value : NULL;
}

gboolean firewall_option_is_on(const FirewallFile *file, FirewallScope scope, const char *name)
{
    return g_strcmp0(firewall_option_get(file, scope, name), "1") == 0;
}

gboolean firewall_option_set(FirewallFile *file, const char *name, const char *value,
                             GError **error)
{
    FirewallLine line = {0};
    if (!firewall_option_parse(file, name, value ? value : "", &line, error))
        return FALSE;

    FirewallSection *options = firewall_section_ensure(file, FIREWALL_OPTIONS, NULL, NULL);
    FirewallLine *old = firewall_line_find_by_name(options, line.name);
    if (old && line.value)
        old->value = line.value;
    else if (old)
        (void)g_array_remove_index(options->lines,
                                   firewall_line_index_in_section(options, old));
    else if (line.value)
        g_array_append_val(options->lines, line);
    return TRUE;
}
