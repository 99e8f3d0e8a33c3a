/* image/qcow2 - snapshots inside of a qcow2 file, and overlays, by qemu-img. Only the list of
 * snapshots can be read while a QEMU has the file open. All functions block.
 */
#pragma once

#include "backend/storage/driver.h"

/* Of char *, oldest first. A file that is not there has none. */
GPtrArray *qcow2_snapshots(const char *path, GError **error);
gboolean qcow2_snapshot(const char *path, const char *snapshot, GError **error);
/* One that is not there is no error. */
gboolean qcow2_snapshot_delete(const char *path, const char *snapshot, GError **error);
/* The image loses its dirty bitmaps, which would be wrong afterwards. */
gboolean qcow2_roll_back(const char *path, const char *snapshot, GError **error);
/* Corrects the reference counts that a process has left which died while it changed them. */
gboolean qcow2_repair(const char *path, const Job *job, GError **error);

/* Makes an empty overlay above a disk, which it does not open. Only root can read it. */
gboolean qcow2_overlay(const char *path, const StorageAddress *below, guint64 size,
                       GError **error);
/* Writes an overlay into the disk below it. It keeps its content, so this may be repeated. */
gboolean qcow2_merge(const char *path, GError **error);
