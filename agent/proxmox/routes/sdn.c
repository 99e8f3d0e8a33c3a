/* Software-defined networks: /cluster/sdn.
 *
 *  A Proxmox zone has the kind, the parent and the MTU; a Gantry zone passes these on to its
 *  networks. Proxmox's subnets are fields of a Gantry network, one per address family. Changes
 *  take effect at once, and "apply" only checks that all nodes have them. A zone counts as
 *  pending from its change until that check, as clients expect.
 *
 *  Each handler returns NULL only with an error. One that makes a change returns JSON null.
 */
#include "agent/proxmox/routes/route.h"
#include "backend/wire/params/api.h"

#include <string.h>

#define SDN "/cluster/sdn"

/* Returns a new reference. */
static json_t *find_row(const json_t *rows, const char *key, const char *name, GError **error)
{
    json_t *found = wire_array_find(rows, key, name);
    if (!found)
        return wire_fail_null(error, WIRE_ERROR_NOT_FOUND, "sdn '%s' does not exist", name);
    return json_incref(found);
}

/* ---- zones ---- */

static json_t *query_vnets(const ProxmoxCall *call, GError **error)
{
    return proxmox_rpc_get_result_field(call, "vnet.list", NULL, "vnets", error);
}

/* Returns a zone's VXLAN peers, comma-separated: always the cluster's nodes. */
static json_t *format_vxlan_peer_addresses(const ProxmoxCall *call)
{
    g_autoptr(json_t) nodes =
        proxmox_rpc_get_result_field(call, "cluster.nodes", NULL, "nodes", NULL);

    g_autoptr(GString) peers = g_string_new(NULL);
    WIRE_EACH (cluster_node_item, node, nodes) {
        const char *address = json_string_value(json_array_get(node.addresses.items, 0));
        if (address)
            text_append_item(peers, ",", "%s", address);
    }
    return wire_json_string_new(peers->str);
}

/* A zone that was created implicitly with a network has that network's kind. */
static json_t *zone_to_json(const ProxmoxCall *call, const json_t *zone, const json_t *vnets)
{
    static const ProxmoxField fields[] = {{"bridge", "parent"},
                                          {"tag", "service_tag"},
                                          {"vlan-protocol", "service_protocol"},
                                          {"mtu", "mtu"},
                                          PROXMOX_FIELDS_END};

    const ZoneReply own = zone_reply(zone);
    const char *name = own.zone;
    const ZoneReply source = own.kind ? own : zone_reply(wire_array_find(vnets, "zone", name));
    const char *kind = WIRE_OR(source, kind, "local");
    gboolean is_simple = g_str_equal(kind, "local");

    json_t *made =
        json_pack("{s:s,s:s,s:s,s:s*}", "zone", name, "type", is_simple ? "simple" : kind,
                  "ipam", "pve", "dhcp", is_simple ? "dnsmasq" : NULL);
    proxmox_add_translated_fields(made, source.json, fields);
    if (g_str_equal(kind, "vxlan"))
        json_object_set_new(made, "peers", format_vxlan_peer_addresses(call));
    return made;
}

/* Records that a zone is "new" or "changed" since the last apply; NULL: neither. */
static gboolean set_pending_state_of_sdn_zone(const ProxmoxCall *call, const char *zone,
                                              const char *state, GError **error)
{
    g_autoptr(json_t) record = json_pack("{s:s*}", "state", state);
    const ApiStateParams params = {.path = SDN, .item = zone, .values = record};
    g_autoptr(json_t) done =
        proxmox_call_gantryd(call, "api.state", api_state_params_json(&params), error);
    return done != NULL;
}

/* Adds `state` and `pending` to a zone that awaits an apply. */
static void add_pending_state_to_sdn_zone(json_t *zone, const json_t *states,
                                          const json_t *stated)
{
    const char *name = pve_zone(zone).zone;
    const char *state = wire_get_string(json_object_get(states, name), "state", NULL);
    if (!state)
        return;

    json_t *pending = json_copy(zone);
    proxmox_overlay_saved_api_params(json_object_get(stated, name), pending);
    (void)json_object_del(pending, "zone");
    (void)json_object_del(pending, "type");
    json_object_set_new(zone, "pending", pending);
    wire_set_nonempty_string(zone, "state", state);
}

/* type may be NULL. */
static json_t *list_sdn_zones_of_type(const ProxmoxCall *call, const char *type, GError **error)
{
    g_autoptr(json_t) zones =
        proxmox_rpc_get_result_field(call, "zone.list", NULL, "zones", error);
    if (!zones)
        return NULL;
    g_autoptr(json_t) vnets = query_vnets(call, error);
    if (!vnets)
        return NULL;

    gboolean pending = call->args.pending;
    g_autoptr(json_t) states = pending ? proxmox_read_saved_api_params(call, SDN) : NULL,
                      stated =
                          pending ? proxmox_read_saved_api_params(call, SDN "/zones") : NULL;

    json_t *made = json_array();
    JSON_EACH (zone, zones) {
        g_autoptr(json_t) one = zone_to_json(call, zone, vnets);
        add_pending_state_to_sdn_zone(one, states, stated);
        if (!type || g_str_equal(type, pve_zone(one).type))
            json_array_append(made, one);
    }
    return made;
}

static json_t *list_sdn_zones(const ProxmoxCall *call, GError **error)
{
    return list_sdn_zones_of_type(call, call->args.type, error);
}

static json_t *show_sdn_zone(const ProxmoxCall *call, GError **error)
{
    g_autoptr(json_t) zones = list_sdn_zones_of_type(call, NULL, error);
    if (!zones)
        return NULL;
    return find_row(zones, "zone", call->args.zone, error);
}

static gboolean check_vxlan_peers_are_members(const ProxmoxCall *call, GError **error)
{
    g_autoptr(json_t) nodes =
        proxmox_rpc_get_result_field(call, "cluster.nodes", NULL, "nodes", NULL);

    STRINGS_EACH (peer, call->args.peers) {
        gboolean is_member = json_array_size(nodes) <= 1;
        WIRE_EACH (cluster_node_item, node, nodes)
            is_member |= wire_strings_contain(node.addresses, peer);
        if (!is_member)
            return wire_fail_field(error, WIRE_ERROR_PARAMS, "peers",
                                   "%s is not the address of a cluster node: the peers of a "
                                   "VXLAN are always the cluster's nodes",
                                   peer);
    }
    return TRUE;
}

static gboolean check_zone_lists_all_nodes(const ProxmoxCall *call, GError **error)
{
    const WireStrings nodes = call->args.nodes;
    WIRE_EACH (proxmox_peer, peer, nodes.count ? call->greeting.peers : NULL)
        if (!wire_strings_contain(nodes, WIRE_OR(peer, name, "")))
            return wire_fail_field(
                error, WIRE_ERROR_PARAMS, "nodes",
                "a zone is on all nodes of the cluster: name %s too, or none",
                WIRE_OR(peer, name, ""));
    return TRUE;
}

/* before: the zone as the API shows it, or NULL for a new one. */
static gboolean check_zone_settings(const ProxmoxCall *call, const json_t *before,
                                    GError **error)
{
    static const char *const needed[] = {"bridge", "tag"};
    for (size_t i = 0; i < G_N_ELEMENTS(needed); i++)
        if (proxmox_call_deletes_key(call, needed[i]) && json_object_get(before, needed[i]))
            return wire_fail_field(error, WIRE_ERROR_PARAMS, "delete",
                                   "a zone of this type needs its %s, which cannot be deleted",
                                   needed[i]);

    if (!check_vxlan_peers_are_members(call, error))
        return FALSE;
    return check_zone_lists_all_nodes(call, error);
}

static json_t *build_zone_params(const ProxmoxCall *call, const json_t *before)
{
    json_t *params =
        json_pack("{s:s,s:s*}", "zone", call->args.zone, "kind",
                  g_strcmp0(call->args.type, "simple") == 0 ? "local" : call->args.type);
    /* Unlike a Gantry tenant's zone, a Proxmox zone also lets guests reach private networks by
     * NAT. */
    if (g_strcmp0(call->args.type, "simple") == 0)
        json_object_set_new(params, "open",
                            json_pack("[s,s,s,s,s]", "10.0.0.0/8", "100.64.0.0/10",
                                      "172.16.0.0/12", "192.168.0.0/16", "fc00::/7"));
    proxmox_copy_or_reset_param(params, "mtu", call, "mtu", json_integer(0));
    proxmox_copy_param(params, "parent", call, "bridge");
    proxmox_copy_param(params, "service_tag", call, "tag");
    if (json_object_get(before, "vlan-protocol") &&
        proxmox_call_deletes_key(call, "vlan-protocol"))
        wire_set_nonempty_string(params, "service_protocol", "802.1q");
    proxmox_copy_param(params, "service_protocol", call, "vlan-protocol");
    return params;
}

/* A zone that already awaits an apply keeps its state. */
static gboolean mark_zone_changed(const ProxmoxCall *call, GError **error)
{
    g_autoptr(json_t) states = proxmox_read_saved_api_params(call, SDN);
    if (json_object_get(states, call->args.zone))
        return TRUE;
    return set_pending_state_of_sdn_zone(call, call->args.zone, "changed", error);
}

static gboolean save_zone(const ProxmoxCall *call, const json_t *before, GError **error)
{
    if (!check_zone_settings(call, before, error))
        return FALSE;

    g_autoptr(json_t) saved =
        proxmox_call_gantryd(call, "zone.add", build_zone_params(call, before), error);
    return saved != NULL;
}

static json_t *add_sdn_zone(const ProxmoxCall *call, GError **error)
{
    const char *name = call->args.zone;
    g_autoptr(json_t) zones =
        proxmox_rpc_get_result_field(call, "zone.list", NULL, "zones", error);
    if (!zones)
        return NULL;
    if (wire_array_find(zones, "zone", name))
        return wire_fail_null(error, WIRE_ERROR_STATE,
                              "sdn zone object ID '%s' already defined", name);

    if (!save_zone(call, NULL, error))
        return NULL;
    if (!set_pending_state_of_sdn_zone(call, name, "new", error))
        return NULL;
    return json_null();
}

static json_t *update_existing_zone(const ProxmoxCall *call, GError **error)
{
    g_autoptr(json_t) zone = show_sdn_zone(call, error);
    if (!zone)
        return NULL;

    if (!save_zone(call, zone, error))
        return NULL;
    if (!mark_zone_changed(call, error))
        return NULL;
    return json_null();
}

static json_t *apply_sdn_config(const ProxmoxCall *call, GError **error)
{
    g_autoptr(json_t) states = proxmox_read_saved_api_params(call, SDN);
    JSON_MEMBERS (zone, unused, states)
        if (!set_pending_state_of_sdn_zone(call, zone, NULL, error))
            return NULL;
    return proxmox_run_guest_action(call, "vnet.apply", error);
}

/* ---- networks ---- */

static json_t *vnet_to_json(const json_t *vnet)
{
    static const ProxmoxField fields[] = {{"vnet", "vnet"},
                                          {"zone", "zone"},
                                          {"tag", "tag"},
                                          {"alias", "comment"},
                                          {"isolate-ports", "isolate_ports", PROXMOX_FLAG},
                                          PROXMOX_FIELDS_END};
    json_t *made = proxmox_object_from_gantry(vnet, fields);
    wire_set_string(made, "type", "vnet");
    return made;
}

static json_t *find_vnet(const ProxmoxCall *call, GError **error)
{
    g_autoptr(json_t) vnets = query_vnets(call, error);
    if (!vnets)
        return NULL;
    return find_row(vnets, "vnet", call->args.vnet, error);
}

static json_t *list_vnets(const ProxmoxCall *call, GError **error)
{
    g_autoptr(json_t) vnets = query_vnets(call, error);
    if (!vnets)
        return NULL;

    json_t *made = json_array();
    JSON_EACH (vnet, vnets)
        json_array_append_new(made, vnet_to_json(vnet));
    return made;
}

static json_t *show_vnet(const ProxmoxCall *call, GError **error)
{
    g_autoptr(json_t) vnet = find_vnet(call, error);
    return vnet ? vnet_to_json(vnet) : NULL;
}

/* The zone must exist, and determines the network's kind. */
static json_t *add_or_update_vnet(const ProxmoxCall *call, GError **error)
{
    gboolean is_new = g_str_equal(call->row->verb, "POST");
    g_autoptr(json_t) zone = NULL;
    if (call->args.zone) {
        zone = show_sdn_zone(call, error);
        if (!zone)
            return NULL;
    }

    const char *type = pve_zone(zone).type;
    json_t *params = json_pack("{s:s}", "vnet", call->args.vnet);
    if (is_new && !g_str_equal(type, "simple"))
        wire_set_nonempty_string(params, "kind", type);
    proxmox_copy_param(params, "zone", call, "zone");
    proxmox_copy_or_reset_param(params, "tag", call, "tag", json_integer(0));
    proxmox_copy_or_reset_param(params, "comment", call, "alias", json_string(""));
    proxmox_copy_or_reset_param(params, "isolate_ports", call, "isolate-ports", json_false());

    return proxmox_rpc_discard_result(call, is_new ? "vnet.add" : "vnet.set", params, error);
}

/* ---- subnets ---- */

/* A network's settings for one address family. Holds either parameter names or values. */
typedef struct {
    const char *subnet, *gateway, *nameserver;
} Family;

static const Family families[] = {{"subnet", "gateway", "nameserver"},
                                  {"subnet6", "gateway6", "nameserver6"}};

/* Returns the IPv4 (family 0) or IPv6 settings of the vnet. A missing value is "". */
static Family subnet_of_family(VnetReply vnet, size_t family)
{
    return family ? (Family){vnet.subnet6, vnet.gateway6, vnet.nameserver6}
                  : (Family){vnet.subnet, vnet.gateway, vnet.nameserver};
}

/* Returns the vnet's subnet of that address family, or NULL if it has none. The subnet's id has
 * the form "zone-10.9.0.0-24". */
static json_t *subnet_to_json(VnetReply vnet, size_t family)
{
    const Family values = subnet_of_family(vnet, family);
    g_auto(GStrv) halves = g_strsplit(values.subnet, "/", 2);
    if (g_strv_length(halves) != 2)
        return NULL;

    g_autofree char *id = g_strjoin("-", vnet.zone, halves[0], halves[1], NULL);
    json_t *made =
        json_pack("{s:s,s:s,s:s,s:s,s:s,s:s,s:s,s:s,s:i}", "type", "subnet", "subnet", id, "id",
                  id, "cidr", values.subnet, "network", halves[0], "mask", halves[1], "vnet",
                  vnet.vnet, "zone", vnet.zone, "snat", vnet.nat);
    wire_set_nonempty_string(made, "gateway", values.gateway);
    wire_set_nonempty_string(made, "dhcp-dns-server", values.nameserver);
    return made;
}

static json_t *list_subnets(const ProxmoxCall *call, GError **error)
{
    g_autoptr(json_t) vnet = find_vnet(call, error);
    if (!vnet)
        return NULL;

    json_t *made = json_array();
    for (size_t family = 0; family < G_N_ELEMENTS(families); family++) {
        json_t *subnet = subnet_to_json(vnet_reply(vnet), family);
        if (subnet)
            json_array_append_new(made, subnet);
    }
    return made;
}

static json_t *show_subnet(const ProxmoxCall *call, GError **error)
{
    g_autoptr(json_t) subnets = list_subnets(call, error);
    if (!subnets)
        return NULL;
    return find_row(subnets, "id", call->args.subnet, error);
}

static size_t requested_address_family(const ProxmoxCall *call)
{
    return strchr(call->args.subnet, ':') != NULL;
}

/* Decides whether the nodes act as the network's router. They take an address in each subnet,
 * so they route only if every subnet has a gateway. Otherwise that address is left to the
 * user's own router. */
static gboolean choose_vnet_router(VnetReply vnet, json_t *params, GError **error)
{
    g_autoptr(json_t) next = json_deep_copy(vnet.json);
    gboolean with = FALSE, without = FALSE;
    (void)json_object_update(next, params);
    for (size_t i = 0; i < G_N_ELEMENTS(families); i++) {
        const Family values = subnet_of_family(vnet_reply(next), i);
        with |= *values.subnet && *values.gateway;
        without |= *values.subnet && !*values.gateway;
    }
    gboolean nat = vnet_reply(next).nat;
    gboolean routes = nat || (with && !proxmox_word_is_one_of(vnet.kind, "vlan|qinq"));
    if (routes && without)
        return wire_fail_field(error, WIRE_ERROR_PARAMS, "gateway",
                               nat ? "with snat, each subnet of %s needs a gateway"
                                   : "give a gateway to both subnets of %s, or to neither",
                               vnet.vnet);
    if (routes || without)
        wire_set_nonempty_string(params, "router", routes ? "node" : "external");
    return TRUE;
}

/* subnet: the new CIDR, "" to remove the subnet, or NULL to keep it. */
static json_t *set_or_remove_vnet_subnet(const ProxmoxCall *call, const char *subnet,
                                         GError **error)
{
    size_t family = requested_address_family(call);
    g_autoptr(json_t) found = find_vnet(call, error);
    if (!found)
        return NULL;

    const VnetReply vnet = vnet_reply(found);
    g_autoptr(json_t) params =
        json_pack("{s:s,s:s*}", "vnet", call->args.vnet, families[family].subnet, subnet);
    proxmox_copy_or_reset_param(params, families[family].gateway, call, "gateway",
                                json_string(""));
    proxmox_copy_or_reset_param(params, "nat", call, "snat", json_false());

    const char *nameserver = families[family].nameserver;
    if (proxmox_call_deletes_key(call, "dhcp-dns-server") || g_strcmp0(subnet, "") == 0)
        wire_set_string(params, nameserver, "");
    proxmox_copy_param(params, nameserver, call, "dhcp-dns-server");

    if (!choose_vnet_router(vnet, params, error))
        return NULL;
    return proxmox_rpc_discard_result(call, "vnet.set", json_incref(params), error);
}

static json_t *add_subnet(const ProxmoxCall *call, GError **error)
{
    g_autoptr(json_t) found = find_vnet(call, error);
    if (!found)
        return NULL;

    const VnetReply vnet = vnet_reply(found);
    const char *present = subnet_of_family(vnet, requested_address_family(call)).subnet;
    if (*present)
        return wire_fail_field_null(
            error, WIRE_ERROR_STATE, "subnet",
            "%s has the subnet %s already, and a network has one of IPv4 "
            "and one of IPv6: add another network",
            vnet.vnet, present);

    return set_or_remove_vnet_subnet(call, call->args.subnet, error);
}

static json_t *set_subnet(const ProxmoxCall *call, GError **error)
{
    g_autoptr(json_t) subnet = show_subnet(call, error);
    if (!subnet)
        return NULL;
    return set_or_remove_vnet_subnet(call, NULL, error);
}

/* Removing the last subnet also disables NAT. */
static json_t *remove_subnet(const ProxmoxCall *call, GError **error)
{
    g_autoptr(json_t) subnets = list_subnets(call, error);
    if (!subnets)
        return NULL;
    g_autoptr(json_t) subnet = find_row(subnets, "id", call->args.subnet, error);
    if (!subnet)
        return NULL;

    if (json_array_size(subnets) == 1)
        wire_set_boolean(call->params, "snat", FALSE);
    return set_or_remove_vnet_subnet(call, "", error);
}

/* ---- per-node status ---- */

static const char *vnet_status(VnetReply vnet, const char *node)
{
    const char *state = wire_get_string(vnet.nodes, node, "ok");
    return g_str_equal(state, "ok")       ? "available"
           : g_str_equal(state, "failed") ? "error"
                                          : "pending";
}

/* A zone has the status of its first network that is not available. */
static const char *zone_status(const json_t *vnets, const char *zone, const char *node)
{
    WIRE_EACH (vnet_reply, vnet, vnets)
        if (g_str_equal(vnet.zone, zone) && !g_str_equal(vnet_status(vnet, node), "available"))
            return vnet_status(vnet, node);
    return "available";
}

json_t *proxmox_list_node_zones(const ProxmoxCall *call, GError **error)
{
    g_autoptr(json_t) zones =
        proxmox_rpc_get_result_field(call, "zone.list", NULL, "zones", error);
    if (!zones)
        return NULL;
    g_autoptr(json_t) vnets = query_vnets(call, error);
    if (!vnets)
        return NULL;

    json_t *made = json_array();
    WIRE_EACH (zone_reply, zone, zones)
        json_array_append_new(made, json_pack("{s:s,s:s}", "zone", zone.zone, "status",
                                              zone_status(vnets, zone.zone, call->node)));
    return made;
}

static json_t *list_zone_vnets(const ProxmoxCall *call, GError **error)
{
    g_autoptr(json_t) zone = show_sdn_zone(call, error);
    if (!zone)
        return NULL;
    g_autoptr(json_t) vnets = query_vnets(call, error);
    if (!vnets)
        return NULL;

    const char *name = zone_reply(zone).zone;
    json_t *made = json_array();
    WIRE_EACH (vnet_reply, vnet, vnets)
        if (g_str_equal(vnet.zone, name))
            json_array_append_new(made, json_pack("{s:s,s:s,s:s*}", "vnet", vnet.vnet, "status",
                                                  vnet_status(vnet, call->node), "statusmsg",
                                                  vnet.problem));
    return made;
}

/* ---- IP addresses and other routes ---- */

static json_t *list_ipams(const ProxmoxCall *call, GError **error)
{
    if (!g_str_equal(WIRE_OR(call->args, type, "pve"), "pve"))
        return json_array();
    return json_pack("[{s:s,s:s}]", "ipam", "pve", "type", "pve");
}

static json_t *list_ipam_addresses(const ProxmoxCall *call, GError **error)
{
    g_autoptr(json_t) vnets = query_vnets(call, error);
    if (!vnets)
        return NULL;
    g_autoptr(json_t) addresses =
        proxmox_rpc_get_result_field(call, "vnet.addresses", NULL, "addresses", error);
    if (!addresses)
        return NULL;

    json_t *made = json_array();
    WIRE_EACH (address_reply, one, addresses) {
        const VnetReply vnet = vnet_reply(wire_array_find(vnets, "vnet", one.vnet));
        const char *address = one.address, *slash = strchr(one.guest, '/');
        g_autofree char *mac = g_ascii_strup(one.mac, -1);
        const char *subnet = subnet_of_family(vnet, strchr(address, ':') != NULL).subnet;
        json_array_append_new(made, json_pack("{s:s,s:s,s:s,s:s,s:s,s:s,s:s*}", "ip", address,
                                              "mac", mac, "hostname", one.name, "vnet",
                                              one.vnet, "zone", vnet.zone, "subnet", subnet,
                                              "vmid", slash ? slash + 1 : NULL));
    }
    return made;
}

#define STRING(name, ...) PROXMOX_ONE(name, PROXMOX_STRING, __VA_ARGS__)
#define READING           PROXMOX_IGNORED("pending", BOOLEAN), PROXMOX_IGNORED("running", BOOLEAN)
#define ZONE_READING                                                                           \
    PROXMOX_ONE("pending", PROXMOX_BOOLEAN), PROXMOX_IGNORED("running", BOOLEAN)
#define CHANGING      PROXMOX_ONE("delete", PROXMOX_LIST), PROXMOX_IGNORED("digest", STRING)
#define REFUSED(name) PROXMOX_REFUSED(name, BOOLEAN)
#define LACKING(name) PROXMOX_REFUSED(name, STRING)
#define LOCK          LACKING("lock-token")
#define ZONE          STRING("zone", TRUE, .min = 1, .max = 64, .maps_to = "zone")
#define VNET          STRING("vnet", TRUE, .min = 1, .max = 64, .maps_to = "vnet")
#define KINDS         "simple|vlan|qinq|vxlan"
#define ZONE_SETTINGS                                                                          \
    STRING("bridge", FALSE), PROXMOX_ONE("tag", PROXMOX_INTEGER, FALSE, 1, 4094),              \
        STRING("vlan-protocol", .choices = "802.1q|802.1ad"),                                  \
        PROXMOX_ONE("mtu", PROXMOX_INTEGER), PROXMOX_ONE("peers", PROXMOX_LIST),               \
        PROXMOX_ONE("nodes", PROXMOX_LIST), STRING("ipam", .choices = "pve"),                  \
        STRING("dhcp", .choices = "dnsmasq"), STRING("vxlan-port", .choices = "4789"),         \
        REFUSED("advertise-subnets"), REFUSED("bridge-disable-mac-learning"),                  \
        REFUSED("disable-arp-nd-suppression"), REFUSED("exitnodes-local-routing"),             \
        LACKING("controller"), LACKING("dns"), LACKING("dnszone"), LACKING("dp-id"),           \
        LACKING("exitnodes"), LACKING("exitnodes-primary"), LACKING("fabric"), LACKING("mac"), \
        LACKING("reversedns"), LACKING("rt-import"), LACKING("vrf-vxlan"), LOCK
/* vlanaware is ignored: every vnet passes the VLAN tags that are set inside its guests. A tag
 * in a NIC's configuration is refused. */
#define VNET_SETTINGS                                                                          \
    PROXMOX_ONE("tag", PROXMOX_INTEGER, FALSE, 1, 16777215), STRING("alias", FALSE),           \
        PROXMOX_IGNORED("vlanaware", BOOLEAN), PROXMOX_ONE("isolate-ports", PROXMOX_BOOLEAN),  \
        LOCK
/* dhcp-range is ignored: the whole subnet is leased, and only to known NICs.
 * dnszoneprefix applies to a zone's `dns` plugin, which is refused. */
#define SUBNET_SETTINGS                                                                        \
    STRING("gateway", FALSE), PROXMOX_ONE("snat", PROXMOX_BOOLEAN),                            \
        PROXMOX_IGNORED("dhcp-range", TEXTS), STRING("dhcp-dns-server", FALSE),                \
        PROXMOX_IGNORED("dnszoneprefix", STRING), LOCK

static const ProxmoxParameter reading[] = {READING, PROXMOX_END};
static const ProxmoxParameter zone_reading[] = {ZONE_READING, PROXMOX_END};
static const ProxmoxParameter zones_reading[] = {ZONE_READING, STRING("type", FALSE),
                                                 PROXMOX_END};
static const ProxmoxParameter applying[] = {PROXMOX_IGNORED("release-lock", BOOLEAN), LOCK,
                                            PROXMOX_END};
static const ProxmoxParameter locking[] = {LOCK, PROXMOX_END};
static const ProxmoxParameter ipams_reading[] = {STRING("type", FALSE), PROXMOX_END};
static const ProxmoxParameter zone_new[] = {ZONE, STRING("type", TRUE, .choices = KINDS),
                                            ZONE_SETTINGS, PROXMOX_END};
static const ProxmoxParameter zone_changed[] = {ZONE, ZONE_SETTINGS, CHANGING, PROXMOX_END};
static const ProxmoxParameter zone_named[] = {ZONE, LOCK, PROXMOX_END};
static const ProxmoxParameter vnet_new[] = {VNET, ZONE, STRING("type", .choices = "vnet"),
                                            VNET_SETTINGS, PROXMOX_END};
static const ProxmoxParameter vnet_changed[] = {VNET, STRING("zone", FALSE), VNET_SETTINGS,
                                                CHANGING, PROXMOX_END};
static const ProxmoxParameter vnet_named[] = {VNET, LOCK, PROXMOX_END};
static const ProxmoxParameter subnet_new[] = {
    STRING("subnet", TRUE), STRING("type", .choices = "subnet"), SUBNET_SETTINGS, PROXMOX_END};
static const ProxmoxParameter subnet_changed[] = {SUBNET_SETTINGS, CHANGING, PROXMOX_END};

#define SUBNETS SDN "/vnets/{vnet}/subnets"

const ProxmoxRoute proxmox_rows_sdn[] = {
    {"GET", SDN, .answer = proxmox_build_api_path_listing, .help = "the SDN directory index"},
    {"PUT", SDN, applying, .answer = apply_sdn_config,
     .help = "checks that all nodes have the virtual networks"},
    {"GET", SDN "/zones", zones_reading, .answer = list_sdn_zones, .help = "the zones"},
    {"POST", SDN "/zones", zone_new, .answer = add_sdn_zone, .help = "creates a zone"},
    {"GET", SDN "/zones/{zone}", zone_reading, .answer = show_sdn_zone, .help = "a zone"},
    {"PUT", SDN "/zones/{zone}", zone_changed, .answer = update_existing_zone,
     .help = "changes a zone"},
    {"DELETE", SDN "/zones/{zone}", zone_named, "zone.remove", .help = "removes a zone"},
    {"GET", SDN "/vnets", reading, .answer = list_vnets, .help = "the virtual networks"},
    {"POST", SDN "/vnets", vnet_new, .answer = add_or_update_vnet,
     .help = "creates a virtual network"},
    {"GET", SDN "/vnets/{vnet}", reading, .answer = show_vnet, .help = "a virtual network"},
    {"PUT", SDN "/vnets/{vnet}", vnet_changed, .answer = add_or_update_vnet,
     .help = "changes a virtual network"},
    {"DELETE", SDN "/vnets/{vnet}", vnet_named, "vnet.remove",
     .help = "removes a virtual network"},
    {"GET", SUBNETS, reading, .answer = list_subnets, .help = "a virtual network's subnets"},
    {"POST", SUBNETS, subnet_new, .answer = add_subnet, .help = "adds a subnet"},
    {"GET", SUBNETS "/{subnet}", reading, .answer = show_subnet, .help = "a subnet"},
    {"PUT", SUBNETS "/{subnet}", subnet_changed, .answer = set_subnet,
     .help = "changes a subnet"},
    {"DELETE", SUBNETS "/{subnet}", locking, .answer = remove_subnet,
     .help = "removes a subnet"},
    {"GET", SDN "/ipams", ipams_reading, .answer = list_ipams,
     .help = "the IP address managers (IPAM)"},
    {"GET", SDN "/ipams/pve/status", .answer = list_ipam_addresses,
     .help = "the guests' addresses"},
    {"GET", "/nodes/{node}/sdn/zones", .answer = proxmox_list_node_zones,
     .help = "whether a node has the zones"},
    {"GET", "/nodes/{node}/sdn/zones/{zone}/content", .answer = list_zone_vnets,
     .help = "whether a node has a zone's networks"},
    {.verb = NULL},
};
