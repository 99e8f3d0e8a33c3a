/* command/terminal - connects this program's terminal to a stream.
 *
 * While connected, the terminal is in raw mode. It is restored on every exit path, including a
 * signal or a hangup, along with any colours, cursor, mouse mode and screen page that a guest's
 * program has changed. Ctrl-] disconnects. If the stream ends in the middle of a typed line or
 * a paste, the rest of that is discarded. */
#pragma once

#include "tui/command/client.h"

typedef struct {
    gboolean raw;      /* interactive: raw mode, Ctrl-] and resizing; else plain pipes */
    gboolean no_input; /* standard input is not read */
    gboolean framed;   /* the output comes as in wire/values/frames.h */
    void (*resized)(int rows, int columns, gpointer user); /* may be NULL */
    gpointer user;
} TerminalOptions;

/* Rows and columns of standard output; 24 and 80 when it is no terminal. */
void terminal_size(int *rows, int *columns);

/* Relays bytes until the stream ends, the user disconnects or standard output is closed
 * (*left), or a signal arrives. Takes ownership of descriptor. */
gboolean terminal_attach_stream(Client *client, int descriptor, const TerminalOptions *options,
                                gboolean *left, GError **error);
