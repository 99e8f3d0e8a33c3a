#include "tui/pane/consoles_open.h"

#include "backend/base/error.h"
#include "backend/base/io.h"
#include "backend/base/source.h"
#include "backend/wire/message.h"
#include "backend/wire/params/results.h"
#include "tui/connection/local.h"

#include <fcntl.h>
#include <sys/wait.h>
#include <unistd.h>

enum { OPEN_DEADLINE = 15000, RESIZE_DEADLINE = 5000, END_DEADLINE = 5000 }; /* ms */

struct ConsoleStreamFactory {
    ConsolesFindConnection find;
    gpointer user;
};

/* Freed once its terminal tab has closed it, and any pending RPC is answered or cancelled. */
struct ConsoleStream {
    ConsoleStreamFactory *opener;
    char *node;
    char *id;               /* ID of the agent's stream, once it exists */
    RpcClient *call_client; /* the client on which `call` is pending; else NULL */
    gint64 call;
    ConnectionShell *shell;
    int pty;       /* pty of a local command, kept for resizing; else -1 */
    GPid pid;      /* PID of a local command that is not yet reaped, or 0 */
    guint reaping; /* the child watch for pid */
    int status;
    GSource *deferred_open; /* calls `opened` from the main loop, after open() has returned */
    GError *error;
    ConsoleOpened opened;
    ConsoleEnded ended;
    gpointer tab;
};

ConsoleStreamFactory *console_stream_factory_new(ConsolesFindConnection find, gpointer user)
{
    ConsoleStreamFactory *opener = g_new0(ConsoleStreamFactory, 1);
    opener->find = find;
    opener->user = user;
    return opener;
}

void console_stream_factory_free(ConsoleStreamFactory *opener)
{
    g_free(opener);
}

static Connection *find_connection(const ConsoleStream *stream, GError **error)
{
    Connection *connection = stream->opener->find(stream->node, stream->opener->user);
    if (!connection || !connection_get_rpc_client(connection))
        return wire_fail_null(error, WIRE_ERROR_UNREACHABLE, "%s is not connected",
                              stream->node);
    return connection;
}

static void on_console_stream_reply(const json_t *result, const GError *failure, gpointer user)
{
    ConsoleStream *stream = user;
    stream->call_client = NULL;
    g_autoptr(GError) error = NULL;
    if (failure) {
        stream->opened(-1, failure, stream->tab);
        return;
    }

    stream->id = g_strdup(guest_console_result(result).stream);
    if (!stream->id) {
        wire_error_set(&error, WIRE_ERROR_FAILED,
                       "node %s answered without a stream for the console", stream->node);
        stream->opened(-1, error, stream->tab);
        return;
    }

    int descriptor = -1;
    Connection *connection = find_connection(stream, &error);
    if (connection)
        descriptor = connection_open_stream(connection, stream->id, &error);
    stream->opened(descriptor, descriptor < 0 ? error : NULL, stream->tab);
}

/* ---- commands ---- */

static void report_child_exit_to_tab(ConsoleStream *stream)
{
    g_autofree char *reason = NULL;
    if (WIFSIGNALED(stream->status))
        reason = g_strdup_printf("ended by signal %d", WTERMSIG(stream->status));
    else if (WEXITSTATUS(stream->status) != 0)
        reason = g_strdup_printf("failed with status %d", WEXITSTATUS(stream->status));
    stream->ended(reason, stream->tab);
}

static void on_reaped(GPid pid, int status, gpointer user)
{
    ConsoleStream *stream = user;
    stream->pid = 0;
    stream->reaping = 0;
    stream->status = status;
    if (stream->ended)
        report_child_exit_to_tab(stream);
}

static void on_orphan_reaped(GPid pid, int status, gpointer user)
{
}

/* Returns this executable's path, or /proc/self/exe if the file was replaced since startup. */
static char *executable_path(void)
{
    static const char self[] = "/proc/self/exe";
    g_autofree char *path = g_file_read_link(self, NULL);
    return g_strdup(path && access(path, X_OK) == 0 ? path : self);
}

static void run_command(ConsoleStream *stream, char *const *argv, guint rows, guint columns)
{
    g_autofree char *path = executable_path();
    stream->pty = local_spawn_program_on_pty(path, argv, NULL, "xterm-256color", (int)rows,
                                             (int)columns, &stream->pid, &stream->error);
    if (stream->pty >= 0)
        stream->reaping = g_child_watch_add(stream->pid, on_reaped, stream);
}

/* ---- opening ---- */

static gboolean finish_deferred_terminal_open(gpointer user)
{
    ConsoleStream *stream = user;
    g_clear_pointer(&stream->deferred_open, g_source_unref);

    int descriptor = -1;
    int pty = stream->shell ? connection_shell_get_fd(stream->shell) : stream->pty;
    if (pty >= 0) {
        /* Duplicated, because the tab and the stream each close their own descriptor. */
        descriptor = fcntl(pty, F_DUPFD_CLOEXEC, 3);
        if (descriptor < 0)
            wire_error_set_errno(&stream->error, WIRE_ERROR_FAILED, "cannot open a terminal");
    }

    stream->opened(descriptor, stream->error, stream->tab);
    return G_SOURCE_REMOVE;
}

static ConsoleStream *open_console_stream(const ConsoleTarget *target, guint rows,
                                          guint columns, gboolean take, ConsoleOpened opened,
                                          gpointer tab, gpointer user)
{
    ConsoleStream *stream = g_new0(ConsoleStream, 1);
    stream->opener = user;
    stream->node = g_strdup(target->node);
    stream->opened = opened;
    stream->tab = tab;
    stream->pty = -1;

    Connection *connection = NULL;
    if (target->kind == CONSOLE_COMMAND)
        run_command(stream, target->argv, rows, columns);
    else
        connection = find_connection(stream, &stream->error);

    if (connection && target->kind != CONSOLE_NODE_SHELL) {
        gboolean is_shell = target->kind == CONSOLE_GUEST_SHELL;
        json_t *params = json_pack("{s:s, s:i, s:i}", "guest", target->guest, "rows", (int)rows,
                                   "columns", (int)columns);
        if (!is_shell)
            wire_set_boolean(params, "take", take);
        stream->call_client = connection_get_rpc_client(connection);
        stream->call = rpc_call(stream->call_client, is_shell ? "guest.shell" : "guest.console",
                                params, OPEN_DEADLINE, on_console_stream_reply, stream);
        return stream;
    }

    if (connection)
        stream->shell = connection_open_shell(connection, "xterm-256color", (int)rows,
                                              (int)columns, &stream->error);
    stream->deferred_open =
        gsource_attach_with_callback(g_idle_source_new(), g_main_context_get_thread_default(),
                                     finish_deferred_terminal_open, stream);
    return stream;
}

static void resize_terminal_of_stream(ConsoleStream *stream, guint rows, guint columns,
                                      gpointer user)
{
    if (stream->pty >= 0) {
        local_shell_resize(stream->pty, (int)rows, (int)columns);
        return;
    }
    if (stream->shell) {
        connection_shell_resize(stream->shell, (int)rows, (int)columns);
        return;
    }

    Connection *connection = find_connection(stream, NULL);
    /* The result is ignored: the size is sent again at the next change. */
    if (connection && stream->id)
        (void)rpc_call(connection_get_rpc_client(connection), "stream.resize",
                       json_pack("{s:s, s:i, s:i}", "stream", stream->id, "rows", (int)rows,
                                 "columns", (int)columns),
                       RESIZE_DEADLINE, NULL, NULL);
}

static void on_console_exit_status(const json_t *result, const GError *failure, gpointer user)
{
    ConsoleStream *stream = user;
    stream->call_client = NULL;

    const StreamWaitResult end = stream_wait_result(result);
    g_autofree char *reason = g_strdup(failure ? failure->message : end.error);
    if (!reason && end.exit != 0)
        reason = g_strdup_printf("its program ended with status %" G_GINT64_FORMAT, end.exit);
    stream->ended(reason, stream->tab);
}

static void query_console_exit_status(ConsoleStream *stream, ConsoleEnded ended, gpointer tab,
                                      gpointer user)
{
    g_autoptr(GError) error = NULL;
    stream->ended = ended;
    if (stream->pty >= 0) {
        if (!stream->pid)
            report_child_exit_to_tab(stream);
        return;
    }

    Connection *connection = find_connection(stream, &error);
    if (!connection || !stream->id) {
        ended(error ? error->message : NULL, tab);
        return;
    }

    stream->call_client = connection_get_rpc_client(connection);
    stream->call =
        rpc_call(stream->call_client, "stream.wait", json_pack("{s:s}", "stream", stream->id),
                 END_DEADLINE, on_console_exit_status, stream);
}

static void close_stream(ConsoleStream *stream, gpointer user)
{
    if (stream->call_client)
        rpc_cancel(stream->call_client, stream->call);
    gsource_destroy_and_clear(&stream->deferred_open);

    io_close(&stream->pty);
    g_clear_handle_id(&stream->reaping, g_source_remove);
    if (stream->pid)
        (void)g_child_watch_add(stream->pid, on_orphan_reaped, NULL);
    connection_shell_close(stream->shell);

    g_clear_error(&stream->error);
    g_free(stream->node);
    g_free(stream->id);
    g_free(stream);
}

const ConsolesOpener *consoles_get_stream_ops(void)
{
    static const ConsolesOpener opener = {open_console_stream, resize_terminal_of_stream,
                                          query_console_exit_status, close_stream};
    return &opener;
}
