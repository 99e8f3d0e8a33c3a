/* The node's own use of the network: its sockets, from the kernel's tables in /proc/net, and
 * its routes. */
#include "backend/vnet/apply.h"

#include "backend/base/io.h"
#include "backend/base/text.h"
#include "backend/net/link.h"
#include "backend/wire/message.h"
#include "backend/wire/values/ip/net_address.h"

#include <arpa/inet.h>
#include <netlink/route/route.h>
#include <stdio.h>
#include <string.h>

#define TCP_CONNECTED   "01"
#define TCP_LISTENS     "0A"
#define UDP_UNCONNECTED "07"

enum { ROUTE_PREFIX_MIN = 8 /* VPNs split the default route in two halves */ };

/* ---- sockets ---- */

typedef struct {
    char own[INET6_ADDRSTRLEN], peer[INET6_ADDRSTRLEN];
    int port; /* local port */
} Socket;

/* Parses an address as the kernel prints it: hexadecimal 32-bit words in host byte order. */
static void parse_proc_net_address(const char *printed, char text[INET6_ADDRSTRLEN])
{
    guint32 words[4] = {0};
    size_t count = MIN(strlen(printed) / 8, G_N_ELEMENTS(words));
    for (size_t i = 0; i < count; i++) {
        g_autofree char *word = g_strndup(printed + i * 8, 8);
        words[i] = (guint32)g_ascii_strtoull(word, NULL, 16);
    }

    gboolean is_mapped = !words[0] && !words[1] && g_ntohl(words[2]) == G_MAXUINT16;
    (void)inet_ntop(count == 1 || is_mapped ? AF_INET : AF_INET6, words + (is_mapped ? 3 : 0),
                    text, INET6_ADDRSTRLEN);
}

/* Returns a new array of Socket with the "tcp" or "udp" sockets in that state. */
static GArray *list_sockets_in_state(const char *protocol, const char *state)
{
    GArray *sockets = g_array_new(FALSE, FALSE, sizeof(Socket));
    for (VnetFamily family = 0; family < VNET_FAMILIES; family++) {
        g_autofree char *table =
            io_read_text("/proc/net/%s%s", protocol, family == VNET_IPV6 ? "6" : "");
        SPLIT_EACH (line, table, "\n") {
            char own[33], port[5], peer[33], found[3];
            if (sscanf(line, "%*s %32[0-9A-F]:%4s %32[0-9A-F]:%*s %2s", own, port, peer,
                       found) != 4 ||
                !g_str_equal(found, state))
                continue;

            Socket one = {.port = (int)g_ascii_strtoll(port, NULL, 16)};
            parse_proc_net_address(own, one.own);
            parse_proc_net_address(peer, one.peer);
            g_array_append_val(sockets, one);
        }
    }
    return sockets;
}

static gboolean is_vnet_gateway_address(const char *address, const GPtrArray *links)
{
    PTR_EACH (const NetLink, link, links)
        if (link->vnet && net_address_in_list(address, link->addresses))
            return TRUE;
    return FALSE;
}

GArray *vnet_list_host_listening_sockets(gboolean udp, const GPtrArray *links)
{
    GArray *sockets = udp ? list_sockets_in_state("udp", UDP_UNCONNECTED)
                          : list_sockets_in_state("tcp", TCP_LISTENS);
    for (guint i = sockets->len; i-- > 0;) {
        const Socket *one = &g_array_index(sockets, Socket, i);
        if (g_str_has_prefix(one->own, "127.") || g_str_equal(one->own, "::1") ||
            (one->port == VNET_DNS_PORT && is_vnet_gateway_address(one->own, links)))
            g_array_remove_index_fast(sockets, i);
    }
    return sockets;
}

int vnet_find_forwarded_port_in_use(const GArray *listeners, const VnetForward *forward)
{
    ARRAY_EACH (const Socket, one, listeners)
        if (vnet_forward_has_port(forward, one->port) &&
            (!forward->address || text_is_any(one->own, "0.0.0.0", "::") ||
             net_address_equal(one->own, forward->address)))
            return one->port;
    return 0;
}

gboolean vnet_is_ephemeral_udp_port(const VnetForward *forward, int port)
{
    g_autofree char *range = NULL;
    if (!vnet_forward_is_udp(forward) || !forward->last_port ||
        !vnet_forward_has_port(forward, port) ||
        !g_file_get_contents("/proc/sys/net/ipv4/ip_local_port_range", &range, NULL, NULL))
        return FALSE;
    char *last;
    return port >= g_ascii_strtoll(range, &last, 10) && port <= g_ascii_strtoll(last, NULL, 10);
}

json_t *vnet_list_host_tcp_remote_ips(void)
{
    json_t *peers = json_array();
    g_autoptr(GArray) sockets = list_sockets_in_state("tcp", TCP_CONNECTED);
    ARRAY_EACH (const Socket, one, sockets)
        json_array_append_new(peers, json_string(one->peer));
    return peers;
}

/* ---- routes ---- */

static void add_route_destination(json_t *routes, const struct nl_addr *target,
                                  struct rtnl_nexthop *hop, const GPtrArray *links)
{
    char address[INET6_ADDRSTRLEN];
    if (!target || nl_addr_get_prefixlen(target) < ROUTE_PREFIX_MIN ||
        !inet_ntop(nl_addr_get_family(target), nl_addr_get_binary_addr(target), address,
                   sizeof address))
        return;

    g_autofree char *subnet = g_strdup_printf("%s/%u", address, nl_addr_get_prefixlen(target));
    PTR_EACH (const NetLink, link, links)
        if (link->index == rtnl_route_nh_get_ifindex(hop) && !link->vnet)
            wire_set_nonempty_string(routes, subnet, link->name);
}

json_t *vnet_read_node_routes(void)
{
    json_t *routes = json_object();
    g_autoptr(GPtrArray) links = net_links_read(NULL);
    struct nl_sock *socket = nl_socket_alloc();
    struct nl_cache *all = NULL;

    if (links && socket && nl_connect(socket, NETLINK_ROUTE) == 0 &&
        rtnl_route_alloc_cache(socket, AF_UNSPEC, 0, &all) == 0)
        for (struct nl_object *one = nl_cache_get_first(all); one;
             one = nl_cache_get_next(one)) {
            struct rtnl_route *route = (struct rtnl_route *)(void *)one;
            struct rtnl_nexthop *hop = rtnl_route_nexthop_n(route, 0);
            if (rtnl_route_get_type(route) != RTN_UNICAST || !hop)
                continue;
            add_route_destination(routes, rtnl_route_get_dst(route), hop, links);
            add_route_destination(routes, rtnl_route_nh_get_gateway(hop), hop, links);
        }

    nl_cache_free(all);
    nl_socket_free(socket);
    return routes;
}
