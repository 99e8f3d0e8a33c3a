#include "agent/site/link.h"

#include "agent/backup/foreign.h"
#include "agent/site/exchange.h"
#include "agent/site/ledger.h"
#include "agent/storage/catalog.h"
#include "agent/store/document.h"
#include "backend/base/error.h"

enum { CHECK_OWN_EVERY = 20 }; /* passes; providers charge for each request */

struct SiteLink {
    Agent *agent;
    char *site;
    Reconciler passes;
    gboolean is_settling;
    gboolean thorough; /* the next pass reads both records */
    gint64 ended;      /* monotonic; 0: never */
    guint unchecked, failures;
    GError *failure;
    char *known;      /* the name of the other site's record that the cluster has stored */
    gint64 published; /* the serial number of this site's record in the storage; 0: unknown */

    /* Of the running pass. */
    json_t *reading;
    gint64 seen;     /* the other site's serial number when it began */
    gint64 writing;  /* this site's */
    GError *problem; /* with the other site's record, which does not keep this one's back */
};

static gint64 read_serial(const SiteLink *link, const char *part)
{
    g_autoptr(json_t) record = site_document_read(link->agent->store, link->site, part);
    return site_record(record).serial;
}

static void submit(SiteLink *link, WorkerFunction run, SiteErrand errand, WorkerDone done)
{
    const Agent *agent = link->agent;
    g_autoptr(json_t) document = site_document_read(agent->store, link->site, "");
    g_autoptr(json_t) catalog = storage_catalog_build(agent);
    const SitePairing pairing = site_pairing(document);
    errand.catalog = catalog;
    errand.storage = pairing.storage;
    errand.site = link->site;
    errand.as = pairing.as;

    g_autofree char *key = g_strconcat("the storage of site ", link->site, NULL);
    worker_submit_json_in_out(agent->workers, key, SITE_EXCHANGE_DEADLINE, run,
                              site_errand_json(&errand), done, link);
}

static void end_pass(SiteLink *link, const GError *error)
{
    g_clear_error(&link->failure);
    link->failure = error ? g_error_copy(error) : g_steal_pointer(&link->problem);
    g_clear_error(&link->problem);
    g_clear_pointer(&link->reading, json_decref);

    link->failures = link->failure ? link->failures + 1 : 0;
    link->ended = g_get_monotonic_time();
    reconciler_end_pass(&link->passes, link->failure);
}

/* ---- publishing ---- */

static void on_written(gpointer result, const GError *error, gpointer user)
{
    SiteLink *link = user;
    json_decref(result);
    link->published = error ? 0 : link->writing;
    end_pass(link, error);
}

static gboolean check_is_this_site(const SiteLink *link, SiteRecord own, GError **error)
{
    g_autofree char *cluster = backup_cluster_id(link->agent->store);
    const SiteRecord found = site_record(site_reading(link->reading).own);
    const gboolean is_displaced =
        found.serial >= own.serial && !g_str_equal(found.cluster, own.cluster);
    if (g_str_equal(own.cluster, cluster) && !is_displaced)
        return TRUE;

    return wire_fail(error, WIRE_ERROR_CONFLICT,
                     "another cluster is site %s, so this one tells site %s nothing. If that "
                     "cluster is gone for good, run 'gantry cluster site-add %s --as %s "
                     "--replace' again; otherwise 'gantry cluster site-rm %s'",
                     own.site, link->site, link->site, own.site, link->site);
}

static void publish(SiteLink *link)
{
    g_autoptr(GError) error = NULL;
    if (!site_check_exists(link->agent, link->site, &error)) {
        end_pass(link, error);
        return;
    }

    g_autoptr(json_t) record = site_document_read(link->agent->store, link->site, "/own");
    if (!check_is_this_site(link, site_record(record), &error)) {
        link->published = 0;
        end_pass(link, error);
        return;
    }

    link->writing = site_record(record).serial;
    if (link->published >= link->writing) {
        end_pass(link, NULL);
        return;
    }

    const SiteErrand errand = {.record = record,
                               .replaces_all = site_reading(link->reading).own_is_bad};
    submit(link, site_exchange_write, errand, on_written);
}

/* ---- storing ---- */

/* The cluster's own document can be behind the storage only if the store has gone back. */
static void take_records(SiteLedger *ledger, SiteReading reading)
{
    if (site_record(reading.other).serial > site_record(ledger->other).serial)
        wire_json_unref_and_set(&ledger->other, json_deep_copy(reading.other));

    const SiteRecord own = site_record(ledger->own), found = site_record(reading.own);
    if (found.serial > own.serial && g_str_equal(found.cluster, own.cluster))
        wire_json_unref_and_set(&ledger->own, json_deep_copy(reading.own));
}

static gboolean becomes_informed(const SiteLink *link, const json_t *reading)
{
    const Agent *agent = link->agent;
    return reading && !link->problem &&
           !site_node_is_informed(agent->store, link->site, agent->node);
}

/* reading may be NULL. */
static StoreTransaction *build_change(SiteLink *link, const json_t *reading, GError **error)
{
    const Agent *agent = link->agent;
    if (!site_check_exists(agent, link->site, error))
        return NULL;

    g_auto(SiteLedger) ledger = site_ledger_read(agent, link->site);
    take_records(&ledger, site_reading(reading));
    site_ledger_settle(&ledger);

    g_autoptr(StoreTransaction) transaction = store_transaction_new();
    if (!site_ledger_write(&ledger, transaction, error))
        return NULL;

    if (becomes_informed(link, reading)) {
        g_autofree char *path = site_boot_path(link->site, agent->node);
        g_autoptr(json_t) boot =
            site_boot_json(&(SiteBoot){.boot = site_get_boot(), .informed = true});
        site_document_write(agent->store, transaction, path, boot);
    }
    return g_steal_pointer(&transaction);
}

static gboolean has_news(const SiteLink *link, const json_t *reading)
{
    if (becomes_informed(link, reading))
        return TRUE;

    g_auto(SiteLedger) ledger = site_ledger_read(link->agent, link->site);
    take_records(&ledger, site_reading(reading));
    site_ledger_settle(&ledger);
    return site_ledger_has_changed(&ledger);
}

static StoreTransaction *build_after_reading(const Store *store, gpointer user, GError **error)
{
    SiteLink *link = user;
    return build_change(link, link->reading, error);
}

static void on_stored(guint64 revision, const GError *error, gpointer user)
{
    SiteLink *link = user;
    if (error) {
        end_pass(link, error);
        return;
    }

    if (!link->problem)
        text_replace_with_copy(&link->known, site_reading(link->reading).name);
    publish(link);
}

/* ---- reading ---- */

/* Whoever can delete in the storage could otherwise take a claim back. */
static gboolean check_reading(const SiteLink *link, SiteReading reading, GError **error)
{
    if (reading.failure)
        return wire_fail(error, (WireErrorCode)reading.code, "%s", reading.failure);

    const gboolean is_known = *reading.name && !reading.other;
    if (is_known || site_record(reading.other).serial >= link->seen)
        return TRUE;
    return wire_fail(error, WIRE_ERROR_NOT_FOUND,
                     "the last record of site %s is gone from the shared storage: check that "
                     "the storage is mounted. That site writes it again if it runs",
                     link->site);
}

static void on_read(gpointer result, const GError *error, gpointer user)
{
    SiteLink *link = user;
    link->reading = result;
    if (error) {
        link->published = 0;
        end_pass(link, error);
        return;
    }

    const SiteReading reading = site_reading(result);
    if (link->unchecked == 0)
        link->published = site_record(reading.own).serial;
    if (!check_reading(link, reading, &link->problem))
        g_clear_pointer(&link->known, g_free);

    if (has_news(link, result))
        document_commit_change(link->agent->store, build_after_reading, on_stored, link);
    else
        on_stored(0, NULL, link);
}

static gboolean check_can_exchange(const SiteLink *link, GError **error)
{
    if (store_state(link->agent->store) != STORE_WORKING)
        return wire_fail(error, WIRE_ERROR_UNAVAILABLE, "%s has no quorum", link->agent->node);
    return site_check_exists(link->agent, link->site, error);
}

static void begin_pass(gpointer user)
{
    SiteLink *link = user;
    if (!reconciler_try_begin_pass(&link->passes))
        return;

    g_autoptr(GError) error = NULL;
    if (!check_can_exchange(link, &error)) {
        end_pass(link, error);
        return;
    }

    link->seen = read_serial(link, "/other");
    if (link->seen == 0 || link->thorough)
        g_clear_pointer(&link->known, g_free);

    link->unchecked = (link->unchecked + 1) % CHECK_OWN_EVERY;
    if (link->thorough || link->failure || !site_link_has_published(link))
        link->unchecked = 0;
    link->thorough = FALSE;

    const SiteErrand errand = {.known = link->known, .checks_own = link->unchecked == 0};
    submit(link, site_exchange_read, errand, on_read);
}

/* ---- the link ---- */

void site_link_exchange(SiteLink *link, ReconcilerDone done, gpointer user)
{
    /* Whoever waits for the answer gets a thorough one. */
    if (done) {
        reconciler_call_after_next_pass(&link->passes, done, user);
        link->thorough = TRUE;
    }
    reconciler_hurry(&link->passes);
}

static StoreTransaction *build_settlement(const Store *store, gpointer link, GError **error)
{
    return build_change(link, NULL, error);
}

static void on_settled(guint64 revision, const GError *error, gpointer user)
{
    SiteLink *link = user;
    link->is_settling = FALSE;
    if (error)
        g_info("cannot update the record for site %s: %s", link->site, error->message);
}

void site_link_settle(SiteLink *link)
{
    if (link->is_settling || !has_news(link, NULL))
        return;

    link->is_settling = TRUE;
    document_commit_change(link->agent->store, build_settlement, on_settled, link);
}

gint64 site_link_get_age(const SiteLink *link)
{
    if (!link->ended)
        return G_MAXINT32;
    return (g_get_monotonic_time() - link->ended) / G_USEC_PER_SEC;
}

const GError *site_link_get_failure(const SiteLink *link, guint *count)
{
    *count = link->failures;
    return link->failure;
}

gint64 site_link_get_published(const SiteLink *link)
{
    return link->published;
}

gboolean site_link_has_published(const SiteLink *link)
{
    return link->published == read_serial(link, "/own");
}

gboolean site_link_is_idle(const SiteLink *link)
{
    return !link->passes.running && !link->passes.scheduled && !link->is_settling;
}

SiteLink *site_link_new(Agent *agent, const char *site)
{
    SiteLink *link = g_new(SiteLink, 1);
    *link =
        (SiteLink){.agent = agent,
                   .site = g_strdup(site),
                   .passes = {.store = agent->store, .reconcile = begin_pass, .owner = link}};
    return link;
}

void site_link_free(SiteLink *link)
{
    reconciler_stop_and_clear(&link->passes);
    g_clear_error(&link->failure);
    g_clear_error(&link->problem);
    json_decref(link->reading);
    g_free(link->known);
    g_free(link->site);
    g_free(link);
}
