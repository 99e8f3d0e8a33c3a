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

static gboolean refuse(GError **error, const char *what, const char *name)
{
    return wire_fail(error, errno == ENOENT ? WIRE_ERROR_NOT_FOUND : WIRE_ERROR_STORAGE,
                     "can't %s the backup %s: %s", what, name, g_strerror(errno));
}

gboolean backup_directory_remove(const Datastore *store, const char *name, GError **error)
{
    int directory = backup_directory_open(store, name, error);
    if (directory < 0)
        return FALSE;
    gboolean good = unlinkat(directory, BACKUP_MANIFEST, 0) == 0 || errno == ENOENT;
    good = good && fsync(directory) == 0;
    int again = dup(directory);
    DIR *stream = again < 0 ? NULL : fdopendir(again);
    const struct dirent *entry;
    while (good && stream && (entry = readdir(stream)) != NULL)
        if (!g_str_equal(entry->d_name, ".") && !g_str_equal(entry->d_name, ".."))
            good = unlinkat(directory, entry->d_name, 0) == 0 || errno == ENOENT;
    if (!good)
        (void)refuse(error, "delete", name);
    if (stream)
        (void)closedir(stream);
    (void)close(directory);
    if (good && unlinkat(datastore_directory(store), name, AT_REMOVEDIR) != 0)
        good = refuse(error, "delete", name);
    return good;
}

gboolean backup_discard(const Datastore *store, const char *name)
{
    g_autoptr(GError) error = NULL;
    g_autoptr(json_t) manifest = backup_manifest_read(store, name, &error);
    if (manifest || wire_error_code(error) != WIRE_ERROR_NOT_FOUND)
        return FALSE;
    (void)backup_directory_remove(store, name, NULL);
    return TRUE;
}

gboolean backup_delete(const Datastore *store, const char *name, GError **error)
{
    g_autofree char *mark = g_strdup_printf("%s/.protected", name);
    gint64 time;
    g_autofree char *group = NULL;
    if (!backup_name_split(name, &group, &time, error))
        return FALSE;
    if (faccessat(datastore_directory(store), mark, F_OK, AT_SYMLINK_NOFOLLOW) == 0)
        return wire_fail(error, WIRE_ERROR_STATE,
                         "the backup %s is protected: take the protection away first", name);
    return backup_directory_remove(store, name, error);
}

gboolean backup_protect(const Datastore *store, const char *name, gboolean keep, GError **error)
{
    int directory = backup_directory_open(store, name, error);
    if (directory < 0)
        return FALSE;
    gboolean good = keep ? datastore_file_write(store, directory, ".protected", "", 0, error)
                         : unlinkat(directory, ".protected", 0) == 0 || errno == ENOENT ||
                               refuse(error, "change", name);
    (void)close(directory);
    return good;
}

gboolean backup_set(const Datastore *store, const char *name, const char *key,
                    const json_t *value, GError **error)
{
    g_autoptr(json_t) manifest = backup_manifest_read(store, name, error);
    if (!manifest)
        return FALSE;
    json_t *words = json_object_get(manifest, "unprotected");
    if (!json_is_object(words)) {
        words = json_object();
        json_object_set_new(manifest, "unprotected", words);
    }
    if (value)
        json_object_set_new(words, key, json_deep_copy(value));
    else
        json_object_del(words, key);
    g_autofree char *text = json_dumps(manifest, JSON_COMPACT);
    size_t length = strlen(text);
    g_autofree guint8 *blob = g_malloc(blob_bound(length));
    size_t size = blob_write(blob, text, length);
    int directory = backup_directory_open(store, name, error);
    if (directory < 0)
        return FALSE;
    gboolean good = datastore_file_write(store, directory, BACKUP_MANIFEST, blob, size, error);
    (void)close(directory);
    return good;
}
