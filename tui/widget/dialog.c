#include "tui/widget/dialog.h"

#include "tui/screen/text.h"

#include <string.h>

/* A dialog does not cover the top lines, unless the screen has very few rows. */
enum { HEAD_ROWS = 2, LOW_SCREEN = 20 };

/* A strip of the view that is no larger than this shows only pieces of frames and words. */
enum { SLIVER_COLUMNS = 12, SLIVER_ROWS = 1 };

/* With this many columns beside a dialog, the sides of the view's frame stay. */
enum { FRAME_MARGIN = 3 };

static Box get_dialog_area(const Screen *screen)
{
    const int top = screen_rows(screen) < LOW_SCREEN ? 0 : HEAD_ROWS;
    return (Box){
        .row = top, .rows = screen_rows(screen) - top - 1, .columns = screen_columns(screen)};
}

Box dialog_place(const Screen *screen, int rows, int columns)
{
    const Box area = get_dialog_area(screen);
    Box box = draw_get_centred_box(screen, MIN(rows, area.rows), columns);
    box.row = area.row + (area.rows - box.rows) / 2;
    return box;
}

static bool is_within_frame(const Screen *screen, Box band)
{
    Box edge = {.row = band.row, .rows = band.rows, .columns = 1};
    if (!draw_box_is_filled_with(screen, edge, GLYPH_VERTICAL))
        return false;

    edge.column = band.columns - 1;
    return draw_box_is_filled_with(screen, edge, GLYPH_VERTICAL);
}

static void blank_slivers(Screen *screen, Box box)
{
    if (box.column > SLIVER_COLUMNS) {
        draw_blank_box(screen, (Box){box.row, box.column - 1, box.rows, box.columns + 2},
                       ROLE_TEXT);
        return;
    }

    const Box area = get_dialog_area(screen);
    int top = box.row, end = box.row + box.rows;
    if (top - area.row <= SLIVER_ROWS)
        top = area.row;
    if (area.row + area.rows - end <= SLIVER_ROWS)
        end = area.row + area.rows;

    Box band = {.row = top, .rows = end - top, .columns = area.columns};
    if (box.column >= FRAME_MARGIN && is_within_frame(screen, band)) {
        band.column++;
        band.columns -= 2;
    }
    draw_blank_box(screen, band, ROLE_TEXT);
}

Box dialog_draw_frame(Screen *screen, int rows, int columns, Role role, const char *title,
                      const char *note)
{
    return dialog_draw_frame_at(screen, dialog_place(screen, rows, columns), role, title, note);
}

Box dialog_draw_frame_at(Screen *screen, Box box, Role role, const char *title,
                         const char *note)
{
    blank_slivers(screen, box);

    Box inside = draw_titled_box(screen, box, role, title);
    int width = note ? text_display_width(note, true) + 2 : 0;
    if (note && text_display_width(title, true) + width + 6 < box.columns)
        draw_printf(screen, box.row, box.column + box.columns - 2 - width, width, ROLE_DIM,
                    " %s ", note);
    return (Box){inside.row, inside.column + 1, inside.rows, inside.columns - 2};
}

const char *const *dialog_drop_empty_key_hints(const char **out, const char *const *keys)
{
    guint count = 0;
    for (; *keys && count + 2 < DIALOG_KEYS_MAX; keys += 2) {
        if (!**keys)
            continue;
        out[count++] = keys[0];
        out[count++] = keys[1];
    }

    out[count] = NULL;
    return out;
}

int dialog_draw_text(Screen *screen, Box box, int from, Role role, const char *text)
{
    if (!text || !*text)
        return 0;

    g_auto(GStrv) lines = text_wrap(text, MAX(box.columns, 1));
    int count = (int)g_strv_length(lines);
    for (int i = MAX(0, -from); screen && i < count && from + i < box.rows; i++)
        draw_text(screen, box.row + from + i, box.column, box.columns, role, lines[i]);
    return count;
}

int dialog_draw_error_text(Screen *screen, Box box, int from, Role role, const char *text)
{
    int count = dialog_draw_text(screen, box, from, ROLE_TEXT, text);
    if (!screen || !count || from < 0 || from >= box.rows)
        return count;

    const char *colon = strstr(text, ": ");
    g_autofree char *subject =
        g_strndup(text, colon ? (gsize)(colon - text) : strcspn(text, ";\n"));
    draw_set_box_style(
        screen,
        (Box){box.row + from, box.column, 1,
              MIN(text_display_width(subject, screen_is_utf8(screen)), box.columns)},
        role);
    return count;
}

Box dialog_draw_field(Screen *screen, Box box, const Input *input, bool focused)
{
    Role role = focused ? ROLE_ACCENT : ROLE_DIM;
    Box inside = {box.row, box.column + 2, 1, box.columns - 4};
    draw_text(screen, box.row, box.column, 1, role, "[");
    draw_text(screen, box.row, box.column + box.columns - 1, 1, role, "]");

    if (input && focused) {
        text_input_draw(input, screen, inside.row, inside.column, inside.columns);
    } else if (input) {
        g_autofree char *shown = text_input_display_text(input);
        draw_text(screen, inside.row, inside.column, inside.columns, ROLE_TEXT, shown);
    }
    return inside;
}

static Box draw_button(Screen *screen, Box line, Role role, const char *label, bool focused)
{
    const int width = MIN(text_display_width(label, true) + 4, line.columns);
    const Box box = {line.row, line.column + line.columns - width, 1, width};
    g_autofree char *text = g_strdup(label);
    *text = g_ascii_toupper(*text);

    draw_printf(screen, box.row, box.column, width, focused ? ROLE_SELECTED : role, "[ %s ]",
                text);
    if (focused)
        draw_glyph(screen, box.row, box.column - 1, ROLE_ACCENT, GLYPH_CURSOR);
    return box;
}

void dialog_draw_buttons(DialogButtons *buttons, Screen *screen, Box line, Role role,
                         const char *accept, const char *cancel)
{
    buttons->cancel =
        draw_button(screen, line, ROLE_TEXT, cancel, buttons->focus == DIALOG_CANCEL);
    line.columns -= buttons->cancel.columns + 2;
    if (accept)
        buttons->accept =
            draw_button(screen, line, role, accept, buttons->focus == DIALOG_ACCEPT);
}
