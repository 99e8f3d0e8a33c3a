/* disk/mount - mounts the file systems that Gantry has put into /etc/fstab, when their disks
 * appear after the boot has stopped waiting for them, or are plugged in again.
 *
 * A file system that was seen mounted stays unmounted until its disk has gone and come back,
 * or the node boots: somebody has unmounted it, for example to repair it. Lines that others
 * have written are never touched. Both functions block.
 */
#pragma once

#include <glib.h>
#include <jansson.h>

/* Mounts the file system that path belongs on, if that is due. Call it regularly, in the node's
 * own mount namespace. TRUE also if there is nothing to do; WIRE_ERROR_UNAVAILABLE if the disk
 * is missing, or the error of the mount. */
gboolean disk_mount_ensure(const char *path, GError **error);

/* The mount points whose disks are present but not mounted, as a new array. */
json_t *disk_mount_list_unmounted(GError **error);
