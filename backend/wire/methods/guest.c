/* Methods: guest queries, actions and consoles. */
#include "backend/wire/methods/table.h"

static const WireParameter guest_list_parameters[] = {
    {"fields", WIRE_TYPE_STRINGS, false, 1, 64,
     .help = "the fields to return for each guest" BY_DEFAULT("all")},
    {"rows", WIRE_TYPE_BOOLEAN, false,
     .help = "answer with one list of values for each guest, in the order of fields"},
    END_OF_PARAMETERS};

static const WireParameter guest_parameters[] = {GUEST, END_OF_PARAMETERS};

static const WireParameter define_parameters[] = {
    GUEST,
    {"text", WIRE_TYPE_STRING, true, 1, 1 << 20, .secret = true,
     .help = "libvirt's XML or the container's configuration, as a whole"},
    {"digest", WIRE_TYPE_STRING, false, 1, 32,
     .help = "apply only if the definition still has this digest from guest.definition"},
    END_OF_PARAMETERS};

#define IF_RUNNING                                                                             \
    ROW("if_running", WIRE_TYPE_BOOLEAN, false,                                                \
        .help = "also succeed if the guest is already off")

static const WireParameter shutdown_parameters[] = {
    GUEST,
    {"timeout", WIRE_TYPE_INTEGER, false, 1, SECONDS_MAX,
     .help = "seconds to wait for the guest" BY_DEFAULT("180")},
    {"then", WIRE_TYPE_STRING, false, .choices = "fail|stop|start",
     .help = "after the timeout: report failure, force the guest off, or report failure and "
             "start it if it powers off within an hour"},
    IF_RUNNING,
    END_OF_PARAMETERS};

static const WireParameter reboot_parameters[] = {
    GUEST,
    {"timeout", WIRE_TYPE_INTEGER, false, 1, SECONDS_MAX,
     .help = "seconds to wait for the guest" BY_DEFAULT("180")},
    {"apply", WIRE_TYPE_BOOLEAN, false, .label = "",
     .help = "shut down and start the guest if any change is pending" BY_DEFAULT(
         "only if its network or login settings are")},
    {"pause", WIRE_TYPE_BOOLEAN, false, .admin = true, .label = "",
     .help = "pause a VM once its system has shut down, so that a last backup is incremental"},
    END_OF_PARAMETERS};

static const WireParameter autostart_parameters[] = {
    GUEST,
    {"enable", WIRE_TYPE_BOOLEAN, true, .label = "Start at boot", .initial = "true",
     .help = "whether the guest starts when the node boots"},
    {"order", WIRE_TYPE_INTEGER, false, 0, 100000, .label = "Order",
     .help = "position in the start order of all guests, or for a tenant in that of the pool; "
             "lowest first"},
    {"delay", WIRE_TYPE_INTEGER, false, 0, SECONDS_MAX, .label = "Delay", .unit = "s",
     .help = "seconds to wait before starting the next guest"},
    {"without_quorum", WIRE_TYPE_BOOLEAN, false, .label = "",
     .help = "start a guest with local disks before its node has quorum, though it may have "
             "been restored elsewhere; for a router that the cluster needs"},
    END_OF_PARAMETERS};

static const WireParameter delete_parameters[] = {
    GUEST,
    CONFIRM(256, "the guest's name, to confirm"),
    {"disks", WIRE_TYPE_STRINGS, false, 0, 64,
     .help = "disks to delete with it, as 'gantry guest disks' lists them (vda, /, unused0)"},
    {"all_disks", WIRE_TYPE_BOOLEAN, false,
     .help = "delete its attached disks, except other guests' volumes and a container's root "
             "file system stored elsewhere"},
    {"owned_only", WIRE_TYPE_BOOLEAN, false,
     .help =
         "with --all-disks: also keep a VM's disks that do not have its number in their name"},
    {"unused", WIRE_TYPE_BOOLEAN, false, .help = "delete its unused volumes, on any node"},
    {"unschedule", WIRE_TYPE_BOOLEAN, false,
     .help = "yes: also remove the jobs and schedules that have no other guest; no: let them "
             "apply to the next guest of its name or number" BY_DEFAULT("it only leaves them")},
    {"purge", WIRE_TYPE_BOOLEAN, false, .label = "",
     .help = "the same only for backup jobs that have its number, as in Proxmox VE"},
    END_OF_PARAMETERS};

static const WireParameter take_parameters[] = {
    GUEST, CONFIRM(63, "the guest's node, to confirm that it is off or does not run the guest"),
    END_OF_PARAMETERS};

static const WireParameter sendkey_parameters[] = {
    GUEST,
    {"keys", WIRE_TYPE_STRINGS, true, 1, 16, .syntax = WIRE_SYNTAX_KEYSTROKES,
     .help = "names of keys pressed together, e.g. KEY_LEFTCTRL, KEY_LEFTALT, KEY_DELETE"},
    {"hold", WIRE_TYPE_INTEGER, false, 0, 10000, .help = "milliseconds to hold them"},
    END_OF_PARAMETERS};

static const WireParameter snapshot_parameters[] = {
    GUEST,
    {"name", WIRE_TYPE_STRING, true, 1, 40, .label = "Name",
     .help = "the snapshot's name: a letter, then letters, digits, '-', '_' and '.'"},
    {"memory", WIRE_TYPE_BOOLEAN, false, .label = "Include memory", .when = "running=vm",
     .help = "include a running VM's memory, so that a rollback resumes it"},
    {"description", WIRE_TYPE_STRING, false, 0, 1024, .label = "Description",
     .help = "a note about the snapshot"},
    END_OF_PARAMETERS};

#define SNAPSHOT                                                                               \
    ROW("snapshot", WIRE_TYPE_STRING, true, 1, 128, .label = "Snapshot",                       \
        .names = WIRE_NAMES_SNAPSHOT, .help = "the snapshot's name")

static const WireParameter rollback_parameters[] = {
    GUEST,
    SNAPSHOT,
    {"start", WIRE_TYPE_BOOLEAN, false, .label = "Start afterwards",
     .help = "start the guest afterwards, even if it is stopped now"},
    {"discard_newer", WIRE_TYPE_BOOLEAN, false, .label = "Delete newer ZFS snapshots",
     .help = "on ZFS, delete the newer snapshots that block the rollback"},
    {"old_settings", WIRE_TYPE_BOOLEAN, false, .label = "Old settings too",
     .help = "also restore the snapshot's networks and backup selection" BY_DEFAULT(
         "the guest keeps its current ones")},
    END_OF_PARAMETERS};

static const WireParameter set_parameters[] = {
    GUEST,
    {"tags", WIRE_TYPE_STRINGS, false, 0, 64, .help = "replace all of the guest's tags"},
    {"add_tags", WIRE_TYPE_STRINGS, false, 0, 64, .help = "tags to add; or tags+=A,B"},
    {"remove_tags", WIRE_TYPE_STRINGS, false, 0, 64, .help = "tags to remove; or tags-=A,B"},
    {"notes", WIRE_TYPE_STRING, false, 0, WIRE_STRING_MAX, .help = "free text; or notes=TEXT"},
    {"description", WIRE_TYPE_STRING, false, 0, 256,
     .help = "a one-line description; or description=TEXT"},
    {"pool", WIRE_TYPE_STRING, false, 0, 64, .names = WIRE_NAMES_POOL,
     .help = "the guest's pool; empty for none"},
    {"protection", WIRE_TYPE_BOOLEAN, false, .label = "Protection",
     .help = "refuse to delete the guest or its disks; only an admin may switch it off"},
    REVISION,
    END_OF_PARAMETERS};

#define TERMINAL_SIZE(needed)                                                                  \
    ROW("rows", WIRE_TYPE_INTEGER, (needed), 1, 1000,                                          \
        .help = "the terminal's height, in lines"),                                            \
        ROW("columns", WIRE_TYPE_INTEGER, (needed), 1, 1000,                                   \
            .help = "the terminal's width, in characters")
#define STREAM ROW("stream", WIRE_TYPE_STRING, true, 1, 64, .help = "the stream's identifier")

static const WireParameter console_parameters[] = {
    GUEST,
    TERMINAL_SIZE(false),
    {"take", WIRE_TYPE_BOOLEAN, false, .help = "take the console over from its current user"},
    {"what", WIRE_TYPE_STRING, false, .choices = "console|shell",
     .help =
         "shell is the same as guest shell, and needs the role admin" BY_DEFAULT("console")},
    END_OF_PARAMETERS};

static const WireParameter logs_parameters[] = {
    GUEST,
    {"lines", WIRE_TYPE_INTEGER, false, 0, G_MAXINT32,
     .help = "only this many of the last lines" BY_DEFAULT("all, or 1000 of a system")},
    {"cursor", WIRE_TYPE_STRING, false, 1, 256, .help = "continue after an earlier reply"},
    END_OF_PARAMETERS};

static const WireParameter exec_parameters[] = {
    GUEST,
    {"command", WIRE_TYPE_STRINGS, true, 1, 256, .syntax = WIRE_SYNTAX_COMMAND,
     .help = "program and arguments", .verbatim = true},
    {"timeout", WIRE_TYPE_INTEGER, false, 1, SECONDS_MAX,
     .help = "seconds the program may run" BY_DEFAULT("no limit")},
    {"framed", WIRE_TYPE_BOOLEAN, false, .label = "",
     .help = "send the output in frames, which keep standard error apart"},
    END_OF_PARAMETERS};

static const WireParameter agent_info_parameters[] = {
    GUEST,
    {"command", WIRE_TYPE_STRING, true,
     .choices = "ping|info|get-osinfo|get-host-name|get-fsinfo|get-time|network-get-interfaces|"
                "get-users|get-timezone|get-vcpus|get-memory-blocks|get-memory-block-info|"
                "fsfreeze-status",
     .help = "the query for QEMU's guest agent"},
    END_OF_PARAMETERS};

static const WireParameter agent_parameters[] = {
    GUEST,
    {"command", WIRE_TYPE_STRING, true,
     .choices = "exec|exec-status|file-open|file-read|file-write|file-close|set-user-password|"
                "fsfreeze-freeze|fsfreeze-thaw|fstrim",
     .help = "the command for QEMU's guest agent"},
    {"arguments", WIRE_TYPE_STRING, false, 2, 1 << 20, .secret = true,
     .help = "a JSON object; see qemu-ga-ref(7)"},
    END_OF_PARAMETERS};

FIELDS(snapshot_fields, FIELD("name", STRING, "its name", "SNAPSHOT"),
       FIELD("created", INTEGER, "when it was taken", "TAKEN", AS_WHEN),
       FIELD("state", STRING, "the guest's state in it", "WHAT"),
       FIELD("parent", STRING, "the snapshot before it", "AFTER"),
       FIELD("current", BOOLEAN, "the guest is based on it", "CURRENT"),
       FIELD("description", STRING, "the user's note", "NOTE"),
       FIELD("admin_only", BOOLEAN, "only an admin lifts its protection"),
       FIELD("expendable", BOOLEAN, "a migration may delete it"),
       FIELD("possibly_damaged", BOOLEAN, "discards may have destroyed some of its data",
             "POSSIBLY-DAMAGED", AS_YES),
       FIELD("job", STRING, "the job that took it", "JOB"),
       FIELD("protected", BOOLEAN, "it cannot be deleted", "PROTECTED", AS_YES));

FIELDS(log_fields, FIELD("text", TEXT, "the lines, without escape sequences"),
       FIELD("cursor", STRING, "where the next call continues"),
       FIELD("skipped", BOOLEAN, "lines after the given cursor are missing"),
       FIELD("running", BOOLEAN, "more may follow"));

FIELDS(process_fields, FIELD("pid", INTEGER, "its number within the guest", "PID"),
       FIELD("cpu", NUMBER, "the percent of one CPU that it used", "CPU%", AS_PERCENT),
       FIELD("memory", INTEGER, "the bytes of it that are in memory", "MEM", AS_BYTES),
       FIELD("state", TEXT, "running, sleeping, blocked, stopped or zombie", "STATE"),
       FIELD("name", TEXT, "its program"),
       FIELD("command", TEXT, "the beginning of its command line", "COMMAND"));

FIELDS(why_fields, FIELD("guest", TEXT, "the guest, as vm/100"),
       FIELD("cause", TEXT,
             "for a running guest: none, unknown, cpu-limit, disk-limit, memory-limit, "
             "problem, neighbour, task, node-processes, storage-slow, storage-hung or "
             "swapping; else "
             "stopped, cannot-start or paused"),
       FIELD("text", TEXT, "the answer, one sentence on each line"),
       FIELD("remedy", STRING, "what remedy_call does, in a few words"),
       FIELD("remedy_call", JSON, "what to do: method, params and node"),
       FIELD("command", STRING, "the remedy as a command, for people"),
       FIELD("wait_for", STRING, "cpu, disk or memory, if the guest is delayed"),
       FIELD("wait", NUMBER, "with wait_for: the percent of the time that it waited"),
       FIELD("from", INTEGER, "the start of the time that the figures cover"),
       FIELD("to", INTEGER, "its end"),
       FIELD("cpu", NUMBER, "the percent of one CPU that it used"),
       FIELD("cpu_wait", NUMBER, "the percent of the time that it waited for a CPU"),
       FIELD("cpu_throttled", NUMBER, "the part of cpu_wait that its own limit caused"),
       FIELD("disk_wait", NUMBER, "the percent of the time that it waited for its disks"),
       FIELD("disk_latency", NUMBER, "the milliseconds that a disk request took"),
       FIELD("memory_wait", NUMBER, "the percent of the time that it waited for memory"));

FIELDS(culprit_fields, FIELD("kind", TEXT, "guest, task or process"),
       FIELD("id", STRING, "the guest's or the task's identifier"),
       FIELD("name", TEXT, "the guest's or the program's name, or the task's title"),
       FIELD("cpu", NUMBER, "the percent of one CPU that it used"),
       FIELD("disk_bytes", NUMBER, "the bytes a second that it read and wrote"),
       FIELD("memory", NUMBER, "the bytes of the node's memory that it held"));

const WireMethod wire_methods_guest[] = {
    READ("guest.list", guest_list_parameters, "all guests", "guests",
         RETURNS(FIELD("guests", JSON, "guest objects"),
                 FIELD("warnings", STRINGS, "only if the list may be incomplete"))),
    READ("guest.sizes",
         PARAMETERS(
             {"guest", WIRE_TYPE_GUEST, false, .help = "only this guest" BY_DEFAULT("all")}),
         "the size of each guest's boot disk, as last measured",
         "sizes: for each guest size, used (a running container's) and pid, if known; "
         "name, if Proxmox's configuration has another"),
    READ(
        "guest.show",
        PARAMETERS(GUEST,
                   {"brief", WIRE_TYPE_BOOLEAN, false,
                    .help = "omit the hardware details, which need a query to libvirt or LXC"}),
        "all details of a guest", "the guest's fields and the members below",
        RETURNS(
            FIELD("id", TEXT, "the guest, as vm/100"), FIELD("name", STRING, "its name"),
            FIELD("detail", JSON, "its hardware and current state"),
            FIELD("notes", TEXT, "its notes"),
            FIELD("description", STRING, "its one-line description"),
            FIELD("protection", BOOLEAN, "it cannot be deleted"),
            FIELD("start_order", INTEGER, "its place in the start order"),
            FIELD("start_queue", STRING,
                  "the pool or guest to which a tenant's start order is confined"),
            FIELD("waits_for", STRING, "what its start at boot is waiting for"),
            FIELD("check", STRING, "its health check; only admins see a command"),
            FIELD("check_state", STRING, "passing, failing or unknown"),
            FIELD("check_reason", STRING, "why the check does not pass"),
            FIELD("recovered_as", STRING,
                  "the guest that took its place while its node was lost"),
            FIELD("revision", INTEGER, "of its tags, notes and description, for guest.set"))),
    READ("guest.why",
         PARAMETERS(GUEST, {"at", WIRE_TYPE_INTEGER, false, 1, G_MAXUINT32,
                            .help = "the time to explain, in seconds since 1970" BY_DEFAULT(
                                "the last minute")}),
         "why a guest is slow or down", "the members below; an unknown figure is null",
         .fields = why_fields, LISTS({"culprits", "culprit", culprit_fields})),
    {"guest.definition", VIEWER, false, false,
     PARAMETERS(GUEST, {"saved", WIRE_TYPE_BOOLEAN, false,
                        .help = "the saved definition even where a live one differs"}),
     "libvirt's XML or the container's configuration; only admins see the parts that may hold "
     "passwords: environments, hooks, metadata",
     "the definition",
     RETURNS(FIELD("format", TEXT, "the text's format: libvirt-xml, or that of LXC"),
             FIELD("text", TEXT, "the definition"),
             FIELD("whole", BOOLEAN, "the text is complete"),
             FIELD("digest", TEXT, "for guest.define"))},
    TASK_ROW("guest.define", ADMIN, define_parameters,
             "replaces a guest's definition, effective at its next start"),
    TASK_COMMAND("guest.start", OPERATOR,
                 PARAMETERS(GUEST, {"paused", WIRE_TYPE_BOOLEAN, false,
                                    .help = "start it paused (VMs)"}),
                 "starts a guest"),
    TASK_COMMAND("guest.shutdown", OPERATOR, shutdown_parameters,
                 "asks a guest to shut down, through its guest agent and then ACPI"),
    TASK_COMMAND("guest.stop", OPERATOR, PARAMETERS(GUEST, IF_RUNNING),
                 "stops a guest at once, like a power cut"),
    TASK_COMMAND("guest.reboot", OPERATOR, reboot_parameters, "asks a guest to reboot"),
    TASK_COMMAND("guest.reset", OPERATOR, guest_parameters, "presses a VM's reset button"),
    TASK_COMMAND("guest.pause", OPERATOR, guest_parameters, "pauses or freezes a guest"),
    TASK_COMMAND("guest.resume", OPERATOR, guest_parameters, "resumes a paused guest"),
    TASK_COMMAND("guest.save", OPERATOR, guest_parameters,
                 "writes a VM's memory to disk and stops it"),
    TASK_COMMAND("guest.discard", OPERATOR, guest_parameters, "removes a VM's saved memory",
                 .loses = "the saved memory is lost"),
    TASK_COMMAND(
        "guest.delete", ADMIN, delete_parameters, "deletes a guest",
        .loses = "the guest's definition is deleted for good",
        RETURNS(FIELD("config", STRING,
                      "where a container's definition was put, if nothing else was deleted"))),
    TASK_COMMAND("guest.take", ADMIN, take_parameters,
                 "takes over a guest whose node is down or has left the cluster; this node "
                 "needs access to its disks"),
    TASK_COMMAND(
        "guest.rename", ADMIN,
        PARAMETERS(GUEST, {"name", WIRE_TYPE_STRING, true, 1, 128, .help = "the new name"}),
        "renames a stopped guest"),
    TASK_COMMAND("guest.autostart", OPERATOR, autostart_parameters,
                 "sets whether a guest starts with the node"),
    TASK_COMMAND("guest.sendkey", OPERATOR, sendkey_parameters,
                 "presses keys on a VM's keyboard"),
    TASK_COMMAND(
        "guest.snapshot", OPERATOR, snapshot_parameters,
        "takes a snapshot of a guest's disks and definition, and optionally a VM's memory"),
    TASK_COMMAND("guest.rollback", OPERATOR, rollback_parameters,
                 "rolls a guest back to a snapshot; data written since is lost",
                 .loses = LOSES_LATER_DATA),
    TASK_COMMAND("guest.snapshot_delete", OPERATOR, PARAMETERS(GUEST, SNAPSHOT),
                 "deletes a snapshot; the guest and its other snapshots stay as they are",
                 .loses = LOSES_SNAPSHOT),
    TASK_COMMAND("guest.snapshot_set", OPERATOR,
                 PARAMETERS(GUEST, SNAPSHOT,
                            {"description", WIRE_TYPE_STRING, true, 0, 1024,
                             .label = "Description", .help = "a note about the snapshot"}),
                 "changes a snapshot's description"),
    READ("guest.snapshots", guest_parameters, "a guest's snapshots", "snapshots",
         LISTS({"snapshots", "snapshot", snapshot_fields})),
    TASK_COMMAND("guest.nmi", OPERATOR, guest_parameters, "sends an NMI to a VM"),
    STORED_COMMAND("guest.set", OPERATOR, set_parameters,
                   "sets tags, notes, description and pool", "an empty object"),
    ROW("guest.set_plan", OPERATOR, false, false, set_parameters,
        "fails as guest.set would, but changes nothing", "an empty object", .documents = true),
    CHANGE("guest.console", OPERATOR, console_parameters,
           "opens a guest's console, which may ask for a login", "stream", STREAM_RETURNS),
    /* The output is that of the console, and needs the same role. */
    ROW("guest.logs", OPERATOR, false, false, logs_parameters,
        "the output of a container's application, also after its end", "the members below",
        .fields = log_fields),
    /* These two show what only root in the guest sees, and need the role of guest.exec. */
    ROW("guest.journal", ADMIN, false, false, logs_parameters,
        "a running system's journal, or its syslog file", "the members below",
        .fields = log_fields),
    ROW("guest.processes", ADMIN, false, false,
        PARAMETERS(GUEST, {"limit", WIRE_TYPE_INTEGER, false, 1, 1000,
                           .help = "how many to list" BY_DEFAULT("20")}),
        "a guest's busiest processes during one second", "processes",
        RETURNS(FIELD("count", INTEGER, "how many it has in all")),
        LISTS({"processes", "guest_process", process_fields})),
    CHANGE("guest.display", OPERATOR, guest_parameters, "opens a VM's screen as a VNC stream",
           "stream", STREAM_RETURNS),
    CHANGE("guest.screenshot", OPERATOR, guest_parameters, "takes a screenshot of a VM",
           "stream", STREAM_RETURNS),
    /* The next four methods give root access in the guest without a login, so they need the
     * admin role. */
    CHANGE("guest.shell", ADMIN, PARAMETERS(GUEST, TERMINAL_SIZE(false)),
           "opens a root shell in a container", "stream", STREAM_RETURNS),
    CHANGE("guest.exec", ADMIN, exec_parameters, "runs a program in a guest", "stream",
           STREAM_RETURNS),
    CHANGE("guest.attach", ADMIN,
           PARAMETERS(GUEST, {"command", WIRE_TYPE_STRINGS, true, 1, 256,
                              .syntax = WIRE_SYNTAX_COMMAND, .help = "the program"}),
           "records that root runs a program in a container itself, as pct exec does",
           "native, the container's directory"),
    CHANGE("guest.agent", ADMIN, agent_parameters,
           "runs a guest agent command in a VM, as root", "result, the guest agent's reply"),
    READ("guest.agent_info", agent_info_parameters,
         "system information from a VM's guest agent", "result, the guest agent's reply"),
    READ("stream.resize", PARAMETERS(STREAM, TERMINAL_SIZE(true)),
         "tells a stream its terminal's size", "an empty object"),
    CHANGE("stream.relay", ADMIN,
           PARAMETERS({"relay", WIRE_TYPE_STRING, true, 32, 32,
                       .help = "the identifier by which an import refers to the relay"}),
           "opens a stream through which an import reads the client's file or SSH host",
           "stream", STREAM_RETURNS),
    READ("stream.wait", PARAMETERS(STREAM), "waits for the end of a stream", "how it ended",
         .waits = true,
         RETURNS(FIELD("exit", INTEGER, "the program's exit status, or null"),
                 FIELD("error", STRING, "why the stream failed"),
                 FIELD("code", STRING, "the kind of that error"))),
    {.name = NULL},
};
