#include "agent/ha/quorum.h"

#include "agent/core/until.h"
#include "agent/guest/inventory/definitions.h"
#include "agent/guest/inventory/guests.h"
#include "agent/ha/facts.h"
#include "agent/ha/guest.h"
#include "agent/ha/guest_list.h"
#include "agent/ha/manager/manager.h"
#include "agent/store/document.h"
#include "agent/store/paths.h"
#include "agent/task/agent_call.h"
#include "backend/base/error.h"
#include "backend/base/io.h"
#include "backend/base/wait.h"
#include "backend/client/call.h"
#include "backend/ha/gate_files.h"
#include "backend/wire/message.h"
#include "backend/wire/params/ha.h"
#include "backend/wire/remedy.h"

enum { REJOIN_SECONDS = 60, STORE_SECONDS = 60, AGAIN_US = 500000 };

/* managed_on: the node that HA has assigned the guest to; NULL if it is not under HA. */
#define STANDING(X) X(BOOLEAN, quorate) X(STRING, managed_on)
WIRE_STRUCT(Standing, standing_of, STANDING)

#define DRY_RUN(X) X(BOOLEAN, plan)
WIRE_STRUCT(DryRun, dry_run_of, DRY_RUN)

/* ---- in the agent ---- */

static json_t *read_ha_document(const Request *request)
{
    g_autofree char *path =
        ha_guest_store_path((int)ha_may_change_params(request->params).number);
    return document_read(request->agent->store, path, NULL);
}

static void reply_with_standing(Request *request, gboolean quorate)
{
    g_autoptr(json_t) document = read_ha_document(request);
    const char *node = wire_get_string(document, "node", NULL);
    if (g_str_equal(wire_get_string(document, "to", ""), request->agent->node))
        node = request->agent->node;

    const Standing standing = {.quorate = quorate, .given.quorate = TRUE, .managed_on = node};
    request_reply_with_result(request, standing_of_json(&standing));
}

static void on_majority_answered(guint64 revision, const GError *error, gpointer request)
{
    const WireErrorCode code = wire_error_code(error);
    if (error && code != WIRE_ERROR_UNAVAILABLE && code != WIRE_ERROR_TIMEOUT)
        request_fail(request, g_error_copy(error));
    else
        reply_with_standing(request, !error);
}

void ha_quorum_serve_check(Request *request)
{
    Store *store = request->agent->store;
    g_autoptr(json_t) document = read_ha_document(request);

    /* A node notices only after seconds that it is cut off, so the majority has to answer. */
    if (json_object_size(document))
        store_commit(store, store_transaction_new(), on_majority_answered, request);
    else
        reply_with_standing(request, store_state(store) != STORE_NO_MAJORITY);
}

typedef struct {
    Request *request;
    int number;
    gboolean has_begun;
    double next_try; /* in seconds of the wait */
} Storing;

static gboolean is_assigned_here(const Request *request)
{
    g_autoptr(json_t) document = read_ha_document(request);
    return g_str_equal(wire_get_string(document, "node", ""), request->agent->node) ||
           g_str_equal(wire_get_string(document, "to", ""), request->agent->node);
}

/* Returns why the store may lack the guest's disks (borrowed), or NULL. */
static const char *try_storing(Storing *storing, double waited)
{
    const Agent *agent = storing->request->agent;

    /* The previous agent's last write may be missing from this node's copy. */
    if (!ha_manager_was_current(agent->ha) && !ha_store_is_current(agent))
        return "this node has no quorum";
    /* The keeper does not let another node's guest run here. */
    if (!is_assigned_here(storing->request))
        return NULL;

    if (!storing->has_begun)
        storing->has_begun = guest_definitions_store(agent->guests, storing->number, TRUE);
    if (!storing->has_begun)
        return "this node does not know the guest yet";

    const DefinitionStatus status =
        guest_definitions_get_status(agent->guests, storing->number);
    if (status.is_pending)
        return "a majority of the nodes has not confirmed it";
    if (!status.lacks_disks)
        return NULL;

    if (waited >= storing->next_try) {
        storing->next_try = waited + 1;
        storing->has_begun = FALSE;
    }
    return status.failure->message;
}

/* Outlasts a short loss of quorum, since the task's VM may be paused until the answer. */
static gboolean answer_if_stored(double waited, gpointer user)
{
    Storing *storing = user;
    const char *obstacle = try_storing(storing, waited);
    if (obstacle && waited < STORE_SECONDS)
        return FALSE;

    if (obstacle)
        request_refuse(storing->request, WIRE_ERROR_UNAVAILABLE, NULL, "%s", obstacle);
    else
        request_reply_with_result(storing->request, json_object());
    g_free(storing);
    return TRUE;
}

void ha_quorum_serve_store(Request *request)
{
    Storing *storing = g_new(Storing, 1);
    *storing = (Storing){request, (int)ha_store_params(request->params).number};
    until_done(answer_if_stored, storing);
}

/* ---- in a task ---- */

static gboolean agent_is_listening(const TaskRequest *request)
{
    g_auto(Descriptor) socket =
        agent_connect(wire_get_string(request->settings, "socket", ""), 1, NULL);
    return socket >= 0;
}

static json_t *query_standing(const TaskRequest *request, GError **error)
{
    const HaMayChangeParams params = {.number = guest_number_in_id(request->object)};
    return task_call_agent(request, "ha.may_change", ha_may_change_params_json(&params), error);
}

/* A task outlives a restart of its agent, which then has to find the other nodes again. */
static void await_restarted_agent(const TaskRequest *request, const Job *job)
{
    Waiter waiter = waiter_with_retry_timeout(job, REJOIN_SECONDS, AGAIN_US);
    do {
        g_autoptr(json_t) answer = query_standing(request, NULL);
        if (standing_of(answer).quorate)
            return;
    } while (wait_before_retry(&waiter));
}

static gboolean check_standing(const TaskRequest *request, Standing standing, GError **error)
{
    const char *node = wire_get_string(request->settings, "node", "");
    if (standing.managed_on && !standing.quorate)
        return wire_fail_remedy(
            error, REMEDY("cluster.status"), WIRE_ERROR_UNAVAILABLE, NULL,
            "%s %s can't be changed: it is under high availability, and %s "
            "has no quorum, so a failover would undo the change. See 'gantry "
            "cluster status'",
            request->object, request->name, node);
    if (standing.managed_on && !g_str_equal(standing.managed_on, node))
        return wire_fail(error, WIRE_ERROR_STATE,
                         "%s %s can't be changed on %s: high availability has moved it to %s. "
                         "Change it there",
                         request->object, request->name, node, standing.managed_on);
    return TRUE;
}

gboolean ha_quorum_admit_change(const TaskKind *kind, const TaskRequest *request,
                                const Job *job, GError **error)
{
    if (!kind->redefines || dry_run_of(request->params).plan)
        return TRUE;

    if (!ha_guest_list_has(request->native))
        return TRUE;

    if (!agent_is_listening(request))
        await_restarted_agent(request, job);

    g_autoptr(GError) failure = NULL;
    g_autoptr(json_t) answer = query_standing(request, &failure);
    if (answer)
        return check_standing(request, standing_of(answer), error);

    /* A full disk stops the store, and must not stop what would free it. */
    const gboolean frees_space = kind->helps && wire_error_code(failure) == WIRE_ERROR_STORAGE;
    if (frees_space) {
        job_log(job, "cannot tell whether this node has quorum: %s", failure->message);
        return TRUE;
    }

    g_prefix_error(&failure,
                   "%s %s is under high availability, and its change can't be stored: ",
                   request->object, request->name);
    return wire_pass(error, &failure);
}

gboolean ha_quorum_store_definition(const char *native, gconstpointer task, GError **error)
{
    const TaskRequest *request = task;
    const HaStoreParams params = {.number = guest_number_in_id(request->object)};
    if (!params.number || g_strcmp0(native, request->native) != 0)
        return TRUE;

    /* The agent waits as long by itself, so only a call that its restart broke is repeated. */
    Waiter waiter = waiter_with_retry_timeout(NULL, STORE_SECONDS, AGAIN_US);
    g_autoptr(GError) failure = NULL;
    do {
        g_clear_error(&failure);
        g_autoptr(json_t) answer =
            task_call_agent(request, "ha.store", ha_store_params_json(&params), &failure);

        if (answer)
            return TRUE;
    } while (wait_before_retry(&waiter));

    return wire_fail_remedy(error, REMEDY("cluster.status"), WIRE_ERROR_UNAVAILABLE, NULL,
                            "%s %s is under high availability, and may not use its new disks "
                            "until its definition is stored: %s",
                            request->object, request->name, failure->message);
}
