#include "agent/firewall/site.h"

#include "agent/cluster/addresses.h"
#include "agent/cluster/cluster.h"
#include "agent/cluster/nodes.h"
#include "backend/base/io.h"
#include "backend/firewall/policy.h"
#include "backend/net/link.h"
#include "backend/wire/message.h"
#include "backend/wire/values/ip/net_address.h"

#include <gio/gio.h>
#include <string.h>

enum { CANDIDATES = 8, DISCARD_PORT = 9 };

/* Returns the addresses of all nodes in corosync.conf as a new array. */
static json_t *member_addresses(const Agent *agent)
{
    const CorosyncText *conf = cluster_manager_corosync_conf(agent->cluster);
    g_autoptr(GPtrArray) nodes = conf ? corosync_conf_nodes(conf) : NULL;
    json_t *members = json_array();

    PTR_EACH (const CorosyncNode, node, nodes)
        for (guint link = 0; link < COROSYNC_LINKS_MAX; link++)
            if (node->addresses[link])
                wire_array_add(members, node->addresses[link]);

    g_autoptr(json_t) extra = cluster_nodes_migration_addresses(conf ? agent->store : NULL);
    JSON_MEMBERS (node, address, extra)
        if (!wire_array_has(members, json_string_value(address)))
            json_array_append(members, address);
    return members;
}

/* Returns the link whose subnet contains address, and sets *network to the link's own address
 * with prefix. */
static const NetLink *find_link_by_subnet(const GPtrArray *links, const char *address,
                                          const char **network)
{
    PTR_EACH (const NetLink, link, address ? links : NULL)
        for (char **own = link->addresses; *own && link->type != NET_LINK_LOOPBACK; own++)
            if (net_address_in_subnet(address, *own)) {
                *network = *own;
                return link;
            }
    return NULL;
}

/* Returns the link of the default route, or else the one that a new cluster would use. */
static const NetLink *find_main_network_interface(const Agent *agent, const GPtrArray *links)
{
    if (!links)
        return NULL;

    g_autofree char *routes = io_read_text("/proc/net/route");
    PTR_EACH (const NetLink, link, links) {
        g_autofree char *line = g_strconcat("\n", link->name, "\t00000000\t", NULL);
        if (routes && strstr(routes, line))
            return link;
    }

    g_auto(GStrv) usable = cluster_addresses_choose(links, CANDIDATES);
    for (char **address = usable; *address; address++) {
        const char *unused;
        const NetLink *link = find_link_by_subnet(links, *address, &unused);
        if (link && !link->vnet &&
            cluster_address_check_reachable(links, agent->node, *address, NULL, NULL))
            return link;
    }
    return NULL;
}

/* Returns the link's first non-link-local address of that family, with its prefix, or NULL. */
static const char *first_global_address(const NetLink *link, int family)
{
    for (char **address = link ? link->addresses : NULL; address && *address; address++)
        if ((strchr(*address, ':') ? 6 : 4) == family && !g_str_has_prefix(*address, "fe80:"))
            return *address;
    return NULL;
}

static void add_network_if_absent(json_t *networks, const char *network)
{
    if (network && !wire_array_has(networks, network))
        wire_array_add(networks, network);
}

static void add_subnets_of_link(json_t *networks, const NetLink *link)
{
    add_network_if_absent(networks, first_global_address(link, 4));
    add_network_if_absent(networks, first_global_address(link, 6));
}

/* Returns the node's local networks: the main link's, and those of its cluster links. Cluster
 * links only ever add networks, because nobody confirms the resulting rule change. */
static json_t *list_node_subnets(const Agent *agent, const GPtrArray *links)
{
    const CorosyncText *conf = cluster_manager_corosync_conf(agent->cluster);
    g_autoptr(CorosyncNode) own = conf ? corosync_conf_find_node(conf, agent->node) : NULL;
    json_t *local = json_array();

    add_subnets_of_link(local, find_main_network_interface(agent, links));
    for (guint i = 0; own && i < COROSYNC_LINKS_MAX; i++) {
        const char *network = NULL;
        add_subnets_of_link(local, find_link_by_subnet(links, own->addresses[i], &network));
        add_network_if_absent(local, network);
    }
    return local;
}

json_t *firewall_read_node_networks(const Agent *agent)
{
    g_autoptr(GPtrArray) links = net_links_read(NULL);
    return firewall_find_node_networks(agent, links);
}

json_t *firewall_find_node_networks(const Agent *agent, const GPtrArray *links)
{
    g_autoptr(json_t) members = member_addresses(agent),
                      local = list_node_subnets(agent, links), networks = json_array();

    JSON_EACH (member, members) {
        const char *network = NULL;
        FirewallRange unused;
        /* A member given by host name may resolve to any address, so allow all. */
        if (!firewall_range_parse(json_string_value(member), &unused)) {
            wire_array_add(networks, "0.0.0.0/0");
            wire_array_add(networks, "::/0");
        } else if (find_link_by_subnet(links, json_string_value(member), &network)) {
            add_network_if_absent(networks, network);
        }
    }

    return firewall_site_json(&(FirewallSite){
        agent->node, wire_strings_from_json(local), wire_strings_from_json(members),
        wire_strings_from_json(networks), agent->config->cluster_port});
}

/* Returns the local source address for routing to address, or NULL. No packet is sent. */
static char *route_source_address(const char *address)
{
    g_autoptr(GSocketAddress) far =
        address ? g_inet_socket_address_new_from_string(address, DISCARD_PORT) : NULL;
    g_autoptr(GSocket) socket =
        far ? g_socket_new(g_socket_address_get_family(far), G_SOCKET_TYPE_DATAGRAM, 0, NULL)
            : NULL;
    g_autoptr(GSocketAddress) own = socket && g_socket_connect(socket, far, NULL, NULL)
                                        ? g_socket_get_local_address(socket, NULL)
                                        : NULL;
    return own ? g_inet_address_to_string(
                     g_inet_socket_address_get_address(G_INET_SOCKET_ADDRESS(own)))
               : NULL;
}

void firewall_find_route_source_address(const Agent *agent, const char *near, int family,
                                        char **interface, char **address)
{
    g_autoptr(GPtrArray) links = net_links_read(NULL);
    const char *network = NULL;
    const NetLink *link = find_link_by_subnet(links, near, &network);
    g_autofree char *routed = link ? NULL : route_source_address(near);
    if (!link && !(link = find_link_by_subnet(links, routed, &network))) {
        link = find_main_network_interface(agent, links);
        network = first_global_address(link, family);
    }

    *interface = link ? g_strdup(link->name) : NULL;
    *address = network ? g_strndup(network, strcspn(network, "/")) : NULL;
}
