/* Search and copy. Both access a terminal only line by line. */
#include "tui/pane/terminal.h"

#include <string.h>

/* A line's cells as text, with the column of each byte. */
typedef struct {
    GString *text;
    GArray *columns; /* of guint16 */
    TerminalCell *cells;
} TerminalLineBuffer;

static TerminalLineBuffer terminal_line_buffer_new(const Terminal *terminal)
{
    return (TerminalLineBuffer){g_string_new(NULL), g_array_new(FALSE, FALSE, sizeof(guint16)),
                                g_new(TerminalCell, terminal_columns(terminal))};
}

static void terminal_line_buffer_clear(TerminalLineBuffer *line)
{
    g_string_free(line->text, TRUE);
    g_array_unref(line->columns);
    g_free(line->cells);
}
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(TerminalLineBuffer, terminal_line_buffer_clear)

/* Reads columns from..to as text, without trailing blanks. */
static void terminal_line_buffer_read(TerminalLineBuffer *line, const Terminal *terminal,
                                      gint64 number, guint from, guint to, gboolean fold)
{
    (void)terminal_read_line(terminal, number, line->cells);
    g_string_truncate(line->text, 0);
    g_array_set_size(line->columns, 0);

    for (guint i = from; i <= to && i < terminal_columns(terminal); i++)
        for (guint j = 0; j < TERMINAL_CHARS_MAX && line->cells[i].chars[j]; j++) {
            gunichar c = line->cells[i].chars[j];
            g_string_append_unichar(line->text, fold ? g_unichar_tolower(c) : c);
            guint16 column = (guint16)i;
            while (line->columns->len < line->text->len)
                g_array_append_val(line->columns, column);
        }

    while (line->text->len && line->text->str[line->text->len - 1] == ' ')
        g_string_truncate(line->text, line->text->len - 1);
}

/* Returns the column of the nearest match after column (before it, if up), or -1. To search the
 * whole line, pass -1, or the line's width if up. */
static int find_in_line(const TerminalLineBuffer *line, const char *needle, gboolean up,
                        int column)
{
    int found = -1;
    for (const char *at = strstr(line->text->str, needle); at; at = strstr(at + 1, needle)) {
        int here = g_array_index(line->columns, guint16, at - line->text->str);
        if (!up && here > column)
            return here;
        if (up && here < column)
            found = here;
    }
    return found;
}

gboolean terminal_search(const Terminal *terminal, const char *text, gboolean up,
                         TerminalPosition *position)
{
    if (!*text)
        return FALSE;

    g_autoptr(GString) needle = g_string_new(NULL);
    g_autofree char *valid = g_utf8_make_valid(text, -1);
    for (const char *at = valid; *at; at = g_utf8_next_char(at))
        g_string_append_unichar(needle, g_unichar_tolower(g_utf8_get_char(at)));

    g_auto(TerminalLineBuffer) line = terminal_line_buffer_new(terminal);
    gint64 first = terminal_oldest_line_number(terminal);
    gint64 last = terminal_top_line_number(terminal) + terminal_rows(terminal) - 1;
    int width = (int)terminal_columns(terminal), line_start = up ? width : -1;
    for (gint64 number = CLAMP(position->line, first, last); number >= first && number <= last;
         number += up ? -1 : 1) {
        terminal_line_buffer_read(&line, terminal, number, 0, (guint)width - 1, TRUE);
        int found = find_in_line(&line, needle->str, up,
                                 number == position->line ? (int)position->column : line_start);
        if (found >= 0) {
            *position = (TerminalPosition){number, (guint)found};
            return TRUE;
        }
    }
    return FALSE;
}

static gboolean position_is_before(TerminalPosition a, TerminalPosition b)
{
    return a.line != b.line ? a.line < b.line : a.column < b.column;
}

char *terminal_extract_text(const Terminal *terminal, TerminalPosition from,
                            TerminalPosition to)
{
    if (position_is_before(to, from)) {
        TerminalPosition other = from;
        from = to;
        to = other;
    }

    gint64 first = terminal_oldest_line_number(terminal);
    gint64 last = terminal_top_line_number(terminal) + terminal_rows(terminal) - 1;
    guint width = terminal_columns(terminal);
    GString *text = g_string_new(NULL);
    g_auto(TerminalLineBuffer) line = terminal_line_buffer_new(terminal);

    for (gint64 number = MAX(from.line, first); number <= MIN(to.line, last); number++) {
        terminal_line_buffer_read(&line, terminal, number,
                                  number == from.line ? from.column : 0,
                                  number == to.line ? to.column : width - 1, FALSE);
        if (text->len + line.text->len + 1 > TERMINAL_COPY_MAX)
            break;
        g_string_append_len(text, line.text->str, (gssize)line.text->len);
        if (number < to.line)
            g_string_append_c(text, '\n');
    }
    return g_string_free(text, FALSE);
}
