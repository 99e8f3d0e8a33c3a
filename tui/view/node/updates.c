/* A node's updates, whether it needs a reboot, and the progress of a rolling upgrade. */
#include "tui/view/list_view.h"

enum { SOURCE_UPDATES, SOURCE_ROLLING };

static void add_package_row_display_fields(const ListPage *page, json_t *row)
{
    if (wire_get_boolean(row, "security", FALSE))
        wire_set_nonempty_string(row, LIST_ROLE, "warning");
    if (!wire_get_string(row, "new", NULL))
        wire_set_string(row, "new", "(is removed)");
}

static void show_rolling_upgrade_status(const json_t *run, Page *out)
{
    const char *state = wire_get_string(run, "state", "");
    const char *reason = wire_get_string(run, "error", wire_get_string(run, "overdue", NULL));
    if (!text_is_any(state, "running", "stopped"))
        return;

    page_add_styled_field(out, reason ? ROLE_ERROR : ROLE_WARNING, "Rolling upgrade", state);
    JSON_EACH (node, json_object_get(run, "nodes"))
        page_add_label_and_value(out, wire_get_string(node, "node", "?"),
                                 wire_get_string(node, "text", NULL));
    if (reason)
        page_add_styled_field(out, ROLE_ERROR, "Why", reason);
}

static void show_package_update_summary(const ListPage *page, const json_t *answer, Page *out)
{
    size_t held = json_array_size(json_object_get(answer, "held"));
    if (answer)
        page_add_field_printf(out, "Updates", "%d, %d for security",
                              (int)wire_get_integer(answer, "count", 0),
                              (int)wire_get_integer(answer, "security", 0));
    JSON_EACH (reason, json_object_get(answer, "reboot_reasons"))
        page_add_styled_field(out, ROLE_WARNING, "Reboot needed", json_string_value(reason));
    if (held)
        page_add_field_printf(out, "Held back", "%zu", held);
    if (wire_get_boolean(answer, "interrupted", FALSE))
        page_add_styled_field(out, ROLE_ERROR, "dpkg", "was interrupted: upgrade with Repair");

    show_rolling_upgrade_status(list_page_get_query_reply(page, SOURCE_ROLLING), out);
}

static const ListSource sources[] = {
    [SOURCE_UPDATES] = {.method = "node.updates",
                        .ask = LIST_ASK_SUBJECT,
                        .member = "packages",
                        .amend = add_package_row_display_fields},
    [SOURCE_ROLLING] = {.method = "cluster.upgrade_status", .optional = true},
    {0}};

static const ListColumn columns[] = {{"package", "Package"}, {"old", "Installed"},
                                     {"new", "New"},         {"security", "Security"},
                                     {"origin", "From"},     {0}};

/* Enter offers every action, for keyboards that have only arrow keys. */
static const ListAction actions_of_updates[] = {
    {"Enter", NULL, "node.refresh"},        {"R", "refresh", "node.refresh"},
    {"u Enter", "upgrade", "node.upgrade"}, {"u Enter", NULL, "node.upgrade.all"},
    {"Enter", NULL, "node.upgrade.resume"}, {"Enter", NULL, "node.upgrade.abandon"},
    {"B Enter", "reboot", "node.reboot"},   {0}};

static const ListSetup updates = {
    .sources = sources,
    .columns = columns,
    .actions = actions_of_updates,
    .identity = "package",
    .sort = "package",
    .about_node = true,
    .head = show_package_update_summary,
    .plain = true,
    .empty = "No updates available. Press R to fetch the package lists."};

LIST_VIEW(view_node_updates, updates, .name = "node-updates", .title = "Updates");
