/* The last line: the keys that work now. */
#include "tui/app/frame.h"

#include "tui/screen/text.h"

#include <string.h>

enum { MESSAGE_LINES = 6 };

/* Writes a piece of a line and moves on. */
static void piece(Console *console, int row, int *column, Role role, const char *text)
{
    *column += draw_text(console->screen, row, *column,
                         screen_columns(console->screen) - *column, role, text);
}

/* What the line of keys offers; the rest is in help. */
static bool is_worth_a_place(const Action *action, unsigned where)
{
    /* The dashboard leads elsewhere; its table is small. */
    if (where & IN_DASHBOARD && (action->where == IN_TABLE || action->command == DO_SPAN ||
                                 action->command == DO_SHELL || action->command == DO_SYSLOG))
        return false;
    switch (action->command) {
    case DO_UP:
    case DO_DOWN:
    case DO_LEFT:
    case DO_RIGHT:
    case DO_PAGE_UP:
    case DO_PAGE_DOWN:
    case DO_FIRST:
    case DO_LAST:
    case DO_RANGE:
    case DO_MARK_ALL:
    case DO_UNMARK:
    case DO_REVERSE:
    case DO_REPAINT:
    case DO_HELP:
    case DO_QUIT:
    case DO_RETRY:
    case DO_PANE:
    case DO_VIEW:
        return false;
    case DO_FORM:
        return where & IN_TABLE;
    default:
        return true;
    }
}

static void key_hint(Console *console, int row, int *column, int end, const char *key,
                     const char *label)
{
    int needed = (int)g_utf8_strlen(key, -1) + 1 + (int)g_utf8_strlen(label, -1) + 2;
    if (*column + needed > end)
        return;
    piece(console, row, column, ROLE_ACCENT, key);
    piece(console, row, column, ROLE_KEYS, " ");
    piece(console, row, column, ROLE_KEYS, label);
    piece(console, row, column, ROLE_KEYS, "  ");
}

static void draw_keys(Console *console)
{
    char key[32];
    int row = screen_rows(console->screen) - 1, column = 1;
    int end = screen_columns(console->screen) - (int)strlen("? keys  q quit  ");
    unsigned where = console_where(console);
    const View *view = console_view(console);
    draw_fill(console->screen, (Box){row, 0, 1, screen_columns(console->screen)}, ROLE_KEYS);
    const char *const *own =
        view->class->keys_now ? view->class->keys_now(view->self) : view->class->keys;
    for (; own && *own; own += 2)
        key_hint(console, row, &column, end, own[0], own[1]);
    for (const Action *action = actions(); action->name; action++) {
        action_key_text(console->keys, action, key, sizeof key);
        if (!*key || !(action->where & where) || !is_worth_a_place(action, where))
            continue;
        if ((action->command == DO_BACK && console->view_count <= 1) ||
            (action->command == DO_OPEN && !(where & IN_TABLE)))
            continue;
        key_hint(console, row, &column, end, key, action->label);
    }
    int all = screen_columns(console->screen);
    action_key_text(console->keys, action_find("help"), key, sizeof key);
    key_hint(console, row, &column, all, key, "keys");
    action_key_text(console->keys, action_find("quit"), key, sizeof key);
    key_hint(console, row, &column, all, key, view->class->top ? "quit" : "back");
}

static void draw_dialog_keys(Console *console, Overlay *overlay)
{
    static const char *const usual[] = {"Esc", "cancel", NULL};
    int row = screen_rows(console->screen) - 1, columns = screen_columns(console->screen);
    int column = 1;
    draw_fill(console->screen, (Box){row, 0, 1, columns}, ROLE_KEYS);
    const char *const *keys = overlay->class->keys ? overlay->class->keys(overlay) : usual;
    for (; keys && *keys; keys += 2)
        key_hint(console, row, &column, columns + 1, keys[0], keys[1]);
}

static void draw_filter(Console *console)
{
    int row = screen_rows(console->screen) - 1, columns = screen_columns(console->screen);
    const char *note = console->filter_error ? console->filter_error : "Enter keep  Esc cancel";
    int column = 1;
    piece(console, row, &column, ROLE_ACCENT, "/");
    int room = MAX(columns - column - 2 - text_columns(note, TRUE), 20);
    input_draw(&console->filter, console->screen, row, column, room);
    column += room + 1;
    piece(console, row, &column, console->filter_error ? ROLE_ERROR : ROLE_DIM, note);
}

/* Its last line is at that row. */
static void draw_message(Console *console, int row)
{
    char key[32];
    int columns = screen_columns(console->screen);
    g_auto(GStrv) lines = text_wrap(console->message, columns - 2);
    int count = (int)MIN(g_strv_length(lines), (guint)MESSAGE_LINES);
    if (!count)
        return;
    draw_fill(console->screen, (Box){row - count + 1, 0, count, columns}, ROLE_TEXT);
    for (int i = 0; i < count; i++)
        draw_text(console->screen, row - count + 1 + i, 1, columns - 2, console->message_role,
                  lines[i]);
    /* The way to what was said before, and to the logs. */
    int column = columns - (int)strlen("M messages") - 2;
    action_key_text(console->keys, action_find("view.messages"), key, sizeof key);
    if (*key && !console->overlays->len && text_columns(lines[count - 1], TRUE) + 3 < column)
        key_hint(console, row, &column, columns + 1, key, "messages");
}

void footer_draw(Console *console)
{
    int row = screen_rows(console->screen) - 1;
    if (console->message && g_get_monotonic_time() > console->message_until)
        g_clear_pointer(&console->message, g_free);
    if (console->overlays->len)
        draw_dialog_keys(console, console->overlays->pdata[console->overlays->len - 1]);
    else if (console->filtering)
        draw_filter(console);
    else if (!console->message)
        draw_keys(console);
    if (console->message)
        draw_message(console, row - (console->overlays->len || console->filtering));
}
