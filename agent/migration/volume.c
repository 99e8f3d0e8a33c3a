#include "agent/migration/volume.h"

#include "backend/base/error.h"
#include "backend/storage/filesystem/layer.h"
#include "backend/storage/handle.h"
#include "backend/wire/message.h"

#include <sys/stat.h>
#include <unistd.h>

json_t *journal_entry_for_volume(JournalVolume volume, const GPtrArray *snapshots,
                                 gboolean exists)
{
    struct stat status;
    g_autoptr(json_t) names = snapshots ? wire_array_from_ptr_array(snapshots) : NULL;
    volume.snapshots = wire_strings_from_json(names);

    if (exists && stat(volume.path, &status) == 0 && !S_ISBLK(status.st_mode)) {
        volume.device = (gint64)status.st_dev;
        volume.inode = (gint64)status.st_ino;
    }
    return journal_volume_json(&volume);
}

/* Builds a handle without querying the storage, since the volume need not exist. handle->driver
 * stays NULL if its directory is gone. */
static gboolean find_volume_handle(const json_t *catalog, JournalVolume volume,
                                   VolumeHandle *handle, GError **error)
{
    const VolumeLocator tree = {.path = (char *)(gintptr)volume.path, .format = STORAGE_TREE};
    g_autofree char *directory = g_path_get_dirname(volume.path);
    if (!volume.storage) {
        if (g_file_test(directory, G_FILE_TEST_IS_DIR))
            volume_handle_init_unmanaged(&tree, handle);
        return TRUE;
    }

    handle->driver = storage_config_find(catalog, volume.storage, &handle->storage, error);
    handle->volume = g_strdup(volume.volume);
    handle->address = volume_locator_copy(&tree);
    return handle->driver && handle->driver->activate(&handle->storage, error);
}

/* Finds a volume from an old version's journal, which recorded the inode before writing any
 * data. Without an inode, only an empty file or directory belongs to the migration.
 * handle->driver stays NULL if there is nothing to release. */
static gboolean find_legacy_volume(const json_t *catalog, JournalVolume volume,
                                   VolumeHandle *handle, GError **error)
{
    struct stat status;
    if (lstat(volume.path, &status) < 0)
        return TRUE;

    if (!volume.inode && S_ISDIR(status.st_mode))
        (void)rmdir(volume.path);
    if (!volume.inode && (!S_ISREG(status.st_mode) || status.st_size != 0))
        return TRUE;

    const VolumeLocator address = {.path = (char *)(gintptr)volume.path,
                                   .format =
                                       S_ISDIR(status.st_mode) ? STORAGE_TREE : STORAGE_RAW};
    return volume_handle_find_and_mount(catalog, &address, handle, error);
}

/* The device number is not compared: on NFS and btrfs it changes after a reboot. */
gboolean delete_journaled_volume(const json_t *catalog, JournalVolume volume, GError **error)
{
    g_auto(VolumeHandle) handle = {0};
    struct stat status;
    if (!volume.path || *volume.path != '/')
        return TRUE;

    if (volume.volume && !find_volume_handle(catalog, volume, &handle, error))
        return FALSE;
    if (!volume.volume && !find_legacy_volume(catalog, volume, &handle, error))
        return FALSE;
    if (!handle.driver)
        return TRUE;

    if (volume.inode && lstat(volume.path, &status) == 0 &&
        (gint64)status.st_ino != volume.inode)
        return wire_fail(error, WIRE_ERROR_CONFLICT,
                         "%s was kept: it is no longer the file that was to be deleted (its "
                         "inode has changed)",
                         volume.path);

    /* A directory's snapshots are sibling copies, which delete_volume() does not remove. */
    STRINGS_EACH (snapshot, volume.snapshots)
        if (!ext4_layer_is_container_mount(volume.path) &&
            !handle.driver->snapshot_delete(&handle, snapshot, error))
            return FALSE;
    return handle.driver->delete_volume(&handle.storage, handle.volume, error);
}
