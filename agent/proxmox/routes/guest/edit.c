#include "agent/proxmox/routes/guest/edit.h"

#include "backend/base/error.h"
#include "backend/formats/pveconf/config.h"
#include "backend/formats/pveconf/schema.h"
#include "backend/wire/message.h"

#include <string.h>

enum { LINES_MAX = 4096 };

/* Characters that need no percent-encoding in a comment. */
#define PLAIN " !\"#$&'()*+,/;<=>?@[\\]^`{|}"
/* The parameter that has all lxc.* lines of a container. */
#define RAW "lxc"

/* ---- writing ---- */

static void append_description(GString *text, const char *description)
{
    g_auto(GStrv) lines = g_strsplit(description, "\n", -1);
    for (char **line = lines; *line && (**line || line[1]); line++) {
        g_autofree char *escaped = g_uri_escape_string(*line, PLAIN, TRUE);
        g_string_append_printf(text, "#%s\n", escaped);
    }
}

static void append_config_key_lines(GString *text, const json_t *config, const char *name)
{
    g_autoptr(json_t) one = json_pack("{s:O*}", name, json_object_get(config, name));
    g_autofree char *lines = proxmox_config_keys_to_text(one);
    g_string_append(text, lines);
}

char *proxmox_edit_format_guest_config(const json_t *config)
{
    GString *text = g_string_new(NULL);
    g_auto(GStrv) names = proxmox_sorted_keys(config);

    append_description(text, wire_get_string(config, "description", ""));
    for (char **name = names; *name; name++)
        if (!proxmox_word_is_one_of(*name, "description|env|" RAW))
            append_config_key_lines(text, config, *name);
    append_config_key_lines(text, config, "env");
    append_config_key_lines(text, config, RAW);

    (void)g_string_replace(text, ": \n", ":\n", 0); /* scripts look for "^lxc.cap.drop:$" */
    return g_string_free(text, FALSE);
}

/* ---- reading ---- */

static const ProxmoxKey *find_config_key_in_schema(GuestKind kind, const char *name)
{
    for (const ProxmoxKey *key = proxmox_guest_config_schema(kind); key->name; key++)
        if (!(key->role & PROXMOX_KEY_OPTION) && proxmox_key_matches_pattern(key->name, name))
            return key;
    return NULL;
}

static void append_line_to_config_value(json_t *keys, const char *name, const char *line)
{
    const char *before = wire_get_string(keys, name, NULL);
    g_autofree char *joined = before ? g_strconcat(before, "\n", line, NULL) : g_strdup(line);
    wire_set_string(keys, name, joined);
}

static void append_encoded_description_line(json_t *keys, const char *encoded)
{
    g_autofree char *plain = g_uri_unescape_string(encoded, NULL);
    append_line_to_config_value(keys, "description",
                                plain && g_utf8_validate(plain, -1, NULL) ? plain : encoded);
}

/* Accepts only the schema's keys, since PUT config also has parameters such as `delete`. */
static gboolean parse_config_line(GuestKind kind, json_t *keys, const char *line,
                                  GError **error)
{
    if (*line == '#')
        append_encoded_description_line(keys, line + 1);
    if (!*line || *line == '#')
        return TRUE;
    if (*line == '[')
        return wire_fail(error, WIRE_ERROR_PARAMS,
                         "%.60s: sections are not supported; qm and pct make snapshots", line);

    gboolean is_raw = kind == GUEST_KIND_CT && g_str_has_prefix(line, RAW ".");
    g_auto(GStrv) halves = g_strsplit_set(line, is_raw ? ":=" : ":", 2);
    if (!halves[1] || (!*g_strstrip(halves[1]) && !is_raw))
        return wire_fail(error, WIRE_ERROR_PARAMS, "'%.60s' is not 'key: value'", line);

    const char *name = g_strstrip(halves[0]), *value = halves[1];
    if (is_raw && g_str_equal(name, GUEST_ENV_KEY)) {
        append_line_to_config_value(keys, "env", value);
    } else if (is_raw) {
        g_autofree char *setting = g_strconcat(name, ": ", value, NULL);
        append_line_to_config_value(keys, RAW, g_strchomp(setting));
    } else if (!find_config_key_in_schema(kind, name) || g_str_equal(name, RAW)) {
        return wire_fail(error, WIRE_ERROR_PARAMS,
                         "%.60s: Gantry has no such key in a guest's configuration", name);
    } else if (g_str_equal(name, "description")) {
        append_encoded_description_line(keys, value);
    } else if (g_str_equal(name, "env")) {
        append_line_to_config_value(keys, name, value);
    } else {
        wire_set_string(keys, name, value);
    }
    return TRUE;
}

/* Parses the file into a new object of strings. */
static json_t *parse_config_text(GuestKind kind, const char *text, GError **error)
{
    if (!g_utf8_validate(text, -1, NULL))
        return wire_fail_null(error, WIRE_ERROR_PARAMS, "the text is not UTF-8");

    g_auto(GStrv) lines = g_strsplit(text, "\n", -1);
    g_autoptr(json_t) keys = json_object();
    if (g_strv_length(lines) > LINES_MAX)
        return wire_fail_null(error, WIRE_ERROR_PARAMS, "the file has more than %d lines",
                              LINES_MAX);

    for (char **line = lines; *line; line++)
        if (!parse_config_line(kind, keys, g_strstrip(*line), error))
            return NULL;
    return g_steal_pointer(&keys);
}

/* ---- volumes ---- */

static gboolean is_unused_disk_key(const char *name)
{
    return proxmox_key_matches_pattern("unused[n]", name);
}

/* Returns the data volume that a key names; the caller frees it. Returns NULL for other keys,
 * and for a CD, cloud-init's seed or a host directory. */
static char *parse_volume_id_of_disk_key(GuestKind kind, const char *name, const char *text)
{
    const ProxmoxKey *key = find_config_key_in_schema(kind, name);
    if (!(key && key->role & PROXMOX_KEY_DISK) && !is_unused_disk_key(name) &&
        !proxmox_word_is_one_of(name, "efidisk0|tpmstate0"))
        return NULL;

    g_autoptr(json_t) options = proxmox_property_parse(text, "file", NULL);
    const char *file = wire_get_string(options, "file", wire_get_string(options, "volume", ""));
    if (g_str_equal(wire_get_string(options, "media", ""), "cdrom") ||
        (*file == '/' && proxmox_key_matches_pattern("mp[n]", name)))
        return NULL;
    return proxmox_volume_translate_id(file, FALSE);
}

static gboolean has_volume(GuestKind kind, const json_t *keys, const char *volume)
{
    JSON_MEMBERS (name, text, keys) {
        g_autofree char *its = parse_volume_id_of_disk_key(kind, name, json_string_value(text));
        if (g_strcmp0(its, volume) == 0)
            return TRUE;
    }
    return FALSE;
}

/* Checks that the new text still has every volume, possibly under another key. */
static gboolean check_edit_keeps_volumes(GuestKind kind, const json_t *old, const json_t *new,
                                         GError **error)
{
    const char *program = kind == GUEST_KIND_CT ? "pct" : "qm";
    JSON_MEMBERS (name, text, old) {
        g_autofree char *volume =
            json_equal(text, json_object_get(new, name))
                ? NULL
                : parse_volume_id_of_disk_key(kind, name, json_string_value(text));
        if (volume && !has_volume(kind, new, volume))
            return wire_fail(error, WIRE_ERROR_PARAMS,
                             "the volume of %s is missing from the new text; if that is "
                             "meant, use '%s set --delete %s'%s",
                             name, program, name,
                             is_unused_disk_key(name) ? ", which erases it" : "");
    }
    return TRUE;
}

/* ---- comparing the old and new text ---- */

/* Detects a partly written config: if the writer died, `after` is a prefix of `before`. */
static gboolean is_config_cut_off_mid_line(const char *before, const char *after)
{
    size_t length = strlen(after);
    return length > 0 && g_str_has_prefix(before, after) && after[length - 1] != '\n' &&
           before[length] != '\n' && before[length] != '\0';
}

json_t *proxmox_edit_build_params(GuestKind kind, const char *before, const char *after,
                                  GError **error)
{
    if (is_config_cut_off_mid_line(before, after))
        return wire_fail_null(error, WIRE_ERROR_PARAMS,
                              "the new configuration ends in the middle of a line");

    g_autoptr(json_t) old = parse_config_text(kind, before, error);
    if (!old)
        return NULL;
    g_autoptr(json_t) new = parse_config_text(kind, after, error);
    if (!new)
        return NULL;

    if (json_object_size(new) == (json_object_get(new, "description") ? 1 : 0))
        return wire_fail_null(
            error, WIRE_ERROR_PARAMS,
            "the new text has no keys: a guest's configuration needs 'key: value' lines");
    if (!check_edit_keeps_volumes(kind, old, new, error))
        return NULL;

    json_t *request = json_object();
    g_autoptr(GString) deleted = g_string_new(NULL);
    JSON_MEMBERS (name, text, new)
        if (!json_equal(text, json_object_get(old, name)))
            json_object_set(request, name, text);

    /* Delete the keys that only the old configuration has, except unusedN: deleting that would
     * erase the volume, which is now listed under another key. */
    JSON_MEMBERS (name, text, old)
        if (!json_object_get(new, name) && !is_unused_disk_key(name))
            text_append_item(deleted, ",", "%s", name);
    wire_set_nonempty_string(request, "delete", deleted->str);
    return request;
}

static gboolean key_value_differs(const json_t *one, const json_t *other, const char *name)
{
    return g_strcmp0(wire_get_string(one, name, NULL), wire_get_string(other, name, NULL)) != 0;
}

gboolean proxmox_edit_check_no_conflict(GuestKind kind, const char *before, const char *after,
                                        const char *now, GError **error)
{
    g_autoptr(json_t) old = parse_config_text(kind, before, error);
    if (!old)
        return FALSE;
    g_autoptr(json_t) ours = parse_config_text(kind, after, error);
    if (!ours)
        return FALSE;
    g_autoptr(json_t) theirs = parse_config_text(kind, now, error);
    if (!theirs)
        return FALSE;

    g_autoptr(json_t) all = json_copy(old);
    (void)json_object_update(all, ours);
    JSON_MEMBERS (name, unused, all)
        if (key_value_differs(old, ours, name) && key_value_differs(old, theirs, name) &&
            key_value_differs(ours, theirs, name))
            return wire_fail(error, WIRE_ERROR_STATE,
                             "somebody else has changed %s meanwhile: edit the file again",
                             g_str_equal(name, RAW) ? "the lxc.* lines" : name);
    return TRUE;
}
