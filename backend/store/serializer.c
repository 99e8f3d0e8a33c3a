#include "backend/store/serializer.h"

#include "backend/base/error.h"
#include "backend/store/consensus/codec.h"

#include <string.h>

#define MAGIC "GNTY"

/* A part of the serialized snapshot: a generated header, or a document's content. */
typedef struct {
    guint64 offset;
    GBytes *header; /* the generated header; NULL if this part is `content` */
    StoreContent *content;
} Part;

struct StoreSerializer {
    GArray *parts; /* array of Part, sorted by offset, without gaps */
    guint64 size;
};

static void store_snapshot_part_clear(gpointer data)
{
    Part *part = data;
    g_clear_pointer(&part->header, g_bytes_unref);
    g_clear_pointer(&part->content, store_content_unref);
}

/* Takes ownership of bytes. */
static void append_store_snapshot_header(StoreSerializer *serializer, GBytes *bytes)
{
    Part part = {.offset = serializer->size, .header = bytes};
    serializer->size += g_bytes_get_size(bytes);
    g_array_append_val(serializer->parts, part);
}

static gboolean serialize_store_document(gpointer path, gpointer value, gpointer data)
{
    StoreSerializer *serializer = data;
    const StoreDocument *document = value;
    g_autoptr(GBytes) name = g_bytes_new_static(path, strlen(path));
    guint64 revision = document->revision;
    guint32 size = (guint32)store_content_uncompressed_size(document->content);

    ConsensusCodec codec = consensus_codec_for_writing();
    consensus_encode_or_decode_bytes(&codec, &name, STORE_PATH_MAX);
    consensus_encode_or_decode_u64(&codec, &revision);
    consensus_encode_or_decode_u32(&codec, &size);
    append_store_snapshot_header(serializer, consensus_codec_steal_bytes(&codec));

    Part part = {.offset = serializer->size, .content = store_content_ref(document->content)};
    serializer->size += size;
    g_array_append_val(serializer->parts, part);
    return FALSE;
}

StoreSerializer *store_serializer_new(const StoreDocuments *documents)
{
    StoreSerializer *serializer = g_new0(StoreSerializer, 1);
    serializer->parts = g_array_new(FALSE, FALSE, sizeof(Part));
    g_array_set_clear_func(serializer->parts, store_snapshot_part_clear);

    guint64 revision = documents->revision;
    guint count = (guint)g_tree_nnodes(documents->tree);
    ConsensusCodec codec = consensus_codec_for_writing();
    consensus_encode_or_decode_buffer(&codec, (guint8 *)MAGIC, strlen(MAGIC));
    consensus_encode_or_decode_u64(&codec, &revision);
    consensus_encode_or_decode_u32(&codec, &count);
    append_store_snapshot_header(serializer, consensus_codec_steal_bytes(&codec));

    g_tree_foreach(documents->tree, serialize_store_document, serializer);
    return serializer;
}

void store_serializer_free(StoreSerializer *serializer)
{
    if (!serializer)
        return;
    g_array_unref(serializer->parts);
    g_free(serializer);
}

static guint find_store_snapshot_part_at(const GArray *parts, guint64 offset)
{
    guint low = 0, high = parts->len;
    while (high - low > 1) {
        guint middle = low + (high - low) / 2;
        if (g_array_index(parts, Part, middle).offset <= offset)
            low = middle;
        else
            high = middle;
    }
    return low;
}

GBytes *store_serializer_read_range(const StoreSerializer *serializer, guint64 offset,
                                    gsize size, gboolean *last)
{
    guint64 start = MIN(offset, serializer->size);
    gsize count = (gsize)MIN(serializer->size - start, size);
    g_autoptr(GByteArray) out = g_byte_array_sized_new((guint)count);

    for (guint i = find_store_snapshot_part_at(serializer->parts, start); out->len < count;
         i++) {
        const Part *part = &g_array_index(serializer->parts, Part, i);
        g_autoptr(GBytes) bytes =
            part->content ? store_content_to_bytes(part->content) : g_bytes_ref(part->header);
        gsize length;
        const guint8 *data = g_bytes_get_data(bytes, &length);
        gsize skip = (gsize)(start + out->len - part->offset);
        gsize take = MIN(length - skip, count - out->len);
        if (take > 0)
            g_byte_array_append(out, data + skip, (guint)take);
    }

    *last = start + count == serializer->size;
    return g_byte_array_free_to_bytes(g_steal_pointer(&out));
}

static gboolean read_document(ConsensusCodec *codec, GArray *documents)
{
    g_autoptr(GBytes) path = NULL;
    g_autoptr(GBytes) content = NULL;
    StoreWrite document = {0};
    consensus_encode_or_decode_bytes(codec, &path, STORE_PATH_MAX);
    consensus_encode_or_decode_u64(codec, &document.revision);
    consensus_encode_or_decode_bytes(codec, &content, STORE_DOCUMENT_MAX);

    gsize size;
    const char *data = g_bytes_get_data(path, &size);
    document.path = g_strndup(data ? data : "", size);
    data = g_bytes_get_data(content, &size);
    document.content = store_content_new(data, size);
    g_array_append_val(documents, document);

    return !codec->bad && store_path_check(document.path, NULL);
}

GArray *store_deserialize_documents(GBytes *whole, guint64 *revision, GError **error)
{
    g_autoptr(GArray) documents = store_write_records_new();
    ConsensusCodec codec = consensus_codec_for_reading(whole);
    guint8 magic[4];
    guint count = 0;
    guint64 found = 0;
    consensus_encode_or_decode_buffer(&codec, magic, sizeof magic);
    consensus_encode_or_decode_u64(&codec, &found);
    consensus_encode_or_decode_count(&codec, &count, G_MAXUINT32, 16);

    gboolean ok = !codec.bad && memcmp(magic, MAGIC, sizeof magic) == 0;
    for (guint i = 0; i < count && ok; i++)
        ok = read_document(&codec, documents);

    if (ok && consensus_codec_is_fully_read(&codec)) {
        *revision = found;
        return g_steal_pointer(&documents);
    }
    return wire_fail_null(error, WIRE_ERROR_PARSE,
                          "the cluster configuration that another node sent cannot be read");
}
