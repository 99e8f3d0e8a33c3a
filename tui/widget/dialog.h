/* widget/dialog - the parts that forms and questions are drawn with, so that all look alike. */
#pragma once

#include "tui/widget/input.h"

#define DIALOG_KEYS_MAX 16 /* strings, with the NULL at their end */

/* These submit a form from any of its fields. Some terminals keep F10 for their own menu. */
enum { DIALOG_SUBMIT = K_F1 + 9, DIALOG_SUBMIT_TOO = K_CTRL('s') };

/* The most rows that a dialog may have, its frame included. */
int dialog_rows_max(const Screen *screen);
/* Draws a frame of at most that size over the view. Returns the inside, less a
 * margin of one column. note stands at the right of the title, and may be NULL. */
Box dialog_frame(Screen *screen, int rows, int columns, Role role, const char *title,
                 const char *note);
/* For OverlayClass.keys: copies the pairs whose key is not "" to `out`, which has room for
 * DIALOG_KEYS_MAX, and returns it. */
const char *const *dialog_keys(const char **out, const char *const *keys);
/* Wraps the text into the box from that row of it on, which may be outside. Returns the rows
 * that the text needs; screen may be NULL to learn only that. */
int dialog_lines(Screen *screen, Box box, int from, Role role, const char *text);

/* "[ text   ]" across the box; with the focus it has the terminal's cursor. Returns the part
 * that holds the text. */
Box dialog_field(Screen *screen, Box box, const Input *input, bool focused);
/* "[ Create ]", ending at the box's right edge. Returns where it is. */
Box dialog_button(Screen *screen, Box line, Role role, const char *label);
bool dialog_box_has(Box box, int row, int column);
