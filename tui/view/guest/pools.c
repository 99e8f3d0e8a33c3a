/* Pools: named groups of guests. */
#include "tui/app/page/list_page.h"

#include "backend/base/size.h"
#include "backend/wire/message.h"
#include "backend/wire/params/results.h"
#include "backend/wire/values/pool_usage.h"

static void show_resource_pool_usage(const ListPage *page, const json_t *row, Page *out)
{
    g_autoptr(json_t) usage = json_array();
    for (guint node = 0; node < MODEL_NODES_MAX; node++)
        pool_usage_merge(usage,
                         pool_usage_result(list_page_get_reply_from_node(page, 1, node)).usage);

    const PoolItem item = pool_item(row);
    const char *pool = WIRE_OR(item, pool, "");
    const gint64 cores = pool_usage_sum(usage, pool, "cores");
    g_autofree char *memory_text = size_format((guint64)pool_usage_sum(usage, pool, "memory"));
    g_autofree char *disk_text = size_format((guint64)pool_usage_sum(usage, pool, "disk"));

    page_add_label_and_value(out, "Self-service",
                             item.self_service ? "yes" : "no: needs privacy or a quota");
    if (list_page_get_query_reply(page, 1))
        page_add_field_printf(out, "In use", "cores %d, memory %s, disk %s", (int)cores,
                              memory_text, disk_text);
}

static const ListSource sources[] = {
    {.method = "pool.list", .member = "pools"},
    {.method = "pool.usage", .ask = LIST_ASK_ALL, .optional = true},
    {0}};

static const ListColumn columns[] = {{"pool", "Pool"},
                                     {"comment", "Comment"},
                                     {"private", "Private"},
                                     {"max_cores", "Max cores", LIST_NUMBER},
                                     {"max_memory", "Max memory", LIST_BYTES},
                                     {"max_disk", "Max disk", LIST_BYTES},
                                     {"guests", "Guests"},
                                     {0}};

static const ListAction actions_of_pools[] = {
    {"Enter", "change", "pool.set", "pool", .now = ""},
    {"+", "add", "pool.add"},
    {"-", "remove", "pool.remove", "pool"},
    {0}};

static const ListSetup pools = {
    .sources = sources,
    .columns = columns,
    .actions = actions_of_pools,
    .detail = show_resource_pool_usage,
    .again = 15, /* refresh rarely: measuring usage reads the storages */
    .empty =
        "No pools yet. A pool groups guests, for backup jobs and lists. Press + to add one."};

LIST_VIEW(view_pools, pools, .name = "pools", .title = "Pools", .top = true);
