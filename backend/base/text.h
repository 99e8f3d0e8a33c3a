/* base/text - words from outside, made harmless for logs and terminals. Pure.
 *
 * Guests choose their host names, file names and what their agents answer, and a terminal obeys
 * control characters in whatever it prints: OSC 52 sets the person's clipboard. So every error
 * message and every line of a log has been through here.
 */
#pragma once

#include <glib.h>

#define WIRE_REDACTED "(secret)" /* is shown in place of a secret */

/* A regular expression for a password among the options of mount.cifs(8). */
#define WIRE_MOUNT_PASSWORD "(?i)(^|,)\\s*(pass(word)?2?=|user(name)?=[^,]*%)"

/* A copy (g_free) of so many bytes (-1: up to the NUL) in valid UTF-8, with U+FFFD for each
 * control character (C0, DEL and C1). Newlines and tabs stay if it may have lines; else they
 * become spaces. */
char *wire_text_clean(const char *text, gssize length, gboolean lines);

/* A copy (g_free) of valid UTF-8 in which HTTP URLs have WIRE_REDACTED for their user
 * information and their query, where passwords and signatures are. */
char *wire_text_hide_url_secrets(const char *text);

/* A text file's bytes in UTF-8 (g_free), as they are or from what Windows saves: with a byte
 * order mark, in UTF-16 or in Latin-1. NULL when they are no text. */
char *wire_text_decode(const char *bytes, gsize size);

/* For a name that becomes an argument of a program. With a dash in front it would be an option,
 * and options of ssh, rsync and others run commands: WIRE_ERROR_PARAMS. */
gboolean wire_text_is_argument(const char *word, GError **error);
