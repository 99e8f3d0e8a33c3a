/* What the store reads of others: entries of the log, documents in pieces, and the chunks of
 * a sender's string. The first byte says which. */
#include "backend/store/serializer.h"
#include "backend/store/stream.h"

#include <stdint.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void decode_transaction(const uint8_t *data, size_t size)
{
    g_autoptr(GBytes) bytes = g_bytes_new(data, size);
    g_autoptr(StoreTransaction) transaction = store_transaction_decode(bytes, NULL);
    StoreDocuments documents;
    if (!transaction)
        return;

    store_documents_init(&documents);
    g_autoptr(GArray) writes = store_write_records_new();
    (void)store_documents_apply_transaction(&documents, transaction, writes, NULL);
    store_documents_clear(&documents);
}

/* What was read is written again, and read as the same. */
static void parse_pieces(const uint8_t *data, size_t size)
{
    guint64 revision = 0;
    g_autoptr(GBytes) bytes = g_bytes_new(data, size);
    g_autoptr(GArray) read = store_deserialize_documents(bytes, &revision, NULL);
    StoreDocuments documents, others;
    if (!read)
        return;

    store_documents_init(&documents);
    store_documents_init(&others);
    documents.revision = revision;
    for (guint i = 0; i < read->len; i++) {
        const StoreWrite *write = &g_array_index(read, StoreWrite, i);
        store_documents_put(&documents, write->path, write->content, write->revision);
    }

    g_autoptr(StoreSerializer) pieces = store_serializer_new(&documents);
    gboolean last;
    g_autoptr(GBytes) whole = store_serializer_read_range(pieces, 0, STORE_PIECES_MAX, &last);
    g_autoptr(GArray) again = store_deserialize_documents(whole, &others.revision, NULL);
    g_assert_true(last && again);
    for (guint i = 0; i < again->len; i++) {
        const StoreWrite *write = &g_array_index(again, StoreWrite, i);
        store_documents_put(&others, write->path, write->content, write->revision);
    }

    ConsensusHash one = store_documents_digest(&documents);
    ConsensusHash other = store_documents_digest(&others);
    g_assert_true(consensus_hash_equal(&one, &other));

    store_documents_clear(&documents);
    store_documents_clear(&others);
}

static void take(GBytes *message, gpointer count)
{
    *(gsize *)count += g_bytes_get_size(message);
}

/* Chunks, each with its size before it. */
static void unpack(const uint8_t *data, size_t size)
{
    StoreMessageUnpacker *unpacker = store_message_unpacker_new();
    gsize count = 0;

    while (size > 0) {
        size_t length = MIN(data[0], size - 1);
        StoreHello hello;
        (void)store_hello_decode(data + 1, length, &hello);
        if (store_stream_parse_packet_kind(data + 1, length) == STORE_CHUNK)
            (void)store_message_unpacker_feed_chunk(unpacker, data + 1, length, take, &count);
        data += 1 + length;
        size -= 1 + length;
    }

    store_message_unpacker_free(unpacker);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static void (*const readers[])(const uint8_t *, size_t) = {decode_transaction, parse_pieces,
                                                               unpack};
    if (size > 0)
        readers[data[0] % G_N_ELEMENTS(readers)](data + 1, size - 1);
    return 0;
}
