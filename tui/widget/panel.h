/* widget/panel - a framed part of the screen, and what every list inside one looks like.
 *
 *     ╭─ title ──────────── note ─╮
 *     │▌ the selected row         │
 *     ╰──────────────────── foot ─╯
 */
#pragma once

#include "tui/screen/draw.h"

/* Every text may be NULL. A note that is too long is cut before the title is. */
typedef struct {
    const char *title;
    const char *note; /* a count, a state, a time span */
    Role note_role;
    const char *foot; /* what did not fit: "2 more" */
    bool focused;     /* the keys go here */
} Panel;

/* Draws the frame and leaves the inside as it is, so it may be called after the content, when
 * the foot is known. Returns the inside. */
Box panel_draw(Screen *screen, Box box, const Panel *panel);
Box panel_inside(Box box);

/* Turns the first row of the box, which is drawn already, into the selection bar. The cursor's
 * sign takes its first column. */
void panel_select(Screen *screen, Box row);

/* What an empty list says: what fills it, with the key. */
void panel_say_empty(Screen *screen, Box inside, const char *text);
