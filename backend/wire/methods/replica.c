/* Methods: replication of a guest's local disks to other nodes. */
#include "backend/wire/methods/table.h"

/* clang-format off */
#define NODE(needed, text)                                                                     \
    {"node", WIRE_TYPE_STRING, (needed), 1, 63, .names = WIRE_NAMES_NODE, .help = "" text}
#define SETTINGS(every, none)                                                                  \
    {"every", WIRE_TYPE_INTEGER, false, 1, SECONDS_MAX, .unit = "s",                           \
     .help = "the time from one run to the next, such as 10s or 5m" every},                    \
    {"max_loss", WIRE_TYPE_INTEGER, false, 0, 30 * (gint64)SECONDS_MAX, .unit = "s",           \
     .help = "the maximum data loss, as a time; the guest never starts from an older replica" none},          \
    {"bandwidth", WIRE_TYPE_INTEGER, false, 0, 1048576, .unit = "MiB/s",                       \
     .help = "the bandwidth limit of a run" none},                                             \
    {"comment", WIRE_TYPE_STRING, false, 0, 1024, .help = "a note about the replica"},         \
    {"job", WIRE_TYPE_INTEGER, false, 0, 999999999,                                            \
     .help = "its number in Proxmox VE's API, as the 0 in 100-0" \
             BY_DEFAULT("the lowest free one")}
/* clang-format on */

static const WireParameter add_parameters[] = {
    GUEST, NODE(true, "the node that gets the replica"),
    SETTINGS(BY_DEFAULT("60"), BY_DEFAULT("no limit")), END_OF_PARAMETERS};

static const WireParameter set_parameters[] = {
    GUEST, NODE(false, "only the replica on this node" BY_DEFAULT("all")),
    SETTINGS("", "; 0: no limit"), END_OF_PARAMETERS};

static const WireParameter test_parameters[] = {
    GUEST,
    {"test_timeout", WIRE_TYPE_INTEGER, false, 1, SECONDS_MAX, .unit = "s",
     .help = "how long the copy may take to boot" BY_DEFAULT("300")},
    {"scratch", WIRE_TYPE_STRING, false, 1, 256, .names = WIRE_NAMES_STORAGE,
     .help = "the storage for the temporary copy" BY_DEFAULT("a local one")},
    END_OF_PARAMETERS};

static const WireParameter drop_parameters[] = {
    GUEST, NODE(true, "the node with the retained copy"),
    CONFIRM(255, "the guest's name, to confirm"), END_OF_PARAMETERS};

static const WireParameter release_parameters[] = {
    GUEST_NUMBER,
    {"id", WIRE_TYPE_STRING, true, 1, 64,
     .help = "the ID of the replication that the caller's copy belongs to"},
    {"age", WIRE_TYPE_INTEGER, true, 0, G_MAXINT64, .unit = "s",
     .help = "the age of that copy"},
    END_OF_PARAMETERS};

static const WireParameter note_parameters[] = {
    GUEST,
    {"what", WIRE_TYPE_STRING, true, .choices = "read|add|withdraw|take|arrive|keep|outdate",
     .help = "the task's operation, on the replica on that node or on this node"},
    NODE(false, "the replica's node"),
    SETTINGS("", "; 0: no limit"),
    {"id", WIRE_TYPE_STRING, false, 1, 64,
     .help = "the replication that this node's copy belongs to"},
    {"age", WIRE_TYPE_INTEGER, false, 0, G_MAXINT64, .unit = "s",
     .help = "the age of that copy, if it is complete"},
    {"source", WIRE_TYPE_BOOLEAN, false, .help = "this node has the guest's own disks"},
    {"moment", WIRE_TYPE_OBJECT, false, .help = "unsent and final of that copy"},
    END_OF_PARAMETERS};

FIELDS(replica_fields, FIELD("guest", STRING, "the guest, as vm/100", "ID"),
       FIELD("name", STRING, "the guest's name", "NAME"),
       FIELD("source", STRING, "the guest's node", "FROM"),
       FIELD("node", STRING, "the replica's node", "TO"),
       FIELD("state", STRING, "new, ready, late or kept", "STATE"),
       FIELD("age", NUMBER, "the age of its data", "AGE", AS_SECONDS),
       FIELD("every", INTEGER, "the interval", "EVERY", AS_SECONDS),
       FIELD("bytes", INTEGER, "sent by the last run", "LAST SENT", AS_BYTES),
       FIELD("reason", STRING, "why it is in that state", "WHY"),
       FIELD("partial", BOOLEAN, "it works, and the reason only says what it lacks"),
       FIELD("max_loss", INTEGER, "the tolerated loss, in seconds"),
       FIELD("bandwidth", INTEGER, "its limit, in MiB/s"),
       FIELD("ms", INTEGER, "the last run's duration"),
       FIELD("volumes", STRINGS, "its volumes"),
       FIELD("kept_since", INTEGER, "when it was retained"),
       FIELD("comment", STRING, "the user's comment"),
       FIELD("job", INTEGER, "its number in Proxmox's API"));

static const WireParameter list_parameters[] = {
    {"here", WIRE_TYPE_BOOLEAN,
     .help = "only this node's replicas, without asking other nodes for runs and reasons"},
    END_OF_PARAMETERS};

const WireMethod wire_methods_replica[] = {
    READ_STORE(
        "replica.list", list_parameters, "the replicas of all guests, and how old each is",
        "replicas, each with guest, name, source, node, state (new, ready, late or kept), "
        "age, every, max_loss, bandwidth, comment, job, volumes, reason, and the bytes and ms "
        "of its "
        "last run",
        LISTS({"replicas", "replica", replica_fields})),
    TASK_COMMAND("replica.add", ADMIN, add_parameters,
                 "keeps a copy of a guest's local disks on another node, where it can start if "
                 "its node fails"),
    TASK_COMMAND(
        "replica.run", OPERATOR,
        PARAMETERS(GUEST, NODE(false, "only the replica on this node" BY_DEFAULT("all"))),
        "brings a guest's replicas up to date now"),
    TASK_ROW(
        "replica.test", ADMIN, test_parameters,
        "boots a copy of a guest's replica without a network, and deletes the copy; it passes "
        "at a login prompt or when a VM's agent answers, and replication waits meanwhile"),
    STORED_COMMAND("replica.set", ADMIN, set_parameters,
                   "changes a guest's replication interval and maximum data loss",
                   "an empty object"),
    STORED_COMMAND("replica.remove", ADMIN, PARAMETERS(GUEST, NODE(true, "the replica's node")),
                   "ends a guest's replication to a node, and deletes the replica there",
                   "an empty object"),
    STORED_COMMAND("replica.drop", ADMIN, drop_parameters,
                   "discards a retained copy, such as data that a guest wrote on a lost node "
                   "after the last replication, so that replication to that node resumes",
                   "an empty object",
                   .loses = "the guest's data that only this node has is lost, with any "
                            "snapshots that were not replicated"),
    {"replica.status", PEER, false, false, NULL,
     "reports the age of this node's replicas, and the last runs of its guests",
     "holdings and runs"},
    {"replica.receive", PEER, false, false,
     PARAMETERS(GUEST_NUMBER,
                {"id", WIRE_TYPE_STRING, true, 1, 64, .help = "the run's identifier"}),
     "makes this node ready for one run of a guest's replication", "an empty object"},
    {"replica.release", PEER, false, false, release_parameters,
     "hands a guest whose local disks are lost over to the caller, which has its replica",
     "an empty object", .stored = true},
    {"replica.files", PEER, false, false, PARAMETERS(GUEST_NUMBER),
     "returns the UEFI variables and TPM state in a replica to the guest's own node",
     "files: their contents in base64, by path"},
    {"replica.note", PEER, false, false, note_parameters,
     "records a change of a guest's replication; called by this node's task",
     "document; lost and from, when a replica has become the guest", .stored = true},
    {.name = NULL},
};
