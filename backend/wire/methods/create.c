/* Methods: making guests. The fields of a guest stand here once, in the words of Proxmox VE:
 * the form, the command line, the checks and the defaults come from these rows, and the drivers
 * of guests have a row for each that a definition shows. */
#include "backend/wire/methods/table.h"

#define MIB (G_GINT64_CONSTANT(1) << 20)
#define TIB (G_GINT64_CONSTANT(1) << 40)
#define NUMBER                                                                                 \
    {                                                                                          \
        "number", WIRE_TYPE_INTEGER, false, GUEST_NUMBER_MIN, GUEST_NUMBER_MAX,                \
            .label = "Number", .help = "its number; the lowest free one when absent"           \
    }

#define WINDOWS    "ostype=win11|win10"
#define WINDOWS_11 "ostype=win11"
#define OSTYPE                                                                                 \
    {                                                                                          \
        "ostype", WIRE_TYPE_STRING, false,                                                     \
            .choices = "l26|win11|win10|other", .label = "OS type", .when = "type=vm",         \
            .initial = "l26",                                                                  \
            .help = "the system inside, l26 for Linux; a new VM gets hardware that suits it"   \
    }
#define NIC                                                                                    \
    {                                                                                          \
        "nic", WIRE_TYPE_STRING, true, 4, 5, .page = "Network", .label = "Card",               \
                                             .help = "which network card: net0, net1"          \
    }
#define UNSET                                                                                  \
    {                                                                                          \
        "unset", WIRE_TYPE_STRINGS, false, 1, 64,                                              \
            .label = "Unset",                                                                  \
            .help = "fields that it shall not have any more, as vlan or gateway"               \
    }

/* Of both kinds, unless `when` says one. */
static const WireParameter create_parameters[] = {
    {"type", WIRE_TYPE_STRING, true, .choices = "vm|ct", .page = "General", .label = "Type",
     .initial = "vm", .help = "a virtual machine or a container"},
    {"name", WIRE_TYPE_STRING, true, 1, 63, .label = "Name",
     .help = "its name, which is its host name too: letters, digits and '-'"},
    {"start", WIRE_TYPE_BOOLEAN, false, .label = "Start after created",
     .help = "start it when it is made"},
    {"onboot", WIRE_TYPE_BOOLEAN, false, .label = "Start at boot",
     .help = "start it with the node"},
    {"unprivileged", WIRE_TYPE_BOOLEAN, false, .label = "Unprivileged", .when = "type=ct",
     .initial = "true", .help = "its root is nobody on the node"},
    NUMBER,
    OSTYPE,
    {"image", WIRE_TYPE_STRING, false, 1, 1024, .page = "Disks", .label = "Disk image",
     .when = "type=vm",
     .help = "what its first disk is a copy of: a cloud image, as STORAGE:VOLUME or a path on "
             "the node"},
    {"iso", WIRE_TYPE_STRING, false, 1, 1024, .label = "ISO image", .when = "type=vm",
     .help = "what is in its CD drive, as STORAGE:VOLUME or a path on the node"},
    {"template", WIRE_TYPE_STRING, false, 1, 1024, .label = "Template", .when = "type=ct",
     .help = "the archive of its root file system, as STORAGE:VOLUME or a path on the node"},
    {"storage", WIRE_TYPE_STRING, false, 1, 64, .label = "Storage",
     .help = "where its disks are made; the first that may hold them when absent"},
    {"disk", WIRE_TYPE_BYTES, false, 0, 64 * TIB, .label = "Disk size",
     .unless = {WINDOWS, "64G"},
     .help = "size of its first disk; that of the image, or 32G, when absent; 0: no disk"},
    {"bus", WIRE_TYPE_STRING, false, .choices = "scsi|virtio|sata", .label = "Bus",
     .when = "type=vm", .initial = "scsi", .unless = {WINDOWS, "sata"},
     .help = "how the guest sees its disks"},
#include "backend/wire/methods/disk_fields.inc"

#include "backend/wire/methods/guest_fields.inc"
    END_OF_PARAMETERS};

static const WireParameter configure_parameters[] = {
    GUEST,
    {"digest", WIRE_TYPE_STRING, false, 1, 32,
     .help = "only if its definition is as it was when guest.fields told this digest"},
#include "backend/wire/methods/guest_fields.inc"
    {"seed", WIRE_TYPE_STRING, false, 1, 64, .label = "Write the seed to", .when = "type=vm",
     .help =
         "a storage: write cloud-init's seed anew, there; beside the first disk when absent"},
#include "backend/wire/methods/disk_fields.inc"
    {"boot", WIRE_TYPE_STRINGS, false, 1, 32, .page = "Boot", .label = "Boot order",
     .when = "type=vm",
     .help = "what it is started from, in this order: disks and drives as 'gantry guest disks' "
             "lists them, and net0 for its first network card"},
    OSTYPE,
    {"revert", WIRE_TYPE_STRINGS, false, 1, 64, .page = "Pending", .label = "Take back",
     .help = "fields whose change waits for the next start and is not wanted any more"},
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
     .help = "as 'gantry guest disks' lists it: sda"},
#include "backend/wire/methods/disk_fields.inc"
    END_OF_PARAMETERS};

static const WireParameter fields_parameters[] = {GUEST, END_OF_PARAMETERS};

static const WireParameter template_parameters[] = {
    GUEST,
    {"off", WIRE_TYPE_BOOLEAN, false,
     .help = "make it a guest again, once no clone stands on its disks"},
    END_OF_PARAMETERS};

static const WireParameter clone_parameters[] = {
    GUEST,
    {"name", WIRE_TYPE_STRING, true, 1, 63, .label = "Name",
     .help = "the new guest's name, which is its host name too"},
    {"storage", WIRE_TYPE_STRING, false, 1, 64, .label = "Storage",
     .help = "where its disks are made; where the others are when absent"},
    {"format", WIRE_TYPE_STRING, false, .choices = "qcow2|raw", .label = "Format",
     .help = "of a VM's disks; as the original's when absent"},
    {"linked", WIRE_TYPE_BOOLEAN, false, .label = "Linked",
     .help = "of a template: made at once and small, as it stands on the template's disks"},
    {"start", WIRE_TYPE_BOOLEAN, false, .label = "Start after created",
     .help = "start it when it is made"},
    NUMBER,
    {"address", WIRE_TYPE_STRING, false, 1, 49, .label = "IPv4 address",
     .help = "as 192.0.2.5/24, or dhcp; as the original when absent"},
    END_OF_PARAMETERS};

const WireMethod wire_methods_create[] = {
    READ("guest.media", NULL, "what guests can be made from on this node",
         "image, iso and template: lists of STORAGE:VOLUME"),
    READ("guest.fields", fields_parameters, "what a guest is set to",
         "type, digest, fields as from the next start on, and pending: of those that it does "
         "not run with yet, what it runs with"),
    TASK_COMMAND("guest.nic_add", ADMIN, nic_add_parameters,
                 "gives a guest one more network card; a VM that runs has it at once"),
    TASK_COMMAND("guest.nic_set", ADMIN, nic_set_parameters,
                 "changes one network card; what is absent stays as it is"),
    TASK_COMMAND("guest.nic_remove", ADMIN, nic_remove_parameters,
                 "takes a network card out; a VM's cards behind it move up"),
    TASK_COMMAND("guest.disk_set", ADMIN, disk_set_parameters,
                 "changes one disk of a VM, from its next start on"),
    {"guest.configure", ADMIN, true, true, configure_parameters,
     "changes what a guest is set to; what is absent stays as it is",
     "task, the identifier of the task", .words = "guest set"},
    TASK_COMMAND(
        "guest.clone", ADMIN, clone_parameters,
        "copies a guest that does not run, with a name, addresses and keys of its own"),
    TASK_COMMAND("guest.template", ADMIN, template_parameters,
                 "makes a guest a template, which never starts and which others are made from"),
    TASK_COMMAND(
        "guest.create", ADMIN, create_parameters,
        "makes a VM from a disk image, an ISO or nothing, or a container from a template"),
    {.name = NULL},
};
