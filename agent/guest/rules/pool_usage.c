/* pool.usage and pool.claim: what this node has of each pool. See rules/quota.h. */
#include "agent/core/inventory.h"
#include "agent/guest/inventory/guests.h"
#include "agent/guest/inventory/pools.h"
#include "agent/guest/inventory/settings.h"
#include "agent/guest/rules/footprint.h"
#include "agent/guest/rules/tenant.h"
#include "agent/rpc/handlers.h"
#include "agent/storage/catalog.h"
#include "agent/storage/private_media.h"
#include "agent/store/document.h"
#include "agent/store/paths.h"
#include "agent/task/manager.h"
#include "backend/wire/params/pool.h"

#include <string.h>

/* What pool.claim adds to the parameters of a running task. */
#define CLAIM(X) X(JSON, claimed) X(BOOLEAN, claims_footprint)
WIRE_STRUCT(Claim, claim_of, CLAIM)

enum { MEASURE_DEADLINE = 120000 /* ms */ };

typedef struct {
    GuestSettings settings;
    json_t *catalog;
    json_t *guests;   /* rows of cluster.guests */
    json_t *claims;   /* each a Claim, with the beginning of its "row" */
    json_t *prefixes; /* of private media, by pool */
} UsageSurvey;

static void usage_survey_free(gpointer data)
{
    UsageSurvey *survey = data;

    json_decref(survey->catalog);
    json_decref(survey->guests);
    json_decref(survey->claims);
    json_decref(survey->prefixes);
    g_free(survey);
}

/* ---- in a worker ---- */

static json_t *measure_guest_row(const UsageSurvey *survey, const json_t *listed,
                                 GError **error)
{
    const char *id = wire_get_string(listed, "id", "");
    const GuestContext guest = {.driver = guest_driver_for_guest_id(id),
                                .settings = &survey->settings,
                                .catalog = survey->catalog,
                                .id = id,
                                .native = wire_get_string(listed, "native", "")};
    g_autoptr(GuestFootprint) footprint = guest_footprint_measure(&guest, TRUE, error);
    if (!footprint)
        return NULL;

    json_t *row = json_pack("{s:s,s:s,s:s}", "pool", wire_get_string(listed, "pool", ""),
                            "guest", id, "name", wire_get_string(listed, "name", ""));
    (void)json_object_update_new(row, guest_footprint_amounts(footprint));
    return row;
}

/* A claimed footprint counts only as far as the guest does not have it yet. */
static json_t *make_claim_row(Claim claim, const json_t *rows)
{
    json_t *row = json_deep_copy(json_object_get(claim.json, "row"));
    const json_t *measured = NULL;
    if (claim.claims_footprint)
        measured = wire_array_find(rows, "guest", wire_get_string(row, "guest", ""));

    JSON_MEMBERS (name, amount, claim.claimed) {
        const gint64 rest = json_integer_value(amount) - wire_get_integer(measured, name, 0);
        wire_set_integer(row, name, MAX(rest, 0));
    }
    return row;
}

static gpointer run_usage_survey(gpointer data, GError **error)
{
    const UsageSurvey *survey = data;
    g_autoptr(json_t) rows = json_array();

    JSON_EACH (guest, survey->guests) {
        json_t *row = measure_guest_row(survey, guest, error);
        if (!row)
            return NULL;
        json_array_append_new(rows, row);
    }

    WIRE_EACH (claim_of, claim, survey->claims)
        json_array_append_new(rows, make_claim_row(claim, rows));

    if (!private_media_add_usage(survey->catalog, survey->prefixes, rows, error))
        return NULL;
    return json_pack("{s:O}", "usage", rows);
}

/* ---- in the main loop ---- */

static gboolean request_covers_pool(const Request *request, const char *pool)
{
    const char *only = pool_usage_params(request->params).pool;

    if (!pool || (only && !g_str_equal(only, pool)))
        return FALSE;
    return !request->caller->confined || json_object_get(request->caller->pools, pool);
}

static json_t *list_covered_guests(const Request *request)
{
    const Agent *agent = request->agent;
    g_autoptr(json_t) all = guest_table_list_cluster_guests(agent->guests, agent->node);
    json_t *guests = json_array();

    JSON_EACH (guest, all)
        if (request_covers_pool(request, wire_get_string(guest, "pool", NULL)))
            json_array_append_new(guests, json_deep_copy(guest));
    return guests;
}

/* A claim lasts until the task's end is published: only then is a new guest in its pool. */
static json_t *list_claims(const Request *request)
{
    const Agent *agent = request->agent;
    g_autoptr(GPtrArray) tasks =
        task_engine_list(task_manager_get_engine(agent->tasks), G_MAXUINT);
    json_t *claims = json_array();

    PTR_EACH (const TaskInfo, task, tasks) {
        const Claim claim = claim_of(task->params);
        const char *pool = guest_tenant(task->params).tenant_pool;
        if (!claim.claimed || !request_covers_pool(request, pool))
            continue;

        const json_t *published = inventory_find(agent->inventory, OBJECT_TASK, task->id);
        if (!published || json_object_get(published, "ended"))
            continue;

        json_t *entry = claim_of_json(&claim);
        json_object_set_new(entry, "row",
                            json_pack("{s:s,s:s,s:s,s:s}", "pool", pool, "guest", task->object,
                                      "name", task->name, "task", task->id));
        json_array_append_new(claims, entry);
    }
    return claims;
}

static json_t *list_media_prefixes(const Request *request)
{
    const Store *store = request->agent->store;
    json_t *prefixes = json_object();

    DOCUMENT_EACH (document, store, POOL_FOLDER) {
        const char *pool = document->path + strlen(POOL_FOLDER "/");
        if (!request_covers_pool(request, pool))
            continue;

        g_autofree char *prefix = resource_pool_media_prefix(store, pool);
        wire_set_nonempty_string(prefixes, pool, prefix);
    }
    return prefixes;
}

static void serve_pool_usage(Request *request)
{
    GError *error = NULL;
    const Agent *agent = request->agent;
    const PoolUsageParams params = pool_usage_params(request->params);
    const char *only = WIRE_OR(params, pool, "");
    if (!request->caller->confined && !resource_pool_check_exists(agent->store, only, &error)) {
        request_fail(request, error);
        return;
    }

    g_autofree char *key = g_strconcat("the usage of pool ", only, NULL);
    const UsageSurvey survey = {.settings = agent_get_guest_settings(agent),
                                .catalog = storage_catalog_build(agent),
                                .guests = list_covered_guests(request),
                                .claims = list_claims(request),
                                .prefixes = list_media_prefixes(request)};
    request_serve_in_worker(request, key, MEASURE_DEADLINE, run_usage_survey,
                            g_memdup2(&survey, sizeof survey), usage_survey_free);
}

static void serve_pool_claim(Request *request)
{
    const PoolClaimParams params = pool_claim_params(request->params);
    const TaskInfo *task =
        task_engine_find_task_info(task_manager_get_engine(request->agent->tasks), params.task);
    if (!task) {
        request_refuse(request, WIRE_ERROR_NOT_FOUND, "task", "there is no task %s",
                       params.task);
        return;
    }

    g_autoptr(json_t) claimed = json_object();
    (void)json_object_update_new(claimed, json_deep_copy(claim_of(task->params).claimed));
    JSON_MEMBERS (name, value, params.amounts) {
        gint64 amount = CLAMP(json_integer_value(value), 0, G_GINT64_CONSTANT(1) << 56);
        if (!params.footprint) /* a task that 0.3.0 has started */
            amount += wire_get_integer(claimed, name, 0);
        wire_set_integer(claimed, name, amount);
    }

    const Claim claim = {.claimed = claimed, .claims_footprint = params.footprint};
    (void)json_object_update_new(task->params, claim_of_json(&claim));
    serve_pool_usage(request);
}

const HandlerRow handlers_quota[] = {
    {"pool.usage", serve_pool_usage},
    {"pool.claim", serve_pool_claim},
    {NULL, NULL},
};
