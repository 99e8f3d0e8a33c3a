/* ha.freeze and ha.thaw, and the alarm that failover is suspended. ha.freeze returns once every
 * node can keep its lease without the others; the network may then be taken down. */
#include "agent/ha/freeze.h"
#include "agent/cluster/cluster.h"
#include "agent/cluster/store/store.h"
#include "agent/core/alarms.h"
#include "agent/ha/alone.h"
#include "agent/ha/manager/private.h"
#include "agent/store/document.h"
#include "backend/base/error.h"
#include "backend/wire/params/ha.h"
#include "backend/wire/remedy.h"

enum { MINUTES = 30, PATIENCE = 20 /* seconds for all nodes to confirm */ };

gint64 ha_freeze_end_time(const Store *store)
{
    g_autoptr(json_t) document = document_read(store, HA_FREEZE_PATH, NULL);
    gint64 until = ha_freeze(document).until;
    return until > wire_now_unix_seconds() ? until : 0;
}

gint64 ha_freeze_seconds_left(const Store *store)
{
    return MAX(ha_freeze_end_time(store) - wire_now_unix_seconds(), 0);
}

/* Formats a time like "15:04 UTC". The caller frees it. */
static char *time_text(gint64 time)
{
    g_autoptr(GDateTime) when = g_date_time_new_from_unix_local(time);
    return when ? g_date_time_format(when, "%H:%M %Z") : g_strdup("its end");
}

json_t *ha_freeze_status_json(const Store *store)
{
    if (!ha_freeze_end_time(store))
        return NULL;

    json_t *document = document_read(store, HA_FREEZE_PATH, NULL);
    const HaFreeze freeze = ha_freeze(document);
    g_autofree char *end = time_text(freeze.until);
    wire_set_string_printf(document, "text", "high availability is frozen until %s, by %s%s%s",
                           end, WIRE_OR(freeze, by, "somebody"), freeze.reason ? ": " : "",
                           WIRE_OR(freeze, reason, ""));
    return document;
}

/* ---- ha.freeze ---- */

static gboolean check_can_freeze_ha(const Agent *agent, GError **error)
{
    const char *node;

    if (!cluster_manager_corosync_conf(agent->cluster))
        return wire_fail(error, WIRE_ERROR_STATE,
                         "%s is not in a cluster, so it has no high availability to freeze",
                         agent->node);
    if (!ha_placement_is_ready(agent, error))
        return FALSE;

    for (guint i = 0; *(node = ha_manager_node_name_at(agent->ha, i)); i++)
        if (ha_node_is_lost(agent->ha, node) && ha_manager_node_has_guests(agent->ha, node))
            return wire_fail(error, WIRE_ERROR_STATE,
                             "%s is not seen in the cluster, and an HA freeze would keep its "
                             "guests from failing over: wait for the failover, or run 'gantry "
                             "ha remove' for those guests",
                             node);

    if (agent->ha->freezing.request)
        return wire_fail_remedy(error, REMEDY("ha.list"), WIRE_ERROR_BUSY, NULL,
                                "another HA freeze is starting: see 'gantry ha ls'");
    return TRUE;
}

static StoreTransaction *build_ha_freeze_transaction(const Store *store, gpointer user,
                                                     GError **error)
{
    const Request *request = user;
    const HaFreezeParams params = ha_freeze_params(request->params);
    const HaFreeze freeze = {wire_now_unix_seconds(),
                             wire_now_unix_seconds() + 60 * WIRE_OR(params, minutes, MINUTES),
                             request->user, params.reason};
    g_autoptr(json_t) document = ha_freeze_json(&freeze);
    document_preserve_unknown_keys(store, HA_FREEZE_PATH, document, "reason");
    return document_replace(store, HA_FREEZE_PATH, document);
}

static Request *steal_pending_ha_freeze_request(HaManager *manager)
{
    manager->freezing.deadline = 0;
    g_clear_pointer(&manager->freezing.before, json_decref);
    return g_steal_pointer(&manager->freezing.request);
}

static void on_ha_freeze_committed(guint64 revision, const GError *error, gpointer user)
{
    HaManager *manager = ((Request *)user)->agent->ha;
    if (error)
        request_fail(steal_pending_ha_freeze_request(manager), g_error_copy(error));
    else
        manager->freezing.deadline = ha_clock_now() + PATIENCE * G_TIME_SPAN_SECOND;
}

void ha_freeze_serve(Request *request)
{
    Agent *agent = request->agent;
    GError *error = NULL;
    if (!check_can_freeze_ha(agent, &error)) {
        request_fail(request, error);
        return;
    }

    agent->ha->freezing.request = request;
    agent->ha->freezing.before = document_read(agent->store, HA_FREEZE_PATH, NULL);
    document_commit_change(agent->store, build_ha_freeze_transaction, on_ha_freeze_committed,
                           request);
}

/* Returns the first node that has not confirmed the HA freeze, or NULL. Skips an offline node
 * that has no HA guests. */
static const char *find_node_yet_to_confirm_freeze(const HaManager *manager)
{
    const Agent *agent = manager->agent;
    const char *node;
    for (guint i = 0; *(node = ha_manager_node_name_at(manager, i)); i++)
        if (!ha_node_has_confirmed_freeze(agent->store, node) &&
            (ha_manager_node_has_guests(manager, node) || !ha_node_is_lost(manager, node)))
            return node;
    return NULL;
}

static void answer_ha_freeze_request_if_ready(HaManager *manager)
{
    Store *store = manager->agent->store;
    g_autoptr(json_t) freeze = ha_freeze_status_json(store);
    const char *laggard = find_node_yet_to_confirm_freeze(manager);

    if (!freeze) {
        request_refuse(steal_pending_ha_freeze_request(manager), WIRE_ERROR_STATE, NULL,
                       "another request ended the HA freeze while it was starting");
    } else if (!laggard) {
        request_reply_with_result(steal_pending_ha_freeze_request(manager),
                                  g_steal_pointer(&freeze));
    } else if (ha_clock_now() > manager->freezing.deadline) {
        store_commit(store, document_replace(store, HA_FREEZE_PATH, manager->freezing.before),
                     NULL, NULL);
        request_refuse(
            steal_pending_ha_freeze_request(manager), WIRE_ERROR_UNAVAILABLE, NULL,
            "the HA freeze was cancelled, as %s did not confirm it within %d s. Do not change "
            "the network; restart gantry-keeper.service on that node, and try again",
            laggard, PATIENCE);
    }
}

void ha_poll_freeze_request_and_alarm(HaManager *manager)
{
    const Agent *agent = manager->agent;
    if (manager->freezing.deadline)
        answer_ha_freeze_request_if_ready(manager);

    g_autoptr(json_t) freeze = ha_freeze_status_json(agent->store);
    /* Without a majority there is no leader, so each node raises the alarm itself. */
    if (freeze && (cluster_store_is_leader(cluster_manager_get_store(agent->cluster)) ||
                   !ha_manager_store_is_current(manager)))
        alarms_raise(agent->alarms, EVENT_WARNING, PROBLEM_HA_FROZEN, NULL, agent->node,
                     "%s. No guest fails over; 'gantry ha thaw' ends it sooner",
                     wire_get_string(freeze, "text", ""));
    else
        alarms_clear(agent->alarms, PROBLEM_HA_FROZEN, NULL);
}

/* ---- ha.thaw ---- */

static StoreTransaction *build_ha_thaw_transaction(const Store *store, gpointer user,
                                                   GError **error)
{
    if (!ha_freeze_end_time(store))
        return wire_fail_null(error, WIRE_ERROR_STATE, "high availability is not frozen");
    return document_replace(store, HA_FREEZE_PATH, NULL);
}

void ha_serve_failover_resume(Request *request)
{
    document_commit_change(request->agent->store, build_ha_thaw_transaction,
                           request_answer_on_store_commit, request);
}
