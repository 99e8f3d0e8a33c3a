/* widget/text_table - a small table inside a text, without a cursor. It fits a width by the
 * rules of columns.h, so a row never wraps. Columns without values are left out. Pure. */
#pragma once

#include "tui/screen/glyph.h"

#include <glib.h>

#define TEXT_TABLE_UNLIMITED 16384 /* a width that every table fits */

typedef struct TextTable TextTable;

/* titles: NULL-terminated, and copied. A title that begins with ">" right-aligns its column. */
TextTable *text_table_new(const char *const *titles);
TextTable *text_table_ref(TextTable *table);
void text_table_unref(gpointer table);

/* Cells are added row by row. Takes ownership of text; NULL or "" is a dash. */
void text_table_add_cell(TextTable *table, char *text);

/* Counts the headings, which are line 0, and the complete rows; 0 if there is no row. */
guint text_table_count_lines(const TextTable *table);
/* Returns a sanitized line of at most this width, to be g_freed. */
char *text_table_format_line(const TextTable *table, guint line, int width,
                             const GlyphSet *glyphs);
