#include "backend/backup/chunk_writer.h"

#include "backend/backup/sha256.h"
#include "backend/base/error.h"

enum { THREADS_MAX = 4 };

typedef struct ChunkJob {
    BackupIndex *index;
    guint position;
    guint8 *buffer;
    size_t length;
    gboolean has_previous, reread, has_digest;
    ChunkDigest previous, digest;
    struct ChunkJob *next; /* next chunk in the batch of chunks that are hashed together */
} ChunkJob;

struct ChunkWriter {
    BackupSession *session;
    const BackupStoreOps *ops;
    GThreadPool *pool;
    ChunkJob *batch;   /* incomplete hash batch of equal-length chunks; caller's thread only */
    gboolean batching; /* extra buffers for batch hashing have been added to `buffers` */
    GMutex mutex;      /* protects the fields below */
    GCond changed;
    GPtrArray *idle; /* idle buffers */
    guint buffers, busy;
    GError *failure;
    ChunkWriterStats stats;
    size_t zeros_length; /* length of the last stored chunk of zeros; 0: none */
    ChunkDigest zeros;
};

/* Stores a chunk unless the backup store has it; *put reports what was written. */
static gboolean store_chunk(const ChunkWriter *packer, ChunkJob *piece, ChunkPut *put,
                            GError **error)
{
    ChunkDigest *digest = &piece->digest;
    if (!backup_store_check_chunk_size(packer->session->store, piece->index, error))
        return FALSE;

    if (!piece->has_digest)
        backup_key_hash_chunk(packer->session->key, piece->buffer, piece->length, digest);
    if (piece->has_previous && chunk_digest_equal(digest, &piece->previous) &&
        packer->ops->has_chunk(packer->session, digest))
        return TRUE;

    const BackupChunk chunk = {*digest, piece->length, piece->buffer, .reread = piece->reread,
                               .index = piece->index};
    return packer->ops->put_chunk(packer->session, &chunk, put, error);
}

static void queue_each_chunk_job_of_batch(ChunkWriter *packer, ChunkJob *pieces)
{
    while (pieces) {
        ChunkJob *piece = pieces;
        pieces = g_steal_pointer(&piece->next);
        g_thread_pool_push(packer->pool, piece, NULL);
    }
}

/* Hashes a linked list of exactly sha256_lanes() chunks in parallel. */
static void hash_chunk_batch(const ChunkWriter *packer, ChunkJob *pieces)
{
    const guint8 *chunks[SHA256_LANES_MAX];
    ChunkDigest digests[SHA256_LANES_MAX];
    size_t lane = 0;
    for (const ChunkJob *piece = pieces; piece; piece = piece->next)
        chunks[lane++] = piece->buffer;

    backup_key_hash_chunks_multibuffer(packer->session->key, chunks, pieces->length, digests);

    lane = 0;
    for (ChunkJob *piece = pieces; piece; piece = piece->next) {
        piece->digest = digests[lane++];
        piece->has_digest = TRUE;
    }
}

static void hash_and_store_chunk(gpointer data, gpointer user)
{
    ChunkJob *piece = data;
    ChunkWriter *packer = user;
    if (piece->next) {
        hash_chunk_batch(packer, piece);
        queue_each_chunk_job_of_batch(packer, g_steal_pointer(&piece->next));
    }
    ChunkPut put = {0};
    g_autoptr(GError) error = NULL;
    g_mutex_lock(&packer->mutex);
    gboolean ok = packer->failure == NULL;
    g_mutex_unlock(&packer->mutex);
    ok = ok && store_chunk(packer, piece, &put, &error);

    g_mutex_lock(&packer->mutex);
    if (ok) {
        *backup_index_digest_at(piece->index, piece->position) = piece->digest;
        packer->stats.read += piece->length;
        packer->stats.new_bytes += put.stored > 0 ? piece->length : 0;
        packer->stats.stored += put.stored;
        packer->stats.repaired += put.repaired;
    } else if (!packer->failure) {
        packer->failure = g_steal_pointer(&error);
    }
    g_ptr_array_add(packer->idle, piece->buffer);
    packer->busy--;
    g_cond_broadcast(&packer->changed);
    g_mutex_unlock(&packer->mutex);
    g_free(piece);
}

ChunkWriter *chunk_writer_new(BackupSession *session, guint threads)
{
    ChunkWriter *packer = g_new0(ChunkWriter, 1);
    if (threads == 0)
        threads = session->store->writer_threads;
    if (threads == 0)
        threads =
            MIN(g_get_num_processors() + 1 /* a thread may be waiting on I/O */, THREADS_MAX);

    packer->session = session;
    packer->ops = session->store->ops;
    packer->buffers = threads + 3; /* an archive's three streams each hold a buffer */
    packer->idle = g_ptr_array_new_with_free_func(g_free);
    g_mutex_init(&packer->mutex);
    g_cond_init(&packer->changed);
    packer->pool = g_thread_pool_new(hash_and_store_chunk, packer, (gint)threads, FALSE, NULL);
    return packer;
}

void chunk_writer_free(ChunkWriter *packer)
{
    if (!packer)
        return;

    (void)chunk_writer_flush(packer, NULL);
    g_thread_pool_free(packer->pool, FALSE, TRUE);
    g_ptr_array_unref(packer->idle);
    g_clear_error(&packer->failure);
    g_mutex_clear(&packer->mutex);
    g_cond_clear(&packer->changed);
    g_free(packer);
}

static gboolean has_chunk_writer_failed(const ChunkWriter *packer, GError **error)
{
    if (packer->failure && error)
        *error = g_error_copy(packer->failure);
    return packer->failure != NULL;
}

guint8 *chunk_writer_acquire_buffer(ChunkWriter *packer, GError **error)
{
    g_autoptr(GMutexLocker) locker = g_mutex_locker_new(&packer->mutex);
    while (!packer->failure && packer->idle->len == 0 && packer->buffers == 0)
        g_cond_wait(&packer->changed, &packer->mutex);
    if (has_chunk_writer_failed(packer, error))
        return NULL;

    if (packer->idle->len > 0)
        return g_ptr_array_steal_index_fast(packer->idle, packer->idle->len - 1);
    packer->buffers--;
    return g_malloc(CHUNK_WRITER_BUFFER);
}

void chunk_writer_release_buffer(ChunkWriter *packer, guint8 *buffer)
{
    if (!buffer)
        return;
    g_autoptr(GMutexLocker) locker = g_mutex_locker_new(&packer->mutex);
    g_ptr_array_add(packer->idle, buffer);
}

/* Collects chunks of equal length until there are sha256_lanes() to hash in parallel. All
 * chunks of a disk but the last have the same length. */
static void add_chunk_to_hash_batch(ChunkWriter *packer, ChunkJob *piece)
{
    if (packer->batch && packer->batch->length != piece->length)
        queue_each_chunk_job_of_batch(packer, g_steal_pointer(&packer->batch));
    piece->next = packer->batch;
    packer->batch = piece;

    size_t count = 0;
    for (; piece; piece = piece->next)
        count++;
    if (count == sha256_lanes())
        g_thread_pool_push(packer->pool, g_steal_pointer(&packer->batch), NULL);
}

static void queue_chunk(ChunkWriter *packer, ChunkJob piece, gboolean append)
{
    const gboolean gathers = !append && sha256_lanes() > 1;

    g_mutex_lock(&packer->mutex);
    if (append)
        piece.position = backup_index_append(piece.index, piece.length);
    if (gathers && !packer->batching) {
        packer->batching = TRUE;
        packer->buffers += (guint)sha256_lanes() - 1;
    }
    packer->busy++;
    g_mutex_unlock(&packer->mutex);

    if (gathers)
        add_chunk_to_hash_batch(packer, g_memdup2(&piece, sizeof piece));
    else
        g_thread_pool_push(packer->pool, g_memdup2(&piece, sizeof piece), NULL);
}

void chunk_writer_put_chunk(ChunkWriter *packer, BackupIndex *index, guint position,
                            guint8 *buffer, size_t length, const ChunkDigest *before)
{
    ChunkJob piece = {index, position, buffer, length, .has_previous = before != NULL};
    if (before)
        piece.previous = *before;
    queue_chunk(packer, piece, FALSE);
}

void chunk_writer_append_chunk(ChunkWriter *packer, BackupIndex *index, guint8 *buffer,
                               size_t length, gboolean reread)
{
    queue_chunk(packer, (ChunkJob){index, 0, buffer, length, .reread = reread}, TRUE);
}

gboolean chunk_writer_append_existing_chunk(ChunkWriter *packer, BackupIndex *index,
                                            const ChunkDigest *digest, guint64 length,
                                            GError **error)
{
    if (!packer->ops->has_chunk(packer->session, digest))
        return wire_fail(error, WIRE_ERROR_STORAGE,
                         "a chunk of the last backup is missing: take the backup again");
    g_autoptr(GMutexLocker) locker = g_mutex_locker_new(&packer->mutex);
    guint position = backup_index_append(index, length);
    *backup_index_digest_at(index, position) = *digest;
    return TRUE;
}

/* Stores the zero chunk the first time; later calls reuse its digest. */
gboolean chunk_writer_put_zero_chunk(ChunkWriter *packer, BackupIndex *index, guint position,
                                     GError **error)
{
    size_t length = backup_index_chunk_length(index, position);
    ChunkDigest digest = packer->zeros;
    ChunkPut put = {0};
    if (length != packer->zeros_length) {
        g_autofree guint8 *data = g_malloc0(length);
        backup_key_hash_chunk(packer->session->key, data, length, &digest);
        const BackupChunk chunk = {digest, length, data, .index = index};
        if (!packer->ops->put_chunk(packer->session, &chunk, &put, error))
            return FALSE;
        packer->zeros = digest;
        packer->zeros_length = length;
    }

    g_autoptr(GMutexLocker) locker = g_mutex_locker_new(&packer->mutex);
    packer->stats.stored += put.stored;
    *backup_index_digest_at(index, position) = digest;
    return TRUE;
}

gboolean chunk_writer_append_zero_chunk(ChunkWriter *packer, BackupIndex *index, size_t length,
                                        GError **error)
{
    g_mutex_lock(&packer->mutex);
    guint position = backup_index_append(index, length);
    g_mutex_unlock(&packer->mutex);
    return chunk_writer_put_zero_chunk(packer, index, position, error);
}

gboolean chunk_writer_flush(ChunkWriter *packer, GError **error)
{
    queue_each_chunk_job_of_batch(packer, g_steal_pointer(&packer->batch));
    g_autoptr(GMutexLocker) locker = g_mutex_locker_new(&packer->mutex);
    while (packer->busy > 0)
        g_cond_wait(&packer->changed, &packer->mutex);
    return !has_chunk_writer_failed(packer, error);
}

ChunkWriterStats chunk_writer_get_stats(ChunkWriter *packer)
{
    g_autoptr(GMutexLocker) locker = g_mutex_locker_new(&packer->mutex);
    return packer->stats;
}
