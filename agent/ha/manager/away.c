/* Announces this node's shutdown (ha/away.h), and withdraws that when the node is back. */
#include "agent/ha/away.h"
#include "agent/cluster/settings/settings.h"
#include "agent/guest/lifecycle/boot.h"
#include "agent/guest/lifecycle/final_replication.h"
#include "agent/guest/lifecycle/stop_all.h"
#include "agent/ha/manager/private.h"
#include "agent/replication/document.h"
#include "agent/store/document.h"
#include "agent/task/manager.h"
#include "backend/base/io.h"
#include "backend/wire/params/ha.h"
#include "backend/wire/params/replica.h"

#include <sys/stat.h>
#include <unistd.h>

/* ---- announcing a shutdown ---- */

static gboolean has_shutdown_policy(const Agent *agent, const char *policy)
{
    g_autoptr(json_t) settings = cluster_settings_get_all(agent->store);
    return g_str_equal(wire_get_string(settings, "ha_shutdown", ""), policy);
}

/* Returns TRUE if the guests should wait for this node, by the ha_shutdown policy. By default
 * they do for a reboot, which is short, but not for a shutdown, which may last long. */
static gboolean should_guests_wait_for_node(const Agent *agent, const char *how)
{
    return g_str_equal(how, "cluster") || has_shutdown_policy(agent, "freeze") ||
           (!has_shutdown_policy(agent, "failover") && g_str_equal(how, "reboot"));
}

static StoreTransaction *build_txn_announcing_node_shutdown(const Store *store, gpointer user,
                                                            GError **error)
{
    const Request *request = user;
    const Agent *agent = request->agent;
    const char *how = ha_leave_params(request->params).how;
    g_autofree char *path = ha_away_document_path(agent->node);
    if (g_str_equal(how, "stay"))
        return document_replace(store, path, NULL);

    g_autoptr(json_t) object =
        json_pack("{s:I,s:b,s:s}", "since", (json_int_t)wire_now_unix_seconds(), "returns",
                  should_guests_wait_for_node(agent, how), "how", how);
    return document_replace(store, path, object);
}

static void on_node_shutdown_state_stored(guint64 revision, const GError *error, gpointer user)
{
    Request *request = user;
    const Agent *agent = request->agent;
    HaShutdownState away = error ? HA_STAYS : ha_node_shutdown_state(agent->store, agent->node);

    /* Replication tasks learn from their settings that a run is the final one. */
    if (!error)
        task_manager_reload_settings(agent->tasks);
    if (away != HA_STAYS && has_shutdown_policy(agent, "migrate") &&
        !g_str_equal(ha_leave_params(request->params).how, "cluster"))
        ha_log_unmigrated_guests_at_shutdown(agent, away);
    if (away == HA_LEAVES)
        ha_manager_shut_down_guests(agent->ha);

    request_answer_on_store_commit(revision, error, request);
}

static void create_or_remove_marker_file(const char *path, gboolean exists)
{
    if (exists)
        (void)io_write_path(path, "", 0, 0600, NULL);
    else
        (void)unlink(path);
}

void ha_serve_node_leave(Request *request)
{
    const char *how = ha_leave_params(request->params).how;
    create_or_remove_marker_file(HA_AWAY_MARK, !g_str_equal(how, "stay"));
    create_or_remove_marker_file(GUEST_CLUSTER_SHUTDOWN_MARK, g_str_equal(how, "cluster"));

    if (!g_str_equal(how, "prepare"))
        document_commit_change(request->agent->store, build_txn_announcing_node_shutdown,
                               on_node_shutdown_state_stored, request);
    else if (has_shutdown_policy(request->agent, "migrate"))
        ha_drain_for_shutdown(request);
    else
        request_reply_with_result(request, json_object());
}

/* ---- final replication runs ---- */

static void on_final_replication_requested(const json_t *result, const GError *error,
                                           gpointer user)
{
    g_autofree HaEntryKey *key = user;
    HaEntry *entry = ha_manager_find_guest_entry(key->manager, key->number);
    if (entry) {
        entry->last_run.is_asked = FALSE;
        entry->last_run.has_begun = !error || wire_error_code(error) != WIRE_ERROR_BUSY;
    }
}

gboolean ha_poll_replication_before_shutdown(HaEntry *entry)
{
    Agent *agent = entry->manager->agent;
    const HaGuestDocument *document = entry->document;
    const Guest *guest = ha_entry_is_local(entry) ? ha_entry_find_local_guest(entry) : NULL;
    gboolean has_ended = guest && document->wanted && !ha_guest_is_active(guest) &&
                         ha_node_shutdown_state(agent->store, agent->node) == HA_LEAVES;
    g_autoptr(json_t) replica =
        has_ended ? replica_document_read(agent->store, document->number) : NULL;
    if (!replica_document_has_active_copy(replica)) {
        entry->last_run.until = entry->last_run.has_begun = 0;
        return FALSE;
    }

    if (!entry->last_run.until)
        entry->last_run.until = ha_clock_now() + GUEST_LAST_RUNS_SECONDS * G_TIME_SPAN_SECOND;
    if (ha_clock_now() > entry->last_run.until)
        return FALSE;

    if (entry->last_run.is_asked || guest_table_guest_has_task(agent->guests, document->id))
        return TRUE;
    if (entry->last_run.has_begun)
        return FALSE;

    entry->last_run.is_asked = TRUE;
    request_dispatch_as_agent(
        agent, "ha", "replica.run",
        replica_run_params_json(&(ReplicaRunParams){.guest = document->id}),
        on_final_replication_requested, ha_entry_key_new(entry));
    return TRUE;
}

/* ---- after the node is back ---- */

static void on_node_returned(const json_t *result, const GError *error, gpointer user)
{
    if (!error)
        ha_undrain_after_boot(user);
}

/* Expires an old announcement of cluster.shutdown: the node that ran the task may have failed
 * before withdrawing it. */
static void expire_cluster_shutdown_marker(const Agent *agent)
{
    struct stat mark;
    if (stat(GUEST_CLUSTER_SHUTDOWN_MARK, &mark) != 0 ||
        wire_now_unix_seconds() < mark.st_mtime + HA_AWAY_MAX)
        return;
    guest_boot_delete_resume_list(agent->config->state);
    create_or_remove_marker_file(HA_AWAY_MARK, FALSE);
    create_or_remove_marker_file(GUEST_CLUSTER_SHUTDOWN_MARK, FALSE);
}

void ha_withdraw_node_shutdown_notice(Agent *agent)
{
    g_autofree char *path = ha_away_document_path(agent->node);
    expire_cluster_shutdown_marker(agent);
    if (ha_node_is_shutting_down())
        return;

    if (store_get(agent->store, path))
        request_dispatch_as_agent(agent, "ha", "ha.leave", json_pack("{s:s}", "how", "stay"),
                                  on_node_returned, agent);
    else
        ha_undrain_after_boot(agent);
}
