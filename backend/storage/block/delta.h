/* block/delta - sends the blocks that a copy of a disk lacks, as a section for
 * storage_blocks_receive().
 *
 * The changed blocks come from a QEMU dirty bitmap, or from a comparison, for which the side
 * with the copy first sends a digest of each STORAGE_DELTA_CHUNK. All functions block. */
#pragma once

#include "backend/storage/block/disk_io.h"
#include "backend/storage/stream.h"

#define STORAGE_DELTA_CHUNK (1u << 20)

/* A disk exported by an NBD server. It must not change during the transfer. */
typedef struct {
    const char *socket, *name;
    const char *bitmap; /* send only the blocks that are dirty in this bitmap; or NULL */
    /* receiver's chunk digests, if no bitmap; NULL: it is all zeros. */
    const GByteArray *digests;
    gboolean grows;    /* the receiver's copy is smaller than this disk and must grow */
    guint64 copy_size; /* in bytes, if the copy may be larger: the rest of it is zeroed */
    DiskActivator activator;
} StorageDelta;

gboolean storage_delta_send(const StorageDelta *delta, StorageStream *stream, GError **error);

/* Sends an idle disk's chunk digests as one stream section, terminated even on failure. */
gboolean storage_digests_send(const VolumeLocator *disk, StorageStream *stream, GError **error);
/* Receives the digests for a disk of this size. WIRE_ERROR_UNREACHABLE if there are too few. */
GByteArray *storage_digests_receive(guint64 size, StorageStream *stream, GError **error);
