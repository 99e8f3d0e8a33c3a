/* page/tabs - a row of names, one of them chosen. Names are ended by NULL. */
#pragma once

#include "tui/screen/draw.h"

/* Draws them in the first row of the box. Where they do not fit, the chosen one is in sight and
 * a sign says that there are more. Returns the columns that are left at the right. */
int tabs_draw_in(Screen *screen, Box line, const char *const *names, guint chosen);
/* The tab that is drawn at that column of the screen, or -1. */
int tabs_at(Box line, const char *const *names, guint chosen, int column);
