#include "tui/screen/tty_writer.h"

#include "backend/base/source.h"

#include <errno.h>
#include <glib-unix.h>
#include <poll.h>
#include <string.h>
#include <unistd.h>

#define SYNC_BEGIN "\033[?2026h"
#define SYNC_END   "\033[?2026l"
/* Minimum frame size in bytes for synchronized output; smaller frames do not tear visibly. */
enum { SYNC_WORTH = 256 };

struct TtyWriter {
    int descriptor;
    bool synchronised;
    TtyWriterEvents events;
    gpointer user;
    GString *pending;
    size_t sent;
    GSource *writer;
    bool lost;
    int exact[256]; /* 0xRRGGBB for each colour index; -1: use the terminal's palette */
    bool any_exact;
};

TtyWriter *tty_writer_new(int descriptor, bool synchronised, const TtyWriterEvents *events,
                          gpointer user)
{
    TtyWriter *relay = g_new0(TtyWriter, 1);
    relay->descriptor = descriptor;
    relay->synchronised = synchronised;
    relay->events = *events;
    relay->user = user;
    relay->pending = g_string_new(NULL);
    memset(relay->exact, 0xFF, sizeof relay->exact);
    return relay;
}

void tty_writer_free(TtyWriter *relay)
{
    if (!relay)
        return;
    gsource_destroy_and_clear(&relay->writer);
    g_string_free(relay->pending, TRUE);
    g_free(relay);
}

void tty_writer_map_colour_to_rgb(TtyWriter *relay, int index, int value)
{
    g_return_if_fail(index >= 0 && index < 256);
    relay->exact[index] = value;
    relay->any_exact |= value >= 0;
}

bool tty_writer_has_pending_output(const TtyWriter *relay)
{
    return relay->sent < relay->pending->len;
}

/* Writes as much as possible without blocking. Returns false if the terminal is gone. */
static bool write_pending_output(TtyWriter *relay)
{
    while (tty_writer_has_pending_output(relay)) {
        ssize_t n = write(relay->descriptor, relay->pending->str + relay->sent,
                          relay->pending->len - relay->sent);
        if (n > 0)
            relay->sent += (size_t)n;
        else if (n == 0 || errno != EINTR)
            return n < 0 && errno == EAGAIN;
    }

    g_string_truncate(relay->pending, 0);
    relay->sent = 0;
    return true;
}

static void mark_terminal_lost(TtyWriter *relay)
{
    relay->lost = true;
    g_string_truncate(relay->pending, 0);
    relay->sent = 0;
    gsource_destroy_and_clear(&relay->writer);
    relay->events.lost(relay->user);
}

static gboolean on_writable(gint descriptor, GIOCondition condition, gpointer user)
{
    TtyWriter *relay = user;
    if (!write_pending_output(relay)) {
        mark_terminal_lost(relay);
        return G_SOURCE_REMOVE;
    }
    if (tty_writer_has_pending_output(relay))
        return G_SOURCE_CONTINUE;

    g_clear_pointer(&relay->writer, g_source_unref);
    relay->events.drained(relay->user);
    return G_SOURCE_REMOVE;
}

/* ncurses emits ESC[38;5;Nm. For a skin's exact colours N is only a placeholder (the nearest of
 * 256), which this replaces with the 24-bit value. */
static void append_with_true_colours(TtyWriter *relay, const char *bytes, size_t length)
{
    const char *end = bytes + length;
    while (bytes < end) {
        const char *escape = memchr(bytes, '\033', (size_t)(end - bytes));
        if (!escape || end - escape < 9) {
            g_string_append_len(relay->pending, bytes, end - bytes);
            return;
        }

        g_string_append_len(relay->pending, bytes, escape - bytes);
        bytes = escape;

        int index = 0;
        const char *digit = escape + 7;
        if ((memcmp(escape, "\033[38;5;", 7) == 0 || memcmp(escape, "\033[48;5;", 7) == 0))
            while (digit < end && g_ascii_isdigit(*digit) && index < 1000)
                index = index * 10 + (*digit++ - '0');

        if (digit > escape + 7 && digit < end && *digit == 'm' && index < 256 &&
            relay->exact[index] >= 0) {
            int value = relay->exact[index];
            g_string_append_printf(relay->pending, "\033[%c8;2;%d;%d;%dm", escape[2],
                                   value >> 16 & 255, value >> 8 & 255, value & 255);
            bytes = digit + 1;
        } else {
            g_string_append_c(relay->pending, *bytes++);
        }
    }
}

void tty_writer_send_frame(TtyWriter *relay, const char *bytes, size_t length)
{
    if (relay->lost || length == 0)
        return;

    bool synchronised = relay->synchronised && length >= SYNC_WORTH;
    if (synchronised)
        g_string_append(relay->pending, SYNC_BEGIN);
    if (relay->any_exact)
        append_with_true_colours(relay, bytes, length);
    else
        g_string_append_len(relay->pending, bytes, (gssize)length);
    if (synchronised)
        g_string_append(relay->pending, SYNC_END);

    if (relay->writer)
        return;
    if (!write_pending_output(relay))
        mark_terminal_lost(relay);
    else if (tty_writer_has_pending_output(relay))
        relay->writer = gsource_attach_with_callback(
            g_unix_fd_source_new(relay->descriptor, G_IO_OUT | G_IO_ERR | G_IO_HUP | G_IO_NVAL),
            g_main_context_get_thread_default(), G_SOURCE_FUNC(on_writable), relay);
}

void tty_writer_flush_with_timeout(TtyWriter *relay, int milliseconds)
{
    gint64 deadline = g_get_monotonic_time() + (gint64)milliseconds * 1000;
    while (!relay->lost && tty_writer_has_pending_output(relay)) {
        gint64 left = (deadline - g_get_monotonic_time()) / 1000;
        struct pollfd poller = {.fd = relay->descriptor, .events = POLLOUT};
        if (left <= 0 || poll(&poller, 1, (int)left) <= 0 || !write_pending_output(relay))
            return;
    }
}
