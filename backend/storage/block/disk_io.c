#include "backend/storage/block/disk_io.h"

#include "backend/base/error.h"
#include "backend/base/error_reason.h"
#include "backend/base/socket.h"
#include "backend/base/wait.h"
#include "backend/storage/handle.h"

#include <errno.h>
#include <libnbd.h>
#include <string.h>

/* A backup's read sizes were measured: smaller pieces wake QEMU's threads too often, and with
 * more in flight a VM's QEMU allocates fresh memory from the kernel each time. */
enum { BACKUP_PIECE = 1 << 19, READ_PIECE = 2 << 20, READS_AT_ONCE = 2 };
enum { WRITE_PIECE = 1 << 20, WRITES_AT_ONCE = 8, ZERO_PIECE = 1 << 25, MAP_PIECE = 1 << 30 };

typedef struct nbd_handle Nbd;

/* Without a clean disconnect the server logs an error. */
static void disconnect_nbd(Nbd *nbd)
{
    if (nbd_aio_is_ready(nbd) == 1)
        (void)nbd_aio_disconnect(nbd, 0);
    nbd_close(nbd);
}
G_DEFINE_AUTOPTR_CLEANUP_FUNC(Nbd, disconnect_nbd)

/* reason is an errno, or 0 to use libnbd's last error. */
static gboolean fail_nbd(const DiskServer *server, const char *what, int reason, GError **error)
{
    const char *output = reason ? g_strerror(reason) : nbd_get_error();
    reason = reason ? reason : nbd_get_errno();
    return wire_fail_reason(
        error, wire_reason_from_errno(reason),
        reason == ENOSPC || server->is_volume ? WIRE_ERROR_STORAGE : WIRE_ERROR_UNAVAILABLE,
        NULL, "%s can't be %s: %s", server->what, what, output ? output : "no reason given");
}

static Nbd *connect_nbd(const DiskServer *server, const char *context, GError **error)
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
            socket_enlarge_send_buffer(nbd_aio_get_fd(nbd));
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

static int on_io_completed(void *user, int *error)
{
    int *reason = user;
    if (*error != 0 && *reason == 0)
        *reason = *error;
    return 1;
}

/* Transfers several pieces concurrently. */
static gboolean read_or_write_nbd_range(Nbd *nbd, const DiskServer *server, gboolean write,
                                        guint8 *data, size_t length, guint64 offset,
                                        GError **error)
{
    int reason = 0;
    const nbd_completion_callback callback = {.callback = on_io_completed,
                                              .user_data = &reason};
    const size_t read_piece = server->chunk_size ? BACKUP_PIECE : READ_PIECE;

    gboolean ok = TRUE;
    for (size_t done = 0; (ok && done < length) || nbd_aio_in_flight(nbd) > 0;) {
        if (ok && done < length &&
            nbd_aio_in_flight(nbd) < (write ? WRITES_AT_ONCE : READS_AT_ONCE)) {
            size_t piece = MIN(length - done, write ? WRITE_PIECE : read_piece);
            ok = (write ? nbd_aio_pwrite(nbd, data + done, piece, offset + done, callback, 0)
                        : nbd_aio_pread(nbd, data + done, piece, offset + done, callback, 0)) >=
                 0;
            done += piece;
        } else if (nbd_poll(nbd, -1) < 0) {
            ok = FALSE;
            break;
        }
        ok = ok && reason == 0;
    }

    if (!ok)
        return fail_nbd(server, write ? "written" : "read", reason, error);
    return TRUE;
}

void disk_report_progress(const DiskServer *server, const char *verb, guint64 done,
                          guint64 size)
{
    double part = size > 0 ? (double)done / (double)size : 1;
    g_autofree char *activity = g_strdup_printf("%s %s", verb, server->what);
    job_report_progress(server->job, server->from + (server->to - server->from) * part,
                        activity);
}

/* ---- reading ---- */

gboolean disk_reader_open(DiskReader *reader, const DiskServer *server, const char *bitmap,
                          GError **error)
{
    g_autofree char *context = bitmap ? g_strconcat("qemu:dirty-bitmap:", bitmap, NULL)
                                      : g_strdup(LIBNBD_CONTEXT_BASE_ALLOCATION);
    g_autoptr(Nbd) nbd = connect_nbd(server, context, error);
    if (!nbd)
        return FALSE;

    const gint64 size = nbd_get_size(nbd);
    const gboolean has_map = nbd_can_meta_context(nbd, context) > 0;
    if (size < 0)
        return fail_nbd(server, "opened", 0, error);
    if (bitmap && !has_map)
        return wire_fail(error, WIRE_ERROR_UNAVAILABLE,
                         "QEMU does not export the dirty bitmap %s of %s", bitmap,
                         server->what);

    *reader = (DiskReader){*server,
                           (guint64)size,
                           bitmap != NULL,
                           g_steal_pointer(&nbd),
                           storage_extents_new(),
                           .image = reader->image};
    if (!has_map) {
        g_array_append_vals(reader->map, &(StorageExtent){0, reader->size}, 1);
        reader->map_end = reader->size;
    }
    return TRUE;
}

gboolean disk_reader_open_volume(DiskReader *reader, const VolumeLocator *address,
                                 const char *snapshot, const Job *job, GError **error)
{
    if (!image_nbd_server_export_snapshot(&reader->image, address, snapshot, error))
        return FALSE;
    const DiskServer server = {reader->image.socket, "",
                               volume_locator_path_or_rbd_image(address), .job = job,
                               .is_volume = TRUE};
    return disk_reader_open(reader, &server, NULL, error);
}

void disk_reader_clear(DiskReader *reader)
{
    g_clear_pointer(&reader->nbd, disconnect_nbd);
    g_clear_pointer(&reader->map, g_array_unref);
    (void)image_nbd_server_stop(&reader->image, NULL);
}

void disk_reader_set_extents(DiskReader *reader, const GArray *extents)
{
    if (!extents)
        return;
    g_array_append_vals(g_array_set_size(reader->map, 0), extents->data, extents->len);
    reader->map_begin = 0;
    reader->map_end = reader->size;
}

static int on_nbd_block_status(void *user, const char *context, uint64_t offset,
                               uint32_t *entries, size_t count, int *error)
{
    DiskReader *reader = user;
    for (size_t i = 0; i + 1 < count; offset += entries[i], i += 2)
        if (reader->has_bitmap ? entries[i + 1] & 1 : !(entries[i + 1] & LIBNBD_STATE_ZERO))
            g_array_append_vals(reader->map, &(StorageExtent){offset, entries[i]}, 1);
    reader->map_end = offset;
    return 0;
}

static gboolean query_block_status(DiskReader *reader, guint64 offset)
{
    const nbd_extent_callback callback = {.callback = on_nbd_block_status, .user_data = reader};
    const guint64 length = MIN(reader->size - offset, MAP_PIECE);
    return nbd_block_status(reader->nbd, length, offset, callback, 0) == 0;
}

/* Loads the block status map from `query_from` on. The map begins at offset; the range before
 * `query_from` is not needed and is left empty. */
static gboolean load_extent_map(DiskReader *reader, guint64 offset, guint64 query_from,
                                GError **error)
{
    g_array_set_size(reader->map, 0);
    reader->map_begin = offset;
    reader->map_end = query_from;

    if (!job_may_continue(reader->server.job, error))
        return FALSE;

    const DiskActivator *activator = &reader->server.activator;
    gboolean answered = query_block_status(reader, query_from);
    if (!answered && nbd_get_errno() == EPERM && activator->activate) {
        if (!activator->activate(activator->user, error))
            return FALSE;
        answered = query_block_status(reader, query_from);
    }

    if (!answered || reader->map_end <= query_from)
        return fail_nbd(&reader->server, "queried for its block status", 0, error);

    storage_extents_sort(reader->map);
    return TRUE;
}

gboolean disk_reader_next_extent(DiskReader *reader, guint64 offset, StorageExtent *found,
                                 GError **error)
{
    StorageExtent next;
    *found = (StorageExtent){G_MAXUINT64, 0};
    if (offset >= reader->size)
        return TRUE;

    if ((offset < reader->map_begin || offset > reader->map_end) &&
        !load_extent_map(reader, offset, offset, error))
        return FALSE;
    while (!(next = storage_extents_next(reader->map, offset)).length &&
           reader->map_end < reader->size)
        if (!load_extent_map(reader, offset, reader->map_end, error))
            return FALSE;

    if (next.offset < reader->size)
        *found = (StorageExtent){next.offset, MIN(next.length, reader->size - next.offset)};
    return TRUE;
}

gboolean disk_reader_read(DiskReader *reader, guint64 offset, void *data, size_t length,
                          GError **error)
{
    const size_t inside = MIN(length, reader->size - MIN(offset, reader->size));
    memset((guint8 *)data + inside, 0, length - inside);
    return job_may_continue(reader->server.job, error) &&
           (!inside || read_or_write_nbd_range(reader->nbd, &reader->server, FALSE, data,
                                               inside, offset, error));
}

/* ---- writing ---- */

struct DiskWriter {
    DiskServer server;
    DiskTarget target;
    GAsyncQueue *idle; /* idle connections */
    ImageNbdServer image;
    GMutex mutex;
    guint8 *touched; /* one bit per thin pool block: set once its stale data is overwritten */
};

DiskWriter *disk_writer_new(const DiskServer *server, DiskTarget target, GError **error)
{
    g_autoptr(DiskWriter) writer = g_new(DiskWriter, 1);
    *writer =
        (DiskWriter){*server, target, g_async_queue_new_full((GDestroyNotify)disconnect_nbd)};
    g_mutex_init(&writer->mutex);

    if (!image_nbd_server_start(&writer->image, target.address,
                                storage_format_to_string(target.address->format), FALSE, error))
        return NULL;
    writer->server.socket = writer->image.socket;
    writer->server.name = "";
    if (!server->what)
        writer->server.what = volume_locator_path_or_rbd_image(target.address);

    /* Zero the first thin pool block: lvcreate wrote to its start, so the rest of the block may
     * expose stale data. */
    if (target.address->stale_block && !target.has_data &&
        !disk_writer_write(writer, 0, NULL, 512, error))
        return NULL;
    return g_steal_pointer(&writer);
}

void disk_writer_free(DiskWriter *writer)
{
    if (!writer)
        return;

    g_async_queue_unref(writer->idle);
    (void)image_nbd_server_stop(&writer->image, NULL);
    g_mutex_clear(&writer->mutex);
    g_free(writer->touched);
    g_free(writer);
}

const DiskServer *disk_writer_get_nbd_server(const DiskWriter *writer)
{
    return &writer->server;
}

/* Writes zeros. On a thin pool that does not zero new blocks, holes are forbidden: a hole is a
 * discard, which the pool may ignore. */
static gboolean write_zeros(const DiskWriter *writer, Nbd *nbd, guint64 from, guint64 to,
                            GError **error)
{
    const guint32 flags = writer->target.address->stale_block ? LIBNBD_CMD_FLAG_NO_HOLE : 0;
    for (; from < to; from += ZERO_PIECE)
        if (nbd_zero(nbd, MIN(to - from, ZERO_PIECE), from, flags) < 0)
            return fail_nbd(&writer->server, "written", 0, error);
    return TRUE;
}

/* Rewrites a range with what it reads as: its data, or zeros where it is unallocated. */
static gboolean read_and_write_back_range(const DiskWriter *writer, Nbd *nbd, guint64 from,
                                          guint64 to, GError **error)
{
    g_autofree guint8 *bytes = g_malloc(to - from);
    return read_or_write_nbd_range(nbd, &writer->server, FALSE, bytes, to - from, from,
                                   error) &&
           read_or_write_nbd_range(nbd, &writer->server, TRUE, bytes, to - from, from, error);
}

/* The first write to a thin pool block initializes the rest of the block; other writes wait. */
static gboolean initialize_new_thin_blocks(DiskWriter *writer, Nbd *nbd, guint64 from,
                                           guint64 to, GError **error)
{
    g_autoptr(GMutexLocker) locker = g_mutex_locker_new(&writer->mutex);
    const guint64 block = writer->target.address->stale_block,
                  size = (guint64)MAX(nbd_get_size(nbd), 0);
    if (!writer->touched)
        writer->touched = g_malloc0(size / block / 8 + 1);

    for (guint64 i = from / block; i * block < MIN(to, size); i++) {
        const guint64 begin = i * block, end = MIN(begin + block, size);
        if (writer->touched[i / 8] >> i % 8 & 1)
            continue;

        if (!writer->target.has_data) {
            if (!write_zeros(writer, nbd, begin, from, error))
                return FALSE;
            if (!write_zeros(writer, nbd, to, end, error))
                return FALSE;
        } else if (begin < from || to < end) {
            if (!read_and_write_back_range(writer, nbd, begin, end, error))
                return FALSE;
        }
        writer->touched[i / 8] |= (guint8)(1u << i % 8);
    }
    return TRUE;
}

gboolean disk_writer_write(DiskWriter *writer, guint64 offset, const void *data, size_t length,
                           GError **error)
{
    const DiskServer *server = &writer->server;
    const guint64 end = offset + length;

    g_autoptr(Nbd) nbd = g_async_queue_try_pop(writer->idle);
    if (!nbd)
        nbd = connect_nbd(server, NULL, error);
    if (!nbd)
        return FALSE;

    if (writer->target.address->stale_block &&
        !initialize_new_thin_blocks(writer, nbd, offset, end, error))
        return FALSE;

    if (data) {
        if (!read_or_write_nbd_range(nbd, server, TRUE, (guint8 *)(gintptr)data, length, offset,
                                     error))
            return FALSE;
    } else {
        if (!write_zeros(writer, nbd, offset, end, error))
            return FALSE;
    }
    g_async_queue_push(writer->idle, g_steal_pointer(&nbd));

    job_throttle(server->job, data ? length : 0);
    return wait_for_rate_limit(server->job, writer->target.throttle, data ? length : 0, error);
}

/* All connections share one open image, so a flush on any of them covers the others. */
gboolean disk_writer_flush(DiskWriter *writer, GError **error)
{
    g_autoptr(Nbd) nbd = g_async_queue_try_pop(writer->idle);
    if (!nbd)
        nbd = connect_nbd(&writer->server, NULL, error);
    if (!nbd)
        return FALSE;

    if (nbd_flush(nbd, 0) < 0)
        return fail_nbd(&writer->server, "written", 0, error);

    g_async_queue_push(writer->idle, g_steal_pointer(&nbd));
    return TRUE;
}

gboolean disk_writer_close(DiskWriter *writer, GError **error)
{
    for (;;) {
        g_autoptr(Nbd) nbd = g_async_queue_try_pop(writer->idle);
        if (!nbd)
            return image_nbd_server_stop(&writer->image, error);
        if (nbd_flush(nbd, 0) < 0)
            return fail_nbd(&writer->server, "written", 0, error);
    }
}
