/* block/extents - where a disk has data, and a copy of only that.
 *
 * QEMU finds the holes of a file quickly. It sees none in a block device, and for each stretch
 * of a Ceph image it reads the whole object map anew. So these kinds say it once, by their
 * driver's extents(), and a copy takes the time of its data.
 *
 * A list is a GArray of StorageExtent, in order and apart. What it leaves out reads as zeros;
 * what it has may be zeros too.
 */
#pragma once

#include "backend/storage/driver.h"

typedef struct {
    guint64 offset, length; /* bytes */
} StorageExtent;

GArray *storage_extents_new(void);
/* Makes a list of extents that were appended in any order, and may overlap. */
void storage_extents_sort(GArray *extents);
guint64 storage_extents_bytes(const GArray *extents);
/* The first byte from offset on that is in an extent; G_MAXUINT64: there is none. */
guint64 storage_extents_next(const GArray *extents, guint64 offset);

/* Of a volume, at a snapshot or NULL. NULL: its kind does not tell, or could not now. Blocks.
 */
GArray *storage_extents_read(const StorageHandle *volume, const char *snapshot);

/* Copies them into a volume that reads as zeros, is as large, and has no stale_block. The copy
 * is on the disk afterwards. Blocks. */
gboolean storage_extents_copy(const StorageAddress *from, const GArray *extents,
                              const StorageHandle *to, const Job *job, GError **error);
