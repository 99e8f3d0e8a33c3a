/* drivers/remote - what the kinds have in common that have a server: nfs, cifs, iscsi.
 *
 * Whoever touches the mount of a dead server waits for it, on NFS without end. So the server's
 * port is asked first, with a time limit, and whether something is mounted is read from the
 * kernel's list. A storage is mounted at storage_files_path().
 */
#pragma once

#include "backend/storage/driver.h"

#include <gio/gio.h>

/* server may have a port of its own. service: "NFS server", for the error, which is
 * WIRE_ERROR_UNAVAILABLE. *address (may be NULL) is where it answered, and the caller's. */
gboolean remote_answers(const StoragePlace *place, const char *server, guint16 port,
                        const char *service, GInetSocketAddress **address, GError **error);

gboolean remote_is_mounted(const char *path);
/* Mounts what lies at source, by calling mount() with the path, unless it is mounted. A mount
 * that an earlier storage of this name has left is unmounted first. */
gboolean remote_mount(const StoragePlace *place, const char *source,
                      gboolean (*mount)(const StoragePlace *place, const char *source,
                                        const char *path, GError **error),
                      GError **error);
/* The driver's deactivate(). */
gboolean remote_unmount(const StoragePlace *place, GError **error);

/* For measure(), when activate() has failed; takes failure and returns FALSE. A storage that is
 * mounted and whose server is gone fails with a timeout: it then counts as silent, and work on
 * other storages keeps away from it. */
gboolean remote_fail_measure(const StoragePlace *place, GError *failure, GError **error);
