#include "backend/base/text.h"

#include "backend/base/error.h"

#include <string.h>

enum { REPLACEMENT = 0xfffd };

char *wire_text_sanitize(const char *text, gssize length, gboolean lines)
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

char *wire_text_hide_url_secrets(const char *text)
{
    char *valid = g_utf8_make_valid(text, -1);
    if (!strstr(valid, "://"))
        return valid;

    static const char *const rules[][2] = {
        /* A query after a password goes first: the next rule would end at an @ in it. */
        {"(https?://[^/?#\\s]*@[^?\\s]*\\?)\\S*[^\\s:,]", "\\1" WIRE_REDACTED},
        /* People leave /, ? and # in a password unescaped. HOST:PORT/ is no password, and
         * neither is an image's NAME:TAG@DIGEST. */
        {"(://)[^/?#:\\[\\s]*:(?!\\d+[/?#])\\S{1,2048}@(?!sha\\d+:)", "\\1" WIRE_REDACTED "@"},
        {"(https?://)[^/?#\\s]*@", "\\1" WIRE_REDACTED "@"},
        {"(https?://[^?\\s]*\\?)\\S*[^\\s:,]", "\\1" WIRE_REDACTED},
    };

    for (size_t i = 0; i < G_N_ELEMENTS(rules); i++) {
        g_autoptr(GRegex) secret = g_regex_new(rules[i][0], G_REGEX_CASELESS, 0, NULL);
        g_autofree char *before = valid;
        valid = g_regex_replace(secret, before, -1, 0, rules[i][1], 0, NULL);
        if (!valid)
            return g_strdup(WIRE_REDACTED);
    }
    return valid;
}

const char *text_skip_bom(const char *text)
{
    static const char mark[] = "\xef\xbb\xbf";
    return g_str_has_prefix(text, mark) ? text + strlen(mark) : text;
}

gboolean wire_text_check_not_option(const char *word, GError **error)
{
    if (*word != '-')
        return TRUE;
    return wire_fail(error, WIRE_ERROR_PARAMS,
                     "'%s' begins with a dash, so a program would take it for an option", word);
}

void text_append_item(GString *list, const char *separator, const char *format, ...)
{
    g_autofree char *item = TEXT_FROM_ARGUMENTS(format);
    g_string_append_printf(list, "%s%s", list->len ? separator : "", item);
}

void text_replace_with_copy(char **slot, const char *text)
{
    text_replace_owned(slot, g_strdup(text));
}

void text_replace_owned(char **slot, char *text)
{
    g_free(*slot);
    *slot = text;
}

void text_set_printf(char **slot, const char *format, ...)
{
    text_replace_owned(slot, TEXT_FROM_ARGUMENTS(format));
}

void text_array_add_printf(GPtrArray *texts, const char *format, ...)
{
    g_ptr_array_add(texts, TEXT_FROM_ARGUMENTS(format));
}

GStrv text_array_to_strv(GPtrArray *texts)
{
    g_ptr_array_add(texts, NULL);
    return (GStrv)g_ptr_array_free(texts, FALSE);
}
