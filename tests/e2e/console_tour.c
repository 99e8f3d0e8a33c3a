/* console-tour - gantry, with a visitor that opens every page, form and plan, and presses every
 * key of their footers. It writes what it sees to the file $TOUR, as lines of JSON that
 * test_console_tour.py judges. With $TOUR_PAGES_ONLY it leaves out the table of actions.
 *
 * The linker wraps a few functions (meson.build). So the visitor waits for replies and never
 * for time, and whatever would change the cluster is counted instead of done. */
#include "backend/base/error.h"
#include "backend/wire/message.h"
#include "tui/app/action/background.h"
#include "tui/app/action/pending_action.h"
#include "tui/app/console_private.h"
#include "tui/app/frame.h"
#include "tui/app/page/list_page.h"
#include "tui/app/page/sections.h"
#include "tui/app/panes.h"
#include "tui/screen/private.h"
#include "tui/screen/text.h"
#include "tui/view/views.h"

#include <stdio.h>

enum { ROWS_TRIED = 30, TABS_MAX = 16, COLUMNS_MAX = 512, BESIDE_FROM = 120 /* columns */ };

static Console *console;
static FILE *report;
static GHashTable *done;   /* what has been visited or pressed */
static GPtrArray *denials; /* the agents' refusals for lack of a role */
static bool waiting;       /* calls made now are the console's own polling */
static guint awaited;      /* calls that the visitor has caused, and that have no reply yet */
static guint effects;      /* calls, commands and terminals so far */

static void write_record(json_t *record)
{
    json_dumpf(record, report, JSON_COMPACT);
    fputc('\n', report);
    fflush(report);
    json_decref(record);
}

static bool is_first_time(const char *kind, const char *name)
{
    return g_hash_table_add(done, g_strjoin(" ", kind, name, NULL));
}

/* ---- wrapped functions ---- */

/* NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp) */
#define WRAP(function) __typeof__(function) __real_##function, __wrap_##function
WRAP(screen_open);
WRAP(rpc_call);
WRAP(background_command_start);
WRAP(console_open_terminal);
WRAP(console_open_shell_with_input);
WRAP(console_edit_settings);
WRAP(text_wrap);
WRAP(pager_add_line);

typedef struct {
    RpcReply reply;
    gpointer user;
} Call;

static void on_reply(const json_t *result, const GError *error, gpointer user)
{
    g_autofree Call *call = user;
    const bool was_waiting = waiting;

    if (denials && g_error_matches(error, WIRE_ERROR, WIRE_ERROR_NOT_ALLOWED))
        g_ptr_array_add(denials, g_strndup(error->message, 30));
    waiting = false;
    call->reply(result, error, call->user);
    waiting = was_waiting;
    awaited--;
}

static bool only_reads(const char *method, const json_t *params)
{
    if (wire_get_boolean(params, "plan", FALSE) || g_str_has_suffix(method, "plan"))
        return true;
    return wire_get_boolean(params, "dry_run", FALSE) || !wire_method_find(method)->audited;
}

gint64 __wrap_rpc_call(RpcClient *client, const char *method, json_t *params, guint deadline,
                       RpcReply reply, gpointer user)
{
    /* A terminal may cancel its call, which then has no reply. */
    const bool is_awaited =
        report && reply && !waiting && !text_is_any(method, "guest.console", "guest.shell");

    effects++;
    if (console && !only_reads(method, params))
        method = "tour.withheld";
    if (!is_awaited)
        return __real_rpc_call(client, method, params, deadline, reply, user);

    const Call call = {.reply = reply, .user = user};
    awaited++;
    return __real_rpc_call(client, method, params, deadline, on_reply,
                           g_memdup2(&call, sizeof call));
}

static bool may_run_command;

bool __wrap_background_command_start(Console *self, const BackgroundRun *run, GError **error)
{
    effects++;
    if (may_run_command)
        return __real_background_command_start(self, run, error);
    return wire_fail(error, WIRE_ERROR_CANCELLED, "withheld");
}

void __wrap_console_open_terminal(Console *self, const ModelObject *object, bool is_console)
{
    effects++;
}

void __wrap_console_open_shell_with_input(Console *self, const ModelNode *node,
                                          const char *command)
{
    effects++;
}

void __wrap_console_edit_settings(Console *self)
{
    effects++;
}

/* Reports a line that is too long, and looks like a row: it has columns, or lists a guest.
 * Three spaces only separate notes. */
static void check_prose(const char *line, int width)
{
    if (!report || !strstr(line, "  ") || text_display_width(line, true) <= width)
        return;
    if (is_first_time("prose", line) &&
        g_regex_match_simple("\\S( {2}| {4,})\\S.*  +\\S|^  +(vm|ct)/\\d", line, 0, 0))
        write_record(json_pack("{s:s}", "wrapped", line));
}

char **__wrap_text_wrap(const char *text, int width)
{
    SPLIT_EACH (line, text, "\n")
        check_prose(line, width);
    return __real_text_wrap(text, width);
}

/* The value after a label is meant to wrap, and the line of a TextTable never does. */
void __wrap_pager_add_line(Pager *pager, const char *text, const PagerStyle *look)
{
    if (!look->table && look->hang <= 1)
        check_prose(text, COLS - 4);
    __real_pager_add_line(pager, text, look);
}

static gboolean run_tour(gpointer unused);

Screen *__wrap_screen_open(const ScreenOptions *options, const ScreenEvents *events,
                           gpointer user, GError **error)
{
    console = user;
    g_idle_add(run_tour, NULL);
    return __real_screen_open(options, events, user, error);
}
/* NOLINTEND(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp) */

/* ---- looking ---- */

static void await_event(void)
{
    waiting = true;
    g_main_context_iteration(NULL, TRUE);
    waiting = false;
}

/* The console skips a frame while the terminal is still taking the last one. */
static void draw(void)
{
    for (;;) {
        const gint64 before = console->priv->last_frame;
        console_draw(console);
        if (console->priv->last_frame != before)
            return;
        await_event();
    }
}

/* A page asks when it is drawn, and may ask for more once it has rows. */
static void settle(void)
{
    draw();
    for (int round = 0; round < 2 && (awaited || console_get_opening_form(console)); round++) {
        while (awaited || console_get_opening_form(console))
            await_event();
        draw();
    }
}

/* Whether every node answers, or is known to be lost. */
static bool is_cluster_known(void)
{
    const Model *model = console_inventory(console);
    const GPtrArray *nodes = model_get_objects_of_kind(model, OBJECT_NODE);
    PTR_EACH (const ModelNode, node, nodes) {
        const bool answers = node->ready && node->connection == MODEL_CONNECTION_UP &&
                             !model_node_is_unresponsive(node);
        if (!answers && !model_find_node_lost_alarm(model, node))
            return false;
        if (node->cluster_size > (int)nodes->len)
            return false;
    }
    return true;
}

/* On a busy machine a node falls silent now and then, and its actions are refused meanwhile. */
static void await_cluster(void)
{
    while (!is_cluster_known())
        await_event();
}

static char *read_rows(int first)
{
    GString *text = g_string_new(NULL);
    for (int row = first; row < LINES; row++) {
        wchar_t signs[COLUMNS_MAX] = {0};
        mvwinnwstr(stdscr, row, 0, signs, COLS);
        for (const wchar_t *sign = signs; *sign; sign++)
            g_string_append_unichar(text, (gunichar)*sign);
        g_string_append_c(text, '\n');
    }
    return g_string_free(text, FALSE);
}

/* Covers the colours and the cursor too, but not the clock in the first row. */
static guint hash_screen(void)
{
    guint hash = (guint)(console->screen->cursor_row * COLS + console->screen->cursor_column);
    for (int row = 1; row < LINES; row++) {
        cchar_t cells[COLUMNS_MAX] = {0};
        mvwin_wchnstr(stdscr, row, 0, cells, COLS);
        for (int i = 0; i < COLS; i++)
            hash = (hash * 33 + (guint)cells[i].chars[0]) * 33 + (guint)cells[i].attr;
    }
    return hash;
}

static void record_screen(const char *kind, const char *place)
{
    settle();

    g_autofree char *text = read_rows(0);
    bool denied = false;
    PTR_EACH (const char, denial, denials)
        denied |= strstr(text, denial) != NULL;
    write_record(json_pack("{s:s,s:s,s:s,s:b,s:b}", kind, place, "screen", text, "view",
                           console_current_view(console)->class->name, "dialog",
                           console->overlays->len > 0, "denied", denied));
}

/* ---- keys ---- */

static GStrv read_hints(void)
{
    console_hide_message(console);
    draw();

    g_autofree char *footer = read_rows(LINES - 1);
    return g_strsplit(g_strstrip(footer), "  ", -1);
}

/* Presses the keys of a hint such as "Enter open", "F10/Ctrl-S save" or "a d shut down" on the
 * screen just drawn. Returns false if it names none. */
static bool press_hint(const char *place, const char *hint)
{
    g_auto(GStrv) words = g_strsplit(hint, " ", 3);
    if (g_strv_length(words) < 2 || !*words[0])
        return false;

    Key key;
    words[0][1 + strcspn(words[0] + 1, "/")] = '\0';
    if (!key_parse_keystroke_name(words[0], &key))
        return false;
    if (g_str_has_prefix(hint, "Up/Down")) /* a list opens at its top */
        key = K_DOWN;
    if (key == 'a' && strlen(words[1]) == 1) {
        console_handle_key(console, key);
        draw();
        key = (Key)*words[1];
    }

    const guint screen_before = hash_screen(), effects_before = effects;
    console_handle_key(console, key);
    bool works = effects != effects_before;
    draw();
    works |= hash_screen() != screen_before;
    write_record(json_pack("{s:s,s:s,s:b}", "key", hint, "place", place, "works", works));
    return true;
}

static void close_dialogs(void)
{
    while (awaited)
        await_event();

    if (panes_have_focus(console))
        console_handle_key(console, K_CTRL(']'));

    const bool had_dialog = console->overlays->len > 0;
    while (console->overlays->len)
        console_remove_overlay(console, console_top_overlay(console));
    if (console->filtering ||
        (!had_dialog && console->screen->cursor_row >= 0)) /* a pager's search */
        console_handle_key(console, K_ESC);

    console->screen->cursor_row = -1;
    console_discard_draft(console);
    console_hide_message(console);
}

/* Returns false if the view has been closed. */
static bool return_to(View view)
{
    close_dialogs();
    while (console->view_count > 1 && console_current_view(console)->self != view.self)
        console_go_back(console);
    if (view.class->top)
        console_open_view(console, view.class, NULL);
    if (console_current_view(console)->class != view.class)
        return false;

    Table *table = console_current_table(console);
    if (table)
        table_clear_marks(table);
    return true;
}

static void open_section_view(const ViewClass *class)
{
    (void)return_to((View){.class = class});
    await_cluster();
}

/* ---- pages ---- */

static void visit_page(const char *place);

/* Records where a key or an action has led, and visits a page that has no tab of its own. */
static void follow(const char *kind, const char *place, View from)
{
    record_screen(kind, place);

    const ViewClass *class = console_current_view(console)->class;
    if (class == from.class || class->top || class->whole || console->overlays->len)
        return;
    if (is_first_time("view", class->name))
        visit_page(class->name);
}

static bool is_worth_pressing(const char *hint)
{
    if (text_is_any(hint, "q quit", "Esc back", "i tree",
                    "Enter go there")) /* each closes the page */
        return false;
    return !text_is_any(hint, ": search", "? help") || is_first_time("key", hint);
}

static void press_footer_keys(const char *place, View view)
{
    g_auto(GStrv) hints = read_hints();
    for (char **hint = hints; *hint; hint++) {
        if (!is_worth_pressing(*hint))
            continue;

        /* An earlier key may have moved the cursor. */
        g_auto(GStrv) present = read_hints();
        if (!g_strv_contains((const char *const *)present, *hint) || !press_hint(place, *hint))
            continue;

        g_autofree char *result = g_strdup_printf("%s: %s", place, *hint);
        follow("after", result, view);
        if (!return_to(view))
            return;
    }
}

/* Opens each of the page's actions on the first row that it applies to. */
static void open_row_actions(View view)
{
    Table *table = console_current_table(console);
    if (!table || !view.class->row_has)
        return;

    for (guint row = 0; row < MIN(MAX(table_filtered_count(table), 1), ROWS_TRIED); row++) {
        for (const Action *action = actions(); action->name; action++) {
            if (!view.class->row_has(view.self, action) ||
                !is_first_time("row action", action->name))
                continue;

            (void)view.class->handle_action(view.self, action);
            follow("action", action->name, view);
            if (!return_to(view))
                return;
        }
        table_move_cursor(table, TABLE_DOWN);
    }
    table_move_cursor(table, TABLE_FIRST);
}

static void visit_page(const char *place)
{
    const View view = *console_current_view(console);
    Table *table = console_current_table(console);
    if (table) /* another page may have opened this one with a filter */
        (void)table_set_filter(table, "", NULL);

    record_screen("page", place);
    open_row_actions(view);
    press_footer_keys(place, view);
}

/* Visits the current view, with each tab of its own. */
static void visit_view(const char *name)
{
    const View view = *console_current_view(console);
    ViewHeading heading = {0};

    (void)is_first_time("view", view.class->name);
    if (view.class->fill_heading)
        view.class->fill_heading(view.self, &heading);
    if (!heading.tabs || !view.class->open_tab) {
        visit_page(name);
        return;
    }

    for (guint tab = 0; heading.tabs[tab]; tab++) {
        g_autofree char *place = g_strdup_printf("%s/%s", name, heading.tabs[tab]);
        view.class->open_tab(view.self, tab);
        visit_page(place);
        if (!return_to(view))
            return;
    }
}

/* Shows each tab of the object beside the tree, which keeps the keyboard. */
static void visit_beside_tree(const char *name)
{
    if (COLS < BESIDE_FROM)
        return;

    console_handle_key(console, 'i');
    for (int i = 0; i < TABS_MAX; i++) {
        console_handle_key(console, K_RIGHT);
        g_autofree char *place = g_strdup_printf("%s/%s", name, console->object_tab);
        if (is_first_time("beside", place))
            record_screen("page", place);
    }
}

/* Goes by Tab, so that it meets exactly the tabs that the user is offered. */
static void visit_section(Section section)
{
    open_section_view(section_first_view(section));
    for (int i = 0; i < TABS_MAX; i++) {
        const ViewClass *class = console_current_view(console)->class;
        if (!is_first_time("view", class->name))
            return;

        visit_view(class->name);
        open_section_view(class);
        frame_cycle_tab(console, 1);
    }
}

/* Returns references to one object of each kind and state, since objects come and go. */
static GArray *choose_examples(void)
{
    static const ObjectKind kinds[] = {OBJECT_NODE, OBJECT_GUEST, OBJECT_STORAGE, OBJECT_LINK,
                                       OBJECT_TASK};
    g_autoptr(GPtrArray) examples = g_ptr_array_new();

    for (size_t i = 0; i < G_N_ELEMENTS(kinds); i++) {
        PTR_EACH (ModelObject, object,
                  model_get_objects_of_kind(console_inventory(console), kinds[i])) {
            const ModelGuest *guest = (const ModelGuest *)object;
            char variety[32] = "";
            if (kinds[i] == OBJECT_GUEST)
                g_snprintf(variety, sizeof variety, "%d %d", guest->kind, guest->state);
            if (kinds[i] == OBJECT_NODE)
                g_snprintf(variety, sizeof variety, "%d",
                           ((const ModelNode *)object)->connection);
            if (is_first_time(object_kind_name(kinds[i]), variety))
                g_ptr_array_add(examples, object);
        }
    }
    return inventory_refs_from_objects(examples);
}

static void visit_pages(const GArray *examples)
{
    const Model *model = console_inventory(console);
    ARRAY_EACH (const InventoryRef, example, examples) {
        const ModelObject *object = inventory_ref_resolve(example, model);
        if (!object || object->kind == OBJECT_LINK)
            continue;

        open_section_view(&view_tasks);
        if (object->kind == OBJECT_STORAGE)
            console_open_view_of_object(console, &view_object, object);
        else
            console_open_object(console, object);
        visit_view(example->id);
        if (console_current_view(console)->class == &view_object)
            visit_beside_tree(example->id);
    }

    for (Section section = 0; section < SECTION_COUNT; section++)
        visit_section(section);

    for (const SectionRow *row = section_list_all_ui_views(); row->view; row++) {
        write_record(json_pack("{s:s}", "known_view", row->view->name));
        const bool needs_no_row =
            row->view->top || (row->view->list && row->view->list->about_node);
        if (!needs_no_row || !view_is_permitted(row->view, console) ||
            !is_first_time("view", row->view->name))
            continue;

        open_section_view(&view_tasks);
        console_open_view(console, row->view, NULL);
        visit_view(row->view->name);
    }
}

/* ---- actions ---- */

/* Returns the first example that the action is available for, or NULL. */
static ModelObject *choose_target(const Action *action, const GArray *examples)
{
    const Model *model = console_inventory(console);
    g_autoptr(GPtrArray) objects = inventory_refs_resolve(examples, model);
    unsigned kinds = action->where;
    if (action->needs & RUN_ON_LINK)
        kinds = ON_LINK;
    else if (action->needs & RUN_ON_NODE && !(kinds & ON_GUEST))
        kinds = ON_NODE;

    PTR_EACH (ModelObject, object, objects) {
        if (!(kinds & 1u << object->kind))
            continue;

        g_autofree char *refusal = action_refusal(action, model, object, false);
        if (!refusal)
            return object;
    }
    return NULL;
}

static void open_action(const Action *action, const GArray *examples)
{
    open_section_view(&view_tasks);

    g_autoptr(GPtrArray) targets = object_to_array(choose_target(action, examples));
    console_dispatch_action(console, action, targets);
    settle();

    if (action->command == DO_MOVE && action->where & ON_GUEST && console->overlays->len) {
        console_handle_key(console, K_ENTER); /* the first target node */
        settle();
    }
}

/* A key may close the dialog, so each gets a new one. Dialogs of one kind share their keys. */
static void press_dialog_keys(const Action *action, const GArray *examples)
{
    g_auto(GStrv) hints = read_hints();
    g_autofree char *kind =
        g_strdup_printf("%p", (const void *)console_top_overlay(console)->class);

    for (char **hint = hints; *hint; hint++) {
        if (!is_first_time(kind, *hint))
            continue;

        open_action(action, examples);
        g_auto(GStrv) present = read_hints();
        if (g_strv_contains((const char *const *)present, *hint) &&
            press_hint(action->name, *hint))
            record_screen("after", action->name);
    }
}

static void open_actions(const GArray *examples)
{
    for (const Action *action = actions(); action->name; action++) {
        if (!action_operates_on_objects(action) && !action_opens_object(action))
            continue;

        open_action(action, examples);
        follow("action", action->name, (View){0});
        if (console->overlays->len)
            press_dialog_keys(action, examples);
    }
}

static bool is_command_working(void)
{
    g_auto(GStrv) hints = read_hints();
    return console->background && g_strv_contains((const char *const *)hints, "Ctrl-C give up");
}

/* A command makes this plan, and asks before it does anything. */
static void open_reboot_plan(const GArray *examples)
{
    const Action *action = action_find("node.reboot");
    await_cluster();
    if (!choose_target(action, examples))
        return;

    open_action(action, examples);
    may_run_command = true;
    console_handle_key(console, K_CTRL('s'));
    may_run_command = false;
    while (is_command_working())
        await_event();
    record_screen("action", "the plan of node.reboot");

    console_handle_key(console, K_ESC);
    while (console->background)
        await_event();
}

static gboolean run_tour(gpointer unused)
{
    report = fopen(g_getenv("TOUR"), "we");
    g_assert_nonnull(report);
    done = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
    denials = g_ptr_array_new_with_free_func(g_free);
    await_cluster();

    g_autoptr(GArray) examples = choose_examples();
    visit_pages(examples);
    if (!g_getenv("TOUR_PAGES_ONLY")) {
        open_actions(examples);
        open_reboot_plan(examples);
    }

    close_dialogs();
    fclose(g_steal_pointer(&report));
    g_hash_table_unref(done);
    g_clear_pointer(&denials, g_ptr_array_unref);
    g_main_loop_quit(console->priv->loop);
    return G_SOURCE_REMOVE;
}
