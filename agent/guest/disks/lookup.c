#include "agent/guest/disks/lookup.h"

#include "agent/storage/media.h"
#include "backend/guest/refs.h"
#include "backend/storage/handle.h"

char *guest_volumes_id_for_path(const json_t *catalog, const char *where)
{
    g_autofree char *volume = NULL;
    const char *storage = storage_name_for_location(catalog, where, &volume);
    return storage ? g_strdup_printf("%s:%s", storage, volume) : NULL;
}

const char *guest_volumes_storage_name(const json_t *catalog, const VolumeLocator *address)
{
    g_auto(VolumeHandle) volume = {0};
    return volume_handle_from_locator(catalog, address, &volume, NULL) && !volume.adhoc
               ? volume.storage.name
               : NULL;
}

gboolean guest_volume_belongs_to_snapshot(const char *volume)
{
    return g_regex_match_simple(
        ":rootdir/.*[.]|[:/]ct-[0-9]+-disk-[0-9]+[.]|@|[.](memory|nvram|tpm)$", volume,
        G_REGEX_RAW, 0);
}

void guest_spec_resolve_volume_names(GuestSpec *spec, const json_t *catalog)
{
    for (GuestDiskSpec *disk = spec->disks; disk; disk = disk->next) {
        char *volume = disk->source && !disk->passthrough
                           ? guest_volumes_id_for_path(catalog, disk->source)
                           : NULL;
        if (volume)
            disk->volume = guest_spec_own_pointer(spec, volume);
    }
}

char *guest_choose_storage(const json_t *catalog, const GuestSpec *spec,
                           const GuestDiskSpec *disk)
{
    StorageConfig config;
    for (const GuestDiskSpec *one = spec->disks; one && !disk->storage; one = one->next) {
        char *storage = one->source && !one->cdrom && !one->seed
                            ? guest_volumes_id_for_path(catalog, one->source)
                            : NULL;
        if (storage && guest_volumes_find_storage(catalog, g_strdelimit(storage, ":", '\0'),
                                                  one->path ? STORAGE_ROOTDIR : STORAGE_IMAGES,
                                                  &config, NULL))
            return storage;
        g_free(storage);
    }
    return g_strdup(disk->storage);
}

gboolean guest_volumes_check_storages(const json_t *catalog, const GuestSpec *spec,
                                      GError **error)
{
    for (const GuestDiskSpec *disk = spec ? spec->disks : NULL; disk; disk = disk->next) {
        const char *path = disk->own && !disk->optional ? disk->address.path : NULL;
        if (path && !guest_refs_path_is_unresponsive(path) && !guest_refs_path_exists(path) &&
            !disk->path && !storage_ensure_mounted(catalog, path, error))
            return FALSE;
    }
    return TRUE;
}
