#include "backend/base/each.h"
#include "backend/base/text.h"
#include "tui/app/action/command_line.h"
#include "tui/app/console_private.h"
#include "tui/app/frame.h"
#include "tui/app/menus.h"
#include "tui/app/migration/migrate.h"
#include "tui/app/page/list_page.h"
#include "tui/app/page/sections.h"
#include "tui/app/panes.h"
#include "tui/app/summary/history.h"
#include "tui/app/user_commands.h"
#include "tui/pane/terminal_view.h"
#include "tui/screen/stop.h"
#include "tui/screen/text.h"

#include <string.h>

enum { AT_ONCE = 300 /* ms */, COUNT_MAX = 999 };

/* Applies the filter after each key. Text that does not parse yet leaves the table as is. */
static void handle_filter_key(Console *console, Key key)
{
    Table *table = console_current_table(console);
    g_autoptr(GError) error = NULL;
    bool cancels = key == K_ESC || key == K_CTRL('c');

    console->priv->escaped_filter = cancels;
    if (table && cancels)
        (void)table_set_filter(table, console->priv->filter_before, NULL);
    if (!table || cancels || key == K_ENTER) {
        console->filtering = false;
        g_clear_pointer(&console->priv->filter_error, g_free);
    } else if (key == K_UP || key == K_DOWN) {
        table_move_cursor(table, key == K_UP ? TABLE_UP : TABLE_DOWN);
    } else if (text_input_handle_key(&console->priv->filter, key)) {
        g_clear_pointer(&console->priv->filter_error, g_free);
        if (table_set_filter(table, console->priv->filter.text->str, &error))
            table_select_named_by_filter(table);
        else
            console->priv->filter_error = g_strdup(error->message);
    }
}

/* Backs out one step at a time: the range, the filter, the marks, then the view. One Esc too
 * many after a filter does not leave a section, since the next keys are meant for it. */
static void clear_table_state_or_go_back(Console *console)
{
    Table *table = console_current_table(console);
    console->priv->escaped_filter |= table && *table_get_filter(table);
    if (table && table_back_out(table))
        return;

    if (!console->priv->escaped_filter || !console_current_view(console)->class->top)
        console_go_back(console);
}

static void on_quit_answer(const char *const *answers, gpointer user)
{
    Console *console = user;
    if (answers)
        g_main_loop_quit(console->priv->loop);
}

static void go_back_or_quit(Console *console)
{
    if (!console_current_view(console)->class->top) {
        console_go_back(console);
        return;
    }

    guint open = 0;
    PTR_EACH (const Panes, panes, console->priv->panes)
        open += panes_count_running(panes);
    if (console->pending == 0 && open == 0) {
        g_main_loop_quit(console->priv->loop);
        return;
    }

    const char *plural = open == 1 ? "" : "s";
    g_autofree char *text =
        open
            ? g_strdup_printf(
                  "%u console%s or shell%s will be closed; programs in a shell receive SIGHUP.",
                  open, plural, plural)
            : g_strdup("Some actions await a reply. They may still be carried out.");
    FormSetup form = {.title = "Leave",
                      .text = text,
                      .consent = "leave now",
                      .answer = on_quit_answer,
                      .user = console};
    console_push_overlay(console, form_new(&form));
}

static void cycle_skin(Console *console)
{
    const char *const *names = skin_names();
    guint at = 0;
    while (names[at] && g_strcmp0(names[at], console->skin) != 0)
        at++;
    const char *name = names[at] && names[at + 1] ? names[at + 1] : names[0];

    g_autoptr(Skin) skin = skin_load_builtin(name);
    screen_set_skin(console->screen, skin);
    text_replace_with_copy(&console->skin, name);
    ui_state_set(console->state, "skin", name);
    console_notify(console, ROLE_TEXT, "skin: %s", name);
}

static void cycle_chart_style(Console *console)
{
    ChartStyle style = chart_nearest_supported_style(console->screen, console->charts);
    do
        style = (ChartStyle)((style + 1) % CHART_STYLES);
    while (chart_nearest_supported_style(console->screen, style) != style);
    console->charts = style;
    ui_state_set(console->state, "charts", chart_style_name(console->charts));
    console_notify(console, ROLE_TEXT, "charts: %s", chart_style_name(console->charts));
}

/* Runs an action that opens a view or console for one object. */
static void open_view_for_action(Console *console, const Action *action,
                                 const ModelObject *object)
{
    g_autofree char *refusal =
        action_refusal(action, console_inventory(console), object, console->options->readonly);
    if (refusal) {
        console_show_refusal(console, action,
                             model_object_display_name(console_inventory(console), object),
                             refusal);
        return;
    }

    switch (action->command) {
    case DO_OPEN:
        /* A view without a table may already show this object; do not open it a second time. */
        if (action->params)
            console_open_tab(console, object, action->params);
        else if (console_current_view(console)->class->where & IN_GUESTS)
            console_open_tab(console, object, "");
        else if (table_has_objects(console_current_table(console)) ||
                 console_current_object(console) != object)
            console_open_object(console, object);
        break;
    case DO_DEFINITION:
        console_open_view_of_object(console, view_registry_get()->definition, object);
        break;
    case DO_UNSAVED:
        console_open_view_of_object(console, view_registry_get()->unsaved, object);
        break;
    case DO_SYSLOG:
        console_open_view_of_object(console, view_registry_get()->node_log, object);
        break;
    case DO_CONSOLE:
    case DO_SHELL:
        if (action->params)
            console_open_shell_with_input(console, (const ModelNode *)object, action->params);
        else
            console_open_terminal(console, object, action->command == DO_CONSOLE);
        break;
    default:
        break;
    }
}

/* Opens a view. One that is not top-level gets the selected object as its subject. */
static void open_view(Console *console, const ViewClass *class)
{
    g_autoptr(GPtrArray) targets = console_selected_objects(console);
    if (class)
        console_open_view_of_object(console, class,
                                    class->top || !targets->len ? NULL : targets->pdata[0]);
}

/* Copies to the clipboard the dialog's text, else the status line's error, else the selected
 * row's text. */
static void copy_to_clipboard(Console *console)
{
    const View *view = console_current_view(console);
    Overlay *top = console_top_overlay(console);
    g_autoptr(GPtrArray) targets = console_selected_objects(console);

    g_autofree char *text =
        top && top->class->text_to_copy ? top->class->text_to_copy(top) : NULL;
    const ShownMessage message = console_get_shown_message(console);
    if (!text && message.role != ROLE_TEXT)
        text = g_strdup(message.text);
    if (!text && !top && view->class->text_to_copy)
        text = view->class->text_to_copy(view->self);
    if (!text && !top && targets->len)
        text = console_text_to_copy(console_inventory(console), targets->pdata[0]);

    if (!text || g_strcmp0(g_getenv("TERM"), "linux") == 0) {
        console_notify(console, ROLE_TEXT,
                       text ? "The Linux console has no clipboard"
                            : "There is nothing to copy here");
        return;
    }

    g_autofree char *clean = text_sanitize(text),
                    *sequence = terminal_clipboard_sequence(clean);
    screen_write_raw_bytes(console->screen, sequence, strlen(sequence));
    /* Do not echo text copied from a dialog: it may be a secret, which the message list would
     * keep. */
    console_notify(console, ROLE_TEXT, "Sent to the clipboard%s%s%s", top ? "" : ": ",
                   top ? "" : clean,
                   g_getenv("TMUX") ? " (tmux needs 'set -g set-clipboard on')" : "");
}

static void run_targetless_action(Console *console, const Action *action)
{
    static void (*const handlers[])(Console *) = {
        [DO_BACK] = clear_table_state_or_go_back,
        [DO_QUIT] = go_back_or_quit,
        [DO_PALETTE] = console_open_palette,
        [DO_MENU] = console_open_action_menu,
        [DO_PANE] = console_open_pane_menu,
        [DO_COPY] = copy_to_clipboard,
        [DO_CHARTS] = cycle_chart_style,
        [DO_OWN_SETTINGS] = console_edit_settings,
        [DO_SKIN] = cycle_skin,
    };

    Table *table = console_current_table(console);
    switch (action->command) {
    case DO_HELP:
        console_open_view(console, view_registry_get()->help, NULL);
        return;
    case DO_VIEW:
        open_view(console, view_class_find(action->params));
        return;
    case DO_COLUMN_SET:
        if (action->params && !(console_get_keybinding_context(console) & IN_GUESTS))
            open_view(console, view_class_find("guests"));
        if (console_get_keybinding_context(console) & IN_GUESTS)
            (void)console_current_view(console)->class->handle_action(
                console_current_view(console)->self, action);
        return;
    case DO_FOLD:
        if (table)
            (void)table_toggle_fold(table);
        return;
    case DO_SWITCH:
        if (console_current_view(console)->class->handle_action)
            (void)console_current_view(console)->class->handle_action(
                console_current_view(console)->self, action);
        return;
    case DO_REPAINT:
        screen_repaint(console->screen);
        return;
    case DO_RETRY:
        cluster_retry_connections(console_current_cluster(console));
        console_notify(console, ROLE_TEXT, "reconnecting to all lost nodes");
        return;
    case DO_MOUSE:
        console->mouse = !console->mouse;
        screen_set_mouse(console->screen, console->mouse);
        console_notify(console, ROLE_TEXT, "mouse: %s", console->mouse ? "on" : "off");
        return;
    case DO_SPAN:
        console->span = (console->span + 1) % CONSOLE_SPANS;
        console_notify(console, ROLE_TEXT, "Charts: up to the last %s",
                       chart_history_span_name(console->span));
        return;
    default:
        if (action->command < G_N_ELEMENTS(handlers) && handlers[action->command])
            handlers[action->command](console);
        else if (table)
            console_run_table_command(console, table, action->command);
    }
}

void console_run_action(Console *console, const Action *action, GPtrArray *targets)
{
    if (action->command == DO_MOVE)
        console_begin_migration(console, action, targets);
    else if (action->command != DO_NONE)
        console_open_action_form(console, action, targets, NULL, false);
    else if (targets->len)
        console_run_action_with_params(console, action, targets, NULL);
}

static void run_on_guests_of_nodes(Console *console, const Action *action,
                                   const GPtrArray *nodes)
{
    g_autoptr(GPtrArray) guests = g_ptr_array_new();
    PTR_EACH (ModelGuest, guest,
              model_get_objects_of_kind(console_inventory(console), OBJECT_GUEST))
        PTR_EACH (const ModelObject, node, nodes)
            if (guest->base.node == node->node && guest->state != GUEST_STATE_TEMPLATE)
                g_ptr_array_add(guests, guest);

    if (guests->len)
        console_run_action(console, action_find(action->params), guests);
    else
        console_show_refusal(console, action, NULL, "it has none");
}

void keys_dispatch_action(Console *console, const Action *action, GPtrArray *targets)
{
    if (list_page_dispatch_action(console, action, targets))
        return;

    if (action_operates_on_objects(action))
        console_run_action(console, action, targets);
    else if (action->command == DO_GUESTS)
        run_on_guests_of_nodes(console, action, targets);
    else if (!action_opens_object(action))
        run_targetless_action(console, action);
    else if (targets->len)
        open_view_for_action(console, action, targets->pdata[0]);
}

/* Operations apply to the marked rows, if there are any. Actions that open something apply only
 * to the row at the cursor. */
static void run_on_selection(Console *console, const Action *action)
{
    g_autoptr(GPtrArray) targets = action_opens_object(action)
                                       ? object_to_array(console_current_object(console))
                                       : console_selected_objects(console);
    keys_dispatch_action(console, action, targets);
}

/* The wheel and a double click are mapped to keys, so they work wherever those keys do. */
static void simulate_key(Console *console, Key key, const char *action)
{
    const View *view = console_current_view(console);
    if (!view->class->handle_key || !view->class->handle_key(view->self, key))
        run_on_selection(console, action_find(action));
}

static void handle_mouse_event(Console *console)
{
    ScreenMouse mouse;
    const View *view = console_current_view(console);
    if (!screen_get_mouse_event(console->screen, &mouse))
        return;

    if (mouse.what == MOUSE_WHEEL_UP || mouse.what == MOUSE_WHEEL_DOWN) {
        bool up = mouse.what == MOUSE_WHEEL_UP;
        for (int i = 0; i < 3; i++)
            simulate_key(console, up ? K_UP : K_DOWN, up ? "up" : "down");
        return;
    }
    if (frame_handle_click(console, mouse.row, mouse.column))
        return;

    bool hit = view->class->handle_click &&
               view->class->handle_click(view->self, mouse.row, mouse.column);
    Table *table = console_current_table(console);
    hit = hit || (table && table_handle_click(table, mouse.row, mouse.column));
    if (hit && mouse.what == MOUSE_DOUBLE)
        simulate_key(console, K_ENTER, "open");
}

/* Pasted input is text: it goes to fields, and never triggers key bindings. */
static bool handle_pasted_key(Console *console, const View *view, Key key)
{
    if (key == K_PASTE_BEGIN || key == K_PASTE_END) {
        console->pasting = key == K_PASTE_BEGIN;
        console->priv->pasted_break = false;
        return true;
    }
    if (!console->pasting)
        return false;

    Overlay *top = console_top_overlay(console);
    if (top && top->class->takes_lines && key == K_ENTER)
        return false;
    if (top || console->filtering) {
        bool separates = console->priv->pasted_break && key > K_SPACE;
        console->priv->pasted_break = key == K_ENTER;
        if (separates)
            keys_handle_key(console, K_SPACE);
    }

    if (top)
        return !top->class->takes_text || key < 32 || key >= KEY_FIRST;
    if (console->filtering || (view->class->takes_text && view->class->takes_text(view->self)))
        return key < 32 || key >= KEY_FIRST;
    return true;
}

/* What is not drawn because the screen is too small can be left, but not acted on. */
static bool is_key_blocked_by_small_screen(Console *console, Key key)
{
    if (!console->screen || !screen_is_too_small(console->screen))
        return false;
    if (key == K_ESC || key == K_CTRL('c'))
        return false;
    return console_top_overlay(console) || console->filtering ||
           action_for_key(console->keys, key, IN_ANY) != action_find("quit");
}

/* Tells the user that a key which stops or changes something works only in the action menu. */
static void explain_menu_only_key(Console *console, Key key)
{
    g_autoptr(GPtrArray) targets = console_selected_objects(console);
    const char *menu = KEY_TEXT(console, action_find("menu"));
    if (*menu && targets->len && (key == '-' || key == K_DELETE || key == 'e')) {
        console_notify(console, ROLE_TEXT, "To %s it, press %s for its actions.",
                       key == 'e' ? "change" : "remove", menu);
        return;
    }

    for (const Action *action = actions(); *menu && targets->len && action->name; action++)
        if (action->menu && *action->menu == key &&
            action_applies_to(action, targets->pdata[0])) {
            console_notify(console, ROLE_TEXT, "To %s, press %s and then %s.", action->label,
                           menu, action->menu);
            return;
        }
}

/* Count prefixes: "5j" moves down five rows, although 5 alone opens a view. The view opens
 * without delay; if a motion key follows before the user can have seen it, the previous views
 * are restored and the motion is repeated that many times. */
static void add_digit_to_repeat_count(Console *console, Key key)
{
    CountPrefix *count = &console->count;
    gint64 now = g_get_monotonic_time();
    if (!g_ascii_isdigit(key) || console->view_count == CONSOLE_VIEWS_MAX)
        return;

    if (!count->number || now > count->until) {
        count->number = 0;
        memcpy(count->views, console->views, sizeof count->views);
        count->view_count = console->view_count;
    }
    count->number = MIN(count->number * 10 + (guint)(key - '0'), COUNT_MAX);
    count->until = now + (gint64)AT_ONCE * 1000;
}

static bool repeat_motion_key(Console *console, Key key)
{
    CountPrefix *count = &console->count;
    guint number = count->number;
    const Action *action = action_for_key(console->keys, key, IN_TABLE | IN_ANY);
    if (!number || !action || action->command == DO_VIEW)
        return false;
    count->number = 0;

    /* Only letter keys such as j and k treat the preceding digit as a repeat count: a user who
     * continues with an arrow key has seen, or expects, the view that the digit opened. */
    bool moves = key < KEY_FIRST && (action->command == DO_UP || action->command == DO_DOWN);
    if (!moves || g_get_monotonic_time() > count->until)
        return false;

    console_restore_views(console, count->views, count->view_count);
    while (number-- > 0)
        keys_handle_key(console, key);
    return true;
}

static bool is_copy_control_key(Console *console, Key key)
{
    if (key >= K_SPACE || !console->keys || console->pasting)
        return false;
    if (action_for_key(console->keys, key, IN_ANY) != action_find("copy"))
        return false;
    return console->overlays->len || !console_user_command_for_key(console, key);
}

bool console_offers_action(const Console *console, const Action *action)
{
    if (!console->installer)
        return true;
    return text_is_any(action->name, "up", "down", "left", "right", "page.up", "page.down",
                       "first", "last", "back", "quit", "repaint", "view.messages");
}

/* Where there is no list, the filter is the tree's, or else its text would act as keys. */
static bool begin_filter_of_tree(Console *console, Key key)
{
    const Action *filter = action_find("filter");
    if (action_for_key(console->keys, key, IN_TABLE) != filter)
        return false;
    if (!console_offers_action(console, filter))
        return false;

    console_open_tree(console);
    run_targetless_action(console, filter);
    return true;
}

void keys_handle_key(Console *console, Key key)
{
    const View *view = console_current_view(console);
    if (panes_have_focus(console)) {
        if (key == K_PASTE_BEGIN || key == K_PASTE_END)
            console->pasting = key == K_PASTE_BEGIN;
        (void)view->class->handle_key(view->self, key);
        return;
    }

    /* If copy is bound to a control key, it also works in dialogs, and is handled before the
     * status message is cleared. */
    if (is_copy_control_key(console, key)) {
        copy_to_clipboard(console);
        console_show_message_in_dialog(console);
        return;
    }

    console_hide_message(console);
    if (key != K_ESC && key != K_BACKSPACE)
        console->priv->escaped_filter = false;
    if (console_handle_suggested_fix_key(console, key))
        return;
    if (console->pasting && key == K_TAB && (console->overlays->len || console->filtering))
        key = K_SPACE;
    if (console_buffer_key_while_form_opens(console, key) ||
        handle_pasted_key(console, view, key))
        return;

    g_clear_pointer(&console->field_search, g_free);
    if (key == K_CTRL('z')) {
        job_control_suspend_own_group();
        return;
    }

    if (is_key_blocked_by_small_screen(console, key))
        return;

    Overlay *overlay = console_top_overlay(console);
    if (overlay) {
        overlay->pasted = console->pasting;
        if (!overlay->class->handle_key(overlay, key))
            console_remove_overlay(console, overlay);
        return;
    }
    if (console->filtering) {
        handle_filter_key(console, key);
        return;
    }

    if (repeat_motion_key(console, key) ||
        (view->class->handle_key && view->class->handle_key(view->self, key)))
        return;
    if (key == K_MOUSE) {
        handle_mouse_event(console);
        return;
    }

    const ConsoleCommand *own = console_user_command_for_key(console, key);
    if (own) {
        g_autoptr(GPtrArray) targets = console_selected_objects(console);
        console_user_command_run(console, own, targets);
        return;
    }

    const Action *action =
        action_for_key(console->keys, key, console_get_keybinding_context(console));
    if (action && !console_offers_action(console, action))
        return;
    if (action && action->command == DO_VIEW)
        add_digit_to_repeat_count(console, key);
    if (action)
        run_on_selection(console, action);
    else if (key == K_TAB || key == K_BACK_TAB)
        frame_cycle_tab(console, key == K_TAB ? 1 : -1);
    else if (!begin_filter_of_tree(console, key))
        explain_menu_only_key(console, key);
}
