/* Methods: the firewall of the cluster, its nodes and its guests. */
#include "backend/wire/methods/table.h"

enum { TEXT_MAX = 512 << 10 };

#define TARGET_OF(needed, text)                                                                \
    ROW("target", WIRE_TYPE_STRING, (needed), (needed), 140, .help = "" text)
#define TARGET       TARGET_OF(true, "cluster, a node, a guest, or group/NAME of a security group")
#define TARGET_FILE  TARGET_OF(true, "cluster, a node or a guest")
#define TARGET_NAMES TARGET_OF(true, "cluster or a guest")
#define POSITION                                                                               \
    ROW("pos", WIRE_TYPE_INTEGER, true, 0, 100000, .help = "the rule's position, from 0")
#define RULE(needed)                                                                           \
    ROW("rule", WIRE_TYPE_STRING, (needed), 1, 4096, .label = "Rule",                          \
        .help = "as in Proxmox VE: IN SSH(ACCEPT) -source 192.0.2.0/24 # a comment")
#define NAME(text) ROW("name", WIRE_TYPE_STRING, true, 2, 64, .label = "Name", .help = (text))
#define COMMENT                                                                                \
    ROW("comment", WIRE_TYPE_STRING, false, 0, 1024, .label = "Comment",                       \
        .help = "a description of its purpose")
#define RENAME                                                                                 \
    ROW("rename", WIRE_TYPE_STRING, false, 2, 64, .label = "New name",                         \
        .help = "another name for it; rules that use it must be changed first")
/* Parameters common to all methods that change the firewall. */
#define CHANGE_END                                                                             \
    ROW("digest", WIRE_TYPE_STRING, false, 1, 64,                                              \
        .help = "apply only if the rules still have this digest of their listing"),            \
        ROW("client", WIRE_TYPE_STRING, false, 1, 64,                                          \
            .help = "'ADDRESS PORT' or 'local' of a client that cannot confirm: a change to "  \
                    "node rules is kept immediately, unless it would lock someone out"),       \
        END_OF_PARAMETERS

static const WireParameter list_parameters[] = {
    TARGET_OF(false, "cluster, a node, a guest, or group/NAME" BY_DEFAULT("cluster")),
    {"hits", WIRE_TYPE_BOOLEAN, false, .help = "include each rule's packet count on this node"},
    END_OF_PARAMETERS};

static const WireParameter add_parameters[] = {
    TARGET,
    RULE(true),
    {"at", WIRE_TYPE_INTEGER, false, 0, 100000, .label = "Position",
     .help = "its position, from 0" BY_DEFAULT("after the others")},
    CHANGE_END};

static const WireParameter set_parameters[] = {
    TARGET,
    POSITION,
    RULE(false),
    {"enabled", WIRE_TYPE_BOOLEAN, false, .label = "Enabled", .help = "whether it is in force"},
    {"to", WIRE_TYPE_INTEGER, false, 0, 100000, .label = "Position",
     .help = "its new position"},
    CHANGE_END};

static const WireParameter remove_parameters[] = {TARGET, POSITION, CHANGE_END};
static const WireParameter switch_parameters[] = {TARGET_FILE, CHANGE_END};

static const WireParameter option_parameters[] = {
    TARGET_FILE,
    {"options", WIRE_TYPE_STRINGS, true, 1, 64, .label = "Options",
     .help = "NAME=VALUE, as policy_in=REJECT; NAME= returns to the default"},
    CHANGE_END};

static const WireParameter alias_add_parameters[] = {
    TARGET_NAMES,
    NAME("the alias"),
    {"address", WIRE_TYPE_STRING, true, 1, 64, .label = "Address",
     .help = "an address or a network, as 192.0.2.0/24"},
    COMMENT,
    RENAME,
    CHANGE_END};

static const WireParameter alias_remove_parameters[] = {TARGET_NAMES, NAME("the alias"),
                                                        CHANGE_END};

static const WireParameter ipset_add_parameters[] = {
    TARGET_NAMES,
    NAME("the IP set"),
    {"addresses", WIRE_TYPE_STRINGS, false, 1, 4096, .label = "Addresses",
     .help = "addresses, networks and aliases to add; one with ! in front is excluded"},
    {"comment", WIRE_TYPE_STRING, false, 0, 1024, .label = "Comment",
     .help = "a comment on these addresses, or on the set if none are given"},
    RENAME,
    CHANGE_END};

static const WireParameter ipset_remove_parameters[] = {
    TARGET_NAMES,
    NAME("the IP set"),
    {"addresses", WIRE_TYPE_STRINGS, false, 1, 4096, .label = "Addresses",
     .help = "the entries to remove" BY_DEFAULT("the whole set")},
    CHANGE_END};

static const WireParameter group_add_parameters[] = {NAME("the security group"), COMMENT,
                                                     RENAME, CHANGE_END};
static const WireParameter group_remove_parameters[] = {NAME("the security group"), CHANGE_END};

static const WireParameter import_parameters[] = {
    TARGET_FILE,
    {"text", WIRE_TYPE_STRING, true, 0, TEXT_MAX,
     .help = "the text of cluster.fw, host.fw or VMID.fw"},
    {"partial", WIRE_TYPE_BOOLEAN, false,
     .help = "skip what cannot be imported, with a warning, instead of rejecting the file"},
    {"check", WIRE_TYPE_BOOLEAN, false, .help = "only validate the file, and change nothing"},
    {"cluster_text", WIRE_TYPE_STRING, false, 0, TEXT_MAX,
     .help = "with check: the cluster.fw that will be imported first"},
    CHANGE_END};

static const WireParameter check_parameters[] = {
    {"from", WIRE_TYPE_STRING, true, 1, 140, .label = "From",
     .help = "an address, a guest or a node; web:net1 and node1:vmbr1 name an interface"},
    {"to", WIRE_TYPE_STRING, true, 1, 140, .label = "To",
     .help = "the destination, in the same forms as the source"},
    {"service", WIRE_TYPE_STRING, true, 1, 64, .label = "Service",
     .help = "tcp/22, udp/domain, icmp/echo-request, or a protocol alone"},
    {"source", WIRE_TYPE_STRING, false, 1, 45, .label = "Source address",
     .help = "the sender's address" BY_DEFAULT("its known address")},
    {"dest", WIRE_TYPE_STRING, false, 1, 45, .label = "Destination address",
     .help = "the receiver's address" BY_DEFAULT("its known address")},
    {"routed", WIRE_TYPE_BOOLEAN, false, .label = "Routed",
     .help = "this node routes the packet outside of virtual networks, so its FORWARD rules "
             "apply too"},
    END_OF_PARAMETERS};

static const WireParameter trace_parameters[] = {
    {"source", WIRE_TYPE_STRING, true, 1, 45, .help = "the packet's source address"},
    {"dest", WIRE_TYPE_STRING, true, 1, 45, .help = "its destination address"},
    {"protocol", WIRE_TYPE_INTEGER, false, 0, 255, .help = "its IP protocol"},
    {"port", WIRE_TYPE_INTEGER, false, 0, 65535, .help = "its destination port or ICMP type"},
    {"code", WIRE_TYPE_INTEGER, false, 0, 255, .help = "its ICMP code"},
    {"in", WIRE_TYPE_STRING, false, 0, 15,
     .help =
         "the receiving interface, or empty for the one that leads to the source" BY_DEFAULT(
             "the node sends it")},
    {"bridged", WIRE_TYPE_BOOLEAN, false, .help = "the packet only crosses that bridge"},
    END_OF_PARAMETERS};

#define TRIAL                                                                                  \
    ROW("trial", WIRE_TYPE_STRING, false, 1, 64,                                               \
        .help = "the change's identifier" BY_DEFAULT("the one awaiting confirmation"))

FIELDS(rule_fields, FIELD("pos", INTEGER, "its position, from 0"),
       FIELD("rule", TEXT, "its line, without the comment"),
       FIELD("enabled", BOOLEAN, "it is switched on"), FIELD("comment", STRING, "its comment"),
       FIELD("problem", STRING, "why it is not in force"),
       FIELD("note", STRING, "what it does instead of what it says"),
       FIELD("hits", INTEGER,
             "with hits: its packets on this node, if the kernel has the rule"));

FIELDS(drop_fields, FIELD("time", INTEGER, "when the last one was dropped", "LAST", AS_WHEN),
       FIELD("node", STRING, "the node that dropped them", "NODE"),
       FIELD("source", STRING, "their source address", "FROM"),
       FIELD("dest", STRING, "their destination address", "TO"),
       FIELD("proto", STRING, "their protocol", "PROTO"),
       FIELD("dport", INTEGER, "their destination port", "PORT"),
       FIELD("packets", INTEGER, "how many they are", "PACKETS"),
       FIELD("target", STRING, "the firewall that has the rule", "BY"),
       FIELD("rule", STRING, "the rule's text", "RULE"), FIELD("pos", INTEGER, "its position"));

FIELDS(macro_fields, FIELD("macro", TEXT, "its name", "MACRO"),
       FIELD("traffic", TEXT, "its protocols and ports", "TRAFFIC"),
       FIELD("description", TEXT, "what it is for", "FOR"));

FIELDS(option_fields, FIELD("option", TEXT, "its name"),
       FIELD("value", TEXT, "its effective value"),
       FIELD("given", BOOLEAN, "it was set explicitly"),
       FIELD("takes", TEXT, "its possible values"), FIELD("help", TEXT, "its meaning"));

FIELDS(alias_fields, FIELD("name", TEXT, "its name"),
       FIELD("address", TEXT, "its address or network"),
       FIELD("comment", STRING, "its comment"));

FIELDS(ipset_fields, FIELD("name", TEXT, "its name"), FIELD("comment", STRING, "its comment"),
       FIELD("entries", JSON, "its addresses"));

FIELDS(entry_fields, FIELD("address", TEXT, "an address, a network or an alias"),
       FIELD("excluded", BOOLEAN, "it is taken out of the set"),
       FIELD("comment", STRING, "its comment"));

FIELDS(group_fields, FIELD("name", TEXT, "its name"), FIELD("comment", STRING, "its comment"),
       FIELD("rules", INTEGER, "the number of its rules"));

FIELDS(trial_fields,
       FIELD("id", STRING, "of the unconfirmed change; without one, trial is null"),
       FIELD("who", STRING, "who made it"),
       FIELD("nodes", STRINGS, "the nodes that it affects"),
       FIELD("in_force", BOOLEAN, "this node has applied it"),
       FIELD("left", INTEGER, "the time left to confirm it", NULL, AS_SECONDS),
       FIELD("age", NUMBER, "for how long this node has known of it", NULL, AS_SECONDS));

FIELDS(step_fields, FIELD("at", TEXT, "the filter or NAT"),
       FIELD("direction", TEXT, "in, out or forward"),
       FIELD("verdict", TEXT, "what it does with the packet"),
       FIELD("target", TEXT, "the firewall that has the deciding rule"),
       FIELD("pos", INTEGER, "that rule's position; null for a policy or a built-in rule"),
       FIELD("rule", TEXT, "that rule, or why nothing is filtered"));

FIELDS(change_fields, FIELD("target", STRING, "the firewall that was changed"),
       FIELD("warnings", STRINGS, "what may not work as intended"),
       FIELD("trial", STRING,
             "the change's identifier, if it is undone unless it is confirmed"));

#define FIREWALL_CHANGE(name, parameters, help)                                                \
    STORED(name, ADMIN, parameters, help, "the members below", .fields = change_fields)

const WireMethod wire_methods_firewall[] = {
    READ_STORE(
        "firewall.list", list_parameters,
        "the firewall rules of the cluster, a node, a guest or a security group",
        "the members below",
        RETURNS(FIELD("target", TEXT, "cluster, node/NAME, group/NAME or a guest's ID"),
                FIELD("name", TEXT, "the target's name"),
                FIELD("node", STRING, "the node that applies the rules, if it is only one"),
                FIELD("enabled", BOOLEAN, "the firewall is on"),
                FIELD("on_trial", BOOLEAN, "a change to these rules awaits its confirmation"),
                FIELD("policies", JSON,
                      "the default policies, each with rule, note and hits as in rules"),
                FIELD("remarks", STRINGS, "what may not work as intended"),
                FIELD("text", TEXT, "the whole .fw file"),
                FIELD("digest", STRING, "for the methods that change it")),
        LISTS({"rules", "firewall_rule", rule_fields},
              {"options", "firewall_option", option_fields},
              {"aliases", "firewall_alias", alias_fields},
              {"ipsets", "firewall_ipset", ipset_fields},
              {"ipsets.entries", "firewall_entry", entry_fields},
              {"groups", "firewall_group", group_fields})),
    READ("firewall.status",
         PARAMETERS({"ways", WIRE_TYPE_BOOLEAN, false,
                     .help = "include the SSH logins against which a change to node rules is "
                             "checked; admins only"}),
         "whether this node and its guests are filtered",
         "tracking, local_network, and the members below",
         RETURNS(FIELD("node", TEXT, "this node"),
                 FIELD("enabled", BOOLEAN, "its own traffic is filtered"),
                 FIELD("guests", INTEGER, "the number of its guests that are filtered"),
                 FIELD("problems", STRINGS, "what is wrong")),
         LISTS({"trial", "firewall_trial_status", trial_fields, .single = true})),
    READ("firewall.macros", NULL, "the macros that rules can use, such as SSH", "macros",
         LISTS({"macros", "firewall_macro", macro_fields})),
    READ("firewall.drops",
         PARAMETERS(TARGET_OF(false, "only packets dropped by this target's rules")),
         "the packets that the firewall dropped in the last 5 minutes", "drops, newest first",
         LISTS({"drops", "dropped_packet", drop_fields})),
    READ_STORE("firewall.check", check_parameters,
               "which rule accepts or blocks a new connection",
               "the members of the deciding step, and those below",
               RETURNS(FIELD("source", TEXT, "the packet's source address"),
                       FIELD("dest", TEXT, "its destination address"),
                       FIELD("remarks", STRINGS, "what was assumed, or could not be examined")),
               LISTS({"steps", "firewall_step", step_fields})),
    FIREWALL_CHANGE("firewall.add", add_parameters, "adds a firewall rule"),
    FIREWALL_CHANGE("firewall.set", set_parameters,
                    "replaces, moves, disables or enables a firewall rule"),
    FIREWALL_CHANGE("firewall.remove", remove_parameters, "removes a firewall rule"),
    FIREWALL_CHANGE(
        "firewall.enable", switch_parameters,
        "enables the firewall of a guest or a node; cluster enables it on all nodes"),
    FIREWALL_CHANGE(
        "firewall.disable", switch_parameters,
        "disables the firewall of a guest or a node; cluster disables all filtering"),
    FIREWALL_CHANGE("firewall.option", option_parameters,
                    "sets options of a firewall, such as its policies"),
    FIREWALL_CHANGE("firewall.alias_add", alias_add_parameters,
                    "names an address or a network for rules, or changes such an alias"),
    FIREWALL_CHANGE("firewall.alias_remove", alias_remove_parameters,
                    "removes an alias that no rule uses"),
    FIREWALL_CHANGE("firewall.ipset_add", ipset_add_parameters,
                    "creates an IP set, which rules name as +NAME, or adds addresses to it"),
    FIREWALL_CHANGE("firewall.ipset_remove", ipset_remove_parameters,
                    "removes addresses from an IP set, or a set that no rule uses"),
    FIREWALL_CHANGE("firewall.group_add", group_add_parameters,
                    "creates a security group, which rules name as GROUP NAME"),
    FIREWALL_CHANGE("firewall.group_remove", group_remove_parameters,
                    "removes a security group that no rule uses, with its rules"),
    FIREWALL_CHANGE(
        "firewall.import", import_parameters,
        "replaces a firewall's rules, options and names with a .fw file of Proxmox VE"),
    STORED("firewall.confirm", ADMIN,
           PARAMETERS(TRIAL, {"origin", WIRE_TYPE_STRING, false, 1, 64,
                              .help = "the node whose logins are checked for nodes that have"
                                      " none" BY_DEFAULT("this one")}),
           "confirms a change to node rules; must be called over a new connection",
           "an empty object"),
    STORED_COMMAND("firewall.revert", ADMIN, PARAMETERS(TRIAL),
                   "immediately reverts an unconfirmed change to node rules",
                   "an empty object"),
    {"firewall.trace", ADMIN, false, false, trace_parameters,
     "simulates this node's routing, NAT and third-party filters for firewall.check",
     "in, out, source, dest and port after NAT; filter and rule if it is blocked"},
    {"firewall.prepare", ADMIN, false, false, NULL,
     "waits until this node has the rules of incoming guests", "an empty object"},
    {.name = NULL},
};
