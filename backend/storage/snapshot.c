#include "backend/storage/snapshot.h"

#include "backend/storage/handle.h"
#include "backend/wire/error.h"

gboolean storage_snapshot_check(const StorageHandle *volume, gboolean running, GError **error)
{
    return volume->driver->snapshot_check
               ? volume->driver->snapshot_check(volume, running, error)
               : storage_driver_permits(volume->driver, volume->address.format,
                                        STORAGE_CAN_SNAPSHOT, running, error);
}

gboolean storage_rollback_discards(const StorageHandle *volume, const char *snapshot,
                                   GPtrArray *names, GError **error)
{
    g_autoptr(GPtrArray) all = volume->driver->snapshots(volume, error);
    guint index;
    if (!all)
        return FALSE;
    if (!g_ptr_array_find_with_equal_func(all, snapshot, g_str_equal, &index)) {
        g_autofree char *name = storage_handle_name(volume);
        return wire_fail_field(error, WIRE_ERROR_NOT_FOUND, "snapshot",
                               "%s has no snapshot '%s'", name, snapshot);
    }
    for (guint i = all->len - 1; names && volume->driver->linear && i > index; i--)
        if (!g_ptr_array_find_with_equal_func(names, all->pdata[i], g_str_equal, NULL))
            g_ptr_array_add(names, g_strdup(all->pdata[i]));
    return TRUE;
}

gboolean storage_snapshot_find(const StorageHandle *volume, const char *snapshot,
                               GError **error)
{
    return storage_rollback_discards(volume, snapshot, NULL, error);
}

gboolean storage_rollback_confirm(const GPtrArray *names, gboolean agreed, GError **error)
{
    g_autoptr(GString) list = g_string_new(NULL);
    for (guint i = names->len; i-- > 0;)
        g_string_append_printf(list, "'%s'%s", (const char *)names->pdata[i], i ? ", " : "");
    return agreed || !names->len ||
           wire_fail_field(error, WIRE_ERROR_STATE, "discard_newer",
                           "ZFS rolls back only to the newest snapshot, so this would delete "
                           "%s. Nothing was changed; add --discard-newer to go on",
                           list->str);
}

gboolean storage_roll_back(const StorageHandle *volume, const char *snapshot, const Job *job,
                           GError **error)
{
    const StorageDriver *driver = volume->driver;
    gint64 staged = 0;
    gboolean good = (!driver->stage || driver->stage(volume, snapshot, job, &staged, error)) &&
                    driver->roll_back(volume, snapshot, staged, error);
    return (!driver->unstage || driver->unstage(volume, 0, good ? error : NULL)) && good;
}
