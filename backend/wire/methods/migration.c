/* Methods: guest migration, including the calls between the agents of the two nodes. */
#include "backend/wire/methods/table.h"

#define LINK                                                                                   \
    ROW("link", WIRE_TYPE_INTEGER, false, 0, 7,                                                \
        .help = "the cluster link to use, if it is up" BY_DEFAULT("the cluster setting"))

#define MIGRATE_PARAMETERS                                                                     \
    GUEST, TARGET_NODE,                                                                        \
        ROW("mode", WIRE_TYPE_STRING, false, .choices = "live|offline|restart",                \
            .help = "migrate running, stopped, or with a restart on the target" BY_DEFAULT(    \
                "by the guest's state")),                                                      \
        ROW("with_disks", WIRE_TYPE_BOOLEAN, false,                                            \
            .help = "copy the disks that only this node has"),                                 \
        ROW("storage", WIRE_TYPE_STRING, false, 1, 64, .names = WIRE_NAMES_STORAGE,            \
            .help = "the target storage for copied disks" BY_DEFAULT("the same paths")),       \
        ROW("bandwidth", WIRE_TYPE_INTEGER, false, 1, 1048576,                                 \
            .help = "bandwidth limit in MiB/s" BY_DEFAULT("the cluster setting")),             \
        LINK, DROP_SNAPSHOTS("", )

static const WireParameter migrate_parameters[] = {
    MIGRATE_PARAMETERS,
    {"shared_disks", WIRE_TYPE_BOOLEAN, false,
     .help = "with --storage, also move the disks on shared storage there" BY_DEFAULT(
         "with --with-disks, if the guest has no others and is not under high availability")},
    {"downtime", WIRE_TYPE_INTEGER, false, 1, 2000000,
     .help = "the longest pause, in milliseconds, that a VM may get if it is too busy for "
             "the usual 300" BY_DEFAULT("5000")},
    {"streams", WIRE_TYPE_INTEGER, false, 1, 16,
     .help = "parallel connections for a VM's memory" BY_DEFAULT("1")},
    END_OF_PARAMETERS};

static const WireParameter offer_parameters[] = {
    {"offer", WIRE_TYPE_STRING, true, 2, 1 << 20,
     .help = "the source node's description of the guest, in JSON; includes a VM's passwords",
     .secret = true},
    END_OF_PARAMETERS};

static const WireParameter send_parameters[] = {
    MIGRATE_PARAMETERS,
    {"plan", WIRE_TYPE_BOOLEAN, false, .help = "only check, like guest.plan"},
    END_OF_PARAMETERS};

#define DRAIN_PARAMETERS                                                                       \
    ROW("parallel", WIRE_TYPE_INTEGER, false, 1, 8,                                            \
        .help = "how many guests migrate at once" BY_DEFAULT("the cluster setting")),          \
        ROW("order", WIRE_TYPE_STRING, false, .choices = "as-listed|small-first|large-first",  \
            .help = "which guests migrate first, by the size of memory and disks to "          \
                    "copy" BY_DEFAULT("the cluster setting")),                                 \
        ROW("with_disks", WIRE_TYPE_BOOLEAN, false,                                            \
            .help = "copy the disks that only one node has"),                                  \
        ROW("storage", WIRE_TYPE_STRING, false, 1, 64, .names = WIRE_NAMES_STORAGE,            \
            .help = "the target storage for copied disks" BY_DEFAULT("the same paths")),       \
        ROW("bandwidth", WIRE_TYPE_INTEGER, false, 1, 1048576,                                 \
            .help =                                                                            \
                "bandwidth limit per migration in MiB/s" BY_DEFAULT("the cluster setting")),   \
        LINK,                                                                                  \
        ROW("skip", WIRE_TYPE_BOOLEAN, false,                                                  \
            .help = "skip guests that cannot migrate; otherwise they block all the others"),   \
        ROW("plan", WIRE_TYPE_BOOLEAN, false,                                                  \
            .help = "only report each guest's target and all obstacles"),                      \
        DROP_SNAPSHOTS("", )

static const WireParameter drain_parameters[] = {
    {"targets", WIRE_TYPE_STRINGS, false, 1, 31,
     .help = "the nodes that may receive guests" BY_DEFAULT("all other members")},
    {"places", WIRE_TYPE_STRINGS, false, 1, 4096,
     .help =
         "targets for specific guests, e.g. vm/100=node2; the cluster chooses for the others"},
    {"guests", WIRE_TYPE_STRINGS, false, 1, 65536,
     .help = "the guests to migrate, by name, number or ID" BY_DEFAULT("all")},
    DRAIN_PARAMETERS,
    END_OF_PARAMETERS};

static const WireParameter undrain_parameters[] = {
    DRAIN_PARAMETERS,
    {"stay", WIRE_TYPE_BOOLEAN, false,
     .help = "only end maintenance; the guests stay where they are for good"},
    END_OF_PARAMETERS};

static const WireParameter outcome_parameters[] = {
    {"kind", WIRE_TYPE_STRING, true, .choices = "vm|ct", .help = "the guest's type"},
    {"native", WIRE_TYPE_STRING, true, 1, 4096,
     .help = "the guest's identifier in libvirt or LXC"},
    {"migration", WIRE_TYPE_STRING, false, 1, 64,
     .help = "the identifier of a migration from this node"},
    END_OF_PARAMETERS};

static const WireParameter recover_parameters[] = {
    {"node", WIRE_TYPE_STRING, true, 1, 63, .names = WIRE_NAMES_NODE,
     .help = "the node that was lost"},
    {"confirm", WIRE_TYPE_STRING, false, 1, 63,
     .help = "the node's name again, to confirm that the machine is off"},
    {"plan", WIRE_TYPE_BOOLEAN, false,
     .help = "only report how each guest can be recovered, and how much data it loses"},
    {"guests", WIRE_TYPE_STRINGS, false, 1, 65536, .names = WIRE_NAMES_GUEST,
     .help = "the guests to recover" BY_DEFAULT("all")},
    {"restore", WIRE_TYPE_BOOLEAN, false,
     .help = "restore guests without a shared disk or replica from their newest backups, as "
             "NAME-restored"},
    {"replace", WIRE_TYPE_BOOLEAN, false,
     .help = "with --restore: the restored guest takes the original's name, number, jobs and "
             "rules; the original keeps its volumes, as NAME-original"},
    {"partial", WIRE_TYPE_STRING, false, .choices = "skip|use", .label = "Partial backups",
     .help = "if a guest's newest backup is partial: skip to its newest whole one, or use "
             "it" BY_DEFAULT("that guest is not restored")},
    END_OF_PARAMETERS};

static const WireParameter look_parameters[] = {
    {"node", WIRE_TYPE_STRING, true, 1, 63, .names = WIRE_NAMES_NODE,
     .help = "the node that was lost, or whose loss is being planned for; *: all"},
    {"managed", WIRE_TYPE_BOOLEAN, false,
     .help = "list only the guests under high availability"},
    {"guest", WIRE_TYPE_STRING, false, 1, 63,
     .help = "only this guest, whether under high availability or not"},
    END_OF_PARAMETERS};

FIELDS(drained_guest_fields,
       FIELD("guest", TEXT, "the guest, as vm/100; in a plan, each is a result of guest.plan"),
       FIELD("name", TEXT, "its name"), FIELD("node", STRING, "where it is now"),
       FIELD("moved", BOOLEAN, "it has migrated"),
       FIELD("copy", STRING, "after guest.recover: the name of its restored copy"),
       FIELD("started", BOOLEAN, "after guest.recover: it has been started there"),
       FIELD("error", TEXT, "why it stayed"));

FIELDS(obstacle_fields, FIELD("text", STRING, "what prevents the migration"),
       FIELD("fix", TEXT, "what to do about it"),
       FIELD("reason", STRING, "its name for accept, if it can be accepted"),
       FIELD("code", TEXT, "the error code with which the migration would fail"),
       FIELD("remedy_call", JSON, "a call that removes it, if one is known"));

FIELDS(lost_guest_record_fields, FIELD("id", STRING, "the guest, as vm/100"),
       FIELD("name", TEXT, "its name"),
       FIELD("state", TEXT, "its state in the cluster's store"),
       FIELD("last_state", STRING, "its last known state on its node"),
       FIELD("obstacle", STRING, "why it cannot be taken over"));

const WireMethod wire_methods_move[] = {
    TASK_ROW(
        "node.drain", OPERATOR, drain_parameters,
        "migrates all guests of the node to other cluster members",
        RETURNS(FIELD("blocked", INTEGER, "in a plan: the number of guests with an obstacle"),
                FIELD("nodes", JSON, "in a plan of cluster.balance: as in cluster.moves"),
                FIELD("even", BOOLEAN, "the same"), FIELD("note", STRING, "the same")),
        LISTS({"guests", "drained_guest", drained_guest_fields})),
    TASK_ROW("node.undrain", OPERATOR, undrain_parameters,
             "ends maintenance, and brings back the guests that the drain migrated away"),
    TASK_ROW(
        "guest.plan", OPERATOR, migrate_parameters,
        "checks whether a guest can migrate, and lists the obstacles",
        RETURNS(
            FIELD("guest", STRING, "the guest, as vm/100"), FIELD("name", STRING, "its name"),
            FIELD("from", STRING, "its node"), FIELD("node", STRING, "the target node"),
            FIELD("mode", STRING, "live, offline or restart"),
            FIELD("disk_bytes", INTEGER, "disk data to copy", NULL, AS_BYTES),
            FIELD("memory_bytes", INTEGER, "memory to copy", NULL, AS_BYTES),
            FIELD("seconds", INTEGER, "the estimated duration"),
            FIELD("disks", JSON, "how each disk gets to the target"),
            FIELD("kept", JSON, "files that also stay on the source, each with path and why"),
            FIELD("reason", TEXT, "in a plan of several guests: why it goes there"),
            FIELD("droppable", INTEGER, "automatic snapshots that drop_snapshots would delete"),
            FIELD("drops", INTEGER, "automatic snapshots that the migration deletes"),
            FIELD("warnings", STRINGS, "side effects")),
        LISTS({"obstacles", "obstacle", obstacle_fields})),
    TASK_ROW("guest.migrate", OPERATOR, migrate_parameters,
             "migrates a guest to another node of the cluster", .sends = true),
    TASK_ROW(
        "guest.recover", ADMIN, recover_parameters,
        "recovers a lost node's guests on nodes with access to their disks, and starts "
        "those that were running",
        RETURNS(FIELD("guests", JSON, "each with guest, name, way, node, loss and reason"))),
    {"recovery.look", PEER, false, false, look_parameters,
     "another node's guests as the cluster records them, and whether this node can access "
     "their disks",
     "guests, by id: each with obstacle or unreached if it cannot be taken over",
     RETURNS(FIELD("guests", JSON, "by id")),
     LISTS({"guests.ID", "lost_guest_record", lost_guest_record_fields, .single = true})},
    {"recovery.take", PEER, true, true,
     PARAMETERS(GUEST, CONFIRM(63, "the node that was lost")),
     "takes over a guest of a lost node, like guest.take", "task"},
    {"recovery.start", PEER, true, true, PARAMETERS(GUEST),
     "starts a recovered guest once the cluster has assigned it to this node", "task"},
    {"recovery.supersede", PEER, false, true,
     PARAMETERS(
         GUEST, {"copy", WIRE_TYPE_STRING, true, 1, 63, .help = "the ID of its restored copy"},
         {"replace", WIRE_TYPE_BOOLEAN, false, .help = "the two exchange their numbers"}),
     "records that a lost node's guest was restored, so that it no longer starts by itself",
     "an empty object", .stored = true},
    {"recovery.marks", PEER, false, false, NULL,
     "what the shared backup storages say about this node's guests",
     "saved and marked; an error unless all of them can be read",
     RETURNS(
         FIELD("saved", JSON, "by guest number: a storage with its backups"),
         FIELD("marked", JSON, "by guest number: a storage with the mark of its recovery"))},
    {"recovery.unmark", PEER, false, false, NULL,
     "removes the marks that recoveries have left for this node", "kept",
     RETURNS(FIELD("kept", STRINGS, "those that cannot be removed, each with the reason"))},
    {"migration.check", PEER, false, false, offer_parameters,
     "whether another node's guest can migrate to this node", "obstacles and disks"},
    {"migration.receive", PEER, true, true, offer_parameters,
     "receives a guest that migrates from another node",
     "task, and number: the guest's number on this node", .receives = true},
    {"migration.send", PEER, true, true, send_parameters,
     "migrates a guest of this node, or only checks; called by this node's task or by the "
     "target node",
     "task"},
    {"migration.arrange", PEER, true, true, send_parameters,
     "migrates a guest of this node, or only checks; called by the node that balances the "
     "cluster or enforces its rules",
     "task"},
    {"migration.prepare", PEER, false, false, send_parameters,
     "what this node's drain needs to check a guest's migration without a task for that guest",
     "name, native and params, as for the task guest.plan"},
    {"migration.cancel", PEER, false, true, PARAMETERS(TASK), "cancels a migration",
     "an empty object"},
    {"migration.outcome", PEER, false, false, outcome_parameters,
     "whether a guest is on this node after an interrupted migration",
     "defined, active, paused, working; busy: a task is working on the guest; withdrawn: that "
     "migration ended and the guest stayed here"},
    {.name = NULL},
};
