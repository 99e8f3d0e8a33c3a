#include "tui/pane/scroll.h"

enum {
    ESC = 0x1b,
    CTRL_B = 2,
    CTRL_C = 3,
    CTRL_F = 6,
    CTRL_U = 21,
    DEL = 0x7f,
    NEEDLE_MAX = 256
};

void console_scroll_mode_enter(ConsoleScroll *scroll, const Terminal *terminal)
{
    guint row = 0, column = 0;
    (void)terminal_get_cursor(terminal, &row, &column);

    scroll->top = terminal_top_line_number(terminal);
    scroll->at = (TerminalPosition){scroll->top + row, column};
    scroll->selecting = scroll->typing = scroll->missed = FALSE;
    if (!scroll->needle)
        scroll->needle = g_string_new(NULL);
}

void console_scroll_clear_search(ConsoleScroll *scroll)
{
    if (scroll->needle)
        g_string_free(scroll->needle, TRUE);
    scroll->needle = NULL;
}

void console_scroll_clamp(ConsoleScroll *scroll, const Terminal *terminal)
{
    gint64 first = terminal_oldest_line_number(terminal),
           screen = terminal_top_line_number(terminal);
    gint64 rows = terminal_rows(terminal);
    scroll->at.line = CLAMP(scroll->at.line, first, screen + rows - 1);
    scroll->at.column = MIN(scroll->at.column, terminal_columns(terminal) - 1);

    if (scroll->at.line < scroll->top)
        scroll->top = scroll->at.line;
    if (scroll->at.line >= scroll->top + rows)
        scroll->top = scroll->at.line - rows + 1;
    scroll->top = CLAMP(scroll->top, first, screen);
}

/* Moves both the cursor and the view by one page. */
static void scroll_by_page(ConsoleScroll *scroll, const Terminal *terminal, int direction)
{
    gint64 step = MAX((gint64)terminal_rows(terminal) - 1, 1) * direction;
    scroll->at.line += step;
    scroll->top += step;
}

static void find_next_scrollback_match(ConsoleScroll *scroll, const Terminal *terminal,
                                       gboolean up)
{
    scroll->missed = scroll->needle->len > 0 &&
                     !terminal_search(terminal, scroll->needle->str, up, &scroll->at);
}

static void edit_search_text(ConsoleScroll *scroll, const Terminal *terminal, TerminalKey key)
{
    GString *needle = scroll->needle;
    if (key.code == '\r') {
        scroll->typing = FALSE;
        find_next_scrollback_match(scroll, terminal, scroll->up);
    } else if (key.code == ESC || key.code == CTRL_C) {
        scroll->typing = FALSE;
    } else if (key.code == CTRL_U) {
        g_string_truncate(needle, 0);
    } else if (key.code == DEL || key.code == '\b') {
        const char *last = g_utf8_find_prev_char(needle->str, needle->str + needle->len);
        g_string_truncate(needle, last ? (gsize)(last - needle->str) : 0);
    } else if (key.code >= ' ' && key.code < TERMINAL_KEY_UP && !key.modifiers &&
               needle->len < NEEDLE_MAX && g_unichar_validate(key.code)) {
        g_string_append_unichar(needle, key.code);
    }
}

static void handle_movement_key(ConsoleScroll *scroll, const Terminal *terminal, guint32 code)
{
    switch (code) {
    case TERMINAL_KEY_UP:
    case 'k':
        scroll->at.line--;
        break;
    case TERMINAL_KEY_DOWN:
    case 'j':
        scroll->at.line++;
        break;
    case TERMINAL_KEY_LEFT:
    case 'h':
        scroll->at.column -= scroll->at.column > 0;
        break;
    case TERMINAL_KEY_RIGHT:
    case 'l':
        scroll->at.column++;
        break;
    case TERMINAL_KEY_HOME:
    case '0':
        scroll->at.column = 0;
        break;
    case TERMINAL_KEY_END:
    case '$':
        scroll->at.column = terminal_columns(terminal) - 1;
        break;
    case TERMINAL_KEY_PAGE_UP:
    case CTRL_B:
        scroll_by_page(scroll, terminal, -1);
        break;
    case TERMINAL_KEY_PAGE_DOWN:
    case CTRL_F:
        scroll_by_page(scroll, terminal, 1);
        break;
    case 'g':
        scroll->at = (TerminalPosition){terminal_oldest_line_number(terminal), 0};
        break;
    case 'G':
        scroll->at = (TerminalPosition){G_MAXINT64 / 2, 0};
        break;
    }
}

ScrollResult console_scroll_handle_key(ConsoleScroll *scroll, const Terminal *terminal,
                                       TerminalKey key)
{
    if (scroll->typing) {
        edit_search_text(scroll, terminal, key);
    } else if (key.code == '/' || key.code == '?') {
        g_string_truncate(scroll->needle, 0);
        scroll->typing = TRUE;
        scroll->missed = FALSE;
        scroll->up = key.code == '?';
    } else if (key.code == 'n' || key.code == 'N') {
        find_next_scrollback_match(scroll, terminal, scroll->up == (key.code == 'n'));
    } else if (key.code == ' ' || key.code == 'v') {
        scroll->selecting = !scroll->selecting;
        scroll->anchor = scroll->at;
    } else if (key.code == 'c' || key.code == 'y' || key.code == '\r') {
        return scroll->selecting ? SCROLL_COPIES : SCROLL_STAYS;
    } else if (key.code == ESC && scroll->selecting) {
        scroll->selecting = FALSE;
    } else if (key.code == ESC || key.code == 'q' || key.code == CTRL_C) {
        return SCROLL_ENDS;
    } else {
        handle_movement_key(scroll, terminal, key.code);
    }

    console_scroll_clamp(scroll, terminal);
    return SCROLL_STAYS;
}
