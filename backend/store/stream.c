#include "backend/store/stream.h"

#include "backend/base/bytes.h"
#include "backend/store/consensus/codec.h"
#include "backend/store/consensus/message.h"

enum { CHUNK_HEAD = 14, LENGTH = 4 };
#define NO_BEGIN G_MAXUINT32

static void encode_or_decode_header(ConsensusCodec *codec, StoreStreamKind *kind)
{
    guint8 version = STORE_STREAM_VERSION, number = (guint8)*kind;
    consensus_encode_or_decode_u8(codec, &version);
    consensus_encode_or_decode_u8(codec, &number);
    codec->bad |= version != STORE_STREAM_VERSION;
    *kind = number;
}

StoreStreamKind store_stream_parse_packet_kind(const void *data, gsize size)
{
    g_autoptr(GBytes) bytes = g_bytes_new_static(data, size);
    ConsensusCodec codec = consensus_codec_for_reading(bytes);
    StoreStreamKind kind = 0;
    encode_or_decode_header(&codec, &kind);
    return !codec.bad && (kind == STORE_HELLO || kind == STORE_CHUNK) ? kind : 0;
}

/* ---- hello ---- */

static void encode_or_decode_hello(ConsensusCodec *codec, StoreHello *hello)
{
    StoreStreamKind kind = STORE_HELLO;
    encode_or_decode_header(codec, &kind);
    codec->bad |= kind != STORE_HELLO;

    consensus_encode_or_decode_u64(codec, &hello->nonce);
    consensus_encode_or_decode_u64(codec, &hello->view);
    consensus_encode_or_decode_u8(codec, &hello->flags);
    consensus_encode_or_decode_u64(codec, &hello->cluster);
    consensus_encode_or_decode_u64(codec, &hello->birth);
    consensus_encode_or_decode_u8(codec, &hello->state);
    consensus_encode_or_decode_u64(codec, &hello->revision);
    consensus_encode_or_decode_u64(codec, &hello->applied);
}

GBytes *store_hello_encode(const StoreHello *hello)
{
    StoreHello copy = *hello;
    ConsensusCodec codec = consensus_codec_for_writing();
    encode_or_decode_hello(&codec, &copy);
    return consensus_codec_steal_bytes(&codec);
}

gboolean store_hello_decode(const void *data, gsize size, StoreHello *hello)
{
    g_autoptr(GBytes) bytes = g_bytes_new_static(data, size);
    ConsensusCodec codec = consensus_codec_for_reading(bytes);
    StoreHello found = {0};
    encode_or_decode_hello(&codec, &found);
    if (!consensus_codec_is_fully_read(&codec))
        return FALSE;

    *hello = found;
    return TRUE;
}

/* ---- sending ---- */

struct StoreMessagePacker {
    GQueue messages; /* of GBytes */
    gsize waiting;   /* bytes, with their lengths */
    gsize sent;      /* bytes sent of the first message, including its length */
    guint64 offset;  /* in the stream */
};

StoreMessagePacker *store_message_packer_new(void)
{
    return g_new0(StoreMessagePacker, 1);
}

void store_message_packer_discard_all(StoreMessagePacker *packer)
{
    g_queue_clear_full(&packer->messages, (GDestroyNotify)g_bytes_unref);
    /* Leave a gap in the stream offset, so that receivers discard a partly sent message. */
    packer->offset += packer->sent > 0 ? 1 : 0;
    packer->waiting = packer->sent = 0;
}

void store_message_packer_free(StoreMessagePacker *packer)
{
    if (!packer)
        return;
    store_message_packer_discard_all(packer);
    g_free(packer);
}

void store_message_packer_enqueue(StoreMessagePacker *packer, GBytes *message)
{
    g_queue_push_tail(&packer->messages, g_bytes_ref(message));
    packer->waiting += LENGTH + g_bytes_get_size(message);
}

gsize store_message_packer_queued_bytes(const StoreMessagePacker *packer)
{
    return packer->waiting;
}

/* Appends as much of the oldest queued message as fits in the outgoing chunk. */
static void append_message_part(StoreMessagePacker *packer, GByteArray *chunk)
{
    GBytes *message = g_queue_peek_head(&packer->messages);
    gsize size;
    const guint8 *data = g_bytes_get_data(message, &size);
    guint32 length = GUINT32_TO_LE((guint32)size);
    if (packer->sent == 0) {
        g_byte_array_append(chunk, (const guint8 *)&length, LENGTH);
        packer->sent = LENGTH;
    }

    gsize done = packer->sent - LENGTH;
    gsize capacity = chunk->len < STORE_CHUNK_MAX ? STORE_CHUNK_MAX - chunk->len : 0;
    gsize take = MIN(size - done, capacity);
    if (take > 0)
        g_byte_array_append(chunk, data + done, (guint)take);
    packer->sent += take;

    if (packer->sent < LENGTH + size)
        return;
    packer->sent = 0;
    g_bytes_unref(g_queue_pop_head(&packer->messages));
}

GBytes *store_message_packer_next_chunk(StoreMessagePacker *packer)
{
    if (packer->messages.length == 0)
        return NULL;

    StoreStreamKind kind = STORE_CHUNK;
    guint32 begins = NO_BEGIN;
    ConsensusCodec codec = consensus_codec_for_writing();
    encode_or_decode_header(&codec, &kind);
    consensus_encode_or_decode_u64(&codec, &packer->offset);
    consensus_encode_or_decode_u32(&codec, &begins);

    GByteArray *chunk = codec.output;
    while (packer->messages.length > 0 && chunk->len < STORE_CHUNK_MAX) {
        if (begins == NO_BEGIN && packer->sent == 0)
            begins = chunk->len - CHUNK_HEAD;
        append_message_part(packer, chunk);
    }

    bytes_put_le(chunk->data + CHUNK_HEAD - sizeof begins, sizeof begins, begins);
    packer->offset += chunk->len - CHUNK_HEAD;
    packer->waiting -= chunk->len - CHUNK_HEAD;
    return consensus_codec_steal_bytes(&codec);
}

/* ---- receiving ---- */

struct StoreMessageUnpacker {
    gboolean in_step; /* in sync with the sender: `part` holds a message up to stream offset
                         `next` */
    guint64 next;
    GByteArray *part;
};

StoreMessageUnpacker *store_message_unpacker_new(void)
{
    StoreMessageUnpacker *unpacker = g_new0(StoreMessageUnpacker, 1);
    unpacker->part = g_byte_array_new();
    return unpacker;
}

void store_message_unpacker_free(gpointer data)
{
    StoreMessageUnpacker *unpacker = data;
    g_byte_array_unref(unpacker->part);
    g_free(unpacker);
}

/* Delivers the complete messages at the front. Returns FALSE if a length is over the limit. */
static gboolean deliver_messages(StoreMessageUnpacker *unpacker,
                                 void (*take)(GBytes *message, gpointer user), gpointer user)
{
    guint at = 0;
    const GByteArray *part = unpacker->part;
    while (part->len - at >= LENGTH) {
        guint32 length = (guint32)bytes_get_le(part->data + at, LENGTH);
        if (length > CONSENSUS_MESSAGE_MAX)
            return FALSE;
        if (part->len - at - LENGTH < length)
            break;

        g_autoptr(GBytes) message = g_bytes_new(part->data + at + LENGTH, length);
        at += LENGTH + length;
        take(message, user);
    }

    if (at > 0)
        g_byte_array_remove_range(unpacker->part, 0, at);
    return TRUE;
}

gboolean store_message_unpacker_feed_chunk(StoreMessageUnpacker *unpacker, const void *data,
                                           gsize size,
                                           void (*take)(GBytes *message, gpointer user),
                                           gpointer user)
{
    g_autoptr(GBytes) bytes = g_bytes_new_static(data, size);
    ConsensusCodec codec = consensus_codec_for_reading(bytes);
    StoreStreamKind kind = 0;
    guint64 offset = 0;
    guint32 begins = 0;
    encode_or_decode_header(&codec, &kind);
    consensus_encode_or_decode_u64(&codec, &offset);
    consensus_encode_or_decode_u32(&codec, &begins);
    if (codec.bad || kind != STORE_CHUNK)
        return FALSE;

    gsize skip = CHUNK_HEAD;
    if (!unpacker->in_step || unpacker->next != offset) {
        g_byte_array_set_size(unpacker->part, 0);
        unpacker->in_step = begins < size - CHUNK_HEAD;
        skip += unpacker->in_step ? begins : 0;
    }
    unpacker->next = offset + size - CHUNK_HEAD;
    if (!unpacker->in_step)
        return TRUE;

    g_byte_array_append(unpacker->part, (const guint8 *)data + skip, (guint)(size - skip));
    unpacker->in_step = deliver_messages(unpacker, take, user);
    return TRUE;
}
