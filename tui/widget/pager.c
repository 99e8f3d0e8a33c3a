#include "tui/widget/pager.h"

#include "backend/base/text.h"
#include "tui/screen/text.h"
#include "tui/widget/input.h"
#include "tui/widget/shorten.h"

#include <string.h>

enum { LINE_BYTES = 16384, HANG_ROOM = 16, ADDRESS_BYTES = 64 };

typedef struct {
    gsize at; /* offset of the line in the text */
    PagerStyle look;
} Line;

/* A screen row: a line, and a row within that wrapped line. */
typedef struct {
    guint line, row;
} RowPosition;

struct Pager {
    GString *text;
    GArray *lines; /* Line */
    RowPosition top;
    int left;
    bool follow, cut;
    int rows, columns; /* last drawn */
    bool asking;
    Input input;
    char *wanted;
    bool missed;
};

static void line_clear(gpointer data)
{
    Line *line = data;
    g_clear_pointer(&line->look.table, text_table_unref);
}

Pager *pager_new(bool follow)
{
    Pager *pager = g_new0(Pager, 1);
    pager->text = g_string_new(NULL);
    pager->lines = g_array_new(FALSE, FALSE, sizeof(Line));
    g_array_set_clear_func(pager->lines, line_clear);
    pager->follow = follow;
    text_input_init(&pager->input, "");
    return pager;
}

void pager_free(Pager *pager)
{
    if (!pager)
        return;

    g_string_free(pager->text, TRUE);
    g_array_unref(pager->lines);
    text_input_clear(&pager->input);
    g_free(pager->wanted);
    g_free(pager);
}

static void begin_line(Pager *pager, gsize at)
{
    Line line = {.at = at};
    g_array_append_val(pager->lines, line);
}

static void index_lines_from_offset(Pager *pager, gsize from)
{
    if (from == 0) {
        g_array_set_size(pager->lines, 0);
        if (pager->text->len)
            begin_line(pager, 0);
    }

    for (gsize i = from; i < pager->text->len; i++)
        if (pager->text->str[i] == '\n' && i + 1 < pager->text->len)
            begin_line(pager, i + 1);
}

void pager_set_text(Pager *pager, const char *text)
{
    g_string_truncate(pager->text, 0);
    g_string_append_len(pager->text, text, (gssize)MIN(strlen(text), PAGER_MAX));
    index_lines_from_offset(pager, 0);
}

/* Keeps the text within PAGER_MAX. Drops a quarter at once, to avoid trimming on every append.
 */
static void drop_oldest_lines(Pager *pager)
{
    if (pager->text->len <= PAGER_MAX)
        return;

    Line *lines = &g_array_index(pager->lines, Line, 0);
    gsize cut = pager->text->len - PAGER_MAX * 3 / 4;
    guint first = 0;
    while (first + 1 < pager->lines->len && lines[first].at < cut)
        first++;
    /* An overlong last line loses only its beginning. */
    cut = MAX(cut, lines[first].at);

    for (guint i = first; i < pager->lines->len; i++)
        lines[i].at -= MIN(cut, lines[i].at);
    g_array_remove_range(pager->lines, 0, first);
    g_string_erase(pager->text, 0, (gssize)cut);

    const RowPosition top = pager->top;
    pager->top =
        top.line > first ? (RowPosition){top.line - first, top.row} : (RowPosition){0, 0};
}

void pager_append(Pager *pager, const char *text, size_t length)
{
    gsize before = pager->text->len;
    g_string_append_len(pager->text, text, (gssize)length);
    /* A trailing newline starts a line only once more text follows. */
    if (before && length && pager->text->str[before - 1] == '\n')
        begin_line(pager, before);
    index_lines_from_offset(pager, before);
    drop_oldest_lines(pager);
}

void pager_add_line(Pager *pager, const char *text, const PagerStyle *look)
{
    if (pager->text->len && pager->text->str[pager->text->len - 1] != '\n')
        g_string_append_c(pager->text, '\n');

    Line line = {pager->text->len, *look};
    if (look->table)
        text_table_ref(look->table);
    g_array_append_val(pager->lines, line);
    g_string_append(pager->text, text);
    g_string_append_c(pager->text, '\n');

    drop_oldest_lines(pager);
}

bool pager_is_empty(const Pager *pager)
{
    return pager->text->len == 0;
}

bool pager_is_prompting(const Pager *pager)
{
    return pager->asking;
}

static const Line *line_at(const Pager *pager, guint line)
{
    return &g_array_index(pager->lines, Line, line);
}

static char *copy_pager_line(const Pager *pager, guint line)
{
    gsize from = line_at(pager, line)->at;
    gsize to = line + 1 < pager->lines->len ? line_at(pager, line + 1)->at : pager->text->len;
    while (to > from && (pager->text->str[to - 1] == '\n' || pager->text->str[to - 1] == '\r'))
        to--;
    return g_strndup(pager->text->str + from, MIN(to - from, LINE_BYTES));
}

/* Returns the width of the text's first word if that is an address, or else 0. */
static int measure_leading_address(const char *text)
{
    const gsize length = strcspn(text, " ");
    if (length > ADDRESS_BYTES)
        return 0;

    g_autofree char *word = g_strndup(text, length);
    return shorten_measure_to_address(word) ? text_display_width(word, true) : 0;
}

/* Returns how many bytes of the text fit in one row. Breaks at a space if the row's second half
 * has one, and before an address rather than in it. */
static gsize bytes_fitting_in_row(const char *text, int columns)
{
    const char *at = text, *here = text, *word = text, *space = NULL;
    int used = 0, width = 0;
    while (text_next_char(&at, true, &width)) {
        if (used + width > columns && *here == ' ')
            return (gsize)(at - text);
        if (used + width > columns && word > text && measure_leading_address(word))
            return (gsize)(word - text);
        if (used + width > columns)
            return (gsize)((space ? space : here > text ? here : at) - text);

        used += width;
        if (*here == ' ')
            word = at;
        if (*here == ' ' && used > columns / 2)
            space = at;
        here = at;
    }
    return strlen(text);
}

/* Returns the indent of the row that begins at text. It gives way to a long address. */
static int continuation_indent(const Pager *pager, const Line *line, const char *text)
{
    if (pager->columns - line->look.hang < HANG_ROOM)
        return 0;

    const int spare = pager->columns - measure_leading_address(text);
    return CLAMP(spare, 0, line->look.hang);
}

/* Returns the length in bytes of the line's row that begins at text. */
static gsize measure_row(const Pager *pager, const Line *line, guint row, const char *text)
{
    int columns = MAX(pager->columns - (row ? continuation_indent(pager, line, text) : 0), 1);
    return pager->cut ? strlen(text) : bytes_fitting_in_row(text, columns);
}

static guint count_wrapped_rows(const Pager *pager, guint index)
{
    if (pager->cut || line_at(pager, index)->look.table)
        return 1;

    g_autofree char *whole = copy_pager_line(pager, index);
    guint rows = 0;
    for (const char *text = whole; rows == 0 || *text; rows++)
        text += measure_row(pager, line_at(pager, index), rows, text);
    return rows;
}

int pager_count_rows(Pager *pager, int columns)
{
    guint rows = 0;
    pager->columns = columns;
    for (guint line = 0; line < pager->lines->len; line++)
        rows += count_wrapped_rows(pager, line);
    return (int)rows;
}

/* Returns the scroll position that puts the end of the text on the last row. */
static RowPosition max_scroll(const Pager *pager)
{
    guint room = (guint)MAX(pager->rows, 1);
    for (guint line = pager->lines->len; line-- > 0;) {
        guint rows = count_wrapped_rows(pager, line);
        if (rows >= room)
            return (RowPosition){line, rows - room};
        room -= rows;
    }
    return (RowPosition){0, 0};
}

static const char *skip_columns(const char *text, int columns)
{
    int width = 0;
    while (columns > 0 && text_next_char(&text, true, &width))
        columns -= width;
    return text;
}

static void draw_matches(const Pager *pager, Screen *screen, int row, Box box, const char *text)
{
    for (const char *hit = text; (hit = strcasestr(hit, pager->wanted));
         hit += strlen(pager->wanted)) {
        g_autofree char *before = g_strndup(text, (gsize)(hit - text));
        g_autofree char *match = g_strndup(hit, strlen(pager->wanted));
        int column = text_display_width(before, screen_is_utf8(screen));
        draw_text(screen, row, box.column + column, box.columns - column, ROLE_MATCH, match);
    }
}

static void draw_row(const Pager *pager, Screen *screen, int row, Box box, const Line *line,
                     guint index, const char *text)
{
    Role role = line->look.subject ? ROLE_TEXT : line->look.role;
    if (index == 0 && line->look.label && pager->left == 0) {
        const char *rest = skip_columns(text, line->look.label);
        g_autofree char *label = g_strndup(text, (gsize)(rest - text));
        int used = draw_text(screen, row, box.column, box.columns,
                             line->look.subject ? line->look.role : ROLE_DIM, label);
        draw_text(screen, row, box.column + used, box.columns - used, role, rest);
    } else {
        draw_text(screen, row, box.column, box.columns, role, text);
    }

    if (pager->wanted)
        draw_matches(pager, screen, row, box, text);
}

/* Draws a wrapped line, starting at its row `from.row`. Returns the number of rows drawn. */
static int draw_line(const Pager *pager, Screen *screen, Box box, RowPosition from)
{
    const Line *line = line_at(pager, from.line);
    g_autofree char *whole = NULL;
    if (line->look.table && !pager->cut)
        whole = text_table_format_line(line->look.table, line->look.table_line, box.columns,
                                       screen_glyphs(screen));
    else
        whole = copy_pager_line(pager, from.line);

    const char *text = pager->cut ? skip_columns(whole, pager->left) : whole;
    int drawn = 0;
    for (guint row = 0; drawn < box.rows && (row == 0 || *text); row++) {
        gsize length = measure_row(pager, line, row, text);
        g_autofree char *piece = g_strchomp(g_strndup(text, length));
        int hang = row ? continuation_indent(pager, line, text) : 0;
        text += length;
        if (row >= from.row)
            draw_row(pager, screen, box.row + drawn++,
                     (Box){0, box.column + hang, 1, box.columns - hang}, line, row, piece);
    }
    return drawn;
}

static bool is_text_position_after(RowPosition a, RowPosition b)
{
    return a.line > b.line || (a.line == b.line && a.row > b.row);
}

void pager_draw(Pager *pager, Screen *screen, Box box)
{
    pager->rows = box.rows - pager->asking;
    pager->columns = box.columns;
    RowPosition last = max_scroll(pager);
    if (pager->follow || is_text_position_after(pager->top, last))
        pager->top = last;

    RowPosition at = pager->top;
    for (int row = 0; row < pager->rows && at.line < pager->lines->len;
         at = (RowPosition){at.line + 1, 0})
        row +=
            MAX(draw_line(pager, screen,
                          (Box){box.row + row, box.column, pager->rows - row, box.columns}, at),
                1);

    if (pager->asking) {
        draw_text(screen, box.row + box.rows - 1, box.column, 2, ROLE_ACCENT, "/");
        text_input_draw(&pager->input, screen, box.row + box.rows - 1, box.column + 1,
                        box.columns - 2);
    }
}

guint pager_count_lines_below_view(const Pager *pager)
{
    guint line = pager->top.line;
    for (int row = -(int)pager->top.row; pager->rows > 0 && line < pager->lines->len; line++) {
        row += (int)count_wrapped_rows(pager, line);
        if (row > pager->rows)
            break;
    }
    return pager->lines->len - MIN(line, pager->lines->len);
}

static void search_next(Pager *pager, bool backwards)
{
    pager->missed = false;
    if (!pager->wanted || pager->lines->len == 0)
        return;

    guint count = pager->lines->len;
    for (guint step = 1; step <= count; step++) {
        guint line = (pager->top.line + (backwards ? count - step : step)) % count;
        g_autofree char *text = copy_pager_line(pager, line);
        if (strcasestr(text, pager->wanted)) {
            pager->follow = false;
            pager->top = (RowPosition){line, 0};
            return;
        }
    }
    pager->missed = true;
}

static void handle_search_key(Pager *pager, Key key)
{
    if (key == K_ESC || key == K_CTRL('c')) {
        pager->asking = false;
    } else if (key == K_ENTER) {
        pager->asking = false;
        text_replace_with_copy(&pager->wanted,
                               pager->input.text->len ? pager->input.text->str : NULL);
        search_next(pager, false);
    } else {
        (void)text_input_handle_key(&pager->input, key);
    }
}

static bool scroll_by(Pager *pager, int by)
{
    RowPosition *top = &pager->top, last = max_scroll(pager);
    pager->follow = false;

    for (; by < 0 && (top->line || top->row); by++)
        *top = top->row
                   ? (RowPosition){top->line, top->row - 1}
                   : (RowPosition){top->line - 1, count_wrapped_rows(pager, top->line - 1) - 1};
    for (; by > 0 && is_text_position_after(last, *top); by--)
        *top = top->row + 1 < count_wrapped_rows(pager, top->line)
                   ? (RowPosition){top->line, top->row + 1}
                   : (RowPosition){top->line + 1, 0};
    return true;
}

static bool scroll_to(Pager *pager, RowPosition place)
{
    pager->follow = false;
    pager->top = place;
    return true;
}

bool pager_handle_key(Pager *pager, Key key)
{
    if (pager->asking) {
        handle_search_key(pager, key);
        return true;
    }

    switch (key) {
    case 'j':
    case K_DOWN:
        return scroll_by(pager, 1);
    case 'k':
    case K_UP:
        return scroll_by(pager, -1);
    case ' ':
    case K_PAGE_DOWN:
    case K_CTRL('f'):
        return scroll_by(pager, MAX(pager->rows - 1, 1));
    case K_PAGE_UP:
    case K_CTRL('b'):
        return scroll_by(pager, -MAX(pager->rows - 1, 1));
    case 'g':
    case K_HOME:
        return scroll_to(pager, (RowPosition){0, 0});
    case 'G':
    case K_END:
        return scroll_to(pager, max_scroll(pager));
    case 'l':
        pager->left += pager->cut ? 8 : 0;
        return true;
    case 'h':
        pager->left = MAX(pager->left - 8, 0);
        return true;
    case 'w':
        pager->cut = !pager->cut;
        pager->left = 0;
        pager->top.row = 0;
        return true;
    case 'F':
        pager->follow = !pager->follow;
        return true;
    case '/':
        pager->asking = true;
        text_input_set_text(&pager->input, "");
        return true;
    case 'n':
    case 'N':
        search_next(pager, key == 'N');
        return true;
    default:
        return false;
    }
}

void pager_append_status(const Pager *pager, GString *out)
{
    g_string_append_printf(out, "   line %u of %u%s%s",
                           pager->lines->len ? pager->top.line + 1 : 0, pager->lines->len,
                           pager->follow ? ", following" : "",
                           pager->cut ? ", cut (w wraps)" : "");
    if (pager->missed)
        g_string_append_printf(out, "   not found: %s", pager->wanted);
    else if (pager->wanted)
        g_string_append_printf(out, "   searched: %s", pager->wanted);
}
