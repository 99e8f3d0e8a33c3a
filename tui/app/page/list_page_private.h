/* page/list_page_private - what the files of a list page share: list_rows.c has its rows,
 * list_actions.c its actions, list_draw.c its picture, and list_page.c its keys. */
#pragma once

#include "tui/app/console_private.h"
#include "tui/app/page/list.h"
#include "tui/app/page/list_page.h"
#include "tui/app/page/table_view.h"

#define LIST_COLUMNS_MAX 24
#define LIST_NODE        "(node)" /* in each row: the index of the node that has told of it */

struct ListPage {
    Console *console;
    const ListSetup *setup;
    Subject subject;
    json_t *params; /* may be NULL */

    GPtrArray *answers; /* list_rows.c: one for each source and node that is asked */
    gint64 told;        /* console->message_until when they were last made due */
    bool outdated;      /* an answer has come since the rows were made */
    bool whole; /* all have answered once; until then an untouched cursor stays on top */
    json_t *rows;
    GPtrArray *shown;             /* of the rows, in order, what the filter lets through */
    int widths[LIST_COLUMNS_MAX]; /* of each column's widest value; 0: it has none */
    Table *table;                 /* in place of all these, where the setup has one */
    TableView *objects; /* has the table, if that is the one whose layout the person sets */
    json_t *table_row;

    List list;
    Box drawn; /* where the rows were last */
    char *filter;
    Pager *pager; /* draws the head and the detail */
    GPtrArray *keys;
};

/* list_rows.c */
void list_rows_open(ListPage *page);
void list_rows_close(ListPage *page);
/* Asks whoever is due, and brings rows, shown and the cursor up to date. */
void list_rows_settle(ListPage *page);
/* After the filter has changed. */
void list_rows_sift(ListPage *page);
/* The row at the cursor, or NULL. */
const json_t *list_rows_current(ListPage *page);
/* Somebody has not answered yet; somebody has never given rows. An empty list proves nothing
 * then. */
bool list_rows_loading(const ListPage *page);
bool list_rows_failed(const ListPage *page);
/* A line for each source that has failed. */
void list_rows_put_troubles(const ListPage *page, Page *out);
/* To be g_freed; NULL when the row has no such value. */
char *list_cell_text(const ListColumn *column, const json_t *row);
char *list_row_name(const ListPage *page, const json_t *row);

/* list_draw.c: the whole detail of the selected row, in a dialog. */
void list_draw_read(ListPage *page);

/* list_actions.c */
bool list_actions_key(ListPage *page, Key key);
