#include "backend/formats/vmx/text.h"

#include "backend/base/text.h"
#include "backend/base/text_file.h"

#include <string.h>

static char *parse_vmx_setting_value(const char *at)
{
    g_autoptr(GString) value = g_string_new(NULL);
    at += strspn(at, " \t");
    const gboolean quoted = *at == '"';

    for (at += quoted; *at && *at != (quoted ? '"' : '#'); at++) {
        char byte = *at;
        if (byte == '|' && g_ascii_isxdigit(at[1]) && g_ascii_isxdigit(at[2])) {
            byte = (char)(g_ascii_xdigit_value(at[1]) << 4 | g_ascii_xdigit_value(at[2]));
            at += 2;
        }
        g_string_append_c(value, byte);
    }
    return g_utf8_make_valid(quoted ? value->str : g_strchomp(value->str), -1);
}

static void read_line(VmxText *text, const char *line)
{
    const size_t length = strcspn(line, "= \t\"");
    const char *equals = line + length + strspn(line + length, " \t");
    if (!*line || *line == '#')
        return;
    if (*equals != '=') {
        g_ptr_array_add(text->lines, g_strdup(line));
        return;
    }

    g_autofree char *key = g_ascii_strdown(line, (gssize)length);
    VmxSetting *setting = g_hash_table_lookup(text->by_key, key);
    if (!setting) {
        setting = g_new0(VmxSetting, 1);
        setting->key = g_strndup(line, length);
        g_ptr_array_add(text->settings, setting);
        (void)g_hash_table_insert(text->by_key, g_steal_pointer(&key), setting);
    }
    text_replace_owned(&setting->value, parse_vmx_setting_value(equals + 1));
}

static void setting_free(gpointer data)
{
    VmxSetting *setting = data;
    g_free(setting->key);
    g_free(setting->value);
    g_free(setting);
}

static VmxText *parse_lines(const char *decoded)
{
    VmxText *text = g_new(VmxText, 1);
    *text = (VmxText){g_ptr_array_new_with_free_func(setting_free),
                      g_ptr_array_new_with_free_func(g_free),
                      g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL)};

    g_auto(GStrv) lines = g_strsplit_set(decoded, "\r\n", -1);
    for (char **line = lines; *line; line++)
        read_line(text, g_strstrip(*line));
    return text;
}

VmxText *vmx_text_parse_head(const char *bytes, size_t length)
{
    g_autofree char *decoded = text_file_decode_head(bytes, length);
    return parse_lines(decoded);
}

/* VMware's names for two code pages of Windows. iconv does not know the first, and its
 * Shift_JIS has other characters in place of the backslash and the tilde. */
static const char *find_charset(VmxText *text)
{
    const char *key = vmx_text_get(text, NULL, ".encoding") ? ".encoding" : "encoding";
    if (vmx_text_equals(text, NULL, key, "windows-949-2000"))
        return "CP949";
    if (vmx_text_equals(text, NULL, key, "Shift_JIS"))
        return "CP932";
    return vmx_text_get(text, NULL, key);
}

VmxText *vmx_text_parse(const char *name, const char *bytes, size_t length, GError **error)
{
    g_autoptr(VmxText) undecoded = vmx_text_parse_head(bytes, length);
    const char *charset = find_charset(undecoded);

    /* VMware pads a descriptor with NULs. In UTF-16, whose mark begins with 0xfe or 0xff, they
     * are part of the text. */
    if (length > 0 && (guchar)*bytes < 0xfe)
        length = strnlen(bytes, length);

    g_autofree char *decoded = text_file_decode(name, bytes, length, charset, error);
    if (!decoded)
        return NULL;
    return parse_lines(decoded);
}

void vmx_text_free(VmxText *text)
{
    if (!text)
        return;
    g_hash_table_unref(text->by_key);
    g_ptr_array_unref(text->settings);
    g_ptr_array_unref(text->lines);
    g_free(text);
}

const char *vmx_text_get(VmxText *text, const char *device, const char *key)
{
    g_autofree char *whole = device ? g_strconcat(device, ".", key, NULL) : g_strdup(key);
    g_autofree char *lower = g_ascii_strdown(whole, -1);
    VmxSetting *setting = g_hash_table_lookup(text->by_key, lower);
    if (!setting)
        return NULL;

    setting->was_read = TRUE;
    return *setting->value ? setting->value : NULL;
}

gboolean vmx_text_equals(VmxText *text, const char *device, const char *key, const char *value)
{
    const char *found = vmx_text_get(text, device, key);
    return found && g_ascii_strcasecmp(found, value) == 0;
}

gboolean vmx_text_is_true(VmxText *text, const char *device, const char *key)
{
    return vmx_text_equals(text, device, key, "true") ||
           vmx_text_equals(text, device, key, "yes") || vmx_text_equals(text, device, key, "1");
}
