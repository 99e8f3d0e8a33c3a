/* The files in one backup, a directory at a time. */
#include "tui/view/backup/files.h"

#include "backend/wire/params/results.h"
#include "tui/view/storage/storage.h"
#include "tui/widget/cell.h"

#include <string.h>

static const char *get_list_view_string_param(const ListPage *page, const char *parameter)
{
    return wire_get_string(list_page_get_query_params(page), parameter, "");
}

static bool is_vm_backup(const ListPage *page)
{
    return g_regex_match_simple("(^|/)vm/[^/]+/[^/]+$",
                                get_list_view_string_param(page, "backup"), 0, 0);
}

/* Returns the parent path. The parent of a VM's file systems is "@", whose parent is "/". */
static char *parent_path(const char *path)
{
    return g_str_equal(path, "@") ? g_strdup("/")
           : strchr(path, '/')    ? g_path_get_dirname(path)
                                  : g_strdup("@");
}

static void open_directory(ListPage *page, const char *path)
{
    json_t *params = json_deep_copy(list_page_get_query_params(page));
    wire_set_string(params, "path", path);
    list_page_set_params(page, params);
}

static void backup_files_to_rows(const ListPage *page, const json_t *answer, json_t *rows)
{
    const BackupFilesResult listing = backup_files_result(answer);
    const char *path = get_list_view_string_param(page, "path");
    const bool directory = listing.directory;
    g_autofree char *parent = parent_path(path);
    if (!g_str_equal(path, "/") && !listing.waiting)
        json_array_append_new(
            rows, json_pack("{s:s,s:s,s:b}", "shown", "..", "path", parent, "opens", 1));

    WIRE_EACH (backup_file_item, file, listing.files) {
        const char *name = WIRE_OR(file, name, ""), *type = WIRE_OR(file, type, "");
        const bool system = g_str_equal(type, "filesystem");
        const bool folder = system || g_str_equal(type, "directory");
        const bool opens = folder || g_str_equal(type, "link");
        const bool saves = opens || g_str_equal(type, "file");
        g_autofree char *whole = system      ? g_strdup(name)
                                 : directory ? g_build_filename(path, name, NULL)
                                             : g_strdup(path);

        json_t *row = list_add_row(rows, file.json);
        json_t *shown = json_sprintf("%s%s", name, folder ? "/" : "");
        (void)json_object_update_new(
            row, json_pack("{s:o,s:s,s:i,s:b,s:b,s:b}", "shown", shown, "path", whole, "order",
                           folder ? 1 : 2, "folder", folder, "opens", opens, "saves", saves));
    }
}

static void show_backup_files_header(const ListPage *page, const json_t *answer, Page *out)
{
    const BackupFilesResult listing = backup_files_result(answer);
    const gint64 total = listing.total;
    const size_t shown = json_array_size(listing.files);
    page_add_linef(out, ROLE_ACCENT, "%s  %s", get_list_view_string_param(page, "backup"),
                   get_list_view_string_param(page, "path"));

    if (is_vm_backup(page) && !answer)
        page_add_line(out, ROLE_DIM, "Opening a VM's disks takes a while at first.");
    if (listing.waiting)
        page_add_line(out, ROLE_DIM, "libguestfs is still opening the VM's disks.");
    if (total > (gint64)shown)
        page_add_linef(out, ROLE_WARNING,
                       "The first %zu of %d entries: 'gantry backup files' lists all.", shown,
                       (int)total);
    STRINGS_EACH (warning, listing.warnings)
        page_add_line(out, ROLE_WARNING, warning);
}

static void open_selected_directory(ListPage *page, const json_t *row)
{
    open_directory(page, wire_get_string(row, "path", "/"));
}

static void open_parent_directory(ListPage *page, const json_t *row)
{
    g_autofree char *parent = parent_path(get_list_view_string_param(page, "path"));
    open_directory(page, parent);
}

static void list_backup_filesystems(ListPage *page, const json_t *row)
{
    if (is_vm_backup(page))
        open_directory(page, "@");
    else
        console_notify(list_page_get_console(page), ROLE_TEXT,
                       "A container's volumes are at their mount points.");
}

guint backup_file_choose_node(const Console *console, const ModelObject *guest)
{
    const Model *model = console_inventory(console);
    const ModelNode *other = is_owning_node_connected(model, guest)
                                 ? NULL
                                 : action_choose_node_to_query(model, NULL);
    return other ? other->base.node : guest->node;
}

/* Strips leading ".-@" from the default name, so that a guest cannot make it a hidden file or
 * an option for a user who just presses Enter. */
void backup_file_begin_download(Console *console, guint node, json_t *given, bool is_directory)
{
    g_autofree char *name = g_path_get_basename(wire_get_string(given, "path", ""));
    g_autofree char *file =
        g_strconcat(name + strspn(name, ".-@"), is_directory ? ".tar" : "", NULL);
    g_autofree char *here = g_get_current_dir(), *to = g_build_filename(here, file, NULL);

    console_begin_action(
        console, action_find("backup.get"),
        &(ActionCall){.node = node,
                      .name = name,
                      .given = given,
                      .preset = json_pack("{s:o}", "to", wire_json_string_new(to))});
}

static void download_selected_file(ListPage *page, const json_t *row)
{
    json_t *given = json_deep_copy(list_page_get_query_params(page));
    json_object_set(given, "path", json_object_get(row, "path"));
    backup_file_begin_download(list_page_get_console(page),
                               list_page_get_inventory_ref(page)->node, given,
                               wire_get_boolean(row, "folder", FALSE));
}

static const ListColumn columns[] = {{"shown", "Name"},
                                     {"size", "Size", LIST_BYTES},
                                     {"modified", "Changed", LIST_WHEN},
                                     {"mode", "Mode"},
                                     {"uid", "User", LIST_NUMBER},
                                     {"gid", "Group", LIST_NUMBER},
                                     {"target", "Target"},
                                     {0}};

static const ListAction actions_of_files[] = {
    {"Enter", "open", .when = "opens", .run = open_selected_directory},
    {"Enter", "save", "backup.get", .when = "saves !opens", .run = download_selected_file},
    {"s", "save", "backup.get", .when = "saves", .run = download_selected_file},
    {"Backspace", "up", .run = open_parent_directory},
    {"@", "file systems", .run = list_backup_filesystems},
    {0}};

/* A backup never changes, but polling keeps the libguestfs appliance of a VM backup alive. */
static const ListSetup files = {.sources = ONE_SOURCE(.method = "backup.files",
                                                      .ask = LIST_ASK_SUBJECT,
                                                      .shape = backup_files_to_rows),
                                .columns = columns,
                                .actions = actions_of_files,
                                .identity = "path",
                                .sort = "order name",
                                .head = show_backup_files_header,
                                .plain = true,
                                .again = 20};

LIST_VIEW(view_backup_files, files, .name = "backup files", .title = "Files");

void backup_file_browser_open(ListPage *from, const json_t *row)
{
    Console *console = list_page_get_console(from);
    const BackupItem backup = backup_item(row);
    json_t *params = json_pack("{s:s*,s:s*,s:s}", "backup", WIRE_OR(backup, id, NULL),
                               "storage", WIRE_OR(backup, storage, NULL), "path", "/");
    console_open_view(console, &view_backup_files,
                      &(InventoryRef){.node = list_page_get_node_for_row(from, row)});
    list_page_set_params(console_current_view(console)->self, params);
}
