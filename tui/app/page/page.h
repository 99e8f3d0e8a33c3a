/* page/page - builds a page of sections, facts and tables for a pager.
 *
 * It collects aligned lines of text: a fact is a label and its value; a table has a heading,
 * and columns sized to their content. Empty columns are omitted, and unknown values are shown
 * as a dash. External text is untrusted: it is sanitized here, and again when drawn. */
#pragma once

#include "tui/widget/pager.h"

#include <jansson.h>

#define PAGE_LABEL 15 /* least width of the label column */

typedef struct Page Page;

/* glyphs: the characters for drawing usage bars; must outlive the page. */
Page *page_new(const GlyphSet *glyphs);
void page_free(Page *page);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(Page, page_free)

/* Starts a section, after a blank line unless it is the first; title may be NULL. */
void page_add_section_heading(Page *page, const char *title);
/* Adds a label and its value; NULL or "" is shown as a dash. */
void page_add_label_and_value(Page *page, const char *label, const char *value);
void page_add_styled_field(Page *page, Role role, const char *label, const char *value);
void page_add_field_printf(Page *page, const char *label, const char *format, ...)
    G_GNUC_PRINTF(3, 4);
void page_add_line(Page *page, Role role, const char *text);
void page_add_linef(Page *page, Role role, const char *format, ...) G_GNUC_PRINTF(3, 4);

/* Adds the table to the page, unless it has no rows, and takes ownership of it. */
void page_add_table(Page *page, TextTable *table);

/* Returns a bar of that width, followed by the percentage: "████░░ 45%". */
char *page_format_usage_bar(const Page *page, int columns, double percent);

/* Returns the page's content as plain text, which the page owns. */
const char *page_get_plain_text(const Page *page);
/* Replaces the pager's content with the formatted text, keeping the scroll position. */
void page_load_into_pager(const Page *page, Pager *pager);

/* These return a text to be g_freed, or NULL if the value is unknown. */
char *page_format_value(const json_t *object,
                        const char *key); /* a string, a number, or yes/no */
char *page_format_bytes(double bytes);
char *page_format_timestamp(double when);
