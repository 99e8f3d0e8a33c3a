#include "tui/app/page/list.h"

enum { PAGE = 20, FAR = 1 << 20 };

void list_clamp_cursor(List *list, guint count, int rows)
{
    guint room = (guint)MAX(rows, 1);
    list->at = count ? MIN(list->at, count - 1) : 0;
    list->top = MIN(list->top, list->at);
    if (list->at >= list->top + room)
        list->top = list->at - room + 1;
}

static void move_cursor(List *list, guint count, int by)
{
    guint last = count ? count - 1 : 0;
    list->at = by < 0 ? list->at - MIN(list->at, (guint)-by) : MIN(list->at + (guint)by, last);
}

bool list_handle_click(List *list, guint count, Box rows, int row)
{
    if (!box_contains(rows, row, rows.column) || list->top + (guint)(row - rows.row) >= count)
        return false;
    list->at = list->top + (guint)(row - rows.row);
    return true;
}

bool list_handle_key(List *list, guint count, Key key)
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
            move_cursor(list, count, steps[i].by);
            return true;
        }
    return false;
}
