/* A node's PCI and USB devices and disks, and mappings, which give devices cluster-wide
 * names. */
#include "tui/view/list_view.h"

#include "backend/wire/params/results.h"

static const ListColumn device_columns[] = {
    {"source", "Device"},   {"kind", "Kind"},         {"description", "Model"},
    {"mapping", "Mapping"}, {"used_by", "Used by"},   {"group", "IOMMU group", LIST_NUMBER},
    {"driver", "Driver"},   {"id", "Vendor:product"}, {0}};

static const ListAction device_actions[] = {{"+", "add a mapping", "mapping.add", "source"},
                                            {0}};

static const ListSetup devices = {
    .sources =
        ONE_SOURCE(.method = "node.devices", .member = "devices", .ask = LIST_ASK_SUBJECT),
    .columns = device_columns,
    .actions = device_actions,
    .empty = "This node has no device to pass to a guest.",
    .again = 10};

LIST_VIEW(view_node_devices, devices, .name = "node-devices", .title = "Devices");

static const ListColumn mapping_columns[] = {{"mapping", "Mapping"}, {"node", "Node"},
                                             {"kind", "Kind"},       {"source", "Device"},
                                             {"comment", "Comment"}, {0}};

static char *describe_device_location(const ListPage *page, const json_t *row)
{
    const MappingItem mapping = mapping_item(row);
    return g_strdup_printf("It is %s on %s.", WIRE_OR(mapping, source, "a device"),
                           WIRE_OR(mapping, node, "its node"));
}

static const ListAction mapping_actions[] = {
    {"+", "add", "mapping.add"},
    {"-", "remove", "mapping.remove", "mapping node", .loss = describe_device_location},
    {0}};

static const ListSetup mappings = {
    .sources = ONE_SOURCE(.method = "mapping.list", .member = "mappings"),
    .columns = mapping_columns,
    .actions = mapping_actions,
    .identity = "mapping node",
    .empty = "No mappings yet. A mapping names a device or a directory of a node, so that "
             "admins can give it to guests. Press + to add one."};

LIST_VIEW(view_mappings, mappings, .name = "mappings", .title = "Device mappings", .top = true);
