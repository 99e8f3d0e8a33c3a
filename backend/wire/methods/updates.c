/* Methods: a node's packages, its reboot and shutdown, and the rolling upgrade of a cluster. */
#include "backend/wire/methods/table.h"

#define PLAN(text) ROW("plan", WIRE_TYPE_BOOLEAN, false, .help = (text))
#define WITH_DISKS                                                                             \
    ROW("with_disks", WIRE_TYPE_BOOLEAN, false, .label = "With disks",                         \
        .help = "also migrate guests with local disks, by copying the disks")
#define APT_PARAMETERS                                                                         \
    ROW("repair", WIRE_TYPE_BOOLEAN, false, .label = "Repair",                                 \
        .help = "first complete an interrupted dpkg run"),                                     \
        ROW("allow_removal", WIRE_TYPE_BOOLEAN, false, .label = "Allow removal",               \
            .help =                                                                            \
                "proceed even if Gantry, libvirt, the kernel or the like would be removed"),   \
        ROW("force", WIRE_TYPE_BOOLEAN, false, .label = "Force",                               \
            .help = "proceed even if the package sources point to another Debian release")

static const WireParameter power_parameters[] = {
    {"migrate", WIRE_TYPE_BOOLEAN, false, .label = "Migrate",
     .help = "migrate the running guests away first, and back after the next boot"},
    WITH_DISKS,
    {"force", WIRE_TYPE_BOOLEAN, false, .label = "Force",
     .help = "proceed even if tasks are interrupted, Ceph's data becomes unavailable, or "
             "losing quorum stops other nodes' guests"},
    {"no_ceph", WIRE_TYPE_BOOLEAN, false, .label = "No Ceph",
     .help = "do not ask the nodes' Ceph whether it can spare this node"},
    PLAN("only show what would happen to the guests and the cluster"),
    END_OF_PARAMETERS};

#define GUEST_TIMEOUT                                                                          \
    ROW("timeout", WIRE_TYPE_INTEGER, false, 1, 450, .unit = "s", .label = "Timeout",          \
        .help =                                                                                \
            "how long a guest may take to shut down before it is stopped" BY_DEFAULT("180"))

static const WireParameter halt_parameters[] = {
    {"step", WIRE_TYPE_STRING, true, .choices = "hold|stop|replicate|off|cancel",
     .help = "the step of the cluster's shutdown"},
    {"order", WIRE_TYPE_INTEGER, false, 0, G_MAXINT32,
     .help = "also stop the guests with at least this start order"},
    GUEST_TIMEOUT,
    END_OF_PARAMETERS};

static const WireParameter rolling_parameters[] = {
    {"reboot", WIRE_TYPE_STRING, false, .choices = "needed|always|never", .label = "Reboot",
     .help = "when a node of a rolling upgrade reboots" BY_DEFAULT("needed")},
    WITH_DISKS,
    {"skip", WIRE_TYPE_BOOLEAN, false, .label = "Skip",
     .help = "guests that cannot migrate stay: a reboot shuts them down, and they start again"},
    {"timeout", WIRE_TYPE_INTEGER, false, 1, SECONDS_MAX, .unit = "s", .label = "Timeout",
     .help =
         "how long a node may take to come back, and then to be healthy" BY_DEFAULT("1800")},
    {"no_ceph", WIRE_TYPE_BOOLEAN, false, .label = "No Ceph",
     .help = "do not wait for Ceph's health, even on nodes with its monitors or OSDs"},
    APT_PARAMETERS,
    END_OF_PARAMETERS};

static const WireParameter record_parameters[] = {
    {"run", WIRE_TYPE_STRING, true, 1, 64, .help = "the identifier of the rolling upgrade"},
    {"turn", WIRE_TYPE_OBJECT, true, .help = "this node's step, and what later steps need"},
    {"error", WIRE_TYPE_STRING, false, .help = "why the upgrade stops at this step"},
    END_OF_PARAMETERS};

FIELDS(interrupted_task_fields, FIELD("task", TEXT, "a task that would be interrupted"),
       FIELD("title", TEXT, "its title"));

FIELDS(shutdown_guest_fields, FIELD("guest", TEXT, "a running guest, as vm/100", "GUEST"),
       FIELD("name", TEXT, "its name", "NAME"), FIELD("node", TEXT, "its node", "NODE"),
       FIELD("order", INTEGER, "its start order", "ORDER"));

FIELDS(upgrade_node_fields, FIELD("node", STRING, "its name", "NODE"),
       FIELD("text", TEXT, "its step in words", "STEP"),
       FIELD("since", INTEGER, "when the step began", "SINCE", AS_WHEN),
       FIELD("task", STRING, "the task of its upgrade step", "TASK"),
       FIELD("step", TEXT, "its step"), FIELD("warnings", STRINGS, "its warnings"));

const WireMethod wire_methods_updates[] = {
    READ("node.updates", NULL, "the available package updates, and whether a reboot is needed",
         "the updates",
         RETURNS(
             FIELD("node", STRING, "the node"),
             FIELD("packages", JSON, "each with package, old, new, origin, arch and security"),
             FIELD("count", INTEGER, "the number of packages to install"),
             FIELD("security", INTEGER, "how many of them are security updates"),
             FIELD("held", STRINGS, "packages that apt holds back"),
             FIELD("package_lists", BOOLEAN,
                   "apt has fetched any, without which it finds no updates"),
             FIELD("interrupted", BOOLEAN, "an earlier run of dpkg did not finish"),
             FIELD("unfinished", STRINGS, "the packages that it left half installed"),
             FIELD("reboot_needed", BOOLEAN, "a reboot is needed"),
             FIELD("reboot_reasons", STRINGS, "why"),
             FIELD("kernel", TEXT, "the running kernel"),
             FIELD("new_release", INTEGER,
                   "the Debian release that the updates lead to, if another"),
             FIELD("versions", JSON, "the versions of the main packages"))),
    TASK_ROW("node.refresh", OPERATOR, NULL, "fetches the node's package lists"),
    TASK_ROW(
        "node.upgrade", ADMIN,
        PARAMETERS(APT_PARAMETERS,
                   {"no_refresh", WIRE_TYPE_BOOLEAN, false,
                    .help = "do not refresh the package lists; only for a single node"},
                   PLAN("only show what would be done")),
        "installs the node's updates, and keeps changed configuration files",
        RETURNS(
            FIELD("packages", JSON, "as in node.updates; a plan has all of its members"),
            FIELD("count", INTEGER, "the number of packages to install"),
            FIELD("reboot_needed", BOOLEAN, "a reboot is needed"),
            FIELD("reboot_reasons", STRINGS, "why"),
            FIELD("interrupted", BOOLEAN, "in a plan: an earlier run of dpkg did not finish"),
            FIELD("reboot_expected", BOOLEAN, "in a plan: a reboot will be needed"),
            FIELD("ceph_unread", STRING, "in a plan: why Ceph's health cannot be read"),
            FIELD("own_ceph", BOOLEAN, "in a plan: it has daemons that ceph.init has set up"),
            FIELD("notices", STRINGS, "in a plan: side effects"),
            FIELD("obstacles", STRINGS, "in a plan: what prevents the upgrade"))),
    TASK_ROW("node.reboot", ADMIN, power_parameters,
             "shuts down or migrates the node's guests, and reboots it",
             RETURNS(FIELD("node", STRING, "the node; this and the others are in a plan only"),
                     FIELD("boot", TEXT, "its current boot ID"),
                     FIELD("guests", JSON,
                           "each with guest, name, action, after, obstacle and text"),
                     FIELD("notices", STRINGS, "side effects"),
                     FIELD("obstacles", STRINGS, "dangers that --force overrides"),
                     FIELD("refusal", STRING, "why the reboot would be refused")),
             LISTS({"tasks", "interrupted_task", interrupted_task_fields})),
    TASK_ROW("node.shutdown", ADMIN, power_parameters,
             "shuts down or migrates the node's guests, and powers it off"),
    TASK_ROW("cluster.shutdown", ADMIN,
             PARAMETERS(GUEST_TIMEOUT, PLAN("only show the guests and nodes")),
             "shuts down all guests and then all nodes; the next boot starts the guests where "
             "they were",
             RETURNS(FIELD("nodes", STRINGS, "in a plan: the nodes that power off"),
                     FIELD("notices", STRINGS, "in a plan: side effects")),
             LISTS({"guests", "shutdown_guest", shutdown_guest_fields})),
    TASK_ROW("node.halt", PEER, halt_parameters,
             "does one step of cluster.shutdown on this node"),
    READ("node.boot", NULL, "the machine's current boot ID", "boot",
         RETURNS(FIELD("boot", TEXT, "the kernel's boot ID"))),
    TASK_ROW(
        "node.return", ADMIN, NULL,
        "brings back the guests that left for a reboot; the agent calls it after the boot"),
    STORED("cluster.upgrade", ADMIN, rolling_parameters,
           "starts a rolling upgrade: each node in turn is drained, upgraded and rebooted, and "
           "gets its guests back",
           "an empty object"),
    READ_STORE("cluster.upgrade_status", NULL, "the current or last rolling upgrade",
               "id, began, ended and options; upgraded and rebooted for each of nodes; and the "
               "members below",
               RETURNS(FIELD("state", TEXT,
                             "running, stopped, done or abandoned; absent if there was none"),
                       FIELD("by", STRING, "who started it"),
                       FIELD("node", STRING, "the node that is being upgraded"),
                       FIELD("error", STRING, "why it stopped"),
                       FIELD("overdue", STRING, "why that node is late")),
               LISTS({"nodes", "upgrade_node", upgrade_node_fields})),
    STORED("cluster.upgrade_resume", ADMIN, rolling_parameters,
           "resumes a rolling upgrade at the step that failed", "an empty object"),
    STORED("cluster.upgrade_abandon", ADMIN, NULL,
           "ends a rolling upgrade after its current step", "an empty object"),
    TASK_ROW("node.upgrade_turn", ADMIN, NULL,
             "does this node's part of a rolling upgrade; the agent calls it"),
    STORED("node.upgrade_record", ADMIN, record_parameters,
           "records a step of a rolling upgrade; the node's own task calls it",
           "an empty object"),
    {.name = NULL},
};
