/* Translates ncurses key codes to Key values. */
#include "tui/screen/private.h"

#include <errno.h>
#include <limits.h>

/* Our own key codes. ncurses numbers terminfo's extended keys from KEY_MAX. */
enum { CURSES_PASTE_BEGIN = KEY_MAX + 2000, CURSES_PASTE_END, CURSES_MODIFIED };

static const struct {
    int curses;
    Key key;
    const char *sequences[2]; /* sent by terminals regardless of their terminfo entry */
} table[] = {
    {KEY_UP, K_UP, {"\033[A"}},
    {KEY_DOWN, K_DOWN, {"\033[B"}},
    {KEY_LEFT, K_LEFT, {"\033[D"}},
    {KEY_RIGHT, K_RIGHT, {"\033[C"}},
    {KEY_HOME, K_HOME, {"\033[H", "\033[1~"}},
    {KEY_END, K_END, {"\033[F", "\033[4~"}},
    {KEY_PPAGE, K_PAGE_UP, {"\033[5~"}},
    {KEY_NPAGE, K_PAGE_DOWN, {"\033[6~"}},
    {KEY_IC, K_INSERT},
    {KEY_DC, K_DELETE, {"\033[3~"}},
    {KEY_BTAB, K_BACK_TAB, {"\033[Z"}},
    {KEY_BACKSPACE, K_BACKSPACE},
    {KEY_ENTER, K_ENTER},
    {CURSES_PASTE_BEGIN, K_PASTE_BEGIN, {"\033[200~"}},
    {CURSES_PASTE_END, K_PASTE_END, {"\033[201~"}},
    {KEY_FIND, K_HOME},
    {KEY_SELECT, K_END},
};

enum { DOUBLE_CLICK = 300 * 1000 };

/* The modifiers of xterm's sequences, which carry their sum plus 1. */
enum { XTERM_SHIFT = 1, XTERM_ALT = 2, XTERM_CONTROL = 4, XTERM_MODIFIERS = 8 };

void screen_define_keys(void)
{
    for (size_t i = 0; i < G_N_ELEMENTS(table); i++)
        for (size_t j = 0; j < G_N_ELEMENTS(table[i].sequences) && table[i].sequences[j]; j++)
            (void)define_key(table[i].sequences[j], table[i].curses);

    /* xterm's sequences for the keys from K_UP to K_DELETE with Shift, Alt and Ctrl: the number
     * and the final character of CSI NUMBER ; MODIFIERS. */
    static const char *const keys[] = {"1A", "1B", "1D", "1C", "1H",
                                       "1F", "5~", "6~", "2~", "3~"};
    for (int i = 0; i < (int)G_N_ELEMENTS(keys); i++)
        for (int modifiers = 1; modifiers < XTERM_MODIFIERS; modifiers++) {
            char sequence[16];
            g_snprintf(sequence, sizeof sequence, "\033[%c;%d%c", keys[i][0], modifiers + 1,
                       keys[i][1]);
            (void)define_key(sequence, CURSES_MODIFIED + i * XTERM_MODIFIERS + modifiers);
        }
}

static Key translate_modified_key(int index)
{
    Key key = K_UP + index / XTERM_MODIFIERS;
    key |= index & XTERM_SHIFT ? KEY_SHIFT : 0;
    key |= index & XTERM_ALT ? KEY_ALT : 0;
    key |= index & XTERM_CONTROL ? KEY_CONTROL : 0;
    return key;
}

static bool read_mouse(Screen *screen)
{
    MEVENT event;
    if (getmouse(&event) != OK)
        return false;

    gint64 now = g_get_monotonic_time();
    ScreenMouse mouse = {event.y, event.x, MOUSE_PRESS};
    if (event.bstate & BUTTON4_PRESSED) {
        mouse.what = MOUSE_WHEEL_UP;
    } else if (event.bstate & BUTTON5_PRESSED) {
        mouse.what = MOUSE_WHEEL_DOWN;
    } else {
        if (now - screen->pressed < DOUBLE_CLICK && screen->mouse.row == mouse.row &&
            screen->mouse.column == mouse.column)
            mouse.what = MOUSE_DOUBLE;
        screen->pressed = now;
        /* On a slow link both clicks arrive together, and ncurses reports them as one key. */
        while (getmouse(&event) == OK)
            if (event.bstate & BUTTON1_PRESSED && event.y == mouse.row &&
                event.x == mouse.column)
                mouse.what = MOUSE_DOUBLE;
    }

    screen->mouse = mouse;
    return true;
}

static Key translate_curses_key_code(Screen *screen, int code)
{
    for (size_t i = 0; i < G_N_ELEMENTS(table); i++)
        if (table[i].curses == code)
            return table[i].key;

    if (code >= KEY_F(1) && code <= KEY_F(63))
        return K_F1 + code - KEY_F(1);
    if (code >= CURSES_MODIFIED)
        return translate_modified_key(code - CURSES_MODIFIED);
    if (code == KEY_MOUSE && read_mouse(screen))
        return K_MOUSE;
    return 0;
}

/* Returns the character that this byte completes, or 0. An invalid sequence is dropped, but not
 * the character that interrupts it. */
static Key decode_utf8(Screen *screen, char byte)
{
    wchar_t character = 0;
    if (mbrtowc(&character, &byte, 1, &screen->decoder) != (size_t)-1)
        return (Key)character;

    screen->decoder = (mbstate_t){0};
    if (mbrtowc(&character, &byte, 1, &screen->decoder) == (size_t)-1)
        screen->decoder = (mbstate_t){0};
    return (Key)character;
}

/* Reads one key. Returns 0 for a key that has no translation. */
static Key read_curses_key(Screen *screen)
{
    Key key;
    do {
        errno = 0;
        int code = wgetch(screen->pad);
        if (code == ERR) {
            screen->unreadable = errno == EIO;
            return KEY_NOTHING;
        }
        if (code == 0)
            return K_SPACE | KEY_CONTROL;

        key = code > UCHAR_MAX ? translate_curses_key_code(screen, code)
                               : decode_utf8(screen, (char)code);
    } while (!key && !mbsinit(&screen->decoder));

    return key == 8 ? K_BACKSPACE : key == '\n' ? K_ENTER : key;
}

Key screen_read_key(Screen *screen)
{
    Key key = screen->held;
    screen->held = 0;
    while (key == 0)
        key = read_curses_key(screen);
    if (key != K_ESC)
        return key;

    /* Esc followed immediately by a character is that character with Alt. */
    Key next = read_curses_key(screen);
    if (next > 32 && next < KEY_FIRST)
        return next | KEY_ALT;
    screen->held = next == KEY_NOTHING ? 0 : next;
    return K_ESC;
}

bool screen_get_mouse_event(const Screen *screen, ScreenMouse *out)
{
    *out = screen->mouse;
    return screen->mouse.row < screen_rows(screen);
}
