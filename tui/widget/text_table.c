#include "tui/widget/text_table.h"

#include "backend/base/each.h"
#include "tui/screen/text.h"
#include "tui/widget/columns.h"

enum { GAP = 2, INDENT = 1, COLUMNS_MAX = 16 };

struct TextTable {
    ColumnSize sizes[COLUMNS_MAX];
    guint columns;
    GPtrArray *cells; /* the headings, then the rows */
};

TextTable *text_table_new(const char *const *titles)
{
    TextTable *table = g_rc_box_new0(TextTable);
    table->cells = g_ptr_array_new_with_free_func(g_free);

    for (guint i = 0; titles[i]; i++) {
        g_assert(i < COLUMNS_MAX);
        const bool is_number = *titles[i] == '>';
        const char *title = titles[i] + is_number;
        ColumnSize size = {.heading = text_display_width(title, true), .gap = GAP};

        if (is_number) {
            size.fit = FIT_WHOLE;
            size.rank = COLUMN_ESSENTIAL;
        } else if (i == 0) {
            size.fit = FIT_NAME;
        }
        table->sizes[table->columns++] = size;
        g_ptr_array_add(table->cells, g_strdup(title));
    }
    return table;
}

TextTable *text_table_ref(TextTable *table)
{
    return g_rc_box_acquire(table);
}

static void clear_table(gpointer data)
{
    const TextTable *table = data;
    g_ptr_array_unref(table->cells);
}

void text_table_unref(gpointer table)
{
    g_rc_box_release_full(table, clear_table);
}

void text_table_add_cell(TextTable *table, char *text)
{
    g_autofree char *given = text;
    if (!given || !*given) {
        g_ptr_array_add(table->cells, g_strdup("-"));
        return;
    }

    ColumnSize *size = &table->sizes[table->cells->len % table->columns];
    char *clean = g_strdelimit(text_sanitize(given), "\n\t", ' ');
    column_measure(size, clean, 0);
    if (size->address)
        size->rank = COLUMN_ESSENTIAL;
    g_ptr_array_add(table->cells, clean);
}

guint text_table_count_lines(const TextTable *table)
{
    const guint lines = table->cells->len / table->columns;
    return lines > 1 ? lines : 0;
}

char *text_table_format_line(const TextTable *table, guint line, int width,
                             const GlyphSet *glyphs)
{
    ColumnSize sizes[COLUMNS_MAX];
    const char *cells[COLUMNS_MAX];
    int count = 0;

    for (guint i = 0; i < table->columns; i++) {
        if (!table->sizes[i].widest)
            continue;
        cells[count] = table->cells->pdata[line * table->columns + i];
        sizes[count++] = table->sizes[i];
    }
    (void)columns_lay_out(sizes, count, width - INDENT);

    GString *out = g_string_new(NULL);
    for (int i = 0; i < count; i++) {
        if (!sizes[i].width)
            continue;

        const ColumnFit fit =
            *cells[i] == '/' ? FIT_REASON : sizes[i].fit; /* keeps a file's name */
        g_autofree char *text = column_shorten(fit, cells[i], sizes[i].width, glyphs);
        const int spare = sizes[i].width - text_display_width(text, true);
        const int before = sizes[i].fit == FIT_WHOLE ? spare : 0;
        g_string_append_printf(out, "%*s%s%*s", (i ? GAP : INDENT) + before, "", text,
                               spare - before, "");
    }
    return g_strchomp(g_string_free(out, FALSE));
}
