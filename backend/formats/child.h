/* formats/child - a program that an archive's bytes flow through. */
#pragma once

#include <glib.h>

typedef struct {
    GPid process; /* 0: it does not run */
    int messages; /* its standard error, in memory */
} ImportChild;

/* input and output (-1: none) stay the caller's. WIRE_ERROR_UNAVAILABLE. */
gboolean import_child_start(ImportChild *child, const char *const *argv, int input, int output,
                            GError **error);
/* Waits for its end, and tells whether that was good. *messages is the beginning of what it has
 * complained of, as one line, or ""; the caller frees it. */
gboolean import_child_finish(ImportChild *child, char **messages);
/* Kills one that still runs. */
void import_child_clear(ImportChild *child);
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(ImportChild, import_child_clear)
