/* A container's raw lxc.* lines and its environment, for config.c. Pure.
 *
 * The Proxmox key `lxc` lists the lines of the LXC configuration that no spec field covers,
 * then those in the spec's field `lxc`. Setting a Proxmox key changes only that field. As in
 * Proxmox, the field's lxc.environment.runtime lines appear under the key `env` instead.
 *
 * For an application, `env` and `entrypoint` are fields of the spec. */
#include "backend/base/error.h"
#include "backend/formats/pveconf/config.h"
#include "backend/formats/pveconf/schema.h"
#include "backend/guest/spec/application.h"
#include "backend/wire/message.h"
#include "backend/wire/values/variables.h"

#include <string.h>

/* Returns whether Gantry generates this LXC configuration line, either for every container or
 * from the container's init system, addresses, `unprivileged` or `nesting`. */
static gboolean is_generated_lxc_config_line(const char *line)
{
    return g_regex_match_simple(
        "^lxc.(idmap |include = /usr/share/lxc/config/|mount.auto = sys:mixed$|"
        "apparmor.profile = generated$|signal.(halt|reboot) |net.[0-9]+.ipv[46].)",
        line, 0, 0);
}

/* Normalizes a line to "key = value" or "key =". The caller frees the result. */
static char *normalize_line(const char *line)
{
    g_auto(GStrv) halves = g_strsplit_set(line, ":=", 2);
    return g_strv_length(halves) == 2 ? g_strchomp(g_strconcat(g_strstrip(halves[0]), " = ",
                                                               g_strchug(halves[1]), NULL))
                                      : g_strdup(line);
}

/* Leaves out empty lines and comments. */
static void add_normalized_lines(GPtrArray *lines, const char *text)
{
    SPLIT_EACH (line, text, "\n")
        if (*g_strstrip(line) && *line != '#')
            g_ptr_array_add(lines, normalize_line(line));
}

static GPtrArray *list_raw_lxc_config_lines(const GuestSpec *spec)
{
    GPtrArray *lines = g_ptr_array_new_with_free_func(g_free);
    STRINGS_EACH (line, spec->unknown)
        if (!spec->remembered || !is_generated_lxc_config_line(line))
            add_normalized_lines(lines, line);
    return lines;
}

static gboolean is_env_line(const char *line)
{
    return g_regex_match_simple("^\\Q" GUEST_ENV_KEY "\\E *=", line, G_REGEX_RAW, 0);
}

/* Returns the environment variables in the lxc field (may be NULL), one per line (g_free). */
static char *extract_env_variables(const char *field)
{
    GString *text = g_string_new(NULL);
    SPLIT_EACH (line, field, "\n")
        if (is_env_line(line))
            text_append_item(text, "\n", "%s", g_strstrip(strchr(line, '=') + 1));
    return g_string_free(text, FALSE);
}

/* Proxmox's variables have one line each. */
static char *escape_variable(const char *variable)
{
    GString *text = g_string_new(variable);
    (void)g_string_replace(text, "\n", "\\n", 0);
    (void)g_string_replace(text, "\r", "\\r", 0);
    return g_string_free(text, FALSE);
}

static char *format_variables(const GuestSpec *spec)
{
    g_autofree char *raw = extract_env_variables(spec->lxc);
    GString *text = g_string_new(raw);
    STRINGS_EACH (variable, spec->env) {
        g_autofree char *line = escape_variable(variable);
        text_append_item(text, "\n", "%s", line);
    }
    return g_string_free(text, FALSE);
}

/* Proxmox's entry point is the whole command. Returns NULL for the image's. */
static char *format_entry_point(const GuestSpec *spec)
{
    return spec->entrypoint ? g_strjoin(" ", spec->entrypoint, spec->command, NULL) : NULL;
}

void proxmox_lxc_keys_from_spec(const GuestSpec *spec, json_t *config)
{
    g_autoptr(GPtrArray) lines = list_raw_lxc_config_lines(spec);
    g_autoptr(json_t) list = json_array();
    g_autofree char *entry_point = format_entry_point(spec);
    if (entry_point)
        wire_set_string(config, "entrypoint", entry_point);

    g_autofree char *variables = format_variables(spec);
    add_normalized_lines(lines, spec->lxc);
    PTR_EACH (const char, line, lines) {
        g_auto(GStrv) halves = g_strsplit(line, " =", 2);
        if (g_strv_length(halves) == 2 && !is_env_line(line))
            json_array_append_new(list, json_pack("[s,s]", halves[0], g_strchug(halves[1])));
    }
    if (json_array_size(list) > 0)
        json_object_set(config, "lxc", list);
    else
        (void)json_object_del(config, "lxc");
    gsize length = strlen(variables);
    for (gsize i = 0; i < length; i++)
        if (variables[i] == '\n')
            variables[i] = '\0';
    if (length > 0)
        (void)json_object_set_new(config, "env", json_stringn(variables, length));
}

char *proxmox_env_to_lines(const json_t *env)
{
    const char *bytes = json_string_value(env);
    GString *text = g_string_new(NULL);
    for (size_t i = 0; i < json_string_length(env); i++)
        g_string_append_c(text, bytes[i] ? bytes[i] : '\n');
    return g_string_free(text, FALSE);
}

/* Returns the value of the spec's lxc field that makes the `lxc` list equal to text. */
static char *extract_added_lxc_config_lines(const GuestSpec *spec, const char *text,
                                            GError **error)
{
    g_autoptr(GPtrArray) native = list_raw_lxc_config_lines(spec);
    g_autoptr(GPtrArray) lines = g_ptr_array_new_with_free_func(g_free);
    gboolean whole = TRUE; /* `text` includes every line of `native` */
    guint position;

    add_normalized_lines(lines, text);
    PTR_EACH (const char, line, native)
        whole &= g_ptr_array_find_with_equal_func(lines, line, g_str_equal, NULL);

    PTR_EACH (const char, line, native) {
        if ((!whole && is_generated_lxc_config_line(line)) || is_env_line(line))
            continue;
        if (!g_ptr_array_find_with_equal_func(lines, line, g_str_equal, &position))
            return wire_fail_field_null(
                error, WIRE_ERROR_PARAMS, "lxc",
                "'%s' is set directly in the container's LXC config file: keep that line in "
                "the 'lxc' parameter, or change it with 'gantry guest edit'",
                line);
        g_ptr_array_remove_index(lines, position);
    }

    g_ptr_array_add(lines, NULL);
    return g_strjoinv("\n", (char **)lines->pdata);
}

/* Error messages do not quote the variable, which may hold a password. */
static gboolean append_env_variables(GString *field, const char *text, GError **error)
{
    g_auto(GStrv) all = g_strsplit(text, "\n", -1);
    for (int i = 0; all[i]; i++) {
        if (!*all[i])
            continue;
        if (!g_regex_match_simple("^[A-Za-z0-9_]+=[^\\x01-\\x08\\x0a-\\x1f\\x7f]*\\z", all[i],
                                  G_REGEX_RAW, 0))
            return wire_fail_field(error, WIRE_ERROR_PARAMS, "env",
                                   "variable %d is not NAME=VALUE, with a name of letters, "
                                   "digits and _, and no control characters",
                                   i + 1);
        if (g_ascii_isspace(all[i][strlen(all[i]) - 1]))
            return wire_fail_field(error, WIRE_ERROR_PARAMS, "env",
                                   "variable %d ends in a blank, which LXC would drop", i + 1);

        text_append_item(field, "\n", GUEST_ENV_KEY " = %s", all[i]);
    }
    return TRUE;
}

/* Both take their key out of `keys`. A value that is sent back as it was shown stays. */
static void take_variables(GuestSpec *spec, json_t *keys)
{
    if (!guest_is_application(spec) || !json_object_get(keys, "env"))
        return;

    g_autofree char *lines = proxmox_env_to_lines(json_object_get(keys, "env"));
    json_t *variables = guest_spec_own_json_ref(spec, json_array());
    SPLIT_EACH (line, lines, "\n") {
        const char *before = variables_find(spec->env.items, line);
        g_autofree char *shown = before ? g_strchomp(escape_variable(before)) : NULL;
        if (*line)
            variables_set(variables, g_strcmp0(shown, line) == 0 ? before : line);
    }

    spec->env = wire_strings_from_json(variables);
    spec->given.env = spec->env.count > 0;
    (void)json_object_del(keys, "env");
}

static void take_entry_point(GuestSpec *spec, json_t *keys)
{
    const char *given = wire_get_string(keys, "entrypoint", "");
    const gboolean is_new = spec->kind == GUEST_KIND_CT && !spec->name;
    if (!json_object_get(keys, "entrypoint") || (!is_new && !guest_is_application(spec)))
        return;

    /* Clients send Proxmox's default, which the schema remembers. */
    const gboolean is_default = text_is_any(given, "", "/sbin/init");
    const char *wanted = is_default ? NULL : given;
    g_autofree char *shown = format_entry_point(spec);
    if (g_strcmp0(wanted, shown) != 0) {
        spec->entrypoint = guest_spec_strdup(spec, wanted);
        spec->command = NULL;
    }
    if (!is_default)
        (void)json_object_del(keys, "entrypoint");
}

gboolean proxmox_lxc_keys_to_spec(GuestSpec *spec, json_t *keys, GError **error)
{
    take_variables(spec, keys);
    take_entry_point(spec, keys);

    const json_t *list = json_object_get(keys, "lxc"), *env = json_object_get(keys, "env");
    if (spec->kind != GUEST_KIND_CT || (!list && !env))
        return TRUE;
    if (g_strcmp0(spec->lxc, GUEST_PASSWORD_HIDDEN) == 0)
        return wire_fail_field(error, WIRE_ERROR_NOT_ALLOWED, list ? "lxc" : "env",
                               "changing %s needs the role admin",
                               list ? "lxc.* lines" : "env");

    g_autofree char *text = NULL;
    if (list)
        text = extract_added_lxc_config_lines(spec, wire_get_string(keys, "lxc", ""), error);
    else
        text = g_strdup(spec->lxc ? spec->lxc : "");
    if (!text)
        return FALSE;

    g_autofree char *listed = extract_env_variables(text);
    g_autofree char *variables = env       ? proxmox_env_to_lines(env)
                                 : *listed ? g_strdup(listed)
                                           : extract_env_variables(spec->lxc);

    g_autoptr(GString) field = g_string_new(NULL);
    SPLIT_EACH (line, text, "\n")
        if (!is_env_line(line))
            text_append_item(field, "\n", "%s", line);
    if (!append_env_variables(field, variables, error))
        return FALSE;

    (void)json_object_del(keys, "env");
    wire_set_string(keys, "lxc", field->str);
    return TRUE;
}
