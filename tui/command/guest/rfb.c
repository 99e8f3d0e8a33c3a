#include "tui/command/guest/rfb.h"

#include "backend/base/bytes.h"
#include "backend/base/error.h"
#include "backend/base/io.h"
#include "tui/command/guest/picture.h"

#include <errno.h>
#include <poll.h>
#include <string.h>
#include <unistd.h>

enum {
    SIDE_MAX = 8192,     /* pixels */
    FRAME_INTERVAL = 60, /* ms between two frames */
    POLL_INTERVAL = 250, /* ms between checks of the terminal's size */
    SHIFT = 0xffe1,
    CONTROL = 0xffe3,
    ALT = 0xffe9,
};

typedef struct {
    int screen, terminal;
    const RfbSize *size;
    gboolean true_colour;
    Picture picture;
    GStrv shown; /* the lines currently on the terminal */
    int columns; /* terminal width for which the lines in `shown` were rendered */
} Rfb;

/* ---- bytes ---- */

static gboolean skip_bytes(const Rfb *rfb, size_t length)
{
    char piece[4096];
    for (; length > 0; length -= MIN(length, sizeof piece))
        if (!io_read_all(rfb->screen, piece, MIN(length, sizeof piece)))
            return FALSE;
    return TRUE;
}

static guint read_be16(const guint8 *bytes)
{
    return (guint)bytes_get_be(bytes, 2);
}

/* ---- handshake ---- */

static gboolean resize_picture(Rfb *rfb, guint width, guint height)
{
    if (width < 1 || height < 1 || width > SIDE_MAX || height > SIDE_MAX)
        return FALSE;
    g_free(rfb->picture.pixels);
    rfb->picture = (Picture){(int)width, (int)height, g_new0(guint32, (size_t)width * height)};
    return TRUE;
}

/* The agent has already authenticated the user, so the VNC server requires no password. */
static gboolean do_handshake(Rfb *rfb)
{
    static const guint8 without_password = 1, shared = 1;

    guint8 version[12];
    if (!io_read_all(rfb->screen, version, sizeof version) ||
        memcmp(version, "RFB 003.", 8) != 0)
        return FALSE;
    if (!io_write_all(rfb->screen, "RFB 003.008\n", sizeof version))
        return FALSE;

    guint8 count, kind;
    gboolean offered = FALSE;
    if (!io_read_all(rfb->screen, &count, 1))
        return FALSE;
    for (guint i = 0; i < count; i++) {
        if (!io_read_all(rfb->screen, &kind, 1))
            return FALSE;
        offered |= kind == without_password;
    }
    if (!offered)
        return FALSE;

    guint8 result[4];
    if (!io_write_all(rfb->screen, &without_password, 1))
        return FALSE;
    if (!io_read_all(rfb->screen, result, sizeof result) || bytes_get_be(result, 4) != 0)
        return FALSE;

    guint8 start[24];
    if (!io_write_all(rfb->screen, &shared, 1))
        return FALSE;
    if (!io_read_all(rfb->screen, start, sizeof start))
        return FALSE;
    if (!skip_bytes(rfb, MIN(bytes_get_be(start + 20, 4), 65536)))
        return FALSE;
    return resize_picture(rfb, read_be16(start), read_be16(start + 2));
}

/* Requests 32-bit pixels with blue in the first byte, and the encodings Raw and DesktopSize. */
static gboolean set_pixel_format(const Rfb *rfb)
{
    static const guint8 format[] = {0, 0,   0, 0,   32, 24, 0, 1, 0, 255,
                                    0, 255, 0, 255, 16, 8,  0, 0, 0, 0};
    static const guint8 encodings[] = {2, 0, 0, 2, 0, 0, 0, 0, 0xff, 0xff, 0xff, 0x21};
    return io_write_all(rfb->screen, format, sizeof format) &&
           io_write_all(rfb->screen, encodings, sizeof encodings);
}

static gboolean request_framebuffer_update(const Rfb *rfb, gboolean incremental)
{
    guint8 request[10] = {3, incremental ? 1 : 0};
    bytes_put_be(request + 6, 2, (guint)rfb->picture.width);
    bytes_put_be(request + 8, 2, (guint)rfb->picture.height);
    return io_write_all(rfb->screen, request, sizeof request);
}

/* ---- framebuffer updates ---- */

static gboolean receive_pixels(const Rfb *rfb, guint x, guint y, guint width, guint height)
{
    const Picture *picture = &rfb->picture;
    if (x + width > (guint)picture->width || y + height > (guint)picture->height)
        return FALSE;

    for (guint row = y; row < y + height; row++) {
        guint32 *line = picture->pixels + (size_t)row * (size_t)picture->width + x;
        if (!io_read_all(rfb->screen, line, width * sizeof *line))
            return FALSE;
        for (guint i = 0; i < width; i++)
            line[i] = GUINT32_FROM_LE(line[i]) & 0xffffff;
    }
    return TRUE;
}

static gboolean receive_framebuffer_update(Rfb *rfb, gboolean *resized)
{
    guint8 head[3], part[12];
    if (!io_read_all(rfb->screen, head, sizeof head))
        return FALSE;

    for (guint i = read_be16(head + 1); i > 0; i--) {
        if (!io_read_all(rfb->screen, part, sizeof part))
            return FALSE;

        guint width = read_be16(part + 4), height = read_be16(part + 6);
        gint32 encoding = (gint32)bytes_get_be(part + 8, 4);
        *resized |= encoding == -223;

        gboolean ok = FALSE;
        if (encoding == -223)
            ok = resize_picture(rfb, width, height);
        else if (encoding == 0)
            ok = receive_pixels(rfb, read_be16(part), read_be16(part + 2), width, height);
        if (!ok)
            return FALSE;
    }
    return TRUE;
}

static gboolean terminal_was_resized(const Rfb *rfb)
{
    return rfb->shown &&
           (g_atomic_int_get(&rfb->size->rows) != (int)g_strv_length(rfb->shown) ||
            g_atomic_int_get(&rfb->size->columns) != rfb->columns);
}

/* Only the lines that have changed are written. */
static gboolean draw_framebuffer_to_terminal(Rfb *rfb)
{
    int rows = g_atomic_int_get(&rfb->size->rows);
    int columns = g_atomic_int_get(&rfb->size->columns);
    GStrv lines = picture_render_lines(&rfb->picture, rows, columns, rfb->true_colour);

    gboolean all =
        !rfb->shown || (int)g_strv_length(rfb->shown) != rows || rfb->columns != columns;
    g_autoptr(GString) text = g_string_new(all ? "\033[0m\033[?25l\033[2J" : NULL);
    for (int i = 0; lines[i]; i++)
        if (all || strcmp(lines[i], rfb->shown[i]) != 0)
            g_string_append_printf(text, "\033[%d;1H%s\033[0m\033[K", i + 1, lines[i]);

    g_strfreev(rfb->shown);
    rfb->shown = lines;
    rfb->columns = columns;
    return io_write_all(rfb->terminal, text->str, text->len);
}

static gboolean handle_server_message(Rfb *rfb)
{
    guint8 kind, head[7];
    gboolean resized = FALSE;
    if (!io_read_all(rfb->screen, &kind, 1))
        return FALSE;

    switch (kind) {
    case 0:
        if (!receive_framebuffer_update(rfb, &resized) || !draw_framebuffer_to_terminal(rfb))
            return FALSE;
        g_usleep((gulong)FRAME_INTERVAL * 1000);
        return request_framebuffer_update(rfb, !resized);
    case 2: /* a bell */
        return io_write_all(rfb->terminal, "\a", 1);
    case 3: /* the server's clipboard text */
        return io_read_all(rfb->screen, head, sizeof head) &&
               skip_bytes(rfb, bytes_get_be(head + 3, 4));
    default:
        return FALSE;
    }
}

/* ---- keys ---- */

static gboolean send_key_event(const Rfb *rfb, guint32 key, gboolean down)
{
    guint8 event[8] = {4, down};
    bytes_put_be(event + 4, 4, key);
    return io_write_all(rfb->screen, event, sizeof event);
}

static gboolean send_key_press_and_release(const Rfb *rfb, guint32 with, guint32 key)
{
    if (with && !send_key_event(rfb, with, TRUE))
        return FALSE;
    if (!send_key_event(rfb, key, TRUE))
        return FALSE;

    if (!send_key_event(rfb, key, FALSE))
        return FALSE;
    return !with || send_key_event(rfb, with, FALSE);
}

static gboolean send_char_as_keystroke(const Rfb *rfb, gunichar letter)
{
    static const char shifted[] = "~!@#$%^&*()_+{}|:\"<>?";
    if (letter == '\r' || letter == '\n')
        return send_key_press_and_release(rfb, 0, 0xff0d);
    if (letter == '\t')
        return send_key_press_and_release(rfb, 0, 0xff09);
    if (letter == 0x7f || letter == '\b')
        return send_key_press_and_release(rfb, 0, 0xff08);
    if (letter < ' ')
        return send_key_press_and_release(rfb, CONTROL, letter + 0x60);

    gboolean shift = letter < 0x7f &&
                     (g_ascii_isupper((char)letter) || strchr(shifted, (int)letter) != NULL);
    return send_key_press_and_release(rfb, shift ? SHIFT : 0,
                                      letter < 0x100 ? letter : 0x1000000 | letter);
}

/* The escape sequences that terminals send for special keys. */
static const struct {
    const char *bytes;
    guint32 key;
} sequences[] = {
    {"[A", 0xff52},   {"[B", 0xff54},   {"[C", 0xff53},   {"[D", 0xff51},   {"OA", 0xff52},
    {"OB", 0xff54},   {"OC", 0xff53},   {"OD", 0xff51},   {"[H", 0xff50},   {"[F", 0xff57},
    {"OH", 0xff50},   {"OF", 0xff57},   {"[1~", 0xff50},  {"[4~", 0xff57},  {"[2~", 0xff63},
    {"[3~", 0xffff},  {"[5~", 0xff55},  {"[6~", 0xff56},  {"OP", 0xffbe},   {"OQ", 0xffbf},
    {"OR", 0xffc0},   {"OS", 0xffc1},   {"[[A", 0xffbe},  {"[[B", 0xffbf},  {"[[C", 0xffc0},
    {"[[D", 0xffc1},  {"[[E", 0xffc2},  {"[11~", 0xffbe}, {"[12~", 0xffbf}, {"[13~", 0xffc0},
    {"[14~", 0xffc1}, {"[15~", 0xffc2}, {"[17~", 0xffc3}, {"[18~", 0xffc4}, {"[19~", 0xffc5},
    {"[20~", 0xffc6}, {"[21~", 0xffc7}, {"[23~", 0xffc8}, {"[24~", 0xffc9},
};

/* Sends a lone Escape, a special key, or Alt with a character. Returns the position after the
 * consumed input, or NULL on error. */
static const char *send_escape_sequence(const Rfb *rfb, const char *at)
{
    for (size_t i = 0; i < G_N_ELEMENTS(sequences); i++)
        if (g_str_has_prefix(at + 1, sequences[i].bytes))
            return send_key_press_and_release(rfb, 0, sequences[i].key)
                       ? at + 1 + strlen(sequences[i].bytes)
                       : NULL;
    if (at[1] > ' ' && at[1] < 0x7f)
        return send_key_press_and_release(rfb, ALT, (guint32)at[1]) ? at + 2 : NULL;
    return send_key_press_and_release(rfb, 0, 0xff1b) ? at + 1 : NULL;
}

static gboolean forward_typed_keys(const Rfb *rfb)
{
    char typed[256];
    ssize_t length = read(rfb->terminal, typed, sizeof typed - 1);
    if (length <= 0)
        return length < 0 && errno == EINTR;

    typed[length] = '\0';
    for (const char *at = typed; at && at < typed + length;) {
        gunichar letter = g_utf8_get_char_validated(at, typed + length - at);
        if (*at == '\033') {
            if (!(at = send_escape_sequence(rfb, at)))
                return FALSE;
            continue;
        }

        gboolean known = letter < 0x110000;
        if (known && *at && !send_char_as_keystroke(rfb, letter))
            return FALSE;
        at = known ? g_utf8_next_char(at) : at + 1;
    }
    return TRUE;
}

/* ---- main loop ---- */

gboolean rfb_run(int screen, int terminal, const RfbSize *size, gboolean true_colour,
                 GError **error)
{
    Rfb rfb = {
        .screen = screen, .terminal = terminal, .size = size, .true_colour = true_colour};
    gboolean begun =
        do_handshake(&rfb) && set_pixel_format(&rfb) && request_framebuffer_update(&rfb, FALSE);

    for (gboolean ok = begun; ok;) {
        struct pollfd ends[] = {{.fd = screen, .events = POLLIN},
                                {.fd = terminal, .events = POLLIN}};
        if (poll(ends, G_N_ELEMENTS(ends), POLL_INTERVAL) < 0)
            continue;
        if (terminal_was_resized(&rfb))
            ok = draw_framebuffer_to_terminal(&rfb);
        if (ok && ends[1].revents)
            ok = forward_typed_keys(&rfb);
        if (ok && ends[0].revents)
            ok = handle_server_message(&rfb);
    }

    g_strfreev(rfb.shown);
    g_free(rfb.picture.pixels);
    if (!begun)
        return wire_fail(error, WIRE_ERROR_FAILED,
                         "the VM's display does not speak the VNC protocol");
    return TRUE;
}
