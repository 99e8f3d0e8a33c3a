/* The storages of all nodes. */
#include "tui/view/storage/storage.h"

#include "backend/wire/params/results.h"
#include "tui/view/overview.h"
#include "tui/view/storage/space.h"
#include "tui/view/views.h"

void storage_row_set_node_if_unshared(const ListPage *page, json_t *row, const char *storage)
{
    const Model *model = list_page_get_inventory_model(page);
    const char *name = wire_get_string(row, "node", "");
    const ModelNode *node = model_node_by_name(model, name);
    const ModelObject *found =
        node ? model_find_object(model, node->base.node, OBJECT_STORAGE, storage) : NULL;
    if (!found || ((const ModelStorage *)found)->shared != TRUE)
        wire_set_string(row, STORAGE_COPY, name);
}

static void open_volumes(ListPage *page, const json_t *row)
{
    const StorageItem storage = storage_item(row);
    Console *console = list_page_get_console(page);
    const char *node = WIRE_OR(storage, node, ""); /* a name, or a count: "3 nodes" */
    g_autofree char *filter = g_strconcat(
        WIRE_OR(storage, id, ""), ":",
        model_node_by_name(console_inventory(console), node) ? " " : NULL, node, NULL);
    console_open_view(console, &view_volumes, NULL);
    list_page_set_filter(console_current_view(console)->self, filter);
}

static char *describe_storage_removal(const ListPage *page, const json_t *row)
{
    return g_strdup("All nodes will stop using it. Its data stays where it is.");
}

static bool lay_out(gpointer page, Box *panel)
{
    enum { DETAIL_ROWS = 3, PROBLEM_ROWS = 3, PANEL_ROWS = 6 };
    const ModelStorage *storage =
        (const ModelStorage *)table_object_at_cursor(list_page_get_table(page));
    const int rows = DETAIL_ROWS + (storage && storage->reason ? PROBLEM_ROWS : 0);
    return overview_lay_out(page, panel, rows, PANEL_ROWS);
}

static const ListColumn columns[] = {
    {"reason", "Problem", LIST_PROBLEM}, {"path", "Path"}, {"filesystem", "File system"}, {0}};

static const ListAction actions_of_storages[] = {
    {"Enter", "volumes", .given = "", .run = open_volumes},
    {"e", "change", "storage.set", "storage=id", .now_method = "storage.settings",
     .whole = true},
    {"+", "add", "storage.add"},
    {"u", "make room", .given = "", .run = storage_space_open},
    {"G", "grow", "storage.grow", "storage=id", .when = "type=lvm"},
    {"M", "drain", "storage.drain", "storage=id"},
    {"-", "remove", "storage.remove", "storage=id", .loss = describe_storage_removal},
    {0}};

static const ListSetup storages = {
    .sources = ONE_SOURCE(.method = "volume.list", .ask = LIST_ASK_ALL, .optional = true),
    .again = 30,
    .panels = storage_space_draw_panels,
    .table =
        &(const TableSetup){
            .kind = OBJECT_STORAGE,
            .columns = "id node state type free total full used full_at filesystem path reason",
            .gauges = "full",
            .scope = model_storage_is_not_shared_dup,
            .sort = "id",
            .empty = "No storage yet. Guests need one for their disks. Press + to add one."},
    .columns = columns,
    .actions = actions_of_storages};

LIST_VIEW(view_storage, storages, .name = "storage", .title = "Storages", .top = true,
          .lay_out = lay_out);
