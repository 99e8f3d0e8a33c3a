#include "tui/app/page/table_dialog.h"

#include "backend/wire/message.h"
#include "tui/app/core/core.h"
#include "tui/app/menus.h"
#include "tui/screen/text.h"
#include "tui/widget/dialog.h"

enum {
    COLUMNS = 110,
    BORDERS = 2,
    OWN_LINES = 2, /* the note on what did not fit, and the keys */
};

void table_dialog_init(TableDialog *dialog, Console *console, const RecordSetup *setup)
{
    *dialog = (TableDialog){
        .console = console, .table = table_new_for_records(setup), .notes = pager_new(false)};
    text_input_init(&dialog->filter, "");
}

void table_dialog_clear(TableDialog *dialog)
{
    table_free(dialog->table);
    pager_free(dialog->notes);
    text_input_clear(&dialog->filter);
}

static void draw_overflow_note(const TableDialog *dialog, Box line)
{
    g_autoptr(GString) note = g_string_new(NULL);
    table_append_overflow_note(dialog->table, note);
    if (pager_count_lines_below_view(dialog->notes) && !pager_is_empty(dialog->notes))
        g_string_append(note, "   Tab: more notes");
    draw_padded_text(dialog->console->screen, line.row, line.column, line.columns, ROLE_DIM,
                     ALIGN_RIGHT, note->str);
}

void table_dialog_draw(TableDialog *dialog, const char *title, const Page *notes,
                       const char *keys)
{
    Screen *screen = dialog->console->screen;
    const int columns = MIN(COLUMNS, screen_columns(screen));
    const int listed = table_preferred_height(dialog->table);

    page_load_into_pager(notes, dialog->notes);
    const int noted = pager_count_rows(dialog->notes, columns - 2 * BORDERS);
    dialog->height = MAX(dialog->height, listed + noted + OWN_LINES + BORDERS);

    g_autoptr(GString) status = g_string_new(NULL);
    table_append_status(dialog->table, status);
    const Box box = dialog_draw_frame(screen, dialog->height, columns, ROLE_BORDER, title,
                                      status->len ? status->str : NULL);

    /* Long notes leave the table most of the room. */
    const int room = box.rows - OWN_LINES;
    const int rows = MIN(listed, MAX(room - noted, room * 3 / 5));
    table_draw(dialog->table, screen, (Box){box.row, box.column - 1, rows, box.columns + 2});
    pager_draw(dialog->notes, screen,
               (Box){box.row + rows + 1, box.column, room - rows, box.columns});
    draw_overflow_note(dialog, (Box){box.row + rows, box.column, 1, box.columns});

    const int last = box.row + box.rows - 1;
    draw_text(screen, last, box.column, box.columns, ROLE_ACCENT,
              dialog->filtering ? "/" : keys);
    if (dialog->filtering)
        text_input_draw(&dialog->filter, screen, last, box.column + 1, box.columns - 1);
}

static void handle_filter_key(TableDialog *dialog, Key key)
{
    if (key == K_ESC || key == K_CTRL('c')) {
        text_input_set_text(&dialog->filter, "");
        dialog->filtering = false;
    } else if (key == K_ENTER) {
        dialog->filtering = false;
    } else if (key == K_UP || key == K_DOWN) {
        table_move_cursor(dialog->table, key == K_UP ? TABLE_UP : TABLE_DOWN);
    } else {
        (void)text_input_handle_key(&dialog->filter, key);
    }

    (void)table_set_filter(dialog->table, dialog->filter.text->str, NULL);
}

bool table_dialog_handle_key(TableDialog *dialog, Key key)
{
    if (dialog->filtering) {
        handle_filter_key(dialog, key);
        return true;
    }
    if (key == K_ESC)
        return table_back_out(dialog->table);
    if (key == 'q' || key == K_CTRL('c'))
        return false;

    /* The notes begin with those on the row at the cursor, so other keys return to their top.
     */
    const bool reads_on = key == K_TAB && pager_count_lines_below_view(dialog->notes);
    (void)pager_handle_key(dialog->notes, reads_on ? K_PAGE_DOWN : K_HOME);

    const Action *action = action_for_key(dialog->console->keys, key, IN_TABLE);
    if (action && action->command == DO_FILTER) {
        text_input_set_text(&dialog->filter, table_get_filter(dialog->table));
        dialog->filtering = true;
    } else if (action) {
        console_run_table_command(dialog->console, dialog->table, action->command);
    }
    return true;
}

const char *const *table_dialog_get_key_hints(const TableDialog *dialog)
{
    static const char *const typing[] = {"Enter", "keep", "Esc", "cancel", NULL};
    static const char *const names[] = {"filter", "sort", "mark"};
    static char keys[G_N_ELEMENTS(names)][32];
    static const char *hints[DIALOG_KEYS_MAX];
    if (dialog->filtering)
        return typing;

    for (size_t i = 0; i < G_N_ELEMENTS(names); i++) {
        const Action *action = action_find(names[i]);
        *keys[i] = '\0';
        if (table_command_is_useful(dialog->table, action->command))
            action_key_text(dialog->console->keys, action, keys[i], sizeof keys[i]);
    }
    return dialog_drop_empty_key_hints(hints, (const char *[]){keys[0], names[0], keys[1],
                                                               names[1], keys[2], names[2],
                                                               "Esc", "close", NULL});
}

void page_add_record_values(Page *out, const ListColumn *columns, const json_t *record,
                            const Table *table)
{
    for (int i = 0; record && columns && columns[i].member; i++) {
        const ListColumn *column = &columns[i];
        g_autofree char *text = table_format_value(column, record);
        if (!text || column->format == LIST_SHARE)
            continue;

        g_autofree char *cell =
            g_strconcat(column->format == LIST_STATE ? "* " : "", text, NULL);
        if (table && table_text_fits_column(table, i, cell))
            continue;

        Role role = ROLE_TEXT;
        if (column->format == LIST_PROBLEM &&
            !skin_role_from_name(wire_get_string(record, LIST_ROLE, ""), &role))
            role = ROLE_ERROR;

        if (*column->title)
            page_add_styled_field(out, role, column->title, text);
        else
            page_add_line(out, role, text);
    }
}

/* ---- a report ---- */

typedef struct {
    Overlay overlay;
    TableDialog dialog;
    const ListColumn *columns;
    char *title, *note;
} Report;

static void report_draw(Overlay *overlay, Screen *screen)
{
    Report *report = (Report *)overlay;
    Table *table = report->dialog.table;
    g_autoptr(Page) notes = page_new(screen_glyphs(screen));

    table_fit_columns(table, MIN(COLUMNS, screen_columns(screen)) - BORDERS);
    page_add_record_values(notes, report->columns, table_record_at_cursor(table), table);
    if (report->note)
        page_add_line(notes, ROLE_TEXT, report->note);
    table_dialog_draw(&report->dialog, report->title, notes, "");
}

static bool report_handle_key(Overlay *overlay, Key key)
{
    Report *report = (Report *)overlay;
    if (key == K_ENTER && !report->dialog.filtering)
        return false;
    return table_dialog_handle_key(&report->dialog, key);
}

static const char *const *report_key_hints(Overlay *overlay)
{
    return table_dialog_get_key_hints(&((Report *)overlay)->dialog);
}

static void report_free(Overlay *overlay)
{
    Report *report = (Report *)overlay;
    table_dialog_clear(&report->dialog);
    g_free(report->title);
    g_free(report->note);
    g_free(report);
}

void table_dialog_show(Console *console, const char *title, const RecordSetup *setup,
                       const json_t *records, const char *note)
{
    static const OverlayClass class = {.draw = report_draw,
                                       .handle_key = report_handle_key,
                                       .key_hints = report_key_hints,
                                       .free = report_free};
    RecordSetup read_only = *setup;
    read_only.unmarkable = true;

    Report *report = g_new(Report, 1);
    *report = (Report){.overlay.class = &class,
                       .columns = setup->columns,
                       .title = g_strdup(title),
                       .note = g_strdup(note)};
    table_dialog_init(&report->dialog, console, &read_only);
    table_set_records(report->dialog.table, records);
    console_push_overlay(console, &report->overlay);
}
