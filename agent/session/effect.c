/* node.effect: answers once this node has acted on a change. See agent/cluster/effect.h. */
#include "agent/cluster/effect.h"
#include "agent/core/until.h"
#include "agent/effects/effects.h"
#include "agent/guest/inventory/guests.h"
#include "agent/ha/manager/manager.h"
#include "agent/replication/manager.h"
#include "agent/rpc/handlers.h"
#include "agent/session/serve.h"
#include "agent/session/users.h"
#include "agent/store/document.h"
#include "agent/store/guest_record.h"
#include "agent/store/paths.h"
#include "backend/wire/params/node.h"

static gboolean is_listed_as_stored(const Agent *agent, const char *id)
{
    g_autofree char *path =
        g_strdup_printf(GUEST_DOCUMENTS_FOLDER "/%d", guest_number_in_id(id));
    g_autoptr(json_t) document = document_read(agent->store, path, NULL);
    const GuestRecord record = guest_record(document);
    const Guest *guest =
        guest_table_find_by_uuid_or_path(agent->guests, WIRE_OR(record, native, ""));

    if (!g_str_equal(record.node, agent->node))
        return !guest;
    return guest && g_str_equal(guest->id, id);
}

static gboolean is_replica_deleted(const ReplicaManager *manager, const char *id)
{
    return replica_manager_is_up_to_date(manager) &&
           !replica_manager_is_deleting(manager, guest_number_in_id(id));
}

/* Returns what this node has yet to do, or NULL. */
static const char *find_pending_work(const Agent *agent, NodeEffectParams params)
{
    if (store_get_current_revision(agent->store) < (guint64)params.after)
        return "it has not received the change";
    if (g_str_equal(params.effect, EFFECT_HA) && !ha_is_up_to_date(agent->ha))
        return "its HA keeper has not been told";
    if (g_str_equal(params.effect, EFFECT_OWNER) && !is_listed_as_stored(agent, params.id))
        return "it still lists the guest as before";
    if (g_str_equal(params.effect, EFFECT_REPLICA) &&
        !is_replica_deleted(agent->replicas, params.id))
        return "it is still deleting the replica";
    return NULL;
}

static gboolean answer_if_in_effect(double waited, gpointer user)
{
    Request *request = user;
    const NodeEffectParams params = node_effect_params(request->params);
    const char *work = find_pending_work(request->agent, params);
    if (work && waited < EFFECT_SECONDS)
        return FALSE;

    if (work)
        request_refuse(request, WIRE_ERROR_TIMEOUT, NULL, "%s", work);
    else if (g_str_equal(params.effect, EFFECT_ACCOUNT))
        users_answer_when_applied(request, params.id);
    else
        request_reply_with_result(request, json_object());
    return TRUE;
}

static void serve_effect(Request *request)
{
    until_done(answer_if_in_effect, request);
}

const HandlerRow handlers_effect[] = {
    {"node.effect", serve_effect},
    {"change.effects", session_serve_effects_of_change},
    {"change.examine", effects_serve_examination},
    {NULL, NULL},
};
