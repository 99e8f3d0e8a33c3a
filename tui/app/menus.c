#include "tui/app/menus.h"

#include "backend/base/each.h"
#include "backend/base/text.h"
#include "tui/app/console_private.h"
#include "tui/app/page/table_view.h"
#include "tui/app/shared_settings.h"
#include "tui/model/match.h"

#include <string.h>

enum { USUAL_COLUMNS = -1, USUAL_ORDER = -1 };

typedef struct {
    Console *console;
    Table *table;
} TableMenu;

static void open_menu(Console *console, Table *table, PickerSetup *setup)
{
    const TableMenu menu = {.console = console, .table = table};
    setup->user = g_memdup2(&menu, sizeof menu);
    setup->free_user = g_free;
    console_push_overlay(console, picker_new(setup));
}

static void save_table_setting(Console *console, const Table *table, const char *what,
                               const char *value)
{
    const ViewClass *class = console_current_view(console)->class;
    if (!table_has_objects(table))
        return;

    /* Tables embedded in other views have their own columns, which are not saved. */
    if (!class->top || class->where & IN_DASHBOARD ||
        (class->where & IN_GUESTS &&
         ((const TableView *)console_current_view(console)->self)->column_set))
        return;
    g_autofree char *key =
        g_strjoin(".", object_kind_name(table_object_kind(table)), what, NULL);
    ui_state_set(console->state, key, value);
}

static void save_table_sort(Console *console, const Table *table)
{
    g_autofree char *sort = table_format_sort_spec(table);
    save_table_setting(console, table, "sort", sort);
}

void console_save_table_columns(Console *console, const Table *table, bool own)
{
    g_autofree char *columns = own ? table_format_column_names(table) : NULL;
    save_table_setting(console, table, "columns", columns);
}

static const char *get_label(const TableField *field)
{
    return *field->title ? field->title : field->name;
}

static GPtrArray *build_items_for_sort_menu(const char *typed, gpointer user)
{
    const TableMenu *menu = user;
    GPtrArray *items = picker_items_new();
    const Table *table = menu->table;
    bool descending;
    int sort = table_get_sort(table, &descending);
    const TableField *fields = table_get_fields(table);
    /* List the visible columns first. */
    for (int pass = 0; pass < 2; pass++)
        for (int i = 0; fields[i].name; i++)
            if (table_has_column(table, i) == (pass == 0) &&
                match_words_in_texts(typed, (const char *[]){fields[i].title, fields[i].name},
                                     2) >= MATCH_BEGINS)
                (void)picker_add(items, i, get_label(&fields[i]),
                                 i != sort    ? NULL
                                 : descending ? "descending"
                                              : "ascending");

    if (!table_has_objects(table) && sort != USUAL_ORDER && !*typed)
        (void)picker_add(items, USUAL_ORDER, "default order", NULL);
    return items;
}

static bool on_sort_picked(const PickerItem *item, gpointer user)
{
    const TableMenu *menu = user;
    Console *console = menu->console;
    Table *table = menu->table;
    bool descending;
    int sort = table_get_sort(table, &descending);
    const bool is_number =
        item->id != USUAL_ORDER && table_get_fields(table)[item->id].is_number;

    /* Choosing the same column again reverses the order; numbers start in descending order. */
    table_set_sort(table, item->id,
                   item->id == sort && sort != USUAL_ORDER ? !descending : is_number);
    save_table_sort(console, table);
    return true;
}

static void open_sort_menu(Console *console, Table *table)
{
    PickerSetup setup = {.title = "Sort by",
                         .search = true,
                         .items = build_items_for_sort_menu,
                         .chosen = on_sort_picked};
    open_menu(console, table, &setup);
}

/* The columns in their order, then the fields that are not shown. */
static GPtrArray *list_column_picker_items(const char *typed, gpointer user)
{
    const TableMenu *menu = user;
    GPtrArray *items = picker_items_new();
    const Table *table = menu->table;
    const TableField *fields = table_get_fields(table);

    g_autofree char *names = table_format_column_names(table);
    SPLIT_EACH (word, names, " ") {
        int field = table_find_field(table, word);
        if (field >= 0)
            picker_add(items, field, get_label(&fields[field]), fields[field].name)->checked =
                true;
    }

    for (int i = 0; fields[i].name; i++)
        if (!table_has_column(table, i))
            (void)picker_add(items, i, get_label(&fields[i]), fields[i].name);
    (void)picker_add(items, USUAL_COLUMNS, "default columns", "again");
    return items;
}

static bool on_column_picked(PickerEvent what, const PickerItem *item, gpointer user)
{
    const TableMenu *menu = user;
    Console *console = menu->console;
    Table *table = menu->table;

    if (item && item->id == USUAL_COLUMNS) {
        table_set_columns(table, shared_columns(console, table_object_kind(table)));
        console_save_table_columns(console, table, false);
        return true;
    }
    if (!item || what == PICKER_CHOSEN)
        return true;

    const char *name = table_get_fields(table)[item->id].name;
    g_autofree char *names = table_format_column_names(table);
    g_auto(GStrv) words = g_strsplit(names, " ", -1);
    guint count = g_strv_length(words), at = 0;
    while (at < count && strcmp(words[at], name) != 0)
        at++;

    guint other = what == PICKER_EARLIER ? at - 1 : at + 1;
    if (what == PICKER_TOGGLED && at < count) {
        *words[at] = '\0';
    } else if (at < count && other < count) {
        char *moved = words[at];
        words[at] = words[other];
        words[other] = moved;
    }

    g_autofree char *joined = g_strjoinv(" ", words);
    if (what == PICKER_TOGGLED && at == count)
        text_set_printf(&joined, "%s %s", names, name);
    table_set_columns(table, joined);
    console_save_table_columns(console, table, true);
    return true;
}

static void open_columns_menu(Console *console, Table *table)
{
    PickerSetup setup = {.title = "Columns",
                         .toggles = true,
                         .items = list_column_picker_items,
                         .picked = on_column_picked};
    open_menu(console, table, &setup);
}

void console_open_columns_menu(Console *console)
{
    open_columns_menu(console, console_current_table(console));
}

/* ---- keys ---- */

static bool is_marking(ActionCommand command)
{
    return command == DO_MARK || command == DO_RANGE || command == DO_MARK_ALL;
}

static bool is_possible(const Table *table, ActionCommand command)
{
    if (is_marking(command))
        return table_can_mark(table);
    if (command == DO_SORT || command == DO_REVERSE || command == DO_COLUMNS)
        return table_has_headings(table);
    return true;
}

bool table_command_is_useful(Table *table, ActionCommand command)
{
    if (!table || !table_has_headings(table) || !table_total_count(table))
        return false;
    if (is_marking(command) && !table_filtered_count(table))
        return false;
    return is_possible(table, command);
}

void console_run_table_command(Console *console, Table *table, ActionCommand command)
{
    static const struct {
        ActionCommand command;
        TableMove move;
    } moves[] = {
        {DO_UP, TABLE_UP},       {DO_DOWN, TABLE_DOWN},       {DO_LEFT, TABLE_LEFT},
        {DO_RIGHT, TABLE_RIGHT}, {DO_PAGE_UP, TABLE_PAGE_UP}, {DO_PAGE_DOWN, TABLE_PAGE_DOWN},
        {DO_FIRST, TABLE_FIRST}, {DO_LAST, TABLE_LAST},
    };

    if (!is_possible(table, command)) {
        console_notify(console, ROLE_TEXT,
                       is_marking(command) ? "No action here applies to several rows."
                                           : "This list has a fixed layout.");
        return;
    }

    for (size_t i = 0; i < G_N_ELEMENTS(moves); i++)
        if (moves[i].command == command)
            table_move_cursor(table, moves[i].move);

    bool descending;
    int sort;
    switch (command) {
    case DO_FILTER:
        console->filtering = true;
        text_replace_with_copy(&console->priv->filter_before, table_get_filter(table));
        text_input_set_text(&console->priv->filter, table_get_filter(table));
        break;
    case DO_SORT:
        open_sort_menu(console, table);
        break;
    case DO_REVERSE:
        sort = table_get_sort(table, &descending);
        table_set_sort(table, sort, !descending);
        save_table_sort(console, table);
        break;
    case DO_COLUMNS:
        open_columns_menu(console, table);
        break;
    case DO_MARK:
        table_toggle_mark(table);
        break;
    case DO_RANGE:
        table_toggle_range_marking(table);
        break;
    case DO_MARK_ALL:
        table_mark_all(table);
        break;
    case DO_UNMARK:
        table_clear_marks(table);
        break;
    default:
        break;
    }
}
