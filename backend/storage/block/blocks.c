#include "backend/storage/block/blocks.h"

#include "backend/base/error.h"
#include "backend/storage/block/extents.h"
#include "backend/storage/handle.h"
#include "backend/storage/image/server.h"

#include <libnbd.h>
#include <string.h>

enum { BLOCK = 64 << 10, PIECE = 1 << 20, STATUS_MAX = 1 << 30 };

/* The first frame of a section has the disk's size as offset, and the base's as length. */
typedef struct {
    guint64 offset, length;
} Extent;

typedef struct {
    const char *where;
    ImageServer server;
    struct nbd_handle *nbd; /* NULL: no disk, which reads as zeros */
    guint64 size;
    GArray *extents; /* NULL: query QEMU for the holes */
    guint64 run_end; /* end of the run of data or zeros that was queried last */
    gboolean run_is_zero;
} Disk;

static gboolean disk_failed(const Disk *disk, const char *act, GError **error)
{
    return wire_fail(error, WIRE_ERROR_STORAGE, "%s can't be %s: %s", disk->where, act,
                     nbd_get_error());
}

static gboolean disk_close(Disk *disk, GError **error)
{
    if (disk->nbd)
        (void)nbd_shutdown(disk->nbd, 0);
    g_clear_pointer(&disk->nbd, nbd_close);
    return image_server_stop(&disk->server, error);
}

static void disk_clear(Disk *disk)
{
    (void)disk_close(disk, NULL);
    g_clear_pointer(&disk->extents, g_array_unref);
}
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(Disk, disk_clear)

static gboolean disk_connect(Disk *disk, const StorageAddress *address, GError **error)
{
    gint64 size;
    disk->where = storage_address_where(address);
    disk->nbd = nbd_create();
    if (!disk->nbd || nbd_add_meta_context(disk->nbd, LIBNBD_CONTEXT_BASE_ALLOCATION) < 0 ||
        nbd_connect_unix(disk->nbd, disk->server.socket) < 0 ||
        (size = nbd_get_size(disk->nbd)) < 0)
        return disk_failed(disk, "opened", error);
    disk->size = (guint64)size;
    return TRUE;
}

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

static Extent extent_of(const StorageStream *stream)
{
    Extent head;
    memcpy(&head, stream->frame, sizeof head);
    return (Extent){GUINT64_FROM_BE(head.offset), GUINT64_FROM_BE(head.length)};
}

/* ---- sending ---- */

/* NOLINTNEXTLINE(readability-non-const-parameter): libnbd's type */
static int on_block_status(void *user, const char *context, uint64_t offset, uint32_t *entries,
                           size_t count, int *problem)
{
    Disk *disk = user;
    if (count >= 2) {
        disk->run_end = offset + entries[0];
        disk->run_is_zero = (entries[1] & LIBNBD_STATE_ZERO) != 0;
    }
    return 0;
}

/* Returns the end of the known zeros that start at offset. Offsets must increase between
 * calls. */
static guint64 zeros_end(Disk *disk, guint64 offset)
{
    if (offset >= disk->size)
        return G_MAXUINT64;
    if (disk->extents)
        return storage_extents_next(disk->extents, offset);
    if (offset >= disk->run_end) {
        disk->run_is_zero = FALSE; /* in case the query fails */
        (void)nbd_block_status(
            disk->nbd, MIN(disk->size - offset, STATUS_MAX), offset,
            (nbd_extent_callback){.callback = on_block_status, .user_data = disk},
            LIBNBD_CMD_FLAG_REQ_ONE);
    }
    return disk->run_is_zero ? disk->run_end : offset;
}

/* Reads an extent. Bytes beyond the end of the disk read as zeros. */
static gboolean disk_read(const Disk *disk, guint8 *bytes, Extent extent, GError **error)
{
    guint64 there = MIN(extent.length, disk->size - MIN(extent.offset, disk->size));
    memset(bytes + there, 0, extent.length - there);
    return !there || nbd_pread(disk->nbd, bytes, there, extent.offset, 0) == 0 ||
           disk_failed(disk, "read", error);
}

typedef enum { SAME, ZEROS, DATA } Change;

static Change classify_change(const guint8 *new, const guint8 *old, size_t length)
{
    if (memcmp(new, old, length) == 0)
        return SAME;
    return !*new &&memcmp(new, new + 1, length - 1) == 0 ? ZEROS : DATA;
}

static gboolean send_piece(StorageStream *stream, Extent piece, const guint8 *new,
                           const guint8 *old, GError **error)
{
    for (guint64 begin = 0, end; begin < piece.length; begin = end) {
        end = MIN(begin + BLOCK, piece.length);
        Change change = classify_change(new + begin, old + begin, end - begin);
        while (end < piece.length &&
               classify_change(new + end, old + end, MIN(BLOCK, piece.length - end)) == change)
            end = MIN(end + BLOCK, piece.length);
        if (change != SAME && !put_extent(stream, (Extent){piece.offset + begin, end - begin},
                                          change == DATA ? new + begin : NULL, error))
            return FALSE;
    }
    return TRUE;
}

static gboolean open_source(Disk *disk, const StorageBlocksSource *source, GError **error)
{
    if (source->volume && !source->blank)
        disk->extents = storage_extents_read(source->volume, source->state);
    return image_server_start_snapshot(&disk->server, &source->address, source->snapshot,
                                       error) &&
           disk_connect(disk, &source->address, error);
}

gboolean storage_blocks_send(const StorageBlocksSource *source, const StorageBlocksSource *base,
                             StorageStream *stream, GError **error)
{
    g_auto(Disk) disk = {0}, before = {0};
    g_autofree guint8 *new = g_malloc(PIECE), *old = g_malloc(PIECE);
    if (!open_source(&disk, source, error) || (base && !open_source(&before, base, error)) ||
        !put_extent(stream, (Extent){disk.size, before.size}, NULL, error))
        return FALSE;
    const guint64 size = disk.size;
    if (source->blank)
        disk.size = 0;
    for (guint64 at = 0; at < size;) {
        guint64 here = zeros_end(&disk, at), there = zeros_end(&before, at);
        const Extent piece = {at, MIN(PIECE, size - at)};
        if (MIN(here, there) > at) {
            at = MIN(here, there);
            continue;
        }
        if (!job_continue(stream->channel->job, error) ||
            !disk_read(&disk, new, piece, error) || !disk_read(&before, old, piece, error) ||
            !send_piece(stream, piece, new, old, error))
            return FALSE;
        at += piece.length;
        storage_stream_progress(stream, (double)at / (double)size);
    }
    return storage_stream_put(stream, NULL, 0, error);
}

/* ---- receiving ---- */

static gboolean write_zeros(const Disk *disk, Extent extent, GError **error)
{
    for (guint64 done = 0; done < extent.length; done += STATUS_MAX)
        if (nbd_zero(disk->nbd, MIN(extent.length - done, STATUS_MAX), extent.offset + done,
                     0) < 0)
            return disk_failed(disk, "written", error);
    return TRUE;
}

/* Allocates the block around offset by writing back its current content: see
 * StorageAddress.stale_block. *last is the end of the previously allocated block. */
static gboolean provision(const Disk *disk, guint64 block, guint64 offset, guint64 *last,
                          GError **error)
{
    guint64 begin = offset / block * block, end = MIN(begin + block, disk->size);
    if (end == *last)
        return TRUE;
    g_autofree guint8 *bytes = g_malloc(end - begin);
    *last = end;
    for (guint64 at = begin; at < end; at += PIECE)
        if (!disk_read(disk, bytes + (at - begin), (Extent){at, MIN(PIECE, end - at)}, error))
            return FALSE;
    for (guint64 at = begin; at < end; at += PIECE)
        if (nbd_pwrite(disk->nbd, bytes + (at - begin), MIN(PIECE, end - at), at, 0) < 0)
            return disk_failed(disk, "written", error);
    return TRUE;
}

static gboolean receive_extents(const Disk *disk, guint64 size, guint64 stale_block,
                                StorageStream *stream, GError **error)
{
    guint64 provisioned = 0;
    size_t length = 0;
    while (storage_stream_get(stream, &length, error)) {
        if (!length)
            return nbd_flush(disk->nbd, 0) == 0 || disk_failed(disk, "written", error);
        const Extent extent = extent_of(stream);
        if (length < sizeof extent || !extent.length || extent.offset > size ||
            extent.length > size - extent.offset ||
            (length > sizeof extent && length - sizeof extent != extent.length))
            return storage_stream_refuse(stream, error);
        guint64 end = extent.offset + extent.length;
        if (stale_block && (!provision(disk, stale_block, extent.offset, &provisioned, error) ||
                            !provision(disk, stale_block, end - 1, &provisioned, error)))
            return FALSE;
        if (length == sizeof extent && !write_zeros(disk, extent, error))
            return FALSE;
        if (length > sizeof extent && nbd_pwrite(disk->nbd, stream->frame + sizeof extent,
                                                 extent.length, extent.offset, 0) < 0)
            return disk_failed(disk, "written", error);
        storage_stream_progress(stream, (double)end / (double)size);
    }
    return FALSE;
}

gboolean storage_blocks_receive(const StorageAddress *to, StorageBlocksGrow grow, gpointer user,
                                StorageStream *stream, GError **error)
{
    g_auto(Disk) disk = {0};
    size_t length = 0;
    if (!storage_stream_get(stream, &length, error))
        return FALSE;
    const Extent sizes = extent_of(stream);
    guint64 size = sizes.offset, base_size = sizes.length;
    if (length != sizeof sizes || size > G_MAXINT64)
        return storage_stream_refuse(stream, error);
    if (!grow(size, user, error) ||
        !image_server_start(&disk.server, to, storage_format_name(to->format), FALSE, error) ||
        !disk_connect(&disk, to, error))
        return FALSE;
    /* lvcreate has written to the first block, so the rest of it no longer reads as zeros. */
    if (to->stale_block && !base_size &&
        !write_zeros(&disk, (Extent){0, MIN(to->stale_block, disk.size)}, error))
        return FALSE;
    if (base_size > size) {
        job_warn(stream->channel->job,
                 "%s is as large as its largest snapshot: a volume cannot shrink",
                 stream->channel->what);
        if (!write_zeros(&disk, (Extent){size, base_size - size}, error))
            return FALSE;
    }
    return receive_extents(&disk, size, to->stale_block, stream, error) &&
           disk_close(&disk, error);
}
