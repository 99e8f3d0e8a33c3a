/* guest/tree - the lines of the tree of guests, with bars and tags. The table keeps the cursor,
 * the order and the folds; the cost of a frame depends only on the visible lines. */
#pragma once

#include "tui/app/core/core.h"

typedef struct {
    Console *console;
    Table *table;
    const char *group; /* the field by which the table is grouped */
    int name_width; /* the longest name seen; it only grows, so that scrolling moves no column
                     */
} GuestTree;

void guest_tree_draw(GuestTree *tree, Box box);
