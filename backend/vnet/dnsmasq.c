/* Generates the configuration of a zone's dnsmasq; see dnsmasq(8). It hands out only addresses
 * that the cluster has assigned, so its leases are disposable and any node can renew any
 * other's. */
#include "backend/vnet/plan.h"

#include "backend/vnet/subnet.h"
#include "backend/wire/message.h"

#include <string.h>

#define LEASE_TIME "12h"

static void append_dnsmasq_host_lines(GString *out, const VnetPlan *plan, const char *network)
{
    g_autoptr(json_t) by_mac = json_object();
    JSON_EACH (one, plan->hosts) {
        if (g_strcmp0(wire_get_string(one, "vnet", NULL), network) != 0)
            continue;

        const VnetHost host = vnet_host_of(one);
        const char *before = wire_get_string(by_mac, host.mac, "");
        if (strchr(host.address, ':'))
            wire_set_string_printf(by_mac, host.mac, "%s,[%s]", before, host.address);
        else if (!strchr(before, '.'))
            wire_set_string_printf(by_mac, host.mac, ",%s%s", host.address, before);

        /* Validate the name: other users' guests may have any. A name with dots is registered
         * only within the network's domain, so it cannot shadow an external one. */
        if (host.name &&
            g_regex_match_simple("^(?=.*[a-z])(?=.{1,63}$)[a-z0-9][a-z0-9-]*"
                                 "(\\.[a-z0-9][a-z0-9-]*)*$",
                                 host.name,
                                 G_REGEX_CASELESS | G_REGEX_DOLLAR_ENDONLY | G_REGEX_RAW, 0))
            g_string_append_printf(out, "host-record=%s.%s" VNET_DOMAIN ",%s%s%s\n", host.name,
                                   network, strchr(host.name, '.') ? "" : host.name,
                                   strchr(host.name, '.') ? "" : ",", host.address);
    }

    JSON_MEMBERS (mac, addresses, by_mac)
        g_string_append_printf(out, "dhcp-host=%s%s\n", mac, json_string_value(addresses));
}

static void append_network_config(GString *out, const VnetPlan *plan, const char *name,
                                  const Vnet *vnet)
{
    int id = (int)vnet->id, mtu = vnet_get_planned_mtu(plan, name);
    g_string_append_printf(out, "\ninterface=%s\n", name);

    if (vnet->subnet) {
        g_autofree char *base = subnet_strip_prefix(vnet->subnet),
                        *mask = subnet_mask(vnet->subnet);
        g_string_append_printf(out,
                               "dhcp-range=set:v%d,%s,static,%s," LEASE_TIME "\n"
                               "dhcp-option-force=tag:v%d,option:mtu,%d\n"
                               "dhcp-option=tag:v%d,option:domain-name,%s" VNET_DOMAIN "\n",
                               id, base, mask, id, mtu, id, name);
        if (vnet->nameserver)
            g_string_append_printf(out, "dhcp-option=tag:v%d,option:dns-server,%s\n", id,
                                   vnet->nameserver);
    }

    if (vnet->subnet6) {
        g_autofree char *base = subnet_strip_prefix(vnet->subnet6);
        g_string_append_printf(out,
                               "enable-ra\nra-param=%s,mtu:%d,0\n"
                               "dhcp-range=set:v%d,%s,static,%u," LEASE_TIME "\n"
                               "dhcp-option=tag:v%d,option6:dns-server,[%s]\n"
                               "dhcp-option=tag:v%d,option6:domain-search,%s" VNET_DOMAIN "\n",
                               name, mtu, id, base, subnet_prefix_length(vnet->subnet6), id,
                               vnet->nameserver6 ? vnet->nameserver6 : vnet->gateway6, id,
                               name);
    }

    append_dnsmasq_host_lines(out, plan, name);
}

/* Makes the node's dnsmasq also serve the zones' routers, which cannot reach a resolver on the
 * node's loopback. Returns whether there is any such router. */
static gboolean add_dns_listeners_for_zone_routers(GString *out, const VnetPlan *plan)
{
    gsize before = out->len;
    JSON_MEMBERS (zone, unused, vnet_zones(plan->config)) {
        const VnetZoneUse use = vnet_zone_get_features_in_use(plan, zone);
        const VnetTransit transit = vnet_derive_node_to_router_link(plan, zone);
        if (use.linked && use.outside)
            g_string_append_printf(out, "interface=%s\nno-dhcp-interface=%s\n", transit.link,
                                   transit.link);
    }
    return out->len > before;
}

char *vnet_dnsmasq_config(const VnetPlan *plan, const char *zone)
{
    const VnetZoneUse use = vnet_zone_get_features_in_use(plan, zone);
    const VnetTransit transit = vnet_derive_node_to_router_link(plan, zone);
    gboolean needed = use.served;
    g_autoptr(GString) out = g_string_new(
        "# Written by gantryd, which replaces it. See 'gantry vnet'.\n"
        "bind-dynamic\nexcept-interface=lo\nno-hosts\ndomain-needed\nlocalise-queries\n"
        "dhcp-authoritative\ndhcp-ignore-names\ndhcp-lease-max=1000000\n"
        "dhcp-duid=0,67:61:6e:74:72:79\nno-ping\nquiet-dhcp\nquiet-dhcp6\nquiet-ra\n");

    if (g_str_equal(zone, VNET_DEFAULT_ZONE))
        needed |= add_dns_listeners_for_zone_routers(out, plan);
    else if (use.outside)
        g_string_append_printf(out, "no-resolv\nbogus-priv\nserver=%s\n",
                               transit.node[VNET_IPV4]);
    else
        g_string_append(out, "no-resolv\nlocal=/#/\n");

    JSON_MEMBERS (name, json, vnet_get_definitions(plan->config)) {
        const Vnet vnet = vnet_of(json);
        gboolean own = vnet_gateway_is_zone_router(&vnet, zone);
        if (own)
            append_network_config(out, plan, name, &vnet);
        /* A tenant must not learn the default zone's names from the node. */
        if (own || (use.outside && vnet_is_in_zone(&vnet, VNET_DEFAULT_ZONE)))
            g_string_append_printf(out, "local=/%s" VNET_DOMAIN "/\n", name);
    }

    return needed ? g_string_free(g_steal_pointer(&out), FALSE) : NULL;
}
