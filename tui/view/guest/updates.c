/* The pending updates of all guests, with the progress of those that are being updated. */
#include "tui/view/list_view.h"

#include "backend/updates/packages.h"
#include "backend/wire/params/results.h"

/* Returns the task that holds the row's guest, or NULL. */
static const ModelTask *find_task(const ListPage *page, const json_t *row)
{
    const ModelGuest *guest = list_page_find_guest(page, row, "id");
    if (!guest || !guest->task)
        return NULL;

    return (const ModelTask *)model_find_object(list_page_get_inventory_model(page),
                                                guest->base.node, OBJECT_TASK, guest->task);
}

static void amend_row(const ListPage *page, json_t *row)
{
    const GuestUpdatesItem item = guest_updates_item(row);
    if (item.failure)
        wire_set_string(row, LIST_ROLE, "error");
    else if (item.security || item.reboot)
        wire_set_string(row, LIST_ROLE, "warning");
    else if (!item.checked)
        wire_set_string(row, LIST_ROLE, "dim");

    const ModelTask *task = find_task(page, row);
    if (task && task->doing)
        wire_set_string(row, "reason", task->doing);
}

static void show_packages(const ListPage *page, const json_t *row, Page *out)
{
    const GuestUpdatesItem item = guest_updates_item(row);
    WIRE_EACH (package_change, package, item.packages)
        page_add_field_printf(out, WIRE_OR(package, package, "?"), "%s -> %s%s",
                              WIRE_OR(package, old, "none"), WIRE_OR(package, new, "removed"),
                              package.security ? " (security)" : "");

    const gint64 unlisted = item.pending - (gint64)json_array_size(item.packages);
    if (unlisted > 0)
        page_add_field_printf(out, "And", "%d more", (int)unlisted);
}

static const ListColumn columns[] = {{"name", "Guest", .rank = COLUMN_ESSENTIAL},
                                     {"system", "System", .rank = COLUMN_MINOR},
                                     {"status", "Status", .rank = COLUMN_ESSENTIAL},
                                     {"pending", "Pending", LIST_NUMBER},
                                     {"security", "Security", LIST_NUMBER},
                                     {"held", "Held", LIST_NUMBER, .rank = COLUMN_MINOR},
                                     {"reboot", "Reboot", .rank = COLUMN_MINOR},
                                     {"checked", "Asked", LIST_WHEN},
                                     {"reason", "Note", LIST_REASON},
                                     {"expires", "Snapshot until", LIST_WHEN, .detail = true},
                                     {0}};

static const ListAction actions_of_updates[] = {{"R Enter", "refresh", "guest.updates_refresh"},
                                                {"u Enter", "update", "guest.patch"},
                                                {"- Enter", "undo", "guest.update.undo"},
                                                {0}};

static const ListSetup updates = {
    .sources = ONE_SOURCE(.method = "guest.updates", .member = "guests",
                          .params = "{\"packages\":true}", .amend = amend_row),
    .columns = columns,
    .actions = actions_of_updates,
    .identity = "id",
    .guest = "id",
    .detail = show_packages,
    .empty = "No guests yet."};

LIST_VIEW(view_guest_updates, updates, .name = "guest-updates", .title = "Updates of guests",
          .top = true);
