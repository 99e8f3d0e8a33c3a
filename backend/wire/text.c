#include "backend/wire/text.h"

#include "backend/wire/error.h"

enum { REPLACEMENT = 0xfffd };

char *wire_text_clean(const char *text, gssize length, gboolean lines)
{
    g_autofree char *valid = g_utf8_make_valid(text, length);
    GString *clean = g_string_new(NULL);
    for (const char *next = valid; *next; next = g_utf8_next_char(next)) {
        gunichar character = g_utf8_get_char(next);
        if (character == '\n' || character == '\t')
            g_string_append_c(clean, lines ? (char)character : ' ');
        else
            g_string_append_unichar(clean,
                                    g_unichar_iscntrl(character) ? REPLACEMENT : character);
    }
    return g_string_free(clean, FALSE);
}

gboolean wire_text_is_argument(const char *word, GError **error)
{
    if (*word != '-')
        return TRUE;
    return wire_fail(error, WIRE_ERROR_PARAMS,
                     "'%s' begins with a dash, so a program would take it for an option", word);
}
