/* A node's services, and a live view of its journal. */
#include "backend/base/error.h"
#include "backend/wire/params/results.h"
#include "tui/model/parameter.h"
#include "tui/view/list_view.h"
#include "tui/view/views.h"
#include "tui/widget/method_form.h"
#include "tui/widget/panel.h"

#include <string.h>

enum {
    DEADLINE = 60000 /* ms */,
    LINES = 1000,
    AGAIN = 5 /* s: poll interval when the journal cannot be followed */
};

/* ---- the journal ---- */

typedef struct {
    Console *console;
    InventoryRef subject; /* its `what` names the systemd unit to filter by at first */
    json_t *filter;       /* parameters of node.journal */
    char *cursor;         /* journal cursor; NULL: the next reply replaces the whole text */
    gboolean is_cut;      /* older matching entries exist */
    Pager *pager;
    ClusterCall *ask;
    gint64 due; /* monotonic */
    char *trouble;
    Overlay *form;
} LogView;

static Role style_for_log_priority(const char *priority)
{
    if (text_is_any(priority, "emerg", "alert", "crit", "err"))
        return ROLE_ERROR;
    return g_str_equal(priority, "warning") ? ROLE_WARNING : ROLE_TEXT;
}

static void on_log_entries(const json_t *result, const GError *error, gpointer user)
{
    LogView *view = user;
    view->ask = NULL;
    g_clear_pointer(&view->trouble, g_free);
    console_queue_redraw(view->console);

    const NodeJournalResult journal = node_journal_result(result);
    if (error || !journal.cursor)
        view->due = g_get_monotonic_time() + (gint64)AGAIN * G_USEC_PER_SEC;
    if (error) {
        view->trouble = g_strdup(error->message);
        return;
    }

    if (!view->cursor) {
        pager_set_text(view->pager, "");
        view->is_cut = journal.more;
    }
    WIRE_EACH (journal_entry_item, entry, journal.entries)
        pager_add_line(
            view->pager, entry.line,
            &(PagerStyle){.role = (guint8)style_for_log_priority(entry.priority), .hang = 2});
    text_replace_with_copy(&view->cursor, journal.cursor);
}

static void poll_log_if_due(gpointer data)
{
    LogView *view = data;
    if (view->ask || g_get_monotonic_time() < view->due)
        return;

    json_t *params = json_copy(view->filter);
    wire_set_integer(params, "lines", LINES);
    wire_set_nonempty_string(params, "after", view->cursor);
    view->ask = cluster_call(console_current_cluster(view->console), view->subject.node,
                             "node.journal", params, DEADLINE, on_log_entries, view);
}

static gpointer log_view_open(Console *console, const InventoryRef *subject)
{
    LogView *view = g_new(LogView, 1);
    *view = (LogView){console, *subject, json_object(), .pager = pager_new(true)};
    if (g_str_has_prefix(subject->what, "unit="))
        json_object_set_new(
            view->filter, "unit",
            json_pack("[o]", wire_json_string_new(subject->what + strlen("unit="))));
    poll_log_if_due(view);
    return view;
}

static void log_view_close(gpointer data)
{
    LogView *view = data;
    if (view->form)
        console_remove_overlay(view->console, view->form);
    cluster_call_cancel(&view->ask);
    pager_free(view->pager);
    json_decref(view->filter);
    g_free(view->cursor);
    g_free(view->trouble);
    g_free(view);
}

static void on_log_filter_submitted(json_t *params, json_t *typed, gpointer user)
{
    LogView *view = user;
    json_decref(typed);
    if (!params)
        return;

    wire_json_unref_and_set(&view->filter, params);
    view->due = 0;
    cluster_call_cancel(&view->ask);
    g_clear_pointer(&view->cursor, g_free);
    pager_set_text(view->pager, "");
    poll_log_if_due(view);
}

static void on_log_form_closed(gpointer user)
{
    ((LogView *)user)->form = NULL;
}

static char *build_cli_command_to_show_log(json_t *params, gpointer user)
{
    return parameters_to_cli_command(
        "gantry node log", wire_method_find("node.journal")->parameters, params, false);
}

static bool log_view_handle_key(gpointer data, Key key)
{
    LogView *view = data;
    if ((key != 'f' && key != K_ENTER) || pager_is_prompting(view->pager))
        return pager_handle_key(view->pager, key);
    view->form = method_form_new(
        &(MethodFormSetup){.parameters = wire_method_find("node.journal")->parameters,
                           .title = "Filter the log",
                           .command = build_cli_command_to_show_log,
                           .button = "Show",
                           .only = "unit priority since until",
                           .preset = view->filter,
                           .answer = on_log_filter_submitted,
                           .user = view,
                           .free_user = on_log_form_closed});
    console_push_overlay(view->console, view->form);
    return true;
}

static void log_view_draw(gpointer data, Screen *screen, Box box)
{
    const LogView *view = data;
    if (view->trouble || pager_is_empty(view->pager))
        panel_draw_placeholder(screen, box,
                               view->trouble ? view->trouble
                               : view->cursor
                                   ? "No entry matches yet. Press f to change the filter."
                                   : "Waiting for an answer.");
    else
        pager_draw(view->pager, screen,
                   (Box){box.row, box.column + 1, box.rows, box.columns - 2});
}

static void log_view_fill_heading(gpointer data, ViewHeading *out)
{
    const LogView *view = data;
    const ModelNode *node = model_node_at(console_inventory(view->console), view->subject.node);
    g_snprintf(out->title, sizeof out->title, "System log of %s",
               node ? node->name : "the node");
}

static void log_view_append_status(gpointer data, GString *out)
{
    const LogView *view = data;
    JSON_MEMBERS (name, value, view->filter) {
        g_autofree char *text = wire_parameter_to_text(
            wire_parameter_find(wire_method_find("node.journal"), name), value);
        g_string_append_printf(out, "%s %s; ", name, text ? text : "");
    }

    if (view->is_cut && json_object_get(view->filter, "since"))
        g_string_append(out, "older entries left out; ");
    pager_append_status(view->pager, out);
}

static const char *const log_keys[] = {"f", "filter", "/", "search", "F", "follow", NULL};

const ViewClass view_node_log = {.name = "node-log",
                                 .title = "System log",
                                 .needs = "node.journal",
                                 .open = log_view_open,
                                 .close = log_view_close,
                                 .draw = log_view_draw,
                                 .handle_key = log_view_handle_key,
                                 .keys = log_keys,
                                 .tick = poll_log_if_due,
                                 .fill_heading = log_view_fill_heading,
                                 .append_status = log_view_append_status};

/* ---- the services ---- */

static void open_log(ListPage *page, const json_t *row)
{
    const ServiceItem service = service_item(row);
    InventoryRef subject = *list_page_get_inventory_ref(page);
    /* Truncate an overlong unit name and append "*", so that it still matches as a glob. */
    const char *unit = WIRE_OR(service, unit, "");
    const int room = (int)(sizeof subject.what - sizeof "unit=*");
    g_snprintf(subject.what, sizeof subject.what, "unit=%.*s%s", room, unit,
               (int)strlen(unit) > room ? "*" : "");
    console_open_view(list_page_get_console(page), &view_node_log, &subject);
}

static const ListColumn columns[] = {{"service", "Service"},
                                     {"state", "State", LIST_STATE},
                                     {"boot", "At boot"},
                                     {"since", "Since", LIST_WHEN},
                                     {"description", "Description"},
                                     {"detail", "Failure", LIST_PROBLEM, .detail = true},
                                     {"harm", "A restart now", .detail = true},
                                     {0}};

static const ListAction actions_of_services[] = {
    {"Enter", "log", .given = "", .run = open_log},
    {"r Enter", "restart", "node.restart", "service"},
    {"s Enter", "start, stop", "node.service", "service"},
    {0}};

static const ListSetup services = {
    .sources =
        ONE_SOURCE(.method = "node.services", .member = "services", .ask = LIST_ASK_SUBJECT),
    .columns = columns,
    .actions = actions_of_services,
    .about_node = true,
    .empty = "None of the services is installed."};

LIST_VIEW(view_node_services, services, .name = "services", .title = "Services");
