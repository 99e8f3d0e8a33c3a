/* The doctor's findings on all nodes, followed by the accepted findings. */
#include "backend/base/error.h"
#include "tui/app/issue_list.h"
#include "tui/model/findings.h"
#include "tui/view/list_view.h"

enum { CHECKED /* index in sources */, AGAIN = 60 /* seconds; a refresh lists all backups */ };

static json_t *collect_node_replies(const ListPage *page)
{
    json_t *answers = json_array();
    PTR_EACH (const ModelNode, node,
              model_get_objects_of_kind(list_page_get_inventory_model(page), OBJECT_NODE)) {
        const json_t *answer = list_page_get_reply_from_node(page, CHECKED, node->base.node);
        g_autoptr(GError) silence = NULL;
        wire_error_set(&silence, WIRE_ERROR_UNREACHABLE,
                       "this Gantry console is not connected to the node");
        if (node->connection == MODEL_CONNECTION_UP)
            json_array_append(answers, (json_t *)(gintptr)answer);
        else if (node->connection != MODEL_CONNECTION_CONNECTING)
            json_array_append_new(answers, findings_from_node_error(node->name, silence));
    }
    return answers;
}

static void doctor_findings_to_rows(const ListPage *page, const json_t *unused, json_t *rows)
{
    g_autoptr(json_t) answers = collect_node_replies(page);
    g_autoptr(json_t) findings = findings_merge(answers);

    JSON_EACH (finding, findings)
        if (json_is_null(json_object_get(finding, "accepted"))) {
            json_object_set(finding, "finding", json_object_get(finding, "id"));
            json_object_set(finding, "state", json_object_get(finding, "severity"));
            json_array_append(rows, finding);
        }
}

static void format_accepted_finding_row(const ListPage *page, json_t *row)
{
    const char *reason = wire_get_string(row, "reason", "");
    wire_set_string(row, "state", "accepted");
    wire_set_string(row, LIST_ROLE, "dim");
    wire_set_string_printf(row, "text", "%s%s%s", wire_get_string(row, "finding", ""),
                           *reason ? ": " : "", reason);
}

static const ListSource sources[] = {
    [CHECKED] = {.method = "doctor.check", .ask = LIST_ASK_ALL},
    {.shape = doctor_findings_to_rows},
    {.method = "doctor.accepted",
     .member = "accepted",
     .amend = format_accepted_finding_row,
     .optional = true},
    {0}};

static const ListColumn columns[] = {{"state", "Severity", LIST_STATE},
                                     {"text", "What is wrong", LIST_REASON},
                                     {"remedy", "Remedy", .detail = true},
                                     {"command", "Command", .detail = true},
                                     {"run_on", "As root on", .detail = true},
                                     {"finding", "Finding", .detail = true},
                                     {"by", "Accepted by", .detail = true},
                                     {"until", "Until", LIST_WHEN, .detail = true},
                                     {0}};

static void show_details(ListPage *page, const json_t *row)
{
    Console *console = list_page_get_console(page);
    g_autoptr(Page) text = page_new(screen_glyphs(console->screen));
    for (const ListColumn *column = columns; column->member; column++) {
        g_autofree char *value = column->format == LIST_WHEN
                                     ? page_format_json_timestamp(row, column->member)
                                     : page_format_value(row, column->member);
        if (value)
            page_add_label_and_value(text, column->title, value);
    }

    list_show_text_dialog(console, "Finding", text);
}

static void apply_remedy(ListPage *page, const json_t *row)
{
    g_autoptr(json_t) issue = json_deep_copy(row);
    issue_set_remedy(issue, row);
    (void)issue_list_handle_keypress(list_page_get_console(page)->attention, issue, K_ENTER);
}

static const ListAction actions_of_findings[] = {
    {"Enter", "remedy", .when = "state=warning|error", .run = apply_remedy},
    {"w Enter", "read", .given = "", .run = show_details},
    {"+ Enter", "accept", "doctor.accept", "finding severity", .when = "state=warning|error"},
    {"- Enter", "revoke", "doctor.revoke", "finding", .when = "state=accepted"},
    {0}};

static const ListSetup findings = {.sources = sources,
                                   .columns = columns,
                                   .actions = actions_of_findings,
                                   .identity = "finding state",
                                   .name = "finding",
                                   .again = AGAIN,
                                   .empty = "The doctor finds nothing wrong."};

LIST_VIEW(view_doctor, findings, .name = "doctor", .title = "Doctor", .top = true);
