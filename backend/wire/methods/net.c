/* Methods: links as the kernel has them, and networks as /etc/network/interfaces has them. */
#include "backend/wire/methods/table.h"

#define NETWORK                                                                                \
    {                                                                                          \
        "network", WIRE_TYPE_STRING, true, 1, 64, .help = "its name: vmbr0"                    \
    }
#define FAMILY                                                                                 \
    {                                                                                          \
        "family", WIRE_TYPE_STRING, false, .choices = "inet|inet6",                            \
                                           .help = "which of its paragraphs, where it has two" \
    }

static const WireParameter plan_parameters[] = {
    NETWORK,
    {"act", WIRE_TYPE_STRING, false, .choices = "set|add|remove", .help = "set when absent"},
    {"options", WIRE_TYPE_STRINGS, false, 0, 64, .help = "as the act has them"},
    FAMILY,
    END_OF_PARAMETERS};

static const WireParameter remove_parameters[] = {NETWORK, END_OF_PARAMETERS};

static const WireParameter add_parameters[] = {
    NETWORK,
    {"options", WIRE_TYPE_STRINGS, true, 1, 64,
     .help = "OPTION=VALUE as interfaces(5) has them: bridge-ports=none, bond-slaves=\"eno2 "
             "eno3\", "
             "vlan-raw-device=vmbr0, address=192.0.2.1/24; also method=dhcp"},
    FAMILY,
    END_OF_PARAMETERS};

static const WireParameter change_parameters[] = {
    {"network", WIRE_TYPE_STRING, true, 1, 64, .help = "its name: vmbr0"},
    {"options", WIRE_TYPE_STRINGS, true, 1, 64,
     .help = "OPTION=VALUE as interfaces(5) has them; OPTION= takes it away, one that is given "
             "twice stands on two lines"},
    {"family", WIRE_TYPE_STRING, false, .choices = "inet|inet6",
     .help = "which of its paragraphs, where it has two"},
    END_OF_PARAMETERS};

static const WireParameter confirm_parameters[] = {
    {"task", WIRE_TYPE_TASK, false, .help = "the change's task; the one on trial when absent"},
    END_OF_PARAMETERS};

const WireMethod wire_methods_net[] = {
    READ("link.list", NULL, "all links", "links"),
    READ("network.list", NULL,
         "the networks that /etc/network/interfaces describes, and a change that is on trial",
         "networks, with their options as network.set takes them; manager, what puts them in "
         "force; trial, null or its "
         "task, whether it is in_force, and the seconds left to confirm it"),
    {"network.plan", ADMIN, false, false, plan_parameters,
     "what network.set, add or remove would change, and what looks wrong about it",
     "difference, lines with - and +; warnings; seconds to confirm it"},
    TASK_ROW("network.add", ADMIN, add_parameters,
             "makes a bridge, a bond, a VLAN or another network, on trial as network.set"),
    TASK_ROW("network.remove", ADMIN, remove_parameters,
             "removes a network that nothing is plugged into, on trial as network.set"),
    TASK_ROW("network.set", ADMIN, change_parameters,
             "changes a network, and undoes it unless network.confirm comes over the new one"),
    CHANGE_COMMAND("network.confirm", ADMIN, confirm_parameters,
                   "keeps the change of a network that is on trial", "nothing"),
    {.name = NULL},
};
