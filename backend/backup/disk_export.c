#include "backend/backup/disk_export.h"

#include "backend/backup/stream.h"
#include "backend/base/bytes.h"
#include "backend/base/error.h"
#include "backend/base/io.h"
#include "backend/base/socket.h"

#include <errno.h>
#include <string.h>
#include <unistd.h>

#define OPTION_MAGIC       G_GUINT64_CONSTANT(0x49484156454f5054)
#define OPTION_REPLY_MAGIC G_GUINT64_CONSTANT(0x3e889045565a9)
#define REPLY_UNSUPPORTED  0x80000001u

enum { REQUEST_MAGIC = 0x25609513, REPLY_MAGIC = 0x67446698 };
enum { OPTION_EXPORT_NAME = 1, OPTION_ABORT = 2, COMMAND_READ = 0, FLAG_NO_ZEROES = 2 };
enum { REQUEST_SIZE = 28, REPLY_SIZE = 16 };
enum { OPTION_MAX = 8192, READ_MAX = 32 << 20, QUEUE_MAX = 64 };
/* Several chunks are cached: a file system alternates between reading metadata and data. */
enum { CACHED_CHUNKS = 8 };

typedef struct {
    ChunkReader *reader; /* holds the most recently read chunk */
    guint position;
} Slot;

typedef struct {
    BackupIndex *index;
    Slot slots[CACHED_CHUNKS]; /* most recently used first */
} ChunkCache;

struct DiskExport {
    guint64 size;
    DiskExportRead read;
    gpointer user;
    guint threads;
    char *path;
    int listener;
    GThread *thread;
    ChunkCache *chunks; /* read()'s user data when exporting a backup's disk; else NULL */
    GMutex sending;     /* held for each reply */
    GMutex mutex;       /* protects the rest */
    int client;         /* -1: none; changes only while no read is under way */
    gboolean stopping;
    GError *failure;
};

/* The "fixed newstyle" handshake, with only the option that every client must support. */
static gboolean negotiate_nbd(const DiskExport *export, int client)
{
    guint8 flags[4], head[16], data[OPTION_MAX], reply[134] = {0};
    if (!io_send_all(client, "NBDMAGICIHAVEOPT\0\3", 18) || !io_read_all(client, flags, 4))
        return FALSE;

    while (io_read_all(client, head, sizeof head) && bytes_get_be(head, 8) == OPTION_MAGIC &&
           bytes_get_be(head + 12, 4) <= OPTION_MAX &&
           io_read_all(client, data, bytes_get_be(head + 12, 4))) {
        const guint64 option = bytes_get_be(head + 8, 4);
        if (option == OPTION_EXPORT_NAME) {
            memset(reply, 0, sizeof reply);
            bytes_put_be(reply, 8, export->size);
            bytes_put_be(reply + 8, 2, 3); /* NBD flags: HAS_FLAGS, READ_ONLY */
            return io_send_all(client, reply, flags[3] & FLAG_NO_ZEROES ? 10 : sizeof reply);
        }

        bytes_put_be(reply, 8, OPTION_REPLY_MAGIC);
        bytes_put_be(reply + 8, 4, option);
        bytes_put_be(reply + 12, 4, REPLY_UNSUPPORTED);
        if (option == OPTION_ABORT || !io_send_all(client, reply, 20))
            break;
    }
    return FALSE;
}

/* Returns 0, or the errno for the client. */
static int read_exported_disk_bytes(DiskExport *export, guint64 offset, guint8 *data,
                                    size_t length)
{
    GError *failure = NULL;
    if (offset > export->size || length > export->size - offset)
        return EINVAL;
    if (export->read(export->user, offset, data, length, &failure))
        return 0;

    g_autoptr(GMutexLocker) locker = g_mutex_locker_new(&export->mutex);
    g_clear_error(&export->failure);
    export->failure = failure;
    return EIO;
}

/* Frees the request. */
static void answer_read(gpointer data, gpointer user)
{
    g_autofree guint8 *request = data;
    DiskExport *export = user;
    const size_t length = bytes_get_be(request + 24, 4);
    g_autofree guint8 *reply = g_malloc(REPLY_SIZE + length);

    const int problem = read_exported_disk_bytes(export, bytes_get_be(request + 16, 8),
                                                 reply + REPLY_SIZE, length);
    bytes_put_be(reply, 4, REPLY_MAGIC);
    bytes_put_be(reply + 4, 4, (guint64)problem);
    memcpy(reply + 8, request + 8, 8);

    g_autoptr(GMutexLocker) locker = g_mutex_locker_new(&export->sending);
    if (!io_send_all(export->client, reply, REPLY_SIZE + (problem ? 0 : length)))
        (void)shutdown(export->client, SHUT_RDWR);
}

/* Returns the next request (g_free), or NULL unless it is a read: any other is a disconnect, or
 * invalid for a read-only disk. */
static guint8 *receive_read(int client)
{
    guint8 request[REQUEST_SIZE];
    if (!io_read_all(client, request, sizeof request))
        return NULL;

    if (bytes_get_be(request, 4) != REQUEST_MAGIC)
        return NULL;
    if (bytes_get_be(request + 6, 2) != COMMAND_READ)
        return NULL;
    if (bytes_get_be(request + 24, 4) > READ_MAX)
        return NULL;
    return g_memdup2(request, sizeof request);
}

static void serve_client(DiskExport *export)
{
    if (!negotiate_nbd(export, export->client))
        return;

    GThreadPool *pool = NULL;
    if (export->threads > 1)
        pool = g_thread_pool_new(answer_read, export, (int)export->threads, TRUE, NULL);

    for (guint8 *request; (request = receive_read(export->client));) {
        if (pool && g_thread_pool_unprocessed(pool) < QUEUE_MAX)
            (void)g_thread_pool_push(pool, request, NULL);
        else
            answer_read(request, export);
    }

    if (pool)
        g_thread_pool_free(pool, FALSE, TRUE);
}

/* Closes the previous client. Returns FALSE if the export is being stopped. */
static gboolean replace_client(DiskExport *export, int client)
{
    g_autoptr(GMutexLocker) locker = g_mutex_locker_new(&export->mutex);
    io_close(&export->client);
    export->client = client;
    return !export->stopping;
}

static gpointer run_nbd_accept_loop(gpointer data)
{
    DiskExport *export = data;

    while (replace_client(export, -1)) {
        const int client = accept4(export->listener, NULL, NULL, SOCK_CLOEXEC);
        if (client < 0 && errno != EINTR)
            break;
        if (client >= 0 && replace_client(export, client))
            serve_client(export);
    }
    return NULL;
}

DiskExport *disk_export_start_with_callback(guint64 size, DiskExportRead read, gpointer user,
                                            const char *path, GError **error)
{
    return disk_export_start_concurrent(size, read, user, 1, path, error);
}

DiskExport *disk_export_start_concurrent(guint64 size, DiskExportRead read, gpointer user,
                                         guint threads, const char *path, GError **error)
{
    (void)unlink(path);
    DiskExport *export = g_new(DiskExport, 1);
    *export = (DiskExport){.size = size,
                           .read = read,
                           .user = user,
                           .threads = threads,
                           .path = g_strdup(path),
                           .listener = socket_listen(path, SOCK_STREAM, 4),
                           .client = -1};
    g_mutex_init(&export->sending);
    g_mutex_init(&export->mutex);

    if (export->listener < 0) {
        wire_error_set_errno(error, WIRE_ERROR_FAILED, "cannot export a disk over NBD at %s",
                             path);
        disk_export_stop(export);
        return NULL;
    }

    export->thread = g_thread_new("disk-export", run_nbd_accept_loop, export);
    return export;
}

static ChunkReader *get_cached_chunk_reader(ChunkCache *chunks, guint position)
{
    size_t at = 0;
    while (at < CACHED_CHUNKS - 1 && chunks->slots[at].position != position)
        at++;

    const Slot slot = {chunks->slots[at].reader, position};
    memmove(chunks->slots + 1, chunks->slots, at * sizeof slot);
    chunks->slots[0] = slot;
    return slot.reader;
}

static gboolean read_chunks(gpointer user, guint64 offset, guint8 *data, size_t length,
                            GError **error)
{
    ChunkCache *chunks = user;
    const guint64 chunk = chunks->index->chunk_size;
    for (size_t piece; length > 0; offset += piece, data += piece, length -= piece) {
        piece = MIN(length, chunk - offset % chunk);
        if (!chunk_reader_read(get_cached_chunk_reader(chunks, (guint)(offset / chunk)), offset,
                               data, piece, error))
            return FALSE;
    }
    return TRUE;
}

static void chunks_free(ChunkCache *chunks)
{
    for (size_t i = 0; i < CACHED_CHUNKS; i++)
        chunk_reader_free(chunks->slots[i].reader);
    backup_index_free(chunks->index);
    g_free(chunks);
}

DiskExport *disk_export_start(BackupSession *session, BackupIndex *index, const char *path,
                              GError **error)
{
    ChunkCache *chunks = g_new(ChunkCache, 1);
    chunks->index = index;
    for (size_t i = 0; i < CACHED_CHUNKS; i++)
        chunks->slots[i] = (Slot){chunk_reader_new(session, index), G_MAXUINT};

    DiskExport *export = NULL;
    if (index->fixed)
        export = disk_export_start_with_callback(index->size, read_chunks, chunks, path, error);
    else
        wire_error_set(error, WIRE_ERROR_FAILED, "cannot export a disk over NBD at %s: %s",
                       path, g_strerror(EINVAL));

    if (export)
        export->chunks = chunks;
    else
        chunks_free(chunks);
    return export;
}

void disk_export_stop(DiskExport *export)
{
    g_mutex_lock(&export->mutex);
    export->stopping = TRUE;
    if (export->client >= 0)
        (void)shutdown(export->client, SHUT_RDWR);
    g_mutex_unlock(&export->mutex);

    (void)shutdown(export->listener, SHUT_RDWR);
    if (export->thread)
        (void)g_thread_join(export->thread);
    (void)close(export->listener);
    (void)unlink(export->path);
    g_clear_pointer(&export->chunks, chunks_free);
    g_clear_error(&export->failure);
    g_mutex_clear(&export->mutex);
    g_mutex_clear(&export->sending);
    g_free(export->path);
    g_free(export);
}

GError *disk_export_steal_read_error(DiskExport *export)
{
    g_autoptr(GMutexLocker) locker = g_mutex_locker_new(&export->mutex);
    return g_steal_pointer(&export->failure);
}
