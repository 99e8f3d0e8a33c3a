#include "backend/store/content.h"

#include <string.h>
#include <zlib.h>

enum {
    DEFLATE_MIN = 512, /* bytes; smaller documents are not worth compressing */
    DEFLATE_MAX =
        128 << 10, /* bytes; compressing rare larger documents would stall the store */
    LEVEL = 1,     /* the fastest level; it achieves most of the gain on XML */
    WINDOW = -13,  /* zlib's windowBits: 8 KiB window, no header or checksum */
    MEMORY = 6,    /* zlib's memLevel (1 to 9); uses 32 KiB of working tables */
};

struct StoreContent {
    gatomicrefcount references;
    guint32 size; /* uncompressed size */
    guint32 held; /* bytes stored in data[]; less than `size` if compressed */
    guint8 data[];
};

static StoreContent *store_content_alloc(gsize size, const void *data, gsize held)
{
    StoreContent *content = g_malloc(sizeof *content + held);
    g_atomic_ref_count_init(&content->references);
    content->size = (guint32)size;
    content->held = (guint32)held;
    if (held > 0)
        memcpy(content->data, data, held);
    return content;
}

/* Deflates into out, of `capacity` bytes. Returns the size, or 0 if it does not fit. */
static gsize deflate_into(const void *data, gsize size, guint8 *out, gsize capacity)
{
    z_stream stream = {.next_in = (Bytef *)data,
                       .avail_in = (uInt)size,
                       .next_out = out,
                       .avail_out = (uInt)capacity};
    if (deflateInit2(&stream, LEVEL, Z_DEFLATED, WINDOW, MEMORY, Z_DEFAULT_STRATEGY) != Z_OK)
        return 0;
    int result = deflate(&stream, Z_FINISH);
    (void)deflateEnd(&stream);
    return result == Z_STREAM_END ? stream.total_out : 0;
}

StoreContent *store_content_new(const void *data, gsize size)
{
    if (size < DEFLATE_MIN || size > DEFLATE_MAX)
        return store_content_alloc(size, data, size);
    gsize capacity = size - size / 4;
    g_autofree guint8 *out = g_malloc(capacity);
    gsize held = deflate_into(data, size, out, capacity);
    return held ? store_content_alloc(size, out, held) : store_content_alloc(size, data, size);
}

StoreContent *store_content_ref(StoreContent *content)
{
    g_atomic_ref_count_inc(&content->references);
    return content;
}

void store_content_unref(StoreContent *content)
{
    if (content && g_atomic_ref_count_dec(&content->references))
        g_free(content);
}

gsize store_content_uncompressed_size(const StoreContent *content)
{
    return content->size;
}

gsize store_content_size_in_memory(const StoreContent *content)
{
    return content->held;
}

/* Decompresses a store document. A failure means that memory is corrupt, so it aborts. */
static guint8 *inflate_all(const StoreContent *content)
{
    guint8 *data = g_malloc(content->size);
    z_stream stream = {.next_in = (Bytef *)content->data,
                       .avail_in = content->held,
                       .next_out = data,
                       .avail_out = content->size};

    int result = inflateInit2(&stream, WINDOW);
    if (result == Z_OK)
        result = inflate(&stream, Z_FINISH);
    if (result != Z_STREAM_END || stream.avail_out > 0)
        g_error("a document in memory cannot be inflated: %s", zError(result));

    (void)inflateEnd(&stream);
    return data;
}

GBytes *store_content_to_bytes(StoreContent *content)
{
    if (content->held < content->size)
        return g_bytes_new_take(inflate_all(content), content->size);
    return g_bytes_new_with_free_func(content->data, content->size,
                                      (GDestroyNotify)store_content_unref,
                                      store_content_ref(content));
}

/* Compares without decompressing: equal contents always compress to the same bytes. */
gboolean store_content_equal(const StoreContent *a, const StoreContent *b)
{
    return a->size == b->size && a->held == b->held && memcmp(a->data, b->data, a->held) == 0;
}
