/* What the task backup.restore does in its process, also as a dry run, and its recovery. */
#include "agent/backup/live/begin.h"
#include "agent/backup/live/protection.h"
#include "agent/backup/recovery/mark.h"
#include "agent/backup/recovery/remap.h"
#include "agent/backup/recovery/trust.h"
#include "agent/backup/recovery/untrusted.h"
#include "agent/backup/restore/firewall_rules.h"
#include "agent/backup/restore/private.h"
#include "agent/backup/storage.h"
#include "agent/backup/tasks.h"
#include "agent/guest/create/create.h"
#include "agent/guest/disks/lookup.h"
#include "agent/guest/inventory/facts.h"
#include "agent/guest/inventory/settings.h"
#include "agent/guest/lifecycle/snapshots.h"
#include "agent/guest/rules/copies.h"
#include "agent/guest/rules/tenant.h"
#include "agent/guest/steps/old_disks.h"
#include "agent/guest/steps/params.h"
#include "agent/guest/steps/provision.h"
#include "agent/guest/steps/start.h"
#include "agent/replication/tasks.h"
#include "agent/storage/owner.h"
#include "agent/task/agent_call.h"
#include "backend/base/error.h"
#include "backend/formats/backup.h"
#include "backend/guest/backup/restore.h"
#include "backend/ha/gate_files.h"
#include "backend/storage/filesystem/layer.h"
#include "backend/wire/message.h"
#include "backend/wire/params/guest.h"
#include "backend/wire/values/volume_name.h"

typedef struct {
    GuestCreation creation;
    json_t *snapshots;          /* the automatic ones of the replaced guest, to drop; or NULL */
    json_t *changes, *document; /* copied from the GuestTransition */
    gboolean keeps_seed;        /* the guest keeps its current cloud-init seed */
} Restore;

static void restore_task_clear(Restore *task)
{
    guest_creation_clear(&task->creation);
    json_decref(task->changes);
    json_decref(task->snapshots);
    json_decref(task->document);
}
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(Restore, restore_task_clear)

/* A disk of the node gets one too, if the backup has its data. */
static gboolean gets_volume(const GuestRestore *restore, const GuestDiskSpec *disk)
{
    return disk->own || guest_restore_includes_disk(
                            restore, guest_spec_disk(restore->source->spec, disk->name));
}

/* Uses the default storage if the planned one is gone, or no longer takes such disks. */
static void choose_storage(const GuestRestore *restore, const GuestSpec *present,
                           GuestDiskSpec *disk)
{
    const Restore *task = restore->user;
    const BackupRestoreParams params = backup_restore_params(task->creation.request->params);
    const char *to = params.to;
    g_autoptr(GError) failure = NULL;
    StorageConfig config;

    if (!guest_spec_disk(present, disk->name))
        disk->storage = backup_remap_storage(
            params.storages, params.site_guest ? restore->source->facts : NULL, disk);

    /* The copy of a node's disk goes to the default storage, unless that could end a failover.
     */
    if (disk->passthrough && disk->storage && !ha_guest_list_has(restore->native))
        disk->storage = NULL;

    if (!to && disk->storage &&
        !guest_volumes_find_storage(restore->settings->storages, disk->storage,
                                    disk->path ? STORAGE_ROOTDIR : STORAGE_IMAGES, &config,
                                    &failure))
        job_warn(restore->job, "disk %s is restored to the default storage: %s", disk->name,
                 failure->message);

    if (to || failure)
        disk->storage = to;
}

static gboolean create_volume(const GuestRestore *restore, const GuestDiskSpec *disk,
                              VolumeSpec volume, VolumeLocator *address, GError **error)
{
    GuestCreation *creation = &((Restore *)restore->user)->creation;
    const GuestSpec *spec = restore->source->spec;
    creation->volumes.in_folder =
        volume_name_get_vmid_from_dir(disk->source) || (spec && spec->disks_in_folder);
    const char *to = disk->storage;
    volume.format = guest_choose_disk_format(creation->volumes.catalog, to, volume.format);

    /* A volume that has a size in the backup gets it once it is filled. */
    if (volume.format == STORAGE_TREE && guest_tenant_needs_size_limit(creation->request)) {
        volume.image = TRUE;
        if (!guest_spec_disk(spec, disk->name)->size)
            volume.size = ext4_layer_choose_volume_size(volume.capacity, 0);
    }

    g_autoptr(GError) failure = NULL;
    if (guest_volumes_create(&creation->volumes, to, disk->seed ? "cloudinit" : "disk", volume,
                             NULL, address, &failure))
        return TRUE;

    const gboolean could_discard = restore->over && !restore->discards && !restore->salvage;
    if (could_discard && wire_error_code(failure) == WIRE_ERROR_LIMIT)
        return wire_fail_field(error, WIRE_ERROR_LIMIT, "replace_disks",
                               "%s. The old disks are kept, and count too: --replace-disks "
                               "deletes them after the restore",
                               failure->message);
    return wire_pass(error, &failure);
}

/* Proxmox VE's backups have the cloud-init settings, but not the seed. The restored disks
 * matter more than the seed, so a failure leaves its drive empty. */
static gboolean rebuild_cloud_init_seed(const GuestRestore *restore, GuestSpec *spec,
                                        GError **error)
{
    Restore *task = restore->user;
    GuestDiskSpec *seed = guest_spec_find_cloud_init_disk(spec);
    g_autoptr(GError) failure = NULL;
    if (!seed || task->keeps_seed)
        return TRUE;

    spec->identity = restore->native;
    guest_spec_set_disk_source(spec, seed, NULL);
    seed->volume = NULL;
    if (!guest_provision_volume(&task->creation, spec, seed, NULL, &failure))
        job_fall_short(
            restore->job,
            "cannot write the cloud-init seed: %s. 'gantry guest set' writes a new one "
            "when you change the address or user",
            failure->message);
    return job_may_continue(restore->job, error);
}

static gboolean claim_disk_quota(const GuestRestore *restore, guint64 bytes, GError **error)
{
    Restore *task = restore->user;

    return guest_volumes_admit_size(&task->creation.volumes, NULL, bytes, error);
}

/* Runs the admission checks. A new guest also gets its firewall rules, before it exists. */
static gboolean run_guest_admission_checks(const GuestRestore *restore,
                                           const GuestTransition *parts, GError **error)
{
    Restore *task = restore->user;
    const TaskRequest *request = task->creation.request;
    const GuestAdmission admission = {.reason = GUEST_ADMIT_COPY,
                                      .request = request,
                                      .settings = restore->settings,
                                      .before = parts->present,
                                      .after = parts->spec,
                                      .job = restore->job,
                                      .starts = restore->live_disks != NULL,
                                      .plan = restore->plan};
    if (!guest_copies_protect_binds(&admission, parts, error))
        return FALSE;

    g_autoptr(json_t) plan =
        guest_plan_log_warnings(guest_describe_hardware_changes(parts), restore->job);
    task->changes = json_incref(json_object_get(plan, "changes"));
    task->document = json_incref(parts->document);
    task->keeps_seed =
        g_ptr_array_find(parts->kept_disks, guest_spec_find_cloud_init_disk(parts->spec), NULL);
    json_array_extend(restore->remarks, parts->remarks);

    for (GuestDiskSpec *disk = parts->spec->disks; disk; disk = disk->next)
        if (gets_volume(restore, disk) && !g_ptr_array_find(parts->kept_disks, disk, NULL))
            choose_storage(restore, parts->present, disk);
    if (!backup_remap_apply(request->params, parts, error))
        return FALSE;
    if (!backup_untrusted_restrict_site_guest(request->params, restore, parts->spec, error))
        return FALSE;

    g_autoptr(GError) refusal = NULL;
    if (!guest_check_admission_rules(&admission, &refusal)) {
        if (!admission.starts || wire_error_code(refusal) != WIRE_ERROR_STATE)
            return wire_pass(error, &refusal);

        /* Its remedy would be for a guest that does not exist yet. */
        return wire_fail_field(error, WIRE_ERROR_STATE, "live",
                               "%s. Nothing was restored: to change the VM before it starts, "
                               "restore it without --live",
                               refusal->message);
    }

    if (restore->discards &&
        !guest_old_disks_plan(&task->creation.volumes, restore, parts, error))
        return FALSE;

    if (restore->over && !restore->plan &&
        !replica_task_check_lost_disks(request, TRUE, restore->job, error))
        return FALSE;
    if (restore->over && restore->live_disks)
        return live_restore_prepare_replacement(request, restore, parts, error);
    if (restore->over || restore->plan)
        return TRUE;
    return backup_restore_firewall_rules(request, restore->source, restore->job, error);
}

/* Stores the restored metadata of a guest that was restored in place. */
static gboolean restore_guest_metadata(const GuestRestore *restore, GError **error)
{
    const Restore *task = restore->user;
    const TaskRequest *request = task->creation.request;
    GuestSetParams set = guest_set_params(task->document);
    if (!restored_document(task->document).firewall)
        backup_warn_if_no_firewall_rules(request, restore->source, restore->job);
    else if (!backup_restore_firewall_rules(request, restore->source, restore->job, error))
        return FALSE;

    if (!set.given.tags && !set.notes && !set.description)
        return TRUE;
    set.guest = request->object;
    g_autoptr(json_t) done =
        task_call_agent(request, "guest.set", guest_set_params_json(&set), error);
    return done != NULL;
}

static gboolean convert_container_privilege(const GuestRestore *restore, gboolean unprivileged,
                                            GError **error)
{
    const GuestSpec *spec = restore->source->spec;
    const GuestRestorer *restorer = guest_driver_of(spec->kind)->saver->restorer;
    if (!restorer->convert)
        return wire_fail_field(error, WIRE_ERROR_PARAMS, "unprivileged",
                               "only a container can be privileged or unprivileged");
    if (spec->unprivileged == unprivileged)
        return TRUE;

    if (spec->definition && !backup_source_is_single_archive(restore->source))
        return wire_fail_field(error, WIRE_ERROR_STATE, "unprivileged",
                               "a backup made by Gantry 0.1.0 cannot be converted between "
                               "privileged and unprivileged: restore it as it is, and convert "
                               "a new backup of the restored container");
    return restorer->convert(restore, unprivileged, error);
}

/* The driver would refuse too, but cannot say why --drop-snapshots has not helped. */
static gboolean check_no_spared_snapshot(const TaskRequest *request, GError **error)
{
    g_autoptr(json_t) snapshots = task_snapshots_list(request, NULL);

    WIRE_EACH (snapshot_item, item, snapshots) {
        if (item.job && !item.protected)
            continue;

        return wire_fail(error, WIRE_ERROR_STATE,
                         "%s has snapshots that --drop-snapshots spares: %s %s. Delete it "
                         "first, or restore the backup as a new guest",
                         request->name, item.name,
                         item.protected ? "is protected" : "was not taken by a job");
    }
    return TRUE;
}

/* The driver refuses to replace a guest that has other snapshots than automatic ones. A live
 * restore keeps them all, since it has not read the backup yet. */
static gboolean plan_snapshots(Restore *task, const BackupRestoreParams *params, GError **error)
{
    const GuestCreation *creation = &task->creation;
    if (params->live)
        return TRUE;

    if (params->over)
        task->snapshots = task_snapshots_list_if_automatic(creation->request);
    if (!task->snapshots && params->over && params->drop_snapshots)
        return check_no_spared_snapshot(creation->request, error);
    if (!task->snapshots)
        return TRUE;

    if (!params->drop_snapshots)
        return task_snapshots_fail_in_the_way(creation->request, task->snapshots, "a restore",
                                              error);

    g_autofree char *count = task_snapshots_count_text(task->snapshots);
    job_plan_loss(creation->job, "%s of %s", count, creation->request->name);
    return TRUE;
}

/* Sets *as_if_off if a dry run goes on although the guest to replace runs. A paused guest
 * cannot shut down, so its driver refuses it. */
static gboolean require_guest_off(const GuestCreation *creation, gboolean *as_if_off,
                                  GError **error)
{
    const TaskRequest *request = creation->request;
    GuestPresence here = {0};
    if (!creation->driver->mover->probe_presence(&creation->settings, request->native, &here,
                                                 error))
        return FALSE;
    if (!here.active || here.paused)
        return TRUE;

    if (!job_require_shutdown(creation->job, NULL, error, "%s %s is not off", request->object,
                              request->name))
        return FALSE;

    *as_if_off = TRUE;
    return TRUE;
}

static gboolean drop_snapshots(const GuestRestore *restore, GError **error)
{
    const Restore *task = restore->user;
    return task_snapshots_drop(task->creation.request, task->snapshots, restore->job, error);
}

/* Only a record tells a later migration or deletion of a volume whose storage is away. */
static void record_replaced_volumes(const GuestCreation *task, const GuestSpec *before)
{
    if (!before)
        return;

    const TaskRequest *request = task->request;
    g_autoptr(GuestSpec) now =
        task->driver->get_spec(&task->settings, request->native, TRUE, NULL);
    if (!now)
        return;

    for (const GuestDiskSpec *disk = before->disks; disk; disk = disk->next) {
        if (!disk->own || !disk->source || guest_find_disk_with_same_volume(now, disk))
            continue;

        g_autofree char *volume =
            guest_volumes_id_for_path(task->volumes.catalog, disk->source);
        if (guest_old_disks_include(task->volumes.note, volume))
            continue;
        if (volume_is_owned_by(task->volumes.catalog, volume, request->object))
            (void)guest_volume_assign_owner(request, volume, NULL, task->job);
    }
}

static json_t *describe_outcome(const TaskRequest *request, const BackupRestoreParams *params)
{
    if (params->live)
        return json_sprintf("%s %s starts from %s; a second task copies its disks meanwhile",
                            request->object, request->name, params->backup);

    /* The action that has shut the guest down starts it again. */
    if (params->over && consent_is_explicit(request->caller->consent, WIRE_REASON_DOWNTIME))
        return json_sprintf("%s is restored as %s %s", params->backup, request->object,
                            request->name);
    return json_sprintf("%s is restored as %s %s; it is not started", params->backup,
                        request->object, request->name);
}

static json_t *describe_plan(const GuestRestore *restore, const Job *job)
{
    const Restore *task = restore->user;
    const char *backup = backup_restore_params(task->creation.request->params).backup;
    const char *part = restore->disks.count ? "the selected disks of " : "";

    if (restore->over)
        job_plan_step(job, "%s%s would be restored over %s%s", part, backup, restore->name,
                      json_array_size(task->changes) ? ""
                                                     : "; no hardware setting would change");
    else
        job_plan_step(job, "%s%s would be restored as a new guest, %s", part, backup,
                      restore->name);
    if (restore->discards)
        job_plan_loss(job, "the present disks of %s that the backup replaces", restore->name);

    guest_volumes_warn_of_shortages(&task->creation.volumes);
    return json_pack("{s:O,s:O}", "changes", task->changes, "remarks", restore->remarks);
}

static gboolean write_restored_guest(const GuestRestore *restore, const Job *job,
                                     GError **error)
{
    const Restore *task = restore->user;
    const TaskRequest *request = task->creation.request;
    g_autoptr(GuestSpec) before = NULL;
    if (restore->over && !restore->plan)
        before =
            task->creation.driver->get_spec(restore->settings, request->native, TRUE, NULL);

    if (!guest_restore(restore, error))
        return FALSE;
    if (restore->plan)
        return TRUE;

    if (!live_restore_commit(request, restore->journal, job, error))
        return FALSE;

    if (!guest_old_disks_delete(request, restore->journal, job, error))
        return FALSE;

    /* The journal stays until the task's result is stored: only its recovery tells a waiting
     * sequence that a killed restore has created the guest. */
    record_replaced_volumes(&task->creation, before);
    return TRUE;
}

static gboolean restore_and_report(const GuestRestore *restore, const Job *job, json_t **result,
                                   GError **error)
{
    Restore *task = restore->user;
    const TaskRequest *request = task->creation.request;
    json_t *remarks = restore->remarks;
    gboolean has_macs = FALSE;
    for (const GuestNicSpec *nic = restore->source->spec->nics; nic; nic = nic->next)
        has_macs |= nic->mac != NULL;

    if (!write_restored_guest(restore, job, error))
        return FALSE;

    g_autoptr(GError) failure = NULL;
    if (restore_extras(request->params).onboot && !restore->plan &&
        !guest_creation_set_autostart(&task->creation, TRUE, &failure))
        job_fall_short(job, "it does not start with the node: %s", failure->message);

    backup_restore_port_forwards(request, restore, restored_document(task->document).forwards);
    if (restore->plan) {
        *result = describe_plan(restore, job);
        return TRUE;
    }

    if (restore->over && !guest_restore_is_partial(restore) &&
        !restore_guest_metadata(restore, error)) {
        (void)job_save_journal(job, NULL, NULL); /* there is nothing to undo */
        return wire_fail_prefix(error, "%s is restored, but ", request->name);
    }

    if (!restore->over && has_macs)
        wire_array_add(remarks, restore->same_macs ? "it has the MAC addresses of the original"
                                                   : "it has new MAC addresses");
    JSON_EACH (remark, remarks)
        job_log(job, "%s", json_string_value(remark));
    *result = json_pack("{s:s,s:s,s:O*}", "guest", request->object, "name", request->name,
                        "remarks", remarks);
    return TRUE;
}

static gboolean check_privileges(const TaskRequest *request, const BackupStore *store,
                                 const GuestRestore *restore, GError **error)
{
    /* The guest keeps its definition if only some of its disks are restored. */
    if (restore->trusted || guest_restore_is_partial(restore))
        return TRUE;

    /* Proxmox VE restores a privileged container, and its clients cannot say `trust`. */
    const gboolean allows_root = backup_restore_params(request->params).given.unprivileged ||
                                 job_get_consent(restore->job).is_presumed;
    return backup_trust_check_privileges(request, store, restore->source, allows_root, error);
}

static gboolean restore_guest(const TaskRequest *request, const Job *job, json_t **result,
                              GError **error)
{
    const gboolean plan = job_is_dry_run(job);
    g_auto(Restore) task = {0};
    BackupRestoreParams params = backup_restore_params(request->params);
    JobLimit limit;
    const Job limited = job_copy_with_rate_limit(job, (guint64)params.bandwidth << 20, &limit);

    g_autoptr(BackupStore) store = backup_storage_open(backup_task_storages(request),
                                                       params.storage, params.backup, error);
    if (!store)
        return FALSE;
    g_autoptr(RestoreSource) source =
        backup_storage_open_guest_backup(store, params.backup, job, error);
    if (!source)
        return FALSE;
    if (!params.trust &&
        !backup_trust_check_signature(store, params.backup, source->is_signed, error))
        return FALSE;
    if (!guest_creation_begin(&task.creation, request, job, error))
        return FALSE;

    backup_warn_if_of_predecessor(request, job);
    if (!plan_snapshots(&task, &params, error))
        return FALSE;

    gboolean as_if_off = FALSE;
    if (params.over && !require_guest_off(&task.creation, &as_if_off, error))
        return FALSE;

    task.creation.volumes.plan = plan;
    json_t *live_disks = NULL;
    if (params.live) {
        live_disks =
            live_restore_prepare(request, store, source, task.creation.volumes.note, error);
        if (!live_disks)
            return FALSE;
    }

    g_autoptr(json_t) remarks = json_array();
    if (!plan)
        json_array_append_new(remarks, describe_outcome(request, &params));

    const GuestDiskSpec *seed = guest_spec_find_cloud_init_disk(source->spec);
    const gboolean lacks_seed =
        seed && !restore_source_get_disk_file_name(source, seed) && !params.disks.count;
    const GuestRestore restore = {.settings = &task.creation.settings,
                                  .source = source,
                                  .native = request->native,
                                  .name = request->name,
                                  .uuid = restore_extras(request->params).uuid,
                                  .hostname = params.hostname,
                                  .over = params.over != NULL,
                                  .disks = params.disks,
                                  .same_macs = params.same_macs,
                                  .replaces = restore_extras(request->params).replaces,
                                  .old_settings = params.old_settings,
                                  .returns = params.over && params.site_guest,
                                  .plan = plan,
                                  .as_if_off = as_if_off,
                                  .trusted = params.trust,
                                  .salvage = params.salvage,
                                  .discards = params.replace_disks,
                                  .make = create_volume,
                                  .claim = claim_disk_quota,
                                  .drop_snapshots = task.snapshots ? drop_snapshots : NULL,
                                  .admit = run_guest_admission_checks,
                                  .complete = lacks_seed ? rebuild_cloud_init_seed : NULL,
                                  .user = &task,
                                  .journal = task.creation.volumes.note,
                                  .live_disks = live_disks,
                                  .remarks = remarks,
                                  .job = &limited};

    if (params.given.unprivileged &&
        !convert_container_privilege(&restore, params.unprivileged, error))
        return FALSE;
    if (!check_privileges(request, store, &restore, error))
        return FALSE;
    return restore_and_report(&restore, job, result, error);
}

gboolean backup_restore_run(const TaskRequest *request, const Job *job, json_t **result,
                            GError **error)
{
    if (job_is_dry_run(job))
        return restore_guest(request, job, result, error);

    recovery_mark_write(request, job);
    if (!restore_guest(request, job, result, error))
        return FALSE;

    recovery_mark_confirm(request, job, *result);
    if (!backup_restore_params(request->params).live)
        return TRUE;

    /* A start that fails must not begin the restore's recovery. */
    if (!job_save_journal(job, NULL, error))
        return FALSE;

    const GuestSettings settings = guest_task_settings_read(request->settings);
    if (!guest_start(request, &settings, job, error))
        return wire_fail_prefix(error, "the restore goes on, and 'gantry alarm ls' shows its "
                                       "state, but you must start the VM yourself: ");

    live_restore_warn_if_unprotected(request, job);
    return TRUE;
}

/* ---- after a kill ---- */

/* Sets *used if the task's guest refers to one of the volumes that the restore created. */
static gboolean find_restored_volume_in_use(const TaskRequest *request, const json_t *note,
                                            gboolean *used, GError **error)
{
    JSON_EACH (entry, json_object_get(note, "volumes")) {
        StorageConfig config;
        g_auto(VolumeLocator) address = {0};
        g_autoptr(GError) user = NULL;
        const StorageDriver *driver =
            storage_config_find(json_object_get(request->settings, "storages"),
                                wire_get_string(entry, "storage", ""), &config, NULL);
        if (!driver ||
            !driver->locate(&config, wire_get_string(entry, "volume", ""), &address, NULL) ||
            guest_volumes_require_unused(request, &address, &user))
            continue;

        if (!g_error_matches(user, WIRE_ERROR, WIRE_ERROR_BUSY))
            return wire_pass(error, &user);
        *used |= guest_volumes_check_unused_by_others(request, &address, NULL);
    }
    return TRUE;
}

static char *describe_interrupted_restore(const TaskRequest *request, const json_t *note,
                                          gboolean used)
{
    const gboolean written = json_is_true(json_object_get(note, "written"));
    if (written && (used || !json_array_size(json_object_get(note, "volumes"))))
        return g_strdup_printf(used ? "the restore of %s was completed, but check its tags, "
                                      "notes, firewall rules and port forwards"
                                    : "the restore had no disks to write: check whether %s has "
                                      "the settings of the backup",
                               request->name);
    /* A new volume can get the name of a disk that the guest has lost. */
    if (used)
        return g_strdup_printf("%s has a disk that may be only partly restored: restore it "
                               "again before you start it",
                               request->name);
    return backup_restore_params(request->params).over
               ? g_strdup_printf("the restore was undone, and %s is unchanged", request->name)
               : g_strdup("the restore was undone, and no guest was created");
}

gboolean backup_restore_recover(const TaskRequest *request, const json_t *note, const Job *job,
                                char **outcome, GError **error)
{
    g_auto(GuestCreation) creation = {0};
    if (!guest_creation_resume(&creation, request, job, error))
        return FALSE;
    const GuestRestorer *restorer = creation.driver->saver->restorer;
    if (restorer->recover && !restorer->recover(&creation.settings, note, job, error))
        return FALSE;

    gboolean continues = FALSE;
    if (!live_restore_recover(request, note, job, &continues, error))
        return FALSE;
    if (continues) {
        *outcome = g_strdup_printf("the live restore of %s goes on: check its tags, notes and "
                                   "firewall rules, and start it",
                                   request->name);
        return TRUE;
    }

    gboolean used = FALSE;
    if (!find_restored_volume_in_use(request, note, &used, error))
        return FALSE;
    if (!guest_volumes_delete_journal_listed(request, note, job, error))
        return FALSE;

    const gboolean is_complete = used && wire_get_boolean(note, "written", FALSE);
    if (is_complete && !guest_old_disks_delete(request, note, job, error))
        return FALSE;

    *outcome = describe_interrupted_restore(request, note, used);
    return TRUE;
}
