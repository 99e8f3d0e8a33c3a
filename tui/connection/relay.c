#include "tui/connection/relay_private.h"

#include "backend/base/error.h"
#include "backend/wire/message.h"
#include "backend/wire/params/results.h"
#include "backend/wire/params/stream.h"
#include "backend/wire/relay.h"

#include <errno.h>
#include <glib-unix.h>
#include <stdint.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

enum { OFFER_DEADLINE = 60000 /* ms */, STREAMS_MAX = 16, READ_PIECE = 1 << 16 };

typedef struct {
    guint source;
    GIOCondition condition;
} Watch;

typedef struct {
    RelayServer *relay;
    int descriptor;
    gboolean taken;       /* a task on the node is using this stream */
    GByteArray *in, *out; /* bytes received from the node, and bytes to send to it */
    size_t sent;          /* bytes of `out` already sent */
    size_t fed;           /* bytes of the first frame in `in` passed to the operation */
    guint quiet;          /* seconds since the last send */
    RelayOperation *work; /* may be NULL */
    gboolean drained;     /* the operation's output has ended */
    Watch node_watch, work_watch;
} Stream;

/* ---- operations ---- */

RelayOperation *relay_operation_new(int descriptor)
{
    RelayOperation *work = g_atomic_rc_box_new0(RelayOperation);
    work->descriptor = descriptor;
    return work;
}

static void relay_operation_clear(gpointer work)
{
    g_clear_error(&((RelayOperation *)work)->error);
}

void relay_operation_unref(gpointer work)
{
    g_atomic_rc_box_release_full(work, relay_operation_clear);
}

void relay_operation_mark_finished(RelayOperation *work, GError *error)
{
    work->error = error;
    g_atomic_int_set(&work->ended, TRUE);
}

static void close_current_relay_operation(Stream *stream)
{
    g_clear_handle_id(&stream->work_watch.source, g_source_remove);
    if (stream->work)
        (void)close(stream->work->descriptor);
    g_clear_pointer(&stream->work, relay_operation_unref);
    stream->drained = FALSE;
}

static void send_end_frame(Stream *stream, const GError *error)
{
    g_autofree char *text =
        error
            ? g_strdup_printf("%s %s", wire_error_name(wire_error_code(error)), error->message)
            : g_strdup("");
    relay_frame_append(stream->out, RELAY_END, text, strlen(text));
    close_current_relay_operation(stream);
}

static void dispatch_relay_request(Stream *stream, const guint8 *lines, size_t length)
{
    const RelayServer *relay = stream->relay;
    g_autoptr(GError) error = NULL;
    g_autofree char *text = g_strndup((const char *)lines, length);
    g_auto(GStrv) argv = g_strsplit(text, "\n", -1);

    if (stream->work)
        send_end_frame(stream, NULL);
    stream->taken = TRUE;

    if (g_str_equal(text, "about"))
        relay_frame_append(stream->out, RELAY_DATA, relay->about, strlen(relay->about));
    else if (relay->host)
        stream->work = relay_run_script_on_source_host(relay->host, argv, &error);
    else if (g_strcmp0(argv[0], "file") == 0)
        stream->work =
            relay_spawn_file_io_thread(relay->path, relay->writable, argv + 1, &error);
    else
        wire_error_set(
            &error, WIRE_ERROR_NOT_ALLOWED,
            "the client relays only one local file, and runs no commands on a source host");

    if (!stream->work)
        send_end_frame(stream, error);
}

/* ---- a stream ---- */

static gboolean would_block(ssize_t result)
{
    return result < 0 && (errno == EAGAIN || errno == EINTR);
}

/* Writes data to the stdin of the relayed operation. Returns FALSE if it has not accepted all
 * the data yet. Input without a reader is dropped. */
static gboolean write_stdin_of_relayed_operation(Stream *stream, const guint8 *data,
                                                 size_t length)
{
    if (stream->work && length == 0)
        (void)shutdown(stream->work->descriptor, SHUT_WR);

    while (stream->work && stream->fed < length) {
        ssize_t put = send(stream->work->descriptor, data + stream->fed, length - stream->fed,
                           MSG_NOSIGNAL);
        if (would_block(put))
            return FALSE;
        if (put < 0)
            break;
        stream->fed += (size_t)put;
    }

    stream->fed = 0;
    return TRUE;
}

/* Processes the frames received from the node. Sets *held if the operation cannot accept a
 * frame's data yet. Returns FALSE on a protocol error. */
static gboolean process_input_frames(Stream *stream, gboolean *held)
{
    RelayType type;
    size_t length;
    *held = FALSE;

    while (stream->in->len >= RELAY_HEAD) {
        if (!relay_parse_frame_header(stream->in->data, &type, &length) ||
            (type != RELAY_ASK && type != RELAY_DATA))
            return FALSE;
        if (stream->in->len < RELAY_HEAD + length)
            break;

        if (type == RELAY_ASK)
            dispatch_relay_request(stream, stream->in->data + RELAY_HEAD, length);
        else
            *held = !write_stdin_of_relayed_operation(stream, stream->in->data + RELAY_HEAD,
                                                      length);
        if (*held)
            break;
        g_byte_array_remove_range(stream->in, 0, (guint)(RELAY_HEAD + length));
    }
    return TRUE;
}

static gboolean read_socket_into_input_buffer(Stream *stream)
{
    guint8 piece[READ_PIECE];
    ssize_t got = recv(stream->descriptor, piece, sizeof piece, 0);
    if (got > 0)
        g_byte_array_append(stream->in, piece, (guint)got);
    return got > 0 || would_block(got);
}

/* Reads the relayed operation's output into stream->out, which must be empty. */
static void read_operation_output(Stream *stream)
{
    RelayOperation *work = stream->work;
    g_byte_array_set_size(stream->out, RELAY_HEAD + RELAY_FRAME_MAX);
    guint8 *data = stream->out->data + RELAY_HEAD;
    ssize_t got = read(work->descriptor, data, RELAY_FRAME_MAX);
    stream->drained = got <= 0 && !would_block(got);
    size_t length = (size_t)MAX(got, 0);

    if (work->greets) {
        const guint8 *mark = memchr(data, RELAY_MARK, length);
        work->greets = mark == NULL;
        length = mark ? (size_t)(data + length - mark - 1) : 0;
        if (mark)
            memmove(data, mark + 1, length);
    }

    relay_encode_frame_header(stream->out->data, RELAY_DATA, length);
    g_byte_array_set_size(stream->out, length ? (guint)(RELAY_HEAD + length) : 0);
}

static void send_operation_end_frame(Stream *stream)
{
    RelayOperation *work = stream->work;
    if (work->greets && !work->error)
        wire_error_set(&work->error, WIRE_ERROR_FAILED,
                       "the host did not run the requested command: check whether your key has "
                       "a forced command (command= in authorized_keys)");
    send_end_frame(stream, work->error);
}

static gboolean flush_output(Stream *stream)
{
    ssize_t put = stream->out->len ? send(stream->descriptor, stream->out->data + stream->sent,
                                          stream->out->len - stream->sent, MSG_NOSIGNAL)
                                   : 0;
    if (put <= 0)
        return put == 0 || would_block(put);

    stream->quiet = 0;
    stream->sent += (size_t)put;
    if (stream->sent == stream->out->len) {
        g_byte_array_set_size(stream->out, 0);
        stream->sent = 0;
    }
    return TRUE;
}

static gboolean on_stream_ready(int descriptor, GIOCondition condition, gpointer user);

/* An unneeded descriptor is not watched, or its hangup would wake the loop forever. */
static void update_fd_watch(Stream *stream, Watch *watch, int descriptor,
                            GIOCondition condition)
{
    if (watch->source && watch->condition == condition)
        return;
    g_clear_handle_id(&watch->source, g_source_remove);
    watch->condition = condition;
    if (condition)
        watch->source = g_unix_fd_add(descriptor, condition, on_stream_ready, stream);
}

/* Makes one step of progress in each direction. Returns FALSE when the stream has ended. */
static gboolean pump_relay_stream(Stream *stream)
{
    gboolean held;
    if (!process_input_frames(stream, &held) ||
        (!held &&
         !(read_socket_into_input_buffer(stream) && process_input_frames(stream, &held))))
        return FALSE;

    if (stream->work && !stream->drained && stream->out->len == 0)
        read_operation_output(stream);
    if (stream->work && stream->drained && g_atomic_int_get(&stream->work->ended)) {
        send_operation_end_frame(stream);
        if (!process_input_frames(stream, &held))
            return FALSE;
    }

    if (!flush_output(stream))
        return FALSE;

    const gboolean sending = stream->out->len > 0;
    update_fd_watch(stream, &stream->node_watch, stream->descriptor,
                    (held ? 0 : G_IO_IN) | (sending ? G_IO_OUT : 0));
    if (stream->work)
        update_fd_watch(stream, &stream->work_watch, stream->work->descriptor,
                        (held ? G_IO_OUT : 0) | (sending || stream->drained ? 0 : G_IO_IN));
    return TRUE;
}

static void stream_free(gpointer data)
{
    Stream *stream = data;
    close_current_relay_operation(stream);
    g_clear_handle_id(&stream->node_watch.source, g_source_remove);
    (void)close(stream->descriptor);
    g_byte_array_unref(stream->in);
    g_byte_array_unref(stream->out);
    g_free(stream);
}

/* ---- offers ---- */

static void report_setup_result(RelayServer *relay, const GError *error)
{
    if (relay->settled || (!error && !(relay->logged_in && relay->streams->len)))
        return;
    relay->settled = TRUE;
    relay->events.settled(error, relay->user);
}

static void on_relay_stream_reply(const json_t *result, const GError *error, gpointer user)
{
    RelayServer *relay = user;
    g_autoptr(GError) failure = NULL;
    relay->call_client = NULL;

    const StreamRelayResult reply = stream_relay_result(result);
    int descriptor = -1;
    if (!error)
        descriptor = connection_open_stream(relay->node, WIRE_OR(reply, stream, ""), &failure);
    if (descriptor >= 0) {
        Stream *stream = g_new(Stream, 1);
        *stream =
            (Stream){relay, descriptor, .in = g_byte_array_new(), .out = g_byte_array_new()};
        g_ptr_array_add(relay->streams, stream);
        update_fd_watch(stream, &stream->node_watch, descriptor, G_IO_IN);
    }

    report_setup_result(relay, failure ? failure : error);
}

/* Keeps one idle stream ready for the next task. */
static void ensure_idle_relay_stream(RelayServer *relay)
{
    PTR_EACH (const Stream, stream, relay->streams)
        if (!stream->taken)
            return;

    if (relay->call_client || relay->streams->len >= STREAMS_MAX)
        return;
    if ((relay->call_client = connection_get_rpc_client(relay->node)))
        relay->call =
            rpc_call(relay->call_client, "stream.relay",
                     stream_relay_params_json(&(StreamRelayParams){.relay = relay->id}),
                     OFFER_DEADLINE, on_relay_stream_reply, relay);
}

static gboolean on_stream_ready(int descriptor, GIOCondition condition, gpointer user)
{
    Stream *stream = user;
    RelayServer *relay = stream->relay;
    const gboolean was_taken = stream->taken;

    if (!pump_relay_stream(stream))
        g_ptr_array_remove(relay->streams, stream);
    else if (stream->taken && !was_taken)
        ensure_idle_relay_stream(relay);
    return G_SOURCE_CONTINUE;
}

void relay_server_advance_streams(const RelayServer *relay)
{
    for (guint i = relay->streams->len; i-- > 0;)
        (void)on_stream_ready(-1, 0, relay->streams->pdata[i]);
}

static gboolean on_keepalive_timer(gpointer user)
{
    RelayServer *relay = user;
    PTR_EACH (Stream, stream, relay->streams)
        if (++stream->quiet >= RELAY_PULSE && stream->out->len == 0)
            relay_frame_append(stream->out, RELAY_ALIVE, NULL, 0);

    relay_server_advance_streams(relay);
    ensure_idle_relay_stream(relay);
    return G_SOURCE_CONTINUE;
}

static gboolean on_relay_server_start(gpointer user)
{
    RelayServer *relay = user;
    g_autoptr(GError) error = NULL;
    relay->start = 0;
    ensure_idle_relay_stream(relay);

    if (!relay->call_client) {
        wire_error_set(&error, WIRE_ERROR_UNREACHABLE, "%s is not connected",
                       connection_name(relay->node));
        report_setup_result(relay, error);
    }
    return G_SOURCE_REMOVE;
}

/* ---- the relay server ---- */

void relay_server_set_login_result(RelayServer *relay, const GError *error)
{
    relay->logged_in = error == NULL;
    report_setup_result(relay, error);
}

/* Returns an ID for the relayed file or host. It includes a file's size and mtime, so that a
 * modified file gets a different ID. */
static char *compute_import_source_id(const RelayServer *relay, const RelaySource *source)
{
    struct stat status = {0};
    if (relay->path)
        (void)stat(relay->path, &status);

    g_autofree char *text =
        g_strdup_printf("%s\n%s\n%s\n%s\n%jd %jd", g_get_host_name(), g_get_user_name(),
                        relay->path ? relay->path : source->host->name,
                        source->ssh_config ? source->ssh_config : "", (intmax_t)status.st_size,
                        (intmax_t)status.st_mtime);
    char *id = g_compute_checksum_for_string(G_CHECKSUM_SHA256, text, -1);
    id[RELAY_ID_LENGTH] = '\0';
    return id;
}

RelayServer *relay_server_new(Connection *node, const RelaySource *source,
                              const RelayEvents *events, gpointer user)
{
    RelayServer *relay = g_new(RelayServer, 1);
    *relay = (RelayServer){node, *events, user,
                           .streams = g_ptr_array_new_with_free_func(stream_free)};

    if (source->path) {
        g_autofree char *name = g_path_get_basename(source->path);
        relay->path = g_canonicalize_filename(source->path, NULL);
        relay->about = g_strdup_printf("file\n%s\n%s", source->path, name);
        relay->writable = source->writable;
        relay->logged_in = TRUE;
    } else {
        relay->host = relay_import_source_host_new(relay, source);
        relay->about = g_strdup_printf("host\n%s\n", source->host->name);
    }

    relay->id = compute_import_source_id(relay, source);
    relay->timer = g_timeout_add(1000, on_keepalive_timer, relay);
    relay->start = g_idle_add_full(G_PRIORITY_DEFAULT, on_relay_server_start, relay, NULL);
    return relay;
}

void relay_server_free(RelayServer *relay)
{
    if (!relay)
        return;

    if (relay->call_client)
        rpc_cancel(relay->call_client, relay->call);
    g_source_remove(relay->timer);
    g_clear_handle_id(&relay->start, g_source_remove);

    g_ptr_array_unref(relay->streams);
    relay_import_source_host_free(relay->host);
    g_free(relay->id);
    g_free(relay->about);
    g_free(relay->path);
    g_free(relay);
}

const char *relay_server_get_id(const RelayServer *relay)
{
    return relay->id;
}
