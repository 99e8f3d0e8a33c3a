#include "tui/model/issues_private.h"

#include "backend/base/each.h"
#include "backend/doctor/doctor.h"
#include "backend/doctor/kinds.h"
#include "backend/doctor/problem.h"
#include "backend/wire/event_codes.h"
#include "backend/wire/message.h"
#include "backend/wire/params/results.h"
#include "backend/wire/remedy.h"
#include "tui/model/alarm_groups.h"
#include "tui/model/parameter.h"
#include "tui/model/recovery/returned.h"
#include "tui/model/task_text.h"

#include <string.h>

enum {
    SYMPTOMS_MAX = 40,
    NEWS_MAX = 20,
    CAUSES_DEEP = 8,
    TYPO_SECONDS = 10 /* a task that fails this fast is assumed seen by its user */
};

#define NEWS_METHODS "node.upgrade node.reboot node.drain guest.recover ha.start backup.all"

/* One node's report of a problem. */
typedef struct {
    ProblemItem problem; /* owns its `json` */
    const ModelNode *node;
    int blame; /* if nodes report each other: how many name its object */
} Report;

typedef struct {
    const Model *model;
    const IssueContext *context;
    json_t *issues;     /* by key */
    GPtrArray *reports; /* of Report */
    GHashTable *by_id;  /* qualify() of a finding's id -> its first open Report */
} Collector;

bool issue_has_severity(const json_t *issue, const char *severity)
{
    return g_str_equal(issue_of(issue).severity, severity);
}

bool issue_is_error_or_warning(const json_t *issue)
{
    return issue_has_severity(issue, "error") || issue_has_severity(issue, "warning");
}

json_t *issue_new(const char *key, const char *severity, double time, const char *cause,
                  json_t *text)
{
    return json_pack("{s:o,s:s,s:o,s:o?,s:[],s:o*}", "key", wire_json_string_new(key),
                     "severity", severity, "cause", wire_json_string_new(cause), "text", text,
                     "also", "time", time > 0 ? json_real(time) : NULL);
}

void issue_add_symptom(const json_t *issue, json_t *text)
{
    json_t *also = json_object_get(issue, "also");
    bool is_known = json_equal(text, json_object_get(issue, "text"));
    JSON_EACH (earlier, also)
        is_known |= json_equal(text, earlier);

    if (!is_known && json_array_size(also) < SYMPTOMS_MAX)
        json_array_append(also, text);
    json_decref(text);
}

static char *format_guest_key(const ModelObject *guest)
{
    return g_strdup_printf("%d %u", guest->node, guest->number);
}

void issue_add_guest(json_t *issue, const Model *model, const ModelObject *guest)
{
    g_autofree char *key = format_guest_key(guest);
    if (!json_object_get(issue, "guests"))
        json_object_set_new(issue, "guests", json_object());

    wire_set_string(json_object_get(issue, "guests"), key,
                    model_object_display_name(model, guest));
}

void issue_set_remedy(json_t *issue, const json_t *finding)
{
    static const char *const members[] = {"remedy", "command", "run_on"};
    for (size_t i = 0; i < G_N_ELEMENTS(members); i++)
        if (wire_get_string(finding, members[i], NULL))
            json_object_set(issue, members[i], json_object_get(finding, members[i]));

    json_t *remedy = remedy_copy_from(finding);
    if (remedy)
        json_object_set_new(issue, REMEDY_MEMBER, remedy);
    json_object_set(issue, "finding", json_object_get(finding, "id"));
}

char *issue_digest(const json_t *issue)
{
    const Issue line = issue_of(issue);
    return g_strdup_printf("%x-%.0f", g_str_hash(line.key), line.time);
}

/* Steals the issue, and returns it borrowed. */
static json_t *add_issue(const Collector *self, json_t *issue)
{
    json_object_set_new(self->issues, issue_of(issue).key, issue);
    return issue;
}

static const ModelObject *find_object(const Collector *self, const ModelNode *node,
                                      ObjectKind kind, const char *id)
{
    return id ? model_find_object(self->model, node->base.node, kind, id) : NULL;
}

/* object may be NULL. */
static void set_object(const Collector *self, json_t *issue, const ModelNode *teller,
                       const char *object)
{
    const ModelObject *guest = find_object(self, teller, OBJECT_GUEST, object);
    const char *name = object && *object ? object : teller->name;

    wire_set_string(issue, "name",
                    guest ? model_object_display_name(self->model, guest) : name);
    wire_set_nonempty_string(issue, "object", object);
    wire_set_integer(issue, "teller", teller->base.node);
}

static void link_issue_to_task_log(json_t *issue, const ModelTask *task)
{
    json_object_update_new(
        issue, json_pack("{s:s,s:i}", "log", task->base.id, "log_node", (int)task->base.node));
}

/* The retry may have run on another node. Model strings are interned. */
static bool was_retried(const Model *model, const ModelTask *task)
{
    PTR_EACH (const ModelTask, later, model_get_objects_of_kind(model, OBJECT_TASK)) {
        if (later->method != task->method || !(later->created > task->created))
            continue;
        if (later->name == task->name && (task->name || later->base.node == task->base.node))
            return true;
    }
    return false;
}

/* ---- the nodes' reports ---- */

static void report_free(gpointer data)
{
    json_decref(((Report *)data)->problem.json);
    g_free(data);
}

static bool is_failed_task(const Report *report)
{
    return g_str_equal(report->problem.check, PROBLEM_FAILED_TASK);
}

static bool is_error(const Report *report)
{
    return g_str_equal(report->problem.severity, "error");
}

static const ModelTask *find_task(const Collector *self, const Report *report)
{
    return (const ModelTask *)find_object(self, report->node, OBJECT_TASK,
                                          report->problem.task);
}

static bool is_needless(const Collector *self, const Report *report)
{
    /* These last for seconds, or are another node's alarm. */
    if (!report->problem.alarm && g_str_has_prefix(report->problem.key, "cluster/"))
        return true;

    const ModelTask *task = find_task(self, report);
    if (!task || !is_failed_task(report))
        return false;
    if (json_object_get(self->context->seen, task->base.id) &&
        task->ended - task->created < TYPO_SECONDS)
        return true;
    return was_retried(self->model, task);
}

/* Steals problem, which may be NULL. */
static void add_report(const Collector *self, const ModelNode *node, json_t *problem)
{
    const Report report = {.problem = problem_item(problem), .node = node};
    if (json_is_object(problem) && !is_needless(self, &report))
        g_ptr_array_add(self->reports, g_memdup2(&report, sizeof report));
    else
        json_decref(problem);
}

static json_t *parse_remedy(const char *text)
{
    return text ? json_loads(text, 0, NULL) : NULL;
}

/* Until the node has listed its problems. */
static void add_reports_of_alarms(const Collector *self, const ModelNode *node)
{
    g_autoptr(json_t) facts = json_pack("{s:s}", "name", node->name);
    PTR_EACH (const ModelAlarm, alarm, model_get_objects_of_kind(self->model, OBJECT_ALARM)) {
        if (alarm->base.node != node->base.node)
            continue;

        g_autoptr(json_t) item =
            json_pack("{s:s,s:s*,s:s*,s:s*,s:I,s:o*}", "id", alarm->base.id, "object",
                      alarm->object, "severity", alarm->severity, "text", alarm->text, "since",
                      (json_int_t)alarm->since, REMEDY_MEMBER, parse_remedy(alarm->remedy));
        if (!item)
            continue;

        json_t *problem = problem_from_alarm(facts, item);
        wire_set_boolean(problem, "accepted",
                         doctor_find_acceptance(problem, self->context->accepted) != NULL);
        add_report(self, node, problem);
    }
}

static void add_reports_of_node(const Collector *self, const ModelNode *node)
{
    const json_t *listed =
        self->context->problems ? self->context->problems[node->base.node] : NULL;
    JSON_EACH (problem, listed)
        add_report(self, node, json_incref(problem));

    if (!listed)
        add_reports_of_alarms(self, node);
}

/* Standalone nodes repeat each other's names. */
static char *qualify(const ModelNode *node, const char *name)
{
    if (node->cluster)
        return g_strjoin(" ", name, node->cluster, NULL);
    return g_strdup_printf("%s %d", name, node->base.node);
}

/* The first report of a cause speaks for it. */
static int compare_reports(gconstpointer a, gconstpointer b)
{
    const Report *x = *(Report *const *)a, *y = *(Report *const *)b;
    if (is_error(x) != is_error(y))
        return is_error(y) - is_error(x);
    return y->blame - x->blame;
}

static void count_blame(const Collector *self, Report *report)
{
    const ProblemItem *problem = &report->problem;
    if (!problem->shared || problem_kind_find(problem->key)->scope != PROBLEM_OF_PAIR)
        return;

    PTR_EACH (const Report, other, self->reports)
        if (g_strcmp0(other->problem.shared, problem->shared) == 0)
            report->blame += g_str_equal(other->problem.object, problem->object) ||
                             g_str_equal(other->node->name, problem->object);
}

static void index_report(const Collector *self, Report *report, const char *id)
{
    g_autofree char *key = qualify(report->node, id);
    if (!report->problem.accepted && !g_hash_table_contains(self->by_id, key))
        g_hash_table_insert(self->by_id, g_steal_pointer(&key), report);
}

static void sort_and_index_reports(const Collector *self)
{
    PTR_EACH (Report, report, self->reports)
        count_blame(self, report);
    g_ptr_array_sort(self->reports, compare_reports);

    PTR_EACH (Report, report, self->reports) {
        g_autofree char *any_object =
            g_strjoin("@", report->problem.check, report->node->name, NULL);
        index_report(self, report, report->problem.id);
        index_report(self, report, any_object);
    }
}

/* ---- causes and effects ---- */

static json_t *find_issue_of_node(const Collector *self, const char *name)
{
    g_autofree char *key = g_strconcat(ISSUE_NODE_PREFIX, name, NULL);
    return json_object_get(self->issues, key);
}

static json_t *find_issue_of_absence(const Collector *self, const char *finding)
{
    if (!g_str_has_prefix(finding, "node-down:") && !g_str_has_prefix(finding, "agent-down:"))
        return NULL;
    return find_issue_of_node(self, strchr(finding, ':') + 1);
}

/* Returns the issue of the unreachable or isolated node that explains a report, or NULL. */
static json_t *find_explaining_node(const Collector *self, const Report *report)
{
    const ProblemItem *problem = &report->problem;
    const bool is_of_cluster = problem_key_matches(problem->key, "cluster/ ha/ ha");
    json_t *issue = NULL;
    if (is_of_cluster || report->node->connection != MODEL_CONNECTION_UP)
        issue = find_issue_of_node(self, report->node->name);
    if (!issue && is_of_cluster)
        issue = find_issue_of_node(self, problem->object);

    STRINGS_EACH (cause, problem->causes)
        if (!issue)
            issue = find_issue_of_absence(self, cause);
    return issue;
}

/* A warning does not stand for an error. */
static const Report *find_direct_cause(const Collector *self, const Report *report)
{
    STRINGS_EACH (id, report->problem.causes) {
        g_autofree char *key = qualify(report->node, id);
        const Report *cause = g_hash_table_lookup(self->by_id, key);
        if (cause && (is_error(cause) || !is_error(report)))
            return cause;
    }
    return NULL;
}

/* Returns the report itself if nothing explains it, or if causes form a circle. */
static const Report *find_root_cause(const Collector *self, const Report *report)
{
    const Report *root = report;
    for (int depth = 0; depth < CAUSES_DEEP; depth++) {
        const Report *cause = find_direct_cause(self, root);
        if (!cause || find_explaining_node(self, root))
            return root;
        root = cause;
    }
    return report;
}

/* ---- lines ---- */

static char *format_key(const Report *report)
{
    const ProblemItem *problem = &report->problem;
    g_autofree char *name = g_strconcat(problem->accepted ? "accepted " : "",
                                        problem->shared ? problem->shared : problem->id, NULL);
    return qualify(report->node, name);
}

static void link_to_backup_job(const Collector *self, const char *job, json_t *issue)
{
    g_autoptr(GTree) last = last_tasks_of_backup_job(self->model, job);
    for (GTreeNode *at = g_tree_node_first(last); at; at = g_tree_node_next(at)) {
        const ModelTask *task = g_tree_node_value(at);
        if (!task->error)
            continue;

        wire_set_string(issue, "page", "backup-days");
        link_issue_to_task_log(issue, task);
        return;
    }
}

static void link_to_page(const Collector *self, const Report *report, json_t *issue)
{
    const ModelAlarm *alarm = (const ModelAlarm *)find_object(self, report->node, OBJECT_ALARM,
                                                              report->problem.alarm);
    if (!alarm)
        return;

    const ModelStorage *storage = alarm_find_full_storage(self->model, alarm);
    if (storage) {
        wire_set_string(issue, "page", "storage-space");
        wire_set_string(issue, "storage", storage->base.id);
    } else if (alarm_find_held_guest(self->model, alarm)) {
        wire_set_string(issue, "page", "returned");
    } else if (g_str_equal(report->problem.check, "schedule")) {
        link_to_backup_job(self, report->problem.object, issue);
    }
}

/* Each node may have a storage or a link of that name. */
static void name_object(const Collector *self, const Report *report, json_t *issue)
{
    const ProblemItem *problem = &report->problem;
    set_object(self, issue, report->node, problem->object);
    if (find_object(self, report->node, OBJECT_GUEST, problem->object))
        return;

    const bool is_node = model_node_by_name(self->model, problem->object) != NULL;
    const ModelTask *task = find_task(self, report);
    if (task && task->name && is_failed_task(report))
        wire_set_nonempty_string(issue, "name", task->name);
    else if (is_node && problem->affects.count > 1)
        wire_set_string_printf(issue, "name", "%s: %d guests", problem->object,
                               (int)problem->affects.count);
    else if (!is_node && !problem->shared && model_node_count(self->model) > 1)
        wire_set_string_printf(issue, "name", "%s@%s", problem->object, report->node->name);
}

static json_t *describe_report(const Collector *self, const Report *report, const char *key)
{
    const ProblemItem *problem = &report->problem;
    const char *severity = is_error(report) ? "error" : "warning";
    json_t *issue =
        issue_new(key, problem->accepted ? "advice" : severity, (double)problem->since,
                  problem->cause, wire_json_string_new(problem->text));
    issue_set_remedy(issue, problem->json);
    wire_set_nonempty_string(issue, "hint", problem_kind_find(problem->key)->remedy);
    name_object(self, report, issue);

    const ModelTask *task = find_task(self, report);
    if (task)
        link_issue_to_task_log(issue, task);
    if (is_failed_task(report)) {
        (void)json_object_del(issue, "finding");
        json_object_set_new(issue, "tasks", json_object());
    }
    return issue;
}

/* Adds a further report of the issue's cause. */
static void merge_report(json_t *issue, const Report *report)
{
    const Issue first = issue_of(issue);
    const ProblemItem *problem = &report->problem;
    if (g_str_equal(first.text, problem->text))
        issue_add_symptom(issue, json_sprintf("on %s", report->node->name));
    else
        issue_add_symptom(issue, json_sprintf("%s: %s", report->node->name, problem->text));

    const bool has_other_object = !g_str_equal(first.object, problem->object);
    if (has_other_object && !report->blame)
        wire_set_integer(issue, "more", first.more + 1);

    /* Without its node, an id accepts the problem on all nodes. */
    const char *finding = first.finding;
    if (finding && !g_str_equal(finding, problem->id))
        wire_set_string_printf(issue, "finding", "%.*s", (int)strcspn(finding, "@"), finding);
}

static void add_guests_of_report(const Collector *self, const Report *report, json_t *issue)
{
    const ModelObject *own =
        find_object(self, report->node, OBJECT_GUEST, report->problem.object);
    if (own)
        issue_add_guest(issue, self->model, own);

    STRINGS_EACH (id, report->problem.affects) {
        const ModelObject *guest = find_object(self, report->node, OBJECT_GUEST, id);
        if (guest)
            issue_add_guest(issue, self->model, guest);
    }
}

/* The text of a failure does not say where it happened. */
static void add_node_of_failure(const Collector *self, const Report *report, json_t *issue)
{
    if (!is_failed_task(report) && !g_str_equal(report->problem.check, "schedule"))
        return;
    if (model_node_count(self->model) < 2)
        return;

    const char *known = issue_of(issue).node;
    g_auto(GStrv) names = g_strsplit(known, ",", -1);
    if (!g_strv_contains((const char *const *)names, report->node->name))
        wire_set_string_printf(issue, "node", "%s%s%s", known, *known ? "," : "",
                               report->node->name);
}

static void add_line(const Collector *self, const Report *report)
{
    g_autofree char *key = format_key(report);
    json_t *issue = json_object_get(self->issues, key);
    if (issue) {
        merge_report(issue, report);
    } else {
        issue = add_issue(self, describe_report(self, report, key));
        link_to_page(self, report, issue);
        if (g_str_equal(report->problem.check, "quorum"))
            issue_explain_lost_quorum(self->model, issue);
    }

    add_node_of_failure(self, report, issue);
    add_guests_of_report(self, report, issue);
    if (is_failed_task(report) && report->problem.task)
        wire_set_integer(json_object_get(issue, "tasks"), report->problem.task,
                         report->node->base.node);
}

static void add_lines_of_reports(const Collector *self)
{
    g_autoptr(GPtrArray) effects = g_ptr_array_new();
    PTR_EACH (Report, report, self->reports) {
        if (find_explaining_node(self, report) || find_root_cause(self, report) != report)
            g_ptr_array_add(effects, report);
        else
            add_line(self, report);
    }

    PTR_EACH (const Report, effect, effects) {
        const Report *root = find_root_cause(self, effect);
        g_autofree char *key = format_key(root);
        json_t *issue = find_explaining_node(self, root);
        if (!issue)
            issue = json_object_get(self->issues, key);
        issue_add_symptom(issue, wire_json_string_new(effect->problem.text));
        add_guests_of_report(self, effect, issue);
    }
}

/* ---- the problems of each guest ---- */

const json_t *issues_of_guest(const json_t *by_guest, const ModelObject *guest)
{
    g_autofree char *key = format_guest_key(guest);
    return json_object_get(by_guest, key);
}

static void add_to_guest(const Collector *self, const Report *report, const char *id,
                         json_t *by_guest)
{
    const ModelObject *guest = find_object(self, report->node, OBJECT_GUEST, id);
    if (!guest)
        return;

    g_autofree char *guest_key = format_guest_key(guest);
    (void)json_object_update_missing_new(by_guest, json_pack("{s:[]}", guest_key));
    json_t *issues = json_object_get(by_guest, guest_key);
    if (!wire_array_find(issues, "key", report->problem.key))
        json_array_append_new(issues, describe_report(self, report, report->problem.key));
}

/* A guest's pages show its last task themselves. */
static void index_by_guest(const Collector *self, json_t *by_guest)
{
    PTR_EACH (const Report, report, self->reports) {
        if (report->problem.accepted || is_failed_task(report))
            continue;

        add_to_guest(self, report, report->problem.object, by_guest);
        STRINGS_EACH (id, report->problem.affects)
            add_to_guest(self, report, id, by_guest);
    }
}

/* ---- the doctor's advice ---- */

/* Whether the finding is open, and in no list of problems. */
static bool is_advice(FindingItem finding)
{
    if (doctor_is_alarm_check_name(finding.check) || !WIRE_OR(finding, advice, true))
        return false;
    return !json_is_object(finding.accepted);
}

static json_t *issue_new_for_advice(const Collector *self, const char *key, FindingItem finding)
{
    const char *cause = problem_kind_find(key)->cause;
    const char *severity = g_str_equal(finding.severity, "error") ? "error" : "advice";
    json_t *issue = issue_new(key, severity, 0, cause ? cause : finding.text,
                              wire_json_string_new(finding.text));
    issue_set_remedy(issue, finding.json);

    const ModelNode *node = model_node_by_name(self->model, WIRE_OR(finding, node, ""));
    if (node)
        set_object(self, issue, node, finding.object);
    else
        wire_set_string(issue, "name", "cluster");
    return issue;
}

/* Adds one line for each check. */
static void add_advice(const Collector *self, FindingItem finding)
{
    if (!is_advice(finding))
        return;

    g_autofree char *key = g_strconcat(ISSUE_CHECK_PREFIX, finding.check, NULL);
    json_t *issue = json_object_get(self->issues, key);
    if (!issue) {
        add_issue(self, issue_new_for_advice(self, key, finding));
        return;
    }

    issue_add_symptom(issue, wire_json_string_new(finding.text));
    wire_set_integer(issue, "more", issue_of(issue).more + 1);
}

json_t *issues_list_advice(const Model *model, const json_t *findings)
{
    const Collector self = {.model = model};
    json_t *issues = json_array();

    WIRE_EACH (finding_item, finding, findings) {
        if (!is_advice(finding))
            continue;

        g_autofree char *key = g_strconcat(ISSUE_CHECK_PREFIX, finding.check, NULL);
        json_t *issue = issue_new_for_advice(&self, key, finding);
        wire_set_string(issue, "key", finding.id);
        json_array_append_new(issues, issue);
    }
    return issues;
}

/* ---- since the last visit ---- */

static bool happened_since_last_visit(const IssueContext *context, double time)
{
    return context->visited > 0 && time > context->visited && time < context->opened;
}

static void add_news_of_tasks(const Collector *self)
{
    PTR_EACH (const ModelTask, task, model_get_objects_of_kind(self->model, OBJECT_TASK)) {
        if (!task->outcome || !task->method ||
            !happened_since_last_visit(self->context, task->ended))
            continue;
        if (!parameter_name_in_list(task->method, NEWS_METHODS) ||
            was_retried(self->model, task))
            continue;

        g_autofree char *text = g_strjoin(". Warning: ", task->outcome, task->warning, NULL);
        json_t *issue = add_issue(self, issue_new(task->base.id, "past", task->ended, text,
                                                  wire_json_string_new(text)));
        set_object(self, issue, model_node_at(self->model, task->base.node), NULL);
        link_issue_to_task_log(issue, task);
    }
}

/* Returns whether a task or an active alarm already reports the event. */
static bool is_event_already_reported(const Model *model, const ModelEvent *event)
{
    PTR_EACH (const ModelAlarm, alarm, model_get_objects_of_kind(model, OBJECT_ALARM))
        if (alarm->object == event->object)
            return true;

    /* One that was stored without a code may be a task's. */
    return !event->code || g_str_equal(event->code, EVENT_CODE_TASK_FAILED);
}

static void add_missed_error_events(const Collector *self)
{
    guint added = 0;
    PTR_EACH (const ModelEvent, event, model_get_objects_of_kind(self->model, OBJECT_EVENT)) {
        if (!event->text || !happened_since_last_visit(self->context, event->time))
            continue;
        if (g_strcmp0(event->severity, "error") != 0 ||
            is_event_already_reported(self->model, event) || added++ >= NEWS_MAX)
            continue;

        g_autofree char *text = g_strconcat("Earlier: ", event->text, NULL);
        json_t *issue = add_issue(
            self, issue_new(text, "past", event->time, text, wire_json_string_new(text)));
        set_object(self, issue, model_node_at(self->model, event->base.node), event->object);
    }
}

/* Guests that can move back are no fault, so this line is only news. */
static void add_news_of_returned_node(const Collector *self, const ModelNode *node)
{
    if (node->connection != MODEL_CONNECTION_UP || node->quorate != TRUE)
        return;

    g_autoptr(GPtrArray) taken = returned_list_taken_guests(self->model, node);
    if (taken->len == 0)
        return;

    g_autofree char *key = g_strconcat("returned ", node->name, NULL);
    json_t *text = json_sprintf("%s is back: %u of its recovered guests can return to it",
                                node->name, taken->len);
    json_t *issue = add_issue(self, issue_new(key, "past", (double)node->boot,
                                              "is back, and its guests can return", text));
    wire_set_string(issue, "page", "returned");
    set_object(self, issue, node, node->name);
}

/* ---- the list ---- */

typedef enum { REACH_NODE, REACH_GUESTS, REACH_OTHER, REACH_COUNT } Reach;

enum {
    RANK_ERROR = 0,
    RANK_WARNING = RANK_ERROR + REACH_COUNT,
    RANK_PAST = RANK_WARNING + REACH_COUNT,
    RANK_ADVICE
};

static Reach get_reach(const Issue *issue)
{
    if (g_str_has_prefix(issue->key, ISSUE_NODE_PREFIX))
        return REACH_NODE;
    return issue->guests ? REACH_GUESTS : REACH_OTHER;
}

static int issue_sort_rank(const Issue *issue)
{
    if (g_str_equal(issue->severity, "error"))
        return RANK_ERROR + (int)get_reach(issue);
    if (g_str_equal(issue->severity, "warning"))
        return RANK_WARNING + (int)get_reach(issue);
    return g_str_equal(issue->severity, "past") ? RANK_PAST : RANK_ADVICE;
}

static int compare_issues(gconstpointer a, gconstpointer b)
{
    const Issue *x = a, *y = b;
    const double newer = y->time - x->time;
    const int ranks = issue_sort_rank(x) - issue_sort_rank(y);
    return ranks ? ranks : (newer > 0) - (newer < 0);
}

static json_t *list_in_order(const Collector *self)
{
    g_autoptr(GArray) sorted = g_array_new(FALSE, FALSE, sizeof(Issue));
    JSON_MEMBERS (key, issue, self->issues) {
        g_autofree char *digest = issue_digest(issue);
        const Issue line = issue_of(issue);
        if (!json_object_get(self->context->hidden, digest))
            g_array_append_val(sorted, line);
    }
    g_array_sort(sorted, compare_issues);

    json_t *issues = json_array();
    ARRAY_EACH (const Issue, issue, sorted) {
        if (issue->more)
            wire_set_string_printf(issue->json, "name", "%s +%d", issue->name,
                                   (int)issue->more);
        json_array_append(issues, issue->json);
    }
    return issues;
}

json_t *issues_collect(const Model *model, const IssueContext *context, json_t *by_guest)
{
    g_autoptr(json_t) by_key = json_object();
    g_autoptr(GPtrArray) reports = g_ptr_array_new_with_free_func(report_free);
    g_autoptr(GHashTable) by_id = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
    const Collector self = {model, context, by_key, reports, by_id};

    PTR_EACH (const ModelNode, node, model_get_objects_of_kind(model, OBJECT_NODE)) {
        json_t *issue = issue_new_for_node(model, node);
        if (issue)
            set_object(&self, add_issue(&self, issue), node, node->name);
        add_reports_of_node(&self, node);
        add_news_of_returned_node(&self, node);
    }

    sort_and_index_reports(&self);
    add_lines_of_reports(&self);
    if (by_guest)
        index_by_guest(&self, by_guest);

    add_news_of_tasks(&self);
    add_missed_error_events(&self);
    WIRE_EACH (finding_item, finding, context->findings)
        add_advice(&self, finding);
    return list_in_order(&self);
}
