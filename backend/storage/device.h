/* storage/device - block devices that are on a node only while it uses them: volumes of the
 * kind lvm, and LUNs.
 *
 * A guest's definition names such a device by a path that is the same on all nodes. Whoever
 * opens the path asks here first. These functions go by the path alone, and by what the drivers
 * leave below STORAGE_DEVICES, so that libvirt's hook needs no agent. They accept any path, and
 * NULL, and do nothing for what is no such device.
 */
#pragma once

#include "backend/storage/driver.h"

/* It exists only on a node that has such a storage: see conf/before-start. */
#define STORAGE_DEVICES "/run/gantry-devices"

/* The device is there until this process ends, and then for as long as it is open. Blocks. */
gboolean storage_device_hold(const char *path, GError **error);
/* The same for a VM that starts: the device waits for its QEMU. */
gboolean storage_device_hold_for_start(const char *path, GError **error);
/* That VM has started, or ended. The device goes unless it is open or held. Blocks. */
void storage_device_release(const char *path);
/* Holds a volume that is about to become a guest's disk. A LUN has no owner in its name, so
 * nobody else takes it until this process ends; WIRE_ERROR_BUSY when the node itself or a
 * storage uses it. */
gboolean storage_device_take(const char *path, GError **error);

/* Whether it is on a storage that this node shares with others; and whether that storage also
 * worked when this node last looked. The device itself need not be there. Neither blocks. */
gboolean storage_device_is_shared(const char *path);
gboolean storage_device_is_reached(const char *path);

/* For the drivers, whose volumes have no snapshots: an empty list. */
GPtrArray *storage_device_snapshots(const StorageHandle *volume, GError **error);
