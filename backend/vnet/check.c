/* Validates a network, on its own and against the other networks. */
#include "backend/vnet/config.h"

#include "backend/base/each.h"
#include "backend/base/error.h"
#include "backend/vnet/subnet.h"

#include <arpa/inet.h>

enum { IPV6_MTU_MIN = 1280 };

static const char *const subnet_fields[] = {"subnet", "subnet6"};
static const char *const gateway_fields[] = {"gateway", "gateway6"};

static gboolean check_options_for_vnet_kind(const json_t *config, const Vnet *vnet,
                                            GError **error)
{
    const VnetKind *kind = vnet_kind(vnet);
    if (!kind)
        return wire_fail_field(error, WIRE_ERROR_VERSION, "kind",
                               "networks of the kind %s need a newer Gantry", vnet->kind);

    const struct {
        const char *name;
        gboolean given, belongs;
        const char *required; /* what to ask for if the option is missing; NULL: optional */
    } options[] = {{"tag", vnet->tag != 0, kind->tag_max != 0, "its VLAN"},
                   {"parent", vnet->parent != NULL, kind->has_parent,
                    "the bridge, bond or NIC that leads to the switch"},
                   {"service_tag", vnet->service_tag != 0, kind->is_stacked, "the outer VLAN"},
                   {"service_protocol", vnet->service_protocol != NULL, kind->is_stacked},
                   {"link", vnet->link != 0, kind->is_tunneled}};

    for (size_t i = 0; i < G_N_ELEMENTS(options); i++) {
        g_autofree char *dashed = g_strdelimit(g_strdup(options[i].name), "_", '-');
        if (options[i].given && !options[i].belongs)
            return wire_fail_field(
                error, WIRE_ERROR_PARAMS, options[i].name,
                "a network of the kind %s does not accept --%s: leave it out, "
                "or choose another --kind",
                vnet->kind, dashed);
        if (!options[i].given && options[i].belongs && options[i].required)
            return wire_fail_field(error, WIRE_ERROR_PARAMS, options[i].name,
                                   "a network of the kind %s needs --%s: %s", vnet->kind,
                                   dashed, options[i].required);
    }

    if (vnet->tag > kind->tag_max)
        return wire_fail_field(error, WIRE_ERROR_PARAMS, "tag",
                               "the tag of a network of the kind %s must be from 1 to %d",
                               kind->name, (int)kind->tag_max);

    if (!vnet->parent)
        return TRUE;
    const gboolean is_link_name = g_regex_match_simple("^\\w[\\w.-]{0,14}$", vnet->parent,
                                                       G_REGEX_RAW | G_REGEX_DOLLAR_ENDONLY, 0);
    if (!is_link_name || vnet_find(config, vnet->parent, NULL))
        return wire_fail_field(
            error, WIRE_ERROR_PARAMS, "parent",
            "'%s' can't be a parent: name a bridge, bond or NIC of the nodes", vnet->parent);
    return TRUE;
}

static const char *find_overlapping_reserved_subnet(const char *subnet)
{
    static const char *const special[] = {
        "0.0.0.0/8", "127.0.0.0/8", "169.254.0.0/16", "224.0.0.0/3",
        "::/8",      "fe80::/10",   "ff00::/8",       "fd67:616e:7472::/48"};
    for (size_t i = 0; i < G_N_ELEMENTS(special); i++)
        if (subnet_overlaps(subnet, special[i]))
            return special[i];
    return NULL;
}

static gboolean check_subnet(const Vnet *vnet, VnetFamily family, GError **error)
{
    static const guint shortest[] = {8, 64}, longest[] = {30, 120};
    const char *subnet = vnet_subnet(vnet, family), *gateway = vnet_gateway(vnet, family);
    const char *field = subnet_fields[family];

    if (!subnet && gateway)
        return wire_fail_field(error, WIRE_ERROR_PARAMS, gateway_fields[family],
                               "the gateway %s needs a --%s", gateway, field);
    if (!subnet)
        return TRUE;

    if (subnet_prefix_length(subnet) < shortest[family] ||
        subnet_prefix_length(subnet) > longest[family])
        return wire_fail_field(
            error, WIRE_ERROR_PARAMS, field,
            "%s can't be a subnet: its prefix length must be from /%u to /%u", subnet,
            shortest[family], longest[family]);
    if (find_overlapping_reserved_subnet(subnet))
        return wire_fail_field(error, WIRE_ERROR_PARAMS, field,
                               "%s can't be a subnet: %s is reserved", subnet,
                               find_overlapping_reserved_subnet(subnet));

    if (gateway && !subnet_contains_host_address(subnet, gateway))
        return wire_fail_field(error, WIRE_ERROR_PARAMS, gateway_fields[family],
                               "the gateway %s is not a host address of the subnet %s", gateway,
                               subnet);
    return TRUE;
}

static gboolean check_nameserver(const char *field, const char *address, int family,
                                 GError **error)
{
    struct in6_addr parsed;
    if (!address || inet_pton(family, address, &parsed) == 1)
        return TRUE;
    return wire_fail_field(error, WIRE_ERROR_PARAMS, field,
                           "the DNS server '%s' is not an %s address", address,
                           family == AF_INET ? "IPv4" : "IPv6");
}

static gboolean check_routed_addresses(const Vnet *vnet, GError **error)
{
    STRINGS_EACH (text, vnet->routed_addresses) {
        g_autofree char *host = subnet_strip_prefix(text);
        VnetFamily family = vnet_ip_family_of(text);
        if (!host || subnet_prefix_length(text) != subnet_prefix_length(host) ||
            find_overlapping_reserved_subnet(host))
            return wire_fail_field(error, WIRE_ERROR_PARAMS, "routed_addresses",
                                   "'%s' is not a single host address, such as 203.0.113.50",
                                   text);

        if (!vnet_has_node_gateway(vnet) || !vnet_subnet(vnet, family) ||
            subnet_overlaps(vnet_subnet(vnet, family), host))
            return wire_fail_field(
                error, WIRE_ERROR_PARAMS, "routed_addresses",
                "routed address %s needs a gateway on the node: give the network --router "
                "node, and a --%s that does not contain the address",
                host, subnet_fields[family]);
    }
    return TRUE;
}

static gboolean check_allowed_sources(const Vnet *vnet, GError **error)
{
    STRINGS_EACH (text, vnet->allow_from) {
        g_autofree char *subnet = subnet_of(text);
        if (!subnet && !g_regex_match_simple("^[A-Za-z][A-Za-z0-9_.-]{0,14}$", text,
                                             G_REGEX_RAW | G_REGEX_DOLLAR_ENDONLY, 0))
            return wire_fail_field(
                error, WIRE_ERROR_PARAMS, "allow_from",
                "'%s' is not a subnet or an interface, such as 10.66.0.0/24 or wg0", text);
    }
    if (!vnet->allow_from.count || vnet_has_node_gateway(vnet))
        return TRUE;
    return wire_fail_field(error, WIRE_ERROR_PARAMS, "allow_from",
                           "--allow-from needs a --subnet and '--router node'");
}

static gboolean check_vnet_routing_options(const json_t *config, const char *name,
                                           const Vnet *vnet, GError **error)
{
    const char *option = vnet->nat ? "nat" : "routed";
    if ((vnet->nat || vnet->routed) && !vnet_has_node_gateway(vnet))
        return wire_fail_field(error, WIRE_ERROR_PARAMS, option, "--%s needs %s", option,
                               vnet->subnet || vnet->subnet6
                                   ? "the nodes to act as the router: add --router node"
                                   : "a --subnet");

    if (vnet->subnet6 && vnet->mtu && vnet->mtu < IPV6_MTU_MIN)
        return wire_fail_field(error, WIRE_ERROR_PARAMS, "mtu",
                               "IPv6 needs an MTU of at least %d", IPV6_MTU_MIN);

    WIRE_EACH (vnet_forward_of, forward, vnet_get_port_forwards(config))
        if (g_strcmp0(forward.vnet, name) == 0 && !vnet_is_routed_by_node(config, vnet))
            return wire_fail(error, WIRE_ERROR_STATE,
                             "port %d is forwarded into network %s, which the node would have "
                             "no route to: first run 'gantry vnet unforward %s %d'",
                             (int)forward.port, name, name, (int)forward.port);
    return TRUE;
}

static gboolean is_802_1ad(const Vnet *vnet)
{
    return g_strcmp0(vnet->service_protocol, "802.1ad") == 0;
}

/* Returns whether two networks use the same VLAN tag. A plain VLAN also clashes with a QinQ
 * service VLAN of the same protocol. */
static gboolean have_same_vlan_tag(const Vnet *a, const Vnet *b)
{
    if (!a->tag || !b->tag || g_strcmp0(a->parent, b->parent) != 0 ||
        is_802_1ad(a) != is_802_1ad(b))
        return FALSE;
    if (a->service_tag && b->service_tag)
        return a->service_tag == b->service_tag && a->tag == b->tag;
    return (a->service_tag ? a->service_tag : a->tag) ==
           (b->service_tag ? b->service_tag : b->tag);
}

/* Returns a routed address of `vnet` that the nodes would also route to `other`, or NULL. */
static const char *find_clashing_routed_address(const json_t *config, const Vnet *vnet,
                                                const Vnet *other)
{
    STRINGS_EACH (address, vnet->routed_addresses)
        if (vnet_contains_address(other, address) && vnet_is_routed_by_node(config, other))
            return address;
    return NULL;
}

static gboolean check_no_vnet_conflict(const json_t *config, const char *name, const Vnet *vnet,
                                       const char *other_name, const Vnet *other,
                                       GError **error)
{
    const char *shared = find_clashing_routed_address(config, vnet, other);
    if (shared || (shared = find_clashing_routed_address(config, other, vnet)))
        return wire_fail_field(error, WIRE_ERROR_STATE, "routed_addresses",
                               "address %s would be routed to both %s and %s: remove it from "
                               "one of these networks",
                               shared, name, other_name);

    if (have_same_vlan_tag(vnet, other))
        return wire_fail_field(error, WIRE_ERROR_STATE, "tag",
                               "network %s would have the same tag as %s: choose another tag",
                               name, other_name);

    for (VnetFamily family = 0; family < VNET_FAMILIES; family++) {
        const char *own = vnet_subnet(vnet, family), *theirs = vnet_subnet(other, family);
        if (!subnet_overlaps(own, theirs))
            continue;

        if (vnet_is_in_zone(vnet, other->zone))
            return wire_fail_field(error, WIRE_ERROR_STATE, subnet_fields[family],
                                   "subnet %s of %s overlaps %s of %s in the zone %s: choose "
                                   "another subnet, or another --zone",
                                   own, name, theirs, other_name, vnet->zone);
        if (vnet_is_routed_by_node(config, vnet) && vnet_is_routed_by_node(config, other))
            return wire_fail_field(
                error, WIRE_ERROR_STATE, subnet_fields[family],
                "subnet %s of %s overlaps %s of %s, and the nodes would need a route to both "
                "(for NAT, --routed, a forwarded port, the default zone or traffic between "
                "zones): choose another subnet",
                own, name, theirs, other_name);
    }
    return TRUE;
}

gboolean vnet_config_check(const json_t *config, const char *name, GError **error)
{
    const Vnet vnet = vnet_of(vnet_find(config, name, NULL));

    if (!check_options_for_vnet_kind(config, &vnet, error))
        return FALSE;
    if (!check_subnet(&vnet, VNET_IPV4, error))
        return FALSE;
    if (!check_subnet(&vnet, VNET_IPV6, error))
        return FALSE;

    if (!check_vnet_routing_options(config, name, &vnet, error))
        return FALSE;
    if (!check_routed_addresses(&vnet, error))
        return FALSE;
    if (!check_allowed_sources(&vnet, error))
        return FALSE;

    if (!check_nameserver("nameserver", vnet.nameserver, AF_INET, error))
        return FALSE;
    if (!check_nameserver("nameserver6", vnet.nameserver6, AF_INET6, error))
        return FALSE;

    JSON_MEMBERS (other_name, json, vnet_get_definitions(config)) {
        const Vnet other = vnet_of(json);
        if (!g_str_equal(other_name, name) &&
            !check_no_vnet_conflict(config, name, &vnet, other_name, &other, error))
            return FALSE;
    }
    return TRUE;
}
