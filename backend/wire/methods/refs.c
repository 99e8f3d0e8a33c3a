/* Methods that find what uses a path on a node, and what would be deleted with a guest. */
#include "backend/wire/methods/table.h"

#define EXCEPT                                                                                 \
    ROW("kind", WIRE_TYPE_STRING, false, .choices = "vm|ct",                                   \
        .help = "with native: the type of a guest to ignore"),                                 \
        ROW("native", WIRE_TYPE_STRING, false, 1, 4096,                                        \
            .help = "the guest's identifier in libvirt or LXC")

static const WireParameter needs_parameters[] = {
    {"paths", WIRE_TYPE_STRINGS, true, 1, 1024, .help = "absolute paths on this node"},
    EXCEPT,
    {"beside", WIRE_TYPE_STRING, false, 1, 63,
     .help = "another node on which to ignore that guest"},
    {"local", WIRE_TYPE_BOOLEAN, false,
     .help = "look only at this node's guests, replicas and mounts"},
    END_OF_PARAMETERS};

static const WireParameter needs_here_parameters[] = {
    {"paths", WIRE_TYPE_STRINGS, true, 1, 1024, .help = "absolute paths on the node that asks"},
    {"directories", WIRE_TYPE_STRINGS, true, 1, 1024,
     .help = "for each path, the directory of its probe file"},
    {"probes", WIRE_TYPE_STRINGS, true, 1, 1024,
     .help = "the probe files' names; empty where none could be created"},
    EXCEPT,
    END_OF_PARAMETERS};

static const WireParameter may_run_parameters[] = {
    {"id", WIRE_TYPE_STRING, false, 0, 63, .help = "the guest's ID, if it has one"},
    {"name", WIRE_TYPE_STRING, false, 0, 4096, .help = "its name, for the refusal"},
    {"native", WIRE_TYPE_STRING, false, 0, 4096, .help = "its identifier in libvirt or LXC"},
    {"uuid", WIRE_TYPE_STRING, false, 0, 4096, .help = "the UUID in its definition"},
    {"disks", WIRE_TYPE_STRINGS, false, 0, 1024, .help = "the locations that it writes"},
    {"addresses", WIRE_TYPE_STRINGS, false, 0, 1024,
     .help = "only ask for the holder of one of these, each as ADDRESS BRIDGE VLAN"},
    {"plan", WIRE_TYPE_BOOLEAN, false, .help = "the task will not start it"},
    {"restores", WIRE_TYPE_BOOLEAN, false, .help = "its restore is about to start it"},
    END_OF_PARAMETERS};

static const WireParameter removal_parameters[] = {
    GUEST,
    {"disks", WIRE_TYPE_STRINGS, false, 0, 64, .help = "with these disks"},
    {"all_disks", WIRE_TYPE_BOOLEAN, false, .help = "with its attached disks"},
    {"owned_only", WIRE_TYPE_BOOLEAN, false,
     .help = "except a VM's disks that do not have its number in their name"},
    {"unused", WIRE_TYPE_BOOLEAN, false, .help = "with its unused volumes"},
    END_OF_PARAMETERS};

static const WireParameter rollback_plan_parameters[] = {
    GUEST,
    {"snapshot", WIRE_TYPE_STRING, true, 1, 128, .names = WIRE_NAMES_SNAPSHOT,
     .help = "as for guest.rollback"},
    {"start", WIRE_TYPE_BOOLEAN, false, .help = "as for guest.rollback"},
    {"old_settings", WIRE_TYPE_BOOLEAN, false, .label = "Old settings too",
     .help = "as for guest.rollback"},
    END_OF_PARAMETERS};

FIELDS(need_fields, FIELD("path", STRING, "the queried path", "PATH"),
       FIELD("users", STRING, "the guests, images, storages and mounts that use the path",
             "NEEDED BY"));

FIELDS(removal_file_fields, FIELD("path", STRING, "what is removed; kept has the same members"),
       FIELD("bytes", INTEGER, "its size, unless it is a directory"),
       FIELD("why", STRING, "the reason"));

FIELDS(guest_reference_fields,
       FIELD("schedule", TEXT, "a job or schedule that names the guest"),
       FIELD("method", TEXT, "the task that it starts"),
       FIELD("parameter", TEXT, "where it names the guest, e.g. guests or except"),
       FIELD("word", TEXT, "the name, number or ID that it has"),
       FIELD("last", BOOLEAN, "it applies to no other guest"),
       FIELD("text", TEXT, "the same in words"));

const WireMethod wire_methods_needs[] = {
    {"cluster.needs", ADMIN, false, false, needs_parameters,
     "the guests, on any node, that use a path, have files in it, or are based on it",
     "needs: path and users (text or null); an error unless this is known for all nodes",
     LISTS({"needs", "need", need_fields})},
    {"migration.needs", PEER, false, false, needs_here_parameters,
     "which guests of this node use paths of another node",
     "users of each path, as text or null"},
    {"guest.may_run", ADMIN, false, false, may_run_parameters,
     "checks for a task that a guest neither runs elsewhere nor belongs to another site",
     "an empty object; an error if it must not run"},
    {"guest.is_starting", PEER, false, false, PARAMETERS(GUEST),
     "whether a guest of this node runs, or a task is about to start it", "starting"},
    {"guest.removal", ADMIN, false, false, removal_parameters,
     "what deleting a guest would remove, and what would stay",
     "files, kept and any references; an error when it would be refused",
     LISTS({"files", "removal_file", removal_file_fields},
           {"references", "guest_reference", guest_reference_fields})},
    {"guest.rollback_plan", VIEWER, false, false, rollback_plan_parameters,
     "what guest.rollback would change, keep, delete or detach",
     "the members below, starts, remarks and warnings; an error when it would be refused",
     RETURNS(FIELD("discards", STRINGS, "the newer snapshots that ZFS must delete"),
             FIELD("changes", JSON, "the settings that change, each with item, now and next"))},
    {.name = NULL},
};
