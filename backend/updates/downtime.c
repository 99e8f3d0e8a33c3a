#include "backend/updates/downtime.h"

#include "backend/base/error.h"
#include "backend/updates/rolling.h"
#include "backend/wire/params/results.h"
#include "backend/wire/task.h"
#include "backend/wire/vocabulary.h"

static gboolean is_running(GuestItem guest)
{
    GuestState state = GUEST_STATE_UNKNOWN;
    return guest_state_from_name(WIRE_OR(guest, state, ""), &state) &&
           guest_state_is_active(state);
}

static gboolean has_ha_shutdown_policy(const DowntimeFacts *facts, const char *policy)
{
    const json_t *settings = cluster_status_result(facts->cluster).settings;
    return g_str_equal(wire_get_string(settings, "ha_shutdown", ""), policy);
}

static gboolean is_ha_managed(const DowntimeFacts *facts, GuestItem guest)
{
    return wire_array_find(facts->managed, "id", WIRE_OR(guest, id, "")) != NULL;
}

json_t *downtime_guests_to_migrate(const DowntimeFacts *facts)
{
    json_t *ids = json_array();
    if (json_array_size(cluster_status_result(facts->cluster).nodes) < 2)
        return ids;

    WIRE_EACH (guest_item, guest, facts->guests)
        if (is_running(guest) &&
            (facts->migrates ||
             (has_ha_shutdown_policy(facts, "migrate") && is_ha_managed(facts, guest))))
            json_array_append_new(ids, json_string(guest.id));
    return ids;
}

json_t *downtime_tasks_to_interrupt(const json_t *tasks, const char *caller)
{
    json_t *found = json_array();
    WIRE_EACH (task_item, task, tasks) {
        const char *id = WIRE_OR(task, id, ""), *method = WIRE_OR(task, method, "");
        if (!task_state_has_ended(task_state_of(task.json)) && g_strcmp0(id, caller) != 0 &&
            !g_str_has_prefix(method, "replica.") &&
            g_strcmp0(task.object, ROLLING_OBJECT) != 0)
            json_array_append_new(
                found, interrupted_task_item_json(&(InterruptedTaskItem){
                           id, WIRE_OR(task, title, method), .given = {true, true}}));
    }
    return found;
}

/* ---- guests ---- */

/* Describes in `row` what the node's downtime does to a guest that does not migrate. */
static void describe_guest_shutdown_outcome(const DowntimeFacts *facts, GuestItem guest,
                                            DowntimeGuest *row)
{
    gboolean waits = has_ha_shutdown_policy(facts, "freeze") ||
                     (facts->reboots && !has_ha_shutdown_policy(facts, "failover"));

    row->action = "shutdown";
    if (row->ha) {
        row->after = waits ? "starts" : "fails-over";
        row->text = waits ? "is shut down; high availability starts it when the node is back, "
                            "or elsewhere after 10 minutes"
                          : "is shut down; high availability starts it on another node";
    } else {
        row->after = guest.autostart ? "starts" : "stays-off";
        row->text = guest.autostart ? "is shut down; starts with the node"
                                    : "is shut down; stays off, as it has no autostart";
    }
}

static json_t *predict_guest_downtime(const DowntimeFacts *facts, GuestItem guest)
{
    DowntimeGuest row = {.guest = WIRE_OR(guest, id, ""),
                         .name = WIRE_OR(guest, name, ""),
                         .ha = is_ha_managed(facts, guest),
                         .given.ha = true};

    const GuestPlanResult migration =
        guest_plan_result(wire_array_find(facts->moves, "guest", row.guest));
    row.obstacle = obstacle_item(json_array_get(migration.obstacles, 0)).text;
    if (!migration.json && facts->migrates)
        row.obstacle = "there is no other node";

    if (!migration.json || row.obstacle) {
        describe_guest_shutdown_outcome(facts, guest, &row);
        return downtime_guest_json(&row);
    }

    row.action = "migrate";
    row.after = "returns";
    row.to = WIRE_OR(migration, node, "?");
    row.mode = WIRE_OR(migration, mode, "?");
    g_autofree char *text =
        g_strdup_printf("migrates to %s %s, and comes back", row.to,
                        g_str_equal(row.mode, "live") ? "live" : "with a restart");
    row.text = text;
    return downtime_guest_json(&row);
}

/* ---- the cluster ---- */

static gboolean would_shutdown_lose_quorum(ClusterStatusResult cluster)
{
    gint64 remaining = cluster.votes;
    guint others = 0;
    WIRE_EACH (member_item, node, cluster.nodes)
        if (node.local)
            remaining -= WIRE_OR(node, votes, 1);
        else
            others += node.member ? 1 : 0;

    return cluster.quorate && others > 0 && remaining < cluster.quorum;
}

static guint count_ha_guests_on_other_nodes(const DowntimeFacts *facts, const json_t *rows)
{
    guint count = 0;
    WIRE_EACH (ha_item, guest, facts->managed) {
        const json_t *row = wire_array_find(rows, "guest", WIRE_OR(guest, id, ""));
        count +=
            guest.wanted && (downtime_guest(row).to || g_strcmp0(guest.node, facts->node) != 0);
    }
    return count;
}

json_t *downtime_predict(const DowntimeFacts *facts)
{
    g_autoptr(json_t) rows = json_array(), notices = json_array(), obstacles = json_array();
    g_autoptr(json_t) tasks = downtime_tasks_to_interrupt(facts->tasks, facts->task);

    WIRE_EACH (guest_item, guest, facts->guests)
        if (is_running(guest))
            json_array_append_new(rows, predict_guest_downtime(facts, guest));
        else if (guest.autostart && !is_ha_managed(facts, guest) &&
                 g_strcmp0(guest.state, "template") != 0)
            wire_array_add_printf(
                notices, "%s %s is not running, but has autostart and starts with %s",
                WIRE_OR(guest, id, ""), WIRE_OR(guest, name, ""), facts->node);

    gboolean lost = would_shutdown_lose_quorum(cluster_status_result(facts->cluster));
    guint endangered = lost ? count_ha_guests_on_other_nodes(facts, rows) : 0;
    if (endangered)
        wire_array_add_printf(obstacles,
                              "without %s the cluster loses its quorum, and the other "
                              "nodes stop their guests under high availability (%u): "
                              "bring missing nodes back, or add a quorum device",
                              facts->node, endangered);
    else if (lost)
        wire_array_add_printf(
            notices,
            "without %s the cluster loses its quorum: guests on the other nodes "
            "keep running, but nothing can be changed until it is back",
            facts->node);

    return downtime_plan_json(&(DowntimePlan){facts->node, rows, tasks, lost, notices,
                                              obstacles, .given.quorum_lost = true});
}

gboolean downtime_check_no_obstacles(const json_t *object, GError **error)
{
    const DowntimePlan plan = downtime_plan(object);
    const char *obstacle = wire_strings_get_nth(wire_strings_from_json(plan.obstacles), 0);
    const InterruptedTaskItem task = interrupted_task_item(json_array_get(plan.tasks, 0));
    if (obstacle)
        return wire_fail(error, WIRE_ERROR_STATE, "%s", obstacle);
    if (task.json)
        return wire_fail(error, WIRE_ERROR_BUSY,
                         "the task '%s' (%s) would be cut off: wait for it, or cancel it",
                         task.title, task.task);
    return TRUE;
}
