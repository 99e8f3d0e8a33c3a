/* The repair menu of a node or of the installation medium, opened from the setup page. Each row
 * leads to an existing page or action of the console. */
#include "tui/view/list_view.h"

#include "tui/app/panes.h"
#include "tui/view/views.h"

enum { NODE = 1, MEDIUM = 2 };

static const struct {
    unsigned where;
    const char *step, *label, *does;
} remedies[] = {
    {MEDIUM, "system", "Reinstall", "renew the system, and keep the guests"},
    {MEDIUM, "grub", "Boot loader", "renew GRUB on the node's disks"},
    {MEDIUM, "password", "Password", "give the node's root a new password"},
    {MEDIUM, "shell", "Shell", "work as root on the medium"},
    {NODE, "problems", "Problems", "find problems and their remedies"},
    {NODE | MEDIUM, "test", "Test", "check the cables, gateway, DNS and time"},
    {NODE, "network", "Network", "restore the last working network"},
    {NODE, "services", "Services", "list and restart services"},
    {NODE | MEDIUM, "log", "Log", "read what the system has logged"},
    {NODE, "reboot", "Reboot", "first shows the effect on the guests"},
    {NODE, "shutdown", "Power off", "first shows the effect on the guests"},
    {MEDIUM, "reboot", "Reboot", "forget the steps, and restart"},
    {MEDIUM, "shutdown", "Power off", "forget the steps, and switch off"},
};

static void repair_actions_to_rows(const ListPage *page, const json_t *nothing, json_t *rows)
{
    const unsigned here = list_page_get_console(page)->installer ? MEDIUM : NODE;
    for (size_t i = 0; i < G_N_ELEMENTS(remedies); i++)
        if (remedies[i].where & here)
            json_array_append_new(rows,
                                  json_pack("{s:s,s:s,s:s}", "step", remedies[i].step, "label",
                                            remedies[i].label, "does", remedies[i].does));
}

static void open_shell(ListPage *page, const json_t *row)
{
    const ModelNode *node = model_node_at(list_page_get_inventory_model(page),
                                          list_page_get_inventory_ref(page)->node);
    if (node)
        console_open_terminal(list_page_get_console(page), &node->base, false);
}

static void test_network(ListPage *page, const json_t *row)
{
    InventoryRef node = *list_page_get_inventory_ref(page);
    g_strlcpy(node.what, "test", sizeof node.what);
    console_open_view(list_page_get_console(page), &view_management, &node);
}

static const ListColumn columns[] = {{"label", ""}, {"does", ""}, {0}};

static const ListAction steps[] = {
    {"Enter", "plan", "installer.system", .when = "step=system"},
    {"Enter", "plan", "installer.grub", .when = "step=grub"},
    {"Enter", "plan", "installer.password", .when = "step=password"},
    {"Enter", "open", .when = "step=shell", .run = open_shell},
    {"Enter", "open", .when = "step=problems", .opens = &view_problems},
    {"Enter", "open", .when = "step=services", .opens = &view_node_services},
    {"Enter", "open", .when = "step=log", .opens = &view_node_log},
    {"Enter", "test", .when = "step=test", .run = test_network},
    {"Enter", "show the difference", "network.restore", .when = "step=network"},
    {"Enter", "plan", "node.reboot", .when = "step=reboot"},
    {"Enter", "plan", "node.shutdown", .when = "step=shutdown"},
    {0}};

static const ListSetup repair = {.sources = ONE_SOURCE(.shape = repair_actions_to_rows),
                                 .columns = columns,
                                 .actions = steps,
                                 .identity = "step",
                                 .about_node = true,
                                 .plain = true};

LIST_VIEW(view_repair, repair, .name = "repair", .title = "Repair");
