#include "backend/formats/foreign_disk.h"

#include "backend/base/bytes.h"
#include "backend/base/error.h"
#include "backend/base/io.h"
#include "backend/base/parallel.h"
#include "backend/formats/foreign_qemu.h"
#include "backend/formats/input.h"
#include "backend/formats/ovf/ova.h"
#include "backend/formats/vmdk/stream.h"
#include "backend/formats/vmdk/vmdk.h"
#include "backend/storage/block/disk_io.h"
#include "backend/storage/image/image.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>

/* One thread reads, while the others inflate or wait for their writes. */
enum { THREADS = 4 };
enum { QCOW2_SNAPSHOTS = 60 /* header offset of the snapshot count */ };

typedef struct {
    ForeignDisk base;
    ImportFile *file;
    gboolean packed;
    enum { RAW, STREAM, LAYERS, DECODED } kind; /* after decompression, if packed */
    Vmdk *vmdk;
    size_t head_length;
    guint8 head[STORAGE_IMAGE_HEAD];
} Disk;

/* ---- sequential reading, with decompression if needed ---- */

typedef struct {
    ImportFile *file;
    ImportInput *input; /* may be NULL */
    guint64 at;
} ByteReader;

static void bytes_clear(ByteReader *bytes)
{
    g_clear_pointer(&bytes->input, import_input_close);
}
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(ByteReader, bytes_clear)

/* job receives the warning about trailing bytes after gzip data. Only the pass that copies the
 * disk supplies a job, so that the warning appears once. */
static gboolean bytes_open(ByteReader *bytes, const Disk *disk, gboolean trusted,
                           const Job *job, GError **error)
{
    *bytes = (ByteReader){disk->file};
    if (disk->packed && (bytes->input = import_input_open_file(disk->file, trusted, error)))
        import_input_allow_trailing_bytes(bytes->input, job);
    return !disk->packed || bytes->input;
}

static gssize byte_reader_read(gpointer user, void *data, size_t length, GError **error)
{
    ByteReader *bytes = user;
    gssize got = (gssize)MIN(length, bytes->file->size - bytes->at);

    if (bytes->input) {
        got = import_input_read(bytes->input, data, length, error);
        if (got < 0) {
            g_prefix_error(error, "%s: ", bytes->file->name);
            return -1;
        }
    } else if (!import_file_read(bytes->file, bytes->at, data, (size_t)got, error)) {
        return -1;
    }

    bytes->at += (guint64)got;
    return got;
}

static double byte_reader_progress(const ByteReader *bytes)
{
    return bytes->input ? import_input_percent_read(bytes->input) / 100
                        : (double)bytes->at / (double)MAX(bytes->file->size, 1);
}

/* Reads to the end, where a compressor's checksum is. to: a descriptor, or -1. */
static gboolean byte_reader_drain(ByteReader *bytes, int to, const Job *job, GError **error)
{
    g_autofree guint8 *piece = g_malloc(VMDK_BATCH);
    g_autofree char *activity = g_strconcat("unpacking ", bytes->file->name, NULL);

    for (gssize got = VMDK_BATCH; got == VMDK_BATCH;) {
        job_report_progress(job, -1, activity);
        if (!job_may_continue(job, error))
            return FALSE;

        got = byte_reader_read(bytes, piece, VMDK_BATCH, error);
        if (got < 0)
            return FALSE;
        if (to >= 0 && !io_write_all(to, piece, (size_t)got))
            return wire_fail(error, WIRE_ERROR_STORAGE,
                             "cannot unpack %s in " FOREIGN_SCRATCH
                             ": %s; free some space, or unpack it elsewhere first",
                             bytes->file->name, g_strerror(errno));
    }
    return TRUE;
}

/* ---- format detection ---- */

static gboolean read_disk_header(Disk *disk, GError **error)
{
    g_auto(ByteReader) bytes = {0};
    disk->head_length = 0;
    if (!bytes_open(&bytes, disk, FALSE, NULL, error))
        return FALSE;

    const gssize got = byte_reader_read(&bytes, disk->head, sizeof disk->head, error);
    if (got < 0)
        return FALSE;
    disk->head_length = (size_t)got;
    return TRUE;
}

static ImportFile *open_with_qemu(const Disk *disk, GError **error)
{
    return foreign_image_open_via_qemu_nbd(disk->file, disk->base.format, disk->head,
                                           disk->head_length, error);
}

static gboolean validate_image(Disk *disk, StorageImage *image, GError **error)
{
    const ImportFile *file = disk->file;
    guint8 tail[STORAGE_IMAGE_TAIL] = {0};
    /* The tail of a compressed image is validated after decompression. */
    const guint64 size = !disk->packed                           ? file->size
                         : disk->head_length < sizeof disk->head ? disk->head_length
                                                                 : FOREIGN_DISK_MAX;

    if (disk->packed)
        memcpy(tail, disk->head, sizeof tail);
    else if (size >= sizeof tail &&
             !import_file_read(disk->file, size - sizeof tail, tail, sizeof tail, error))
        return FALSE;

    const char *reason = storage_image_validate(
        &(StorageImageFile){disk->head, disk->head_length, tail, size}, image);
    if (reason)
        return wire_fail(error, WIRE_ERROR_PARSE, "%s can't be used: %s", file->name, reason);
    return TRUE;
}

static gboolean measure_compressed_disk(Disk *disk, const Job *job, GError **error)
{
    g_auto(ByteReader) bytes = {0};
    if (disk->kind != RAW)
        return wire_fail(error, WIRE_ERROR_PARSE, "%s is compressed: unpack it first",
                         disk->file->name);

    if (!bytes_open(&bytes, disk, disk->file->trusted, NULL, error) ||
        !byte_reader_drain(&bytes, -1, job, error))
        return FALSE;
    disk->base.size = bytes.at;
    return TRUE;
}

static gboolean detect_image_format_and_size(Disk *disk, guint64 capacity, const Job *job,
                                             GError **error)
{
    StorageImage image;
    if (!validate_image(disk, &image, error))
        return FALSE;

    const gboolean raw = g_str_equal(image.format, "raw"),
                   fixed = g_str_equal(image.format, "vpc") &&
                           memcmp(disk->head, "conectix", strlen("conectix")) != 0;
    disk->base.format = image.format;
    disk->base.has_snapshots = g_str_equal(image.format, "qcow2") &&
                               bytes_get_le(disk->head + QCOW2_SNAPSHOTS, 4) != 0;
    disk->kind = raw || fixed ? RAW : DECODED;

    if (disk->packed) {
        disk->base.size = image.size ? image.size : capacity;
        if (disk->base.size)
            return TRUE;
        return measure_compressed_disk(disk, job, error);
    }

    if (fixed && image.size > disk->file->size - STORAGE_IMAGE_TAIL)
        return import_fail_truncated(disk->file->name, error);
    disk->base.size = fixed ? image.size : disk->file->size;
    if (disk->kind == RAW)
        return TRUE;

    g_autoptr(ImportFile) decoded = open_with_qemu(disk, error);
    if (!decoded)
        return FALSE;
    disk->base.size = decoded->size;
    return TRUE;
}

static gboolean detect_disk_format(Disk *disk, guint64 capacity, const Job *job, GError **error)
{
    if (!read_disk_header(disk, error))
        return FALSE;
    disk->packed = import_input_is_compressed(disk->head, disk->head_length);
    if (disk->packed && !read_disk_header(disk, error))
        return FALSE;

    if (vmdk_is_stream(disk->head, disk->head_length)) {
        disk->kind = STREAM;
        return vmdk_stream_check_header(disk->file->name, disk->head, disk->head_length,
                                        &disk->base.size, error);
    }

    if (disk->packed && ova_is_tar(disk->head, disk->head_length))
        return wire_fail(error, WIRE_ERROR_PARSE,
                         "%s is a compressed archive: unpack it with 'tar xf', and import the "
                         ".ovf or .vmx file in it",
                         disk->file->name);
    if (disk->packed || !vmdk_has_header(disk->head, disk->head_length))
        return detect_image_format_and_size(disk, capacity, job, error);

    disk->kind = LAYERS;
    if (!(disk->vmdk = vmdk_open(disk->file, error)))
        return FALSE;

    disk->base.size = disk->vmdk->size;
    disk->base.stored = disk->vmdk->stored;
    disk->base.layers = disk->vmdk->layers->len;
    disk->base.has_snapshots = disk->base.layers > 1;
    disk->base.extent = disk->vmdk->extent;
    disk->base.misnamed_extent = disk->vmdk->misnamed_extent;
    return TRUE;
}

ForeignDisk *foreign_disk_open(ImportFile *file, guint64 capacity, const Job *job,
                               GError **error)
{
    Disk *disk = g_new0(Disk, 1);
    g_autoptr(ForeignDisk) opened = &disk->base;
    disk->base = (ForeignDisk){.format = "vmdk", .stored = file->size, .layers = 1};
    disk->file = import_file_ref(file);

    if (!import_file_check_no_vmware_lock(file, error) ||
        !detect_disk_format(disk, capacity, job, error))
        return NULL;

    if (!opened->size || opened->size > FOREIGN_DISK_MAX)
        return wire_fail_null(error, WIRE_ERROR_LIMIT, "%s is %s", file->name,
                              opened->size ? "a disk of more than 64 TiB" : "an empty disk");
    return g_steal_pointer(&opened);
}

void foreign_disk_free(ForeignDisk *base)
{
    Disk *disk = (Disk *)base;
    if (!disk)
        return;
    vmdk_free(disk->vmdk);
    import_file_unref(disk->file);
    g_free(disk);
}

/* ---- copying ---- */

typedef struct {
    const Disk *disk;
    const ForeignSink *sink;
    gboolean zeros; /* write zero blocks too */
    /* The data comes from one of three sources: the random-access `view`, the VMDK `stream`
     * that decodes `bytes`, or `bytes` directly. */
    ImportFile *view;
    VmdkStream *stream;
    ByteReader bytes;
    guint64 at, end; /* unread part of the current data extent of the file `view` */
} Copy;

typedef struct {
    VmdkBatch batch; /* .offset and .length are set even if the disk is not a VMDK stream */
    guint8 data[VMDK_BATCH];
} CopyBatch;

static void disk_copy_clear(Copy *copy)
{
    import_file_unref(copy->view);
    g_free(copy->stream);
    bytes_clear(&copy->bytes);
}
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(Copy, disk_copy_clear)

static gboolean copy_open_sequential(Copy *copy, gboolean trusted, GError **error)
{
    const Disk *disk = copy->disk;
    const Job *job = copy->sink ? copy->sink->job : NULL;
    if (!bytes_open(&copy->bytes, disk, trusted, job, error))
        return FALSE;
    if (disk->kind == RAW)
        return TRUE;

    copy->stream = vmdk_stream_new(disk->file->name, byte_reader_read, &copy->bytes, error);
    return copy->stream != NULL;
}

static gboolean copy_open(Copy *copy, ForeignLayers part, gboolean trusted, GError **error)
{
    const Disk *disk = copy->disk;
    copy->zeros = part == FOREIGN_TOP && disk->base.layers > 1;
    if (disk->kind == LAYERS)
        copy->view = vmdk_open_layer(disk->vmdk, part == FOREIGN_BELOW, copy->zeros);
    else if (disk->kind == DECODED)
        copy->view = open_with_qemu(disk, error);
    else if (disk->kind == RAW && !disk->packed)
        copy->view = import_file_ref(disk->file);
    else
        return copy_open_sequential(copy, trusted, error);
    return copy->view != NULL;
}

static gboolean read_next_batch_of_seekable_image(Copy *copy, CopyBatch *piece, GError **error)
{
    const guint64 size = copy->disk->base.size;
    if (copy->at == copy->end &&
        !import_file_find_data_extent(copy->view, copy->at, &copy->at, &copy->end, error))
        return FALSE;

    piece->batch.offset = copy->at;
    piece->batch.length = MIN(MIN(copy->end, size) - MIN(copy->at, size), VMDK_BATCH);
    copy->at += piece->batch.length;
    return import_file_read(copy->view, piece->batch.offset, piece->data, piece->batch.length,
                            error);
}

/* A fixed VHD has a footer after the disk data. */
static gboolean read_next_batch_of_raw_image(Copy *copy, CopyBatch *piece, GError **error)
{
    const guint64 size = copy->disk->base.size, at = copy->bytes.at;
    const gssize got = byte_reader_read(&copy->bytes, piece->data, VMDK_BATCH, error);
    if (got < 0)
        return FALSE;

    const size_t length = piece->batch.length = MIN((size_t)got, size - MIN(at, size));
    piece->batch.offset = at;
    if ((size_t)got == length)
        return TRUE;

    const gboolean rest_is_vhd_footer =
        (size_t)got == length + STORAGE_IMAGE_TAIL &&
        memcmp(piece->data + length, "conectix", strlen("conectix")) == 0;
    if (!rest_is_vhd_footer)
        return wire_fail(error, WIRE_ERROR_PARSE,
                         "%s unpacks to more than the size of its disk",
                         copy->disk->file->name);
    return TRUE;
}

/* Reads the next piece, whose length is 0 at the end of the disk. */
static gboolean read_next_batch_of_disk_data(Copy *copy, CopyBatch *piece, GError **error)
{
    const VmdkBatch *batch = &piece->batch;
    if (copy->view)
        return read_next_batch_of_seekable_image(copy, piece, error);
    if (!copy->stream)
        return read_next_batch_of_raw_image(copy, piece, error);

    if (!vmdk_stream_next(copy->stream, &piece->batch, error))
        return FALSE;
    if (batch->length && batch->offset + batch->length > copy->disk->base.size)
        return wire_fail(error, WIRE_ERROR_CONFLICT, "%s has changed while it was read",
                         copy->disk->file->name);
    return TRUE;
}

gboolean foreign_disk_write_callback(gpointer writer, guint64 offset, const void *data,
                                     size_t length, GError **error)
{
    return disk_writer_write(writer, offset, data, length, error);
}

/* Writes a piece as runs of data and of zeros, aligned to storage block boundaries. */
static gboolean write_data_and_zero_runs(gpointer user, gpointer item, GError **error)
{
    const Copy *copy = user;
    CopyBatch *piece = item;
    if (copy->stream && !vmdk_stream_inflate(copy->stream, &piece->batch, piece->data, error))
        return FALSE;

    const guint64 offset = piece->batch.offset;
    const size_t length = piece->batch.length;
    for (size_t begin = 0, end = 0; begin < length; begin = end) {
        gboolean zeros = FALSE;
        end += bytes_measure_zero_or_data_run(piece->data + begin, length - begin,
                                              offset + begin, DISK_ZERO_BLOCK, &zeros);
        if ((!zeros || copy->zeros) &&
            !copy->sink->write(copy->sink->user, offset + begin,
                               zeros ? NULL : piece->data + begin, end - begin, error))
            return FALSE;
    }
    return TRUE;
}

static gboolean read_batch_and_report_progress(gpointer user, gpointer piece, GError **error)
{
    Copy *copy = user;
    const ForeignSink *sink = copy->sink;
    const double part = copy->view ? (double)copy->at / (double)copy->view->size
                                   : byte_reader_progress(&copy->bytes);
    job_report_progress(sink->job, sink->from + (sink->to - sink->from) * part, sink->activity);
    return job_may_continue(sink->job, error) &&
           read_next_batch_of_disk_data(copy, piece, error) &&
           ((CopyBatch *)piece)->batch.length;
}

static gboolean decompress_and_copy(const Disk *disk, const ForeignSink *sink, GError **error)
{
    g_auto(ByteReader) bytes = {0};
    const char *name = disk->file->name;
    g_auto(Descriptor) scratch = open(FOREIGN_SCRATCH, O_TMPFILE | O_RDWR | O_CLOEXEC, 0600);
    if (scratch < 0)
        return wire_fail_errno(error, WIRE_ERROR_STORAGE,
                               "%s can't be unpacked in " FOREIGN_SCRATCH, name);

    if (!bytes_open(&bytes, disk, sink->trusted, sink->job, error))
        return FALSE;
    if (!byte_reader_drain(&bytes, scratch, sink->job, error))
        return FALSE;

    g_autoptr(ImportFile) file = import_file_from_fd(g_steal_fd(&scratch), name, error);
    if (!file)
        return FALSE;
    g_autoptr(ForeignDisk) unpacked = foreign_disk_open(file, 0, sink->job, error);
    if (!unpacked)
        return FALSE;
    if (unpacked->size > disk->base.size || ((Disk *)unpacked)->packed)
        return wire_fail(error, WIRE_ERROR_PARSE,
                         "%s unpacks to more than the size of its disk", name);

    return foreign_disk_copy_data_to_sink(unpacked, FOREIGN_WHOLE, sink, error);
}

gboolean foreign_disk_copy_data_to_sink(ForeignDisk *base, ForeignLayers part,
                                        const ForeignSink *sink, GError **error)
{
    const Disk *disk = (Disk *)base;
    g_auto(Copy) copy = {disk, sink};
    static const Parallel work = {THREADS, sizeof(CopyBatch), read_batch_and_report_progress,
                                  write_data_and_zero_runs};

    if (part == FOREIGN_BELOW && base->layers == 1)
        return TRUE;
    if (disk->packed && disk->kind == DECODED)
        return decompress_and_copy(disk, sink, error);

    if (!copy_open(&copy, part, sink->trusted, error) || !parallel_run(&work, &copy, error))
        return FALSE;
    return !copy.bytes.input || byte_reader_drain(&copy.bytes, -1, sink->job, error);
}

gboolean foreign_disk_read_first_bytes(ForeignDisk *base, guint8 *data, size_t length)
{
    const Disk *disk = (Disk *)base;
    g_auto(Copy) copy = {disk};
    g_autofree CopyBatch *piece = g_new(CopyBatch, 1);
    const VmdkBatch *batch = &piece->batch;
    if ((disk->packed && disk->kind == DECODED) ||
        !copy_open(&copy, FOREIGN_WHOLE, FALSE, NULL))
        return FALSE;

    memset(data, 0, length);
    do {
        if (!read_next_batch_of_disk_data(&copy, piece, NULL) ||
            (copy.stream &&
             !vmdk_stream_inflate(copy.stream, &piece->batch, piece->data, NULL)))
            return FALSE;
        if (batch->length && batch->offset < length)
            memcpy(data + batch->offset, piece->data,
                   MIN(length - batch->offset, batch->length));
    } while (batch->length && batch->offset + batch->length < length);
    return TRUE;
}
