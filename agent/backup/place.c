#include "agent/backup/place.h"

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

/* The only one that is made for backups, else the only one that is a directory. */
static const char *choose(const json_t *storages, GError **error)
{
    const char *name, *found[2] = {NULL, NULL};
    guint counts[2] = {0, 0};
    json_t *storage;
    json_object_foreach((json_t *)(gintptr)storages, name, storage)
    {
        gboolean made = is_for_backups(storage);
        if (!is_directory(storages, name))
            continue;
        found[made] = name;
        counts[made]++;
    }
    gboolean made = counts[TRUE] > 0;
    if (counts[made] == 1)
        return found[made];
    wire_error_set_field(
        error, WIRE_ERROR_AMBIGUOUS, "storage",
        "say on which storage the backups are: %u of this node could hold them", counts[made]);
    return NULL;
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
