#include "agent/backup/place.h"

#include "agent/storage/catalog.h"
#include "backend/backup/datastore.h"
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

/* The directory of a storage that is online. The caller frees it. */
static char *activate(const json_t *storages, const char *name, GError **error)
{
    StoragePlace place;
    const char *storage = name ? name : choose(storages, error);
    if (!storage)
        return NULL;
    if (!is_directory(storages, storage))
        return wire_fail_field_null(error, WIRE_ERROR_NOT_FOUND, "storage",
                                    "this node has no storage %s that is a directory", storage);
    const StorageDriver *driver = storage_place_find(storages, storage, &place, error);
    return driver && driver->activate(&place, error) ? storage_files_path(&place) : NULL;
}

static BackupStore *open_datastore(const json_t *storages, const char *storage, gboolean create,
                                   GError **error)
{
    g_autofree char *top = activate(storages, storage, error);
    g_autofree char *below = top ? g_build_filename(top, "backup", NULL) : NULL;
    return top ? datastore_open(datastore_is_at(top) ? top : below, create, error) : NULL;
}

BackupStore *backup_place_create(const json_t *storages, const char *storage, GError **error)
{
    return open_datastore(storages, storage, TRUE, error);
}

static BackupStore *open_if_it_has(const json_t *storages, const char *storage,
                                   const char *group, const char *backup)
{
    g_autoptr(BackupStore) store = open_datastore(storages, storage, FALSE, NULL);
    g_autoptr(GPtrArray) all = store ? backup_list(store, group, NULL) : NULL;
    for (guint i = 0; all && i < all->len; i++)
        if (g_str_equal(((const Backup *)all->pdata[i])->name, backup))
            return g_steal_pointer(&store);
    return NULL;
}

BackupStore *backup_place_open(const json_t *storages, const char *storage, const char *backup,
                               GError **error)
{
    g_autofree char *group = NULL;
    BackupStore *store = NULL;
    gint64 time;
    if (backup && !backup_name_split(backup, &group, &time, error))
        return NULL;
    if (backup && !storage) {
        const char *name;
        json_t *other;
        store = open_if_it_has(storages, NULL, group, backup);
        json_object_foreach((json_t *)(gintptr)storages, name, other)
        {
            store = store ? store : open_if_it_has(storages, name, group, backup);
        }
    }
    return store ? store : open_datastore(storages, storage, FALSE, error);
}

GPtrArray *backup_place_list(const json_t *storages, const char *storage, GError **error)
{
    g_autoptr(GError) failure = NULL;
    g_autoptr(BackupStore) store = open_datastore(storages, storage, FALSE, &failure);
    if (store)
        return backup_list(store, NULL, error);
    if (wire_error_code(failure) == WIRE_ERROR_NOT_FOUND && !wire_error_field(failure))
        return g_ptr_array_new();
    g_propagate_error(error, g_steal_pointer(&failure));
    return NULL;
}
