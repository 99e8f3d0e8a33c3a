/* The chains of a node and of a guest: the built-in rules, with user rules between them. */
#include "backend/base/text.h"
#include "backend/firewall/policy_private.h"

#include <string.h>

/* Virtual networks set this mark on the traffic that their gateways and tunnels need. */
#define VNET_MARKED "meta mark & 0x00400000 != 0"

#define NDP         "icmpv6/133 icmpv6/135 icmpv6/136"
#define ROUTERS     "icmpv6/134"
#define MULTICAST   "igmp icmpv6/130 icmpv6/131 icmpv6/132 icmpv6/143"
#define DHCP_ANSWER "udp/68/67 udp/546/547"
#define DHCP_ASK    "udp/67/68 udp/547/546"
#define MANAGEMENT  "tcp/22,8006"

enum { ETHER_IP = 0x0800, ETHER_ARP = 0x0806, ETHER_IP6 = 0x86dd };

/* Appends a step that matches everything. The result is valid until the next step is added. */
static FirewallStep *add_builtin_rule(const Builder *builder, const char *text,
                                      FirewallVerdict verdict)
{
    GArray *steps = builder->chain->steps;
    const FirewallStep step = firewall_new_builtin_match_all_rule(builder, text, verdict);
    g_array_append_val(steps, step);
    return &g_array_index(steps, FirewallStep, steps->len - 1);
}

static void add_drop_rule(const Builder *builder, const char *text, const char *match)
{
    add_builtin_rule(builder, text, FIREWALL_DROP)->special = match;
}

/* others: the addresses that the traffic must come from or go to; NULL: any. */
static void add_accept_rule_per_protocol(const Builder *builder, const char *text,
                                         const char *traffic, const FirewallAddresses *others)
{
    FirewallStep step = firewall_new_builtin_match_all_rule(builder, text, FIREWALL_ACCEPT);
    *(builder->chain->direction == FIREWALL_IN ? &step.source : &step.dest) = others;
    firewall_append_rule_per_protocol(builder, step, traffic);
}

static void add_accept_established_rule(const Builder *builder)
{
    add_builtin_rule(builder, "a known connection", FIREWALL_ACCEPT)->state = FIREWALL_KNOWN;
}

static void add_drop_invalid_rule(const Builder *builder)
{
    add_builtin_rule(builder, "fits no connection", FIREWALL_DROP)->state = FIREWALL_INVALID;
}

static void add_drop_blacklisted_rule(const Builder *builder)
{
    FirewallStep step =
        firewall_new_builtin_match_all_rule(builder, FIREWALL_BLACKLISTED, FIREWALL_DROP);
    step.source = firewall_resolve_addresses(builder->policy, NULL, "+blacklist");
    if (step.source && builder->chain->direction != FIREWALL_OUT)
        g_array_append_val(builder->chain->steps, step);
}

/* Returns an option that exists for each direction, such as policy_in. */
static const char *get_option_for_direction(const FirewallFile *file, FirewallScope scope,
                                            const char *stem, FirewallDirection direction)
{
    g_autofree char *name = g_strconcat(stem, "_", firewall_direction_name(direction), NULL);
    return firewall_option_get(file, scope, name);
}

/* ---- a node's built-in rules ---- */

/* corosync and the agents authenticate with a key, so they are open to the members' whole
 * networks, from which a new member connects; so is the invitation port, which checks a code.
 * VXLAN has no authentication, so it is open to members only. */
static void accept_cluster_traffic(const Builder *builder)
{
    static const char text[] = "the cluster's own traffic";
    FirewallPolicy *policy = builder->policy;
    const FirewallSite *site = &policy->site;
    if (!site->members.count)
        return;

    g_autofree char *keyed = g_strdup_printf("udp/5405:5412,%d tcp/%d:%d", (int)site->port + 1,
                                             (int)site->port, (int)site->port + 1);
    GArray *members = firewall_ip_ranges_new();
    firewall_parse_ip_ranges(members, site->members);
    GArray *networks = g_array_copy(members);
    firewall_parse_ip_ranges(networks, site->links);

    add_accept_rule_per_protocol(
        builder, text, keyed, firewall_addresses_from_ranges(policy, "fw-cluster", networks));
    add_accept_rule_per_protocol(builder, text, "udp/4789",
                                 firewall_addresses_from_ranges(policy, "fw-members", members));
    if (builder->chain->direction == FIREWALL_OUT)
        add_accept_rule_per_protocol(builder, text, "tcp/5403", NULL); /* the quorum device */
}

static void add_drop_rules_if_enabled(const Builder *builder, const char *option,
                                      const char *level_option, const char *const *specials)
{
    const FirewallFile *host = builder->policy->host;
    const char *level =
        level_option ? firewall_option_get(host, FIREWALL_NODE, level_option) : NULL;
    if (!firewall_option_is_on(host, FIREWALL_NODE, option))
        return;

    FirewallStep step = firewall_new_builtin_match_all_rule(builder, option, FIREWALL_DROP);
    step.log = g_strcmp0(level, "nolog") == 0 ? NULL : level;
    while ((step.special = *specials++))
        g_array_append_val(builder->chain->steps, step);
}

static void add_smurf_tcpflags_synflood_filters(const Builder *builder)
{
    static const char *const smurfs[] = {"ip saddr 224.0.0.0/4", "ip saddr 255.255.255.255",
                                         NULL};
    static const char *const flags[] = {"tcp flags & (fin|syn|rst|psh|ack|urg) == fin|psh|urg",
                                        "tcp flags & (fin|syn|rst|psh|ack|urg) == 0x0",
                                        "tcp flags & (syn|rst) == syn|rst",
                                        "tcp flags & (fin|syn) == fin|syn",
                                        "tcp sport 0",
                                        NULL};
    static const char *const sources[] = {"4 { ip saddr",
                                          "6 { ip6 saddr & ffff:ffff:ffff:ffff::"};
    FirewallPolicy *policy = builder->policy;

    const char *floods[G_N_ELEMENTS(sources) + 1] = {NULL};
    for (size_t i = 0; i < G_N_ELEMENTS(sources); i++)
        floods[i] = firewall_arena_printf(
            policy,
            "tcp flags & (fin|syn|rst|ack) == syn update @" FIREWALL_FLOOD_SET
            "-%s limit rate over %s/second burst %s packets }",
            sources[i],
            firewall_option_get(policy->host, FIREWALL_NODE, "protection_synflood_rate"),
            firewall_option_get(policy->host, FIREWALL_NODE, "protection_synflood_burst"));

    add_drop_rules_if_enabled(builder, "nosmurfs", "smurf_log_level", smurfs);
    add_drop_rules_if_enabled(builder, "tcpflags", "tcp_flags_log_level", flags);
    add_drop_rules_if_enabled(builder, "protection_synflood", NULL, floods);
}

static void add_initial_builtin_node_rules(const Builder *builder)
{
    add_builtin_rule(builder, "the node itself", FIREWALL_ACCEPT)->iface = "lo";
    accept_cluster_traffic(builder);
    add_builtin_rule(builder, "a virtual network", FIREWALL_ACCEPT)->special = VNET_MARKED;

    add_drop_invalid_rule(builder);
    if (firewall_option_is_on(builder->policy->host, FIREWALL_NODE, "ndp"))
        add_accept_rule_per_protocol(builder, "option ndp", NDP " " ROUTERS, NULL);
    add_drop_blacklisted_rule(builder);
    if (builder->chain->direction == FIREWALL_IN)
        add_smurf_tcpflags_synflood_filters(builder);
    add_accept_rule_per_protocol(builder, "multicast membership", MULTICAST, NULL);
}

static void add_node_trailing_rules(const Builder *builder)
{
    FirewallPolicy *policy = builder->policy;
    gboolean in = builder->chain->direction == FIREWALL_IN;
    add_accept_rule_per_protocol(
        builder, in ? "the IP set management" : "the alias local_network", MANAGEMENT,
        firewall_resolve_addresses(policy, NULL, in ? "+management" : "local_network"));
    /* Without DHCP the node would become unreachable when its lease expires, long after the
     * change was confirmed. */
    add_accept_rule_per_protocol(builder, "the node's own DHCP", in ? DHCP_ANSWER : DHCP_ASK,
                                 NULL);
}

void firewall_build_node_chains(FirewallPolicy *policy)
{
    const char *target =
        firewall_arena_printf(policy, "node/%s", WIRE_OR(policy->site, node, ""));
    for (FirewallDirection direction = 0; direction < FIREWALL_DIRECTIONS; direction++) {
        const Builder builder = {
            policy, firewall_ensure_chain(policy, "fw-node", direction, NULL), target};
        const Builder for_cluster = {policy, builder.chain, FIREWALL_CLUSTER_TARGET};
        const char *verdict =
            get_option_for_direction(policy->cluster, FIREWALL_CLUSTER, "policy", direction);
        gboolean routes = direction == FIREWALL_FORWARD;

        add_accept_established_rule(&builder);
        if (routes)
            add_drop_blacklisted_rule(&builder);
        else
            add_initial_builtin_node_rules(&builder);

        firewall_append_rules_to_chain(
            &builder, firewall_section_find(policy->host, FIREWALL_RULES, NULL));
        firewall_append_rules_to_chain(
            &for_cluster, firewall_section_find(policy->cluster, FIREWALL_RULES, NULL));
        if (routes && builder.chain->steps->len == 1 && g_str_equal(verdict, "ACCEPT"))
            continue;

        if (!routes)
            add_node_trailing_rules(&builder);
        firewall_append_default_verdict(
            &for_cluster, verdict,
            get_option_for_direction(policy->host, FIREWALL_NODE, "log_level", direction));
        policy->node[direction] = builder.chain;
    }
}

/* ---- a guest's built-in rules ---- */

FirewallGuest *firewall_policy_add_guest(FirewallPolicy *policy, const char *id,
                                         const FirewallFile *file)
{
    FirewallGuest *guest = firewall_arena_alloc(policy, sizeof *guest);
    const char *slash = strchr(id, '/');
    *guest =
        (FirewallGuest){firewall_arena_printf(policy, "%s", id),
                        firewall_arena_printf(policy, "fw-%s", slash ? slash + 1 : id), file,
                        .ports = firewall_arena_adopt_array(
                            policy, g_array_new(FALSE, FALSE, sizeof(FirewallPort)))};

    for (FirewallDirection direction = FIREWALL_IN; direction <= FIREWALL_OUT; direction++) {
        FirewallChain *chain = firewall_ensure_chain(policy, guest->prefix, direction, NULL);
        const Builder builder = {policy, chain, guest->id};
        chain->guest = guest;
        firewall_append_rules_to_chain(&builder,
                                       firewall_section_find(file, FIREWALL_RULES, NULL));
        firewall_append_default_verdict(
            &builder, get_option_for_direction(file, FIREWALL_GUEST, "policy", direction),
            get_option_for_direction(file, FIREWALL_GUEST, "log_level", direction));
        guest->chains[direction] = chain;
    }

    g_ptr_array_add(policy->guests, guest);
    return guest;
}

static gboolean is_guest_option_on(const Builder *builder, const char *name)
{
    return firewall_option_is_on(builder->chain->guest->file, FIREWALL_GUEST, name);
}

/* A firewall option allows the same traffic for every guest, so guests share its chain. */
static void accept_traffic_if_option_on(const Builder *builder, const char *option,
                                        const char *traffic)
{
    g_autofree char *stem = g_strconcat("fw-option-", option, NULL);
    g_autofree char *text = g_strconcat("option ", option, NULL);
    gboolean is_new;
    if (!is_guest_option_on(builder, option))
        return;

    FirewallChain *chain =
        firewall_ensure_chain(builder->policy, stem, builder->chain->direction, &is_new);
    if (is_new)
        add_accept_rule_per_protocol(&(Builder){builder->policy, chain, ""}, text, traffic,
                                     NULL);
    add_builtin_rule(builder, chain->name, FIREWALL_JUMP)->jump = chain;
}

/* Returns the MAC address that the port is restricted to, or NULL. */
static const char *add_mac_filter(const Builder *builder, const FirewallNic *nic)
{
    FirewallRange unused;
    if (!is_guest_option_on(builder, "macfilter"))
        return NULL;

    /* Validate the MAC address: deriving a link-local address requires six pairs of hex
     * digits. */
    if (!firewall_link_local_from_mac(nic->mac, &unused) ||
        nic->mac[strspn(nic->mac, "0123456789abcdefABCDEF:")]) {
        text_array_add_printf(builder->policy->problems,
                              "net%d of %s has no fixed MAC address, so macfilter does "
                              "nothing: give it one with 'gantry guest nic-set'",
                              (int)nic->index, builder->target);
        return NULL;
    }

    add_drop_rule(builder, "option macfilter",
                  firewall_arena_printf(builder->policy, "ether saddr != %s", nic->mac));
    return firewall_arena_printf(builder->policy, "%s", nic->mac);
}

static void append_address_as_hex(GString *text, const FirewallAddress *address)
{
    g_string_append(text, "0x");
    for (size_t i = 1; i < sizeof address->bytes; i++)
        g_string_append_printf(text, "%02x", address->bytes[i]);
}

/* Filters neighbor advertisements, IPv6's ARP replies. nft has a name for their target field
 * only since 1.0.9. */
static void add_neighbor_advert_filter(const Builder *builder, const FirewallStep *filter)
{
    const GArray *ranges = filter->source->ranges;
    g_autoptr(GString) own = g_string_new(NULL);
    ARRAY_EACH (const FirewallRange, range, ranges) {
        const FirewallAddress last = firewall_range_last_address(range);
        if (range->family != 6)
            continue;

        append_address_as_hex(own, &range->first);
        if (memcmp(&last, &range->first, sizeof last) != 0)
            append_address_as_hex(g_string_append_c(own, '-'), &last);
        g_string_append(own, ", ");
    }

    add_drop_rule(builder, filter->origin->text,
                  firewall_arena_printf(builder->policy, "icmpv6 type 136 @th,64,128 != { %s}",
                                        own->str));
}

/* Returns the FirewallStep that filters by source IP; zeroed if any address is allowed. */
static FirewallStep add_ip_filter(const Builder *builder, const FirewallNic *nic)
{
    static const char *const none[] = {"0.0.0.0", "::"};
    const FirewallGuest *guest = builder->chain->guest;
    g_autofree char *name = g_strdup_printf("ipfilter-net%d", (int)nic->index);
    const FirewallSection *set = firewall_section_find(guest->file, FIREWALL_IPSET, name);
    FirewallRange range;
    if (!set && !is_guest_option_on(builder, "ipfilter"))
        return (FirewallStep){0};

    GArray *ranges = firewall_ip_ranges_new();
    firewall_add_ipset_ranges(builder->policy, guest->file, set, ranges);
    firewall_parse_ip_ranges(ranges, nic->addresses);
    for (size_t i = 0; i < G_N_ELEMENTS(none); i++)
        if (firewall_range_parse(none[i], &range))
            g_array_append_val(ranges, range);
    if (firewall_link_local_from_mac(nic->mac, &range))
        g_array_append_val(ranges, range);

    FirewallStep step = firewall_new_builtin_match_all_rule(
        builder, set ? name : "option ipfilter", FIREWALL_DROP);
    step.source = firewall_addresses_from_ranges(
        builder->policy, firewall_arena_printf(builder->policy, "%s-own", builder->chain->name),
        ranges);
    step.foreign = TRUE;
    g_array_append_val(builder->chain->steps, step);

    /* Drop packets from the unspecified address, except those that a guest sends to request an
     * address, to detect duplicates, or to join the multicast groups for the replies. */
    static const char *const unspecified[] = {
        "ip saddr 0.0.0.0 meta l4proto != 2 meta l4proto != 17",
        "ip saddr 0.0.0.0 udp dport != 67", "ip6 saddr :: meta l4proto != 58",
        "ip6 saddr :: icmpv6 type != 131 icmpv6 type != 133 icmpv6 type != 135 "
        "icmpv6 type != 143"};
    for (size_t i = 0; i < G_N_ELEMENTS(unspecified); i++)
        add_drop_rule(builder, step.origin->text, unspecified[i]);
    return step;
}

/* Accepts established connections from the NIC's own addresses. ARP and neighbor advertisements
 * are never tracked, so they are checked afterwards, off the fast path. Returns the result of
 * add_mac_filter(). */
static const char *add_spoofing_filters(const Builder *builder, const FirewallNic *nic)
{
    const char *mac = add_mac_filter(builder, nic);
    FirewallStep filter = add_ip_filter(builder, nic);
    add_accept_established_rule(builder);

    if (mac)
        add_drop_rule(builder, "option macfilter",
                      firewall_arena_printf(builder->policy,
                                            "meta protocol arp arp saddr ether != %s", mac));
    if (filter.source) {
        filter.arp = TRUE;
        g_array_append_val(builder->chain->steps, filter);
        add_neighbor_advert_filter(builder, &filter);
    }
    return mac;
}

/* Filters non-IP frames. The kernel has stripped one VLAN tag; behind a second one, IP would
 * pass unfiltered. QEMU announces a migrated VM by RARP. */
static void add_layer2_rules(const Builder *builder)
{
    const char *list =
        firewall_option_get(builder->chain->guest->file, FIREWALL_GUEST, "layer2_protocols");
    g_autofree char *all = g_strconcat("RARP,", list ? list : "ARP", NULL);

    add_drop_rule(builder, "two VLAN tags", "meta protocol 0x8100");
    add_drop_rule(builder, "two VLAN tags", "meta protocol 0x88a8");

    SPLIT_EACH (name, all, ",") {
        int type = firewall_ethertype_parse(name);
        if (type == ETHER_IP || type == ETHER_IP6)
            continue;
        const char *text = type == ETHER_ARP ? "ARP" : "an Ethernet type";
        add_builtin_rule(builder, text, FIREWALL_ACCEPT)->special =
            firewall_arena_printf(builder->policy, "meta protocol 0x%04x", (guint)type);
    }

    if (list)
        add_drop_rule(builder, "option layer2_protocols",
                      "meta protocol != ip meta protocol != ip6");
}

static void add_dhcp_ndp_and_blacklist_rules(const Builder *builder)
{
    if (builder->chain->direction == FIREWALL_IN) {
        accept_traffic_if_option_on(builder, "dhcp", DHCP_ANSWER);
        accept_traffic_if_option_on(builder, "ndp", NDP " " ROUTERS " icmpv6/130");
        add_drop_blacklisted_rule(builder);
        return;
    }

    if (!is_guest_option_on(builder, "radv"))
        firewall_append_rule_per_protocol(
            builder, firewall_new_builtin_match_all_rule(builder, "option radv", FIREWALL_DROP),
            ROUTERS " icmpv6/137");

    accept_traffic_if_option_on(builder, "radv", ROUTERS);
    accept_traffic_if_option_on(builder, "dhcp", DHCP_ASK);
    accept_traffic_if_option_on(builder, "ndp", NDP " icmpv6/131 icmpv6/132 icmpv6/143");
}

FirewallPort firewall_policy_add_guest_nic(FirewallPolicy *policy, FirewallGuest *guest,
                                           const FirewallNic *nic)
{
    FirewallPort port = {(int)nic->index, (int)nic->ifindex};
    g_autofree char *stem = g_strdup_printf("%s-port%d", guest->prefix, port.ifindex);

    for (FirewallDirection direction = FIREWALL_IN; direction <= FIREWALL_OUT; direction++) {
        const Builder builder = {policy, firewall_ensure_chain(policy, stem, direction, NULL),
                                 guest->id};
        builder.chain->guest = guest;

        if (direction == FIREWALL_OUT)
            port.mac = add_spoofing_filters(&builder, nic);
        else
            add_accept_established_rule(&builder);
        add_layer2_rules(&builder);
        if (!firewall_option_is_on(policy->host, FIREWALL_NODE, "nf_conntrack_allow_invalid"))
            add_drop_invalid_rule(&builder);
        add_dhcp_ndp_and_blacklist_rules(&builder);

        const FirewallChain *rules = guest->chains[direction];
        add_builtin_rule(&builder, rules->name, FIREWALL_JUMP)->jump = rules;
        port.chains[direction] = builder.chain;
    }

    g_array_append_val(guest->ports, port);
    return port;
}
