#include "tui/command/output.h"

#include "backend/base/each.h"
#include "backend/wire/message.h"
#include "backend/wire/params/results.h"
#include "backend/wire/task_text.h"
#include "tui/model/units.h"
#include "tui/screen/text.h"

#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/ioctl.h>
#include <unistd.h>
#include <yaml.h>

enum { CELL_MAX = 64 };

static gboolean is_wide;

void output_set_wide(void)
{
    is_wide = TRUE;
}

gboolean output_is_wide(void)
{
    return is_wide;
}

/* ---- cells ---- */

static char *join_strings(const json_t *array)
{
    GString *text = g_string_new(NULL);
    JSON_EACH (item, array) {
        g_autofree char *cell = output_format_cell(NULL, item);
        g_string_append_printf(text, "%s%s", EACH_INDEX(item) ? " " : "", cell);
    }
    return g_string_free(text, FALSE);
}

static char *format_number(WireFormat as, const json_t *value)
{
    char text[CELL_MAX] = "";
    double number = json_number_value(value);
    if (as == AS_WHEN) {
        g_autoptr(GDateTime) when = g_date_time_new_from_unix_local((gint64)number);
        return when && number > 0 ? g_date_time_format(when, "%F %T") : g_strdup("-");
    }

    if (as == AS_SINCE)
        number = MAX((double)g_get_real_time() / G_USEC_PER_SEC - number, 0);
    if (as == AS_BYTES)
        units_format_bytes(number, text, sizeof text);
    else if (as == AS_RATE)
        units_format_byte_rate(number, text, sizeof text);
    else if (as == AS_PERCENT)
        units_format_percent(number, text, sizeof text);
    else if (as == AS_SINCE || as == AS_SECONDS)
        units_format_duration(number, text, sizeof text);
    else if (json_is_integer(value))
        g_snprintf(text, sizeof text, "%" JSON_INTEGER_FORMAT, json_integer_value(value));
    else
        g_snprintf(text, sizeof text, "%.6g", number);
    return g_strdup(text);
}

char *output_format_cell(const CommandColumn *column, const json_t *value)
{
    g_autofree char *raw = NULL;
    if (!value || json_is_null(value))
        return g_strdup("-");
    if (json_is_number(value))
        return format_number(column ? column->as : AS_TEXT, value);
    if (json_is_boolean(value))
        return g_strdup(json_is_true(value) ? "yes" : "no");

    if (json_is_string(value))
        raw = g_strdup(json_string_value(value));
    else if (json_is_array(value))
        raw = join_strings(value);
    else
        raw = json_dumps(value, JSON_COMPACT);

    g_strdelimit(raw, "\n\t", ' ');
    g_autofree char *clean = text_sanitize(raw);
    return g_strdup(*clean ? clean : "-");
}

static char *format_task_parameters(const json_t *row)
{
    g_autoptr(json_t) params = task_text_get_rpc_params(row);
    if (!json_is_object(params))
        return NULL;

    static const WireParameter plain = {.type = WIRE_TYPE_STRING};
    const AuditItem call = audit_item(row);
    const WireMethod *method = wire_method_find(WIRE_OR(call, method, ""));
    GString *text = g_string_new(NULL);
    JSON_MEMBERS (key, value, params) {
        const WireParameter *p = method ? wire_parameter_find(method, key) : NULL;
        g_autofree char *word = wire_parameter_to_text(p ? p : &plain, value);
        text_append_item(text, " ", "%s=%s", key, word ? word : "");
    }
    return g_string_free(text, FALSE);
}

/* Formats a cell; some columns also use other members of the row. */
static char *format_row_cell(const CommandColumn *column, const json_t *row,
                             const json_t *value)
{
    const char *content = json_string_value(value);
    g_autofree char *text = NULL;
    if (column->as == AS_TITLE)
        text = task_text_title_from_json(row);
    else if (column->as == AS_PARAMETERS)
        text = format_task_parameters(row);
    else if (column->as == AS_USE && content)
        text = g_strdup_printf("%s create --%s", g_str_equal(content, "template") ? "ct" : "vm",
                               g_str_equal(content, "import") ? "image" : content);

    g_autoptr(json_t) made = text ? wire_json_string_new(text) : NULL;
    return output_format_cell(column, made ? made : value);
}

char *output_format_row_as_line(const CommandColumn *columns, const json_t *row)
{
    GString *line = g_string_new(NULL);
    for (const CommandColumn *column = columns; column->key; column++) {
        g_autofree char *cell = output_format_cell(column, json_object_get(row, column->key));
        text_append_item(line, "  ", "%s", cell);
    }
    return g_string_free(line, FALSE);
}

/* ---- tables ---- */

typedef struct {
    char ***cells; /* [row][column]; row 0 is the heading */
    size_t rows, columns;
    int *widths;
    gboolean *right;
} Grid;

static void table_grid_clear(Grid *grid)
{
    for (size_t r = 0; r < grid->rows; r++)
        g_strfreev(grid->cells[r]);
    g_free(grid->cells);
    g_free(grid->widths);
    g_free(grid->right);
}

static Grid grid_from_rows(const CommandColumn *columns, const json_t *rows)
{
    Grid grid = {.rows = json_array_size(rows) + 1};
    while (columns[grid.columns].key)
        grid.columns++;

    grid.cells = g_new0(char **, grid.rows);
    grid.widths = g_new0(int, grid.columns);
    grid.right = g_new0(gboolean, grid.columns);
    for (size_t r = 0; r < grid.rows; r++) {
        grid.cells[r] = g_new0(char *, grid.columns + 1);
        const json_t *row = r ? json_array_get(rows, r - 1) : NULL;
        for (size_t c = 0; c < grid.columns; c++) {
            const CommandColumn *column = &columns[c];
            const json_t *value =
                json_is_array(row) ? json_array_get(row, c) : json_object_get(row, column->key);
            char *cell = r ? format_row_cell(column, row, value) : g_strdup(column->heading);
            grid.cells[r][c] = cell;
            grid.widths[c] = MAX(grid.widths[c], text_display_width(cell, true));
            if (json_is_number(value) && column->as != AS_WHEN)
                grid.right[c] = TRUE;
        }
    }
    return grid;
}

/* Returns the column's next smaller cell width, and sets *longer to the number of wider
 * cells. The heading always fits. */
static int next_smaller_cell_width(const Grid *grid, size_t column, size_t *longer)
{
    int width = text_display_width(grid->cells[0][column], true);
    *longer = 0;
    for (size_t r = 1; r < grid->rows; r++) {
        int cell = text_display_width(grid->cells[r][column], true);
        if (cell >= grid->widths[column])
            ++*longer;
        else
            width = MAX(width, cell);
    }
    return width;
}

/* Narrows the table by letting a few long cells overflow their column, starting with those that
 * save the most width. If the other rows would wrap all the same, the columns stay aligned. */
static void grid_shrink_to_width(Grid *grid, int max_width)
{
    const size_t allowed = grid->rows / 4; /* none of one or two rows */
    g_autofree int *aligned = g_memdup2(grid->widths, grid->columns * sizeof *aligned);
    int total = -2;
    size_t taken = 0, longer = 0;
    for (size_t c = 0; c < grid->columns; c++)
        total += grid->widths[c] + 2;

    while (total > max_width) {
        size_t best = grid->columns, best_longer = 0;
        int saved = 0;
        for (size_t c = 0; c + 1 < grid->columns; c++) {
            int less = grid->right[c]
                           ? 0
                           : grid->widths[c] - next_smaller_cell_width(grid, c, &longer);
            if (less > saved && taken + longer <= allowed) {
                saved = less;
                best = c;
                best_longer = longer;
            }
        }
        if (!saved) {
            memcpy(grid->widths, aligned, grid->columns * sizeof *aligned);
            return;
        }

        grid->widths[best] -= saved;
        total -= saved;
        taken += best_longer;
    }
}

int output_terminal_width(int descriptor, int fallback)
{
    struct winsize size = {0};
    return ioctl(descriptor, TIOCGWINSZ, &size) == 0 && size.ws_col ? size.ws_col : fallback;
}

char *output_format_table(const CommandColumn *columns, const json_t *rows)
{
    Grid grid = grid_from_rows(columns, rows);
    grid_shrink_to_width(&grid, output_terminal_width(STDOUT_FILENO, G_MAXINT));

    GString *text = g_string_new(NULL);
    for (size_t r = 0; r < grid.rows; r++) {
        for (size_t c = 0; c < grid.columns; c++) {
            const char *cell = grid.cells[r][c];
            int missing = MAX(grid.widths[c] - text_display_width(cell, true), 0);
            int before = grid.right[c] ? missing : 0;
            int after = c + 1 < grid.columns ? 2 + missing - before : 0;
            g_string_append_printf(text, "%*s%s%*s", before, "", cell, after, "");
        }
        g_string_append_c(text, '\n');
    }

    table_grid_clear(&grid);
    return g_string_free(text, FALSE);
}

char *output_format_result_as_table(const char *method, const char *key, const json_t *rows)
{
    g_autofree CommandColumn *columns =
        command_columns_for_rpc_result(wire_method_find(method), key);
    return output_format_table(columns, rows);
}

/* ---- objects ---- */

/* Units of the detail fields, for which the protocol has no field descriptions. */
static const struct {
    const char *keys; /* field names, each with a space before and after */
    int as;
} detail_units[] = {
    {" actual allocation available balloon balloon_min bytes capacity disk disk_caches maximum "
     "memory "
     "memory_max memory_rss memory_used physical read rss size stored swap swap_in swap_out "
     "total max_disk max_memory "
     "unused usable used write ",
     AS_BYTES},
    {" created ended expires kept_since last modified next since started time updated ",
     AS_WHEN},
    {" age cpu_seconds grace uptime ", AS_SECONDS},
};

/* Returns the format of an object's field, from the protocol's field descriptions. *suffix is
 * the unit to print after a number that has no column heading. */
static CommandColumn column_format_for_field(ObjectKind kind, const char *key,
                                             const char **suffix)
{
    static const struct {
        const char *unit, *suffix;
        int as;
    } units[] = {{"bytes", "", AS_BYTES},
                 {"bytes/s", "/s", AS_RATE},
                 {"percent", "%", AS_PERCENT},
                 {"s since 1970", "", AS_WHEN}};

    CommandColumn column = {.key = key, .heading = key};
    g_autofree char *word = g_strdup_printf(" %s ", key);
    *suffix = "";
    for (size_t i = 0; i < G_N_ELEMENTS(detail_units); i++)
        if (strstr(detail_units[i].keys, word))
            column.as = detail_units[i].as;

    /* An MTU is shown as a plain number, such as 1500. */
    for (const ObjectField *f = object_kind_fields(kind); f && f->name; f++)
        for (size_t i = 0; g_str_equal(f->name, key) && i < G_N_ELEMENTS(units); i++)
            if (g_strcmp0(f->unit, units[i].unit) == 0 && !g_str_equal(key, "mtu")) {
                column.as = units[i].as;
                *suffix = units[i].suffix;
            }
    return column;
}

static gboolean is_array_of_objects(const json_t *value)
{
    return json_is_object(json_array_get(value, 0));
}

/* Appends a table whose columns are the keys of all objects, in order of appearance: an empty
 * drive has fewer keys than a disk. */
static void append_rows_as_text_table(GString *text, ObjectKind kind, const char *title,
                                      const json_t *rows)
{
    enum { COLUMNS_MAX = 32 };
    CommandColumn columns[COLUMNS_MAX + 1] = {0};
    g_autoptr(GPtrArray) headings = g_ptr_array_new_with_free_func(g_free);
    size_t count = 0;

    g_autoptr(json_t) keys = json_object();
    JSON_EACH (row, rows)
        (void)json_object_update_missing(keys, row);

    /* This member comes and goes with the data, and must not shift the other columns. */
    if (json_object_del(keys, "growth") == 0)
        json_object_set_new(keys, "growth", json_null());

    JSON_MEMBERS (key, value, keys) {
        if (count == COLUMNS_MAX)
            break;
        const char *suffix;
        g_autofree char *clean = text_sanitize(key), *upper = g_ascii_strup(clean, -1);
        columns[count] = column_format_for_field(kind, key, &suffix);
        g_ptr_array_add(headings, g_strconcat(upper, suffix, NULL));
        columns[count++].heading = headings->pdata[headings->len - 1];
    }

    g_autofree char *table = output_format_table(columns, rows);
    g_string_append_printf(text, "\n%s\n%s", title, table);
}

/* Prints an object in three passes, so that tables come last: the width of the names, the
 * values, the tables. Fields of nested objects are named by their path. */
typedef struct {
    enum { PASS_WIDTH, PASS_VALUES, PASS_TABLES } pass;
    GString *text;
    ObjectKind kind;
    int width;
} Walk;

static gboolean is_omitted_from_text_output(ObjectKind kind, const char *key,
                                            const json_t *value)
{
    return (g_str_equal(key, "more") && json_is_false(value)) ||
           (g_str_equal(key, "kind") &&
            g_strcmp0(json_string_value(value), object_kind_name(kind)) == 0);
}

/* Depth is bounded by WIRE_DEPTH_MAX: the value came over the wire. */
static void append_object_fields(Walk *self, const char *prefix,
                                 const json_t *object) // NOLINT(misc-no-recursion)
{
    JSON_MEMBERS (key, value, object) {
        g_autofree char *raw = g_strconcat(prefix, key, NULL);
        g_autofree char *name = text_sanitize(raw);
        if (is_omitted_from_text_output(self->kind, key, value))
            continue;

        if (json_is_object(value)) {
            g_autofree char *inner = g_strconcat(name, ".", NULL);
            append_object_fields(self, inner, value);
        } else if (is_array_of_objects(value)) {
            if (self->pass == PASS_TABLES)
                append_rows_as_text_table(self->text, self->kind, name, value);
        } else if (self->pass == PASS_WIDTH) {
            self->width = MAX(self->width, text_display_width(name, true));
        } else if (self->pass == PASS_VALUES) {
            const char *suffix;
            CommandColumn column = column_format_for_field(self->kind, key, &suffix);
            g_autofree char *cell = output_format_cell(&column, value);
            g_string_append_printf(self->text, "%s%*s  %s%s\n", name,
                                   self->width - text_display_width(name, true), "", cell,
                                   json_is_number(value) ? suffix : "");
        }
    }
}

/* Converts a history from one array per series to one row per time, which is easier to read. */
static json_t *tabulate_history(NodeHistoryResult history)
{
    json_t *rows = json_array();
    JSON_MEMBERS (name, values, history.series) {
        for (size_t i = 0; i < json_array_size(values); i++) {
            gint64 time = history.start + (gint64)i * history.step;
            if (i == json_array_size(rows))
                json_array_append_new(rows, json_pack("{s:I}", "time", (json_int_t)time));
            json_object_set(json_array_get(rows, i), name, json_array_get(values, i));
        }
    }

    return json_pack("{s:s*,s:o}", "span", history.span, "history", rows);
}

char *output_json_object_to_text(const json_t *object, ObjectKind kind)
{
    const NodeHistoryResult metrics = node_history_result(object);
    g_autoptr(json_t) history = metrics.series ? tabulate_history(metrics) : NULL;
    Walk self = {.text = g_string_new(NULL), .kind = kind};
    for (self.pass = PASS_WIDTH; self.pass <= PASS_TABLES; self.pass++)
        append_object_fields(&self, "", history ? history : object);
    return g_string_free(self.text, FALSE);
}

/* ---- JSON and YAML ---- */

char *output_format_json(const json_t *value)
{
    g_autofree char *dump =
        json_dumps(value, JSON_INDENT(2) | JSON_ENCODE_ANY | JSON_REAL_PRECISION(15));
    return g_strconcat(dump ? dump : "null", "\n", NULL);
}

static int append_yaml(void *user, unsigned char *bytes, size_t size)
{
    g_string_append_len(user, (const char *)bytes, (gssize)size);
    return 1;
}

/* Quotes strings that YAML would otherwise read as another type. */
static gboolean needs_quotes(const char *text)
{
    static const char *const words[] = {"true", "false", "yes", "no", "on",
                                        "off",  "null",  "~",   "y",  "n"};
    for (size_t i = 0; i < G_N_ELEMENTS(words); i++)
        if (g_ascii_strcasecmp(text, words[i]) == 0)
            return TRUE;
    return !*text || strchr("0123456789+-.", *text) != NULL;
}

static void emit_scalar(yaml_emitter_t *emitter, const char *text, gboolean is_string)
{
    yaml_event_t event;
    (void)yaml_scalar_event_initialize(
        &event, NULL, NULL, (const yaml_char_t *)text, (int)strlen(text), 1, is_string,
        is_string && needs_quotes(text) ? YAML_DOUBLE_QUOTED_SCALAR_STYLE
                                        : YAML_ANY_SCALAR_STYLE);
    (void)yaml_emitter_emit(emitter, &event);
}

/* Depth is bounded by WIRE_DEPTH_MAX: the value came over the wire. */
static void emit_json_as_yaml(yaml_emitter_t *emitter,
                              const json_t *value) // NOLINT(misc-no-recursion)
{
    yaml_event_t event;
    if (json_is_object(value)) {
        (void)yaml_mapping_start_event_initialize(&event, NULL, NULL, 1,
                                                  YAML_BLOCK_MAPPING_STYLE);
        (void)yaml_emitter_emit(emitter, &event);
        JSON_MEMBERS (key, item, value) {
            emit_scalar(emitter, key, TRUE);
            emit_json_as_yaml(emitter, item);
        }
        (void)yaml_mapping_end_event_initialize(&event);
        (void)yaml_emitter_emit(emitter, &event);
    } else if (json_is_array(value)) {
        (void)yaml_sequence_start_event_initialize(&event, NULL, NULL, 1,
                                                   YAML_BLOCK_SEQUENCE_STYLE);
        (void)yaml_emitter_emit(emitter, &event);
        JSON_EACH (item, value)
            emit_json_as_yaml(emitter, item);
        (void)yaml_sequence_end_event_initialize(&event);
        (void)yaml_emitter_emit(emitter, &event);
    } else if (json_is_string(value)) {
        emit_scalar(emitter, json_string_value(value), TRUE);
    } else {
        g_autofree char *text = json_dumps(value, JSON_ENCODE_ANY | JSON_REAL_PRECISION(15));
        emit_scalar(emitter, text ? text : "null", FALSE);
    }
}

char *output_format_yaml(const json_t *value)
{
    GString *text = g_string_new(NULL);
    yaml_emitter_t emitter;
    yaml_event_t event;
    (void)yaml_emitter_initialize(&emitter);
    yaml_emitter_set_output(&emitter, append_yaml, text);
    yaml_emitter_set_unicode(&emitter, 1);
    yaml_emitter_set_width(&emitter, -1);

    (void)yaml_stream_start_event_initialize(&event, YAML_UTF8_ENCODING);
    (void)yaml_emitter_emit(&emitter, &event);
    (void)yaml_document_start_event_initialize(&event, NULL, NULL, NULL, 1);
    (void)yaml_emitter_emit(&emitter, &event);
    emit_json_as_yaml(&emitter, value);
    (void)yaml_document_end_event_initialize(&event, 1);
    (void)yaml_emitter_emit(&emitter, &event);
    (void)yaml_stream_end_event_initialize(&event);
    (void)yaml_emitter_emit(&emitter, &event);

    yaml_emitter_delete(&emitter);
    return g_string_free(text, FALSE);
}

gboolean output_print(const char *text)
{
    /* Sanitize output for a terminal, which interprets escape sequences. Files and pipes get it
     * unchanged. */
    g_autofree char *clean = isatty(STDOUT_FILENO) ? text_sanitize(text) : NULL;
    gboolean ok = fputs(clean ? clean : text, stdout) >= 0 && fflush(stdout) == 0;
    if (ok || errno == EPIPE)
        return TRUE;
    fprintf(stderr, "gantry: standard output: %s\n", g_strerror(errno));
    return FALSE;
}

gboolean output_is_closed(void)
{
    struct pollfd output = {.fd = STDOUT_FILENO};
    return ferror(stdout) || (poll(&output, 1, 0) > 0 && output.revents & (POLLERR | POLLHUP));
}
