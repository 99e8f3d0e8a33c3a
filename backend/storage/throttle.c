#include "backend/storage/throttle.h"

#include "backend/storage/handle.h"

JobLimit *storage_get_throttle(const StorageConfig *storage)
{
    static GMutex mutex;
    static GHashTable *throttles;
    const JobLimit limit = {.rate = storage_config_get_write_limit(storage)};
    if (!limit.rate)
        return NULL;

    g_autoptr(GMutexLocker) locker = g_mutex_locker_new(&mutex);
    if (!throttles)
        throttles = g_hash_table_new(g_str_hash, g_str_equal);
    if (!g_hash_table_contains(throttles, storage->name))
        g_hash_table_insert(throttles, g_strdup(storage->name),
                            g_memdup2(&limit, sizeof limit));
    return g_hash_table_lookup(throttles, storage->name);
}

JobLimit *storage_get_throttle_for_location(const json_t *catalog, const char *location)
{
    g_autofree char *volume = NULL;
    const char *name = storage_name_for_location(catalog, location, &volume);
    StorageConfig storage = {0};
    return name && storage_config_find_even_if_down(catalog, name, &storage, NULL)
               ? storage_get_throttle(&storage)
               : NULL;
}
