/* A node's updates, whether it needs a reboot, and the progress of a rolling upgrade. */
#include "tui/view/list_view.h"

#include "backend/updates/packages.h"
#include "backend/wire/params/results.h"

enum { SOURCE_UPDATES, SOURCE_ROLLING };

static void add_package_row_display_fields(const ListPage *page, json_t *row)
{
    const PackageChange change = package_change(row);
    if (change.security)
        wire_set_nonempty_string(row, LIST_ROLE, "warning");
    if (!change.new)
        wire_set_string(row, "new", "(is removed)");
}

static void show_rolling_upgrade_status(const json_t *run, Page *out)
{
    const ClusterUpgradeStatusResult status = cluster_upgrade_status_result(run);
    const char *state = status.state;
    const char *reason = WIRE_OR(status, error, status.overdue);
    if (!text_is_any(state, "running", "stopped"))
        return;

    page_add_styled_field(out, reason ? ROLE_ERROR : ROLE_WARNING, "Rolling upgrade", state);
    WIRE_EACH (upgrade_node_item, node, status.nodes)
        page_add_label_and_value(out, WIRE_OR(node, node, "?"), WIRE_OR(node, text, NULL));
    if (reason)
        page_add_styled_field(out, ROLE_ERROR, "Why", reason);
}

static void show_package_update_summary(const ListPage *page, const json_t *answer, Page *out)
{
    const NodeUpdatesResult updates = node_updates_result(answer);
    size_t held = updates.held.count;
    if (answer)
        page_add_field_printf(out, "Updates", "%d, %d for security", (int)updates.count,
                              (int)updates.security);
    STRINGS_EACH (reason, updates.reboot_reasons)
        page_add_styled_field(out, ROLE_WARNING, "Reboot needed", reason);
    if (held)
        page_add_field_printf(out, "Held back", "%zu", held);
    if (updates.interrupted)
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
