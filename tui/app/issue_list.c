#include "tui/app/issue_list.h"

#include "backend/wire/message.h"
#include "backend/wire/params/results.h"
#include "backend/wire/remedy.h"
#include "tui/app/action/remedy.h"
#include "tui/app/action/results.h"
#include "tui/app/console_private.h"
#include "tui/app/frame.h"
#include "tui/app/page/list_page.h"
#include "tui/app/page/sections.h"
#include "tui/app/problem_feed.h"
#include "tui/model/findings.h"
#include "tui/model/units.h"

enum {
    DEADLINE = 120000, /* ms */
    KEY_FRAME = 20000, /* microseconds from a key to the frame that answers it */
    /* Seconds until the doctor's next check. A check lists all backups, so it runs rarely. */
    FIRST_CHECK = 3,
    CHECK_AFTER_ACTION = 10,
    CHECK_AFTER_TASK = 120,
    CHECK_AGAIN = 900,
    HIDDEN_MAX = 40, /* lines that a user's state file remembers */
};

struct IssueList {
    Console *console;
    Cluster *cluster;
    Model *model;
    ProblemFeed *feed;
    IssueContext context;
    json_t *by_guest;          /* rebuilt with `issues` */
    json_t *issues;            /* cache; rebuilt once a second, or if `collected` is cleared */
    gint64 collected, checked; /* monotonic seconds */
    gint64 message;     /* console->message_until at the last check, to detect a new message */
    json_t *answers;    /* replies so far to the running doctor check (node by node), or NULL */
    bool tasks_changed; /* since the last check */
    gint64 findings_changed; /* sum_findings_changed() at the last check */
    guint next_node;
    ClusterCall *ask;
};

static gint64 monotonic_seconds(void)
{
    return g_get_monotonic_time() / G_USEC_PER_SEC;
}

static double load_timestamp(const IssueList *self, const char *what)
{
    g_autofree char *key = g_strjoin(".", what, cluster_name(self->cluster), NULL);
    const char *text = ui_state_get(self->console->state, key);
    return text ? g_ascii_strtod(text, NULL) : 0;
}

static void save_cluster_timestamp_in_ui_state(const IssueList *self, const char *what)
{
    char text[G_ASCII_DTOSTR_BUF_SIZE];
    g_autofree char *key = g_strjoin(".", what, cluster_name(self->cluster), NULL);
    ui_state_set_and_save_entry(self->console->state, key,
                                g_ascii_dtostr(text, sizeof text, wall_clock_seconds()));
}

static json_t *load_hidden_lines(const IssueList *self)
{
    g_autofree char *key = g_strconcat("hidden.", cluster_name(self->cluster), NULL);
    json_t *hidden = json_object();
    SPLIT_EACH (digest, ui_state_get(self->console->state, key), " ")
        wire_set_boolean(hidden, digest, TRUE);
    return hidden;
}

static void on_list_changed(gpointer user)
{
    IssueList *self = user;
    self->collected = 0;
    console_queue_redraw(self->console);
}

static void on_inventory_changed(ModelChange change, ModelObject *object, guint64 fields,
                                 gpointer user)
{
    IssueList *self = user;
    self->tasks_changed |= object->kind == OBJECT_TASK;
    if (object->kind == OBJECT_ALARM ||
        (object->kind == OBJECT_NODE &&
         (change != MODEL_CHANGED || ((ModelNode *)object)->connection != MODEL_CONNECTION_UP)))
        self->collected = 0;
}

IssueList *issue_list_new(Console *console)
{
    IssueList *self = g_new(IssueList, 1);
    *self = (IssueList){console, console_current_cluster(console), console_inventory(console),
                        .checked = monotonic_seconds() - CHECK_AGAIN + FIRST_CHECK};
    self->feed = problem_feed_new(self->cluster, on_list_changed, self);
    self->by_guest = json_object();
    self->context = (IssueContext){.visited = load_timestamp(self, "visited"),
                                   .opened = wall_clock_seconds(),
                                   .problems = problem_feed_get_lists(self->feed),
                                   .seen = json_object(),
                                   .hidden = load_hidden_lines(self)};
    model_add_change_listener(self->model, on_inventory_changed, self);
    return self;
}

void issue_list_free(IssueList *self)
{
    if (!self)
        return;

    if (action_choose_node_to_query(self->model, NULL))
        save_cluster_timestamp_in_ui_state(self, "visited");

    model_remove_change_listener(self->model, on_inventory_changed, self);
    problem_feed_free(self->feed);
    cluster_call_cancel(&self->ask);
    json_t *owned[] = {self->issues,           self->answers,      self->context.findings,
                       self->context.accepted, self->context.seen, self->context.hidden,
                       self->by_guest};
    for (size_t i = 0; i < G_N_ELEMENTS(owned); i++)
        json_decref(owned[i]);
    g_free(self);
}

/* ---- the doctor ---- */

/* Stores one node's doctor.check reply and queries the next node; call it with a NULL result to
 * start. Failing nodes are left to Problems to report. */
static void run_doctor_on_next_node(const json_t *result, const GError *error, gpointer user)
{
    IssueList *self = user;
    self->ask = NULL;
    json_array_append(self->answers, (json_t *)(gintptr)result);

    while (self->next_node < model_node_count(self->model)) {
        const ModelNode *node = model_node_at(self->model, self->next_node++);
        if (node && node->connection == MODEL_CONNECTION_UP) {
            self->ask = cluster_call(self->cluster, node->base.node, "doctor.check", NULL,
                                     DEADLINE, run_doctor_on_next_node, self);
            return;
        }
    }

    g_autoptr(json_t) answers = g_steal_pointer(&self->answers);
    wire_json_unref_and_set(&self->context.findings, findings_merge(answers));
    wire_json_unref_and_set(
        &self->context.accepted,
        json_deep_copy(doctor_check_result(json_array_get(answers, 0)).accepted));

    self->checked = monotonic_seconds();
    self->collected = 0;
    console_queue_redraw(self->console);
}

/* Returns a number that changes when any node's periodic checks have news. */
static gint64 sum_findings_changed(const Model *model)
{
    gint64 sum = 0;
    PTR_EACH (const ModelNode, node, model_get_objects_of_kind(model, OBJECT_NODE))
        sum += CLAMP(node->findings_changed, 0, G_MAXUINT32);
    return sum;
}

void issue_list_run_health_checks_if_due(IssueList *self)
{
    int interval =
        self->tasks_changed && self->context.findings ? CHECK_AFTER_TASK : CHECK_AGAIN;
    const gint64 findings_changed = sum_findings_changed(self->model);
    if (self->message != self->console->message_until ||
        self->findings_changed != findings_changed)
        interval = CHECK_AFTER_ACTION;

    if (self->answers || monotonic_seconds() - self->checked < interval ||
        !cluster_inventory_is_loaded(self->cluster) ||
        !action_choose_node_to_query(self->model, NULL))
        return;

    self->findings_changed = findings_changed;
    self->message = self->console->message_until;
    self->answers = json_array();
    self->next_node = 0;
    self->tasks_changed = false;
    run_doctor_on_next_node(NULL, NULL, self);
}

/* ---- the list ---- */

/* A failure costs only a notification that was not needed. */
static void on_marked_as_seen(const json_t *result, const GError *error, gpointer user)
{
}

static void mark_errors_as_seen(const IssueList *self)
{
    PTR_EACH (const Message, message, self->console->messages) {
        const InventoryRef *task = &message->task;
        if (message->role != ROLE_ERROR || !*task->id ||
            json_object_get(self->context.seen, task->id))
            continue;

        wire_set_boolean(self->context.seen, task->id, TRUE);
        if (model_find_object(self->model, task->node, OBJECT_TASK, task->id))
            (void)cluster_call(self->cluster, task->node, "task.seen",
                               json_pack("{s:s}", "task", task->id), DEADLINE,
                               on_marked_as_seen, NULL);
    }
}

const json_t *issue_list_get_issues(IssueList *self)
{
    if (self->issues && self->collected == monotonic_seconds())
        return self->issues;

    /* Collecting walks all guests. The frame that answers a key leaves that to the next tick.
     */
    const bool answers_key =
        self->console->priv->last_frame - self->console->last_key < KEY_FRAME;
    if (self->issues && answers_key && self->collected + 1 == monotonic_seconds())
        return self->issues;

    problem_feed_poll(self->feed);
    mark_errors_as_seen(self);
    json_object_clear(self->by_guest);
    wire_json_unref_and_set(&self->issues,
                            issues_collect(self->model, &self->context, self->by_guest));
    self->collected = monotonic_seconds();
    return self->issues;
}

const json_t *issue_list_get_issues_of_guest(IssueList *self, const ModelObject *guest)
{
    (void)issue_list_get_issues(self);
    return issues_of_guest(self->by_guest, guest);
}

Role issue_list_choose_role(const json_t *issue)
{
    if (!issue_is_error_or_warning(issue))
        return ROLE_DIM;
    return issue_has_severity(issue, "error") ? ROLE_ERROR : ROLE_WARNING;
}

guint issue_list_count_errors_and_warnings(IssueList *self)
{
    const json_t *issues = issue_list_get_issues(self);
    guint count = 0;
    while (issue_is_error_or_warning(json_array_get(issues, count)))
        count++;
    return count;
}

double issue_list_last_session_end_time(const IssueList *self)
{
    return self->context.visited;
}

/* ---- keys ---- */

ModelObject *issue_list_find_affected_object(const IssueList *self, const json_t *issue)
{
    static const ObjectKind kinds[] = {OBJECT_GUEST, OBJECT_NODE, OBJECT_STORAGE, OBJECT_LINK};
    const Issue line = issue_of(issue);

    ModelObject *found = NULL;
    for (size_t i = 0; line.given.object && !found && i < G_N_ELEMENTS(kinds); i++)
        found = model_find_object(self->model, (guint)line.teller, kinds[i], line.object);

    ModelNode *node = line.given.teller ? model_node_at(self->model, (guint)line.teller) : NULL;
    return found ? found : node ? &node->base : NULL;
}

/* Returns the node on which root must run the issue's command, or NULL. */
static const ModelNode *find_node_for_remedy_command(const IssueList *self, const json_t *issue)
{
    const Issue line = issue_of(issue);
    if (!line.run_on || !line.command || self->console->options->readonly)
        return NULL;
    return model_node_by_name(self->model, line.run_on);
}

/* Returns the issue's object, or NULL if it has none and only its details can be shown. */
static const ModelObject *find_openable_object_of_issue(const IssueList *self,
                                                        const json_t *issue)
{
    const ModelObject *object = issue_list_find_affected_object(self, issue);
    if (console_current_view(self->console)->class->where & IN_OBJECT) /* it is open already */
        return NULL;

    if (!object || object->kind != OBJECT_NODE)
        return object;

    const char *node = ((const ModelNode *)object)->name;
    return g_strcmp0(node, issue_of(issue).object) == 0 ? object : NULL;
}

static const ModelObject *find_task_with_log_of_issue(const IssueList *self,
                                                      const json_t *issue)
{
    const Issue line = issue_of(issue);
    return model_find_object(self->model, (guint)line.log_node, OBJECT_TASK,
                             WIRE_OR(line, log, ""));
}

static CommandLine *resolve_remedy(const IssueList *self, const json_t *issue)
{
    const json_t *remedy = issue_of(issue).remedy_call;
    const ModelObject *subject = issue_list_find_affected_object(self, issue);

    g_autoptr(CommandLine) line = issue_of(issue).tasks
                                      ? remedy_resolve_for_error(self->model, remedy, subject)
                                      : remedy_resolve(self->model, remedy, subject);
    if (!line || !remedy_is_permitted(self->console, remedy, line))
        return NULL;
    return g_steal_pointer(&line);
}

/* Returns false if the issue has no page of its own. */
static bool open_incident_page(const IssueList *self, const json_t *issue)
{
    const Issue line = issue_of(issue);
    const SectionRow *row = section_list_all_ui_views();
    while (row->view && g_strcmp0(row->view->name, WIRE_OR(line, page, "")) != 0)
        row++;
    if (!row->view)
        return false;

    const char *storage = WIRE_OR(line, storage, "");
    InventoryRef subject = {.node = (guint)line.teller,
                            .kind = *storage ? OBJECT_STORAGE : OBJECT_NODE};
    g_strlcpy(subject.id, storage, sizeof subject.id);
    console_open_view(self->console, row->view, row->view->top ? NULL : &subject);
    return true;
}

/* remedy may be NULL. */
static bool leads_to_snapshot_jobs(const CommandLine *remedy)
{
    return remedy && remedy->view == view_class_find("snapshot-jobs");
}

const char *issue_list_get_enter_key_label(const IssueList *self, const json_t *issue)
{
    if (issue_of(issue).page)
        return issue_of(issue).storage ? "what fills it" : "its guests";

    g_autoptr(CommandLine) remedy = resolve_remedy(self, issue);
    if (remedy && remedy->action == action_find("schedule.run"))
        return "run it again";
    if (leads_to_snapshot_jobs(remedy))
        return "change the job";
    if (remedy)
        return remedy->action ? remedy->action->label : "open";
    if (find_node_for_remedy_command(self, issue))
        return "shell with the command";
    return find_task_with_log_of_issue(self, issue)     ? "log"
           : find_openable_object_of_issue(self, issue) ? "open"
                                                        : "details";
}

char *issue_list_describe_remedy(const IssueList *self, const json_t *issue)
{
    g_autoptr(CommandLine) call = resolve_remedy(self, issue);
    const Issue line = issue_of(issue);
    const char *words = WIRE_OR(line, hint, line.remedy);
    const bool is_on_enter =
        (call && call->action) || leads_to_snapshot_jobs(call) || line.page;
    if (words && !is_on_enter)
        return g_strndup(words, strcspn(words, ";"));
    return g_strconcat("Enter: ", issue_list_get_enter_key_label(self, issue), NULL);
}

void issue_list_describe_issue(const json_t *issue, Page *out)
{
    const Issue line = issue_of(issue);
    const char *const facts[][2] = {{"Node", WIRE_OR(line, node, NULL)},
                                    {"Remedy", line.remedy},
                                    {"Command", line.command},
                                    {"As root on", line.run_on}};

    for (size_t i = 0; i < G_N_ELEMENTS(facts); i++)
        if (facts[i][1])
            page_add_label_and_value(out, facts[i][0], facts[i][1]);
    JSON_EACH (detail, line.also)
        page_add_label_and_value(out, "Also", json_string_value(detail));
}

static void show_details(const IssueList *self, const json_t *issue)
{
    g_autoptr(Page) page = page_new(screen_glyphs(self->console->screen));
    const Issue line = issue_of(issue);
    page_add_line(page, ROLE_TITLE, line.text);
    issue_list_describe_issue(issue, page);
    if (line.given.object)
        activity_show_events_about_object(self->model, line.object, page);
    list_show_text_dialog(self->console, "Details", page);
}

static void run_issue_default_action(const IssueList *self, const json_t *issue)
{
    if (open_incident_page(self, issue))
        return;

    g_autoptr(CommandLine) remedy = resolve_remedy(self, issue);
    const ModelObject *log = find_task_with_log_of_issue(self, issue),
                      *object = log ? log : find_openable_object_of_issue(self, issue);
    const ModelNode *shell = find_node_for_remedy_command(self, issue);
    if (remedy)
        command_line_run(self->console, remedy, false);
    else if (shell)
        console_open_shell_with_input(self->console, shell, issue_of(issue).command);
    else if (object)
        console_open_object(self->console, object);
    else
        show_details(self, issue);
}

static bool can_dismiss_for_all(const IssueList *self, const json_t *issue)
{
    JSON_MEMBERS (id, index, issue_of(issue).tasks) {
        const ModelNode *node = model_node_at(self->model, (guint)json_integer_value(index));
        if (!node)
            return false;

        const int role = node->pool_methods ? node->cluster_role : node->role;
        if (role < WIRE_ROLE_OPERATOR)
            return false;
    }
    return !self->console->options->readonly;
}

static void on_task_dismissed(const json_t *result, const GError *error, gpointer user)
{
    Console *console = user;
    if (!console->screen) /* it is shutting down */
        return;

    if (error)
        console_notify(console, ROLE_ERROR, "Not dismissed: %s", error->message);
    else
        console_notify(console, ROLE_TEXT, "Dismissed in all consoles. Tasks still lists it.");
}

static void dismiss_tasks(const IssueList *self, const json_t *issue)
{
    JSON_MEMBERS (id, node, issue_of(issue).tasks)
        (void)cluster_call(self->cluster, (guint)json_integer_value(node), "task.dismiss",
                           json_pack("{s:s}", "task", id), DEADLINE, on_task_dismissed,
                           self->console);
}

static void hide_line(IssueList *self, const json_t *issue)
{
    g_autofree char *own = issue_digest(issue);
    wire_set_boolean(self->context.hidden, own, TRUE);
    self->collected = 0;

    g_autoptr(GString) newest = g_string_new(NULL);
    size_t left = json_object_size(self->context.hidden);
    JSON_MEMBERS (digest, mark, self->context.hidden)
        if (left-- <= HIDDEN_MAX)
            text_append_item(newest, " ", "%s", digest);

    g_autofree char *key = g_strconcat("hidden.", cluster_name(self->cluster), NULL);
    ui_state_set_and_save_entry(self->console->state, key, newest->str);
    console_notify(self->console, ROLE_TEXT, "Dismissed, for you only.");
}

/* A standalone node has its own acceptances. */
static guint choose_node_to_accept(const IssueList *self, const json_t *issue)
{
    const Issue line = issue_of(issue);
    const ModelNode *teller =
        model_node_at(self->model, (guint)WIRE_OR(line, teller, MODEL_NODES_MAX));
    return teller && !teller->cluster ? teller->base.node : CALL_ANY_NODE;
}

static void dismiss_issue(IssueList *self, const json_t *issue)
{
    const char *finding = issue_of(issue).finding;
    if (finding) {
        console_begin_action(
            self->console, action_find("doctor.accept"),
            &(ActionCall){choose_node_to_accept(self, issue), finding,
                          json_pack("{s:s,s:s}", "finding", finding, "severity",
                                    issue_has_severity(issue, "error") ? "error" : "warning")});
    } else if (issue_of(issue).tasks && can_dismiss_for_all(self, issue)) {
        dismiss_tasks(self, issue);
    } else if (issue_of(issue).tasks || issue_has_severity(issue, "past")) {
        hide_line(self, issue);
    } else {
        console_notify(self->console, ROLE_TEXT,
                       "This stays in the list until its cause is fixed.");
    }
}

bool issue_list_handle_keypress(IssueList *self, const json_t *selected, Key key)
{
    g_autoptr(json_t) issue = json_deep_copy(selected); /* the issue list may be rebuilt */
    const ModelObject *log = find_task_with_log_of_issue(self, issue);
    if (!issue)
        return false;

    if (key == K_ENTER)
        run_issue_default_action(self, issue);
    else if (key == 'l' && log)
        console_open_object(self->console, log);
    else if (key == 'w')
        show_details(self, issue);
    else if (key == 'x')
        dismiss_issue(self, issue);
    else
        return false;
    return true;
}
