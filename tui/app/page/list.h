/* page/list - a cursor in rows that are no objects of the model: clusters, consoles, messages.
 */
#pragma once

#include "tui/screen/draw.h"
#include "tui/screen/key.h"

#include <stdbool.h>

typedef struct {
    guint at;  /* the row of the cursor */
    guint top; /* the first row in sight */
} List;

/* Brings both in line with so many entries and rows to draw them in. */
void list_settle(List *list, guint count, int rows);
/* A click on that row of the screen, where each entry takes one row of the box. */
bool list_click(List *list, guint count, Box rows, int row);
/* Arrows, j k, PgUp PgDn, g G, Home End; true when it was one of them. */
bool list_key(List *list, guint count, Key key);
