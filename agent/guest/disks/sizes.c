#include "agent/guest/disks/sizes.h"

#include "agent/guest/disks/disk_row.h"
#include "agent/guest/disks/lookup.h"
#include "backend/base/each.h"
#include "backend/storage/filesystem/layer.h"
#include "backend/storage/handle.h"

guint64 guest_volumes_size(const json_t *catalog, const char *name)
{
    g_auto(GStrv) names = g_strsplit(name, ":", 2);
    StorageConfig storage;
    StorageListing listing = {0};
    guint64 size = 0;
    const StorageDriver *driver = storage_config_find(catalog, names[0], &storage, NULL);
    if (driver && driver->size && names[1])
        return driver->size(&storage, names[1]);

    if (!driver || !driver->list(&storage, &listing, NULL))
        return 0;
    PTR_EACH (const StorageVolume, volume, listing.volumes)
        if (g_strcmp0(volume->name, names[1]) == 0)
            size = volume->size;
    storage_listing_clear(&listing);
    return size;
}

guint64 guest_volumes_size_limit_of_path(const json_t *catalog, const char *path)
{
    g_autofree char *name =
        ext4_layer_is_container_mount(path) ? guest_volumes_id_for_path(catalog, path) : NULL;
    if (name) /* a size lookup takes one Ceph or LVM query; a VolumeHandle takes four */
        return guest_volumes_size(catalog, name);
    g_auto(VolumeHandle) volume = {0};
    const VolumeLocator address = {STORAGE_AT_FILE, (char *)(gintptr)path, NULL, STORAGE_TREE};
    return volume_handle_from_locator(catalog, &address, &volume, NULL) ? volume.size : 0;
}

void guest_spec_fill_disk_sizes(GuestSpec *spec, const GuestSpec *measured,
                                const GuestContext *guest)
{
    g_autoptr(json_t) disks = guest_disks_list_attached(guest, NULL);
    WIRE_EACH (disk_row, one, disks) {
        GuestDiskSpec *disk = guest_spec_disk(spec, one.disk);
        if (!disk || g_strcmp0(disk->source, WIRE_OR(one, where, NULL)) != 0)
            continue;

        const GuestDiskSpec *same = guest_spec_disk(measured, disk->name);
        disk->size = same && g_strcmp0(same->source, disk->source) == 0 ? same->size : 0;
        if (disk->size)
            continue;

        disk->size =
            disk->path ? (gint64)guest_volumes_size_limit_of_path(guest->catalog, disk->source)
                       : one.size;
        /* For a stopped VM, only the storage knows the size of a volume that is not a file. */
        const char *volume = WIRE_OR(one, volume, NULL);
        if (!disk->size && !disk->path && !disk->cdrom && !disk->seed && volume)
            disk->size = (gint64)guest_volumes_size(guest->catalog, volume);
    }
}
