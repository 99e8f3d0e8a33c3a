#include "backend/formats/vmdk/stream.h"

#include "backend/base/bytes.h"
#include "backend/base/error.h"
#include "backend/formats/vmdk/format.h"

#include <libdeflate.h>
#include <string.h>

enum { GRAIN_MAX = 1 << 20, SKIP_PIECE = 64 << 10 };

struct VmdkStream {
    const char *name;
    VmdkStreamRead read;
    gpointer user;
    guint64 size;
    size_t grain;
    guint64 sector; /* next file sector to read */
    /* To detect truncation. Tables at the end precede a footer. With tables in front, as QEMU
     * writes them, nothing marks the end, but they give the position of the last grain. */
    gboolean lacks_footer;
    guint64 last_grain;
    gboolean held, ended; /* held: `marker` was read ahead and starts the next grain batch */
    guint8 marker[VMDK_SECTOR];
};

gboolean vmdk_is_stream(const guint8 *head, size_t length)
{
    const guint64 both = VMDK_FLAG_COMPRESSED | VMDK_FLAG_MARKERS;
    return length >= VMDK_SECTOR && memcmp(head, VMDK_MAGIC, strlen(VMDK_MAGIC)) == 0 &&
           (bytes_get_le(head + VMDK_FLAGS, 4) & both) == both;
}

gboolean vmdk_stream_check_header(const char *name, const guint8 *head, size_t length,
                                  guint64 *size, GError **error)
{
    if (!vmdk_is_stream(head, length))
        return import_fail_damaged(name, error);

    const guint64 sectors = bytes_get_le(head + VMDK_CAPACITY, 8),
                  grain = bytes_get_le(head + VMDK_GRAIN, 8),
                  overhead = bytes_get_le(head + VMDK_OVERHEAD, 8);
    if (sectors > VMDK_SECTORS_MAX)
        return wire_fail(error, WIRE_ERROR_LIMIT, "%s is a disk of more than 64 TiB", name);
    if (!sectors || !overhead || grain < VMDK_GRAIN_MIN / VMDK_SECTOR ||
        grain > GRAIN_MAX / VMDK_SECTOR || grain & (grain - 1))
        return import_fail_damaged(name, error);
    if (memmem(head, MIN(length, MIN(overhead, length) * VMDK_SECTOR), "parentFileNameHint",
               strlen("parentFileNameHint")))
        return wire_fail(error, WIRE_ERROR_PARSE,
                         "%s has only the changes to another disk: export the VM again "
                         "without delta disks",
                         name);

    *size = sectors * VMDK_SECTOR;
    return TRUE;
}

static gboolean read_sectors(VmdkStream *stream, guint8 *data, size_t count, GError **error)
{
    if (!count)
        return TRUE;

    const gssize got = stream->read(stream->user, data, count * VMDK_SECTOR, error);
    stream->sector += count;
    if (got < 0)
        return FALSE;
    if ((size_t)got != count * VMDK_SECTOR)
        return import_fail_truncated(stream->name, error);
    return TRUE;
}

/* Skips count sectors. If `tables`, they hold grain offsets, and the highest is recorded. */
static gboolean skip_sectors(VmdkStream *stream, guint64 count, gboolean tables, GError **error)
{
    g_autofree guint8 *piece = g_malloc(SKIP_PIECE);
    for (size_t some; count > 0; count -= some) {
        some = MIN(count, SKIP_PIECE / VMDK_SECTOR);
        if (!read_sectors(stream, piece, some, error))
            return FALSE;
        for (size_t at = 0; tables && at < some * VMDK_SECTOR; at += 4)
            stream->last_grain = MAX(stream->last_grain, bytes_get_le(piece + at, 4));
    }
    return TRUE;
}

VmdkStream *vmdk_stream_new(const char *name, VmdkStreamRead read, gpointer user,
                            GError **error)
{
    guint8 head[VMDK_SECTOR];
    g_autoptr(VmdkStream) stream = g_new(VmdkStream, 1);
    *stream = (VmdkStream){name, read, user};
    if (!read_sectors(stream, head, 1, error) ||
        !vmdk_stream_check_header(name, head, sizeof head, &stream->size, error))
        return NULL;

    const guint64 overhead = bytes_get_le(head + VMDK_OVERHEAD, 8),
                  directory = bytes_get_le(head + VMDK_DIRECTORY, 8),
                  tables = CLAMP(directory, 1, overhead);
    stream->grain = bytes_get_le(head + VMDK_GRAIN, 8) * VMDK_SECTOR;
    stream->lacks_footer = directory == VMDK_DIRECTORY_AT_END;

    if (!skip_sectors(stream, tables - 1, FALSE, error) ||
        !skip_sectors(stream, overhead - tables, directory != 0, error))
        return NULL;
    if (directory > overhead && !stream->lacks_footer)
        stream->last_grain = directory; /* the grain directory follows the last grain */
    return g_steal_pointer(&stream);
}

/* Advances to the next grain marker, or to the end. */
static gboolean find_grain(VmdkStream *stream, GError **error)
{
    const guint8 *marker = stream->marker;
    while (!stream->held && !stream->ended) {
        const gssize got = stream->read(stream->user, stream->marker, VMDK_SECTOR, error);
        if (got < 0)
            return FALSE;
        if (got > 0 && got < (gssize)VMDK_SECTOR)
            return import_fail_truncated(stream->name, error);

        const guint64 type = bytes_get_le(marker + VMDK_MARKER_TYPE, 4);
        stream->held = got && bytes_get_le(marker + VMDK_MARKER_SIZE, 4);
        stream->ended = !got || (!stream->held && type == VMDK_TYPE_END);
        if (stream->ended && (stream->lacks_footer || stream->sector <= stream->last_grain)) {
            if (!got)
                return import_fail_truncated(stream->name, error);
            return import_fail_damaged(stream->name, error);
        }

        stream->sector++;
        if (stream->held || stream->ended)
            break;
        if (!skip_sectors(stream, bytes_get_le(marker, 8), FALSE, error))
            return FALSE;
        stream->lacks_footer &= type != VMDK_TYPE_FOOTER;
    }
    return TRUE;
}

gboolean vmdk_stream_next(VmdkStream *stream, VmdkBatch *batch, GError **error)
{
    enum { INSIDE = VMDK_SECTOR - VMDK_MARKER_DATA };
    guint8 *end = batch->deflated;
    batch->length = 0;
    batch->grain = stream->grain;

    for (guint count = 0; batch->length < VMDK_BATCH; count++) {
        if (!find_grain(stream, error))
            return FALSE;
        if (stream->ended)
            break;

        const guint64 sector = bytes_get_le(stream->marker, 8),
                      size = bytes_get_le(stream->marker + VMDK_MARKER_SIZE, 4),
                      offset = sector * VMDK_SECTOR;
        if (sector >= stream->size / VMDK_SECTOR || offset % stream->grain ||
            size > 2 * stream->grain - VMDK_SECTOR)
            return import_fail_damaged(stream->name, error);
        if (count && offset != batch->offset + batch->length)
            break;

        memcpy(end, stream->marker + VMDK_MARKER_DATA, INSIDE);
        if (!read_sectors(stream, end + INSIDE, (size + VMDK_MARKER_DATA - 1) / VMDK_SECTOR,
                          error))
            return FALSE;

        stream->held = FALSE;
        batch->offset = offset - batch->length;
        batch->length += MIN(stream->grain, stream->size - offset);
        batch->sizes[count] = (guint32)size;
        end += size;
    }
    return TRUE;
}

/* The last grain may be full-sized or stop at the end of the disk. */
gboolean vmdk_stream_inflate(const VmdkStream *stream, const VmdkBatch *batch, guint8 *data,
                             GError **error)
{
    struct libdeflate_decompressor *inflater = libdeflate_alloc_decompressor();
    const guint8 *from = batch->deflated;
    const guint32 *size = batch->sizes;

    gboolean ok = inflater != NULL;
    for (size_t at = 0, got; ok && at < batch->length; at += batch->grain, from += *size++)
        ok = libdeflate_zlib_decompress(inflater, from, *size, data + at, batch->grain, &got) ==
                 LIBDEFLATE_SUCCESS &&
             got >= MIN(batch->grain, batch->length - at);
    libdeflate_free_decompressor(inflater);

    if (!ok)
        return import_fail_damaged(stream->name, error);
    return TRUE;
}
