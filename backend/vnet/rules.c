/* The nftables chains of virtual networks. They only drop, mark and translate, so they override
 * no decision of the firewall or of third-party tables.
 *
 * A "door" is a link that connects a zone to the node's own routing: each bridge of the default
 * zone, and the link to the router of any other zone. All other bridges are "closed": the node
 * accepts nothing from them. */
#include "backend/vnet/plan.h"

#include "backend/base/text.h"
#include "backend/firewall/compile.h"
#include "backend/net/link.h"
#include "backend/vnet/subnet.h"

#include <string.h>

/* The firewall lets packets with this mark bit into and out of the node. */
#define WANTED       "meta mark set meta mark | 0x00400000 accept"
#define NOT_WANTED   "meta mark set meta mark & 0xffbfffff"
#define NEIGHBOURING "icmpv6 type { 130-137, 143 }"

enum { CLUSTER_LINKS = 8, FIRST_TRACKING_ZONE = 16384 };

/* Records the packet for `firewall drops`, with the index of its reason in the mark. */
#define DROP_MARK     0x71000000
#define DROP(index)   "meta mark set 0x7100000" #index " goto vnet_drop"
#define DROP_TUNNEL   DROP(0)
#define DROP_NODE     DROP(1)
#define DROP_TRANSIT  DROP(2)
#define DROP_SITE     DROP(3)
#define DROP_SPOOFED  DROP(4)
#define DROP_ZONES    DROP(5)
#define DROP_INBOUND  DROP(6)
#define DROP_OUTBOUND DROP(7)

const char *vnet_explain_dropped_packet(guint32 mark)
{
    static const char *const reasons[] = {
        "only cluster members may send VXLAN packets",
        "a tenant may not reach nodes or storage servers",
        "the node does not route between its own interfaces",
        "a tenant may not reach private or local subnets (see zone set --open)",
        "the source address does not belong to the network",
        "the zones are isolated (see zone allow)",
        "the network is closed to the outside (see vnet forward, vnet set --allow-from)",
        "the network has no outside access (see vnet set --nat)",
    };
    return mark - DROP_MARK < G_N_ELEMENTS(reasons) ? reasons[mark - DROP_MARK] : NULL;
}

static const char *const ip[] = {"ip", "ip6"};
static const char *const nfproto[] = {"ipv4", "ipv6"};

/* Comma-separated lists of set elements. */
typedef struct {
    const VnetPlan *plan;
    const VnetLocal *local;
    NftRules *nft;
    GPtrArray *lists; /* owns the lists */
    GString *ours, *bridged, *closed, *doors, *gateways, *tenants, *vnis, *isolated;
    GString *outbound[VNET_FAMILIES], *masked[VNET_FAMILIES], *routed[VNET_FAMILIES];
} Rules;

static void free_gstring(gpointer list)
{
    g_string_free(list, TRUE);
}

static GString *new_string_owned_by_rules(Rules *rules)
{
    GString *list = g_string_new(NULL);
    g_ptr_array_add(rules->lists, list);
    return list;
}

#define append_element(list, ...) text_append_item(list, ", ", __VA_ARGS__)

/* Adds a rule, unless it has an empty set, which nft rejects and which would match nothing. */
G_GNUC_PRINTF(2, 3) static void add_rule(NftBlock *out, const char *format, ...)
{
    g_autofree char *text = TEXT_FROM_ARGUMENTS(format);
    if (!strstr(text, "{}"))
        nft_add_line(out, "%s", text);
}

#define CHAIN(nft, family, name, hook) nft_ensure_chain(nft, family, "vnet_" name, "type " hook)

/* Converts each text to a subnet or host address, and appends those of this IP family. */
static void add_addresses(Rules *rules, GString *list, WireStrings texts, VnetFamily family,
                          char *(*convert)(const char *))
{
    STRINGS_EACH (text, texts) {
        g_autofree char *address = convert(text);
        if (address && vnet_ip_family_of(address) == family)
            append_element(list, "%s", nft_format_address(rules->nft, address));
    }
}

static void append_guest_address_ranges(Rules *rules, GString *list, const Vnet *vnet,
                                        VnetFamily family)
{
    if (vnet_subnet(vnet, family))
        append_element(list, "%s", nft_format_address(rules->nft, vnet_subnet(vnet, family)));
    add_addresses(rules, list, vnet->routed_addresses, family, subnet_strip_prefix);
}

static void add_vnet_to_nft_sets(Rules *rules, const char *name, const Vnet *vnet)
{
    const char *bridge = nft_format_interface(rules->nft, name);
    append_element(rules->ours, "%s", bridge);
    append_element(rules->bridged, "%s . %s", bridge, bridge);

    const gboolean is_gateway = vnet_gateway_is_zone_router(vnet, VNET_DEFAULT_ZONE);
    append_element(is_gateway ? rules->gateways : rules->closed, "%s", bridge);
    if (is_gateway)
        append_element(rules->doors, "%s", bridge);
    if (vnet->isolate_ports)
        append_element(rules->isolated, "%s", bridge);
    if (vnet_kind(vnet) && vnet_kind(vnet)->is_tunneled)
        append_element(rules->vnis, "%d", (int)vnet->tag);

    for (VnetFamily family = 0; family < VNET_FAMILIES; family++) {
        const char *subnet = vnet_subnet(vnet, family);
        gboolean masked = vnet->nat && !(vnet->routed && family == VNET_IPV6);
        add_addresses(rules, rules->outbound[family], vnet->routed_addresses, family,
                      subnet_strip_prefix);
        add_addresses(rules, rules->routed[family], vnet->routed_addresses, family,
                      subnet_strip_prefix);

        if (!subnet || !(vnet->nat || vnet->routed))
            continue;
        append_element(rules->outbound[family], "%s", nft_format_address(rules->nft, subnet));
        append_element(masked ? rules->masked[family] : rules->routed[family], "%s",
                       nft_format_address(rules->nft, subnet));
    }
}

static void build_nft_sets(Rules *rules)
{
    GString **lists[] = {&rules->ours,     &rules->bridged, &rules->closed, &rules->doors,
                         &rules->gateways, &rules->tenants, &rules->vnis,   &rules->isolated};
    for (size_t i = 0; i < G_N_ELEMENTS(lists); i++)
        *lists[i] = new_string_owned_by_rules(rules);
    for (VnetFamily family = 0; family < VNET_FAMILIES; family++) {
        rules->outbound[family] = new_string_owned_by_rules(rules);
        rules->masked[family] = new_string_owned_by_rules(rules);
        rules->routed[family] = new_string_owned_by_rules(rules);
    }

    JSON_MEMBERS (name, json, vnet_get_definitions(rules->plan->config)) {
        const Vnet vnet = vnet_of(json);
        add_vnet_to_nft_sets(rules, name, &vnet);
    }

    JSON_MEMBERS (zone, unused, vnet_zones(rules->plan->config)) {
        if (!vnet_zone_get_features_in_use(rules->plan, zone).linked)
            continue;
        const VnetTransit transit = vnet_derive_node_to_router_link(rules->plan, zone);
        append_element(rules->ours, "\"%s\"", transit.link);
        append_element(rules->doors, "\"%s\"", transit.link);
        append_element(rules->tenants, "\"%s\"", transit.link);
    }
}

static const char *zone_interfaces(Rules *rules, const char *zone)
{
    if (g_str_equal(zone, VNET_DEFAULT_ZONE))
        return rules->gateways->str;

    GString *list = new_string_owned_by_rules(rules);
    const VnetTransit transit = vnet_derive_node_to_router_link(rules->plan, zone);
    if (vnet_zone_get_features_in_use(rules->plan, zone).linked)
        append_element(list, "\"%s\"", transit.link);
    return list->str;
}

/* Returns the nodes' addresses of one family on the given range of cluster links. */
static const char *member_addresses(Rules *rules, VnetFamily family, int first, int last)
{
    GString *list = new_string_owned_by_rules(rules);
    JSON_MEMBERS (node, addresses, rules->plan->members)
        for (int link = first; link <= last; link++) {
            const char *address = vnet_node_address_on_link(addresses, link);
            if (address && vnet_ip_family_of(address) == family)
                append_element(list, "%s", nft_format_address(rules->nft, address));
        }
    return list->str;
}

/* ---- traffic into the node ---- */

/* VXLAN has no authentication: anyone who can reach its UDP port can inject frames into the
 * network. The VNI is the three bytes at offset 12 from the UDP header. */
static void restrict_vxlan_senders(Rules *rules, NftBlock *out)
{
    for (int link = 0; link < CLUSTER_LINKS; link++) {
        GString *vnis = new_string_owned_by_rules(rules);
        JSON_MEMBERS (name, json, vnet_get_definitions(rules->plan->config)) {
            const Vnet vnet = vnet_of(json);
            if (vnet_kind(&vnet) && vnet_kind(&vnet)->is_tunneled && vnet.link == link)
                append_element(vnis, "%d", (int)vnet.tag);
        }

        for (VnetFamily family = 0; vnis->len && family < VNET_FAMILIES; family++)
            add_rule(out, "udp dport %d @th,96,24 {%s} iifname != {%s} %s saddr {%s} " WANTED,
                     VNET_VXLAN_PORT, vnis->str, rules->ours->str, ip[family],
                     member_addresses(rules, family, link, link));
    }

    add_rule(out, "udp dport %d @th,96,24 {%s} " DROP_TUNNEL, VNET_VXLAN_PORT,
             rules->vnis->str);
}

static void write_input_chain(Rules *rules)
{
    NftBlock *out =
        CHAIN(rules->nft, NFT_INET, "input", "filter hook input priority filter - 10");

    /* Clear the mark: a decapsulated packet inherits that of the outer packet. */
    add_rule(out, "iifname {%s} " NOT_WANTED, rules->ours->str);
    add_rule(out, "iifname {%s} drop", rules->closed->str);
    restrict_vxlan_senders(rules, out);

    add_rule(out, "iifname {%s} " NEIGHBOURING " " WANTED, rules->doors->str);
    add_rule(out, "iifname {%s} udp dport { 53, 67, 547 } " WANTED, rules->gateways->str);
    add_rule(out, "iifname {%s} tcp dport 53 " WANTED, rules->gateways->str);

    add_rule(out, "iifname {%s} ct state established,related accept", rules->tenants->str);
    JSON_MEMBERS (zone, unused, vnet_zones(rules->plan->config)) {
        const VnetZoneUse use = vnet_zone_get_features_in_use(rules->plan, zone);
        const VnetTransit transit = vnet_derive_node_to_router_link(rules->plan, zone);
        if (use.linked && use.outside)
            add_rule(out,
                     "iifname \"%s\" ip saddr %s ip daddr %s meta l4proto { tcp, udp } "
                     "th dport 53 " WANTED,
                     transit.link, transit.router[VNET_IPV4], transit.node[VNET_IPV4]);
    }
    add_rule(out, "iifname {%s} " DROP_NODE, rules->tenants->str);
}

/* Marks the gateway's DHCP and neighbour replies as allowed. A DHCP offer goes to an address
 * that has sent nothing, so the firewall does not recognize it as a reply. */
static void write_dhcp_neighbour_reply_rules(const Rules *rules)
{
    if (!rules->doors->len)
        return;
    NftBlock *out =
        CHAIN(rules->nft, NFT_INET, "answers", "filter hook output priority filter - 10");
    add_rule(out, "oifname {%s} udp sport { 67, 547 } " WANTED, rules->gateways->str);
    add_rule(out, "oifname {%s} " NEIGHBOURING " " WANTED, rules->doors->str);
}

/* ---- traffic routed through the node ---- */

/* Blocks new routed connections to Docker's bridges; Docker before 28 does that only if it has
 * enabled forwarding itself. nftables can match only the prefix of their names, so other links
 * with that prefix are listed as exceptions. A new Docker bridge is thus closed from its first
 * packet. */
static void block_routing_to_docker_bridges(const Rules *rules, NftBlock *out)
{
    add_rule(out, "oifname {%s} accept", rules->doors->str);
    JSON_EACH (name, rules->local->lookalikes)
        add_rule(out, "oifname %s accept",
                 nft_format_interface(rules->nft, json_string_value(name)));
    add_rule(
        out,
        "meta nfproto ipv4 oifname { docker0, docker_gwbridge } ct state new " DROP_TRANSIT);
    add_rule(out, "meta nfproto ipv4 oifname \"" VNET_DOCKER_PREFIX
                  "*\" ct state new " DROP_TRANSIT);
}

/* A link that only has Docker's prefix may answer connections, but gets no exemption for its
 * own. */
static void exempt_tool_bridges(const Rules *rules, NftBlock *out)
{
    static const char *const tools[] = {VNET_TOOL_BRIDGES};
    g_autoptr(GString) lookalikes = g_string_new(NULL);
    JSON_EACH (name, rules->local->lookalikes)
        append_element(lookalikes, "%s",
                       nft_format_interface(rules->nft, json_string_value(name)));

    add_rule(out, "iifname {%s} ct state established,related accept", lookalikes->str);
    for (size_t i = 0; i < G_N_ELEMENTS(tools); i++) {
        if (lookalikes->len && g_str_equal(tools[i], VNET_DOCKER_PREFIX))
            add_rule(out, "iifname \"%s*\" iifname != {%s} accept", tools[i], lookalikes->str);
        else
            add_rule(out, "iifname \"%s*\" accept", tools[i]);
    }
}

/* Blocks routing between the node's own links; otherwise any neighbour could route into the
 * storage or cluster network. Matching on the output link spares the bridged frames that
 * br_netfilter passes here. Other tools' bridges are exempt: they come and go at any time, and
 * those tools would have enabled forwarding too. */
static void block_routing_between_node_links(const Rules *rules)
{
    const VnetLocal *local = rules->local;
    if (!rules->doors->len || !(json_array_size(local->guarded[VNET_IPV4]) +
                                json_array_size(local->guarded[VNET_IPV6])))
        return;

    NftBlock *out =
        CHAIN(rules->nft, NFT_INET, "transit", "filter hook forward priority filter - 9");
    add_rule(out, "iifname {%s} accept", rules->doors->str);
    add_rule(out, "ct status dnat accept");
    exempt_tool_bridges(rules, out);

    for (VnetFamily family = 0; family < VNET_FAMILIES; family++)
        JSON_EACH (name, local->guarded[family]) {
            const char *link = nft_format_interface(rules->nft, json_string_value(name));
            add_rule(out, "meta nfproto %s oifname %s iifname != %s " DROP_TRANSIT,
                     nfproto[family], link, link);
        }

    if (json_array_size(local->guarded[VNET_IPV4]))
        block_routing_to_docker_bridges(rules, out);
}

/* Behind NAT a tenant has the node's address, which other nodes, storages and much of the site
 * trust. So a tenant may reach only the Internet and the subnets that its zone opens. */
static void block_tenants_from_lan(Rules *rules, NftBlock *out, VnetFamily family)
{
    static const char *const private[] = {
        "10.0.0.0/8, 100.64.0.0/10, 169.254.0.0/16, 172.16.0.0/12, 192.168.0.0/16",
        "fc00::/7, fe80::/10"};
    const char *tenants = rules->tenants->str;

    GString *hosts = new_string_owned_by_rules(rules),
            *subnets = new_string_owned_by_rules(rules);
    add_addresses(rules, hosts, rules->plan->site, family, subnet_strip_prefix);
    add_addresses(rules, subnets, rules->plan->site, family, subnet_of);

    add_rule(out, "iifname {%s} %s daddr {%s} " DROP_NODE, tenants, ip[family], hosts->str);
    add_rule(out, "iifname {%s} %s daddr {%s} " DROP_NODE, tenants, ip[family],
             member_addresses(rules, family, 0, CLUSTER_LINKS - 1));

    JSON_MEMBERS (zone, json, vnet_zones(rules->plan->config)) {
        GString *open = new_string_owned_by_rules(rules);
        add_addresses(rules, open, vnet_zone_of(json).open, family, subnet_of);
        if (open->len)
            add_rule(out, "iifname {%s} %s saddr {%s} %s daddr {%s} accept",
                     zone_interfaces(rules, zone), ip[family], rules->outbound[family]->str,
                     ip[family], open->str);
    }

    add_rule(out, "iifname {%s} %s daddr {%s} " DROP_SITE, tenants, ip[family],
             private[family]);
    add_rule(out, "iifname {%s} %s daddr {%s} " DROP_SITE, tenants, ip[family], subnets->str);
}

/* Drops spoofed source addresses, with which a tenant could pose as a more privileged network.
 * only: one network, or NULL. */
static void drop_spoofed_sources(Rules *rules, NftBlock *out, const char *ifname,
                                 const char *zone, const char *only)
{
    for (VnetFamily family = 0; family < VNET_FAMILIES; family++) {
        GString *own = new_string_owned_by_rules(rules);
        JSON_MEMBERS (name, json, vnet_get_definitions(rules->plan->config)) {
            const Vnet vnet = vnet_of(only && !g_str_equal(only, name) ? NULL : json);
            if (vnet_is_in_zone(&vnet, zone) && vnet_subnet(&vnet, family) &&
                vnet_is_routed_by_node(rules->plan->config, &vnet))
                append_guest_address_ranges(rules, own, &vnet, family);
        }

        const char *door = nft_format_interface(rules->nft, ifname);
        if (own->len)
            add_rule(out, "iifname %s %s saddr != {%s} " DROP_SPOOFED, door, ip[family],
                     own->str);
        else
            add_rule(out, "iifname %s meta nfproto %s " DROP_SPOOFED, door, nfproto[family]);
    }
}

/* These rules cannot use conntrack: between guests on two nodes, each direction is routed only
 * on its sender's node. */
static void add_inter_zone_rules(Rules *rules, NftBlock *out)
{
    add_rule(out, "iifname {%s} oifname {%s} accept", rules->gateways->str,
             rules->gateways->str);
    JSON_MEMBERS (zone, json, vnet_zones(rules->plan->config))
        STRINGS_EACH (other, vnet_zone_of(json).allow)
            add_rule(out, "iifname {%s} oifname {%s} accept", zone_interfaces(rules, zone),
                     zone_interfaces(rules, other));
    add_rule(out, "iifname {%s} oifname {%s} " DROP_ZONES, rules->doors->str,
             rules->doors->str);
}

/* Accepts an allowed subnet only on the link leading to it, so the uplink cannot pose as a
 * VPN. */
static void add_allow_from_rules(Rules *rules, NftBlock *out, const Vnet *vnet,
                                 VnetFamily family)
{
    GString *guests = new_string_owned_by_rules(rules);
    append_guest_address_ranges(rules, guests, vnet, family);

    STRINGS_EACH (source, vnet->allow_from) {
        g_autofree char *subnet = subnet_of(source);
        if (!subnet)
            add_rule(out, "%s daddr {%s} iifname %s accept", ip[family], guests->str,
                     nft_format_interface(rules->nft, source));
        else if (vnet_ip_family_of(subnet) == family)
            add_rule(out, "%s daddr {%s} %s saddr %s fib saddr . iif oif exists accept",
                     ip[family], guests->str, ip[family],
                     nft_format_address(rules->nft, subnet));
    }

    add_rule(out, "iifname {%s} %s saddr {%s} ct direction reply accept", rules->doors->str,
             ip[family], guests->str);
}

static void write_forward_chain(Rules *rules)
{
    const char *doors = rules->doors->str;
    NftBlock *out =
        CHAIN(rules->nft, NFT_INET, "forward", "filter hook forward priority filter - 10");

    /* Accept bridged frames, which also come here with br_netfilter (loaded by Docker). */
    add_rule(out, "iifname . oifname {%s} accept", rules->bridged->str);
    add_rule(out, "iifname {%s} drop", rules->closed->str);
    if (!*doors)
        return;

    add_rule(out, "iifname != {%s} oifname != {%s} accept", doors, doors);
    /* Clamp the TCP MSS: an uplink or VPN with a small MTU often drops larger packets without
     * an ICMP error. */
    add_rule(out, "tcp flags & (syn|rst) == syn tcp option maxseg size set rt mtu");
    add_rule(out, "ct state related meta l4proto { icmp, ipv6-icmp } accept");

    JSON_MEMBERS (name, json, vnet_get_definitions(rules->plan->config)) {
        const Vnet vnet = vnet_of(json);
        if (vnet_gateway_is_zone_router(&vnet, VNET_DEFAULT_ZONE))
            drop_spoofed_sources(rules, out, name, VNET_DEFAULT_ZONE, name);
    }
    JSON_MEMBERS (zone, unused, vnet_zones(rules->plan->config)) {
        const VnetTransit transit = vnet_derive_node_to_router_link(rules->plan, zone);
        if (vnet_zone_get_features_in_use(rules->plan, zone).linked)
            drop_spoofed_sources(rules, out, transit.link, zone, NULL);
    }

    /* Accept DNAT only in these directions. Other programs use DNAT too, and a tenant must not
     * reach the ports that Docker publishes. */
    add_rule(out, "ct status dnat oifname {%s} accept", doors);
    add_rule(out, "ct status dnat iifname {%s} accept", rules->gateways->str);
    add_rule(out, "ct status dnat ct direction reply accept");
    add_inter_zone_rules(rules, out);

    /* Drop VXLAN packets sent by guests: behind NAT a guest has the node's address, which the
     * other nodes trust. */
    add_rule(out, "udp dport %d @th,96,24 {%s} " DROP_TUNNEL, VNET_VXLAN_PORT,
             rules->vnis->str);

    for (VnetFamily family = 0; family < VNET_FAMILIES; family++) {
        /* Drop packets in conntrack state invalid, which would leave the node without NAT. */
        add_rule(out, "iifname {%s} %s saddr {%s} ct state invalid drop", doors, ip[family],
                 rules->masked[family]->str);
        add_rule(out, "iifname {%s} %s saddr {%s} ct direction reply accept",
                 rules->tenants->str, ip[family], rules->routed[family]->str);

        JSON_MEMBERS (name, json, vnet_get_definitions(rules->plan->config)) {
            const Vnet vnet = vnet_of(json);
            if (vnet.allow_from.count)
                add_allow_from_rules(rules, out, &vnet, family);
        }

        block_tenants_from_lan(rules, out, family);
        add_rule(out, "iifname {%s} %s saddr {%s} accept", doors, ip[family],
                 rules->outbound[family]->str);
        add_rule(out, "oifname {%s} %s daddr {%s} accept", doors, ip[family],
                 rules->routed[family]->str);
    }

    add_rule(out, "oifname {%s} ct state established,related accept", doors);
    add_rule(out, "oifname {%s} " DROP_INBOUND, doors);
    add_rule(out, DROP_OUTBOUND);
}

/* ---- address translation ---- */

/* Returns the port part of a DNAT target. Given a range there, the kernel would pick any port
 * of it. The caller frees the result. */
static char *format_dnat_ports(const VnetForward *forward)
{
    if (!forward->last_port)
        return g_strdup_printf(":%d", (int)forward->to);
    if (forward->to == forward->port)
        return g_strdup("");

    g_autoptr(GString) map = g_string_new(NULL);
    for (gint64 port = forward->port; port <= forward->last_port; port++)
        append_element(map, "%d : %d", (int)port, (int)(forward->to + port - forward->port));
    return g_strdup_printf(" : th dport map {%s}", map->str);
}

/* Adds the DNAT rule only on the guest's own node, whose gateway its replies leave through. */
static void add_dnat_rule(const Rules *rules, const VnetForward *forward, NftBlock *out)
{
    static const char *const not_loopback[] = {"!= 127.0.0.0/8", "!= ::1"};
    WIRE_EACH (vnet_host_of, host, rules->plan->hosts) {
        if (!vnet_is_port_forward_to_host(forward, &host))
            continue;

        VnetFamily family = vnet_ip_family_of(host.address);
        g_autofree char *target = format_dnat_ports(forward);
        g_autofree char *ports =
            forward->last_port
                ? g_strdup_printf("%d-%d", (int)forward->port, (int)forward->last_port)
                : g_strdup_printf("%d", (int)forward->port);

        add_rule(out, "%s dport %s %s daddr %s fib daddr type local dnat %s to %s%s%s%s",
                 vnet_forward_is_udp(forward) ? "udp" : "tcp", ports, ip[family],
                 forward->address ? nft_format_address(rules->nft, forward->address)
                                  : not_loopback[family],
                 ip[family], family == VNET_IPV6 ? "[" : "",
                 nft_format_address(rules->nft, host.address), family == VNET_IPV6 ? "]" : "",
                 target);
    }
}

/* Gives tenant bridges their own conntrack zones. With br_netfilter the node tracks a
 * connection as it crosses such a bridge, and would treat it as known, without NAT, when it
 * leaves the zone's router. The firewall does the same slightly earlier, and the first zone set
 * wins. */
static void assign_conntrack_zones(const Rules *rules)
{
    JSON_MEMBERS (name, json,
                  rules->doors->len ? vnet_get_definitions(rules->plan->config) : NULL) {
        const Vnet vnet = vnet_of(json);
        if (!vnet_gateway_is_zone_router(&vnet, VNET_DEFAULT_ZONE))
            add_rule(
                CHAIN(rules->nft, NFT_INET, "tracking", "filter hook prerouting priority -290"),
                "iifname %s ct zone set %d", nft_format_interface(rules->nft, name),
                FIRST_TRACKING_ZONE + (int)vnet.id);
    }
}

/* Masquerades hairpin traffic, because a guest would drop a packet from its own address. With
 * br_netfilter such a packet is bridged and has no iifname here. */
static void masquerade_hairpin(Rules *rules, NftBlock *out)
{
    GString *pairs[] = {new_string_owned_by_rules(rules), new_string_owned_by_rules(rules)};
    WIRE_EACH (vnet_host_of, host,
               json_array_size(rules->local->hairpins) ? rules->plan->hosts : NULL) {
        if (!host.here)
            continue;
        const char *address = nft_format_address(rules->nft, host.address);
        append_element(pairs[vnet_ip_family_of(address)], "%s . %s", address, address);
    }

    for (VnetFamily family = 0; family < VNET_FAMILIES; family++)
        add_rule(out, "ct status dnat %s saddr . %s daddr {%s} masquerade", ip[family],
                 ip[family], pairs[family]->str);
}

/* A forward of port 53 must not capture DNS queries addressed to the gateways. */
static void exempt_gateway_dns_from_forwards(Rules *rules, NftBlock *out)
{
    static const char *const link_local[] = {"169.254.0.0/16", "fe80::/10"};
    for (VnetFamily family = 0; family < VNET_FAMILIES; family++) {
        GString *gateways = new_string_owned_by_rules(rules);
        append_element(gateways, "%s", link_local[family]);
        JSON_MEMBERS (name, json, vnet_get_definitions(rules->plan->config)) {
            const Vnet vnet = vnet_of(json);
            if (vnet_gateway_is_zone_router(&vnet, VNET_DEFAULT_ZONE) &&
                vnet_gateway(&vnet, family))
                append_element(gateways, "%s",
                               nft_format_address(rules->nft, vnet_gateway(&vnet, family)));
        }

        add_rule(out, "%s daddr {%s} meta l4proto { tcp, udp } th dport %d accept", ip[family],
                 gateways->str, VNET_DNS_PORT);
    }
}

static void write_nat_chains(Rules *rules)
{
    const json_t *forwards = rules->local->forwards;
    if (json_array_size(forwards) > 0) {
        NftBlock *arriving =
            CHAIN(rules->nft, NFT_INET, "prerouting", "nat hook prerouting priority -100");
        NftBlock *own = CHAIN(rules->nft, NFT_INET, "output", "nat hook output priority -100");
        add_rule(arriving, "iifname {%s} accept", rules->closed->str);
        exempt_gateway_dns_from_forwards(rules, arriving);
        exempt_gateway_dns_from_forwards(rules, own);
        WIRE_EACH (vnet_forward_of, forward, forwards) {
            add_dnat_rule(rules, &forward, arriving);
            add_dnat_rule(rules, &forward, own);
        }
    }

    if (!json_array_size(forwards) && !rules->masked[VNET_IPV4]->len &&
        !rules->masked[VNET_IPV6]->len)
        return;

    NftBlock *out =
        CHAIN(rules->nft, NFT_INET, "postrouting", "nat hook postrouting priority 100");
    /* Masquerade to source ports from 1024 up: NFS and others trust a lower one as coming from
     * the node's root. */
    static const char *const ways[] = {"meta l4proto { tcp, udp } masquerade to :1024-65535",
                                       "masquerade"};
    for (VnetFamily family = 0; family < VNET_FAMILIES; family++)
        for (size_t i = 0; i < G_N_ELEMENTS(ways); i++)
            add_rule(out, "iifname {%s} oifname != {%s} %s saddr {%s} %s", rules->doors->str,
                     rules->ours->str, ip[family], rules->masked[family]->str, ways[i]);

    /* Masquerade a forwarded connection from a guest on the same link, so that the reply also
     * passes through the node. */
    g_auto(GStrv) doors = g_strsplit(rules->doors->str, ", ", -1);
    for (char **ifname = doors; json_array_size(forwards) && *ifname; ifname++)
        add_rule(out, "iifname %s oifname %s ct status dnat masquerade", *ifname, *ifname);
    masquerade_hairpin(rules, out);
}

/* Keeps hairpin ports from reflecting broadcasts: a guest that receives its own address probe
 * concludes that the address is in use. */
static void write_hairpin_rules(Rules *rules)
{
    GString *pairs = new_string_owned_by_rules(rules);
    JSON_EACH (name, rules->local->hairpins) {
        const char *port = nft_format_interface(rules->nft, json_string_value(name));
        append_element(pairs, "%s . %s", port, port);
    }
    if (pairs->len)
        add_rule(CHAIN(rules->nft, NFT_BRIDGE, "hairpins",
                       "filter hook forward priority filter - 10"),
                 "meta pkttype { broadcast, multicast } iifname . oifname {%s} drop",
                 pairs->str);
}

/* All bridge ports except guests' are in NET_VNET_GROUP. A new port is missing from the list of
 * isolated ports for a few seconds, so the rules match both the input and output port. */
static void write_port_isolation_chain(Rules *rules)
{
    GString *ports = new_string_owned_by_rules(rules);
    if (!rules->isolated->len)
        return;

    NftBlock *out =
        CHAIN(rules->nft, NFT_BRIDGE, "isolation", "filter hook forward priority filter - 10");
    add_rule(out, "iifgroup %d accept", NET_VNET_GROUP);
    add_rule(out, "oifgroup %d accept", NET_VNET_GROUP);

    if (!rules->local->isolated)
        add_rule(out, "meta ibrname {%s} drop", rules->isolated->str);
    JSON_EACH (name, rules->local->isolated)
        append_element(ports, "%s", nft_format_interface(rules->nft, json_string_value(name)));
    add_rule(out, "iifname {%s} drop", ports->str);
    add_rule(out, "oifname {%s} drop", ports->str);
}

/* ---- traffic between nodes ---- */

/* All nodes receive a guest's broadcast, but only its own node may reply. Frames that a gateway
 * routes to a guest on another node get the node's own MAC address; otherwise the bridges there
 * would learn the gateway's. */
static void write_uplink_rules(const VnetPlan *plan, NftRules *nft)
{
    g_autoptr(GString) uplinks = g_string_new(NULL);
    g_autofree char *mac = vnet_node_mac(plan);

    JSON_MEMBERS (name, json, vnet_get_definitions(plan->config)) {
        const Vnet vnet = vnet_of(json);
        const VnetPorts ports = vnet_port_names(&vnet);
        if (vnet_has_node_gateway(&vnet) && vnet.tag)
            append_element(uplinks, "\"%s\"", ports.uplink);
    }
    if (!uplinks->len)
        return;

    NftBlock *out =
        CHAIN(nft, NFT_BRIDGE, "arriving", "filter hook prerouting priority filter - 10");
    add_rule(out, "ether saddr " VNET_GATEWAY_MAC " iifname {%s} drop", uplinks->str);

    out = CHAIN(nft, NFT_BRIDGE, "leaving", "filter hook postrouting priority filter - 10");
    add_rule(out, "oifname != {%s} accept", uplinks->str);
    add_rule(out, "ether daddr " VNET_GATEWAY_MAC " drop");
    add_rule(out, "ether saddr != " VNET_GATEWAY_MAC " accept");
    add_rule(out, "ether type arp drop");
    add_rule(out, NEIGHBOURING " drop");
    add_rule(out, "udp sport { 67, 547 } drop");
    add_rule(out, "ether saddr set %s", mac);
}

NftRules *vnet_rules_build(const VnetPlan *plan, const VnetLocal *local)
{
    g_autoptr(GPtrArray) lists = g_ptr_array_new_with_free_func(free_gstring);
    Rules rules = {.plan = plan, .local = local, .nft = nft_rules_new(), .lists = lists};
    if (json_object_size(vnet_get_definitions(plan->config)) == 0)
        return rules.nft;

    build_nft_sets(&rules);
    NftBlock *drop = nft_ensure_chain(rules.nft, NFT_INET, "vnet_drop", NULL);
    nft_add_line(drop, "jump %s", firewall_ensure_drop_record_chain(rules.nft, NFT_INET));
    nft_add_line(drop, "drop");

    write_input_chain(&rules);
    write_dhcp_neighbour_reply_rules(&rules);
    write_forward_chain(&rules);
    block_routing_between_node_links(&rules);
    assign_conntrack_zones(&rules);
    write_nat_chains(&rules);
    write_hairpin_rules(&rules);
    write_port_isolation_chain(&rules);
    write_uplink_rules(plan, rules.nft);
    return rules.nft;
}

NftRules *vnet_rules_build_without_nft_inet(const VnetPlan *plan)
{
    g_autoptr(GPtrArray) lists = g_ptr_array_new_with_free_func(free_gstring);
    g_autoptr(NftRules) nft = nft_rules_new();
    Rules rules = {.plan = plan, .nft = nft, .lists = lists};

    build_nft_sets(&rules);
    if (rules.doors->len || rules.vnis->len || rules.isolated->len)
        return NULL;

    write_uplink_rules(plan, nft);
    return g_steal_pointer(&nft);
}
