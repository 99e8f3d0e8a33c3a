/* The audit logs of all nodes as one list, newest first. */
#include "tui/view/list_view.h"

#include "backend/wire/task.h"
#include "backend/wire/task_text.h"
#include "tui/model/task_text.h"

/* Returns an audit log entry's result; for a task, the text that the task list shows. */
static json_t *format_audit_entry_result(const Model *model, const json_t *entry)
{
    const char *result = wire_get_string(entry, "result", "");
    const ModelNode *node = model_node_by_name(model, wire_get_string(entry, "node", ""));
    const ModelObject *task =
        node && *result ? model_find_object(model, node->base.node, OBJECT_TASK, result) : NULL;
    char text[256];
    if (!task)
        return wire_json_string_new(task_id_is_valid(result) ? "began a task" : result);

    task_format_status((const ModelTask *)task, text, sizeof text);
    return wire_json_string_new(text);
}

/* Skips audit entries that the replying node holds for another node, if that other node is
 * reachable. ListSetup.identity merges the remaining duplicates into one row. */
static void audit_entries_to_rows(const ListPage *page, const json_t *answer, json_t *rows)
{
    const Model *model = list_page_get_inventory_model(page);
    JSON_EACH (entry, json_object_get(answer, "entries")) {
        const ModelNode *origin = model_node_by_name(model, wire_get_string(entry, "node", ""));
        if (origin && origin->connection == MODEL_CONNECTION_UP &&
            origin->base.node != list_page_get_node_for_row(page, answer))
            continue;

        const char *id = wire_get_string(entry, "object", NULL);
        const ModelGuest *guest = id ? model_find_guest_by_id(model, id) : NULL;
        json_t *row = list_add_row(rows, entry);
        if (guest)
            wire_set_string(row, "name", guest->name);

        g_autofree char *title = task_text_title_from_json(row);
        if (wire_get_string(entry, "token", NULL)) /* a token's name includes the user name */
            json_object_set(row, "who", json_object_get(entry, "token"));
        wire_set_string(row, "what", title);
        json_object_set_new(row, "outcome", format_audit_entry_result(model, entry));
    }
}

/* Lists the parameters under their form labels. */
static void show_audited_call_parameters(const ListPage *page, const json_t *row, Page *out)
{
    const WireMethod *method = wire_method_find(wire_get_string(row, "method", ""));
    g_autoptr(json_t) params = json_loads(wire_get_string(row, "params", "{}"), 0, NULL);
    const json_t *given = json_is_object(json_object_get(row, "params"))
                              ? json_object_get(row, "params")
                              : params;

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

static const ListColumn columns[] = {{"time", "When", LIST_WHEN},
                                     {"who", "By"},
                                     {"what", "What"},
                                     {"node", "Node"},
                                     {"outcome", "Result"},
                                     {0}};

static const ListSetup audit = {
    .sources = ONE_SOURCE(.method = "audit.list", .ask = LIST_ASK_ALL,
                          .params = "{\"limit\":500}", .shape = audit_entries_to_rows),
    .columns = columns,
    .identity = "time node method object",
    .name = "what",
    .sort = "-time",
    .detail = show_audited_call_parameters,
    .empty = "Nobody has changed anything yet.",
    .again = 10};

LIST_VIEW(view_audit, audit, .name = "audit", .title = "Audit log", .top = true);
