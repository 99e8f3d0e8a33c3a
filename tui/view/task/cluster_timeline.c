/* What has happened, newest first: the nodes' events, and for admins the audit log. A task is
 * one row, although both have it. As a tab of a node or a storage, it lists only that one's
 * rows. */
#include "tui/view/list_view.h"

#include "backend/wire/params/results.h"
#include "backend/wire/task.h"
#include "backend/wire/task_text.h"
#include "tui/model/audit.h"
#include "tui/model/task_text.h"
#include "tui/view/views.h"

#include <math.h>

enum { AUDITED /* in sources */, AGAIN = 10 /* s */ };

typedef struct {
    const ListPage *page;
    const Model *model;
    json_t *rows;
    json_t *of_task; /* task ID -> the row of its event */
} Timeline;

static const char *get_node_name(const Timeline *self, guint index)
{
    const ModelNode *node = model_node_at(self->model, index);
    return node ? node->name : NULL;
}

/* Whether the row is about the page's node or storage. The cluster's page has all rows. */
static bool is_in_scope(const Timeline *self, const json_t *row)
{
    const EventItem event = event_item(row);
    const InventoryRef *subject = list_page_get_inventory_ref(self->page);
    const char *object = WIRE_OR(event, object, "");
    if (!*subject->id)
        return true;
    if (subject->kind == OBJECT_STORAGE)
        return g_str_equal(object, subject->id) ||
               wire_strings_contain(event.storages, subject->id);

    const char *node = get_node_name(self, subject->node);
    return g_strcmp0(WIRE_OR(event, node, ""), node) == 0 || g_strcmp0(object, node) == 0;
}

/* The column has the first word only: "schedule nightly-production" would crowd out the text.
 */
static void set_user(json_t *row, const char *who)
{
    if (!who || !*who)
        return;

    g_autofree char *brief = g_strndup(who, strcspn(who, " "));
    wire_set_string(row, "by", brief);
    wire_set_string(row, "who", who);
}

/* Steals row. */
static void add_row(const Timeline *self, guint node, json_t *row)
{
    const EventItem event = event_item(row);
    const char *object = WIRE_OR(event, object, "");
    if (model_find_object(self->model, node, OBJECT_GUEST, object))
        wire_set_string(row, "guest", object);
    wire_set_integer(row, "teller", node);

    if (is_in_scope(self, row))
        json_array_append(self->rows, row);
    json_decref(row);
}

/* ---- events ---- */

static void add_event(const Timeline *self, const ModelEvent *event)
{
    json_t *row = json_pack("{s:f}", "time", isnan(event->time) ? 0 : event->time);
    wire_set_string(row, "id", event->base.id);
    wire_set_string(row, "node", get_node_name(self, event->base.node));
    wire_set_nonempty_string(row, "severity", event->severity);
    wire_set_nonempty_string(row, "object", event->object);
    set_user(row, event->who);
    wire_set_nonempty_string(row, "text", event->text);

    if (event->storages) {
        g_auto(GStrv) storages = g_strsplit(event->storages, " ", -1);
        json_object_set_new(row, "storages", wire_array_from_strv(storages));
    }

    if (event->task)
        json_object_set(self->of_task, event->task, row);
    if (event->task &&
        model_find_object(self->model, event->base.node, OBJECT_TASK, event->task))
        wire_set_string(row, "task", event->task);
    add_row(self, event->base.node, row);
}

/* ---- the audit log ---- */

/* Returns how the call ended (g_free), or NULL if there is nothing to tell. */
static char *describe_result(const char *result, const ModelTask *task)
{
    char status[256];
    if (!task)
        return task_id_is_valid(result) || text_is_any(result, "", "ok") ? NULL
                                                                         : g_strdup(result);

    task_format_status(task, status, sizeof status);
    return g_strdup(status);
}

static void add_call(const Timeline *self, guint node, json_t *entry)
{
    const AuditItem call = audit_item(entry);
    const char *result = WIRE_OR(call, result, "");
    const ModelObject *task = model_find_object(self->model, node, OBJECT_TASK, result);
    const ModelGuest *guest = model_find_guest_near(self->model, node, call.object);
    json_t *row = json_copy(entry);
    if (guest)
        wire_set_string(row, "name", guest->name);

    g_autofree char *title = task_text_title_from_json(row);
    g_autofree char *outcome = describe_result(result, (const ModelTask *)task);
    g_autofree char *text = g_strjoin(": ", title, outcome, NULL);
    wire_set_string(row, "text", text);
    wire_set_string(row, "severity", outcome && !task ? "warning" : "info");
    wire_set_nonempty_string(row, "task", task ? task->id : NULL);
    set_user(row, WIRE_OR(call, token, call.who));

    g_autoptr(json_t) params = task_text_get_rpc_params(entry);
    json_object_set_new(row, "storages",
                        task_list_storages(WIRE_OR(call, method, ""), params, NULL));
    add_row(self, node, row);
}

/* A task's event tells how it ended, and the audit entry adds how it was asked for. */
static void add_audit_entry(const Timeline *self, guint node, json_t *entry)
{
    const AuditItem call = audit_item(entry);
    json_t *row = json_object_get(self->of_task, WIRE_OR(call, result, ""));
    if (!row) {
        add_call(self, node, entry);
        return;
    }

    wire_set_nonempty_string(row, "method", call.method);
    json_object_set_new(row, "params", json_deep_copy(call.params));
    set_user(row, call.token);
}

static void add_audit_logs(const Timeline *self)
{
    g_autoptr(json_t) logs = json_object();
    PTR_EACH (const ModelNode, node, model_get_objects_of_kind(self->model, OBJECT_NODE)) {
        const json_t *reply =
            list_page_get_reply_from_node(self->page, AUDITED, node->base.node);
        if (node->connection == MODEL_CONNECTION_UP)
            json_object_set_new(logs, node->name,
                                json_deep_copy(audit_list_result(reply).entries));
    }

    g_autoptr(json_t) entries = audit_logs_merge(logs, G_MAXSIZE);
    WIRE_EACH (audit_item, entry, entries) {
        const ModelNode *node = model_node_by_name(self->model, WIRE_OR(entry, node, ""));
        add_audit_entry(self, node ? node->base.node : 0, entry.json);
    }
}

static void timeline_to_rows(const ListPage *page, const json_t *nothing, json_t *rows)
{
    g_autoptr(json_t) of_task = json_object();
    const Timeline self = {.page = page,
                           .model = list_page_get_inventory_model(page),
                           .rows = rows,
                           .of_task = of_task};

    PTR_EACH (const ModelEvent, event, model_get_objects_of_kind(self.model, OBJECT_EVENT))
        add_event(&self, event);
    add_audit_logs(&self);
}

/* ---- the list ---- */

/* Lists the parameters under their form labels. */
static void show_audited_call_parameters(const ListPage *page, const json_t *row, Page *out)
{
    const AuditItem call = audit_item(row);
    const WireMethod *method = wire_method_find(WIRE_OR(call, method, ""));
    g_autoptr(json_t) given = task_text_get_rpc_params(row);

    for (const WireParameter *one = method ? method->parameters : NULL; one && one->name;
         one++) {
        const json_t *value = json_object_get(given, one->name);
        g_autofree char *text = wire_parameter_to_text(one, value);
        g_autofree char *label = g_strdelimit(
            g_strdup(one->label && *one->label ? one->label : one->name), "_", ' ');
        *label = g_ascii_toupper(*label);
        if (text)
            page_add_styled_field(out, ROLE_TEXT, label, text);
    }
}

static const ModelObject *find_object_of_row(const ListPage *page, const json_t *row,
                                             ObjectKind kind)
{
    return model_find_object(list_page_get_inventory_model(page),
                             (guint)wire_get_integer(row, "teller", 0), kind,
                             wire_get_string(row, object_kind_name(kind), ""));
}

static void open_log(ListPage *page, const json_t *row)
{
    const ModelObject *task = find_object_of_row(page, row, OBJECT_TASK);
    if (task)
        console_open_object(list_page_get_console(page), task);
}

/* Only a task has the same name here and in its guest's history. Other changes are undone
 * there.
 */
static void undo_change(ListPage *page, const json_t *row)
{
    const ModelObject *guest = find_object_of_row(page, row, OBJECT_GUEST);
    const char *task = event_item(row).task;
    if (!guest)
        return;
    if (!task) {
        console_open_tab(list_page_get_console(page), guest, "Timeline");
        return;
    }

    json_t *given = json_pack("{s:s,s:s}", "guest", model_object_get_id(guest), "entry", task);
    list_begin_action(page, "undo.entry", (ActionCall){.node = guest->node, .given = given});
}

static const ListColumn columns[] = {
    {"time", "When", LIST_WHEN, .rank = COLUMN_ESSENTIAL},
    {"severity", "Severity", LIST_STATE, .rank = COLUMN_ESSENTIAL},
    {"node", "Node"},
    {"by", "By", .rank = COLUMN_ESSENTIAL},
    {"text", "What happened", .rank = COLUMN_ESSENTIAL},
    {"object", "About", .detail = true},
    {"who", "User", .detail = true},
    {0}};

static const ListAction actions_of_entries[] = {
    {"u", "undo", .when = "guest who", .run = undo_change},
    {"l", "log", .when = "task", .run = open_log},
    {"Z", "undo my last", "undo"},
    {0}};

static const ListSource sources[] = {[AUDITED] = {.method = "audit.list",
                                                  .ask = LIST_ASK_ALL,
                                                  .params = "{\"limit\":500}",
                                                  .privileged = true,
                                                  .slow = true},
                                     {.shape = timeline_to_rows},
                                     {0}};

static const ListSetup timeline = {.sources = sources,
                                   .costly = true,
                                   .columns = columns,
                                   .wide = true,
                                   .configured = "events",
                                   .actions = actions_of_entries,
                                   .identity = "time node id method object",
                                   .name = "object",
                                   .sort = "-time",
                                   .detail = show_audited_call_parameters,
                                   .empty = "Nothing has happened yet.",
                                   .again = AGAIN};

LIST_VIEW(view_timeline, timeline, .name = "timeline", .title = "Timeline", .top = true);
