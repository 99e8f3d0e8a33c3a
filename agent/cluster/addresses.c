#include "agent/cluster/addresses.h"

#include "backend/base/error.h"
#include "backend/base/text.h"
#include "backend/net/link.h"
#include "backend/net/private_bridge.h"
#include "backend/wire/message.h"

#include <arpa/inet.h>
#include <string.h>

static char *strip_prefix_length(const char *address)
{
    return g_strndup(address, strcspn(address, "/"));
}

/* IPv4 becomes ::ffff:A.B.C.D, so that all spellings of an address compare equal. */
static gboolean parse_address(const char *address, struct in6_addr *bytes)
{
    *bytes = (struct in6_addr){.s6_addr = {[10] = 0xff, [11] = 0xff}};
    return inet_pton(AF_INET, address, &bytes->s6_addr[12]) == 1 ||
           inet_pton(AF_INET6, address, bytes) == 1;
}

static const NetLink *find_link_by_address(const GPtrArray *links, const char *address)
{
    struct in6_addr wanted, bytes;
    if (!links || !parse_address(address, &wanted))
        return NULL;

    PTR_EACH (const NetLink, link, links) {
        for (char **cidr = link->addresses; *cidr; cidr++) {
            g_autofree char *plain = strip_prefix_length(*cidr);
            if (parse_address(plain, &bytes) && memcmp(&bytes, &wanted, sizeof bytes) == 0)
                return link;
        }
    }
    return NULL;
}

gboolean cluster_addresses_contain(const GPtrArray *links, const char *address)
{
    return find_link_by_address(links, address) != NULL;
}

/* ---- checking that other machines can reach an address ---- */

/* Returns why the address cannot identify one machine on a network, or NULL if it can. */
static const char *find_address_scope_problem(const char *address)
{
    static const char loopback[] = "is a loopback address",
                      link_local[] = "is a link-local address",
                      special[] = "is not a unicast address";

    struct in6_addr bytes;
    if (!parse_address(address, &bytes)) {
        g_autofree char *name = g_ascii_strdown(address, -1);
        return g_regex_match_simple(
                   "^(ip6-)?(localhost[46]?|loopback)(\\.|$)|\\.localhost\\.?$", name, 0, 0)
                   ? loopback
                   : NULL;
    }

    const guint8 *v4 = IN6_IS_ADDR_V4MAPPED(&bytes) ? &bytes.s6_addr[12] : NULL;
    if (v4 ? v4[0] == 127 : IN6_IS_ADDR_LOOPBACK(&bytes))
        return loopback;
    if (v4 ? v4[0] == 169 && v4[1] == 254 : IN6_IS_ADDR_LINKLOCAL(&bytes))
        return link_local;
    if (v4 ? v4[0] == 0 || (v4[0] & 0xf0) == 224 || v4[0] == 255
           : IN6_IS_ADDR_UNSPECIFIED(&bytes) || IN6_IS_ADDR_MULTICAST(&bytes))
        return special;
    return NULL;
}

/* A veth may be the uplink of a containerized node, and a tap may be a VPN. So except on the
 * well-known bridges, only names assigned by libvirt and LXC identify a guest's port. */
static gboolean is_guest_port(const NetLink *port, const NetLink *bridge)
{
    if (port->type != NET_LINK_TAP && port->type != NET_LINK_VETH)
        return FALSE;
    if (net_is_third_party_nat_bridge(bridge->name))
        return TRUE;
    return g_str_has_prefix(port->name, "vnet") || g_str_has_prefix(port->name, "veth") ||
           g_str_has_suffix(port->name, "-nic");
}

static gboolean is_host_only_bridge(const GPtrArray *links, const NetLink *bridge)
{
    if (bridge->vnet || bridge->type != NET_LINK_BRIDGE)
        return bridge->vnet;

    PTR_EACH (const NetLink, port, links) {
        /* The kernel does not say to which of Open vSwitch's bridges a port belongs. */
        gboolean is_port = g_strcmp0(port->master, bridge->name) == 0 ||
                           (g_strcmp0(port->master, "ovs-system") == 0 &&
                            !net_is_third_party_nat_bridge(bridge->name));
        if (is_port && !is_guest_port(port, bridge))
            return FALSE;
    }
    return TRUE;
}

gboolean cluster_address_check_reachable(const GPtrArray *links, const char *node,
                                         const char *address, const char *field, GError **error)
{
    const NetLink *link = find_link_by_address(links, address);
    g_autofree char *reason = g_strdup(find_address_scope_problem(address));
    if (!reason && link && is_host_only_bridge(links, link))
        reason = g_strdup_printf(
            "is on the bridge %s, which connects only the node's own guests", link->name);
    if (!reason && link && link->state == NET_LINK_DOWN)
        reason = g_strdup_printf("is on %s, which is down", link->name);

    if (!reason)
        return TRUE;
    return wire_fail_field(error, WIRE_ERROR_PARAMS, field,
                           "no other machine can reach %s at %s: it %s. Use an address "
                           "on a network that all nodes share",
                           node, address, reason);
}

json_t *cluster_addresses_list_unreachable(const GPtrArray *links, const char *node)
{
    json_t *reasons = json_object();
    PTR_EACH (const NetLink, link, links) {
        for (char **cidr = link->addresses; *cidr; cidr++) {
            g_autofree char *plain = strip_prefix_length(*cidr);
            g_autoptr(GError) error = NULL;
            if (!cluster_address_check_reachable(links, node, plain, NULL, &error))
                wire_set_string(reasons, plain, error->message);
        }
    }
    return reasons;
}

/* ---- default addresses ---- */

static gboolean is_interface_usable_for_cluster(const GPtrArray *links, const NetLink *link)
{
    return link->state == NET_LINK_UP && link->type != NET_LINK_LOOPBACK &&
           link->type != NET_LINK_TAP && !link->master && !is_host_only_bridge(links, link);
}

/* Returns the link's first usable address of this family, or NULL. */
static char *first_usable_address(const NetLink *link, int family)
{
    for (char **address = link->addresses; *address; address++) {
        struct in6_addr bytes;
        g_autofree char *plain = strip_prefix_length(*address);
        if (inet_pton(family, plain, &bytes) == 1 && !find_address_scope_problem(plain))
            return g_steal_pointer(&plain);
    }
    return NULL;
}

static void add_link_addresses(GPtrArray *chosen, const GPtrArray *links, int family,
                               gboolean bridges, guint most)
{
    for (guint i = 0; i < links->len && chosen->len < most; i++) {
        const NetLink *link = links->pdata[i];
        if ((link->type == NET_LINK_BRIDGE) != bridges ||
            !is_interface_usable_for_cluster(links, link))
            continue;

        char *address = first_usable_address(link, family);
        if (address)
            g_ptr_array_add(chosen, address);
    }
}

GStrv cluster_addresses_choose(const GPtrArray *links, guint most)
{
    GPtrArray *chosen = g_ptr_array_new();
    add_link_addresses(chosen, links, AF_INET, TRUE, most);
    add_link_addresses(chosen, links, AF_INET, FALSE, most);

    if (chosen->len == 0) {
        add_link_addresses(chosen, links, AF_INET6, TRUE, most);
        add_link_addresses(chosen, links, AF_INET6, FALSE, most);
    }
    return text_array_to_strv(chosen);
}
