#include "tui/app/page/page.h"

#include "backend/base/each.h"
#include "backend/base/text.h"
#include "tui/model/units.h"
#include "tui/screen/text.h"
#include "tui/widget/cell.h"

#include <math.h>
#include <string.h>

enum { INDENT = 1, LABEL_MAX = 26, HANG_MAX = 200, WIDE = 44 };

struct Page {
    const GlyphSet *glyphs;
    GString *text;
    GArray *looks; /* PagerStyle, one per line */
    GPtrArray *tables;
};

Page *page_new(const GlyphSet *glyphs)
{
    Page *page = g_new0(Page, 1);
    page->glyphs = glyphs;
    page->text = g_string_new(NULL);
    page->looks = g_array_new(FALSE, FALSE, sizeof(PagerStyle));
    page->tables = g_ptr_array_new_with_free_func(text_table_unref);
    return page;
}

void page_free(Page *page)
{
    if (!page)
        return;
    g_string_free(page->text, TRUE);
    g_array_unref(page->looks);
    g_ptr_array_unref(page->tables);
    g_free(page);
}

/* Appends sanitized text, with newlines and tabs replaced so that it stays on one line. */
static void append_sanitized(GString *out, const char *text)
{
    g_autofree char *clean = text_sanitize(text);
    g_strdelimit(clean, "\n\t", ' ');
    g_string_append(out, clean);
}

static void end_line(Page *page, PagerStyle look)
{
    while (page->text->len && page->text->str[page->text->len - 1] == ' ')
        g_string_truncate(page->text, page->text->len - 1);
    g_string_append_c(page->text, '\n');
    g_array_append_val(page->looks, look);
}

void page_add_section_heading(Page *page, const char *title)
{
    if (page->text->len)
        end_line(page, (PagerStyle){0});
    if (!title)
        return;
    append_sanitized(page->text, title);
    end_line(page, (PagerStyle){.role = ROLE_TITLE});
}

/* A paragraph in red is hard to read, so only its subject gets the colour. */
static bool is_long_warning_or_error(Role role, const char *text)
{
    return (role == ROLE_ERROR || role == ROLE_WARNING) && text && strlen(text) > WIDE;
}

void page_add_styled_field(Page *page, Role role, const char *label, const char *value)
{
    const int length = text_display_width(label, true);
    const int width = length < PAGE_LABEL ? PAGE_LABEL : length + 2;
    const guint8 start = (guint8)MIN(INDENT + width, HANG_MAX);

    g_string_append_printf(page->text, "%*s", INDENT, "");
    append_sanitized(page->text, label);
    g_string_append_printf(page->text, "%*s", width - length, "");
    append_sanitized(page->text, value && *value ? value : "-");
    end_line(page, (PagerStyle){.role = value && *value ? (guint8)role : ROLE_DIM,
                                .label = start,
                                .hang = start,
                                .subject = *label && is_long_warning_or_error(role, value)});
}

void page_add_label_and_value(Page *page, const char *label, const char *value)
{
    page_add_styled_field(page, ROLE_TEXT, label, value);
}

void page_add_field_printf(Page *page, const char *label, const char *format, ...)
{
    g_autofree char *value = TEXT_FROM_ARGUMENTS(format);
    page_add_label_and_value(page, label, value);
}

void page_add_line(Page *page, Role role, const char *text)
{
    g_string_append_printf(page->text, "%*s", INDENT, "");
    append_sanitized(page->text, text);
    const char *colon = is_long_warning_or_error(role, text) ? strstr(text, ": ") : NULL;
    glong subject = colon ? INDENT + g_utf8_strlen(text, colon - text) : 0;
    end_line(page,
             (PagerStyle){(guint8)role, (guint8)MIN(subject, HANG_MAX), INDENT, subject > 0});
}

void page_add_linef(Page *page, Role role, const char *format, ...)
{
    g_autofree char *text = TEXT_FROM_ARGUMENTS(format);
    page_add_line(page, role, text);
}

void page_add_table(Page *page, TextTable *table)
{
    g_ptr_array_add(page->tables, table);
    for (guint i = 0; i < text_table_count_lines(table); i++) {
        g_autofree char *line =
            text_table_format_line(table, i, TEXT_TABLE_UNLIMITED, page->glyphs);
        g_string_append(page->text, line);
        end_line(page, (PagerStyle){.role = i ? ROLE_TEXT : ROLE_HEADING,
                                    .table = table,
                                    .table_line = i});
    }
}

char *page_format_usage_bar(const Page *page, int columns, double percent)
{
    if (isnan(percent))
        return NULL;

    GString *bar = g_string_new(NULL);
    int full = (int)lround(CLAMP(percent, 0, 100) / 100 * columns);
    for (int i = 0; i < columns; i++)
        g_string_append(bar,
                        glyph_text(i < full ? GLYPH_BAR_FULL : GLYPH_BAR_EMPTY, page->glyphs));
    g_string_append_printf(bar, " %3.0f%%", percent);
    return g_string_free(bar, FALSE);
}

const char *page_get_plain_text(const Page *page)
{
    return page->text->str;
}

static bool is_fact(const Page *page, guint line)
{
    return line < page->looks->len &&
           g_array_index(page->looks, PagerStyle, line).hang > INDENT;
}

/* Returns where the values begin in the run of facts that starts at this line. */
static guint8 find_value_column(const Page *page, guint line)
{
    guint8 column = 0;
    for (; is_fact(page, line); line++) {
        const guint8 label = g_array_index(page->looks, PagerStyle, line).label;
        if (label <= LABEL_MAX)
            column = MAX(column, label);
    }
    return column;
}

static void add_aligned_fact(Pager *pager, const char *line, PagerStyle look, guint8 column)
{
    const char *value = line;
    int used = 0, width = 0;
    while (used < look.label && text_next_char(&value, true, &width))
        used += width;

    g_autofree char *aligned =
        g_strdup_printf("%.*s%*s%s", (int)(value - line), line, column - look.label, "", value);
    look.label = look.hang = column;
    pager_add_line(pager, aligned, &look);
}

void page_load_into_pager(const Page *page, Pager *pager)
{
    g_auto(GStrv) lines = g_strsplit(page->text->str, "\n", -1);
    guint8 column = 0;

    pager_set_text(pager, "");
    for (guint i = 0; i < page->looks->len && lines[i]; i++) {
        const PagerStyle *look = &g_array_index(page->looks, PagerStyle, i);
        if (!column || !is_fact(page, i))
            column = find_value_column(page, i);

        if (look->label < column)
            add_aligned_fact(pager, lines[i], *look, column);
        else
            pager_add_line(pager, lines[i], look);
    }
}

char *page_format_value(const json_t *object, const char *key)
{
    return cell_format_json(json_object_get(object, key));
}

char *page_format_bytes(double bytes)
{
    return bytes >= 0 ? g_strdup(UNITS_BYTES(bytes)) : NULL;
}

char *page_format_timestamp(double when)
{
    return when > 0 ? g_strdup(UNITS_TIMESTAMP(when)) : NULL;
}
