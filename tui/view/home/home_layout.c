#include "tui/view/home/home_layout.h"

#include <string.h>

enum {
    FRAME = 2,
    TABLE = FRAME + 1, /* frame plus headings */
    ONE_LINE = FRAME + 1,
    CHARTS_MIN = 4,
    CHARTS_GOOD = 5,
    BOTTOM_MIN = 5,
    LISTS_MIN = 12,
    NODES_SURE = 5,
    GUESTS_SURE = 2,
    GUESTS_FEW = 4,
    ADVICE_MAX = 4,
    WIDE = 144,
    TALL = 30,
    NODES_COLUMNS = 76,
    STORAGE_COLUMNS = 34,
};

/* Takes up to wanted rows from *left and returns their number; takes none if fewer than
 * least. */
static int claim_screen_rows(int *left, int wanted, int least)
{
    int rows = MIN(wanted, *left);
    if (rows < MAX(least, 1))
        return 0;
    *left -= rows;
    return rows;
}

static Box take_top_rows_of_box(Box *box, int rows)
{
    Box top = {box->row, box->column, rows, box->columns};
    box->row += rows;
    box->rows -= rows;
    return top;
}

static Box take_left_columns_of_box(Box *box, int columns)
{
    Box left = {box->row, box->column, box->rows, columns};
    box->column += columns;
    box->columns -= columns;
    return left;
}

static int allocate_issue_panel_rows(int *left, const HomeSizes *needs)
{
    if (!needs->trouble_lines)
        return 0;

    int lines =
        MIN(needs->trouble_lines + (*left >= TALL ? MIN(needs->advice_lines, ADVICE_MAX) : 0),
            MAX(*left * 3 / 10, 3));
    return claim_screen_rows(left, lines + FRAME, ONE_LINE);
}

static void lay_out_panels_vertically(Box box, const HomeSizes *needs, Box *out)
{
    int left = box.rows;
    int troubles = allocate_issue_panel_rows(&left, needs);
    int nodes = claim_screen_rows(&left, CLAMP(needs->nodes, 1, NODES_SURE) + TABLE, TABLE + 1);
    int started =
        needs->started_first ? claim_screen_rows(&left, needs->started_rows, ONE_LINE) : 0;
    int bottom = claim_screen_rows(&left, BOTTOM_MIN, BOTTOM_MIN - 1);
    int charts = claim_screen_rows(&left, CHARTS_GOOD, CHARTS_MIN);
    int guests =
        needs->guests
            ? claim_screen_rows(&left, FRAME + MIN(needs->guests, GUESTS_SURE), ONE_LINE)
            : 0;
    if (needs->started_rows && !needs->started_first)
        started = claim_screen_rows(&left, ONE_LINE, ONE_LINE);

    /* Distribute the remaining rows in turn to the panels that have more to show. */
    for (int round = 0; left > 0; round++) {
        if (nodes && nodes < needs->nodes + TABLE)
            nodes += claim_screen_rows(&left, 1, 1);
        if (guests && guests < needs->guests + TABLE)
            guests += claim_screen_rows(&left, 2, 1);
        if (bottom)
            bottom += claim_screen_rows(&left, 1, 1);
        else
            nodes += claim_screen_rows(&left, 1, 1);
        if (charts && round % 2)
            charts += claim_screen_rows(&left, 1, 1);
    }

    out[HOME_TROUBLES] = take_top_rows_of_box(&box, troubles);
    out[HOME_STARTED] = take_top_rows_of_box(&box, started);
    out[HOME_CHARTS] = take_top_rows_of_box(&box, charts);
    out[HOME_NODES] = take_top_rows_of_box(&box, nodes);
    out[HOME_GUESTS] = take_top_rows_of_box(&box, guests);
    out[HOME_STORAGE] =
        take_left_columns_of_box(&box, MAX(box.columns * 2 / 5, STORAGE_COLUMNS));
    out[HOME_TASKS] = box;
}

/* For many guests on a short screen: they stand beside storage and tasks. Returns false, and
 * sets nothing, if there is no room for that. */
static bool lay_out_short_screen(Box box, const HomeSizes *needs, Box *out)
{
    int left = box.rows;
    const int troubles = allocate_issue_panel_rows(&left, needs);
    const int nodes =
        claim_screen_rows(&left, CLAMP(needs->nodes, 1, NODES_SURE) + TABLE, TABLE + 1);
    if (!claim_screen_rows(&left, BOTTOM_MIN, BOTTOM_MIN))
        return false;

    out[HOME_TROUBLES] = take_top_rows_of_box(&box, troubles);
    out[HOME_CHARTS] =
        take_top_rows_of_box(&box, claim_screen_rows(&left, CHARTS_GOOD, CHARTS_MIN));
    out[HOME_NODES] = take_top_rows_of_box(&box, nodes);
    out[HOME_GUESTS] =
        take_left_columns_of_box(&box, box.columns - MAX(box.columns * 2 / 5, STORAGE_COLUMNS));

    const bool has_tasks = box.rows >= BOTTOM_MIN + ONE_LINE;
    out[HOME_STORAGE] =
        take_top_rows_of_box(&box, has_tasks ? MAX(box.rows / 2, BOTTOM_MIN) : box.rows);
    out[HOME_TASKS] = box;
    return true;
}

static void lay_out_wide_screen(Box box, const HomeSizes *needs, Box *out)
{
    int left = box.rows;
    int started =
        needs->started_first ? needs->started_rows : MIN(needs->started_rows, ONE_LINE);
    out[HOME_TROUBLES] = take_top_rows_of_box(&box, allocate_issue_panel_rows(&left, needs));
    out[HOME_STARTED] = take_top_rows_of_box(&box, MIN(started, left / 3));

    /* With few guests, the charts get more rows. */
    int lists = MAX(needs->nodes + needs->guests + 2 * TABLE, box.rows / 2);
    int charts = MIN(MAX(box.rows - lists, box.rows / 4), box.rows - LISTS_MIN);
    out[HOME_CHARTS] = take_top_rows_of_box(&box, charts >= CHARTS_MIN ? charts : 0);

    Box first = take_left_columns_of_box(&box, MAX(box.columns / 2, NODES_COLUMNS));
    out[HOME_NODES] =
        take_top_rows_of_box(&first, MIN(MAX(needs->nodes, 1) + TABLE, first.rows / 2));
    out[HOME_GUESTS] = first;

    out[HOME_STORAGE] =
        take_top_rows_of_box(&box, MIN(MAX(needs->storages, 1) + TABLE, box.rows * 2 / 5));
    out[HOME_BACKUPS] =
        take_top_rows_of_box(&box, MAX(MIN(needs->jobs + ONE_LINE, box.rows / 3), ONE_LINE));
    out[HOME_TASKS] = box;
}

void home_lay_out(Box box, const HomeSizes *needs, Box out[HOME_PANELS])
{
    memset(out, 0, HOME_PANELS * sizeof *out);

    /* On a site that is in use, the first steps appear only when the user asks for them. */
    HomeSizes shown = *needs;
    const bool is_in_use = needs->guests > GUESTS_FEW && !needs->started_first;
    if (is_in_use)
        shown.started_rows = 0;

    if (is_in_use && box.rows < TALL && lay_out_short_screen(box, &shown, out))
        return;

    if (box.columns >= WIDE && box.rows >= TALL)
        lay_out_wide_screen(box, &shown, out);
    else
        lay_out_panels_vertically(box, &shown, out);
}
