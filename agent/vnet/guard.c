#include "agent/vnet/guard.h"

#include "backend/base/error.h"
#include "backend/guest/nameservers.h"
#include "backend/vnet/apply.h"
#include "backend/vnet/subnet.h"
#include "backend/wire/message.h"

/* Returns whether the nodes route the whole address or subnet into a virtual network. */
static gboolean is_routed_into_vnet(const json_t *config, const char *part)
{
    JSON_MEMBERS (name, json, vnet_get_definitions(config)) {
        const Vnet vnet = vnet_of(json);
        for (VnetFamily family = 0; family < VNET_FAMILIES; family++)
            if (subnet_overlaps(vnet_subnet(&vnet, family), part) &&
                subnet_prefix_length(vnet_subnet(&vnet, family)) <=
                    subnet_prefix_length(part) &&
                vnet_is_routed_by_node(config, &vnet))
                return TRUE;
    }
    return FALSE;
}

/* Returns the addresses that the node depends on, as a new {ADDRESS: description} object. */
static json_t *list_addresses_needed_by_node(const Agent *agent)
{
    json_t *needed = json_object();
    g_autoptr(json_t) peers = vnet_list_host_tcp_remote_ips(), none = json_array();
    g_autoptr(json_t) site = vnet_list_node_and_storage_addresses(agent, none);
    g_autofree char *servers = guest_read_host_nameservers();

    JSON_EACH (peer, peers)
        wire_set_nonempty_string(needed, json_string_value(peer), "has a connection with");
    JSON_EACH (one, site) {
        g_autofree char *host = subnet_strip_prefix(json_string_value(one));
        if (host)
            wire_set_nonempty_string(needed, host, "has another node or a storage at");
    }
    SPLIT_EACH (server, servers, " ")
        wire_set_nonempty_string(needed, server, "has its DNS server at");
    return needed;
}

/* Returns why the node cannot have a route to the subnet, or NULL. The caller frees it. */
static char *find_route_conflict(const Agent *agent, const json_t *before, const char *subnet)
{
    g_autoptr(json_t) needed = list_addresses_needed_by_node(agent),
                      routes = vnet_read_node_routes();

    JSON_MEMBERS (address, what, needed)
        if (subnet_overlaps(subnet, address) && !is_routed_into_vnet(before, address))
            return g_strdup_printf("%s %s", json_string_value(what), address);

    JSON_MEMBERS (route, link, routes)
        if (subnet_overlaps(subnet, route) &&
            subnet_prefix_length(route) >= subnet_prefix_length(subnet))
            return g_strdup_printf("routes %s through %s", route, json_string_value(link));
    return NULL;
}

gboolean vnet_check_keeps_node_routes(const Agent *agent, const json_t *before,
                                      const json_t *config, GError **error)
{
    static const char *const fields[] = {"subnet", "subnet6"};

    JSON_MEMBERS (name, json, vnet_get_definitions(config)) {
        const Vnet vnet = vnet_of(json);
        const Vnet old = vnet_of(vnet_find(before, name, NULL));

        STRINGS_EACH (address, vnet.routed_addresses) {
            g_autofree char *loss = vnet_is_routed_address(&old, address)
                                        ? NULL
                                        : find_route_conflict(agent, before, address);
            if (loss)
                return wire_fail_field(
                    error, WIRE_ERROR_STATE, "routed_addresses",
                    "address %s cannot be routed into virtual network %s: node %s %s", address,
                    name, agent->node, loss);
        }

        for (VnetFamily family = 0; family < VNET_FAMILIES; family++) {
            const char *subnet = vnet_subnet(&vnet, family);
            if (!subnet || !vnet_is_routed_by_node(config, &vnet) ||
                (g_strcmp0(subnet, vnet_subnet(&old, family)) == 0 &&
                 vnet_is_routed_by_node(before, &old)))
                continue;

            g_autofree char *loss = find_route_conflict(agent, before, subnet);
            if (loss)
                return wire_fail_field(error, WIRE_ERROR_STATE, fields[family],
                                       "node %s %s, which a route to subnet %s of virtual "
                                       "network %s would cut off: choose another subnet",
                                       agent->node, loss, subnet, name);
        }
    }
    return TRUE;
}

char *vnet_guard_describe_route_overlap(const Agent *agent, const json_t *config,
                                        const char *network)
{
    const Vnet vnet = vnet_of(vnet_find(config, network, NULL));
    g_autoptr(json_t) routes =
        vnet_is_routed_by_node(config, &vnet) ? vnet_read_node_routes() : NULL;

    JSON_MEMBERS (route, link, routes)
        for (VnetFamily family = 0; family < VNET_FAMILIES; family++)
            if (subnet_overlaps(vnet_subnet(&vnet, family), route) &&
                !(vnet_routed_subnet6_is_within(&vnet, route) &&
                  subnet_prefix_length(route) == 64))
                return g_strdup_printf("%s routes %s through %s, and no longer reaches the "
                                       "machines in %s there",
                                       agent->node, route, json_string_value(link),
                                       vnet_subnet(&vnet, family));
    return NULL;
}
