/* The issues that come from comparing this client's connections with what the nodes report. */
#include "tui/model/issues_private.h"

#include "backend/base/each.h"
#include "backend/wire/message.h"
#include "backend/wire/remedy.h"
#include "tui/model/parameter.h"

#include <math.h>
#include <string.h>

enum {
    NAMED = 6,              /* max. guests listed by name */
    DOWNTIME_SECONDS = 900, /* grace period before a reboot or shutdown counts as node loss */
};

#define DOWNTIME_METHODS "node.reboot node.shutdown"

static GHashTable *index_running_restored_guests(const Model *model)
{
    GHashTable *copies = g_hash_table_new(g_str_hash, g_str_equal);
    PTR_EACH (ModelGuest, guest, model_get_objects_of_kind(model, OBJECT_GUEST))
        if (guest->copy_of && guest->state == GUEST_STATE_RUNNING &&
            !model_object_is_stale(model, &guest->base, NULL))
            g_hash_table_insert(copies, guest->copy_of, guest);
    return copies;
}

/* Adds the guests that ran on the node, and run nowhere else. Returns how many were restored
 * elsewhere from a backup. */
static guint add_guests_of_node(json_t *issue, const Model *model, const ModelNode *node)
{
    g_autoptr(GHashTable) copies = index_running_restored_guests(model);
    guint restored = 0;

    PTR_EACH (const ModelGuest, guest, model_get_objects_of_kind(model, OBJECT_GUEST)) {
        if (guest->base.node != node->base.node ||
            !guest_state_is_active((GuestState)guest->state))
            continue;
        if (guest->name && g_hash_table_contains(copies, guest->name))
            restored++;
        else
            issue_add_guest(issue, model, &guest->base);
    }
    return restored;
}

static void describe_lost_node(json_t *issue, const Model *model, const ModelNode *node)
{
    const guint restored = add_guests_of_node(issue, model, node);
    const json_t *guests = issue_of(issue).guests;
    const int count = (int)json_object_size(guests);

    if (!count && restored) {
        wire_set_string_printf(issue, "text",
                               "%s is lost; its guests run elsewhere, %u from a backup",
                               node->name, restored);
        return;
    }
    if (!count) {
        wire_set_string_printf(issue, "text", "%s is lost; no running guest is left there",
                               node->name);
        return;
    }

    /* The top line counts the stopped guests as unknown too. */
    g_autoptr(GString) text = g_string_new(NULL);
    g_string_printf(text, "%s is lost, with %d guest%s", node->name, node->guests,
                    node->guests == 1 ? "" : "s");
    if (count < node->guests)
        g_string_append_printf(text, ", %d of which should run", count);
    wire_set_string(issue, "lead", text->str);

    int named = 0;
    g_string_append_c(text, ':');
    JSON_MEMBERS (key, name, guests)
        if (named++ < NAMED)
            g_string_append_printf(text, " %s", json_string_value(name));
    wire_set_string_printf(issue, "text", "%s%s", text->str, count > NAMED ? " ..." : "");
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
        if (recent && parameter_name_in_list(task->method, DOWNTIME_METHODS))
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
    wire_set_string(issue, "hint", "restart its agent");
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

static json_t *describe_isolation(const Model *model, const ModelNode *node, const char *key,
                                  gint64 since)
{
    const ModelAlarm *corosync = (const ModelAlarm *)model_find_object(
        model, node->base.node, OBJECT_ALARM, "cluster/corosync");
    if (corosync) {
        json_t *issue = issue_new(key, "error", (double)corosync->since, "corosync is down",
                                  wire_json_string_new(corosync->text));
        wire_set_string_printf(issue, "command", "gantry cluster restart --node %s",
                               node->name);
        json_object_set_new(issue, REMEDY_MEMBER,
                            REMEDY("cluster.restart", "node", node->name));
        return issue;
    }

    json_t *issue = issue_new(key, "error", (double)since, "cut off from the cluster",
                              describe_isolated_node(model, node, since));
    (void)add_guests_of_node(issue, model, node);
    wire_set_string(issue, "command", "gantry cluster status");
    json_object_set_new(issue, REMEDY_MEMBER, REMEDY("cluster.status"));
    return issue;
}

static json_t *describe_loss(const Model *model, const ModelNode *node, const char *key,
                             gint64 since)
{
    json_t *issue = issue_new(key, "error", (double)since, "lost", NULL);
    describe_lost_node(issue, model, node);
    issue_add_symptom(issue,
                      json_sprintf("This console: %s", model_node_why_disconnected(node)));
    wire_set_string_printf(issue, "command", "gantry guest recover %s --plan", node->name);
    json_object_set_new(issue, REMEDY_MEMBER, REMEDY("guest.recover", "node", node->name));
    return issue;
}

static json_t *describe_disconnection(const Model *model, const ModelNode *node,
                                      const char *key)
{
    const char *reason = model_node_why_disconnected(node);
    if (node->silent_part == MODEL_SILENT_AGENT) {
        json_t *issue = issue_new(
            key, "error", (double)node->heard, "agent does not answer",
            json_sprintf("%s is unreachable: SSH works, but its agent gantryd does not answer",
                         node->name));
        issue_add_symptom(issue, wire_json_string_new(reason));
        advise_agent_restart(issue, node);
        return issue;
    }

    json_t *issue = issue_new(key, "error", (double)node->heard, "unreachable",
                              json_sprintf("%s is unreachable: %s", node->name, reason));
    (void)add_guests_of_node(issue, model, node);
    if (node->silent_part == MODEL_SILENT_SSH && is_node_seen_by_peers(model, node))
        advise_firewall_check(issue, node);
    return issue;
}

static json_t *describe_silence(const Model *model, const ModelNode *node, const char *key)
{
    const char *seen = is_node_seen_by_peers(model, node) ? "the cluster sees it, but " : "";
    json_t *issue = issue_new(
        key, "warning", (double)node->heard, "agent does not answer",
        json_sprintf(
            "%s is silent: %sits agent gantryd does not answer. Its guests' states are unknown",
            node->name, seen));
    advise_agent_restart(issue, node);
    return issue;
}

json_t *issue_new_for_node(const Model *model, const ModelNode *node)
{
    g_autofree char *key = g_strconcat(ISSUE_NODE_PREFIX, node->name, NULL);
    const ModelAlarm *isolation = find_peer_alarm_for_isolated_node(model, node);
    if (isolation)
        return describe_isolation(model, node, key, isolation->since);

    const ModelAlarm *loss = model_find_node_lost_alarm(model, node);
    const bool is_down = loss || node->connection == MODEL_CONNECTION_DOWN;
    const ModelTask *order = is_down ? find_planned_downtime_task(model, node) : NULL;
    if (order)
        return issue_new(key, "warning", order->created, "down as ordered",
                         json_sprintf("%s is down as ordered: %s, by %s", node->name,
                                      order->title, order->owner ? order->owner : "a user"));

    if (loss)
        return describe_loss(model, node, key, loss->since);
    if (is_down || node->connection == MODEL_CONNECTION_FAILED)
        return describe_disconnection(model, node, key);
    if (model_node_is_unresponsive(node))
        return describe_silence(model, node, key);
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

    issue_add_symptom(issue, json_string(issue_of(issue).text));
    wire_set_string_printf(issue, "text",
                           "No quorum, so these HA guests are stopped:%s%s. Other "
                           "guests keep running, but the cluster is read-only",
                           names->str, count > NAMED ? " ..." : "");
}

void issue_explain_lost_quorum(const Model *model, json_t *issue)
{
    describe_fenced_guests(model, issue);

    /* While some node has quorum, lowering the expected votes is no remedy. */
    if (model_count_cluster_objects(model).quorate)
        return;
    wire_set_string(issue, "command", "gantry cluster expected");
    json_object_set_new(issue, REMEDY_MEMBER, REMEDY("cluster.expected"));
}
