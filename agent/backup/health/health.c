#include "agent/backup/health/health.h"

#include "agent/backup/foreign.h"
#include "agent/backup/health/audits.h"
#include "agent/backup/selection.h"
#include "agent/backup/storage.h"
#include "agent/core/inventory.h"
#include "agent/guest/inventory/guests.h"
#include "agent/rpc/roles.h"
#include "agent/storage/catalog.h"
#include "backend/base/error.h"
#include "backend/base/text.h"
#include "backend/doctor/kinds.h"
#include "backend/wire/params/results.h"
#include "backend/wire/task.h"

#define JOB_METHOD "backup.all"

enum { NAMED_MAX = 10, AUDIT_FAILURES_MAX = 3 };
/* Seconds by which the alarm of damage may precede the end of its verify, and follow it. */
enum { VERIFY_WAIT = 3600, VERIFY_NOTICED_WITHIN = 900 };

typedef struct {
    const Agent *agent;
    const json_t *surveys, *before;
    const json_t *guests; /* of ClusterGuestItem: this node's */
    json_t *problems;
} Checkup;

static char *join_names(const GPtrArray *names)
{
    GString *text = g_string_new(NULL);
    for (guint i = 0; i < MIN(names->len, NAMED_MAX); i++)
        text_append_item(text, ", ", "%s", (const char *)names->pdata[i]);
    if (names->len > NAMED_MAX)
        g_string_append_printf(text, " and %u more", names->len - NAMED_MAX);
    return g_string_free(text, FALSE);
}

gboolean backup_health_guest_existed_at(const Agent *agent, const char *id, gint64 time)
{
    g_autoptr(json_t) document = roles_read_guest_document(agent->store, id);
    return (gint64)wire_get_number(document, "created", 0) <= time;
}

static NewestBackup find_newest_on_storage(const json_t *survey, const char *id)
{
    return newest_backup(json_object_get(backup_survey(survey).newest, id));
}

static gint64 find_newest_time(const Checkup *checkup, const char *id)
{
    gint64 time = 0;
    JSON_MEMBERS (storage, survey, checkup->surveys)
        time = MAX(time, find_newest_on_storage(survey, id).time);
    return time;
}

static void add_problem(const Checkup *checkup, const char *key, const char *object,
                        const char *text, const json_t *guests)
{
    const BackupProblem problem = {.object = object, .text = text, .guests = guests};
    json_object_set_new(checkup->problems, key, backup_problem_json(&problem));
}

/* ---- damaged backups, and other clusters' ---- */

static void check_storage(const Checkup *checkup, const char *storage, const json_t *survey)
{
    g_autoptr(GPtrArray) damaged = g_ptr_array_new_with_free_func(g_free);
    g_autoptr(GPtrArray) unreadable = g_ptr_array_new_with_free_func(g_free);
    g_autoptr(json_t) ids = json_array();
    WIRE_EACH (cluster_guest_item, guest, checkup->guests) {
        const NewestBackup newest = find_newest_on_storage(survey, guest.id);
        if (!newest.damaged || newest.time != find_newest_time(checkup, guest.id))
            continue;

        text_array_add_printf(newest.unreadable ? unreadable : damaged, "%s %s", guest.id,
                              guest.name);
        wire_array_add(ids, guest.id);
    }
    if (json_array_size(ids) == 0)
        return;

    g_autoptr(GString) text = g_string_new(NULL);
    if (damaged->len > 0) {
        g_autofree char *guests = join_names(damaged);
        text_append_item(
            text, "; ",
            "the newest backup of %s on storage %s is damaged: take a new one, and "
            "check the others with 'gantry backup verify --storage %s'",
            guests, storage, storage);
    }
    if (unreadable->len > 0) {
        g_autofree char *guests = join_names(unreadable);
        text_append_item(text, "; ",
                         "storage %s failed to read the newest backup of %s: check its disk or "
                         "connection, then run 'gantry backup verify --storage %s'",
                         storage, guests, storage);
    }

    g_autofree char *key = problem_format_key(PROBLEM_BACKUP_DAMAGED, storage);
    add_problem(checkup, key, storage, text->str, ids);
}

/* This has one cause, whichever guests it affects, so it replaces check_storage()'s problem. */
static void check_losses(const Checkup *checkup, const char *storage,
                         const BackupSurvey *survey, const AuditRecord *audit)
{
    const gint64 count = survey->lost + survey->archived + audit->unmarked;
    if (count == 0)
        return;

    const char *advice =
        "their data is missing or corrupt. Take new backups there, and delete those "
        "that stay damaged";
    if (survey->archived > 0)
        advice = "their data is in an archive storage class. Move it back, or take new backups";
    else if (survey->lost == 0)
        advice = "the storage refuses to read or to mark them. Check it";

    /* Another audit would fail, and that would be a second message. */
    const char *command = count == survey->lost ? "ls" : "verify --quick";

    g_autofree char *key = problem_format_key(PROBLEM_BACKUP_DAMAGED, storage);
    g_autofree char *text = g_strdup_printf(
        "%" G_GINT64_FORMAT " of the backups on storage %s cannot be restored: %s; "
        "'gantry backup %s --storage %s' names them",
        count, storage, advice, command, storage);
    add_problem(checkup, key, storage, text, NULL);
}

static void add_storage_problem(const Checkup *checkup, ProblemType type, const char *storage,
                                const char *text)
{
    g_autofree char *key = problem_format_key(type, storage);
    add_problem(checkup, key, storage, text, NULL);
}

static void check_chunks(const Checkup *checkup, const char *storage, const json_t *survey)
{
    const gint64 count = backup_survey(survey).small_chunks;
    if (count == 0)
        return;

    g_autofree char *text = g_strdup_printf(
        "a Proxmox Backup Server uses the directory of storage %s, where %" G_GINT64_FORMAT
        " of the VMs' backups have chunks of 1 MiB. It cannot read them, and collects no "
        "garbage until they are pruned or deleted. If a job copies them there, give the job "
        "that makes them --chunk-size 4M",
        storage, count);
    add_storage_problem(checkup, PROBLEM_BACKUP_CHUNKS, storage, text);
}

static void check_audit(const Checkup *checkup, const char *storage, const json_t *catalog)
{
    g_autoptr(json_t) record = backup_audits_read(checkup->agent, catalog, storage);
    const AuditRecord audit = audit_record_of(record);
    const BackupSurvey survey = backup_survey(json_object_get(checkup->surveys, storage));
    check_losses(checkup, storage, &survey, &audit);

    if (survey.hazard)
        add_storage_problem(checkup, PROBLEM_BACKUP_EXPIRING, storage, survey.hazard);

    if (audit.hidden > 0) {
        g_autofree char *text = backup_health_describe_tampering(storage);
        add_storage_problem(checkup, PROBLEM_BACKUP_TAMPERED, storage, text);
    }

    if (audit.failures >= AUDIT_FAILURES_MAX) {
        g_autofree char *text = g_strdup_printf(
            "the backups on storage %s are not checked, as their audit keeps failing: %s",
            storage, WIRE_OR(audit, failure, "see its task"));
        add_storage_problem(checkup, PROBLEM_BACKUP_UNAUDITED, storage, text);
    }
}

char *backup_health_describe_tampering(const char *storage)
{
    return g_strdup_printf(
        "somebody has overwritten or deleted objects of the backups on storage %s, "
        "whose earlier versions remain: replace the bucket's "
        "credentials, then run 'gantry backup clean --storage %s'",
        storage, storage);
}

static void check_writers(const Checkup *checkup, const char *storage, const json_t *survey)
{
    const json_t *writers = backup_survey(survey).other_writers;
    const char *cluster = NULL;
    g_autoptr(GPtrArray) names = g_ptr_array_new_with_free_func(g_free);
    g_autoptr(json_t) ids = json_array();
    WIRE_EACH (cluster_guest_item, guest, checkup->guests) {
        if (!json_object_get(writers, guest.id))
            continue;

        cluster = wire_get_string(writers, guest.id, "");
        text_array_add_printf(names, "%s %s", guest.id, guest.name);
        wire_array_add(ids, guest.id);
    }
    if (!cluster)
        return;

    g_autofree char *key = problem_format_key(PROBLEM_BACKUP_WRITERS, storage);
    g_autofree char *guests = join_names(names);
    g_autofree char *advice = backup_foreign_format_advice(cluster);
    g_autofree char *text =
        g_strdup_printf("another cluster writes its backups among those of %s on storage %s, "
                        "so a recovery or a server's pruning can confuse them. %s",
                        guests, storage, advice);
    add_problem(checkup, key, storage, text, ids);
}

static void keep_problems_of_unread_storages(const Checkup *checkup, const json_t *catalog,
                                             ProblemType type)
{
    JSON_MEMBERS (storage, document, catalog) {
        g_autofree char *key = problem_format_key(type, storage);
        json_t *known = json_object_get(checkup->before, key);
        if (known && !json_object_get(checkup->surveys, storage))
            json_object_set(checkup->problems, key, known);
    }
}

/* ---- backups that a job has promised ---- */

/* Returns the start of the last run that saved the guest, or was cancelled here; or 0. */
static gint64 find_promised_time(const Agent *agent, const json_t *runs, const char *id)
{
    gint64 time = 0;
    JSON_MEMBERS (node, stored, runs) {
        const ScheduleRun run = schedule_run(stored);
        const gboolean cancelled =
            task_state_of(stored) == TASK_CANCELLED && g_str_equal(node, agent->node);
        if (cancelled || wire_strings_contain(run.guests, id))
            time = MAX(time, run.began);
    }
    return time;
}

/* Returns the job's runs that wrote to what this node sees as the storage. */
static json_t *read_visible_runs(const Agent *agent, const char *job, const char *storage)
{
    g_autoptr(json_t) runs = schedule_table_read_runs(agent->schedules, job);
    if (storage_item(inventory_find(agent->inventory, OBJECT_STORAGE, storage)).shared)
        return g_steal_pointer(&runs);
    return json_pack("{s:O*}", agent->node, json_object_get(runs, agent->node));
}

static gboolean can_judge_runs(const Checkup *checkup, const BackupAllParams *params,
                               const char *storage, const json_t *runs)
{
    const BackupSurvey survey = backup_survey(json_object_get(checkup->surveys, storage));
    JSON_MEMBERS (node, run, runs)
        if (schedule_run(run).ended >= survey.time)
            return FALSE;

    /* A hook may mount the storage only while the job runs. */
    if (params->hook && json_object_size(survey.newest) == 0)
        return FALSE;

    const json_t *own = json_object_get(runs, checkup->agent->node);
    return !own || text_is_any(schedule_run(own).state, "done", "cancelled");
}

static void check_job(const Checkup *checkup, const BackupJobItem *job, const json_t *catalog)
{
    const Agent *agent = checkup->agent;
    const BackupAllParams params = backup_all_params(job->params);
    const char *storage = backup_storage_choose(catalog, params.storage, NULL);
    if (!storage || !job->enabled || (job->node && !g_str_equal(job->node, agent->node)))
        return;

    g_autofree char *key = problem_format_key(PROBLEM_BACKUP_STALE, job->name);
    g_autoptr(json_t) runs = read_visible_runs(agent, job->name, storage);
    if (!can_judge_runs(checkup, &params, storage, runs)) {
        (void)json_object_set(checkup->problems, key, json_object_get(checkup->before, key));
        return;
    }

    g_autoptr(GPtrArray) names = g_ptr_array_new_with_free_func(g_free);
    g_autoptr(json_t) ids = json_array();
    WIRE_EACH (cluster_guest_item, guest, checkup->guests) {
        if (!backup_selection_includes(&params, guest.json) ||
            !guest_table_find(agent->guests, guest.id))
            continue;

        const gint64 promised = find_promised_time(agent, runs, guest.id);
        if (find_newest_time(checkup, guest.id) < promised &&
            backup_health_guest_existed_at(agent, guest.id, promised)) {
            text_array_add_printf(names, "%s %s", guest.id, guest.name);
            wire_array_add(ids, guest.id);
        }
    }
    if (names->len == 0)
        return;

    g_autofree char *guests = join_names(names);
    g_autofree char *text =
        g_strdup_printf("storage %s has no backup of %s from the last run of job %s or later: "
                        "run 'gantry backup job-run %s'",
                        storage, guests, job->name, job->name);
    add_problem(checkup, key, job->name, text, ids);
}

json_t *backup_health_find_problems(const Agent *agent, const json_t *surveys,
                                    const json_t *before)
{
    g_autoptr(json_t) guests = guest_table_list_cluster_guests(agent->guests, agent->node);
    const Checkup checkup = {.agent = agent,
                             .surveys = surveys,
                             .before = before,
                             .guests = guests,
                             .problems = json_object()};
    JSON_MEMBERS (storage, survey, surveys) {
        check_storage(&checkup, storage, survey);
        check_writers(&checkup, storage, survey);
        check_chunks(&checkup, storage, survey);
    }

    g_autoptr(json_t) catalog = storage_catalog_read_for_this_node(agent);
    JSON_MEMBERS (storage, document, catalog)
        check_audit(&checkup, storage, catalog);

    keep_problems_of_unread_storages(&checkup, catalog, PROBLEM_BACKUP_EXPIRING);
    keep_problems_of_unread_storages(&checkup, catalog, PROBLEM_BACKUP_DAMAGED);
    keep_problems_of_unread_storages(&checkup, catalog, PROBLEM_BACKUP_WRITERS);
    keep_problems_of_unread_storages(&checkup, catalog, PROBLEM_BACKUP_CHUNKS);

    g_autoptr(json_t) jobs = schedule_table_to_json(agent->schedules, JOB_METHOD);
    WIRE_EACH (backup_job_item, job, jobs)
        check_job(&checkup, &job, catalog);
    return checkup.problems;
}

/* ---- failed runs that have been made up for ---- */

static gboolean is_made_up(const Agent *agent, const BackupAllParams *params, ScheduleRun run,
                           BackupSurvey survey)
{
    g_autoptr(json_t) guests = guest_table_list_cluster_guests(agent->guests, NULL);
    if (backup_selection_find_unknown_guest(params, guests))
        return FALSE;

    gboolean is_any_newer = FALSE;
    WIRE_EACH (cluster_guest_item, guest, guests) {
        if (!g_str_equal(guest.node, agent->node) ||
            !backup_selection_includes(params, guest.json))
            continue;
        if (!backup_health_guest_existed_at(agent, guest.id, run.began))
            continue;

        const gint64 saved = wire_get_integer(survey.good, guest.id, 0);
        if (saved < run.began)
            return FALSE;
        is_any_newer |= saved > run.ended;
    }
    return is_any_newer;
}

void backup_health_settle_failed_jobs(const Agent *agent, const json_t *surveys)
{
    g_autoptr(json_t) catalog = storage_catalog_read_for_this_node(agent);
    g_autoptr(json_t) jobs = schedule_table_to_json(agent->schedules, JOB_METHOD);

    WIRE_EACH (backup_job_item, job, jobs) {
        g_autoptr(json_t) runs = schedule_table_read_runs(agent->schedules, job.name);
        const ScheduleRun run = schedule_run(json_object_get(runs, agent->node));
        if (!g_str_equal(run.state, "failed") || run.made_up)
            continue;

        /* A backup by hand does not do the work of the job's hook. */
        const BackupAllParams params = backup_all_params(job.params);
        const char *storage = backup_storage_choose(catalog, params.storage, NULL);
        if (!storage || params.hook)
            continue;

        if (is_made_up(agent, &params, run, backup_survey(json_object_get(surveys, storage))))
            schedule_table_mark_made_up(agent->schedules, job.name, run.began);
    }
}

/* ---- damage that a schedule reports ---- */

static gboolean run_reports_damage(const json_t *run, gint64 noticed)
{
    if (task_state_of(run) == TASK_RUNNING)
        return wire_now_unix_seconds() < noticed + VERIFY_WAIT;

    /* With another code, the verify has not come as far as reading the backups. */
    const ScheduleRun ended = schedule_run(run);
    if (g_strcmp0(ended.code, wire_error_name(WIRE_ERROR_FAILED)) != 0)
        return FALSE;
    return noticed <= ended.ended + VERIFY_NOTICED_WITHIN;
}

gboolean backup_health_schedule_reports_damage(const Agent *agent, const char *storage,
                                               gint64 noticed)
{
    g_autoptr(json_t) catalog = storage_catalog_read_for_this_node(agent);
    g_autoptr(json_t) schedules = schedule_table_to_json(agent->schedules, "backup.verify");

    WIRE_EACH (backup_job_item, schedule, schedules) {
        const char *named = backup_verify_params(schedule.params).storage;
        if (g_strcmp0(backup_storage_choose(catalog, named, NULL), storage) != 0)
            continue;

        g_autoptr(json_t) runs = read_visible_runs(agent, schedule.name, storage);
        JSON_MEMBERS (node, run, runs)
            if (run_reports_damage(run, noticed))
                return TRUE;
    }
    return FALSE;
}

gboolean backup_health_verifies_shared_storage(const Agent *agent, const char *name)
{
    g_autoptr(json_t) schedules = schedule_table_to_json(agent->schedules, "backup.verify");
    const BackupJobItem schedule = backup_job_item(wire_array_find(schedules, "name", name));
    if (!schedule.given.name || schedule.node)
        return FALSE;

    g_autoptr(json_t) catalog = storage_catalog_read_for_this_node(agent);
    const char *storage =
        backup_storage_choose(catalog, backup_verify_params(schedule.params).storage, NULL);
    if (!storage)
        return FALSE;

    return storage_item(inventory_find(agent->inventory, OBJECT_STORAGE, storage)).shared;
}

/* ---- runs that a node has missed ---- */

static gboolean was_saved(const json_t *runs, const char *id)
{
    JSON_MEMBERS (node, run, runs)
        if (wire_strings_contain(schedule_run(run).guests, id))
            return TRUE;
    return FALSE;
}

char *backup_health_review_run(const Agent *agent, const ScheduleDocument *schedule,
                               const json_t *runs, gint64 due)
{
    if (!g_str_equal(schedule->method, JOB_METHOD))
        return NULL;

    const BackupAllParams params = backup_all_params(schedule->params);
    g_autoptr(json_t) guests = guest_table_list_cluster_guests(agent->guests, schedule->node);
    g_autoptr(GPtrArray) names = g_ptr_array_new_with_free_func(g_free);
    WIRE_EACH (cluster_guest_item, guest, guests) {
        if (json_object_get(runs, guest.node) ||
            !backup_selection_includes(&params, guest.json))
            continue;
        if (!was_saved(runs, guest.id) && backup_health_guest_existed_at(agent, guest.id, due))
            text_array_add_printf(names, "%s %s on %s", guest.id, guest.name, guest.node);
    }
    if (names->len == 0)
        return NULL;

    g_autofree char *unsaved = join_names(names);
    return g_strdup_printf("not backed up, as the job did not run there: %s", unsaved);
}
