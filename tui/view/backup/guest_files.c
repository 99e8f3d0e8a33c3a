/* The tab Files of a guest: its files now, and in its backups (model/file_query.h).
 *
 * It is a stack of levels: directories, the matches of a search, and the versions of a path.
 * Only the top one asks. Beside the tree, only a running container is read: anything else would
 * mount volumes or start libguestfs as the cursor passes. */
#include "backend/wire/message.h"
#include "tui/app/action/call.h"
#include "tui/app/core/core.h"
#include "tui/model/file_query.h"
#include "tui/model/units.h"
#include "tui/view/backup/file_text.h"
#include "tui/view/backup/files.h"
#include "tui/view/views.h"
#include "tui/widget/dialog.h"
#include "tui/widget/panel.h"
#include "tui/widget/table_records.h"

#include <string.h>

enum { DEADLINE = 65000 /* ms */, SIDE_BY_SIDE = 130 /* columns */, VERSIONS_WIDTH = 70 };
enum { NOTES_MAX = 2, TEXT_ROWS_MIN = 4 };

/* What the text pane shows of the selected version. */
typedef enum { SHOW_CHANGES_SINCE, SHOW_TEXT, SHOW_CHANGES_BEFORE, SHOW_COUNT } TextMode;

typedef struct {
    FileQueryKind kind;
    char *text; /* the path or pattern */
    FileQuery *query;
    json_t *rows;
    Table *table;
    FileText *pane; /* of versions; or NULL */
    bool is_stopped, has_chosen;
    bool renews_present; /* though it is stopped */
} Level;

typedef struct {
    Console *console;
    InventoryRef subject;
    GPtrArray *levels; /* empty until the tab is first read */
    ClusterCall *call; /* the top level's */
    TextMode mode;
    bool reads_text; /* the text pane has the keys and the whole tab */
    char *stamp;     /* see describe_guest_state() */
    const char *hints[DIALOG_KEYS_MAX];
} FilesTab;

static const ModelGuest *get_guest(const FilesTab *tab)
{
    return (const ModelGuest *)inventory_ref_resolve(&tab->subject,
                                                     console_inventory(tab->console));
}

static Level *get_top(const FilesTab *tab)
{
    return tab->levels->len ? tab->levels->pdata[tab->levels->len - 1] : NULL;
}

static FileRow get_selected(const FilesTab *tab)
{
    return file_row(get_top(tab) ? table_record_at_cursor(get_top(tab)->table) : NULL);
}

static bool is_directory(const FileRow *file)
{
    return g_str_equal(file->type, "directory");
}

/* ---- rows ---- */

static const ListColumn directory_columns[] = {{"shown", "Name", .rank = COLUMN_ESSENTIAL},
                                               {"note", "Now", .rank = COLUMN_ESSENTIAL},
                                               {"size", "Size", LIST_BYTES},
                                               {"modified", "Changed", LIST_WHEN},
                                               {"target", "Target"},
                                               {0}};

static const ListColumn match_columns[] = {{"shown", "Path", .rank = COLUMN_ESSENTIAL},
                                           {"now", "Now", .rank = COLUMN_ESSENTIAL},
                                           {"when", "Last backup"},
                                           {"versions", "Versions", LIST_NUMBER},
                                           {"size", "Size", LIST_BYTES},
                                           {0}};

static const ListColumn version_columns[] = {{"shown", "Version", .rank = COLUMN_ESSENTIAL},
                                             {"size", "Size", LIST_BYTES},
                                             {"note", "Kept in", .rank = COLUMN_ESSENTIAL},
                                             {"mode", "Mode"},
                                             {"owner", "Owner"},
                                             {0}};

static const RecordSetup setups[] = {
    [FILE_QUERY_DIRECTORY] = {directory_columns, "path", "order path", "It is empty.", true},
    [FILE_QUERY_FIND] = {match_columns, "path", NULL, "No file matches.", true},
    [FILE_QUERY_VERSIONS] = {version_columns, "backup", NULL, "No version was found.", true},
};

static void amend_version(json_t *row, const FileRow *file)
{
    g_autofree char *name = file_text_name_version(row);
    wire_set_string(row, "shown", name);
    wire_set_string_printf(row, "owner", "%u:%u", (guint)file->uid, (guint)file->gid);
    if (file->backup)
        wire_set_string_printf(row, "note", "%d backup%s%s", (int)file->backups,
                               file->backups == 1 ? "" : "s",
                               g_strcmp0(file->now, "same") == 0 ? ", same as now" : "");
}

static void amend_row(const Level *level, json_t *row)
{
    const FileRow file = file_row(row);
    if (level->kind == FILE_QUERY_VERSIONS) {
        amend_version(row, &file);
        return;
    }

    const char *name = level->kind == FILE_QUERY_FIND ? file.path : strrchr(file.path, '/') + 1;
    wire_set_string_printf(row, "shown", "%s%s", name, is_directory(&file) ? "/" : "");
    wire_set_integer(row, "order", !is_directory(&file));
    if (file.backup)
        wire_set_string(row, "when", UNITS_MINUTE((double)file.time));
    if (file.now && !g_str_equal(file.now, "same"))
        wire_set_string(row, "note", file.now);
    if (g_strcmp0(file.now, "deleted") == 0)
        wire_set_string(row, LIST_ROLE, "warning");
}

/* Until the user presses a key, the cursor goes to what is most likely wanted back: a deleted
 * file, or the newest version that differs. */
static void choose_likely_row(Level *level)
{
    if (level->has_chosen || level->kind == FILE_QUERY_DIRECTORY)
        return;

    WIRE_EACH (file_row, file, level->rows) {
        const bool is_likely = level->kind == FILE_QUERY_FIND
                                   ? g_strcmp0(file.now, "deleted") == 0
                                   : file.backup && g_strcmp0(file.now, "same") != 0;
        if (is_likely) {
            (void)table_select_record(level->table, file.json);
            return;
        }
    }
}

static void rebuild_rows(Level *level)
{
    wire_json_unref_and_set(&level->rows, file_query_build_rows(level->query));
    JSON_EACH (row, level->rows)
        amend_row(level, row);

    table_set_loading(level->table, !level->has_chosen);
    table_set_records(level->table, level->rows);
    choose_likely_row(level);
}

/* ---- asking ---- */

static void ask_next(FilesTab *tab);

static void on_answer(const json_t *result, const GError *error, gpointer user)
{
    FilesTab *tab = user;
    tab->call = NULL;
    file_query_take_answer(get_top(tab)->query, result, error);

    rebuild_rows(get_top(tab));
    ask_next(tab);
    console_queue_redraw(tab->console);
}

static void ask_next(FilesTab *tab)
{
    const Level *level = get_top(tab);
    const ModelGuest *guest = get_guest(tab);
    cluster_call_cancel(&tab->call);
    if (!level || !guest)
        return;
    if (level->is_stopped && (!level->renews_present || file_query_has_present(level->query)))
        return;

    const char *method = NULL;
    json_t *params = file_query_build_call(level->query, &method);
    if (params)
        tab->call = cluster_call(console_current_cluster(tab->console),
                                 backup_file_choose_node(tab->console, &guest->base), method,
                                 params, DEADLINE, on_answer, tab);
}

static void level_free(gpointer data)
{
    Level *level = data;
    g_clear_pointer(&level->pane, file_text_free);
    file_query_free(level->query);
    table_free(level->table);
    json_decref(level->rows);
    g_free(level->text);
    g_free(level);
}

static void push_level(FilesTab *tab, FileQueryKind kind, const char *text)
{
    Level *level = g_new(Level, 1);
    *level = (Level){.kind = kind,
                     .text = g_strdup(text),
                     .query = file_query_new(kind, tab->subject.id, FALSE, text, NULL),
                     .table = table_new_for_records(&setups[kind])};
    if (kind == FILE_QUERY_VERSIONS)
        level->pane = file_text_new(tab->console, &tab->subject);

    g_ptr_array_add(tab->levels, level);
    tab->mode = SHOW_CHANGES_SINCE;
    ask_next(tab);
}

static void pop_level(FilesTab *tab)
{
    g_ptr_array_set_size(tab->levels, (gint)tab->levels->len - 1);
    ask_next(tab);
}

/* Returns a text (g_free) that changes when a task or a start may have changed the files, or
 * the way to them. */
static char *describe_guest_state(const FilesTab *tab, const ModelGuest *guest)
{
    const ModelTask *task = task_find_newest(console_inventory(tab->console), &guest->base);
    if (task && text_is_any(task->state, "running", "queued") && tab->stamp)
        return g_strdup(tab->stamp);
    return g_strdup_printf("%d %s", guest->state, task ? model_object_get_id(&task->base) : "");
}

static void files_tick(gpointer data)
{
    FilesTab *tab = data;
    const ModelGuest *guest = get_guest(tab);
    g_autofree char *stamp = guest ? describe_guest_state(tab, guest) : NULL;
    if (!stamp || g_strcmp0(stamp, tab->stamp) == 0)
        return;

    text_replace_with_copy(&tab->stamp, stamp);
    PTR_EACH (Level, level, tab->levels) {
        level->renews_present = true;
        file_query_renew_present(level->query);
        if (level->pane)
            file_text_forget_present(level->pane);
    }
    ask_next(tab);
}

/* ---- drawing ---- */

static void take_line(Screen *screen, Box *box, Role role, const char *text)
{
    draw_padded_text(screen, box->row, box->column + 2, box->columns - 3, role, ALIGN_LEFT,
                     text);
    box->row++;
    box->rows--;
}

static void draw_title(const Level *level, Screen *screen, Box *box)
{
    g_autofree char *progress = file_query_describe_progress(level->query);
    g_autofree char *state = !progress ? g_strdup("")
                             : level->is_stopped
                                 ? g_strconcat("  stopped while ", progress, NULL)
                                 : g_strconcat("  ", progress, NULL);
    const bool is_gone = level->kind == FILE_QUERY_VERSIONS &&
                         wire_array_find(level->rows, "now", "deleted") != NULL;
    g_autofree char *title = g_strconcat(level->kind == FILE_QUERY_FIND ? "Find " : "",
                                         level->text, is_gone ? " is deleted" : "", NULL);

    const int width = MIN((int)strlen(state), box->columns / 2);
    const int right = box->column + box->columns - 1 - width;
    take_line(screen, &(Box){box->row, box->column, 1, box->columns - width}, ROLE_TITLE,
              title);
    draw_text(screen, box->row, right, width, level->is_stopped ? ROLE_WARNING : ROLE_DIM,
              state);
    box->row++;
    box->rows--;
}

static void draw_note(Screen *screen, Box *box, Role role, const char *lead, const char *text)
{
    g_autofree char *line = g_strconcat(lead, text, ".", NULL);
    *line = g_ascii_toupper(*line);

    const Box place = {box->row, box->column + 2, MIN(NOTES_MAX, box->rows), box->columns - 3};
    const int rows = MIN(dialog_draw_text(screen, place, 0, role, line), place.rows);
    box->row += rows;
    box->rows -= rows;
}

static void draw_notes(const Level *level, Screen *screen, Box *box)
{
    const char *trouble = file_query_get_present_trouble(level->query);
    if (trouble)
        draw_note(screen, box, ROLE_DIM, "From backups only: ", trouble);

    const WireStrings gaps = file_query_get_gaps(level->query);
    const WireStrings remarks = file_query_get_remarks(level->query);
    g_autofree char *lead = gaps.count > 1
                                ? g_strdup_printf("Not read, like %zu more: ", gaps.count - 1)
                                : g_strdup("Not read: ");
    if (gaps.count)
        draw_note(screen, box, ROLE_WARNING, lead, wire_strings_get_nth(gaps, 0));
    else if (remarks.count)
        draw_note(screen, box, ROLE_DIM, "", wire_strings_get_nth(remarks, 0));
}

/* The rows begin with the present one, if there is one, and go back in time. */
static void choose_texts(const FilesTab *tab, const Level *level)
{
    const FileRow selected = get_selected(tab);
    const FileRow first = file_row(json_array_get(level->rows, 0));
    const json_t *older = NULL;
    JSON_EACH (row, level->rows)
        if (row == selected.json)
            older = json_array_get(level->rows, EACH_INDEX(row) + 1);

    const bool differs = !first.backup && g_strcmp0(selected.now, "changed") == 0;
    if (tab->mode == SHOW_CHANGES_SINCE && differs)
        file_text_show(level->pane, selected.json, first.json);
    else
        file_text_show(level->pane, tab->mode == SHOW_CHANGES_BEFORE ? older : NULL,
                       selected.json);
}

/* Returns the part of the box that is left for the table. */
static Box draw_text_pane(const FilesTab *tab, const Level *level, Screen *screen, Box box)
{
    Box table = box, pane = box;
    if (tab->reads_text) {
        table.rows = 0;
    } else if (box.columns >= SIDE_BY_SIDE) {
        table.columns = VERSIONS_WIDTH;
        pane.column += table.columns;
        pane.columns -= table.columns;
    } else {
        table.rows = MIN(table_preferred_height(level->table), MAX(box.rows * 2 / 5, 3));
        pane.row += table.rows;
        pane.rows -= table.rows;
    }

    choose_texts(tab, level);
    if (pane.rows < TEXT_ROWS_MIN && !tab->reads_text)
        return box;

    file_text_draw(level->pane, screen, pane, tab->reads_text);
    return table;
}

static void files_draw(gpointer data, Screen *screen, Box box)
{
    FilesTab *tab = data;
    const ModelGuest *guest = get_guest(tab);
    const bool is_cheap = guest->kind == GUEST_KIND_CT && guest->state == GUEST_STATE_RUNNING;
    if (!get_top(tab) && (is_cheap || !tab->console->previewing))
        push_level(tab, FILE_QUERY_DIRECTORY, "/");

    const Level *level = get_top(tab);
    if (!level) {
        panel_draw_placeholder(screen, box,
                               "Press Enter to browse its files and their backups.");
        return;
    }

    draw_title(level, screen, &box);
    if (!tab->reads_text)
        draw_notes(level, screen, &box);
    if ((tab->call || level->is_stopped) && json_array_size(level->rows) == 0)
        return;

    if (level->pane && get_selected(tab).json)
        box = draw_text_pane(tab, level, screen, box);
    if (box.rows > 0)
        table_draw(level->table, screen, box);
}

/* ---- the search's prompt ---- */

typedef struct {
    Overlay overlay;
    FilesTab *tab; /* no view closes under an overlay */
    Input input;
} FindPrompt;

static void draw_prompt(Overlay *overlay, Screen *screen)
{
    static const char label[] = "Find a name, or a pattern such as *.conf: ";
    const int row = screen_rows(screen) - 1, columns = screen_columns(screen) - 2;
    draw_padded_text(screen, row, 1, columns, ROLE_ACCENT, ALIGN_LEFT, label);
    text_input_draw(&((FindPrompt *)overlay)->input, screen, row, sizeof label,
                    columns - (int)sizeof label);
}

static bool prompt_handle_key(Overlay *overlay, Key key)
{
    FindPrompt *prompt = (FindPrompt *)overlay;
    if (key == K_ESC || key == K_CTRL('c'))
        return false;
    if (key != K_ENTER) {
        (void)text_input_handle_key(&prompt->input, key);
        return true;
    }

    if (prompt->input.text->len)
        push_level(prompt->tab, FILE_QUERY_FIND, prompt->input.text->str);
    return false;
}

static void find_prompt_free(Overlay *overlay)
{
    text_input_clear(&((FindPrompt *)overlay)->input);
    g_free(overlay);
}

static void open_prompt(FilesTab *tab)
{
    static const OverlayClass class = {.draw = draw_prompt,
                                       .handle_key = prompt_handle_key,
                                       .free = find_prompt_free,
                                       .takes_text = true};
    FindPrompt *prompt = g_new(FindPrompt, 1);
    *prompt = (FindPrompt){.overlay.class = &class, .tab = tab};
    text_input_init(&prompt->input, "");
    console_push_overlay(tab->console, &prompt->overlay);
}

/* ---- putting back and saving ---- */

/* Returns the new parameters that name the selected version, or says why there is none. */
static json_t *name_selected_version(const FilesTab *tab)
{
    const FileRow file = get_selected(tab);
    if (file.backup)
        return json_pack("{s:s,s:s,s:s}", "backup", file.backup, "storage", file.storage,
                         "path", file.path);

    if (file.json)
        console_notify(tab->console, ROLE_TEXT, "%s",
                       get_top(tab)->pane
                           ? "This is the present file: choose a backup's version."
                           : "No backup of it is known yet: v lists its versions.");
    return NULL;
}

static void put_back(const FilesTab *tab)
{
    json_t *given = name_selected_version(tab);
    if (!given)
        return;

    const FileRow file = get_selected(tab);
    g_autofree char *version = file_text_name_version(file.json);
    g_autofree char *loss = g_strdup_printf(
        "It comes from the backup of %s on %s%s.%s", version, file.storage,
        g_strcmp0(file.now, "same") == 0 ? ", and is the same as now" : "",
        is_directory(&file) ? "\nThe whole directory is replaced: newer files leave it." : "");

    wire_set_string(given, "guest", tab->subject.id);
    console_begin_action(
        tab->console, action_find("backup.restore_file"),
        &(ActionCall){.node = get_guest(tab)->base.node, .given = given, .loss = loss});
}

static void save_here(const FilesTab *tab)
{
    const FileRow file = get_selected(tab);
    json_t *given = name_selected_version(tab);
    if (given)
        backup_file_begin_download(tab->console,
                                   backup_file_choose_node(tab->console, &get_guest(tab)->base),
                                   given, is_directory(&file));
}

/* ---- keys ---- */

static void open_selected(FilesTab *tab, bool wants_versions)
{
    const FileRow file = get_selected(tab);
    if (!file.json)
        return;

    if (get_top(tab)->pane)
        tab->reads_text = !wants_versions;
    else if (is_directory(&file) && !wants_versions)
        push_level(tab, FILE_QUERY_DIRECTORY, file.path);
    else
        push_level(tab, FILE_QUERY_VERSIONS, file.path);
}

/* A search that is stopped keeps what it has found. In a directory, Esc leaves the tab. */
static bool back_out(FilesTab *tab, Key key)
{
    Level *level = get_top(tab);
    if (key == K_ESC && level->kind == FILE_QUERY_FIND && tab->call) {
        level->is_stopped = true;
        level->renews_present = false;
        ask_next(tab);
        return true;
    }

    if (tab->levels->len == 1)
        return key != K_ESC;
    pop_level(tab);
    return true;
}

static bool handle_text_key(FilesTab *tab, Key key)
{
    Pager *pager = file_text_get_pager(get_top(tab)->pane);
    if (pager_is_prompting(pager))
        return pager_handle_key(pager, key);
    if (key != K_ESC && key != K_BACKSPACE && key != K_ENTER)
        return pager_handle_key(pager, key);

    tab->reads_text = false;
    return true;
}

static bool files_handle_key(gpointer data, Key key)
{
    FilesTab *tab = data;
    if (!get_guest(tab))
        return false;
    if (!get_top(tab))
        push_level(tab, FILE_QUERY_DIRECTORY, "/");

    get_top(tab)->has_chosen = true;
    table_set_loading(get_top(tab)->table, false);
    if (tab->reads_text && handle_text_key(tab, key))
        return true;

    switch (key) {
    case K_ESC:
    case K_BACKSPACE:
        return back_out(tab, key);
    case K_ENTER:
    case 'v':
        open_selected(tab, key == 'v');
        return true;
    case '/':
        open_prompt(tab);
        return true;
    case 'd':
        tab->mode = (tab->mode + 1) % SHOW_COUNT;
        return get_top(tab)->pane != NULL;
    case 'p':
        put_back(tab);
        return true;
    case 's':
        save_here(tab);
        return true;
    default:
        return false;
    }
}

/* A narrow screen shows only the first three. */
static const char *const *files_key_hints(gpointer data)
{
    static const char *const next_mode[] = {[SHOW_CHANGES_SINCE] = "text",
                                            [SHOW_TEXT] = "what it changed",
                                            [SHOW_CHANGES_BEFORE] = "changes since"};
    FilesTab *tab = data;
    const Level *level = get_top(tab);
    if (!level)
        return NULL;

    const FileRow file = get_selected(tab);
    const bool opens = is_directory(&file);
    const bool searches = level->kind == FILE_QUERY_FIND && tab->call;
    /* clang-format off */
    const char *const of_versions[] = {
        file.backup ? "p" : "", "put back",
        "d", next_mode[tab->mode],
        tab->reads_text ? "/" : "Enter", tab->reads_text ? "search" : "read",
        file.backup ? "s" : "", "save here",
        NULL};
    const char *const of_files[] = {
        searches ? "Esc" : "/", searches ? "stop" : "find",
        file.json ? "Enter" : "", opens ? "open" : "versions",
        file.backup ? "p" : "", "put back",
        opens ? "v" : "", "versions",
        file.backup ? "s" : "", "save here",
        NULL};
    /* clang-format on */
    return dialog_drop_empty_key_hints(tab->hints, level->pane ? of_versions : of_files);
}

/* ---- the tab ---- */

static gpointer files_open(Console *console, const InventoryRef *subject)
{
    FilesTab *tab = g_new(FilesTab, 1);
    *tab = (FilesTab){console, *subject, g_ptr_array_new_with_free_func(level_free)};
    files_tick(tab);
    return tab;
}

static void files_close(gpointer data)
{
    FilesTab *tab = data;
    cluster_call_cancel(&tab->call);
    g_ptr_array_unref(tab->levels);
    g_free(tab->stamp);
    g_free(tab);
}

static Table *files_get_table(gpointer data)
{
    const FilesTab *tab = data;
    return get_top(tab) && !tab->reads_text ? get_top(tab)->table : NULL;
}

static char *files_get_text_to_copy(gpointer data)
{
    const FileRow file = get_selected(data);
    return file.json ? g_strdup(file.path) : NULL;
}

const ViewClass view_guest_files = {.name = "guest-files",
                                    .title = "Files",
                                    .needs = "guest.files",
                                    .open = files_open,
                                    .close = files_close,
                                    .draw = files_draw,
                                    .handle_key = files_handle_key,
                                    .key_hints = files_key_hints,
                                    .table = files_get_table,
                                    .text_to_copy = files_get_text_to_copy,
                                    .tick = files_tick};
