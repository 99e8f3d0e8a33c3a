#include "backend/updates/rolling.h"

#include "backend/base/error.h"
#include "backend/wire/params/cluster.h"

gboolean rolling_upgrade_is_in_state(const json_t *run, const char *state)
{
    return g_strcmp0(rolling_of(run).state, state) == 0;
}

json_t *rolling_upgrade_current_node(const json_t *run)
{
    WIRE_EACH (rolling_node, entry, rolling_of(run).nodes)
        if (entry.node && g_strcmp0(entry.step, "done") != 0)
            return entry.json;
    return NULL;
}

gint64 rolling_upgrade_get_timeout(const json_t *run)
{
    const ClusterUpgradeParams options = cluster_upgrade_params(rolling_of(run).options);
    return WIRE_OR(options, timeout, ROLLING_TIMEOUT);
}

const char *rolling_upgrade_step_label(const char *step)
{
    static const char *const texts[][2] = {{"waiting", "waiting for its turn"},
                                           {"check", "checking"},
                                           {"drain", "migrating the guests away"},
                                           {"upgrade", "installing updates"},
                                           {"reboot", "checking whether to reboot"},
                                           {"boot", "rebooting"},
                                           {"health", "waiting until all is healthy"},
                                           {"return", "bringing the guests back"},
                                           {"done", "done"}};
    for (size_t i = 0; i < G_N_ELEMENTS(texts); i++)
        if (g_strcmp0(texts[i][0], step) == 0)
            return texts[i][1];
    return "at a step that this version does not know";
}

void rolling_upgrade_add_display_fields(json_t *run)
{
    wire_set_nonempty_string(run, "node", rolling_node(rolling_upgrade_current_node(run)).node);
    WIRE_EACH (rolling_node, node, rolling_of(run).nodes) {
        g_autofree char *done =
            g_strdup_printf("done, %d package%s upgraded%s", (int)node.upgraded,
                            node.upgraded == 1 ? "" : "s", node.rebooted ? ", rebooted" : "");
        wire_set_nonempty_string(
            node.json, "text",
            g_strcmp0(node.step, "done") == 0 ? done : rolling_upgrade_step_label(node.step));
    }
}

static const char *current_node_name(const json_t *run)
{
    const RollingNode current = rolling_node(rolling_upgrade_current_node(run));
    return WIRE_OR(current, node, "its end");
}

json_t *rolling_begin_upgrade(const json_t *before, const Rolling *head, const json_t *names,
                              GError **error)
{
    if (rolling_upgrade_is_in_state(before, "running"))
        return wire_fail_null(error, WIRE_ERROR_BUSY,
                              "a rolling upgrade is running already, at %s: see 'gantry node "
                              "upgrade --all --status'",
                              current_node_name(before));
    if (rolling_upgrade_is_in_state(before, "stopped"))
        return wire_fail_null(error, WIRE_ERROR_BUSY,
                              "a rolling upgrade has stopped at %s: go on with 'gantry node "
                              "upgrade --all --resume', or end it with --abandon",
                              current_node_name(before));

    g_autoptr(json_t) nodes = json_array();
    JSON_EACH (name, names)
        json_array_append_new(nodes,
                              rolling_node_json(&(RollingNode){.node = json_string_value(name),
                                                               .step = "waiting",
                                                               .since = head->began}));

    Rolling run = *head;
    run.state = "running";
    run.nodes = nodes;
    return rolling_of_json(&run);
}

static void end_upgrade(json_t *run, const char *state, gint64 now)
{
    json_object_update_new(run, rolling_of_json(&(Rolling){.state = state, .ended = now}));
}

static gboolean check_rolling_upgrade_running(const json_t *run, GError **error)
{
    if (!rolling_upgrade_is_in_state(run, "running"))
        return wire_fail(error, WIRE_ERROR_STATE, "no rolling upgrade is running");
    return TRUE;
}

gboolean rolling_upgrade_record_progress(json_t *run, const char *id, const json_t *node,
                                         gint64 now, GError **error)
{
    json_t *current = rolling_upgrade_current_node(run);
    if (!check_rolling_upgrade_running(run, error))
        return FALSE;
    if (g_strcmp0(rolling_of(run).id, id) != 0 || !current ||
        g_strcmp0(rolling_node(current).node, rolling_node(node).node) != 0)
        return wire_fail(error, WIRE_ERROR_STATE,
                         "a node reported progress out of turn: the rolling upgrade is at %s",
                         current_node_name(run));

    json_object_update_new(current, json_deep_copy(node));
    wire_set_integer(current, "since", now);

    /* If this node's upgrade is done, it is the next node's turn; its timeout starts now. */
    current = rolling_upgrade_current_node(run);
    if (current)
        wire_set_integer(current, "since", now);
    else
        end_upgrade(run, "done", now);
    return TRUE;
}

gboolean rolling_mark_upgrade_stopped(json_t *run, const char *reason, gint64 now,
                                      GError **error)
{
    if (!check_rolling_upgrade_running(run, error))
        return FALSE;
    end_upgrade(run, "stopped", now);
    wire_set_string(run, "error", reason);
    return TRUE;
}

gboolean rolling_resume_upgrade(json_t *run, const json_t *options, gint64 now, GError **error)
{
    json_t *current = rolling_upgrade_current_node(run);
    if (!rolling_upgrade_is_in_state(run, "stopped") || !current)
        return wire_fail(error, WIRE_ERROR_STATE,
                         "there is no stopped rolling upgrade to resume");

    wire_set_string(run, "state", "running");
    json_object_del(run, "error");
    json_object_del(run, "ended");
    json_object_update_new(json_object_get(run, "options"), json_deep_copy(options));

    json_object_del(current, "task");
    wire_set_integer(current, "since", now);
    return TRUE;
}

gboolean rolling_abandon_upgrade(json_t *run, gint64 now, GError **error)
{
    if (!rolling_upgrade_is_in_state(run, "running") &&
        !rolling_upgrade_is_in_state(run, "stopped"))
        return wire_fail(error, WIRE_ERROR_STATE, "there is no unfinished rolling upgrade");
    end_upgrade(run, "abandoned", now);
    return TRUE;
}

char *rolling_upgrade_explain_timeout(const json_t *run, gint64 lost, gint64 now)
{
    const RollingNode current = rolling_node(rolling_upgrade_current_node(run));
    const gint64 timeout = rolling_upgrade_get_timeout(run);
    if (!rolling_upgrade_is_in_state(run, "running") || !current.node ||
        now - current.since <= timeout)
        return NULL;

    const char *what = NULL;
    if (g_strcmp0(current.step, "boot") == 0)
        what = "is not back from its reboot";
    else if (!current.task)
        what = "has not begun its turn";
    else if (lost && now - lost > timeout)
        what = "is still not seen in the cluster";

    return what ? g_strdup_printf("%s %s after %d s: look at the machine, and at gantryd there",
                                  current.node, what, (int)timeout)
                : NULL;
}
