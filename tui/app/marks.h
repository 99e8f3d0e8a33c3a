/* app/marks - a dialog in which some of a list are marked: a question of tui/prompt/ask.h. */
#pragma once

#include "tui/widget/overlay.h"

#include <jansson.h>

/* places: a new array with those of the marked items, or JSON's null when it was left. */
typedef void (*MarksAnswer)(json_t *places, gpointer user);

/* items: objects with a label, and maybe a note or a refusal. Without a mark, Enter takes the
 * one at the cursor. */
Overlay *marks_new(const char *title, json_t *items, MarksAnswer answer, gpointer user);
