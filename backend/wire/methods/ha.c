/* Methods: high availability, and the choice of a node for a guest. */
#include "backend/wire/methods/table.h"

#define WORDS                                                                                  \
    {"comment", WIRE_TYPE_STRING, false, 0, 4096, .help = "a free-text comment"},              \
    {                                                                                          \
        "stated", WIRE_TYPE_STRINGS, false, 0, 8,                                              \
            .help = "for Proxmox's API: the settings to report even when they have their "     \
                    "default value"                                                            \
    }

static const WireParameter add_parameters[] = {
    GUEST,
    {"priority", WIRE_TYPE_INTEGER, false, -1000, 1000,
     .help = "after a node fails, higher priorities start first" BY_DEFAULT("0")},
    {"restarts", WIRE_TYPE_INTEGER, false, 0, 100,
     .help = "how many times to retry a failed start on the same node" BY_DEFAULT("1")},
    {"moves", WIRE_TYPE_INTEGER, false, 0, 100,
     .help = "how many times to try another node after that" BY_DEFAULT("1")},
    WORDS,
    END_OF_PARAMETERS};

static const WireParameter set_parameters[] = {
    GUEST,
    {"state", WIRE_TYPE_STRING, false, .choices = "started|stopped",
     .help = "the requested state; stopped shuts the guest down"},
    {"priority", WIRE_TYPE_INTEGER, false, -1000, 1000,
     .help = "after a node fails, higher priorities start first"},
    {"restarts", WIRE_TYPE_INTEGER, false, 0, 100,
     .help = "how many times to retry a failed start on the same node"},
    {"moves", WIRE_TYPE_INTEGER, false, 0, 100,
     .help = "how many times to try another node after that"},
    WORDS,
    END_OF_PARAMETERS};

static const WireParameter leave_parameters[] = {
    {"how", WIRE_TYPE_STRING, true, .choices = "reboot|shutdown|stay|prepare|cluster",
     .help = "what the node is about to do; prepare: migrate the guests first, if ha_shutdown "
             "says so; cluster: all nodes shut down; stay: withdraw the announcement"},
    END_OF_PARAMETERS};

static const WireParameter place_parameters[] = {
    {"from", WIRE_TYPE_STRING, true, 1, 63, .names = WIRE_NAMES_NODE,
     .help = "the node that the guests leave, or that was lost"},
    {"guests", WIRE_TYPE_STRINGS, true, 1, 65536, .help = "the guests' ids, e.g. vm/100"},
    {"targets", WIRE_TYPE_STRINGS, false, 1, 31,
     .help = "the nodes that may receive guests" BY_DEFAULT("all that are not in maintenance")},
    {"places", WIRE_TYPE_STRINGS, false, 1, 4096,
     .help = "targets for specific guests, e.g. vm/100=node2"},
    {"timeout", WIRE_TYPE_INTEGER, false, 1, 50, .unit = "s",
     .help = "how long to wait for each node's answer" BY_DEFAULT("30")},
    END_OF_PARAMETERS};

static const WireParameter place_new_parameters[] = {
    {"type", WIRE_TYPE_STRING, false, .choices = "vm|ct",
     .help = "the guest's type" BY_DEFAULT("vm")},
    {"memory", WIRE_TYPE_BYTES, false, 0, G_GINT64_CONSTANT(1) << 50,
     .syntax = WIRE_SYNTAX_MEMORY_MIB, .help = "the guest's memory size"},
    {"storage", WIRE_TYPE_STRING, false, 1, 64, .help = "the storage for its disks"},
    {"bridge", WIRE_TYPE_STRING, false, 1, 64, .help = "the bridge for its NIC"},
    {"image", WIRE_TYPE_STRING, false, 1, 1024, .help = "the disk image that it is made from"},
    {"iso", WIRE_TYPE_STRING, false, 1, 1024, .help = "the ISO image for its CD drive"},
    {"template", WIRE_TYPE_STRING, false, 1, 1024, .help = "the template that it is made from"},
    {"vlan", WIRE_TYPE_INTEGER, false, 1, 4094, .help = "its NIC's VLAN tag"},
    {"here", WIRE_TYPE_BOOLEAN, false,
     .help = "choose no node, and return this node's obstacles for its NIC"},
    END_OF_PARAMETERS};

static const WireParameter freeze_parameters[] = {
    {"minutes", WIRE_TYPE_INTEGER, false, 1, 720,
     .help = "minutes until the freeze ends automatically" BY_DEFAULT("30")},
    {"reason", WIRE_TYPE_STRING, false, 1, 200, .help = "the reason, shown in the alarm"},
    END_OF_PARAMETERS};

#define RULE_NAME ROW("name", WIRE_TYPE_STRING, true, 1, 64, .help = "the rule's name")
#define RULE_GUESTS(needed)                                                                    \
    ROW("guests", WIRE_TYPE_STRINGS, needed, 0, 2048, .names = WIRE_NAMES_GUEST,               \
        .help = "the guests, on any node")
#define RULE_NODES(...)                                                                        \
    ROW("nodes", WIRE_TYPE_STRINGS, false, 1, 32,                                              \
        .help = "the nodes; a priority may follow each, and the highest wins: node1:2,node2",  \
        __VA_ARGS__)
#define RULE_FAILBACK(...)                                                                     \
    ROW("failback", WIRE_TYPE_BOOLEAN, false,                                                  \
        .help = "migrate guests back when a better node returns" BY_DEFAULT("yes"),            \
        __VA_ARGS__)

#define RULE_COMMENT                                                                           \
    ROW("comment", WIRE_TYPE_STRING, false, 0, 1024, .help = "a note about the rule")

static const WireParameter rule_add_parameters[] = {
    {"name", WIRE_TYPE_STRING, true, 1, 64, .label = "Name", .help = "the rule's name"},
    {"kind", WIRE_TYPE_STRING, true, .choices = "prefer|require|together|apart",
     .help = "prefer or require nodes; keep the guests on the same node, or on separate nodes"},
    RULE_GUESTS(true),
    RULE_NODES(.when = "kind=prefer|require"),
    RULE_FAILBACK(.when = "kind=prefer|require", .initial = "true"),
    RULE_COMMENT,
    END_OF_PARAMETERS};

static const WireParameter rule_set_parameters[] = {
    RULE_NAME,
    RULE_GUESTS(false),
    RULE_NODES(),
    RULE_FAILBACK(),
    RULE_COMMENT,
    {"kind", WIRE_TYPE_STRING, false, .choices = "prefer|require|together|apart",
     .help = "the new kind: prefer and require are interchangeable, as are together and apart"},
    {"join", WIRE_TYPE_STRINGS, false, 0, 2048, .names = WIRE_NAMES_GUEST,
     .help = "guests to add to the rule"},
    {"leave", WIRE_TYPE_STRINGS, false, 0, 2048, .names = WIRE_NAMES_GUEST,
     .help = "guests to remove from the rule"},
    END_OF_PARAMETERS};

#define WITH_DISKS                                                                             \
    ROW("with_disks", WIRE_TYPE_BOOLEAN, false,                                                \
        .help = "also move guests whose disks must be copied")
#define MIGRATING                                                                              \
    WITH_DISKS,                                                                                \
        ROW("bandwidth", WIRE_TYPE_INTEGER, false, 1, 1048576,                                 \
            .help =                                                                            \
                "bandwidth limit per migration in MiB/s" BY_DEFAULT("the cluster setting")),   \
        ROW("plan", WIRE_TYPE_BOOLEAN, false,                                                  \
            .help = "only show the migrations and their obstacles"),                           \
        DROP_SNAPSHOTS("", )
#define BALANCING                                                                              \
    ROW("by", WIRE_TYPE_STRING, false, .choices = "memory|cpu",                                \
        .help =                                                                                \
            "even out the running guests' memory sizes, or their present CPU use" BY_DEFAULT(  \
                "memory")),                                                                    \
        ROW("tolerance", WIRE_TYPE_INTEGER, false, 0, 100,                                     \
            .help = "how many percentage points the nodes may differ by" BY_DEFAULT("10")),    \
        ROW("limit", WIRE_TYPE_INTEGER, false, 1, 200,                                         \
            .help = "the maximum number of migrations" BY_DEFAULT("50")),                      \
        ROW("live_only", WIRE_TYPE_BOOLEAN, false,                                             \
            .help = "leave running containers alone, since a migration restarts them"),        \
        ROW("except", WIRE_TYPE_STRINGS, false, 0, 4096, .names = WIRE_NAMES_GUEST,            \
            .help = "guests that stay where they are"),                                        \
        ROW("above", WIRE_TYPE_INTEGER, false, 1, 100, .unit = "%",                            \
            .help = "only relieve nodes whose load is above this, for CPU on average over 15 " \
                    "minutes" BY_DEFAULT("even out any load"))

static const WireParameter moves_parameters[] = {
    {"aim", WIRE_TYPE_STRING, false, .choices = "balance|mend|group",
     .help = "plan for cluster.balance, rule.mend or rule.move" BY_DEFAULT("balance")},
    {"name", WIRE_TYPE_STRING, false, 1, 64, .help = "the rule whose group moves"},
    {"node", WIRE_TYPE_STRING, false, 1, 63, .names = WIRE_NAMES_NODE,
     .help = "the group's target node"},
    BALANCING,
    WITH_DISKS,
    {"to_run", WIRE_TYPE_BOOLEAN, false,
     .help = "refuse during a freeze, and while other migrations are under way"},
    END_OF_PARAMETERS};

FIELDS(ha_fields, FIELD("id", STRING, "the guest, as vm/100", "ID"),
       FIELD("name", STRING, "its name", "NAME"), FIELD("node", STRING, "its node", "NODE"),
       FIELD("wanted", BOOLEAN, "it should run", "TO RUN"),
       FIELD("priority", INTEGER, "its rank in a failover", "PRIORITY"),
       FIELD("state", STRING, "protected, unprotected, recovering, failed or unknown", "STATE"),
       FIELD("reason", STRING, "why it is in that state", "WHY"));

FIELDS(watchdog_fields, FIELD("node", TEXT, "the node that answers", "NODE"),
       FIELD("device", STRING, "the watchdog's path", "WATCHDOG"),
       FIELD("identity", STRING, "its driver's name for it", "IDENTITY"),
       FIELD("state", TEXT, "armed; ready, while the node has no HA guests; failed or missing",
             "STATE"),
       FIELD("punctual", BOOLEAN, "it is known to reset the node before a failover",
             "PUNCTUAL"),
       FIELD("problem", STRING, "why it cannot be used", "PROBLEM"));

FIELDS(rule_fields, FIELD("name", STRING, "its name", "RULE"),
       FIELD("kind", STRING, "its kind", "KIND"),
       FIELD("names", STRINGS, "its guests' names", "GUESTS"),
       FIELD("nodes", STRINGS, "its nodes", "NODES"),
       FIELD("failback", BOOLEAN, "guests return to a better node", "FAILBACK"),
       FIELD("state", STRING, "kept, broken or elsewhere", "STATE"),
       FIELD("reason", STRING, "why it is in that state", "WHY"),
       FIELD("guests", JSON, "its guests"));

FIELDS(node_loss_fields, FIELD("node", STRING, "the node that fails", "NODE"),
       FIELD("borne", TEXT, "yes, no, or partly: guests without high availability stay down",
             "CAN BE BORNE"),
       FIELD("reason", TEXT, "what would happen", "WHAT WOULD HAPPEN"));

FIELDS(maintenance_fields, FIELD("node", STRING, "a node in maintenance mode"),
       FIELD("since", INTEGER, "when that began", NULL, AS_WHEN),
       FIELD("by", STRING, "who began it"));

const WireMethod wire_methods_ha[] = {
    READ_STORE(
        "cluster.moves", moves_parameters,
        "plans the migrations that would balance the cluster, satisfy its rules or move a "
        "group",
        "the plan",
        RETURNS(
            FIELD("moves", JSON,
                  "in order, each with id, name, from, node (absent if the guest should move "
                  "but cannot), restarts and reason"),
            FIELD("nodes", JSON, "for a balance: their load in percent before and after"),
            FIELD("even", JSON, "for a balance: whether the result is within the tolerance"),
            FIELD("note", STRING,
                  "with above: why nothing moves, or a node stays overloaded"))),
    {"node.load", PEER, false, false, NULL,
     "the CPU load of this node's running guests in the last 15 minutes",
     "guests, each with id, and least and most in thousandths of a CPU"},
    TASK_ROW("cluster.balance", OPERATOR, PARAMETERS(BALANCING, MIGRATING),
             "evens out the nodes' load with the fewest migrations, without breaking rules",
             .cluster_wide = true),
    READ_STORE("rule.list", NULL, "the placement rules, and whether each is satisfied now",
               "rules, each with name, kind, guests, their names, nodes, failback, state "
               "(kept, broken, or elsewhere than on the best node) and reason",
               LISTS({"rules", "rule", rule_fields})),
    STORED_COMMAND("rule.add", ADMIN, rule_add_parameters,
                   "adds a rule for where guests run, and migrates those that break it",
                   "an empty object"),
    STORED_COMMAND("rule.set", ADMIN, rule_set_parameters,
                   "changes a rule's guests, nodes or failback", "an empty object"),
    STORED_COMMAND("rule.remove", ADMIN, PARAMETERS(RULE_NAME),
                   "removes a rule; its guests stay where they are", "an empty object"),
    TASK_ROW("rule.mend", OPERATOR, PARAMETERS(MIGRATING),
             "migrates the guests that break a rule or should fail back, without waiting for "
             "the cluster to do so",
             .cluster_wide = true),
    TASK_ROW("rule.move", OPERATOR, PARAMETERS(RULE_NAME, TARGET_NODE, MIGRATING),
             "migrates all guests that a rule keeps together", .cluster_wide = true),
    STORED("ha.freeze", ADMIN, freeze_parameters,
           "suspends failover for network maintenance: no guest is stopped or moved while the "
           "network is down",
           "the members below, when every node has confirmed",
           RETURNS(FIELD("since", INTEGER, "its beginning", NULL, AS_WHEN),
                   FIELD("until", INTEGER, "its end", NULL, AS_WHEN),
                   FIELD("by", STRING, "who asked for it"),
                   FIELD("reason", STRING, "the reason given"),
                   FIELD("text", TEXT, "the same in a sentence"))),
    STORED_COMMAND("ha.thaw", ADMIN, NULL, "ends a freeze early", "an empty object"),
    READ_STORE(
        "ha.preview",
        PARAMETERS({"node", WIRE_TYPE_STRING, false, 1, 63, .names = WIRE_NAMES_NODE,
                    .help = "the node whose loss is shown guest by guest" BY_DEFAULT(
                        "one line for each node")}),
        "shows what would happen if a node failed now", "the members below",
        RETURNS(
            FIELD("protected", INTEGER, "the number of guests under high availability"),
            FIELD("guests", JSON,
                  "for one node: in the order of their starts, with node, outcome and reason")),
        LISTS({"nodes", "node_loss", node_loss_fields})),
    READ_STORE(
        "guest.place", place_parameters,
        "shows which nodes a failover, a drain or a recovery would send guests to, and why",
        "guests",
        RETURNS(FIELD(
            "guests", JSON,
            "each with node (absent if none can take it), reason, and nodes: all members, "
            "the best first, with suitable, objection, unreached, memory and free"))),
    READ_STORE(
        "guest.place_new", place_new_parameters,
        "shows which node the cluster would create a guest on, and why",
        "the members below; with here, obstacles",
        RETURNS(FIELD("node", STRING, "the chosen node; absent if none can take the guest"),
                FIELD("reason", STRING, "why"), FIELD("nodes", JSON, "as in guest.place"))),
    READ_STORE("ha.list", NULL, "the guests under high availability, on all nodes",
               "the members below; leaves: this node, while it "
               "hands its guests over; with it stranded: true once they have stopped, if no "
               "other node can take them",
               LISTS({"guests", "ha", ha_fields}, {"watchdogs", "watchdog", watchdog_fields},
                     {"maintenance", "maintenance", maintenance_fields}),
               RETURNS(FIELD("unfenced", STRING, "why this node's keeper can guard no lease"),
                       FIELD("freeze", JSON, "while there is one: as ha.freeze returns it"))),
    STORED_COMMAND(
        "ha.add", ADMIN, add_parameters,
        "puts a guest under high availability: if its node fails, it restarts on another",
        "warning",
        RETURNS(FIELD("warning", STRING, "if the guest is not fully protected: why"))),
    STORED_COMMAND(
        "ha.set", ADMIN, set_parameters,
        "changes a guest's high-availability settings, and retries one that has failed",
        "an empty object"),
    STORED_COMMAND("ha.remove", ADMIN, PARAMETERS(GUEST),
                   "takes a guest out of high availability; it keeps running",
                   "an empty object"),
    {"ha.move", PEER, false, false, PARAMETERS(GUEST, TARGET_NODE),
     "grants the target node a lease for a migrating guest; called by this node's task",
     "an empty object, once the guest may run on both nodes"},
    {"ha.maintain", PEER, false, true,
     PARAMETERS({"on", WIRE_TYPE_BOOLEAN, true,
                 .help = "true to enter maintenance mode, false to leave it"}),
     "sets maintenance mode, in which this node receives no guests; called by its own drain",
     "an empty object", .stored = true},
    STORED_COMMAND(
        "ha.leave", ADMIN, leave_parameters,
        "announces a shutdown or reboot of the node, so that it is not treated as a failure",
        "task, if guests are being migrated"),
    {"ha.may_change", ADMIN, false, false, PARAMETERS(GUEST_NUMBER),
     "whether a change of a guest would reach a majority of the nodes; called by tasks",
     "quorate; and managed_on, the node of a guest under high availability", .documents = true},
    {"ha.store", ADMIN, false, false, PARAMETERS(GUEST_NUMBER),
     "stores a guest's definition before it uses other disks; called by tasks",
     "an empty object, once a majority has those disks", .documents = true},
    {"node.effect", PEER, false, false,
     PARAMETERS({"id", WIRE_TYPE_STRING, true, 1, 63, .help = "the guest's ID, or the user"},
                {"effect", WIRE_TYPE_STRING, true, .choices = "ha|replica|owner|account",
                 .help = "what was changed"},
                {"after", WIRE_TYPE_INTEGER, false, 0, G_MAXINT64,
                 .help = "a revision of the store that has the change"}),
     "waits until this node has acted on a change of a guest or user", "an empty object",
     .documents = true},
    {"node.unsaved", ADMIN, false, false,
     PARAMETERS({"definition", WIRE_TYPE_STRING, false, 1, 63,
                 .help = "only the one with this name, without a heading"}),
     "definitions that the node set aside, as their guests moved before they were stored",
     "the definitions",
     RETURNS(FIELD("definitions", STRINGS, "the names of all of them"),
             FIELD("text", TEXT, "each definition, below its name"))},
    CHANGE("node.dismiss", ADMIN,
           PARAMETERS({"definition", WIRE_TYPE_STRING, true, 1, 63, .label = "Definition",
                       .help = "its name, as in the problem: ct-101-5f0e22c1"}),
           "deletes a definition that the node set aside, and ends its problem",
           "an empty object", .loses = "the guest's unsaved settings are deleted for good"),
    TASK_ROW("ha.start", ADMIN, PARAMETERS(GUEST_NUMBER),
             "starts a guest that the cluster assigned to this node; called by the "
             "high-availability manager"),
    {.name = NULL},
};
