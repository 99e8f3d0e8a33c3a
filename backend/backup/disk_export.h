/* backup/disk_export - a disk in a backup as a read-only NBD server on a Unix socket, which
 * fetches chunks as they are asked for. A thread serves one client at a time.
 *
 * Protocol: https://github.com/NetworkBlockDevice/nbd/blob/master/doc/proto.md
 */
#pragma once

#include "backend/backup/backup.h"

typedef struct DiskExport DiskExport;

/* Takes ownership of the fixed index, even on failure. The session must outlive the export. */
DiskExport *disk_export_start(BackupSession *session, BackupIndex *index, const char *socket,
                              GError **error);
/* The same for any other disk. read() is called in the export's thread, within the size. */
typedef gboolean (*DiskExportRead)(gpointer user, guint64 offset, guint8 *data, size_t length,
                                   GError **error);
DiskExport *disk_export_start_reader(guint64 size, DiskExportRead read, gpointer user,
                                     const char *socket, GError **error);
/* Its client must have gone. Removes the socket. */
void disk_export_stop(DiskExport *export);
/* Why a read has failed since the last call, for the caller to free; or NULL. The client is
 * only told EIO. */
GError *disk_export_take_failure(DiskExport *export);
