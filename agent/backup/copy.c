/* The task backup.copy: copies the backups that the target storage lacks, each guest's oldest
 * first. Retention is computed in advance over the backups of both storages, so nothing is sent
 * only to be deleted. A guest's old copies are pruned only after all its new ones have arrived.
 * One failed backup does not stop the others. */
#include "backend/backup/copy.h"
#include "agent/backup/foreign.h"
#include "agent/backup/prune.h"
#include "agent/backup/recovery/site_namespaces.h"
#include "agent/backup/recovery/trust.h"
#include "agent/backup/storage.h"
#include "agent/backup/tasks.h"
#include "agent/store/sites.h"
#include "agent/task/agent_call.h"
#include "agent/task/start.h"
#include "backend/backup/datastore/datastore.h"
#include "backend/base/error.h"
#include "backend/base/size.h"
#include "backend/site/record.h"
#include "backend/storage/driver.h"
#include "backend/wire/params/results.h"
#include "backend/wire/recovery_plan.h"

enum { NAMED_MAX = 5 };

typedef struct {
    BackupCopyParams params;
    PruneKeep keep;
    BackupPruneExemptions exemptions; /* borrows from `spared` */
    const json_t *claims, *storages;
    BackupCopy copy;   /* source and target backup stores, and the job */
    json_t *spared;    /* jobs that back up directly to the target */
    json_t *cluster;   /* the reply to cluster.guests, if the task names guests */
    GString *failures; /* the first few error messages */
    guint copied, failed, deleted, matched;
    gboolean stopped; /* aborted: a backup store is unreachable, or the task was cancelled */
    gboolean is_scheduled;
    BackupCopyStats stats;
} CopyRun;

static void backup_copy_task_clear(CopyRun *run)
{
    backup_store_close(run->copy.from);
    backup_store_close(run->copy.to);
    json_decref(run->spared);
    json_decref(run->cluster);
    g_string_free(run->failures, TRUE);
}
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(CopyRun, backup_copy_task_clear)

static void record_failure(CopyRun *run, const char *what, const GError *error)
{
    job_log(run->copy.job, "%s is not copied: %s", what, error->message);
    if (run->failed++ < NAMED_MAX)
        g_string_append_printf(run->failures, "; %s: %s", what, error->message);
    run->stopped = backup_error_is_outage(error);
}

/* ---- selecting the backups to copy ---- */

static gboolean is_usable_backup(const Backup *backup)
{
    return backup->manifest && !backup_is_damaged(backup);
}

static const Backup *find_backup_by_time(const GPtrArray *backups, gint64 time)
{
    PTR_EACH (const Backup, backup, backups)
        if (backup->time == time && (backup->manifest || backup->problem))
            return backup;
    return NULL;
}

static gboolean are_of_different_clusters(const Backup *one, const Backup *other)
{
    const char *first = backup_origin_of(one).cluster,
               *second = backup_origin_of(other).cluster;
    return first && second && !g_str_equal(first, second);
}

/* Returns the newest usable backup, or NULL. It is foreign only if all are. */
static const Backup *find_newest_backup(const CopyRun *run, const GPtrArray *backups)
{
    const Backup *foreign = NULL;
    PTR_EACH (const Backup, backup, backups) {
        if (!is_usable_backup(backup))
            continue;
        if (!backup_is_foreign(run->claims, backup))
            return backup;
        if (!foreign)
            foreign = backup;
    }
    return foreign;
}

/* Returns why the target cannot get a good copy of the backup (g_free), or NULL. copy: its
 * backup of that name, or NULL. */
static char *find_obstacle(const CopyRun *run, const Backup *backup, const Backup *copy)
{
    if (copy && are_of_different_clusters(backup, copy))
        return g_strdup_printf("backup %s is not copied: storage %s has another cluster's "
                               "backup of that name. Give each cluster its own --namespace",
                               backup->name, run->params.to);
    if (copy && backup_is_damaged(copy) && is_usable_backup(backup))
        return g_strdup_printf(
            "the copy of backup %s is damaged, and an existing copy is never "
            "replaced: delete it from storage %s",
            backup->name, run->params.to);
    if (copy || backup->unreadable || (!backup->manifest && !backup->problem))
        return NULL;

    /* After receiving it, a backup server would refuse all older backups. */
    if (backup->future)
        return g_strdup_printf("backup %s is not copied: it is dated in the future",
                               backup->name);
    if (!is_usable_backup(backup))
        return g_strdup_printf("backup %s is not copied: it is %s", backup->name,
                               backup_get_state_name(backup));
    if (backup_trust_lacks_signature(run->storages, run->params.from, backup))
        return g_strdup_printf("backup %s is not copied: storage %s encrypts its backups, but "
                               "this one is not signed, and its copy would be trusted. Back "
                               "the guest up again",
                               backup->name, run->params.from);
    return NULL;
}

/* Returns the backups that the target lacks and can get. Both lists are newest first. */
static GPtrArray *list_backups_missing_on_target(const CopyRun *run,
                                                 const GPtrArray *source_backups,
                                                 const GPtrArray *target_backups)
{
    GPtrArray *missing = g_ptr_array_new();
    gboolean is_latest = TRUE;
    PTR_EACH (Backup, backup, source_backups) {
        const Backup *copy = find_backup_by_time(target_backups, backup->time);
        g_autofree char *obstacle = find_obstacle(run, backup, copy);
        const gboolean is_finished = backup->manifest || backup->problem;
        if (!obstacle && !copy && is_usable_backup(backup))
            g_ptr_array_add(missing, backup);

        /* Older ones were reported in their time, and pruning keeps damaged backups. */
        if (obstacle && is_latest && !backup->future)
            job_fall_short(run->copy.job, "%s", obstacle);
        else if (obstacle)
            job_warn(run->copy.job, "%s", obstacle);
        if (is_finished && !backup->future)
            is_latest = FALSE;
    }
    return missing;
}

static void record_unreadable_backups(CopyRun *run, const GPtrArray *source_backups,
                                      const GPtrArray *target_backups)
{
    PTR_EACH (const Backup, backup, source_backups) {
        if (!backup->unreadable || find_backup_by_time(target_backups, backup->time))
            continue;

        g_autoptr(GError) failure = NULL;
        wire_error_set(&failure, WIRE_ERROR_STORAGE, "%s", backup->problem);
        record_failure(run, backup->name, failure);
    }
}

static void skip_backups_target_would_prune(const CopyRun *run, GPtrArray *missing,
                                            GPtrArray *target_backups)
{
    g_autoptr(GPtrArray) all = g_ptr_array_copy(missing, NULL, NULL);
    PTR_EACH (Backup, backup, missing) /* mark them as copying will, for the prune plan */
        backup_mark_as_copy(backup->manifest);
    g_ptr_array_extend(all, target_backups, NULL, NULL);
    g_ptr_array_sort(all, backup_compare_newest_first);

    g_autoptr(json_t) rows = backup_prune_plan(all, run->claims, &run->keep, &run->exemptions);
    WIRE_EACH (pruned_backup_item, row, rows)
        for (guint k = missing->len; (!row.kept || row.surplus) && k-- > 0;)
            if (g_str_equal(((Backup *)missing->pdata[k])->name, row.id))
                g_ptr_array_remove_index(missing, k);
}

/* ---- copying one guest's backups ---- */

/* A backup server refuses a backup that is older than its latest one. Such a backup is assumed
 * to have been pruned there and is skipped, unless it is the source's newest. */
static void copy_backup(CopyRun *run, const Backup *backup, gboolean newest)
{
    g_autoptr(GError) error = NULL;
    BackupCopy *copy = &run->copy;
    copy->name = backup->name;

    if (backup_copy_between_stores(copy, &run->stats, &error)) {
        job_log(copy->job, "copied %s", backup->name);
        copy->previous = backup->name;
        run->copied++;
        if (backup->is_protected && !backup_protect(copy->to, backup->name, copy->job, &error))
            job_fall_short(copy->job, "the copy of backup %s is not protected: %s",
                           backup->name, error->message);
    } else if (wire_error_code(error) == WIRE_ERROR_CONFLICT && !newest) {
        job_log(copy->job, "skipped %s: %s", backup->name, error->message);
    } else {
        record_failure(run, backup->name, error);
        backup_reclaim_failed_writes(copy->to, TRUE, copy->job);
    }
}

static gboolean is_backup_called(const Backup *backup, const char *word)
{
    g_autofree char *end = g_strconcat("/", word, NULL);
    return g_str_equal(backup->group, word) || g_str_has_suffix(backup->group, end) ||
           g_strcmp0(backup_origin_of(backup).name, word) == 0;
}

/* Returns the guest that is called that now. Its `json` is NULL if there is none. */
static ClusterGuestItem find_guest(const CopyRun *run, const char *word)
{
    WIRE_EACH (cluster_guest_item, guest, cluster_guests_result(run->cluster).guests)
        if (g_str_equal(guest.name, word) || backup_group_is_called(guest.id, word))
            return guest;
    return cluster_guest_item(NULL);
}

/* Whether the backup is of a guest that the task names, and not of a predecessor. */
static gboolean is_of_named_guest(const CopyRun *run, const Backup *backup)
{
    STRINGS_EACH (word, run->params.guests) {
        if (!is_backup_called(backup, word))
            continue;

        const ClusterGuestItem guest = find_guest(run, word);
        const BackupOrigin origin = backup_origin_of(backup);
        const char *name = origin.name;
        if (!guest.json || !name)
            return TRUE;
        if (g_str_equal(guest.id, backup_origin_get_present_id(run->claims, &origin)) &&
            g_str_equal(guest.name, name))
            return TRUE;
    }
    return FALSE;
}

/* newest: from find_newest_backup(), in the source. */
static void prune_old_backup_copies(CopyRun *run, const char *group, const Backup *newest)
{
    const char *sample = NULL;
    if (run->params.guests.count > 0) {
        if (!newest || !is_of_named_guest(run, newest))
            return;
        sample = newest->name;
    }

    g_autoptr(GError) error = NULL;
    run->deleted += backup_prune_group(run->copy.to, group, sample, run->claims, &run->keep,
                                       &run->exemptions, run->copy.job, &error);
    if (error)
        backup_prune_report_failure(run->copy.job, group, error);
}

static void copy_backup_group(CopyRun *run, const GPtrArray *source_backups, double start,
                              double end)
{
    const char *group = ((const Backup *)source_backups->pdata[0])->group;
    const guint failed = run->failed;
    g_autoptr(GError) error = NULL;
    g_autoptr(GPtrArray) target_backups = backup_list(run->copy.to, group, &error);
    if (!target_backups) {
        record_failure(run, group, error);
        return;
    }

    record_unreadable_backups(run, source_backups, target_backups);
    g_autoptr(GPtrArray) missing =
        list_backups_missing_on_target(run, source_backups, target_backups);
    skip_backups_target_would_prune(run, missing, target_backups);

    run->copy.previous = NULL;
    for (guint i = target_backups->len; i-- > 0;)
        if (is_usable_backup(target_backups->pdata[i]))
            run->copy.previous = ((const Backup *)target_backups->pdata[i])->name;

    const Backup *newest = find_newest_backup(run, source_backups);
    for (guint i = missing->len; i-- > 0 && !run->stopped;) {
        run->copy.start = end - (end - start) * (i + 1) / missing->len;
        run->copy.end = end - (end - start) * i / missing->len;
        copy_backup(run, missing->pdata[i], missing->pdata[i] == newest);
    }

    if (run->failed == failed && !prune_keeps_all(&run->keep))
        prune_old_backup_copies(run, group, newest);
}

/* ---- copying all guests' backups ---- */

static gboolean is_guest_selected(const CopyRun *run, const Backup *newest, GHashTable *found)
{
    const BackupOrigin origin = backup_origin_of(newest);
    gboolean chosen = run->params.guests.count == 0;
    STRINGS_EACH (guest, run->params.guests) {
        const char *id = find_guest(run, guest).id;
        if (is_backup_called(newest, guest) ||
            g_strcmp0(id, backup_group_guest_id(newest->group)) == 0 ||
            g_strcmp0(id, backup_origin_get_present_id(run->claims, &origin)) == 0) {
            g_hash_table_add(found, g_strdup(guest));
            chosen = TRUE;
        }
    }
    return chosen;
}

static gboolean is_group_wanted(const CopyRun *run, const char *group)
{
    /* A copy could be locked, or come back later, and keep its guest from starting. */
    if (g_str_has_prefix(group, RECOVERY_MARK_PREFIX) || site_record_has_group(group))
        return FALSE;

    g_autofree char *prefix = backup_group_path(run->params.site, "");
    return g_str_has_prefix(group, prefix);
}

/* A job runs on each node, and the guest's backups may be on another. */
static void report_guest_without_backup(const CopyRun *run, const char *guest)
{
    if (run->is_scheduled || run->matched == 0)
        job_warn(run->copy.job, "storage %s has no backup of %s", run->params.from, guest);
    else
        job_fall_short(run->copy.job, "storage %s has no backup of %s", run->params.from,
                       guest);
}

static gboolean copy_all_backup_groups(CopyRun *run, GError **error)
{
    BackupStore *from = run->copy.from;
    g_autoptr(GHashTable) found = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
    g_autoptr(GPtrArray) groups = g_ptr_array_new_with_free_func(g_free);
    if (!from->ops->list_groups(from, groups, error))
        return FALSE;

    for (guint i = 0; i < groups->len && !run->stopped; i++) {
        if (!is_group_wanted(run, groups->pdata[i]))
            continue;

        g_autoptr(GPtrArray) source_backups = backup_list(from, groups->pdata[i], error);
        if (!source_backups || !job_may_continue(run->copy.job, error))
            return FALSE;

        guint newest = 0;
        while (newest + 1 < source_backups->len &&
               !((const Backup *)source_backups->pdata[newest])->manifest)
            newest++;
        if (source_backups->len == 0 ||
            !is_guest_selected(run, source_backups->pdata[newest], found))
            continue;

        g_autoptr(GError) refusal = NULL;
        if (!backup_site_check_group(run->claims, run->copy.to, groups->pdata[i], &refusal)) {
            job_warn(run->copy.job, "%s is not copied: %s", (const char *)groups->pdata[i],
                     refusal->message);
            continue;
        }

        run->matched++;
        copy_backup_group(run, source_backups, 100.0 * i / groups->len,
                          100.0 * (i + 1) / groups->len);
    }

    STRINGS_EACH (guest, run->params.guests)
        if (!run->stopped && !g_hash_table_contains(found, guest))
            report_guest_without_backup(run, guest);
    return job_may_continue(run->copy.job, error);
}

/* Finds the backup jobs that write directly to the destination storage; the copy task never
 * prunes their backups. */
static gboolean find_jobs_writing_to_target(CopyRun *run, const TaskRequest *request,
                                            GError **error)
{
    g_autoptr(json_t) answer = task_call_agent(request, "backup.jobs", json_object(), error);
    const json_t *jobs = backup_jobs_result(answer).jobs;

    WIRE_EACH (backup_job_item, job, jobs) {
        const char *storage = backup_all_params(job.params).storage;
        if (g_strcmp0(backup_storage_choose(backup_task_storages(request), storage, NULL),
                      run->params.to) == 0)
            json_array_append_new(run->spared, json_string(job.name));
    }
    return answer != NULL;
}

static gboolean open_source_and_target_stores(CopyRun *run, const json_t *storages,
                                              GError **error)
{
    StorageConfig storage;
    BackupCopy *copy = &run->copy;
    if (!backup_storage_open_if_exists(storages, run->params.from, FALSE, &copy->from, error))
        return FALSE;
    if (!copy->from)
        return wire_fail(error, WIRE_ERROR_NOT_FOUND, "storage %s has no backups to copy",
                         run->params.from);

    copy->to = backup_storage_open_or_create(storages, run->params.to, error);
    if (!copy->to)
        return FALSE;
    if (!storage_config_find_even_if_down(storages, run->params.to, &storage, error))
        return FALSE;
    copy->limit = storage_config_get_write_limit(&storage);

    if (g_str_equal(copy->from->label, copy->to->label))
        return wire_fail_field(error, WIRE_ERROR_PARAMS, "to",
                               "both storages keep their backups in %s: choose another target",
                               copy->to->label);
    return TRUE;
}

static gboolean report_copy_result(const CopyRun *run, json_t **result, GError **error)
{
    if (run->failed)
        return wire_fail(error, WIRE_ERROR_FAILED,
                         "not all backups were copied (%u succeeded)%s%s", run->copied,
                         run->failures->str, run->failed > NAMED_MAX ? "; and more" : "");
    if (!run->matched && !run->params.site)
        return wire_fail(error, WIRE_ERROR_NOT_FOUND, "storage %s has no %sbackups to copy",
                         run->params.from, run->params.guests.count ? "such " : "");

    g_autofree char *sent = size_format(run->stats.bytes);
    *result = json_pack(
        "{s:i,s:i,s:I,s:I,s:[o]}", "copied", (int)run->copied, "deleted", (int)run->deleted,
        "chunks", (json_int_t)run->stats.chunks, "sent", (json_int_t)run->stats.bytes,
        "remarks",
        json_sprintf("backups copied to %s: %u, with %s of new chunks; deleted there: %u",
                     run->params.to, run->copied, sent, run->deleted));
    return TRUE;
}

static gboolean run_backup_copy_task(const TaskRequest *request, const Job *job,
                                     json_t **result, GError **error)
{
    CollectStats freed;
    const BackupAllParams retention = backup_all_params(request->params);
    g_auto(CopyRun) run = {.params = backup_copy_params(request->params),
                           .keep = backup_retention_from_params(&retention),
                           .claims = request->params,
                           .storages = backup_task_storages(request),
                           .copy = {.job = job},
                           .is_scheduled = backup_task_schedule_name(request) != NULL,
                           .spared = json_array(),
                           .failures = g_string_new(NULL)};
    if (!open_source_and_target_stores(&run, backup_task_storages(request), error))
        return FALSE;
    if (!find_jobs_writing_to_target(&run, request, error))
        return FALSE;

    /* A copy cannot change its chunks, and a job must go on. backup-chunks tells of them. */
    const gboolean is_job = run.is_scheduled || run.params.site;
    if (is_job && datastore_is_used_by_server(run.copy.to))
        run.copy.to->chunk_size = 0;

    run.exemptions = (BackupPruneExemptions){.jobs = wire_strings_from_json(run.spared),
                                             .copies = TRUE,
                                             .manual = backup_prune_spares_manual(request)};

    if (run.params.guests.count > 0 && !run.params.site) {
        run.cluster = task_call_agent(request, "cluster.guests", json_object(), error);
        if (!run.cluster)
            return FALSE;
    }

    backup_reclaim_failed_writes(run.copy.to, FALSE, job);
    if (!copy_all_backup_groups(&run, error))
        return FALSE;

    if (run.deleted &&
        !run.copy.to->ops->gc(run.copy.to, (CollectOptions){.wait = FALSE}, job, &freed, NULL))
        job_log(job, "the next clean-up reclaims the space of the deleted backups");
    return report_copy_result(&run, result, error);
}

static gboolean prepare_copy_task(TaskStart *start, GError **error)
{
    task_start_set_object(start, "", backup_copy_params(start->params).to, "");
    backup_site_prepare_copy(start);

    const char *site = backup_copy_params(start->params).site;
    if (!site) {
        json_object_update_new(start->params, backup_claims_read(start->agent, NULL));
        return TRUE;
    }

    if (!site_exists(start->agent->store, site))
        return wire_fail_field(error, WIRE_ERROR_NOT_FOUND, "site", "there is no site %s",
                               site);

    /* The copies are pruned as their own cluster would prune them. */
    g_autoptr(json_t) other = site_document_read(start->agent->store, site, "/other");
    const BackupClaims claims = {.cluster = site_record(other).cluster};
    json_object_update_new(start->params, backup_claims_json(&claims));
    return TRUE;
}

const TaskKind backup_copy_task_kinds[] = {
    {.method = "backup.copy",
     .lane = TASK_LANE_BULK,
     .check = prepare_copy_task,
     .run = run_backup_copy_task},
    {.method = NULL},
};
