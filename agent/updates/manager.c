#include "agent/updates/manager.h"

#include "agent/cluster/cluster.h"
#include "agent/core/events.h"
#include "agent/rpc/request.h"
#include "agent/task/manager.h"
#include "agent/updates/power.h"
#include "backend/base/proc.h"
#include "backend/updates/rolling.h"

enum { REVIEW_SECONDS = 2, FILE_DEADLINE = 60000 /* ms */ };

struct UpdateManager {
    Agent *agent;
    char *boot;
    guint watch, timer, idle;
};

json_t *update_read_rolling_upgrade_state(const Agent *agent)
{
    return document_read(agent->store, ROLLING_PATH, NULL);
}

char *update_explain_rolling_upgrade_timeout(const Agent *agent, const json_t *run)
{
    const char *node = rolling_node(rolling_upgrade_current_node(run)).node;
    GHashTable *lost = cluster_manager_lost_nodes(agent->cluster);
    const gint64 *since = lost && node ? g_hash_table_lookup(lost, node) : NULL;
    return rolling_upgrade_explain_timeout(run, since ? *since : 0, wire_now_unix_seconds());
}

/* ---- a rolling upgrade ---- */

static void on_rolling_upgrade_stop_stored(guint64 revision, const GError *error, gpointer user)
{
    const Agent *agent = user;
    g_autoptr(json_t) run = update_read_rolling_upgrade_state(agent);
    const Rolling rolling = rolling_of(run);

    if (!error && rolling.error)
        event_log_add(agent->events, EVENT_ERROR,
                      rolling_node(rolling_upgrade_current_node(run)).node, rolling.by,
                      "the rolling upgrade has stopped: %s", rolling.error);
}

/* Stops the rolling upgrade. If its document changed meanwhile, leaves that to the next
 * check. */
static void stop_rolling_upgrade(Agent *agent, json_t *run, const char *reason)
{
    if (rolling_mark_upgrade_stopped(run, reason, wire_now_unix_seconds(), NULL))
        store_commit(agent->store, document_replace(agent->store, ROLLING_PATH, run),
                     on_rolling_upgrade_stop_stored, agent);
}

static void on_step_started(const json_t *result, const GError *error, gpointer user)
{
    if (error)
        g_message("this node's step of the rolling upgrade cannot begin yet: %s",
                  error->message);
}

/* Starts this node's upgrade task if it is due. Returns TRUE if the task is running, or if this
 * call started it or stopped the rolling upgrade. */
static gboolean advance_local_upgrade(UpdateManager *manager, const TaskEngine *engine,
                                      json_t *run)
{
    const RollingNode entry = rolling_node(rolling_upgrade_current_node(run));
    const TaskInfo *last = entry.task ? task_engine_find_task_info(engine, entry.task) : NULL;
    const gboolean boots = g_strcmp0(entry.step, "boot") == 0;
    if (task_engine_find_by_object(engine, ROLLING_OBJECT) ||
        task_engine_has_pending_submissions(engine))
        return TRUE;

    if (!entry.task || (boots && g_strcmp0(entry.boot, manager->boot) != 0)) {
        const Rolling rolling = rolling_of(run);
        request_dispatch_as_agent(manager->agent, WIRE_OR(rolling, by, "root"),
                                  "node.upgrade_turn", json_object(), on_step_started, NULL);
        return TRUE;
    }

    if (boots || !last || !last->error)
        return FALSE;
    stop_rolling_upgrade(manager->agent, run, last->error);
    return TRUE;
}

/* Returns TRUE while a rolling upgrade is running. */
static gboolean advance_rolling_upgrade(UpdateManager *manager)
{
    Agent *agent = manager->agent;
    const TaskEngine *engine = task_manager_get_engine(agent->tasks);
    g_autoptr(json_t) run = update_read_rolling_upgrade_state(agent);
    if (!rolling_upgrade_is_in_state(run, "running"))
        return FALSE;
    if (store_state(agent->store) != STORE_WORKING)
        return TRUE;

    const RollingNode current = rolling_node(rolling_upgrade_current_node(run));
    if (g_strcmp0(current.node, agent->node) == 0 &&
        advance_local_upgrade(manager, engine, run))
        return TRUE;

    g_autofree char *overdue = update_explain_rolling_upgrade_timeout(agent, run);
    if (overdue)
        stop_rolling_upgrade(agent, run, overdue);
    return TRUE;
}

/* ---- bringing guests back after a reboot ---- */

static void on_undrain_started(const json_t *result, const GError *error, gpointer user)
{
    const Agent *agent = user;
    if (error && wire_error_code(error) != WIRE_ERROR_BUSY)
        event_log_add(agent->events, EVENT_WARNING, agent->node, NULL,
                      "the guests that left for the reboot need 'gantry node undrain %s': %s",
                      agent->node, error->message);
}

static gpointer check_node_undrain_due_in_worker(gpointer state, GError **error)
{
    return json_boolean(power_needs_undrain_after_reboot(json_string_value(state)));
}

static void undrain_node_if_due(gpointer due, const GError *error, gpointer agent)
{
    if (json_is_true((json_t *)due))
        request_dispatch_as_agent(agent, "boot", "node.return", json_object(),
                                  on_undrain_started, agent);
}

/* ---- timers ---- */

static gboolean on_timer(gpointer user)
{
    UpdateManager *manager = user;
    if (advance_rolling_upgrade(manager))
        return G_SOURCE_CONTINUE;
    manager->timer = 0;
    return G_SOURCE_REMOVE;
}

static gboolean advance_rolling_upgrade_in_idle(gpointer user)
{
    UpdateManager *manager = user;
    manager->idle = 0;
    if (advance_rolling_upgrade(manager) && !manager->timer)
        manager->timer = g_timeout_add_seconds(REVIEW_SECONDS, on_timer, manager);
    return G_SOURCE_REMOVE;
}

static void on_document_changed(const char *path, const StoreDocument *document,
                                guint64 revision, gpointer user)
{
    UpdateManager *manager = user;
    if (!manager->idle)
        manager->idle = g_idle_add(advance_rolling_upgrade_in_idle, manager);
}

UpdateManager *update_manager_new(Agent *agent)
{
    UpdateManager *manager = g_new0(UpdateManager, 1);
    manager->agent = agent;
    manager->boot = proc_boot_id();

    manager->watch =
        store_watch(agent->store, ROLLING_PATH, on_document_changed, manager, NULL);
    worker_submit_json_in_out(agent->workers, "the state directory", FILE_DEADLINE,
                              check_node_undrain_due_in_worker,
                              json_string(agent->config->state), undrain_node_if_due, agent);
    manager->idle = g_idle_add(advance_rolling_upgrade_in_idle, manager);
    return manager;
}

void update_manager_free(UpdateManager *manager)
{
    if (!manager)
        return;

    store_unwatch(manager->agent->store, manager->watch);
    g_clear_handle_id(&manager->timer, g_source_remove);
    g_clear_handle_id(&manager->idle, g_source_remove);
    g_free(manager->boot);
    g_free(manager);
}
