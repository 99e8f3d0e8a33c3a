#include "agent/backup/restore.h"

#include "agent/backup/firewall_rules.h"
#include "agent/backup/live/begin.h"
#include "agent/backup/live/holds.h"
#include "agent/backup/live/monitor.h"
#include "agent/backup/live/protection.h"
#include "agent/backup/recovery/mark.h"
#include "agent/backup/recovery/resettle.h"
#include "agent/backup/storage.h"
#include "agent/backup/tasks.h"
#include "agent/guest/create/create.h"
#include "agent/guest/disks/lookup.h"
#include "agent/guest/inventory/documents.h"
#include "agent/guest/inventory/facts.h"
#include "agent/guest/inventory/guests.h"
#include "agent/guest/inventory/pools.h"
#include "agent/guest/inventory/settings.h"
#include "agent/guest/lifecycle/snapshots.h"
#include "agent/guest/rules/protection.h"
#include "agent/guest/rules/tenant.h"
#include "agent/guest/steps/metadata.h"
#include "agent/guest/steps/old_disks.h"
#include "agent/guest/steps/params.h"
#include "agent/guest/steps/provision.h"
#include "agent/guest/steps/start.h"
#include "agent/replication/tasks.h"
#include "agent/storage/owner.h"
#include "agent/store/document.h"
#include "agent/task/agent_call.h"
#include "agent/task/start.h"
#include "backend/base/error.h"
#include "backend/base/text.h"
#include "backend/formats/backup.h"
#include "backend/guest/backup/backup.h"
#include "backend/guest/backup/restore.h"
#include "backend/ha/gate_files.h"
#include "backend/wire/message.h"
#include "backend/wire/params/guest.h"
#include "backend/wire/recovery_plan.h"
#include "backend/wire/struct.h"
#include "backend/wire/values/volume_name.h"

#include <string.h>

/* Fields of a backup's guest metadata that guest.set does not accept. */
#define RESTORED_DOCUMENT(X) X(BOOLEAN, template) X(JSON, firewall) X(JSON, forwards)
WIRE_STRUCT(RestoredDocument, restored_document, RESTORED_DOCUMENT)

/* Parameters that the agent adds to a backup.restore task that creates a new guest. */
#define RESTORE_EXTRAS(X)                                                                      \
    X(STRING, type)                                                                            \
    X(STRING, native) X(STRING, uuid) X(INTEGER, preferred_number) X(JSON, document)
WIRE_STRUCT(RestoreExtras, restore_extras, RESTORE_EXTRAS)

struct BackedUpGuest {
    GuestSpec *spec;
    json_t *facts;
    char *number;        /* the guest's original number */
    GHashTable *numbers; /* guest numbers that have backups in the same namespace */
};

static gboolean parse_guest_kind(const BackupRestoreParams *params, GuestKind *kind,
                                 GError **error)
{
    g_autofree char *group = backup_storage_parse_group(params->backup, error);
    if (!group)
        return FALSE;
    if (!guest_backup_parse_kind(group, kind, error))
        return FALSE;

    const GuestDriver *driver = guest_driver_of(*kind);
    if (driver->volume_format == STORAGE_TREE && params->given.disks)
        return wire_fail_field(
            error, WIRE_ERROR_PARAMS, "disks",
            "a %s is always restored with all its volumes: for the files of one, use 'gantry "
            "backup get BACKUP PATH --to FILE.tar', or restore under another --name",
            driver->noun);
    return TRUE;
}

/* ---- in a worker ---- */

static char *backup_group_namespace(const char *group)
{
    g_autofree char *type = g_path_get_dirname(group);
    return g_path_get_dirname(type);
}

static GHashTable *list_backup_guest_numbers(BackupStore *store, const char *group)
{
    GHashTable *numbers = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
    g_autoptr(GPtrArray) groups = g_ptr_array_new_with_free_func(g_free);
    g_autofree char *space = backup_group_namespace(group);
    (void)store->ops->list_groups(store, groups, NULL);

    PTR_EACH (const char, other, groups) {
        g_autofree char *other_space = backup_group_namespace(other);
        if (g_str_equal(other_space, space))
            g_hash_table_add(numbers, g_path_get_basename(other));
    }
    return numbers;
}

/* A restored guest has a new identity, so only a UUID ties it to its backups. A container that
 * has none takes its old identity as one: see owner.c. */
static void take_identity_as_uuid(GuestSpec *spec, BackupStore *store, const char *group,
                                  const char *name)
{
    if (spec->uuid || guest_driver_of(spec->kind)->volume_format != STORAGE_TREE)
        return;

    g_autoptr(GPtrArray) backups = backup_list(store, group, NULL);
    PTR_EACH (const Backup, backup, backups) {
        const char *identity = backup_info_from_manifest(backup->manifest).identity;
        if (identity && g_str_equal(backup->name, name))
            spec->uuid = guest_spec_strdup(spec, identity);
    }
}

BackedUpGuest *backup_restore_read_guest_config(const json_t *storages,
                                                const BackupRestoreParams *params,
                                                GError **error)
{
    GuestKind kind;
    if (!parse_guest_kind(params, &kind, error))
        return NULL;

    g_autoptr(BackupStore) store =
        backup_storage_open(storages, params->storage, params->backup, error);
    if (!store)
        return NULL;
    g_autoptr(RestoreSource) source =
        backup_storage_open_guest_backup(store, params->backup, NULL, error);
    if (!source)
        return NULL;

    g_autofree char *group = backup_storage_parse_group(params->backup, NULL);
    take_identity_as_uuid(source->spec, store, group, params->backup);

    BackedUpGuest *saved = g_new(BackedUpGuest, 1);
    json_t *facts = guest_restore_dup_source_metadata(source);
    *saved = (BackedUpGuest){g_steal_pointer(&source->spec), facts, g_path_get_basename(group),
                             list_backup_guest_numbers(store, group)};
    return saved;
}

void backed_up_guest_free(gpointer data)
{
    BackedUpGuest *saved = data;
    if (!saved)
        return;

    guest_spec_free(saved->spec);
    json_decref(saved->facts);
    g_hash_table_unref(saved->numbers);
    g_free(saved->number);
    g_free(saved);
}

/* ---- in the agent ---- */

/* A guest number is also taken if firewall rules are stored for a guest not yet created. */
static gboolean is_guest_number_unused(const Agent *agent, guint64 number)
{
    g_autofree char *path =
        g_strdup_printf(GUEST_DOCUMENTS_FOLDER "/%" G_GUINT64_FORMAT, number);
    g_autofree char *metadata = g_strconcat(path, "/gantry", NULL);
    return !store_get(agent->store, path) && !store_get(agent->store, metadata);
}

/* Returns the original number if it is free. Otherwise avoids numbers under which other guests
 * have backups, since those may be restored next. */
static gint64 choose_guest_number(const Agent *agent, const BackedUpGuest *saved)
{
    guint64 number;
    if (g_ascii_string_to_unsigned(saved->number, 10, GUEST_NUMBER_MIN, GUEST_NUMBER_MAX,
                                   &number, NULL) &&
        is_guest_number_unused(agent, number))
        return (gint64)number;

    g_autoptr(GHashTable) reserved = guest_table_reserved_numbers(agent->guests);
    for (number = GUEST_NUMBER_MIN;; number++) {
        g_autofree char *text = g_strdup_printf("%" G_GUINT64_FORMAT, number);
        if (is_guest_number_unused(agent, number) &&
            !g_hash_table_contains(saved->numbers, text) &&
            !g_hash_table_contains(reserved, GINT_TO_POINTER((int)number)))
            return (gint64)number;
    }
}

/* Whether the definition of any guest in the cluster contains text, ignoring case. */
static gboolean any_guest_definition_contains(const Store *store, const char *text)
{
    DOCUMENT_EACH (document, store, GUEST_DOCUMENTS_FOLDER) {
        g_autofree char *definition = g_str_has_suffix(document->path, "/definition")
                                          ? document_dup_content_string(document)
                                          : NULL;
        if (definition && strcasestr(definition, text))
            return TRUE;
    }
    return FALSE;
}

/* Returns the backup's guest.set and guest.template values, to apply once the guest exists. */
static json_t *build_guest_metadata_from_backup(const BackedUpGuest *saved)
{
    g_autoptr(GuestSpec) spec = guest_spec_copy(saved->spec);
    g_auto(GuestTransition) parts = {GUEST_OP_RESTORE, spec, .facts = saved->facts};
    guest_carry_over_or_drop_settings(&parts);

    const GuestSetParams set = guest_set_params(parts.document);
    json_t *document = guest_set_params_json(&set);
    wire_set_boolean(document, "template", spec->is_template);
    return document;
}

/* Returns the new guest's name, which the caller frees. guests: those of the cluster. */
static char *choose_guest_name(const json_t *guests, const GuestSpec *spec,
                               const BackupRestoreParams *options, GError **error)
{
    if (options->hostname && guest_driver_of(spec->kind)->volume_format != STORAGE_TREE)
        return wire_fail_field_null(
            error, WIRE_ERROR_PARAMS, "hostname",
            "only a container can be restored with a different host name");
    if (options->name)
        return g_strdup(options->name);
    if (!wire_array_find(guests, "name", spec->name))
        return g_strdup(spec->name ? spec->name : "");

    /* qmrestore has no name option, so make the name unique with the guest number. */
    g_autofree char *name = g_strconcat(spec->name, RECOVERY_COPY_SUFFIX, NULL);
    if (options->number && wire_array_find(guests, "name", name))
        text_set_printf(&name, "%s-%d", spec->name, (int)options->number);

    if (wire_array_find(guests, "name", name))
        return wire_fail_field_null(
            error, WIRE_ERROR_STATE, "name",
            "the guest names %s and %s are taken: give another with --name, or "
            "replace a guest with --over",
            spec->name, name);
    return g_steal_pointer(&name);
}

void backup_restore_begin(Request *request, const BackedUpGuest *saved)
{
    const Agent *agent = request->agent;
    const GuestSpec *spec = saved->spec;
    const BackupRestoreParams options = backup_restore_params(request->params);
    const gboolean unique = options.unique || !WIRE_OR(options, same_macs, TRUE);
    g_autoptr(json_t) guests = guest_table_list_cluster_guests(agent->guests, NULL),
                      document = build_guest_metadata_from_backup(saved);
    g_autofree char *uuid = g_ascii_strdown(spec->uuid ? spec->uuid : "", -1);
    const gboolean keeps_uuid = !unique && g_uuid_string_is_valid(uuid) &&
                                !wire_array_find(guests, "native", uuid) &&
                                !any_guest_definition_contains(agent->store, uuid);
    gboolean keeps_macs = !unique;
    for (const GuestNicSpec *nic = spec->nics; keeps_macs && nic; nic = nic->next)
        keeps_macs = !nic->mac || !any_guest_definition_contains(agent->store, nic->mac);

    GError *error = NULL;
    g_autofree char *name = choose_guest_name(guests, spec, &options, &error);
    if (!name) {
        request_fail(request, error);
        return;
    }

    const json_t *original = wire_array_find(guests, "name", spec->name);
    g_autofree char *copy = g_strconcat(spec->name, RECOVERY_COPY_SUFFIX, NULL);
    RestoreExtras extras = {.type = guest_kind_name(spec->kind),
                            .preferred_number = choose_guest_number(agent, saved),
                            .document = document};
    /* Keep the UUID if it is free. For a VM it is the native identifier; a container's native
     * identifier is its directory. */
    if (keeps_uuid && guest_driver_of(spec->kind)->volume_format == STORAGE_TREE)
        extras.uuid = uuid;
    else if (keeps_uuid)
        extras.native = uuid;

    json_t *params = backup_restore_params_json(
        &(BackupRestoreParams){.name = name, .same_macs = keeps_macs});
    (void)json_object_update_new(params, restore_extras_json(&extras));
    (void)json_object_update(params, request->params);
    /* Mark the guest as a copy of the original, unless the user has given it another name. */
    if (original && g_str_equal(name, copy))
        guest_metadata_mark_restored_copy(params, wire_get_string(original, "id", ""), copy);
    recovery_mark_plan(agent, params, spec->name);
    guest_create_serve_with_spec(request, params);
}

static gboolean check_restore_over_guest(TaskStart *start, GError **error)
{
    GuestKind kind;
    BackupRestoreParams params = backup_restore_params(start->params);
    const Guest *guest =
        guest_table_resolve(start->agent->guests, WIRE_OR(params, over, ""), error);
    if (!guest)
        return FALSE;
    if (!guest_check_driver_responds(guest, error))
        return FALSE;
    if (!parse_guest_kind(&params, &kind, error))
        return FALSE;

    task_start_set_object(start, guest->id, guest->summary->name, guest->summary->native);
    if (params.name || params.given.number)
        return wire_fail_field(
            error, WIRE_ERROR_PARAMS, "name",
            "a restore over an existing guest keeps that guest's name and number");
    if (kind != guest->summary->kind)
        return wire_fail_field(
            error, WIRE_ERROR_PARAMS, "over",
            "the backup cannot replace %s %s, which is a different kind of guest", guest->id,
            guest->summary->name);
    if (params.live && guest->template)
        return wire_fail_field(
            error, WIRE_ERROR_STATE, "live",
            "%s is a template, which cannot be started: restore it without --live",
            guest->summary->name);
    return guest_check_unprotected(start->agent, guest->id, "can't be restored over", error);
}

static gboolean check_restore_plan_request(TaskStart *start, GError **error)
{
    const BackupRestoreParams params = backup_restore_params(start->params);
    GuestKind kind;
    task_start_set_object(start, "", params.backup, "");
    if (params.over)
        return check_restore_over_guest(start, error);

    if (!parse_guest_kind(&params, &kind, error))
        return FALSE;
    return guest_create_check_plan(start, kind, error);
}

static void on_document_set(const json_t *result, const GError *error, gpointer user)
{
    if (error)
        g_warning("cannot restore a guest's tags, notes or template flag: %s", error->message);
}

/* Applies the saved settings through the public methods: a backup's data needs the same
 * validation as a user's input. */
static void on_restore_ended(Agent *agent, const TaskInfo *info)
{
    const json_t *document = restore_extras(info->params).document;
    const BackupRestoreParams params = backup_restore_params(info->params);
    backup_holds_review(agent, info);
    if (params.live)
        live_restore_monitor_wake();
    if (params.over)
        return;

    guest_create_on_ended(agent, info);
    const GuestSetParams saved = guest_set_params(document);
    const GuestSetParams set = {
        .guest = info->object,
        .tags = saved.tags,
        .notes = saved.notes,
        .description = saved.description,
        .pool = saved.pool && !guest_tenant(info->params).tenant_pool &&
                        resource_pool_check_exists(agent->store, saved.pool, NULL)
                    ? saved.pool
                    : NULL};
    if ((set.tags.count || set.notes || set.description || set.pool) &&
        guest_table_find(agent->guests, info->object))
        request_dispatch_as_caller(agent, info->caller, "guest.set",
                                   guest_set_params_json(&set), on_document_set, NULL);
    if (info->state == TASK_DONE && restored_document(document).template)
        request_dispatch_as_caller(agent, info->caller, "guest.template",
                                   json_pack("{s:s}", "guest", info->object), on_document_set,
                                   NULL);
}

/* ---- in the task's process ---- */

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
        disk->storage = backup_resettle_disk(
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
        job_warn(restore->job,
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
    if (!backup_resettle_guest(request->params, restore, parts, error))
        return FALSE;

    const GuestAdmission admission = {.reason = GUEST_ADMIT_COPY,
                                      .request = request,
                                      .settings = restore->settings,
                                      .before = parts->present,
                                      .after = parts->spec,
                                      .job = restore->job,
                                      .starts = restore->live_disks != NULL,
                                      .plan = restore->plan};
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
static gboolean plan_snapshots(Restore *task, const BackupRestoreParams *params, gboolean plan,
                               GError **error)
{
    const GuestCreation *creation = &task->creation;
    if (params->live)
        return TRUE;

    if (params->over)
        task->snapshots = task_snapshots_list_if_automatic(creation->request);
    if (!task->snapshots && params->over && params->drop_snapshots && !plan)
        return check_no_spared_snapshot(creation->request, error);
    if (!task->snapshots)
        return TRUE;

    if (plan) {
        g_autofree char *count = task_snapshots_count_text(task->snapshots);
        job_warn(creation->job, "the restore %s %s of %s",
                 params->drop_snapshots ? "deletes" : "needs --drop-snapshots, which deletes",
                 count, creation->request->name);
        return TRUE;
    }

    if (!params->drop_snapshots)
        return task_snapshots_fail_in_the_way(creation->request, task->snapshots, "a restore",
                                              error);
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
    return json_sprintf("%s is restored as %s %s; it is not started", params->backup,
                        request->object, request->name);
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
    if (!live_restore_commit(request, restore->journal, job, error))
        return FALSE;

    if (!restore->plan && !guest_old_disks_delete(request, restore->journal, job, error))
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

    backup_restore_port_forwards(request, restore, restored_document(task->document).forwards);
    if (restore->plan) {
        guest_volumes_warn_of_shortages(&task->creation.volumes);
        *result = json_pack("{s:O,s:O}", "changes", task->changes, "remarks", remarks);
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

static gboolean restore_guest(const TaskRequest *request, gboolean plan, const Job *job,
                              json_t **result, GError **error)
{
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
    if (!guest_creation_begin(&task.creation, request, job, error))
        return FALSE;

    backup_warn_if_of_predecessor(request, job);
    if (!plan_snapshots(&task, &params, plan, error))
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
                                  .old_settings = params.old_settings,
                                  .returns = params.over && params.site_guest,
                                  .plan = plan,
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
    return restore_and_report(&restore, job, result, error);
}

static gboolean run_restore(const TaskRequest *request, const Job *job, json_t **result,
                            GError **error)
{
    recovery_mark_write(request, job);
    if (!restore_guest(request, FALSE, job, result, error))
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

G_DEFINE_AUTOPTR_CLEANUP_FUNC(BackedUpGuest, backed_up_guest_free)

static gboolean run_restore_as_dry_run(const TaskRequest *request, const Job *job,
                                       json_t **result, GError **error)
{
    const BackupRestoreParams params = backup_restore_params(request->params);
    if (params.over)
        return restore_guest(request, TRUE, job, result, error);

    g_autoptr(BackedUpGuest) saved =
        backup_restore_read_guest_config(backup_task_storages(request), &params, error);
    if (!saved)
        return FALSE;

    /* As root, since a name is also taken by a guest that the user cannot see. */
    g_autoptr(json_t) cluster =
        agent_call_local(wire_get_string(request->settings, "socket", ""), "cluster.guests",
                         json_object(), error);
    if (!cluster)
        return FALSE;

    g_autofree char *name =
        choose_guest_name(json_object_get(cluster, "guests"), saved->spec, &params, error);
    if (!name)
        return FALSE;

    g_auto(PlannedGuest) planned = {0};
    if (!planned_guest_init(&planned, request, saved->spec->kind, name, error))
        return FALSE;
    return restore_guest(&planned.request, TRUE, job, result, error);
}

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

static gboolean clean_up_interrupted_restore(const TaskRequest *request, const json_t *note,
                                             const Job *job, char **outcome, GError **error)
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

const TaskKind backup_restore_task_kinds[] = {
    {.method = "backup.restore",
     .redefines = TRUE,
     .lane = TASK_LANE_BULK,
     .check = check_restore_over_guest,
     .list_locks = guest_list_name_and_volumes_to_lock,
     .run = run_restore,
     .recover = clean_up_interrupted_restore,
     .holds = TRUE,
     .changed = backup_holds_add_task,
     .ended = on_restore_ended},
    {.method = "backup.restore_plan",
     .lane = TASK_LANE_PATIENT,
     .plans = TRUE,
     .check = check_restore_plan_request,
     .run = run_restore_as_dry_run},
    {.method = "backup.restore_all",
     .lane = TASK_LANE_FREE,
     .check = backup_task_check_storage,
     .run = backup_restore_all_run},
    {.method = NULL},
};
