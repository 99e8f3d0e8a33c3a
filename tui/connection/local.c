#include "tui/connection/local.h"

#include "backend/base/error.h"
#include "backend/base/io.h"
#include "backend/base/pump.h"
#include "backend/base/socket.h"
#include "backend/base/subprocess.h"
#include "backend/wire/message.h"
#include "config.h"
#include "tui/connection/rpc.h"

#include <errno.h>
#include <fcntl.h>
#include <glib-unix.h>
#include <poll.h>
#include <pty.h>
#include <pwd.h>
#include <signal.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/pidfd.h>
#include <unistd.h>

enum { HELLO_MAX = 65536, MESSAGES_MAX = 16384 };

int local_agent_connect(const char *path, const char *name, GError **error)
{
    const int descriptor = socket_connect(path, SOCK_STREAM | SOCK_NONBLOCK, 0), reason = errno;
    if (descriptor >= 0)
        return descriptor;

    if (reason == ENAMETOOLONG)
        wire_error_set(error, WIRE_ERROR_PARAMS, "%s: the path of the socket is too long",
                       name);
    else if (reason == ENOENT)
        wire_error_set(error, WIRE_ERROR_UNREACHABLE,
                       "%s: there is no socket %s: gantryd does not run here; start it with "
                       "systemctl start gantryd, or name a node with -H user@host",
                       name, path);
    else if (reason == ECONNREFUSED)
        wire_error_set(error, WIRE_ERROR_UNREACHABLE,
                       "%s: connection refused at %s: gantryd has stopped; start it with "
                       "systemctl start gantryd",
                       name, path);
    else if (reason == EACCES)
        wire_error_set(error, WIRE_ERROR_NOT_ALLOWED,
                       "%s: you may not use %s: ask to be added to the group gantry, then log "
                       "in again",
                       name, path);
    else if (reason == EAGAIN)
        wire_error_set(
            error, WIRE_ERROR_UNREACHABLE,
            "%s: gantryd does not accept connections at %s: it is hung or overloaded", name,
            path);
    else
        wire_error_set(error, WIRE_ERROR_UNREACHABLE, "%s: %s can't be reached: %s", name, path,
                       g_strerror(reason));
    return -1;
}

/* ---- streams ---- */

typedef struct {
    int agent, pair;
    char *hello; /* hello request for the agent; freed once sent */
} Pump;

/* Reads through the newline and no further, because the stream's data follows. */
static gboolean await_hello_reply(int descriptor)
{
    g_autoptr(GString) line = g_string_new(NULL);
    gint64 end = g_get_monotonic_time() + (gint64)LOCAL_STREAM_DEADLINE * G_USEC_PER_SEC;

    while (line->len < HELLO_MAX) {
        char byte;
        ssize_t got = recv(descriptor, &byte, 1, 0);
        const char *begin = got == 1 && byte == '\n' ? rpc_skip_login_banner(line->str) : NULL;
        if (begin) {
            g_autoptr(WireMessage) answer = wire_message_parse(begin, strlen(begin), NULL);
            return answer && answer->kind == WIRE_RESPONSE;
        }

        gint64 left = (end - g_get_monotonic_time()) / 1000;
        if (got == 1)
            g_string_append_c(line, byte);
        else if (got == 0 || (errno != EAGAIN && errno != EINTR) || left <= 0)
            return FALSE;
        else
            (void)poll(&(struct pollfd){.fd = descriptor, .events = POLLIN}, 1, (int)left);
    }
    return FALSE;
}

static gpointer agent_stream_copy_thread(gpointer user)
{
    Pump *self = user;
    if (io_send_line(self->agent, self->hello) && await_hello_reply(self->agent))
        (void)pump_copy_both_ways((PumpEnd){self->pair, self->pair},
                                  (PumpEnd){self->agent, self->agent}, NULL);

    close(self->agent);
    close(self->pair);
    g_free(self);
    return NULL;
}

int local_open_agent_stream_fd(int agent, const char *name, const char *relay,
                               const char *stream, GError **error)
{
    int pair[2];
    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0, pair) != 0) {
        wire_error_set_errno(error, WIRE_ERROR_FAILED, "%s: cannot create a socket pair", name);
        close(agent);
        return -1;
    }

    json_t *params = wire_hello_params_new(
        "gantry " GANTRY_VERSION, json_pack("{s:s*,s:s}", "node", relay, "stream", stream));
    Pump *self = g_new(Pump, 1);
    *self = (Pump){agent, pair[1], wire_message_format_request(1, "hello", params)};
    g_thread_unref(g_thread_new("stream", agent_stream_copy_thread, self));
    return pair[0];
}

/* ---- shell ---- */

int local_open_shell(const char *term, int rows, int columns, GPid *pid, GError **error)
{
    struct passwd entry, *found = NULL;
    char buffer[4096];
    const char *shell = "/bin/sh", *home = "/";
    if (getpwuid_r(getuid(), &entry, buffer, sizeof buffer, &found) == 0 && found) {
        shell = *found->pw_shell ? found->pw_shell : shell;
        home = found->pw_dir;
    }

    /* A login shell's name begins with a dash. */
    g_autofree char *base = g_path_get_basename(shell);
    g_autofree char *name = g_strconcat("-", base, NULL);
    char *const arguments[] = {name, NULL};
    return local_spawn_program_on_pty(shell, arguments, home, term, rows, columns, pid, error);
}

int local_spawn_program_on_pty(const char *path, char *const *arguments, const char *directory,
                               const char *term, int rows, int columns, GPid *pid,
                               GError **error)
{
    g_auto(GStrv) environment = g_environ_setenv(g_get_environ(), "TERM", term, TRUE);
    struct winsize size = {.ws_row = (gushort)rows, .ws_col = (gushort)columns};

    int master;
    pid_t child = forkpty(&master, NULL, NULL, &size);
    if (child < 0)
        return wire_fail_errno_negative(error, WIRE_ERROR_FAILED, "%s can't be started", path);

    if (child == 0) {
        /* Only async-signal-safe calls here: the program has threads. */
        static const int signals[] = {SIGPIPE, SIGINT, SIGHUP, SIGTERM, SIGWINCH};
        for (size_t i = 0; i < G_N_ELEMENTS(signals); i++)
            (void)signal(signals[i], SIG_DFL);
        if (directory)
            (void)!chdir(directory);
        execve(path, arguments, environment);
        _exit(127);
    }

    (void)fcntl(master, F_SETFD, FD_CLOEXEC);
    g_unix_set_fd_nonblocking(master, TRUE, NULL);
    *pid = child;
    return master;
}

void local_shell_resize(int descriptor, int rows, int columns)
{
    struct winsize size = {.ws_row = (gushort)rows, .ws_col = (gushort)columns};
    (void)ioctl(descriptor, TIOCSWINSZ, &size);
}

static void on_local_shell_exited(GPid pid, int status, gpointer user)
{
    /* The watch has reaped it. */
}

void local_shell_close(int descriptor, GPid pid)
{
    close(descriptor);
    g_child_watch_add(pid, on_local_shell_exited, NULL);
}

/* ---- programs that run to their end ---- */

/* Returns FALSE at `end`, in monotonic time. */
static gboolean wait_until_readable(int descriptor, gint64 end)
{
    for (;;) {
        const gint64 milliseconds = (end - g_get_monotonic_time()) / 1000;
        if (milliseconds <= 0)
            return FALSE;

        struct pollfd wanted = {.fd = descriptor, .events = POLLIN};
        if (poll(&wanted, 1, (int)milliseconds) > 0)
            return TRUE;
    }
}

static gboolean read_until_closed(int descriptor, GString *text, gint64 end)
{
    while (wait_until_readable(descriptor, end)) {
        char piece[4096];
        const ssize_t got = read(descriptor, piece, sizeof piece);
        if (got == 0)
            return TRUE;
        if (got > 0)
            g_string_append_len(text, piece, got);
    }
    return FALSE;
}

static gboolean wait_until_exited(const Subprocess *child, gint64 end)
{
    g_auto(Descriptor) process = pidfd_open(child->pid, 0);
    if (process < 0)
        return TRUE; /* no pidfd: leave the waiting to waitpid() */
    return wait_until_readable(process, end);
}

static char *read_messages(int file)
{
    char text[MESSAGES_MAX + 1] = "";
    (void)io_pread_up_to(file, text, MESSAGES_MAX, 0);
    return g_utf8_make_valid(g_strstrip(text), -1);
}

char *local_run_program(const char *const *argv, guint seconds, int *status, char **messages,
                        GError **error)
{
    /* Not a pipe: a daemon that the program leaves behind may keep its stderr. */
    g_auto(Descriptor) errors =
        messages ? io_create_memfd("messages", "") : open("/dev/null", O_WRONLY | O_CLOEXEC);
    if (errors < 0)
        return wire_fail_errno_null(error, WIRE_ERROR_UNAVAILABLE, "cannot run %s", argv[0]);

    g_auto(Subprocess) child = {.interactive = TRUE,
                                .errors = SUBPROCESS_ERRORS_INHERIT,
                                .extra = errors,
                                .extra_as = STDERR_FILENO};
    if (!subprocess_start(&child, argv, SUBPROCESS_NULL, SUBPROCESS_PIPE, error))
        return NULL;

    const gint64 end = g_get_monotonic_time() + (gint64)seconds * G_USEC_PER_SEC;
    g_auto(Descriptor) output = child.pipes[STDOUT_FILENO];
    g_autoptr(GString) text = g_string_new(NULL);
    if (!read_until_closed(output, text, end) || !wait_until_exited(&child, end)) {
        /* Let a program that prompts restore the terminal before it is killed. */
        (void)kill(child.pid, SIGTERM);
        (void)wait_until_exited(&child, g_get_monotonic_time() + G_USEC_PER_SEC);
        return wire_fail_null(error, WIRE_ERROR_TIMEOUT, "%s did not finish within %u s",
                              argv[0], seconds);
    }

    const int ended = subprocess_wait(&child, NULL);
    if (status)
        *status = ended;
    if (messages)
        *messages = read_messages(errors);
    return g_string_free(g_steal_pointer(&text), FALSE);
}
