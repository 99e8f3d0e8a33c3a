/* All problems, each piece of the doctor's advice, and what has been accepted. Home only
 * counts the advice. */
#include "tui/view/list_view.h"

#include "backend/wire/params/results.h"
#include "tui/app/issue_list.h"
#include "tui/model/findings.h"
#include "tui/widget/shorten.h"

enum { CHECKED, ACCEPTED }; /* in sources */
enum { REMEDY_WIDTH = 28, AGAIN = 60 /* seconds; a check lists all backups */ };

static json_t *merge_findings(const ListPage *page)
{
    g_autoptr(json_t) answers = json_array();
    PTR_EACH (const ModelNode, node,
              model_get_objects_of_kind(list_page_get_inventory_model(page), OBJECT_NODE)) {
        const json_t *answer = list_page_get_reply_from_node(page, CHECKED, node->base.node);
        if (node->connection == MODEL_CONNECTION_UP)
            json_array_append(answers, (json_t *)(gintptr)answer);
    }
    return findings_merge(answers);
}

static void add_issue_row(const ListPage *page, json_t *issue, json_t *rows)
{
    const Console *console = list_page_get_console(page);
    g_autofree char *remedy = issue_list_describe_remedy(console->attention, issue);
    const int width = MAX(REMEDY_WIDTH, screen_columns(console->screen) / 3);
    g_autofree char *brief = shorten_text(remedy, width, screen_glyphs(console->screen));

    wire_set_string(list_add_row(rows, issue), "brief_remedy", brief);
}

static void add_accepted_row(json_t *acceptance, json_t *rows)
{
    const AcceptedItem accepted = accepted_item(acceptance);
    const char *finding = WIRE_OR(accepted, finding, "");
    const char *reason = WIRE_OR(accepted, reason, "");
    json_t *row = list_add_row(rows, acceptance);

    wire_set_string(row, "severity", "accepted");
    wire_set_string(row, "name", finding);
    wire_set_string(row, LIST_ROLE, "dim");
    wire_set_string_printf(row, "key", "accepted/%s", finding);
    wire_set_string(row, "cause", *reason ? reason : "accepted without a reason");
}

static void add_advice_rows(const ListPage *page, const json_t *advice, const char *severity,
                            json_t *rows)
{
    JSON_EACH (issue, advice)
        if (issue_has_severity(issue, severity))
            add_issue_row(page, issue, rows);
}

static void problems_to_rows(const ListPage *page, const json_t *nothing, json_t *rows)
{
    g_autoptr(json_t) findings = merge_findings(page);
    g_autoptr(json_t) advice =
        issues_list_advice(list_page_get_inventory_model(page), findings);

    add_advice_rows(page, advice, "error", rows);
    JSON_EACH (issue, issue_list_get_issues(list_page_get_console(page)->attention))
        if (!g_str_has_prefix(issue_of(issue).key, ISSUE_CHECK_PREFIX))
            add_issue_row(page, issue, rows);
    add_advice_rows(page, advice, "advice", rows);

    JSON_EACH (acceptance,
               doctor_accepted_result(list_page_get_query_reply(page, ACCEPTED)).accepted)
        add_accepted_row(acceptance, rows);
}

static void show_issue_details(const ListPage *page, const json_t *row, Page *out)
{
    if (issue_has_severity(row, "accepted"))
        return;

    page_add_label_and_value(
        out, "Enter",
        issue_list_get_enter_key_label(list_page_get_console(page)->attention, row));
    issue_list_describe_issue(row, out);
}

#define ON_KEY(function, key)                                                                  \
    static void function(ListPage *page, const json_t *row)                                    \
    {                                                                                          \
        (void)issue_list_handle_keypress(list_page_get_console(page)->attention, row, key);    \
    }
ON_KEY(open_issue, K_ENTER)
ON_KEY(open_log, 'l')
ON_KEY(show_details, 'w')
ON_KEY(dismiss, 'x')

static const ListColumn columns[] = {{"severity", "Severity", LIST_STATE},
                                     {"time", "Since", LIST_WHEN, .rank = COLUMN_MINOR},
                                     {"name", "Object"},
                                     {"cause", "What is wrong", LIST_REASON},
                                     {"brief_remedy", "What to do", .rank = COLUMN_ESSENTIAL},
                                     {"text", "Details", .detail = true},
                                     {"by", "Accepted by", .detail = true},
                                     {"until", "Until", LIST_WHEN, .detail = true},
                                     {0}};

static const ListAction actions_of_problems[] = {
    {"Enter", "remedy", .when = "command", .run = open_issue},
    {"Enter", "open", .when = "text !command", .run = open_issue},
    {"l", "log", .when = "log", .run = open_log},
    {"w", "details", .when = "text", .run = show_details},
    {"x +", "accept", "doctor.accept", .when = "text finding", .run = dismiss},
    {"x", "dismiss", .when = "text !finding", .run = dismiss},
    {"- Enter", "revoke", "doctor.revoke", "finding", .when = "severity=accepted"},
    {0}};

static const ListSource sources[] = {
    [CHECKED] = {.method = "doctor.check", .ask = LIST_ASK_ALL, .privileged = true},
    [ACCEPTED] = {.method = "doctor.accepted", .optional = true},
    {.shape = problems_to_rows},
    {0}};

static const ListSetup problems = {.sources = sources,
                                   .costly = true,
                                   .wide = true,
                                   .columns = columns,
                                   .actions = actions_of_problems,
                                   .identity = "key",
                                   .name = "name",
                                   .detail = show_issue_details,
                                   .again = AGAIN,
                                   .empty = "Nothing needs attention."};

LIST_VIEW(view_problems, problems, .name = "problems", .title = "Problems", .top = true);
