/* Methods: the kernel's network links, and the networks configured in
 * /etc/network/interfaces. */
#include "backend/wire/methods/table.h"

#define NETWORK                                                                                \
    ROW("network", WIRE_TYPE_STRING, true, 1, 64, .help = "the network's name, e.g. vmbr0")
#define FAMILY                                                                                 \
    ROW("family", WIRE_TYPE_STRING, false, .choices = "inet|inet6",                            \
        .help = "which iface stanza, if the network has two")

#define BRIDGE_NAME                                                                            \
    ROW("name", WIRE_TYPE_STRING, false, 1, 15,                                                \
        .help = "the new bridge's name" BY_DEFAULT("vmbr0, or the next free one"))

static const WireParameter plan_parameters[] = {
    NETWORK,
    {"act", WIRE_TYPE_STRING, false, .choices = "set|add|remove|bridge",
     .help = "the action to plan" BY_DEFAULT("set")},
    {"options", WIRE_TYPE_STRINGS, false, 0, 64, .help = "the options for that action"},
    FAMILY,
    BRIDGE_NAME,
    END_OF_PARAMETERS};

static const WireParameter add_parameters[] = {
    NETWORK,
    {"options", WIRE_TYPE_STRINGS, true, 1, 64,
     .help = "OPTION=VALUE as in interfaces(5): bridge-ports=none, bond-slaves=\"eno2 eno3\", "
             "vlan-raw-device=vmbr0, address=192.0.2.1/24; also method=dhcp"},
    {"family", WIRE_TYPE_STRING, false, .choices = "inet|inet6",
     .help = "the address family" BY_DEFAULT("inet6 for an IPv6 address")},
    END_OF_PARAMETERS};

static const WireParameter change_parameters[] = {
    NETWORK,
    {"options", WIRE_TYPE_STRINGS, true, 1, 64,
     .help = "OPTION=VALUE as in interfaces(5); OPTION= removes an option; a repeated option "
             "gets one line per value"},
    FAMILY,
    END_OF_PARAMETERS};

FIELDS(network_fields, FIELD("name", STRING, "its name", "NETWORK"),
       FIELD("node", STRING, "its node", "NODE"),
       FIELD("family", STRING, "inet or inet6", "FAMILY"),
       FIELD("method", STRING, "how it gets its address", "METHOD"),
       FIELD("options", JSON, "as network.set takes them", "OPTIONS"));

static const WireParameter setup_parameters[] = {
    {"ports", WIRE_TYPE_STRING, false, 1, 1024, .label = "Ports",
     .help = "the ports, by name or MAC address: eno1,eno2; several form a bond"},
    {"bond", WIRE_TYPE_STRING, false, .label = "Bond",
     .choices = "active-backup|802.3ad|balance-alb|balance-tlb|balance-xor|balance-rr",
     .help = "active-backup works with any switch; 802.3ad needs LACP on the switch"},
    {"vlan", WIRE_TYPE_INTEGER, false, 0, 4094, .label = "VLAN",
     .help = "the VLAN tag of the node's own traffic; 0 for untagged"},
    {"address", WIRE_TYPE_STRING, false, 1, 64, .label = "Address",
     .help = "an address with its prefix length, such as 192.0.2.10/24, or dhcp"},
    {"gateway", WIRE_TYPE_STRING, false, 1, 64, .label = "Gateway",
     .help = "the default gateway, or none"},
    {"dns", WIRE_TYPE_STRING, false, 1, 256, .label = "DNS servers",
     .help = "up to three DNS servers: 192.0.2.1,192.0.2.2; none leaves them to DHCP"},
    {"search", WIRE_TYPE_STRING, false, 1, 256, .label = "Search domain",
     .help = "the domains in which short names are looked up, or none"},
    END_OF_PARAMETERS};

FIELDS(port_fields, FIELD("name", STRING, "its name", "PORT"),
       FIELD("node", STRING, "its node", "NODE"),
       FIELD("state", STRING, "up, no-carrier, or down if it is switched off", "STATE"),
       FIELD("speed", INTEGER, "in Mbit/s", "MBIT/S"),
       FIELD("mac", STRING, "its own MAC address, also in a bond", "MAC"),
       FIELD("network", STRING, "the network that uses it", "NETWORK"),
       FIELD("management", BOOLEAN, "that is the management network", "MANAGEMENT", AS_YES));

FIELDS(check_fields, FIELD("check", STRING, "gateway, dns or time", "CHECK"),
       FIELD("target", STRING, "the server that was asked", "TARGET"),
       FIELD("state", STRING, "ok or failed", "STATE"),
       FIELD("text", STRING, "what was observed", "RESULT"));

FIELDS(trial_fields,
       FIELD("task", STRING, "that of the unconfirmed change; without one, trial is null"),
       FIELD("in_force", BOOLEAN, "it is applied"),
       FIELD("left", INTEGER, "the time left to confirm it", NULL, AS_SECONDS));

const WireMethod wire_methods_net[] = {
    READ("link.list", NULL, "all network interfaces", "links",
         RETURNS(FIELD("links", JSON, "link objects"))),
    READ("network.list", NULL,
         "the networks in /etc/network/interfaces, and any change awaiting confirmation",
         "networks and trial; manager, the program that applies them",
         LISTS({"networks", "network", network_fields},
               {"trial", "network_trial", trial_fields, .single = true})),
    {"network.plan", ADMIN, false, false, plan_parameters,
     "what network.set, add, bridge or remove would change, with warnings", "the members below",
     RETURNS(NETWORK_PLAN_FIELDS)},
    READ("network.management", NULL,
         "the node's Ethernet ports, and the network over which it is reached",
         "the settings, as network.setup takes them, and the ports",
         RETURNS(FIELD("network", STRING, "the link that has the address"),
                 FIELD("bridge", STRING, "its bridge"),
                 FIELD("bond", STRING, "the bond's mode"),
                 FIELD("vlan", INTEGER, "the VLAN tag"),
                 FIELD("address", STRING, "the first static address, or dhcp"),
                 FIELD("gateway", STRING, "the static gateway"),
                 FIELD("dns", STRING, "the DNS servers in effect, space-separated"),
                 FIELD("search", STRING, "the search domains in effect"),
                 FIELD("dns_from_dhcp", BOOLEAN, "the DNS servers come from DHCP"),
                 FIELD("refusal", STRING, "why only DNS can be changed on this node")),
         LISTS({"ports", "network_port", port_fields})),
    {"network.setup_plan", ADMIN, false, false, setup_parameters,
     "what network.setup would change, with warnings", "the members below",
     RETURNS(NETWORK_PLAN_FIELDS,
             FIELD("addresses", STRINGS, "the network's static addresses"))},
    TASK_ROW("network.setup", ADMIN, setup_parameters,
             "sets the management network's ports, bond, VLAN, address and DNS, and keeps what "
             "is not given; reverted unless confirmed"),
    TASK_COMMAND("network.ports_up", ADMIN, NULL,
                 "switches the unused ports on until the next boot, to show which have a link"),
    {"network.test", ADMIN, false, false,
     PARAMETERS({"name", WIRE_TYPE_STRING, false, 1, 253,
                 .help = "the host name to look up" BY_DEFAULT("deb.debian.org")}),
     "tests whether the node's gateway, DNS servers and time server answer", "the checks",
     LISTS({"checks", "network_check", check_fields})},
    TASK_ROW("network.add", ADMIN, add_parameters,
             "creates a bridge, bond, VLAN or other network; reverted unless confirmed"),
    TASK_ROW("network.bridge", ADMIN,
             PARAMETERS({"network", WIRE_TYPE_STRING, true, 1, 15,
                         .help = "the NIC, bond or VLAN, e.g. eth0"},
                        BRIDGE_NAME),
             "puts a NIC into a new bridge, which takes over its addresses, routes and MAC "
             "address; reverted unless confirmed"),
    TASK_ROW("network.remove", ADMIN, PARAMETERS(NETWORK),
             "removes a network that nothing is attached to; reverted unless confirmed"),
    TASK_ROW("network.set", ADMIN, change_parameters,
             "changes a network; reverted unless network.confirm arrives over the new network"),
    CHANGE_COMMAND(
        "network.confirm", ADMIN,
        PARAMETERS({"task", WIRE_TYPE_TASK, false,
                    .help = "the change's task" BY_DEFAULT("the one awaiting confirmation")}),
        "confirms a network change, so that it is not reverted", "nothing"),
    {.name = NULL},
};
