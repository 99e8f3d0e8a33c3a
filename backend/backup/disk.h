/* backup/disk - a disk's image between an NBD server and the store of backups.
 *
 * NBD is how QEMU shows any disk, whatever file, volume or network storage it is: the state
 * of a running VM's disk at one moment, an image that nobody uses, or an empty one that shall
 * be filled.
 */
#pragma once

#include "backend/backup/backup.h"
#include "backend/backup/packer.h"

typedef struct {
    const char *socket; /* path of the server's Unix socket */
    const char *name;   /* of the export; "" for the only one */
    const char *what;   /* for people: "vda" */
    guint chunk_size;   /* bytes of the chunks that a disk is saved in */
    const Job *job;
    double from, to; /* percent of the job's progress */
} DiskServer;

typedef struct {
    guint64 size;
    guint64 read; /* bytes that were asked for; the rest was known or empty */
} DiskStats;

/* Reads a disk into a new index; its chunks are stored after packer_wait(). before (may be
 * NULL): the disk's last backup, of the same size where there is a bitmap. bitmap (may be
 * NULL): a dirty bitmap of the export in pieces of chunk_size; only what it marks is read and
 * the rest is what before says. WIRE_ERROR_UNAVAILABLE when the server fails. */
BackupIndex *disk_save(const DiskServer *server, Packer *packer, const BackupIndex *before,
                       const char *bitmap, DiskStats *stats, GError **error);

/* ---- filling a new disk ---- */

typedef struct DiskWriter DiskWriter;

/* Creates a writer for a zeroed disk, so that only data needs to be written. If the storage
 * allocates unzeroed blocks of stale_block bytes (0: it does not), the writer zeroes their
 * unwritten parts. server is copied; its strings must outlive the writer. */
DiskWriter *disk_writer_new(const DiskServer *server, guint64 stale_block);
void disk_writer_free(DiskWriter *writer);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(DiskWriter, disk_writer_free)

/* A few threads may write at once, each part of the disk once. WIRE_ERROR_STORAGE when it is
 * full, WIRE_ERROR_UNAVAILABLE. */
gboolean disk_writer_write(DiskWriter *writer, guint64 offset, const void *data, size_t length,
                           GError **error);
/* Flushes all written data to disk. */
gboolean disk_writer_flush(DiskWriter *writer, GError **error);

/* Returns the digest of a full chunk of zeros in a fixed index. */
ChunkDigest disk_zero_digest(const BackupIndex *index);
/* The most bytes that disk_restore() writes: those of the chunks that are not all zeros. */
guint64 disk_data_size(const BackupIndex *index);
/* Writes the image of a fixed index. With salvage, chunks that cannot be read stay zeros, and
 * the job is warned. */
gboolean disk_restore(DiskWriter *writer, BackupSession *session, const BackupIndex *index,
                      gboolean salvage, GError **error);
