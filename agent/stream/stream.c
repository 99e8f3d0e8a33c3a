#include "agent/stream/stream.h"

#include "agent/agent.h"
#include "agent/core/launch.h"
#include "agent/rpc/handlers.h"
#include "backend/base/error.h"
#include "backend/base/io.h"
#include "backend/wire/params/stream.h"

#include <errno.h>
#include <glib-unix.h>
#include <signal.h>
#include <string.h>
#include <sys/pidfd.h>
#include <sys/random.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

enum { RESULT_MAX = 4096, KEEP_ENDED = 60 };

typedef struct {
    StreamTable *table;
    char *name;
    Caller *caller;
    WireRole needed; /* the role needed to open the stream, and to keep it open */
    char *id;        /* vm/100 */
    GuestStreamKind kind;
    json_t *request; /* the child's request */
    gint64 opened;   /* seconds since 1970 */
    guint deadline;  /* timer that removes the stream if it is unclaimed or has ended */
    gboolean claimed;
    int child; /* a pidfd, or -1 */
    guint child_watch;
    int data;           /* copy of the client's socket, to tell it why the stream closes */
    int control;        /* pipe for resize commands to the helper process, or -1 */
    int result;         /* descriptor from the child, or -1 */
    char *verdict;      /* why the agent closed the stream, if it did */
    json_t *outcome;    /* exit status or error; NULL until the stream has ended */
    GPtrArray *waiting; /* of Request */
} Stream;

struct StreamTable {
    Agent *agent;
    GHashTable *streams; /* name -> Stream */
};

static void stream_free(gpointer data)
{
    Stream *stream = data;
    g_clear_handle_id(&stream->deadline, g_source_remove);
    g_clear_handle_id(&stream->child_watch, g_source_remove);

    if (stream->child >= 0)
        (void)pidfd_send_signal(stream->child, SIGTERM, NULL, 0);
    io_close(&stream->child);
    io_close(&stream->data);
    io_close(&stream->control);
    io_close(&stream->result);

    PTR_EACH (Request, request, stream->waiting)
        request_refuse(request, WIRE_ERROR_CANCELLED, NULL, "the agent is stopping");
    g_ptr_array_unref(stream->waiting);

    json_decref(stream->request);
    json_decref(stream->outcome);
    g_free(stream->verdict);
    g_free(stream->name);
    caller_unref(stream->caller);
    g_free(stream->id);
    g_free(stream);
}

StreamTable *stream_table_new(Agent *agent)
{
    StreamTable *table = g_new0(StreamTable, 1);
    table->agent = agent;
    table->streams = g_hash_table_new_full(g_str_hash, g_str_equal, NULL, stream_free);
    return table;
}

void stream_table_free(StreamTable *table)
{
    if (!table)
        return;
    g_hash_table_destroy(table->streams);
    g_free(table);
}

static gboolean on_stream_expired(gpointer user)
{
    Stream *stream = user;
    stream->deadline = 0;
    g_hash_table_remove(stream->table->streams, stream->name);
    return G_SOURCE_REMOVE;
}

/* Returns the stream that holds this guest's console, or NULL. */
static Stream *find_console_stream(const StreamTable *table, const char *id)
{
    HASH_EACH (Stream, stream, table->streams)
        if (stream->kind == GUEST_STREAM_CONSOLE && !stream->outcome && stream->child >= 0 &&
            g_str_equal(stream->id, id))
            return stream;
    return NULL;
}

static void send_closing_message(const Stream *stream, const char *message)
{
    if (stream->data < 0)
        return;
    g_autofree char *text = g_strdup_printf("\r\n[%s]\r\n", message);
    /* The message is dropped if the client is not reading. */
    (void)!send(stream->data, text, strlen(text), MSG_DONTWAIT | MSG_NOSIGNAL);
}

/* Users without an account on this node share one UID, so their names are compared too. */
static gboolean is_same_user(const Caller *one, const Caller *other)
{
    return one->uid == other->uid &&
           (one->uid != CALLER_NO_UID || g_strcmp0(one->user, other->user) == 0);
}

/* Streams count towards the limits until they end, even before a client attaches. */
static gboolean check_open_console_limits(const StreamTable *table, const Caller *caller,
                                          GError **error)
{
    guint own = 0, total = 0;
    if (caller_is_root(caller))
        return TRUE;

    HASH_EACH (Stream, value, table->streams) {
        total += !value->outcome;
        own += !value->outcome && is_same_user(value->caller, caller);
    }

    if (own < STREAMS_MAX_PER_USER && total < STREAMS_MAX)
        return TRUE;
    return wire_fail(error, WIRE_ERROR_LIMIT,
                     "%u consoles are open on %s, %u of them yours: the limits are %d and %d",
                     total, table->agent->node, own, STREAMS_MAX, STREAMS_MAX_PER_USER);
}

static gboolean reserve_stream_slot(StreamTable *table, const StreamOptions *options,
                                    const Caller *caller, GError **error)
{
    if (!check_open_console_limits(table, caller, error))
        return FALSE;
    if (options->kind != GUEST_STREAM_CONSOLE)
        return TRUE;

    Stream *holder = find_console_stream(table, options->id);
    if (!holder)
        return TRUE;
    if (!options->take) {
        g_autoptr(GDateTime) opened = g_date_time_new_from_unix_local(holder->opened);
        g_autofree char *when = g_date_time_format(opened, "%H:%M:%S");
        return wire_fail_field(
            error, WIRE_ERROR_BUSY, "take",
            "the console of %s is in use by %s since %s; it can be taken over", options->id,
            holder->caller->user, when);
    }

    text_set_printf(&holder->verdict, "%s has taken this console over", caller->user);
    (void)pidfd_send_signal(holder->child, SIGTERM, NULL, 0);
    return TRUE;
}

static json_t *build_stream_helper_request(const StreamTable *table,
                                           const StreamOptions *options)
{
    const AgentConfig *config = table->agent->config;
    if (!options->driver) /* a relay */
        return json_pack("{s:O}", "upload", options->upload);

    json_t *request =
        json_pack("{s:s,s:o,s:i,s:b,s:i,s:i,s:i,s:s,s:o}", "driver", options->driver->name,
                  "native", wire_json_string_new(options->native), "kind", (int)options->kind,
                  "take", options->take, "rows", options->rows, "columns", options->columns,
                  "timeout", options->timeout, "libvirt_uri", config->libvirt_uri, "lxc_paths",
                  wire_array_from_strv(config->lxc_paths));
    wire_set_boolean(request, "framed", options->is_framed);
    if (options->command)
        json_object_set_new(request, "command", json_deep_copy(options->command));
    return request;
}

const char *stream_open(const Request *request, const StreamOptions *options, GError **error)
{
    StreamTable *table = request->agent->streams;
    if (!reserve_stream_slot(table, options, request->caller, error))
        return NULL;

    guint64 bits[2];
    if (getrandom(bits, sizeof bits, 0) != sizeof bits)
        return wire_fail_null(error, WIRE_ERROR_INTERNAL,
                              "cannot get random bytes from the kernel");

    Stream *stream = g_new0(Stream, 1);
    stream->table = table;
    stream->name = g_strdup_printf("%016" G_GINT64_MODIFIER "x%016" G_GINT64_MODIFIER "x",
                                   bits[0], bits[1]);
    stream->caller = caller_ref(request->caller);
    stream->needed =
        options->kind == GUEST_STREAM_SHELL ? WIRE_ROLE_ADMIN : request->method->role;
    stream->id = g_strdup(options->id);
    stream->kind = options->kind;
    stream->request = build_stream_helper_request(table, options);
    stream->opened = wire_now_unix_seconds();
    stream->child = stream->data = stream->control = stream->result = -1;
    stream->waiting = g_ptr_array_new();

    stream->deadline = g_timeout_add_seconds(STREAM_CLAIM_DEADLINE, on_stream_expired, stream);
    g_hash_table_insert(table->streams, stream->name, stream);
    return stream->name;
}

/* Another token of the same user may use the stream only if it has the role to open it. */
static gboolean caller_may_use_stream(const Stream *stream, const Caller *caller)
{
    if (!is_same_user(stream->caller, caller))
        return FALSE;
    return !caller->token || g_strcmp0(caller->token, stream->caller->token) == 0 ||
           caller->role >= stream->needed;
}

static Stream *find_stream(const StreamTable *table, const char *name, const Caller *caller,
                           GError **error)
{
    Stream *stream = g_hash_table_lookup(table->streams, name);
    if (stream && caller_may_use_stream(stream, caller))
        return stream;
    return wire_fail_field_null(error, WIRE_ERROR_NOT_FOUND, "stream",
                                "there is no such console or transfer stream (it ended, or no "
                                "client connected to it within %d s)",
                                STREAM_CLAIM_DEADLINE);
}

gboolean stream_reserve_for_caller(StreamTable *table, const char *name, const Caller *caller,
                                   GError **error)
{
    Stream *stream = find_stream(table, name, caller, error);
    if (!stream)
        return FALSE;
    if (stream->claimed)
        return wire_fail_field(
            error, WIRE_ERROR_BUSY, "stream",
            "a client is already connected to this console or transfer stream");

    stream->claimed = TRUE;
    g_clear_handle_id(&stream->deadline, g_source_remove);
    return TRUE;
}

/* ---- ending a stream ---- */

static json_t *read_stream_exit_result(const Stream *stream)
{
    char text[RESULT_MAX];
    if (stream->verdict)
        return json_pack("{s:n,s:o}", "exit", "error", wire_json_string_new(stream->verdict));

    ssize_t got = stream->result < 0 ? 0 : read(stream->result, text, sizeof text);
    g_autoptr(json_t) outcome = got > 0 ? json_loadb(text, (size_t)got, 0, NULL) : NULL;
    if (json_is_object(outcome))
        return g_steal_pointer(&outcome);
    return json_pack("{s:n,s:s}", "exit", "error", "the stream's process died");
}

static void close_stream_and_report_outcome(Stream *stream, json_t *outcome)
{
    const char *error = wire_get_string(outcome, "error", NULL);
    if (error && stream->kind != GUEST_STREAM_EXEC)
        send_closing_message(stream, error);

    stream->outcome = outcome;
    PTR_EACH (Request, request, stream->waiting)
        request_reply_with_result(request, json_deep_copy(outcome));
    g_ptr_array_set_size(stream->waiting, 0);

    if (stream->data >= 0) {
        shutdown(stream->data, SHUT_RDWR);
        io_close(&stream->data);
    }
    io_close(&stream->control);
    io_close(&stream->result);

    /* Keep the stream for a while, so that a late stream.wait still gets the outcome. */
    stream->deadline = g_timeout_add_seconds(KEEP_ENDED, on_stream_expired, stream);
}

static void close_unauthorized_stream(Stream *stream)
{
    stream->verdict =
        g_strdup_printf("closed: %s no longer has the right to use it", stream->caller->user);
    if (stream->child >= 0) {
        (void)pidfd_send_signal(stream->child, SIGTERM, NULL, 0);
        return;
    }

    stream->claimed = TRUE;
    g_clear_handle_id(&stream->deadline, g_source_remove);
    close_stream_and_report_outcome(stream, read_stream_exit_result(stream));
}

void stream_table_close_unauthorized(StreamTable *table, StreamPermitted permitted,
                                     gpointer user)
{
    HASH_EACH (Stream, stream, table->streams) {
        if (stream->outcome || permitted(stream->caller, stream->id, stream->needed, user))
            continue;
        if (!stream->verdict)
            close_unauthorized_stream(stream);
        else /* the stream's process has ignored SIGTERM since the last access review */
            (void)pidfd_send_signal(stream->child, SIGKILL, NULL, 0);
    }
}

static gboolean on_stream_process_exited(int child, GIOCondition condition, gpointer user)
{
    Stream *stream = user;
    siginfo_t info;
    (void)waitid(P_PIDFD, (id_t)child, &info, WEXITED | WNOHANG); /* reap, if it is our child */
    stream->child_watch = 0;
    io_close(&stream->child);

    close_stream_and_report_outcome(stream, read_stream_exit_result(stream));
    return G_SOURCE_REMOVE;
}

/* child.c documents the purpose of each descriptor that the child gets. */
static gboolean spawn_child(Stream *stream, int data, GError **error)
{
    static const char *const arguments[] = {"gantryd", "stream", NULL};
    int control[2] = {-1, -1}, result[2] = {-1, -1};
    /* An in-memory file keeps the request out of the process list. */
    g_autofree char *text = json_dumps(stream->request, WIRE_DUMP);
    g_auto(Descriptor) request = io_create_memfd("gantry-stream", text);
    if (request < 0)
        return FALSE;

    gboolean started = FALSE;
    if (g_unix_open_pipe(control, FD_CLOEXEC, error) &&
        g_unix_open_pipe(result, FD_CLOEXEC, error)) {
        const Launch launch = {.arguments = arguments,
                               .files = {request, result[1], STDERR_FILENO, data, control[0]},
                               .file_count = 5};
        started = launch_process(&launch, &stream->child, error);
    }

    io_close(&control[0]);
    io_close(&result[1]);
    g_auto(Descriptor) to_child = control[1];
    g_auto(Descriptor) from_child = result[0];
    if (!started)
        return FALSE;

    stream->control = g_steal_fd(&to_child);
    stream->result = g_steal_fd(&from_child);
    g_unix_set_fd_nonblocking(stream->control, TRUE, NULL);
    g_unix_set_fd_nonblocking(stream->result, TRUE, NULL);
    stream->child_watch =
        g_unix_fd_add(stream->child, G_IO_IN, on_stream_process_exited, stream);
    return TRUE;
}

void stream_attach_client_socket(StreamTable *table, const char *name, int descriptor)
{
    Stream *stream = g_hash_table_lookup(table->streams, name);
    g_autoptr(GError) error = NULL;
    if (!stream) {
        close(descriptor);
        return;
    }

    stream->data = descriptor;
    g_unix_set_fd_nonblocking(descriptor, FALSE, NULL);
    if (!spawn_child(stream, descriptor, &error))
        close_stream_and_report_outcome(
            stream,
            json_pack("{s:n,s:o}", "exit", "error",
                      wire_json_string_new(error ? error->message : g_strerror(errno))));
}

/* ---- stream.* ---- */

static void serve_terminal_resize(Request *request)
{
    GError *error = NULL;
    const StreamResizeParams params = stream_resize_params(request->params);
    const int rows = (int)params.rows, columns = (int)params.columns;
    Stream *stream =
        find_stream(request->agent->streams, params.stream, request->caller, &error);
    if (!stream) {
        request_fail(request, error);
        return;
    }

    wire_set_integer(stream->request, "rows", rows);
    wire_set_integer(stream->request, "columns", columns);

    g_autofree char *line = g_strdup_printf("resize %d %d\n", rows, columns);
    /* If the pipe is full the child hangs: drop this resize, which the next one replaces. */
    if (stream->control >= 0)
        (void)!write(stream->control, line, strlen(line));

    request_reply_with_result(request, json_object());
}

/* Answers when the stream ends. */
static void serve_stream_wait(Request *request)
{
    GError *error = NULL;
    const char *name = stream_wait_params(request->params).stream;
    Stream *stream = find_stream(request->agent->streams, name, request->caller, &error);

    if (!stream)
        request_fail(request, error);
    else if (stream->outcome)
        request_reply_with_result(request, json_deep_copy(stream->outcome));
    else
        g_ptr_array_add(stream->waiting, request);
}

static void serve_open_relay_stream(Request *request)
{
    GError *error = NULL;
    const StreamOptions options = {
        .kind = GUEST_STREAM_EXEC, .id = "", .upload = request->params};
    const char *stream = stream_open(request, &options, &error);
    request_finish(request, stream ? json_pack("{s:s}", "stream", stream) : NULL, error);
}

const HandlerRow handlers_stream[] = {
    {"stream.relay", serve_open_relay_stream},
    {"stream.resize", serve_terminal_resize},
    {"stream.wait", serve_stream_wait},
    {NULL, NULL},
};
