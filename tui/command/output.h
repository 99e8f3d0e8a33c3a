/* command/output - prints results to standard output as tables, JSON or YAML.
 *
 * Tables are aligned by terminal columns (wide characters count twice), and contain no external
 * control characters, no colour and no trailing whitespace. An unknown value is a dash. If a
 * few long cells make a table too wide for the terminal, those cells overflow their columns
 * untruncated, so that the other rows still fit on one line.
 * A table has the same columns in a pipe as on a terminal. */
#pragma once

#include "tui/command/command.h"
#include "tui/command/table.h"

/* The option --wide, for the whole process. */
void output_set_wide(void);
gboolean output_is_wide(void);

/* Formats a table. rows: an array of objects, or of arrays with a value for each column. Caller
 * frees; ends with a newline. */
char *output_format_table(const CommandColumn *columns, const json_t *rows);
/* Like output_format_table(), with the columns that the method declares for its list `key`. */
char *output_format_result_as_table(const char *method, const char *key, const json_t *rows);
/* Formats one field per line, then arrays of objects as tables. The caller frees it. */
char *output_json_object_to_text(const json_t *object, ObjectKind kind);
char *output_format_json(const json_t *value);
char *output_format_yaml(const json_t *value);
/* Formats a value as a table cell. The caller frees it. */
char *output_format_cell(const CommandColumn *column, const json_t *value);
/* Formats a row as one line, unaligned and without a newline. The caller frees it. */
char *output_format_row_as_line(const CommandColumn *columns, const json_t *row);

/* Returns the number of columns of the terminal, or fallback for a pipe or a file. */
int output_terminal_width(int descriptor, int fallback);
/* Writes text to standard output, removing control characters for a terminal. Returns FALSE on
 * failure, such as a full disk; a closed pipe is not reported. */
gboolean output_print(const char *text);
/* Returns TRUE if a write to standard output has failed or its reader has gone. SIGPIPE is
 * ignored, so a command that follows a stream must check this. */
gboolean output_is_closed(void);
