#include "backend/backup/name.h"
#include "backend/base/bytes.h"
#include "backend/base/error.h"
#include "backend/formats/vzdump/vma_format.h"

/* Proxmox's headers stay below 512 KiB, and its archives may end with an empty extent. */
enum { HEADER_MAX = 1 << 20, EMPTY_EXTENTS_MAX = 16 };

struct VmaReader {
    VmaRead read;
    gpointer user;
    guint8 *header;
    const guint8 *blobs;
    size_t blobs_size;
    guint8 *is_blob; /* for each byte of blobs, whether a blob starts there */
    VmaDevice devices[VMA_DEVICES];
    guint8 *seen[VMA_DEVICES]; /* per device, a bitmap of the clusters already read */
    guint64 missing;           /* clusters not yet read */
    guint empty;               /* count of empty extents */
};

static gboolean fail_archive_damaged(const char *reason, GError **error)
{
    return wire_fail(error, WIRE_ERROR_PARSE, "the archive is damaged: %s", reason);
}

static gboolean read_exact(const VmaReader *reader, void *data, size_t length, GError **error)
{
    gssize got = reader->read(reader->user, data, length, error);
    return got >= 0 &&
           ((size_t)got == length ||
            wire_fail(error, WIRE_ERROR_PARSE, "the archive is cut short: copy it again"));
}

/* ---- the header ---- */

/* Returns the blob whose position is stored at header offset `index`, or NULL. */
static const char *get_vma_header_blob(const VmaReader *reader, size_t index, size_t *length)
{
    guint64 position = bytes_get_be(reader->header + index, 4);
    if (!reader->blobs || position >= reader->blobs_size || !reader->is_blob[position])
        return NULL;
    *length = bytes_get_le(reader->blobs + position, 2);
    return (const char *)reader->blobs + position + 2;
}

static const char *get_header_blob_as_string(const VmaReader *reader, size_t position)
{
    size_t length = 0;
    const char *name = get_vma_header_blob(reader, position, &length);
    return name && length > 0 && memchr(name, 0, length) == name + length - 1 ? name : NULL;
}

static gboolean locate_blobs_in_vma_header(VmaReader *reader, size_t header_size,
                                           GError **error)
{
    guint64 start = bytes_get_be(reader->header + HEADER_BLOBS_AT, 4);
    guint64 size = bytes_get_be(reader->header + HEADER_BLOBS_SIZE, 4);
    if (start < HEADER_FIXED || start + size > header_size)
        return fail_archive_damaged("its blob table lies outside its header", error);

    reader->blobs = reader->header + start;
    reader->blobs_size = size;
    reader->is_blob = g_malloc0(size + 1);
    for (size_t at = 1; at + 2 <= size && at + 2 + bytes_get_le(reader->blobs + at, 2) <= size;
         at += 2 + bytes_get_le(reader->blobs + at, 2))
        reader->is_blob[at] = TRUE;
    return TRUE;
}

static gboolean parse_vma_device_table(VmaReader *reader, GError **error)
{
    guint64 all = 0;
    for (guint i = 1; i < VMA_DEVICES; i++) {
        const size_t row = HEADER_DEVICES + (size_t)i * DEVICE_ROW;
        const VmaDevice device = {get_header_blob_as_string(reader, row),
                                  bytes_get_be(reader->header + row + DEVICE_SIZE, 8)};
        if (bytes_get_be(reader->header + row, 4) == 0)
            continue;

        if (!device.name || !backup_name_part_is_valid(device.name, strlen(device.name)) ||
            !device.size)
            return fail_archive_damaged("a disk has no proper name or size", error);
        for (guint k = 1; k < i; k++)
            if (g_strcmp0(reader->devices[k].name, device.name) == 0)
                return fail_archive_damaged("two disks have the same name", error);
        if (device.size > VMA_SIZE_MAX - all)
            return wire_fail(error, WIRE_ERROR_PARSE, "the archive's disks exceed %d TiB",
                             (int)(VMA_SIZE_MAX >> 40));

        all += device.size;
        reader->devices[i] = device;
        reader->missing += (device.size - 1) / VMA_CLUSTER + 1;
    }
    return TRUE;
}

static gboolean read_vma_header(VmaReader *reader, GError **error)
{
    const size_t magic = sizeof VMA_MAGIC - 1;
    reader->header = g_malloc(HEADER_FIXED);
    if (!read_exact(reader, reader->header, magic, error))
        return FALSE;
    if (memcmp(reader->header, VMA_MAGIC, magic) != 0)
        return wire_fail(error, WIRE_ERROR_PARSE, "the file is not a VMA archive of version 1");

    if (!read_exact(reader, reader->header + magic, HEADER_FIXED - magic, error))
        return FALSE;
    guint64 size = bytes_get_be(reader->header + HEADER_SIZE, 4);
    if (size <= HEADER_FIXED || size > HEADER_MAX)
        return fail_archive_damaged("its header has an impossible size", error);

    reader->header = g_realloc(reader->header, size);
    if (!read_exact(reader, reader->header + HEADER_FIXED, size - HEADER_FIXED, error))
        return FALSE;
    if (!vma_update_checksum(reader->header, size, HEADER_MD5))
        return fail_archive_damaged("its header has a wrong checksum", error);

    if (!locate_blobs_in_vma_header(reader, size, error))
        return FALSE;
    return parse_vma_device_table(reader, error);
}

VmaReader *vma_reader_new(VmaRead read, gpointer user, GError **error)
{
    g_autoptr(VmaReader) reader = g_new(VmaReader, 1);
    *reader = (VmaReader){.read = read, .user = user};
    return read_vma_header(reader, error) ? g_steal_pointer(&reader) : NULL;
}

void vma_reader_free(VmaReader *reader)
{
    if (!reader)
        return;

    for (guint i = 0; i < VMA_DEVICES; i++)
        g_free(reader->seen[i]);
    g_free(reader->is_blob);
    g_free(reader->header);
    g_free(reader);
}

const VmaDevice *vma_reader_devices(const VmaReader *reader)
{
    return reader->devices;
}

char *vma_reader_config(const VmaReader *reader, const char *name)
{
    for (size_t i = 0; i < VMA_CONFIGS; i++) {
        size_t length = 0;
        const char *text = get_vma_header_blob(reader, HEADER_CONFIG_DATA + 4 * i, &length);
        if (text && g_strcmp0(get_header_blob_as_string(reader, HEADER_CONFIG_NAMES + 4 * i),
                              name) == 0)
            return g_strndup(text, length);
    }
    return NULL;
}

GStrv vma_reader_config_names(const VmaReader *reader)
{
    g_autoptr(GStrvBuilder) names = g_strv_builder_new();
    for (size_t i = 0; i < VMA_CONFIGS; i++) {
        const char *name = get_header_blob_as_string(reader, HEADER_CONFIG_NAMES + 4 * i);
        size_t length = 0;
        if (name && get_vma_header_blob(reader, HEADER_CONFIG_DATA + 4 * i, &length))
            g_strv_builder_add(names, name);
    }
    return g_strv_builder_end(names);
}

gint64 vma_reader_backup_timestamp(const VmaReader *reader)
{
    return (gint64)bytes_get_be(reader->header + HEADER_TIME, 8);
}

/* ---- extents ---- */

static gboolean mark_vma_cluster_seen(VmaReader *reader, guint device, guint64 cluster,
                                      GError **error)
{
    const guint64 size = reader->devices[device].size;
    if (cluster * VMA_CLUSTER >= size)
        return fail_archive_damaged("it has data outside of its disks", error);

    if (!reader->seen[device])
        reader->seen[device] = g_malloc0(size / VMA_CLUSTER / 8 + 1);
    guint8 *byte = &reader->seen[device][cluster / 8], bit = (guint8)(1u << cluster % 8);
    if (*byte & bit)
        return fail_archive_damaged("it has a part of a disk twice", error);

    *byte |= bit;
    reader->missing--;
    return TRUE;
}

/* Reads the blocks that are set in mask, and zero-fills the others. */
static gboolean read_vma_cluster(const VmaReader *reader, guint mask, guint8 *data,
                                 GError **error)
{
    for (size_t from = 0, to = 0; from < VMA_BLOCKS; from = to) {
        const guint stored = mask >> from & 1;
        while (to < VMA_BLOCKS && (mask >> to & 1) == stored)
            to++;
        if (!stored)
            memset(data + from * VMA_BLOCK, 0, (to - from) * VMA_BLOCK);
        else if (!read_exact(reader, data + from * VMA_BLOCK, (to - from) * VMA_BLOCK, error))
            return FALSE;
    }
    return TRUE;
}

static void add_or_merge_block_run(VmaExtent *extent, VmaRun run)
{
    VmaRun *last = extent->count ? &extent->runs[extent->count - 1] : NULL;
    if (last && last->device == run.device && last->offset + last->length == run.offset)
        last->length += run.length;
    else
        extent->runs[extent->count++] = run;
}

static gboolean check_extent_header(VmaReader *reader, guint8 *head, GError **error)
{
    guint blocks = 0, clusters = 0;
    if (memcmp(head, VMA_EXTENT_MAGIC, sizeof VMA_EXTENT_MAGIC - 1) != 0 ||
        !vma_update_checksum(head, EXTENT_HEAD, EXTENT_MD5))
        return fail_archive_damaged("an extent has a wrong checksum", error);
    if (memcmp(head + EXTENT_UUID, reader->header + HEADER_UUID, VMA_UUID) != 0)
        return fail_archive_damaged("it has an extent of another archive", error);

    for (const guint8 *row = head + EXTENT_ROWS; row < head + EXTENT_HEAD; row += ROW) {
        clusters += row[ROW_DEVICE] != 0;
        blocks += row[ROW_DEVICE] ? (guint)__builtin_popcount((guint)bytes_get_be(row, 2)) : 0;
    }
    if (blocks != bytes_get_be(head + EXTENT_BLOCKS, 2))
        return fail_archive_damaged("an extent's size does not match its header", error);
    if (clusters == 0 && ++reader->empty > EMPTY_EXTENTS_MAX)
        return fail_archive_damaged("its extents are empty", error);
    return TRUE;
}

gboolean vma_reader_next(VmaReader *reader, VmaExtent *extent, GError **error)
{
    guint8 head[EXTENT_HEAD], *data = extent->data;
    gssize got = reader->read(reader->user, head, sizeof head, error);
    extent->count = 0;
    extent->end = got == 0 && reader->missing == 0;
    if (got < 0 || extent->end)
        return extent->end;
    if (got < EXTENT_HEAD)
        return wire_fail(error, WIRE_ERROR_PARSE, "the archive is cut short: copy it again");
    if (!check_extent_header(reader, head, error))
        return FALSE;

    for (const guint8 *row = head + EXTENT_ROWS; row < head + EXTENT_HEAD; row += ROW) {
        const guint device = row[ROW_DEVICE], mask = (guint)bytes_get_be(row, 2);
        const guint64 cluster = bytes_get_be(row + ROW_CLUSTER, 4),
                      offset = cluster * VMA_CLUSTER;
        if (device && !mark_vma_cluster_seen(reader, device, cluster, error))
            return FALSE;
        if (!device || !mask)
            continue;

        if (!read_vma_cluster(reader, mask, data, error))
            return FALSE;
        add_or_merge_block_run(
            extent, (VmaRun){device, offset,
                             MIN(reader->devices[device].size - offset, VMA_CLUSTER), data});
        data += VMA_CLUSTER;
    }
    return TRUE;
}
