#include "tui/screen/text.h"

#include "backend/base/each.h"
#include "backend/base/text.h"

#include <glib.h>

enum { MARKS_MAX = 2 };

static bool is_invisible_or_bidi(gunichar c)
{
    static const struct {
        gunichar first, last;
    } ranges[] = {{0x00AD, 0x00AD}, {0x061C, 0x061C}, {0x200B, 0x200F},
                  {0x2028, 0x202E}, {0x2060, 0x206F}, {0xFE00, 0xFE0F},
                  {0xFEFF, 0xFEFF}, {0xFFF9, 0xFFFB}, {0xE0000, 0xE0FFF}}; /* ascending */

    for (size_t i = 0; i < G_N_ELEMENTS(ranges) && c >= ranges[i].first; i++)
        if (c <= ranges[i].last)
            return true;
    return false;
}

static int char_width(gunichar c)
{
    if (g_unichar_iszerowidth(c))
        return 0;
    /* If the C library has no width for a character, ncurses cannot place it either. */
    return wcwidth((wchar_t)c);
}

wchar_t text_next_char(const char **text, bool utf8, int *columns)
{
    const wchar_t replacement = utf8 ? 0xFFFD : L'?';
    if (g_ascii_isprint(**text)) {
        *columns = 1;
        return (guchar)(*text)++[0];
    }

    while (**text) {
        gunichar c = g_utf8_get_char_validated(*text, -1);
        if (c == (gunichar)-1 || c == (gunichar)-2) {
            (*text)++;
            *columns = 1;
            return replacement;
        }

        *text = g_utf8_next_char(*text);
        if (is_invisible_or_bidi(c))
            continue;

        *columns = 1;
        if (c == '\t')
            return L' ';
        if (c >= 0x20 && c < 0x7F)
            return (wchar_t)c;

        int width = utf8 && c >= 0xA0 ? char_width(c) : -1; /* below 0xA0: controls */
        if (width < 0)
            return replacement;
        *columns = width;
        return (wchar_t)c;
    }
    return 0;
}

int text_display_width(const char *text, bool utf8)
{
    int total = 0, columns;
    for (; *text >= ' ' && *text <= '~'; text++)
        total++;
    while (text_next_char(&text, utf8, &columns))
        total += columns;
    return total;
}

int text_fit_to_width(const char *text, int columns, wchar_t more, bool utf8, wchar_t *out,
                      size_t count)
{
    int used = 0, width, marks = 0;
    size_t n = 0;
    /* Last position at which the text can be truncated if the rest does not fit. */
    size_t cut = 0;
    int cut_used = 0;
    wchar_t c;

    while (n + 2 < count && (c = text_next_char(&text, utf8, &width))) {
        if (width == 0) {
            if (n > 0 && marks++ < MARKS_MAX)
                out[n++] = c;
            continue;
        }

        if (used + width > columns) {
            if (more && columns > 0) {
                n = cut;
                used = cut_used;
                out[n++] = more;
                used++;
            }
            break;
        }

        marks = 0;
        out[n++] = c;
        used += width;
        if (used <= columns - 1) {
            cut = n;
            cut_used = used;
        }
    }

    out[n] = 0;
    return used;
}

char *text_sanitize(const char *text)
{
    GString *clean = g_string_new(NULL);
    while (*text) {
        if (*text == '\n' || *text == '\t') {
            g_string_append_c(clean, *text++);
            continue;
        }
        if (*text == '\r' && text[1] == '\n') {
            text++;
            continue;
        }

        /* text_next_char() would skip it too, but also replace a newline or tab after it. */
        if (is_invisible_or_bidi(g_utf8_get_char_validated(text, -1))) {
            text = g_utf8_next_char(text);
            continue;
        }

        int columns;
        g_string_append_unichar(clean, (gunichar)text_next_char(&text, true, &columns));
    }
    return g_string_free(clean, FALSE);
}

/* Wraps one line, at spaces where possible. */
static void wrap_line(GPtrArray *lines, const char *line, int columns)
{
    while (lines->len < TEXT_LINES_MAX) {
        const char *cursor = line, *space = NULL;
        int used = 0, width;
        while (*cursor) {
            const char *here = cursor;
            if (!text_next_char(&cursor, true, &width))
                break;
            if (*here == ' ')
                space = here;
            used += width;
            if (used > columns) {
                cursor = here;
                break;
            }
        }

        if (!*cursor) {
            g_ptr_array_add(lines, g_strdup(line));
            return;
        }

        const char *end = space && space > line ? space : cursor;
        if (end == line)
            return;
        g_ptr_array_add(lines, g_strndup(line, (gsize)(end - line)));
        line = end + (end == space);
    }
}

char **text_wrap(const char *text, int columns)
{
    GPtrArray *lines = g_ptr_array_new();
    g_autofree char *clean = text_sanitize(text);
    SPLIT_EACH (line, clean, "\n")
        wrap_line(lines, line, MAX(columns, 4));
    return text_array_to_strv(lines);
}
