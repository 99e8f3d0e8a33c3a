/* Formats an API result as pvesh prints it. */
#include "agent/proxmox/tools/command.h"

#include "backend/formats/pveconf/property.h"
#include "backend/wire/message.h"

#include <string.h>
#include <yaml.h>

gboolean api_format_from_name(const char *name, ApiFormat *format)
{
    static const char *const names[] = {
        [API_TEXT] = "text",
        [API_JSON] = "json",
        [API_JSON_PRETTY] = "json-pretty",
        [API_YAML] = "yaml",
    };

    for (size_t i = 0; i < G_N_ELEMENTS(names); i++)
        if (g_strcmp0(names[i], name) == 0) {
            *format = (ApiFormat)i;
            return TRUE;
        }
    return FALSE;
}

/* ---- tables ---- */

static char *format_cell(const json_t *value)
{
    if (!value || json_is_null(value))
        return g_strdup("");
    if (json_is_string(value) && strlen(json_string_value(value)) == json_string_length(value))
        return g_strdup(json_string_value(value));
    if (json_is_real(value))
        return g_strdup_printf("%.4g", json_real_value(value));
    return json_dumps(value, WIRE_DUMP | JSON_ENCODE_ANY | JSON_SORT_KEYS);
}

static void append_padded_cell(GString *text, const char *word, glong width, gboolean last)
{
    g_string_append(text, word);
    for (glong i = g_utf8_strlen(word, -1); !last && i < width + 2; i++)
        g_string_append_c(text, ' ');
}

static void append_rows_as_text_table(GString *text, const json_t *rows, gboolean heading)
{
    g_autoptr(json_t) all = json_object();
    JSON_EACH (row, rows)
        (void)json_object_update(all, row);
    g_auto(GStrv) columns = proxmox_sorted_keys(all);
    g_autofree glong *widths = g_new0(glong, g_strv_length(columns) + 1);

    /* The first pass measures, the second prints. Line 0 is the heading. */
    for (int pass = 0; pass < 2; pass++)
        for (size_t i = heading ? 0 : 1; i <= json_array_size(rows); i++) {
            for (guint c = 0; columns[c]; c++) {
                g_autofree char *word =
                    i ? format_cell(json_object_get(json_array_get(rows, i - 1), columns[c]))
                      : g_strdup(columns[c]);
                widths[c] = MAX(widths[c], g_utf8_strlen(word, -1));
                if (pass)
                    append_padded_cell(text, word, widths[c], !columns[c + 1]);
            }
            g_string_append(text, pass ? "\n" : "");
        }
}

static void append_key_value_rows(GString *text, const json_t *object)
{
    g_auto(GStrv) keys = proxmox_sorted_keys(object);
    glong width = 0;
    for (char **key = keys; *key; key++)
        width = MAX(width, g_utf8_strlen(*key, -1));

    for (char **key = keys; *key; key++) {
        g_autofree char *word = format_cell(json_object_get(object, *key));
        append_padded_cell(text, *key, width, FALSE);
        g_string_append_printf(text, "%s\n", word);
    }
}

static char *format_plain_text(const json_t *data, gboolean heading)
{
    GString *text = g_string_new(NULL);
    if (json_is_array(data) && json_is_object(json_array_get(data, 0))) {
        append_rows_as_text_table(text, data, heading);
    } else if (json_is_array(data)) {
        JSON_EACH (item, data) {
            g_autofree char *word = format_cell(item);
            g_string_append_printf(text, "%s\n", word);
        }
    } else if (json_is_object(data)) {
        append_key_value_rows(text, data);
    } else {
        g_autofree char *word = format_cell(data);
        g_string_append_printf(text, "%s\n", word);
    }
    return g_string_free(text, FALSE);
}

/* ---- YAML ---- */

static int append_output(void *text, unsigned char *piece, size_t length)
{
    g_string_append_len(text, (const char *)piece, (gssize)length);
    return 1;
}

static void emit_yaml(yaml_emitter_t *emitter, const json_t *value)
{
    yaml_event_t event;
    if (json_is_object(value)) {
        (void)yaml_mapping_start_event_initialize(&event, NULL, NULL, 1,
                                                  YAML_BLOCK_MAPPING_STYLE);
        (void)yaml_emitter_emit(emitter, &event);
        JSON_MEMBERS (key, member, value) {
            g_autoptr(json_t) name = json_string(key);
            emit_yaml(emitter, name);
            emit_yaml(emitter, member);
        }
        (void)yaml_mapping_end_event_initialize(&event);
    } else if (json_is_array(value)) {
        (void)yaml_sequence_start_event_initialize(&event, NULL, NULL, 1,
                                                   YAML_BLOCK_SEQUENCE_STYLE);
        (void)yaml_emitter_emit(emitter, &event);
        JSON_EACH (item, value)
            emit_yaml(emitter, item);
        (void)yaml_sequence_end_event_initialize(&event);
    } else {
        g_autofree char *text =
            json_is_string(value) ? NULL : json_dumps(value, JSON_ENCODE_ANY);
        const char *word = text ? text : json_string_value(value);
        /* Quote a string that looks like a number, a time or a boolean. */
        gboolean quoted =
            !text && g_regex_match_simple(
                         "^(|[-+]?[0-9.][0-9a-fox_.:+-]*|~|null|true|false|yes|no|on|off)$",
                         word, G_REGEX_CASELESS, 0);
        (void)yaml_scalar_event_initialize(
            &event, NULL, NULL, (const yaml_char_t *)word,
            (int)(text ? strlen(text) : json_string_length(value)), 1, 1,
            quoted ? YAML_SINGLE_QUOTED_SCALAR_STYLE : YAML_ANY_SCALAR_STYLE);
    }

    (void)yaml_emitter_emit(emitter, &event);
}

static char *format_yaml(const json_t *data)
{
    GString *text = g_string_new(NULL);
    yaml_emitter_t emitter;
    yaml_event_t event;

    (void)yaml_emitter_initialize(&emitter);
    yaml_emitter_set_output(&emitter, append_output, text);
    yaml_emitter_set_unicode(&emitter, 1);
    yaml_emitter_set_width(&emitter, -1); /* no line wrapping, for scripts that use grep */

    (void)yaml_stream_start_event_initialize(&event, YAML_UTF8_ENCODING);
    (void)yaml_emitter_emit(&emitter, &event);
    (void)yaml_document_start_event_initialize(&event, NULL, NULL, NULL, 0);
    (void)yaml_emitter_emit(&emitter, &event);
    emit_yaml(&emitter, data);
    (void)yaml_document_end_event_initialize(&event, 1);
    (void)yaml_emitter_emit(&emitter, &event);
    (void)yaml_stream_end_event_initialize(&event);
    (void)yaml_emitter_emit(&emitter, &event);

    yaml_emitter_delete(&emitter);
    return g_string_free(text, FALSE);
}

/* Formats JSON as Perl does, with a space before the colon too. */
static char *format_json(const json_t *data, gboolean pretty)
{
    g_autoptr(GRegex) key =
        g_regex_new("^( *\"(?:[^\"\\\\]|\\\\.)*+\"): ", G_REGEX_MULTILINE, 0, NULL);
    g_autofree char *text =
        json_dumps(data, JSON_ENCODE_ANY | JSON_SORT_KEYS | JSON_REAL_PRECISION(15) |
                             (pretty ? JSON_INDENT(3) : JSON_COMPACT));
    g_autofree char *line = g_strconcat(text, "\n", NULL);
    return pretty ? g_regex_replace(key, line, -1, 0, "\\1 : ", 0, NULL)
                  : g_steal_pointer(&line);
}

char *api_format_result(const json_t *data, ApiFormat format)
{
    if (!data || json_is_null(data))
        return g_strdup("");
    if (format == API_TEXT || format == API_TEXT_BARE)
        return format_plain_text(data, format == API_TEXT);
    return format == API_YAML ? format_yaml(data)
                              : format_json(data, format == API_JSON_PRETTY);
}
