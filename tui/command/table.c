#include "tui/command/table.h"

#include <string.h>

#define END                                                                                    \
    {                                                                                          \
        NULL, NULL, AS_TEXT                                                                    \
    }

static const CommandColumn node_columns[] = {{"id", "NODE", AS_TEXT},
                                             {"cpu", "CPU%", AS_PERCENT},
                                             {"cpus", "CPUS", AS_TEXT},
                                             {"mem_used", "MEM", AS_BYTES},
                                             {"mem_total", "OF", AS_BYTES},
                                             {"boot", "UP", AS_SINCE},
                                             {"kernel", "KERNEL", AS_TEXT},
                                             {"libvirt", "LIBVIRT", AS_TEXT},
                                             {"lxc", "LXC", AS_TEXT},
                                             {"agent", "AGENT", AS_TEXT},
                                             END};

static const CommandColumn guest_columns[] = {{"id", "ID", AS_TEXT},
                                              {"name", "NAME", AS_TEXT},
                                              {"node", "NODE", AS_TEXT},
                                              {"state", "STATE", AS_TEXT},
                                              {"cpu", "CPU%", AS_PERCENT},
                                              {"vcpus", "VCPU", AS_TEXT},
                                              {"mem_used", "MEM", AS_BYTES},
                                              {"mem_max", "OF", AS_BYTES},
                                              {"started", "UP", AS_SINCE},
                                              {"addresses", "ADDRESS", AS_TEXT},
                                              {"tags", "TAGS", AS_TEXT},
                                              {"ha", "HA", AS_TEXT},
                                              END};

static const CommandColumn snapshot_columns[] = {{"name", "SNAPSHOT", AS_TEXT},
                                                 {"created", "TAKEN", AS_WHEN},
                                                 {"state", "WHAT", AS_TEXT},
                                                 {"parent", "AFTER", AS_TEXT},
                                                 {"current", "CURRENT", AS_YES},
                                                 {"description", "NOTE", AS_TEXT},
                                                 END};

static const CommandColumn disk_columns[] = {{"disk", "DISK", AS_TEXT},
                                             {"kind", "KIND", AS_TEXT},
                                             {"size", "SIZE", AS_BYTES},
                                             {"format", "FORMAT", AS_TEXT},
                                             {"bus", "BUS", AS_TEXT},
                                             {"where", "WHERE", AS_TEXT},
                                             END};

static const CommandColumn cluster_guest_columns[] = {
    {"id", "ID", AS_TEXT},       {"name", "NAME", AS_TEXT}, {"node", "NODE", AS_TEXT},
    {"state", "STATE", AS_TEXT}, {"tags", "TAGS", AS_TEXT}, END};

static const CommandColumn ha_columns[] = {{"id", "ID", AS_TEXT},
                                           {"name", "NAME", AS_TEXT},
                                           {"node", "NODE", AS_TEXT},
                                           {"wanted", "TO RUN", AS_YES},
                                           {"priority", "PRIORITY", AS_TEXT},
                                           {"state", "STATE", AS_TEXT},
                                           {"reason", "WHY", AS_TEXT},
                                           END};

static const CommandColumn cluster_node_columns[] = {{"name", "NODE", AS_TEXT},
                                                     {"number", "ID", AS_TEXT},
                                                     {"member", "SEEN", AS_YES},
                                                     {"cpus", "CPUS", AS_TEXT},
                                                     {"memory", "MEMORY", AS_BYTES},
                                                     {"kvm", "KVM", AS_YES},
                                                     {"agent", "AGENT", AS_TEXT},
                                                     {"addresses", "ADDRESSES", AS_TEXT},
                                                     END};

static const CommandColumn task_columns[] = {
    {"id", "TASK", AS_TEXT},       {"method", "METHOD", AS_TEXT},
    {"object", "OBJECT", AS_TEXT}, {"name", "NAME", AS_TEXT},
    {"owner", "OWNER", AS_TEXT},   {"state", "STATE", AS_TEXT},
    {"progress", "%", AS_PERCENT}, {"created", "CREATED", AS_WHEN},
    {"error", "ERROR", AS_TEXT},   END};

static const CommandColumn image_columns[] = {{"name", "IMAGE", AS_TEXT},
                                              {"content", "FOR", AS_TEXT},
                                              {"about", "ABOUT", AS_TEXT},
                                              {"url", "URL", AS_TEXT},
                                              {NULL, NULL, AS_TEXT}};
static const CommandColumn kind_columns[] = {{"kind", "KIND", AS_TEXT},
                                             {"format", "FORMAT", AS_TEXT},
                                             {"stopped", "GUEST OFF", AS_TEXT},
                                             {"running", "GUEST RUNS", AS_TEXT},
                                             {NULL, NULL, AS_TEXT}};
static const CommandColumn volume_columns[] = {
    {"volume", "VOLUME", AS_TEXT},     {"size", "SIZE", AS_BYTES},
    {"allocation", "TAKES", AS_BYTES}, {"owner", "OF", AS_TEXT},
    {"orphan", "ORPHAN", AS_YES},      {"users", "NEEDED BY", AS_TEXT},
    {"node", "NODE", AS_TEXT},         {NULL, NULL, AS_TEXT}};
static const CommandColumn storage_columns[] = {
    {"id", "STORAGE", AS_TEXT},  {"node", "NODE", AS_TEXT},     {"type", "TYPE", AS_TEXT},
    {"state", "STATE", AS_TEXT}, {"used", "USED", AS_BYTES},    {"total", "OF", AS_BYTES},
    {"path", "PATH", AS_TEXT},   {"reason", "REASON", AS_TEXT}, END};

static const CommandColumn backup_columns[] = {
    {"id", "BACKUP", AS_TEXT},       {"name", "NAME", AS_TEXT},
    {"size", "SIZE", AS_BYTES},      {"state", "STATE", AS_TEXT},
    {"checked", "CHECKED", AS_TEXT}, {"protected", "PROTECTED", AS_YES},
    {"storage", "STORAGE", AS_TEXT}, {"node", "NODE", AS_TEXT},
    {"notes", "NOTES", AS_TEXT},     END};

static const CommandColumn job_columns[] = {
    {"name", "JOB", AS_TEXT},        {"when", "WHEN", AS_TEXT},
    {"guests", "GUESTS", AS_TEXT},   {"keeps", "KEEPS", AS_TEXT},
    {"storage", "STORAGE", AS_TEXT}, {"next", "NEXT", AS_WHEN},
    {"last", "LAST", AS_WHEN},       {"state", "RESULT", AS_TEXT},
    {"error", "ERROR", AS_TEXT},     END};

static const CommandColumn uncovered_columns[] = {{"id", "GUEST", AS_TEXT},
                                                  {"name", "NAME", AS_TEXT},
                                                  {"node", "NODE", AS_TEXT},
                                                  {"tags", "TAGS", AS_TEXT},
                                                  END};

static const CommandColumn prune_columns[] = {{"id", "BACKUP", AS_TEXT},
                                              {"name", "NAME", AS_TEXT},
                                              {"kept", "STAYS", AS_YES},
                                              {"why", "WHY", AS_TEXT},
                                              END};

static const CommandColumn notify_columns[] = {{"name", "NAME", AS_TEXT},
                                               {"to", "TO", AS_TEXT},
                                               {"severity", "FROM", AS_TEXT},
                                               {"format", "FORMAT", AS_TEXT},
                                               END};

static const CommandColumn schedule_columns[] = {
    {"name", "SCHEDULE", AS_TEXT}, {"when", "WHEN", AS_TEXT},
    {"method", "STARTS", AS_TEXT}, {"node", "NODE", AS_TEXT},
    {"enabled", "ON", AS_YES},     {"next", "NEXT", AS_WHEN},
    {"last", "LAST", AS_WHEN},     {"state", "RESULT", AS_TEXT},
    {"error", "ERROR", AS_TEXT},   END};

static const CommandColumn link_columns[] = {{"id", "LINK", AS_TEXT},
                                             {"node", "NODE", AS_TEXT},
                                             {"type", "TYPE", AS_TEXT},
                                             {"state", "STATE", AS_TEXT},
                                             {"master", "MASTER", AS_TEXT},
                                             {"mac", "MAC", AS_TEXT},
                                             {"net_in", "IN/S", AS_RATE},
                                             {"net_out", "OUT/S", AS_RATE},
                                             {"addresses", "ADDRESSES", AS_TEXT},
                                             END};

static const CommandColumn event_columns[] = {{"time", "TIME", AS_WHEN},
                                              {"node", "NODE", AS_TEXT},
                                              {"severity", "SEVERITY", AS_TEXT},
                                              {"object", "OBJECT", AS_TEXT},
                                              {"who", "WHO", AS_TEXT},
                                              {"text", "TEXT", AS_TEXT},
                                              END};

static const CommandColumn alarm_columns[] = {
    {"since", "SINCE", AS_WHEN},   {"node", "NODE", AS_TEXT}, {"severity", "SEVERITY", AS_TEXT},
    {"object", "OBJECT", AS_TEXT}, {"text", "TEXT", AS_TEXT}, END};

static const CommandColumn need_columns[] = {
    {"path", "PATH", AS_TEXT}, {"users", "NEEDED BY", AS_TEXT}, END};

static const CommandColumn network_columns[] = {
    {"name", "NETWORK", AS_TEXT},    {"node", "NODE", AS_TEXT},
    {"family", "FAMILY", AS_TEXT},   {"method", "METHOD", AS_TEXT},
    {"options", "OPTIONS", AS_TEXT}, END};

static const CommandColumn pool_columns[] = {{"pool", "POOL", AS_TEXT},
                                             {"comment", "COMMENT", AS_TEXT},
                                             {"guests", "GUESTS", AS_TEXT},
                                             END};

static const CommandColumn role_columns[] = {
    {"who", "WHO", AS_TEXT}, {"role", "ROLE", AS_TEXT}, END};

static const CommandColumn token_columns[] = {
    {"user", "USER", AS_TEXT},       {"name", "TOKEN", AS_TEXT},      {"role", "ROLE", AS_TEXT},
    {"created", "CREATED", AS_WHEN}, {"expires", "EXPIRES", AS_WHEN}, END};

static const CommandColumn audit_columns[] = {
    {"time", "TIME", AS_WHEN},     {"node", "NODE", AS_TEXT},
    {"who", "WHO", AS_TEXT},       {"method", "METHOD", AS_TEXT},
    {"object", "OBJECT", AS_TEXT}, {"params", "PARAMETERS", AS_TEXT},
    {"result", "RESULT", AS_TEXT}, END};

static const WireParameter join_parameters[] = {
    {"node", WIRE_TYPE_STRINGS, true, 1, 31, .help = "the joining nodes, as SSH targets"},
    {"link0", WIRE_TYPE_STRING, false, 1, 253,
     .help = "the joining node's address on the first link; default: its address in the "
             "member's network"},
    {"link1", WIRE_TYPE_STRING, false, 1, 253,
     .help = "the joining node's address on the second link"},
    {"yes", WIRE_TYPE_BOOLEAN, false, .help = "do not ask for confirmation"},
    {.name = NULL}};

static const WireMethod join_method = {"cluster.add",
                                       WIRE_ROLE_ADMIN,
                                       false,
                                       true,
                                       join_parameters,
                                       "joins nodes to the cluster of the node that -H names",
                                       "node and cluster of each"};

#define YES                                                                                    \
    {                                                                                          \
        "yes", WIRE_TYPE_BOOLEAN, false, .help = "do not ask for confirmation"                 \
    }

static const WireParameter device_parameters[] = {
    {"act", WIRE_TYPE_STRING, true, .choices = "add|remove", .help = "add or remove"},
    {"host", WIRE_TYPE_STRING, true, 1, 253,
     .help = "the machine with corosync-qnetd, as an SSH target"},
    {"address", WIRE_TYPE_STRING, false, 1, 253,
     .help = "the device's address; default: its address in the nodes' networks"},
    {"algorithm", WIRE_TYPE_STRING, false, .choices = "ffsplit|lms",
     .help = "ffsplit (default): after a split, one half keeps quorum; lms: even the last node "
             "keeps quorum, but none may fail while the device is down"},
    YES,
    {.name = NULL}};

static const WireMethod device_method = {"cluster.device_add",
                                         WIRE_ROLE_ADMIN,
                                         false,
                                         true,
                                         device_parameters,
                                         "adds or removes a quorum device: an outside vote for "
                                         "a cluster with an even number of nodes",
                                         "cluster and device"};

static const WireParameter address_parameters[] = {
    {"node", WIRE_TYPE_STRING, true, 1, 63, .names = WIRE_NAMES_NODE,
     .help = "the node's name"},
    {"link", WIRE_TYPE_INTEGER, true, 0, 7, .help = "the number of the link"},
    {"address", WIRE_TYPE_STRING, true, 1, 253,
     .help = "the new address, which the machine must have already"},
    {"also", WIRE_TYPE_STRINGS, false, 1, 31,
     .help = "other nodes whose address on that link has changed, as NODE=ADDRESS,..."},
    YES,
    {.name = NULL}};

static const WireMethod address_method = {"cluster.address",
                                          WIRE_ROLE_ADMIN,
                                          false,
                                          true,
                                          address_parameters,
                                          "changes a node's address on a cluster link",
                                          "node, link and address"};

static const WireParameter cluster_link_parameters[] = {
    {"act", WIRE_TYPE_STRING, true, .choices = "add|remove", .help = "add or remove"},
    {"what", WIRE_TYPE_STRINGS, true, 1, 32,
     .help = "to add: NODE=ADDRESS of every node; to remove: the number of the link"},
    YES,
    {.name = NULL}};

static const WireMethod cluster_link_method = {
    "cluster.link_add",
    WIRE_ROLE_ADMIN,
    false,
    true,
    cluster_link_parameters,
    "adds a link between all nodes of the cluster, or removes one",
    "nothing"};

static const WireParameter rename_parameters[] = {
    {"name", WIRE_TYPE_STRING, true, 1, 32, .help = "the cluster's new name"},
    YES,
    {.name = NULL}};

static const WireMethod rename_method = {
    "cluster.rename",
    WIRE_ROLE_ADMIN,
    false,
    true,
    rename_parameters,
    "renames the cluster and restarts corosync on one node at a time",
    "cluster"};

static const WireParameter image_put_parameters[] = {
    {"file", WIRE_TYPE_STRING, true, 1, 4096,
     .help = "a local file whose extension matches its format: .qcow2, .img, .raw, .iso, "
             ".tar.xz, .tar.gz or .tar.zst"},
    {"storage", WIRE_TYPE_STRING, true, 1, 64, .names = WIRE_NAMES_STORAGE,
     .help = "the storage for the image"},
    {.name = NULL}};

static const WireMethod image_put_method = {
    "image.put",
    WIRE_ROLE_ADMIN,
    false,
    true,
    image_put_parameters,
    "uploads an image to a storage of the node; resumes if interrupted",
    "nothing"};

static const WireParameter rekey_parameters[] = {YES, {.name = NULL}};

static const WireMethod rekey_method = {
    "cluster.rekey",
    WIRE_ROLE_ADMIN,
    false,
    true,
    rekey_parameters,
    "replaces the cluster's key, so that copies of the old one no longer give access",
    "cluster"};

static const WireParameter console_settings_parameters[] = {
    {"act", WIRE_TYPE_STRINGS, true, 1, 2, .help = "show, edit, set FILE, or remove"},
    {.name = NULL}};

static const WireMethod console_settings_method = {
    "cluster.console_set",
    WIRE_ROLE_ADMIN,
    false,
    true,
    console_settings_parameters,
    "shows or sets the console's default appearance and keys for all users",
    "nothing"};

static const WireParameter migrate_parameters[] = {
    {"guests", WIRE_TYPE_STRINGS, true, 2, 256, .names = WIRE_NAMES_GUEST,
     .help = "the guests to migrate, followed by the target node"},
    {"live", WIRE_TYPE_BOOLEAN, false, .help = "migrate running VMs without stopping them"},
    {"offline", WIRE_TYPE_BOOLEAN, false, .help = "migrate stopped guests"},
    {"restart", WIRE_TYPE_BOOLEAN, false,
     .help = "stop the guests and start them on the target"},
    {"with_disks", WIRE_TYPE_BOOLEAN, false, .help = "copy disks that only this node has"},
    {"bandwidth", WIRE_TYPE_INTEGER, false, 1, 1048576,
     .help = "bandwidth limit in MiB/s; default: the cluster setting"},
    {"link", WIRE_TYPE_INTEGER, false, 0, 7,
     .help = "the cluster link to use, if it is up; default: the cluster setting"},
    {"storage", WIRE_TYPE_STRING, false, 1, 64, .names = WIRE_NAMES_STORAGE,
     .help = "the target storage for copied disks; default: the same paths"},
    {"plan", WIRE_TYPE_BOOLEAN, false,
     .help = "only show the plan: targets, modes, data to copy and obstacles"},
    {"yes", WIRE_TYPE_BOOLEAN, false, .help = "do not ask for confirmation"},
    {.name = NULL}};

static const WireMethod migrate_method = {
    "guest.migrate",
    WIRE_ROLE_OPERATOR,
    false,
    true,
    migrate_parameters,
    "migrates guests to another node of the cluster, given as the last argument",
    "each guest's task"};

static const WireParameter screenshot_parameters[] = {
    {"guest", WIRE_TYPE_GUEST, true, .help = "vm/100, 100 or the VM's name"},
    {"file", WIRE_TYPE_STRING, true, 1, 4096, .help = "the local file to write"},
    {.name = NULL}};

static const WireMethod screenshot_method = {"guest.screenshot",
                                             WIRE_ROLE_OPERATOR,
                                             false,
                                             true,
                                             screenshot_parameters,
                                             "saves what a VM's screen shows as a PNG file",
                                             "nothing"};

static const WireParameter edit_parameters[] = {
    {"guest", WIRE_TYPE_GUEST, true, .help = "vm/100, 100 or the guest's name"},
    {"yes", WIRE_TYPE_BOOLEAN, false,
     .help = "apply the changes without asking for confirmation"},
    {.name = NULL}};

static const WireMethod edit_method = {
    "guest.edit",
    WIRE_ROLE_ADMIN,
    true,
    true,
    edit_parameters,
    "opens a guest's libvirt XML or LXC configuration in your editor",
    "nothing"};

static const WireParameter notes_parameters[] = {
    {"guest", WIRE_TYPE_GUEST, true, .help = "vm/100, 100 or the guest's name"},
    {.name = NULL}};

static const WireMethod notes_method = {
    "guest.show",
    WIRE_ROLE_OPERATOR,
    false,
    true,
    notes_parameters,
    "opens a guest's notes in your editor; never overwrites a concurrent change",
    "nothing"};

#define DRAIN_NODE                                                                             \
    {                                                                                          \
        "node", WIRE_TYPE_STRING, true, 1, 63,                                                 \
            .names = WIRE_NAMES_NODE,                                                          \
            .help = "a node in the cluster that you connect to with -H"                        \
    }
#define DRAIN_OPTIONS                                                                           \
    {"parallel", WIRE_TYPE_INTEGER,                                                             \
     false,      1,                                                                             \
     8,          .help = "how many guests migrate at once; default: the cluster setting"},      \
        {"order", WIRE_TYPE_STRING, false, .choices = "as-listed|small-first|large-first",      \
         .help = "which guests go first, by memory and disks to copy; default: the cluster "    \
                 "setting"},                                                                    \
        {"with_disks", WIRE_TYPE_BOOLEAN, false, .help = "copy disks that only one node has"},  \
        {"storage",                                                                             \
         WIRE_TYPE_STRING,                                                                      \
         false,                                                                                 \
         1,                                                                                     \
         64,                                                                                    \
         .names = WIRE_NAMES_STORAGE,                                                           \
         .help = "the target storage for copied disks; default: the same paths"},               \
        {"bandwidth",                                                                           \
         WIRE_TYPE_INTEGER,                                                                     \
         false,                                                                                 \
         1,                                                                                     \
         1048576,                                                                               \
         .help = "bandwidth limit per migration in MiB/s; default: the cluster setting"},       \
        {"link", WIRE_TYPE_INTEGER,                                                             \
         false,  0,                                                                             \
         7,      .help = "the cluster link to use, if it is up; default: the cluster setting"}, \
        {"skip", WIRE_TYPE_BOOLEAN, false,                                                      \
         .help = "skip guests that cannot migrate; otherwise they block all the others"},       \
        {"plan", WIRE_TYPE_BOOLEAN, false,                                                      \
         .help = "only show where each guest would go, how long it takes, and all obstacles"},  \
        YES,                                                                                    \
    {                                                                                           \
        .name = NULL                                                                            \
    }

static const WireParameter drain_parameters[] = {
    DRAIN_NODE,
    {"targets", WIRE_TYPE_STRINGS, false, 1, 31, .names = WIRE_NAMES_NODE,
     .help = "the nodes that may receive guests; default: all other members"},
    DRAIN_OPTIONS};

static const WireMethod drain_method = {
    "node.drain", WIRE_ROLE_OPERATOR, true,
    true,         drain_parameters,   "migrates all guests of a node to other cluster members",
    "the task"};

static const WireParameter undrain_parameters[] = {DRAIN_NODE, DRAIN_OPTIONS};

static const WireMethod undrain_method = {
    "node.undrain", WIRE_ROLE_OPERATOR, true,
    true,           undrain_parameters, "brings back the guests that node drain migrated away",
    "the task"};

static const WireParameter network_parameters[] = {
    {"network", WIRE_TYPE_STRING, true, 1, 64, .help = "the network's name, e.g. vmbr0"},
    {"options", WIRE_TYPE_STRINGS, true, 1, 64,
     .help = "OPTION=VALUE as in interfaces(5); OPTION= removes an option; a repeated option "
             "gets one line per value"},
    {"family", WIRE_TYPE_STRING, false, .choices = "inet|inet6",
     .help = "which iface stanza, if the network has two"},
    {"yes", WIRE_TYPE_BOOLEAN, false,
     .help = "do not ask; keep the change if the node is still reachable"},
    {.name = NULL}};

static const WireParameter network_add_parameters[] = {
    {"network", WIRE_TYPE_STRING, true, 1, 64,
     .help = "the network's name, e.g. vmbr1, vmbr0.20, bond0"},
    {"options", WIRE_TYPE_STRINGS, true, 1, 64,
     .help = "OPTION=VALUE as in interfaces(5): bridge-ports=none, bond-slaves=\"eno2 eno3\", "
             "vlan-raw-device=vmbr0, address=192.0.2.1/24; also method=dhcp"},
    {"family", WIRE_TYPE_STRING, false, .choices = "inet|inet6",
     .help = "the address family; default: inet6 for an IPv6 address"},
    {"yes", WIRE_TYPE_BOOLEAN, false,
     .help = "do not ask; keep the change if the node is still reachable"},
    {.name = NULL}};

static const WireMethod network_add_method = {
    "network.add",
    WIRE_ROLE_ADMIN,
    true,
    true,
    network_add_parameters,
    "creates a bridge, bond, VLAN or other network; reverted unless confirmed",
    "node and network"};

static const WireParameter network_bridge_parameters[] = {
    {"network", WIRE_TYPE_STRING, true, 1, 15, .help = "the NIC, bond or VLAN, e.g. eth0"},
    {"name", WIRE_TYPE_STRING, false, 1, 15,
     .help = "the new bridge's name; default: vmbr0, or the next free one"},
    {"yes", WIRE_TYPE_BOOLEAN, false,
     .help = "do not ask; keep the change if the node is still reachable"},
    {.name = NULL}};

static const WireMethod network_bridge_method = {
    "network.bridge",
    WIRE_ROLE_ADMIN,
    true,
    true,
    network_bridge_parameters,
    "turns a NIC into a bridge for guests, with its addresses; reverted unless confirmed",
    "node and network"};

static const WireParameter network_remove_parameters[] = {
    {"network", WIRE_TYPE_STRING, true, 1, 64, .help = "the network's name"},
    {"yes", WIRE_TYPE_BOOLEAN, false,
     .help = "do not ask; keep the change if the node is still reachable"},
    {.name = NULL}};

static const WireMethod network_remove_method = {
    "network.remove",
    WIRE_ROLE_ADMIN,
    true,
    true,
    network_remove_parameters,
    "removes a network that nothing is attached to; reverted unless confirmed",
    "node and network"};

static const WireMethod network_method = {
    "network.set",
    WIRE_ROLE_ADMIN,
    true,
    true,
    network_parameters,
    "changes a node's network; reverted unless confirmed over the new network",
    "node and network"};

static const Command commands[] = {
    {"node", "ls", COMMAND_LIST, "node.list", "nodes", node_columns, OBJECT_NODE,
     "lists the nodes"},
    {"node", "show", COMMAND_SHOW, "node.show", NULL, NULL, OBJECT_NODE, NULL},
    {"node", "history", COMMAND_SHOW, "node.history", NULL, NULL, OBJECT_NODE, NULL},
    {"node", "syslog", COMMAND_LINES, "node.syslog", "lines", NULL, OBJECT_NODE, NULL},
    {"node", "setup", COMMAND_SHOW, "node.setup", NULL, NULL, OBJECT_NODE, NULL},
    {"node", "keys", COMMAND_SHOW, "node.keys", NULL, NULL, OBJECT_NODE, NULL},
    {"node", "zones", COMMAND_SHOW, "node.zones", NULL, NULL, OBJECT_NODE, NULL},
    {"node", "drain", COMMAND_NODE_DRAIN, "node.drain", NULL, NULL, OBJECT_NODE, NULL,
     &drain_method},
    {"node", "undrain", COMMAND_NODE_DRAIN, "node.undrain", NULL, NULL, OBJECT_NODE, NULL,
     &undrain_method},
    {"guest", "ls", COMMAND_LIST, "guest.list", "guests", guest_columns, OBJECT_GUEST,
     "lists the guests"},
    {"guest", "show", COMMAND_SHOW, "guest.show", NULL, NULL, OBJECT_GUEST, NULL},
    {"guest", "definition", COMMAND_TEXT, "guest.definition", "text", NULL, OBJECT_GUEST, NULL},
    {"guest", "snapshots", COMMAND_LIST, "guest.snapshots", "snapshots", snapshot_columns,
     OBJECT_EVENT, NULL},
    {"guest", "disks", COMMAND_LIST, "guest.disks", "disks", disk_columns, OBJECT_EVENT, NULL},
    {"guest", "media", COMMAND_SHOW, "guest.media", NULL, NULL, OBJECT_GUEST, NULL},
    {"guest", "fields", COMMAND_SHOW, "guest.fields", NULL, NULL, OBJECT_GUEST, NULL},
    {"guest", "display", COMMAND_DISPLAY, "guest.display", NULL, NULL, OBJECT_GUEST,
     "opens a VM's screen in a VNC viewer of this machine"},
    {"guest", "console", COMMAND_CONSOLE, "guest.console", NULL, NULL, OBJECT_GUEST, NULL},
    {"guest", "shell", COMMAND_CONSOLE, "guest.shell", NULL, NULL, OBJECT_GUEST, NULL},
    {"guest", "exec", COMMAND_EXEC, "guest.exec", NULL, NULL, OBJECT_GUEST, NULL},
    {"guest", "migrate", COMMAND_GUEST_MIGRATE, NULL, NULL, NULL, OBJECT_GUEST, NULL,
     &migrate_method},
    {"guest", "recover", COMMAND_GUEST_RECOVER, "guest.recover", NULL, NULL, OBJECT_NODE, NULL},
    {"guest", "removal", COMMAND_SHOW, "guest.removal", NULL, NULL, OBJECT_GUEST, NULL},
    {"guest", "view", COMMAND_VIEW, "guest.display", NULL, NULL, OBJECT_GUEST,
     "shows a VM's screen in this terminal, with its keyboard; Ctrl-] leaves"},
    {"guest", "screenshot", COMMAND_SCREENSHOT, "guest.screenshot", NULL, NULL, OBJECT_GUEST,
     NULL, &screenshot_method},
    {"guest", "edit", COMMAND_GUEST_EDIT, "guest.define", NULL, NULL, OBJECT_GUEST, NULL,
     &edit_method},
    {"guest", "notes", COMMAND_GUEST_NOTES, NULL, NULL, NULL, OBJECT_GUEST, NULL,
     &notes_method},
    {"guest", "set", COMMAND_GUEST_SET, NULL, NULL, NULL, OBJECT_GUEST, NULL},
    {"pool", "ls", COMMAND_SAME, "pool.list", "pools", pool_columns, OBJECT_EVENT, NULL},
    {"task", "ls", COMMAND_LIST, "task.list", "tasks", task_columns, OBJECT_TASK, NULL},
    {"task", "show", COMMAND_SHOW, "task.show", NULL, NULL, OBJECT_TASK, NULL},
    {"task", "log", COMMAND_LOG, "task.log", NULL, NULL, OBJECT_TASK,
     "prints a task's log; -f follows it to its end"},
    {"task", "wait", COMMAND_SHOW, "task.wait", NULL, NULL, OBJECT_TASK, NULL},
    {"image", "ls", COMMAND_SAME, "image.list", "images", image_columns, OBJECT_EVENT, NULL},
    {"image", "put", COMMAND_IMAGE_PUT, NULL, NULL, NULL, OBJECT_EVENT, NULL,
     &image_put_method},
    {"storage", "kinds", COMMAND_SAME, "storage.kinds", "kinds", kind_columns, OBJECT_STORAGE,
     NULL},
    {"storage", "ls", COMMAND_LIST, "storage.list", "storages", storage_columns, OBJECT_STORAGE,
     NULL},
    {"storage", "scan", COMMAND_SHOW, "storage.scan", NULL, NULL, OBJECT_STORAGE, NULL},
    {"storage", "show", COMMAND_SHOW, "storage.show", NULL, NULL, OBJECT_STORAGE, NULL},
    {"volume", "ls", COMMAND_SHARED, "volume.list", "volumes", volume_columns, OBJECT_EVENT,
     NULL},
    {"backup", "ls", COMMAND_SHARED, "backup.list", "backups", backup_columns, OBJECT_EVENT,
     NULL},
    {"backup", "jobs", COMMAND_SAME, "backup.jobs", "jobs", job_columns, OBJECT_EVENT, NULL},
    {"backup", "uncovered", COMMAND_SAME, "backup.jobs", "uncovered", uncovered_columns,
     OBJECT_GUEST, "lists the guests that no backup job covers"},
    {"backup", "restore-settings", COMMAND_TEXT, "backup.restore_settings", "report", NULL,
     OBJECT_EVENT, NULL},
    {"backup", "prune", COMMAND_LIST, "backup.prune", "backups", prune_columns, OBJECT_EVENT,
     NULL},
    {"notify", "ls", COMMAND_SAME, "notify.list", "targets", notify_columns, OBJECT_EVENT,
     NULL},
    {"schedule", "ls", COMMAND_SAME, "schedule.list", "schedules", schedule_columns,
     OBJECT_EVENT, NULL},
    {"link", "ls", COMMAND_LIST, "link.list", "links", link_columns, OBJECT_LINK, NULL},
    {"network", "ls", COMMAND_LIST, "network.list", "networks", network_columns, OBJECT_NODE,
     "lists the networks that /etc/network/interfaces describes"},
    {"network", "add", COMMAND_NETWORK_SET, "network.add", NULL, NULL, OBJECT_NODE, NULL,
     &network_add_method},
    {"network", "bridge", COMMAND_NETWORK_SET, "network.bridge", NULL, NULL, OBJECT_NODE, NULL,
     &network_bridge_method},
    {"network", "remove", COMMAND_NETWORK_SET, "network.remove", NULL, NULL, OBJECT_NODE, NULL,
     &network_remove_method},
    {"network", "set", COMMAND_NETWORK_SET, "network.set", NULL, NULL, OBJECT_NODE, NULL,
     &network_method},
    {"cluster", "status", COMMAND_CLUSTER_STATUS, "cluster.status", NULL, NULL, OBJECT_NODE,
     "shows the cluster: nodes, votes, links, and any problems with their remedies"},
    {"cluster", "guests", COMMAND_SAME, "cluster.guests", "guests", cluster_guest_columns,
     OBJECT_GUEST, NULL},
    {"cluster", "nodes", COMMAND_SAME, "cluster.nodes", "nodes", cluster_node_columns,
     OBJECT_NODE, NULL},
    {"cluster", "needs", COMMAND_SAME, "cluster.needs", "needs", need_columns, OBJECT_GUEST,
     NULL},
    {"cluster", "settings", COMMAND_CLUSTER_SETTINGS, "cluster.settings_set", NULL, NULL,
     OBJECT_NODE, "shows the cluster-wide settings, or sets SETTING=VALUE"},
    {"cluster", "console-settings", COMMAND_CONSOLE_SETTINGS, NULL, NULL, NULL, OBJECT_NODE,
     NULL, &console_settings_method},
    {"cluster", "join", COMMAND_CLUSTER_JOIN, NULL, NULL, NULL, OBJECT_NODE, NULL,
     &join_method},
    {"cluster", "device", COMMAND_CLUSTER_DEVICE, NULL, NULL, NULL, OBJECT_NODE, NULL,
     &device_method},
    {"cluster", "link", COMMAND_CLUSTER_LINK, NULL, NULL, NULL, OBJECT_NODE, NULL,
     &cluster_link_method},
    {"cluster", "address", COMMAND_CLUSTER_ADDRESS, NULL, NULL, NULL, OBJECT_NODE, NULL,
     &address_method},
    {"cluster", "rename", COMMAND_CLUSTER_RENAME, NULL, NULL, NULL, OBJECT_NODE, NULL,
     &rename_method},
    {"cluster", "rekey", COMMAND_CLUSTER_REKEY, NULL, NULL, NULL, OBJECT_NODE, NULL,
     &rekey_method},
    {"cluster", "remove", COMMAND_CLUSTER_REMOVE, "cluster.remove", NULL, NULL, OBJECT_NODE,
     NULL},
    {"ha", "ls", COMMAND_SAME, "ha.list", "guests", ha_columns, OBJECT_GUEST, NULL},
    {"event", "ls", COMMAND_LIST, "event.list", "events", event_columns, OBJECT_EVENT, NULL},
    {"event", "watch", COMMAND_EVENTS, "watch.open", NULL, event_columns, OBJECT_EVENT,
     "prints events as they happen, until interrupted"},
    {"alarm", "ls", COMMAND_LIST, "alarm.list", "alarms", alarm_columns, OBJECT_ALARM, NULL},
    {"token", "ls", COMMAND_SAME, "token.list", "tokens", token_columns, OBJECT_EVENT, NULL},
    {"role", "ls", COMMAND_SAME, "role.list", "roles", role_columns, OBJECT_EVENT, NULL},
    {"audit", "ls", COMMAND_AUDIT, "audit.list", "entries", audit_columns, OBJECT_EVENT, NULL},
    {"api", NULL, COMMAND_API, NULL, NULL, NULL, OBJECT_NODE,
     "calls METHOD with the parameters of a JSON object, and prints the result"},
    {"whoami", NULL, COMMAND_WHOAMI, NULL, NULL, NULL, OBJECT_NODE,
     "prints who you are to the agent, and your role"},
    {NULL, NULL, COMMAND_ACT, NULL, NULL, NULL, OBJECT_NODE, NULL}};

static gboolean is_written(const char *noun, const char *verb)
{
    for (const Command *c = commands; c->noun; c++)
        if (strcmp(c->noun, noun) == 0 && g_strcmp0(c->verb, verb) == 0)
            return TRUE;
    return FALSE;
}

/* A method whose row says that it is a command needs no row here. */
static void add_plain_commands(GArray *table, const char *noun)
{
    for (const WireMethod *method = wire_methods(); method->name; method++) {
        g_auto(GStrv) halves = g_strsplit(method->name, ".", 2);
        g_autofree char *verb = g_strdelimit(g_strdup(halves[1] ? halves[1] : ""), "_", '-');
        if (!method->command || strcmp(halves[0], noun) != 0 || is_written(noun, verb))
            continue;
        const Command command = {noun, g_intern_string(verb), COMMAND_ACT, method->name};
        g_array_append_val(table, command);
    }
}

/* To people, a guest's words and its hardware are one thing to set. */
static const WireMethod *join_set_methods(void)
{
    static const WireParameter yes = {"yes", WIRE_TYPE_BOOLEAN, false,
                                      .help = "do not ask before hardware changes"};
    static WireMethod both;
    GArray *rows = g_array_new(TRUE, FALSE, sizeof(WireParameter));
    both = *wire_method_find("guest.set");
    for (const WireParameter *row = both.parameters; row->name; row++)
        g_array_append_val(rows, *row);
    for (const WireParameter *row = wire_method_find("guest.configure")->parameters; row->name;
         row++)
        if (!wire_parameter_find(&both, row->name))
            g_array_append_val(rows, *row);
    g_array_append_val(rows, yes);
    both.parameters = (gpointer)g_array_free(rows, FALSE);
    both.help = "sets tags, notes and pool, and for admins hardware, network and log-in";
    return &both;
}

static gpointer make_table(gpointer unused)
{
    GArray *table = g_array_new(TRUE, FALSE, sizeof(Command));
    for (const Command *c = commands; c->noun; c++) {
        Command command = *c;
        if (command.kind == COMMAND_GUEST_SET)
            command.own = join_set_methods();
        g_array_append_val(table, command);
        if (!c[1].noun || strcmp(c[1].noun, c->noun) != 0)
            add_plain_commands(table, c->noun);
    }
    return g_array_free(table, FALSE);
}

const Command *command_table(void)
{
    static GOnce once = G_ONCE_INIT;
    return g_once(&once, make_table, NULL);
}

const WireMethod *command_method(const Command *command)
{
    if (command->own)
        return command->own;
    return command->method ? wire_method_find(command->method) : NULL;
}

const Command *command_find(const char *noun, const char *verb)
{
    for (const Command *c = command_table(); c->noun; c++)
        if (strcmp(c->noun, noun) == 0 && (!c->verb || (verb && strcmp(c->verb, verb) == 0)))
            return c;
    return NULL;
}
