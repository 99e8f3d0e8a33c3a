/* widget/table_private - what table.c, table_groups.c and table_draw.c share. */
#pragma once

#include "tui/widget/table.h"

#define TABLE_COLUMNS_MAX MODEL_FIELDS_MAX

/* The objects that have the same value in the field of the tree. A group lives as long as that
 * field is chosen, so that it stays folded while a filter hides it. */
typedef struct {
    char *name; /* "": those without a value */
    GPtrArray *members;
    bool folded;
} TableGroup;

typedef struct {
    ModelObject *object; /* NULL: the heading of the group */
    TableGroup *group;   /* NULL: the table is flat */
} TableLine;

struct Table {
    Model *model;
    ObjectKind kind;
    TableScope scope;
    gpointer user;
    const char *empty, *gauges;

    int columns[TABLE_COLUMNS_MAX];
    int column_count;
    char *usual; /* the columns that it began with */
    int left;    /* columns scrolled away, after the fixed ones */
    int hidden;  /* columns that had no room when it was last drawn */
    /* The widest text seen in a column, by field: it grows, so that nothing jumps. */
    guint8 widest[TABLE_COLUMNS_MAX];

    int sort; /* -1: by id */
    bool descending;
    gint64 sorted; /* monotonic */
    char *filter_text;
    Filter *filter;
    int group;          /* the field of the tree, or -1 */
    GHashTable *groups; /* TableGroup by name */

    GPtrArray *all;   /* in the scope, as they stand in the model */
    GArray *order;    /* guint: their places in all, in order */
    GPtrArray *shown; /* in order, what the filter lets through */
    GArray *lines;    /* TableLine: those, under their groups' headings */
    GHashTable *marks;
    TableLine cursor; /* all NULL: none */
    guint at, top;    /* in lines */
    TableLine anchor; /* of a range */
    bool ranging;
    GHashTable *before; /* marks when the range began */

    bool members_changed, order_changed, filter_changed;
    Box rows; /* where rows were last drawn */
};

static inline TableLine table_line(const Table *table, guint at)
{
    return g_array_index(table->lines, TableLine, at);
}

/* Brings all, shown, the lines and the cursor up to date. */
void table_settle(Table *table);

/* table_groups.c */
GHashTable *table_groups_new(void);
/* Makes the lines of what is shown. */
void table_make_lines(Table *table);
