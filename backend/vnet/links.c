/* The links of virtual networks.
 *
 * Each link is described by the commands that create it. Once all have run, their checksum
 * becomes the link's alias, so one read shows whether it is as planned. A link that is not is
 * recreated; a bridge, which holds the guests' ports, is only reconfigured. A tunnel's peers
 * have a second checksum after the first, so that a joining node interrupts no traffic. */
#include "backend/vnet/apply_private.h"

#include "backend/base/error.h"
#include "backend/base/program.h"
#include "backend/net/kernel.h"
#include "backend/net/link.h"
#include "backend/vnet/subnet.h"
#include "backend/wire/message.h"
#include "backend/wire/values/ip/net_address.h"

#include <net/if.h>

#define GROUP    G_STRINGIFY(NET_VNET_GROUP)
#define PUT(...) g_string_append_printf(__VA_ARGS__)
/* The destination of a tunnel's broadcast and unknown unicast frames. */
#define FLOOD     "00:00:00:00:00:00"
#define ROUTER_UP "uplink" /* a router's end of its link to the node */

typedef struct {
    const char *name;
    const char *master;  /* NULL: not a port */
    const char *address; /* IP address that the link must have, or NULL */
    const char *module;  /* the kernel module for its type; may be NULL */
    gboolean is_bridge, has_ipv6;
    int mtu;                           /* applied without recreating the link; 0: not set */
    char *mac;                         /* likewise; may be NULL */
    GString *create, *set_up, *bridge; /* batch commands: two for ip(8), one for bridge(8) */
    const char *zone, *peer;           /* zone and name of the other end of a veth pair */
    GString *inside;                   /* ip(8) batch commands to run in `zone`'s namespace */
    json_t *peers;                     /* a tunnel's peer addresses; else NULL */
} Link;

typedef struct {
    VnetApplyContext *work;
    const VnetPlan *plan;
    const json_t *identities;
    const json_t *kernel;   /* the network interfaces before this reconciliation pass */
    const GPtrArray *links; /* the same network interfaces, parsed into NetLink */
    GHashTable *wanted;     /* names of the links to keep */
    json_t *vlans;          /* VLANs of each VLAN-aware parent bridge, by name; read lazily */
} Links;

static Link link_spec_new(const char *name)
{
    return (Link){.name = name,
                  .create = g_string_new(NULL),
                  .set_up = g_string_new(NULL),
                  .bridge = g_string_new(NULL),
                  .inside = g_string_new(NULL)};
}

static void link_spec_clear(Link *link)
{
    g_string_free(link->create, TRUE);
    g_string_free(link->set_up, TRUE);
    g_string_free(link->bridge, TRUE);
    g_string_free(link->inside, TRUE);
    json_decref(link->peers);
    g_free(link->mac);
}
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(Link, link_spec_clear)

static gboolean run_ip_link(const char *verb, const char *name, const char *alias,
                            GError **error)
{
    const char *argv[] = {"ip", "link", verb, "dev", name, alias ? "alias" : NULL, alias, NULL};
    return program_run(argv, VNET_PROGRAM_SECONDS, NULL, error);
}

/* Disables router advertisements, so that no guest can give the node a route, and duplicate
 * address detection, since every node has the gateway's address. */
static void set_ipv6_sysctls(const char *name, gboolean has_ipv6)
{
    (void)vnet_set_sysctl("0", NULL, "ipv6/conf/%s/accept_ra", name);
    (void)vnet_set_sysctl("0", NULL, "ipv6/conf/%s/accept_dad", name);
    (void)vnet_set_sysctl(has_ipv6 ? "0" : "1", NULL, "ipv6/conf/%s/disable_ipv6", name);
}

static gboolean configure_veth_peer(const Link *link, GError **error)
{
    g_auto(VnetNamespaceGuard) home = -1;
    if (!vnet_enter_namespace(link->zone, &home, error))
        return FALSE;

    set_ipv6_sysctls(link->peer, link->has_ipv6);
    if (!vnet_set_sysctl("1", error, "ipv4/ip_forward"))
        return FALSE;
    if (link->has_ipv6 && !vnet_set_sysctl("1", error, "ipv6/conf/all/forwarding"))
        return FALSE;

    return vnet_run_iproute2_batch("ip", link->inside, error);
}

static char *link_config_fingerprint(const Links *links, const Link *link)
{
    g_autofree char *all = g_strdup_printf(
        "%s%s%s%s%" G_GINT64_FORMAT, link->create->str, link->set_up->str, link->bridge->str,
        link->inside->str, link->zone ? wire_get_integer(links->identities, link->zone, 0) : 0);
    g_autofree char *sum = g_compute_checksum_for_string(G_CHECKSUM_SHA256, all, -1);
    return g_strdup_printf("gantry vnet %.12s", sum);
}

static gboolean link_matches_plan(const IpLink *present, const Link *link,
                                  const char *signature)
{
    if (!g_str_has_prefix(present->ifalias, signature))
        return FALSE;
    if (!net_kernel_link_is_up(present->json) || !if_nametoindex(link->name))
        return FALSE;
    if (g_strcmp0(WIRE_OR(*present, master, NULL), link->master) != 0)
        return FALSE;
    return !link->address || net_kernel_find_address(present->json, link->address);
}

/* Sets the tunnel's peers, and removes FDB entries learned from nodes that have left. */
static gboolean set_vxlan_peers(const Link *link, GError **error)
{
    const char *argv[] = {"bridge", "-json", "fdb", "show", "dev", link->name, NULL};
    g_autoptr(GString) lines = g_string_new(NULL);
    g_autofree char *output = NULL;
    if (!program_run(argv, VNET_PROGRAM_SECONDS, &output, error))
        return FALSE;

    g_autoptr(json_t) entries = json_loads(output, 0, NULL);
    JSON_EACH (peer, link->peers) /* appending twice is harmless */
        PUT(lines, "fdb append " FLOOD " dev %s dst %s\n", link->name, json_string_value(peer));
    JSON_EACH (entry, entries) {
        const char *behind = wire_get_string(entry, "dst", NULL);
        if (behind && !net_address_in_array(behind, link->peers))
            PUT(lines, "fdb del %s dev %s dst %s\n", wire_get_string(entry, "mac", ""),
                link->name, behind);
    }

    return vnet_run_iproute2_batch("bridge", lines, error);
}

/* Updates the VXLAN peers unless their checksum is in `alias`, the link's current ifalias. */
static gboolean ensure_vxlan_peers(const Link *link, const char *signature, const char *alias,
                                   GError **error)
{
    g_autofree char *all = json_dumps(link->peers, JSON_COMPACT);
    g_autofree char *sum = g_compute_checksum_for_string(G_CHECKSUM_SHA256, all, -1);
    g_autofree char *whole = g_strdup_printf("%s %.12s", signature, sum);
    if (g_str_equal(alias, whole))
        return TRUE;

    /* Clear the old checksum first. Otherwise, if this is killed and the peers later change
     * back to the old set, it would wrongly match. */
    if (!g_str_equal(alias, signature) && !run_ip_link("set", link->name, signature, error))
        return FALSE;
    if (!set_vxlan_peers(link, error))
        return FALSE;
    return run_ip_link("set", link->name, whole, error);
}

static gboolean create_netdev(const Link *link, GError **error)
{
    g_autoptr(GError) failure = NULL;
    if (vnet_run_iproute2_batch("ip", link->create, &failure))
        return TRUE;

    g_autofree char *module = g_strconcat("/sys/module/", link->module, NULL);
    if (!link->module || g_file_test(module, G_FILE_TEST_EXISTS))
        return wire_pass(error, &failure);
    return wire_fail(error, WIRE_ERROR_UNAVAILABLE,
                     "the kernel can't load its module %s: install that, or reboot if the "
                     "kernel was upgraded",
                     link->module);
}

/* Creates the link anew, except that an existing bridge is kept for the sake of its ports. */
static gboolean recreate_netdev(const Link *link, gboolean exists, GError **error)
{
    if (exists && link->is_bridge)
        return TRUE;
    if (exists && !run_ip_link("del", link->name, NULL, error))
        return FALSE;
    return create_netdev(link, error);
}

static gboolean configure_netdev(const Link *link, const char *signature, GError **error)
{
    set_ipv6_sysctls(link->name, link->has_ipv6 && !link->master);
    /* On a link without an address, rp_filter drops every IPv4 packet that has a source
     * address. */
    if (link->is_bridge && !link->address &&
        !vnet_set_sysctl("2", error, "ipv4/conf/%s/rp_filter", link->name))
        return FALSE;

    if (!vnet_run_iproute2_batch("ip", link->set_up, error))
        return FALSE;
    if (!vnet_run_iproute2_batch("bridge", link->bridge, error))
        return FALSE;
    if (link->zone && !configure_veth_peer(link, error))
        return FALSE;

    return run_ip_link("set", link->name, signature, error);
}

static gboolean ensure_netdev(Links *links, const Link *link, GError **error)
{
    g_autofree char *signature = link_config_fingerprint(links, link);
    gboolean exists = if_nametoindex(link->name) != 0;
    const IpLink in_kernel = ip_link(net_kernel_find_link(links->kernel, link->name));
    const char *alias = in_kernel.ifalias;
    const char *mac = in_kernel.address;
    gint64 mtu = in_kernel.mtu;

    if (!g_hash_table_add(links->wanted, g_strdup(link->name)) && exists)
        return TRUE; /* already set up: a QinQ service VLAN shared by several networks */
    const NetLink *present = net_links_find(links->links, link->name);
    if (exists && !(present && present->vnet))
        return wire_fail(
            error, WIRE_ERROR_STATE,
            "the node has a link %s of its own: rename that interface, or the virtual network",
            link->name);

    if (!link_matches_plan(&in_kernel, link, signature)) {
        if (!recreate_netdev(link, exists, error))
            return FALSE;
        if (!configure_netdev(link, signature, error))
            return FALSE;
        alias = signature;
        mac = "";
        mtu = 0;
    }

    g_autoptr(GString) changes = g_string_new(NULL);
    if (link->mtu && link->mtu != mtu)
        PUT(changes, "link set dev %s mtu %d\n", link->name, link->mtu);
    if (link->mac && !g_str_equal(link->mac, mac))
        PUT(changes, "link set dev %s address %s\n", link->name, link->mac);
    if (!vnet_run_iproute2_batch("ip", changes, error))
        return FALSE;

    if (link->peers && !ensure_vxlan_peers(link, signature, alias, error))
        return FALSE;
    return json_array_append_new(links->work->links, json_string(link->name)) == 0;
}

/* ---- a network's bridge and gateway ---- */

static void add_gateway_addresses(GString *lines, const char *link, const Vnet *vnet)
{
    for (VnetFamily family = 0; family < VNET_FAMILIES; family++)
        if (vnet_gateway(vnet, family))
            PUT(lines, "address add %s/%u dev %s%s\n", vnet_gateway(vnet, family),
                subnet_prefix_length(vnet_subnet(vnet, family)), link,
                family == VNET_IPV6 ? " nodad" : "");
}

static gboolean ensure_bridge(Links *links, const char *name, const Vnet *vnet, GError **error)
{
    g_auto(Link) link = link_spec_new(name);
    gboolean is_gateway = vnet_gateway_is_zone_router(vnet, VNET_DEFAULT_ZONE);
    g_autofree char *own = vnet_node_mac(links->plan);
    const char *mac = is_gateway ? VNET_GATEWAY_MAC : own;

    link.is_bridge = TRUE;
    link.has_ipv6 = is_gateway && vnet->subnet6;
    link.address = !is_gateway ? NULL : vnet->gateway ? vnet->gateway : vnet->gateway6;

    PUT(link.create,
        "link add name %s address %s group " GROUP
        " type bridge stp_state 0 forward_delay 0 mcast_snooping 0\n",
        name, mac);
    /* Set the MTU twice: only an explicitly changed MTU stops following that of the ports. */
    PUT(link.set_up, "link set dev %s mtu %d\nlink set dev %s mtu %d address %s arp %s up\n",
        name, vnet_get_planned_mtu(links->plan, name) + 1, name,
        vnet_get_planned_mtu(links->plan, name), mac, is_gateway ? "on" : "off");
    PUT(link.set_up, "address flush dev %s scope global\n", name);
    if (is_gateway)
        add_gateway_addresses(link.set_up, name, vnet);

    return ensure_netdev(links, &link, error);
}

static gboolean ensure_gateway_veth(Links *links, const char *name, const Vnet *vnet,
                                    GError **error)
{
    const VnetPorts ports = vnet_port_names(vnet);
    int mtu = vnet_get_planned_mtu(links->plan, name);
    g_auto(Link) link = link_spec_new(ports.gateway);

    link.master = link.peer = name;
    link.zone = vnet->zone;
    link.has_ipv6 = vnet->subnet6 != NULL;

    PUT(link.create,
        "link add name %s mtu %d group " GROUP " type veth peer name %s mtu %d "
        "address " VNET_GATEWAY_MAC " netns " VNET_NAMESPACE_PREFIX "%s\n",
        link.name, mtu, name, mtu, vnet->zone);
    PUT(link.set_up, "link set dev %s master %s up\n", link.name, name);
    PUT(link.bridge, "fdb replace " VNET_GATEWAY_MAC " dev %s master static sticky\n",
        link.name);
    PUT(link.inside, "link set dev lo up\nlink set dev %s up\n", name);
    add_gateway_addresses(link.inside, name, vnet);

    return ensure_netdev(links, &link, error);
}

/* ---- uplinks between the nodes' bridges ---- */

/* udev would derive it from the machine ID, which cloned nodes share. A tunnel drops frames
 * from its own MAC address, and so would drop the other nodes' beacons. */
static char *derive_tunnel_mac(const VnetPlan *plan)
{
    char *mac = vnet_node_mac(plan);
    mac[1] = 'a'; /* another locally administered prefix */
    return mac;
}

static gboolean plan_vxlan_link(const Links *links, const Vnet *vnet, Link *link,
                                GError **error)
{
    const VnetPlan *plan = links->plan;
    const char *own =
        vnet_node_address_on_link(json_object_get(plan->members, plan->node), vnet->link);

    PUT(link->create, "link add name %s group " GROUP " type vxlan id %d dstport %d%s%s\n",
        link->name, (int)vnet->tag, VNET_VXLAN_PORT, own ? " local " : "", own ? own : "");
    link->module = "vxlan";
    link->mac = derive_tunnel_mac(plan);
    link->peers = json_array();

    JSON_MEMBERS (node, addresses, plan->members) {
        const char *peer = vnet_node_address_on_link(addresses, vnet->link);
        if (!peer)
            return wire_fail(error, WIRE_ERROR_CONFIG,
                             "%s has no IP address on link %d of the cluster: see 'gantry "
                             "cluster nodes'",
                             node, (int)vnet->link);
        if (!g_str_equal(node, plan->node))
            json_array_append_new(link->peers, json_string(peer));
    }
    return TRUE;
}

/* Refuses the VLAN that the node itself uses untagged on the bridge: tagging it would cut off
 * the node's own addresses. */
static gboolean check_not_native_vlan(const Links *links, const char *bridge, gint64 tag,
                                      GError **error)
{
    const char *argv[] = {"bridge", "-json", "vlan", "show", "dev", bridge, NULL};
    g_autofree char *output = NULL;
    if (!json_object_get(links->vlans, bridge)) {
        if (!program_run(argv, VNET_PROGRAM_SECONDS, &output, error))
            return FALSE;
        json_object_set_new(links->vlans, bridge, json_loads(output, 0, NULL));
    }

    const json_t *own = json_array_get(json_object_get(links->vlans, bridge), 0);
    JSON_EACH (vlan, json_object_get(own, "vlans"))
        if (wire_get_integer(vlan, "vlan", 0) == tag &&
            json_array_size(json_object_get(vlan, "flags")))
            return wire_fail(error, WIRE_ERROR_STATE,
                             "VLAN %d is the node's own, untagged one on bridge %s: choose "
                             "another tag, or plug the guests into %s",
                             (int)tag, bridge, bridge);
    return TRUE;
}

/* A VLAN-aware bridge passes to the node only the VLANs that the bridge itself belongs to. */
static gboolean plan_vlan_link(const Links *links, Link *link, const char *parent,
                               const char *protocol, gint64 tag, GError **error)
{
    const json_t *settings =
        net_kernel_link_settings(net_kernel_find_link(links->kernel, parent));
    PUT(link->create, "link add link %s name %s group " GROUP " type vlan protocol %s id %d\n",
        parent, link->name, protocol, (int)tag);
    link->module = "8021q";

    if (!wire_get_integer(settings, "vlan_filtering", 0) ||
        g_ascii_strcasecmp(wire_get_string(settings, "vlan_protocol", ""), protocol) != 0)
        return TRUE;
    PUT(link->bridge, "vlan add dev %s vid %d self\n", parent, (int)tag);
    return check_not_native_vlan(links, parent, tag, error);
}

static gboolean plan_qinq_link(Links *links, const Vnet *vnet, Link *link, GError **error)
{
    const char *protocol = WIRE_OR(*vnet, service_protocol, "802.1q");
    g_autofree char *key = g_strconcat(vnet->parent, " ", protocol, NULL);
    g_autofree char *name =
        g_strdup_printf("gs%06u%04d", g_str_hash(key) % 1000000, (int)vnet->service_tag);

    g_auto(Link) service = link_spec_new(name);
    PUT(service.set_up, "link set dev %s mtu %d arp off up\n", name,
        (int)ip_link(net_kernel_find_link(links->kernel, vnet->parent)).mtu);

    if (!plan_vlan_link(links, &service, vnet->parent, protocol, vnet->service_tag, error))
        return FALSE;
    if (!plan_vlan_link(links, link, name, "802.1q", vnet->tag, error))
        return FALSE;
    return ensure_netdev(links, &service, error);
}

static gboolean ensure_uplink(Links *links, const char *name, const Vnet *vnet, GError **error)
{
    const VnetPorts ports = vnet_port_names(vnet);
    const VnetKind *kind = vnet_kind(vnet);
    g_auto(Link) link = link_spec_new(ports.uplink);
    link.master = name;
    link.mtu = vnet_get_planned_mtu(links->plan, name);
    PUT(link.set_up, "link set dev %s master %s up\n", link.name, name);

    gboolean planned;
    if (kind->is_tunneled)
        planned = plan_vxlan_link(links, vnet, &link, error);
    else if (kind->is_stacked)
        planned = plan_qinq_link(links, vnet, &link, error);
    else
        planned = plan_vlan_link(links, &link, vnet->parent, "802.1q", vnet->tag, error);
    if (!planned)
        return FALSE;

    return ensure_netdev(links, &link, error);
}

/* Checks that the network can exist here. Without its bridge, no guest can start on, migrate to
 * or fail over to this node. */
static gboolean check_vnet_fits_node(const Links *links, const Vnet *vnet, GError **error)
{
    g_autofree char *clash = vnet_find_subnet_conflict(links->plan->config, vnet, links->links);
    if (!vnet_kind(vnet))
        return wire_fail(error, WIRE_ERROR_VERSION,
                         "networks of the kind %s need a newer Gantry", vnet->kind);
    if (!vnet_check_parent_interface(vnet, links->links, "the node", error))
        return FALSE;
    if (clash)
        return wire_fail(
            error, WIRE_ERROR_STATE,
            "the network's subnet overlaps the node's own %s: choose another subnet", clash);
    return TRUE;
}

static gboolean ensure_network(Links *links, const char *name, const Vnet *vnet, GError **error)
{
    gboolean routed_apart =
        vnet_has_node_gateway(vnet) && !vnet_is_in_zone(vnet, VNET_DEFAULT_ZONE);
    if (!check_vnet_fits_node(links, vnet, error))
        return FALSE;

    if (!ensure_bridge(links, name, vnet, error))
        return FALSE;
    if (vnet->tag && !ensure_uplink(links, name, vnet, error))
        return FALSE;
    if (routed_apart && !ensure_gateway_veth(links, name, vnet, error))
        return FALSE;
    return TRUE;
}

/* ---- between a zone's router and the node ---- */

static void add_routes_via_transit_link(const Links *links, Link *link,
                                        const VnetTransit *transit)
{
    JSON_MEMBERS (name, json, vnet_get_definitions(links->plan->config)) {
        const Vnet vnet = vnet_of(json);
        if (!vnet_is_in_zone(&vnet, link->zone) ||
            !vnet_is_routed_by_node(links->plan->config, &vnet) ||
            !check_vnet_fits_node(links, &vnet, NULL))
            continue;
        for (VnetFamily family = 0; family < VNET_FAMILIES; family++)
            if (vnet_subnet(&vnet, family))
                PUT(link->set_up, "route add %s via %s dev %s\n", vnet_subnet(&vnet, family),
                    transit->router[family], link->name);
    }
}

static gboolean ensure_veth_to_zone_router(Links *links, const char *zone, gboolean has_ipv6,
                                           GError **error)
{
    const VnetTransit transit = vnet_derive_node_to_router_link(links->plan, zone);
    g_auto(Link) link = link_spec_new(transit.link);

    link.zone = zone;
    link.peer = ROUTER_UP;
    link.has_ipv6 = has_ipv6;
    link.address = transit.node[VNET_IPV4];

    PUT(link.create,
        "link add name %s group " GROUP " type veth peer name " ROUTER_UP
        " netns " VNET_NAMESPACE_PREFIX "%s\n",
        link.name, zone);
    PUT(link.set_up, "link set dev %s up\n", link.name);
    PUT(link.inside, "link set dev " ROUTER_UP " up\n");

    for (VnetFamily family = 0; family <= (has_ipv6 ? VNET_IPV6 : VNET_IPV4); family++) {
        const char *rest = family == VNET_IPV4 ? "/31 scope link" : "/64 nodad";
        PUT(link.set_up, "address add %s%s dev %s\n", transit.node[family], rest, link.name);
        PUT(link.inside, "address add %s%s dev " ROUTER_UP "\nroute add default via %s\n",
            transit.router[family], rest, transit.node[family]);
    }

    add_routes_via_transit_link(links, &link, &transit);
    return ensure_netdev(links, &link, error);
}

/* ---- all links ---- */

static const char *find_guest_port(const Links *links, const char *bridge)
{
    PTR_EACH (const NetLink, port, links->links)
        if (!port->vnet && g_strcmp0(port->master, bridge) == 0)
            return port->name;
    return NULL;
}

static void remove_unwanted_links(Links *links)
{
    PTR_EACH (const NetLink, link, links->links) {
        if (!link->vnet || g_hash_table_contains(links->wanted, link->name) ||
            !if_nametoindex(link->name))
            continue;

        g_autoptr(GError) error = NULL;
        const char *port = find_guest_port(links, link->name);
        g_autoptr(GString) commands = g_string_new(NULL);
        PUT(commands, "address flush dev %s\nlink set dev %s arp off\n", link->name,
            link->name);
        if (port && vnet_run_iproute2_batch("ip", commands, &error))
            wire_error_set(
                &error, WIRE_ERROR_BUSY,
                "the network is gone, but its bridge stays while interface %s is plugged in",
                port);

        if (port || !run_ip_link("del", link->name, NULL, &error))
            vnet_apply_save_first_error(links->work, link->name, error);
    }
}

/* Keeps the links of a network that cannot be applied now: they may still carry traffic. */
static void keep_links_of_failed_vnet(Links *links, const char *name, const Vnet *vnet)
{
    const VnetPorts ports = vnet_port_names(vnet);
    const char *below = ip_link(net_kernel_find_link(links->kernel, ports.uplink)).link;
    const char *const names[] = {name, ports.uplink, ports.gateway, below};
    for (size_t i = 0; i < G_N_ELEMENTS(names); i++)
        g_hash_table_add(links->wanted, g_strdup(names[i]));
}

static gboolean reconcile_vnet_links_once(VnetApplyContext *work, const json_t *identities,
                                          GError **error)
{
    g_autoptr(GPtrArray) present = net_links_read(error);
    if (!present)
        return FALSE;
    g_autoptr(json_t) kernel = net_kernel_read(error);
    if (!kernel)
        return FALSE;

    g_autoptr(GHashTable) wanted = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
    g_autoptr(json_t) vlans = json_object();
    Links links = {work, work->plan, identities, kernel, present, wanted, vlans};
    JSON_MEMBERS (name, json, vnet_get_definitions(work->plan->config)) {
        const Vnet vnet = vnet_of(json);
        g_autoptr(GError) failure = NULL;
        if (ensure_network(&links, name, &vnet, &failure))
            continue;
        vnet_apply_save_first_error(work, name, failure);
        keep_links_of_failed_vnet(&links, name, &vnet);
    }

    JSON_MEMBERS (zone, unused, identities) {
        const VnetZoneUse use = vnet_zone_get_features_in_use(work->plan, zone);
        g_autoptr(GError) failure = NULL;
        if (use.linked &&
            !ensure_veth_to_zone_router(&links, zone, use.exposed[VNET_IPV6], &failure))
            vnet_apply_record_zone_error(work, zone, failure);
    }

    remove_unwanted_links(&links);
    return TRUE;
}

/* Retries once on problems: a link may need a tag, name or route that another link releases
 * later in the same pass. */
gboolean vnet_links_apply(VnetApplyContext *work, const json_t *identities, GError **error)
{
    g_autoptr(json_t) problems = json_object();
    VnetApplyContext first = {work->plan, work->present, problems, work->links,
                              work->processes};
    if (!reconcile_vnet_links_once(&first, identities, error))
        return FALSE;
    return json_object_size(problems) == 0 ||
           (json_array_clear(work->links) == 0 &&
            reconcile_vnet_links_once(work, identities, error));
}
