#include "backend/backup/disk.h"

#include "backend/backup/blob.h"
#include "backend/backup/sha256.h"
#include "backend/base/error.h"
#include "backend/base/parallel.h"

#include <string.h>

/* The threads also hide the latency of a distant store. */
enum { RESTORE_THREADS = 8 };

/* ---- backing up ---- */

static gboolean fits_index(guint64 size, guint chunk_size)
{
    return size <= (guint64)chunk_size * CHUNK_COUNT_MAX;
}

guint disk_choose_chunk_size(guint asked, gint64 previous, guint64 size)
{
    const gint64 wanted = asked ? asked : previous;
    if (wanted == CHUNK_SIZE_SMALL && fits_index(size, CHUNK_SIZE_SMALL))
        return CHUNK_SIZE_SMALL;
    return CHUNK_SIZE;
}

/* Sets wanted[i] for each chunk that has to be read. */
static gboolean select_chunks_to_read(DiskReader *reader, guint64 chunk, guint8 *wanted,
                                      GError **error)
{
    StorageExtent found = {0};
    while (disk_reader_next_extent(reader, found.offset + found.length, &found, error)) {
        if (!found.length)
            return TRUE;
        const guint64 first = found.offset / chunk,
                      last = (found.offset + found.length - 1) / chunk;
        memset(wanted + first, TRUE, last - first + 1);
    }
    return FALSE;
}

static gboolean read_chunk(DiskReader *reader, ChunkWriter *packer, BackupIndex *index,
                           guint position, const ChunkDigest *before, GError **error)
{
    size_t length = backup_index_chunk_length(index, position);
    guint8 *buffer = chunk_writer_acquire_buffer(packer, error);
    if (!buffer)
        return FALSE;

    if (!disk_reader_read(reader, backup_index_chunk_offset(index, position), buffer, length,
                          error)) {
        chunk_writer_release_buffer(packer, buffer);
        return FALSE;
    }

    chunk_writer_put_chunk(packer, index, position, buffer, length, before);
    job_throttle(reader->server.job, length);
    disk_report_progress(&reader->server, "saving", backup_index_chunk_offset(index, position),
                         index->size);
    return TRUE;
}

/* Returns the previous backup's digest for the chunk at this position, or NULL if it has no
 * matching chunk. */
static const ChunkDigest *previous_backup_chunk_digest(const BackupIndex *index,
                                                       const BackupIndex *previous,
                                                       guint position)
{
    if (!previous || !previous->fixed || previous->chunk_size != index->chunk_size)
        return NULL;
    if (position >= previous->count)
        return NULL;
    if (backup_index_chunk_length(previous, position) !=
        backup_index_chunk_length(index, position))
        return NULL;
    return backup_index_digest_at(previous, position);
}

/* Only reading a chunk reports progress and asks whether to go on. The question costs a system
 * call, and a large disk has millions of chunks that are unchanged or empty. */
static gboolean read_chunks(DiskReader *reader, ChunkWriter *packer, const guint8 *wanted,
                            const BackupIndex *previous, BackupIndex *index, DiskStats *stats,
                            GError **error)
{
    for (guint i = 0; i < index->count; i++) {
        const ChunkDigest *last = previous_backup_chunk_digest(index, previous, i);
        if (wanted[i]) {
            if (!read_chunk(reader, packer, index, i, last, error))
                return FALSE;
            stats->read += backup_index_chunk_length(index, i);
        } else if (reader->has_bitmap && last) {
            *backup_index_digest_at(index, i) = *last;
        } else if (!chunk_writer_put_zero_chunk(packer, index, i, error)) {
            return FALSE;
        }
    }
    return TRUE;
}

BackupIndex *disk_back_up(const DiskServer *server, ChunkWriter *packer,
                          const BackupIndex *previous, const char *bitmap, DiskStats *stats,
                          GError **error)
{
    g_auto(DiskReader) reader = {0};
    if (!disk_reader_open(&reader, server, bitmap, error))
        return NULL;

    const guint64 size = reader.size;
    const guint chunk_size = disk_choose_chunk_size(server->chunk_size, 0, size);
    if (!fits_index(size, chunk_size))
        return wire_fail_null(error, WIRE_ERROR_LIMIT,
                              "%s is too large: a backup holds a disk of %u TiB", server->what,
                              (chunk_size >> 20) * (CHUNK_COUNT_MAX >> 20));
    if (chunk_size != server->chunk_size)
        job_log(server->job, "%s is too large for small chunks, so it gets chunks of %u MiB",
                server->what, chunk_size >> 20);

    const gboolean same_layout = previous && previous->fixed &&
                                 previous->chunk_size == chunk_size && previous->size == size;
    if (!size || (bitmap && !same_layout))
        return wire_fail_null(
            error, WIRE_ERROR_UNAVAILABLE,
            "cannot back up %s: its size or its dirty bitmap is not as expected", server->what);

    g_autoptr(BackupIndex) index = backup_index_new_fixed(size, chunk_size);
    g_autofree guint8 *chunks = g_malloc0(index->count);
    DiskStats found = {.size = size};
    if (!select_chunks_to_read(&reader, chunk_size, chunks, error))
        return NULL;

    if (!read_chunks(&reader, packer, chunks, previous, index, &found, error)) {
        /* Chunks still in flight write to the index, so wait before freeing it. */
        (void)chunk_writer_flush(packer, NULL);
        return NULL;
    }

    *stats = found;
    return g_steal_pointer(&index);
}

/* ---- restoring ---- */

typedef struct {
    guint position;
    guint8 data[];
} Chunk;

typedef struct {
    guint count;
    Chunk *chunks[SHA256_LANES_MAX];
} Batch;

/* State shared by the restore threads, each of which claims the next chunk.
 *
 * Hashing one chunk at a time would take longer than all the rest. So a chunk is written first,
 * and verified in a batch with the next ones. If it proves wrong, it is written again or the
 * restore fails. */
typedef struct {
    DiskWriter *writer;
    const DiskServer *server;
    BackupSession *session;
    const BackupIndex *index;
    ChunkDigest zeros;
    gboolean salvage;
    guint next;
    gint lost;         /* atomic */
    GAsyncQueue *idle; /* of Chunk */
    GMutex mutex;      /* protects `unverified` */
    Batch unverified;
} Restore;

/* overwrites: wrong data has been written in the chunk's place. */
static gboolean write_verified_chunk(Restore *restore, Chunk *chunk, gboolean overwrites,
                                     GError **error)
{
    const ChunkDigest *digest = backup_index_digest_at(restore->index, chunk->position);
    const size_t length = backup_index_chunk_length(restore->index, chunk->position);
    const guint64 start = backup_index_chunk_offset(restore->index, chunk->position);

    g_autoptr(GError) damage = NULL;
    if (backup_chunk_read(restore->session, digest, chunk->data, length, &damage))
        return disk_writer_write(restore->writer, start, chunk->data, length, error);
    if (!restore->salvage || !backup_error_is_damage(damage))
        return backup_fail_damaged(error, g_steal_pointer(&damage));

    g_atomic_int_inc(&restore->lost);
    job_log(restore->server->job, "%s: %zu bytes at offset %" G_GUINT64_FORMAT " are lost: %s",
            restore->server->what, length, start, damage->message);
    if (!overwrites)
        return TRUE;
    return disk_writer_write(restore->writer, start, NULL, length, error);
}

static void hash_batch(const BackupIndex *index, const Batch *batch, ChunkDigest *digests)
{
    const guint8 *messages[SHA256_LANES_MAX];
    for (guint i = 0; i < batch->count; i++)
        messages[i] = batch->chunks[i]->data;

    if (batch->count == sha256_lanes()) {
        backup_key_hash_chunks_multibuffer(index->key, messages, index->chunk_size, digests);
        return;
    }
    for (guint i = 0; i < batch->count; i++)
        backup_key_hash_chunk(index->key, messages[i], index->chunk_size, &digests[i]);
}

static gboolean verify_batch(Restore *restore, const Batch *batch, GError **error)
{
    ChunkDigest digests[SHA256_LANES_MAX];
    hash_batch(restore->index, batch, digests);

    for (guint i = 0; i < batch->count; i++) {
        Chunk *chunk = batch->chunks[i];
        if (chunk_digest_equal(&digests[i],
                               backup_index_digest_at(restore->index, chunk->position)))
            continue;
        if (!write_verified_chunk(restore, chunk, TRUE, error))
            return FALSE;
    }
    return TRUE;
}

/* The most recent buffer is used first, so that spare ones never take memory. */
static void release_batch(Restore *restore, const Batch *batch)
{
    for (guint i = 0; i < batch->count; i++)
        g_async_queue_push_front(restore->idle, batch->chunks[i]);
}

/* Takes the chunk. Returns a full batch for the caller to verify, or an empty one. */
static Batch add_to_batch(Restore *restore, Chunk *chunk)
{
    g_autoptr(GMutexLocker) locker = g_mutex_locker_new(&restore->mutex);
    restore->unverified.chunks[restore->unverified.count++] = chunk;
    if (restore->unverified.count < sha256_lanes())
        return (Batch){0};

    const Batch full = restore->unverified;
    restore->unverified.count = 0;
    return full;
}

static gboolean read_unverified_chunk(const Restore *restore, Chunk *chunk, GError **error)
{
    BackupSession *session = restore->session;
    const BackupIndex *index = restore->index;
    g_autoptr(GBytes) blob = session->store->ops->get_chunk(
        session, backup_index_digest_at(index, chunk->position), error);
    if (!blob)
        return FALSE;

    size_t size;
    if (!blob_decode(index->key, g_bytes_get_data(blob, NULL), g_bytes_get_size(blob),
                     chunk->data, index->chunk_size, &size, error))
        return FALSE;
    if (size != index->chunk_size)
        return wire_fail(error, WIRE_ERROR_PARSE, "the chunk is too short");
    return TRUE;
}

/* held: the one chunk to restore; on return, the chunks that the caller must release. */
static gboolean write_chunk(Restore *restore, Batch *held, GError **error)
{
    const BackupIndex *index = restore->index;
    Chunk *chunk = held->chunks[0];
    const size_t length = backup_index_chunk_length(index, chunk->position);
    if (length != index->chunk_size || sha256_lanes() == 1)
        return write_verified_chunk(restore, chunk, FALSE, error);

    g_autoptr(GError) failure = NULL;
    if (!read_unverified_chunk(restore, chunk, &failure)) {
        if (backup_error_is_damage(failure))
            return write_verified_chunk(restore, chunk, FALSE, error);
        return wire_pass_prefix(error, &failure,
                                "a chunk in %s: ", restore->session->store->label);
    }

    if (!disk_writer_write(restore->writer, backup_index_chunk_offset(index, chunk->position),
                           chunk->data, length, error))
        return FALSE;

    *held = add_to_batch(restore, chunk);
    return verify_batch(restore, held, error);
}

static gboolean restore_chunk(gpointer user, gpointer item, GError **error)
{
    Restore *restore = user;
    const guint position = *(guint *)item;
    if (chunk_digest_equal(backup_index_digest_at(restore->index, position), &restore->zeros))
        return TRUE;

    Batch held = {.count = 1, .chunks = {g_async_queue_pop(restore->idle)}};
    held.chunks[0]->position = position;

    const gboolean written = write_chunk(restore, &held, error);
    release_batch(restore, &held);
    return written;
}

static gboolean next_chunk(gpointer user, gpointer item, GError **error)
{
    Restore *restore = user;
    const BackupIndex *index = restore->index;
    if (restore->next == index->count)
        return FALSE;

    disk_report_progress(restore->server, "restoring",
                         backup_index_chunk_offset(index, restore->next), index->size);
    *(guint *)item = restore->next++;
    return job_may_continue(restore->server->job, error);
}

ChunkDigest disk_zero_chunk_digest(const BackupIndex *index)
{
    ChunkDigest digest;
    g_autofree guint8 *zeros = g_malloc0(index->chunk_size);
    backup_key_hash_chunk(index->key, zeros, index->chunk_size, &digest);
    return digest;
}

guint64 disk_data_size(const BackupIndex *index)
{
    const ChunkDigest zeros = disk_zero_chunk_digest(index);
    guint64 size = 0;
    for (guint i = 0; i < index->count; i++)
        if (!chunk_digest_equal(backup_index_digest_at(index, i), &zeros))
            size += backup_index_chunk_length(index, i);
    return size;
}

static gboolean restore_chunks(Restore *restore, GError **error)
{
    const Parallel work = {.threads = RESTORE_THREADS,
                           .item_size = sizeof(guint),
                           .next = next_chunk,
                           .process = restore_chunk};
    if (!parallel_run(&work, restore, error))
        return FALSE;
    return verify_batch(restore, &restore->unverified, error);
}

gboolean disk_restore(DiskWriter *writer, BackupSession *session, const BackupIndex *index,
                      gboolean salvage, GError **error)
{
    const DiskServer *server = disk_writer_get_nbd_server(writer);
    g_autoptr(GAsyncQueue) idle = g_async_queue_new_full(g_free);
    for (size_t i = 0; i < RESTORE_THREADS + 2 * sha256_lanes(); i++)
        g_async_queue_push(idle, g_malloc(sizeof(Chunk) + index->chunk_size));

    Restore restore = {.writer = writer,
                       .server = server,
                       .session = session,
                       .index = index,
                       .zeros = disk_zero_chunk_digest(index),
                       .salvage = salvage,
                       .idle = idle};
    g_mutex_init(&restore.mutex);
    const gboolean ok = restore_chunks(&restore, error);
    release_batch(&restore, &restore.unverified);
    g_mutex_clear(&restore.mutex);

    if (restore.lost)
        job_warn(
            server->job,
            "%s has zeros in the place of %d damaged chunks, which the log lists: check its "
            "file systems",
            server->what, restore.lost);
    return ok;
}
