#include "backend/vnet/plan.h"

#include "backend/vnet/subnet.h"
#include "backend/wire/message.h"

enum { ETHERNET_MTU = 1500 };

gboolean vnet_is_port_forward_to_host(const VnetForward *forward, const VnetHost *host)
{
    return host->here && host->guest == forward->guest &&
           g_strcmp0(host->vnet, forward->vnet) == 0 &&
           (!forward->address ||
            vnet_ip_family_of(forward->address) == vnet_ip_family_of(host->address));
}

VnetPorts vnet_port_names(const Vnet *vnet)
{
    VnetPorts ports;
    (void)g_snprintf(ports.uplink, sizeof ports.uplink, "gv%du", (int)vnet->id);
    (void)g_snprintf(ports.gateway, sizeof ports.gateway, "gv%dg", (int)vnet->id);
    return ports;
}

/* Address pairs start at 169.254.64.0, well below the cloud metadata address. */
VnetTransit vnet_derive_node_to_router_link(const VnetPlan *plan, const char *zone)
{
    VnetTransit transit;
    int id = (int)vnet_zone_of(json_object_get(vnet_zones(plan->config), zone)).id;
    (void)g_snprintf(transit.link, sizeof transit.link, "gz%d", id);

    for (int end = 0; end < 2; end++) {
        char(*addresses)[48] = end ? transit.router : transit.node;
        (void)g_snprintf(addresses[VNET_IPV4], sizeof *addresses, "169.254.%d.%d",
                         64 + id / 128, id % 128 * 2 + end);
        (void)g_snprintf(addresses[VNET_IPV6], sizeof *addresses, "fd67:616e:7472:%x::%d",
                         (guint)id, end + 1);
    }
    return transit;
}

VnetZoneUse vnet_zone_get_features_in_use(const VnetPlan *plan, const char *zone)
{
    VnetZoneUse use = {0};
    JSON_MEMBERS (name, json, vnet_get_definitions(plan->config)) {
        if (g_strcmp0(wire_get_string(json, "zone", NULL), zone) != 0)
            continue;

        const Vnet vnet = vnet_of(json);
        gboolean exposed = vnet_is_routed_by_node(plan->config, &vnet);
        use.served |= vnet_has_node_gateway(&vnet);
        use.outside |= vnet.nat || vnet.routed || vnet.routed_addresses.count;
        use.exposed[VNET_IPV4] |= exposed && vnet.subnet;
        use.exposed[VNET_IPV6] |= exposed && vnet.subnet6;
        use.linked |= exposed && !g_str_equal(zone, VNET_DEFAULT_ZONE);
    }
    return use;
}

int vnet_get_planned_mtu(const VnetPlan *plan, const char *network)
{
    return (int)wire_get_integer(plan->mtus, network, ETHERNET_MTU);
}

const char *vnet_node_address_on_link(const json_t *addresses, gint64 link)
{
    const char *address = json_string_value(json_array_get(addresses, (size_t)link));
    g_autofree char *parsed = subnet_strip_prefix(address);
    return parsed ? address : NULL;
}

char *vnet_node_mac(const VnetPlan *plan)
{
    g_autofree char *sum =
        g_compute_checksum_for_string(G_CHECKSUM_SHA256, plan->node ? plan->node : "", -1);
    return g_strdup_printf("06:67:%.2s:%.2s:%.2s:%.2s", sum, sum + 2, sum + 4, sum + 6);
}
