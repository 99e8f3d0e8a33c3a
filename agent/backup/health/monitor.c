#include "agent/backup/health/monitor.h"

#include "agent/backup/foreign.h"
#include "agent/backup/health/audits.h"
#include "agent/backup/health/days.h"
#include "agent/backup/health/health.h"
#include "agent/backup/health/survey.h"
#include "agent/core/alarms.h"
#include "agent/core/inventory.h"
#include "agent/notify/notifier.h"
#include "agent/storage/catalog.h"
#include "agent/task/engine.h"
#include "agent/task/manager.h"
#include "backend/base/error_reason.h"
#include "backend/storage/document.h"
#include "backend/storage/drivers/backups_only.h"
#include "backend/wire/params/backup.h"
#include "backend/wire/params/results.h"

enum { TICK = 5, DIRECTORY_EVERY = 60, SERVER_EVERY = 600, PAUSE_MAX = 3600 }; /* seconds */
/* Providers charge for listings. While a bucket has an alarm, somebody waits for its end. */
enum { BUCKET_EVERY = 3600, ALARMED_BUCKET_EVERY = 120 };
/* The pause after a listing, as a multiple of its processor time and of its duration. A busy
 * node stretches the duration, so that counts for less. After a task only the duration counts.
 */
enum { PAUSE_PER_CPU = 200, PAUSE_PER_DURATION = 10 };
enum { DEADLINE = 120000 /* ms */, RECENT_TASKS = 50, FAILURES_MAX = 3 };

typedef struct {
    BackupMonitor *monitor;
    char *name;
    gint64 began, took; /* of the last listing, in monotonic microseconds; 0: none yet */
    gint64 cpu;         /* as in BackupSurvey */
    guint failures;     /* in a row */
    gboolean is_listing;
    gboolean is_outdated; /* by a task that ended after the last listing began */
    guint64 audits;       /* the revision of its AuditRecord when the last listing began */
    AuditDemand demand;
    double last_repair; /* when the last task ended that notice_repair() has counted */
} WatchedStorage;

struct BackupMonitor {
    Agent *agent;
    GHashTable *storages; /* name -> WatchedStorage */
    json_t *surveys;      /* name -> BackupSurvey */
    json_t *problems;     /* alarm key -> BackupProblem */
    double tasks_seen; /* tasks that ended before, in seconds since 1970, have been noticed */
    gboolean has_news; /* the surveys have changed since they were judged */
    gboolean has_recalled; /* the problems from before the agent's start */
    guint64 adoptions;     /* their revision when last seen */
    guint timer;
};

static void watched_storage_free(gpointer data)
{
    WatchedStorage *storage = data;
    g_free(storage->name);
    g_free(storage);
}

/* ---- alarms ---- */

static void add_alarm(AlarmList *list, const char *key, BackupProblem found)
{
    g_autofree char *subject = NULL;
    const ProblemType type = problem_parse_key(key, &subject);
    const gboolean is_warning = type == PROBLEM_BACKUP_WRITERS ||
                                type == PROBLEM_BACKUP_CHUNKS ||
                                type == PROBLEM_BACKUP_UNAUDITED;
    const Problem problem = {.type = type,
                             .subject = subject,
                             .severity = is_warning ? EVENT_WARNING : EVENT_ERROR,
                             .object = found.object,
                             .text = found.text,
                             .guests = found.guests};
    alarm_list_add_problem(list, &problem);
}

static void hold_damage_that_schedule_reports(const Agent *agent, const char *key,
                                              BackupProblem found)
{
    if (problem_parse_key(key, NULL) != PROBLEM_BACKUP_DAMAGED)
        return;

    const gint64 noticed = alarms_get_news_time(agent->alarms, key);
    alarms_hold(agent->alarms, key,
                backup_health_schedule_reports_damage(agent, found.object, noticed));
}

/* Waits for all listings, since a guest's newest backup may be on any storage. */
static void update_alarms(BackupMonitor *monitor)
{
    HASH_EACH (const WatchedStorage, storage, monitor->storages)
        if (storage->is_listing && storage->failures == 0)
            return;

    AlarmTable *alarms = monitor->agent->alarms;
    g_autoptr(json_t) before = monitor->problems;
    monitor->problems = backup_health_find_problems(monitor->agent, monitor->surveys, before);
    monitor->has_news = FALSE;

    const gboolean is_complete =
        json_object_size(monitor->surveys) == g_hash_table_size(monitor->storages);
    backup_days_publish(monitor->agent, monitor->surveys, is_complete);
    backup_health_settle_failed_jobs(monitor->agent, monitor->surveys);

    AlarmList *list = alarm_list_new();
    JSON_MEMBERS (key, found, monitor->problems)
        add_alarm(list, key, backup_problem(found));
    alarms_replace(alarms, monitor, list);

    JSON_MEMBERS (key, found, monitor->problems)
        hold_damage_that_schedule_reports(monitor->agent, key, backup_problem(found));
}

/* What was sent before the agent's start stands until its storage has been read. */
static void recall_problems(BackupMonitor *monitor)
{
    g_autoptr(json_t) reported = notifier_list_reported(monitor->agent->notifier);
    JSON_MEMBERS (key, entry, reported) {
        if (!g_str_has_prefix(key, "backup-damaged/") &&
            !g_str_has_prefix(key, "backup-chunks/") &&
            !g_str_has_prefix(key, "backup-expiring/") &&
            !g_str_has_prefix(key, "backup-tampered/") &&
            !g_str_has_prefix(key, "backup-unaudited/") &&
            !g_str_has_prefix(key, "backup-stale/") &&
            !g_str_has_prefix(key, "backup-writers/"))
            continue;

        const BackupProblem problem = {.object = strchr(key, '/') + 1,
                                       .text = wire_get_string(entry, "text", "")};
        json_object_set_new(monitor->problems, key, backup_problem_json(&problem));
        monitor->has_news = TRUE;
    }
    monitor->has_recalled = TRUE;
}

/* A NULL error resets the count. */
static void count_failure(WatchedStorage *storage, const GError *error)
{
    const Agent *agent = storage->monitor->agent;
    storage->failures = error ? storage->failures + 1 : 0;

    if (!error)
        alarms_clear(agent->alarms, PROBLEM_BACKUP_UNREAD, storage->name);
    else if (wire_error_reason(error) == WIRE_REASON_BACKUPS_GONE)
        alarms_raise(agent->alarms, EVENT_ERROR, PROBLEM_BACKUP_UNREAD, storage->name,
                     storage->name, "%s: %s", agent->node, error->message);
    else if (storage->failures >= FAILURES_MAX)
        alarms_raise(agent->alarms, EVENT_WARNING, PROBLEM_BACKUP_UNREAD, storage->name,
                     storage->name, "%s cannot check the backups on storage %s: %s",
                     agent->node, storage->name, error->message);
}

/* ---- when to list ---- */

static void on_surveyed(gpointer survey, const GError *error, gpointer user)
{
    WatchedStorage *storage = user;
    BackupMonitor *monitor = storage->monitor;
    storage->is_listing = FALSE;
    storage->took = survey ? g_get_monotonic_time() - storage->began : 0;
    storage->cpu = backup_survey(survey).cpu;
    count_failure(storage, error);
    if (!survey)
        return;

    json_object_set_new(monitor->surveys, storage->name, survey);
    monitor->has_news = TRUE;

    Agent *agent = monitor->agent;
    g_autoptr(json_t) catalog = storage_catalog_read_for_this_node(agent);
    const BackupSurvey result = backup_survey(survey);
    if (storage->audits == backup_audits_get_revision(agent, catalog, storage->name))
        backup_audits_start_if_due(agent, storage->name, &result, &storage->demand);
}

static void start_survey(WatchedStorage *storage, const json_t *catalog, const json_t *owners)
{
    storage->began = g_get_monotonic_time();
    storage->is_listing = TRUE;
    storage->is_outdated = FALSE;

    const Agent *agent = storage->monitor->agent;
    storage->audits = backup_audits_get_revision(agent, catalog, storage->name);

    const json_t *last = json_object_get(storage->monitor->surveys, storage->name);
    g_autoptr(json_t) claims = backup_claims_read(agent, NULL);
    g_autoptr(json_t) with_keys = storage_catalog_build(agent);
    const SurveyOrder order = {.storage = storage->name,
                               .catalog = with_keys,
                               .owners = owners,
                               .claims = claims,
                               .node = agent->node,
                               .origins = backup_survey(last).origins,
                               .hazard = backup_survey(last).hazard};

    g_autofree char *key = g_strconcat("the check of the backups on ", storage->name, NULL);
    worker_submit_json_in_out(agent->workers, key, DEADLINE, backup_survey_storage,
                              survey_order_json(&order), on_surveyed, storage);
}

static gint64 choose_interval(const WatchedStorage *storage, const StorageDriver *driver)
{
    if (!storage_holds_only_backups(driver) || storage->failures > 0)
        return DIRECTORY_EVERY;
    if (!g_str_equal(driver->kind, "s3"))
        return SERVER_EVERY;

    JSON_MEMBERS (key, found, storage->monitor->problems)
        if (g_str_equal(backup_problem(found).object, storage->name))
            return ALARMED_BUCKET_EVERY;
    return BUCKET_EVERY;
}

static gboolean is_due(const WatchedStorage *storage, const StorageDriver *driver)
{
    if (storage->is_listing)
        return FALSE;
    if (!storage->began)
        return TRUE;

    const gint64 waited = g_get_monotonic_time() - storage->began;
    if (storage->is_outdated)
        return waited >= storage->took * PAUSE_PER_DURATION;

    const gint64 every = choose_interval(storage, driver);
    const gint64 pause = MAX(storage->cpu * PAUSE_PER_CPU, storage->took * PAUSE_PER_DURATION);
    return waited >= CLAMP(pause, every * G_USEC_PER_SEC, PAUSE_MAX * G_TIME_SPAN_SECOND);
}

/* The task may have written lost chunks again, or uncovered hidden ones. */
static void notice_repair(BackupMonitor *monitor, const TaskInfo *task)
{
    const TaskKind *kind = task_manager_get_hooks(monitor->agent->tasks)->find(task->method);
    const BackupVerifyParams params = backup_verify_params(task->params);
    if (!kind || kind->plans || params.quick)
        return;

    HASH_EACH (WatchedStorage, storage, monitor->storages) {
        if (params.storage && !g_str_equal(params.storage, storage->name))
            continue;

        storage->demand.may_be_mended |= task->ended > storage->last_repair;
        storage->last_repair = MAX(storage->last_repair, task->ended);
    }
}

/* A backup task that failed may have found damage, and any may have ended a problem. New and
 * deleted backups are noticed once a job has ended, not after each of its guests. */
static gboolean notice_ended_tasks(BackupMonitor *monitor)
{
    const TaskEngine *engine = task_manager_get_engine(monitor->agent->tasks);
    if (!engine)
        return FALSE;

    /* A task counts for one more tick, by when its schedule has recorded the run. */
    const double since = monitor->tasks_seen - TICK;
    monitor->tasks_seen = (double)wire_now_unix_seconds();

    gboolean is_outdated = FALSE;
    g_autoptr(GPtrArray) tasks = task_engine_list(engine, RECENT_TASKS);
    PTR_EACH (const TaskInfo, task, tasks) {
        if (task->ended < since || !g_str_has_prefix(task->method, "backup."))
            continue;

        const gboolean is_part_of_job =
            *task->object && g_str_has_prefix(task->owner, CALLER_SCHEDULE);
        if (!is_part_of_job || task->state != TASK_DONE ||
            json_object_size(monitor->problems) > 0)
            is_outdated = TRUE;
        if (!is_part_of_job)
            notice_repair(monitor, task);
    }
    return is_outdated;
}

static WatchedStorage *watch_storage(BackupMonitor *monitor, const char *name)
{
    WatchedStorage *storage = g_hash_table_lookup(monitor->storages, name);
    if (storage)
        return storage;

    storage = g_new(WatchedStorage, 1);
    *storage = (WatchedStorage){.monitor = monitor, .name = g_strdup(name)};
    g_hash_table_insert(monitor->storages, storage->name, storage);
    return storage;
}

static void forget_removed_storages(BackupMonitor *monitor, const json_t *catalog)
{
    HASH_EACH (WatchedStorage, storage, monitor->storages) {
        if (storage->is_listing || json_object_get(catalog, storage->name))
            continue;

        count_failure(storage, NULL);
        backup_audits_forget(monitor->agent, storage->name);
        (void)json_object_del(monitor->surveys, storage->name);
        monitor->has_news = TRUE;
        HASH_REMOVE(storage);
    }
}

static gboolean on_tick(gpointer user)
{
    BackupMonitor *monitor = user;
    const Agent *agent = monitor->agent;
    g_autoptr(json_t) catalog = storage_catalog_read_for_this_node(agent);
    forget_removed_storages(monitor, catalog);
    if (!monitor->has_recalled && agent->notifier)
        recall_problems(monitor);
    if (monitor->has_news)
        update_alarms(monitor);

    const guint64 adoptions = backup_adoptions_get_revision(agent);
    const gboolean is_outdated = notice_ended_tasks(monitor) || adoptions != monitor->adoptions;
    monitor->adoptions = adoptions;

    g_autoptr(json_t) owners = NULL;
    JSON_MEMBERS (name, document, catalog) {
        const StorageDriver *driver = storage_driver_find(storage_document(document).kind);
        if (!driver || !(driver->contents & STORAGE_BACKUP))
            continue;

        WatchedStorage *storage = watch_storage(monitor, name);
        storage->is_outdated |= is_outdated;
        storage->is_outdated |=
            storage->audits != backup_audits_get_revision(agent, catalog, name);

        const StorageItem measured =
            storage_item(inventory_find(agent->inventory, OBJECT_STORAGE, name));
        if (g_strcmp0(measured.state, "available") != 0 || !is_due(storage, driver))
            continue;

        if (!owners)
            owners = backup_owners_read(agent);
        start_survey(storage, catalog, owners);
    }
    return G_SOURCE_CONTINUE;
}

BackupMonitor *backup_monitor_new(Agent *agent)
{
    BackupMonitor *monitor = g_new(BackupMonitor, 1);
    *monitor = (BackupMonitor){
        .agent = agent,
        .storages = g_hash_table_new_full(g_str_hash, g_str_equal, NULL, watched_storage_free),
        .surveys = json_object(),
        .problems = json_object(),
        .timer = g_timeout_add_seconds(TICK, on_tick, monitor),
    };
    schedule_table_set_review(agent->schedules, backup_health_review_run);
    schedule_table_set_common_test(agent->schedules, backup_health_verifies_shared_storage);
    return monitor;
}

void backup_monitor_free(BackupMonitor *monitor)
{
    if (!monitor)
        return;

    g_source_remove(monitor->timer);
    g_hash_table_unref(monitor->storages);
    json_decref(monitor->surveys);
    json_decref(monitor->problems);
    g_free(monitor);
}
