/* A guest's keys as the text of qemu-server.conf or pct.conf: "key: value" on each line, and
 * the description as comments. */
#include "backend/proxmox/config.h"
#include "backend/wire/message.h"

#include <string.h>

enum { LINES_MAX = 4096 };

/* These tell of the place where the guest was, and nothing of the guest. */
#define BOOKKEEPING "^(lock|parent|snaptime|meta|digest|vmstate|running.*|unused[0-9]+)$"

GuestSpec *proxmox_config_parse(GuestKind kind, const char *text, GPtrArray *skipped)
{
    g_autofree char *valid = g_utf8_make_valid(text, -1);
    g_auto(GStrv) lines = g_strsplit(valid, "\n", -1);
    g_autoptr(GString) description = g_string_new(NULL);
    g_autoptr(json_t) keys = json_object();
    for (char **line = lines; *line && **line != '['; line++) {
        g_auto(GStrv) halves = g_strsplit_set(*line, ":=", 2);
        if (line - lines == LINES_MAX) {
            g_ptr_array_add(skipped,
                            g_strdup_printf("line %d: the text is too long", LINES_MAX));
            break;
        }
        if (**line == '#' && !g_regex_match_simple("^#(qmdump|vzdump)#", *line, 0, 0)) {
            g_autofree char *plain = g_uri_unescape_string(*line + 1, NULL);
            g_string_append_printf(description, "%s%s", description->len ? "\n" : "",
                                   plain ? plain : *line + 1);
        }
        if (**line == '#' || !*g_strstrip(*line) ||
            g_regex_match_simple(BOOKKEEPING, g_strstrip(halves[0]), 0, 0))
            continue;
        if (halves[1])
            json_object_set_new(keys, halves[0], json_string(g_strstrip(halves[1])));
        else
            g_ptr_array_add(skipped, g_strdup_printf("%s: this is not 'key: value'", *line));
    }
    if (description->len > 0)
        json_object_set_new(keys, "description", wire_string(description->str));
    GuestSpec *spec = guest_spec_new(kind);
    (void)proxmox_config_read(spec, keys, skipped, NULL);
    return spec;
}

char *proxmox_config_print(const GuestSpec *spec)
{
    g_autoptr(json_t) keys = proxmox_config_write(spec);
    g_auto(GStrv) comments = g_strsplit(wire_get_string(keys, "description", ""), "\n", -1);
    GString *text = g_string_new(NULL);
    const char *name;
    json_t *value;
    for (char **comment = comments; *comment; comment++) {
        g_string_append_c(text, '#');
        g_string_append_uri_escaped(text, *comment, " !\"$&'()*+,/;<=>?@[\\]^`{|}", FALSE);
        g_string_append_c(text, '\n');
    }
    (void)json_object_del(keys, "description");
    json_object_foreach(keys, name, value)
    {
        if (json_is_integer(value))
            g_string_append_printf(text, "%s: %" JSON_INTEGER_FORMAT "\n", name,
                                   json_integer_value(value));
        else if (json_is_string(value) && !strchr(json_string_value(value), '\n'))
            g_string_append_printf(text, "%s: %s\n", name, json_string_value(value));
        for (size_t i = 0; i < json_array_size(value); i++)
            g_string_append_printf(
                text, "%s: %s\n",
                json_string_value(json_array_get(json_array_get(value, i), 0)),
                json_string_value(json_array_get(json_array_get(value, i), 1)));
    }
    return g_string_free(text, FALSE);
}
