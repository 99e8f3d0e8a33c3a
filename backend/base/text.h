/* base/text - builds strings, and sanitizes untrusted text for logs and terminals. Pure.
 *
 * Guests control their host names, file names and guest agent replies, and a terminal
 * interprets any control characters that it prints: OSC 52 sets the user's clipboard. So every
 * error message and log line passes through this module. */
#pragma once

#include <glib.h>

#define WIRE_REDACTED "(secret)" /* shown in place of a secret */

/* A regular expression for a password among the options of mount.cifs(8). */
#define WIRE_MOUNT_PASSWORD "(?i)(^|,)\\s*(pass(word)?2?=|user(name)?=[^,]*%)"

/* Returns a valid UTF-8 copy (g_free) of length bytes (-1: up to the NUL), with U+FFFD for each
 * control character (C0, DEL and C1). Newlines and tabs are kept if `lines` is set, and
 * otherwise become spaces. */
char *wire_text_sanitize(const char *text, gssize length, gboolean lines);

/* Returns a copy (g_free) of valid UTF-8 text with the userinfo and query of each HTTP URL
 * replaced by WIRE_REDACTED, since these may hold passwords and signatures. Other URLs lose
 * their userinfo if it has a password. For records only, never for settings. */
char *wire_text_hide_url_secrets(const char *text);

/* Returns text after its UTF-8 byte order mark, if it has one. */
const char *text_skip_bom(const char *text);

/* Validates a name to be passed as a program argument. Fails with WIRE_ERROR_PARAMS on a
 * leading dash, which would make it an option; options of ssh, rsync and others run
 * commands. */
gboolean wire_text_check_not_option(const char *word, GError **error);

/* In a variadic function whose last named parameter is format: the formatted text (g_free). */
#define TEXT_FROM_ARGUMENTS(format)                                                            \
    ({                                                                                         \
        va_list rest_;                                                                         \
        va_start(rest_, format);                                                               \
        char *text_ = g_strdup_vprintf(format, rest_);                                         \
        va_end(rest_);                                                                         \
        text_;                                                                                 \
    })

/* Appends an item to a list, after the separator unless the list is empty. */
void text_append_item(GString *list, const char *separator, const char *format, ...)
    G_GNUC_PRINTF(3, 4);
/* Free *slot and replace it: by a copy of text, or by text itself. Either may be NULL. */
void text_replace_with_copy(char **slot, const char *text);
void text_replace_owned(char **slot, char *text);
void text_set_printf(char **slot, const char *format, ...) G_GNUC_PRINTF(2, 3);
/* Appends a new string to an array that frees its items. */
void text_array_add_printf(GPtrArray *texts, const char *format, ...) G_GNUC_PRINTF(2, 3);
/* Consumes a GPtrArray of allocated strings, and returns them as a NULL-terminated list. */
GStrv text_array_to_strv(GPtrArray *texts);

/* Whether text, which may be NULL, equals one of the other arguments. */
#define text_is_any(text, ...) text_is_in_strv(text, (const char *const[]){__VA_ARGS__, NULL})
static inline gboolean text_is_in_strv(const char *text, const char *const *list)
{
    return text && g_strv_contains(list, text);
}
