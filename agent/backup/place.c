#include "agent/backup/place.h"

#include "agent/storage/catalog.h"
#include "backend/backup/name.h"
#include "backend/storage/files.h"
#include "backend/wire/error.h"
#include "backend/wire/message.h"

static gboolean is_directory(const json_t *storages, const char *name)
{
    StoragePlace place;
    const StorageDriver *driver = storage_place_name(storages, name, &place, NULL);
    return driver && driver->contents & STORAGE_BACKUP;
}

static gboolean is_for_backups(const json_t *storage)
{
    size_t index;
    const json_t *content;
    json_array_foreach(json_object_get(storage, "content"), index, content)
    {
        if (g_strcmp0(json_string_value(content), "backup") == 0)
            return TRUE;
    }
    return FALSE;
}

/* The oldest of those that are made for backups, else of the directories: a job that names no
 * storage must not fail or move when a second is added. Storages of gantryd.yaml and of 0.1.0
 * have no age. */
static const char *choose(const json_t *storages, GError **error)
{
    const char *name, *found[2] = {NULL, NULL};
    guint counts[2] = {0, 0};
    gint64 oldest[2] = {G_MAXINT64, G_MAXINT64};
    json_t *storage;
    json_object_foreach((json_t *)(gintptr)storages, name, storage)
    {
        gboolean made = is_for_backups(storage);
        gint64 added = wire_get_integer(storage, STORAGE_CATALOG_ADDED, 0);
        if (!is_directory(storages, name) || added > oldest[made])
            continue;
        counts[made] = added < oldest[made] ? 1 : counts[made] + 1;
        found[made] = name;
        oldest[made] = added;
    }
    gboolean made = counts[TRUE] > 0;
    if (counts[made] == 1)
        return found[made];
    return wire_fail_field_null(
        error, WIRE_ERROR_AMBIGUOUS, "storage",
        "say on which storage the backups are: %u of this node could hold them", counts[made]);
}

char *backup_place(const json_t *storages, const char *name, const char **chosen,
                   GError **error)
{
    const char *storage = name ? name : choose(storages, error);
    if (!storage || !is_directory(storages, storage)) {
        if (storage)
            wire_error_set_field(error, WIRE_ERROR_NOT_FOUND, "storage",
                                 "this node has no storage %s that is a directory", storage);
        return NULL;
    }
    StoragePlace place;
    const StorageDriver *driver = storage_place_find(storages, storage, &place, error);
    if (!driver || !driver->activate(&place, error))
        return NULL;
    g_autofree char *path = storage_files_path(&place);
    if (chosen)
        *chosen = storage;
    g_autofree char *chunks = g_build_filename(path, ".chunks", NULL);
    return g_file_test(chunks, G_FILE_TEST_IS_DIR) ? g_strdup(path)
                                                   : g_build_filename(path, "backup", NULL);
}

static gboolean has_backup(const json_t *storages, const char *name, const char *backup)
{
    g_autofree char *path = backup_place(storages, name, NULL, NULL);
    g_autofree char *directory = path ? g_build_filename(path, backup, NULL) : NULL;
    return directory && g_file_test(directory, G_FILE_TEST_IS_DIR);
}

const char *backup_place_named(const json_t *storages, const json_t *params)
{
    const char *name = wire_get_string(params, "storage", NULL);
    const char *backup = wire_get_string(params, "backup", NULL);
    g_autofree char *group = NULL;
    gint64 time;
    json_t *storage;
    if (name || !backup || !backup_name_split(backup, &group, &time, NULL) ||
        has_backup(storages, NULL, backup))
        return name;
    json_object_foreach((json_t *)(gintptr)storages, name, storage)
    {
        if (has_backup(storages, name, backup))
            return name;
    }
    return NULL;
}
