/* The notification targets for alarms and failed tasks. */
#include "tui/view/list_view.h"

#include "backend/wire/params/results.h"

#include <string.h>

/* notify.list returns only the start of a webhook's URL, so the edit form asks for it again. */
static void add_notify_target_row_fields(const ListPage *page, json_t *row)
{
    const NotifyItem target = notify_item(row);
    const char *kept = strstr(WIRE_OR(target, to, ""), "://") ? "format" : "to";
    bool warnings = g_str_equal(WIRE_OR(target, severity, ""), "warning");
    json_object_set_new(row, "settings",
                        json_pack("{s:s?,s:O?}", "severity", target.severity, kept,
                                  json_object_get(row, kept)));
    wire_set_string(row, "told", warnings ? "warnings, errors" : "errors");
}

static const ListColumn columns[] = {
    {"name", "Name"}, {"to", "To"}, {"told", "Severity"}, {"format", "Format"}, {0}};

static const ListAction actions_of_targets[] = {
    {"Enter", "change", "notify.set", "name", .now = "settings", .whole = true},
    {"+", "add", "notify.add"},
    {"-", "remove", "notify.remove", "name"},
    {"t", "test", "notify.test", "name"},
    {NULL, NULL, "notify.send", "name", .only = "subject text"},
    {0}};

static const ListSetup targets = {
    .sources = ONE_SOURCE(.method = "notify.list", .member = "targets",
                          .amend = add_notify_target_row_fields),
    .columns = columns,
    .actions = actions_of_targets,
    .empty = "Nobody is notified of failures. Press + to add a mail address or a webhook."};

LIST_VIEW(view_notifications, targets, .name = "notifications", .title = "Notifications",
          .top = true);
