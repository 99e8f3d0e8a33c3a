#include "backend/backup/stream.h"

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

struct ChunkReader {
    BackupSession *session;
    const BackupIndex *index;
    guint8 *data; /* the cached chunk's data, or NULL */
    guint position;
    size_t capacity;
    gboolean has_zero_digest;
    ChunkDigest zeros;
};

ChunkReader *chunk_reader_new(BackupSession *session, const BackupIndex *index)
{
    return g_memdup2(&(ChunkReader){session, index}, sizeof(ChunkReader));
}

void chunk_reader_free(ChunkReader *reader)
{
    if (!reader)
        return;
    g_free(reader->data);
    g_free(reader);
}

guint64 chunk_reader_size(const ChunkReader *reader)
{
    return reader->index->size;
}

static gboolean load_chunk(ChunkReader *reader, guint position, GError **error)
{
    const BackupIndex *index = reader->index;
    size_t length = backup_index_chunk_length(index, position);
    if (reader->data && backup_index_chunk_length(index, reader->position) == length &&
        chunk_digest_equal(backup_index_digest_at(index, reader->position),
                           backup_index_digest_at(index, position)))
        return TRUE;

    if (!reader->data || reader->capacity < length) {
        g_free(reader->data);
        reader->data = g_malloc(length);
        reader->capacity = length;
    }

    reader->position = position;
    if (backup_chunk_read(reader->session, backup_index_digest_at(index, position),
                          reader->data, length, error))
        return TRUE;

    g_clear_pointer(&reader->data, g_free);
    return FALSE;
}

gboolean chunk_reader_read(ChunkReader *reader, guint64 offset, void *data, size_t length,
                           GError **error)
{
    const BackupIndex *index = reader->index;
    if (offset > index->size || length > index->size - offset)
        return wire_fail(error, WIRE_ERROR_PARSE, "the data is truncated");

    for (size_t done = 0, part; done < length; done += part) {
        guint position = backup_index_find_chunk(index, offset + done);
        if (!load_chunk(reader, position, error))
            return FALSE;

        size_t skipped = offset + done - backup_index_chunk_offset(index, position);
        part = MIN(length - done, backup_index_chunk_length(index, position) - skipped);
        memcpy((guint8 *)data + done, reader->data + skipped, part);
    }
    return TRUE;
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
