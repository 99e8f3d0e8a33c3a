#include "agent/migration/mirror.h"

#include "backend/base/bytes.h"
#include "backend/base/io.h"
#include "backend/base/wait.h"
#include "backend/peer/relay.h"

#include <errno.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

/* The magic numbers that begin a client's messages. */
enum { OPTION = 0x49484156, REQUEST = 0x25609513, EXTENDED_REQUEST = 0x21e41c71 };
enum { OPTION_EXPORT_NAME = 1, OPTION_GO = 7 };
enum { WRITE = 1, TRIM = 4, WRITE_ZEROES = 6 };
enum {
    PAYLOAD_MAX = 32 << 20, /* QEMU's own limit */
    BLOCK_BITS = 16,        /* writes are tracked in blocks of 64 KiB */
    DISK_BITS = 46,         /* supports disks of up to 64 TiB */
    CONNECTIONS_MAX = 1024
};

struct MirrorNbdProxy {
    char *upstream;
    MirrorOptions options;
    int listening;
    GThread *thread;
    /* Connection objects; owned by the listener thread until it exits. */
    GPtrArray *connections;
    GMutex lock;
    GHashTable *exports; /* set of the NBD exports that clients have requested, as GBytes */
};

typedef struct {
    MirrorNbdProxy *filter;
    int client, server;
    GThread *requests, *replies;
    gboolean fresh;      /* no earlier connection used the same NBD export (disk) */
    GByteArray *written; /* bitmap of the disk blocks that have been written */
    GByteArray *payload;
} Connection;

static void shutdown_connection(const Connection *connection)
{
    (void)shutdown(connection->client, SHUT_RDWR);
    (void)shutdown(connection->server, SHUT_RDWR);
}

/* ---- write tracking ---- */

static gboolean is_range_unwritten(const Connection *connection, guint64 first, guint64 last)
{
    const GByteArray *bits = connection->written;
    for (guint64 block = first; block <= last && block / 8 < bits->len; block++)
        if (bits->data[block / 8] & 1u << block % 8)
            return FALSE;
    return TRUE;
}

static void mark_blocks_written(const Connection *connection, guint64 first, guint64 last)
{
    GByteArray *bits = connection->written;
    guint had = bits->len;
    if (last / 8 >= had) {
        g_byte_array_set_size(bits, (guint)(last / 8 + 1));
        memset(bits->data + had, 0, bits->len - had);
    }

    for (guint64 block = first; block <= last; block++)
        bits->data[block / 8] |= (guint8)(1u << block % 8);
}

/* Returns whether this write only puts zeros into blocks that were never written. Its data is
 * in connection->payload. */
static gboolean is_redundant_zero_write(Connection *connection, guint64 offset, guint64 length)
{
    const GByteArray *data = connection->payload;
    if ((offset | length | (offset + length)) >> DISK_BITS)
        connection->fresh = FALSE;
    if (!connection->fresh || !length)
        return FALSE;

    guint64 first = offset >> BLOCK_BITS, last = (offset + length - 1) >> BLOCK_BITS;
    if (bytes_are_zero(data->data, data->len))
        return is_range_unwritten(connection, first, last);
    mark_blocks_written(connection, first, last);
    return FALSE;
}

/* ---- from the client ---- */

static gboolean read_payload(const Connection *connection, guint64 length)
{
    return length <= PAYLOAD_MAX && g_byte_array_set_size(connection->payload, (guint)length) &&
           io_read_all(connection->client, connection->payload->data, length);
}

static gboolean forward_request(const Connection *connection, const guint8 *head, size_t length)
{
    return io_send_all(connection->server, head, length) &&
           io_send_all(connection->server, connection->payload->data, connection->payload->len);
}

/* NBD option header, in bytes: magic 8, option 4, length 4. */
static gboolean relay_nbd_option(Connection *connection, guint8 *head)
{
    MirrorNbdProxy *filter = connection->filter;
    if (!io_read_all(connection->client, head + 4, 12) ||
        !read_payload(connection, bytes_get_be(head + 12, 4)))
        return FALSE;

    guint64 option = bytes_get_be(head + 8, 4);
    if (option == OPTION_GO || option == OPTION_EXPORT_NAME) {
        g_mutex_lock(&filter->lock);
        connection->fresh = g_hash_table_add(
            filter->exports, g_bytes_new(connection->payload->data, connection->payload->len));
        g_mutex_unlock(&filter->lock);
    }

    return forward_request(connection, head, 16);
}

/* NBD request header, in bytes: magic 4, flags 2, type 2, cookie 8, offset 8, length 4 or 8. */
static gboolean filter_and_forward_nbd_request(Connection *connection, guint8 *head,
                                               size_t length_bytes)
{
    MirrorOptions *options = &connection->filter->options;
    size_t size = 24 + length_bytes;
    if (!io_read_all(connection->client, head + 4, size - 4))
        return FALSE;

    guint64 type = bytes_get_be(head + 6, 2), length = bytes_get_be(head + 24, length_bytes);
    if (!read_payload(connection, type == WRITE ? length : 0))
        return FALSE;

    if (options->skip_zeros && (type == WRITE || type == WRITE_ZEROES) &&
        is_redundant_zero_write(connection, bytes_get_be(head + 16, 8), length)) {
        memcpy(head + 4, (const guint8[]){0, 0, 0, TRIM}, 4);
        g_byte_array_set_size(connection->payload, 0);
    }

    /* After a cancellation, QEMU still has to finish its requests. */
    (void)wait_for_rate_limit(options->job, &options->limit, connection->payload->len, NULL);
    return forward_request(connection, head, size);
}

/* A full socket does not become writable by a shutdown, so QEMU would wait to send forever. */
static void discard_requests(const Connection *connection)
{
    guint8 piece[1 << 14];
    while (io_read_all(connection->client, piece, sizeof piece))
        continue;
}

static gpointer forward_nbd_requests_thread(gpointer data)
{
    Connection *connection = data;
    guint8 head[32];
    /* The NBD handshake starts with 4 bytes of client flags. */
    gboolean ok =
        io_read_all(connection->client, head, 4) && forward_request(connection, head, 4);

    while (ok && io_read_all(connection->client, head, 4)) {
        guint64 magic = bytes_get_be(head, 4);
        if (magic == OPTION)
            ok = relay_nbd_option(connection, head);
        else
            ok = (magic == REQUEST || magic == EXTENDED_REQUEST) &&
                 filter_and_forward_nbd_request(connection, head, magic == REQUEST ? 4 : 8);
    }

    (void)shutdown(connection->server, SHUT_WR);
    discard_requests(connection);
    return NULL;
}

/* ---- from the server ---- */

static gpointer forward_replies_to_client(gpointer data)
{
    const Connection *connection = data;
    guint8 piece[1 << 14];
    for (ssize_t got; (got = read(connection->server, piece, sizeof piece)) != 0;)
        if (got < 0 ? errno != EINTR : !io_send_all(connection->client, piece, (size_t)got))
            break;

    shutdown_connection(connection);
    return NULL;
}

/* ---- connections ---- */

static void connection_free(gpointer data)
{
    Connection *connection = data;
    shutdown_connection(connection);
    g_thread_join(connection->requests);
    g_thread_join(connection->replies);

    (void)close(connection->client);
    (void)close(connection->server);
    g_byte_array_unref(connection->written);
    g_byte_array_unref(connection->payload);
    g_free(connection);
}

static gpointer accept_connections(gpointer data)
{
    MirrorNbdProxy *filter = data;
    while (filter->connections->len < CONNECTIONS_MAX) {
        g_auto(Descriptor) client = accept4(filter->listening, NULL, NULL, SOCK_CLOEXEC);
        if (client < 0 && errno == EINTR)
            continue;
        int server = client < 0 ? -1 : peer_socket_connect(filter->upstream, NULL);
        if (server < 0)
            break;

        Connection *connection = g_new(Connection, 1);
        *connection =
            (Connection){filter, g_steal_fd(&client), server, .written = g_byte_array_new(),
                         .payload = g_byte_array_sized_new(1)};
        connection->requests =
            g_thread_new("mirror-requests", forward_nbd_requests_thread, connection);
        connection->replies =
            g_thread_new("mirror-replies", forward_replies_to_client, connection);
        g_ptr_array_add(filter->connections, connection);
    }

    (void)shutdown(filter->listening, SHUT_RDWR);
    return NULL;
}

MirrorNbdProxy *mirror_nbd_proxy_new(const char *path, uid_t uid, gid_t gid,
                                     const char *upstream, MirrorOptions options,
                                     GError **error)
{
    int listening = peer_socket_listen(path, uid, gid, error);
    if (listening < 0)
        return NULL;

    MirrorNbdProxy *filter = g_new(MirrorNbdProxy, 1);
    *filter =
        (MirrorNbdProxy){.upstream = g_strdup(upstream),
                         .options = options,
                         .listening = listening,
                         .connections = g_ptr_array_new_with_free_func(connection_free),
                         .exports = g_hash_table_new_full(g_bytes_hash, g_bytes_equal,
                                                          (GDestroyNotify)g_bytes_unref, NULL)};
    g_mutex_init(&filter->lock);
    filter->thread = g_thread_new("mirror-listen", accept_connections, filter);
    return filter;
}

void mirror_nbd_proxy_free(MirrorNbdProxy *filter)
{
    if (!filter)
        return;

    (void)shutdown(filter->listening, SHUT_RDWR);
    g_thread_join(filter->thread);
    g_ptr_array_unref(filter->connections);

    (void)close(filter->listening);
    g_hash_table_unref(filter->exports);
    g_mutex_clear(&filter->lock);
    g_free(filter->upstream);
    g_free(filter);
}
