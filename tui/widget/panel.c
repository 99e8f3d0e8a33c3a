#include "tui/widget/panel.h"

#include "tui/screen/text.h"

enum { CORNER = 2 /* columns of "╭─" */, PADDING = 2 };

static int padded_text_width(const Screen *screen, const char *text)
{
    return text && *text ? text_display_width(text, screen_is_utf8(screen)) + PADDING : 0;
}

/* Draws text in a border, with a space on either side. */
static void draw_label(Screen *screen, Box place, Role role, const char *text)
{
    if (place.columns <= PADDING)
        return;
    draw_blank_box(screen, place, ROLE_TEXT);
    draw_text(screen, place.row, place.column + 1, place.columns - PADDING, role, text);
}

Box panel_inner_box(Box box)
{
    return (Box){box.row + 1, box.column + 1, MAX(box.rows - 2, 0), MAX(box.columns - 2, 0)};
}

Box panel_draw(Screen *screen, Box box, const Panel *panel)
{
    int room = box.columns - 2 * CORNER, end = box.column + box.columns - CORNER;
    int title = MIN(padded_text_width(screen, panel->title), room);
    int note = MIN(padded_text_width(screen, panel->note), room - title);
    int foot = MIN(padded_text_width(screen, panel->foot), room);
    if (box.rows < 2 || room < 0)
        return panel_inner_box(box);

    draw_border(screen, box, panel->focused ? ROLE_ACCENT : ROLE_BORDER);
    draw_label(screen, (Box){box.row, box.column + CORNER, 1, title}, ROLE_TITLE, panel->title);
    draw_label(screen, (Box){box.row, end - note, 1, note}, panel->note_role, panel->note);
    draw_label(screen, (Box){box.row + box.rows - 1, end - foot, 1, foot}, ROLE_DIM,
               panel->foot);
    return panel_inner_box(box);
}

guint panel_scroll_to_cursor(guint top, guint cursor, guint count, guint rows)
{
    top = cursor >= top + rows ? cursor - rows + 1 : MIN(top, cursor);
    return MIN(top, count > rows ? count - rows : 0);
}

void panel_highlight_row(Screen *screen, Box row)
{
    draw_glyph(screen, row.row, row.column, ROLE_ACCENT, GLYPH_CURSOR);
    draw_selection_bar(screen, row);
}

void panel_draw_placeholder(Screen *screen, Box inside, const char *text)
{
    g_auto(GStrv) lines = text_wrap(text, MAX(inside.columns - 4, 1));
    int count = MIN((int)g_strv_length(lines), inside.rows);
    int row = inside.row + (inside.rows - count) / 3;
    for (int i = 0; i < count; i++) {
        int margin =
            MAX((inside.columns - text_display_width(lines[i], screen_is_utf8(screen))) / 2, 0);
        draw_text(screen, row + i, inside.column + margin, inside.columns - margin, ROLE_DIM,
                  lines[i]);
    }
}
