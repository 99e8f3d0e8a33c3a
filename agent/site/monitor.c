#include "agent/site/monitor.h"

#include "agent/cluster/cluster.h"
#include "agent/cluster/store/store.h"
#include "agent/core/alarms.h"
#include "agent/guest/inventory/guests_private.h"
#include "agent/guest/recovery/site_marks.h"
#include "agent/rpc/request.h"
#include "agent/site/chores.h"
#include "agent/site/link.h"
#include "agent/site/problems.h"
#include "agent/site/survey.h"
#include "agent/store/document.h"
#include "agent/store/paths.h"
#include "agent/task/engine.h"
#include "agent/task/manager.h"
#include "backend/wire/params/site.h"
#include "backend/wire/remedy.h"
#include "backend/wire/task.h"

/* In seconds. EAGER: for how long after a change a guest is expected at any moment. */
enum { READ_EVERY = 15, UNINFORMED_EVERY = 3, JUDGE_EVERY = 15, EAGER = 600 };
enum { RECEIVE_AGAIN = 30, RECEIVE_AGAIN_MAX = 3600, FAILURES_MAX = 3 };

/* The last site.receive for a guest. subject: what it was for. next: the tick of a repetition.
 */
#define ATTEMPT(X) X(TEXT, subject) X(STRING, task) X(INTEGER, next) X(INTEGER, pause)
WIRE_STRUCT(Attempt, attempt_of, ATTEMPT)

typedef struct {
    SiteMonitor *monitor;
    char *site;
    SiteLink *link;
    SiteSurvey *survey;
    guint pending;       /* commits and requests that will call back */
    gboolean is_writing; /* its status or boots */
    gboolean has_news; /* guests or the site's documents have changed since they were judged */
    gboolean is_stale; /* this node has been without quorum, and has not tried to read since */
    gint64 eager_until, judged; /* ticks */
    json_t *attempts;           /* by key */
} Partner;

struct SiteMonitor {
    Agent *agent;
    GHashTable *partners; /* by name */
    SiteChores *chores;
    guint site_watch, guest_watch, timer;
    gint64 ticks;
};

static gboolean is_leader(const Agent *agent)
{
    return cluster_store_is_leader(cluster_manager_get_store(agent->cluster));
}

static gboolean is_informed(const Partner *partner)
{
    const Agent *agent = partner->monitor->agent;
    return site_node_is_informed(agent->store, partner->site, agent->node);
}

/* ---- the site's status, and the nodes' boots ---- */

static gboolean is_lasting(const GError *failure, guint count)
{
    const WireErrorCode code = wire_error_code(failure);
    return failure && (count >= FAILURES_MAX || code == WIRE_ERROR_PARSE ||
                       code == WIRE_ERROR_STATE || code == WIRE_ERROR_CONFLICT);
}

/* Returns the new SiteStatus, or NULL while it is too early to say. */
static json_t *describe_status(const Partner *partner)
{
    guint count;
    const GError *failure = site_link_get_failure(partner->link, &count);
    if (site_link_get_age(partner->link) > EAGER)
        return NULL;
    if (failure && !is_lasting(failure, count))
        return NULL;

    if (!failure)
        failure = site_survey_get_failure(partner->survey, &count);
    return site_status_json(
        &(SiteStatus){.failure = is_lasting(failure, count) ? failure->message : NULL});
}

static void want_document(const Store *store, json_t *changes, const char *path,
                          json_t *content)
{
    g_autoptr(json_t) wanted = content;
    g_autoptr(json_t) stored = document_read(store, path, NULL);
    if (wanted && !json_equal(stored, wanted))
        json_object_set(changes, path, wanted);
}

/* Returns the documents that this node should write, by path. */
static json_t *list_changes(const Partner *partner)
{
    const Agent *agent = partner->monitor->agent;
    json_t *changes = json_object();
    if (!is_informed(partner)) {
        g_autofree char *path = site_boot_path(partner->site, agent->node);
        want_document(agent->store, changes, path,
                      site_boot_json(&(SiteBoot){.boot = site_get_boot()}));
    } else if (!partner->is_stale) {
        g_autofree char *folder = site_document_path(partner->site, "/node");
        DOCUMENT_EACH (document, agent->store, folder) {
            json_t *boot = document_parse(document->content);
            wire_set_boolean(boot, "informed", TRUE);
            want_document(agent->store, changes, document->path, boot);
        }
    }

    g_autofree char *path = site_document_path(partner->site, "/status");
    if (is_leader(agent))
        want_document(agent->store, changes, path, describe_status(partner));
    return changes;
}

static StoreTransaction *build_changes(const Store *store, gpointer user, GError **error)
{
    const Partner *partner = user;
    if (!site_check_exists(partner->monitor->agent, partner->site, error))
        return NULL;

    g_autoptr(json_t) changes = list_changes(partner);
    StoreTransaction *transaction = store_transaction_new();
    JSON_MEMBERS (path, content, changes)
        site_document_write(store, transaction, path, content);
    return transaction;
}

static void on_changes_stored(guint64 revision, const GError *error, gpointer user)
{
    Partner *partner = user;
    partner->is_writing = FALSE;
    partner->pending--;
}

static void write_changes(Partner *partner)
{
    g_autoptr(json_t) changes = list_changes(partner);
    if (partner->is_writing || json_object_size(changes) == 0)
        return;

    partner->is_writing = TRUE;
    partner->pending++;
    document_commit_change(partner->monitor->agent->store, build_changes, on_changes_stored,
                           partner);
}

/* ---- alarms ---- */

/* problem.text is empty if there is none. */
static void set_alarm(const Partner *partner, ProblemType type, SiteProblem problem)
{
    AlarmTable *alarms = partner->monitor->agent->alarms;
    if (!*problem.text) {
        alarms_clear(alarms, type, partner->site);
        return;
    }

    g_autoptr(json_t) remedy = REMEDY(problem.method, "site", partner->site);
    alarms_raise_problem(alarms,
                         &(Problem){.type = type,
                                    .subject = partner->site,
                                    .severity = problem.is_error ? EVENT_ERROR : EVENT_WARNING,
                                    .object = partner->site,
                                    .text = problem.text,
                                    .remedy = remedy});
}

/* problems may be NULL. */
static void set_alarms(const Partner *partner, const json_t *problems)
{
    static const struct {
        const char *code;
        ProblemType type;
    } kinds[] = {
        {"records", PROBLEM_SITE_RECORDS},     {"due", PROBLEM_SITE_DUE},
        {"conflict", PROBLEM_SITE_CONFLICT},   {"late", PROBLEM_SITE_LATE},
        {"blocked", PROBLEM_SITE_BLOCKED},     {"unprotected", PROBLEM_SITE_UNPROTECTED},
        {"originals", PROBLEM_SITE_ORIGINALS}, {"jobs", PROBLEM_SITE_JOBS}};

    for (size_t i = 0; i < G_N_ELEMENTS(kinds); i++)
        set_alarm(partner, kinds[i].type,
                  site_problem(wire_array_find(problems, "code", kinds[i].code)));
}

static gboolean holds_guests(const Partner *partner)
{
    const GuestTable *table = partner->monitor->agent->guests;
    HASH_EACH (const json_t, mark, guest_site_marks_get_all(table)) {
        GuestKind kind;
        const int number = GPOINTER_TO_INT(HASH_KEY(mark));
        if (g_str_equal(site_mark(mark).site, partner->site) &&
            guest_table_get_uuid_or_path(table, number, &kind) &&
            guest_site_hold_get(table, number) == SITE_HOLD_UNREAD)
            return TRUE;
    }
    return FALSE;
}

static void set_wait_alarm(const Partner *partner)
{
    guint count;
    const GError *failure = site_link_get_failure(partner->link, &count);
    g_autofree char *text = NULL;
    if (!is_informed(partner) && is_lasting(failure, count) && holds_guests(partner))
        text = g_strdup_printf(
            "autostart and HA hold the guests that site %s protects, as it may have "
            "recovered them: %s. If it has not, 'gantry guest start' starts one",
            partner->site, failure->message);

    set_alarm(partner, PROBLEM_SITE_WAIT,
              (SiteProblem){
                  .is_error = true, .text = text ? text : "", .method = "cluster.site_sync"});
}

/* ---- receiving ---- */

typedef struct {
    Partner *partner;
    json_t *attempt;
} Reception;

static void on_receive_started(const json_t *result, const GError *error, gpointer user)
{
    g_autofree Reception *reception = user;
    wire_set_string(reception->attempt, "task", task_reply(result).task);
    json_decref(reception->attempt);
    reception->partner->pending--;
}

static gboolean is_running(const Agent *agent, const char *id)
{
    const TaskInfo *task =
        task_engine_find_task_info(task_manager_get_engine(agent->tasks), id);
    return task && !task_info_has_ended(task);
}

static void receive(Partner *partner, const char *uuid, SiteClaim own, SiteClaim other)
{
    SiteMonitor *monitor = partner->monitor;
    g_autofree char *subject =
        g_strdup_printf("%" G_GINT64_FORMAT " %" G_GINT64_FORMAT " %d", other.generation,
                        other.offer, own.standing == SITE_DUE);
    const Attempt last = attempt_of(json_object_get(partner->attempts, uuid));
    const gboolean repeats = g_str_equal(last.subject, subject);
    if (is_running(monitor->agent, last.task) || (repeats && monitor->ticks < last.next))
        return;

    const gint64 pause = repeats ? MIN(2 * last.pause, RECEIVE_AGAIN_MAX) : RECEIVE_AGAIN;
    Reception *reception = g_new(Reception, 1);
    *reception = (Reception){partner, attempt_of_json(&(Attempt){.subject = subject,
                                                                 .next = monitor->ticks + pause,
                                                                 .pause = pause})};
    json_object_set(partner->attempts, uuid, reception->attempt);

    partner->pending++;
    g_autofree char *who = g_strconcat("site ", partner->site, NULL);
    request_dispatch_as_agent(
        monitor->agent, who, "site.receive",
        site_receive_params_json(&(SiteReceiveParams){.site = partner->site, .uuid = uuid}),
        on_receive_started, reception);
}

static void receive_guests(Partner *partner, const SiteLedger *ledger)
{
    gboolean expects = FALSE;
    JSON_MEMBERS (uuid, entry, site_record(ledger->other).guests) {
        const SiteClaim own = site_record_get_claim(ledger->own, uuid);
        const SiteClaim other = site_record_get_claim(ledger->other, uuid);
        const gboolean is_due = own.standing == SITE_DUE && own.agreed &&
                                !site_record_get_entry(ledger->own, uuid).task;
        if (is_due || site_claim_is_asked(own, other))
            receive(partner, uuid, own, other);
        expects |= own.standing == SITE_READY;
    }

    if (!expects)
        partner->eager_until = 0;
    else if (!partner->eager_until)
        partner->eager_until = partner->monitor->ticks + EAGER;
}

/* ---- each second ---- */

static void judge(Partner *partner)
{
    const Agent *agent = partner->monitor->agent;
    partner->has_news = FALSE;
    partner->judged = partner->monitor->ticks;
    site_link_settle(partner->link);
    if (!is_leader(agent)) {
        set_alarms(partner, NULL);
        return;
    }

    g_auto(SiteLedger) ledger = site_ledger_read(agent, partner->site);
    g_autoptr(json_t) problems = site_problems_list(&ledger);
    set_alarms(partner, problems);
    if (agent->updates && is_informed(partner)) /* the tasks are loaded */
        receive_guests(partner, &ledger);
}

static gint64 choose_interval(const Partner *partner)
{
    guint count;
    const gboolean has_failed = site_link_get_failure(partner->link, &count) != NULL;
    if (!is_informed(partner))
        return count < FAILURES_MAX ? UNINFORMED_EVERY : READ_EVERY;
    if (!is_leader(partner->monitor->agent))
        return G_MAXINT64;

    if (!has_failed && !site_link_has_published(partner->link))
        return 0;
    return partner->monitor->ticks < partner->eager_until ? 0 : READ_EVERY;
}

static void on_refreshed(const GError *error, gpointer user)
{
    Partner *partner = user;
    partner->is_stale = FALSE;
}

static void exchange_if_due(Partner *partner)
{
    if (!site_link_is_idle(partner->link))
        return;

    if (partner->is_stale)
        site_link_exchange(partner->link, on_refreshed, partner);
    else if (site_link_get_age(partner->link) >= choose_interval(partner))
        site_link_exchange(partner->link, NULL, NULL);
}

static void look_after(Partner *partner)
{
    const Agent *agent = partner->monitor->agent;
    if (store_state(agent->store) != STORE_WORKING) {
        partner->is_stale |= store_state(agent->store) == STORE_NO_MAJORITY;
        return;
    }

    exchange_if_due(partner);
    write_changes(partner);
    set_wait_alarm(partner);
    if (partner->has_news || partner->monitor->ticks >= partner->judged + JUDGE_EVERY)
        judge(partner);
    if (is_leader(agent) && agent->updates && site_survey_is_due(partner->survey))
        site_survey_run(partner->survey, NULL, NULL);
}

static gboolean can_be_freed(const Partner *partner)
{
    return !partner->pending && site_link_is_idle(partner->link) &&
           site_survey_is_idle(partner->survey);
}

static gboolean on_tick(gpointer user)
{
    SiteMonitor *monitor = user;
    monitor->ticks++;
    site_chores_run(monitor->chores);

    HASH_EACH (Partner, partner, monitor->partners) {
        if (site_exists(monitor->agent->store, partner->site)) {
            look_after(partner);
            continue;
        }

        set_alarms(partner, NULL);
        set_alarm(partner, PROBLEM_SITE_WAIT, site_problem(NULL));
        if (can_be_freed(partner))
            HASH_REMOVE(partner);
    }

    if (g_hash_table_size(monitor->partners) > 0)
        return G_SOURCE_CONTINUE;
    monitor->timer = 0;
    return G_SOURCE_REMOVE;
}

/* ---- the monitor ---- */

static void partner_free(gpointer data)
{
    Partner *partner = data;
    site_link_free(partner->link);
    site_survey_free(partner->survey);
    json_decref(partner->attempts);
    g_free(partner->site);
    g_free(partner);
}

static Partner *ensure_partner(SiteMonitor *monitor, const char *site)
{
    Partner *partner = g_hash_table_lookup(monitor->partners, site);
    if (partner)
        return partner;

    partner = g_new(Partner, 1);
    *partner = (Partner){.monitor = monitor,
                         .site = g_strdup(site),
                         .link = site_link_new(monitor->agent, site),
                         .survey = site_survey_new(monitor->agent, site),
                         .attempts = json_object()};
    g_hash_table_insert(monitor->partners, partner->site, partner);

    if (!monitor->timer)
        monitor->timer = g_timeout_add_seconds(1, on_tick, monitor);
    return partner;
}

static void on_sites_changed(const char *path, const StoreDocument *document, guint64 revision,
                             gpointer user)
{
    SiteMonitor *monitor = user;
    g_autoptr(json_t) names = site_list_names(monitor->agent->store);
    STRINGS_EACH (site, wire_strings_from_json(names))
        ensure_partner(monitor, site)->has_news = TRUE;
}

static void on_guest_changed(const char *path, const StoreDocument *document, guint64 revision,
                             gpointer user)
{
    const SiteMonitor *monitor = user;
    const Agent *agent = monitor->agent;
    if (g_hash_table_size(monitor->partners) == 0)
        return;

    const char *rest;
    const int number = guest_store_path_parse(path, &rest);
    if (!is_leader(agent) &&
        !guest_documents_is_vmid_claimed_here(agent->guests->documents, number))
        return;

    HASH_EACH (Partner, partner, monitor->partners)
        partner->has_news = TRUE;
}

void site_monitor_on_task_ended(Agent *agent, const TaskInfo *info)
{
    HASH_EACH (Partner, partner, agent->sites ? agent->sites->partners : NULL)
        partner->has_news = TRUE;
}

typedef struct {
    Partner *partner;
    ReconcilerDone done;
    gpointer user;
    GError *failure; /* of the exchange */
} Sync;

static void on_surveyed(const GError *error, gpointer user)
{
    g_autofree Sync *sync = user;
    g_autoptr(GError) failure = sync->failure;
    sync->done(failure ? failure : error, sync->user);
}

/* The copy of the backups is surveyed also while the shared storage is down. */
static void on_exchanged(const GError *error, gpointer user)
{
    Sync *sync = user;
    sync->failure = error ? g_error_copy(error) : NULL;
    if (g_error_matches(error, WIRE_ERROR, WIRE_ERROR_CANCELLED))
        on_surveyed(NULL, sync);
    else
        site_survey_run(sync->partner->survey, on_surveyed, sync);
}

void site_monitor_sync(SiteMonitor *monitor, const char *site, gboolean surveys,
                       ReconcilerDone done, gpointer user)
{
    Partner *partner = ensure_partner(monitor, site);
    if (!surveys) {
        site_link_exchange(partner->link, done, user);
        return;
    }

    Sync *sync = g_new(Sync, 1);
    *sync = (Sync){.partner = partner, .done = done, .user = user};
    site_link_exchange(partner->link, on_exchanged, sync);
}

gint64 site_monitor_get_published(SiteMonitor *monitor, const char *site)
{
    return site_link_get_published(ensure_partner(monitor, site)->link);
}

SiteMonitor *site_monitor_new(Agent *agent)
{
    SiteMonitor *monitor = g_new(SiteMonitor, 1);
    *monitor = (SiteMonitor){
        .agent = agent,
        .partners = g_hash_table_new_full(g_str_hash, g_str_equal, NULL, partner_free),
        .chores = site_chores_new(agent),
        .site_watch = store_watch(agent->store, SITE_FOLDER, on_sites_changed, monitor, NULL),
        .guest_watch =
            store_watch(agent->store, GUEST_DOCUMENTS_FOLDER, on_guest_changed, monitor, NULL)};
    on_sites_changed(NULL, NULL, 0, monitor);
    return monitor;
}

void site_monitor_free(SiteMonitor *monitor)
{
    g_clear_handle_id(&monitor->timer, g_source_remove);
    store_unwatch(monitor->agent->store, monitor->site_watch);
    store_unwatch(monitor->agent->store, monitor->guest_watch);
    g_hash_table_unref(monitor->partners);
    site_chores_free(monitor->chores);
    g_free(monitor);
}
