#include "tui/app/page/tabs.h"

#include "tui/screen/text.h"

static int tab_width(const char *name)
{
    return text_display_width(name, true) + 2;
}

/* Returns the first visible tab. The last column is reserved for the overflow indicator. */
static guint first_visible_tab(Box line, const char *const *names, guint chosen)
{
    guint first = 0;
    int width = 0;
    for (guint i = 0; names[i] && i <= chosen; i++) {
        width += tab_width(names[i]);
        while (i == chosen && first < chosen && width > line.columns - (names[i + 1] != NULL))
            width -= tab_width(names[first++]);
    }
    return first;
}

int tabs_draw(Screen *screen, Box line, const char *const *names, guint chosen)
{
    int column = line.column, end = line.column + line.columns;
    guint first = first_visible_tab(line, names, chosen), i = first;
    for (; names[i] && column + tab_width(names[i]) <= end; i++)
        column += draw_printf(screen, line.row, column, end - column,
                              i == chosen ? ROLE_SELECTED : ROLE_TEXT,
                              i == chosen ? "[%s]" : " %s ", names[i]);

    if (first > 0 && first != chosen)
        draw_glyph(screen, line.row, line.column, ROLE_DIM, GLYPH_MORE);
    if (names[i])
        draw_glyph(screen, line.row, MIN(column, end - 1), ROLE_DIM, GLYPH_MORE);
    return names[i] ? 0 : end - column;
}

int tabs_hit_test(Box line, const char *const *names, guint chosen, int column)
{
    int end = line.column;
    if (column < line.column || column >= line.column + line.columns)
        return -1;

    for (guint i = first_visible_tab(line, names, chosen); names[i]; i++) {
        end += tab_width(names[i]);
        if (column < end)
            return (int)i;
    }
    return -1;
}
