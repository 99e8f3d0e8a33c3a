/* backup/disk_export - exports a disk in a backup read-only over NBD on a Unix socket, fetching
 * chunks on demand. A thread serves one client at a time.
 *
 * Protocol: https://github.com/NetworkBlockDevice/nbd/blob/master/doc/proto.md
 */
#pragma once

#include "backend/backup/backup.h"

typedef struct DiskExport DiskExport;

/* Takes ownership of the fixed index, even on failure. The session must outlive the export. */
DiskExport *disk_export_start(BackupSession *session, BackupIndex *index, const char *socket,
                              GError **error);
/* Exports a disk whose data comes from a callback. read() runs in the export's thread, and only
 * for ranges within the disk. */
typedef gboolean (*DiskExportRead)(gpointer user, guint64 offset, guint8 *data, size_t length,
                                   GError **error);
DiskExport *disk_export_start_with_callback(guint64 size, DiskExportRead read, gpointer user,
                                            const char *socket, GError **error);
/* The same, but up to `threads` calls of read() run at once, so that a slow one delays no
 * other. */
DiskExport *disk_export_start_concurrent(guint64 size, DiskExportRead read, gpointer user,
                                         guint threads, const char *socket, GError **error);
/* Disconnects the client, waits for its reads, and removes the socket. */
void disk_export_stop(DiskExport *export);
/* Returns the error of a read that failed since the last call, or NULL; the caller frees it.
 * The NBD client sees only EIO. */
GError *disk_export_steal_read_error(DiskExport *export);
