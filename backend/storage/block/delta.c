#include "backend/storage/block/delta.h"

#include "backend/base/error.h"
#include "backend/storage/image/server.h"

#include <libnbd.h>
#include <sodium.h>
#include <string.h>

enum { CHUNK = STORAGE_DELTA_CHUNK, DIGEST = 16, BLOCK = 64 << 10, STATUS_MAX = 1 << 30 };
enum { DIGESTS_AT_ONCE = 4096 };

/* A frame header, as in blocks.h. */
typedef struct {
    guint64 offset, length;
} Extent;

typedef struct {
    struct nbd_handle *nbd;
    const char *what;
    guint64 size;
    guint64 run_end; /* end of the run that was queried last */
    guint32 flags;   /* that run's state in the connection's only metadata context */
} Reader;

static void reader_clear(Reader *reader)
{
    if (reader->nbd)
        (void)nbd_shutdown(reader->nbd, 0);
    g_clear_pointer(&reader->nbd, nbd_close);
}
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(Reader, reader_clear)

static gboolean fail_read(const Reader *reader, GError **error)
{
    return wire_fail(error, WIRE_ERROR_STORAGE, "%s can't be read: %s", reader->what,
                     nbd_get_error());
}

static gboolean reader_open(Reader *reader, const StorageDelta *delta, GError **error)
{
    g_autofree char *context = delta->bitmap
                                   ? g_strconcat("qemu:dirty-bitmap:", delta->bitmap, NULL)
                                   : g_strdup(LIBNBD_CONTEXT_BASE_ALLOCATION);
    gint64 size;
    (void)!sodium_init(); /* only needed here to select a faster hash implementation */
    reader->nbd = nbd_create();
    if (!reader->nbd || nbd_add_meta_context(reader->nbd, context) < 0 ||
        nbd_set_export_name(reader->nbd, delta->name) < 0 ||
        nbd_connect_unix(reader->nbd, delta->socket) < 0 ||
        (size = nbd_get_size(reader->nbd)) < 0)
        return fail_read(reader, error);
    reader->size = (guint64)size;
    return TRUE;
}

/* NOLINTNEXTLINE(readability-non-const-parameter): libnbd's type */
static int on_block_status(void *user, const char *context, uint64_t offset, uint32_t *entries,
                           size_t count, int *problem)
{
    Reader *reader = user;
    if (count >= 2) {
        reader->run_end = MIN(offset + entries[0], reader->size);
        reader->flags = entries[1];
    }
    return 0;
}

/* Updates reader to the run that contains offset. Offsets must increase between calls. */
static gboolean find_run(Reader *reader, guint64 offset, GError **error)
{
    const nbd_extent_callback callback = {.callback = on_block_status, .user_data = reader};
    return offset < reader->run_end ||
           (nbd_block_status(reader->nbd, MIN(reader->size - offset, STATUS_MAX), offset,
                             callback, LIBNBD_CMD_FLAG_REQ_ONE) == 0 &&
            offset < reader->run_end) ||
           fail_read(reader, error);
}

static gboolean is_zero(const guint8 *bytes, size_t length)
{
    return !*bytes && memcmp(bytes, bytes + 1, length - 1) == 0;
}

/* Reads a chunk, unless it is a hole. An all-zero chunk gets an all-zero digest. */
static gboolean read_chunk(Reader *reader, Extent chunk, guint8 *bytes, gboolean *zero,
                           guint8 *digest, GError **error)
{
    if (!find_run(reader, chunk.offset, error))
        return FALSE;
    *zero =
        (reader->flags & LIBNBD_STATE_ZERO) && reader->run_end >= chunk.offset + chunk.length;
    if (!*zero && nbd_pread(reader->nbd, bytes, chunk.length, chunk.offset, 0) < 0)
        return fail_read(reader, error);
    *zero = *zero || is_zero(bytes, chunk.length);
    if (digest && *zero)
        memset(digest, 0, DIGEST);
    else if (digest)
        (void)crypto_generichash(digest, DIGEST, bytes, chunk.length, NULL, 0);
    return TRUE;
}

/* ---- digests ---- */

static gboolean put_digests(Reader *reader, StorageStream *stream, GError **error)
{
    g_autofree guint8 *bytes = g_malloc(CHUNK);
    g_autofree guint8 *digests = g_malloc((gsize)DIGESTS_AT_ONCE * DIGEST);
    gsize count = 0;
    for (guint64 at = 0; at < reader->size; at += CHUNK) {
        const Extent chunk = {at, MIN(CHUNK, reader->size - at)};
        gboolean zero;
        if (!job_continue(stream->channel->job, error) ||
            !read_chunk(reader, chunk, bytes, &zero, digests + count++ * DIGEST, error))
            return FALSE;
        if (count < DIGESTS_AT_ONCE && at + CHUNK < reader->size)
            continue;
        if (!storage_stream_put(stream, digests, count * DIGEST, error))
            return FALSE;
        count = 0;
    }
    return TRUE;
}

gboolean storage_digests_send(const StorageAddress *disk, StorageStream *stream, GError **error)
{
    ImageServer server = {0};
    Reader reader = {.what = stream->channel->what};
    gboolean good = image_server_start_snapshot(&server, disk, NULL, error) &&
                    reader_open(&reader, &(StorageDelta){server.socket, ""}, error) &&
                    put_digests(&reader, stream, error);
    reader_clear(&reader);
    (void)image_server_stop(&server, NULL);
    return storage_stream_put(stream, NULL, 0, good ? error : NULL) && good;
}

GByteArray *storage_digests_receive(guint64 size, StorageStream *stream, GError **error)
{
    g_autoptr(GByteArray) digests = g_byte_array_new();
    guint64 wanted = (size + CHUNK - 1) / CHUNK * DIGEST;
    size_t length = 0;
    do {
        if (!storage_stream_get(stream, &length, error))
            return NULL;
        if (digests->len < wanted)
            g_byte_array_append(digests, stream->frame, (guint)length);
    } while (length);
    if (digests->len < wanted)
        return wire_fail_null(error, WIRE_ERROR_UNREACHABLE, "the copy of %s can't be compared",
                              stream->channel->what);
    return g_steal_pointer(&digests);
}

/* ---- sending the differences ---- */

static gboolean put_extent(StorageStream *stream, Extent extent, const guint8 *data,
                           GError **error)
{
    const Extent head = {GUINT64_TO_BE(extent.offset), GUINT64_TO_BE(extent.length)};
    memcpy(stream->frame, &head, sizeof head);
    if (data)
        memcpy(stream->frame + sizeof head, data, extent.length);
    return storage_stream_put(stream, stream->frame, sizeof head + (data ? extent.length : 0),
                              error);
}

/* Sends a piece. Zero blocks are sent without data, or skipped if the copy has_zeros there. */
static gboolean put_piece(StorageStream *stream, Extent piece, const guint8 *bytes,
                          gboolean has_zeros, GError **error)
{
    for (guint64 begin = 0, end; begin < piece.length; begin = end) {
        end = MIN(begin + BLOCK, piece.length);
        gboolean zero = is_zero(bytes + begin, end - begin);
        while (end < piece.length &&
               is_zero(bytes + end, MIN(BLOCK, piece.length - end)) == zero)
            end = MIN(end + BLOCK, piece.length);
        if (!(zero && has_zeros) &&
            !put_extent(stream, (Extent){piece.offset + begin, end - begin},
                        zero ? NULL : bytes + begin, error))
            return FALSE;
    }
    return TRUE;
}

static gboolean send_dirty_extents(Reader *reader, guint8 *bytes, StorageStream *stream,
                                   GError **error)
{
    for (guint64 at = 0; at < reader->size;) {
        if (!find_run(reader, at, error))
            return FALSE;
        const Extent piece = {at, MIN(CHUNK, reader->run_end - at)};
        if (!(reader->flags & 1)) {
            at = reader->run_end;
            continue;
        }
        if (nbd_pread(reader->nbd, bytes, piece.length, at, 0) < 0)
            return fail_read(reader, error);
        if (!put_piece(stream, piece, bytes, FALSE, error))
            return FALSE;
        at += piece.length;
        storage_stream_progress(stream, (double)at / (double)reader->size);
    }
    return TRUE;
}

static gboolean send_changed_chunks(Reader *reader, const StorageDelta *delta, guint8 *bytes,
                                    StorageStream *stream, GError **error)
{
    const GByteArray *digests = delta->digests;
    for (guint64 at = 0; at < reader->size; at += CHUNK) {
        const Extent chunk = {at, MIN(CHUNK, reader->size - at)};
        guint64 place = at / CHUNK * DIGEST;
        guint8 digest[DIGEST];
        gboolean zero;
        /* If the copy grows, the new range has unknown content: a device may show stale data
         * there. */
        gboolean told = digests && (place + DIGEST < digests->len || !delta->grows) &&
                        place + DIGEST <= digests->len;
        gboolean has_zeros = !digests || (told && is_zero(digests->data + place, DIGEST));
        if (!job_continue(stream->channel->job, error) ||
            !read_chunk(reader, chunk, bytes, &zero, has_zeros ? NULL : digest, error))
            return FALSE;
        if (has_zeros ? zero : told && memcmp(digest, digests->data + place, DIGEST) == 0)
            continue;
        if (!(zero ? put_extent(stream, chunk, NULL, error)
                   : put_piece(stream, chunk, bytes, has_zeros, error)))
            return FALSE;
        storage_stream_progress(stream, (double)(at + chunk.length) / (double)reader->size);
    }
    return TRUE;
}

gboolean storage_delta_send(const StorageDelta *delta, StorageStream *stream, GError **error)
{
    g_auto(Reader) reader = {.what = stream->channel->what};
    g_autofree guint8 *bytes = g_malloc(CHUNK);
    gboolean is_new = !delta->bitmap && !delta->digests;
    return reader_open(&reader, delta, error) &&
           put_extent(stream, (Extent){reader.size, is_new ? 0 : reader.size}, NULL, error) &&
           (delta->bitmap ? send_dirty_extents(&reader, bytes, stream, error)
                          : send_changed_chunks(&reader, delta, bytes, stream, error)) &&
           storage_stream_put(stream, NULL, 0, error);
}
