/* app/palette_history - what was typed in the palette, kept in the console's state file. */
#pragma once

#include "tui/app/core/core.h"

/* Returns the lines, the newest first. The caller frees them with g_strfreev(). */
char **palette_history_load(const State *state);
/* Saves the line, unless it is empty or has a URL, which may hold a token. The caller must know
 * that none of its other words is a secret. */
void palette_history_add(State *state, const char *line);
