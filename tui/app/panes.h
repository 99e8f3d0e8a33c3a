/* app/panes - a guest's console or shell in the detail of a view that lays itself out
 * (ViewClass.lay_out). These functions show what the user has opened, and never open anything.
 */
#pragma once

#include "tui/app/console_private.h"

/* Whether a terminal has the keyboard. Only the user takes it away: a dialog or view that opens
 * meanwhile waits behind the terminal. */
bool panes_have_focus(Console *console);
/* Whether this console has a running terminal of the guest. */
bool panes_guest_has_terminal(const Console *console, const ModelObject *guest);
/* Draws the guest's terminal in a panel. One of the two above must be true. */
void panes_draw_guest_terminal(Console *console, const ModelObject *guest, Box box);
