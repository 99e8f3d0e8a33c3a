/* Methods: passing a node's devices and directories to guests, and their cluster-wide names. */
#include "backend/wire/methods/table.h"

#define DEVICE                                                                                 \
    ROW("device", WIRE_TYPE_STRING, true, 1, 1024, .label = "Device",                          \
        .offers = "guest.devices",                                                             \
        .help = "the device, as 'gantry guest devices' lists it: hostpci0")
#define SOURCE(needed, text)                                                                   \
    ROW("source", WIRE_TYPE_STRING, (needed), 1, 1024, .label = "Source",                      \
        .offers = "node.devices", .help = (text))
#define ANY_SOURCE                                                                             \
    "a mapping's name; for root also a PCI address, a USB vendor:product, or a path"
#define OPTIONS                                                                                \
    ROW("target", WIRE_TYPE_STRING, false, 1, 1024, .label = "Target",                         \
        .help =                                                                                \
            "the path in a container, or a VM's virtiofs tag" BY_DEFAULT("as the source")),    \
        ROW("readonly", WIRE_TYPE_BOOLEAN, false, .label = "Read-only",                        \
            .help = "the guest cannot write to the disk, directory or file"),                  \
        ROW("recursive", WIRE_TYPE_BOOLEAN, false, .label = "Mounts below it",                 \
            .when = "type=ct",                                                                 \
            .help = "also bind the mounts below a directory, as for every unprivileged "       \
                    "container"),                                                              \
        ROW("gid", WIRE_TYPE_INTEGER, false, 0, G_MAXINT32, .label = "Group ID",               \
            .when = "type=ct",                                                                 \
            .help = "the group in the container that may use a device file"),                  \
        ROW("optional", WIRE_TYPE_BOOLEAN, false, .label = "Optional", .when = "type=vm",      \
            .help = "start the VM even if the USB device is missing")
#define MAPPING                                                                                \
    ROW("mapping", WIRE_TYPE_STRING, true, 1, 32, .label = "Name", .help = "the mapping's name")

static const WireParameter revert_parameters[] = {
    GUEST,
    {"items", WIRE_TYPE_STRINGS, false, 1, 64, .label = "Changes", .offers = "guest.pending",
     .help = "the changes, as 'gantry guest pending' lists them" BY_DEFAULT("all")},
    END_OF_PARAMETERS};

static const WireParameter mapping_add_parameters[] = {
    MAPPING,
    SOURCE(true, "a PCI address, a USB vendor:product, or the path of a disk, device, "
                 "directory or file"),
    {"comment", WIRE_TYPE_STRING, false, 0, 256, .label = "Comment",
     .help = "a description of the mapping"},
    END_OF_PARAMETERS};

FIELDS(host_device_fields, FIELD("node", STRING, "its node", "NODE"),
       FIELD("kind", STRING, "its bus or class", "KIND"),
       FIELD("source", STRING, "its address on the node", "SOURCE"),
       FIELD("id", STRING, "vendor and product", "ID"),
       FIELD("group", JSON, "its IOMMU group", "IOMMU GROUP"),
       FIELD("driver", STRING, "the bound kernel driver", "DRIVER"),
       FIELD("mapping", STRING, "the mapping that names it", "MAPPING"),
       FIELD("used_by", JSON, "what uses it", "USED BY"),
       FIELD("description", STRING, "its model", "DESCRIPTION"));

FIELDS(device_fields, FIELD("device", STRING, "its name in the guest", "DEVICE"),
       FIELD("kind", STRING, "its bus or class", "KIND"),
       FIELD("source", STRING, "its address on the node", "SOURCE"),
       FIELD("mapping", STRING, "the mapping that it uses", "MAPPING"),
       FIELD("target", STRING, "where the guest sees it", "TARGET"),
       FIELD("readonly", BOOLEAN, "the guest cannot write", "READ-ONLY"));

FIELDS(pending_fields, FIELD("item", STRING, "the setting", "ITEM"),
       FIELD("now", JSON, "its value in the running guest", "NOW"),
       FIELD("next", JSON, "its saved value", "FROM THE NEXT START"));

FIELDS(mapping_fields, FIELD("mapping", STRING, "its name", "MAPPING"),
       FIELD("node", STRING, "its node", "NODE"),
       FIELD("kind", STRING, "the kind of device", "KIND"),
       FIELD("source", STRING, "the device on that node", "SOURCE"),
       FIELD("comment", STRING, "the user's comment", "COMMENT"));

const WireMethod wire_methods_device[] = {
    READ("node.devices", NULL,
         "the node's PCI devices with their IOMMU groups, USB devices and disks",
         "devices, each with kind, source, id, group, driver, description, used_by and "
         "mapping; offers, with source",
         LISTS({"devices", "host_device", host_device_fields})),
    READ("guest.devices", PARAMETERS(GUEST),
         "the node's devices, disks and directories that are passed through to a guest",
         "devices, each with device, kind, source, mapping and target; offers, with device",
         LISTS({"devices", "device", device_fields})),
    READ("guest.pending", PARAMETERS(GUEST),
         "the changes that a running guest gets at its next start",
         "pending, each with item, now and next; offers, with items",
         LISTS({"pending", "pending", pending_fields})),
    TASK_COMMAND("guest.device_add", ADMIN,
                 PARAMETERS(GUEST, SOURCE(true, ANY_SOURCE), OPTIONS),
                 "passes a PCI or USB device, a disk or a directory of the node through to a "
                 "guest, or a "
                 "file to a container"),
    TASK_COMMAND("guest.device_set", ADMIN,
                 PARAMETERS(GUEST, DEVICE, SOURCE(false, ANY_SOURCE), OPTIONS),
                 "changes the given settings of a guest's device"),
    TASK_COMMAND(
        "guest.device_remove", ADMIN, PARAMETERS(GUEST, DEVICE),
        "removes a passed-through device, disk or directory from a guest; no data is deleted"),
    TASK_COMMAND("guest.revert", ADMIN, revert_parameters,
                 "discards changes that are pending until a guest's next start"),
    READ_STORE("mapping.list", NULL, "the cluster-wide names of devices and directories",
               "mappings: for each name and node, mapping, node, kind, source and comment",
               LISTS({"mappings", "mapping", mapping_fields})),
    STORED_COMMAND("mapping.add", ADMIN, mapping_add_parameters,
                   "names a device or directory of a node, so that admins can give it to "
                   "guests; only for root",
                   "an empty object"),
    STORED_COMMAND(
        "mapping.remove", ADMIN,
        PARAMETERS(MAPPING, {"node", WIRE_TYPE_STRING, false, 1, 64, .label = "Node",
                             .names = WIRE_NAMES_NODE,
                             .help = "remove it for this node only" BY_DEFAULT("for all")}),
        "removes a mapping; guests that use it no longer start there", "an empty object"),
    {.name = NULL},
};
