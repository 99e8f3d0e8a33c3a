#include "backend/base/text.h"
#include "tui/screen/private.h"
#include "tui/screen/stop.h"

#include "backend/base/error.h"
#include "backend/base/io.h"
#include "backend/base/source.h"

#include <fcntl.h>
#include <glib-unix.h>
#include <langinfo.h>
#include <limits.h>
#include <locale.h>
#include <signal.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <unistd.h>

enum { ESCAPE_DELAY = 25, DRAIN = 300, FRAME_MAX = 8 << 20 };

static void on_terminal_lost(gpointer user)
{
    Screen *screen = user;
    if (screen->lost)
        return;
    screen->lost = true;
    if (screen->events.lost)
        screen->events.lost(screen->user);
}

static void on_output_drained(gpointer user)
{
    Screen *screen = user;
    if (screen->events.ready)
        screen->events.ready(screen->user);
}

/* Sends ncurses' output to the terminal in one piece. */
static void flush_curses_output(Screen *screen)
{
    int file = fileno(screen->paint);
    off_t size = lseek(file, 0, SEEK_CUR);
    if (size <= 0)
        return;

    g_autofree char *bytes = g_malloc((gsize)MIN(size, FRAME_MAX));
    ssize_t got = pread(file, bytes, (size_t)MIN(size, FRAME_MAX), 0);
    /* Rewind without truncating, so that the next frame reuses the file's pages. */
    if (lseek(file, 0, SEEK_SET) == 0 && got > 0)
        tty_writer_send_frame(screen->relay, bytes, (size_t)got);
}

static bool terminal_name_has_any_prefix(const Screen *screen, const char *const *prefixes)
{
    for (; *prefixes; prefixes++)
        if (g_str_has_prefix(screen->term, *prefixes))
            return true;
    return false;
}

/* Returns whether the terminal supports xterm modes that terminfo does not list. */
static bool supports_xterm_modes(const Screen *screen)
{
    static const char *const prefixes[] = {"xterm", "tmux",    "foot",    "alacritty",
                                           "kitty", "rxvt",    "wezterm", "konsole",
                                           "st-",   "contour", "ghostty", NULL};
    return terminal_name_has_any_prefix(screen, prefixes);
}

/* Without bracketed paste, pasted text would run as commands. */
static void set_bracketed_paste(Screen *screen, bool on)
{
    static const char *const others[] = {"screen", "putty", "vte", "gnome", NULL};
    if (supports_xterm_modes(screen) || terminal_name_has_any_prefix(screen, others))
        screen_write_raw_bytes(screen, on ? "\033[?2004h" : "\033[?2004l", 8);
}

/* Opens a separate file description, so that O_NONBLOCK does not affect the shell. */
static void open_terminal(Screen *screen)
{
    g_autofree char *name = g_strdup(ttyname(screen->output));
    int opened = name ? open(name, O_RDWR | O_NOCTTY | O_NONBLOCK | O_CLOEXEC) : -1;
    const char *input_name = ttyname(screen->input);
    if (opened >= 0) {
        if (g_strcmp0(name, input_name) == 0)
            screen->input = opened;
        screen->output = opened;
        screen->opened = true;
        return;
    }

    screen->before_flags = fcntl(screen->output, F_GETFL);
    if (screen->before_flags >= 0)
        (void)fcntl(screen->output, F_SETFL, screen->before_flags | O_NONBLOCK);
}

static void set_raw_mode(const Screen *screen)
{
    struct termios raw = screen->before;
    cfmakeraw(&raw);
    raw.c_cc[VMIN] = 1;
    raw.c_cc[VTIME] = 0;
    (void)tcsetattr(screen->output, TCSADRAIN, &raw);
}

/* Returns one dimension of the terminal. A serial line reports 0, so the environment variable
 * applies. */
static int choose_terminal_dimension(int reported, const char *variable, int max, int fallback)
{
    const char *text = g_getenv(variable);
    int size = reported == 0 && text ? (int)g_ascii_strtoll(text, NULL, 10) : reported;
    return size > 0 ? MIN(size, max) : fallback;
}

static void update_screen_size(Screen *screen)
{
    struct winsize size = {0};
    (void)ioctl(screen->output, TIOCGWINSZ, &size);
    int rows = choose_terminal_dimension(size.ws_row, "LINES", 1000, 24);
    int columns = choose_terminal_dimension(size.ws_col, "COLUMNS", 2000, 80);

    if (is_term_resized(rows, columns))
        (void)resizeterm(rows, columns);
    screen->too_small = rows < SCREEN_ROWS_MIN || columns < SCREEN_COLUMNS_MIN;
}

static void choose_colours(Screen *screen, const ScreenOptions *options)
{
    const char *no_color = g_getenv("NO_COLOR");
    if (options->no_color || (no_color && *no_color) || !has_colors())
        return;

    start_color();
    use_default_colors();

    const char *colorterm = g_getenv("COLORTERM");
    bool announced = text_is_any(colorterm, "truecolor", "24bit");
    screen->exact =
        COLORS >= 256 && (options->colours ? options->colours == SKIN_EXACT : announced);
    int colours = options->colours ? MIN(options->colours, COLORS) : COLORS;
    screen->colours = colours >= 256 ? 256 : colours >= 16 ? 16 : 8;
}

/* Role n uses colour pair n + 1; panes allocate the higher pairs. */
static ScreenStyle make_style(const Screen *screen, Role role, const SkinStyle *wanted)
{
    ScreenStyle style = {A_NORMAL, 0};
    unsigned attributes = wanted->attributes;
    /* Without colour, the selection must still stand out. */
    if (screen->colours == 0 && (role == ROLE_SELECTED || role == ROLE_MATCH))
        attributes |= SKIN_REVERSE;

    if (attributes & SKIN_BOLD)
        style.attributes |= A_BOLD;
    /* The Linux console draws dim text in a dark grey that is unreadable on black. */
    if (attributes & SKIN_DIM && !g_str_has_prefix(screen->term, "linux"))
        style.attributes |= A_DIM;
    if (attributes & SKIN_UNDERLINE)
        style.attributes |= A_UNDERLINE;
    if (attributes & SKIN_REVERSE)
        style.attributes |= A_REVERSE;
    if (screen->colours == 0)
        return style;

    int front = skin_nearest_colour(wanted->foreground, MAX(screen->colours, 16));
    int back = skin_nearest_colour(wanted->background, MAX(screen->colours, 16));
    if (screen->colours < 16) {
        /* An 8-colour terminal shows bright colours as bold. */
        if (front >= 8)
            style.attributes |= A_BOLD;
        front = front >= 8 ? front - 8 : front;
        back = back >= 8 ? back - 8 : back;
    }

    if (front < 0 && back < 0)
        return style;
    if (init_extended_pair((int)role + 1, front, back) == OK)
        style.pair = (int)role + 1;
    return style;
}

static bool uses_true_colour(const Skin *skin)
{
    for (int role = 0; role < ROLE_COUNT; role++)
        if (MAX(skin->styles[role].foreground, skin->styles[role].background) >= SKIN_EXACT)
            return true;
    return false;
}

static void apply_skin(Screen *screen)
{
    /* With 16 colours, most of a skin's RGB colours would map to the same grey. */
    g_autoptr(Skin) plain =
        screen->colours && screen->colours < 256 && uses_true_colour(screen->skin)
            ? skin_load_builtin("terminal")
            : NULL;
    for (int i = 0; i < 256; i++)
        tty_writer_map_colour_to_rgb(screen->relay, i, -1);
    for (int role = 0; role < ROLE_COUNT; role++) {
        const Skin *skin = plain ? plain : screen->skin;
        const SkinStyle style =
            screen->colours < 256 ? skin_get_basic_style(skin, (Role)role) : skin->styles[role];
        screen->styles[role] = make_style(screen, (Role)role, &style);

        const int colours[] = {style.foreground, style.background};
        for (size_t i = 0; screen->exact && i < G_N_ELEMENTS(colours); i++)
            if (colours[i] >= SKIN_EXACT)
                tty_writer_map_colour_to_rgb(
                    screen->relay, skin_nearest_colour(colours[i], 256), colours[i] & 0xFFFFFF);
    }
}

static gboolean on_input(gint descriptor, GIOCondition condition, gpointer user)
{
    Screen *screen = user;
    /* A closed terminal stays readable forever, but returns no data. */
    if (condition & (G_IO_HUP | G_IO_ERR | G_IO_NVAL))
        on_terminal_lost(screen);
    else
        screen->events.input(screen->user);

    if (screen->unreadable)
        on_terminal_lost(screen);
    return screen->lost ? G_SOURCE_REMOVE : G_SOURCE_CONTINUE;
}

static gboolean on_window_change(gpointer user)
{
    Screen *screen = user;
    update_screen_size(screen);
    screen_repaint(screen);
    screen->events.resized(screen->user);
    return G_SOURCE_CONTINUE;
}

/* Until its first return from shell mode, ncurses flushes after every cursor move, hundreds of
 * times per frame. So enter shell mode and return once. */
static void enable_curses_buffering(const Screen *screen)
{
    (void)endwin();
    (void)fflush(screen->paint);
    if (ftruncate(fileno(screen->paint), 0) == 0)
        (void)lseek(fileno(screen->paint), 0, SEEK_SET);
    (void)doupdate();
}

static bool start_curses(Screen *screen, GError **error)
{
    int memory = memfd_create("frame", MFD_CLOEXEC);
    int keys = fcntl(screen->input, F_DUPFD_CLOEXEC, 3);
    screen->paint = memory >= 0 ? fdopen(memory, "w") : NULL;
    screen->keys = keys >= 0 ? fdopen(keys, "r") : NULL;
    if (screen->paint && screen->keys)
        screen->curses = newterm(screen->term, screen->paint, screen->keys);
    if (!screen->curses)
        return wire_fail(error, WIRE_ERROR_UNAVAILABLE, "the terminal '%s' cannot be used",
                         screen->term);

    /* meta() lets wgetch() return all eight bits. The sequence that it emits is discarded. */
    (void)meta(stdscr, TRUE);
    enable_curses_buffering(screen);
    set_escdelay(ESCAPE_DELAY);
    nonl();
    (void)typeahead(-1);
    leaveok(stdscr, FALSE);
    idlok(stdscr, FALSE);

    screen->pad = newpad(1, 1);
    nodelay(screen->pad, TRUE);
    keypad(screen->pad, TRUE);
    screen_define_keys();
    (void)curs_set(0);
    return true;
}

static void read_font(Screen *screen)
{
    font_free(screen->font);
    screen->font = font_read(screen->output, screen->term);
    if (!screen->ascii)
        screen->glyphs = glyph_set_for_font(screen->font);
}

static bool init_terminal_and_curses(Screen *screen, const ScreenOptions *options,
                                     GError **error)
{
    static const TtyWriterEvents relay_events = {.drained = on_output_drained,
                                                 .lost = on_terminal_lost};

    if (!isatty(screen->input) || !isatty(screen->output))
        return wire_fail(error, WIRE_ERROR_UNAVAILABLE,
                         "the console needs a terminal; use --plain for text, or the commands "
                         "(gantry help)");
    if (!screen_check_term(screen->term, screen->output, error))
        return false;

    open_terminal(screen);
    read_font(screen);
    (void)tcgetattr(screen->output, &screen->before);
    set_raw_mode(screen);

    screen->relay =
        tty_writer_new(screen->output, supports_xterm_modes(screen), &relay_events, screen);
    if (!start_curses(screen, error))
        return false;

    choose_colours(screen, options);
    screen->skin = skin_load_builtin("terminal");
    screen_set_skin(screen, options->skin);
    update_screen_size(screen);
    set_bracketed_paste(screen, true);
    screen_set_mouse(screen, options->mouse);

    GSource *keys = g_unix_fd_source_new(screen->input, G_IO_IN | G_IO_HUP | G_IO_ERR);
    /* Handle keys before data from the nodes. */
    g_source_set_priority(keys, G_PRIORITY_HIGH);
    GMainContext *context = g_main_context_get_thread_default();
    screen->sources[0] =
        gsource_attach_with_callback(keys, context, G_SOURCE_FUNC(on_input), screen);
    screen->sources[1] = gsource_attach_with_callback(g_unix_signal_source_new(SIGWINCH),
                                                      context, on_window_change, screen);
    return true;
}

static void on_process_suspending(gpointer user)
{
    screen_suspend(user);
}

static void on_process_resumed(gpointer user)
{
    screen_resume(user);
}

/* The C locale, or one that is not installed, does not tell the terminal's charset. */
static void choose_charset(Screen *screen)
{
    static const char *const others[] = {"screen", "linux", NULL};
    (void)setlocale(LC_CTYPE, "");
    screen->ascii = strcmp(nl_langinfo(CODESET), "UTF-8") != 0;
    if (strcmp(nl_langinfo(CODESET), "ANSI_X3.4-1968") == 0 &&
        (supports_xterm_modes(screen) || terminal_name_has_any_prefix(screen, others)))
        (void)setlocale(LC_CTYPE, "C.UTF-8");
    screen->utf8 = strcmp(nl_langinfo(CODESET), "UTF-8") == 0;
}

Screen *screen_open(const ScreenOptions *options, const ScreenEvents *events, gpointer user,
                    GError **error)
{
    Screen *screen = g_new0(Screen, 1);
    const char *term = options->term ? options->term : g_getenv("TERM");
    screen->events = *events;
    screen->user = user;
    screen->input = options->input;
    screen->output = options->output;
    screen->term = g_strdup(term ? term : "");
    screen->cursor_row = -1;
    screen->before_flags = -1;

    choose_charset(screen);
    screen->ascii |= options->ascii;
    screen->glyphs = glyphs_ascii;

    if (!init_terminal_and_curses(screen, options, error)) {
        screen_close(screen);
        return NULL;
    }

    job_control_watch_signals(on_process_suspending, on_process_resumed, screen);
    return screen;
}

/* A terminal without an alternate screen keeps the last frame, so clear its last row for the
 * shell's next output. */
static void clear_last_row(void)
{
    if (tigetstr("rmcup"))
        return;
    (void)move(LINES - 1, 0);
    (void)clrtoeol();
    (void)refresh();
}

/* Restores the terminal to the state that the shell expects. */
void screen_suspend(Screen *screen)
{
    set_bracketed_paste(screen, false);
    (void)mousemask(0, NULL);
    (void)curs_set(1);
    clear_last_row();
    (void)endwin();

    flush_curses_output(screen);
    tty_writer_flush_with_timeout(screen->relay, DRAIN);
    /* Use TCSANOW, so that a terminal that does not read cannot block us. */
    (void)tcsetattr(screen->output, TCSANOW, &screen->before);
}

void screen_resume(Screen *screen)
{
    set_raw_mode(screen);
    set_bracketed_paste(screen, true);
    screen_set_mouse(screen, screen->mouse_wanted);
    (void)on_window_change(screen);
}

void screen_close(Screen *screen)
{
    if (!screen)
        return;

    for (size_t i = 0; i < G_N_ELEMENTS(screen->sources); i++)
        gsource_destroy_and_clear(&screen->sources[i]);
    job_control_unwatch_signals();

    if (screen->curses) {
        screen_suspend(screen);
        delwin(screen->pad);
        delscreen(screen->curses);
    }

    if (screen->relay) {
        tty_writer_free(screen->relay);
        (void)tcsetattr(screen->output, TCSANOW, &screen->before);
    }
    if (screen->before_flags >= 0)
        (void)fcntl(screen->output, F_SETFL, screen->before_flags);

    if (screen->paint)
        (void)fclose(screen->paint);
    if (screen->keys)
        (void)fclose(screen->keys);
    if (screen->opened)
        (void)close(screen->output);

    skin_free(screen->skin);
    font_free(screen->font);
    g_free(screen->term);
    g_free(screen);
}

int screen_rows(const Screen *screen)
{
    return LINES;
}

int screen_columns(const Screen *screen)
{
    return COLS;
}

bool screen_is_too_small(const Screen *screen)
{
    return screen->too_small;
}

bool screen_is_ascii(const Screen *screen)
{
    return screen->ascii;
}

bool screen_can_show_char(const Screen *screen, gunichar sign)
{
    return sign < 0x80 || (screen->utf8 && font_has_char(screen->font, sign));
}

const GlyphSet *screen_glyphs(const Screen *screen)
{
    return &screen->glyphs;
}

bool screen_is_utf8(const Screen *screen)
{
    return screen->utf8;
}

int screen_colour_count(const Screen *screen)
{
    return screen->exact ? SKIN_EXACT : screen->colours;
}

bool screen_begin_frame(Screen *screen)
{
    if (screen->lost || tty_writer_has_pending_output(screen->relay))
        return false;

    /* Empty cells have the text role's background. */
    cchar_t blank;
    int pair = screen->styles[ROLE_TEXT].pair;
    (void)setcchar(&blank, L" ", A_NORMAL, (short)MIN(pair, SHRT_MAX), &pair);
    wbkgrndset(stdscr, &blank);
    werase(stdscr);
    screen->cursor_row = -1;
    return true;
}

/* The kernel and daemons write over a machine's own console. Writing every cell again removes
 * their messages, without the flicker of clearing the screen. */
static void rewrite_linux_console(Screen *screen)
{
    enum { INTERVAL = 10 * G_USEC_PER_SEC };
    const gint64 now = g_get_monotonic_time();
    if (!g_str_has_prefix(screen->term, "linux") || now - screen->rewritten < INTERVAL)
        return;

    screen->rewritten = now;
    read_font(screen); /* console-setup may have loaded another one */

    /* A message has also moved the cursor: put it back where ncurses believes it is. mvcur()
     * would write to stdout, not to this screen. */
    g_autofree char *position =
        g_strdup_printf("\033[%d;%dH", getcury(curscr) + 1, getcurx(curscr) + 1);
    screen_write_raw_bytes(screen, position, strlen(position));
    (void)redrawwin(stdscr);
}

void screen_end_frame(Screen *screen)
{
    rewrite_linux_console(screen);

    bool shown = screen->cursor_row >= 0 && screen->cursor_row < LINES &&
                 screen->cursor_column >= 0 && screen->cursor_column < COLS;
    if (shown)
        wmove(stdscr, screen->cursor_row, screen->cursor_column);
    (void)curs_set(shown);
    wnoutrefresh(stdscr);
    doupdate();
    flush_curses_output(screen);
}

void screen_repaint(Screen *screen)
{
    clearok(curscr, TRUE);
}

void screen_set_skin(Screen *screen, const Skin *skin)
{
    if (skin) {
        Skin *copy = g_memdup2(skin, sizeof *skin);
        copy->name = g_strdup(skin->name);
        skin_free(screen->skin);
        screen->skin = copy;
    }

    apply_skin(screen);
    screen_repaint(screen);
}

void screen_set_mouse(Screen *screen, bool on)
{
    screen->mouse_wanted = on;
    (void)mouseinterval(0);
    (void)mousemask(on ? BUTTON1_PRESSED | BUTTON4_PRESSED | BUTTON5_PRESSED : 0, NULL);
}

void screen_write_raw_bytes(Screen *screen, const char *bytes, size_t length)
{
    (void)fflush(screen->paint);
    (void)io_write_all(fileno(screen->paint), bytes, length);
}
