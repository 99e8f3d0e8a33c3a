/* base/text_file - reads a text that the user names: a file, a pipe, or "-" for standard input.
 * It also edits the text of a resolv.conf, for nodes and containers alike.
 *
 * A file is UTF-8, unless its byte order mark or its format declares otherwise; nothing is
 * guessed. The result (g_free) is UTF-8 without that mark, and keeps its line endings. Reading
 * blocks until the end of the input. */
#pragma once

#include <glib.h>

#define TEXT_FILE_STDIN "-"

/* Fails with WIRE_ERROR_NOT_FOUND if path cannot be opened, WIRE_ERROR_LIMIT if it has more
 * than max bytes, and WIRE_ERROR_PARAMS, naming the line, if it is not text. */
char *text_file_read(const char *path, gsize max, GError **error);
/* The same for a file's bytes. charset: what the file's format declares, or NULL; a byte order
 * mark overrides it. name is for the message. Pure. */
char *text_file_decode(const char *name, const char *bytes, gsize size, const char *charset,
                       GError **error);
/* For telling a format from the first bytes of any file: returns the text up to the first NUL,
 * with U+FFFD for what is invalid. Never NULL. Pure. */
char *text_file_decode_head(const char *bytes, gsize size);

/* Returns the name for messages: the path itself, or "standard input". */
const char *text_file_display_name(const char *path);

/* Returns resolv.conf's text (g_free) with other servers and domains, which are
 * space-separated. NULL keeps those lines, and "" removes them. All other lines stay. Pure. */
char *text_file_edit_resolv_conf(const char *text, const char *servers, const char *search);
