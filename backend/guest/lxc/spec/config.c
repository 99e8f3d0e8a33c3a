#include "backend/guest/lxc/spec/config.h"

#include "backend/base/error.h"
#include "backend/base/io.h"
#include "backend/base/text.h"
#include "backend/guest/lxc/container.h"
#include "backend/guest/lxc/spec/mounts.h"
#include "backend/storage/image/copy.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define NEW_CONFIG ".config.gantry"

/* ---- parsing and editing text ---- */

/* Returns the start of a line's value, or NULL for comments, empty lines and other lines that
 * are not settings. */
static const char *find_line_value(const char *line)
{
    const char *equals = strchr(line, '=');
    if (!equals || line[strspn(line, " \t")] == '#')
        return NULL;
    return equals + 1 + strspn(equals + 1, " \t");
}

static gboolean line_sets_key(const char *line, const char *key)
{
    line += strspn(line, " \t");
    if (!g_str_has_prefix(line, key))
        return FALSE;
    line += strlen(key);
    return line[strspn(line, " \t\r\f")] == '=';
}

char *lxc_config_set(const char *text, const char *key, const char *value)
{
    g_auto(GStrv) lines = g_strsplit(text, "\n", -1);
    int place = -1;
    for (int i = 0; lines[i]; i++) {
        if (line_sets_key(lines[i], key))
            place = i;
        else if (line_sets_key(lines[i], "lxc.include"))
            place = -1;
    }

    if (place >= 0) {
        text_set_printf(&lines[place], "%s = %s", key, value);
        return g_strjoinv("\n", lines);
    }

    GString *config = g_string_new(text);
    lxc_config_add(config, key, value);
    return g_string_free(config, FALSE);
}

void lxc_config_add(GString *config, const char *key, const char *value)
{
    gboolean ended = !config->len || g_str_has_suffix(config->str, "\n");
    g_string_append_printf(config, "%s%s = %s\n", ended ? "" : "\n", key, value);
}

char *lxc_config_unquote(char *value)
{
    size_t length = strlen(g_strstrip(value));
    if (length > 1 && strchr("\"'", *value) && value[length - 1] == *value) {
        memmove(value, value + 1, length - 2);
        value[length - 2] = '\0';
    }
    return value;
}

/* An ID map keeps its quotes: existing backups were written without applying a quoted map, and
 * must be restored the same way. */
static char *dup_line_value(const char *line)
{
    char *value = g_strchomp(g_strdup(find_line_value(line)));
    return line_sets_key(line, "lxc.idmap") ? value : lxc_config_unquote(value);
}

GStrv lxc_config_find_all(const char *text, const char *key)
{
    GPtrArray *values = g_ptr_array_new();
    SPLIT_EACH (line, text, "\n")
        if (line_sets_key(line, key))
            g_ptr_array_add(values, dup_line_value(line));
    return text_array_to_strv(values);
}

void lxc_config_remove_key(GString *config, const char *key, const char *value)
{
    const char *separator = "";
    g_auto(GStrv) lines = g_strsplit(config->str, "\n", -1);

    g_string_truncate(config, 0);
    for (char **line = lines; *line; line++) {
        g_autofree char *has = line_sets_key(*line, key) ? dup_line_value(*line) : NULL;
        if (has && (!value || g_str_equal(has, value)))
            continue;
        g_string_append_printf(config, "%s%s", separator, *line);
        separator = "\n";
    }
}

void lxc_config_update(GString *config, const char *key, const char *value)
{
    g_autofree char *text = value ? lxc_config_set(config->str, key, value) : NULL;
    if (text)
        g_string_assign(config, text);
    else
        lxc_config_remove_key(config, key, NULL);
}

char *lxc_config_find(const char *text, const char *key)
{
    g_auto(GStrv) values = lxc_config_find_all(text, key);
    return *values ? g_strdup(values[g_strv_length(values) - 1]) : NULL;
}

gboolean lxc_config_has(const char *text, const char *key)
{
    g_autofree char *value = lxc_config_find(text, key);
    return value != NULL;
}

GStrv lxc_config_split_value(const char *value)
{
    return g_regex_split_simple("[ \t]+", value, G_REGEX_RAW, 0);
}

/* A match must end at a component boundary: "/var/lib/lxc/c1" is not in "/var/lib/lxc/c10". */
static gboolean is_path_component_end(char c)
{
    return c == '\0' || strchr("/:,\"'", c) || g_ascii_isspace(c);
}

/* A match must also start a path: "/srv/mirror/var/lib/lxc/c1" is not "/var/lib/lxc/c1". */
static gboolean is_path_start(const char *text, const char *at)
{
    return at == text || strchr(":=,\"'", at[-1]) || g_ascii_isspace(at[-1]);
}

char *lxc_replace_path_in_text(const char *value, const char *old, const char *new)
{
    const char *text = value;
    GString *result = g_string_new(NULL);
    gsize length = strlen(old);

    for (const char *found; (found = strstr(value, old)); value = found + length) {
        gboolean whole = is_path_start(text, found) && is_path_component_end(found[length]);
        g_string_append_len(result, value, found - value);
        g_string_append(result, whole ? new : old);
    }
    g_string_append(result, value);
    return g_string_free(result, FALSE);
}

static char *replace_value_keeping_quotes(const char *value, const char *old, const char *new)
{
    g_autofree char *bare = lxc_config_unquote(g_strdup(value));
    if (!g_str_equal(bare, old))
        return g_strdup(value);
    const gboolean quoted = *value == '"' || *value == '\'';
    return quoted ? g_strdup_printf("%c%s%c", *value, new, *value) : g_strdup(new);
}

char *lxc_config_rewrite_container_dir(const char *text, const char *old_directory,
                                       const char *new_directory)
{
    g_autofree char *old_name = g_path_get_basename(old_directory);
    g_autofree char *new_name = g_path_get_basename(new_directory);
    g_auto(GStrv) lines = g_strsplit(text, "\n", -1);

    for (char **line = lines; *line; line++) {
        const char *value = find_line_value(*line);
        if (!value)
            continue;

        g_autofree char *moved =
            line_sets_key(*line, "lxc.uts.name")
                ? replace_value_keeping_quotes(value, old_name, new_name)
                : lxc_replace_path_in_text(value, old_directory, new_directory);
        text_replace_owned(line, g_strdup_printf("%.*s%s", (int)(value - *line), *line, moved));
    }
    return g_strjoinv("\n", lines);
}

/* ---- files ---- */

char *lxc_config_read(int directory, GError **error)
{
    g_auto(Descriptor) file =
        openat(directory, "config", O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
    if (file < 0)
        return wire_fail_errno_null(error,
                                    errno == ENOENT  ? WIRE_ERROR_NOT_FOUND
                                    : errno == ELOOP ? WIRE_ERROR_CONFIG
                                                     : WIRE_ERROR_FAILED,
                                    "the configuration could not be opened");

    struct stat status;
    if (fstat(file, &status) < 0 || !S_ISREG(status.st_mode))
        return wire_fail_null(error, WIRE_ERROR_CONFIG,
                              "the configuration is not a plain file");

    g_autoptr(GString) text = io_read_to_end(file, LXC_CONFIG_LIMIT);
    if (!text && errno == EFBIG)
        return wire_fail_null(error, WIRE_ERROR_LIMIT,
                              "the configuration is larger than %u bytes", LXC_CONFIG_LIMIT);
    if (!text)
        return wire_fail_errno_null(error, WIRE_ERROR_FAILED,
                                    "the configuration could not be read");
    if (strlen(text->str) != text->len)
        return wire_fail_null(error, WIRE_ERROR_CONFIG, "the configuration holds a NUL byte");
    return g_string_free(g_steal_pointer(&text), FALSE);
}

char *lxc_config_load(const char *native, GError **error)
{
    g_auto(Descriptor) directory = lxc_open_container_dir(native, error);
    if (directory < 0)
        return NULL;
    return lxc_config_read(directory, error);
}

static gboolean write_keeping_config_owner_and_mode(int directory, int file, const char *text)
{
    struct stat status;
    return fstatat(directory, "config", &status, AT_SYMLINK_NOFOLLOW) == 0 &&
           fchown(file, status.st_uid, status.st_gid) == 0 &&
           fchmod(file, status.st_mode & 07777) == 0 && io_write_text(file, text) &&
           fsync(file) == 0;
}

gboolean lxc_config_write_to_file(int directory, const char *name, const char *text,
                                  GError **error)
{
    (void)unlinkat(directory, name, 0); /* left by a crash */
    g_auto(Descriptor) file =
        openat(directory, name, O_WRONLY | O_CREAT | O_EXCL | O_NOFOLLOW | O_CLOEXEC, 0600);
    if (file >= 0 && write_keeping_config_owner_and_mode(directory, file, text))
        return TRUE;

    int code = errno;
    if (file >= 0)
        (void)unlinkat(directory, name, 0);
    return wire_fail(error, WIRE_ERROR_STORAGE,
                     "the new configuration could not be written: %s; nothing was changed",
                     g_strerror(code));
}

gboolean lxc_config_sync_new_rootfs_to_disk(const char *before, const char *text,
                                            GError **error)
{
    g_autofree char *old = before ? lxc_mounts_rootfs_path(before) : NULL,
                    *root = lxc_mounts_rootfs_path(text);
    if (!root || g_strcmp0(old, root) == 0)
        return TRUE;
    g_autofree char *inside = g_strconcat(root, "/.", NULL); /* follows a symlinked root */
    const int problem = storage_flush_path_to_disk(inside);
    return !problem || problem == ENOENT || problem == ENOTDIR ||
           wire_fail(error, WIRE_ERROR_STORAGE, "cannot write %s to its storage: %s", root,
                     g_strerror(problem));
}

gboolean lxc_config_write(int directory, const char *before, const char *text, GError **error)
{
    if (!lxc_config_sync_new_rootfs_to_disk(before, text, error) ||
        !lxc_config_write_to_file(directory, NEW_CONFIG, text, error))
        return FALSE;

    g_autofree char *now = lxc_config_read(directory, NULL);
    if (g_strcmp0(now, before) != 0) {
        (void)unlinkat(directory, NEW_CONFIG, 0);
        return wire_fail(error, WIRE_ERROR_CONFLICT,
                         "the configuration was changed by somebody else just now; try again");
    }

    if (renameat(directory, NEW_CONFIG, directory, "config") < 0) {
        wire_error_set(
            error, WIRE_ERROR_STORAGE,
            "the new configuration could not be put in place: %s; nothing was changed",
            g_strerror(errno));
        (void)unlinkat(directory, NEW_CONFIG, 0);
        return FALSE;
    }
    (void)fsync(directory);
    return TRUE;
}

gboolean lxc_config_replace_file(const char *native, const char *before, const char *text,
                                 GError **error)
{
    g_auto(Descriptor) directory = lxc_open_container_dir(native, error);
    return directory >= 0 && lxc_config_write(directory, before, text, error);
}

#define UUID_COMMENT "# gantry uuid "
#define UUID_LENGTH  36

char *lxc_config_uuid(const char *text)
{
    const char *found = strstr(text, UUID_COMMENT);
    g_autofree char *uuid = found ? g_strndup(found + strlen(UUID_COMMENT), UUID_LENGTH) : NULL;
    return uuid && g_uuid_string_is_valid(uuid) ? g_steal_pointer(&uuid) : NULL;
}

char *lxc_config_set_uuid(const char *text, const char *uuid)
{
    g_autofree char *old = lxc_config_uuid(text);
    if (!old)
        return g_strconcat(UUID_COMMENT, uuid, "\n", text, NULL);
    GString *changed = g_string_new(text);
    (void)g_string_replace(changed, old, uuid, 1);
    return g_string_free(changed, FALSE);
}

char *lxc_get_setting_from_comment(const char *text, const char *name)
{
    g_autofree char *prefix = g_strdup_printf("\n# %s: ", name);
    const char *line = strstr(text, prefix);
    const char *value = line ? line + strlen(prefix) : NULL;
    return value ? g_strndup(value, strcspn(value, "\n")) : NULL;
}

void lxc_store_setting_in_comment(GString *text, const char *name, const char *value)
{
    g_autofree char *prefix = g_strdup_printf("\n# %s: ", name);
    for (const char *line; (line = strstr(text->str, prefix));)
        g_string_erase(text, line - text->str, (gssize)strcspn(line + 1, "\n") + 1);
    if (value)
        g_string_append_printf(text, "%s%s\n", prefix + g_str_has_suffix(text->str, "\n"),
                               value);
}
