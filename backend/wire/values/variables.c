#include "backend/wire/values/variables.h"

#include "backend/base/each.h"
#include "backend/base/error.h"
#include "backend/wire/message.h"

#include <string.h>

/* Java programs have names with dots and dashes. */
#define NAME_CHARACTERS G_CSET_A_2_Z G_CSET_a_2_z G_CSET_DIGITS "_.-[]"

gboolean variables_name_is_valid(const char *name)
{
    const size_t length = strcspn(name, "=");
    return length > 0 && strspn(name, NAME_CHARACTERS) == length;
}

/* Returns the list's size if it has no such variable. */
static size_t find_index(const json_t *list, const char *name)
{
    const size_t length = strcspn(name, "=");
    JSON_EACH (item, list) {
        const char *text = json_string_value(item);
        if (text && strcspn(text, "=") == length && strncmp(text, name, length) == 0)
            return EACH_INDEX(item);
    }
    return json_array_size(list);
}

const char *variables_find(const json_t *list, const char *name)
{
    return json_string_value(json_array_get(list, find_index(list, name)));
}

gboolean variables_remove(json_t *list, const char *name)
{
    return json_array_remove(list, find_index(list, name)) == 0;
}

const char *variables_get_value(const char *variable)
{
    const char *equals = strchr(variable, '=');
    return equals ? equals + 1 : "";
}

void variables_set(json_t *list, const char *variable)
{
    const size_t index = find_index(list, variable);
    if (index < json_array_size(list))
        (void)json_array_set_new(list, index, wire_json_string_new(variable));
    else
        wire_array_add(list, variable);
}

void variables_merge(json_t *list, const json_t *more)
{
    JSON_EACH (item, more)
        if (json_is_string(item))
            variables_set(list, json_string_value(item));
}

gboolean variables_check(const json_t *list, const char *field, GError **error)
{
    JSON_EACH (item, list) {
        const char *text = json_string_value(item);
        if (!text || !strchr(text, '=') || !variables_name_is_valid(text))
            return wire_fail_field(error, WIRE_ERROR_PARAMS, field,
                                   "variable %d is not NAME=VALUE, with a name of letters, "
                                   "digits, '_', '.' and '-'",
                                   (int)EACH_INDEX(item) + 1);
    }
    return TRUE;
}

/* ---- files ---- */

/* Text that was copied from a web page has no-break spaces. */
static const char *skip_blanks(const char *text)
{
    while (*text != '\n' && g_unichar_isspace(g_utf8_get_char(text)))
        text = g_utf8_next_char(text);
    return text;
}

static gboolean ends_line(char character)
{
    return !character || character == '\n' || character == '#';
}

/* Returns what a backslash and this character mean between such quotes, or NUL if themselves.
 */
static char unescape(char character, char quote)
{
    if (character == quote)
        return quote;
    if (quote == '\'')
        return '\0';

    switch (character) {
    case 'n':
        return '\n';
    case 'r':
        return '\r';
    case 't':
        return '\t';
    case '\\':
    case '$':
        return character;
    default:
        return '\0';
    }
}

/* Each reader returns where it stopped, or NULL. */
static const char *read_quoted_value(const char *text, GString *variable, GError **error)
{
    const char quote = *text++;
    for (; *text != quote; text++) {
        if (!*text)
            return wire_fail_null(error, WIRE_ERROR_PARAMS, "the quote %c is not closed",
                                  quote);

        char character = *text;
        if (character == '\\' && unescape(text[1], quote))
            character = unescape(*++text, quote);
        g_string_append_c(variable, character);
    }

    text = skip_blanks(text + 1);
    if (!ends_line(*text))
        return wire_fail_null(error, WIRE_ERROR_PARAMS,
                              "text follows the closing quote: quote the whole value");
    return text;
}

static const char *read_value(const char *text, GString *variable, GError **error)
{
    const char *begin = skip_blanks(text);
    if (*begin == '"' || *begin == '\'')
        return read_quoted_value(begin, variable, error);
    if (g_str_has_prefix(begin, "\u201c") || g_str_has_prefix(begin, "\u2018"))
        return wire_fail_null(error, WIRE_ERROR_PARAMS,
                              "the value begins with a typographic quote: use \" or '");

    /* A comment needs a blank before it. */
    for (;;) {
        const char *next = skip_blanks(text);
        if (!*next || *next == '\n' || (*next == '#' && next > text))
            break;
        text = g_utf8_next_char(next);
    }

    g_string_append_len(variable, begin, MAX(text - begin, 0));
    return text;
}

static const char *read_line(const char *text, json_t *list, GError **error)
{
    text = skip_blanks(text);
    if (ends_line(*text))
        return text;
    if (g_str_has_prefix(text, "export ") || g_str_has_prefix(text, "export\t"))
        text = skip_blanks(text + strlen("export"));

    g_autoptr(GString) variable = g_string_new_len(text, (gssize)strspn(text, NAME_CHARACTERS));
    text = skip_blanks(text + variable->len);

    const gboolean has_value = *text == '=' || g_str_has_prefix(text, ": ");
    if (variable->len == 0 || (!has_value && !ends_line(*text)))
        return wire_fail_null(error, WIRE_ERROR_PARAMS,
                              "this is not NAME=VALUE: begin a comment with #, and quote a "
                              "value of several lines");

    if (has_value)
        text = read_value(text + 1, g_string_append_c(variable, '='), error);
    if (text)
        variables_set(list, variable->str);
    return text;
}

json_t *variables_parse_file(const char *text, GError **error)
{
    g_autoptr(GString) lines = g_string_new(text);
    (void)g_string_replace(lines, "\r\n", "\n", 0);
    (void)g_strdelimit(lines->str, "\r", '\n');

    g_autoptr(json_t) list = json_array();
    int number = 1;
    for (const char *line = lines->str; *line;) {
        const char *end = read_line(line, list, error);
        if (!end)
            return wire_fail_prefix_null(error, "line %d: ", number);

        for (end = strchrnul(end, '\n'); *line && line <= end; line++)
            number += *line == '\n';
    }
    return g_steal_pointer(&list);
}
