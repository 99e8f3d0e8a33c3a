#include "backend/formats/vmdk/write.h"

#include "backend/base/bytes.h"
#include "backend/base/error.h"
#include "backend/formats/vmdk/format.h"

#include <libdeflate.h>
#include <string.h>

enum { GRAIN = 64 << 10, GRAIN_SECTORS = 128, ENTRIES = 512, ENTRY = 4, VERSION = 3 };
/* The grains of one grain table are read and deflated in PARTS batches. Compression level 6
 * would take twice as long and save only 3%. */
enum { PARTS = 8, PART_GRAINS = ENTRIES / PARTS, PART = PART_GRAINS * GRAIN, LEVEL = 2 };
enum { MARKED_MAX = GRAIN + 4096, HEADS = 255, TRACK = 63, CYLINDERS_MAX = 65535 };

#define COVERED ((guint64)ENTRIES * GRAIN) /* disk bytes per grain table */

typedef struct {
    GThread *thread; /* compresses `data`; NULL if that is all zeros */
    guint64 offset;
    size_t length, sizes[PART_GRAINS]; /* grain sizes with marker and padding; 0: all zeros */
    guint8 data[PART], marked[PART_GRAINS * MARKED_MAX];
} Part;

typedef struct {
    ImportFile *disk;
    const VmdkOutput *output;
    guint64 capacity;
    guint64 sector; /* next file sector to write */
    Part *parts;
} Writer;

guint64 vmdk_round_up_capacity(guint64 size)
{
    return (size + GRAIN - 1) / GRAIN * GRAIN;
}

static gboolean write_vmdk_sectors(Writer *writer, const void *data, size_t length,
                                   GError **error)
{
    writer->sector += length / VMDK_SECTOR;
    if (writer->sector > G_MAXUINT32)
        return wire_fail(error, WIRE_ERROR_LIMIT,
                         "%s has more data than fits into a VMDK, which ends at 2 TiB",
                         writer->disk->name);
    return writer->output->write(writer->output->user, data, length, error);
}

/* Writes a marker followed by whole sectors of data. */
static gboolean write_vmdk_marker_and_data(Writer *writer, guint type, const void *data,
                                           size_t length, GError **error)
{
    guint8 marker[VMDK_SECTOR] = {0};
    bytes_put_le(marker, 8, length / VMDK_SECTOR);
    bytes_put_le(marker + VMDK_MARKER_TYPE, 4, type);
    return write_vmdk_sectors(writer, marker, sizeof marker, error) &&
           (!length || write_vmdk_sectors(writer, data, length, error));
}

static void fill_vmdk_header(const Writer *writer, guint64 directory, guint8 *head)
{
    const guint64 fields[][3] = {
        {VMDK_VERSION, 4, VERSION},
        {VMDK_FLAGS, 4, VMDK_FLAG_LINE_ENDS | VMDK_FLAG_COMPRESSED | VMDK_FLAG_MARKERS},
        {VMDK_CAPACITY, 8, writer->capacity / VMDK_SECTOR},
        {VMDK_GRAIN, 8, GRAIN_SECTORS},
        {VMDK_DESCRIPTOR, 8, 1},
        {VMDK_DESCRIPTOR_SIZE, 8, 2},
        {VMDK_TABLE_ENTRIES, 4, ENTRIES},
        {VMDK_DIRECTORY, 8, directory},
        {VMDK_OVERHEAD, 8, GRAIN_SECTORS},
        {VMDK_COMPRESSION, 2, 1},
    };

    memset(head, 0, VMDK_SECTOR);
    memcpy(head, VMDK_MAGIC, sizeof VMDK_MAGIC);
    memcpy(head + VMDK_LINE_ENDS, "\n \r\n", sizeof "\n \r\n");
    for (size_t i = 0; i < G_N_ELEMENTS(fields); i++)
        bytes_put_le(head + fields[i][0], fields[i][1], fields[i][2]);
}

static gboolean put_vmdk_header(Writer *writer, GError **error)
{
    g_autofree guint8 *bytes = g_malloc0(GRAIN);
    const guint64 sectors = writer->capacity / VMDK_SECTOR;
    fill_vmdk_header(writer, VMDK_DIRECTORY_AT_END, bytes);
    (void)g_snprintf((char *)bytes + VMDK_SECTOR, 2 * VMDK_SECTOR,
                     "# Disk DescriptorFile\n"
                     "version=1\n"
                     "CID=%08x\n"
                     "parentCID=ffffffff\n"
                     "createType=\"streamOptimized\"\n\n"
                     "# Extent description\n"
                     "RDONLY %" G_GUINT64_FORMAT " SPARSE \"%s\"\n\n"
                     "# The Disk Data Base\n"
                     "#DDB\n\n"
                     "ddb.adapterType = \"lsilogic\"\n"
                     "ddb.geometry.cylinders = \"%u\"\n"
                     "ddb.geometry.heads = \"%d\"\n"
                     "ddb.geometry.sectors = \"%d\"\n"
                     "ddb.virtualHWVersion = \"4\"\n",
                     g_random_int() >> 1, sectors, writer->output->name,
                     (guint)CLAMP(sectors / HEADS / TRACK, 1, CYLINDERS_MAX), HEADS, TRACK);
    return write_vmdk_sectors(writer, bytes, GRAIN, error);
}

static gpointer deflate_grains_thread(gpointer data)
{
    Part *part = data;
    struct libdeflate_compressor *deflater = libdeflate_alloc_compressor(LEVEL);
    if (!deflater)
        g_error("out of memory for zlib");

    part->length = 0;
    for (size_t i = 0; i < PART_GRAINS; i++) {
        const guint8 *grain = part->data + i * GRAIN;
        guint8 *marker = part->marked + part->length;
        part->sizes[i] = 0;
        if (bytes_are_zero(grain, GRAIN))
            continue;

        const size_t size = libdeflate_zlib_compress(
            deflater, grain, GRAIN, marker + VMDK_MARKER_DATA, MARKED_MAX - VMDK_MARKER_DATA);
        const size_t used = VMDK_MARKER_DATA + size;
        part->sizes[i] = (used + VMDK_SECTOR - 1) / VMDK_SECTOR * VMDK_SECTOR;
        bytes_put_le(marker, 8, (part->offset + i * GRAIN) / VMDK_SECTOR);
        bytes_put_le(marker + VMDK_MARKER_SIZE, 4, size);
        memset(marker + used, 0, part->sizes[i] - used);
        part->length += part->sizes[i];
    }

    libdeflate_free_compressor(deflater);
    return NULL;
}

static gboolean start_deflating_disk_range(const Writer *writer, Part *part, guint64 offset,
                                           GError **error)
{
    ImportFile *disk = writer->disk;
    guint64 begin, end;
    if (!import_file_find_data_extent(disk, offset, &begin, &end, error))
        return FALSE;
    if (begin >= MIN(offset + PART, disk->size))
        return TRUE;

    const size_t length = MIN(disk->size - offset, PART);
    if (!import_file_read(disk, offset, part->data, length, error))
        return FALSE;
    memset(part->data + length, 0, PART - length);

    part->offset = offset;
    part->thread = g_thread_new("deflate", deflate_grains_thread, part);
    return TRUE;
}

/* Writes the grains that start at offset, then their table unless all are zeros. */
static gboolean put_grains_and_table(Writer *writer, guint64 offset, guint8 *entry,
                                     GError **error)
{
    guint8 table[ENTRIES * ENTRY] = {0};
    const guint64 first = writer->sector;
    gboolean ok = TRUE;
    for (size_t i = 0; i < PARTS && ok; i++)
        ok = start_deflating_disk_range(writer, &writer->parts[i], offset + i * PART, error);

    for (size_t i = 0; i < PARTS; i++) {
        Part *part = &writer->parts[i];
        if (!part->thread)
            continue;
        (void)g_thread_join(g_steal_pointer(&part->thread));

        guint64 sector = writer->sector;
        for (size_t grain = 0; grain < PART_GRAINS;
             sector += part->sizes[grain++] / VMDK_SECTOR)
            if (part->sizes[grain])
                bytes_put_le(table + (i * PART_GRAINS + grain) * ENTRY, ENTRY, sector);
        ok = ok && write_vmdk_sectors(writer, part->marked, part->length, error);
    }
    if (!ok || writer->sector == first)
        return ok;

    bytes_put_le(entry, ENTRY, writer->sector + 1);
    return write_vmdk_marker_and_data(writer, VMDK_TYPE_TABLE, table, sizeof table, error);
}

gboolean vmdk_write(ImportFile *disk, const VmdkOutput *output, GError **error)
{
    g_autofree Part *parts = g_new0(Part, PARTS);
    Writer writer = {disk, output, vmdk_round_up_capacity(disk->size), .parts = parts};
    const guint64 tables = (writer.capacity + COVERED - 1) / COVERED;
    const size_t length = (tables * ENTRY + VMDK_SECTOR - 1) / VMDK_SECTOR * VMDK_SECTOR;
    g_autofree guint8 *directory = g_malloc0(length);
    g_autofree char *activity = g_strconcat("writing ", output->name, NULL);
    guint8 footer[VMDK_SECTOR];

    if (!put_vmdk_header(&writer, error))
        return FALSE;

    for (guint64 i = 0; i < tables; i++) {
        job_report_progress(
            output->job,
            output->from + (output->to - output->from) * (double)i / (double)tables, activity);
        if (!job_may_continue(output->job, error))
            return FALSE;
        if (!put_grains_and_table(&writer, i * COVERED, directory + i * ENTRY, error))
            return FALSE;
    }

    fill_vmdk_header(&writer, writer.sector + 1, footer);
    if (!write_vmdk_marker_and_data(&writer, VMDK_TYPE_DIRECTORY, directory, length, error))
        return FALSE;
    if (!write_vmdk_marker_and_data(&writer, VMDK_TYPE_FOOTER, footer, sizeof footer, error))
        return FALSE;
    return write_vmdk_marker_and_data(&writer, VMDK_TYPE_END, NULL, 0, error);
}
