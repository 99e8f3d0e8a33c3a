#include "backend/disk/fstab.h"

#include "backend/base/error.h"
#include "backend/base/io.h"
#include "backend/base/mounts.h"
#include "backend/base/program.h"
#include "backend/disk/devices.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

/* With nofail alone, guests would start before their disks are mounted. */
#define OPTIONS "defaults,nofail,x-systemd.before=local-fs.target,x-systemd.device-timeout=30s"

static char *read_table(const char *path, gsize *length, GError **error)
{
    g_autoptr(GError) failure = NULL;
    char *text = NULL;
    if (g_file_get_contents(path, &text, length, &failure))
        return text;
    if (g_error_matches(failure, G_FILE_ERROR, G_FILE_ERROR_NOENT))
        return g_strdup("");
    return wire_fail_null(error, WIRE_ERROR_STORAGE, "%s", failure->message);
}

char *disk_fstab_read(const char *path, GError **error)
{
    gsize length = 0;
    char *text = read_table(path, &length, error);
    if (!text)
        return NULL;

    /* A crash can leave NUL bytes. The lines after them still count at boot. */
    for (gsize i = 0; i < length; i++)
        if (text[i] == '\0')
            text[i] = '\n';
    return text;
}

static char *read_fstab_to_rewrite(const char *path, GError **error)
{
    gsize length = 0;
    g_autofree char *text = read_table(path, &length, error);
    if (!text)
        return NULL;

    if (strlen(text) != length)
        return wire_fail_null(
            error, WIRE_ERROR_STORAGE,
            "cannot change %s: it has a NUL byte at offset %zu; remove that byte", path,
            strlen(text));
    return g_steal_pointer(&text);
}

/* Turns LABEL='a' into LABEL=a in place, as mount(8) reads it. LABEL=Bob's stays as it is. */
static void strip_single_quotes(char *source)
{
    char *equals = strchr(source, '=');
    if (!equals || equals[1] != '\'')
        return;

    char *value = equals + 2;
    char *closing = strrchr(value, '\'');
    if (!closing)
        return;

    *closing = '\0';
    memmove(equals + 1, value, strlen(value) + 1);
}

/* Like mounts_parse_fstab(), without the quotes of tags such as UUID="...". */
static GPtrArray *parse_unquoted(const char *text)
{
    g_autoptr(GString) plain = g_string_new(text);
    (void)g_string_replace(plain, "\"", "", 0);

    GPtrArray *entries = mounts_parse_fstab(plain->str);
    PTR_EACH (const FstabEntry, entry, entries)
        strip_single_quotes(entry->source);
    return entries;
}

/* Returns the UUID by which the entry names its device, or NULL. */
static const char *get_source_uuid(const FstabEntry *entry)
{
    return g_str_has_prefix(entry->source, "UUID=") ? entry->source + strlen("UUID=") : NULL;
}

static gboolean fstab_source_matches_device(const char *written, const json_t *device)
{
    g_autofree char *source = g_strdup(written);
    strip_single_quotes(source);

    const BlockDevice known = block_device(device);
    const char *const tags[][2] = {{"UUID=", WIRE_OR(known, uuid, NULL)},
                                   {"LABEL=", WIRE_OR(known, label, NULL)},
                                   {"PARTUUID=", WIRE_OR(known, partuuid, NULL)},
                                   {"PARTLABEL=", WIRE_OR(known, partlabel, NULL)}};
    for (size_t i = 0; i < G_N_ELEMENTS(tags); i++)
        if (g_str_has_prefix(source, tags[i][0]))
            return g_strcmp0(source + strlen(tags[i][0]), tags[i][1]) == 0;
    return *source == '/' && disk_device_matches_name(device, source);
}

char *disk_fstab_find_mount_point(const char *text, const json_t *device)
{
    g_autoptr(GPtrArray) entries = parse_unquoted(text);
    PTR_EACH (const FstabEntry, entry, entries)
        if (fstab_source_matches_device(entry->source, device))
            return g_strdup(entry->path);
    return NULL;
}

/* Returns whether a crypttab key or header is on device. `place` is a device, or a file as
 * FILE:DEVICE (systemd) or DEVICE:FILE (Debian's passdev). Device names may contain colons. */
static gboolean crypttab_path_refers_to_device(const char *place, const json_t *device)
{
    for (const char *colon = place; (colon = strchr(colon, ':')); colon++) {
        g_autofree char *before = g_strndup(place, (gsize)(colon - place));
        if (fstab_source_matches_device(before, device) ||
            fstab_source_matches_device(colon + 1, device))
            return TRUE;
    }
    return fstab_source_matches_device(place, device);
}

char *disk_crypttab_find_volume(const char *text, const json_t *device)
{
    g_autoptr(GPtrArray) entries = parse_unquoted(text);
    PTR_EACH (const FstabEntry, entry, entries) {
        /* crypttab has the syntax of fstab, with other meanings for the first three fields. */
        const char *volume = entry->source, *source = entry->path, *key = entry->type;

        gboolean needed = fstab_source_matches_device(source, device) ||
                          crypttab_path_refers_to_device(key, device);
        SPLIT_EACH (option, entry->options, ",")
            needed |= g_str_has_prefix(option, "header=") &&
                      crypttab_path_refers_to_device(option + strlen("header="), device);
        if (needed)
            return g_strdup(volume);
    }
    return NULL;
}

json_t *disk_fstab_list_managed(const char *text)
{
    json_t *own = json_object();
    g_autoptr(GPtrArray) entries = parse_unquoted(text);
    PTR_EACH (const FstabEntry, entry, entries) {
        const char *uuid = get_source_uuid(entry);
        g_autofree char *target = g_canonicalize_filename(entry->path, "/");
        if (uuid && g_uuid_string_is_valid(uuid) && g_str_equal(entry->options, OPTIONS))
            json_object_set_new(own, target, json_string(uuid));
    }
    return own;
}

gboolean disk_fstab_has_mount_point(const char *text, const char *place)
{
    g_autoptr(GPtrArray) entries = parse_unquoted(text);
    PTR_EACH (const FstabEntry, entry, entries) {
        g_autofree char *clean = g_canonicalize_filename(entry->path, "/");
        if (g_str_equal(clean, place))
            return TRUE;
    }
    return FALSE;
}

gboolean disk_path_is_at_or_below(const char *path, const char *top)
{
    return g_str_has_prefix(path, top) && strchr("/", path[strlen(top)]);
}

static gboolean is_entry_of_mount(const FstabEntry *entry, const char *uuid, const char *place)
{
    if (!uuid || g_strcmp0(get_source_uuid(entry), uuid) != 0)
        return FALSE;

    g_autofree char *target = g_canonicalize_filename(entry->path, "/");
    return g_str_equal(target, place);
}

static gboolean is_line_of_mount(const char *line, const char *uuid, const char *place)
{
    g_autoptr(GPtrArray) entries = parse_unquoted(line);
    return entries->len > 0 && is_entry_of_mount(entries->pdata[0], uuid, place);
}

char *disk_fstab_find_dependent_mount(const char *text, const char *uuid, const char *place)
{
    g_autoptr(GPtrArray) entries = parse_unquoted(text);
    PTR_EACH (const FstabEntry, entry, entries) {
        if (is_entry_of_mount(entry, uuid, place))
            continue;

        g_autofree char *target = g_canonicalize_filename(entry->path, "/");
        const gboolean same_device = uuid && *uuid && g_str_has_suffix(entry->source, uuid);
        if (same_device || disk_path_is_at_or_below(entry->source, place) ||
            disk_path_is_at_or_below(target, place))
            return g_strdup(entry->path);
    }
    return NULL;
}

char *disk_mount_find_problem(const GPtrArray *mounts, const char *place)
{
    const Mount *own = NULL;
    PTR_EACH (const Mount, mount, mounts)
        if (!own && g_str_equal(mount->path, place))
            own = mount;
    if (!own)
        return g_strdup("is not mounted");
    if (!g_str_equal(own->root, "/"))
        return g_strdup_printf("is only the part %s of a file system", own->root);

    PTR_EACH (const Mount, mount, mounts) {
        if (mount != own && disk_path_is_at_or_below(mount->path, place))
            return g_strdup_printf("has something else mounted at %s", mount->path);
        if (mount != own && g_str_equal(mount->device, own->device))
            return g_strdup_printf("is also mounted at %s", mount->path);
    }
    return NULL;
}

static gboolean fail_to_write_fstab(const char *path, GError **error)
{
    return wire_fail_errno(error, WIRE_ERROR_STORAGE, "%s can't be written", path);
}

static gboolean replace_fstab(const char *path, const char *text, GError **error)
{
    g_autofree char *real = realpath(path, NULL);
    const char *file = real ? real : path;
    g_autofree char *above = g_path_get_dirname(file);

    /* Mount options may hold passwords, so a private file stays private. */
    struct stat status = {.st_mode = 0644, .st_uid = geteuid(), .st_gid = getegid()};
    if (stat(file, &status) < 0 && errno != ENOENT)
        return fail_to_write_fstab(path, error);
    const mode_t mode = status.st_mode & 0777;

    mode_t mask = program_reset_umask();
    const gboolean written = io_replace_path(file, text, -1, mode, NULL);
    (void)umask(mask);
    if (!written)
        return fail_to_write_fstab(path, error);

    if (chown(file, status.st_uid, status.st_gid) < 0)
        return fail_to_write_fstab(path, error);
    if (chmod(file, mode) < 0)
        return fail_to_write_fstab(path, error);
    /* io_replace_path() ignores a failure to sync the directory. */
    if (!io_sync_path(above))
        return fail_to_write_fstab(path, error);
    return TRUE;
}

gboolean disk_fstab_add(const char *path, const char *uuid, const char *place, const char *type,
                        GError **error)
{
    g_autofree char *before = read_fstab_to_rewrite(path, error);
    if (!before)
        return FALSE;
    g_autofree char *after = g_strdup_printf(
        "%s%sUUID=%s %s %s " OPTIONS " 0 2\n", before,
        !*before || g_str_has_suffix(before, "\n") ? "" : "\n", uuid, place, type);
    return replace_fstab(path, after, error);
}

gboolean disk_fstab_remove(const char *path, const char *uuid, const char *place,
                           GError **error)
{
    g_autofree char *before = read_fstab_to_rewrite(path, error);
    g_autoptr(GString) after = g_string_new(NULL);
    if (!before)
        return FALSE;

    for (const char *line = before, *next; *line; line = next) {
        next = strchr(line, '\n') ? strchr(line, '\n') + 1 : strchr(line, '\0');
        g_autofree char *text = g_strndup(line, strcspn(line, "\n"));
        if (!is_line_of_mount(text, uuid, place))
            g_string_append_len(after, line, next - line);
    }

    if (g_str_equal(before, after->str))
        return TRUE;
    return replace_fstab(path, after->str, error);
}
