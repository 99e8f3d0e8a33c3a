/* Methods: initial setup and repair of a node, at its local console or remotely. */
#include "backend/wire/methods/table.h"

static const WireParameter password_parameters[] = {
    {"password", WIRE_TYPE_STRING, true, 0, 1024, .secret = true, .typed_twice = true,
     .label = "New password", .help = "root's new password, of at least 8 characters"},
    {"again", WIRE_TYPE_STRING, false, 0, 1024, .secret = true, .label = "Once more",
     .help = "the password again; nothing is changed if they differ"},
    END_OF_PARAMETERS};

static const WireParameter keyboard_parameters[] = {
    {"layout", WIRE_TYPE_STRING, true, 1, 128, .label = "Layout", .offers = "node.keyboards",
     .help = "the layout, by its code or its name: us, de, French"},
    {"variant", WIRE_TYPE_STRING, false, 0, 128, .label = "Variant", .offers = "node.keyboards",
     .help = "a variant of that layout, e.g. nodeadkeys" BY_DEFAULT("none")},
    END_OF_PARAMETERS};

static const WireParameter invite_parameters[] = {
    {"seconds", WIRE_TYPE_INTEGER, false, 1, 900, .unit = "s",
     .help = "how long the code is valid" BY_DEFAULT("900")},
    {"code", WIRE_TYPE_STRING, false, 1, 256, .secret = true,
     .help = "internal: the agent generates the code and passes it to the task"},
    END_OF_PARAMETERS};

#define INVITATION                                                                             \
    ROW("member", WIRE_TYPE_STRING, true, 1, 253,                                              \
        .help = "the address of the inviting member, as shown with the code"),                 \
        ROW("code", WIRE_TYPE_STRING, true, 0, 256, .secret = true,                            \
            .help = "the code of cluster.invite")

static const WireParameter enter_parameters[] = {
    INVITATION,
    {"link0", WIRE_TYPE_STRING, true, 1, 253, .help = "this node's address on the first link"},
    {"link1", WIRE_TYPE_STRING, false, 1, 253, .help = "its address on a second link"},
    END_OF_PARAMETERS};

const WireMethod wire_methods_setup[] = {
    TASK_ROW("node.password", ADMIN, password_parameters, "sets root's password on the node"),
    TASK_COMMAND(
        "node.ssh_password", ADMIN,
        PARAMETERS({"state", WIRE_TYPE_STRING, true, .choices = "on|off",
                    .label = "Password over SSH",
                    .help = "on: root's password logs in over SSH; off: only keys do"}),
        "sets whether root's password logs in over SSH"),
    TASK_COMMAND(
        "node.keyboard", ADMIN, keyboard_parameters,
        "sets the keyboard layout of the node's local console, now and for every boot"),
    TASK_COMMAND(
        "node.zfs_cache", ADMIN,
        PARAMETERS({"size", WIRE_TYPE_BYTES, true, 128 << 20, G_GINT64_CONSTANT(1) << 44,
                    .syntax = WIRE_SYNTAX_MEMORY_GIB, .label = "Limit",
                    .help = "the most memory for ZFS's cache (ARC), such as 8G"}),
        "limits the memory of ZFS's cache, now and for every boot"),
    READ("node.keyboards",
         PARAMETERS({"layout", WIRE_TYPE_STRING, false, 0, 128,
                     .help = "the layout whose variants are listed"}),
         "the keyboard layouts that the machine has", "offers",
         RETURNS(OFFERS_FIELD("layout and variant, each a code and its name"))),
    {"cluster.invite", ADMIN, true, true, invite_parameters,
     "lets one machine join the cluster by a one-time code; task.cancel withdraws it",
     "code; cluster; address, which the machine connects to; seconds; task, which is listening "
     "once it reports progress, and whose result follows",
     RETURNS(FIELD("joined", TEXT, "the name of the machine that has joined"),
             FIELD("address", TEXT, "its address"))},
    {"cluster.invitation", ADMIN, false, false, PARAMETERS(INVITATION),
     "queries the inviting member about its cluster, without consuming the code",
     "node; and its replies to cluster.status, link.list, cluster.guests, firewall.list and "
     "api.status, keyed by method",
     RETURNS(FIELD("node", TEXT, "the member's name"))},
    TASK_ROW("cluster.enter", ADMIN, enter_parameters,
             "joins a cluster by the one-time code that a member shows"),
    {"network.restore_plan", ADMIN, false, false, NULL, "what network.restore would change",
     "the members below",
     RETURNS(NETWORK_PLAN_FIELDS,
             FIELD("kept", INTEGER, "since when that network is known to work", NULL, AS_WHEN),
             FIELD("addresses", STRINGS, "its static addresses"))},
    TASK_ROW("network.restore", ADMIN, NULL,
             "restores the last working network configuration; reverted unless confirmed"),
    {.name = NULL},
};
