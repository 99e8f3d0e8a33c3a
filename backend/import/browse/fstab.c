#include "backend/import/browse/fstab.h"

#include "backend/base/mounts.h"

#include <string.h>

char *fstab_device_for_mount_point(const char *text, const char *path)
{
    g_autoptr(GPtrArray) entries = mounts_parse_fstab(text);
    g_autofree char *wanted = g_canonicalize_filename(path, "/");

    PTR_EACH (const FstabEntry, entry, entries) {
        g_autofree char *point = g_canonicalize_filename(entry->path, "/");
        if (*entry->path != '/' || !g_str_equal(point, wanted))
            continue;
        if (g_regex_match_simple("^" FSTAB_DEVICE "\\d*\\z", entry->source, G_REGEX_RAW, 0))
            return g_strdup(entry->source);
    }
    return NULL;
}

static gboolean is_hard_disk_of_bus_class(const GuestDiskSpec *disk, gboolean virtio)
{
    const gboolean drive =
        disk->device ? !text_is_any(disk->device, "disk", "lun") : disk->cdrom || disk->seed;
    return !drive && virtio == (g_strcmp0(disk->bus, "virtio") == 0);
}

/* Disks in a spec from Proxmox have no names, only their keys as labels. */
static const char *disk_name_or_label(const GuestDiskSpec *disk)
{
    return disk->name ? disk->name : disk->label ? disk->label : "";
}

/* Sorts sdz before sdaa, and scsi2 before scsi10. */
static gint compare_disks(gconstpointer a, gconstpointer b)
{
    const char *one = disk_name_or_label(*(const GuestDiskSpec *const *)a);
    const char *other = disk_name_or_label(*(const GuestDiskSpec *const *)b);
    return strlen(one) != strlen(other) ? (strlen(one) > strlen(other) ? 1 : -1)
                                        : strcmp(one, other);
}

const GuestDiskSpec *fstab_find_disk(const GuestSpec *spec, const char *device)
{
    const gboolean virtio = g_str_has_prefix(device, "/dev/vd");
    g_autoptr(GPtrArray) disks = g_ptr_array_new();

    for (GuestDiskSpec *disk = spec->disks; disk; disk = disk->next) {
        if (!is_hard_disk_of_bus_class(disk, virtio))
            continue;
        if (disks->len > 0 &&
            g_strcmp0(disk->bus, ((const GuestDiskSpec *)disks->pdata[0])->bus) != 0)
            return NULL;
        g_ptr_array_add(disks, disk);
    }
    g_ptr_array_sort(disks, compare_disks);

    guint number = 0; /* the drive letters as a number: a is 1 */
    for (const char *letter = strchr(device + strlen("/dev/"), 'd') + 1;
         g_ascii_islower(*letter) && number <= disks->len; letter++)
        number = number * 26 + (guint)(*letter - 'a' + 1);
    return number > 0 && number <= disks->len ? disks->pdata[number - 1] : NULL;
}
