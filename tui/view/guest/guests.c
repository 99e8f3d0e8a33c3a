/* All guests: flat, or as a tree by node, pool or tag. */
#include "tui/app/page/table_view.h"

#define GROUP_STATE "guests.tree"

static const char *const tabs[] = {"All", "By node", "By pool", "By tag", NULL};
static const char *const group_fields[] = {"", "node", "pool", "tags"};

static guint tab_of(const Console *console)
{
    for (guint i = 0; tabs[i]; i++)
        if (g_strcmp0(state_get(console->state, GROUP_STATE), group_fields[i]) == 0)
            return i;
    return 0;
}

static gpointer guests_open(Console *console, const Subject *subject)
{
    TableView *view = table_view_open(
        console, &(TableSetup){.kind = OBJECT_GUEST,
                               .columns = "id name node state cpu mem_used ha addresses vcpus "
                                          "mem_max started tags disk net cpu_hour",
                               .sort = "id",
                               .empty = "No guests yet. Press + to create a virtual machine or "
                                        "a container."});
    table_set_group(view->table, group_fields[tab_of(console)]);
    return view;
}

static void guests_open_tab(gpointer data, guint tab)
{
    const TableView *view = data;
    state_set(view->console->state, GROUP_STATE, group_fields[tab]);
    table_set_group(view->table, group_fields[tab]);
}

static void guests_heading(gpointer data, ViewHeading *out)
{
    const TableView *view = data;
    out->tabs = tabs;
    out->tab = tab_of(view->console);
}

static bool guests_key(gpointer data, Key key)
{
    const TableView *view = data;
    return key == K_ENTER && table_toggle_fold(view->table);
}

static const char *const *guests_keys(gpointer data)
{
    static const char *const on_group[] = {"Enter", "fold or unfold", NULL};
    const TableView *view = data;
    return table_shown(view->table) && !table_current(view->table) ? on_group : NULL;
}

const ViewClass view_guests = {.name = "guests",
                               .title = "Guests",
                               .where = IN_CHARTS,
                               .open = guests_open,
                               .below = table_view_below,
                               .heading = guests_heading,
                               .open_tab = guests_open_tab,
                               .key = guests_key,
                               .keys_now = guests_keys,
                               TABLE_VIEW};
