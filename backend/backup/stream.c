#include "backend/backup/stream.h"

#include "backend/backup/chunk_cache.h"
#include "backend/base/error.h"

#include <string.h>

enum { SMALLEST = 1 << 20, WINDOW = 64 };

/* Gives a chunk boundary every 2^22 bytes on average, after the minimum chunk size. Uses the
 * upper bits of the hash, which depend on the whole window. */
static const guint64 CUT_MASK = 0x3fffffull << 42;

/* The gear hash table: 256 arbitrary numbers (splitmix64). They must never change, or each run
 * would cut equal data differently. */
static const guint64 *gear_hash_table(void)
{
    static guint64 table[256];
    static gsize once;
    if (g_once_init_enter(&once)) {
        guint64 state = 0x67616e747279; /* "gantry" */
        for (size_t i = 0; i < G_N_ELEMENTS(table); i++) {
            guint64 number = state += 0x9e3779b97f4a7c15;
            number = (number ^ (number >> 30)) * 0xbf58476d1ce4e5b9;
            number = (number ^ (number >> 27)) * 0x94d049bb133111eb;
            table[i] = number ^ (number >> 31);
        }
        g_once_init_leave(&once, 1);
    }
    return table;
}

struct ChunkStream {
    ChunkWriter *packer;
    BackupIndex *index;
    gboolean reread;
    guint8 *buffer;         /* NULL: no chunk started */
    size_t length, scanned; /* bytes in buffer, and bytes scanned for a chunk boundary */
    guint64 hash;
    guint64 start; /* the buffer's offset in the stream */
};

ChunkStream *chunk_stream_new(ChunkWriter *packer, BackupIndex *index, gboolean reread)
{
    return g_memdup2(&(ChunkStream){packer, index, reread}, sizeof(ChunkStream));
}

void chunk_stream_free(ChunkStream *stream)
{
    if (!stream)
        return;
    chunk_writer_release_buffer(stream->packer, stream->buffer);
    g_free(stream);
}

guint64 chunk_stream_position(const ChunkStream *stream)
{
    return stream->start + stream->length;
}

/* Returns the end of the chunk in the buffer, or 0 if more data is needed. */
static size_t find_chunk_boundary(ChunkStream *stream)
{
    const guint64 *table = gear_hash_table();
    size_t at = MAX(stream->scanned, SMALLEST - WINDOW);
    guint64 hash = stream->hash;
    while (at < stream->length) {
        hash = (hash << 1) + table[stream->buffer[at++]];
        if (at >= SMALLEST && (hash & CUT_MASK) == 0)
            return at;
    }

    stream->hash = hash;
    stream->scanned = stream->length;
    return stream->length == CHUNK_WRITER_BUFFER ? CHUNK_WRITER_BUFFER : 0;
}

/* Submits the first length bytes of the buffer as a chunk; the rest starts the next one. */
static gboolean emit_chunk(ChunkStream *stream, size_t length, GError **error)
{
    size_t rest = stream->length - length;
    guint8 *next = NULL;
    if (rest > 0) {
        next = chunk_writer_acquire_buffer(stream->packer, error);
        if (!next)
            return FALSE;
        memcpy(next, stream->buffer + length, rest);
    }

    chunk_writer_append_chunk(stream->packer, stream->index, stream->buffer, length,
                              stream->reread);

    stream->buffer = next;
    stream->start += length;
    stream->length = rest;
    stream->scanned = 0;
    stream->hash = 0;
    return TRUE;
}

guint8 *chunk_stream_get_buffer(ChunkStream *stream, size_t *length, GError **error)
{
    size_t cut;
    while (stream->buffer && (cut = find_chunk_boundary(stream)) > 0)
        if (!emit_chunk(stream, cut, error))
            return NULL;

    if (!stream->buffer)
        stream->buffer = chunk_writer_acquire_buffer(stream->packer, error);
    if (!stream->buffer)
        return NULL;

    *length = CHUNK_WRITER_BUFFER - stream->length;
    return stream->buffer + stream->length;
}

void chunk_stream_commit_buffer(ChunkStream *stream, size_t length)
{
    stream->length += length;
}

gboolean chunk_stream_write(ChunkStream *stream, const void *data, size_t length,
                            GError **error)
{
    for (size_t done = 0, part; done < length; done += part) {
        guint8 *to = chunk_stream_get_buffer(stream, &part, error);
        if (!to)
            return FALSE;
        part = MIN(part, length - done);
        memcpy(to, (const guint8 *)data + done, part);
        chunk_stream_commit_buffer(stream, part);
    }
    return TRUE;
}

gboolean chunk_stream_end_chunk(ChunkStream *stream, GError **error)
{
    size_t length;
    if (!stream->buffer)
        return TRUE;

    while ((length = find_chunk_boundary(stream)) > 0 && length < stream->length)
        if (!emit_chunk(stream, length, error))
            return FALSE;
    return stream->length == 0 || emit_chunk(stream, stream->length, error);
}

gboolean chunk_stream_write_zeros(ChunkStream *stream, guint64 length, GError **error)
{
    if (length >= CHUNK_SIZE && !chunk_stream_end_chunk(stream, error))
        return FALSE;
    for (; length >= CHUNK_SIZE; length -= CHUNK_SIZE, stream->start += CHUNK_SIZE)
        if (!chunk_writer_append_zero_chunk(stream->packer, stream->index, CHUNK_SIZE, error))
            return FALSE;

    for (size_t capacity; length > 0; length -= capacity) {
        guint8 *to = chunk_stream_get_buffer(stream, &capacity, error);
        if (!to)
            return FALSE;
        capacity = MIN(capacity, length);
        memset(to, 0, capacity);
        chunk_stream_commit_buffer(stream, capacity);
    }
    return TRUE;
}

gboolean chunk_stream_append_stored_chunk(ChunkStream *stream, const ChunkDigest *digest,
                                          guint64 length, GError **error)
{
    if (!chunk_writer_append_existing_chunk(stream->packer, stream->index, digest, length,
                                            error))
        return FALSE;
    stream->start += length;
    return TRUE;
}

/* ---- reading ---- */

/* Enough to hide the latency of a distant store, although the chunks are used in order. */
enum { AHEAD_CHUNKS = 12, AHEAD_BYTES = 64 << 20 };

/* A chunk that is read ahead. Its thread owns data and failure until it is joined. */
typedef struct {
    ChunkCache *shared;
    BackupSession *session;
    const ChunkDigest *digest;
    guint position;
    size_t length;
    GThread *thread;
    guint8 *data;
    GError *failure;
} Fetch;

struct ChunkReader {
    BackupSession *session;
    const BackupIndex *index;
    ChunkCache *shared; /* may be NULL */
    guint8 *data;       /* the cached chunk's data, or NULL */
    guint position;
    guint64 start, length; /* the cached chunk's place in the stream */
    size_t capacity;
    gboolean has_zero_digest;
    ChunkDigest zeros;
    GQueue fetches;  /* of Fetch, by position */
    size_t fetching; /* their bytes */
    guint next, end; /* the announced chunks that have no Fetch yet */
};

static gpointer run_fetch(gpointer data)
{
    Fetch *fetch = data;
    fetch->data = g_malloc(fetch->length);
    if (!chunk_cache_read(fetch->shared, fetch->session, fetch->digest, fetch->data,
                          fetch->length, &fetch->failure))
        g_clear_pointer(&fetch->data, g_free);
    return NULL;
}

/* Waits for the first fetch, and returns its data (g_free). */
static guint8 *finish_fetch(ChunkReader *reader, GError **error)
{
    g_autofree Fetch *fetch = g_queue_pop_head(&reader->fetches);
    g_thread_join(fetch->thread);
    reader->fetching -= fetch->length;

    if (!fetch->data)
        return wire_pass_null(error, &fetch->failure);
    return fetch->data;
}

static guint get_first_fetch_position(const ChunkReader *reader)
{
    const GList *first = reader->fetches.head;
    return first ? ((const Fetch *)first->data)->position : G_MAXUINT;
}

static void drop_fetches_before(ChunkReader *reader, guint position)
{
    while (get_first_fetch_position(reader) < position)
        g_free(finish_fetch(reader, NULL));
}

ChunkReader *chunk_reader_new(BackupSession *session, const BackupIndex *index)
{
    return g_memdup2(&(ChunkReader){session, index}, sizeof(ChunkReader));
}

void chunk_reader_free(ChunkReader *reader)
{
    if (!reader)
        return;

    drop_fetches_before(reader, G_MAXUINT);
    g_free(reader->data);
    g_free(reader);
}

void chunk_reader_set_cache(ChunkReader *reader, ChunkCache *cache)
{
    reader->shared = cache;
}

guint64 chunk_reader_size(const ChunkReader *reader)
{
    return reader->index->size;
}

static gboolean is_zero_chunk(ChunkReader *reader, guint position)
{
    if (backup_index_chunk_length(reader->index, position) != CHUNK_SIZE)
        return FALSE;

    if (!reader->has_zero_digest) {
        g_autofree guint8 *zeros = g_malloc0(CHUNK_SIZE);
        backup_key_hash_chunk(reader->index->key, zeros, CHUNK_SIZE, &reader->zeros);
        reader->has_zero_digest = TRUE;
    }
    return chunk_digest_equal(backup_index_digest_at(reader->index, position), &reader->zeros);
}

static gboolean are_same_chunk(const BackupIndex *index, guint one, guint other)
{
    return backup_index_chunk_length(index, one) == backup_index_chunk_length(index, other) &&
           chunk_digest_equal(backup_index_digest_at(index, one),
                              backup_index_digest_at(index, other));
}

static gboolean is_cached(const ChunkReader *reader, guint position)
{
    return reader->data && are_same_chunk(reader->index, reader->position, position);
}

/* Readers skip holes, and find a repeated chunk in the cache. */
static gboolean needs_fetch(ChunkReader *reader, guint position)
{
    if (is_zero_chunk(reader, position))
        return FALSE;

    const Fetch *last = g_queue_peek_tail(&reader->fetches);
    if (last)
        return !are_same_chunk(reader->index, last->position, position);
    return !is_cached(reader, position);
}

static void start_fetches(ChunkReader *reader)
{
    const BackupStore *store = reader->session->store;
    const guint most = store->chunks_ahead ? store->chunks_ahead : AHEAD_CHUNKS;

    for (; reader->next < reader->end && reader->fetches.length < most; reader->next++) {
        const size_t length = backup_index_chunk_length(reader->index, reader->next);
        if (reader->fetching + length > AHEAD_BYTES)
            return;
        if (!needs_fetch(reader, reader->next))
            continue;

        g_autofree Fetch *fetch = g_new(Fetch, 1);
        *fetch = (Fetch){.shared = reader->shared,
                         .session = reader->session,
                         .digest = backup_index_digest_at(reader->index, reader->next),
                         .position = reader->next,
                         .length = length};
        fetch->thread = g_thread_try_new("read-ahead", run_fetch, fetch, NULL);
        if (!fetch->thread) /* the chunk is then read when it is needed */
            return;

        reader->fetching += length;
        g_queue_push_tail(&reader->fetches, g_steal_pointer(&fetch));
    }
}

void chunk_reader_read_ahead(ChunkReader *reader, guint64 offset, guint64 length)
{
    const BackupIndex *index = reader->index;
    drop_fetches_before(reader, G_MAXUINT);
    reader->next = reader->end = 0;
    if (offset >= index->size || length == 0)
        return;

    reader->next = backup_index_find_chunk(index, offset);
    reader->end =
        backup_index_find_chunk(index, offset + MIN(length, index->size - offset) - 1) + 1;
    start_fetches(reader);
}

static gboolean load_fetched_chunk(ChunkReader *reader, guint position, GError **error)
{
    g_free(reader->data);
    reader->data = finish_fetch(reader, error);
    reader->capacity = backup_index_chunk_length(reader->index, position);
    reader->position = position;
    if (!reader->data)
        return FALSE;

    start_fetches(reader);
    return TRUE;
}

static gboolean load_chunk(ChunkReader *reader, guint position, GError **error)
{
    if (is_cached(reader, position))
        return TRUE;

    drop_fetches_before(reader, position);
    reader->next = MAX(reader->next, position);
    start_fetches(reader);
    if (get_first_fetch_position(reader) == position)
        return load_fetched_chunk(reader, position, error);

    const BackupIndex *index = reader->index;
    const size_t length = backup_index_chunk_length(index, position);
    if (!reader->data || reader->capacity < length) {
        g_free(reader->data);
        reader->data = g_malloc(length);
        reader->capacity = length;
    }

    reader->position = position;
    if (chunk_cache_read(reader->shared, reader->session,
                         backup_index_digest_at(index, position), reader->data, length, error))
        return TRUE;

    g_clear_pointer(&reader->data, g_free);
    return FALSE;
}

gboolean chunk_reader_read(ChunkReader *reader, guint64 offset, void *data, size_t length,
                           GError **error)
{
    /* An archive's metadata is read a few bytes at a time. */
    const guint64 within = offset - reader->start;
    if (reader->data && within < reader->length && length <= reader->length - within) {
        memcpy(data, reader->data + within, length);
        return TRUE;
    }

    const BackupIndex *index = reader->index;
    if (offset > index->size || length > index->size - offset)
        return wire_fail(error, WIRE_ERROR_PARSE, "the data is truncated");

    for (size_t done = 0, part; done < length; done += part) {
        guint position = backup_index_find_chunk(index, offset + done);
        if (!load_chunk(reader, position, error))
            return FALSE;

        reader->start = backup_index_chunk_offset(index, position);
        reader->length = backup_index_chunk_length(index, position);
        size_t skipped = offset + done - reader->start;
        part = MIN(length - done, reader->length - skipped);
        memcpy((guint8 *)data + done, reader->data + skipped, part);
    }
    return TRUE;
}

guint64 chunk_reader_extent_length(ChunkReader *reader, guint64 offset, guint64 length,
                                   gboolean zeros)
{
    const BackupIndex *index = reader->index;
    guint64 run = 0;
    for (guint position = offset < index->size ? backup_index_find_chunk(index, offset)
                                               : index->count;
         position < index->count && run < length && is_zero_chunk(reader, position) == zeros;
         position++)
        run = backup_index_chunk_offset(index, position) +
              backup_index_chunk_length(index, position) - offset;
    return MIN(run, length);
}
