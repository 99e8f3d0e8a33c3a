#include "backend/disk/mount.h"

#include "backend/base/error.h"
#include "backend/base/program.h"
#include "backend/disk/fstab.h"
#include "backend/wire/message.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

/* Holds an empty file for each UUID that has been seen mounted since its disk appeared. */
#define SEEN "/run/gantry-mounted"

enum { MOUNT_SECONDS = 10 /* less than the timeout for a storage */ };

static json_t *read_own_lines(GError **error)
{
    g_autofree char *text = disk_fstab_read(DISK_FSTAB, error);
    return text ? disk_fstab_list_own(text) : NULL;
}

/* Checks udev's symlink: searching for the UUID would wake up all disks. */
static gboolean is_present(const char *uuid)
{
    g_autofree char *link = g_build_filename("/dev/disk/by-uuid", uuid, NULL);
    return access(link, F_OK) == 0;
}

static gboolean is_mounted(const char *place)
{
    struct statx status;
    return statx(AT_FDCWD, place, 0, 0, &status) == 0 &&
           status.stx_attributes & STATX_ATTR_MOUNT_ROOT;
}

/* systemd checks the file system first, and continues even if the caller times out. */
static gboolean mount_place(const char *place, GError **error)
{
    const char *by_systemd[] = {"systemctl", "start", place, NULL};
    const char *directly[] = {"mount", "--target", place, NULL};
    g_autoptr(GError) failure = NULL;
    return program_run(access("/run/systemd/system", F_OK) == 0 ? by_systemd : directly,
                       MOUNT_SECONDS, NULL, &failure) ||
           wire_fail(error, WIRE_ERROR_UNAVAILABLE, "cannot mount %s: %s", place,
                     failure->message);
}

static gboolean ensure_mounted(const char *place, const char *uuid, GError **error)
{
    g_autofree char *seen = g_build_filename(SEEN, uuid, NULL);
    gboolean was_seen = access(seen, F_OK) == 0;
    if (!is_mounted(place) && !is_present(uuid)) {
        (void)unlink(seen);
        return wire_fail(error, WIRE_ERROR_UNAVAILABLE,
                         "nothing is mounted on %s: the disk with the file system %s is "
                         "missing; it is mounted as soon as it appears",
                         place, uuid);
    }
    if (was_seen)
        return TRUE;
    if (!is_mounted(place) && !mount_place(place, error))
        return FALSE;
    if (is_mounted(place) && g_mkdir_with_parents(SEEN, 0700) == 0)
        (void)g_file_set_contents(seen, "", 0, NULL);
    return TRUE;
}

gboolean disk_mount_ensure(const char *path, GError **error)
{
    g_autoptr(json_t) own = read_own_lines(NULL);
    JSON_MEMBERS (place, uuid, own)
        if (disk_is_at_or_below(path, place))
            return ensure_mounted(place, json_string_value(uuid), error);
    return TRUE;
}

json_t *disk_mount_list_unmounted(GError **error)
{
    g_autoptr(json_t) own = read_own_lines(error);
    json_t *places = own ? json_array() : NULL;
    JSON_MEMBERS (place, uuid, own)
        if (is_present(json_string_value(uuid)) && !is_mounted(place))
            json_array_append_new(places, wire_string(place));
    return places;
}
