#include "backend/guest/lxc/spec/raw.h"

#include "backend/base/each.h"
#include "backend/base/error.h"
#include "backend/guest/lxc/spec/config.h"
#include "backend/guest/lxc/spec/mounts.h"

#include <string.h>

#define BEGIN    "# gantry.raw begin"
#define END      "# gantry.raw end"
#define REPLACED "# gantry.raw replaces "
#define RUNTIME  "# gantry.raw runtime\nlxc.environment"
#define ID_MAP   "lxc.idmap"
#define ALLOW    "lxc.cgroup2.devices.allow"
/* Keeps all devices allowed. An unprivileged container has no device allowlist, and a first
 * allow rule would start one that denies all other devices. */
#define ALL_DEVICES "# gantry.raw keeps all devices\n" ALLOW " = a\n"

char *lxc_raw_extract_lines(const char *config, char **raw)
{
    *raw = NULL;
    if (!strstr(config, BEGIN))
        return g_strdup(config);

    g_autoptr(GString) text = g_string_new(config);
    (void)g_string_replace(text, ALL_DEVICES, "", 0);
    (void)g_string_replace(text, "\n" RUNTIME, "\n" GUEST_ENV_KEY, 0);
    g_auto(GStrv) lines = g_strsplit(text->str, "\n", -1);

    GString *own = g_string_new(NULL), *block = g_string_new(NULL);
    gboolean inside = FALSE;
    for (char **line = lines; *line; line++) {
        const char *start = *line + strspn(*line, " \t");
        if (text_is_any(*line, BEGIN, END))
            inside = g_str_equal(*line, BEGIN);
        else if (inside && *start && *start != '#')
            text_append_item(block, "\n", "%s", start);
        else
            g_string_append_printf(
                own, line[1] ? "%s\n" : "%s",
                *line + (g_str_has_prefix(*line, REPLACED) ? strlen(REPLACED) : 0));
    }

    *raw = g_string_free(block, block->len == 0);
    return g_string_free(own, FALSE);
}

void lxc_raw_append_lines_to_config(GString *config, const char *raw)
{
    if (!raw)
        return;

    gboolean unlisted = strstr(config->str, "/userns.conf\n") &&
                        !lxc_config_has(config->str, "lxc.cgroup2.devices.deny");
    g_autoptr(GRegex) map =
        g_regex_new("^[ \t]*lxc\\.idmap[ \t]*=", G_REGEX_MULTILINE | G_REGEX_RAW, 0, NULL);
    g_autofree char *without =
        lxc_config_has(raw, ID_MAP)
            ? g_regex_replace(map, config->str, -1, 0, REPLACED "\\0", 0, NULL)
            : NULL;
    if (without)
        g_string_assign(config, without);

    g_autoptr(GString) lines = g_string_prepend_c(g_string_new(raw), '\n');
    (void)g_string_replace(lines, "\n" GUEST_ENV_KEY, "\n" RUNTIME, 0);
    g_string_append_printf(
        config, "%s%s" BEGIN "%s\n" END "\n", g_str_has_suffix(config->str, "\n") ? "" : "\n",
        unlisted && lxc_config_has(raw, ALLOW) ? ALL_DEVICES : "", lines->str);
}

static guint64 mapped_root_uid(const char *config)
{
    g_auto(GStrv) maps = lxc_config_find_all(config, ID_MAP);
    for (char **map = maps; *map; map++) {
        g_auto(GStrv) words = lxc_config_split_value(*map);
        if (g_strv_length(words) == 4 && **map == 'u' && g_str_equal(words[1], "0"))
            return g_ascii_strtoull(words[2], NULL, 10);
    }
    return 0;
}

gboolean lxc_raw_validate_config_lines(const char *config, const GuestSpec *old,
                                       const GuestSpec *spec, const Job *job, GError **error)
{
    if (!spec->lxc || (old && g_strcmp0(old->lxc, spec->lxc) == 0))
        return TRUE;

    g_autoptr(GPtrArray) mounts = lxc_mounts_read(spec->lxc);
    PTR_EACH (const LxcMount, mount, mounts)
        if (mount->own)
            return wire_fail_field(error, WIRE_ERROR_PARAMS, "lxc",
                                   "%s is a storage volume: attach it as a mount point, so "
                                   "that snapshots and backups include it",
                                   mount->source);

    g_autofree char *raw = NULL, *own = lxc_raw_extract_lines(config, &raw);
    if (mapped_root_uid(config) != mapped_root_uid(own))
        job_warn(job,
                 "lxc.idmap maps the container's root to the node's user %" G_GUINT64_FORMAT
                 ", but its files were created for %" G_GUINT64_FORMAT
                 ": their ownership is not changed",
                 mapped_root_uid(config), mapped_root_uid(own));
    return TRUE;
}

/* ---- redacting secrets, for users who may only view the guest ---- */

/* Deliberately omitted: comments, and lxc.environment, hooks and the init command, where people
 * put passwords. A line with a password among its mount options is omitted too. */
static const char *const shown[] = {
    "lxc.apparmor.", "lxc.arch",    "lxc.cap.",    "lxc.cgroup", "lxc.console.",
    "lxc.group",     "lxc.idmap",   "lxc.include", "lxc.mount.", "lxc.net.",
    "lxc.pty.",      "lxc.rootfs.", "lxc.start.",  "lxc.tty.",   "lxc.uts.",
};

static GString *copy_non_secret_config_lines(const char *definition)
{
    GString *text = g_string_new(NULL);
    SPLIT_EACH (line, definition, "\n") {
        const char *key = line + strspn(line, " \t"), *equals = strchr(line, '=');
        if (equals && lxc_mounts_has_password(equals + 1))
            continue;

        for (size_t i = 0; i < G_N_ELEMENTS(shown); i++)
            if (g_str_has_prefix(key, shown[i])) {
                g_string_append_printf(text, "%s\n", line);
                break;
            }
    }
    return text;
}

char *lxc_redact_definition(const char *definition)
{
    g_autofree char *raw = NULL, *own = lxc_raw_extract_lines(definition, &raw);
    g_autoptr(GString) lines = copy_non_secret_config_lines(raw ? raw : "");
    GString *text = copy_non_secret_config_lines(own);
    lxc_raw_append_lines_to_config(text, lines->len ? g_strchomp(lines->str) : NULL);
    return g_string_free(text, FALSE);
}
