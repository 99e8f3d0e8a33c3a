/* Functions that edit the virtual network configuration; see config.h. */
#include "backend/vnet/config.h"

#include "backend/base/error.h"
#include "backend/vnet/subnet.h"
#include "backend/wire/message.h"
#include "backend/wire/remedy.h"

#include <string.h>

enum { VNI_BASE = 10000, FORWARDS_MAX = 4000 };

/* The settings that networks inherit from their zone. */
static const char *const inherited[] = {"kind", "parent", "service_tag", "service_protocol",
                                        "mtu"};

static json_t *ensure_json_member(json_t *config, const char *key, json_t *(*make)(void))
{
    if (!json_object_get(config, key))
        json_object_set_new(config, key, make());
    return json_object_get(config, key);
}

static gboolean regex_matches(const char *pattern, const char *text)
{
    return g_regex_match_simple(pattern, text, G_REGEX_RAW | G_REGEX_DOLLAR_ENDONLY, 0);
}

/* Returns the lowest integer, at least `first`, that none of the JSON objects has under the key
 * `member`. */
static json_t *lowest_unused_number(const json_t *objects, const char *member, gint64 first)
{
    g_autoptr(GHashTable) used = g_hash_table_new(NULL, NULL);
    JSON_MEMBERS (name, one, objects)
        g_hash_table_add(used, GINT_TO_POINTER((int)wire_get_integer(one, member, 0)));
    while (g_hash_table_contains(used, GINT_TO_POINTER((int)first)))
        first++;
    return json_integer(first);
}

static void merge_settings(json_t *object, const WireMember *members, const json_t *settings)
{
    for (const WireMember *member = members; member->name; member++) {
        json_t *value = json_object_get(settings, member->name);
        if (!value || g_str_equal(member->name, "id"))
            continue;

        if (json_is_true(value) || json_integer_value(value) || json_string_length(value) ||
            json_array_size(value))
            json_object_set(object, member->name, value);
        else
            (void)json_object_del(object, member->name);
    }
}

static void set_text_if_missing(json_t *object, const char *key, const char *text)
{
    if (!json_object_get(object, key))
        wire_set_nonempty_string(object, key, text);
}

/* ---- zones ---- */

static json_t *find_or_add_vnet_zone(json_t *config, const char *name, GError **error)
{
    json_t *zones = ensure_json_member(config, "zones", json_object);
    if (json_object_get(zones, name))
        return json_object_get(zones, name);

    if (!regex_matches("^\\w[\\w.-]{0,63}$", name))
        return wire_fail_field_null(
            error, WIRE_ERROR_PARAMS, "zone",
            "'%s' is not a valid zone name: use letters, digits, '.', '-' and '_'", name);
    if (json_object_size(zones) >= VNET_MAX)
        return wire_fail_null(error, WIRE_ERROR_LIMIT, "a cluster can have at most %d zones",
                              VNET_MAX);

    json_t *zone =
        json_pack("{s:o,s:b}", "id", lowest_unused_number(zones, "id", 1), "implicit", 1);
    return json_object_set_new(zones, name, zone) == 0 ? zone : NULL;
}

static json_t *find_zone(json_t *config, const char *name, GError **error)
{
    if (!g_str_equal(name, VNET_DEFAULT_ZONE) && !json_object_get(vnet_zones(config), name))
        return wire_fail_remedy_null(error, REMEDY("zone.list"), WIRE_ERROR_NOT_FOUND, "zone",
                                     "zone '%s' does not exist: 'gantry zone ls' lists them",
                                     name);
    return find_or_add_vnet_zone(config, name, error);
}

static const char *first_network_in_zone(const json_t *config, const char *zone)
{
    JSON_MEMBERS (name, json, vnet_get_definitions(config))
        if (g_strcmp0(vnet_of(json).zone, zone) == 0)
            return name;
    return NULL;
}

static gboolean check_zone_networks(const json_t *config, const char *zone, GError **error)
{
    JSON_MEMBERS (name, json, vnet_get_definitions(config))
        if (g_strcmp0(vnet_of(json).zone, zone) == 0 && !vnet_config_check(config, name, error))
            return FALSE;
    return TRUE;
}

static void update_allow_list_of_zone(json_t *zone, const char *other, gboolean allowed)
{
    json_t *list = ensure_json_member(zone, "allow", json_array);
    for (size_t i = json_array_size(list); i-- > 0;)
        if (g_strcmp0(json_string_value(json_array_get(list, i)), other) == 0)
            json_array_remove(list, i);
    if (allowed)
        json_array_append_new(list, json_string(other));
}

static void remove_zone_if_unused(json_t *config, const char *name)
{
    const VnetZone zone = vnet_zone_of(json_object_get(vnet_zones(config), name));
    if (zone.implicit && !zone.allow.count && !first_network_in_zone(config, name))
        (void)json_object_del(vnet_zones(config), name);
}

gboolean vnet_config_set_zone_peering(json_t *config, const char *zone, const char *other,
                                      gboolean allowed, GError **error)
{
    json_t *one = find_zone(config, zone, error);
    if (!one)
        return FALSE;
    json_t *two = find_zone(config, other, error);
    if (!two)
        return FALSE;
    if (one == two)
        return wire_fail_field(
            error, WIRE_ERROR_PARAMS, "other",
            "the networks of one zone always reach each other: name two different zones");

    update_allow_list_of_zone(one, other, allowed);
    update_allow_list_of_zone(two, zone, allowed);
    remove_zone_if_unused(config, zone);
    remove_zone_if_unused(config, other);

    if (!check_zone_networks(config, zone, error))
        return FALSE;
    return check_zone_networks(config, other, error);
}

static void inherit_zone_settings(json_t *network, const json_t *before, const json_t *zone)
{
    for (size_t i = 0; i < G_N_ELEMENTS(inherited); i++) {
        const json_t *own = json_object_get(network, inherited[i]);
        const json_t *old = json_object_get(before, inherited[i]);
        json_t *new = json_object_get(zone, inherited[i]);
        if (own != old && !json_equal(own, old))
            continue;

        if (new)
            json_object_set(network, inherited[i], new);
        else if (g_str_equal(inherited[i], "mtu"))
            (void)json_object_del(network, inherited[i]);
    }
}

static gboolean check_zone_reachable_subnets(const char *zone, WireStrings open, GError **error)
{
    if (open.count && g_str_equal(zone, VNET_DEFAULT_ZONE))
        return wire_fail_field(
            error, WIRE_ERROR_PARAMS, "open",
            "guests in the network zone 'default' can already reach everything that the nodes "
            "can: leave --open out, and restrict the guests with the firewall");

    STRINGS_EACH (text, open) {
        g_autofree char *subnet = subnet_of(text);
        if (!subnet)
            return wire_fail_field(error, WIRE_ERROR_PARAMS, "open",
                                   "'%s' is not an address or subnet, such as 192.168.1.0/24",
                                   text);
    }
    return TRUE;
}

gboolean vnet_config_put_zone(json_t *config, const char *name, const json_t *settings,
                              GError **error)
{
    json_t *zone = find_or_add_vnet_zone(config, name, error);
    if (!zone)
        return FALSE;

    g_autoptr(json_t) before = json_copy(zone);
    merge_settings(zone, vnet_zone_of_members(), settings);
    (void)json_object_del(zone, "implicit");

    JSON_MEMBERS (unused, network, vnet_get_definitions(config))
        if (g_strcmp0(vnet_of(network).zone, name) == 0)
            inherit_zone_settings(network, before, zone);

    if (!check_zone_reachable_subnets(name, vnet_zone_of(zone).open, error))
        return FALSE;
    return check_zone_networks(config, name, error);
}

gboolean vnet_config_remove_zone(json_t *config, const char *name, GError **error)
{
    const json_t *zone = find_zone(config, name, error);
    const char *network = first_network_in_zone(config, name);
    if (zone && network)
        return wire_fail_remedy(
            error, REMEDY("vnet.set", "vnet", network), WIRE_ERROR_STATE, NULL,
            "zone %s has the network %s: remove that first, or move it with "
            "'gantry vnet set %s --zone ZONE'",
            name, network, network);

    g_auto(GStrv) others = wire_strings_dup(vnet_zone_of(zone).allow);
    for (char **other = others; *other; other++)
        if (!vnet_config_set_zone_peering(config, name, *other, FALSE, error))
            return FALSE;

    (void)json_object_del(vnet_zones(config), name);
    return zone != NULL;
}

/* ---- networks ---- */

static const char *const subnet_keys[] = {"subnet", "subnet6"};
static const char *const gateway_keys[] = {"gateway", "gateway6"};

/* Files each subnet and gateway under its actual family, whichever option it was given with. */
static json_t *move_ipv6_values_to_ipv6_keys(const json_t *settings)
{
    json_t *sorted = json_deep_copy(settings);
    const char *const *pairs[] = {subnet_keys, gateway_keys};

    for (size_t i = 0; i < G_N_ELEMENTS(pairs); i++)
        if (strchr(wire_get_string(sorted, pairs[i][VNET_IPV4], ""), ':') &&
            !json_object_get(sorted, pairs[i][VNET_IPV6])) {
            json_object_set(sorted, pairs[i][VNET_IPV6],
                            json_object_get(sorted, pairs[i][VNET_IPV4]));
            (void)json_object_del(sorted, pairs[i][VNET_IPV4]);
        }
    return sorted;
}

/* Normalizes the subnet and gateway. 10.9.0.254/24 specifies both. */
static gboolean normalize_subnet_and_gateway(json_t *network, VnetFamily family, GError **error)
{
    static const char *const examples[] = {"10.9.0.0/24", "fd00:9::/64"};
    const Vnet vnet = vnet_of(network);
    const char *given = vnet_subnet(&vnet, family), *router = vnet_gateway(&vnet, family);
    g_autofree char *subnet = subnet_of(given), *gateway = subnet_strip_prefix(router);

    if (given && (!subnet || !strchr(given, '/') || vnet_ip_family_of(given) != family))
        return wire_fail_field(error, WIRE_ERROR_PARAMS, subnet_keys[family],
                               "%s must be like %s, not '%s'", subnet_keys[family],
                               examples[family], given);
    if (router && !gateway)
        return wire_fail_field(error, WIRE_ERROR_PARAMS, gateway_keys[family],
                               "%s must be an IP address, not '%s'", gateway_keys[family],
                               router);

    if (!gateway && subnet_contains_host_address(subnet, given))
        gateway = subnet_strip_prefix(given);
    else if (!gateway && vnet_has_node_gateway(&vnet))
        gateway = subnet_nth_host(subnet, 1);
    wire_set_nonempty_string(network, subnet_keys[family], subnet);
    wire_set_nonempty_string(network, gateway_keys[family], gateway);
    return TRUE;
}

/* Fills in defaults. A VLAN usually has a router, so the nodes route it only on request. */
static gboolean fill_defaults(json_t *config, json_t *network, GError **error)
{
    set_text_if_missing(network, "kind", "local");
    set_text_if_missing(network, "zone", VNET_DEFAULT_ZONE);

    const Vnet vnet = vnet_of(network);
    const VnetKind *kind = vnet_kind(&vnet);
    gboolean tagged = kind && kind->has_parent;
    set_text_if_missing(network, "router",
                        tagged && !vnet.nat && !vnet.routed ? "external" : "node");
    if (tagged)
        set_text_if_missing(network, "parent", "vmbr0");
    if (kind && kind->is_stacked)
        set_text_if_missing(network, "service_protocol", "802.1q");
    if (kind && kind->is_tunneled && !vnet.tag)
        json_object_set_new(
            network, "tag",
            lowest_unused_number(vnet_get_definitions(config), "tag", VNI_BASE + 1));

    if (!find_or_add_vnet_zone(config, vnet.zone, error))
        return FALSE;
    if (!normalize_subnet_and_gateway(network, VNET_IPV4, error))
        return FALSE;
    return normalize_subnet_and_gateway(network, VNET_IPV6, error);
}

static gboolean check_new_name(const json_t *config, const char *name, GError **error)
{
    if (!regex_matches("^(?!(none|lo|all|default|uplink|g[vsz][0-9]+[ug]?)$)"
                       "[A-Za-z]([A-Za-z0-9-]{0,13}[A-Za-z0-9])?$",
                       name))
        return wire_fail_field(
            error, WIRE_ERROR_PARAMS, "vnet",
            "'%s' is not a valid network name: it also names the bridge, so use at most 15 "
            "letters, digits and '-', and begin with a letter",
            name);
    JSON_MEMBERS (other, json, vnet_get_definitions(config))
        if (g_ascii_strcasecmp(other, name) == 0 || g_strcmp0(vnet_of(json).parent, name) == 0)
            return wire_fail_remedy(
                error, REMEDY("vnet.set", "vnet", other), WIRE_ERROR_STATE, "vnet",
                "virtual network %s already exists, and it or its parent interface has the "
                "requested name: 'gantry vnet set %s' changes that network",
                other, other);
    if (json_object_size(vnet_get_definitions(config)) < VNET_MAX)
        return TRUE;
    return wire_fail(error, WIRE_ERROR_LIMIT, "a cluster can have at most %d virtual networks",
                     VNET_MAX);
}

gboolean vnet_config_add(json_t *config, const char *name, const json_t *settings,
                         GError **error)
{
    if (!check_new_name(config, name, error))
        return FALSE;

    g_autoptr(json_t) sorted = move_ipv6_values_to_ipv6_keys(settings);
    json_t *networks = ensure_json_member(config, "networks", json_object);
    g_autoptr(json_t) network =
        json_pack("{s:o}", "id", lowest_unused_number(networks, "id", 1));
    merge_settings(network, vnet_of_members(), sorted);

    const Vnet given = vnet_of(network);
    set_text_if_missing(network, "zone", given.pool ? given.pool : VNET_DEFAULT_ZONE);
    const json_t *zone = json_object_get(vnet_zones(config), vnet_of(network).zone);
    const VnetZone defaults = vnet_zone_of(zone);
    if (!given.kind || g_strcmp0(given.kind, WIRE_OR(defaults, kind, given.kind)) == 0)
        inherit_zone_settings(network, NULL, zone);

    json_object_set(networks, name, network);
    if (!fill_defaults(config, network, error))
        return FALSE;
    return vnet_config_check(config, name, error);
}

gboolean vnet_config_set(json_t *config, const char *name, const json_t *settings,
                         GError **error)
{
    static const char *const of_kind[] = {"tag", "parent", "service_tag", "service_protocol",
                                          "link"};
    json_t *network = vnet_find(config, name, error);
    if (!network)
        return FALSE;

    g_autoptr(json_t) sorted = move_ipv6_values_to_ipv6_keys(settings),
                      before = json_copy(network);
    const Vnet old = vnet_of(before), asked = vnet_of(sorted);

    for (size_t i = 0; i < G_N_ELEMENTS(of_kind); i++)
        if (asked.kind && g_strcmp0(asked.kind, old.kind) != 0)
            (void)json_object_del(network, of_kind[i]);
    for (VnetFamily family = 0; family < VNET_FAMILIES; family++)
        if (vnet_subnet(&asked, family) &&
            g_strcmp0(vnet_subnet(&asked, family), vnet_subnet(&old, family)) != 0)
            (void)json_object_del(network, gateway_keys[family]);

    merge_settings(network, vnet_of_members(), sorted);
    /* Move a pool's network into a zone of its own: in the zone "default", a tenant could reach
     * the node and all other networks there. */
    if (asked.pool && *asked.pool && !asked.zone &&
        vnet_is_in_zone(&old, old.pool ? old.pool : VNET_DEFAULT_ZONE))
        wire_set_nonempty_string(network, "zone", asked.pool);

    if (!fill_defaults(config, network, error))
        return FALSE;
    remove_zone_if_unused(config, old.zone);
    return vnet_config_check(config, name, error);
}

gboolean vnet_config_remove(json_t *config, const char *name, GError **error)
{
    g_autoptr(json_t) network = json_incref(vnet_find(config, name, error));

    json_t *forwards = vnet_get_port_forwards(config);
    for (size_t i = json_array_size(forwards); i-- > 0;)
        if (g_strcmp0(vnet_forward_of(json_array_get(forwards, i)).vnet, name) == 0)
            json_array_remove(forwards, i);

    (void)json_object_del(vnet_get_definitions(config), name);
    remove_zone_if_unused(config, vnet_of(network).zone);
    return network != NULL;
}

/* ---- forwards ---- */

static gboolean port_forwards_have_same_target(VnetForward a, VnetForward b)
{
    return g_strcmp0(a.vnet, b.vnet) == 0 && a.guest == b.guest && a.to == b.to &&
           a.port == b.port && a.last_port == b.last_port &&
           g_strcmp0(a.address, b.address) == 0;
}

gboolean vnet_config_add_forward(json_t *config, const VnetForward *forward, GError **error)
{
    const json_t *network = vnet_find(config, forward->vnet, error);
    const Vnet vnet = vnet_of(network);
    json_t *forwards = ensure_json_member(config, "forwards", json_array);
    const json_t *present = vnet_find_forward(config, forward);

    if (!network)
        return FALSE;
    if (!vnet_has_node_gateway(&vnet))
        return wire_fail_remedy(
            error, REMEDY("vnet.set", "vnet", forward->vnet, "router", "node"),
            WIRE_ERROR_STATE, NULL,
            "the nodes are not the router of %s: forward the port on its router, "
            "or run 'gantry vnet set %s --router node'",
            forward->vnet, forward->vnet);

    if (present) {
        const VnetForward existing = vnet_forward_of(present);
        if (port_forwards_have_same_target(existing, *forward))
            return TRUE;
        return wire_fail_remedy(error, REMEDY("vnet.forwards"), WIRE_ERROR_STATE, "port",
                                "%s port %d is already forwarded into %s: 'gantry vnet "
                                "unforward' ends that",
                                forward->protocol, (int)MAX(forward->port, existing.port),
                                existing.vnet);
    }

    if (json_array_size(forwards) >= FORWARDS_MAX)
        return wire_fail(error, WIRE_ERROR_LIMIT,
                         "a cluster can have at most %d forwarded ports", FORWARDS_MAX);
    if (json_array_append_new(forwards, vnet_forward_of_json(forward)) != 0)
        return FALSE;
    return vnet_config_check(config, forward->vnet, error);
}

gboolean vnet_config_remove_forward(json_t *config, const VnetForward *forward, GError **error)
{
    json_t *forwards = vnet_get_port_forwards(config);
    const json_t *found = vnet_find_forward(config, forward);
    const VnetForward present = vnet_forward_of(found);
    gboolean is_meant = g_strcmp0(present.vnet, forward->vnet) == 0 ||
                        g_strcmp0(present.asked, forward->vnet) == 0;

    if (is_meant &&
        (present.port != forward->port || !present.address != !forward->address ||
         (forward->last_port && forward->last_port != vnet_forward_last_port(&present))))
        return wire_fail_field(error, WIRE_ERROR_NOT_FOUND, "port",
                               "no forward matches exactly: the nearest is for ports %d-%d%s%s",
                               (int)present.port, vnet_forward_last_port(&present),
                               present.address ? " --address " : ", on all addresses",
                               present.address ? present.address : "");

    for (size_t i = 0; is_meant && i < json_array_size(forwards); i++)
        if (json_array_get(forwards, i) == found)
            return json_array_remove(forwards, i) == 0;
    return wire_fail_remedy(
        error, REMEDY("vnet.forwards"), WIRE_ERROR_NOT_FOUND, "port",
        "%s port %d is not forwarded into %s: 'gantry vnet forwards' lists the forwarded ports",
        forward->protocol, (int)forward->port, forward->vnet);
}
