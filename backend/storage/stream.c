#include "backend/storage/stream.h"

#include "backend/base/error.h"
#include "backend/base/size.h"
#include "backend/base/subprocess.h"
#include "backend/base/wait.h"

#include <errno.h>
#include <fcntl.h>
#include <libdeflate.h>
#include <poll.h>
#include <signal.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

enum { SLICE_MS = 200, JSON_MAX = 64 << 20 };

typedef struct {
    guint32 length, sum;
} FrameHeader;

StorageStream storage_stream_open(StorageChannel *channel)
{
    return (StorageStream){.channel = channel,
                           .frame = g_malloc(STORAGE_FRAME_MAX),
                           .limit = {.rate = channel->limit}};
}

void storage_stream_clear(StorageStream *stream)
{
    g_clear_pointer(&stream->frame, g_free);
}

gboolean storage_stream_fail_corrupt(const StorageStream *stream, GError **error)
{
    return wire_fail(error, WIRE_ERROR_PARSE, "copying %s: the checksum does not match",
                     stream->channel->what);
}

void storage_stream_report_progress(const StorageStream *stream, double done)
{
    const StorageChannel *channel = stream->channel;
    g_autofree char *size = size_format(stream->bytes);
    g_autofree char *text = g_strdup_printf("copying %s: %s", channel->what, size);
    job_report_progress(channel->job,
                        channel->from + (channel->to - channel->from) * MIN(done, 1), text);
}

/* ---- frames ---- */

static gboolean wait_for_descriptor(const StorageStream *stream, int descriptor, short events,
                                    GError **error)
{
    struct pollfd one = {descriptor, events, 0};
    const StorageChannel *channel = stream->channel;
    Waiter waiter = waiter_with_retry_timeout(
        channel->job, channel->timeout ? channel->timeout : WAIT_FOREVER, 0);

    while (wait_before_retry(&waiter))
        if (poll(&one, 1, SLICE_MS) > 0)
            return TRUE;
    return wait_fail(&waiter, error, "copying %s: no data was transferred for %u s",
                     channel->what, channel->timeout);
}

/* Reads or writes all the bytes; cancelling the job interrupts it. */
static gboolean transfer_bytes(const StorageStream *stream, int descriptor, short direction,
                               guint8 *bytes, size_t length, GError **error)
{
    while (length) {
        if (!wait_for_descriptor(stream, descriptor, direction, error))
            return FALSE;

        ssize_t done = direction == POLLIN
                           ? read(descriptor, bytes, length)
                           : send(descriptor, bytes, length, MSG_DONTWAIT | MSG_NOSIGNAL);
        if (done < 0 && errno == ENOTSOCK)
            done = write(descriptor, bytes, length);
        if (done < 0 && (errno == EAGAIN || errno == EINTR))
            continue;
        if (done <= 0)
            return wire_fail(error, WIRE_ERROR_UNREACHABLE, "copying %s: %s",
                             stream->channel->what,
                             done ? g_strerror(errno) : "the sender closed the connection");

        bytes += done;
        length -= (size_t)done;
    }
    return TRUE;
}

static gboolean transfer_bytes_with_rate_limit(StorageStream *stream, short direction,
                                               void *bytes, size_t length, GError **error)
{
    StorageChannel *channel = stream->channel;
    stream->bytes += length;
    channel->bytes += length;

    if (!transfer_bytes(stream, channel->descriptor, direction, bytes, length, error))
        return FALSE;
    if (!wait_for_rate_limit(channel->job, &stream->limit, length, error))
        return FALSE;
    return wait_for_rate_limit(channel->job, channel->throttle, length, error);
}

gboolean storage_stream_write(StorageStream *stream, const void *bytes, size_t length,
                              GError **error)
{
    return transfer_bytes_with_rate_limit(stream, POLLOUT, (void *)(gintptr)bytes, length,
                                          error);
}

gboolean storage_stream_read(StorageStream *stream, void *bytes, size_t length, GError **error)
{
    return transfer_bytes_with_rate_limit(stream, POLLIN, bytes, length, error);
}

static FrameHeader make_frame_header(StorageStream *stream, const void *bytes, size_t length)
{
    const guint32 sum = libdeflate_crc32((guint32)++stream->number, bytes, length);
    return (FrameHeader){GUINT32_TO_BE((guint32)length), GUINT32_TO_BE(sum)};
}

gboolean storage_stream_write_frame(StorageStream *stream, const void *bytes, size_t length,
                                    GError **error)
{
    FrameHeader head = make_frame_header(stream, length ? bytes : "", length);
    return storage_stream_write(stream, &head, sizeof head, error) &&
           storage_stream_write(stream, bytes, length, error);
}

gboolean storage_stream_read_frame(StorageStream *stream, size_t *length, GError **error)
{
    FrameHeader sent = {0};
    if (!storage_stream_read(stream, &sent, sizeof sent, error))
        return FALSE;

    *length = GUINT32_FROM_BE(sent.length);
    if (*length > STORAGE_FRAME_MAX)
        return storage_stream_fail_corrupt(stream, error);
    if (!storage_stream_read(stream, stream->frame, *length, error))
        return FALSE;

    FrameHeader found = make_frame_header(stream, stream->frame, *length);
    return found.sum == sent.sum || storage_stream_fail_corrupt(stream, error);
}

/* ---- JSON ---- */

gboolean storage_stream_write_json(StorageStream *stream, const json_t *value, GError **error)
{
    size_t length = json_dumpb(value, NULL, 0, JSON_COMPACT);
    g_autofree char *text = g_malloc(length);
    (void)json_dumpb(value, text, length, JSON_COMPACT);

    for (size_t at = 0; at < length; at += STORAGE_FRAME_MAX)
        if (!storage_stream_write_frame(stream, text + at, MIN(length - at, STORAGE_FRAME_MAX),
                                        error))
            return FALSE;
    return storage_stream_write_frame(stream, NULL, 0, error);
}

json_t *storage_stream_read_json(StorageStream *stream, GError **error)
{
    g_autoptr(GString) text = g_string_new(NULL);
    size_t length = 0;
    do {
        if (!storage_stream_read_frame(stream, &length, error))
            return NULL;
        g_string_append_len(text, (const char *)stream->frame, (gssize)length);
    } while (length && text->len <= JSON_MAX);

    json_t *value = length ? NULL : json_loadb(text->str, text->len, 0, NULL);
    if (!value)
        (void)storage_stream_fail_corrupt(stream, error);
    return value;
}

/* ---- programs ---- */

typedef struct {
    const char *const *argv;
    Subprocess process;
    int pipe;
} Child;

static gboolean start_piped_process(Child *child, gboolean reads, GError **error)
{
    child->process.death_signal = SIGKILL;
    if (!subprocess_start(&child->process, child->argv,
                          reads ? SUBPROCESS_PIPE : SUBPROCESS_NULL,
                          reads ? SUBPROCESS_NULL : SUBPROCESS_PIPE, error))
        return FALSE;

    child->pipe = child->process.pipes[reads ? STDIN_FILENO : STDOUT_FILENO];
    (void)fcntl(child->pipe, F_SETFL, O_NONBLOCK);
    (void)fcntl(child->pipe, F_SETPIPE_SZ, 1 << 20);
    return TRUE;
}

/* Waits for the program to exit. Takes ownership of failure, the error that interrupted the
 * data transfer, if any; the program is then killed. */
static gboolean wait_for_child_process(Child *child, gboolean strict, GError *failure,
                                       GError **error)
{
    g_autofree char *reason = NULL;
    if (failure)
        (void)kill(child->process.pid, SIGKILL);
    (void)close(child->pipe);
    int status = subprocess_wait(&child->process, &reason);

    if (failure)
        return wire_pass(error, &failure);
    return (status == 0 && (!strict || !*reason)) ||
           wire_fail(error, WIRE_ERROR_STORAGE, "%s has failed: %s", child->argv[0],
                     *reason ? g_strdelimit(reason, "\n", ' ') : "no error output");
}

static void report_progress(const StorageStream *stream)
{
    storage_stream_report_progress(
        stream, stream->expected ? (double)stream->bytes / (double)stream->expected : 0);
}

gboolean storage_stream_from_program(StorageStream *stream, const char *const *argv,
                                     gboolean strict, GError **error)
{
    Child child = {.argv = argv};
    GError *failure = NULL;
    if (!start_piped_process(&child, FALSE, error))
        return FALSE;

    while (wait_for_descriptor(stream, child.pipe, POLLIN, &failure)) {
        ssize_t got = read(child.pipe, stream->frame, STORAGE_FRAME_MAX);
        if (got == 0 || (got > 0 && !storage_stream_write_frame(stream, stream->frame,
                                                                (size_t)got, &failure)))
            break;
        report_progress(stream);
    }

    if (!wait_for_child_process(&child, strict, failure, error))
        return FALSE;
    return storage_stream_write_frame(stream, NULL, 0, error);
}

gboolean storage_stream_to_program(StorageStream *stream, const char *const *argv,
                                   gboolean strict, GError **error)
{
    Child child = {.argv = argv};
    GError *failure = NULL;
    size_t length = 0;
    gboolean reads = TRUE;
    if (!start_piped_process(&child, TRUE, error))
        return FALSE;

    while (storage_stream_read_frame(stream, &length, &failure) && length) {
        siginfo_t end = {0};
        reads =
            reads && transfer_bytes(stream, child.pipe, POLLOUT, stream->frame, length, NULL);
        /* The program stopped reading. Either it failed, and reports why, or it has all it
         * needs and the rest is padding. */
        if (!reads && job_may_continue(stream->channel->job, NULL) &&
            waitid(P_PID, (id_t)child.process.pid, &end, WEXITED | WNOWAIT) == 0 &&
            end.si_status)
            break;
        report_progress(stream);
    }

    return wait_for_child_process(&child, strict, failure, error);
}
