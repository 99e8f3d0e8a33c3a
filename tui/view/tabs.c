#include "tui/view/tabs.h"

#include "tui/screen/text.h"

static int width_of(const char *name)
{
    return text_columns(name, true) + 2;
}

/* The first tab in sight. The last column is kept for the sign that more follow. */
static guint first_shown(Box line, const char *const *names, guint chosen)
{
    guint first = 0;
    int width = 0;
    for (guint i = 0; names[i] && i <= chosen; i++) {
        width += width_of(names[i]);
        while (i == chosen && first < chosen && width > line.columns - (names[i + 1] != NULL))
            width -= width_of(names[first++]);
    }
    return chosen < g_strv_length((char **)(gintptr)names) ? first : 0;
}

void tabs_draw_in(Screen *screen, Box line, const char *const *names, guint chosen)
{
    int column = line.column, end = line.column + line.columns;
    guint first = first_shown(line, names, chosen), i = first;
    for (; names[i] && column + width_of(names[i]) <= end; i++)
        column += draw_printf(screen, line.row, column, end - column,
                              i == chosen ? ROLE_SELECTED : ROLE_TEXT,
                              i == chosen ? "[%s]" : " %s ", names[i]);
    if (first > 0 && first != chosen)
        draw_glyph(screen, line.row, line.column, ROLE_DIM, GLYPH_MORE);
    if (names[i])
        draw_glyph(screen, line.row, MIN(column, end - 1), ROLE_DIM, GLYPH_MORE);
}

void tabs_draw(Screen *screen, int row, const char *const *names, guint chosen)
{
    tabs_draw_in(screen, (Box){row, 2, 1, screen_columns(screen) - 4}, names, chosen);
}

int tabs_at(Box line, const char *const *names, guint chosen, int column)
{
    int end = line.column;
    if (column < line.column || column >= line.column + line.columns)
        return -1;
    for (guint i = first_shown(line, names, chosen); names[i]; i++) {
        end += width_of(names[i]);
        if (column < end)
            return (int)i;
    }
    return -1;
}

bool tabs_key(const char *const *names, guint *chosen, Key key)
{
    guint count = g_strv_length((char **)(gintptr)names);
    if (key == K_TAB || key == K_RIGHT)
        *chosen = (*chosen + 1) % count;
    else if (key == K_BACK_TAB || key == K_LEFT)
        *chosen = (*chosen + count - 1) % count;
    else
        return false;
    return true;
}
