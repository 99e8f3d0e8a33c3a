#include "agent/site/steps.h"

#include "agent/guest/inventory/guests.h"
#include "agent/rpc/request.h"
#include "agent/site/ledger.h"
#include "backend/wire/params/site.h"

typedef struct {
    SiteLedger *ledger;
    const char *task, *uuid;
    SiteDetails details;
    json_t *drills;
} Step;

static SiteEntry get_entry(const Step *step)
{
    return site_record_get_entry(step->ledger->own, step->uuid);
}

static void set(const Step *step, const char *member, json_t *value)
{
    site_ledger_set(step->ledger, step->uuid, member, value);
}

static void set_in_mark(const Step *step, const char *member, json_t *value)
{
    site_ledger_set_in_mark(step->ledger, step->uuid, member, value);
}

static gboolean fail_changed(const Step *step, GError **error)
{
    return wire_fail(error, WIRE_ERROR_STATE,
                     "the guest's standing with site %s has changed meanwhile: see 'gantry "
                     "cluster site-show %s'",
                     step->ledger->site, step->ledger->site);
}

static gboolean advance(const Step *step, SiteStep rule, GError **error)
{
    if (site_ledger_advance(step->ledger, step->uuid, rule))
        return TRUE;
    return fail_changed(step, error);
}

static void take_for_task(const Step *step)
{
    set(step, "task", json_string(step->task));
    set(step, "node", json_string(step->ledger->agent->node));
    set(step, "failure", NULL);
}

/* ---- a handover ---- */

static gboolean offer(const Step *step, GError **error)
{
    if (!advance(step, SITE_OFFER, error))
        return FALSE;

    set(step, "offered", json_string(step->details.backup));
    take_for_task(step);
    return TRUE;
}

static gboolean answer(const Step *step, GError **error)
{
    const SiteDetails *details = &step->details;
    if (site_record_get_claim(step->ledger->other, step->uuid).offer != details->offer)
        return wire_fail(error, WIRE_ERROR_STATE, "site %s has made another offer meanwhile",
                         step->ledger->site);
    if (!advance(step, details->obstacles.count ? SITE_DECLINE : SITE_ACCEPT, error))
        return FALSE;

    set(step, "obstacles", json_deep_copy(details->obstacles.items));
    set(step, "warnings", json_deep_copy(details->warnings.items));
    return TRUE;
}

static gboolean hold(const Step *step, GError **error)
{
    if (!advance(step, SITE_HOLD, error))
        return FALSE;

    set(step, "runs", json_boolean(step->details.restart));
    return TRUE;
}

static gboolean give(const Step *step, GError **error)
{
    const Agent *agent = step->ledger->agent;
    const SiteCopy copy = site_ledger_get_copy(step->ledger, step->uuid);
    const Guest *guest = copy.id ? guest_table_find(agent->guests, copy.id) : NULL;
    if (!guest || guest->stale_since || guest_state_is_active(guest->summary->state))
        return wire_fail(error, WIRE_ERROR_STATE, "the guest is not known to be stopped on %s",
                         agent->node);
    if (!advance(step, SITE_GIVE, error))
        return FALSE;

    set(step, "backup", json_string(step->details.backup));
    site_ledger_end_task(step->ledger, step->uuid);
    return TRUE;
}

/* The task may have stopped the guest after the cluster had given it up for dead. */
static gboolean withdraw(const Step *step, GError **error)
{
    site_ledger_end_task(step->ledger, step->uuid);
    if (step->details.restart &&
        site_claim_may_run(site_record_get_claim(step->ledger->own, step->uuid)))
        set_in_mark(step, "restart", json_true());
    return TRUE;
}

/* ---- a recovery, and an arrival ---- */

/* The guest may have been handed over, or even back, since the plan chose its backup. */
static gboolean check_plan_holds(const Step *step, gboolean due, GError **error)
{
    const SiteClaim own = site_record_get_claim(step->ledger->own, step->uuid);
    const SiteClaim other = site_record_get_claim(step->ledger->other, step->uuid);
    const gint64 generation = MAX(own.generation, other.generation) + (due ? 0 : 1);
    if (due == (own.standing == SITE_DUE) && generation == step->details.generation)
        return TRUE;
    return fail_changed(step, error);
}

static gboolean probe(const Step *step, GError **error)
{
    wire_set_string(step->ledger->own, "probe", step->task);
    return TRUE;
}

static gboolean revive(const Step *step, GError **error)
{
    if (!advance(step, SITE_REVIVE, error))
        return FALSE;
    if (get_entry(step).generation != step->details.generation)
        return fail_changed(step, error);

    /* The other site's record may have forgotten the guest. */
    set(step, "id", json_string(step->details.id));
    set(step, "name", json_string(step->details.name));
    return TRUE;
}

static gboolean claim(const Step *step, GError **error)
{
    if (step->details.revives)
        return revive(step, error);

    if (!check_plan_holds(step, step->details.due, error))
        return FALSE;
    return advance(step, SITE_SEIZE, error);
}

static gboolean check_has_original(const Step *step, GError **error)
{
    if (site_ledger_get_copy(step->ledger, step->uuid).defined)
        return TRUE;
    return wire_fail(error, WIRE_ERROR_STATE, "the original no longer exists");
}

static gboolean seize(const Step *step, GError **error)
{
    if (step->details.originals && !check_has_original(step, error))
        return FALSE;

    const SiteClaim before = site_record_get_claim(step->ledger->own, step->uuid);
    if (!claim(step, error))
        return FALSE;

    if (!step->details.due)
        set(step, "backup", json_string(step->details.backup));
    take_for_task(step);

    /* If both sites own the guest, the copy here is not held, and may go on running. */
    if (step->details.originals && site_claim_has_copy(before))
        return advance(step, SITE_ARRIVE, error);
    return TRUE;
}

static gboolean reinstate(const Step *step, GError **error)
{
    if (!check_has_original(step, error))
        return FALSE;
    if (site_record_get_claim(step->ledger->own, step->uuid).standing == SITE_HERE)
        return TRUE;
    if (!check_plan_holds(step, TRUE, error))
        return FALSE;

    set(step, "backup", NULL);
    return advance(step, SITE_ARRIVE, error);
}

static gboolean begin(const Step *step, GError **error)
{
    const SiteCopy copy = site_ledger_get_copy(step->ledger, step->uuid);
    if (!check_plan_holds(step, TRUE, error))
        return FALSE;
    if (site_copy_has_arrived(copy, get_entry(step)) != step->details.arrived)
        return fail_changed(step, error);

    take_for_task(step);
    if (step->details.arrived)
        return TRUE;

    set(step, "backup", json_string(step->details.backup));
    set(step, "target", json_string(step->details.target));
    set(step, "new_name", json_string(step->details.new_name));
    set_in_mark(step, "state", json_string(SITE_MARK_ARRIVING));
    set_in_mark(step, "files", json_string(copy.files));
    return TRUE;
}

/* A restore gives the guest another UUID if a definition here has its own. */
static void find_restored_copy(const Step *step)
{
    json_t *copies = step->ledger->copies;
    if (!step->details.id || json_object_get(copies, step->uuid))
        return;

    JSON_MEMBERS (key, copy, copies) {
        if (g_strcmp0(site_copy(copy).id, step->details.id) != 0)
            continue;

        json_object_set_new(copies, step->uuid, json_deep_copy(copy));
        return;
    }
}

static gboolean arrive(const Step *step, GError **error)
{
    find_restored_copy(step);
    const SiteCopy copy = site_ledger_get_copy(step->ledger, step->uuid);
    if (!copy.id)
        return wire_fail(error, WIRE_ERROR_STATE, "the restored guest no longer exists");

    set(step, "id", json_string(copy.id));
    if (!advance(step, SITE_ARRIVE, error))
        return FALSE;

    set(step, "target", NULL);
    set(step, "new_name", NULL);
    set_in_mark(step, "autostart", json_deep_copy(step->details.autostart));
    return TRUE;
}

static gboolean end(const Step *step, GError **error)
{
    site_ledger_end_task(step->ledger, step->uuid);
    set(step, "failure", json_string(step->details.failure));
    return TRUE;
}

static gboolean record_drill(const Step *step, GError **error)
{
    const SiteDrill drill = {.result = step->details.result, .time = wire_now_unix_seconds()};
    json_object_set_new(step->drills, step->uuid, site_drill_json(&drill));
    return TRUE;
}

/* ---- the method ---- */

typedef enum { ANY_TASK, FREE_OR_OWN, OWN_TASK } Holder;

static const struct StepRow {
    const char *name;
    gboolean (*take)(const Step *step, GError **error);
    Holder holder;
} rows[] = {
    {"offer", offer, FREE_OR_OWN},
    {"answer", answer, ANY_TASK},
    {"hold", hold, OWN_TASK},
    {"give", give, OWN_TASK},
    {"withdraw", withdraw, FREE_OR_OWN},
    {"probe", probe, ANY_TASK},
    {"seize", seize, FREE_OR_OWN},
    {"reinstate", reinstate, OWN_TASK},
    {"begin", begin, FREE_OR_OWN},
    {"arrive", arrive, OWN_TASK},
    {"end", end, FREE_OR_OWN},
    {"drill", record_drill, ANY_TASK},
};

static gboolean check_holder(const Step *step, Holder holder, GError **error)
{
    const SiteEntry entry = get_entry(step);
    if (holder == ANY_TASK || g_strcmp0(entry.task, step->task) == 0)
        return TRUE;
    if (entry.task)
        return wire_fail(error, WIRE_ERROR_BUSY,
                         "%s is being moved between the sites by task %s", entry.name,
                         entry.task);
    if (holder == OWN_TASK)
        return wire_fail(error, WIRE_ERROR_STATE,
                         "the cluster has given this task up, as its node was offline");
    return TRUE;
}

static gboolean take_step(const Step *step, const char *name, GError **error)
{
    const struct StepRow *row = rows;
    while (!g_str_equal(row->name, name)) /* the method allows no other name */
        row++;

    if (!check_holder(step, row->holder, error))
        return FALSE;
    return row->take(step, error);
}

static void write_drills(const SiteLedger *ledger, StoreTransaction *transaction,
                         json_t *results)
{
    const Store *store = ledger->agent->store;
    g_autofree char *path = site_document_path(ledger->site, "/drill");
    g_autoptr(json_t) earlier = document_read(store, path, NULL);

    JSON_MEMBERS (uuid, result, earlier)
        if (site_record_get_entry(ledger->other, uuid).json && !json_object_get(results, uuid))
            json_object_set(results, uuid, result);
    site_document_write(store, transaction, path, results);
}

StoreTransaction *site_build_step(const Store *store, gpointer user, GError **error)
{
    const Request *request = user;
    const SiteChangeParams params = site_change_params(request->params);
    if (!site_check_exists(request->agent, params.site, error))
        return NULL;

    g_auto(SiteLedger) ledger = site_ledger_read(request->agent, params.site);
    g_autoptr(json_t) drills = json_object();
    site_ledger_settle(&ledger);

    JSON_MEMBERS (uuid, details, params.guests) {
        const Step step = {&ledger, params.task, uuid, site_details(details), drills};
        if (!take_step(&step, params.step, error))
            return NULL;
    }

    site_ledger_settle(&ledger);
    g_autoptr(StoreTransaction) transaction = store_transaction_new();
    if (!site_ledger_write(&ledger, transaction, error))
        return NULL;

    if (json_object_size(drills) > 0)
        write_drills(&ledger, transaction, drills);
    return g_steal_pointer(&transaction);
}
