/* guest/lxc/terminal/pump - copies bytes between a user and a program in a container.
 *
 * There is one buffer per direction, and a side is read only after its previous data has been
 * written, so a peer that does not read blocks the program instead of consuming memory. Lines
 * "resize ROWS COLUMNS" on the control descriptor set the terminal size; other lines, and sizes
 * over LXC_PUMP_SIZE_MAX, are ignored. The caller keeps ownership of the descriptors. */
#pragma once

#include <glib.h>

#define LXC_PUMP_SIZE_MAX 1000 /* rows or columns */

typedef struct {
    int data;        /* the client's socket or terminal, used in both directions */
    int control;     /* or -1 */
    int input;       /* the program's stdin; if a pipe, closed on EOF from the client */
    int output;      /* the program's output; a pty master is both `input` and `output` */
    int errors;      /* its standard error, which makes all output frames; 0: none */
    int end;         /* readable or hung up once the program exits: a pidfd or socket */
    gint64 deadline; /* monotonic microseconds, 0: none */
    gboolean hang_up;
    int interrupt; /* descriptor that, when readable, acts as a client disconnect; 0: none */
} LxcPump;

typedef enum {
    LXC_PUMP_PERSON,  /* the user disconnected */
    LXC_PUMP_PROGRAM, /* the program exited and its output was flushed */
    LXC_PUMP_LATE,    /* the deadline passed */
} LxcPumpEnd;

/* Runs until one side ends. *input is set to -1 when it was closed. The descriptors become
 * non-blocking meanwhile. */
LxcPumpEnd lxc_pump_relay_io(LxcPump *pump);

/* Sets a terminal's size; values out of range are ignored. */
void lxc_terminal_set_size(int terminal, int rows, int columns);
