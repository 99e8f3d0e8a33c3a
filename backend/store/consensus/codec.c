#include "backend/store/consensus/codec.h"

#include <string.h>

ConsensusCodec consensus_codec_for_writing(void)
{
    return (ConsensusCodec){.output = g_byte_array_sized_new(256)};
}

ConsensusCodec consensus_codec_for_reading(GBytes *input)
{
    return (ConsensusCodec){.input = input};
}

GBytes *consensus_codec_steal_bytes(ConsensusCodec *codec)
{
    gsize size;
    guint8 *data = g_byte_array_steal(codec->output, &size);
    g_clear_pointer(&codec->output, g_byte_array_unref);
    /* Shrink the buffer: it grew by doubling, and may be long-lived. */
    return g_bytes_new_take(g_realloc(data, size), size);
}

gboolean consensus_codec_is_fully_read(const ConsensusCodec *codec)
{
    return !codec->bad && codec->offset == g_bytes_get_size(codec->input);
}

/* Consumes and returns the next bytes of the input, or NULL. */
static const guint8 *consume_bytes(ConsensusCodec *codec, gsize size)
{
    gsize length;
    const guint8 *data = g_bytes_get_data(codec->input, &length);
    if (codec->bad || size > length - codec->offset) {
        codec->bad = TRUE;
        return NULL;
    }

    codec->offset += size;
    return data ? data + codec->offset - size : NULL;
}

static void encode_or_decode_number(ConsensusCodec *codec, guint64 *value, guint size)
{
    if (codec->output) {
        guint64 little = GUINT64_TO_LE(*value);
        g_byte_array_append(codec->output, (const guint8 *)&little, size);
        return;
    }

    guint64 little = 0;
    const guint8 *data = consume_bytes(codec, size);
    if (data)
        memcpy(&little, data, size);
    *value = GUINT64_FROM_LE(little);
}

void consensus_encode_or_decode_u64(ConsensusCodec *codec, guint64 *value)
{
    encode_or_decode_number(codec, value, sizeof *value);
}

void consensus_encode_or_decode_u32(ConsensusCodec *codec, guint32 *value)
{
    guint64 wide = *value;
    encode_or_decode_number(codec, &wide, sizeof *value);
    *value = (guint32)wide;
}

void consensus_encode_or_decode_u8(ConsensusCodec *codec, guint8 *value)
{
    guint64 wide = *value;
    encode_or_decode_number(codec, &wide, sizeof *value);
    *value = (guint8)wide;
}

void consensus_encode_or_decode_flag(ConsensusCodec *codec, gboolean *value)
{
    guint8 byte = *value ? 1 : 0;
    consensus_encode_or_decode_u8(codec, &byte);
    if (byte > 1)
        codec->bad = TRUE;
    *value = byte == 1;
}

void consensus_encode_or_decode_count(ConsensusCodec *codec, guint *count, guint max,
                                      gsize size)
{
    guint32 value = *count;
    consensus_encode_or_decode_u32(codec, &value);
    *count = value;
    if (codec->output)
        return;

    if (value > max || value > (g_bytes_get_size(codec->input) - codec->offset) / size) {
        codec->bad = TRUE;
        *count = 0;
    }
}

void consensus_encode_or_decode_buffer(ConsensusCodec *codec, guint8 *data, gsize size)
{
    if (codec->output) {
        g_byte_array_append(codec->output, data, (guint)size);
        return;
    }

    const guint8 *from = consume_bytes(codec, size);
    if (from)
        memcpy(data, from, size);
    else
        memset(data, 0, size);
}

static void encode_or_decode_bytes(ConsensusCodec *codec, GBytes **bytes, gsize max,
                                   gboolean is_part)
{
    gsize size = 0;
    const void *data = codec->output ? g_bytes_get_data(*bytes, &size) : NULL;
    guint32 count = (guint32)size;
    consensus_encode_or_decode_u32(codec, &count);
    if (codec->output) {
        g_byte_array_append(codec->output, data, count);
        return;
    }

    gsize offset = codec->offset;
    const guint8 *from = count <= max ? consume_bytes(codec, count) : NULL;
    if (!from && count > 0)
        codec->bad = TRUE;

    if (from && is_part)
        *bytes = g_bytes_new_from_bytes(codec->input, offset, count);
    else
        *bytes = g_bytes_new(from, from ? count : 0);
}

void consensus_encode_or_decode_bytes(ConsensusCodec *codec, GBytes **bytes, gsize max)
{
    encode_or_decode_bytes(codec, bytes, max, FALSE);
}

void consensus_encode_or_decode_zero_copy(ConsensusCodec *codec, GBytes **bytes, gsize max)
{
    encode_or_decode_bytes(codec, bytes, max, TRUE);
}
