/* Resolves the names in rules. A guest's own aliases and sets take precedence over the
 * cluster's, unless the name begins with "dc/" or "guest/". */
#include "backend/base/each.h"
#include "backend/base/text.h"
#include "backend/firewall/file_private.h"
#include "backend/firewall/policy_private.h"

#define LOCAL_ALIAS    "local_network"
#define MANAGEMENT_SET "management"

/* What a name in a rule refers to: an alias, an IP set, or a built-in name. */
typedef struct {
    const FirewallFile *file; /* the firewall file that defines the alias or IP set */
    const FirewallLine *alias;
    const FirewallSection *set;
    gboolean local; /* the alias or IP set implicitly includes the node's own network */
} ResolvedName;

static gboolean find_alias_or_ipset_in_file(const FirewallFile *file, gboolean is_set,
                                            const char *name, ResolvedName *found)
{
    *found = (ResolvedName){file};
    if (is_set)
        found->set = firewall_section_find(file, FIREWALL_IPSET, name);
    else
        found->alias = firewall_line_find_by_name(
            firewall_section_find(file, FIREWALL_ALIASES, NULL), name);
    return found->set || found->alias;
}

static gboolean resolve_alias_or_ipset(const FirewallFile *cluster, const FirewallFile *file,
                                       const char *text, ResolvedName *found)
{
    gboolean is_set = *text == '+';
    const char *scope = text + is_set, *name = firewall_name_without_scope(scope);

    if (file && file->scope == FIREWALL_GUEST &&
        (name == scope || g_str_has_prefix(scope, "guest/")) &&
        find_alias_or_ipset_in_file(file, is_set, name, found))
        return TRUE;

    if (name != scope && !g_str_has_prefix(scope, "dc/"))
        return FALSE;
    gboolean written = find_alias_or_ipset_in_file(cluster, is_set, name, found);
    found->local = is_set ? g_ascii_strcasecmp(name, MANAGEMENT_SET) == 0
                          : !written && g_ascii_strcasecmp(name, LOCAL_ALIAS) == 0;
    return written || found->local;
}

static gboolean is_alias_or_ipset_name(const char *text)
{
    return text && firewall_name_is_valid(firewall_name_without_scope(text + (*text == '+')));
}

/* ---- undefined names ---- */

static char *describe_undefined_alias_or_ipset(const FirewallFile *cluster,
                                               const FirewallFile *file, const char *text)
{
    ResolvedName found;
    return !is_alias_or_ipset_name(text) || resolve_alias_or_ipset(cluster, file, text, &found)
               ? NULL
               : g_strdup_printf("there is no %s '%s'", *text == '+' ? "IP set" : "alias",
                                 text + (*text == '+'));
}

char *firewall_rule_find_undefined_name(const FirewallFile *cluster, const FirewallFile *file,
                                        const FirewallLine *rule)
{
    if (g_str_equal(rule->type, "group") &&
        !firewall_section_find(cluster, FIREWALL_GROUP, rule->action))
        return g_strdup_printf("there is no security group '%s'", rule->action);
    char *problem = describe_undefined_alias_or_ipset(cluster, file, rule->source);
    return problem ? problem : describe_undefined_alias_or_ipset(cluster, file, rule->dest);
}

void firewall_find_undefined_names(const FirewallFile *cluster, const FirewallFile *file,
                                   GPtrArray *problems)
{
    PTR_EACH (const FirewallSection, section, file->sections)
        FIREWALL_EACH_LINE (line, section) {
            if (!line->type && section->kind != FIREWALL_IPSET)
                continue;

            g_autofree char *problem =
                line->type ? firewall_rule_find_undefined_name(cluster, file, line)
                           : describe_undefined_alias_or_ipset(cluster, file, line->name);
            g_autofree char *rule = problem && line->type ? firewall_rule_print(line) : NULL;
            if (problem)
                text_array_add_printf(problems, "%s '%s': %s", rule ? "rule" : "IP set",
                                      rule ? rule : section->name, problem);
        }
}

/* ---- addresses ---- */

static void append_parsed_range(GArray *ranges, const char *text, gboolean excluded)
{
    FirewallRange range;
    if (!firewall_range_parse(text, &range))
        return;
    range.excluded = excluded;
    g_array_append_val(ranges, range);
}

void firewall_parse_ip_ranges(GArray *ranges, WireStrings texts)
{
    STRINGS_EACH (text, texts)
        append_parsed_range(ranges, text, FALSE);
}

static void add_address_or_alias(const FirewallPolicy *policy, const FirewallFile *file,
                                 const char *word, gboolean excluded, GArray *ranges)
{
    ResolvedName found = {0};
    if (!is_alias_or_ipset_name(word))
        append_parsed_range(ranges, word, excluded);
    else if (resolve_alias_or_ipset(policy->cluster, file, word, &found) && found.alias)
        append_parsed_range(ranges, found.alias->value, excluded);

    for (gsize i = 0; found.local && i < policy->site.local.count; i++)
        append_parsed_range(ranges, wire_strings_get_nth(policy->site.local, i), excluded);
}

void firewall_add_ipset_ranges(const FirewallPolicy *policy, const FirewallFile *file,
                               const FirewallSection *set, GArray *ranges)
{
    FIREWALL_EACH_LINE (entry, set)
        add_address_or_alias(policy, file, entry->name, entry->off, ranges);
}

const FirewallAddresses *firewall_addresses_from_ranges(FirewallPolicy *policy,
                                                        const char *name, GArray *ranges)
{
    FirewallAddresses *addresses = firewall_arena_alloc(policy, sizeof *addresses);
    if (ranges->len > 1 || name)
        firewall_ranges_flatten(ranges);
    *addresses = (FirewallAddresses){name, firewall_arena_adopt_array(policy, ranges)};
    return addresses;
}

static const FirewallAddresses *addresses_from_list(FirewallPolicy *policy, const char *text)
{
    GArray *ranges = firewall_ip_ranges_new();
    SPLIT_EACH (item, text, ",")
        append_parsed_range(ranges, item, FALSE);
    return firewall_addresses_from_ranges(policy, NULL, ranges);
}

/* Resolves an address list, alias or set. The cluster's aliases become nft sets too, so that
 * changing one does not rewrite every guest's rules. */
const FirewallAddresses *
firewall_resolve_addresses(FirewallPolicy *policy, const FirewallGuest *guest, const char *text)
{
    ResolvedName found;
    if (!is_alias_or_ipset_name(text))
        return addresses_from_list(policy, text);
    if (!resolve_alias_or_ipset(policy->cluster, guest ? guest->file : NULL, text, &found))
        return NULL;

    gboolean own = guest && found.file == guest->file, is_set = *text == '+';
    if (own && found.alias)
        return addresses_from_list(policy, found.alias->value);

    g_autofree char *lower = g_ascii_strdown(firewall_name_without_scope(text + is_set), -1);
    const char *name = firewall_arena_printf(policy, "%s-%s-%s", own ? guest->prefix : "fw",
                                             is_set ? "set" : "alias", lower);
    const FirewallAddresses *addresses = g_hash_table_lookup(policy->addresses, name);
    if (addresses)
        return addresses;

    GArray *ranges = firewall_ip_ranges_new();
    firewall_add_ipset_ranges(policy, found.file, found.set, ranges);
    if (found.alias || found.local)
        add_address_or_alias(policy, NULL, found.alias ? found.alias->value : LOCAL_ALIAS,
                             FALSE, ranges);

    addresses = firewall_addresses_from_ranges(policy, name, ranges);
    g_hash_table_insert(policy->addresses, (gpointer)(gintptr)name,
                        (gpointer)(gintptr)addresses);
    return addresses;
}
