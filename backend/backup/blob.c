#include "backend/backup/blob.h"

#include "backend/base/bytes.h"
#include "backend/base/error.h"

#include <libdeflate.h>
#include <string.h>
#include <zstd.h>

enum { MAGIC = 8, LEVEL = 1, ENCRYPTED_HEAD = BLOB_HEAD + BACKUP_KEY_NONCE + BACKUP_KEY_TAG };

typedef enum { PLAIN, COMPRESSED, ENCRYPTED, COMPRESSED_ENCRYPTED, UNKNOWN } Kind;

static const guint8 magics[UNKNOWN][MAGIC] = {
    [PLAIN] = {0x42, 0xab, 0x38, 0x07, 0xbe, 0x83, 0x70, 0xa1},
    [COMPRESSED] = {0x31, 0xb9, 0x58, 0x42, 0x6f, 0xb6, 0xa3, 0x7f},
    [ENCRYPTED] = {0x7b, 0x67, 0x85, 0xbe, 0x22, 0x2d, 0x4c, 0xf0},
    [COMPRESSED_ENCRYPTED] = {0xe6, 0x59, 0x1b, 0xbf, 0x0b, 0xbf, 0xd8, 0x0b},
};

static Kind detect_blob_kind(const void *blob, size_t length)
{
    Kind kind = PLAIN;
    if (length < BLOB_HEAD)
        return UNKNOWN;
    while (kind < UNKNOWN && memcmp(blob, magics[kind], MAGIC) != 0)
        kind++;
    return kind;
}

gboolean blob_is_encrypted(const void *blob, size_t length)
{
    Kind kind = detect_blob_kind(blob, length);
    return kind == ENCRYPTED || kind == COMPRESSED_ENCRYPTED;
}

size_t blob_max_size(size_t length)
{
    return ENCRYPTED_HEAD + ZSTD_compressBound(length);
}

static void compressor_free(gpointer context)
{
    (void)ZSTD_freeCCtx(context);
}

static ZSTD_CCtx *get_compressor(void)
{
    static GPrivate cached = G_PRIVATE_INIT(compressor_free);
    ZSTD_CCtx *context = g_private_get(&cached);
    if (context)
        return context;

    if (!(context = ZSTD_createCCtx()))
        g_error("out of memory for zstd");
    (void)ZSTD_CCtx_setParameter(context, ZSTD_c_compressionLevel, LEVEL);
    g_private_set(&cached, context);
    return context;
}

static void decompressor_free(gpointer context)
{
    (void)ZSTD_freeDCtx(context);
}

static ZSTD_DCtx *get_decompressor(void)
{
    static GPrivate cached = G_PRIVATE_INIT(decompressor_free);
    if (!g_private_get(&cached))
        g_private_set(&cached, ZSTD_createDCtx());
    if (!g_private_get(&cached))
        g_error("out of memory for zstd");
    return g_private_get(&cached);
}

size_t blob_encode(const BackupKey *key, void *blob, const void *data, size_t length)
{
    const size_t head = key ? ENCRYPTED_HEAD : BLOB_HEAD;
    guint8 *payload = (guint8 *)blob + head;
    size_t size =
        ZSTD_compress2(get_compressor(), payload, ZSTD_compressBound(length), data, length);
    Kind kind = key ? COMPRESSED_ENCRYPTED : COMPRESSED;
    if (ZSTD_isError(size) || size >= length) {
        kind = key ? ENCRYPTED : PLAIN;
        size = length;
        if (length > 0)
            memcpy(payload, data, length);
    }

    if (key)
        backup_key_encrypt_data(key, (guint8 *)blob + BLOB_HEAD, size);

    memcpy(blob, magics[kind], MAGIC);
    bytes_put_le((guint8 *)blob + MAGIC, 4, libdeflate_crc32(0, payload, size));
    return head + size;
}

gboolean blob_is_intact(const void *blob, size_t length)
{
    const size_t head = blob_is_encrypted(blob, length) ? ENCRYPTED_HEAD : BLOB_HEAD;
    if (detect_blob_kind(blob, length) == UNKNOWN || length < head)
        return FALSE;
    return bytes_get_le((const guint8 *)blob + MAGIC, 4) ==
           libdeflate_crc32(0, (const guint8 *)blob + head, length - head);
}

gboolean blob_decode(const BackupKey *key, const void *blob, size_t length, void *data,
                     size_t capacity, size_t *size, GError **error)
{
    if (!blob_is_intact(blob, length))
        return wire_fail(error, WIRE_ERROR_PARSE, "the data is damaged: its checksum is wrong");

    Kind kind = detect_blob_kind(blob, length);
    const gboolean compressed = kind == COMPRESSED || kind == COMPRESSED_ENCRYPTED;
    const guint8 *payload = (const guint8 *)blob + BLOB_HEAD;
    size_t found = length - BLOB_HEAD;

    g_autofree guint8 *clear = NULL;
    if (blob_is_encrypted(blob, length)) {
        if (!key)
            return wire_fail(error, WIRE_ERROR_PARSE,
                             "the data is encrypted, and its backup names no key");
        found = length - ENCRYPTED_HEAD;
        clear = g_malloc(found + 1);
        if (!backup_key_decrypt_data(key, payload, found, clear))
            return wire_fail(error, WIRE_ERROR_PARSE,
                             "the data is damaged: the backup's key does not decrypt it");
        payload = clear;
    }

    if (compressed)
        found = ZSTD_decompressDCtx(get_decompressor(), data, capacity, payload, found);
    else if (found <= capacity && found > 0)
        memcpy(data, payload, found);
    if ((compressed && ZSTD_isError(found)) || found > capacity)
        return wire_fail(error, WIRE_ERROR_PARSE,
                         "the data is damaged, or exceeds the limit of %zu bytes", capacity);

    *size = found;
    return TRUE;
}
