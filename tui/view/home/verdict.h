/* home/verdict - Home's first panel: that all is well, or the worst problem and the guests that
 * it hits. The other problems and the news have a line each, and all advice has one. */
#pragma once

#include "tui/app/core/core.h"
#include "tui/app/page/list.h"

/* The caller sets `console`, and zeroes the rest. */
typedef struct {
    Console *console;
    List list;        /* `top` counts from the line below the worst problem, which stays */
    json_t *selected; /* the issue under the cursor, or NULL */
    bool moved;       /* the user has moved the cursor, so it follows its issue */
    const char *keys[7];
} Verdict;

void verdict_clear(Verdict *verdict);
void verdict_select_worst(Verdict *verdict);
/* Returns the lines that the cursor can be on: problems and news. */
guint verdict_count_issues(const Verdict *verdict);
bool verdict_has_error(const Verdict *verdict);
/* Returns the rows that show everything in a panel of that width, with its frame. */
int verdict_count_rows(const Verdict *verdict, int columns);
void verdict_draw(Verdict *verdict, Box box, bool focused);
bool verdict_handle_key(Verdict *verdict, Key key);
const char *const *verdict_get_key_hints(Verdict *verdict);
