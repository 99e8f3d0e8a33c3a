#include "backend/storage/stream.h"

#include "backend/base/error.h"
#include "backend/base/program.h"
#include "backend/base/wait.h"

#include <errno.h>
#include <fcntl.h>
#include <libdeflate.h>
#include <poll.h>
#include <signal.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

enum { SLICE_MS = 200, JSON_MAX = 64 << 20, COMPLAINT_MAX = 2048 };

typedef struct {
    guint32 length, sum;
} Head;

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

gboolean storage_stream_refuse(const StorageStream *stream, GError **error)
{
    return wire_fail(error, WIRE_ERROR_PARSE, "copying %s: it arrived damaged",
                     stream->channel->what);
}

void storage_stream_progress(const StorageStream *stream, double done)
{
    const StorageChannel *channel = stream->channel;
    g_autofree char *size = g_format_size_full(stream->bytes, G_FORMAT_SIZE_IEC_UNITS);
    g_autofree char *text = g_strdup_printf("copying %s: %s", channel->what, size);
    job_progress(channel->job, channel->from + (channel->to - channel->from) * MIN(done, 1),
                 text);
}

/* ---- frames ---- */

static gboolean await(const StorageStream *stream, int descriptor, short events, GError **error)
{
    struct pollfd one = {descriptor, events, 0};
    while (job_continue(stream->channel->job, error))
        if (poll(&one, 1, SLICE_MS) > 0)
            return TRUE;
    return FALSE;
}

/* Moves all the bytes, in a way that the job can cancel. */
static gboolean move_bytes(const StorageStream *stream, int descriptor, short direction,
                           guint8 *bytes, size_t length, GError **error)
{
    while (length) {
        if (!await(stream, descriptor, direction, error))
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

static Head head_of(StorageStream *stream, const void *bytes, size_t length)
{
    const guint32 sum = libdeflate_crc32((guint32)++stream->number, bytes, length);
    const Head head = {GUINT32_TO_BE((guint32)length), GUINT32_TO_BE(sum)};
    stream->bytes += sizeof head + length;
    stream->channel->bytes += sizeof head + length;
    return head;
}

gboolean storage_stream_put(StorageStream *stream, const void *bytes, size_t length,
                            GError **error)
{
    int descriptor = stream->channel->descriptor;
    Head head = head_of(stream, length ? bytes : "", length);
    return move_bytes(stream, descriptor, POLLOUT, (guint8 *)&head, sizeof head, error) &&
           move_bytes(stream, descriptor, POLLOUT, (guint8 *)(gintptr)bytes, length, error) &&
           wait_for_rate(stream->channel->job, &stream->limit, length, error);
}

gboolean storage_stream_get(StorageStream *stream, size_t *length, GError **error)
{
    int descriptor = stream->channel->descriptor;
    Head sent = {0};
    if (!move_bytes(stream, descriptor, POLLIN, (guint8 *)&sent, sizeof sent, error))
        return FALSE;
    *length = GUINT32_FROM_BE(sent.length);
    if (*length > STORAGE_FRAME_MAX)
        return storage_stream_refuse(stream, error);
    if (!move_bytes(stream, descriptor, POLLIN, stream->frame, *length, error))
        return FALSE;
    Head found = head_of(stream, stream->frame, *length);
    return found.sum == sent.sum
               ? wait_for_rate(stream->channel->job, &stream->limit, *length, error)
               : storage_stream_refuse(stream, error);
}

/* ---- JSON ---- */

gboolean storage_stream_put_json(StorageStream *stream, const json_t *value, GError **error)
{
    size_t length = json_dumpb(value, NULL, 0, JSON_COMPACT);
    g_autofree char *text = g_malloc(length);
    (void)json_dumpb(value, text, length, JSON_COMPACT);
    for (size_t at = 0; at < length; at += STORAGE_FRAME_MAX)
        if (!storage_stream_put(stream, text + at, MIN(length - at, STORAGE_FRAME_MAX), error))
            return FALSE;
    return storage_stream_put(stream, NULL, 0, error);
}

json_t *storage_stream_get_json(StorageStream *stream, GError **error)
{
    g_autoptr(GString) text = g_string_new(NULL);
    size_t length = 0;
    do {
        if (!storage_stream_get(stream, &length, error))
            return NULL;
        g_string_append_len(text, (const char *)stream->frame, (gssize)length);
    } while (length && text->len <= JSON_MAX);
    json_t *value = length ? NULL : json_loadb(text->str, text->len, 0, NULL);
    if (!value)
        (void)storage_stream_refuse(stream, error);
    return value;
}

/* ---- programs ---- */

typedef struct {
    const char *const *argv;
    GPid process;
    int pipe;
    int complaints; /* its standard error: a file in memory, which nobody has to drain */
} Child;

static void follow_parent(gpointer user)
{
    (void)prctl(PR_SET_PDEATHSIG, SIGKILL);
}

static gboolean child_start(Child *child, gboolean reads, GError **error)
{
    g_autoptr(GError) failure = NULL;
    g_auto(GStrv) environment = g_environ_setenv(g_get_environ(), "LC_ALL", "C", TRUE);
    child->complaints = memfd_create("complaints", MFD_CLOEXEC);
    if (g_spawn_async_with_pipes_and_fds(
            "/", child->argv, (const char *const *)environment,
            G_SPAWN_SEARCH_PATH | G_SPAWN_DO_NOT_REAP_CHILD | G_SPAWN_CLOEXEC_PIPES |
                (reads ? G_SPAWN_STDOUT_TO_DEV_NULL : 0),
            follow_parent, NULL, -1, -1, child->complaints, NULL, NULL, 0, &child->process,
            reads ? &child->pipe : NULL, reads ? NULL : &child->pipe, NULL, &failure)) {
        (void)fcntl(child->pipe, F_SETFL, O_NONBLOCK);
        (void)fcntl(child->pipe, F_SETPIPE_SZ, 1 << 20);
        return TRUE;
    }
    (void)close(child->complaints);
    return program_start_failed(child->argv[0], failure, error);
}

/* failure, which is taken, is what has ended the section early: the program is killed then. */
static gboolean child_end(Child *child, gboolean strict, GError *failure, GError **error)
{
    char text[COMPLAINT_MAX];
    int status = 0;
    if (failure)
        (void)kill(child->process, SIGKILL);
    (void)close(child->pipe);
    while (waitpid(child->process, &status, 0) < 0 && errno == EINTR)
        ;
    ssize_t length = pread(child->complaints, text, sizeof text, 0);
    (void)close(child->complaints);
    if (failure) {
        g_propagate_error(error, failure);
        return FALSE;
    }
    g_autofree char *reason = g_utf8_make_valid(text, MAX(length, 0));
    return (status == 0 && (!strict || length <= 0)) ||
           wire_fail(error, WIRE_ERROR_STORAGE, "%s has failed: %s", child->argv[0],
                     *reason ? g_strdelimit(g_strchomp(reason), "\n", ' ')
                             : "it gives no reason");
}

static void report(const StorageStream *stream)
{
    storage_stream_progress(
        stream, stream->expected ? (double)stream->bytes / (double)stream->expected : 0);
}

gboolean storage_stream_from_program(StorageStream *stream, const char *const *argv,
                                     gboolean strict, GError **error)
{
    Child child = {.argv = argv};
    GError *failure = NULL;
    if (!child_start(&child, FALSE, error))
        return FALSE;
    while (await(stream, child.pipe, POLLIN, &failure)) {
        ssize_t got = read(child.pipe, stream->frame, STORAGE_FRAME_MAX);
        if (got == 0 ||
            (got > 0 && !storage_stream_put(stream, stream->frame, (size_t)got, &failure)))
            break;
        report(stream);
    }
    return child_end(&child, strict, failure, error) &&
           storage_stream_put(stream, NULL, 0, error);
}

gboolean storage_stream_to_program(StorageStream *stream, const char *const *argv,
                                   gboolean strict, GError **error)
{
    Child child = {.argv = argv};
    GError *failure = NULL;
    size_t length = 0;
    gboolean reads = TRUE;
    if (!child_start(&child, TRUE, error))
        return FALSE;
    while (storage_stream_get(stream, &length, &failure) && length) {
        siginfo_t end = {0};
        reads = reads && move_bytes(stream, child.pipe, POLLOUT, stream->frame, length, NULL);
        /* It has failed, and says why; or it needs no more, and the rest is padding. */
        if (!reads && job_continue(stream->channel->job, NULL) &&
            waitid(P_PID, (id_t)child.process, &end, WEXITED | WNOWAIT) == 0 && end.si_status)
            break;
        report(stream);
    }
    return child_end(&child, strict, failure, error);
}
