#include "backend/base/bytes.h"
#include "backend/base/error.h"
#include "backend/formats/vzdump/vma_format.h"

enum { HEADER_UNIT = 512, ROWS_USED = VMA_ROWS - 1 /* as in Proxmox's writer */ };

struct VmaWriter {
    VmaWrite write;
    gpointer user;
    guint8 uuid[VMA_UUID];
    guint rows, blocks; /* clusters and data blocks in the current extent so far */
    guint8 extent[EXTENT_HEAD + VMA_ROWS * VMA_CLUSTER];
};

/* Appends a blob, and stores its position at header offset `position`. */
static void add_vma_header_blob(GByteArray *header, size_t position, const char *data,
                                size_t length)
{
    const guint8 size[] = {(guint8)length, (guint8)(length >> 8)};
    bytes_put_be(header->data + position, 4, header->len - HEADER_FIXED);
    g_byte_array_append(header, size, sizeof size);
    g_byte_array_append(header, (const guint8 *)data, (guint)length);
}

VmaWriter *vma_writer_new(VmaWrite write, gpointer user, const VmaConfig *configs,
                          const VmaDevice *devices, guint count, gint64 time, GError **error)
{
    static const guint8 padding[HEADER_UNIT];
    size_t longest = 0;
    for (const VmaConfig *config = configs; config->text; config++)
        longest = MAX(longest, strlen(config->text));
    if (longest > G_MAXUINT16 || count > VMA_DEVICES - 2)
        return wire_fail_null(
            error, WIRE_ERROR_LIMIT,
            "a VMA archive holds at most 64 KiB of configuration and 254 disks");

    g_autoptr(VmaWriter) writer = g_new0(VmaWriter, 1);
    g_autoptr(GByteArray) header =
        g_byte_array_new_take(g_malloc0(HEADER_FIXED + 1), HEADER_FIXED + 1);
    writer->write = write;
    writer->user = user;
    for (size_t i = 0; i < VMA_UUID; i++)
        writer->uuid[i] = (guint8)g_random_int();

    for (size_t i = 0; configs[i].text; i++) {
        add_vma_header_blob(header, HEADER_CONFIG_NAMES + 4 * i, configs[i].name,
                            strlen(configs[i].name) + 1);
        add_vma_header_blob(header, HEADER_CONFIG_DATA + 4 * i, configs[i].text,
                            strlen(configs[i].text));
    }
    for (size_t i = 0; i < count; i++) {
        const size_t row = HEADER_DEVICES + (i + 1) * DEVICE_ROW;
        add_vma_header_blob(header, row, devices[i].name, strlen(devices[i].name) + 1);
        bytes_put_be(header->data + row + DEVICE_SIZE, 8, devices[i].size);
    }

    bytes_put_be(header->data + HEADER_BLOBS_AT, 4, HEADER_FIXED);
    bytes_put_be(header->data + HEADER_BLOBS_SIZE, 4, header->len - HEADER_FIXED);
    g_byte_array_append(header, padding, HEADER_UNIT - header->len % HEADER_UNIT);
    bytes_put_be(header->data + HEADER_SIZE, 4, header->len);
    bytes_put_be(header->data + HEADER_TIME, 8, (guint64)time);
    memcpy(header->data, VMA_MAGIC, sizeof VMA_MAGIC - 1);
    memcpy(header->data + HEADER_UUID, writer->uuid, VMA_UUID);
    (void)vma_update_checksum(header->data, header->len, HEADER_MD5);

    if (!write(user, header->data, header->len, error))
        return NULL;
    return g_steal_pointer(&writer);
}

gboolean vma_writer_flush(VmaWriter *writer, GError **error)
{
    if (writer->rows == 0)
        return TRUE;

    memcpy(writer->extent, VMA_EXTENT_MAGIC, sizeof VMA_EXTENT_MAGIC - 1);
    bytes_put_be(writer->extent + EXTENT_BLOCKS, 2, writer->blocks);
    memcpy(writer->extent + EXTENT_UUID, writer->uuid, VMA_UUID);
    (void)vma_update_checksum(writer->extent, EXTENT_HEAD, EXTENT_MD5);

    gboolean ok = writer->write(writer->user, writer->extent,
                                EXTENT_HEAD + (size_t)writer->blocks * VMA_BLOCK, error);
    memset(writer->extent, 0, EXTENT_HEAD);
    writer->rows = writer->blocks = 0;
    return ok;
}

gboolean vma_writer_add_cluster(VmaWriter *writer, guint device, guint64 offset,
                                const guint8 *data, GError **error)
{
    guint8 *row = writer->extent + EXTENT_ROWS + (size_t)writer->rows++ * ROW;
    guint mask = 0;
    for (size_t i = 0; data && i < VMA_BLOCKS; i++) {
        const guint8 *block = data + i * VMA_BLOCK;
        if (bytes_are_zero(block, VMA_BLOCK))
            continue;
        mask |= 1u << i;
        memcpy(writer->extent + EXTENT_HEAD + (size_t)writer->blocks++ * VMA_BLOCK, block,
               VMA_BLOCK);
    }

    bytes_put_be(row, 2, mask);
    row[ROW_DEVICE] = (guint8)device;
    bytes_put_be(row + ROW_CLUSTER, 4, offset / VMA_CLUSTER);

    if (writer->rows < ROWS_USED)
        return TRUE;
    return vma_writer_flush(writer, error);
}
