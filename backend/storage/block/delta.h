/* block/delta - what a copy of a disk lacks, as a section that storage_blocks_receive()
 * takes.
 *
 * What is lacking is known from a dirty bitmap of QEMU's, or from a comparison: the side that
 * has the copy sends a digest of each STORAGE_DELTA_CHUNK first. All functions block.
 */
#pragma once

#include "backend/storage/stream.h"

#define STORAGE_DELTA_CHUNK (1u << 20)

/* A disk that an NBD server shows, and that does not change meanwhile. */
typedef struct {
    const char *socket, *name;
    const char *bitmap;        /* only what this one marks is sent; or NULL */
    const GByteArray *digests; /* else what differs from these; NULL: the copy reads as zeros */
    gboolean grows;            /* the copy is smaller than the disk */
} StorageDelta;

gboolean storage_delta_send(const StorageDelta *delta, StorageStream *stream, GError **error);

/* The digests of a disk that nobody writes to, as a section; it is ended after a failure too.
 */
gboolean storage_digests_send(const StorageAddress *disk, StorageStream *stream,
                              GError **error);
/* Those for a disk of that size. WIRE_ERROR_UNREACHABLE when the section has too few. */
GByteArray *storage_digests_receive(guint64 size, StorageStream *stream, GError **error);
