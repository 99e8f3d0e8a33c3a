#include "backend/base/each.h"
#include "backend/base/text.h"
#include "conf/installer/medium.h"
#include "tui/app/action/background.h"
#include "tui/app/action/command_line.h"
#include "tui/app/action/pending_action.h"
#include "tui/app/action/results.h"
#include "tui/app/console_private.h"
#include "tui/app/frame.h"
#include "tui/app/issue_list.h"
#include "tui/app/page/list_page.h"
#include "tui/app/page/sections.h"
#include "tui/app/panes.h"
#include "tui/app/setup.h"
#include "tui/app/shared_settings.h"

#include <glib-unix.h>
#include <signal.h>
#include <string.h>
#include <unistd.h>

enum { WARNINGS_MAX = 20 };

static void draw_too_small(Console *console)
{
    int columns = screen_columns(console->screen);
    draw_printf(console->screen, 0, 0, columns, ROLE_WARNING, "too small: %dx%d", columns,
                screen_rows(console->screen));
    draw_printf(console->screen, 1, 0, columns, ROLE_TEXT, "needs %dx%d", SCREEN_COLUMNS_MIN,
                SCREEN_ROWS_MIN);
    if (!console->overlays->len || console_current_view(console)->class->whole)
        return;

    draw_text(console->screen, 2, 0, columns, ROLE_TEXT, "a dialog is open: Esc closes it");
    draw_text(console->screen, 3, 0, columns, ROLE_TEXT, "enlarge the window to answer it");
}

void console_draw(Console *console)
{
    if (!console->screen || !console->view_count || !screen_begin_frame(console->screen))
        return;

    g_clear_handle_id(&console->priv->frame, g_source_remove);
    console->priv->last_frame = g_get_monotonic_time();

    const View *view = console_current_view(console);
    int rows = screen_rows(console->screen), columns = screen_columns(console->screen);
    bool full = view->class->is_fullscreen && view->class->is_fullscreen(view->self);
    bool too_small = screen_is_too_small(console->screen);
    if (too_small) {
        draw_too_small(console);
    } else if (full) {
        view->class->draw(view->self, console->screen, (Box){0, 0, rows, columns});
    } else if (view->class->whole) {
        health_draw(console);
        view->class->draw(view->self, console->screen, (Box){1, 0, rows - 1, columns});
    } else {
        health_draw(console);
        frame_draw_view(console, view);
        /* Dim the view under a dialog, to show that it takes no keys. */
        if (console->overlays->len)
            draw_set_box_style(console->screen, (Box){1, 0, rows - 2, columns}, ROLE_DIM);
        footer_draw(console);
    }

    const bool shows_dialogs = !too_small && !view->class->whole;
    for (guint i = 0; shows_dialogs && i < console->overlays->len; i++) {
        Overlay *overlay = console->overlays->pdata[i];
        overlay->class->draw(overlay, console->screen);
    }

    const ShownMessage message = console_get_shown_message(console);
    if (console->overlays->len && message.text && message.answers_dialog && shows_dialogs)
        footer_draw(console);

    screen_end_frame(console->screen);
}

const ConsoleHooks console_hooks = {.draw = console_draw,
                                    .handle_key = keys_handle_key,
                                    .dispatch_action = keys_dispatch_action,
                                    .run_command_line = command_line_run,
                                    .dispatch_for_node = list_page_dispatch_for_node};

static bool only_metrics_changed(ObjectKind kind, guint64 fields)
{
    const ModelField *field = model_fields_for_object_kind(kind);
    for (; fields && field->name; fields >>= 1, field++)
        if (fields & 1 && field->storage != STORE_FLOAT && field->storage != STORE_FIRST &&
            field->storage != STORE_DOUBLE)
            return false;
    return kind != OBJECT_TASK;
}

/* Changes of metrics wait for the next one-second frame, so that monitoring costs one frame per
 * second however many nodes send them. */
static void on_inventory_changed(ModelChange change, ModelObject *object, guint64 fields,
                                 gpointer user)
{
    Console *console = user;
    if (change != MODEL_CHANGED || !fields ||
        !only_metrics_changed((ObjectKind)object->kind, fields))
        console_queue_redraw(console);
    if (object->kind == OBJECT_TASK && change != MODEL_GONE)
        console_finish_action_on_task_end(console, (const ModelTask *)object);
}

/* Redraws at once when a node's inventory has loaded, because the user is waiting for it. */
static void on_cluster_changed(Cluster *cluster, guint node, gpointer user)
{
    Console *console = user;
    const ModelNode *changed = model_node_at(cluster_get_inventory_model(cluster), node);
    if (cluster == console_current_cluster(console) && changed && changed->ready)
        console_queue_urgent_redraw(console);
    else
        console_queue_redraw(console);
}

static void on_cluster_warning(const char *text, gpointer user)
{
    console_notify(user, ROLE_WARNING, "%s", text);
}

static void close_views(Console *console)
{
    console_close_views(console);
    g_clear_pointer(&console->priv->activity, activity_panel_free);
}

Cluster *console_connect_cluster(Console *console, guint index)
{
    static const ClusterEvents events = {console_on_prompt, on_cluster_changed,
                                         shared_settings_load, on_cluster_warning};
    if (console->clusters->pdata[index])
        return console->clusters->pdata[index];

    ClusterSetup setup = console->options->clusters[index];
    setup.unattended = index != console->cluster;

    Cluster *cluster =
        cluster_new(&setup, console->options->ssh_config, FALSE, &events, console);
    console->clusters->pdata[index] = cluster;
    model_add_change_listener(cluster_get_inventory_model(cluster), on_inventory_changed,
                              console);
    return cluster;
}

void console_go_to_cluster(Console *console, guint index)
{
    gboolean other = console->cluster != index;
    close_views(console);
    console->cluster = index;
    cluster_allow_prompts(console_connect_cluster(console, index));

    issue_list_free(console->attention);
    console->attention = issue_list_new(console);
    if (other)
        shared_settings_apply_to_console(console);
    console_open_home(console);
}

static gboolean on_tick(gpointer user)
{
    Console *console = user;
    gint64 idle = (gint64)console->options->idle * 60 * G_USEC_PER_SEC;
    /* An unattended console exits, so that nobody else can use it to access the machine. */
    if (idle && g_get_monotonic_time() - console->last_key > idle)
        g_main_loop_quit(console->priv->loop);

    const View *view = console_current_view(console);
    model_expire_node_and_guest_state(console_inventory(console), g_get_monotonic_time());
    if (view->class->tick)
        view->class->tick(view->self);

    PTR_EACH (Panes, panes, console->priv->panes)
        panes_follow_guests(panes);
    console_show_next_prompt(console);
    console_queue_redraw(console);
    return G_SOURCE_CONTINUE;
}

/* A key that terminfo does not list, such as Ctrl-F1 under TERM=screen, arrives as Alt-[
 * followed by "1;5P". Discard that tail, which is neither keys nor text. A pane gets the whole
 * sequence, since its program may know the key. */
static Key read_key_skipping_unknown_escapes(Console *console)
{
    bool pane = panes_have_focus(console);
    Key key = screen_read_key(console->screen);
    while (!pane && (key == ('[' | KEY_ALT) || key == ('O' | KEY_ALT))) {
        Key next = screen_read_key(console->screen);
        if (next == KEY_NOTHING)
            break;
        while (next >= '0' && next <= '?')
            next = screen_read_key(console->screen);
        key = next > ' ' && next <= '~' ? screen_read_key(console->screen) : next;
    }
    return key;
}

static void on_input(gpointer user)
{
    Console *console = user;
    Key key;
    bool paused = g_get_monotonic_time() - console->last_key > G_USEC_PER_SEC;
    console->last_key = g_get_monotonic_time();

    /* Handle all pending keys, then draw one frame. */
    for (int i = 0;
         i < 256 && (key = read_key_skipping_unknown_escapes(console)) != KEY_NOTHING; i++) {
        /* A slow link can garble the end of a paste, which must not lock the keyboard. */
        if (console->pasting && paused && (key == K_ESC || key == K_CTRL('c')))
            console_handle_key(console, K_PASTE_END);
        /* Drop keys with Shift or Ctrl unless a pane is shown: only the programs in panes use
         * them. */
        if (!(key & (KEY_SHIFT | KEY_CONTROL)) || panes_have_focus(console))
            console_handle_key(console, key);
    }

    console_show_next_prompt(console);
    console_draw(console);
}

static void on_resized(gpointer user)
{
    console_draw(user);
}

/* Terminal output has drained; redraw, since the frame for a key press may still be pending. */
static void on_output_drained(gpointer user)
{
    console_queue_urgent_redraw(user);
}

static void on_terminal_lost(gpointer user)
{
    Console *console = user;
    g_main_loop_quit(console->priv->loop);
}

static gboolean on_signal(gpointer user)
{
    on_terminal_lost(user);
    return G_SOURCE_CONTINUE;
}

static bool open_screen(Console *console, GError **error)
{
    static const ScreenEvents events = {.input = on_input,
                                        .resized = on_resized,
                                        .ready = on_output_drained,
                                        .lost = on_terminal_lost};

    const char *chosen = ui_state_get(console->state, "skin");
    g_autoptr(Skin) skin = chosen ? skin_load_builtin(chosen) : NULL;
    ScreenOptions options = {
        .input = STDIN_FILENO,
        .output = STDOUT_FILENO,
        .ascii = console->options->ascii,
        .mouse = console->options->mouse,
        .no_color = console->options->no_color,
        .colours = console->options->colours,
        .skin = console->options->skin ? console->options->skin : skin,
    };

    console->skin = g_strdup(options.skin ? options.skin->name : "terminal");
    console->mouse = options.mouse;
    console->screen = screen_open(&options, &events, console, error);
    return console->screen != NULL;
}

/* Queues GLib warnings, which would garble the screen if printed now. */
static void on_warning(const char *domain, GLogLevelFlags level, const char *text,
                       gpointer user)
{
    GAsyncQueue *warnings = user;
    if (level & G_LOG_FLAG_FATAL)
        g_log_default_handler(domain, level, text, NULL);
    else if (g_async_queue_length(warnings) < WARNINGS_MAX)
        g_async_queue_push(warnings, g_strdup_printf("%s: %s", domain ? domain : "", text));
}

static void run_main_loop(Console *console)
{
    guint sources[] = {g_unix_signal_add(SIGTERM, on_signal, console),
                       g_unix_signal_add(SIGHUP, on_signal, console),
                       g_unix_signal_add(SIGINT, on_signal, console),
                       g_timeout_add_seconds(1, on_tick, console)};

    console_go_to_cluster(console, 0);
    if (console->options->view && !console->installer)
        console_open_view(console, view_class_find(console->options->view), NULL);
    console_draw(console);
    g_main_loop_run(console->priv->loop);

    for (size_t i = 0; i < G_N_ELEMENTS(sources); i++)
        (void)g_source_remove(sources[i]);
}

static void console_free_resources(Console *console)
{
    while (console->overlays->len)
        console_remove_overlay(console, console_top_overlay(console));
    close_views(console);
    g_clear_pointer(&console->attention, issue_list_free);
    PTR_EACH (Panes, panes, console->priv->panes)
        panes_free(panes);
    g_clear_pointer(&console->priv->panes, g_ptr_array_unref);

    g_clear_handle_id(&console->priv->frame, g_source_remove);
    g_clear_handle_id(&console->priv->waking, g_source_remove);
    g_clear_pointer(&console->screen, screen_close);

    background_sighup_all_commands(console);
    PTR_EACH (Cluster, cluster, console->clusters)
        if (cluster) {
            model_remove_change_listener(cluster_get_inventory_model(cluster),
                                         on_inventory_changed, console);
            cluster_free(cluster);
        }
    g_clear_pointer(&console->clusters, g_ptr_array_unref);
    g_clear_pointer(&console->priv->shared, g_ptr_array_unref);
    for (int kind = 0; kind < OBJECT_KIND_COUNT; kind++)
        g_clear_pointer(&console->priv->shared_columns[kind], g_free);

    g_clear_pointer(&console->overlays, g_ptr_array_unref);
    g_clear_pointer(&console->priv->cached_views, g_array_unref);
    g_clear_pointer(&console->priv->prompts, g_hash_table_unref);
    console_free_results(console);
    console_free_messages(console);
    console_free_forms(console);
    g_clear_pointer(&console->priv->loop, g_main_loop_unref);
    action_key_bindings_free(console->keys);
    ui_state_free(console->state);
    text_input_clear(&console->priv->filter);
    g_free(console->priv->filter_before);
    g_free(console->priv->filter_error);
    g_free(console->field_search);
    g_free(console->skin);
    console_setup_free(console->priv->edited);
}

gboolean console_run(const ConsoleOptions *options, GError **error)
{
    ConsolePrivate priv = {0};
    Console console = {.hooks = &console_hooks,
                       .priv = &priv,
                       .options = options,
                       .last_key = g_get_monotonic_time(),
                       .installer = installer_medium_is_booted()};
    g_autofree char *problem = NULL;
    console.keys = action_key_bindings_new(options->bindings, options->binding_count, error);
    if (!console.keys)
        return FALSE;

    console.state = ui_state_load(&problem);
    priv.loop = g_main_loop_new(NULL, FALSE);
    console.overlays = g_ptr_array_new();
    priv.cached_views = g_array_new(FALSE, FALSE, sizeof(View));
    priv.prompts = g_hash_table_new(NULL, NULL);
    console_init_messages(&console);
    console_init_results(&console);
    console_init_forms(&console);
    console.clusters = g_ptr_array_new();
    g_ptr_array_set_size(console.clusters, (gint)options->cluster_count);
    priv.shared = g_ptr_array_new_with_free_func((GDestroyNotify)conf_console_free);
    g_ptr_array_set_size(priv.shared, (gint)options->cluster_count);
    priv.panes = g_ptr_array_new();
    g_ptr_array_set_size(priv.panes, (gint)options->cluster_count);
    text_input_init(&priv.filter, "");

    shared_settings_apply_chart_style(&console);
    if (!open_screen(&console, error)) {
        console_free_resources(&console);
        return FALSE;
    }

    if (problem)
        console_notify(&console, ROLE_WARNING, "%s", problem);
    console_show_warnings(&console, options->warnings);

    g_autoptr(GAsyncQueue) warnings = g_async_queue_new_full(g_free);
    GLogFunc before = g_log_set_default_handler(on_warning, warnings);
    run_main_loop(&console);

    g_autofree char *unsaved = ui_state_save_changes(console.state);
    console_free_resources(&console);
    (void)g_log_set_default_handler(before, NULL);

    for (char *text; (text = g_async_queue_try_pop(warnings)); g_free(text))
        g_printerr("gantry: %s\n", text);
    if (unsaved)
        g_printerr("gantry: cannot save the layout: %s\n", unsaved);
    return TRUE;
}
