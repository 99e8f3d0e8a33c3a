/* page/table_view - what the screens that are one table have in common. */
#pragma once

#include "tui/app/console_private.h"
#include "tui/app/summary/object_summary.h"

typedef struct {
    Console *console;
    Table *table;
    /* Side panels, if there is room: for a guest or node, and for a task. */
    ObjectSummary *summary;
    Pager *preview;
} TableView;

/* Opens the view with the user's saved columns and sort order, or else those in setup. */
gpointer table_view_open(Console *console, const TableSetup *setup);
void table_view_close(gpointer view);
void table_view_draw(gpointer view, Screen *screen, Box box);
void table_view_detail(gpointer view, Screen *screen, Box box);
/* The charts of the selected guest or node. */
void table_view_below(gpointer view, Screen *screen, Box box);
Table *table_view_table(gpointer view);

#define TABLE_VIEW                                                                             \
    .close = table_view_close, .draw = table_view_draw, .detail = table_view_detail,           \
    .table = table_view_table, .top = true
