/* drivers/zfs_extents - where a disk on ZFS has data.
 *
 * Its device shows no holes, and no command lists them. But the stream of `zfs send` has a
 * record for each block that is stored, so the answer takes the time to read the data once.
 *
 * Format: dmu_replay_record_t in OpenZFS's include/sys/zfs_ioctl.h
 */
#pragma once

#include <glib.h>

/* Of "pool/disk@snapshot", or of "pool/disk" while nobody writes to it: a GArray of
 * StorageExtent. NULL when the stream was not understood to its end. Blocks. */
GArray *zfs_extents_read(const char *name);
