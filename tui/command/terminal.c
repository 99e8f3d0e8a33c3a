#include "tui/command/terminal.h"

#include "backend/base/error.h"
#include "backend/base/io.h"
#include "backend/wire/values/frames.h"
#include "tui/screen/stop.h"

#include <errno.h>
#include <glib-unix.h>
#include <poll.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <termios.h>
#include <unistd.h>

enum { CHUNK = 16 * 1024, LEAVE = 0x1d /* Ctrl-] */ };
/* The pauses, in ms, that end a paste and a line that is being typed. */
enum { PASTE_PAUSE = 50, TYPING_PAUSE = 2000 };

typedef struct {
    int stream;
    const TerminalOptions *options;
    gboolean detached, ended, broken;
    struct termios before;
    gboolean changed; /* the terminal is raw */
    guint input;  /* GSource for standard input or, while `unsent` waits, the stream; or 0 */
    guint output; /* GSource for the stream */
    guint size;   /* GSource for SIGWINCH */
    char unsent[CHUNK]; /* input that the stream has not yet taken */
    size_t unsent_length;
    gboolean in_line; /* the last key did not end a line */
    FrameReader frames;
} TerminalSession;

void terminal_size(int *rows, int *columns)
{
    struct winsize size = {0};
    (void)ioctl(STDOUT_FILENO, TIOCGWINSZ, &size);
    *rows = size.ws_row > 0 ? MIN(size.ws_row, 1000) : 24;
    *columns = size.ws_col > 0 ? MIN(size.ws_col, 1000) : 80;
}

static void watch_input(TerminalSession *session);

/* Never blocks: a program such as cat reads no more input until its output has been read. */
static gboolean send_keystrokes_to_stream(int stream, GIOCondition condition, gpointer user)
{
    TerminalSession *session = user;
    const ssize_t sent = send(stream, session->unsent, session->unsent_length, MSG_DONTWAIT);
    session->input = 0;
    if (sent < 0 && errno != EINTR && errno != EAGAIN)
        return G_SOURCE_REMOVE; /* on_output() will notice that the stream has ended */

    if (sent > 0) {
        session->unsent_length -= (size_t)sent;
        memmove(session->unsent, session->unsent + sent, session->unsent_length);
    }
    watch_input(session);
    return G_SOURCE_REMOVE;
}

static gboolean ends_line(char key)
{
    return key == '\r' || key == '\n' || key == CTRL('c') || key == CTRL('d') || key == LEAVE;
}

static gboolean on_input(int descriptor, GIOCondition condition, gpointer user)
{
    TerminalSession *session = user;
    char *bytes = session->unsent;
    ssize_t got = read(descriptor, bytes, sizeof session->unsent);
    if (got < 0 && (errno == EINTR || errno == EAGAIN))
        return G_SOURCE_CONTINUE;
    if (got <= 0) {
        session->input = 0;
        if (session->options->raw)
            session->detached = TRUE; /* the terminal is gone */
        else
            (void)shutdown(session->stream, SHUT_WR);
        return G_SOURCE_REMOVE;
    }

    session->in_line = !ends_line(bytes[got - 1]);
    const char *leave = session->options->raw ? memchr(bytes, LEAVE, (size_t)got) : NULL;
    session->unsent_length = leave ? (size_t)(leave - bytes) : (size_t)got;
    if (leave)
        session->detached = TRUE;
    return send_keystrokes_to_stream(session->stream, G_IO_OUT, session);
}

static void watch_input(TerminalSession *session)
{
    const GIOCondition ended = G_IO_HUP | G_IO_ERR;
    session->input = session->unsent_length
                         ? g_unix_fd_add(session->stream, G_IO_OUT | ended,
                                         send_keystrokes_to_stream, session)
                         : g_unix_fd_add(STDIN_FILENO, G_IO_IN | ended, on_input, session);
}

/* As for a local program, a standard error that is closed does not end the output. */
static gboolean write_frame(int descriptor, const char *bytes, gsize length, gpointer user)
{
    return io_write_all(descriptor, bytes, length) || descriptor == STDERR_FILENO;
}

static gboolean write_output(TerminalSession *session, const char *bytes, gsize length)
{
    if (session->options->framed)
        return frame_reader_feed(&session->frames, bytes, length, write_frame, NULL);
    return io_write_all(STDOUT_FILENO, bytes, length);
}

static gboolean on_output(int descriptor, GIOCondition condition, gpointer user)
{
    TerminalSession *session = user;
    char bytes[CHUNK];
    ssize_t got = read(descriptor, bytes, sizeof bytes);
    if (got < 0 && (errno == EINTR || errno == EAGAIN))
        return G_SOURCE_CONTINUE;
    if (got > 0 && write_output(session, bytes, (size_t)got))
        return G_SOURCE_CONTINUE;

    /* The reader may close the pipe, as in `... | head`. */
    session->detached = got > 0 && errno == EPIPE;
    session->broken = got > 0 && !session->detached;
    session->ended = TRUE;
    session->output = 0;
    return G_SOURCE_REMOVE;
}

static gboolean on_sigwinch(gpointer user)
{
    const TerminalSession *session = user;
    int rows, columns;
    terminal_size(&rows, &columns);
    session->options->resized(rows, columns, session->options->user);
    return G_SOURCE_CONTINUE;
}

static void set_raw_mode(TerminalSession *session)
{
    struct termios raw = session->before;
    cfmakeraw(&raw);
    session->changed = tcsetattr(STDIN_FILENO, TCSANOW, &raw) == 0;
}

static void restore_terminal(gpointer user)
{
    TerminalSession *session = user;

    /* Restore the main screen, turn off mouse reporting and bracketed paste, select normal
     * cursor keys, show the cursor, and send DECSTR for the rest; then reset the colours and
     * character set. */
    static const char modes[] = "\033[?1047l\033[?1000l\033[?1002l\033[?1003l\033[?1004l"
                                "\033[?1006l\033[?2004l\033[?1l\033>\033[?25h\033[!p"
                                "\033[0m\033(B";
    const char *term = g_getenv("TERM");
    if (!session->changed)
        return;
    if (term && !g_str_equal(term, "dumb"))
        (void)io_write_all(STDOUT_FILENO, modes, sizeof modes - 1);
    (void)tcsetattr(STDIN_FILENO, TCSADRAIN, &session->before);
    session->changed = FALSE;
}

static void restore_raw_mode_after_suspend(gpointer user)
{
    TerminalSession *session = user;
    set_raw_mode(session);
    if (session->options->resized)
        (void)on_sigwinch(session);
}

static void begin_terminal_session(TerminalSession *session)
{
    if (session->options->raw && tcgetattr(STDIN_FILENO, &session->before) == 0) {
        set_raw_mode(session);
        job_control_watch_signals(restore_terminal, restore_raw_mode_after_suspend, session);
    }

    if (session->options->no_input)
        (void)shutdown(session->stream, SHUT_WR);
    else
        watch_input(session);
    session->output =
        g_unix_fd_add(session->stream, G_IO_IN | G_IO_HUP | G_IO_ERR, on_output, session);
    if (session->options->raw && session->options->resized)
        session->size = g_unix_signal_add(SIGWINCH, on_sigwinch, session);
}

/* The rest of a line or paste that was meant for the guest would run in the caller's shell. */
static void discard_late_keys(gboolean in_line)
{
    static const char notice[] = "\r\nThe session is over; the rest of this line is discarded.";
    if (in_line)
        (void)io_write_all(STDERR_FILENO, notice, sizeof notice - 1);

    struct pollfd input = {.fd = STDIN_FILENO, .events = POLLIN};
    while (poll(&input, 1, in_line ? TYPING_PAUSE : PASTE_PAUSE) > 0) {
        char keys[CHUNK];
        const ssize_t got = read(STDIN_FILENO, keys, sizeof keys);
        if (got <= 0)
            return;

        in_line = !ends_line(keys[got - 1]);
    }
}

static void end_terminal_session(TerminalSession *session)
{
    g_clear_handle_id(&session->input, g_source_remove);
    g_clear_handle_id(&session->output, g_source_remove);
    g_clear_handle_id(&session->size, g_source_remove);
    if (session->changed && session->ended)
        discard_late_keys(session->in_line);

    job_control_unwatch_signals();
    restore_terminal(session);
    close(session->stream);
}

gboolean terminal_attach_stream(Client *client, int descriptor, const TerminalOptions *options,
                                gboolean *left, GError **error)
{
    TerminalSession session = {.stream = descriptor, .options = options};
    gboolean ok = TRUE;

    begin_terminal_session(&session);
    while (ok && !session.detached && !session.ended)
        ok = client_iterate_main_loop(client, error);
    end_terminal_session(&session);

    *left = session.detached;
    if (ok && session.broken)
        return wire_fail(error, WIRE_ERROR_FAILED, "standard output can't be written");
    return ok;
}
