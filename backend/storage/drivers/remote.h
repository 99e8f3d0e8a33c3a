/* drivers/remote - helpers for the server-based kinds: nfs, cifs, iscsi.
 *
 * Any access to the mount of a dead server blocks, on NFS forever. So the server's port is
 * probed first, with a timeout, and the mount state is read from the kernel's mount table. A
 * storage is mounted at storage_files_root_path(). */
#pragma once

#include "backend/storage/driver.h"

#include <gio/gio.h>

/* Returns the port that the storage's mount options name, or else default_port. */
guint16 remote_port_from_mount_options(const StorageConfig *storage, guint16 default_port);

/* Probes the server, whose name may include its own port. service ("NFS server") is used in the
 * error, WIRE_ERROR_UNAVAILABLE. *address (may be NULL) is set to the address that answered;
 * the caller owns it. */
gboolean remote_probe_server(const StorageConfig *storage, const char *server, guint16 port,
                             const char *service, GInetSocketAddress **address, GError **error);

/* Mounts source by calling mount() with the mount point, unless it is already mounted. First
 * unmounts a stale mount of an earlier storage with this name. */
gboolean remote_ensure_share_mounted(const StorageConfig *storage, const char *source,
                                     gboolean (*mount)(const StorageConfig *storage,
                                                       const char *source, const char *path,
                                                       GError **error),
                                     GError **error);
/* Implements StorageDriver.deactivate. Files that are open stay usable until they are closed.
 */
gboolean remote_unmount_network_storage(const StorageConfig *storage, GError **error);

/* Calls activate() for get_usage(). A mounted storage whose server is gone fails with a
 * timeout; it then counts as unresponsive, and operations on other storages avoid it. */
gboolean remote_mount_for_usage_query(const StorageConfig *storage,
                                      gboolean (*activate)(const StorageConfig *, GError **),
                                      GError **error);
