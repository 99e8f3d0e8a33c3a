#include "backend/guest/lxc/terminal/pump.h"

#include "backend/base/io.h"
#include "backend/wire/values/frames.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <string.h>
#include <sys/ioctl.h>
#include <termios.h>
#include <unistd.h>

enum {
    BUFFER = 32768,
    LINE_MAX_BYTES = 64,
    DRAIN = 200 /* milliseconds */,
    END_OF_FILE = 4 /* VEOF, Ctrl-D */
};

typedef struct {
    char bytes[BUFFER];
    gsize begin, end;
} Buffer;

typedef struct {
    LxcPump *pump;
    Buffer in, out;     /* data going to the program, and data coming from it */
    gboolean in_ended;  /* the client will send no more */
    gboolean out_ended; /* the program will write no more */
    gboolean err_ended; /* nor to its standard error */
    gboolean gone;      /* the client no longer reads */
    gboolean eof_sent;  /* EOF was sent to the program's terminal */
    gboolean ended;     /* the program has exited */
    char line[LINE_MAX_BYTES];
    gsize line_length;
} PumpState;

void lxc_terminal_set_size(int terminal, int rows, int columns)
{
    if (rows < 1 || columns < 1 || rows > LXC_PUMP_SIZE_MAX || columns > LXC_PUMP_SIZE_MAX)
        return;
    struct winsize size = {.ws_row = (unsigned short)rows, .ws_col = (unsigned short)columns};
    (void)ioctl(terminal, TIOCSWINSZ, &size);
}

static gboolean is_empty(const Buffer *buffer)
{
    return buffer->begin == buffer->end;
}

/* Returns FALSE at end of file or on an error. */
static gboolean fill_buffer(int from, Buffer *buffer)
{
    ssize_t got = read(from, buffer->bytes, sizeof buffer->bytes);
    if (got < 0)
        return errno == EAGAIN || errno == EINTR;
    buffer->begin = 0;
    buffer->end = (gsize)got;
    return got > 0;
}

/* Appends at most half a buffer, so that both outputs get their turn. Returns FALSE at end of
 * file or on an error. */
static gboolean append_frame(int from, int descriptor, Buffer *buffer)
{
    if (is_empty(buffer))
        buffer->begin = buffer->end = 0;

    char *frame = buffer->bytes + buffer->end;
    const ssize_t got = read(from, frame + FRAME_HEADER_SIZE, BUFFER / 2 - FRAME_HEADER_SIZE);
    if (got <= 0)
        return got < 0 && (errno == EAGAIN || errno == EINTR);

    frame_write_header(frame, descriptor, (guint32)got);
    buffer->end += FRAME_HEADER_SIZE + (gsize)got;
    return TRUE;
}

static gboolean read_output(PumpState *state)
{
    if (state->pump->errors)
        return append_frame(state->pump->output, STDOUT_FILENO, &state->out);
    return fill_buffer(state->pump->output, &state->out);
}

/* Returns FALSE if the reader has gone. */
static gboolean drain_buffer(int to, Buffer *buffer)
{
    ssize_t put = write(to, buffer->bytes + buffer->begin, buffer->end - buffer->begin);
    if (put < 0)
        return errno == EAGAIN || errno == EINTR;
    buffer->begin += (gsize)put;
    return TRUE;
}

static void handle_terminal_resize_command(const PumpState *state)
{
    guint64 rows, columns;
    g_auto(GStrv) words = g_strsplit(state->line, " ", 4);
    if (g_strv_length(words) == 3 && strcmp(words[0], "resize") == 0 &&
        g_ascii_string_to_unsigned(words[1], 10, 1, LXC_PUMP_SIZE_MAX, &rows, NULL) &&
        g_ascii_string_to_unsigned(words[2], 10, 1, LXC_PUMP_SIZE_MAX, &columns, NULL))
        lxc_terminal_set_size(state->pump->input, (int)rows, (int)columns);
}

static void read_lines_from_control_fd(PumpState *state)
{
    char bytes[256];
    ssize_t got = read(state->pump->control, bytes, sizeof bytes);
    if (got == 0 || (got < 0 && errno != EAGAIN && errno != EINTR))
        state->pump->control = -1;

    for (ssize_t i = 0; i < got; i++) {
        if (bytes[i] == '\n') {
            state->line[MIN(state->line_length, sizeof state->line - 1)] = '\0';
            if (state->line_length < sizeof state->line)
                handle_terminal_resize_command(state);
            state->line_length = 0;
        } else if (state->line_length < sizeof state->line - 1) {
            state->line[state->line_length++] = bytes[i];
        } else {
            state->line_length = sizeof state->line; /* too long: discarded */
        }
    }
}

static void handle_input_eof(PumpState *state)
{
    LxcPump *pump = state->pump;
    if (pump->hang_up) {
        state->gone = TRUE;
    } else if (pump->input == pump->output) {
        if (!state->eof_sent)
            state->in = (Buffer){{END_OF_FILE}, .end = 1};
        state->eof_sent = TRUE;
    } else {
        io_close(&pump->input);
    }
}

enum { DATA, CONTROL, INPUT, OUTPUT, ERRORS, END, INTERRUPT, COUNT };

static int prepare_poll(const PumpState *state, struct pollfd *polled)
{
    const LxcPump *pump = state->pump;
    gboolean reads_data = !state->in_ended && is_empty(&state->in);
    polled[DATA] = (struct pollfd){
        pump->data, (short)((reads_data ? POLLIN : 0) | (is_empty(&state->out) ? 0 : POLLOUT)),
        0};
    polled[CONTROL] = (struct pollfd){pump->control, POLLIN, 0};
    polled[INPUT] = (struct pollfd){is_empty(&state->in) ? -1 : pump->input, POLLOUT, 0};
    polled[OUTPUT] = (struct pollfd){
        state->out_ended || !is_empty(&state->out) ? -1 : pump->output, POLLIN, 0};
    polled[ERRORS] = (struct pollfd){
        state->err_ended || !is_empty(&state->out) ? -1 : pump->errors, POLLIN, 0};
    polled[END] = (struct pollfd){state->ended ? -1 : pump->end, POLLIN, 0};
    polled[INTERRUPT] = (struct pollfd){pump->interrupt ? pump->interrupt : -1, POLLIN, 0};

    if (state->ended && is_empty(&state->out))
        return DRAIN; /* a leftover child may keep the other end open forever */
    if (!pump->deadline)
        return -1;
    gint64 left = (pump->deadline - g_get_monotonic_time()) / 1000 + 1;
    return (int)CLAMP(left, 0, 60000);
}

static void service_polled_fds(PumpState *state, const struct pollfd *polled)
{
    LxcPump *pump = state->pump;
    const short over = POLLERR | POLLHUP | POLLNVAL;
    if (polled[CONTROL].revents)
        read_lines_from_control_fd(state);

    if (polled[OUTPUT].revents && !read_output(state))
        state->out_ended = TRUE;
    if (polled[ERRORS].revents && !append_frame(pump->errors, STDERR_FILENO, &state->out))
        state->err_ended = TRUE;
    if ((polled[DATA].revents & POLLOUT) && !drain_buffer(pump->data, &state->out))
        state->gone = TRUE;

    if (polled[DATA].revents & POLLIN)
        state->in_ended = !fill_buffer(pump->data, &state->in);
    if (polled[DATA].revents & over && (state->in_ended || !(polled[DATA].revents & POLLIN)))
        state->gone = TRUE;
    if (polled[INPUT].revents && !drain_buffer(pump->input, &state->in)) {
        state->in.begin = state->in.end; /* the program no longer reads */
        state->in_ended = TRUE;
    }
    if (state->in_ended && is_empty(&state->in))
        handle_input_eof(state);

    if (polled[END].revents)
        state->ended = TRUE;
    if (polled[INTERRUPT].revents)
        state->gone = TRUE;
}

static LxcPumpEnd run_io_relay_loop(PumpState *state)
{
    for (;;) {
        struct pollfd polled[COUNT];
        int wait = prepare_poll(state, polled);
        int ready = poll(polled, COUNT, wait);
        if (ready > 0)
            service_polled_fds(state, polled);

        if (state->gone)
            return LXC_PUMP_PERSON;

        const gboolean has_all_output = (state->out_ended && state->err_ended) || ready == 0;
        if (is_empty(&state->out) && state->ended && has_all_output)
            return LXC_PUMP_PROGRAM;
        if (state->pump->deadline && g_get_monotonic_time() >= state->pump->deadline)
            return LXC_PUMP_LATE;
    }
}

LxcPumpEnd lxc_pump_relay_io(LxcPump *pump)
{
    g_autofree PumpState *state = g_new0(PumpState, 1);
    state->pump = pump;
    state->err_ended = !pump->errors;

    const int descriptors[] = {pump->data, pump->input, pump->output, pump->control,
                               pump->errors ? pump->errors : -1};
    int flags[G_N_ELEMENTS(descriptors)];
    for (gsize i = 0; i < G_N_ELEMENTS(descriptors); i++) {
        flags[i] = descriptors[i] >= 0 ? fcntl(descriptors[i], F_GETFL) : -1;
        if (flags[i] >= 0)
            (void)fcntl(descriptors[i], F_SETFL, flags[i] | O_NONBLOCK);
    }

    LxcPumpEnd end = run_io_relay_loop(state);

    /* Restore the flags: a console's terminal is shared with its monitor and later clients. In
     * reverse order, because a descriptor that is both input and output was already nonblocking
     * when its flags were read the second time. */
    for (gsize i = G_N_ELEMENTS(descriptors); i-- > 0;)
        if (flags[i] >= 0 && (i != 1 || pump->input >= 0))
            (void)fcntl(descriptors[i], F_SETFL, flags[i]);
    return end;
}
