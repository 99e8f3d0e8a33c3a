/* The tasks backup.run and backup.thaw. */
#include "agent/backup/dump.h"
#include "agent/backup/foreign.h"
#include "agent/backup/halt.h"
#include "agent/backup/hook.h"
#include "agent/backup/job/usual_place.h"
#include "agent/backup/last_time.h"
#include "agent/backup/recovery/site_namespaces.h"
#include "agent/backup/selection.h"
#include "agent/backup/settings.h"
#include "agent/backup/storage.h"
#include "agent/backup/tasks.h"
#include "agent/backup/test.h"
#include "agent/core/inventory.h"
#include "agent/guest/disks/lookup.h"
#include "agent/guest/inventory/facts.h"
#include "agent/guest/inventory/identity.h"
#include "agent/guest/inventory/pools.h"
#include "agent/guest/inventory/settings.h"
#include "agent/guest/inventory/task_target.h"
#include "agent/guest/rules/quota.h"
#include "agent/guest/steps/start.h"
#include "agent/rpc/roles.h"
#include "agent/schedule/schedules.h"
#include "agent/store/guest_record.h"
#include "agent/store/sites.h"
#include "agent/task/agent_call.h"
#include "agent/task/config.h"
#include "backend/backup/disk.h"
#include "backend/backup/name.h"
#include "backend/base/error.h"
#include "backend/base/error_reason.h"
#include "backend/base/size.h"
#include "backend/formats/backup.h"
#include "backend/guest/backup/backup.h"
#include "backend/guest/backup/binds.h"
#include "backend/guest/driver.h"
#include "backend/storage/document.h"
#include "backend/wire/message.h"
#include "backend/wire/params/results.h"
#include "backend/wire/remedy.h"
#include "backend/wire/task.h"

#include <sched.h>
#include <string.h>
#include <sys/resource.h>

/* Guests have priority: hashing and compression use the CPU time they leave. */
enum { NICENESS = 15 };
enum { FULL_DAYS = 30, FREEZE_SECONDS = 60, DAY_S = 86400 };

/* Parameters added by add_backup_task_params(), beside the claims. Tags and notes are part of a
 * backup. quota: that of the guest's pool, if a tenant makes the backup. usual_disks,
 * usual_paths: see find_usual_exclusions(). */
#define RUN_EXTRAS(X)                                                                          \
    X(JSON, document)                                                                          \
    X(STRING, identity)                                                                        \
    X(STRING, pool_identity)                                                                   \
    X(JSON, quota) X(STRINGS, usual_disks) X(STRINGS, usual_paths)
WIRE_STRUCT(RunExtras, run_extras, RUN_EXTRAS)

/* backup.run's journal, which the guest driver extends. ended: the backup is complete, and only
 * its boot test remains. */
#define RUN_JOURNAL(X) X(STRING, backup) X(BOOLEAN, ended)
WIRE_STRUCT(RunJournal, run_journal, RUN_JOURNAL)

static char *expand_notes_template(const TaskRequest *request, const char *notes)
{
    GString *text = g_string_new(notes);
    g_autofree char *number = g_path_get_basename(request->object);
    (void)g_string_replace(text, "{{vmid}}", number, 0);
    (void)g_string_replace(text, "{{node}}", task_config(request->settings).node, 0);
    (void)g_string_replace(text, "{{guestname}}", request->name, 0);
    return g_string_free(text, FALSE);
}

/* Returns the chunk size that was asked for in bytes, or 0. */
static guint parse_chunk_size(const char *text)
{
    if (!text || !*text)
        return 0;
    return g_str_equal(text, "1M") ? CHUNK_SIZE_SMALL : CHUNK_SIZE;
}

static const char *find_job_name(const TaskRequest *request)
{
    const BackupRunParams params = backup_run_params(request->params);
    return WIRE_OR(params, job, backup_task_schedule_name(request));
}

/* A job goes on with the store's size, since the server may have come after the job. So does a
 * handover, which has the settings of its site's job. */
static gboolean check_chunk_size(const TaskRequest *request, const BackupStore *store,
                                 const Job *job, GError **error)
{
    const BackupRunParams params = backup_run_params(request->params);
    const guint asked = parse_chunk_size(params.chunk_size);
    if (!asked || !store->chunk_size || asked == store->chunk_size)
        return TRUE;
    if (guest_driver_for_guest_id(request->object)->volume_format == STORAGE_TREE)
        return TRUE;

    if (!find_job_name(request) && !params.site)
        return wire_fail_field(error, WIRE_ERROR_PARAMS, "chunk_size",
                               "a Proxmox Backup Server uses %s, and cannot read chunks of 1 "
                               "MiB, nor collect garbage beside them: back the VM up with "
                               "--chunk-size 4M",
                               store->label);

    job_log(job, "a Proxmox Backup Server uses %s, so the disks get chunks of 4 MiB",
            store->label);
    return TRUE;
}

/* Periodically makes a backup read all of the guest's data, so that incremental backups do not
 * inherit an error forever. */
static void decide_full_or_incremental(const BackupRunParams *params, gint64 last,
                                       GuestBackup *backup)
{
    gint64 now = wire_now_unix_seconds();
    gint64 days = params->full_days ? params->full_days : FULL_DAYS;
    /* Make the periodic non-incremental backup due an hour early, so that a daily job does not
     * miss it by seconds. */
    gboolean due = last <= now - days * DAY_S + 3600;

    backup->full = due || params->full;
    if (due && backup->before)
        job_log(backup->job, "reading all data: a full read is due every %d days", (int)days);
    backup->info.full = backup->full ? now : last;
}

void backup_task_submit_guest_thaw(const GuestBackup *backup)
{
    const TaskRequest *request = backup->user;
    g_autoptr(GError) failure = NULL;
    g_autoptr(json_t) reply = task_call_agent(
        request, "backup.thaw",
        backup_thaw_params_json(&(BackupThawParams){.of = request->object}), &failure);
    if (!reply) {
        job_fall_short(backup->job,
                       "the guest may stay frozen (%s): run 'gantry backup thaw %s'",
                       failure->message, request->name);
        return;
    }

    const TaskReply started = task_reply(reply);
    job_log(backup->job, "task %s thaws the guest as soon as its agent answers",
            WIRE_OR(started, task, "?"));
}

static gboolean add_proxmox_config(const GuestBackup *backup, GError **error)
{
    const TaskRequest *request = backup->user;
    return backup_add_proxmox_config(backup, guest_driver_for_guest_id(request->object)->kind,
                                     run_extras(request->params).document, error);
}

static gboolean on_backup_pause_or_resume(const GuestBackup *backup, gboolean begins,
                                          GError **error)
{
    const BackupSession *session = backup->writer->session;
    const BackupHook hook = {backup->user, backup->job, session->store->label, session->name};
    if (backup_mode_halts_guest(hook.request->params))
        return TRUE;

    if (begins)
        return backup_hook_run(&hook, "pre-stop", error);
    if (!backup_hook_run(&hook, "pre-restart", error))
        return FALSE;
    return backup_hook_run(&hook, "post-restart", error);
}

static gboolean write_guest_backup(const TaskRequest *request, GuestBackup *backup,
                                   GError **error)
{
    const json_t *document = run_extras(request->params).document;
    g_autofree char *text = json_dumps(document ? document : json_null(), JSON_ENCODE_ANY);
    const GuestSettings settings = guest_task_settings_read(request->settings);
    const GuestBackupOps *saver = guest_driver_for_guest_id(request->object)->saver;

    if (!backup_writer_add_blob(backup->writer, GUEST_BACKUP_DOCUMENT, text, strlen(text),
                                error))
        return FALSE;
    if (!backup_settings_save(request, backup->writer, backup->job, error))
        return FALSE;
    return saver->save(&settings, request->native, backup, error);
}

static json_t *log_and_build_backup_result(const GuestBackup *backup)
{
    const BackupInfo *info = &backup->info;
    const BackupSession *session = backup->writer->session;
    g_autofree char *size = size_format((guint64)info->size);
    g_autofree char *read = size_format((guint64)info->read);
    g_autofree char *stored = size_format((guint64)info->stored);

    job_log(backup->job, "backup done: %s, of which %s were read; %s are new in the store",
            size, read, stored);
    return json_pack(
        "{s:s,s:I,s:I,s:I,s:[o,o]}", "backup", session->name, "size", (json_int_t)info->size,
        "read", (json_int_t)info->read, "stored", (json_int_t)info->stored, "remarks",
        json_sprintf("%s is backed up as %s", info->name, session->name),
        json_sprintf("%s of %s are new in %s", stored, size, session->store->label));
}

static void report_exclusions(const GuestBackup *backup, json_t *result)
{
    const BackupInfo *info = &backup->info;
    json_t *remarks = json_object_get(result, "remarks");

    STRINGS_EACH (disk, info->excluded_disks)
        wire_array_add_printf(remarks, "disk %s is left out", disk);
    STRINGS_EACH (pattern, info->excluded_paths)
        wire_array_add_printf(remarks, "paths that match %s are left out", pattern);
    if (!info->whole)
        wire_array_add(remarks, "the backup is partial, so it replaces no whole one");

    guest_binds_report_excluded(info->excluded_binds, backup->job, result);
}

typedef struct {
    const json_t *claims;
    const Job *job;
    gboolean has_warned;
} ParentSearch;

/* A BackupFilter. It meets a foreign backup only if that is newer than the guest's last. */
static gboolean accept_parent(const Backup *backup, gpointer user)
{
    ParentSearch *search = user;
    const BackupOrigin origin = backup_origin_of(backup);
    const char *present_id = backup_origin_get_present_id(search->claims, &origin);
    if (!g_str_equal(present_id, backup_group_guest_id(backup->group)))
        return FALSE;

    if (!backup_is_foreign(search->claims, backup))
        return TRUE;
    if (search->has_warned)
        return FALSE;

    const char *cluster = origin.cluster;
    g_autofree char *advice = backup_foreign_format_advice(cluster);
    job_warn(search->job, "the previous backup, %s, was made by another cluster (%s). %s",
             backup->name, cluster, advice);
    job_offer_remedy(search->job, REMEDY("backup.adopt", "cluster", cluster, "preview", "yes"));
    search->has_warned = TRUE;
    return FALSE;
}

static gboolean back_up_to_store(const TaskRequest *request, BackupStore *store,
                                 const char *group, const Job *job, json_t **result,
                                 GError **error)
{
    const BackupRunParams params = backup_run_params(request->params);
    const RunExtras extras = run_extras(request->params);
    g_autoptr(BackupWriter) writer = backup_begin_after_last(store, group, job, error);
    if (!writer)
        return FALSE;
    job_log(job, "writing the backup %s to %s", backup_writer_get_backup_name(writer),
            store->label);

    ParentSearch search = {.claims = request->params, .job = job};
    g_autoptr(Backup) newest = backup_find_last(store, group, accept_parent, &search);
    g_autoptr(BackupReader) before =
        newest ? backup_reader_open(store, newest->name, job, NULL) : NULL;
    const BackupInfo last = backup_info_from_manifest(before ? before->manifest : NULL);

    /* A guest from another site has nearly all its chunks in the store already. */
    const char *source = site_mark_of(extras.document).source;
    if (!newest && source && store->ops->build_on)
        store->ops->build_on(writer->session, source);

    const guint freeze = params.freeze_timeout ? (guint)params.freeze_timeout : FREEZE_SECONDS;
    g_autoptr(ChunkWriter) packer = chunk_writer_new(writer->session, 0);
    g_autoptr(json_t) journal =
        run_journal_json(&(RunJournal){.backup = backup_writer_get_backup_name(writer)});
    g_autofree char *notes = params.notes ? expand_notes_template(request, params.notes) : NULL;
    g_autoptr(json_t) excluded = json_array();
    g_autoptr(json_t) binds = json_array();

    const TaskConfig config = task_config(request->settings);
    g_autofree char *scratch = NULL;
    if (params.scratch && *params.scratch)
        scratch = backup_task_scratch_directory(request, params.scratch, error);
    else
        scratch = g_strdup(WIRE_OR(config, state, "/var/tmp"));
    if (!scratch)
        return FALSE;

    const guint asked =
        store->chunk_size ? store->chunk_size : parse_chunk_size(params.chunk_size);
    const guint chunk_size = disk_choose_chunk_size(asked, last.chunk_size, 0);
    GuestBackup backup = {
        .writer = writer,
        .packer = packer,
        .before = before,
        .alone = backup_format_is_vzdump(params.format),
        .chunk_size = chunk_size,
        .scratch = scratch,
        .freeze_seconds =
            params.no_freeze || backup_mode_halts_guest(request->params) ? 0 : freeze,
        .thaw_later = backup_task_submit_guest_thaw,
        .add_last = add_proxmox_config,
        .on_pause = on_backup_pause_or_resume,
        .every_disk = params.every_disk,
        .exclude_disks = params.exclude_disks,
        .exclude_paths = params.exclude_paths,
        .usual_disks = extras.usual_disks,
        .usual_paths = extras.usual_paths,
        .excluded = excluded,
        .binds = binds,
        .user = request,
        .job = job,
        .note = journal,
        .notes = notes,
        .info = {.name = request->name,
                 .native = request->native,
                 .identity = extras.identity,
                 .pool_identity = extras.pool_identity,
                 .by_tenant = extras.quota != NULL,
                 .cluster = backup_claims(request->params).cluster,
                 .node = config.node,
                 .job = find_job_name(request),
                 .chunk_size = chunk_size}};

    decide_full_or_incremental(&params, last.full, &backup);
    if (!write_guest_backup(request, &backup, error))
        return FALSE;

    *result = log_and_build_backup_result(&backup);
    report_exclusions(&backup, *result);
    return TRUE;
}

/* On failure, recovery removes the staging store. */
static gboolean back_up_to_vzdump(const TaskRequest *request, BackupStore *dumps,
                                  const char *group, const Job *job, json_t **result,
                                  GError **error)
{
    g_autoptr(json_t) begun = json_object();
    if (!job_save_journal(job, begun, error))
        return FALSE;

    g_autoptr(BackupStore) stage = backup_create_vzdump_staging_store(request, dumps, error);
    if (!stage)
        return FALSE;
    if (!back_up_to_store(request, stage, group, job, result, error))
        return FALSE;

    const BackupRunResult made = backup_run_result(*result);
    g_autoptr(json_t) staged =
        run_journal_json(&(RunJournal){.backup = WIRE_OR(made, backup, NULL)});
    if (!job_save_journal(job, staged, error))
        return FALSE;
    if (!backup_write_vzdump_from_staging(stage, dumps, job, *result, error))
        return FALSE;

    g_clear_pointer(&stage, backup_store_close);
    return backup_remove_vzdump_staging(request, dumps, NULL, NULL, error);
}

/* Runs the backup between its hook phases. The backup-abort phase is left to recovery, which
 * follows every failure that leaves a journal: it then runs after the guest is back in its
 * previous state, and also after a kill. */
static gboolean back_up_with_hook(const TaskRequest *request, BackupStore *store,
                                  const char *group, const Job *job, json_t **result,
                                  GError **error)
{
    const BackupRunParams params = backup_run_params(request->params);
    g_autoptr(json_t) journal = json_object();
    BackupHook hook = {request, job, store->label};
    if (!check_chunk_size(request, store, job, error))
        return FALSE;

    if (params.hook && *params.hook && !job_save_journal(job, journal, error))
        return FALSE;
    if (!backup_hook_run(&hook, "backup-start", error))
        return FALSE;

    BackupHalt halt;
    if (!backup_halt_guest(&halt, &hook, error))
        return FALSE;

    if (backup_format_is_vzdump(params.format)) {
        if (!back_up_to_vzdump(request, store, group, &halt.job, result, error))
            return FALSE;
    } else if (!back_up_to_store(request, store, group, &halt.job, result, error)) {
        return FALSE;
    }

    const BackupRunResult made = backup_run_result(*result);
    hook.backup = WIRE_OR(made, backup, NULL);
    if (!backup_resume_halted_guest(&halt, error))
        return FALSE;
    if (params.protected && !backup_protect(store, hook.backup, job, error))
        return FALSE;

    if (!backup_hook_run(&hook, "backup-end", error))
        return FALSE;
    backup_hook_run_or_warn(&hook, "log-end");
    return TRUE;
}

static gboolean run_boot_test(const TaskRequest *request, BackupStore *store, const Job *job,
                              json_t *result, GError **error)
{
    const char *backup = backup_run_result(result).backup;
    g_autoptr(json_t) journal =
        run_journal_json(&(RunJournal){.backup = backup, .ended = true});
    if (!job_save_journal(job, journal, error))
        return FALSE;

    g_autoptr(RestoreSource) source =
        backup_storage_open_guest_backup(store, backup, job, error);
    if (!source)
        return FALSE;

    return backup_test_run_and_record_result(request, store, backup, source, journal, job,
                                             json_object_get(result, "remarks"), error);
}

/* Sets the priority of this thread and the threads it starts. Without SCHED_BATCH the reader
 * preempts QEMU every few pages. */
static void set_low_priority(gboolean on)
{
    (void)setpriority(PRIO_PROCESS, 0, on ? NICENESS : 0);
    (void)sched_setscheduler(0, on ? SCHED_BATCH : SCHED_OTHER, &(struct sched_param){0});
}

static gboolean check_quota(const TaskRequest *request, const char *storage, GError **error)
{
    const RunExtras extras = run_extras(request->params);
    if (!extras.quota)
        return TRUE;
    const char *chosen = backup_storage_choose(backup_task_storages(request), storage, error);
    return chosen && guest_quota_check_backups(request, extras.quota, chosen,
                                               extras.pool_identity, extras.identity, error);
}

/* Returns the guest's spec, in which the disks that are left out are optional; or NULL. */
static GuestSpec *read_wanted_disks(const TaskRequest *request, const GuestSettings *settings)
{
    GuestSpec *spec = guest_driver_for_guest_id(request->object)
                          ->get_spec(settings, request->native, TRUE, NULL);
    if (!spec)
        return NULL;

    const BackupRunParams params = backup_run_params(request->params);
    g_autoptr(json_t) excluded = json_array();
    GuestBackup backup = {.every_disk = params.every_disk,
                          .exclude_disks = params.exclude_disks,
                          .excluded = excluded};
    guest_backup_decide_exclusions(&backup, spec, NULL);

    for (GuestDiskSpec *disk = spec->disks; disk; disk = disk->next)
        if (!disk->own || wire_array_has(excluded, disk->name))
            disk->optional = true;
    return spec;
}

/* After a failed backup, checks whether one of the guest's storages is the cause. */
static gboolean check_guest_storages(const TaskRequest *request, GError **error)
{
    const GuestSettings settings = guest_task_settings_read(request->settings);
    g_autoptr(GuestSpec) spec = read_wanted_disks(request, &settings);
    return guest_volumes_check_storages(settings.storages, spec, error);
}

/* A guest that goes on running still has its disks open, so its backup may rescue them. */
static gboolean plan_reading_disks(const TaskRequest *request, const Job *job, GError **error)
{
    const GuestSettings settings = guest_task_settings_read(request->settings);
    g_autoptr(GuestSpec) spec = read_wanted_disks(request, &settings);
    g_autoptr(GError) absent = NULL;
    if (guest_check_disks_exist(&settings, spec, &absent))
        return TRUE;

    const GuestDriver *driver = guest_driver_for_guest_id(request->object);
    GuestPresence here;
    if (!driver->mover->probe_presence(&settings, request->native, &here, error))
        return FALSE;
    if (!here.active || g_strcmp0(backup_run_params(request->params).mode, "stop") == 0)
        return wire_pass(error, &absent);

    job_warn(job, "the backup may fail: %s", absent->message);
    return TRUE;
}

static gboolean fail_cannot_lock(const char *where, GError **error)
{
    return wire_fail_field(error, WIRE_ERROR_PARAMS, "lock_days",
                           "%s cannot lock backups: choose a storage of the kind s3, or do "
                           "without --lock-days",
                           where);
}

static gboolean check_group(const BackupRunParams *params, const char *group, GError **error)
{
    if (!backup_group_is_valid(group))
        return wire_fail_field(error, WIRE_ERROR_PARAMS, "namespace",
                               "invalid namespace: use letters, digits, '_', '.' and '-', as "
                               "in berlin or berlin/test");
    if (backup_format_is_vzdump(params->format) && g_str_has_prefix(group, "ns/"))
        return wire_fail_field(error, WIRE_ERROR_PARAMS, "namespace",
                               "vzdump archives have no namespaces: give each cluster a "
                               "storage of its own");
    return TRUE;
}

static gboolean check_store(const TaskRequest *request, BackupStore *store, const char *group,
                            GError **error)
{
    if (!backup_site_check_group(request->params, store, group, error))
        return FALSE;
    if (backup_run_params(request->params).lock_days && !store->ops->lock_new_backups)
        return fail_cannot_lock(store->label, error);
    return TRUE;
}

/* A storage gets its store with the first backup, which a plan must not create. */
static gboolean check_store_if_any(const TaskRequest *request, const char *storage,
                                   const char *group, GError **error)
{
    const BackupRunParams params = backup_run_params(request->params);
    const json_t *storages = backup_task_storages(request);
    g_autoptr(GError) failure = NULL;
    g_autoptr(BackupStore) store =
        backup_open_store_for_format(storages, storage, params.format, FALSE, &failure);
    if (store)
        return check_store(request, store, group, error);

    const WireReason reason = wire_error_reason(failure);
    const gboolean is_absent =
        reason == WIRE_REASON_NO_BACKUPS || reason == WIRE_REASON_BACKUPS_GONE;
    if (!is_absent || backup_format_is_vzdump(params.format))
        return wire_pass(error, &failure);

    const char *kind = storage_document(json_object_get(storages, storage)).kind;
    if (params.lock_days && !g_str_equal(kind, "s3"))
        return fail_cannot_lock(storage, error);
    return TRUE;
}

static gboolean plan_backup(const TaskRequest *request, const char *group, const Job *job,
                            GError **error)
{
    const BackupRunParams params = backup_run_params(request->params);
    const char *storage =
        backup_storage_choose(backup_task_storages(request), params.storage, error);
    if (!storage)
        return FALSE;
    if (!check_store_if_any(request, storage, group, error))
        return FALSE;
    if (!backup_hook_check(request, error))
        return FALSE;

    if (params.scratch && *params.scratch) {
        g_autofree char *scratch =
            backup_task_scratch_directory(request, params.scratch, error);
        if (!scratch)
            return FALSE;
    }

    if (!plan_reading_disks(request, job, error))
        return FALSE;

    job_plan_step(job, "Write the backup of %s to %s", request->name, storage);
    if (backup_mode_halts_guest(request->params))
        job_plan_step(job, "If %s runs, it is %s meanwhile", request->name,
                      g_str_equal(params.mode, "stop") ? "shut down" : "paused");
    return TRUE;
}

static gboolean run_backup(const TaskRequest *request, const Job *job, json_t **result,
                           GError **error)
{
    BackupRunParams params = backup_run_params(request->params);
    g_autofree char *group = backup_group_path(params.namespace, request->object);
    if (!check_group(&params, group, error))
        return FALSE;
    if (!check_quota(request, params.storage, error))
        return FALSE;
    if (job_is_dry_run(job))
        return plan_backup(request, group, job, error);

    set_low_priority(TRUE);
    JobLimit limit;
    const Job limited = job_copy_with_rate_limit(job, (guint64)params.bandwidth << 20, &limit);
    g_autoptr(BackupStore) store = backup_open_store_for_format(
        backup_task_storages(request), params.storage, params.format, TRUE, error);
    if (!store)
        return FALSE;
    if (!check_store(request, store, group, error))
        return FALSE;

    if (params.lock_days)
        store->ops->lock_new_backups(store, params.lock_days * DAY_S);
    backup_reclaim_failed_writes(store, FALSE, job);

    g_autoptr(GError) failure = NULL;
    if (!back_up_with_hook(request, store, group, &limited, result, &failure)) {
        if (!check_guest_storages(request, error))
            return FALSE;
        return wire_pass(error, &failure);
    }

    wire_set_string(*result, "storage",
                    backup_storage_choose(backup_task_storages(request), params.storage, NULL));

    set_low_priority(FALSE); /* the container that test-boots the backup would inherit it */
    if (!params.test)
        return TRUE;
    return run_boot_test(request, store, &limited, *result, error);
}

/* Returns whether the backup is complete. Only a readable manifest proves that: a server may be
 * unreachable, or still hold the lock of the interrupted session. */
static gboolean discard_backup_unless_complete(BackupStore *store, const char *name,
                                               gboolean *unreachable)
{
    g_autoptr(GError) failure = NULL;
    g_autoptr(BackupReader) reader =
        backup_reader_open_allow_missing_key(store, name, NULL, &failure);
    if (!reader && wire_error_code(failure) == WIRE_ERROR_NOT_FOUND)
        (void)backup_remove_if_unfinished(store, name);
    *unreachable = !reader && backup_error_is_outage(failure);
    return reader != NULL;
}

static gboolean clean_up_interrupted_backup(const TaskRequest *request, const json_t *note,
                                            const Job *job, char **outcome, GError **error)
{
    BackupRunParams params = backup_run_params(request->params);
    const GuestSettings settings = guest_task_settings_read(request->settings);
    const RunJournal journal = run_journal(note);
    const char *name = journal.backup;
    if (journal.ended) {
        *outcome = g_strdup("the backup is complete, and the boot test's copy was deleted");
        return backup_test_remove_leftover_guest(request, note, error);
    }

    const GuestBackupOps *saver = guest_driver_for_guest_id(request->object)->saver;
    gboolean is_released = saver->save_recover(&settings, request->native, note, job, error);
    backup_resume_guest_left_halted(request, note, job);
    if (!is_released)
        return FALSE;

    g_autoptr(GError) offline = NULL;
    g_autoptr(BackupStore) store = backup_open_store_for_format(
        backup_task_storages(request), params.storage, params.format, FALSE, &offline);
    const gboolean dump = backup_format_is_vzdump(params.format);
    g_autofree char *archive = NULL;
    if (store && dump && !backup_remove_vzdump_staging(request, store, name, &archive, error))
        return FALSE;

    name = dump ? archive : name;
    gboolean unreachable = !store && name;
    gboolean finished =
        store && name && (dump || discard_backup_unless_complete(store, name, &unreachable));
    if (finished && params.protected && !store->ops->protect(store, name, TRUE, error))
        return wire_fail_prefix(error, "the backup is complete, but not protected: ");
    if (store && !finished)
        backup_reclaim_failed_writes(store, TRUE, job);

    const BackupHook hook = {request, job, store ? store->label : NULL, name};
    backup_hook_run_or_warn(&hook, "backup-abort");
    backup_hook_run_or_warn(&hook, "log-end");

    if (dump && !store) {
        *outcome =
            g_strdup_printf("nothing was cleaned up (%s): once the storage is back, "
                            "delete this backup's .part file in dump/, and the directory "
                            ".gantry-%s.tmp there or in the scratch storage",
                            offline->message, request->id);
        return TRUE;
    }

    const char *left =
        "only chunks remain of the incomplete backup, and the next clean-up removes them";
    if (dump)
        left = "the incomplete archive was removed";
    else if (unreachable)
        left = "an unfinished backup may remain: pruning deletes it once a newer one exists";
    *outcome = g_strdup(finished ? "the backup is complete" : left);
    return TRUE;
}

/* Returns a new array with the BackupJobItem of each enabled job that saves the guest. */
static json_t *list_jobs_of_guest(const TaskStart *start)
{
    const Agent *agent = start->agent;
    json_t *found = json_array();
    if (!agent->schedules)
        return found;

    g_autoptr(json_t) jobs = schedule_table_to_json(agent->schedules, "backup.all");
    const json_t *guest = inventory_find(agent->inventory, OBJECT_GUEST, start->object);
    WIRE_EACH (backup_job_item, job, jobs) {
        if (!job.enabled || (job.node && !g_str_equal(job.node, agent->node)))
            continue;

        const BackupAllParams params = backup_all_params(job.params);
        if (backup_selection_includes(&params, guest))
            json_array_append(found, job.json);
    }
    return found;
}

static gboolean is_started_by_job(const TaskStart *start)
{
    if (backup_run_params(start->params).job)
        return TRUE;

    const char *user = start->request->caller->user;
    if (!start->agent->schedules || !g_str_has_prefix(user, CALLER_SCHEDULE))
        return FALSE;

    g_autoptr(json_t) jobs = schedule_table_to_json(start->agent->schedules, "backup.all");
    return wire_array_find(jobs, "name", user + strlen(CALLER_SCHEDULE)) != NULL;
}

/* Removes the words that are not in `kept` from an array. */
static void keep_only(json_t *words, WireStrings kept)
{
    for (size_t i = json_array_size(words); i-- > 0;)
        if (!wire_strings_contain(kept, json_string_value(json_array_get(words, i))))
            (void)json_array_remove(words, i);
}

/* Fills two arrays with the exclusions that leave the backup whole: all of a job's own, and
 * otherwise those that each of the guest's jobs has too. */
static void find_usual_exclusions(const TaskStart *start, const json_t *jobs, json_t *disks,
                                  json_t *paths)
{
    const BackupRunParams params = backup_run_params(start->params);
    const gboolean is_of_job = is_started_by_job(start) || params.site;
    if (!is_of_job && json_array_size(jobs) == 0)
        return;

    STRINGS_EACH (disk, params.exclude_disks)
        wire_array_add(disks, disk);
    STRINGS_EACH (pattern, params.exclude_paths)
        wire_array_add(paths, pattern);
    if (is_of_job)
        return;

    WIRE_EACH (backup_job_item, job, jobs) {
        const BackupAllParams usual = backup_all_params(job.params);
        keep_only(disks, usual.exclude_disks);
        keep_only(paths, usual.exclude_paths);
    }
}

static gboolean add_backup_task_params(TaskStart *start, GError **error)
{
    if (!guest_check_driver_responds(guest_of_task(start), error))
        return FALSE;

    g_autoptr(json_t) jobs = list_jobs_of_guest(start);
    if (!is_started_by_job(start))
        backup_usual_place_apply(start->agent, jobs, start->params);
    if (!backup_site_prepare_run(start, error))
        return FALSE;

    g_autofree char *identity =
        guest_identity_dup_for_backup(start->agent->guests, guest_of_task(start)->number);
    g_autoptr(json_t) document = guest_gather_facts(start->agent, guest_of_task(start));
    const char *pool = wire_get_string(document, "pool", "");
    g_autofree char *pool_identity = resource_pool_read_uuid(start->agent->store, pool);
    g_autoptr(json_t) quota = start->request->caller->role < WIRE_ROLE_OPERATOR
                                  ? resource_pool_read_quota(start->agent->store, pool)
                                  : NULL;

    g_autoptr(json_t) usual_disks = json_array(), usual_paths = json_array();
    find_usual_exclusions(start, jobs, usual_disks, usual_paths);

    const RunExtras extras = {.document = document,
                              .identity = identity,
                              .pool_identity = pool_identity,
                              .quota = quota,
                              .usual_disks = wire_strings_from_json(usual_disks),
                              .usual_paths = wire_strings_from_json(usual_paths)};
    (void)json_object_update_new(start->params, run_extras_json(&extras));
    (void)json_object_update_new(start->params,
                                 backup_claims_read(start->agent, start->object));
    return TRUE;
}

/* Takes no lock, so the guest may be stopped or rebooted while the task waits. */
static gboolean check_fs_thaw_request(TaskStart *start, GError **error)
{
    const Guest *guest =
        guest_table_resolve(start->agent->guests, backup_thaw_params(start->params).of, error);
    if (!guest)
        return FALSE;
    if (!guest->driver->saver->thaw)
        return wire_fail_field(error, WIRE_ERROR_PARAMS, "of", "%s has no guest agent",
                               guest->id);

    (void)json_object_update_new(start->params,
                                 backup_thaw_params_json(&(BackupThawParams){.of = guest->id}));
    task_start_set_object(start, "", guest->summary->name, guest->summary->native);
    return TRUE;
}

static gboolean run_thaw(const TaskRequest *request, const Job *job, json_t **result,
                         GError **error)
{
    const GuestSettings settings = guest_task_settings_read(request->settings);
    const char *guest = backup_thaw_params(request->params).of;
    return guest_driver_for_guest_id(guest)->saver->thaw(&settings, request->native, job,
                                                         error);
}

const TaskKind backup_run_task_kinds[] = {
    {.method = "backup.thaw",
     .lane = TASK_LANE_FREE,
     .check = check_fs_thaw_request,
     .run = run_thaw},
    {.method = "backup.run",
     .history = TASK_HISTORY_BACKUP,
     .lane = TASK_LANE_BULK,
     .lets_power = TRUE,
     .has_dry_run = TRUE,
     .grace = BACKUP_GRACE_SECONDS,
     .check = add_backup_task_params,
     .run = run_backup,
     .recover = clean_up_interrupted_backup},
    {.method = NULL},
};
