/* screen/private - shared by screen.c, tty_writer.c and draw.c. */
#pragma once

#include "tui/screen/draw.h"
#include "tui/screen/font.h"
#include "tui/screen/screen.h"
#include "tui/screen/tty_writer.h"

/* ncurses defines its own names for keys and much else, so only these files include it. */
#define NCURSES_NOMACROS 1
#include <curses.h>
#include <termios.h>

/* Teaches ncurses the sequences that terminals send regardless of their terminfo entry. */
void screen_define_keys(void);

typedef struct {
    attr_t attributes;
    int pair;
} ScreenStyle;

struct Screen {
    ScreenEvents events;
    gpointer user;
    int input, output; /* terminal descriptors; owned only if `opened` is set */
    bool opened;
    bool ascii, utf8, too_small, lost;
    bool unreadable; /* input pending, but this process has lost the terminal's session */
    bool mouse_wanted;
    int colours; /* number of colours supported; 0: none */
    bool exact;  /* 24-bit colour is supported too */
    char *term;
    Font *font; /* NULL: all characters are available */
    GlyphSet glyphs;
    SCREEN *curses;
    FILE *paint, *keys; /* ncurses's output (a memory file) and input */
    TtyWriter *relay;
    ScreenStyle styles[ROLE_COUNT];
    gint64 rewritten; /* monotonic time at which every cell was last written */
    Skin *skin;
    int cursor_row, cursor_column;
    ScreenMouse mouse;
    Key held;          /* read ahead, or 0 */
    mbstate_t decoder; /* the bytes of a character may arrive in separate reads */
    GSource *sources[2];
    struct termios before; /* the original terminal settings */
    int before_flags;      /* output's F_GETFL flags before O_NONBLOCK was set on it, or -1 */
    WINDOW *pad;           /* window for reading keys without triggering a refresh */
    gint64 pressed;        /* monotonic time of the last mouse press */
};

/* Checks that terminfo knows the terminal and that it supports cursor addressing. */
bool screen_check_term(const char *term, int output, GError **error);
