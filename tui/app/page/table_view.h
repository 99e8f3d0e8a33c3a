/* page/table_view - shared by the views that consist of one table. */
#pragma once

#include "tui/app/core/core.h"

typedef struct {
    Console *console;
    Table *table;
    /* For guest tables. */
    struct GuestDetails *extras; /* may be NULL */
    guint column_set;
    /* For task tables: the selected task's view in the side panel; may be NULL. */
    gpointer task;
    InventoryRef task_subject;
} TableView;

/* Opens the view with the user's saved columns and sort order, or else those in setup. */
gpointer table_view_open(Console *console, const TableSetup *setup);
/* Goes back to the user's saved columns and sort order. */
void table_view_load_layout(const TableView *view);
void table_view_close(gpointer view);
void table_view_draw(gpointer view, Screen *screen, Box box);
void table_view_draw_detail(gpointer view, Screen *screen, Box box);
Table *table_view_get_table(gpointer view);

#define TABLE_VIEW                                                                             \
    .close = table_view_close, .detail = table_view_draw_detail,                               \
    .table = table_view_get_table, .top = true
