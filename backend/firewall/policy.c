#include "backend/firewall/policy_private.h"

#include "backend/base/text.h"

const char *firewall_verdict_name(FirewallVerdict verdict)
{
    static const char *const names[] = {"ACCEPT", "DROP", "REJECT", "GROUP"};
    return names[verdict];
}

const char *firewall_direction_name(FirewallDirection direction)
{
    return direction == FIREWALL_IN ? "in" : direction == FIREWALL_OUT ? "out" : "forward";
}

static FirewallVerdict parse_firewall_verdict(const char *name)
{
    return g_str_equal(name, "ACCEPT")   ? FIREWALL_ACCEPT
           : g_str_equal(name, "REJECT") ? FIREWALL_REJECT
                                         : FIREWALL_DROP;
}

gboolean firewall_is_switched_off(const FirewallFile *cluster)
{
    return g_strcmp0(firewall_option_get(cluster, FIREWALL_CLUSTER, "enable"), "0") == 0;
}

gboolean firewall_node_is_on(const FirewallFile *cluster, const FirewallFile *host)
{
    return !firewall_is_switched_off(cluster) &&
           (firewall_option_get(host, FIREWALL_NODE, "enable")
                ? firewall_option_is_on(host, FIREWALL_NODE, "enable")
                : firewall_option_is_on(cluster, FIREWALL_CLUSTER, "enable"));
}

gboolean firewall_guest_is_on(const FirewallFile *cluster, const FirewallFile *guest)
{
    return !firewall_is_switched_off(cluster) &&
           firewall_option_is_on(guest, FIREWALL_GUEST, "enable");
}

/* ---- memory owned by the policy ---- */

const char *firewall_arena_printf(FirewallPolicy *policy, const char *format, ...)
{
    g_autofree char *text = TEXT_FROM_ARGUMENTS(format);
    return g_string_chunk_insert(policy->texts, text);
}

gpointer firewall_arena_alloc(FirewallPolicy *policy, size_t size)
{
    gpointer block = g_malloc0(size);
    g_ptr_array_add(policy->blocks, block);
    return block;
}

GArray *firewall_arena_adopt_array(FirewallPolicy *policy, GArray *array)
{
    if (array)
        g_ptr_array_add(policy->arrays, array);
    return array;
}

FirewallPolicy *firewall_policy_new(const FirewallSite *site, const FirewallFile *cluster,
                                    const FirewallFile *host)
{
    FirewallPolicy *policy = g_new(FirewallPolicy, 1);
    *policy = (FirewallPolicy){
        .site = *site,
        .cluster = cluster,
        .host = host,
        .guests = g_ptr_array_new(),
        .problems = g_ptr_array_new_with_free_func(g_free),
        .origins = g_hash_table_new(NULL, NULL),
        .texts = g_string_chunk_new(4096),
        .blocks = g_ptr_array_new_with_free_func(g_free),
        .arrays = g_ptr_array_new_with_free_func((GDestroyNotify)g_array_unref),
        .chains = g_hash_table_new(g_str_hash, g_str_equal),
        .addresses = g_hash_table_new(g_str_hash, g_str_equal)};
    if (firewall_node_is_on(cluster, host))
        firewall_build_node_chains(policy);
    return policy;
}

void firewall_policy_free(FirewallPolicy *policy)
{
    if (!policy)
        return;

    g_hash_table_unref(policy->chains);
    g_hash_table_unref(policy->addresses);
    g_ptr_array_unref(policy->arrays);
    g_ptr_array_unref(policy->blocks);
    g_string_chunk_free(policy->texts);
    g_hash_table_unref(policy->origins);
    g_ptr_array_unref(policy->problems);
    g_ptr_array_unref(policy->guests);
    g_free(policy);
}

/* ---- rule keys ---- */

/* Hashes with FNV-1a. */
static guint32 hash_rule_key(const char *target, const char *text)
{
    guint32 key = 2166136261u;
    for (const char *letter = target; *letter; letter++)
        key = (key ^ (guchar)*letter) * 16777619u;
    for (const char *letter = text; *letter; letter++)
        key = (key ^ (guchar)*letter) * 16777619u;
    return key;
}

GArray *firewall_list_rule_keys(const char *target, const FirewallSection *section)
{
    GArray *keys = g_array_new(FALSE, FALSE, sizeof(guint32));
    g_autoptr(GHashTable) taken = g_hash_table_new(NULL, NULL);

    FIREWALL_EACH_LINE (rule, section) {
        g_autofree char *text = firewall_rule_print(rule);
        guint32 key = hash_rule_key(target, text);
        while (!g_hash_table_add(taken, GUINT_TO_POINTER(key)))
            key++;
        g_array_append_val(keys, key);
    }
    return keys;
}

guint32 firewall_default_policy_key(const char *target, FirewallDirection direction)
{
    return hash_rule_key(target, firewall_direction_name(direction));
}

/* ---- steps ---- */

/* Returns a chain step that matches all packets, and records its source rule. Copies text. */
static FirewallStep new_match_all_rule(const Builder *builder, int position, const char *text,
                                       guint32 key, FirewallVerdict verdict)
{
    FirewallPolicy *policy = builder->policy;
    FirewallOrigin *origin = firewall_arena_alloc(policy, sizeof *origin);
    *origin = (FirewallOrigin){builder->target, position,
                               g_string_chunk_insert(policy->texts, text), key};
    g_hash_table_insert(policy->origins, GUINT_TO_POINTER(key), origin);
    return (FirewallStep){.origin = origin,
                          .protocol = FIREWALL_ANY,
                          .icmp_type = FIREWALL_ANY,
                          .icmp_code = FIREWALL_ANY,
                          .verdict = verdict};
}

FirewallStep firewall_new_builtin_match_all_rule(const Builder *builder, const char *text,
                                                 FirewallVerdict verdict)
{
    return new_match_all_rule(builder, FIREWALL_ANY, text, hash_rule_key(builder->target, text),
                              verdict);
}

FirewallChain *firewall_ensure_chain(FirewallPolicy *policy, const char *stem,
                                     FirewallDirection direction, gboolean *is_new)
{
    g_autofree char *name = g_strconcat(stem, "-", firewall_direction_name(direction), NULL);
    FirewallChain *chain = g_hash_table_lookup(policy->chains, name);
    if (is_new)
        *is_new = !chain;
    if (chain)
        return chain;

    chain = firewall_arena_alloc(policy, sizeof *chain);
    *chain = (FirewallChain){g_string_chunk_insert(policy->texts, name), direction,
                             .steps = firewall_arena_adopt_array(
                                 policy, g_array_new(FALSE, FALSE, sizeof(FirewallStep)))};
    g_hash_table_insert(policy->chains, (gpointer)(gintptr)chain->name, chain);
    return chain;
}

/* protocol, dport and sport may each be NULL, and have already been validated. */
static FirewallStep set_protocol_and_port_match(FirewallPolicy *policy, FirewallStep step,
                                                const char *protocol, const char *dport,
                                                const char *sport)
{
    step.protocol = protocol ? firewall_protocol_number(protocol) : FIREWALL_ANY;
    if (sport)
        step.sport = firewall_arena_adopt_array(policy, firewall_ports_parse(sport));

    if (firewall_protocol_is_icmp(step.protocol))
        step.family = step.protocol == IPPROTO_ICMP ? 4 : 6;
    if (dport && firewall_protocol_is_icmp(step.protocol))
        (void)firewall_icmp_parse(step.protocol, dport, &step.icmp_type, &step.icmp_code);
    else if (dport)
        step.dport = firewall_arena_adopt_array(policy, firewall_ports_parse(dport));
    return step;
}

void firewall_append_rule_per_protocol(const Builder *builder, FirewallStep step,
                                       const char *traffic)
{
    SPLIT_EACH (item, traffic, " ") {
        g_auto(GStrv) parts = g_strsplit(item, "/", 3);
        const FirewallStep one = set_protocol_and_port_match(
            builder->policy, step, parts[0], parts[1], parts[1] ? parts[2] : NULL);
        g_array_append_val(builder->chain->steps, one);
    }
}

static const char *log_level_or_null(const char *level)
{
    return g_strcmp0(level, "nolog") == 0 ? NULL : level;
}

void firewall_append_default_verdict(const Builder *builder, const char *verdict,
                                     const char *level)
{
    FirewallChain *chain = builder->chain;
    g_autofree char *text =
        g_strdup_printf("policy_%s %s", firewall_direction_name(chain->direction), verdict);
    guint32 key = firewall_default_policy_key(builder->target, chain->direction);
    FirewallStep step =
        new_match_all_rule(builder, FIREWALL_ANY, text, key, parse_firewall_verdict(verdict));
    step.log = step.verdict == FIREWALL_ACCEPT ? NULL : log_level_or_null(level);
    g_array_append_val(chain->steps, step);
}

/* ---- user rules ---- */

static const FirewallChain *ensure_group_chain(FirewallPolicy *policy, const char *name,
                                               FirewallDirection direction)
{
    const FirewallSection *group = firewall_section_find(policy->cluster, FIREWALL_GROUP, name);
    g_autofree char *stem = g_strconcat("fw-group-", group->name, NULL);
    gboolean is_new;
    FirewallChain *chain = firewall_ensure_chain(policy, stem, direction, &is_new);

    if (is_new)
        firewall_append_rules_to_chain(
            &(Builder){policy, chain, firewall_arena_printf(policy, "group/%s", group->name)},
            group);
    return chain;
}

static void append_rule(const Builder *builder, const FirewallLine *rule, FirewallStep step)
{
    FirewallPolicy *policy = builder->policy;
    FirewallChain *chain = builder->chain;

    step.iface = rule->iface;
    if (step.verdict == FIREWALL_JUMP) {
        step.jump = ensure_group_chain(policy, rule->action, chain->direction);
        if (step.jump->steps->len)
            g_array_append_val(chain->steps, step);
        return;
    }

    step.log = log_level_or_null(rule->log);
    step.source =
        rule->source ? firewall_resolve_addresses(policy, chain->guest, rule->source) : NULL;
    step.dest =
        rule->dest ? firewall_resolve_addresses(policy, chain->guest, rule->dest) : NULL;
    step = set_protocol_and_port_match(policy, step, rule->proto,
                                       rule->icmp_type ? rule->icmp_type : rule->dport,
                                       rule->sport);

    if (rule->macro)
        firewall_append_rule_per_protocol(builder, step,
                                          firewall_macro_find(rule->macro)->traffic);
    else
        g_array_append_val(chain->steps, step);
}

void firewall_append_rules_to_chain(const Builder *builder, const FirewallSection *rules)
{
    const FirewallChain *chain = builder->chain;
    g_autoptr(GArray) keys = firewall_list_rule_keys(builder->target, rules);

    FIREWALL_EACH_LINE (rule, rules) {
        gboolean group = g_str_equal(rule->type, "group");
        guint position = firewall_line_index_in_section(rules, rule);
        if (rule->off ||
            (!group && !g_str_equal(rule->type, firewall_direction_name(chain->direction))))
            continue;

        g_autofree char *text = firewall_rule_print(rule);
        g_autofree char *problem = firewall_rule_find_undefined_name(
            builder->policy->cluster, chain->guest ? chain->guest->file : NULL, rule);
        guint32 key = g_array_index(keys, guint32, position);
        FirewallVerdict verdict = group ? FIREWALL_JUMP : parse_firewall_verdict(rule->action);

        if (!problem)
            append_rule(builder, rule,
                        new_match_all_rule(builder, (int)position, text, key, verdict));
        else if (!group || chain->direction == FIREWALL_IN)
            text_array_add_printf(builder->policy->problems,
                                  "rule %u of %s is not in force: %s", position,
                                  builder->target, problem);
    }
}

/* ---- evaluating a packet ---- */

static gboolean port_ranges_match(const GArray *list, int port)
{
    ARRAY_EACH (const FirewallPorts, ports, list)
        if ((int)ports->first <= port && port <= (int)ports->last)
            return TRUE;
    return !list;
}

static gboolean packet_field_matches(int wanted, int value)
{
    return wanted == FIREWALL_ANY || wanted == value;
}

static gboolean firewall_rule_matches_packet(const FirewallStep *step,
                                             const FirewallPacket *packet)
{
    if (step->state || step->special || step->arp)
        return FALSE;
    if (step->iface && g_strcmp0(step->iface, packet->iface) != 0)
        return FALSE;

    if (step->family && step->family != packet->source.family)
        return FALSE;
    if (step->source &&
        firewall_ranges_contain(step->source->ranges, &packet->source) == step->foreign)
        return FALSE;
    if (step->dest && !firewall_ranges_contain(step->dest->ranges, &packet->dest))
        return FALSE;

    return packet_field_matches(step->protocol, packet->protocol) &&
           packet_field_matches(step->icmp_type, packet->dport) &&
           packet_field_matches(step->icmp_code, packet->icmp_code) &&
           port_ranges_match(step->sport, packet->sport) &&
           port_ranges_match(step->dport, packet->dport);
}

const FirewallStep *firewall_chain_evaluate(const FirewallChain *chain,
                                            const FirewallPacket *packet)
{
    ARRAY_EACH (const FirewallStep, step, chain ? chain->steps : NULL) {
        if (!firewall_rule_matches_packet(step, packet))
            continue;

        const FirewallStep *deciding =
            step->jump ? firewall_chain_evaluate(step->jump, packet) : step;
        if (deciding)
            return deciding;
    }
    return NULL;
}

/* Returns a sample of `addresses` in that family; if there is none, a documentation address. */
static FirewallRange pick_example_address(const FirewallAddresses *addresses, int family)
{
    FirewallRange any = {0};
    ARRAY_EACH (const FirewallRange, range, addresses ? addresses->ranges : NULL)
        if (range->family == family)
            return *range;
    (void)firewall_range_parse(family == 4 ? "192.0.2.1" : "2001:db8::1", &any);
    return any;
}

static gboolean chain_accepts_packet(const FirewallChain *chain, const FirewallPacket *packet)
{
    const FirewallStep *step = firewall_chain_evaluate(chain, packet);
    return !step || step->verdict == FIREWALL_ACCEPT;
}

/* Tests packets from the first and last address of each source range of the firewall rule
 * `step`, since an earlier rule may drop part of a range. */
static gboolean chain_accepts_packet_matching_rule(const FirewallChain *root,
                                                   const FirewallStep *step,
                                                   FirewallPacket packet)
{
    for (guint i = 0; i < (step->source ? step->source->ranges->len : 2); i++) {
        packet.source = step->source ? g_array_index(step->source->ranges, FirewallRange, i)
                                     : pick_example_address(NULL, i ? 6 : 4);
        packet.dest = pick_example_address(step->dest, packet.source.family);
        if (chain_accepts_packet(root, &packet))
            return TRUE;

        packet.source.first = firewall_range_last_address(&packet.source);
        if (chain_accepts_packet(root, &packet))
            return TRUE;
    }
    return FALSE;
}

static gboolean chain_accepts_any_inbound(const FirewallChain *root, const FirewallChain *chain,
                                          const FirewallPacket *outer)
{
    ARRAY_EACH (const FirewallStep, step, chain->steps) {
        FirewallPacket packet = *outer;
        packet.iface = step->iface ? step->iface : outer->iface;
        if (g_strcmp0(packet.iface, "lo") != 0 &&
            (step->jump ? chain_accepts_any_inbound(root, step->jump, &packet)
                        : step->verdict == FIREWALL_ACCEPT &&
                              chain_accepts_packet_matching_rule(root, step, packet)))
            return TRUE;
    }
    return FALSE;
}

gboolean firewall_chain_accepts_port(const FirewallChain *chain, int port)
{
    const FirewallPacket packet = {
        .protocol = IPPROTO_TCP, .sport = FIREWALL_CLIENT_PORT, .dport = port};
    return !chain || chain_accepts_any_inbound(chain, chain, &packet);
}
