/* Methods: the disks of a guest that is there, and the media in its drives. */
#include "backend/wire/methods/table.h"

#define MIB (G_GINT64_CONSTANT(1) << 20)
#define TIB (G_GINT64_CONSTANT(1) << 40)
#define DISK                                                                                   \
    {                                                                                          \
        "disk", WIRE_TYPE_STRING, true, 1, 1024,                                               \
            .label = "Disk",                                                                   \
            .help = "as 'gantry guest disks' lists it: sda, or / in a container"               \
    }
#define BUS                                                                                    \
    {                                                                                          \
        "bus", WIRE_TYPE_STRING, false, .choices = "scsi|virtio|sata", .label = "Bus",         \
                                        .help = "how a VM sees it, as its first disk when "    \
                                                "absent; on sata from its next start on"       \
    }
#define PATH                                                                                   \
    {                                                                                          \
        "path", WIRE_TYPE_STRING, false, 2, 1024,                                              \
            .label = "Mount point",                                                            \
            .help = "of a container: the directory inside of it where the disk is, as /srv"    \
    }
#define FORMAT                                                                                 \
    {                                                                                          \
        "format", WIRE_TYPE_STRING, false, .choices = "qcow2|raw", .label = "Format",          \
                                           .help = "only qcow2 files have snapshots; what "    \
                                                   "suits the storage when absent"             \
    }
#define LABEL                                                                                  \
    {                                                                                          \
        "label", WIRE_TYPE_STRING, false, 1, 32,                                               \
            .label = "Label",                                                                  \
            .help = "a name of your own, by which a boot order knows the device"               \
    }
#define DRIVE                                                                                  \
    {                                                                                          \
        "drive", WIRE_TYPE_STRING, false, 1, 64,                                               \
            .label = "Drive",                                                                  \
            .help = "which one, as 'gantry guest disks' lists it; the first when absent"       \
    }

static const WireParameter guest_parameters[] = {GUEST, END_OF_PARAMETERS};

static const WireParameter add_parameters[] = {
    GUEST,
    {"size", WIRE_TYPE_BYTES, true, MIB, 64 * TIB, .label = "Size",
     .help = "as 20G; not every storage can hold a container to it"},
    {"storage", WIRE_TYPE_STRING, false, 1, 64, .label = "Storage",
     .help = "where it is made; the first that may hold it when absent"},
    FORMAT,
    BUS,
    PATH,
    LABEL,
    END_OF_PARAMETERS};

static const WireParameter import_parameters[] = {
    GUEST,
    {"image", WIRE_TYPE_STRING, true, 1, 1024, .label = "Disk image",
     .help = "what the disk is a copy of, as STORAGE:VOLUME"},
    {"storage", WIRE_TYPE_STRING, false, 1, 64, .label = "Storage",
     .help = "where it is made; the first that may hold it when absent"},
    FORMAT,
    BUS,
    LABEL,
    END_OF_PARAMETERS};

static const WireParameter drive_parameters[] = {
    GUEST,
    {"iso", WIRE_TYPE_STRING, false, 1, 1024, .label = "ISO image",
     .help = "what is in the drive; nothing when absent"},
    LABEL,
    END_OF_PARAMETERS};

static const WireParameter attach_parameters[] = {
    GUEST,
    {"volume", WIRE_TYPE_STRING, true, 3, 1024, .label = "Volume",
     .help = "STORAGE:VOLUME, one that no guest uses"},
    BUS,
    PATH,
    LABEL,
    END_OF_PARAMETERS};

static const WireParameter detach_parameters[] = {GUEST, DISK, END_OF_PARAMETERS};

static const WireParameter resize_parameters[] = {
    GUEST,
    DISK,
    {"size", WIRE_TYPE_BYTES, true, MIB, 64 * TIB, .label = "New size",
     .help = "all that it shall have, as 40G: not less than it has"},
    END_OF_PARAMETERS};

static const WireParameter move_parameters[] = {
    GUEST,
    DISK,
    {"storage", WIRE_TYPE_STRING, true, 1, 64, .label = "Storage", .help = "where it goes"},
    FORMAT,
    {"keep", WIRE_TYPE_BOOLEAN, false, .label = "Keep the old one",
     .help = "leave the old volume where it is, as it was"},
    END_OF_PARAMETERS};

static const WireParameter insert_parameters[] = {
    GUEST,
    {"iso", WIRE_TYPE_STRING, true, 1, 1024, .label = "ISO image",
     .help = "as STORAGE:VOLUME, or its name alone"},
    DRIVE,
    END_OF_PARAMETERS};

static const WireParameter eject_parameters[] = {GUEST, DRIVE, END_OF_PARAMETERS};

const WireMethod wire_methods_disk[] = {
    READ("guest.disks", guest_parameters, "a guest's disks and drives",
         "disks, and offers: words by parameter of the methods that change them"),
    TASK_COMMAND("guest.disk_add", ADMIN, add_parameters,
                 "makes a disk and gives it to a guest, also while that runs"),
    TASK_COMMAND("guest.disk_import", ADMIN, import_parameters,
                 "gives a VM a disk that is a copy of an image"),
    TASK_COMMAND("guest.drive_add", ADMIN, drive_parameters,
                 "gives a VM one more CD drive, as for the drivers of Windows"),
    TASK_COMMAND("guest.disk_attach", ADMIN, attach_parameters,
                 "gives a guest a disk that is there already, as one that was detached"),
    TASK_COMMAND("guest.disk_detach", ADMIN, detach_parameters,
                 "takes a disk from its guest; the volume stays"),
    TASK_COMMAND("guest.disk_resize", ADMIN, resize_parameters,
                 "makes a disk larger, also while its guest runs"),
    TASK_COMMAND("guest.disk_move", ADMIN, move_parameters,
                 "moves a disk to another storage or format, also while a VM runs"),
    TASK_COMMAND("guest.insert", OPERATOR, insert_parameters, "puts an ISO into a VM's drive"),
    TASK_COMMAND("guest.eject", OPERATOR, eject_parameters,
                 "takes out what is in a VM's drive"),
    {.name = NULL},
};
