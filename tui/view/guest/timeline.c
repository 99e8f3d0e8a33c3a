/* The Timeline tab of a guest. The agent says which call undoes an entry; this shows its plan.
 */
#include "backend/base/error.h"
#include "backend/wire/params/results.h"
#include "backend/wire/remedy.h"
#include "backend/wire/task.h"
#include "backend/wire/values/accept.h"
#include "tui/screen/markup.h"
#include "tui/view/list_view.h"
#include "tui/view/views.h"

enum { AGAIN = 10 /* s; each refresh asks all nodes */, PLAN_DEADLINE = 60000 /* ms */ };

/* A change goes to gantry undo, which shows its plan or why it is refused. */
static void amend_entry(const ListPage *page, json_t *row)
{
    const GuestHistoryItem entry = guest_history_item(row);
    wire_set_string_printf(row, "id", "%.6f %s", entry.time, entry.text);

    if (entry.undo && !entry.backup && !entry.snapshot)
        wire_set_string(row, "undo_method", "planned");
    else
        wire_set_nonempty_string(row, "undo_method", remedy_of(entry.undo).method);

    if (g_str_equal(entry.kind, "fault"))
        wire_set_string(row, LIST_ROLE, "error");
    else if (entry.obstacle && (entry.snapshot || entry.backup))
        wire_set_string(row, LIST_ROLE, "dim");
}

static void show_gaps(const ListPage *page, const json_t *answer, Page *out)
{
    const WireStrings gaps = guest_history_result(answer).gaps;
    STRINGS_EACH (gap, gaps)
        page_add_styled_field(out, ROLE_WARNING, "Incomplete", gap);
}

static void show_obstacle(ListPage *page, const json_t *row)
{
    Console *console = list_page_get_console(page);
    const GuestHistoryItem entry = guest_history_item(row);
    g_autoptr(Page) text = page_new(screen_glyphs(console->screen));

    page_add_label_and_value(text, "What", entry.text);
    page_add_styled_field(text, ROLE_WARNING, "Why not", entry.obstacle);
    list_show_text_dialog(console, "Cannot go back", text);
}

/* Returns the entry's task if its node still lists it, or NULL. */
static const ModelObject *find_task(const ListPage *page, const json_t *row)
{
    const Model *model = list_page_get_inventory_model(page);
    const GuestHistoryItem entry = guest_history_item(row);
    const ModelNode *node = model_node_by_name(model, WIRE_OR(entry, node, ""));

    if (!node || !entry.task)
        return NULL;
    return model_find_object(model, node->base.node, OBJECT_TASK, entry.task);
}

static void open_log(ListPage *page, const json_t *row)
{
    const ModelObject *task = find_task(page, row);
    if (task)
        console_open_object(list_page_get_console(page), task);
    else
        console_notify(list_page_get_console(page), ROLE_TEXT,
                       "Its node no longer lists this task.");
}

static json_t *copy_undo_params(const json_t *row)
{
    return json_deep_copy(remedy_of(guest_history_item(row).undo).params);
}

static void run_undo_command(ListPage *page, const json_t *row, const char *action)
{
    const GuestHistoryItem entry = guest_history_item(row);
    g_autofree char *time = g_strdup_printf("%.6f", entry.time);
    json_t *given = json_pack("{s:s,s:s}", "guest", list_page_get_inventory_ref(page)->id,
                              "entry", WIRE_OR(entry, task, time));
    list_begin_action(
        page, action,
        (ActionCall){.node = list_page_get_node_for_row(page, row), .given = given});
}

/* ---- going back to a backup ---- */

/* Waits for the task backup.restore_plan, and keeps keys from the list meanwhile. */
typedef struct {
    Overlay overlay;
    Console *console;
    guint node;
    json_t *params;
    ClusterCall *call;
} RestorePlan;

static void restore_plan_draw(Overlay *overlay, Screen *screen)
{
    draw_padded_text(screen, screen_rows(screen) - 1, 1, screen_columns(screen) - 2,
                     ROLE_ACCENT, ALIGN_LEFT, "Planning the restore. Esc cancels.");
}

static bool restore_plan_handle_key(Overlay *overlay, Key key)
{
    return key != K_ESC && key != K_CTRL('c');
}

static void restore_plan_free(Overlay *overlay)
{
    RestorePlan *plan = (RestorePlan *)overlay;
    cluster_call_cancel(&plan->call);
    json_decref(plan->params);
    g_free(plan);
}

static char *describe_restore(const json_t *result)
{
    const ResultNotes notes = result_notes(result);
    GString *text = g_string_new(NULL);
    STRINGS_EACH (remark, notes.remarks)
        g_string_append_printf(text, "- %s\n", remark);
    STRINGS_EACH (warning, notes.warnings)
        g_string_append_printf(text, FORM_WARNING "%s\n", warning);
    return g_string_free(text, FALSE);
}

static void on_plan_ended(const json_t *task, const GError *error, gpointer user)
{
    RestorePlan *plan = user;
    Console *console = plan->console;
    const Action *action = action_find("undo.restore");
    g_autoptr(json_t) given = json_copy(plan->params);
    const guint node = plan->node;
    plan->call = NULL;
    console_remove_overlay(console, &plan->overlay);

    const char *refusal = error ? error->message : task_item(task).error;
    if (refusal) {
        console_show_refusal(console, action, NULL, refusal);
        return;
    }

    g_autofree char *text = describe_restore(task_result_of(task));
    json_object_set(given, "guest", json_object_get(given, "over"));
    console_begin_action(
        console, action,
        &(ActionCall){.node = node, .given = g_steal_pointer(&given), .loss = text});
}

static void on_plan_started(const json_t *reply, const GError *error, gpointer user)
{
    RestorePlan *plan = user;
    if (error) {
        on_plan_ended(NULL, error, plan);
        return;
    }

    plan->call = cluster_call(console_current_cluster(plan->console), plan->node, "task.wait",
                              json_pack("{s:s}", "task", task_reply(reply).task), PLAN_DEADLINE,
                              on_plan_ended, plan);
}

static void restore_backup(ListPage *page, const json_t *row, const char *action)
{
    static const OverlayClass class = {.draw = restore_plan_draw,
                                       .handle_key = restore_plan_handle_key,
                                       .free = restore_plan_free,
                                       .takes_text = true};
    Console *console = list_page_get_console(page);
    const ModelObject *guest =
        inventory_ref_resolve(list_page_get_inventory_ref(page), console_inventory(console));
    if (!guest || console->options->readonly) {
        console_show_refusal(console, action_find(action), NULL,
                             guest ? CONSOLE_READONLY : INVENTORY_REF_GONE);
        return;
    }

    RestorePlan *plan = g_new(RestorePlan, 1);
    *plan = (RestorePlan){.overlay.class = &class,
                          .console = console,
                          .node = guest->node,
                          .params = copy_undo_params(row)};

    /* Whether a running guest may be shut down is asked with the restore itself. */
    Cluster *cluster = console_current_cluster(console);
    Connection *connection = cluster_get_node_connection(cluster, plan->node);
    const RpcPeer *peer = connection ? connection_peer(connection) : NULL;
    json_t *params =
        accept_attach(json_copy(plan->params), consent_add((Consent){0}, WIRE_REASON_DOWNTIME),
                      peer ? peer->agent : NULL);

    plan->call = cluster_call(cluster, plan->node, "backup.restore_plan", params, PLAN_DEADLINE,
                              on_plan_started, plan);
    console_push_overlay(console, &plan->overlay);
}

/* ---- the list ---- */

static const ListColumn columns[] = {{"time", "When", LIST_WHEN},
                                     {"user", "Who", .rank = COLUMN_ESSENTIAL},
                                     {"text", "What", LIST_REASON, .rank = COLUMN_ESSENTIAL},
                                     {"kind", "Kind"},
                                     {"node", "Node"},
                                     {"obstacle", "No way back", .detail = true},
                                     {"task", "Task", .detail = true},
                                     {0}};

static const ListAction entry_actions[] = {
    {"Enter", "undo", "undo.entry", .when = "undo_method=planned", .begin = run_undo_command},
    {"Enter", "roll back", "guest.rollback", "snapshot", "undo_method=guest.rollback",
     .only = ""},
    {"Enter", "restore", "undo.restore", .when = "undo_method=backup.restore",
     .begin = restore_backup},
    {"Enter", "details", .when = "obstacle", .run = show_obstacle},
    {"l", "log", .when = "task", .run = open_log},
    {0}};

static const ListSetup history = {
    .sources = ONE_SOURCE("guest.history", .member = "history", .ask = LIST_ASK_SUBJECT,
                          .params = "{\"limit\":1000}", .subject = "guest",
                          .amend = amend_entry, .any_member = true),
    .head = show_gaps,
    .columns = columns,
    .actions = entry_actions,
    .identity = "id",
    .name = "kind",
    .empty = "Nothing yet. Changes, snapshots, backups, migrations and faults are listed here.",
    .again = AGAIN};

LIST_VIEW(view_guest_history, history, .name = "guest history", .title = "Timeline");
