#include "tui/view/list.h"

enum { PAGE = 20, FAR = 1 << 20 };

void list_settle(List *list, guint count, int rows)
{
    guint room = (guint)MAX(rows, 1);
    list->at = count ? MIN(list->at, count - 1) : 0;
    list->top = MIN(list->top, list->at);
    if (list->at >= list->top + room)
        list->top = list->at - room + 1;
}

static void step(List *list, guint count, int by)
{
    guint last = count ? count - 1 : 0;
    list->at = by < 0 ? list->at - MIN(list->at, (guint)-by) : MIN(list->at + (guint)by, last);
}

bool list_click(List *list, guint count, Box rows, int row)
{
    if (!box_contains(rows, row, rows.column) || list->top + (guint)(row - rows.row) >= count)
        return false;
    list->at = list->top + (guint)(row - rows.row);
    return true;
}

bool list_key(List *list, guint count, Key key)
{
    static const struct {
        Key key;
        int by;
    } steps[] = {
        {'j', 1},    {K_DOWN, 1},        {'k', -1},      {K_UP, -1}, {K_PAGE_DOWN, PAGE},
        {'g', -FAR}, {K_PAGE_UP, -PAGE}, {K_HOME, -FAR}, {'G', FAR}, {K_END, FAR},
    };
    for (size_t i = 0; i < G_N_ELEMENTS(steps); i++)
        if (steps[i].key == key) {
            step(list, count, steps[i].by);
            return true;
        }
    return false;
}

Role list_draw_cursor(const List *list, Screen *screen, int row, guint entry)
{
    if (entry != list->at)
        return ROLE_TEXT;
    draw_glyph(screen, row, 0, ROLE_ACCENT, GLYPH_CURSOR);
    return ROLE_ACCENT;
}

void list_draw_cells(Screen *screen, Box box, const int *widths, Role first, Role rest,
                     const char *const *cells)
{
    int column = 2, i = 0;
    for (; widths[i]; i++) {
        draw_field(screen, box.row, column, widths[i], i ? rest : first, ALIGN_LEFT, cells[i]);
        column += widths[i] + 1;
    }
    draw_text(screen, box.row, column, box.columns - column - 1, rest, cells[i]);
}
