/* Virtual networks, their zones, their guests' addresses, and forwarded ports. */
#include "tui/view/list_view.h"

#include "backend/wire/params/results.h"

/* ---- networks ---- */

static void append_node_states_to_detail(const ListPage *page, const json_t *row, Page *out)
{
    JSON_MEMBERS (node, state, vnet_item(row).nodes)
        page_add_styled_field(
            out, g_strcmp0(json_string_value(state), "ok") == 0 ? ROLE_DIM : ROLE_WARNING, node,
            json_string_value(state));
}

static const ListColumn network_columns[] = {{"vnet", "Network"},
                                             {"kind", "Kind"},
                                             {"state", "State", LIST_STATE},
                                             {"subnet", "Subnet"},
                                             {"nat", "NAT"},
                                             {"zone", "Zone"},
                                             {"subnet6", "IPv6 subnet"},
                                             {"tag", "Tag", LIST_NUMBER},
                                             {"guest_mtu", "MTU", LIST_NUMBER},
                                             {"pool", "Pool"},
                                             {"problem", "Problem", LIST_PROBLEM},
                                             {"comment", "Comment"},
                                             {"router", "Router", .detail = true},
                                             {"gateway", "Gateway", .detail = true},
                                             {"gateway6", "IPv6 gateway", .detail = true},
                                             {"nameserver", "DNS server", .detail = true},
                                             {"nameserver6", "IPv6 DNS server", .detail = true},
                                             {"routed", "Routed", .detail = true},
                                             {"isolate_ports", "Isolate ports", .detail = true},
                                             {"parent", "Parent", .detail = true},
                                             {"service_tag", "Service tag", LIST_NUMBER, true},
                                             {"guests", "Guests", .detail = true},
                                             {0}};

static const ListAction network_actions[] = {
    {"Enter", "change", "vnet.set", "vnet", .now = ""},
    {"+", "add", "vnet.add"},
    {"-", "remove", "vnet.remove", "vnet"},
    {"f", "forward a port", "vnet.forward_into", "vnet"},
    {NULL, NULL, "vnet.apply"},
    {0}};

static const ListSetup networks = {
    .sources = ONE_SOURCE(.method = "vnet.list", .member = "vnets"),
    .columns = network_columns,
    .actions = network_actions,
    .detail = append_node_states_to_detail,
    .empty = "No virtual networks yet. One gives guests addresses, NAT, or a network of their "
             "own across the cluster. Press + to add one."};

LIST_VIEW(view_vnets, networks, .name = "vnets", .title = "Virtual networks", .top = true);

/* ---- zones ---- */

static const ListColumn zone_columns[] = {{"zone", "Zone"},
                                          {"vnets", "Networks"},
                                          {"allow", "Allowed zones"},
                                          {"open", "May reach"},
                                          {"comment", "Comment"},
                                          {"kind", "Kind", .detail = true},
                                          {"parent", "Parent", .detail = true},
                                          {0}};

static const ListAction zone_actions[] = {{"Enter", "change", "zone.set", "zone", .now = ""},
                                          {"+", "add", "zone.add"},
                                          {"-", "remove", "zone.remove", "zone"},
                                          {"w", "allow", "zone.allow", "zone"},
                                          {"d", "deny", "zone.deny", "zone", "allow"},
                                          {0}};

static const ListSetup zones = {
    .sources = ONE_SOURCE(.method = "zone.list", .member = "zones"),
    .columns = zone_columns,
    .actions = zone_actions,
    .empty = "No zones yet. The networks of a zone reach each other, and no others. Press + to "
             "add one."};

LIST_VIEW(view_zones, zones, .name = "zones", .title = "Zones", .top = true);

/* ---- addresses ---- */

static const ListColumn address_columns[] = {{"address", "Address"},
                                             {"vnet", "Network"},
                                             {"guest", "Guest"},
                                             {"name", "Name"},
                                             {"node", "Node"},
                                             {"mac", "MAC address"},
                                             {"pending", "Pending", .detail = true},
                                             {"dns", "DNS name", .detail = true},
                                             {0}};

static const ListSetup addresses = {
    .sources = ONE_SOURCE(.method = "vnet.addresses", .member = "addresses"),
    .columns = address_columns,
    .identity = "vnet address",
    .guest = "guest",
    .empty = "No addresses yet. A guest gets one with a NIC in a virtual network."};

LIST_VIEW(view_vnet_addresses, addresses, .name = "addresses", .title = "Addresses",
          .top = true);

/* ---- forwards ---- */

static const ListColumn forward_columns[] = {{"vnet", "Network"},
                                             {"protocol", "Protocol"},
                                             {"port", "Port", LIST_NUMBER},
                                             {"last_port", "Last", LIST_NUMBER},
                                             {"node", "On node"},
                                             {"guest", "Guest"},
                                             {"name", "Name"},
                                             {"to", "To port", LIST_NUMBER},
                                             {"address", "Address"},
                                             {"problem", "Problem", LIST_PROBLEM},
                                             {0}};

static const ListAction forward_actions[] = {
    {"+", "add", "vnet.forward"},
    {"-", "remove", "vnet.unforward", "vnet port protocol address"},
    {0}};

static const ListSetup forwards = {
    .sources = ONE_SOURCE(.method = "vnet.forwards", .member = "forwards"),
    .columns = forward_columns,
    .actions = forward_actions,
    .identity = "protocol port address",
    .empty = "No ports are forwarded. Press + to reach a guest behind NAT from outside."};

LIST_VIEW(view_vnet_forwards, forwards, .name = "forwards", .title = "Forwarded ports",
          .top = true);
