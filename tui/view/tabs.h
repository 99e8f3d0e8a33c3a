/* view/tabs - a row of names, one of them chosen. Names are ended by NULL. */
#pragma once

#include "tui/screen/draw.h"

/* Draws them in the first row of the box. Where they do not fit, the chosen one is in sight and
 * a sign says that there are more. */
void tabs_draw_in(Screen *screen, Box line, const char *const *names, guint chosen);
/* The same across the screen. */
void tabs_draw(Screen *screen, int row, const char *const *names, guint chosen);
/* The tab that is drawn at that column of the screen, or -1. */
int tabs_at(Box line, const char *const *names, guint chosen, int column);
/* Tab, BackTab and the arrows left and right move; TRUE when it moved. */
bool tabs_key(const char *const *names, guint *chosen, Key key);
