#include "backend/vnet/filters.h"

#include "backend/base/each.h"
#include "backend/base/program.h"
#include "backend/base/text.h"
#include "backend/firewall/sandbox.h"
#include "backend/vnet/apply_private.h"
#include "backend/vnet/subnet.h"
#include "backend/wire/message.h"
#include "backend/wire/values/ip/net_address.h"

#include <netinet/icmp6.h>
#include <netinet/in.h>
#include <string.h>

/* Each network costs a tap device, so only the first NETWORKS_MAX are probed. */
enum { NETWORKS_MAX = 200, HTTPS_PORT = 443 };

static const char *const outside[] = {"198.51.100.254", "2001:db8:ffff::fe"};

typedef enum {
    DHCP,
    DNS,
    ANSWERS,
    NEIGHBOURS,
    OUTGOING,
    INCOMING,
    BRIDGED,
    NODE_BRIDGE,
    TUNNEL
} Traffic;

#define FIREWALLD "firewall-cmd --permanent "
/* As in libvirt's firewalld zone, the target ACCEPT lets guests out, and the final reject rule
 * keeps the node itself closed. */
#define FIREWALLD_ZONE                                                                         \
    FIREWALLD                                                                                  \
    "--new-zone=gantry;" FIREWALLD "--zone=gantry --set-target=ACCEPT;" FIREWALLD              \
    "--zone=gantry --add-service=dhcp --add-service=dhcpv6 --add-service=dns;" FIREWALLD       \
    "--zone=gantry --add-protocol=icmp --add-protocol=ipv6-icmp;" FIREWALLD                    \
    "--zone=gantry --add-rich-rule='rule priority=32767 reject';" FIREWALLD                    \
    "--zone=gantry --change-interface={link}"
#define ROUTED                                                                                 \
    "ufw route allow in on {link};ufw route allow out on {link}",                              \
        "{iptables} -I FORWARD -i {link} -j ACCEPT;{iptables} -I FORWARD -o {link} -j ACCEPT", \
        "{nft} iifname {quoted} accept;{nft} oifname {quoted} accept"
#define ACROSS                                                                                 \
    "bridged traffic", "ufw route allow in on {link} out on {link}",                           \
        "{iptables} -I FORWARD -i {link} -o {link} -j ACCEPT",                                 \
        "{nft} iifname {quoted} oifname {quoted} accept"

/* Commands that unblock traffic in third-party firewalls. They leave the filtering of routed
 * traffic to the network's own rules, and open only DHCP and DNS on the node. */
static const struct {
    const char *name, *ufw, *iptables, *nftables, *firewalld;
} remedies[] = {
    [DHCP] = {"DHCP", "ufw allow in on {link} to any port 67,547 proto udp",
              "{iptables} -I INPUT -i {link} -p udp -m multiport --dports 67,547 -j ACCEPT",
              "{nft} iifname {quoted} udp dport '{67,547}' accept", FIREWALLD_ZONE},
    [DNS] = {"DNS", "ufw allow in on {link} to any port 53",
             "{iptables} -I INPUT -i {link} -p udp --dport 53 -j ACCEPT;{iptables} -I INPUT -i "
             "{link} -p tcp --dport 53 -j ACCEPT",
             "{nft} iifname {quoted} meta l4proto '{tcp,udp}' th dport 53 accept",
             FIREWALLD_ZONE},
    [ANSWERS] = {"DHCP or DNS replies", "ufw allow out on {link}",
                 "{iptables} -I OUTPUT -o {link} -j ACCEPT", "{nft} oifname {quoted} accept",
                 FIREWALLD_ZONE},
    /* ufw blocks neighbour discovery only when it drops all IPv6. */
    [NEIGHBOURS] = {"neighbour discovery",
                    "sed -i 's/^IPV6=.*/IPV6=yes/' /etc/default/ufw;ufw reload",
                    "{iptables} -I INPUT -i {link} -p ipv6-icmp -j ACCEPT;{iptables} -I OUTPUT "
                    "-o {link} -p ipv6-icmp -j ACCEPT",
                    "{nft} icmpv6 type 133-136 accept", FIREWALLD_ZONE},
    [OUTGOING] = {"outgoing connections", ROUTED, FIREWALLD_ZONE},
    [INCOMING] = {"incoming connections", ROUTED,
                  FIREWALLD_ZONE ";" FIREWALLD "--new-policy=to-gantry;" FIREWALLD
                                 "--policy=to-gantry --add-ingress-zone=ANY;" FIREWALLD
                                 "--policy=to-gantry --add-egress-zone=gantry;" FIREWALLD
                                 "--policy=to-gantry --set-target=ACCEPT"},
    [BRIDGED] = {ACROSS, FIREWALLD_ZONE},
    [NODE_BRIDGE] = {ACROSS, FIREWALLD "--add-interface={link};" FIREWALLD "--add-forward"},
    [TUNNEL] = {"VXLAN", "ufw allow 4789/udp",
                "{iptables} -I INPUT -p udp --dport 4789 -j ACCEPT",
                "{nft} udp dport 4789 accept", FIREWALLD "--add-port=4789/udp"},
};

/* ---- the probes ---- */

/* JSON members added to a firewall test packet. link: the interface that a suggested fix
 * names. */
#define PURPOSE(X) X(STRING, bridge) X(STRING, link) X(INTEGER, traffic)
WIRE_STRUCT(Purpose, purpose_of, PURPOSE)

typedef struct {
    const VnetPlan *plan;
    const json_t *foreign;
    const GPtrArray *links;
    json_t *probes;
    const char *bridge; /* the bridge being examined */
    const char *link;   /* the link that connects `bridge` to the node's routing */
} FilterScan;

/* The probe is for HTTPS unless it names a protocol. */
static void add_firewall_probe(const FilterScan *scan, Traffic traffic, FirewallProbe probe)
{
    if (!probe.source || !probe.dest || !firewall_third_party_may_drop(scan->foreign, &probe))
        return;

    if (!probe.protocol) {
        probe.protocol = IPPROTO_TCP;
        probe.port = HTTPS_PORT;
    }

    json_t *json = firewall_probe_of_json(&probe);
    (void)json_object_update_new(
        json, purpose_of_json(&(Purpose){scan->bridge,
                                         probe.bridged ? scan->bridge : scan->link, traffic}));
    json_array_append_new(scan->probes, json);
}

static void add_inter_guest_firewall_probe(const FilterScan *scan, Traffic traffic,
                                           const char *subnet)
{
    g_autofree char *one = subnet_nth_host(subnet, 5), *other = subnet_nth_host(subnet, 6);
    add_firewall_probe(scan, traffic, (FirewallProbe){scan->bridge, true, one, other});
}

/* Adds a probe for incoming traffic, unless third-party rules name the guest, or certain
 * clients or ports on the way to its network: the administrator then means to block the
 * rest. */
static void add_inbound_test_packet(const FilterScan *scan, const char *guest,
                                    FirewallProbe probe)
{
    g_autofree char *pattern = g_strdup_printf(
        "(-d|daddr) \\Q%s\\E[/ ]|^(?=.*(-o |oifname \")\\Q%s\\E[ \"]).*( -s |saddr|dport)",
        guest, scan->link);
    if (!firewall_grep_third_party_rules(scan->foreign, pattern))
        add_firewall_probe(scan, INCOMING, probe);
}

/* Returns the node's link whose subnet has that address, or FIREWALL_UPLINK. */
static const char *find_link_for_address(const FilterScan *scan, const char *address)
{
    PTR_EACH (const NetLink, link, scan->links)
        for (char **own = link->addresses; address && *own; own++)
            if (net_address_in_subnet(address, *own))
                return link->name;
    return FIREWALL_UPLINK;
}

/* wanted: NULL for any. */
static char *find_node_address(const FilterScan *scan, VnetFamily family, const char *wanted)
{
    PTR_EACH (const NetLink, link, scan->links) {
        if (link->vnet || link->type == NET_LINK_LOOPBACK)
            continue;

        for (char **own = link->addresses; *own; own++) {
            if (vnet_ip_family_of(*own) != family || g_str_has_prefix(*own, "fe80:"))
                continue;
            if (!wanted || net_address_equal(*own, wanted))
                return subnet_strip_prefix(*own);
        }
    }
    return NULL;
}

static void add_firewall_probes_for_forwards(const FilterScan *scan, VnetFamily family)
{
    WIRE_EACH (vnet_forward_of, forward, vnet_get_port_forwards(scan->plan->config)) {
        g_autofree char *node = find_node_address(scan, family, forward.address);
        WIRE_EACH (vnet_host_of, host,
                   g_strcmp0(forward.vnet, scan->bridge) == 0 ? scan->plan->hosts : NULL)
            if (vnet_is_port_forward_to_host(&forward, &host) &&
                vnet_ip_family_of(host.address) == family)
                add_inbound_test_packet(
                    scan, host.address,
                    (FirewallProbe){FIREWALL_UPLINK, false, outside[family], node,
                                    vnet_forward_is_udp(&forward) ? IPPROTO_UDP : IPPROTO_TCP,
                                    forward.port});
    }
}

/* Adds firewall probes for routed traffic. Probes for traffic that the network does not need
 * are dropped by Gantry's own rules, so they are not reported as blocked. */
static void add_probes_for_routed_traffic(const FilterScan *scan, const Vnet *vnet,
                                          const char *guest)
{
    const char *far = outside[vnet_ip_family_of(guest)];
    add_firewall_probe(scan, OUTGOING, (FirewallProbe){scan->link, false, guest, far});
    add_inbound_test_packet(scan, guest, (FirewallProbe){FIREWALL_UPLINK, false, far, guest});

    STRINGS_EACH (text, vnet->allow_from) {
        g_autofree char *second = subnet_nth_host(text, 2), *base = subnet_strip_prefix(text);
        const char *client = second ? second : base ? base : far;
        if (vnet_ip_family_of(client) == vnet_ip_family_of(guest) &&
            (base || vnet_ip_family_of(guest) == VNET_IPV4))
            add_inbound_test_packet(
                scan, guest,
                (FirewallProbe){base ? find_link_for_address(scan, client) : text, false,
                                client, guest});
    }
}

/* Returns an address that a guest could have, or NULL. The caller frees it. */
static char *make_example_guest_address(const Vnet *vnet, VnetFamily family)
{
    g_autofree char *first = subnet_nth_host(vnet_subnet(vnet, family), 1);
    return subnet_nth_host(vnet_subnet(vnet, family),
                           g_strcmp0(first, vnet_gateway(vnet, family)) == 0 ? 2 : 1);
}

static void add_firewall_probes_for_subnet(const FilterScan *scan, const Vnet *vnet,
                                           VnetFamily family)
{
    const char *gateway = vnet_gateway(vnet, family), *link = scan->link;
    g_autofree char *guest = make_example_guest_address(vnet, family);
    if (!guest || !vnet_is_routed_by_node(scan->plan->config, vnet))
        return;

    if (vnet_is_in_zone(vnet, VNET_DEFAULT_ZONE)) {
        add_firewall_probe(
            scan, DHCP,
            family == VNET_IPV4
                ? (FirewallProbe){link, false, "0.0.0.0", "255.255.255.255", IPPROTO_UDP,
                                  DHCP_SERVER}
                : (FirewallProbe){link, false, guest, gateway, IPPROTO_UDP, DHCP6_SERVER});
        add_firewall_probe(
            scan, DNS,
            (FirewallProbe){link, false, guest, gateway, IPPROTO_UDP, VNET_DNS_PORT});
        add_firewall_probe(scan, ANSWERS,
                           (FirewallProbe){NULL, false, gateway, guest, IPPROTO_UDP,
                                           family == VNET_IPV4 ? DHCP_CLIENT : DHCP6_CLIENT});
    }

    add_probes_for_routed_traffic(scan, vnet, guest);
    add_firewall_probes_for_forwards(scan, family);
}

static void add_firewall_probes_for_vnet(FilterScan scan, const char *name, const Vnet *vnet)
{
    const VnetPlan *plan = scan.plan;
    const VnetTransit transit = vnet_derive_node_to_router_link(plan, vnet->zone);
    const char *own =
        vnet_node_address_on_link(json_object_get(plan->members, plan->node), vnet->link);
    scan.bridge = name;
    scan.link = vnet_is_in_zone(vnet, VNET_DEFAULT_ZONE) ? name : transit.link;

    /* Probe neighbour discovery first, because its remedy for ufw must precede the others. */
    if (vnet->subnet6 && vnet_is_routed_by_node(plan->config, vnet)) {
        g_autofree char *guest = make_example_guest_address(vnet, VNET_IPV6);
        const gboolean is_direct = scan.link == name;
        const char *node = is_direct ? vnet->gateway6 : transit.node[VNET_IPV6];
        const char *other = is_direct ? guest : transit.router[VNET_IPV6];
        add_firewall_probe(&scan, NEIGHBOURS,
                           (FirewallProbe){scan.link, false, other, node, IPPROTO_ICMPV6,
                                           ND_NEIGHBOR_SOLICIT});
        add_firewall_probe(
            &scan, NEIGHBOURS,
            (FirewallProbe){NULL, false, node, other, IPPROTO_ICMPV6, ND_NEIGHBOR_ADVERT});
    }

    if (!vnet_is_in_zone(vnet, VNET_DEFAULT_ZONE))
        add_firewall_probe(&scan, DNS,
                           (FirewallProbe){transit.link, false, transit.router[VNET_IPV4],
                                           transit.node[VNET_IPV4], IPPROTO_UDP,
                                           VNET_DNS_PORT});

    add_firewall_probes_for_subnet(&scan, vnet, VNET_IPV4);
    add_firewall_probes_for_subnet(&scan, vnet, VNET_IPV6);

    /* A routed address has a route to the network only while a guest here has it. */
    WIRE_EACH (vnet_host_of, host, plan->hosts)
        if (host.here && g_strcmp0(host.vnet, name) == 0 &&
            vnet_is_routed_address(vnet, host.address))
            add_probes_for_routed_traffic(&scan, vnet, host.address);

    add_inter_guest_firewall_probe(&scan, BRIDGED,
                                   vnet->subnet ? vnet->subnet : "192.0.2.0/24");
    add_inter_guest_firewall_probe(&scan, BRIDGED, vnet->subnet6);

    JSON_MEMBERS (node, addresses,
                  vnet_kind(vnet) && vnet_kind(vnet)->is_tunneled ? plan->members : NULL)
        if (!g_str_equal(node, plan->node))
            add_firewall_probe(&scan, TUNNEL,
                               (FirewallProbe){find_link_for_address(&scan, own), false,
                                               vnet_node_address_on_link(addresses, vnet->link),
                                               own, IPPROTO_UDP, VNET_VXLAN_PORT});
}

static void add_firewall_probes_for_bridge(FilterScan scan, const NetLink *bridge)
{
    scan.bridge = bridge->name;
    if (!*bridge->addresses || vnet_ip_family_of(*bridge->addresses) != VNET_IPV4)
        add_inter_guest_firewall_probe(&scan, NODE_BRIDGE, "192.0.2.0/24");
    for (char **own = bridge->addresses; *own; own++)
        if (!g_str_has_prefix(*own, "fe80:"))
            add_inter_guest_firewall_probe(&scan, NODE_BRIDGE, *own);
}

/* ---- the report ---- */

/* Joins an object's keys, which serve as an ordered set. The caller frees the result. */
static char *join_object_keys(const json_t *set, const char *separator)
{
    GString *text = g_string_new(NULL);
    JSON_MEMBERS (key, unused, set)
        text_append_item(text, separator, "%s", key);
    return g_string_free(text, FALSE);
}

static const char *find_firewall_fix_commands(Traffic traffic, const char *filter)
{
    if (g_str_equal(filter, "ufw"))
        return remedies[traffic].ufw;
    if (g_str_equal(filter, "firewalld"))
        return remedies[traffic].firewalld;
    return g_str_equal(filter, "nftables") ? remedies[traffic].nftables
                                           : remedies[traffic].iptables;
}

static void add_remedy_commands(json_t *commands, const Purpose *purpose,
                                const FirewallPath *path)
{
    g_autoptr(GString) text =
        g_string_new(find_firewall_fix_commands((Traffic)purpose->traffic, path->filter));
    g_autofree char *iptables = g_strconcat(strchr(path->dest, ':') ? "ip6tables" : "iptables",
                                            path->chain ? "" : "-legacy", NULL);
    g_autofree char *nft = g_strconcat("nft insert rule ", path->chain, NULL);

    (void)g_string_replace(text, "{iptables}", iptables, 0);
    (void)g_string_replace(text, "{nft}", nft, 0);
    (void)g_string_replace(text, "{quoted}", "'\"{link}\"'", 0);
    (void)g_string_replace(text, "{link}", purpose->link, 0);

    SPLIT_EACH (command, text->str, ";")
        wire_set_boolean(commands, command, TRUE);
}

/* Describes the traffic that one packet filter, such as firewalld, blocks. A filter later in
 * the packet's path is detected only once this one lets the traffic through. */
static json_t *describe_traffic_blocked_by_filter(const char *bridge, const char *filter,
                                                  const json_t *probes, const json_t *paths)
{
    g_autoptr(json_t) traffic = json_object(), commands = json_object();
    gboolean is_firewalld = g_str_equal(filter, "firewalld");
    gboolean is_opened[VNET_FAMILIES] = {FALSE}; /* a suggested command allows forwarding */

    WIRE_EACH (firewall_path, path, paths) {
        Purpose purpose = purpose_of(json_array_get(probes, EACH_INDEX(path)));
        if (!g_str_equal(purpose.bridge, bridge) || g_strcmp0(path.filter, filter) != 0)
            continue;

        if (path.reply && purpose.traffic == DNS)
            purpose.traffic = ANSWERS;
        wire_set_boolean(traffic, remedies[purpose.traffic].name, TRUE);

        VnetFamily family = vnet_ip_family_of(path.dest);
        if (purpose.traffic != BRIDGED || !is_opened[family])
            add_remedy_commands(commands, &purpose, &path);
        is_opened[family] |= purpose.traffic == OUTGOING && g_str_equal(purpose.link, bridge);
    }
    if (is_firewalld)
        wire_set_boolean(commands, "firewall-cmd --reload", TRUE);

    g_autofree char *names = join_object_keys(traffic, ", "),
                    *command = join_object_keys(commands, "; ");
    g_autofree char *problem = g_strdup_printf("%s blocks its %s", filter, names);
    return vnet_blockage_json(
        &(VnetBlockage){problem, command, !is_firewalld && !g_str_equal(filter, "ufw")});
}

json_t *vnet_filters_find_blocked_traffic(const VnetPlan *plan, GError **error)
{
    g_autoptr(json_t) foreign = firewall_third_party_read(), probes = json_array();
    g_autoptr(GPtrArray) links = net_links_read(error);
    const FilterScan scan = {plan, foreign, links, probes};
    int count = 0;
    if (!links)
        return NULL;

    PTR_EACH (const NetLink, link, json_object_size(foreign) ? links : NULL) {
        const Vnet vnet = vnet_of(vnet_find(plan->config, link->name, NULL));
        if (link->vnet && vnet.id && count++ < NETWORKS_MAX)
            add_firewall_probes_for_vnet(scan, link->name, &vnet);
        else if (!link->vnet && link->type == NET_LINK_BRIDGE &&
                 vnet_is_nft_safe_link_name(link->name) &&
                 !vnet_is_third_party_bridge(link->name))
            add_firewall_probes_for_bridge(scan, link);
    }
    if (!json_array_size(probes))
        return json_object();

    const FirewallSandbox sandbox = {foreign, TRUE, VNET_RUN "-filters.json"};
    g_autoptr(json_t) paths = firewall_sandbox_trace(&sandbox, probes, error);
    if (!paths)
        return NULL;

    json_t *blockages = json_object();
    WIRE_EACH (firewall_path, path, paths) {
        const char *bridge = purpose_of(json_array_get(probes, EACH_INDEX(path))).bridge;
        if (firewall_is_blocked_by_third_party(&path) && !json_object_get(blockages, bridge))
            json_object_set_new(
                blockages, bridge,
                describe_traffic_blocked_by_filter(bridge, path.filter, probes, paths));
    }
    return blockages;
}

/* Returns `ip rule` commands (g_free) that route traffic to the vnet via the main table. */
static char *format_ip_rule_commands(const Vnet *vnet, const VnetTransit *transit,
                                     VnetFamily family)
{
    GString *commands = g_string_new(NULL);
    g_autoptr(json_t) targets =
        json_pack("[s,s*]", vnet_subnet(vnet, family),
                  vnet_is_in_zone(vnet, VNET_DEFAULT_ZONE) ? NULL : transit->router[family]);
    STRINGS_EACH (address, vnet->routed_addresses)
        if (vnet_ip_family_of(address) == family)
            json_array_append_new(targets, json_string(address));

    JSON_EACH (target, targets)
        text_append_item(commands, "; ", "ip -%d rule add to %s lookup main priority 1",
                         family == VNET_IPV4 ? 4 : 6, json_string_value(target));
    return g_string_free(commands, FALSE);
}

/* A VPN's routing rule, such as Tailscale's for an exit node, can take precedence over the
 * routes to guests. ip names a route's table unless it is the main one. */
static void add_routing_problems(const VnetPlan *plan, json_t *problems)
{
    /* With -force, ip continues after a failed query, but still exits with status 1. */
    const char *const argv[] = {"ip", "-force", "-oneline", "-batch", "-", NULL};
    g_autoptr(GString) queries = g_string_new(NULL);
    g_autoptr(json_t) networks = json_object(); /* by address */
    g_autofree char *routes = NULL;

    JSON_MEMBERS (name, json, vnet_get_definitions(plan->config))
        for (VnetFamily family = 0; family < VNET_FAMILIES; family++) {
            const Vnet vnet = vnet_of(json);
            g_autofree char *guest = make_example_guest_address(&vnet, family);
            if (!guest || !vnet_is_routed_by_node(plan->config, &vnet) ||
                json_object_get(problems, name))
                continue;
            g_string_append_printf(queries, "route get %s\n", guest);
            wire_set_nonempty_string(networks, guest, name);
        }

    if (!queries->len || !program_run_with_input_ignore_status(
                             argv, queries->str, VNET_PROGRAM_SECONDS, &routes, NULL))
        return;

    SPLIT_EACH (line, routes, "\n") {
        g_auto(GStrv) found =
            g_regex_split_simple("^(\\S+) .*dev (\\S+) table (\\S+)", line, G_REGEX_RAW, 0);
        const char *name =
            g_strv_length(found) > 3 ? wire_get_string(networks, found[1], NULL) : NULL;
        if (!name)
            continue;

        const Vnet vnet = vnet_of(vnet_find(plan->config, name, NULL));
        const VnetTransit transit = vnet_derive_node_to_router_link(plan, vnet.zone);
        g_autofree char *commands =
            format_ip_rule_commands(&vnet, &transit, vnet_ip_family_of(found[1]));
        if (!g_str_equal(found[2], name) && !g_str_equal(found[2], transit.link))
            wire_set_string_printf(problems, name,
                                   "routing table %s sends its guests' packets to "
                                   "%s. Run on that node, now and at each boot: %s",
                                   found[3], found[2], commands);
    }
}

void vnet_filters_report_blocked_vnets(const VnetPlan *plan, json_t *problems)
{
    add_routing_problems(plan, problems);
    g_autoptr(json_t) blockages = vnet_filters_find_blocked_traffic(plan, NULL);
    JSON_MEMBERS (name, json, blockages) {
        const VnetBlockage blockage = vnet_blockage(json);
        if (vnet_find(plan->config, name, NULL) && !json_object_get(problems, name))
            wire_set_string_printf(
                problems, name, "%s. Run on that node%s: %s", blockage.problem,
                blockage.temporary ? ", now and at each boot" : "", blockage.command);
    }
}
