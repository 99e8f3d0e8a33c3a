/* Network topology: bridges, bonds and VLANs with their ports, for all nodes or as a tab of one
 * node's page. */
#include "tui/view/list_view.h"

#include "backend/wire/params/results.h"

static const ListColumn columns[] = {{"addresses", "Addresses"}, {"mac", "MAC address"}, {0}};

static const ListAction actions_of_links[] = {
    {"Enter", "change", "network.set", .when = "id"},
    {"+", "add", "network.add"},
    {"+", "add", "network.bridge", .when = "!type=bridge !master !id=lo"},
    {"-", "remove", "network.remove", .when = "id"},
    {0}};

/* A guest's port is listed with its bridge. */
static bool is_of_node(const ModelObject *link, gpointer model)
{
    return !g_str_equal(link->id, "lo") && !model_link_is_guest_port((const ModelLink *)link);
}

static void add_table_of_attached_guests(const ListPage *page, const json_t *row, Page *out)
{
    static const char *const titles[] = {"Guest", "Port", "Addresses", NULL};
    const Model *model = list_page_get_inventory_model(page);
    const GPtrArray *links = model_get_objects_of_kind(model, OBJECT_LINK),
                    *guests = model_get_objects_of_kind(model, OBJECT_GUEST);
    const LinkItem bridge = link_item(row);
    const char *id = WIRE_OR(bridge, id, "");

    TextTable *table = text_table_new(titles);
    PTR_EACH (const ModelLink, link, links) {
        if (!link->guest || link->base.node != list_page_get_node_for_row(page, row) ||
            g_strcmp0(link->master, id) != 0)
            continue;
        PTR_EACH (const ModelGuest, guest, guests)
            if (guest->name == link->guest && guest->base.node == link->base.node) {
                text_table_add_cell(table, g_strdup(guest->name));
                text_table_add_cell(table, g_strdup(link->base.id));
                text_table_add_cell(table, g_strdup(guest->addresses));
            }
    }

    page_add_section_heading(out, NULL);
    page_add_table(out, table);
}

static const ListSetup links = {
    .detail = add_table_of_attached_guests,
    .table =
        &(const TableSetup){
            .kind = OBJECT_LINK,
            .columns = "place node state type addresses net_in net_out errors speed mtu mac",
            .scope = is_of_node,
            .sort = "place"},
    .columns = columns,
    .actions = actions_of_links};

static const ListSetup links_of_node = {
    .detail = add_table_of_attached_guests,
    .table =
        &(const TableSetup){.kind = OBJECT_LINK,
                            .columns = "place state type addresses net_in net_out errors speed",
                            .scope = is_of_node,
                            .sort = "place"},
    .columns = columns,
    .actions = actions_of_links};

LIST_VIEW(view_links, links, .name = "links", .title = "Network interfaces", .top = true);
LIST_VIEW(view_node_links, links_of_node, .name = "node-links", .title = "Network interfaces");
