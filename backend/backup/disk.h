/* backup/disk - backs up a disk from an NBD server to a backup store, and restores it. */
#pragma once

#include "backend/backup/backup.h"
#include "backend/backup/chunk_writer.h"
#include "backend/storage/block/disk_io.h"

typedef struct {
    guint64 size;
    guint64 read; /* bytes read; the rest was unchanged or a hole */
} DiskStats;

/* Returns the chunk size for a disk of `size` bytes: the one asked for, or else that of the
 * previous backup, since chunks of different sizes are not deduplicated. 0 stands for none.
 *
 * Small chunks are never the default: from its release 4.2.8 on, Proxmox Backup Server opens no
 * fixed index with chunks other than CHUNK_SIZE. A disk that needs more of them than an index
 * holds gets large ones. */
guint disk_choose_chunk_size(guint asked, gint64 previous, guint64 size);

/* Reads a disk into a new index; its chunks are stored after chunk_writer_flush(). Their size
 * is what disk_choose_chunk_size() makes of the server's. previous (may be NULL): the disk's
 * last backup, of the same size where there is a bitmap. bitmap (may be NULL): the export's
 * dirty bitmap, with the chunks' granularity; only dirty chunks are read, and the rest come
 * from previous. Fails with WIRE_ERROR_UNAVAILABLE if the server does. */
BackupIndex *disk_back_up(const DiskServer *server, ChunkWriter *packer,
                          const BackupIndex *previous, const char *bitmap, DiskStats *stats,
                          GError **error);

/* Returns the digest of a full chunk of zeros in a fixed index. */
ChunkDigest disk_zero_chunk_digest(const BackupIndex *index);
/* Returns an upper bound on the bytes disk_restore() writes: the size of all nonzero chunks. */
guint64 disk_data_size(const BackupIndex *index);
/* Writes the image of a fixed index. With salvage, chunks that cannot be read stay zeros, and
 * the job is warned. After a failure, the image may hold wrong data. */
gboolean disk_restore(DiskWriter *writer, BackupSession *session, const BackupIndex *index,
                      gboolean salvage, GError **error);
