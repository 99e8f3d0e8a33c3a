/* The backups on all storages, including those of deleted guests. */
#include "tui/view/storage/storage.h"

#include "backend/wire/params/results.h"

static void add_display_fields_to_backup_row(const ListPage *page, json_t *row)
{
    const BackupItem backup = backup_item(row);
    storage_row_set_node_if_unshared(page, row, backup.storage);
    if (!*backup.name)
        json_object_set(row, "name", json_object_get(row, "guest"));
    if (wire_get_boolean(row, "protected", FALSE))
        wire_set_boolean(row, "kept", TRUE);

    json_object_set(row, "label", json_object_get(row, "name"));
    if (backup.earlier_guest)
        json_object_set_new(row, "label",
                            json_sprintf("%s (earlier guest)", backup_item(row).name));
    if (backup.other_cluster)
        json_object_set_new(row, "label",
                            json_sprintf("%s (other cluster)", backup_item(row).name));
}

static char *describe_deletion(const ListPage *page, const json_t *row)
{
    g_autofree char *when = page_format_json_timestamp(row, "time");
    size_t others = 0;
    JSON_EACH (other, list_page_get_unfiltered_rows(page))
        others += backup_item(other).other_cluster == backup_item(row).other_cluster &&
                  json_equal(json_object_get(other, "guest"), json_object_get(row, "guest")) &&
                  !json_equal(json_object_get(other, "id"), json_object_get(row, "id"));
    return g_strdup_printf("It was made at %s, on %s.%s", when ? when : "an unknown time",
                           backup_item(row).storage,
                           others ? "" : " It is the only backup of this guest.");
}

void backup_open_storage_form(ListPage *page, const json_t *row, const char *action)
{
    list_begin_action(
        page, action,
        (ActionCall){.node = list_page_get_node_for_row(page, row),
                     .preset = json_pack("{s:s}", "storage", backup_item(row).storage)});
}

void backup_open_prune_form(ListPage *page, const json_t *row)
{
    const BackupItem backup = backup_item(row);
    const char *storage = backup.storage;
    bool is_archive = g_str_has_prefix(backup.id, "vzdump-");

    list_begin_action(
        page, "backup.prune",
        (ActionCall){.node = list_page_get_node_for_row(page, row),
                     .name = storage,
                     .given = json_pack("{s:s}", "storage", storage),
                     .preset = json_pack("{s:O*,s:s*}", "of", json_object_get(row, "guest"),
                                         "format", is_archive ? "vzdump" : NULL)});
}

static const ListColumn columns[] = {
    {"label", "Name"},
    {"guest", "Guest"},
    {"time", "Made", LIST_WHEN},
    {"size", "Size", LIST_BYTES},
    {"state", "State", LIST_STATE},
    {"tested", "Boot test"},
    {"storage", "Storage"},
    {"kept", "Protected"},
    {"node", "Node"},
    {"notes", "Notes"},
    {"problem", "Problem", LIST_PROBLEM, .detail = true},
    {"locked_until", "Locked until", LIST_WHEN, .detail = true},
    {"job", "Job", .detail = true},
    {"cluster", "Made by cluster", .detail = true},
    {"other_node", "On its node", .detail = true},
    {"checked", "Verified", .detail = true},
    {"test", "Last test", .detail = true},
    {"key", "Encrypted by", .detail = true},
    {"id", "Backup", .detail = true},
    {0}};

static const ListAction actions_of_backups[] = {
    {"Enter", "restore", "backup.restore.this", "backup=id storage"},
    {"f", "files", "backup.files", "backup=id storage", .run = backup_file_browser_open},
    {"+", "back up", "backup.all"},
    {"-", "delete", "backup.delete", "backup=id storage", .loss = describe_deletion},
    {"e", "protect", "backup.set", "backup=id storage", .now = ""},
    {"x", NULL, "backup.export", "backup=id storage"},
    {"t", NULL, "backup.test", "backup=id storage"},
    {NULL, NULL, "backup.verify"},
    {"v", NULL, "backup.verify", "storage", .begin = backup_open_storage_form},
    {NULL, NULL, "backup.prune", "storage", .run = backup_open_prune_form},
    {NULL, NULL, "backup.adopt"},
    {NULL, NULL, "backup.adopt", "cluster", .when = "other_cluster"},
    {NULL, NULL, "backup.clean"},
    {NULL, NULL, "backup.clean", "storage", .begin = backup_open_storage_form},
    {NULL, NULL, "backup.restore.all"},
    {NULL, NULL, "backup.restore.settings"},
    {0}};

static const ListSetup backups = {
    .sources = ONE_SOURCE(.method = "backup.list", .ask = LIST_ASK_ALL, .member = "backups",
                          .amend = add_display_fields_to_backup_row),
    .columns = columns,
    .actions = actions_of_backups,
    .identity = "id storage " STORAGE_COPY,
    .sort = "-time label",
    .empty = "No backups yet. Press + to back up all guests of a node, or B on a guest. To see "
             "the backups on a disk or share, add it as a storage.",
    .again = 15};

LIST_VIEW(view_backup_list, backups, .name = "backup-list", .title = "Backups", .top = true);
