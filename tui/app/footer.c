/* The bottom line, which lists the currently available keys. */
#include "tui/app/frame.h"

#include "tui/app/action/pending_action.h"
#include "tui/app/console_private.h"
#include "tui/app/menus.h"
#include "tui/screen/text.h"
#include "tui/widget/dialog.h"

#include <string.h>

enum { MESSAGE_LINES = 6 };

/* Hints shown after a view's own keys, as far as they fit. The help lists the rest. */
static const struct {
    const char *label, *action;
    unsigned needs; /* if nonzero, show the hint only in one of these IN_* contexts */
} hints[] = {
    {.label = "open", .action = "open", .needs = IN_TABLE},
    {.label = "actions", .action = "menu"},
    {.label = "fold", .action = "fold"},
    {.label = "tree", .action = "switch", .needs = IN_OBJECT},
    {.label = "all problems", .action = "view.problems", .needs = IN_DASHBOARD},
    {.label = "new guest", .action = "guest.create", .needs = IN_CHARTS},
    {.label = "filter", .action = "filter"},
    {.label = "console", .action = "console"},
    {.label = "shell", .action = "shell"},
    {.label = "migrate", .action = "guest.migrate"},
    {.label = "back up", .action = "guest.backup"},
    {.label = "mark", .action = "mark"},
    {.label = "sort", .action = "sort"},
    {.label = "time span", .action = "span"},
};

/* Draws a key and its label. Returns FALSE if they do not fit. */
static bool draw_key_hint(ScreenLine *bar, int end, const char *key, const char *label)
{
    int needed = (int)g_utf8_strlen(key, -1) + 1 + (int)g_utf8_strlen(label, -1) + 2;
    if (bar->column + needed > end)
        return false;

    screen_line_append_printf(bar, ROLE_ACCENT, "%s", key);
    screen_line_append_printf(bar, ROLE_KEYS, " %s", label);
    bar->column += 2;
    return true;
}

static bool hints_contain_key(const char *const *own, const char *key)
{
    for (; own && *own; own += 2)
        if (strcmp(*own, key) == 0)
            return true;
    return false;
}

/* Whether the action can be run now on the guest under the cursor. */
static bool is_available_for_guest(Console *console, const Action *action,
                                   const ModelObject *guest)
{
    if (!action_applies_to(action, guest))
        return false;

    g_autofree char *refusal =
        action_refusal(action, console_inventory(console), guest, console->options->readonly);
    return !refusal;
}

/* Whether the cursor is on a guest in the Guests section. */
static bool is_on_listed_guest(Console *console)
{
    if (!(console_current_view(console)->class->where & IN_GUESTS))
        return false;
    return table_object_at_cursor(console_current_table(console)) != NULL;
}

static bool is_hint_useful(Console *console, const Action *action, unsigned where)
{
    if (!(action->where & where) || !console_offers_action(console, action))
        return false;
    if (action->command == DO_FORM && !console_current_view(console)->class->top)
        return false;
    if (where & IN_DASHBOARD && action->where == IN_TABLE)
        return false;
    if (action->where == IN_TABLE &&
        !table_command_is_useful(console_current_table(console), action->command))
        return false;
    if (action->command == DO_OPEN && !table_has_objects(console_current_table(console)))
        return false;
    if (action_opens_object(action) && !console_current_object(console))
        return false;
    if (action->command == DO_SPAN && where & (IN_GUESTS | IN_OBJECT))
        return g_strcmp0(console->object_tab, "Charts") == 0;
    if (action->command == DO_FOLD)
        return table_group_at_cursor(console_current_table(console)) != NULL;
    if (!is_on_listed_guest(console))
        return true;

    /* draw_guest_key_hints() has drawn these. */
    if (action->command == DO_MENU || action->command == DO_CONSOLE ||
        action->command == DO_MOVE)
        return false;
    return !(action->where & ON_GUEST) ||
           is_available_for_guest(console, action, console_current_object(console));
}

static void draw_context_key_hints(Console *console, ScreenLine *bar, int end)
{
    unsigned where = console_get_keybinding_context(console);
    const char *const *own = console_view_key_hints(console);
    /* Reserve room for the menu's hint, since the menu lists the keys that do not fit. */
    const char *menu = KEY_TEXT(console, action_find("menu"));
    int kept = hints_contain_key(own, menu) || action_find("menu")->where & where
                   ? (int)(strlen(menu) + strlen(" actions  "))
                   : 0;
    for (const char *const *each = own; each && *each; each += 2) {
        kept = g_str_equal(each[0], menu) ? 0 : kept;
        draw_key_hint(bar, end - kept, each[0], each[1]);
    }

    for (size_t i = 0; i < G_N_ELEMENTS(hints); i++) {
        const Action *action = action_find(hints[i].action);
        const char *key = KEY_TEXT(console, action);
        if (hints[i].needs && !(hints[i].needs & where))
            continue;

        const bool shown =
            *key && !hints_contain_key(own, key) && is_hint_useful(console, action, where);
        if (shown && !draw_key_hint(bar, end, key, hints[i].label))
            return;
        if (action->command == DO_MENU && where & IN_DASHBOARD)
            draw_key_hint(bar, end, "Tab", "panels");
    }
}

/* Draws what people do most with a guest, as far as its state and the user's role allow. */
static void draw_guest_key_hints(Console *console, ScreenLine *bar, int end,
                                 const ModelObject *guest)
{
    static const struct {
        const char *label, *action;
        bool of_application;
    } usual[] = {
        {.label = "log", .action = "guest.logs", .of_application = true},
        {.label = "update", .action = "guest.update", .of_application = true},
        {.label = "console", .action = "console"},
        {.label = "start", .action = "guest.start"},
        {.label = "resume", .action = "guest.resume"},
        {.label = "shut down", .action = "guest.shutdown"},
        {.label = "snapshot", .action = "guest.snapshot"},
        {.label = "migrate", .action = "guest.migrate"},
    };
    const char *menu = KEY_TEXT(console, action_find("menu"));
    const int reserved = (int)(strlen(menu) + strlen(" actions  "));

    for (size_t i = 0; i < G_N_ELEMENTS(usual); i++) {
        const Action *action = action_find(usual[i].action);
        if (usual[i].of_application && !((const ModelGuest *)guest)->image)
            continue;
        if (!is_available_for_guest(console, action, guest))
            continue;

        char keys[48];
        action_key_text(console->keys, action, keys, sizeof keys);
        if (!*keys && *menu && action->menu)
            g_snprintf(keys, sizeof keys, "%s %s", menu, action->menu);
        if (*keys)
            draw_key_hint(bar, end - reserved, keys, usual[i].label);
    }
    if (*menu)
        draw_key_hint(bar, end, menu, "actions");
}

static void draw_key_bar(Console *console, ScreenLine *bar, int columns)
{
    bool top = console_current_view(console)->class->top;
    const char *const last[][2] = {{"palette", "search"},
                                   {"help", "help"},
                                   {top ? "quit" : "back", top ? "quit" : "back"}};
    char keys[G_N_ELEMENTS(last)][32];
    int end = columns + 2;
    for (size_t i = 0; i < G_N_ELEMENTS(last); i++) {
        action_key_text(console->keys, action_find(last[i][0]), keys[i], sizeof keys[i]);
        if (console->installer && (i + 1 < G_N_ELEMENTS(last) || console->view_count == 1))
            *keys[i] = '\0';
        end -= (int)(strlen(keys[i]) + strlen(last[i][1])) + 3;
    }
    draw_blank_box(console->screen, (Box){bar->row, 0, 1, columns}, ROLE_KEYS);

    /* A guest's keys may take the room of the last hint. */
    if (is_on_listed_guest(console))
        draw_guest_key_hints(console, bar, end + (int)strlen("q quit  "),
                             console_current_object(console));
    draw_context_key_hints(console, bar, end);
    for (size_t i = 0; i < G_N_ELEMENTS(last); i++)
        if (*keys[i])
            draw_key_hint(bar, columns + 2, keys[i], last[i][1]);
}

static void draw_dialog_keys(Console *console, ScreenLine *bar, int columns)
{
    static const char *const usual[] = {"Esc", "cancel", NULL};
    Overlay *overlay = console_top_overlay(console);
    draw_blank_box(console->screen, (Box){bar->row, 0, 1, columns}, ROLE_KEYS);
    const char *remedy = console_get_shown_message(console).remedy_label;
    if (remedy)
        draw_key_hint(bar, columns + 1, "F2", remedy);

    const char *const *keys =
        overlay->class->key_hints ? overlay->class->key_hints(overlay) : usual;
    for (; keys && *keys; keys += 2)
        draw_key_hint(bar, columns + 1, keys[0], keys[1]);
}

static void draw_filter(Console *console, ScreenLine *bar, int columns)
{
    const char *note =
        console->priv->filter_error ? console->priv->filter_error : "Enter keep  Esc cancel";
    screen_line_append_printf(bar, ROLE_ACCENT, "/");
    int room = MAX(columns - bar->column - 2 - text_display_width(note, TRUE), 20);
    text_input_draw(&console->priv->filter, console->screen, bar->row, bar->column, room);
    bar->column += room + 1;
    screen_line_append_printf(bar, console->priv->filter_error ? ROLE_ERROR : ROLE_DIM, "%s",
                              note);
}

/* Draws the message so that its last line is at `row`. */
static void draw_message(Console *console, ShownMessage message, int row)
{
    int columns = screen_columns(console->screen);
    g_autofree char *text =
        message.remedy_label && message.role != ROLE_TEXT
            ? g_strdup_printf("%s  F2: %s", message.text, message.remedy_label)
            : g_strdup(message.text);
    g_auto(GStrv) lines = text_wrap(text, columns - 2);
    int count = (int)MIN(g_strv_length(lines), (guint)MESSAGE_LINES);
    if (!count)
        return;

    draw_blank_box(console->screen, (Box){row - count + 1, 0, count, columns}, ROLE_TEXT);
    (void)dialog_draw_error_text(console->screen, (Box){row - count + 1, 1, count, columns - 2},
                                 0, message.role, text);

    /* Show the key that opens earlier messages and their logs. */
    ScreenLine bar = {console->screen, row, columns - (int)strlen("M messages") - 2};
    const char *key = KEY_TEXT(console, action_find("view.messages"));
    if (*key && !console->overlays->len &&
        text_display_width(lines[count - 1], TRUE) + 3 < bar.column)
        draw_key_hint(&bar, columns + 1, key, "messages");
}

void footer_draw(Console *console)
{
    int row = screen_rows(console->screen) - 1, columns = screen_columns(console->screen);
    ScreenLine bar = {console->screen, row, 1};
    if (g_get_monotonic_time() > console->message_until &&
        !console_get_shown_message(console).remedy_label)
        console_hide_message(console);

    const ShownMessage message = console_get_shown_message(console);
    const PendingAction *opening = console_get_opening_form(console);
    if (console->overlays->len)
        draw_dialog_keys(console, &bar, columns);
    else if (console->filtering)
        draw_filter(console, &bar, columns);
    else if (opening && !message.text)
        draw_printf(console->screen, row, 1, columns - 2, ROLE_ACCENT,
                    "Waiting for %s. Esc cancels.", opening->node);
    else if (!message.text)
        draw_key_bar(console, &bar, columns);

    if (message.text)
        draw_message(
            console, message,
            row - (console->overlays->len ? !message.answers_dialog : console->filtering));
}
