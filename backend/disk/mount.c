#include "backend/disk/mount.h"

#include "backend/base/error.h"
#include "backend/base/io.h"
#include "backend/base/program.h"
#include "backend/disk/fstab.h"
#include "backend/wire/message.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <unistd.h>

/* One file per file system UUID seen mounted; it contains the disk's diskseq number. */
#define SEEN "/run/gantry-mounted"

enum { MOUNT_SECONDS = 10 /* must be shorter than a storage's timeout */ };

static json_t *read_managed_fstab_entries(GError **error)
{
    g_autofree char *text = disk_fstab_read(DISK_FSTAB, error);
    return text ? disk_fstab_list_managed(text) : NULL;
}

/* Returns 0 if the disk is missing. Follows udev's symlink: searching for the UUID would wake
 * up all disks. */
static dev_t find_device_by_uuid(const char *uuid)
{
    g_autofree char *link = g_build_filename("/dev/disk/by-uuid", uuid, NULL);
    struct stat status;
    return stat(link, &status) == 0 ? status.st_rdev : 0;
}

/* The kernel gives a disk a new sequence number each time that it appears, even under the same
 * name. A partition has that of its parent. Returns "" if there is none. */
static char *read_diskseq(dev_t device)
{
    char *text = io_read_text("/sys/dev/block/%u:%u/diskseq", major(device), minor(device));
    if (!text)
        text = io_read_text("/sys/dev/block/%u:%u/../diskseq", major(device), minor(device));
    return text ? text : g_strdup("");
}

/* Returns whether the mount is on this device. A busy mount outlives its disk, which may come
 * back as another device. btrfs has no device number to compare, so a btrfs mount matches only
 * if may_be_stale is FALSE. */
static gboolean is_mount_on_device(const char *mount_point, dev_t device, gboolean may_be_stale)
{
    struct stat status;
    return stat(mount_point, &status) == 0 &&
           (status.st_dev == device || (major(status.st_dev) == 0 && !may_be_stale));
}

static gboolean is_mounted(const char *mount_point)
{
    struct statx status;
    return statx(AT_FDCWD, mount_point, 0, 0, &status) == 0 &&
           status.stx_attributes & STATX_ATTR_MOUNT_ROOT;
}

/* systemd checks the file system first, and continues even if the caller times out. */
static gboolean mount_fstab_entry(const char *mount_point, GError **error)
{
    const char *by_systemd[] = {"systemctl", "start", mount_point, NULL};
    const char *directly[] = {"mount", "--target", mount_point, NULL};
    g_autoptr(GError) failure = NULL;
    return program_run(access("/run/systemd/system", F_OK) == 0 ? by_systemd : directly,
                       MOUNT_SECONDS, NULL, &failure) ||
           wire_fail(error, WIRE_ERROR_UNAVAILABLE, "cannot mount %s: %s", mount_point,
                     failure->message);
}

static gboolean ensure_mounted(const char *mount_point, const char *uuid, GError **error)
{
    g_autofree char *seen = g_build_filename(SEEN, uuid, NULL);
    const dev_t device = find_device_by_uuid(uuid);
    if (!is_mounted(mount_point) && !device) {
        (void)unlink(seen);
        return wire_fail(error, WIRE_ERROR_UNAVAILABLE,
                         "nothing is mounted on %s: the disk with the file system %s is "
                         "missing; it is mounted as soon as it appears. If it is connected, "
                         "compare /etc/fstab with 'lsblk -f'",
                         mount_point, uuid);
    }

    g_autofree char *sequence = read_diskseq(device), *recorded = io_read_text("%s", seen);
    if (g_strcmp0(recorded, sequence) == 0)
        return TRUE;

    const gboolean was_mounted = is_mounted(mount_point);
    if (!was_mounted && !mount_fstab_entry(mount_point, error))
        return FALSE;

    if (is_mounted(mount_point) &&
        is_mount_on_device(mount_point, device, was_mounted && recorded) &&
        g_mkdir_with_parents(SEEN, 0700) == 0)
        (void)io_replace_path(seen, sequence, -1, 0644, NULL);
    return TRUE;
}

gboolean disk_mount_ensure(const char *path, GError **error)
{
    g_autoptr(json_t) own = read_managed_fstab_entries(NULL);
    JSON_MEMBERS (place, uuid, own)
        if (disk_path_is_at_or_below(path, place))
            return ensure_mounted(place, json_string_value(uuid), error);
    return TRUE;
}

json_t *disk_mount_list_unmounted(GError **error)
{
    g_autoptr(json_t) own = read_managed_fstab_entries(error);
    json_t *places = own ? json_array() : NULL;
    JSON_MEMBERS (place, uuid, own)
        if (find_device_by_uuid(json_string_value(uuid)) && !is_mounted(place))
            wire_array_add(places, place);
    return places;
}
