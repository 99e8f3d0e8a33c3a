#include "agent/ha/freezer.h"

#include "agent/cluster/cluster.h"
#include "agent/cluster/store/store.h"
#include "agent/core/alarms.h"
#include "agent/ha/alone.h"
#include "agent/ha/facts.h"
#include "agent/ha/freeze.h"
#include "agent/store/document.h"
#include "backend/base/error.h"
#include "backend/wire/params/ha.h"
#include "backend/wire/remedy.h"

enum { MINUTES = 30, PATIENCE = 20 /* seconds for all nodes to confirm */ };

struct HaFreezer {
    const Agent *agent;
    const HaMembers *members;
    HaNodeHasGuests has_guests;
    gconstpointer user;
    Request *request; /* the ha.freeze request, until all nodes have confirmed; or NULL */
    gint64 deadline;  /* deadline for the nodes to confirm; 0: freeze not stored yet */
    json_t *before;   /* the previous ha/freeze document, restored if freezing HA fails */
};

HaFreezer *ha_freezer_new(const Agent *agent, const HaMembers *members,
                          HaNodeHasGuests has_guests, gconstpointer user)
{
    HaFreezer *freezer = g_new(HaFreezer, 1);
    *freezer = (HaFreezer){agent, members, has_guests, user};
    return freezer;
}

void ha_freezer_free(HaFreezer *freezer)
{
    if (freezer->request)
        request_free(freezer->request);
    json_decref(freezer->before);
    g_free(freezer);
}

/* ---- ha.freeze ---- */

static gboolean check_can_freeze_ha(const HaFreezer *freezer, const Agent *agent,
                                    GError **error)
{
    const char *node;

    if (!cluster_manager_corosync_conf(agent->cluster))
        return wire_fail(error, WIRE_ERROR_STATE,
                         "%s is not in a cluster, so it has no high availability to freeze",
                         agent->node);
    if (!ha_members_check_known(agent, freezer->members, error))
        return FALSE;

    for (guint i = 0; *(node = ha_members_name_at(freezer->members, i)); i++)
        if (ha_node_is_lost(agent, node) && freezer->has_guests(freezer->user, node))
            return wire_fail(error, WIRE_ERROR_STATE,
                             "%s is not seen in the cluster, and an HA freeze would keep its "
                             "guests from failing over: wait for the failover, or run 'gantry "
                             "ha remove' for those guests",
                             node);

    if (freezer->request)
        return wire_fail_remedy(error, REMEDY("ha.list"), WIRE_ERROR_BUSY, NULL,
                                "another HA freeze is starting: see 'gantry ha ls'");
    return TRUE;
}

static StoreTransaction *build_ha_freeze_transaction(const Store *store, gpointer user,
                                                     GError **error)
{
    const Request *request = ((const HaFreezer *)user)->request;
    const HaFreezeParams params = ha_freeze_params(request->params);
    const HaFreeze freeze = {wire_now_unix_seconds(),
                             wire_now_unix_seconds() + 60 * WIRE_OR(params, minutes, MINUTES),
                             request->user, params.reason};
    g_autoptr(json_t) document = ha_freeze_json(&freeze);
    document_preserve_unknown_keys(store, HA_FREEZE_PATH, document, "reason");
    return document_replace(store, HA_FREEZE_PATH, document);
}

static Request *steal_pending_ha_freeze_request(HaFreezer *freezer)
{
    freezer->deadline = 0;
    g_clear_pointer(&freezer->before, json_decref);
    return g_steal_pointer(&freezer->request);
}

static void on_ha_freeze_committed(guint64 revision, const GError *error, gpointer user)
{
    HaFreezer *freezer = user;
    if (error)
        request_fail(steal_pending_ha_freeze_request(freezer), g_error_copy(error));
    else
        freezer->deadline = ha_clock_now() + PATIENCE * G_TIME_SPAN_SECOND;
}

void ha_freezer_serve_freeze(HaFreezer *freezer, Request *request)
{
    Agent *agent = request->agent;
    GError *error = NULL;
    if (!check_can_freeze_ha(freezer, agent, &error)) {
        request_fail(request, error);
        return;
    }

    freezer->request = request;
    freezer->before = document_read(agent->store, HA_FREEZE_PATH, NULL);
    document_commit_change(agent->store, build_ha_freeze_transaction, on_ha_freeze_committed,
                           freezer);
}

/* Returns the first node that has not confirmed the HA freeze, or NULL. Skips an offline node
 * that has no HA guests. */
static const char *find_node_yet_to_confirm_freeze(const HaFreezer *freezer)
{
    const Agent *agent = freezer->agent;
    const char *node;
    for (guint i = 0; *(node = ha_members_name_at(freezer->members, i)); i++)
        if (!ha_node_has_confirmed_freeze(agent->store, node) &&
            (freezer->has_guests(freezer->user, node) || !ha_node_is_lost(agent, node)))
            return node;
    return NULL;
}

static void answer_ha_freeze_request_if_ready(HaFreezer *freezer)
{
    Store *store = freezer->agent->store;
    g_autoptr(json_t) freeze = ha_freeze_status_json(store);
    const char *laggard = find_node_yet_to_confirm_freeze(freezer);

    if (!freeze) {
        request_refuse(steal_pending_ha_freeze_request(freezer), WIRE_ERROR_STATE, NULL,
                       "another request ended the HA freeze while it was starting");
    } else if (!laggard) {
        request_reply_with_result(steal_pending_ha_freeze_request(freezer),
                                  g_steal_pointer(&freeze));
    } else if (ha_clock_now() > freezer->deadline) {
        store_commit(store, document_replace(store, HA_FREEZE_PATH, freezer->before), NULL,
                     NULL);
        request_refuse(
            steal_pending_ha_freeze_request(freezer), WIRE_ERROR_UNAVAILABLE, NULL,
            "the HA freeze was cancelled, as %s did not confirm it within %d s. Do not change "
            "the network; restart gantry-keeper.service on that node, and try again",
            laggard, PATIENCE);
    }
}

void ha_freezer_poll(HaFreezer *freezer)
{
    const Agent *agent = freezer->agent;
    if (freezer->deadline)
        answer_ha_freeze_request_if_ready(freezer);

    g_autoptr(json_t) freeze = ha_freeze_status_json(agent->store);
    /* Without a majority there is no leader, so each node raises the alarm itself. */
    if (freeze && (cluster_store_is_leader(cluster_manager_get_store(agent->cluster)) ||
                   !ha_store_is_current(agent)))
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

void ha_freezer_serve_thaw(Request *request)
{
    document_commit_change(request->agent->store, build_ha_thaw_transaction,
                           request_answer_on_store_commit, request);
}
