/* storage/clone - a new volume from another one of this node, in the quickest way that the two
 * storages have:
 *
 *   linked                a qcow2 file above the origin; a clone of ZFS or Ceph. On btrfs and
 *                         LVM thin a full copy shares all blocks too
 *   ZFS to ZFS            the kind's own stream, so that the time follows the data
 *   with its history      transfer.h
 *   from Ceph, ZFS and    block/extents.h, unless it stays in its thin pool
 *   LVM thin
 *   else                  the driver's clone()
 *
 * Any number of copies of one origin may be made at once. All functions block, and are for the
 * process of a task.
 */
#pragma once

#include "backend/storage/driver.h"

typedef struct {
    const StorageHandle *volume;
    const char *snapshot; /* NULL: as it is now; nobody may write to it meanwhile */
    gboolean linked;      /* only in its own storage, without a snapshot */
    gboolean history;     /* its snapshots come along; see storage_send_check() */
} StorageOrigin;

/* Whether a linked clone of that volume can be made; *format is the one that it gets. */
gboolean storage_link_check(const StorageHandle *origin, StorageFormat *format, GError **error);

/* Makes the volume driver->name(spec): empty where origin is NULL. A disk may be larger than
 * the free space: spec->reserve, or else its data, must fit, and the job is warned. */
gboolean storage_make(const StorageDriver *driver, const StoragePlace *place,
                      const VolumeSpec *spec, const StorageOrigin *origin, const Job *job,
                      GError **error);
/* Removes what a storage_make() that was killed has left at its origin. name is its spec's. */
gboolean storage_make_sweep(const StorageHandle *origin, const char *name, GError **error);

/* Copies a disk that nobody writes to into a new, empty one that is as large. */
gboolean storage_fill(const StorageHandle *from, const StorageHandle *to, const Job *job,
                      GError **error);

/* About how many bytes a thin copy of the disk takes. It may be in use. */
gboolean storage_data_size(const StorageHandle *volume, guint64 *bytes, GError **error);
/* WIRE_ERROR_STORAGE unless the storage has that many bytes free. */
gboolean storage_check_room(const StorageDriver *driver, const StoragePlace *place,
                            guint64 bytes, GError **error);
/* Warns the job if the disk's storage has less free space than the disk has grown by. */
void storage_warn_grown(const StorageHandle *volume, guint64 before, guint64 size,
                        const Job *job);
