/* drivers/backups_only - the volume operations of the kinds that hold only backups. */
#pragma once

#include "backend/storage/driver.h"
#include "backend/storage/tool.h"

/* Does not contact the server: a search for a volume in all storages must not block on it. */
gboolean backups_only_activate(const StorageConfig *storage, GError **error);
gboolean backups_only_list_volumes(const StorageConfig *storage, StorageListing *listing,
                                   GError **error);
gboolean backups_only_locate_volume(const StorageConfig *storage, const char *volume,
                                    VolumeLocator *address, GError **error);
char *backups_only_volume_name_for_path(const StorageConfig *storage, const char *location);
char *backups_only_volume_path(const StorageConfig *storage, const char *volume,
                               StorageFormat format);
gboolean backups_only_remove_partial(const StorageConfig *storage, const char *volume,
                                     GError **error);
const char *backups_only_why_unsupported(StorageOperation operation);
extern const StorageCapability backups_only_abilities[];

/* The members of a StorageDriver that these kinds share. */
/* clang-format off */
#define STORAGE_BACKUPS_ONLY                                                                   \
    .contents = STORAGE_BACKUP,                                                                \
    .shared = TRUE,                                                                            \
    .abilities = backups_only_abilities,                                                       \
    .why_unsupported = backups_only_why_unsupported,                                           \
    .activate = backups_only_activate,                                                         \
    .list = backups_only_list_volumes,                                                         \
    .locate = backups_only_locate_volume,                                                      \
    .volume_for_location = backups_only_volume_name_for_path,                                  \
    .volume_path = backups_only_volume_path,                                                   \
    .new_volume_name = storage_volume_name_from_spec,                                          \
    .remove_partial = backups_only_remove_partial
/* clang-format on */

/* driver may be NULL. */
static inline gboolean storage_holds_only_backups(const StorageDriver *driver)
{
    return driver && driver->contents == STORAGE_BACKUP;
}
