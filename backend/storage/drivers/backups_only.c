#include "backend/storage/drivers/backups_only.h"

#include "backend/base/error.h"

gboolean backups_only_activate(const StorageConfig *storage, GError **error)
{
    return TRUE;
}

gboolean backups_only_list_volumes(const StorageConfig *storage, StorageListing *listing,
                                   GError **error)
{
    *listing = storage_listing_new();
    return TRUE;
}

gboolean backups_only_locate_volume(const StorageConfig *storage, const char *volume,
                                    VolumeLocator *address, GError **error)
{
    return wire_fail(error, WIRE_ERROR_NOT_FOUND,
                     "storage %s has no volume %s: it holds only backups", storage->name,
                     volume);
}

char *backups_only_volume_name_for_path(const StorageConfig *storage, const char *location)
{
    return NULL;
}

char *backups_only_volume_path(const StorageConfig *storage, const char *volume,
                               StorageFormat format)
{
    return g_strconcat(storage->name, ":", volume, NULL);
}

gboolean backups_only_remove_partial(const StorageConfig *storage, const char *volume,
                                     GError **error)
{
    return TRUE;
}

const char *backups_only_why_unsupported(StorageOperation operation)
{
    return "it holds only backups";
}

/* There are no volume operations, but callers read the default format from row 0. */
const StorageCapability backups_only_abilities[] = {{STORAGE_RAW}};
