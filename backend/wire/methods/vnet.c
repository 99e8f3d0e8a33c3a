/* Methods: virtual networks and their zones. */
#include "backend/wire/methods/table.h"

#define VNET                                                                                   \
    ROW("vnet", WIRE_TYPE_STRING, true, 1, 64, .label = "Name",                                \
        .help = "the name of the virtual network and of its bridge")
#define ZONE                                                                                   \
    ROW("zone", WIRE_TYPE_STRING, true, 1, 64, .label = "Zone", .help = "the zone's name")

#define KIND                                                                                   \
    ROW("kind", WIRE_TYPE_STRING, false, .choices = "local|vxlan|vlan|qinq", .label = "Kind",  \
        .help =                                                                                \
            "local is confined to each node, the others span the cluster" BY_DEFAULT("local"))
#define PARENT                                                                                 \
    ROW("parent", WIRE_TYPE_STRING, false, 0, 15, .label = "Parent", .when = "kind=vlan|qinq", \
        .help = "the bridge, bond or NIC that leads to the switch" BY_DEFAULT("vmbr0"))
#define SERVICE_VLAN                                                                           \
    ROW("service_tag", WIRE_TYPE_INTEGER, false, 0, 4094, .label = "Service tag",              \
        .when = "kind=qinq", .help = "the outer VLAN"),                                        \
        ROW("service_protocol", WIRE_TYPE_STRING, false, .choices = "802.1q|802.1ad",          \
            .label = "Service protocol", .when = "kind=qinq",                                  \
            .help = "the protocol of the outer VLAN" BY_DEFAULT("802.1q"))
#define MTU                                                                                    \
    ROW("mtu", WIRE_TYPE_INTEGER, false, 0, 65000, .label = "MTU", .unit = "bytes",            \
        .help =                                                                                \
            "the guests' MTU" BY_DEFAULT("1500, or what the links between the nodes carry"))
#define COMMENT                                                                                \
    ROW("comment", WIRE_TYPE_STRING, false, 0, 256, .label = "Comment",                        \
        .help = "a description of its purpose")

#define PORT                                                                                   \
    ROW("port", WIRE_TYPE_INTEGER, true, 1, 65535, .label = "Port", .help = "the node's port")
#define PROTOCOL                                                                               \
    ROW("protocol", WIRE_TYPE_STRING, false, .choices = "tcp|udp", .label = "Protocol",        \
        .initial = "tcp", .help = "the port's protocol")

#define FORWARD_SCOPE                                                                          \
    ROW("last_port", WIRE_TYPE_INTEGER, false, 1, 65535, .label = "Last port",                 \
        .help = "the end of a port range; a command also takes 8000-8010 as the port"),        \
        ROW("address", WIRE_TYPE_STRING, false, 1, 49, .label = "Node address",                \
            .help = "only this address of the node" BY_DEFAULT("all"))

static const WireParameter settings_parameters[] = {
    VNET,
    KIND,
    {"subnet", WIRE_TYPE_STRING, false, 0, 49, .label = "IPv4 subnet",
     .help = "e.g. 10.9.0.0/24; without a subnet, guests get no addresses"},
    {"subnet6", WIRE_TYPE_STRING, false, 0, 49, .label = "IPv6 subnet",
     .help = "e.g. fd00:9::/64"},
    {"nat", WIRE_TYPE_BOOLEAN, false, .label = "NAT",
     .help = "masquerade the guests' outgoing traffic behind their node's address"},
    {"pool", WIRE_TYPE_STRING, false, 0, 64, .label = "Pool",
     .help = "the pool whose users may use it, which is created if it is new"},
    {"zone", WIRE_TYPE_STRING, false, 0, 64, .label = "Zone", .offers = "zone.list",
     .help =
         "its zone, which is created if it is new" BY_DEFAULT("the pool's name, or 'default'")},
    {"tag", WIRE_TYPE_INTEGER, false, 0, 16777215, .label = "Tag",
     .when = "kind=vxlan|vlan|qinq", .help = "the VLAN tag, or optionally the VXLAN ID"},
    PARENT,
    SERVICE_VLAN,
    {"link", WIRE_TYPE_INTEGER, false, 0, 7, .label = "Cluster link", .when = "kind=vxlan",
     .help = "the cluster's link that carries it" BY_DEFAULT("0")},
    {"router", WIRE_TYPE_STRING, false, .choices = "node|external", .label = "Router",
     .help = "what provides the gateway, DHCP and DNS" BY_DEFAULT(
         "node, but external for a VLAN without NAT")},
    {"gateway", WIRE_TYPE_STRING, false, 0, 45, .label = "Gateway",
     .help =
         "the router's address" BY_DEFAULT("the subnet's first, if the node is the router")},
    {"gateway6", WIRE_TYPE_STRING, false, 0, 45, .label = "IPv6 gateway",
     .help = "the router's IPv6 address, as for the IPv4 gateway"},
    {"routed", WIRE_TYPE_BOOLEAN, false, .label = "Routed",
     .help = "route the network to and from the outside without NAT; with NAT, only its IPv6 "
             "traffic"},
    MTU,
    COMMENT,
    {"routed_addresses", WIRE_TYPE_STRINGS, false, 0, 256, .label = "Routed addresses",
     .help = "single addresses outside the subnet that guests may have, without NAT"},
    {"allow_from", WIRE_TYPE_STRINGS, false, 0, 64, .label = "Allow from",
     .help = "subnets or node interfaces, such as a VPN's, that may connect to the guests"},
    {"nameserver", WIRE_TYPE_STRING, false, 0, 45, .label = "DNS server",
     .help = "the DNS server that guests are given" BY_DEFAULT("the node, at the gateway")},
    {"nameserver6", WIRE_TYPE_STRING, false, 0, 45, .label = "IPv6 DNS server",
     .help = "the same for IPv6"},
    {"isolate_ports", WIRE_TYPE_BOOLEAN, false, .label = "Isolate ports",
     .help = "bridge nothing between guests on the same node"},
    END_OF_PARAMETERS};

static const WireParameter filter_parameters[] = {
    {"vnet", WIRE_TYPE_STRING, false, 1, 64, .help = "only those of this virtual network"},
    END_OF_PARAMETERS};

static const WireParameter forward_parameters[] = {
    {"vnet", WIRE_TYPE_STRING, true, 1, 64, .label = "Network", .offers = "vnet.list",
     .help = "the guest's virtual network"},
    PORT,
    {"to", WIRE_TYPE_STRING, true, 1, 140, .label = "To", .offers = "vnet.addresses",
     .help =
         "GUEST:PORT, such as web:80 or web:8000-8010, or only the guest for the same port"},
    PROTOCOL,
    FORWARD_SCOPE,
    END_OF_PARAMETERS};

static const WireParameter assign_parameters[] = {
    {"guest", WIRE_TYPE_STRING, true, 1, 32, .help = "the guest, as vm/100"},
    {"nics", WIRE_TYPE_OBJECT, true,
     .help =
         "its NICs by name, each with bridge, mac, address, address6, changed and writable"},
    {"starts", WIRE_TYPE_BOOLEAN, false,
     .help = "the guest is about to start, so these are all of its NICs"},
    {"plan", WIRE_TYPE_BOOLEAN, false, .help = "reserve nothing; the guest need not exist"},
    END_OF_PARAMETERS};

static const WireParameter zone_parameters[] = {
    ZONE,
    {"open", WIRE_TYPE_STRINGS, false, 0, 64, .label = "May reach",
     .help = "the private or local addresses and subnets that its guests may reach" BY_DEFAULT(
         "none")},
    KIND,
    PARENT,
    SERVICE_VLAN,
    MTU,
    COMMENT,
    END_OF_PARAMETERS};
static const WireParameter pair_parameters[] = {
    ZONE,
    {"other", WIRE_TYPE_STRING, true, 1, 64, .label = "Other zone", .offers = "zone.list",
     .help = "the zone at the other end, in both directions"},
    END_OF_PARAMETERS};

#define APPLIED "warnings, for the nodes that could not apply the change or did not answer"

FIELDS(vnet_fields, FIELD("vnet", TEXT, "its name", "VNET"),
       FIELD("kind", TEXT, "its kind", "KIND"),
       FIELD("tag", INTEGER, "its VLAN or VXLAN number", "TAG"),
       FIELD("zone", STRING, "its zone", "ZONE"),
       FIELD("subnet", STRING, "its IPv4 subnet", "SUBNET"),
       FIELD("subnet6", STRING, "its IPv6 subnet", "SUBNET6"),
       FIELD("nat", BOOLEAN, "its guests reach the outside by NAT", "NAT", AS_YES),
       FIELD("guest_mtu", INTEGER, "the MTU of its guests", "MTU"),
       FIELD("pool", STRING, "the pool that it belongs to", "POOL"),
       FIELD("state", STRING, "the worst of its nodes: ok, pending or failed", "STATE"),
       FIELD("problem", STRING, "why it has failed", "PROBLEM"),
       FIELD("nodes", JSON, "its state on each node, by name"));

FIELDS(address_fields, FIELD("vnet", TEXT, "the network", "VNET"),
       FIELD("address", TEXT, "the IP address", "ADDRESS"),
       FIELD("guest", STRING, "the guest that has it", "GUEST"),
       FIELD("name", STRING, "its name", "NAME"), FIELD("node", STRING, "its node", "NODE"),
       FIELD("mac", STRING, "its NIC's MAC address", "MAC"),
       FIELD("pending", BOOLEAN, "the guest gets it at its next start"),
       FIELD("dns", STRING, "the name that resolves to it"));

FIELDS(forward_fields, FIELD("vnet", TEXT, "the guest's network", "VNET"),
       FIELD("protocol", TEXT, "tcp or udp", "PROTOCOL"),
       FIELD("port", INTEGER, "the node's port", "PORT"),
       FIELD("node", STRING, "the guest's node", "NODE"),
       FIELD("guest", STRING, "the guest, as vm/100", "GUEST"),
       FIELD("name", STRING, "its name", "NAME"), FIELD("to", INTEGER, "its port", "TO"),
       FIELD("problem", STRING, "why the forward does not work", "PROBLEM"),
       FIELD("last_port", INTEGER, "the end of a range of ports", "LAST-PORT"),
       FIELD("address", STRING, "the only address of the node that is forwarded", "ADDRESS"));

FIELDS(zone_fields, FIELD("zone", TEXT, "its name", "ZONE"),
       FIELD("vnets", STRINGS, "its networks", "VNETS"),
       FIELD("allow", STRINGS, "the zones that it may reach", "REACHES"),
       FIELD("open", STRINGS, "the private or local addresses that it may reach", "OPEN"),
       FIELD("comment", STRING, "its comment", "COMMENT"));

const WireMethod wire_methods_vnet[] = {
    READ_STORE("vnet.list", NULL, "the virtual networks, and whether each node has them",
               "vnets, each also with its other settings and its guests; offers",
               RETURNS(OFFERS_FIELD("vnet")), LISTS({"vnets", "vnet", vnet_fields})),
    READ_STORE("vnet.addresses", filter_parameters,
               "the addresses that guests have in virtual networks", "addresses and offers",
               RETURNS(OFFERS_FIELD("to")),
               LISTS({"addresses", "vnet_address", address_fields})),
    READ_STORE("vnet.forwards", filter_parameters, "the ports that are forwarded to guests",
               "forwards", LISTS({"forwards", "vnet_forward", forward_fields})),
    STORED_COMMAND("vnet.add", ADMIN, settings_parameters,
                   "creates a virtual network on all nodes", APPLIED),
    STORED_COMMAND("vnet.set", ADMIN, settings_parameters,
                   "changes the given settings of a virtual network", APPLIED),
    STORED_COMMAND("vnet.remove", ADMIN, PARAMETERS(VNET),
                   "removes a virtual network that no guest uses", APPLIED),
    STORED_COMMAND("vnet.forward", ADMIN, forward_parameters,
                   "forwards a port to a guest, from the node that the guest is on", APPLIED),
    STORED_COMMAND("vnet.unforward", ADMIN, PARAMETERS(VNET, PORT, PROTOCOL, FORWARD_SCOPE),
                   "stops forwarding a port", APPLIED),
    TASK_COMMAND(
        "vnet.apply", ADMIN, NULL,
        "repairs the node's virtual networks now, and checks that all nodes have them"),
    ROW("vnet.sync", ADMIN, false, false, NULL,
        "applies the virtual networks on behalf of the vnet.apply task", APPLIED),
    ROW("vnet.assign", ADMIN, false, false, assign_parameters,
        "reserves a guest's addresses, for a task that creates, changes or starts it",
        "nics by name, each with address, address6, mtu and problem"),
    READ_STORE("zone.list", NULL, "the zones of virtual networks", "zones and offers",
               RETURNS(OFFERS_FIELD("zone and other")), LISTS({"zones", "zone", zone_fields})),
    STORED_COMMAND("zone.add", ADMIN, zone_parameters,
                   "creates a zone, or changes the given settings of one", APPLIED),
    STORED_COMMAND("zone.remove", ADMIN, PARAMETERS(ZONE),
                   "removes a zone that has no networks", APPLIED),
    STORED_COMMAND("zone.allow", ADMIN, pair_parameters,
                   "lets the networks of two zones reach each other", APPLIED),
    STORED_COMMAND("zone.deny", ADMIN, pair_parameters,
                   "drops the traffic between two zones again", APPLIED),
    {.name = NULL},
};
