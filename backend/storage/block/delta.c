#include "backend/storage/block/delta.h"

#include "backend/base/bytes.h"
#include "backend/base/error.h"
#include "backend/storage/block/blocks.h"

#include <sodium.h>
#include <string.h>

enum { CHUNK = STORAGE_DELTA_CHUNK, DIGEST = 16, DIGESTS_AT_ONCE = 4096 };

/* Reads a chunk, unless it is a hole. An all-zero chunk gets an all-zero digest. */
static gboolean read_and_hash_chunk(DiskReader *reader, StorageExtent chunk, guint8 *bytes,
                                    gboolean *zero, guint8 *digest, GError **error)
{
    StorageExtent data;
    if (!disk_reader_next_extent(reader, chunk.offset, &data, error))
        return FALSE;

    *zero = data.offset >= chunk.offset + chunk.length;
    if (!*zero && !disk_reader_read(reader, chunk.offset, bytes, chunk.length, error))
        return FALSE;
    *zero = *zero || bytes_are_zero(bytes, chunk.length);

    if (digest && *zero)
        memset(digest, 0, DIGEST);
    else if (digest)
        (void)crypto_generichash(digest, DIGEST, bytes, chunk.length, NULL, 0);
    return TRUE;
}

/* ---- digests ---- */

static gboolean send_disk_chunk_digests(DiskReader *reader, StorageStream *stream,
                                        GError **error)
{
    g_autofree guint8 *bytes = g_malloc(CHUNK);
    g_autofree guint8 *digests = g_malloc((gsize)DIGESTS_AT_ONCE * DIGEST);
    gsize count = 0;

    for (guint64 at = 0; at < reader->size; at += CHUNK) {
        const StorageExtent chunk = {at, MIN(CHUNK, reader->size - at)};
        gboolean zero;
        if (!job_may_continue(stream->channel->job, error))
            return FALSE;
        if (!read_and_hash_chunk(reader, chunk, bytes, &zero, digests + count++ * DIGEST,
                                 error))
            return FALSE;

        if (count < DIGESTS_AT_ONCE && at + CHUNK < reader->size)
            continue;
        if (!storage_stream_write_frame(stream, digests, count * DIGEST, error))
            return FALSE;
        count = 0;
    }
    return TRUE;
}

gboolean storage_digests_send(const VolumeLocator *disk, StorageStream *stream, GError **error)
{
    DiskReader reader = {0};
    (void)!sodium_init(); /* lets libsodium select a faster hash implementation */
    gboolean ok = disk_reader_open_volume(&reader, disk, NULL, stream->channel->job, error) &&
                  send_disk_chunk_digests(&reader, stream, error);
    disk_reader_clear(&reader);
    return storage_stream_write_frame(stream, NULL, 0, ok ? error : NULL) && ok;
}

GByteArray *storage_digests_receive(guint64 size, StorageStream *stream, GError **error)
{
    g_autoptr(GByteArray) digests = g_byte_array_new();
    guint64 wanted = (size + CHUNK - 1) / CHUNK * DIGEST;
    size_t length = 0;

    do {
        if (!storage_stream_read_frame(stream, &length, error))
            return NULL;
        if (digests->len < wanted)
            g_byte_array_append(digests, stream->frame, (guint)length);
    } while (length);

    if (digests->len < wanted)
        return wire_fail_null(
            error, WIRE_ERROR_UNREACHABLE,
            "the copy of %s can't be compared: too few block checksums were received",
            stream->channel->what);
    return g_steal_pointer(&digests);
}

/* ---- sending the differences ---- */

static gboolean send_dirty_extents(DiskReader *reader, guint8 *bytes, StorageStream *stream,
                                   GError **error)
{
    StorageExtent piece = {0};
    while (disk_reader_next_extent(reader, piece.offset + piece.length, &piece, error)) {
        if (!piece.length)
            return TRUE;

        piece.length = MIN(piece.length, CHUNK);
        if (!disk_reader_read(reader, piece.offset, bytes, piece.length, error))
            return FALSE;
        if (!storage_blocks_write_changed_extents(stream, piece, bytes, NULL, error))
            return FALSE;
        storage_stream_report_progress(stream, (double)(piece.offset + piece.length) /
                                                   (double)reader->size);
    }
    return FALSE;
}

static gboolean send_changed_chunks(DiskReader *reader, const StorageDelta *delta,
                                    guint8 *bytes, StorageStream *stream, GError **error)
{
    const GByteArray *digests = delta->digests;
    g_autofree guint8 *zeros = g_malloc0(CHUNK);
    for (guint64 at = 0; at < reader->size; at += CHUNK) {
        const StorageExtent chunk = {at, MIN(CHUNK, reader->size - at)};
        guint64 digest_offset = at / CHUNK * DIGEST;
        guint8 digest[DIGEST];
        gboolean zero;

        /* Ignore the digests of the range that is added when the receiver's disk grows: a block
         * device may show stale data there. */
        gboolean has_digest = digests &&
                              (digest_offset + DIGEST < digests->len || !delta->grows) &&
                              digest_offset + DIGEST <= digests->len;
        gboolean has_zeros =
            !digests || (has_digest && bytes_are_zero(digests->data + digest_offset, DIGEST));

        if (!job_may_continue(stream->channel->job, error))
            return FALSE;
        if (!read_and_hash_chunk(reader, chunk, bytes, &zero, has_zeros ? NULL : digest, error))
            return FALSE;
        if (has_zeros
                ? zero
                : has_digest && memcmp(digest, digests->data + digest_offset, DIGEST) == 0)
            continue;

        if (zero) {
            if (!storage_blocks_write_extent(stream, chunk, NULL, error))
                return FALSE;
        } else {
            const guint8 *old = has_zeros ? zeros : NULL;
            if (!storage_blocks_write_changed_extents(stream, chunk, bytes, old, error))
                return FALSE;
        }
        storage_stream_report_progress(stream,
                                       (double)(at + chunk.length) / (double)reader->size);
    }
    return TRUE;
}

gboolean storage_delta_send(const StorageDelta *delta, StorageStream *stream, GError **error)
{
    const DiskServer server = {delta->socket,         delta->name,
                               stream->channel->what, .job = stream->channel->job,
                               .is_volume = TRUE,     .activator = delta->activator};
    g_auto(DiskReader) reader = {0};
    g_autofree guint8 *bytes = g_malloc(CHUNK);
    gboolean is_new = !delta->bitmap && !delta->digests;

    (void)!sodium_init();

    if (!disk_reader_open(&reader, &server, delta->bitmap, error))
        return FALSE;
    const StorageExtent sizes = {reader.size, is_new ? 0 : MAX(reader.size, delta->copy_size)};
    if (!storage_blocks_write_extent(stream, sizes, NULL, error))
        return FALSE;

    if (delta->bitmap) {
        if (!send_dirty_extents(&reader, bytes, stream, error))
            return FALSE;
    } else {
        if (!send_changed_chunks(&reader, delta, bytes, stream, error))
            return FALSE;
    }
    return storage_stream_write_frame(stream, NULL, 0, error);
}
