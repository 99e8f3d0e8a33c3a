/* Methods: making guests. The fields of a guest stand here once, in the words of Proxmox VE:
 * the form, the command line, the checks and the defaults come from these rows, and the drivers
 * of guests have a row for each that a definition shows. */
#include "backend/wire/methods/table.h"

#define MIB (G_GINT64_CONSTANT(1) << 20)
#define TIB (G_GINT64_CONSTANT(1) << 40)
#define NUMBER                                                                                 \
    {                                                                                          \
        "number", WIRE_TYPE_INTEGER, false, GUEST_NUMBER_MIN, GUEST_NUMBER_MAX,                \
            .label = "Number", .help = "the guest's number; default: the lowest free one"      \
    }

#define WINDOWS    "ostype=win11|win10"
#define WINDOWS_11 "ostype=win11"
#define OSTYPE                                                                                 \
    {                                                                                          \
        "ostype", WIRE_TYPE_STRING, false,                                                     \
            .choices = "l26|win11|win10|other", .label = "OS type", .when = "type=vm",         \
            .initial = "l26",                                                                  \
            .help = "the guest's OS, l26 for Linux; a new VM gets hardware to suit it"         \
    }
#define NIC                                                                                    \
    {                                                                                          \
        "nic", WIRE_TYPE_STRING, true, 4, 5, .page = "Network", .label = "Card",               \
                                             .names = WIRE_NAMES_NIC,                          \
                                             .help = "which network card: net0, net1"          \
    }
#define UNSET                                                                                  \
    {                                                                                          \
        "unset", WIRE_TYPE_STRINGS, false, 1, 64,                                              \
            .label = "Unset", .help = "settings to remove, e.g. vlan or gateway"               \
    }

/* Of both kinds, unless `when` says one. */
static const WireParameter create_parameters[] = {
    {"type", WIRE_TYPE_STRING, true, .choices = "vm|ct", .page = "General", .label = "Type",
     .initial = "vm", .help = "a virtual machine or a container"},
    {"name", WIRE_TYPE_STRING, true, 1, 63, .label = "Name",
     .help = "the guest's name and host name: letters, digits, '-' and '.'"},
    {"start", WIRE_TYPE_BOOLEAN, false, .label = "Start when created",
     .help = "start the guest once it is created"},
    {"onboot", WIRE_TYPE_BOOLEAN, false, .label = "Start at boot",
     .help = "start the guest when the node boots"},
    {"unprivileged", WIRE_TYPE_BOOLEAN, false, .label = "Unprivileged", .when = "type=ct",
     .initial = "true", .help = "the container's root has no privileges on the node"},
    NUMBER,
    OSTYPE,
    {"image", WIRE_TYPE_STRING, false, 1, 1024, .page = "Disks", .label = "Disk image",
     .when = "type=vm", .names = WIRE_NAMES_MEDIUM,
     .help = "a cloud image to copy as the first disk: STORAGE:VOLUME or a path on the node"},
    {"iso", WIRE_TYPE_STRING, false, 1, 1024, .label = "ISO image", .when = "type=vm",
     .names = WIRE_NAMES_MEDIUM,
     .help = "the ISO for the CD drive: STORAGE:VOLUME or a path on the node"},
    {"template", WIRE_TYPE_STRING, false, 1, 1024, .label = "Template", .when = "type=ct",
     .names = WIRE_NAMES_MEDIUM,
     .help = "the container template: STORAGE:VOLUME or a path on the node"},
    {"storage", WIRE_TYPE_STRING, false, 1, 64, .label = "Storage", .names = WIRE_NAMES_STORAGE,
     .help = "the storage for the disks; default: the first that may hold them"},
    {"disk", WIRE_TYPE_BYTES, false, 0, 64 * TIB, .label = "Disk size",
     .unless = {WINDOWS, "64G"},
     .help = "size of the first disk; default: the image's size, or 32G; 0: no disk"},
    {"bus", WIRE_TYPE_STRING, false, .choices = "scsi|virtio|sata", .label = "Bus",
     .when = "type=vm", .initial = "scsi", .unless = {WINDOWS, "sata"},
     .help = "the bus that the disks are attached to"},
#include "backend/wire/methods/disk_fields.inc"

#include "backend/wire/methods/guest_fields.inc"
    END_OF_PARAMETERS};

static const WireParameter configure_parameters[] = {
    GUEST,
    {"digest", WIRE_TYPE_STRING, false, 1, 32, .names = WIRE_NAMES_DIGEST,
     .help = "apply only if the definition still has this digest from 'gantry guest fields'"},
#include "backend/wire/methods/guest_fields.inc"
    {"seed", WIRE_TYPE_STRING, false, 1, 64, .label = "Cloud-init storage", .when = "type=vm",
     .names = WIRE_NAMES_STORAGE,
     .help = "rewrite the cloud-init seed image on this storage; default: the first disk's"},
#include "backend/wire/methods/disk_fields.inc"
    {"boot", WIRE_TYPE_STRINGS, false, 1, 32, .page = "Boot", .label = "Boot order",
     .when = "type=vm",
     .help = "boot devices in order: disks and drives as 'gantry guest disks' lists them, and "
             "net0 for the first network card"},
    OSTYPE,
    {"revert", WIRE_TYPE_STRINGS, false, 1, 64, .page = "Pending", .label = "Revert",
     .help = "settings whose pending change is to be discarded"},
    UNSET,
    END_OF_PARAMETERS};

static const WireParameter nic_add_parameters[] = {GUEST,
#include "backend/wire/methods/card_fields.inc"
                                                   END_OF_PARAMETERS};

static const WireParameter nic_set_parameters[] = {GUEST, NIC,
#include "backend/wire/methods/card_fields.inc"
                                                   UNSET, END_OF_PARAMETERS};

static const WireParameter nic_remove_parameters[] = {GUEST, NIC, END_OF_PARAMETERS};

static const WireParameter disk_set_parameters[] = {
    GUEST,
    {"disk", WIRE_TYPE_STRING, true, 1, 64, .page = "Disks", .label = "Disk",
     .names = WIRE_NAMES_VM_DISK, .help = "the disk, as 'gantry guest disks' lists it: sda"},
#include "backend/wire/methods/disk_fields.inc"
    END_OF_PARAMETERS};

static const WireParameter fields_parameters[] = {GUEST, END_OF_PARAMETERS};

static const WireParameter template_parameters[] = {
    GUEST,
    {"off", WIRE_TYPE_BOOLEAN, false,
     .help = "turn the template back into a guest; it must have no linked clones"},
    END_OF_PARAMETERS};

static const WireParameter clone_parameters[] = {
    GUEST,
    {"name", WIRE_TYPE_STRING, true, 1, 63, .label = "Name",
     .help = "the new guest's name, which is its host name too"},
    {"storage", WIRE_TYPE_STRING, false, 1, 64, .label = "Storage", .names = WIRE_NAMES_STORAGE,
     .help = "the storage for the clone's disks; default: the original's"},
    {"format", WIRE_TYPE_STRING, false, .choices = "qcow2|raw", .label = "Format",
     .when = "type=vm", .help = "the format of a VM's disks; default: the original's"},
    {"linked", WIRE_TYPE_BOOLEAN, false, .label = "Linked", .when = "state=template",
     .help = "templates only: an instant, small clone based on the template's disks"},
    {"start", WIRE_TYPE_BOOLEAN, false, .label = "Start when created",
     .help = "start the guest once it is created"},
    NUMBER,
    {"address", WIRE_TYPE_STRING, false, 1, 49, .label = "IPv4 address",
     .names = WIRE_NAMES_ADDRESS,
     .help = "e.g. 192.0.2.5/24, or dhcp; default: the same as the original"},
    {"address6", WIRE_TYPE_STRING, false, 1, 49, .label = "IPv6 address",
     .names = WIRE_NAMES_ADDRESS,
     .help = "e.g. 2001:db8::5/64, auto or dhcp; default: the same as the original"},
    END_OF_PARAMETERS};

const WireMethod wire_methods_create[] = {
    READ("guest.media", NULL, "the disk images, ISOs and container templates on this node",
         "image, iso and template: lists of STORAGE:VOLUME"),
    READ("guest.fields", fields_parameters, "a guest's settings and pending changes",
         "type, digest, fields (the values for the next start) and pending (the running values "
         "that still differ)"),
    TASK_COMMAND("guest.nic_add", ADMIN, nic_add_parameters,
                 "adds a network card to a guest; a running VM gets it immediately"),
    TASK_COMMAND("guest.nic_set", ADMIN, nic_set_parameters,
                 "changes the given settings of a network card"),
    TASK_COMMAND("guest.nic_remove", ADMIN, nic_remove_parameters,
                 "removes a network card; a VM's later cards are renumbered"),
    TASK_COMMAND("guest.disk_set", ADMIN, disk_set_parameters,
                 "changes one disk of a VM, from its next start on"),
    {"guest.configure", ADMIN, true, true, configure_parameters,
     "changes the given settings of a guest", "task, the identifier of the task",
     .words = "guest set"},
    TASK_COMMAND("guest.clone", ADMIN, clone_parameters,
                 "clones a stopped guest; the clone gets its own name, addresses and keys",
                 VERB("clone", "Cloning", "cloned")),
    TASK_COMMAND("guest.template", ADMIN, template_parameters,
                 "turns a guest into a template, which can be cloned but not started",
                 VERB("change", "Changing", "changed")),
    TASK_COMMAND(
        "guest.create", ADMIN, create_parameters,
        "creates a VM (from a disk image, an ISO or empty) or a container (from a template)",
        VERB("create", "Creating", "created")),
    {.name = NULL},
};
