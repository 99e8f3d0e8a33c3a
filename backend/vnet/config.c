#include "backend/vnet/config.h"

#include "backend/base/each.h"
#include "backend/base/error.h"
#include "backend/vnet/subnet.h"
#include "backend/wire/message.h"
#include "backend/wire/remedy.h"
#include "backend/wire/values/ip/net_address.h"

#include <string.h>

static const VnetKind kinds[] = {
    {.name = "local"},
    {.name = "vlan", .tag_max = 4094, .has_parent = TRUE},
    {.name = "qinq", .tag_max = 4094, .has_parent = TRUE, .is_stacked = TRUE, .overhead = 4},
    {.name = "vxlan", .tag_max = 0xffffff, .is_tunneled = TRUE, .overhead = 50},
};

const VnetKind *vnet_kind(const Vnet *vnet)
{
    for (size_t i = 0; i < G_N_ELEMENTS(kinds); i++)
        if (g_strcmp0(kinds[i].name, vnet->kind) == 0)
            return &kinds[i];
    return NULL;
}

const char *vnet_subnet(const Vnet *vnet, VnetFamily family)
{
    return family == VNET_IPV4 ? vnet->subnet : vnet->subnet6;
}

const char *vnet_gateway(const Vnet *vnet, VnetFamily family)
{
    return family == VNET_IPV4 ? vnet->gateway : vnet->gateway6;
}

VnetFamily vnet_ip_family_of(const char *address)
{
    return strchr(address, ':') ? VNET_IPV6 : VNET_IPV4;
}

gboolean vnet_is_routed_address(const Vnet *vnet, const char *address)
{
    JSON_EACH (one, address ? vnet->routed_addresses.items : NULL)
        if (net_address_in_subnet(address, json_string_value(one)))
            return TRUE;
    return FALSE;
}

gboolean vnet_contains_address(const Vnet *vnet, const char *address)
{
    return subnet_contains_host_address(vnet->subnet, address) ||
           subnet_contains_host_address(vnet->subnet6, address) ||
           vnet_is_routed_address(vnet, address);
}

json_t *vnet_get_definitions(const json_t *config)
{
    return json_object_get(config, "networks");
}

json_t *vnet_zones(const json_t *config)
{
    return json_object_get(config, "zones");
}

json_t *vnet_get_port_forwards(const json_t *config)
{
    return json_object_get(config, "forwards");
}

json_t *vnet_find(const json_t *config, const char *name, GError **error)
{
    json_t *found = json_object_get(vnet_get_definitions(config), name);
    if (!found)
        return wire_fail_remedy_null(
            error, REMEDY("vnet.list"), WIRE_ERROR_NOT_FOUND, "vnet",
            "virtual network '%s' does not exist: 'gantry vnet ls' lists them", name);
    return found;
}

gboolean vnet_has_node_gateway(const Vnet *vnet)
{
    return (vnet->subnet || vnet->subnet6) && g_strcmp0(vnet->router, "node") == 0 &&
           vnet_kind(vnet);
}

gboolean vnet_is_in_zone(const Vnet *vnet, const char *zone)
{
    return g_strcmp0(vnet->zone, zone) == 0;
}

gboolean vnet_gateway_is_zone_router(const Vnet *vnet, const char *zone)
{
    return vnet_has_node_gateway(vnet) && vnet_is_in_zone(vnet, zone);
}

static gboolean vnet_has_port_forward(const json_t *config, const Vnet *vnet)
{
    JSON_EACH (one, vnet_get_port_forwards(config)) {
        const json_t *network = vnet_find(config, wire_get_string(one, "vnet", NULL), NULL);
        if (wire_get_integer(network, "id", 0) == vnet->id)
            return TRUE;
    }
    return FALSE;
}

gboolean vnet_is_routed_by_node(const json_t *config, const Vnet *vnet)
{
    if (!vnet_has_node_gateway(vnet))
        return FALSE;
    if (vnet->nat || vnet->routed || vnet->routed_addresses.count || vnet->allow_from.count)
        return TRUE;
    if (vnet_is_in_zone(vnet, VNET_DEFAULT_ZONE))
        return TRUE;

    const VnetZone zone = vnet_zone_of(json_object_get(vnet_zones(config), vnet->zone));
    return zone.allow.count > 0 || vnet_has_port_forward(config, vnet);
}

json_t *vnet_find_forward(const json_t *config, const VnetForward *wanted)
{
    WIRE_EACH (vnet_forward_of, one, vnet_get_port_forwards(config)) {
        const gboolean ports_overlap = vnet_forward_has_port(&one, wanted->port) ||
                                       vnet_forward_has_port(wanted, one.port);
        if (!ports_overlap || g_strcmp0(one.protocol, wanted->protocol) != 0)
            continue;
        if (!one.address || !wanted->address || net_address_equal(one.address, wanted->address))
            return one.json;
    }
    return NULL;
}

gboolean vnet_forward_is_udp(const VnetForward *forward)
{
    return g_strcmp0(forward->protocol, "udp") == 0;
}

int vnet_forward_last_port(const VnetForward *forward)
{
    return (int)MAX(forward->port, forward->last_port);
}

gboolean vnet_forward_has_port(const VnetForward *forward, gint64 port)
{
    return port >= forward->port && port <= vnet_forward_last_port(forward);
}

gboolean vnet_nic_lacks_address_family(const VnetNic *nic, const Vnet *vnet, VnetFamily family)
{
    return vnet_subnet(vnet, family) && (family == VNET_IPV4 ? !nic->address && nic->address6
                                                             : !nic->address6 && nic->address);
}

gboolean vnet_nic_is_outdated(const VnetNic *nic, const Vnet *vnet)
{
    for (VnetFamily family = 0; family < VNET_FAMILIES; family++) {
        const char *subnet = vnet_subnet(vnet, family);
        const char *address = family == VNET_IPV4 ? nic->address : nic->address6;
        if (vnet_nic_lacks_address_family(nic, vnet, family) ||
            (subnet_contains_host_address(subnet, address) &&
             subnet_prefix_length(address) > subnet_prefix_length(subnet)))
            return TRUE;
    }
    return FALSE;
}
