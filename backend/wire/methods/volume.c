/* Methods: standalone storage volumes. A guest's volumes are created and changed by the guest
 * methods. */
#include "backend/wire/methods/table.h"
#include "backend/wire/vocabulary.h"

#define VOLUME                                                                                 \
    ROW("volume", WIRE_TYPE_STRING, true, 3, 1024,                                             \
        .help = "STORAGE:VOLUME, as 'gantry storage show' lists it")
#define NAME                                                                                   \
    ROW("name", WIRE_TYPE_STRING, true, 1, 128,                                                \
        .help = "the new volume's name, e.g. vm-101-disk-1")
#define SNAPSHOT ROW("snapshot", WIRE_TYPE_STRING, true, 1, 64, .help = "the snapshot's name")
#define FORMAT                                                                                 \
    ROW("format", WIRE_TYPE_STRING, false, .choices = "raw|qcow2|tree",                        \
        .help = "tree: a container's root file system" BY_DEFAULT("what suits the storage"))

#define FOLDER                                                                                 \
    ROW("folder", WIRE_TYPE_INTEGER, false, GUEST_NUMBER_MIN, GUEST_NUMBER_MAX,                \
        .label = "VM's folder",                                                                \
        .help = "a VM's number: a file goes into images/NUMBER/, and belongs to that VM")

static const WireParameter create_parameters[] = {
    {"storage", WIRE_TYPE_STRING, true, 1, 64, .names = WIRE_NAMES_STORAGE,
     .help = "the storage for the volume"},
    NAME,
    {"size", WIRE_TYPE_BYTES, true, MIB, 1024 * TIB, .syntax = WIRE_SYNTAX_DISK_GIB,
     .help = "the volume's size, as a guest sees it"},
    FORMAT,
    FOLDER,
    END_OF_PARAMETERS};

static const WireParameter delete_parameters[] = {
    VOLUME,
    CONFIRM(1024, "the volume's name, to confirm"),
    {"inserted", WIRE_TYPE_BOOLEAN, false, .label = "",
     .help = "delete a CD image even if VMs have it in a drive"},
    END_OF_PARAMETERS};

static const WireParameter list_parameters[] = {
    {"storage", WIRE_TYPE_STRING, false, 1, 64, .names = WIRE_NAMES_STORAGE,
     .help = "only this storage's volumes"},
    {"unused", WIRE_TYPE_BOOLEAN, false,
     .help = "only guest volumes that no guest in the cluster needs; these can be deleted"},
    END_OF_PARAMETERS};

static const WireParameter assign_parameters[] = {
    VOLUME,
    {"owner", WIRE_TYPE_STRING, false, 1, 32,
     .help = "the guest's ID, such as vm/101; without it, the record is dropped"},
    {"disk", WIRE_TYPE_STRING, false, 1, 4096, .help = "where the guest had it attached"},
    {"origin", WIRE_TYPE_STRING, false, 3, 1024,
     .help = "the volume that it replaces in a move, and whose former owners it inherits"},
    {"origin_node", WIRE_TYPE_STRING, false, 1, 63,
     .help = "the node of that volume, unless it is this one"},
    {"replica", WIRE_TYPE_STRING, false, 1, 63,
     .help = "the node whose replica of the volume is to outlive the guest"},
    END_OF_PARAMETERS};

FIELDS(volume_fields, FIELD("volume", TEXT, "STORAGE:VOLUME", "VOLUME"),
       FIELD("size", INTEGER, "its size", "SIZE", AS_BYTES),
       FIELD("allocation", INTEGER, "the space that it occupies", "USED", AS_BYTES),
       FIELD("owner", STRING, "the guest that owns it", "OWNER"),
       FIELD("orphan", BOOLEAN, "that guest no longer exists", "ORPHAN", AS_YES),
       FIELD("users", STRING, "the guests that need it; null: none", "NEEDED BY"),
       FIELD("node", STRING, "the node that listed it", "NODE"),
       FIELD("name", TEXT, "its name in the storage"), FIELD("format", TEXT, "its format"),
       FIELD("damaged", BOOLEAN, "it is damaged or cannot be opened"),
       FIELD("unpublished", BOOLEAN, "an image that tenants can neither see nor use"),
       FIELD("growth", INTEGER, "the change of allocation in the last day, if any"),
       FIELD("modified", INTEGER, "its last change", NULL, AS_WHEN));

const WireMethod wire_methods_volume[] = {
    {"volume.assign", ADMIN, false, false, assign_parameters,
     "records the owner of a volume for a task of this node", "an empty object"},
    READ("volume.list", list_parameters,
         "the volumes, their owners, and the guests that need them", "volumes",
         RETURNS(SILENT_FIELD), LISTS({"volumes", "volume", volume_fields})),
    TASK_COMMAND("volume.create", ADMIN, create_parameters, "creates an empty volume"),
    TASK_COMMAND("volume.copy", ADMIN,
                 PARAMETERS(VOLUME,
                            {"storage", WIRE_TYPE_STRING, true, 1, 64,
                             .names = WIRE_NAMES_STORAGE, .help = "the storage for the copy"},
                            NAME, FORMAT, FOLDER),
                 "copies a volume that no guest uses to any storage of the node"),
    TASK_COMMAND("volume.resize", ADMIN,
                 PARAMETERS(VOLUME, {"size", WIRE_TYPE_BYTES, true, MIB, 1024 * TIB,
                                     .syntax = WIRE_SYNTAX_DISK_GIB,
                                     .help = "the new size; a volume cannot shrink"}),
                 "grows a volume that no guest uses"),
    TASK_COMMAND("volume.snapshot", ADMIN, PARAMETERS(VOLUME, SNAPSHOT),
                 "takes a snapshot of a volume that no guest uses"),
    TASK_COMMAND(
        "volume.rollback", ADMIN,
        PARAMETERS(VOLUME, SNAPSHOT,
                   {"discard_newer", WIRE_TYPE_BOOLEAN, false,
                    .help = "on ZFS, delete the newer snapshots that block the rollback"}),
        "rolls a volume back to a snapshot; data written since is lost",
        .loses = LOSES_LATER_DATA),
    TASK_COMMAND("volume.snapshot_delete", ADMIN, PARAMETERS(VOLUME, SNAPSHOT),
                 "removes a snapshot", .loses = LOSES_SNAPSHOT),
    TASK_COMMAND("volume.publish", ADMIN,
                 PARAMETERS(VOLUME, {"off", WIRE_TYPE_BOOLEAN, false, .label = "Withdraw",
                                     .help = "hide it from the tenants again"}),
                 "lets all tenants use an image, CD or template"),
    TASK_COMMAND("volume.delete", ADMIN, delete_parameters,
                 "deletes a volume that no guest needs, with its snapshots",
                 .loses = "the volume's data and snapshots are deleted for good"),
    {.name = NULL},
};
