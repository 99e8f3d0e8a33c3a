#include "agent/migration/libvirt_calls.h"

#include "backend/base/bytes.h"

#include <string.h>
#include <unistd.h>

enum {
    KEEPALIVE_PROGRAM = 0x6b656570,
    KEEPALIVE_VERSION = 1,
    KEEPALIVE_PONG = 2,
    LENGTH_MAX = 64 << 20
};

/* libvirt also has call and reply types that carry file descriptors, but those cannot come from
 * another host. */
typedef enum { TYPE_CALL = 0, TYPE_REPLY = 1, TYPE_MESSAGE = 2 } MessageType;

static guint32 read_uint32_from_rpc_header(const LibvirtCallStream *stream, guint index)
{
    return (guint32)bytes_get_be(stream->head + (gsize)index * 4, 4);
}

static void count_rpc_message(LibvirtCalls *calls, LibvirtCallStream *stream)
{
    guint32 program = read_uint32_from_rpc_header(stream, 1),
            type = read_uint32_from_rpc_header(stream, 4);
    stream->head_length = 0;
    if (program == KEEPALIVE_PROGRAM)
        return;

    if (stream == &calls->requests && type == TYPE_CALL)
        calls->waiting++;
    else if (stream == &calls->replies && type == TYPE_REPLY && calls->waiting > 0)
        calls->waiting--;
}

static void begin_message_body(LibvirtCalls *calls, LibvirtCallStream *stream)
{
    guint32 length = read_uint32_from_rpc_header(stream, 0);
    calls->malformed = length < LIBVIRT_CALLS_HEAD || length > LENGTH_MAX;
    stream->remaining = calls->malformed ? 0 : length - LIBVIRT_CALLS_HEAD;
}

void libvirt_calls_track(LibvirtCalls *calls, gboolean is_request, const void *data, gsize size)
{
    LibvirtCallStream *stream = is_request ? &calls->requests : &calls->replies;
    const guint8 *bytes = data;

    while (size > 0 && !calls->malformed) {
        gboolean in_head = stream->head_length < LIBVIRT_CALLS_HEAD;
        gsize room = in_head ? LIBVIRT_CALLS_HEAD - stream->head_length : stream->remaining;
        gsize taken = MIN(room, size);
        if (in_head) {
            memcpy(stream->head + stream->head_length, bytes, taken);
            stream->head_length += taken;
            if (stream->head_length == LIBVIRT_CALLS_HEAD)
                begin_message_body(calls, stream);
        } else {
            stream->remaining -= taken;
        }

        bytes += taken;
        size -= taken;
        if (stream->head_length == LIBVIRT_CALLS_HEAD && stream->remaining == 0 &&
            !calls->malformed)
            count_rpc_message(calls, stream);
    }
}

guint libvirt_calls_count_pending(const LibvirtCalls *calls)
{
    return calls->malformed ? 0 : calls->waiting;
}

void libvirt_calls_send_keepalive_pong(const LibvirtCalls *calls, int libvirt)
{
    guint32 pong[LIBVIRT_CALLS_HEAD / sizeof(guint32)] = {
        LIBVIRT_CALLS_HEAD, KEEPALIVE_PROGRAM, KEEPALIVE_VERSION, KEEPALIVE_PONG, TYPE_MESSAGE};
    for (size_t i = 0; i < G_N_ELEMENTS(pong); i++)
        pong[i] = GUINT32_TO_BE(pong[i]);
    /* Do not write mid-message: the pong would become part of the client's last call. */
    if (calls->requests.head_length == 0)
        (void)!write(libvirt, pong, sizeof pong);
}
