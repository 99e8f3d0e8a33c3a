/* page/list_page_private - shared by the files of a list page: list_rows.c (rows),
 * list_actions.c and list_bulk.c (actions), list_draw.c (drawing) and list_page.c (keys). */
#pragma once

#include "tui/app/core/core.h"
#include "tui/app/page/list_page.h"
#include "tui/app/page/table_view.h"
#include "tui/app/summary/guest_details.h"

#define LIST_NODE "(node)" /* in each row: the index of its source node */

struct ListPage {
    Console *console;
    const ListSetup *setup;
    InventoryRef subject;
    json_t *params; /* may be NULL */

    GPtrArray *answers; /* list_rows.c: each queried node's reply (Answer) to each ListSource */
    gint64 opened;      /* monotonic */
    gint64 told;        /* console->message_until at the last forced refresh */
    gint64 built;       /* the monotonic second in which the rows were made */
    bool outdated;      /* a reply has arrived since the rows were built */
    bool whole; /* all queries are answered; until then the cursor stays on top unless moved */
    json_t *rows;
    Table *table;       /* shows `rows`, or objects if setup->table is set */
    TableView *objects; /* owner of `table`, if the user can configure its layout */
    json_t *table_row;
    GuestDetails *extras;

    int head_rows; /* the number of lines above the rows */
    bool beside;   /* the selected row's details are in a side panel */
    Pager *pager;  /* draws the lines above the list, and the selected row's detail */
    GPtrArray *keys;
};

/* list_rows.c */
void list_rows_init(ListPage *page);
void list_rows_release(ListPage *page);
/* Queries each ListSource that is due, and updates `rows` and the table. */
void list_rows_refresh(ListPage *page);
/* The row at the cursor, or NULL. */
const json_t *list_rows_get_at_cursor(ListPage *page);
/* loading: a polled method (ListSource) has not replied yet. failed: one has never returned
 * rows. In both cases an empty list is inconclusive. */
bool list_rows_are_loading(const ListPage *page);
/* Returns whether the rows are being reloaded after an action or task may have changed them. */
bool list_rows_are_updating(const ListPage *page);
bool list_page_has_load_error(const ListPage *page);
/* Adds an error line for each polled method (ListSource) that has failed. */
void list_rows_render_query_errors(const ListPage *page, Page *out);
char *list_row_format_name(const ListPage *page, const json_t *row);
bool list_action_applies_to_row(const ListAction *entry, const json_t *row);
json_t *list_action_build_params(const ListPage *page, const ListAction *entry,
                                 const Action *action, const json_t *row);

/* list_draw.c: the whole detail of the selected row, in a dialog. */
void list_show_row_detail(ListPage *page);

/* list_actions.c */
bool list_actions_handle_key(ListPage *page, Key key);
bool list_actions_take_marks(const ListSetup *setup);

/* list_bulk.c */
bool list_action_takes_marks(const ListAction *entry);
void list_bulk_begin(ListPage *page, const ListAction *entry);
