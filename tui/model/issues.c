#include "tui/model/issues.h"

#include "backend/base/each.h"
#include "backend/doctor/doctor.h"
#include "backend/wire/event_codes.h"
#include "backend/wire/message.h"
#include "backend/wire/remedy.h"
#include "backend/wire/task_text.h"
#include "tui/model/alarm_groups.h"
#include "tui/model/findings.h"
#include "tui/model/parameter.h"
#include "tui/model/returned.h"
#include "tui/model/task_text.h"

#include <math.h>
#include <string.h>

enum {
    DAY = 86400,
    NAMED = 6, /* max. guests listed by name in a lost node's issue */
    DETAILS_MAX = 40,
    NEWS_MAX = 20,
    DOWNTIME_SECONDS = 900, /* grace period before a reboot or shutdown counts as node loss */
    TYPO_SECONDS = 10       /* a task that fails this fast is assumed seen by its user */
};

#define DOWNTIME_METHODS "node.reboot node.shutdown"
#define JOB_METHOD       "backup.all"
#define NEWS_METHODS     "node.upgrade node.reboot node.drain guest.recover ha.start backup.all"

typedef struct {
    const Model *model;
    const IssueContext *context;
    json_t *issues;     /* by key */
    GHashTable *copies; /* a guest's name -> its restored copy, if that runs */
} Collector;

bool issue_has_severity(const json_t *issue, const char *severity)
{
    return g_str_equal(wire_get_string(issue, "severity", ""), severity);
}

bool issue_is_error_or_warning(const json_t *issue)
{
    return issue_has_severity(issue, "error") || issue_has_severity(issue, "warning");
}

/* Returns the issue, borrowed. Steals text. */
static json_t *add_cluster_issue(json_t *issues, const char *key, const char *severity,
                                 double time, json_t *text)
{
    json_t *issue =
        json_pack("{s:o,s:s,s:o?,s:[],s:o*}", "key", wire_json_string_new(key), "severity",
                  severity, "text", text, "details", "time", time > 0 ? json_real(time) : NULL);
    json_object_set_new_nocheck(issues, key, issue);
    return issue;
}

/* Steals text. */
static void add_issue_detail(const json_t *issue, json_t *text)
{
    json_t *details = json_object_get(issue, "details");
    if (json_array_size(details) < DETAILS_MAX)
        json_array_append(details, text);
    json_decref(text);
}

static void set_issue_object(json_t *issue, const ModelObject *reporter, const char *object)
{
    json_object_update_new(
        issue, json_pack("{s:s*,s:i}", "object", object, "teller", (int)reporter->node));
}

/* Counts one more object or node with the same fault. Steals text. */
static void add_affected_object_to_issue(json_t *issue, json_t *text)
{
    wire_set_integer(issue, "more", wire_get_integer(issue, "more", 0) + 1);
    add_issue_detail(issue, text);
}

static const char *node_name(const Collector *self, const ModelObject *object)
{
    const ModelNode *node = model_node_at(self->model, object->node);
    return node ? node->name : "?";
}

static bool mentions_name(const char *text, const char *name)
{
    for (const char *at = text; *name && (at = strstr(at, name)); at++)
        if ((at == text || !g_ascii_isalnum(at[-1])) && !g_ascii_isalnum(at[strlen(name)]))
            return true;
    return false;
}

/* ---- the doctor ---- */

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

json_t *issues_group_doctor_warnings(const json_t *findings)
{
    g_autoptr(json_t) by_check = json_object();
    json_t *issues = json_array();
    JSON_EACH (finding, findings) {
        const char *check = wire_get_string(finding, "check", "");
        if (doctor_is_alarm_check_name(check) ||
            json_is_object(json_object_get(finding, "accepted")))
            continue;
        json_t *issue = json_object_get(by_check, check),
               *text = wire_json_string_new(wire_get_string(finding, "text", check));
        if (issue) {
            add_affected_object_to_issue(issue, text);
            continue;
        }

        const char *severity = "advice";
        if (issue_has_severity(finding, "error"))
            severity = "error";
        else if (!wire_get_boolean(finding, "advice", TRUE))
            severity = "warning";

        issue = add_cluster_issue(by_check, check, severity, 0, text);
        issue_set_remedy(issue, finding);
        json_array_append(issues, issue);
    }
    return issues;
}

/* ---- nodes ---- */

static GHashTable *index_running_restored_guests(const Model *model)
{
    GHashTable *copies = g_hash_table_new(g_str_hash, g_str_equal);
    PTR_EACH (ModelGuest, guest, model_get_objects_of_kind(model, OBJECT_GUEST))
        if (guest->copy_of && guest->state == GUEST_STATE_RUNNING &&
            !model_object_is_stale(model, &guest->base, NULL))
            g_hash_table_insert(copies, guest->copy_of, guest);
    return copies;
}

static const ModelGuest *find_restored_guest_copy(const Collector *self,
                                                  const ModelGuest *guest)
{
    return guest->name ? g_hash_table_lookup(self->copies, guest->name) : NULL;
}

static json_t *describe_lost_node(const Collector *self, const ModelNode *node)
{
    g_autoptr(GString) names = g_string_new(NULL);
    guint count = 0, restored = 0;
    PTR_EACH (const ModelGuest, guest, model_get_objects_of_kind(self->model, OBJECT_GUEST)) {
        if (guest->base.node != node->base.node ||
            !guest_state_is_active((GuestState)guest->state))
            continue;
        if (find_restored_guest_copy(self, guest))
            restored++;
        else if (count++ < NAMED)
            g_string_append_printf(names, " %s",
                                   model_object_display_name(self->model, &guest->base));
    }

    if (count)
        return json_sprintf("%s is lost, with %u guest%s:%s%s", node->name, count,
                            count == 1 ? "" : "s", names->str, count > NAMED ? " ..." : "");
    return restored ? json_sprintf("%s is lost; its guests run elsewhere, %u from a backup",
                                   node->name, restored)
                    : json_sprintf("%s is lost; no running guest is left there", node->name);
}

/* Warns if a guest and its restored copy are both running, e.g. after a lost node returns. */
static void add_duplicate_guest_issues(const Collector *self)
{
    const GPtrArray *guests = model_get_objects_of_kind(self->model, OBJECT_GUEST);
    PTR_EACH (const ModelGuest, guest, g_hash_table_size(self->copies) ? guests : NULL) {
        const ModelGuest *copy = find_restored_guest_copy(self, guest);
        if (!copy || guest->state != GUEST_STATE_RUNNING ||
            model_object_is_stale(self->model, &guest->base, NULL))
            continue;

        g_autofree char *key = g_strconcat("twin ", guest->name, NULL);
        json_t *issue = add_cluster_issue(
            self->issues, key, "warning", (double)MAX(guest->started, copy->started),
            json_sprintf("%s and its copy %s are both running", guest->name, copy->name));
        wire_set_string(issue, "remedy",
                        "they may have the same IP address: shut one down, or "
                        "rename the copy to keep both");
        set_issue_object(issue, &guest->base, model_object_get_id(&guest->base));
    }
}

static guint hash_first_address_in_list(gconstpointer addresses)
{
    guint hash = 0;
    for (const char *c = addresses; *c && *c != ' '; c++)
        hash = hash * 33 + (guchar)*c;
    return hash;
}

static gboolean first_addresses_equal(gconstpointer a, gconstpointer b)
{
    const size_t length = strcspn(a, " ");
    return length == strcspn(b, " ") && strncmp(a, b, length) == 0;
}

/* Compares only each guest's first IP address, since those of inner bridges, such as Docker's,
 * come later. Resource pools and standalone nodes may have networks of their own. */
static void add_address_conflicts(const Collector *self)
{
    g_autoptr(GHashTable) holders =
        g_hash_table_new(hash_first_address_in_list, first_addresses_equal);
    int count = 0;
    PTR_EACH (ModelGuest, guest, model_get_objects_of_kind(self->model, OBJECT_GUEST)) {
        if (guest->state != GUEST_STATE_RUNNING || !guest->addresses || !*guest->addresses ||
            model_object_is_stale(self->model, &guest->base, NULL))
            continue;

        const ModelGuest *other = g_hash_table_lookup(holders, guest->addresses);
        g_hash_table_insert(holders, guest->addresses, guest);
        if (!other || other->pool != guest->pool ||
            find_restored_guest_copy(self, guest) == other ||
            find_restored_guest_copy(self, other) == guest)
            continue;

        const char *cluster = model_node_at(self->model, guest->base.node)->cluster;
        if (other->base.node != guest->base.node &&
            (!cluster || cluster != model_node_at(self->model, other->base.node)->cluster))
            continue;

        const ModelGuest *later = other->started > guest->started ? other : guest;
        if ((double)later->started <= self->context->dismissed || count++ >= NEWS_MAX)
            continue;

        const char *id = model_object_get_id(&later->base);
        g_autofree char *key = g_strconcat("address ", id, NULL);
        json_t *issue = add_cluster_issue(
            self->issues, key, "warning", (double)later->started,
            json_sprintf("%s has the same address as %s: %.*s", later->name,
                         (later == guest ? other : guest)->name,
                         (int)strcspn(guest->addresses, " "), guest->addresses));
        wire_set_string_printf(issue, "command", "gantry guest nic-set %s", id);
        json_object_set_new(issue, REMEDY_MEMBER, REMEDY("guest.nic_set", "guest", id));
        set_issue_object(issue, &later->base, id);
    }
}

/* Only agents before 0.3.0 list dry runs, and only the title tells them apart. */
static bool is_dry_run(const ModelNode *node, const ModelTask *task)
{
    if (!node->agent || strverscmp(node->agent, "0.3.0") >= 0)
        return false;
    return g_str_has_prefix(task->title, "Plan");
}

/* Returns the running or recent task that explains the node's downtime as planned, or NULL. */
static const ModelTask *find_planned_downtime_task(const Model *model, const ModelNode *node)
{
    PTR_EACH (const ModelTask, task, model_get_objects_of_kind(model, OBJECT_TASK)) {
        if (task->base.node != node->base.node || !task->method || !task->title || task->error)
            continue;

        const bool recent = task->created > (double)node->boot &&
                            (isnan(task->ended) ||
                             (double)wire_now_unix_seconds() - task->ended < DOWNTIME_SECONDS);
        if (recent && parameter_name_in_list(task->method, DOWNTIME_METHODS) &&
            !is_dry_run(node, task))
            return task;
    }
    return NULL;
}

/* If the console reaches this node but a quorate node does not, returns that node's alarm about
 * it; else NULL. The isolated node's own alarms would blame the healthy majority. */
static const ModelAlarm *find_peer_alarm_for_isolated_node(const Model *model,
                                                           const ModelNode *node)
{
    if (node->connection != MODEL_CONNECTION_UP || node->quorate != FALSE)
        return NULL;
    PTR_EACH (const ModelAlarm, alarm, model_get_objects_of_kind(model, OBJECT_ALARM))
        if (alarm->object == node->name && g_str_has_prefix(alarm->base.id, "cluster/node/") &&
            !model_object_is_stale(model, &alarm->base, NULL) &&
            model_node_at(model, alarm->base.node)->quorate == TRUE)
            return alarm;
    return NULL;
}

/* Describes a node that is cut off, and what HA has done on the other nodes since then. */
static json_t *describe_isolated_node(const Model *model, const ModelNode *node, gint64 since)
{
    g_autoptr(GString) done = g_string_new(NULL);
    int count = 0;
    PTR_EACH (const ModelTask, task, model_get_objects_of_kind(model, OBJECT_TASK)) {
        if (g_strcmp0(task->owner, "ha") != 0 || g_strcmp0(task->state, "done") != 0)
            continue;
        if (!task->outcome || task->base.node == node->base.node)
            continue;

        if (task->created >= (double)since && count++ < NAMED)
            g_string_append_printf(done, " %s: %s.",
                                   model_node_at(model, task->base.node)->name, task->outcome);
    }

    return json_sprintf(
        "%s is cut off from the cluster's majority: check its cluster network.%s", node->name,
        done->str);
}

/* Returns whether corosync still sees the node. If it did not, a quorate peer would have raised
 * an alarm. */
static bool is_node_seen_by_peers(const Model *model, const ModelNode *node)
{
    PTR_EACH (const ModelNode, other, model_get_objects_of_kind(model, OBJECT_NODE)) {
        const bool is_peer = other != node && node->cluster && other->cluster == node->cluster;
        if (is_peer && other->connection == MODEL_CONNECTION_UP && other->quorate == TRUE &&
            !model_node_is_unresponsive(other))
            return !model_find_node_lost_alarm(model, node);
    }
    return false;
}

/* The agent cannot be asked to restart itself, so the remedy needs the node's shell. */
static void advise_agent_restart(json_t *issue, const ModelNode *node)
{
    (void)json_object_update_new(
        issue,
        json_pack("{s:s,s:s,s:s}", "remedy", "restart its agent over SSH; guests keep running",
                  "command", ISSUE_RESTART_AGENT, "run_on", node->name));
}

static void advise_firewall_check(json_t *issue, const ModelNode *node)
{
    wire_set_string(issue, "remedy", "the cluster still sees it: check its firewall rules");
    wire_set_string_printf(issue, "command", "gantry firewall ls %s", node->name);
    json_object_set_new(issue, REMEDY_MEMBER, REMEDY("firewall.list", "node", node->name));
}

static void add_node_issue(const Collector *self, const ModelNode *node)
{
    const char *reason = model_node_why_disconnected(node);
    const ModelAlarm *loss = model_find_node_lost_alarm(self->model, node);
    g_autofree char *key = g_strconcat("down ", node->name, NULL),
                    *silent_key = g_strconcat("silent ", node->name, NULL);
    const ModelAlarm *isolation = find_peer_alarm_for_isolated_node(self->model, node);
    const ModelAlarm *corosync = (const ModelAlarm *)model_find_object(
        self->model, node->base.node, OBJECT_ALARM, "cluster/corosync");
    const ModelTask *order = loss || node->connection == MODEL_CONNECTION_DOWN
                                 ? find_planned_downtime_task(self->model, node)
                                 : NULL;

    json_t *issue = NULL;
    if (isolation && corosync) {
        issue = add_cluster_issue(self->issues, key, "error", (double)corosync->since,
                                  wire_json_string_new(corosync->text));
        wire_set_string_printf(issue, "command", "gantry cluster restart --node %s",
                               node->name);
        json_object_set_new(issue, REMEDY_MEMBER,
                            REMEDY("cluster.restart", "node", node->name));
    } else if (order) {
        issue = add_cluster_issue(self->issues, key, "warning", order->created,
                                  json_sprintf("%s is down as ordered: %s, by %s", node->name,
                                               order->title,
                                               order->owner ? order->owner : "a user"));
    } else if (isolation) {
        issue = add_cluster_issue(self->issues, key, "error", (double)isolation->since,
                                  describe_isolated_node(self->model, node, isolation->since));
        wire_set_string(issue, "command", "gantry cluster status");
        json_object_set_new(issue, REMEDY_MEMBER, REMEDY("cluster.status"));
    } else if (loss) {
        issue = add_cluster_issue(self->issues, key, "error", (double)loss->since,
                                  describe_lost_node(self, node));
        add_issue_detail(issue, json_sprintf("This console: %s", reason));
        wire_set_string_printf(issue, "command", "gantry guest recover %s --plan", node->name);
        json_object_set_new(issue, REMEDY_MEMBER, REMEDY("guest.recover", "node", node->name));
    } else if (node->connection == MODEL_CONNECTION_DOWN ||
               node->connection == MODEL_CONNECTION_FAILED) {
        issue = add_cluster_issue(self->issues, key, "error", (double)node->heard,
                                  json_sprintf("%s is unreachable: %s", node->name, reason));
        if (node->silent_part == MODEL_SILENT_SSH && is_node_seen_by_peers(self->model, node))
            advise_firewall_check(issue, node);
        else if (node->silent_part == MODEL_SILENT_AGENT) {
            wire_set_string_printf(
                issue, "text",
                "%s is unreachable: SSH works, but its agent gantryd does not answer",
                node->name);
            add_issue_detail(issue, wire_json_string_new(reason));
            advise_agent_restart(issue, node);
        }
    } else if (model_node_is_unresponsive(node)) {
        issue = add_cluster_issue(
            self->issues, silent_key, "warning", (double)node->heard,
            json_sprintf("%s is silent: %sits agent gantryd does not answer. Its "
                         "guests' states are unknown",
                         node->name,
                         is_node_seen_by_peers(self->model, node) ? "the cluster sees it, but "
                                                                  : ""));
        advise_agent_restart(issue, node);
    }

    if (issue)
        set_issue_object(issue, &node->base, node->name);
}

/* Returns the issue of the unreachable or isolated node that explains an alarm, or NULL. */
static json_t *find_node_down_issue(const Collector *self, const ModelAlarm *alarm)
{
    const bool of_cluster =
        g_str_has_prefix(alarm->base.id, "cluster/") || g_str_has_prefix(alarm->base.id, "ha/");
    PTR_EACH (const ModelNode, node, model_get_objects_of_kind(self->model, OBJECT_NODE)) {
        const bool own = alarm->base.node == node->base.node;
        bool explained;
        if (node->connection == MODEL_CONNECTION_UP)
            explained = of_cluster && find_peer_alarm_for_isolated_node(self->model, node) &&
                        (own || mentions_name(alarm->text, node->name));
        else if (alarm->object == node->name &&
                 g_str_has_prefix(alarm->base.id, "cluster/agent/"))
            explained = true;
        else
            explained = own || (!g_str_equal(alarm->base.id, "cluster/quorum") &&
                                mentions_name(alarm->text, node->name) &&
                                model_find_node_lost_alarm(self->model, node));

        g_autofree char *key = explained ? g_strconcat("down ", node->name, NULL) : NULL;
        if (key)
            return json_object_get(self->issues, key);
    }
    return NULL;
}

/* ---- alarms ---- */

/* Returns the doctor's finding for the alarm, borrowed: its id, remedy and possible causes. */
static const json_t *get_doctor_finding_for_alarm(const Collector *self,
                                                  const ModelAlarm *alarm)
{
    const char *node = node_name(self, &alarm->base);
    g_autofree char *key = g_strjoin(" ", node, alarm->base.id, alarm->severity, NULL);
    if (!json_object_get(self->context->remedies, key)) {
        g_autoptr(json_t) facts =
            json_pack("{s:s,s:[{s:s,s:s*,s:s*}]}", "name", node, "alarms", "id", alarm->base.id,
                      "object", alarm->object, "severity", alarm->severity);
        json_object_set_new(self->context->remedies, key, doctor_evaluate(facts));
    }
    return json_array_get(json_object_get(self->context->remedies, key), 0);
}

/* Returns the issue for a cause of the finding, or NULL. by_finding: finding id -> issue. */
static json_t *find_causing_issue(const json_t *finding, const json_t *by_finding)
{
    JSON_EACH (cause, json_object_get(finding, "causes"))
        if (json_object_get(by_finding, json_string_value(cause)))
            return json_object_get(by_finding, json_string_value(cause));
    return NULL;
}

/* A node without quorum stops its HA guests, which raise no alarm of their own. */
static void describe_fenced_guests(const Model *model, json_t *issue)
{
    g_autoptr(GString) names = g_string_new(NULL);
    int count = 0;
    PTR_EACH (const ModelGuest, guest, model_get_objects_of_kind(model, OBJECT_GUEST))
        if (guest->ha && !guest_state_is_active((GuestState)guest->state) &&
            model_node_at(model, guest->base.node)->quorate == FALSE &&
            !model_object_is_stale(model, &guest->base, NULL) && count++ < NAMED)
            g_string_append_printf(names, " %s",
                                   model_object_display_name(model, &guest->base));
    if (!count)
        return;

    add_issue_detail(issue, json_incref(json_object_get(issue, "text")));
    wire_set_string_printf(issue, "text",
                           "No quorum, so these HA guests are stopped:%s%s. Other "
                           "guests keep running, but the cluster is read-only",
                           names->str, count > NAMED ? " ..." : "");
}

static void set_incident_page(const Collector *self, const ModelAlarm *alarm, json_t *issue)
{
    const ModelStorage *storage = alarm_find_full_storage(self->model, alarm);
    if (storage) {
        wire_set_string(issue, "page", "storage-space");
        wire_set_string(issue, "storage", storage->base.id);
    }

    const ModelGuest *held = alarm_find_held_guest(self->model, alarm);
    if (held) {
        wire_set_string(issue, "page", "returned");
        add_issue_detail(issue, wire_json_string_new(alarm->text));
        wire_set_string_printf(
            issue, "text",
            "%s is back: %s does not start by itself, as it was recovered elsewhere",
            node_name(self, &alarm->base), held->name);
    }
}

/* Adds a further alarm of the issue's incident. Steals text. */
static void merge_alarm(const Model *model, const ModelAlarm *alarm, json_t *issue,
                        json_t *text)
{
    const char *end = alarm_find_end_of_dead_link(model, alarm);
    if (!end) {
        add_affected_object_to_issue(issue, text);
    } else if (end == alarm->object) { /* this text names the node to check */
        add_issue_detail(issue, json_incref(json_object_get(issue, "text")));
        json_object_set_new(issue, "text", text);
        set_issue_object(issue, &alarm->base, end);
    } else {
        add_issue_detail(issue, text);
    }
}

static void add_alarm(const Collector *self, const ModelAlarm *alarm, json_t *by_finding)
{
    const char *node = node_name(self, &alarm->base);
    const json_t *finding = get_doctor_finding_for_alarm(self, alarm);
    bool of_guest = alarm->object && model_find_object(self->model, alarm->base.node,
                                                       OBJECT_GUEST, alarm->object);
    bool located = of_guest || mentions_name(alarm->text, node) ||
                   model_get_objects_of_kind(self->model, OBJECT_NODE)->len == 1;
    json_t *text =
        json_sprintf("%s%s%s", located ? "" : node, located ? "" : ": ", alarm->text);
    const char *severity = finding_is_accepted(finding, self->context->accepted) ? "advice"
                           : g_strcmp0(alarm->severity, "error") == 0            ? "error"
                                                                                 : "warning";

    g_autofree char *incident = alarm_identify_incident(self->model, alarm);
    g_autofree char *key = g_strjoin(" ", severity, incident, NULL);
    json_t *cause = find_node_down_issue(self, alarm),
           *issue = json_object_get(self->issues, key);
    cause = cause ? cause : find_causing_issue(finding, by_finding);
    if (cause) {
        add_issue_detail(cause, text);
    } else if (issue) {
        merge_alarm(self->model, alarm, issue, text);
    } else {
        issue = add_cluster_issue(self->issues, key, severity, (double)alarm->since, text);
        issue_set_remedy(issue, finding);
        if (alarm->remedy)
            json_object_set_new(issue, REMEDY_MEMBER, json_loads(alarm->remedy, 0, NULL));
        set_issue_object(issue, &alarm->base, alarm->object);
        set_incident_page(self, alarm, issue);
        /* While some node has quorum, lowering the expected votes is no remedy. */
        if (g_str_equal(alarm->base.id, "cluster/quorum") &&
            !model_count_cluster_objects(self->model).quorate) {
            wire_set_string(issue, "command", "gantry cluster expected");
            json_object_set_new(issue, REMEDY_MEMBER, REMEDY("cluster.expected"));
        }
        if (g_str_equal(alarm->base.id, "cluster/quorum"))
            describe_fenced_guests(self->model, issue);
    }
    if (issue_is_error_or_warning(issue))
        json_object_set(by_finding, wire_get_string(finding, "id", ""), issue);
    if (issue_has_severity(issue, "error") && g_str_has_prefix(alarm->base.id, "space/")) {
        g_autofree char *any = g_strconcat("space@", node, NULL);
        json_object_set(by_finding, any, issue);
    }
}

/* Sorts alarms with fewer possible causes first, so that a cause precedes its effects. */
static int compare_alarms(gconstpointer a, gconstpointer b, gpointer self)
{
    const json_t *x = get_doctor_finding_for_alarm(self, *(ModelAlarm *const *)a);
    const json_t *y = get_doctor_finding_for_alarm(self, *(ModelAlarm *const *)b);
    return (int)json_array_size(json_object_get(x, "causes")) -
           (int)json_array_size(json_object_get(y, "causes"));
}

static void add_alarm_issues(Collector *self)
{
    const GPtrArray *alarms = model_get_objects_of_kind(self->model, OBJECT_ALARM);
    g_autoptr(GPtrArray) sorted = g_ptr_array_new();
    g_autoptr(json_t) by_finding = json_object();
    if (json_object_size(self->context->remedies) > (size_t)2 * alarms->len)
        json_object_clear(self->context->remedies);

    PTR_EACH (ModelAlarm, alarm, alarms)
        if (alarm->text)
            g_ptr_array_add(sorted, alarm);
    g_ptr_array_sort_with_data(sorted, compare_alarms, self);

    PTR_EACH (const ModelAlarm, alarm, sorted)
        add_alarm(self, alarm, by_finding);
}

/* ---- tasks and events ---- */

static void link_issue_to_task_log(json_t *issue, const ModelTask *task)
{
    json_object_update_new(
        issue, json_pack("{s:s,s:i}", "log", task->base.id, "log_node", (int)task->base.node));
}

/* Returns whether a later task retried this one. A backup job's task is named after its
 * storage, which may differ in the retry. Model strings are interned, so pointers are
 * compared. */
static bool task_was_retried_later(const GPtrArray *tasks, const ModelTask *task)
{
    const bool of_job = task->owner && g_str_has_prefix(task->owner, "schedule ");
    PTR_EACH (const ModelTask, later, tasks) {
        if (later->method != task->method || !(later->created > task->created))
            continue;
        if (task->name && later->name == task->name)
            return true;

        const bool repeats = later->base.node == task->base.node && later->title == task->title;
        if (repeats && (later->name == task->name || (of_job && later->owner == task->owner)))
            return true;
    }
    return false;
}

/* If a schedule ran the task, returns the issue for that schedule's alarm; else NULL. */
static json_t *find_schedule_issue(const Collector *self, const ModelTask *task)
{
    if (!task->owner || !g_str_has_prefix(task->owner, "schedule "))
        return NULL;
    JSON_MEMBERS (key, issue, self->issues)
        if (strstr(key, " schedule/") && g_str_equal(wire_get_string(issue, "object", ""),
                                                     task->owner + strlen("schedule ")))
            return issue;
    return NULL;
}

/* Rewrites a backup job's issue to cover its failures on all nodes, since each node's alarm
 * counts only that node's guests. */
static void summarize_job_failures(const Model *model, json_t *issue)
{
    const char *job = wire_get_string(issue, "object", ""), *why = NULL;
    g_autoptr(GTree) last = last_tasks_of_backup_job(model, job);
    g_autoptr(GString) names = g_string_new(NULL);
    int failed = 0;
    for (GTreeNode *at = g_tree_node_first(last); at; at = g_tree_node_next(at)) {
        const ModelTask *task = g_tree_node_value(at);
        if (task->error && failed++ < NAMED)
            text_append_item(names, " ", "%s", task->name);
        why = why ? why : task->error;
    }
    if (!why)
        return;

    json_object_del(issue, "more");
    wire_set_string(issue, "page", "backup-days");
    wire_set_string_printf(issue, "text", "Backup job %s failed for %s%s (%d of %d guests): %s",
                           job, names->str, failed > NAMED ? " ..." : "", failed,
                           g_tree_nnodes(last), why);
}

/* Returns the issue for the alarm about the task's subject, or NULL. For example, a notify.send
 * task for the target "ops" matches the alarm notify/ops. */
static json_t *find_alarm_issue_for_task(const Collector *self, const ModelTask *task)
{
    if (!task->method || !task->name)
        return NULL;

    g_autofree char *id =
        g_strdup_printf(" %.*s/%s", (int)strcspn(task->method, "."), task->method, task->name);
    JSON_MEMBERS (key, issue, self->issues)
        if (g_str_has_suffix(key, id))
            return issue;
    return NULL;
}

/* From 0.4.0 on, a job's alarm ends when its guests have been saved by other means. */
static bool is_judged_by_job_alarm(const Model *model, const ModelTask *task)
{
    const char *agent = model_node_at(model, task->base.node)->agent;
    if (!agent || strverscmp(agent, "0.4.0") < 0 || !task->owner)
        return false;
    return g_strcmp0(task->method, JOB_METHOD) == 0 &&
           g_str_has_prefix(task->owner, "schedule ");
}

static void add_failed_task_issue(const Collector *self, const ModelTask *task)
{
    const IssueContext *context = self->context;
    double since =
        MAX(context->dismissed, MIN(context->visited > 0 ? context->visited : context->opened,
                                    context->opened - DAY));
    json_t *job = find_schedule_issue(self, task);
    if (!job && is_judged_by_job_alarm(self->model, task))
        return;

    bool watched = json_object_get(context->seen, task->base.id) &&
                   task->ended - task->created < TYPO_SECONDS;
    if ((!job && (task->ended <= since || watched)) ||
        !task_is_not_paired_migration_target(&task->base, (gpointer)(gintptr)self->model) ||
        task_was_retried_later(model_get_objects_of_kind(self->model, OBJECT_TASK), task))
        return;
    g_autofree char *title = task_title(task), *wanted = task_text_lowercase_first(title);
    g_autofree char *key = g_strjoin(" ", "task", task->method, task->error, NULL);
    json_t *text =
        json_sprintf("Could not %s: %s", wanted, task->error ? task->error : "see its log");
    json_t *issue = json_object_get(self->issues, key),
           *alarm = find_alarm_issue_for_task(self, task);
    if (job) {
        add_issue_detail(job, text);
        if (!json_object_get(job, "log"))
            summarize_job_failures(self->model, job);
        if (!json_object_get(job, "log") ||
            (task->object && model_find_guest_by_id(self->model, task->object)))
            link_issue_to_task_log(job, task);
    } else if (alarm) {
        add_issue_detail(alarm, text);
        link_issue_to_task_log(alarm, task);
    } else if (issue) {
        add_affected_object_to_issue(issue, text);
    } else {
        issue = add_cluster_issue(self->issues, key, "warning", task->ended, text);
        link_issue_to_task_log(issue, task);
        if (task->remedy)
            json_object_set_new(issue, REMEDY_MEMBER, json_loads(task->remedy, 0, NULL));
        if (task->object && model_find_guest_by_id(self->model, task->object))
            set_issue_object(issue, &task->base, task->object);
    }
}

static bool happened_since_last_visit(const IssueContext *context, double time)
{
    return context->visited > 0 && time > MAX(context->visited, context->dismissed) &&
           time < context->opened;
}

static void collect_issues_from_tasks(const Collector *self)
{
    const GPtrArray *tasks = model_get_objects_of_kind(self->model, OBJECT_TASK);
    PTR_EACH (const ModelTask, task, tasks) {
        if (g_strcmp0(task->state, "failed") == 0)
            add_failed_task_issue(self, task);
        else if (task->outcome && task->method &&
                 happened_since_last_visit(self->context, task->ended) &&
                 parameter_name_in_list(task->method, NEWS_METHODS) &&
                 !task_was_retried_later(tasks, task))
            link_issue_to_task_log(
                add_cluster_issue(self->issues, task->base.id, "past", task->ended,
                                  json_sprintf("%s: %s%s%s", node_name(self, &task->base),
                                               task->outcome,
                                               task->warning ? ". Warning: " : "",
                                               task->warning ? task->warning : "")),
                task);
    }
}

/* Returns whether a task or an active alarm already reports the event. */
static bool is_event_already_reported(const Model *model, const ModelEvent *event)
{
    PTR_EACH (const ModelAlarm, alarm, model_get_objects_of_kind(model, OBJECT_ALARM))
        if (alarm->object == event->object)
            return true;

    if (event->code)
        return g_str_equal(event->code, EVENT_CODE_TASK_FAILED);
    return g_str_has_prefix(event->text, "Could not "); /* logged before 0.4.0 */
}

/* Adds one line for the guests that a node has not restarted after a crash or power loss. */
static void add_issue_for_guests_left_down(const Collector *self, const ModelNode *node,
                                           const GPtrArray *interrupted)
{
    g_autoptr(GString) names = g_string_new(NULL), ids = g_string_new(NULL);
    g_autoptr(json_t) guests = json_array();
    double time = 0;
    PTR_EACH (const ModelGuest, guest, interrupted) {
        if (guest->base.node != node->base.node || guest->ha ||
            find_restored_guest_copy(self, guest) ||
            model_object_is_stale(self->model, &guest->base, NULL))
            continue;

        g_string_append_printf(names, " %s",
                               model_object_display_name(self->model, &guest->base));
        g_string_append_printf(ids, " %s", model_object_get_id(&guest->base));
        json_array_append_new(guests, json_string(model_object_get_id(&guest->base)));
        time = MAX(time, (double)guest->interrupted);
    }
    if (!ids->len)
        return;

    g_autofree char *key = g_strconcat("left ", node->name, NULL);
    json_t *issue = add_cluster_issue(
        self->issues, key, "warning", time,
        json_sprintf("%s is back, but these guests are still down:%s", node->name, names->str));
    wire_set_string_printf(issue, "command", "gantry guest start%s", ids->str);
    json_object_set_new(
        issue, REMEDY_MEMBER,
        json_pack("{s:s,s:{s:O}}", "method", "guest.start", "params", "guest", guests));
    set_issue_object(issue, &node->base, NULL);
}

/* Guests that can move back are no fault, so this line is only news. */
static void add_news_of_returned_node(const Collector *self, const ModelNode *node)
{
    g_autofree char *key = g_strconcat("warning returned ", node->name, NULL);
    if (node->connection != MODEL_CONNECTION_UP || node->quorate != TRUE ||
        json_object_get(self->issues, key))
        return;

    g_autoptr(GPtrArray) taken =
        returned_list_taken_guests(self->model, node, self->context->dismissed);
    if (taken->len == 0)
        return;

    json_t *issue = add_cluster_issue(
        self->issues, key, "past", 0,
        json_sprintf("%s is back: %u of its recovered guests can return to it", node->name,
                     taken->len));
    wire_set_string(issue, "page", "returned");
    set_issue_object(issue, &node->base, node->name);
}

static void add_missed_error_events(const Collector *self)
{
    guint added = 0;
    PTR_EACH (const ModelEvent, event, model_get_objects_of_kind(self->model, OBJECT_EVENT))
        if (happened_since_last_visit(self->context, event->time) && event->text &&
            g_strcmp0(event->severity, "error") == 0 &&
            !is_event_already_reported(self->model, event) && added++ < NEWS_MAX)
            set_issue_object(add_cluster_issue(self->issues, event->text, "past", event->time,
                                               json_sprintf("Earlier: %s", event->text)),
                             &event->base, event->object);
}

/* ---- the list ---- */

static int issue_sort_rank(const json_t *issue)
{
    if (g_str_has_prefix(wire_get_string(issue, "key", ""), "down "))
        return 0;
    if (issue_is_error_or_warning(issue))
        return issue_has_severity(issue, "error") ? 1 : 2;
    return issue_has_severity(issue, "past") ? 3 : 4;
}

static int compare_issues(gconstpointer a, gconstpointer b)
{
    const json_t *x = *(json_t *const *)a, *y = *(json_t *const *)b;
    double newer = wire_get_number(y, "time", 0) - wire_get_number(x, "time", 0);
    return issue_sort_rank(x) != issue_sort_rank(y) ? issue_sort_rank(x) - issue_sort_rank(y)
                                                    : (newer > 0) - (newer < 0);
}

json_t *issues_collect(const Model *model, const IssueContext *context)
{
    g_autoptr(json_t) by_key = json_object();
    g_autoptr(GPtrArray) sorted = g_ptr_array_new();
    g_autoptr(GHashTable) copies = index_running_restored_guests(model);
    Collector self = {model, context, by_key, copies};

    g_autoptr(GPtrArray) interrupted = g_ptr_array_new();
    PTR_EACH (ModelGuest, guest, model_get_objects_of_kind(model, OBJECT_GUEST))
        if ((double)guest->interrupted > context->dismissed)
            g_ptr_array_add(interrupted, guest);

    PTR_EACH (const ModelNode, node, model_get_objects_of_kind(model, OBJECT_NODE)) {
        add_node_issue(&self, node);
        add_issue_for_guests_left_down(&self, node, interrupted);
    }
    add_duplicate_guest_issues(&self);
    add_address_conflicts(&self);
    add_alarm_issues(&self);
    PTR_EACH (const ModelNode, node, model_get_objects_of_kind(model, OBJECT_NODE))
        add_news_of_returned_node(&self, node);
    collect_issues_from_tasks(&self);
    add_missed_error_events(&self);
    JSON_EACH (issue, context->findings)
        json_object_set_new(by_key, wire_get_string(issue, "key", ""), json_copy(issue));
    JSON_MEMBERS (key, issue, by_key)
        g_ptr_array_add(sorted, issue);
    g_ptr_array_sort(sorted, compare_issues);
    json_t *issues = json_array();
    PTR_EACH (json_t, issue, sorted) {
        int more = (int)wire_get_integer(issue, "more", 0);
        if (more)
            wire_set_string_printf(issue, "text", "%s (and %d more)",
                                   wire_get_string(issue, "text", ""), more);
        json_array_append(issues, issue);
    }
    return issues;
}
