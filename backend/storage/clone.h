/* storage/clone - creates a volume from another local volume, by the fastest method that both
 * storages support:
 *
 *   linked                a qcow2 overlay on the origin, or a ZFS or Ceph clone. On btrfs
 *                         and LVM thin a full copy shares all blocks too
 *   ZFS to ZFS            the native stream, so the time depends on the amount of data
 *   with its history      transfer.h
 *   from Ceph, ZFS and    block/extents.h, unless it stays in its thin pool
 *   LVM thin
 *   else                  the driver's clone()
 *
 * Any number of copies of one origin may be made at once. All functions block and run in a
 * task's process. */
#pragma once

#include "backend/storage/driver.h"

typedef struct {
    const VolumeHandle *volume;
    const char *snapshot; /* snapshot to copy; NULL: the current data, which must not change */
    gboolean linked;      /* make a linked clone: same storage only, and `snapshot` is NULL */
    gboolean history;     /* also copy the volume's snapshots; see storage_check_can_send() */
    /* Its files are on disk and never change. The copy gets its own spec's size. */
    gboolean is_template_cache;
} StorageOrigin;

/* Checks that the volume supports a linked clone, and sets *format to the clone's format. */
gboolean storage_check_linked_clone(const VolumeHandle *origin, StorageFormat *format,
                                    GError **error);

/* Whether the volume is encrypted, or with NULL a new one would be. Only ZFS can tell. driver
 * may be NULL. */
gboolean storage_is_encrypted(const StorageDriver *driver, const StorageConfig *storage,
                              const char *volume);
/* The obstacle plain-storage, for a copy of `from` in that storage (NULL: in its own). */
gboolean storage_check_stays_encrypted(const VolumeHandle *from, const json_t *catalog,
                                       const char *storage, const Job *job, GError **error);
/* Fails if the guest could not reach such a new volume (access.h). */
gboolean storage_check_guest_access(const StorageDriver *driver, const StorageConfig *storage,
                                    const VolumeSpec *spec, GError **error);

/* Creates the volume driver->new_volume_name(spec), empty if origin is NULL. A disk may exceed
 * the free space, with a job warning, as long as spec->reserve, or else its data, fits. */
gboolean storage_create_volume(const StorageDriver *driver, const StorageConfig *storage,
                               const VolumeSpec *spec, const StorageOrigin *origin,
                               const Job *job, GError **error);
/* Removes the temporary snapshot and clone that a killed storage_create_volume() left in the
 * origin's storage. name: its VolumeSpec.name. */
gboolean storage_remove_clone_leftovers(const VolumeHandle *origin, const char *name,
                                        GError **error);

/* Applies a container volume's former size limit (0: none), saved while it was on a storage
 * without limits, to its finished copy, unless the copy has a limit or its files exceed `size`.
 * Returns the limit that must stay saved. `disk` names the volume in warnings. An ext4 volume
 * must get the size earlier, as VolumeSpec.capacity. */
guint64 storage_reapply_size_limit(const json_t *catalog, const VolumeLocator *copy,
                                   guint64 size, const char *disk, const Job *job);

/* Copies an idle disk into a new, empty one of the same size. */
gboolean storage_copy_into_volume(const VolumeHandle *from, const VolumeHandle *to,
                                  const Job *job, GError **error);

/* Estimates the bytes that a thin copy of the disk needs. The disk may be in use. */
gboolean storage_volume_allocation(const VolumeHandle *volume, guint64 *bytes, GError **error);
/* Fails with WIRE_ERROR_STORAGE unless the storage has room for spec's reserve, or else its
 * size. Measures the free space unless spec has it: on Ceph that takes most of a second. */
gboolean storage_check_free_space(const StorageDriver *driver, const StorageConfig *storage,
                                  const VolumeSpec *spec, GError **error);
/* Warns the job if the disk's storage has less free space than the disk has grown by. */
void storage_warn_if_overcommitted(const VolumeHandle *volume, guint64 before, guint64 size,
                                   const Job *job);
