/* node upgrade --all: shows each node's plan, starts the rolling upgrade and follows it. The
 * nodes run it on their own (backend/updates/rolling.h), so this command may exit at any
 * time. */
#include "backend/wire/params/cluster.h"
#include "backend/wire/params/node.h"
#include "tui/command/node/updates.h"
#include "tui/command/output.h"
#include "tui/command/own.h"
#include "tui/command/steps.h"

enum { LOOK_INTERVAL = 500 /* ms */, PATIENCE = 7200 /* s */ };

#define COMMAND "gantry node upgrade --all"

static gboolean has_state(const json_t *run, const char *state)
{
    return g_str_equal(wire_get_string(run, "state", ""), state);
}

static json_t *options_of(const Act *act)
{
    return act_params(act, wire_method_find("cluster.upgrade"));
}

/* ---- the plan ---- */

static gboolean may_reboot(const Act *act)
{
    return g_strcmp0(cluster_upgrade_params(act->params).reboot, "never") != 0;
}

static const char *describe_unmoved_guest(const json_t *guest, gboolean reboots, gboolean skip)
{
    if (!reboots)
        return "stays, and keeps running";
    if (!skip)
        return "blocks the upgrade";
    return wire_get_boolean(guest, "ha", FALSE) ? NULL : "is shut down, and started again";
}

static void plan_guests(const Act *act, json_t *plan, const json_t *downtime, gboolean reboots)
{
    const gboolean skip = cluster_upgrade_params(act->params).skip;
    json_t *obstacles = json_object_get(plan, "obstacles");
    json_object_set(plan, "guests", json_object_get(downtime, "guests"));
    gboolean stays = FALSE;
    JSON_EACH (guest, json_object_get(plan, "guests")) {
        if (!wire_get_string(guest, "obstacle", NULL))
            continue;
        stays = TRUE;
        wire_set_text(guest, "text", describe_unmoved_guest(guest, reboots, skip));
        if (reboots && !skip)
            json_array_append_new(
                obstacles, json_sprintf("%s can't migrate: --skip shuts it down for the reboot",
                                        wire_get_string(guest, "name", "a guest")));
    }
    /* The upgrade's notices affect only guests that stay on the node. */
    if (!stays)
        json_object_set_new(plan, "notices", json_array());
    json_t *notices = json_object_get(plan, "notices");
    if (reboots) {
        json_array_extend(obstacles, json_object_get(downtime, "obstacles"));
        json_array_extend(notices, json_object_get(downtime, "notices"));
    } else if (may_reboot(act)) {
        JSON_EACH (notice, json_object_get(downtime, "notices"))
            if (json_is_string(notice))
                json_array_append_new(
                    notices, json_sprintf("if it reboots: %s", json_string_value(notice)));
    }
}

static void plan_ceph(const Act *act, json_t *plan)
{
    json_t *unread = json_object_get(plan, "ceph_unread");
    if (!json_is_string(unread))
        return;
    if (cluster_upgrade_params(act->params).no_ceph)
        json_array_append_new(json_object_get(plan, "notices"),
                              json_string("Ceph's health check is skipped"));
    else
        json_array_append(json_object_get(plan, "obstacles"), unread);
}

/* Returns the plan of node.upgrade, extended with node, reboots and guests. */
static json_t *plan_node(const Act *act, Connection *connection, GError **error)
{
    const ClusterUpgradeParams options = cluster_upgrade_params(act->params);
    const NodeUpgradeParams upgrade = {.repair = options.repair,
                                       .allow_removal = options.allow_removal,
                                       .force = options.force,
                                       .plan = true};
    const NodeRebootParams reboot = {
        .migrate = true, .with_disks = options.with_disks, .plan = true};
    g_autoptr(json_t) plan = updates_run_task(act, connection, "node.upgrade",
                                              node_upgrade_params_json(&upgrade), error);
    if (!plan)
        return NULL;
    const gboolean reboots =
        g_strcmp0(options.reboot, "always") == 0 ||
        (may_reboot(act) && wire_get_boolean(plan, "reboot_expected", FALSE));
    const gboolean idle = !reboots && json_array_size(json_object_get(plan, "packages")) == 0 &&
                          !wire_get_boolean(plan, "interrupted", FALSE);
    json_object_update_new(plan, json_pack("{s:o,s:b,s:b}", "node",
                                           wire_string(connection_name(connection)), "reboots",
                                           reboots, "idle", idle));
    g_autoptr(json_t) downtime =
        idle ? json_object()
             : updates_run_task(act, connection, "node.reboot",
                                node_reboot_params_json(&reboot), error);
    if (!downtime)
        return NULL;
    plan_guests(act, plan, downtime, reboots);
    plan_ceph(act, plan);
    return g_steal_pointer(&plan);
}

static void print_plan(const Act *act, const json_t *plan)
{
    g_autofree char *summary = updates_summary(plan);
    act_line(act, "%s: %s%s", wire_get_string(plan, "node", "?"), summary,
             wire_get_boolean(plan, "reboots", FALSE) ? "; it reboots"
             : wire_get_boolean(plan, "idle", FALSE)  ? ""
             : may_reboot(act) ? "; it reboots only if a package asks for that"
                               : "; it does not reboot");
    JSON_EACH (row, json_object_get(plan, "packages"))
        if (!wire_get_string(row, "new", NULL))
            act_line(act, "  %s is removed", wire_get_string(row, "package", "?"));
    JSON_EACH (guest, json_object_get(plan, "guests"))
        power_print_guest(act, guest, NULL);
    updates_print_each(act, "  held back: ", json_object_get(plan, "held"));
    updates_print_each(act, "  Note: ", json_object_get(plan, "notices"));
    updates_print_each(act, "  can't: ", json_object_get(plan, "obstacles"));
}

/* Returns the plans in upgrade order; the node that receives the command comes last. */
static json_t *plan_all(const Act *act, Connection *asked, GError **error)
{
    g_autoptr(json_t) plans = json_array();
    g_autoptr(json_t) status = steps_ask(act, asked, "cluster.status", NULL, error);
    if (!status || !steps_check_all_online(status, "it could not be upgraded", error) ||
        !client_add_peers(act->client, act->options, error))
        return NULL;
    const guint count = client_count(act->client);
    for (guint i = 1; i <= count; i++) {
        const ClientNode *node = client_node(act->client, i % count);
        if (node->error) {
            g_propagate_error(error, g_error_copy(node->error));
            return NULL;
        }
        json_t *plan = plan_node(act, node->connection, error);
        if (!plan)
            return wire_fail_prefix_null(error, "nothing was changed: ");
        if (act_is_table(act))
            print_plan(act, plan);
        json_array_append_new(plans, plan);
    }
    return g_steal_pointer(&plans);
}

/* ---- while it runs ---- */

/* Prints each node's new steps and warnings, once each. */
static void print_new_progress(const Act *act, const json_t *run, GHashTable *told)
{
    JSON_EACH (node, json_object_get(run, "nodes")) {
        const char *name = wire_get_string(node, "node", "?");
        if (g_str_equal(wire_get_string(node, "step", ""), "waiting"))
            continue;
        JSON_EACH (warning, json_object_get(node, "warnings"))
            if (g_hash_table_add(told,
                                 g_strconcat(name, "!", json_string_value(warning), NULL)))
                act_remark("Warning: %s: %s", name, json_string_value(warning));
        const char *text = wire_get_string(node, "text", "");
        if (g_hash_table_add(told, g_strconcat(name, ":", text, NULL)))
            updates_progress(act, "%s: %s", name, text);
    }
}

static gboolean report_outcome(const Act *act, const json_t *run, GError **error)
{
    const char *overdue = wire_get_string(run, "overdue", NULL);
    if (!act_is_table(act))
        act_print(act, run);
    if (overdue)
        return wire_fail(error, WIRE_ERROR_TIMEOUT,
                         "%s. The upgrade continues when the node is back", overdue);
    if (has_state(run, "stopped"))
        return wire_fail(error, WIRE_ERROR_FAILED,
                         "the rolling upgrade has stopped at %s: %s. Remove the cause, then "
                         "run '" COMMAND " --resume'",
                         wire_get_string(run, "node", "?"), wire_get_string(run, "error", ""));
    if (has_state(run, "abandoned"))
        return wire_fail(error, WIRE_ERROR_CANCELLED, "the rolling upgrade was abandoned");
    return !act_is_table(act) || act_line(act, "The rolling upgrade is done.");
}

static gboolean follow(const Act *act, Connection *connection, GError **error)
{
    g_autoptr(GHashTable) told = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
    if (act->no_wait)
        return steps_end(act, json_object(), "'" COMMAND " --status' shows the progress.\n");
    for (;;) {
        g_autoptr(json_t) run = updates_call_with_retry(
            act, connection, "cluster.upgrade_status", json_object(), PATIENCE, error);
        print_new_progress(act, run, told);
        if (run && (!has_state(run, "running") || json_object_get(run, "overdue")))
            return report_outcome(act, run, error);
        if (!run || !client_pause(act->client, LOOK_INTERVAL, error))
            return wire_fail_prefix(error, "the upgrade continues on the nodes, see '" COMMAND
                                           " --status': ");
    }
}

/* ---- the command's modes ---- */

static gboolean show_status(const Act *act, const json_t *run)
{
    static const CommandColumn columns[] = {{"node", "NODE"},
                                            {"text", "STEP"},
                                            {"since", "SINCE", AS_WHEN},
                                            {"task", "TASK"},
                                            {NULL}};
    const char *why = wire_get_string(run, "error", wire_get_string(run, "overdue", NULL));
    if (has_state(run, "stopped"))
        *act->status = 1;
    if (!act_is_table(act))
        return act_print(act, run);
    if (!wire_get_string(run, "state", NULL))
        return act_line(act, "There has been no rolling upgrade.");
    g_autofree char *table = output_table(columns, json_object_get(run, "nodes"));
    act_line(act, "The rolling upgrade by %s is %s%s%s", wire_get_string(run, "by", "?"),
             wire_get_string(run, "state", ""), why ? ": " : "", why ? why : "");
    return act_write(act, table);
}

static gboolean abandon(const Act *act, Connection *connection, const json_t *run,
                        GError **error)
{
    const char *node = wire_get_string(run, "node", "?");
    g_autoptr(json_t) done = steps_ask(act, connection, "cluster.upgrade_abandon", NULL, error);
    return done && steps_end(act, json_object(),
                             "The rolling upgrade is abandoned at %s.\n"
                             "'gantry node undrain %s' brings back guests that have left.\n",
                             node, node);
}

static gboolean start(const Act *act, Connection *connection, const char *method,
                      GError **error)
{
    g_autoptr(json_t) begun = steps_ask(act, connection, method, options_of(act), error);
    return begun && follow(act, connection, error);
}

static gboolean begin(const Act *act, Connection *connection, GError **error)
{
    const gboolean only = node_upgrade_params(act->params).plan;
    g_autoptr(json_t) plans = plan_all(act, connection, error);
    gboolean idle = TRUE;
    if (!plans)
        return FALSE;
    JSON_EACH (plan, plans)
        idle = idle && wire_get_boolean(plan, "idle", FALSE);
    if (!act_is_table(act) && (only || idle))
        act_print(act, plans);
    JSON_EACH (plan, plans)
        JSON_EACH (obstacle, json_object_get(plan, "obstacles"))
            return wire_fail(error, WIRE_ERROR_STATE, "nothing was changed: %s: %s",
                             wire_get_string(plan, "node", "?"), json_string_value(obstacle));
    return only || idle ||
           (steps_confirm(act, "changed", error) &&
            start(act, connection, "cluster.upgrade", error));
}

gboolean act_node_upgrade_all(const Act *act, GError **error)
{
    const UpgradeArguments given = upgrade_arguments(act->params);
    const NodeUpgradeParams params = node_upgrade_params(act->params);
    if (node_arguments(act->params).node || params.no_refresh)
        return wire_fail(error, WIRE_ERROR_PARAMS,
                         "--all takes neither a node nor --no-refresh");
    if (given.status + given.resume + given.abandon + params.plan > 1)
        return wire_fail(error, WIRE_ERROR_PARAMS,
                         "--plan, --status, --resume and --abandon exclude each other");
    Connection *connection = act_find_connection(act, error);
    g_autoptr(json_t) run = steps_ask(act, connection, "cluster.upgrade_status", NULL, error);
    if (!run)
        return FALSE;
    if (given.status)
        return show_status(act, run);
    if (given.abandon)
        return abandon(act, connection, run, error);
    if (given.resume)
        return has_state(run, "running")
                   ? follow(act, connection, error)
                   : start(act, connection, "cluster.upgrade_resume", error);
    if (has_state(run, "running") || (has_state(run, "stopped") && !params.plan))
        return wire_fail(error, WIRE_ERROR_BUSY,
                         "a rolling upgrade is %s at %s: '" COMMAND
                         " --resume' %s, and --abandon ends it",
                         wire_get_string(run, "state", ""), wire_get_string(run, "node", "?"),
                         has_state(run, "running") ? "follows it" : "continues it");
    return begin(act, connection, error);
}
