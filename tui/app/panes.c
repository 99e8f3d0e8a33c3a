/* The view for consoles and shells of guests and nodes: connects pane/consoles to the console.
 * Each cluster has its own sessions, which keep running while other views are shown. */
#include "tui/app/panes.h"

#include "backend/base/each.h"
#include "backend/wire/message.h"
#include "tui/app/console_private.h"
#include "tui/app/frame.h"
#include "tui/model/task_text.h"
#include "tui/pane/consoles.h"
#include "tui/pane/consoles_open.h"
#include "tui/pane/terminal.h"
#include "tui/widget/panel.h"
#include "tui/widget/table_records.h"

#include <string.h>

#define PANES_HOW "c on a guest opens its console, S on a container or node a shell"

enum { BESIDE_FROM = 22 /* rows; on a lower screen, a terminal needs them all */ };

struct Panes {
    Console *console;
    Cluster *cluster;
    ConsoleStreamFactory *opener;
    Consoles *consoles;
    GString *paste; /* the text received so far, during a paste */
    char *command;  /* command to type into the visible pane once it is open, or NULL */
};

static Connection *find_connection(const char *name, gpointer user)
{
    const Panes *panes = user;
    const ModelNode *node =
        model_node_by_name(cluster_get_inventory_model(panes->cluster), name);
    return node ? cluster_get_node_connection(panes->cluster, node->base.node) : NULL;
}

static void on_open_consoles_changed(gpointer user)
{
    const Panes *panes = user;
    console_queue_urgent_redraw(panes->console);
}

static void on_leave_panes(gpointer user)
{
    const Panes *panes = user;
    console_go_back(panes->console);
}

static void format_running_tasks(char *buffer, size_t size, gpointer user)
{
    const Panes *panes = user;
    const bool dialog_waits = panes->console->overlays->len > 0;
    g_strlcpy(buffer, dialog_waits ? "A dialog waits: Ctrl-] shows it" : "", size);

    PTR_EACH (
        const ModelTask, task,
        model_get_objects_of_kind(cluster_get_inventory_model(panes->cluster), OBJECT_TASK)) {
        char one[128];
        if (g_strcmp0(task->state, "running") != 0)
            continue;

        g_autofree char *title = task_title(task);
        g_snprintf(one, sizeof one, "%s%s %.0f%%", *buffer ? "   " : "", title,
                   task->progress >= 0 ? task->progress : 0);
        g_strlcat(buffer, one, size);
    }
}

static void explain_why_guest_has_no_console(const ConsoleTarget *target, char *buffer,
                                             size_t size, gpointer user)
{
    const Panes *panes = user;
    Model *model = cluster_get_inventory_model(panes->cluster);
    const ModelNode *node = target->node ? model_node_by_name(model, target->node) : NULL;
    *buffer = '\0';
    if (!node || node->connection != MODEL_CONNECTION_UP || !target->guest)
        return;

    const ModelGuest *guest = (const ModelGuest *)model_find_object(
        model, node->base.node, OBJECT_GUEST, target->guest);
    if (!guest)
        (void)g_snprintf(buffer, size, "%s is gone", target->guest);
    else if (guest->state != GUEST_STATE_RUNNING)
        (void)g_snprintf(buffer, size, "%s is %s", target->name ? target->name : target->guest,
                         guest_state_name((GuestState)guest->state));
}

/* Returns the guest wherever it is now in that node's cluster, or NULL. */
static const ModelGuest *find_guest(const Panes *panes, const char *node_name, const char *id)
{
    const Model *model = cluster_get_inventory_model(panes->cluster);
    const ModelNode *node = model_node_by_name(model, node_name);
    if (!node)
        return NULL;
    return (const ModelGuest *)model_find_object(model, node->base.node, OBJECT_GUEST, id);
}

static ConsoleGuestRun find_run_of_guest(const ConsoleTarget *target, gpointer user)
{
    const Panes *panes = user;
    const Model *model = cluster_get_inventory_model(panes->cluster);
    const ModelGuest *guest = find_guest(panes, target->node, target->guest);

    /* Another guest may have got its number. */
    if (!guest || g_strcmp0(guest->name, target->name) != 0)
        return (ConsoleGuestRun){0};
    if (guest->state != GUEST_STATE_RUNNING || model_object_is_stale(model, &guest->base, NULL))
        return (ConsoleGuestRun){0};

    return (ConsoleGuestRun){.node = model_node_at(model, guest->base.node)->name,
                             .started = guest->started};
}

static Panes *ensure_panes(Console *console)
{
    if (console->priv->panes->pdata[console->cluster])
        return console->priv->panes->pdata[console->cluster];

    Panes *panes = g_new0(Panes, 1);
    panes->console = console;
    panes->cluster = console_current_cluster(console);
    panes->opener = console_stream_factory_new(find_connection, panes);
    ConsolesHost host = {.changed = on_open_consoles_changed,
                         .leave = on_leave_panes,
                         .tasks = format_running_tasks,
                         .describe_state = explain_why_guest_has_no_console,
                         .find_run = find_run_of_guest,
                         .screen = console->screen,
                         .cluster = cluster_name(panes->cluster)};
    panes->consoles = consoles_new(consoles_get_stream_ops(), panes->opener, &host, panes);

    console->priv->panes->pdata[console->cluster] = panes;
    return panes;
}

void panes_free(Panes *panes)
{
    if (!panes)
        return;

    consoles_free(panes->consoles);
    console_stream_factory_free(panes->opener);
    if (panes->paste)
        g_string_free(panes->paste, TRUE);
    g_free(panes->command);
    g_free(panes);
}

void panes_follow_guests(Panes *panes)
{
    if (panes)
        consoles_follow_guests(panes->consoles, g_get_monotonic_time());
}

guint panes_count_running(const Panes *panes)
{
    return panes ? consoles_count_running(panes->consoles) : 0;
}

void console_open_terminal(Console *console, const ModelObject *object, bool is_console)
{
    g_autoptr(GError) error = NULL;
    Panes *panes = ensure_panes(console);
    const ModelNode *node = model_node_at(console_inventory(console), object->node);

    gboolean opened;
    if (object->kind == OBJECT_GUEST)
        opened = consoles_open_guest(panes->consoles, node->name, model_object_get_id(object),
                                     ((const ModelGuest *)object)->name, is_console, &error);
    else
        opened = consoles_open_node(panes->consoles, node->name, &error);

    if (opened)
        console_open_view(console, &view_pane, NULL);
    else
        console_notify(console, ROLE_ERROR, "%s", error->message);
}

void console_open_shell_with_input(Console *console, const ModelNode *node, const char *command)
{
    size_t length = 0;
    while (command[length] && !g_ascii_iscntrl(command[length]))
        length++;
    console_open_terminal(console, &node->base, false);
    if (console_current_view(console)->class == &view_pane)
        text_replace_owned(&ensure_panes(console)->command, g_strndup(command, length));
}

void console_run_in_pane(Console *console, const char *title, char *const *argv)
{
    g_autoptr(GError) error = NULL;
    if (consoles_run_gantry_in_tab(ensure_panes(console)->consoles, title, argv, &error))
        console_open_view(console, &view_pane, NULL);
    else
        console_notify(console, ROLE_ERROR, "%s", error->message);
}

void console_open_pane_menu(Console *console)
{
    const Panes *panes = ensure_panes(console);
    if (consoles_count(panes->consoles) == 0) {
        console_notify(console, ROLE_TEXT, "No console is open: " PANES_HOW);
        return;
    }
    consoles_open_menu(panes->consoles);
    console_open_view(console, &view_pane, NULL);
}

static gpointer panes_open(Console *console, const InventoryRef *subject)
{
    return ensure_panes(console);
}

/* The sessions keep running; console_run ends them. */
static void panes_close(gpointer data)
{
}

/* ---- a terminal in the tab Console ---- */

static const char *get_node_name(const Console *console, const ModelObject *object)
{
    return model_node_at(console_inventory(console), object->node)->name;
}

/* Returns NULL for a node, as in a ConsoleTarget. */
static const char *get_guest_id(const ModelObject *object)
{
    return object->kind == OBJECT_GUEST ? model_object_get_id(object) : NULL;
}

static int find_tab(const Console *console, const ModelObject *object)
{
    const Panes *panes = console->priv->panes->pdata[console->cluster];
    if (!panes)
        return -1;
    return consoles_find_guest_tab(panes->consoles, get_node_name(console, object),
                                   get_guest_id(object));
}

/* Whether the current tab is a terminal of that guest or node. A guest that migrates has
 * changed its node before its console follows. */
static bool is_current_tab_of(const Panes *panes, const ModelObject *object)
{
    if (object->kind == OBJECT_STORAGE || !consoles_count(panes->consoles))
        return false;

    const ConsolesTab tab =
        consoles_get_tab_info(panes->consoles, consoles_current_index(panes->consoles));
    if (tab.guest)
        return (const ModelObject *)find_guest(panes, tab.node, tab.guest) == object;
    return object->kind == OBJECT_NODE &&
           g_strcmp0(tab.node, get_node_name(panes->console, object)) == 0;
}

/* Returns the view below the pane if it can show the current tab, and else NULL. */
static const View *find_surrounding_view(const Panes *panes)
{
    const Console *console = panes->console;
    if (console->view_count < 2 || consoles_is_fullscreen(panes->consoles))
        return NULL;

    const View *view = &console->views[console->view_count - 2];
    if (!view->class->terminal_host || screen_rows(console->screen) < BESIDE_FROM)
        return NULL;

    const ModelObject *object = view->class->terminal_host(view->self);
    return object && is_current_tab_of(panes, object) ? view : NULL;
}

bool panes_have_focus(Console *console)
{
    return console->view_count && console_current_view(console)->class == &view_pane;
}

bool panes_has_terminal(const Console *console, const ModelObject *object)
{
    return find_tab(console, object) >= 0;
}

void panes_draw_terminal(Console *console, const ModelObject *object, Box box)
{
    Consoles *consoles = ensure_panes(console)->consoles;
    if (panes_have_focus(console))
        consoles_draw_terminal(consoles, box);
    else
        consoles_draw_preview(consoles, (guint)find_tab(console, object), box);
}

/* ---- the pane ---- */

static void panes_draw(gpointer data, Screen *screen, Box box)
{
    Panes *panes = data;
    if (panes->command && consoles_count(panes->consoles) &&
        !*consoles_get_tab_info(panes->consoles, consoles_current_index(panes->consoles))
              .state) {
        g_autofree char *command = g_steal_pointer(&panes->command);
        consoles_paste(panes->consoles, command, strlen(command));
    }

    const View *around = find_surrounding_view(panes);
    if (!around) {
        consoles_draw(panes->consoles, box);
        return;
    }
    frame_draw_view(panes->console, around);
    consoles_draw_keys(panes->consoles,
                       (Box){box.row + box.rows - 1, box.column, 1, box.columns});
}

static bool panes_handle_key(gpointer data, Key key)
{
    Panes *panes = data;
    g_clear_pointer(&panes->command, g_free);

    if (key == K_PASTE_BEGIN) {
        if (!panes->paste)
            panes->paste = g_string_new(NULL);
    } else if (key == K_PASTE_END && panes->paste) {
        g_autoptr(GString) text = g_steal_pointer(&panes->paste);
        consoles_paste(panes->consoles, text->str, text->len);
    } else if (panes->paste) {
        if (key > 0 && key < KEY_FIRST && panes->paste->len < TERMINAL_PASTE_MAX)
            g_string_append_unichar(panes->paste, key == K_ENTER ? '\n' : (gunichar)key);
    } else if (key != K_MOUSE) {
        consoles_handle_key(panes->consoles, key);
    }
    return true;
}

static bool panes_is_fullscreen(gpointer data)
{
    const Panes *panes = data;
    return consoles_is_fullscreen(panes->consoles);
}

const ViewClass view_pane = {.name = "pane",
                             .title = "Console",
                             .top = true,
                             .whole = true,
                             .keeps_focus = true,
                             .open = panes_open,
                             .close = panes_close,
                             .draw = panes_draw,
                             .handle_key = panes_handle_key,
                             .is_fullscreen = panes_is_fullscreen};

/* ---- the list of open sessions: no session receives keys until Enter ---- */

typedef struct {
    Console *console;
    Table *table;
} PanesList;

static void update_list(const PanesList *view)
{
    const Consoles *consoles = ensure_panes(view->console)->consoles;
    g_autoptr(json_t) records = json_array();

    for (guint i = 0; i < consoles_count(consoles); i++) {
        const ConsolesTab tab = consoles_get_tab_info(consoles, i);
        json_t *record = json_pack("{s:i,s:s,s:s*,s:s*}", "index", (int)i, "title", tab.title,
                                   "name", tab.name, "node", tab.node);
        if (*tab.state) {
            wire_set_string(record, "state", tab.state);
            wire_set_string(record, LIST_ROLE, "warning");
        } else if (tab.has_unseen_output) {
            wire_set_string(record, "state", "new output");
        }
        json_array_append_new(records, record);
    }
    table_set_records(view->table, records);
}

static gpointer open_list_of_terminal_panes(Console *console, const InventoryRef *subject)
{
    static const ListColumn columns[] = {
        {"title", "Console"}, {"name", "Name"}, {"node", "Node"}, {"state", "State"}, {0}};
    static const RecordSetup setup = {.columns = columns,
                                      .identity = "index",
                                      .empty = "None is open: " PANES_HOW,
                                      .unmarkable = true};
    PanesList *view = g_new(PanesList, 1);

    *view = (PanesList){.console = console, .table = table_new_for_records(&setup)};
    update_list(view);

    const guint index = consoles_current_index(ensure_panes(console)->consoles);
    g_autoptr(json_t) current = json_pack("{s:i}", "index", (int)index);
    (void)table_select_record(view->table, current);
    return view;
}

static void list_close(gpointer data)
{
    PanesList *view = data;
    table_free(view->table);
    g_free(view);
}

static void list_draw(gpointer data, Screen *screen, Box box)
{
    const PanesList *view = data;
    update_list(view);
    table_draw(view->table, screen, box);
}

static bool panes_list_handle_key(gpointer data, Key key)
{
    const PanesList *view = data;
    if (key != K_ENTER)
        return false;

    update_list(view);
    const json_t *record = table_record_at_cursor(view->table);
    if (!record)
        return false;

    consoles_show(ensure_panes(view->console)->consoles,
                  (guint)wire_get_integer(record, "index", 0));
    console_open_view(view->console, &view_pane, NULL);
    return true;
}

static Table *list_get_table(gpointer data)
{
    const PanesList *view = data;
    return view->table;
}

static const char *const *list_key_hints(gpointer data)
{
    static const char *const keys[] = {"Enter", "attach", NULL};
    return table_record_at_cursor(list_get_table(data)) ? keys : NULL;
}

const ViewClass view_consoles = {.name = "consoles",
                                 .title = "Consoles",
                                 .top = true,
                                 .open = open_list_of_terminal_panes,
                                 .close = list_close,
                                 .draw = list_draw,
                                 .handle_key = panes_list_handle_key,
                                 .table = list_get_table,
                                 .key_hints = list_key_hints};
