/* A node's disks: their use and health, wiping them, and making a storage of them. */
#include "tui/view/list_view.h"

#include "backend/wire/params/results.h"
#include "tui/model/units.h"

static void format_disk_row(const ListPage *page, json_t *row)
{
    const DiskItem disk = disk_item(row);
    if (disk.given.wear)
        wire_set_string_printf(row, "wear", "%d%%", (int)disk.wear);
    if (disk.given.temperature)
        wire_set_string_printf(row, "temperature", "%d C", (int)disk.temperature);
    if (disk.refusal)
        wire_set_string_printf(row, "refusal", "It %s", disk.refusal);

    if (g_str_equal(disk.health, "failing"))
        wire_set_nonempty_string(row, LIST_ROLE, "error");
    else if (disk.parent)
        wire_set_nonempty_string(row, LIST_ROLE, "dim");
}

static void add_pool_problems_to_page(const ListPage *page, const json_t *answer, Page *out)
{
    WIRE_EACH (disk_pool_item, pool, disk_list_result(answer).pools)
        if (pool.problem)
            page_add_linef(out, ROLE_ERROR, "%s (%s) is %s: %s; %s", pool.pool, pool.kind,
                           pool.state, pool.problem, pool.remedy);
}

static const ListColumn columns[] = {{"disk", "Disk"},
                                     {"size", "Size", LIST_BYTES},
                                     {"health", "Health", LIST_STATE},
                                     {"wear", "Wear", LIST_NUMBER},
                                     {"use", "Use"},
                                     {"model", "Model"},
                                     {"serial", "Serial"},
                                     {"kind", "Kind"},
                                     {"finding", "SMART", .detail = true},
                                     {"temperature", "Temperature", .detail = true},
                                     {"hours", "Hours on", LIST_NUMBER, true},
                                     {"stable_path", "Stable name", .detail = true},
                                     {"refusal", "No wiping", .detail = true},
                                     {0}};

static char *describe_disk_to_wipe(const ListPage *page, const json_t *row)
{
    const DiskItem disk = disk_item(row);
    g_autofree char *size = page_format_bytes(UNITS_KNOWN(disk, size));
    return g_strdup_printf("%s on %s: %s, %s, serial %s: %s.", disk.disk, disk.node,
                           size ? size : "no size", WIRE_OR(disk, model, "no model"),
                           WIRE_OR(disk, serial, "unknown"), disk.use);
}

/* Opens the form, preset to the selected disk if that is unused. */
static void create_storage(ListPage *page, const json_t *row)
{
    const DiskItem disk = disk_item(row);
    list_begin_action(
        page, "disk.create",
        (ActionCall){.node = list_page_get_node_for_row(page, row),
                     .preset = disk.unused ? json_pack("{s:[s]}", "disks", disk.disk) : NULL});
}

static const ListAction actions_of_disks[] = {
    {"+ Enter", "make a storage", "disk.create", "", .run = create_storage},
    {"- Enter", "wipe", "disk.wipe", "disk id", "!refusal", .loss = describe_disk_to_wipe},
    {NULL, NULL, "disk.replace", "disk", "!parent"},
    {0}};

static const ListSetup disks = {.sources =
                                    ONE_SOURCE(.method = "disk.list", .ask = LIST_ASK_SUBJECT,
                                               .params = "{\"partitions\": true}",
                                               .member = "disks", .amend = format_disk_row),
                                .columns = columns,
                                .actions = actions_of_disks,
                                .identity = "disk id",
                                .about_node = true,
                                .head = add_pool_problems_to_page,
                                .empty = "This node has no disk.",
                                .again = 10};

LIST_VIEW(view_node_disks, disks, .name = "node-disks", .title = "Disks");
