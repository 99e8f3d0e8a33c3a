/* Methods: the disks of an existing guest, and the media in its drives. */
#include "backend/wire/methods/table.h"

#define DISK                                                                                   \
    ROW("disk", WIRE_TYPE_STRING, true, 1, 1024, .label = "Disk", .names = WIRE_NAMES_DISK,    \
        .help = "the disk, as 'gantry guest disks' lists it: sda, or / in a container")
#define BUS                                                                                    \
    ROW("bus", WIRE_TYPE_STRING, false, .choices = "scsi|virtio|sata", .label = "Bus",         \
        .when = "type=vm",                                                                     \
        .help = "a VM's disk bus; default: the first disk's; sata applies at next start",      \
        .default_text = "the first disk's")
#define PATH                                                                                   \
    ROW("path", WIRE_TYPE_STRING, false, 2, 1024, .label = "Mount point", .when = "type=ct",   \
        .help = "where the disk is mounted in a container, e.g. /srv")
#define FORMAT                                                                                 \
    ROW("format", WIRE_TYPE_STRING, false, .choices = "qcow2|raw|tree", .label = "Format",     \
        .help = "in a directory, raw has no snapshots, and a container's tree no size limit")
#define LABEL                                                                                  \
    ROW("label", WIRE_TYPE_STRING, false, 1, 32, .label = "Label",                             \
        .help = "your own name for the device, for use in the boot order")
#define DRIVE                                                                                  \
    ROW("drive", WIRE_TYPE_STRING, false, 1, 64, .label = "Drive", .names = WIRE_NAMES_DRIVE,  \
        .help = "the drive, as 'gantry guest disks' lists it" BY_DEFAULT("the first"))

static const WireParameter add_parameters[] = {
    GUEST,
    {"size", WIRE_TYPE_BYTES, true, MIB, 64 * TIB, .syntax = WIRE_SYNTAX_DISK_GIB,
     .label = "Size", .help = "e.g. 20G; not every storage enforces the size for a container"},
    {"storage", WIRE_TYPE_STRING, false, 1, 64, .label = "Storage", .names = WIRE_NAMES_STORAGE,
     .help = "its storage" BY_DEFAULT("the first disk's")},
    FORMAT,
    BUS,
    PATH,
    {"copy", WIRE_TYPE_BOOLEAN, false, .label = "Copy its files", .when = "type=ct",
     .help = "copy the mount point's files into the disk; the container must be shut down"},
    LABEL,
    END_OF_PARAMETERS};

static const WireParameter import_parameters[] = {
    GUEST,
    {"image", WIRE_TYPE_STRING, true, 1, 1024, .label = "Disk image",
     .names = WIRE_NAMES_MEDIUM, .help = "the image to copy, as STORAGE:VOLUME"},
    {"storage", WIRE_TYPE_STRING, false, 1, 64, .label = "Storage", .names = WIRE_NAMES_STORAGE,
     .help = "the storage for the disk" BY_DEFAULT("that of the guest's first disk")},
    FORMAT,
    BUS,
    LABEL,
    END_OF_PARAMETERS};

static const WireParameter attach_parameters[] = {
    GUEST,
    {"volume", WIRE_TYPE_STRING, true, 3, 1024, .label = "Volume", .names = WIRE_NAMES_UNUSED,
     .help = "STORAGE:VOLUME, one that no guest uses; or an unused disk, e.g. unused0"},
    BUS,
    PATH,
    LABEL,
    END_OF_PARAMETERS};

static const WireParameter resize_parameters[] = {
    GUEST,
    DISK,
    {"size", WIRE_TYPE_BYTES, true, MIB, 64 * TIB, .syntax = WIRE_SYNTAX_DISK_GIB,
     .label = "New size", .help = "the new total size, e.g. 40G; a disk cannot shrink"},
    {"grow", WIRE_TYPE_BOOLEAN, false, .label = "Add to its size",
     .help = "add the size to the current size; the command line also accepts +10G"},
    END_OF_PARAMETERS};

static const WireParameter move_parameters[] = {
    GUEST,
    DISK,
    {"storage", WIRE_TYPE_STRING, true, 1, 64, .label = "Storage", .names = WIRE_NAMES_STORAGE,
     .help = "the target storage"},
    {"format", WIRE_TYPE_STRING, false, .choices = "qcow2|raw|tree", .label = "Format",
     .help =
         "VMs: qcow2 or raw; containers: raw (an image file) or tree" BY_DEFAULT("as it is")},
    {"keep", WIRE_TYPE_BOOLEAN, false, .label = "Keep the old one",
     .help = "keep the source volume unchanged"},
    DROP_SNAPSHOTS("after the copy (running VM: before it), ",
                   .loses = LOSES_AUTOMATIC_SNAPSHOTS),
    END_OF_PARAMETERS};

FIELDS(guest_disk_fields, FIELD("disk", STRING, "its name", "DISK"),
       FIELD("kind", STRING, "its kind", "KIND"),
       FIELD("size", INTEGER, "its size", "SIZE", AS_BYTES),
       FIELD("format", STRING, "its format", "FORMAT"), FIELD("bus", STRING, "its bus", "BUS"),
       FIELD("where", STRING, "its volume or path", "WHERE"),
       FIELD("used", INTEGER, "the space that it occupies", "USED", AS_BYTES),
       FIELD("backup", STRING,
             "whether backups have it: yes, no, off (by choice) or if-running", "BACKUP"),
       FIELD("note", STRING, "a setting that has no effect on it", "NOTE"),
       FIELD("volume", STRING, "STORAGE:VOLUME, if it is on a storage"));

const WireMethod wire_methods_disk[] = {
    READ("guest.disks", PARAMETERS(GUEST), "a guest's disks and drives, and its unused volumes",
         "the members below", RETURNS(OFFERS_FIELD("those of the disk methods"), SILENT_FIELD),
         LISTS({"disks", "guest_disk", guest_disk_fields})),
    READ("guest.unused", PARAMETERS(GUEST), "the volumes that were detached from a guest",
         "unused", RETURNS(FIELD("unused", JSON, "each volume by its name, such as unused0"))),
    TASK_COMMAND("guest.disk_add", ADMIN, add_parameters,
                 "adds a new disk to a guest, even while it runs"),
    TASK_COMMAND("guest.disk_import", ADMIN, import_parameters,
                 "adds a copy of an image to a VM as a new disk"),
    TASK_COMMAND(
        "guest.drive_add", ADMIN,
        PARAMETERS(GUEST,
                   {"iso", WIRE_TYPE_STRING, false, 1, 1024, .label = "ISO image",
                    .names = WIRE_NAMES_MEDIUM, .help = "the ISO to insert" BY_DEFAULT("none")},
                   LABEL),
        "adds a CD drive to a VM, e.g. for Windows drivers"),
    TASK_COMMAND("guest.disk_attach", ADMIN, attach_parameters,
                 "attaches an existing volume to a guest, e.g. a detached disk"),
    TASK_COMMAND("guest.disk_detach", ADMIN, PARAMETERS(GUEST, DISK),
                 "detaches a disk from its guest and keeps the volume as unused"),
    TASK_COMMAND(
        "guest.disk_backup", ADMIN,
        PARAMETERS(GUEST, DISK,
                   {"state", WIRE_TYPE_STRING, true, .choices = "on|off", .label = "In backups",
                    .help = "off leaves the disk out of all backups from now on"}),
        "sets whether backups include a disk or mount point"),
    TASK_COMMAND("guest.disk_replicate", ADMIN,
                 PARAMETERS(GUEST, DISK,
                            {"state", WIRE_TYPE_STRING, true, .choices = "on|off",
                             .label = "In replicas",
                             .help = "off: after a failover the guest runs without the disk"}),
                 "sets whether replicas include a disk or mount point"),
    TASK_COMMAND("guest.disk_resize", ADMIN, resize_parameters,
                 "grows a disk, even while its guest runs"),
    TASK_COMMAND("guest.disk_move", ADMIN, move_parameters,
                 "moves a disk to another storage or format, even while a VM runs"),
    TASK_COMMAND("guest.insert", OPERATOR,
                 PARAMETERS(GUEST,
                            {"iso", WIRE_TYPE_STRING, true, 1, 1024, .label = "ISO image",
                             .names = WIRE_NAMES_MEDIUM,
                             .help = "the ISO, as STORAGE:VOLUME or just its name"},
                            DRIVE),
                 "puts an ISO into a VM's drive"),
    TASK_COMMAND("guest.eject", OPERATOR, PARAMETERS(GUEST, DRIVE),
                 "ejects the medium from a VM's drive"),
    {.name = NULL},
};
