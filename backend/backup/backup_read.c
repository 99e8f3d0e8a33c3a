#include "backend/backup/backup_private.h"
#include "backend/backup/blob.h"
#include "backend/backup/name.h"
#include "backend/wire/error.h"
#include "backend/wire/message.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <unistd.h>

enum { LIST_MAX = 200000, NAMESPACES_MAX = 7, CLOCK_SKEW_S = 300 };

void backup_free(Backup *backup)
{
    if (!backup)
        return;
    json_decref(backup->manifest);
    g_free(backup->problem);
    g_free(backup->name);
    g_free(backup->group);
    g_free(backup);
}

/* ---- files ---- */

int backup_directory_open(const Datastore *store, const char *name, GError **error)
{
    gint64 time;
    g_autofree char *group = NULL;
    if (!backup_name_split(name, &group, &time, error))
        return -1;
    int directory = openat(datastore_directory(store), name,
                           O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    if (directory < 0)
        wire_error_set(error, errno == ENOENT ? WIRE_ERROR_NOT_FOUND : WIRE_ERROR_STORAGE,
                       errno == ENOENT ? "there is no backup %s" : "can't open the backup %s",
                       name);
    return directory;
}

static GBytes *read_file(const Datastore *store, const char *name, const char *file, size_t max,
                         GError **error)
{
    int directory = backup_directory_open(store, name, error);
    if (directory < 0)
        return NULL;
    GBytes *bytes = datastore_file_read(directory, file, max, error);
    (void)close(directory);
    if (!bytes)
        g_prefix_error(error, "backup %s: ", name);
    return bytes;
}

static GBytes *unwrap(GBytes *blob, const char *name, const char *file, GError **error)
{
    size_t size;
    g_autofree guint8 *data = g_malloc(BACKUP_FILE_MAX + 1);
    if (!blob_read(g_bytes_get_data(blob, NULL), g_bytes_get_size(blob), data, BACKUP_FILE_MAX,
                   &size, error)) {
        g_prefix_error(error, "%s of the backup %s: ", file, name);
        return NULL;
    }
    data[size] = '\0';
    return g_bytes_new(data, size);
}

static gboolean manifest_is_good(const json_t *manifest, const char *name)
{
    gint64 time;
    size_t index;
    const json_t *file;
    g_autofree char *group = NULL;
    const char *type = wire_get_string(manifest, "backup-type", "");
    const char *id = wire_get_string(manifest, "backup-id", "");
    g_autofree char *end = g_strdup_printf("%s/%s", type, id);
    if (!backup_name_split(name, &group, &time, NULL) || !g_str_has_suffix(group, end) ||
        wire_get_integer(manifest, "backup-time", 0) != time ||
        !json_is_array(json_object_get(manifest, "files")))
        return FALSE;
    json_array_foreach(json_object_get(manifest, "files"), index, file)
    {
        const char *named = wire_get_string(file, "filename", "");
        if (!backup_word_is_good(named, strlen(named)) ||
            wire_get_integer(file, "size", -1) < 0 || !wire_get_string(file, "csum", NULL))
            return FALSE;
    }
    return TRUE;
}

json_t *backup_manifest_read(const Datastore *store, const char *name, GError **error)
{
    g_autoptr(GBytes) blob =
        read_file(store, name, BACKUP_MANIFEST, blob_bound(BACKUP_FILE_MAX), error);
    g_autoptr(GBytes) text = blob ? unwrap(blob, name, BACKUP_MANIFEST, error) : NULL;
    if (!text)
        return NULL;
    json_t *manifest = json_loadb(g_bytes_get_data(text, NULL), g_bytes_get_size(text),
                                  JSON_REJECT_DUPLICATES, NULL);
    if (manifest && manifest_is_good(manifest, name))
        return manifest;
    json_decref(manifest);
    return wire_fail_null(error, WIRE_ERROR_PARSE, "the manifest of the backup %s is damaged",
                          name);
}

const json_t *backup_file_find(const json_t *manifest, const char *file)
{
    size_t index;
    const json_t *entry;
    json_array_foreach(json_object_get(manifest, "files"), index, entry)
    {
        if (g_strcmp0(wire_get_string(entry, "filename", NULL), file) == 0)
            return entry;
    }
    return NULL;
}

static gboolean sum_fits(const json_t *manifest, const char *name, const char *file,
                         const ChunkDigest *sum, GError **error)
{
    char text[CHUNK_DIGEST_TEXT];
    const json_t *entry = backup_file_find(manifest, file);
    chunk_digest_print(sum, text);
    if (!entry)
        return wire_fail(error, WIRE_ERROR_NOT_FOUND, "the backup %s has no %s", name, file);
    if (g_ascii_strcasecmp(wire_get_string(entry, "csum", ""), text) == 0)
        return TRUE;
    return wire_fail(error, WIRE_ERROR_PARSE,
                     "%s of the backup %s is damaged: it is not what the manifest names", file,
                     name);
}

GBytes *backup_blob_read(const Datastore *store, const char *name, const json_t *manifest,
                         const char *file, GError **error)
{
    ChunkDigest sum;
    g_autoptr(GBytes) blob = read_file(store, name, file, blob_bound(BACKUP_FILE_MAX), error);
    if (!blob)
        return NULL;
    chunk_digest_make(g_bytes_get_data(blob, NULL), g_bytes_get_size(blob), &sum);
    return sum_fits(manifest, name, file, &sum, error) ? unwrap(blob, name, file, error) : NULL;
}

BackupIndex *backup_index_load(const Datastore *store, const char *name, const json_t *manifest,
                               const char *file, GError **error)
{
    ChunkDigest sum;
    g_autoptr(GBytes) bytes =
        read_file(store, name, file, 4096 + (size_t)CHUNK_COUNT_MAX * 40, error);
    g_autoptr(BackupIndex) index = NULL;
    if (!bytes)
        return NULL;
    index = backup_index_read(g_bytes_get_data(bytes, NULL), g_bytes_get_size(bytes), error);
    if (!index) {
        g_prefix_error(error, "%s of the backup %s: ", file, name);
        return NULL;
    }
    backup_index_sum(index, &sum);
    if (!sum_fits(manifest, name, file, &sum, error))
        return NULL;
    /* The sum is that of the chunks alone. */
    if (wire_get_integer(backup_file_find(manifest, file), "size", -1) == (gint64)index->size)
        return g_steal_pointer(&index);
    return wire_fail_null(
        error, WIRE_ERROR_PARSE,
        "%s of the backup %s is damaged: it has not the size that the manifest says", file,
        name);
}

/* ---- the list ---- */

static gint compare_names(gconstpointer a, gconstpointer b)
{
    return strcmp(*(const char *const *)a, *(const char *const *)b);
}

/* Names in a directory that are no hidden ones, in their order. */
static GPtrArray *names_in(const Datastore *store, const char *path)
{
    GPtrArray *names = g_ptr_array_new_with_free_func(g_free);
    int directory = openat(datastore_directory(store), *path ? path : ".",
                           O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    DIR *stream = directory < 0 ? NULL : fdopendir(directory);
    const struct dirent *entry;
    if (!stream && directory >= 0)
        (void)close(directory);
    while (stream && (entry = readdir(stream)) != NULL)
        if (*entry->d_name != '.')
            g_ptr_array_add(names, g_strdup(entry->d_name));
    if (stream)
        (void)closedir(stream);
    g_ptr_array_sort(names, compare_names);
    return names;
}

static Backup *look_at(const Datastore *store, const char *group, const char *moment)
{
    g_autoptr(GError) error = NULL;
    Backup *backup = g_new0(Backup, 1);
    backup->group = g_strdup(group);
    backup->name = g_strdup_printf("%s/%s", group, moment);
    backup->time = backup_time_parse(moment);
    backup->future = backup->time > g_get_real_time() / G_USEC_PER_SEC + CLOCK_SKEW_S;
    backup->manifest = backup_manifest_read(store, backup->name, &error);
    if (error && wire_error_code(error) != WIRE_ERROR_NOT_FOUND)
        backup->problem = g_strdup(error->message);
    g_autofree char *mark = g_strdup_printf("%s/.protected", backup->name);
    backup->kept = faccessat(datastore_directory(store), mark, F_OK, AT_SYMLINK_NOFOLLOW) == 0;
    return backup;
}

static void list_group(const Datastore *store, const char *group, GPtrArray *found)
{
    g_autoptr(GPtrArray) moments = names_in(store, group);
    for (guint i = moments->len; i-- > 0 && found->len < LIST_MAX;)
        if (backup_time_parse(moments->pdata[i]) > 0)
            g_ptr_array_add(found, look_at(store, group, moments->pdata[i]));
}

/* space: "" or "ns/a/". */
static void list_space(const Datastore *store, const char *space, guint depth, GPtrArray *found)
{
    static const char *const types[] = {"vm", "ct", "host"};
    for (size_t i = 0; i < G_N_ELEMENTS(types); i++) {
        g_autofree char *path = g_strdup_printf("%s%s", space, types[i]);
        g_autoptr(GPtrArray) ids = names_in(store, path);
        for (guint k = 0; k < ids->len; k++) {
            g_autofree char *group = g_strdup_printf("%s/%s", path, (char *)ids->pdata[k]);
            if (backup_group_is_good(group))
                list_group(store, group, found);
        }
    }
    g_autofree char *below = g_strdup_printf("%sns", space);
    g_autoptr(GPtrArray) spaces = names_in(store, below);
    for (guint i = 0; i < spaces->len && depth < NAMESPACES_MAX; i++) {
        g_autofree char *inner = g_strdup_printf("%s/%s/", below, (char *)spaces->pdata[i]);
        list_space(store, inner, depth + 1, found);
    }
}

GPtrArray *backup_list(const Datastore *store, const char *group, GError **error)
{
    if (group && !backup_group_is_good(group))
        return wire_fail_null(error, WIRE_ERROR_PARAMS, "there are no backups of %s", group);
    GPtrArray *found = g_ptr_array_new_with_free_func((GDestroyNotify)backup_free);
    if (group)
        list_group(store, group, found);
    else
        list_space(store, "", 0, found);
    return found;
}

Backup *backup_find_last(const Datastore *store, const char *group)
{
    g_autoptr(GPtrArray) all = backup_list(store, group, NULL);
    for (guint i = 0; all && i < all->len; i++) {
        const Backup *backup = all->pdata[i];
        const json_t *check =
            json_object_get(json_object_get(backup->manifest, "unprotected"), "verify_state");
        if (backup->manifest && !backup->future &&
            g_strcmp0(wire_get_string(check, "state", NULL), "failed") != 0)
            return g_ptr_array_steal_index(all, i);
    }
    return NULL;
}

const json_t *backup_words(const json_t *manifest)
{
    return json_object_get(json_object_get(manifest, "unprotected"), "gantry");
}
