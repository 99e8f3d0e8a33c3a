/* node.updates, and the methods that control a rolling upgrade. */
#include "agent/cluster/cluster.h"
#include "agent/core/inventory.h"
#include "agent/node/packages.h"
#include "agent/rpc/handlers.h"
#include "agent/updates/manager.h"
#include "backend/base/error_reason.h"
#include "backend/base/proc.h"
#include "backend/updates/rolling.h"
#include "backend/wire/params/node.h"
#include "backend/wire/params/results.h"

/* ---- packages ---- */

static gpointer survey_packages(gpointer unused, GError **error)
{
    return node_packages_query_upgrades(FALSE, error);
}

static void on_package_status_read(gpointer result, const GError *error, gpointer user)
{
    Request *request = user;
    const Agent *agent = request->agent;
    if (result) {
        inventory_update(agent->inventory, OBJECT_NODE, agent->node,
                         node_packages_summary_json(result));
        wire_set_string(result, "node", agent->node);
    }
    request_finish_with_worker_result(result, error, request);
}

static void serve_package_updates_list(Request *request)
{
    worker_submit_json_in_out(request->agent->workers, "apt", NODE_PACKAGES_DEADLINE,
                              survey_packages, NULL, on_package_status_read, request);
}

static void serve_boot_id(Request *request)
{
    g_autofree char *boot = proc_boot_id();
    request_reply_with_result(request, json_pack("{s:o}", "boot", wire_json_string_new(boot)));
}

/* ---- the rolling upgrade ---- */

/* The node that got the request goes last, so its client can follow as long as possible. */
static json_t *list_nodes_in_upgrade_order(const Agent *agent)
{
    g_autoptr(json_t) nodes = cluster_manager_list_nodes(agent->cluster);
    json_t *names = json_array();

    WIRE_EACH (member_item, node, cluster_manager_corosync_conf(agent->cluster) ? nodes : NULL)
        if (!g_str_equal(WIRE_OR(node, name, agent->node), agent->node))
            json_array_append_new(names, json_string(node.name));
    wire_array_add(names, agent->node);
    return names;
}

static StoreTransaction *build_rolling_upgrade_transaction(const Store *store, gpointer user,
                                                           GError **error)
{
    const Request *request = user;

    g_autofree char *id = g_uuid_string_random();
    g_autoptr(json_t) before = update_read_rolling_upgrade_state(request->agent);
    g_autoptr(json_t) names = list_nodes_in_upgrade_order(request->agent);
    const Rolling head = {.id = id,
                          .by = request->user,
                          .began = wire_now_unix_seconds(),
                          .options = request->params};

    g_autoptr(json_t) run = rolling_begin_upgrade(before, &head, names, error);
    return run ? document_replace(store, ROLLING_PATH, run) : NULL;
}

static StoreTransaction *build_upgrade_resume_transaction(const Store *store, gpointer user,
                                                          GError **error)
{
    const Request *request = user;
    g_autoptr(json_t) run = update_read_rolling_upgrade_state(request->agent);
    return rolling_resume_upgrade(run, request->params, wire_now_unix_seconds(), error)
               ? document_replace(store, ROLLING_PATH, run)
               : NULL;
}

static StoreTransaction *build_abandon_upgrade_transaction(const Store *store, gpointer user,
                                                           GError **error)
{
    g_autoptr(json_t) run = update_read_rolling_upgrade_state(((const Request *)user)->agent);
    return rolling_abandon_upgrade(run, wire_now_unix_seconds(), error)
               ? document_replace(store, ROLLING_PATH, run)
               : NULL;
}

/* Records a node's upgrade progress. WIRE_REASON_UPGRADE_ENDED means: do not retry. */
static StoreTransaction *build_upgrade_progress_transaction(const Store *store, gpointer user,
                                                            GError **error)
{
    const Request *request = user;
    const NodeUpgradeRecordParams params = node_upgrade_record_params(request->params);
    g_autoptr(GError) refusal = NULL;
    g_autoptr(json_t) run = update_read_rolling_upgrade_state(request->agent);

    if (!rolling_upgrade_record_progress(run, params.run, params.turn, wire_now_unix_seconds(),
                                         &refusal))
        return wire_fail_reason_null(error, WIRE_REASON_UPGRADE_ENDED, WIRE_ERROR_STATE, "run",
                                     "%s", refusal->message);
    if (params.error &&
        !rolling_mark_upgrade_stopped(run, params.error, wire_now_unix_seconds(), &refusal))
        return wire_fail_reason_null(error, WIRE_REASON_UPGRADE_ENDED, WIRE_ERROR_STATE, "run",
                                     "%s", refusal->message);

    return document_replace(store, ROLLING_PATH, run);
}

/* Without quorum no node can record that a node is overdue, so it is computed here. */
static void serve_rolling_upgrade_status(Request *request)
{
    json_t *run = update_read_rolling_upgrade_state(request->agent);
    g_autofree char *overdue = store_state(request->agent->store) == STORE_NO_MAJORITY
                                   ? update_explain_rolling_upgrade_timeout(request->agent, run)
                                   : NULL;
    wire_set_nonempty_string(run, "overdue", overdue);
    rolling_upgrade_add_display_fields(run);
    request_reply_with_result(request, run);
}

static void serve_document_change(Request *request)
{
    document_commit_change(request->agent->store, request->row->build,
                           request_answer_on_store_commit, request);
}

const HandlerRow handlers_updates[] = {
    {"node.updates", serve_package_updates_list},
    {"node.boot", serve_boot_id},
    {"node.upgrade_record", serve_document_change, .build = build_upgrade_progress_transaction},
    {"cluster.upgrade", serve_document_change, .build = build_rolling_upgrade_transaction},
    {"cluster.upgrade_status", serve_rolling_upgrade_status},
    {"cluster.upgrade_resume", serve_document_change,
     .build = build_upgrade_resume_transaction},
    {"cluster.upgrade_abandon", serve_document_change,
     .build = build_abandon_upgrade_transaction},
    {NULL, NULL},
};
