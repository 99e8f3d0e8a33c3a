/* app/panes - the console or shell of a guest or node, on the whole screen or inside another
 * view (ViewClass.terminal_host). */
#pragma once

#include "tui/app/core/core.h"

typedef struct Panes Panes;

extern const ViewClass view_consoles, view_pane;
void console_open_terminal(Console *console, const ModelObject *object, bool is_console);
/* Opens the node's shell and types the command's first line, for the user to check and run. */
void console_open_shell_with_input(Console *console, const ModelNode *node,
                                   const char *command);
/* Returns to the last pane and opens its menu. */
void console_open_pane_menu(Console *console);
/* Runs gantry with argv in a pane; title is displayed. */
void console_run_in_pane(Console *console, const char *title, char *const *argv);
/* Returns the number of panes whose program is still running. */
guint panes_count_running(const Panes *panes);
/* Reconnects the consoles of guests that have rebooted or migrated. Accepts NULL. */
void panes_follow_guests(Panes *panes);
void panes_free(Panes *panes);

/* ---- these show what the user has opened, and never open anything ---- */

/* Whether a terminal has the keyboard. Only the user takes it away: a dialog or view that opens
 * meanwhile waits behind the terminal. */
bool panes_have_focus(Console *console);
/* Whether this console has a running terminal of the guest or node. */
bool panes_has_terminal(const Console *console, const ModelObject *object);
/* Draws that terminal, without a frame. One of the two above must be true. */
void panes_draw_terminal(Console *console, const ModelObject *object, Box box);
