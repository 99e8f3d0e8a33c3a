/* block/disk_io - the reader and the writer for the content of a disk.
 *
 * Both are NBD clients: that is how QEMU exports a disk of any format and storage, whether or
 * not a VM uses it. They handle holes, stale blocks, bandwidth limits and cancellation for
 * every copy that Gantry makes itself. All functions block. They fail with WIRE_ERROR_STORAGE
 * if the storage is full, and otherwise with WIRE_ERROR_UNAVAILABLE. */
#pragma once

#include "backend/storage/block/extents.h"
#include "backend/storage/image/server.h"

#define DISK_ZERO_BLOCK (64u << 10) /* bytes; the unit in which copies look for zeros */

/* At the end of a migration, QEMU makes the VM's disks inactive, also under an export. From
 * QEMU 10 on, it then refuses to say which blocks have changed. This makes them active again.
 */
typedef struct {
    gboolean (*activate)(gpointer user, GError **error);
    gpointer user;
} DiskActivator;

/* An NBD export to connect to. Must outlive the reader or writer that uses it. */
typedef struct {
    const char *socket; /* path of the server's Unix socket */
    const char *name;   /* NBD export name; "" if the server has only one export */
    const char *what;   /* for messages: "vda" */
    guint chunk_size;   /* bytes per chunk if the disk is read for a backup, else 0 */
    const Job *job;
    double from, to;         /* this copy's range of the job's progress, in percent */
    gboolean is_volume;      /* report every I/O error as WIRE_ERROR_STORAGE */
    DiskActivator activator; /* zeroed unless the VM is migrating */
} DiskServer;

/* Reports to the job that `done` of `size` bytes are finished. verb: "saving". */
void disk_report_progress(const DiskServer *server, const char *verb, guint64 done,
                          guint64 size);

/* For one thread at a time. A zeroed reader is an empty disk. */
typedef struct {
    DiskServer server;
    guint64 size;
    gboolean has_bitmap;
    /* private */
    struct nbd_handle *nbd;
    GArray *map; /* the extents between map_begin and map_end */
    guint64 map_begin, map_end;
    ImageNbdServer image;
} DiskReader;

/* bitmap: a dirty bitmap of the export for disk_reader_next_extent(), or NULL. */
gboolean disk_reader_open(DiskReader *reader, const DiskServer *server, const char *bitmap,
                          GError **error);
/* Like disk_reader_open(), for a disk that no VM writes to. snapshot: an internal qcow2
 * snapshot, or NULL. */
gboolean disk_reader_open_volume(DiskReader *reader, const VolumeLocator *address,
                                 const char *snapshot, const Job *job, GError **error);
void disk_reader_clear(DiskReader *reader);
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(DiskReader, disk_reader_clear)
/* Uses a copy of the storage's own list of extents (may be NULL) instead of asking QEMU. */
void disk_reader_set_extents(DiskReader *reader, const GArray *extents);
/* Finds the next range from offset on that may hold data or, with a bitmap, is dirty. If there
 * is none, *found has the offset G_MAXUINT64 and the length 0. */
gboolean disk_reader_next_extent(DiskReader *reader, guint64 offset, StorageExtent *found,
                                 GError **error);
/* Bytes beyond the end of the disk read as zeros. */
gboolean disk_reader_read(DiskReader *reader, guint64 offset, void *data, size_t length,
                          GError **error);

typedef struct DiskWriter DiskWriter;

typedef struct {
    const VolumeLocator *address; /* the target disk, which no VM may be using */
    JobLimit *throttle; /* see storage_get_throttle(); applies in addition to the job's limit */
    gboolean has_data;  /* the disk is being updated; otherwise it is new, and reads as zeros */
} DiskTarget;

/* Starts an NBD server, so server->socket and name are ignored. `what` defaults to the address.
 */
DiskWriter *disk_writer_new(const DiskServer *server, DiskTarget target, GError **error);
void disk_writer_free(DiskWriter *writer);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(DiskWriter, disk_writer_free)
const DiskServer *disk_writer_get_nbd_server(const DiskWriter *writer);
/* Writes data, or zeros if it is NULL. Up to 8 threads may write different ranges at once. */
gboolean disk_writer_write(DiskWriter *writer, guint64 offset, const void *data, size_t length,
                           GError **error);
/* Makes the finished writes durable. No write may be under way. */
gboolean disk_writer_flush(DiskWriter *writer, GError **error);
/* Flushes all written data to disk and stops the NBD server. No writes are possible after. */
gboolean disk_writer_close(DiskWriter *writer, GError **error);
