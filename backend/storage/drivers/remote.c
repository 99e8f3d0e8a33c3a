#include "backend/storage/drivers/remote.h"

#include "backend/base/directory.h"
#include "backend/base/error.h"
#include "backend/base/io.h"
#include "backend/base/mounts.h"
#include "backend/base/program.h"
#include "backend/storage/drivers/files.h"
#include "backend/storage/lock.h"
#include "backend/wire/message.h"

#include <string.h>

enum { ANSWER_SECONDS = 3, UNMOUNT_SECONDS = 10 };

guint16 remote_port_from_mount_options(const StorageConfig *storage, guint16 default_port)
{
    guint64 port = default_port;
    SPLIT_EACH (option, wire_get_string(storage->parameters, "options", ""), ",")
        if (g_str_has_prefix(option, "port=") &&
            !g_ascii_string_to_unsigned(option + strlen("port="), 10, 1, G_MAXUINT16, &port,
                                        NULL))
            port = default_port;
    return (guint16)port;
}

gboolean remote_probe_server(const StorageConfig *storage, const char *server, guint16 port,
                             const char *service, GInetSocketAddress **address, GError **error)
{
    g_autoptr(GError) problem = NULL;
    g_autoptr(GSocketClient) client = g_socket_client_new();
    g_autoptr(GSocketConnectable) host = g_network_address_parse(server, port, &problem);
    if (!host)
        return wire_fail(error, WIRE_ERROR_PARAMS, "storage %s: %s", storage->name,
                         problem->message);

    g_socket_client_set_timeout(client, ANSWER_SECONDS);
    g_socket_client_set_enable_proxy(client, FALSE);
    g_autoptr(GSocketConnection) connection =
        g_socket_client_connect(client, host, NULL, &problem);
    GSocketAddress *peer = NULL;
    if (connection)
        peer = g_socket_connection_get_remote_address(connection, &problem);
    if (!peer)
        return wire_fail(error, WIRE_ERROR_UNAVAILABLE,
                         "storage %s: port %d of %s does not answer (%s): check its %s, and "
                         "the network to it",
                         storage->name, g_network_address_get_port(G_NETWORK_ADDRESS(host)),
                         g_network_address_get_hostname(G_NETWORK_ADDRESS(host)),
                         problem->message, service);

    if (address)
        *address = G_INET_SOCKET_ADDRESS(peer);
    else
        g_object_unref(peer);
    return TRUE;
}

/* Returns the newest mount point at path or, with `below`, also under it. The caller frees
 * it. */
static char *find_mount(const char *path, gboolean below)
{
    g_autoptr(GPtrArray) mounts = mounts_read(NULL);
    const char *found = NULL;

    PTR_EACH (const Mount, mount, mounts)
        if (below ? path_is_within(mount->path, path) : g_str_equal(mount->path, path))
            found = mount->path;
    return g_strdup(found);
}

static gboolean is_path_mounted(const char *path)
{
    g_autofree char *found = find_mount(path, FALSE);
    return found != NULL;
}

/* With `is_lazy`, a mount that is busy or has lost its server goes too. */
static gboolean unmount_share(const StorageConfig *storage, gboolean is_lazy, GError **error)
{
    g_autofree char *top = storage_files_root_path(storage);
    for (;;) {
        g_autofree char *path = find_mount(top, TRUE);
        if (!path)
            return TRUE;

        /* The helper umount.nfs would ask the server. */
        const char *lazy[] = {
            "umount", "--no-canonicalize", "--lazy", "--internal-only", "--", path, NULL};
        const char *plain[] = {"umount", "--no-canonicalize", "--", path, NULL};
        if (!program_run(is_lazy ? lazy : plain, UNMOUNT_SECONDS, NULL, error))
            return FALSE;
    }
}

gboolean remote_unmount_network_storage(const StorageConfig *storage, GError **error)
{
    return unmount_share(storage, TRUE, error);
}

/* The kernel's mount table normalizes the source, so a file next to the mount point records the
 * requested source. Without that file the mount is trusted. */
static gboolean is_mounted_from(const char *path, const char *source_file, const char *source)
{
    g_autofree char *mounted = NULL;
    return is_path_mounted(path) && (!g_file_get_contents(source_file, &mounted, NULL, NULL) ||
                                     g_str_equal(mounted, source));
}

gboolean remote_ensure_share_mounted(const StorageConfig *storage, const char *source,
                                     gboolean (*mount)(const StorageConfig *storage,
                                                       const char *source, const char *path,
                                                       GError **error),
                                     GError **error)
{
    g_autofree char *path = storage_files_root_path(storage);
    g_autofree char *source_file = g_strdup_printf(STORAGE_MOUNTS "/.%s.source", storage->name);
    g_autofree char *name = g_strconcat("mount-", storage->name, NULL);
    if (is_mounted_from(path, source_file, source))
        return TRUE;

    g_autoptr(StorageLock) lock = storage_lock_acquire(name, FALSE, error);
    if (!lock)
        return FALSE;
    if (is_mounted_from(path, source_file, source))
        return TRUE;

    if (!unmount_share(storage, FALSE, error))
        return wire_fail_prefix(
            error, "storage %s: cannot unmount its previous source: ", storage->name);

    if (!directory_make(path, error))
        return FALSE;
    if (!io_replace_path(source_file, source, -1, 0644, error))
        return FALSE;
    return mount(storage, source, path, error);
}

gboolean remote_mount_for_usage_query(const StorageConfig *storage,
                                      gboolean (*activate)(const StorageConfig *, GError **),
                                      GError **error)
{
    g_autofree char *path = storage_files_root_path(storage);
    g_autoptr(GError) failure = NULL;
    if (activate(storage, &failure))
        return TRUE;

    if (wire_error_code(failure) == WIRE_ERROR_UNAVAILABLE && is_path_mounted(path))
        failure->code = WIRE_ERROR_TIMEOUT;
    return wire_pass(error, &failure);
}
