/* Pools: named groups of guests. */
#include "tui/app/page/list_page.h"

static const ListSource sources[] = {{.method = "pool.list", .member = "pools"}, {0}};

static const ListColumn columns[] = {
    {"pool", "Pool"}, {"comment", "Comment"}, {"guests", "Guests"}, {0}};

static const ListAction actions_of_pools[] = {
    {"Enter", "change", "pool.set", "pool", .now = ""},
    {"+", "add", "pool.add"},
    {"-", "remove", "pool.remove", "pool"},
    {0}};

static const ListSetup pools = {
    .sources = sources,
    .columns = columns,
    .actions = actions_of_pools,
    .empty =
        "No pools yet. A pool groups guests, for backup jobs and lists. Press + to add one."};

LIST_VIEW(view_pools, pools, .name = "pools", .title = "Pools", .top = true);
