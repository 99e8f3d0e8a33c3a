#include "backend/base/pump.h"

#include "backend/base/error.h"

#include <errno.h>
#include <glib-unix.h>
#include <poll.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

typedef struct {
    int from, to;
    size_t begin, end; /* offsets of the data in buffer that is not written yet */
    gboolean ended;    /* from has reached EOF */
    char buffer[PUMP_BUFFER];
} Direction;

static gboolean is_disconnect_errno(int number)
{
    return number == EPIPE || number == ECONNRESET || number == EIO;
}

/* Reads into the buffer and records EOF. Returns FALSE with error set if reading fails. */
static gboolean read_into_buffer(Direction *direction, GError **error)
{
    ssize_t got =
        read(direction->from, direction->buffer + direction->end, PUMP_BUFFER - direction->end);
    if (got > 0)
        direction->end += (size_t)got;
    else if (got == 0 || is_disconnect_errno(errno))
        direction->ended = TRUE;
    else if (errno != EAGAIN && errno != EINTR) {
        return wire_fail_errno(error, WIRE_ERROR_FAILED,
                               "cannot read from the relayed connection");
    }
    return TRUE;
}

static gboolean write_buffered_data(Direction *direction, GError **error)
{
    ssize_t put = write(direction->to, direction->buffer + direction->begin,
                        direction->end - direction->begin);
    if (put >= 0) {
        direction->begin += (size_t)put;
        if (direction->begin == direction->end)
            direction->begin = direction->end = 0;
        return TRUE;
    }

    if (errno == EAGAIN || errno == EINTR)
        return TRUE;
    if (!is_disconnect_errno(errno))
        wire_error_set_errno(error, WIRE_ERROR_FAILED,
                             "cannot write to the relayed connection");
    return FALSE;
}

static gboolean is_at_eof_and_flushed(const Direction *direction)
{
    return direction->ended && direction->begin == direction->end;
}

static void compact_buffer(Direction *direction)
{
    if (direction->begin > 0 && direction->end == PUMP_BUFFER) {
        memmove(direction->buffer, direction->buffer + direction->begin,
                direction->end - direction->begin);
        direction->end -= direction->begin;
        direction->begin = 0;
    }
}

gboolean pump_copy_both_ways(PumpEnd left, PumpEnd right, GError **error)
{
    g_autofree Direction *ways = g_new0(Direction, 2);
    ways[0].from = left.input;
    ways[0].to = right.output;
    ways[1].from = right.input;
    ways[1].to = left.output;

    for (size_t i = 0; i < 2; i++) {
        g_unix_set_fd_nonblocking(ways[i].from, TRUE, NULL);
        g_unix_set_fd_nonblocking(ways[i].to, TRUE, NULL);
    }

    g_autoptr(GError) problem = NULL;
    gboolean half = FALSE; /* `left` reached EOF, so `right` was shut down for writing */
    while (!is_at_eof_and_flushed(&ways[1])) {
        if (!half && is_at_eof_and_flushed(&ways[0])) {
            half = shutdown(right.output, SHUT_WR) == 0;
            if (!half)
                return TRUE; /* cannot half-close: right.output is closed or not a socket */
        }

        struct pollfd polls[4];
        for (size_t i = 0; i < 2; i++) {
            compact_buffer(&ways[i]);
            gboolean room = !ways[i].ended && ways[i].end < PUMP_BUFFER;
            gboolean full = ways[i].end > ways[i].begin;
            polls[2 * i] = (struct pollfd){room ? ways[i].from : -1, POLLIN, 0};
            polls[2 * i + 1] = (struct pollfd){full ? ways[i].to : -1, POLLOUT, 0};
        }
        /* left.input has reached EOF, so poll left.output to detect a hangup. */
        if (half)
            polls[3].fd = left.output;
        if (half && ways[1].end == ways[1].begin)
            polls[3].events = 0;

        if (poll(polls, 4, -1) < 0 && errno != EINTR)
            return wire_fail_errno(error, WIRE_ERROR_FAILED,
                                   "cannot poll the relayed connection");
        if (half && polls[3].revents & (POLLERR | POLLHUP | POLLNVAL))
            return TRUE;

        for (size_t i = 0; i < 2; i++) {
            if (polls[2 * i].revents && !read_into_buffer(&ways[i], error))
                return FALSE;
            if (!polls[2 * i + 1].revents || write_buffered_data(&ways[i], &problem))
                continue;
            if (problem)
                return wire_pass(error, &problem);
            if (i == 1)
                return TRUE;
            /* Endpoint `right` accepts no more data. Keep reading: it may have sent an error
             * message. */
            ways[0].begin = ways[0].end = 0;
            ways[0].ended = half = TRUE;
        }
    }
    return TRUE;
}
