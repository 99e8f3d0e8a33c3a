/* app/frame - what is drawn around every view, so that no view needs to know of it.
 *
 *      lab  ● quorate 3/3 nodes   14 guests: 14 ● on       14:02    health.c
 *      1 Home [2 Guests] 3 Nodes  4 Storage                         frame.c
 *     ╭─ title ──────────────── note ─╮╭─ the view's detail ────╮
 *     │[Tab] Tab  Tab                 ││                        │
 *     │ the view                      ││                        │
 *     ╰───────────────────────────────╯╰────────────────────────╯
 *      Enter open  a actions  ? help                                footer.c
 */
#pragma once

#include "tui/app/core/core.h"
#include "tui/app/page/page.h"
#include "tui/app/page/sections.h"

/* A row of the screen that is filled from left to right. */
typedef struct {
    Screen *screen;
    int row, column;
} ScreenLine;
void screen_line_append_printf(ScreenLine *bar, Role role, const char *format, ...)
    G_GNUC_PRINTF(3, 4);

/* Draws the section bar, and the view in its panel. It need not be the current view. */
void frame_draw_view(Console *console, const View *view);
/* Draws a view with its border and tabs, and nothing around it. */
void frame_draw_panel(Console *console, const View *view, Box panel, bool focused);

void health_draw(Console *console);
/* Draws the last line: a dialog's keys, the filter being typed, a message or the view's
 * keys. */
void footer_draw(Console *console);

/* Switches `by` tabs to the right (negative: to the left), wrapping around. */
void frame_cycle_tab(Console *console, int by);
/* If the click was on a section or a tab, shows it and returns TRUE. */
bool frame_handle_click(Console *console, int row, int column);

/* activity.c */
struct Activity;
/* Whether the section has a panel of recent activity, for the space below a short list. */
bool section_has_activity_panel(Section section);
void activity_draw_panel(Console *console, Section section, Box box);
void activity_panel_free(struct Activity *activity);
/* Appends to `out` the newest events that mention `name`. */
void activity_show_events_about_object(const Model *model, const char *name, Page *out);
