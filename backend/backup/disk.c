#include "backend/backup/disk.h"

#include "backend/base/error.h"

#include <errno.h>
#include <libnbd.h>
#include <string.h>
#include <sys/socket.h>

/* Whether the NBD server reports anything to read in a chunk. */
enum { NOTHING, SOME };
enum {
    ASK_AT_ONCE = 1 << 30,
    READ_PIECE = 1 << 19,
    READS_AT_ONCE = 2,
    WRITE_PIECE = 1 << 20,
    WRITES_AT_ONCE = 8,
    ZERO_PIECE = 1 << 25,
    RESTORE_THREADS = 4
};

typedef struct nbd_handle Nbd;

/* Without a clean disconnect the server logs an error. */
static void close_disk(Nbd *nbd)
{
    if (nbd_aio_is_ready(nbd) == 1)
        (void)nbd_aio_disconnect(nbd, 0);
    nbd_close(nbd);
}
G_DEFINE_AUTOPTR_CLEANUP_FUNC(Nbd, close_disk)

/* reason is an errno, or 0 to use libnbd's last error. */
static gboolean fail_nbd(const DiskServer *server, const char *what, int reason, GError **error)
{
    const char *said = reason ? g_strerror(reason) : nbd_get_error();
    reason = reason ? reason : nbd_get_errno();
    return wire_fail(error, reason == ENOSPC ? WIRE_ERROR_STORAGE : WIRE_ERROR_UNAVAILABLE,
                     "%s can't be %s: %s", server->what, what, said ? said : "no reason given");
}

static Nbd *open_disk(const DiskServer *server, const char *context, GError **error)
{
    /* Retry once: QEMU disconnects a client that stalls for ten seconds in the handshake. A
     * backup runs at low priority, so that can happen on a very busy node. */
    for (int tries = 2;;) {
        g_autoptr(Nbd) nbd = nbd_create();
        if (nbd && nbd_set_export_name(nbd, server->name) == 0 &&
            /* A writer that does not request block size constraints may write any range, even
             * on storage with 4 KiB sectors. */
            (context ? nbd_add_meta_context(nbd, context)
                     : nbd_set_request_block_size(nbd, false)) == 0 &&
            nbd_connect_unix(nbd, server->socket) == 0) {
            (void)setsockopt(nbd_aio_get_fd(nbd), SOL_SOCKET, SO_SNDBUFFORCE,
                             &(int){WRITE_PIECE}, sizeof(int));
            /* Skip zeroing the buffer: it is not used after a failed read. */
            (void)nbd_set_pread_initialize(nbd, FALSE);
            return g_steal_pointer(&nbd);
        }
        if (--tries == 0) {
            (void)fail_nbd(server, "opened", 0, error);
            return NULL;
        }
    }
}

/* ---- reading and writing ---- */

static int on_transferred(void *user, int *error)
{
    int *reason = user;
    if (*error != 0 && *reason == 0)
        *reason = *error;
    return 1;
}

static gint64 start_async_transfer(Nbd *nbd, gboolean write, guint8 *data, size_t length,
                                   guint64 offset, int *reason)
{
    const nbd_completion_callback done = {.callback = on_transferred, .user_data = reason};
    return write ? nbd_aio_pwrite(nbd, data, length, offset, done, 0)
                 : nbd_aio_pread(nbd, data, length, offset, done, 0);
}

/* Transfers several pieces concurrently. The read sizes were measured: smaller pieces wake
 * QEMU's threads too often, and with more in flight a VM's QEMU allocates fresh memory from the
 * kernel each time. *reason is an errno, or 0 if libnbd has the error. */
static gboolean transfer(Nbd *nbd, gboolean write, guint8 *data, size_t length, guint64 offset,
                         int *reason)
{
    gboolean good = TRUE;
    *reason = 0;
    for (size_t done = 0; (good && done < length) || nbd_aio_in_flight(nbd) > 0;) {
        if (good && done < length &&
            nbd_aio_in_flight(nbd) < (write ? WRITES_AT_ONCE : READS_AT_ONCE)) {
            size_t piece = MIN(length - done, write ? WRITE_PIECE : READ_PIECE);
            good = start_async_transfer(nbd, write, data + done, piece, offset + done,
                                        reason) >= 0;
            done += piece;
        } else if (nbd_poll(nbd, -1) < 0) {
            return FALSE;
        }
        good = good && *reason == 0;
    }
    return good;
}

/* ---- finding the chunks to read ---- */

typedef struct {
    const char *context;
    gboolean dirty; /* the context is a dirty bitmap */
    guint64 size, chunk_size;
    guint8 *chunks;   /* NOTHING or SOME for each chunk */
    guint64 answered; /* end offset of the last reply */
} Map;

static int on_extents(void *user, const char *context, uint64_t offset, uint32_t *entries,
                      size_t count, int *error)
{
    Map *map = user;
    if (strcmp(context, map->context) != 0)
        return 0;
    for (size_t i = 0; i + 1 < count && offset < map->size; i += 2) {
        guint64 end = MIN(offset + entries[i], map->size);
        gboolean wanted =
            map->dirty ? (entries[i + 1] & 1) != 0 : (entries[i + 1] & LIBNBD_STATE_ZERO) == 0;
        if (wanted && end > offset)
            memset(map->chunks + offset / map->chunk_size, SOME,
                   (end - 1) / map->chunk_size - offset / map->chunk_size + 1);
        offset = end;
    }
    map->answered = offset;
    return 0;
}

static gboolean query_block_status(Nbd *nbd, const DiskServer *server, Map *map, GError **error)
{
    nbd_extent_callback callback = {.callback = on_extents, .user_data = map};
    for (guint64 offset = 0; offset < map->size; offset = map->answered) {
        map->answered = offset;
        if (!job_continue(server->job, error))
            return FALSE;
        if (nbd_block_status(nbd, MIN(map->size - offset, ASK_AT_ONCE), offset, callback, 0) <
            0)
            return fail_nbd(server, "queried for its block status", 0, error);
        if (map->answered == offset)
            return wire_fail(error, WIRE_ERROR_UNAVAILABLE,
                             "%s: no reply to the block status request", server->what);
    }
    return TRUE;
}

/* ---- backing up ---- */

static void report_progress(const DiskServer *server, const char *doing, guint64 done,
                            guint64 size)
{
    double part = size > 0 ? (double)done / (double)size : 1;
    g_autofree char *words = g_strdup_printf("%s %s", doing, server->what);
    job_progress(server->job, server->from + (server->to - server->from) * part, words);
}

static gboolean read_chunk(Nbd *nbd, const DiskServer *server, Packer *packer,
                           BackupIndex *index, guint place, const ChunkDigest *before,
                           GError **error)
{
    size_t length = backup_index_length(index, place);
    guint8 *buffer = packer_take(packer, error);
    if (!buffer)
        return FALSE;
    int reason;
    if (!transfer(nbd, FALSE, buffer, length, backup_index_start(index, place), &reason)) {
        packer_return(packer, buffer);
        return fail_nbd(server, "read", reason, error);
    }
    packer_put(packer, index, place, buffer, length, before);
    job_pace(server->job, length);
    return TRUE;
}

/* Returns the previous backup's digest for the chunk at place, or NULL if it has no matching
 * chunk. */
static const ChunkDigest *previous_digest(const BackupIndex *index, const BackupIndex *before,
                                          guint place)
{
    return before && before->fixed && before->chunk_size == index->chunk_size &&
                   place < before->count &&
                   backup_index_length(before, place) == backup_index_length(index, place)
               ? backup_index_digest(before, place)
               : NULL;
}

static gboolean read_chunks(Nbd *nbd, const DiskServer *server, Packer *packer, const Map *map,
                            const BackupIndex *before, BackupIndex *index, DiskStats *stats,
                            GError **error)
{
    for (guint i = 0; i < index->count; i++) {
        const ChunkDigest *last = previous_digest(index, before, i);
        if (!job_continue(server->job, error))
            return FALSE;
        if (map->chunks[i] == SOME) {
            if (!read_chunk(nbd, server, packer, index, i, last, error))
                return FALSE;
            stats->read += backup_index_length(index, i);
        } else if (map->dirty) {
            *backup_index_digest(index, i) = *last;
        } else if (!packer_put_zeros(packer, index, i, error)) {
            return FALSE;
        }
        report_progress(server, "saving", backup_index_start(index, i), index->size);
    }
    return TRUE;
}

BackupIndex *disk_save(const DiskServer *server, Packer *packer, const BackupIndex *before,
                       const char *bitmap, DiskStats *stats, GError **error)
{
    g_autofree char *context =
        bitmap ? g_strdup_printf("qemu:dirty-bitmap:%s", bitmap) : g_strdup("base:allocation");
    g_autoptr(Nbd) nbd = open_disk(server, context, error);
    if (!nbd)
        return NULL;
    gint64 size = nbd_get_size(nbd);
    gboolean can_tell = nbd_can_meta_context(nbd, context) > 0;
    if (size > (gint64)server->chunk_size * CHUNK_COUNT_MAX)
        return wire_fail_null(
            error, WIRE_ERROR_LIMIT,
            "%s is too large: a backup in chunks of %u MiB holds a disk of %u TiB",
            server->what, server->chunk_size >> 20,
            (server->chunk_size >> 20) * (CHUNK_COUNT_MAX >> 20));
    if (size <= 0 ||
        (bitmap && (!can_tell || !before || !before->fixed ||
                    before->chunk_size != server->chunk_size || before->size != (guint64)size)))
        return wire_fail_null(
            error, WIRE_ERROR_UNAVAILABLE,
            "cannot back up %s: its size or its dirty bitmap is not as expected", server->what);
    g_autoptr(BackupIndex) index = backup_index_new_fixed((guint64)size, server->chunk_size);
    g_autofree guint8 *chunks = g_malloc0(index->count);
    Map map = {.context = context,
               .dirty = bitmap != NULL,
               .size = (guint64)size,
               .chunk_size = server->chunk_size,
               .chunks = chunks};
    DiskStats found = {.size = (guint64)size};
    if (!can_tell)
        memset(chunks, SOME, index->count);
    if ((can_tell && !query_block_status(nbd, server, &map, error)) ||
        !read_chunks(nbd, server, packer, &map, before, index, &found, error)) {
        /* Chunks still in flight write to the index, so wait before freeing it. */
        (void)packer_wait(packer, NULL);
        return NULL;
    }
    *stats = found;
    return g_steal_pointer(&index);
}

/* ---- filling a new disk ---- */

struct DiskWriter {
    DiskServer server;
    GAsyncQueue *idle; /* idle connections */
    guint64 stale_block;
    GMutex mutex;
    guint8 *touched; /* one bit per stale_block: set once it has no stale data */
};

DiskWriter *disk_writer_new(const DiskServer *server, guint64 stale_block)
{
    DiskWriter *writer = g_new0(DiskWriter, 1);
    writer->server = *server;
    writer->idle = g_async_queue_new_full((GDestroyNotify)close_disk);
    writer->stale_block = stale_block;
    g_mutex_init(&writer->mutex);
    return writer;
}

void disk_writer_free(DiskWriter *writer)
{
    if (!writer)
        return;
    g_async_queue_unref(writer->idle);
    g_mutex_clear(&writer->mutex);
    g_free(writer->touched);
    g_free(writer);
}

/* Writes real zeros: a hole would be a discard, which a thin pool with stale blocks may
 * ignore. */
static gboolean write_zeros(Nbd *nbd, guint64 from, guint64 to)
{
    for (; from < to; from += ZERO_PIECE)
        if (nbd_zero(nbd, MIN(to - from, ZERO_PIECE), from, LIBNBD_CMD_FLAG_NO_HOLE) < 0)
            return FALSE;
    return TRUE;
}

/* The first write to a block zeroes the rest of that block; other writes to it wait until
 * then. */
static gboolean zero_around(DiskWriter *writer, Nbd *nbd, guint64 from, guint64 to)
{
    g_autoptr(GMutexLocker) locker = g_mutex_locker_new(&writer->mutex);
    const guint64 block = writer->stale_block, size = (guint64)MAX(nbd_get_size(nbd), 0);
    if (!writer->touched)
        writer->touched = g_malloc0(size / block / 8 + 1);
    for (guint64 i = from / block; i * block < MIN(to, size); i++) {
        if (writer->touched[i / 8] >> i % 8 & 1)
            continue;
        writer->touched[i / 8] |= (guint8)(1u << i % 8);
        if (!write_zeros(nbd, i * block, from) ||
            !write_zeros(nbd, to, MIN((i + 1) * block, size)))
            return FALSE;
    }
    return TRUE;
}

gboolean disk_writer_write(DiskWriter *writer, guint64 offset, const void *data, size_t length,
                           GError **error)
{
    int reason = 0;
    g_autoptr(Nbd) nbd = g_async_queue_try_pop(writer->idle);
    if (!nbd && !(nbd = open_disk(&writer->server, NULL, error)))
        return FALSE;
    if ((writer->stale_block && !zero_around(writer, nbd, offset, offset + length)) ||
        !transfer(nbd, TRUE, (guint8 *)(gintptr)data, length, offset, &reason))
        return fail_nbd(&writer->server, "written", reason, error);
    g_async_queue_push(writer->idle, g_steal_pointer(&nbd));
    job_pace(writer->server.job, length);
    return TRUE;
}

gboolean disk_writer_flush(DiskWriter *writer, GError **error)
{
    for (;;) {
        g_autoptr(Nbd) nbd = g_async_queue_try_pop(writer->idle);
        if (!nbd)
            return TRUE;
        if (nbd_flush(nbd, 0) < 0)
            return fail_nbd(&writer->server, "written", 0, error);
    }
}

/* ---- restoring ---- */

/* State shared by the restore threads, each of which claims the next chunk. */
typedef struct {
    DiskWriter *writer;
    const DiskServer *server;
    BackupSession *session;
    const BackupIndex *index;
    ChunkDigest zeros;
    gboolean salvage;
    gint next, lost; /* atomic */
    GMutex mutex;
    GError *failure;
} Restore;

static gboolean restore_chunk(Restore *restore, guint8 *buffer, guint place, GError **error)
{
    const BackupIndex *index = restore->index;
    const ChunkDigest *digest = backup_index_digest(index, place);
    size_t length = backup_index_length(index, place);
    if (chunk_digest_equal(digest, &restore->zeros))
        return TRUE;
    guint64 start = backup_index_start(index, place);
    g_autoptr(GError) damage = NULL;
    if (backup_chunk_read(restore->session, digest, buffer, length, &damage))
        return disk_writer_write(restore->writer, start, buffer, length, error);
    if (!restore->salvage || !backup_error_is_damage(damage))
        return backup_fail_damaged(error, g_steal_pointer(&damage));
    g_atomic_int_inc(&restore->lost);
    job_log(restore->server->job, "%s: %zu bytes at offset %" G_GUINT64_FORMAT " are lost: %s",
            restore->server->what, length, start, damage->message);
    return TRUE;
}

/* Reports progress and checks for cancellation under the mutex: a Job is not thread-safe. */
static gboolean report_and_check_cancel(Restore *restore, guint place, GError **error)
{
    g_mutex_lock(&restore->mutex);
    report_progress(restore->server, "restoring", backup_index_start(restore->index, place),
                    restore->index->size);
    gboolean good = job_continue(restore->server->job, error);
    g_mutex_unlock(&restore->mutex);
    return good;
}

static gpointer run_restore(gpointer data)
{
    Restore *restore = data;
    g_autoptr(GError) error = NULL;
    g_autofree guint8 *buffer = g_malloc(restore->index->chunk_size);
    guint place;
    while (!error &&
           (place = (guint)g_atomic_int_add(&restore->next, 1)) < restore->index->count)
        (void)(report_and_check_cancel(restore, place, &error) &&
               restore_chunk(restore, buffer, place, &error));
    if (error) {
        g_atomic_int_set(&restore->next, (gint)restore->index->count);
        g_mutex_lock(&restore->mutex);
        if (!restore->failure)
            restore->failure = g_steal_pointer(&error);
        g_mutex_unlock(&restore->mutex);
    }
    return NULL;
}

ChunkDigest disk_zero_digest(const BackupIndex *index)
{
    ChunkDigest digest;
    g_autofree guint8 *zeros = g_malloc0(index->chunk_size);
    backup_key_digest(index->key, zeros, index->chunk_size, &digest);
    return digest;
}

guint64 disk_data_size(const BackupIndex *index)
{
    const ChunkDigest zeros = disk_zero_digest(index);
    guint64 size = 0;
    for (guint i = 0; i < index->count; i++)
        if (!chunk_digest_equal(backup_index_digest(index, i), &zeros))
            size += backup_index_length(index, i);
    return size;
}

gboolean disk_restore(DiskWriter *writer, BackupSession *session, const BackupIndex *index,
                      gboolean salvage, GError **error)
{
    const DiskServer *server = &writer->server;
    Restore restore = {writer, server, session, index, disk_zero_digest(index), salvage};
    GThread *threads[RESTORE_THREADS];
    g_mutex_init(&restore.mutex);
    for (size_t i = 0; i < G_N_ELEMENTS(threads); i++)
        threads[i] = g_thread_new("restore", run_restore, &restore);
    for (size_t i = 0; i < G_N_ELEMENTS(threads); i++)
        (void)g_thread_join(threads[i]);
    g_mutex_clear(&restore.mutex);
    if (restore.lost)
        job_warn(
            server->job,
            "%s has zeros in the place of %d damaged chunks, which the log lists: check its "
            "file systems",
            server->what, restore.lost);
    if (restore.failure)
        g_propagate_error(error, restore.failure);
    return restore.failure == NULL;
}
