#include "backend/storage/block/extents.h"

#include "backend/base/bytes.h"
#include "backend/base/parallel.h"
#include "backend/storage/block/disk_io.h"
#include "backend/storage/throttle.h"

enum {
    PIECE = 2 << 20,
    COPIERS = 6, /* parallel copies: enough to keep Ceph's disks busy; qemu-nbd serves 8 */
};

static StorageExtent *extent_at(const GArray *extents, guint index)
{
    return &g_array_index(extents, StorageExtent, index);
}

static guint64 extent_end(const StorageExtent *extent)
{
    return extent->offset + extent->length;
}

GArray *storage_extents_new(void)
{
    return g_array_new(FALSE, FALSE, sizeof(StorageExtent));
}

static gint compare_offsets(gconstpointer a, gconstpointer b)
{
    const StorageExtent *one = a, *other = b;
    return (one->offset > other->offset) - (one->offset < other->offset);
}

void storage_extents_sort(GArray *extents)
{
    guint count = 0;
    g_array_sort(extents, compare_offsets);

    for (guint i = 0; i < extents->len; i++) {
        const StorageExtent one = *extent_at(extents, i);
        StorageExtent *last = count ? extent_at(extents, count - 1) : NULL;
        if (last && one.offset <= extent_end(last))
            last->length = MAX(extent_end(last), extent_end(&one)) - last->offset;
        else if (one.length)
            *extent_at(extents, count++) = one;
    }
    (void)g_array_set_size(extents, count);
}

guint64 storage_extents_total_bytes(const GArray *extents)
{
    guint64 bytes = 0;
    ARRAY_EACH (const StorageExtent, extent, extents)
        bytes += extent->length;
    return bytes;
}

StorageExtent storage_extents_next(const GArray *extents, guint64 offset)
{
    guint low = 0, high = extents->len;
    while (low < high) {
        guint middle = low + (high - low) / 2;
        if (extent_end(extent_at(extents, middle)) <= offset)
            low = middle + 1;
        else
            high = middle;
    }

    if (low == extents->len)
        return (StorageExtent){G_MAXUINT64, 0};
    offset = MAX(offset, extent_at(extents, low)->offset);
    return (StorageExtent){offset, extent_end(extent_at(extents, low)) - offset};
}

GArray *storage_extents_read(const VolumeHandle *volume, const char *snapshot)
{
    const StorageDriver *driver = volume->driver;
    GArray *extents = driver->extents ? driver->extents(volume, snapshot) : NULL;
    if (extents)
        storage_extents_sort(extents);
    return extents;
}

/* ---- copying ---- */

typedef struct {
    DiskReader *source;
    DiskWriter *writer;
    guint64 next, done, total; /* bytes */
} Copy;

typedef struct {
    DiskReader reader; /* the thread's own connection */
    StorageExtent range;
    guint8 data[PIECE];
} CopyChunk;

static void close_chunk_disk_reader(gpointer piece)
{
    disk_reader_clear(&((CopyChunk *)piece)->reader);
}

static gboolean next_chunk(gpointer user, gpointer piece, GError **error)
{
    Copy *copy = user;
    StorageExtent *range = &((CopyChunk *)piece)->range;
    if (!disk_reader_next_extent(copy->source, copy->next, range, error) || !range->length)
        return FALSE;

    range->length = MIN(range->length, PIECE - range->offset % PIECE);
    copy->next = extent_end(range);
    copy->done += range->length;
    job_report_progress(copy->source->server.job,
                        100.0 * (double)copy->done / (double)copy->total, "copying the disk");
    return TRUE;
}

static gboolean copy_chunk(gpointer user, gpointer item, GError **error)
{
    const Copy *copy = user;
    CopyChunk *piece = item;
    const StorageExtent range = piece->range;

    if (!piece->reader.size &&
        !disk_reader_open(&piece->reader, &copy->source->server, NULL, error))
        return FALSE;
    if (!disk_reader_read(&piece->reader, range.offset, piece->data, range.length, error))
        return FALSE;

    for (size_t at = 0, run; at < range.length; at += run) {
        gboolean zero;
        run = bytes_measure_zero_or_data_run(piece->data + at, range.length - at,
                                             range.offset + at, DISK_ZERO_BLOCK, &zero);
        if (!zero &&
            !disk_writer_write(copy->writer, range.offset + at, piece->data + at, run, error))
            return FALSE;
    }
    return TRUE;
}

gboolean storage_extents_copy(const VolumeLocator *from, const GArray *extents,
                              const VolumeHandle *to, const Job *job, GError **error)
{
    static const Parallel work = {COPIERS, sizeof(CopyChunk), next_chunk, copy_chunk,
                                  close_chunk_disk_reader};
    g_auto(DiskReader) source = {0};
    if (!disk_reader_open_volume(&source, from, NULL, job, error))
        return FALSE;
    disk_reader_set_extents(&source, extents);

    const DiskTarget target = {&to->address, storage_get_throttle(&to->storage)};
    g_autoptr(DiskWriter) writer =
        disk_writer_new(&(DiskServer){.job = job, .is_volume = TRUE}, target, error);
    if (!writer)
        return FALSE;

    Copy copy = {&source, writer, .total = storage_extents_total_bytes(extents)};
    if (!parallel_run(&work, &copy, error))
        return FALSE;
    return disk_writer_close(writer, error);
}
