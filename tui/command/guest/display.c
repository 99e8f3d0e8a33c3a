/* guest display and guest screenshot: show a VM's screen in the workstation's VNC viewer, or
 * save it to a file.
 *
 *  The data travels over the session with the node (SSH or the local socket), so no port is
 *  opened on the node. Locally it is served on a loopback address, to a single viewer.
 */
#include "backend/base/io.h"
#include "backend/base/pump.h"
#include "backend/base/subprocess.h"
#include "tui/command/context.h"
#include "tui/command/extra_parameters.h"
#include "tui/prompt/ask.h"

#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <stdio.h>
#include <sys/socket.h>
#include <unistd.h>

enum { PICTURE_MAX = 256 << 20 /* bytes */ };

/* The address syntax of the common viewers. */
static const struct {
    const char *program, *address; /* the port follows */
} viewers[] = {
    {"remote-viewer", "vnc://127.0.0.1:"},
    {"vncviewer", "127.0.0.1::"},
    {"gvncviewer", "127.0.0.1::"},
};

static int listen_on_loopback(int *port, GError **error)
{
    struct sockaddr_in address = {.sin_family = AF_INET,
                                  .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    socklen_t length = sizeof address;
    g_auto(Descriptor) listener = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (listener < 0 || bind(listener, (struct sockaddr *)&address, sizeof address) != 0 ||
        listen(listener, 1) != 0 ||
        getsockname(listener, (struct sockaddr *)&address, &length) != 0)
        return wire_fail_errno_negative(error, WIRE_ERROR_FAILED,
                                        "cannot open a port for the viewer");

    *port = ntohs(address.sin_port);
    return g_steal_fd(&listener);
}

/* The viewer prints nothing, and may outlive the command. */
static gboolean start_viewer_program(const char *program, const char *address)
{
    g_auto(Descriptor) null = open("/dev/null", O_WRONLY | O_CLOEXEC);
    if (null < 0)
        return FALSE;

    const char *const words[] = {program, address, NULL};
    Subprocess viewer = {
        .interactive = TRUE, .detached = TRUE, .errors = SUBPROCESS_ERRORS_TO_OUTPUT};
    return subprocess_start(&viewer, words, SUBPROCESS_NULL, null, NULL);
}

/* Without a graphical session, the user must start a viewer elsewhere, e.g. through ssh -L. */
static void start_viewer(int port)
{
    gboolean graphical = g_getenv("DISPLAY") || g_getenv("WAYLAND_DISPLAY");
    for (size_t i = 0; i < G_N_ELEMENTS(viewers) && graphical; i++) {
        g_autofree char *program = g_find_program_in_path(viewers[i].program);
        g_autofree char *address = g_strdup_printf("%s%d", viewers[i].address, port);
        if (program && start_viewer_program(program, address))
            return;
    }

    fprintf(stderr, "Point a VNC viewer at 127.0.0.1:%d of this machine. Ctrl-C ends.\n", port);
}

typedef struct {
    int stream;
    int viewer;       /* VNC viewer's socket; -1: read the stream into `picture` */
    GString *picture; /* the caller frees it */
    int failure;      /* errno of a failure to read the screenshot, or 0 */
    gint ended;
} StreamCopy;

static gpointer stream_copy_thread_func(gpointer data)
{
    StreamCopy *copy = data;
    if (copy->viewer >= 0)
        (void)pump_copy_both_ways((PumpEnd){copy->viewer, copy->viewer},
                                  (PumpEnd){copy->stream, copy->stream}, NULL);
    else if (!(copy->picture = io_read_to_end(copy->stream, PICTURE_MAX)))
        copy->failure = errno;

    g_atomic_int_set(&copy->ended, 1);
    g_main_context_wakeup(NULL);
    return NULL;
}

/* Copies in a thread, because the session needs the main loop. */
static gboolean copy_stream(const CommandContext *cmd, StreamCopy *copy, GError **error)
{
    GThread *thread = g_thread_new("display", stream_copy_thread_func, copy);
    gboolean ok = TRUE;
    while (ok && !g_atomic_int_get(&copy->ended))
        ok = client_iterate_main_loop(cmd->client, error);

    if (copy->viewer >= 0)
        (void)shutdown(copy->viewer, SHUT_RDWR);
    (void)shutdown(copy->stream, SHUT_RDWR);
    g_thread_join(thread);

    if (ok && copy->failure)
        return wire_fail(error, WIRE_ERROR_FAILED, "cannot receive the screenshot: %s",
                         g_strerror(copy->failure));
    return ok;
}

gboolean command_guest_display(const CommandContext *cmd, GError **error)
{
    Connection *connection = command_find_connection(cmd, error);
    if (!connection)
        return FALSE;

    int port = 0;
    g_auto(Descriptor) listener = listen_on_loopback(&port, error);
    if (listener < 0)
        return FALSE;

    start_viewer(port);
    if (!client_wait_for_io(cmd->client, listener, G_IO_IN, error))
        return FALSE;
    g_auto(Descriptor) viewer = accept4(listener, NULL, NULL, SOCK_CLOEXEC);
    io_close(&listener);
    if (viewer < 0)
        return wire_fail_errno(error, WIRE_ERROR_FAILED,
                               "cannot accept the viewer's connection");

    g_autoptr(json_t) answer =
        command_call_with_command_params(cmd, connection, cmd->method->name, error);
    g_auto(Descriptor) stream = command_open_stream(connection, answer, error);
    if (stream < 0)
        return FALSE;
    return copy_stream(cmd, &(StreamCopy){.stream = stream, .viewer = viewer}, error);
}

/* Writes in place, since the path may be a device, a pipe or a symbolic link. After a failure,
 * removes only a file that it created. */
static gboolean save_screenshot(const char *path, const GString *picture, GError **error)
{
    const int flags = O_WRONLY | O_CREAT | O_CLOEXEC;
    g_auto(Descriptor) file = open(path, flags | O_EXCL, 0644);
    const gboolean created = file >= 0;
    /* The console's form does not warn that the file exists, so do not overwrite it. */
    if (!created && errno == EEXIST && !prompts_are_shown_in_tui_dialog())
        file = open(path, flags | O_TRUNC, 0644);
    if (file < 0)
        return wire_fail_errno(error, WIRE_ERROR_FAILED, "cannot create %s", path);

    if (io_write_all(file, picture->str, picture->len))
        return TRUE;
    wire_error_set_errno(error, WIRE_ERROR_FAILED, "cannot write the screenshot to %s", path);
    if (created)
        (void)unlink(path);
    return FALSE;
}

gboolean command_screenshot(const CommandContext *cmd, GError **error)
{
    Connection *connection;
    g_autoptr(json_t) answer = command_call_method(cmd, &connection, error);
    g_auto(Descriptor) stream = command_open_stream(connection, answer, error);
    if (stream < 0)
        return FALSE;

    StreamCopy copy = {stream, .viewer = -1};
    gboolean ok = copy_stream(cmd, &copy, error);
    g_autoptr(GString) picture = copy.picture;
    if (!ok)
        return FALSE;

    g_autoptr(json_t) ended = command_await_stream_end(cmd, connection, answer, error);
    if (!ended)
        return FALSE;
    return save_screenshot(screenshot_arguments(cmd->params).file, picture, error);
}
