/* guest.clone: volumes are copied, then the driver copies the definition. See create.h.
 *
 * A running guest is cloned from a temporary snapshot, or through QEMU if it is a VM that
 * cannot have snapshots. Both are steps with their own journal, nested in the task's
 * journal. A container that cannot have a snapshot while it runs must be shut down. */
#include "agent/guest/rules/restoring.h"
#include "agent/guest/steps/creation.h"

#include "agent/guest/create/create.h"
#include "agent/guest/disks/lookup.h"
#include "agent/guest/disks/sizes.h"
#include "agent/guest/inventory/facts.h"
#include "agent/guest/rules/copies.h"
#include "agent/guest/rules/tenant.h"
#include "agent/guest/steps/params.h"
#include "agent/guest/steps/provision.h"
#include "agent/guest/steps/vnets.h"
#include "agent/store/sites.h"
#include "agent/task/agent_call.h"
#include "backend/base/error.h"
#include "backend/base/error_reason.h"
#include "backend/guest/backup/backup.h"
#include "backend/guest/backup/restore.h"
#include "backend/guest/disks.h"
#include "backend/guest/migration/replicator.h"
#include "backend/guest/spec/addresses.h"
#include "backend/guest/spec/fields.h"
#include "backend/guest/spec/remembered.h"
#include "backend/storage/handle.h"
#include "backend/storage/snapshot.h"
#include "backend/wire/message.h"
#include "backend/wire/params/firewall.h"
#include "backend/wire/params/guest.h"
#include "backend/wire/values/ip/net_address.h"

#include <string.h>
#include <sys/stat.h>

/* Parameters that the agent adds. source: the source guest's native identifier. live: the
 * source is running and its current state is cloned. facts: its settings outside its definition
 * (guest/inventory/facts.h). firewall: replaces facts in a task queued by release 0.2.0. */
#define CLONE_TASK(X) X(STRING, source) X(BOOLEAN, live) X(JSON, facts) X(STRING, firewall)
WIRE_STRUCT(CloneTask, clone_task, CLONE_TASK)

/* Journal fields besides the volumes. snapshot: the temporary snapshot. step: the nested
 * journal of the snapshot's creation or deletion or, without a snapshot, of reading the disks
 * through QEMU. */
#define JOURNAL(X) X(STRING, snapshot) X(BOOLEAN, deleting) X(JSON, step)
WIRE_STRUCT(Journal, journal_from, JOURNAL)

typedef struct {
    GuestCreation creation;
    GuestCloneParams params;
    const char *source;
    const char *snapshot; /* the snapshot being read; or NULL */
    Job step;             /* for driver actions; journals under "step" in the task's journal */
    json_t *facts, *plan;
} Clone;

void guest_clone_list_locks(const TaskInfo *info, GPtrArray *objects)
{
    g_ptr_array_add(objects, g_strdup(guest_clone_params(info->params).guest));
    guest_list_name_and_volumes_to_lock(info, objects);
}

const char *guest_clone_source_needing_lock(const TaskInfo *info)
{
    return clone_task(info->params).live ? NULL : guest_clone_params(info->params).guest;
}

/* ---- steps ---- */

static gboolean journal_clone_step(const json_t *note, gpointer user, GError **error)
{
    const GuestCreation *creation = user;
    json_object_set_new(creation->volumes.note, "step",
                        note ? json_deep_copy(note) : json_null());
    return job_save_journal(creation->job, creation->volumes.note, error);
}

static gboolean begin_clone_task(Clone *clone, const TaskRequest *request, const Job *job,
                                 GError **error)
{
    static const JobEvents events = {.save_journal = journal_clone_step};
    const CloneTask task = clone_task(request->params);
    clone->params = guest_clone_params(request->params);
    clone->source = WIRE_OR(task, source, "");
    clone->step = (Job){&events, &clone->creation, .parent = job};
    return guest_creation_begin(&clone->creation, request, job, error);
}

static void clone_clear(Clone *clone)
{
    guest_creation_clear(&clone->creation);
    json_decref(clone->facts);
    json_decref(clone->plan);
}
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(Clone, clone_clear)

/* Runs an action on the source guest. Takes ownership of params. */
static gboolean act_on_source(Clone *clone, GuestAction which, json_t *params, GError **error)
{
    g_autoptr(json_t) given = params, unused = NULL;
    return clone->creation.driver->run_action(&clone->creation.settings, clone->source, which,
                                              given, &clone->step, &unused, error);
}

static gboolean delete_snapshot(Clone *clone, const char *name, GError **error)
{
    g_autoptr(GError) failure = NULL;
    wire_set_boolean(clone->creation.volumes.note, "deleting", TRUE);
    if (act_on_source(
            clone, GUEST_ACTION_SNAPSHOT_DELETE,
            guest_snapshot_delete_params_json(&(GuestSnapshotDeleteParams){.snapshot = name}),
            &failure) ||
        wire_error_code(failure) == WIRE_ERROR_NOT_FOUND)
        return TRUE;
    return wire_fail(error, wire_error_code(failure),
                     "the source guest %s keeps the temporary snapshot '%s': %s",
                     clone->params.guest, name, failure->message);
}

/* ---- creating the clone ---- */

/* Returns a static address that the clone has from its original, or NULL. */
static const char *set_clone_ip_addresses(const GuestCloneParams *params, GuestSpec *spec)
{
    const char *kept = NULL;
    for (GuestNicSpec *nic = spec->nics; nic; nic = nic->next) {
        if (nic->index == 0 && params->address6)
            nic->address6 = params->address6;
        else if (guest_nic_ip(nic, GUEST_IPV6).address)
            kept = nic->address6;

        if (nic->index == 0 && params->address)
            nic->address = params->address;
        else if (guest_nic_ip(nic, GUEST_IPV4).address)
            kept = nic->address;
    }
    return kept;
}

/* At the node's boot nobody can be asked, and both would start. */
static void report_kept_address(const Job *job, GuestSpec *spec, const char *address)
{
    job_warn(job, "the clone has the original's address %s%s: change it before both run",
             address, spec->onboot ? ", so it does not start at boot" : "");
    if (spec->onboot)
        GUEST_SET(spec, onboot, false);
}

static gboolean check_address_has_nic(const GuestCloneParams *params, const GuestSpec *spec,
                                      GError **error)
{
    if ((!params->address && !params->address6) || guest_spec_nic(spec, 0))
        return TRUE;
    return wire_fail_field(error, WIRE_ERROR_PARAMS, params->address ? "address" : "address6",
                           "%s has no net0 that could get the address: leave it out",
                           params->guest);
}

static void set_clone_gateways(const GuestCloneParams *params, GuestSpec *spec)
{
    GuestNicSpec *nic = guest_spec_nic(spec, 0);
    if (nic && params->gateway)
        nic->gateway = guest_gateway_from_text(params->gateway);
    if (nic && params->gateway6)
        nic->gateway6 = guest_gateway_from_text(params->gateway6);
}

static gboolean check_linked_clone(const VolumeHandle *base, const char *storage,
                                   StorageFormat *format, GError **error)
{
    g_autoptr(GError) failure = NULL;
    const char *reason = NULL;
    if (base->adhoc)
        reason = "the template's disk is in no storage of this node";
    else if (storage && strcmp(storage, base->storage.name) != 0)
        reason = "its disks must be in the same storage as the template";
    else if (!storage_check_linked_clone(base, format, &failure))
        reason = *format == STORAGE_TREE
                     ? "for containers this needs an lvmthin, rbd, btrfs or zfs storage"
                     : failure->message;

    if (reason)
        return wire_fail_reason(error, WIRE_REASON_CANNOT_LINK, WIRE_ERROR_PARAMS, "linked",
                                "no linked clone can be created: %s", reason);
    return TRUE;
}

static gboolean has_size_limit(const GuestVolumes *volumes, const VolumeHandle *tree)
{
    if (tree->adhoc)
        return guest_volumes_size_limit_of_path(volumes->catalog, tree->address.path) > 0;
    return tree->lower || tree->size > 0;
}

static gboolean copy_volume(Clone *clone, const GuestCloneSource *origin,
                            const GuestDiskSpec *disk, VolumeLocator *copy, GError **error)
{
    GuestVolumes *volumes = &clone->creation.volumes;
    const VolumeHandle *volume = &origin->volume;
    const char *storage = clone->params.storage;
    struct stat status = {0};
    VolumeSpec spec = {.format = volume->address.format, .capacity = disk->unenforced_size};

    if (spec.format == STORAGE_TREE && volume->adhoc &&
        !storage_ensure_mounted(volumes->catalog, volume->address.path, error))
        return FALSE;
    if (spec.format == STORAGE_TREE)
        (void)stat(volume->address.path, &status);
    else
        (void)storage_format_from_name(WIRE_OR(clone->params, format, ""), &spec.format);
    spec.uid = status.st_uid;
    spec.gid = status.st_gid;
    spec.image = spec.format == STORAGE_TREE && has_size_limit(volumes, volume);
    if (clone->params.linked && !check_linked_clone(volume, storage, &spec.format, error))
        return FALSE;

    /* Default to the original volume's storage. A container's snapshot may be a plain copy that
     * belongs to no storage; then look the storage up by the volume's location. */
    if (!storage)
        storage = volume->adhoc ? guest_volumes_storage_name(volumes->catalog, &volume->address)
                                : volume->storage.name;
    if (!storage_check_stays_encrypted(volume, volumes->catalog, storage, volumes->job, error))
        return FALSE;

    /* A raw disk becomes qcow2 if it would otherwise lose snapshot support on the new
     * storage. */
    if (spec.format == STORAGE_RAW && !clone->params.format && !clone->params.linked &&
        g_strcmp0(storage, volume->storage.name) != 0 &&
        !storage_can_make_format(volume->driver, &volume->storage, STORAGE_QCOW2))
        spec.format = guest_choose_disk_format(volumes->catalog, storage, STORAGE_QCOW2);

    if (origin->frozen.network)
        return guest_volumes_create(volumes, storage, "disk", spec, &origin->frozen, copy,
                                    error);
    return guest_volumes_copy(volumes, storage, "disk", spec,
                              &(StorageOrigin){volume, origin->snapshot, clone->params.linked},
                              copy, error);
}

static const char *choose_storage(const Clone *clone, const GuestDiskSpec *disk)
{
    if (clone->params.storage)
        return clone->params.storage;
    if (!disk->address.path && !disk->address.network)
        return NULL;
    return guest_volumes_storage_name(clone->creation.volumes.catalog, &disk->address);
}

static gboolean plan_running_disk(Clone *clone, const GuestDiskSpec *disk, VolumeLocator *copy,
                                  GError **error)
{
    GuestVolumes *volumes = &clone->creation.volumes;
    const char *storage = choose_storage(clone, disk);

    g_auto(VolumeHandle) original = {0};
    const gboolean is_found =
        volume_handle_from_locator(volumes->catalog, &disk->address, &original, NULL);
    if (is_found && !storage_check_stays_encrypted(&original, volumes->catalog, storage,
                                                   volumes->job, error))
        return FALSE;

    const VolumeSpec volume = {.format = clone->creation.driver->volume_format,
                               .size = (guint64)disk->size,
                               .image = disk->size > 0,
                               .capacity = disk->unenforced_size};
    return guest_volumes_create(volumes, storage, "disk", volume, NULL, copy, error);
}

/* origins is NULL in the plan for a running guest. */
static gboolean copy_data_disk(Clone *clone, const GArray *origins, GuestDiskSpec *disk,
                               VolumeLocator *copy, GError **error)
{
    GuestCreation *creation = &clone->creation;
    if (!origins)
        return plan_running_disk(clone, disk, copy, error);

    const GuestCloneSource *origin = NULL;
    ARRAY_EACH (const GuestCloneSource, source, origins)
        if (g_strcmp0(source->disk, disk->name) == 0)
            origin = source;
    if (!origin)
        return wire_fail(error, WIRE_ERROR_STATE, "the snapshot has no copy of the disk %s",
                         disk->name);

    if (!copy_volume(clone, origin, disk, copy, error))
        return FALSE;

    if (disk->path && !creation->volumes.plan)
        disk->unenforced_size = storage_reapply_size_limit(
            creation->volumes.catalog, copy,
            origin->volume.size ? origin->volume.size : disk->unenforced_size, disk->name,
            creation->job);
    return TRUE;
}

static gboolean clone_disk(Clone *clone, const GArray *origins, GuestSpec *spec,
                           GuestDiskSpec *disk, GError **error)
{
    GuestCreation *creation = &clone->creation;
    g_auto(VolumeLocator) copy = {0};

    if (disk->seed)
        disk->storage = choose_storage(clone, disk);
    else if (!copy_data_disk(clone, origins, disk, &copy, error))
        return FALSE;
    if (creation->volumes.plan)
        return TRUE;

    guest_spec_set_disk_source(spec, disk, &copy);
    if (!guest_provision_volume(creation, spec, disk, NULL, error))
        return FALSE;
    return job_may_continue(creation->job, error);
}

static gboolean replace_address(const GMatchInfo *match, GString *text, gpointer map)
{
    g_autofree char *word = g_match_info_fetch(match, 0);
    const char *result = word;
    JSON_MEMBERS (from, to, (json_t *)map)
        if (net_address_equal(from, word))
            result = json_string_value(to);

    g_string_append(text, result);
    return FALSE;
}

/* Copies the firewall rules before the clone exists, so that it cannot start without them. The
 * original's addresses are replaced by the clone's; otherwise the clone could send as the
 * original, but not as itself. */
static gboolean copy_firewall(const Clone *clone, const char *rules, const GuestSpec *old,
                              const GuestSpec *spec, GError **error)
{
    const TaskRequest *request = clone->creation.request;
    if (!rules)
        return TRUE;

    g_autoptr(json_t) map =
        guest_vnets_map_old_to_new_addresses(request, clone->params.guest, old, spec);
    /* Match single addresses only: an address in a range or subnet covers more than this
     * guest. */
    g_autoptr(GRegex) host =
        g_regex_new("(?<![\\w.:-])[[:xdigit:].:]++(?=(/32|/128)?([\\s,#]|$))", 0, 0, NULL);
    g_autofree char *text =
        g_regex_replace_eval(host, rules, -1, 0, 0, replace_address, map, error);
    if (!text)
        return FALSE;

    if (!g_str_equal(text, rules))
        wire_array_add(
            json_object_get(clone->plan, "remarks"),
            "the clone's firewall rules use its own addresses instead of the original's");
    else if (strstr(rules, "ipfilter-net"))
        job_warn(clone->creation.job,
                 "the clone's IP filter lists the same addresses as the original's: check "
                 "'gantry firewall show %s'",
                 request->name);

    const FirewallImportParams params = {request->object, text, .partial = true};
    g_autoptr(json_t) done = task_call_agent(request, "firewall.import",
                                             firewall_import_params_json(&params), error);
    return done != NULL;
}

static GuestContext context_of_source(const Clone *clone)
{
    GuestContext source = guest_disk_context_from_task(&clone->creation);
    source.id = clone->params.guest;
    source.native = clone->source;
    return source;
}

/* Adds the source guest's unused volumes and snapshots to the agent's guest_gather_facts(). */
static void gather_source_guest_facts(Clone *clone)
{
    const CloneTask task = clone_task(clone->creation.request->params);
    const GuestContext source = context_of_source(clone);
    g_auto(GuestDescription) description = {0};
    clone->facts = task.facts ? json_deep_copy(task.facts)
                              : json_pack("{s:s*}", "firewall", task.firewall);

    json_object_set_new(clone->facts, "unused", guest_unused_volumes_by_key(&source, NULL));
    if (guest_replicator_for_kind(source.driver->kind)
            ->describe(source.settings, source.native, TRUE, &description, NULL))
        json_object_set(clone->facts, "snapshots", description.snapshots);
}

/* Turns the original's spec into the clone's, except for its volumes. */
static gboolean adapt_spec_for_clone(Clone *clone, const GuestAdmission *admission,
                                     GuestSpec *spec, GuestTransition *parts, GError **error)
{
    GuestCreation *creation = &clone->creation;
    spec->name = clone->params.name;
    if (!creation->driver->seeded)
        spec->hostname = WIRE_OR(clone->params, hostname, spec->name);
    guest_spec_set_pending_name(spec, clone->params.hostname);

    *parts = (GuestTransition){GUEST_OP_CLONE, spec, .facts = clone->facts};
    guest_carry_over_or_drop_settings(parts);
    if (!guest_copies_protect_binds(admission, parts, error))
        return FALSE;

    const SiteMark mark = site_mark_of(clone->facts);
    if (spec->onboot && g_str_equal(mark.state, SITE_MARK_ORIGINAL)) {
        GUEST_SET(spec, onboot, false);
        wire_array_add_printf(parts->warnings,
                              "the clone does not start at boot, since site %s runs this guest",
                              mark.site);
    }

    const GuestRestorer *restorer = creation->driver->saver->restorer;
    if (restorer->warn_of_included_binds)
        restorer->warn_of_included_binds(spec->definition, parts->warnings);

    clone->plan =
        guest_plan_log_warnings(guest_describe_hardware_changes(parts), creation->job);

    guest_vnets_clear_addresses(creation, spec);
    guest_tenant_move_nics_to_pool_net(creation->request, spec, creation->job);

    const char *kept = set_clone_ip_addresses(&clone->params, spec);
    if (kept)
        report_kept_address(creation->job, spec, kept);
    return TRUE;
}

/* A GuestOriginsRead callback that creates or plans the clone. */
static gboolean create_clone(GuestSpec *spec, const GArray *origins, gpointer user,
                             GError **error)
{
    Clone *clone = user;
    GuestCreation *creation = &clone->creation;
    if (!check_address_has_nic(&clone->params, spec, error))
        return FALSE;

    /* A real clone is admitted again when it starts. */
    const gboolean is_plan = creation->volumes.plan;
    const GuestAdmission admission = {.reason = GUEST_ADMIT_COPY,
                                      .request = creation->request,
                                      .settings = &creation->settings,
                                      .after = spec,
                                      .job = creation->job,
                                      .starts = is_plan && clone->params.start,
                                      .plan = is_plan,
                                      .clones = TRUE};

    g_autoptr(GuestSpec) old = guest_spec_copy(spec);
    g_auto(GuestTransition) parts = {0};
    creation->volumes.in_folder = spec->disks_in_folder;
    if (!adapt_spec_for_clone(clone, &admission, spec, &parts, error))
        return FALSE;

    set_clone_gateways(&clone->params, spec);
    if (!guest_vnets_assign_ips(creation, spec, NULL, error))
        return FALSE;
    if (!guest_addresses_check(old, spec, creation->job, error))
        return FALSE;

    if (!guest_check_admission_rules(&admission, error))
        return FALSE;

    const char *rules = wire_get_string(parts.document, "firewall", NULL);
    if (!is_plan && !copy_firewall(clone, rules, old, spec, error))
        return FALSE;

    for (GuestDiskSpec *disk = spec->disks; disk; disk = disk->next)
        if (disk->own && !clone_disk(clone, origins, spec, disk, error))
            return FALSE;
    if (is_plan)
        return TRUE;

    job_report_progress(creation->job, -1, "writing its definition");
    return creation->driver->clone(&creation->settings, clone->source, clone->snapshot,
                                   creation->request->native, spec, creation->job, error);
}

/* ---- the source guest ---- */

static void collect_volume_location(const GuestVolume *volume, gpointer addresses)
{
    VolumeLocator address = volume_locator_copy(volume->address);
    g_array_append_val((GArray *)addresses, address);
}

static gboolean clone_from_stopped(Clone *clone, GError **error)
{
    const GuestCreation *creation = &clone->creation;
    g_autoptr(GArray) addresses = g_array_new(FALSE, TRUE, sizeof(VolumeLocator));
    g_autoptr(GArray) origins = guest_clone_sources_new();
    g_array_set_clear_func(addresses, (GDestroyNotify)volume_locator_clear);

    if (!creation->driver->list_volumes(&creation->settings, clone->source,
                                        collect_volume_location, addresses, error))
        return FALSE;
    g_autoptr(GuestSpec) spec =
        creation->driver->get_spec(&creation->settings, clone->source, TRUE, error);
    if (!spec)
        return FALSE;

    guint next = 0; /* `addresses` has the guest's own disks, in the spec's order */
    for (GuestDiskSpec *disk = spec->disks; disk && next < addresses->len; disk = disk->next) {
        const VolumeLocator *address =
            disk->own ? &g_array_index(addresses, VolumeLocator, next++) : NULL;
        if (address && !disk->seed &&
            !volume_handle_find_and_mount(creation->volumes.catalog, address,
                                          &guest_clone_sources_add(origins, disk->name)->volume,
                                          error))
            return FALSE;
    }

    return create_clone(spec, origins, clone, error);
}

static gboolean clone_from_snapshot(Clone *clone, const char *snapshot, GError **error)
{
    clone->snapshot = snapshot;
    return clone->creation.driver->disks->read_snapshot(
        &clone->creation.settings, clone->source, snapshot, create_clone, clone, error);
}

/* After a failure the recovery deletes the snapshot. */
static gboolean clone_from_running(Clone *clone, GError **error)
{
    GuestCreation *creation = &clone->creation;
    const GuestDisks *disks = creation->driver->disks;
    g_autofree char *name = g_strdup_printf("clone-%08x", g_random_int());
    g_autofree char *reason =
        g_strdup_printf("temporary, for the clone %s", clone->params.name);
    g_autoptr(GError) failure = NULL;

    json_object_set_new(creation->volumes.note, "snapshot", json_string(name));
    if (act_on_source(clone, GUEST_ACTION_SNAPSHOT,
                      guest_snapshot_params_json(
                          &(GuestSnapshotParams){.name = name, .description = reason}),
                      &failure))
        return clone_from_snapshot(clone, name, error) && delete_snapshot(clone, name, error);

    /* Fall back to reading the disks through QEMU only if the snapshot was refused before it
     * began, that is, if the task's journal has no "step" for it. */
    if (!disks->read_running || json_object_get(creation->volumes.note, "step") ||
        wire_error_code(failure) != WIRE_ERROR_STATE)
        return wire_fail(error, wire_error_code(failure),
                         "%s is running, so it is cloned from a temporary snapshot, but %s",
                         clone->params.guest, failure->message);

    (void)json_object_del(creation->volumes.note, "snapshot");
    return disks->read_running(
        &creation->settings, clone->source,
        wire_get_string(creation->request->settings, "state", "/var/tmp"), &clone->step,
        create_clone, clone, error);
}

/* Sets *refusal if a volume cannot have a snapshot while its guest runs. */
static gboolean find_snapshot_refusal(const Clone *clone, GError **refusal, GError **error)
{
    const GuestCreation *creation = &clone->creation;
    g_autoptr(GuestSpec) spec =
        creation->driver->get_spec(&creation->settings, clone->source, TRUE, error);
    if (!spec)
        return FALSE;

    for (const GuestDiskSpec *disk = spec->disks; disk; disk = disk->next) {
        if (!disk->own || !disk->address.path)
            continue;

        g_auto(VolumeHandle) volume = {0};
        if (!volume_handle_find_and_mount(creation->volumes.catalog, &disk->address, &volume,
                                          error))
            return FALSE;
        if (!storage_check_can_snapshot(&volume, TRUE, refusal))
            break;
    }
    return TRUE;
}

static gboolean check_can_clone_running(const Clone *clone, GError **error)
{
    const GuestCreation *creation = &clone->creation;
    if (creation->driver->disks->read_running)
        return TRUE;

    g_autoptr(GError) refusal = NULL;
    if (!find_snapshot_refusal(clone, &refusal, error))
        return FALSE;
    if (!refusal)
        return TRUE;

    GuestPresence here = {0};
    if (!creation->driver->mover->probe_presence(&creation->settings, clone->source, &here,
                                                 error))
        return FALSE;

    g_autofree char *text =
        g_strdup_printf("%s is running, so it is cloned from a temporary snapshot, but %s",
                        clone->params.guest, refusal->message);
    if (here.paused)
        return wire_fail(error, WIRE_ERROR_STATE,
                         "%s. It is paused, too: resume it, and shut it down", text);
    return job_require_shutdown(creation->job, clone->params.guest, error, "%s", text);
}

/* A plan takes no snapshot, so it knows only where the disks are and how large. */
static gboolean plan_from_running(Clone *clone, GError **error)
{
    const GuestContext source = context_of_source(clone);
    g_autoptr(GuestSpec) spec =
        source.driver->get_spec(source.settings, source.native, TRUE, error);
    if (!spec)
        return FALSE;

    guest_spec_fill_disk_sizes(spec, NULL, &source);
    return create_clone(spec, NULL, clone, error);
}

static gboolean clone_from_source(Clone *clone, GError **error)
{
    gather_source_guest_facts(clone);

    if (clone->params.snapshot)
        return clone_from_snapshot(clone, clone->params.snapshot, error);
    if (!clone_task(clone->creation.request->params).live)
        return clone_from_stopped(clone, error);

    if (!check_can_clone_running(clone, error))
        return FALSE;
    if (clone->creation.volumes.plan)
        return plan_from_running(clone, error);
    return clone_from_running(clone, error);
}

gboolean guest_clone_run(const TaskRequest *request, const Job *job, json_t **result,
                         GError **error)
{
    g_auto(Clone) clone = {0};
    if (!begin_clone_task(&clone, request, job, error))
        return FALSE;
    clone.creation.volumes.plan = job_is_dry_run(job);

    if (!guest_check_not_restoring(clone.source, clone.params.guest, error))
        return FALSE;
    if (!clone_from_source(&clone, error))
        return FALSE;

    if (clone.creation.volumes.plan) {
        guest_volumes_warn_of_shortages(&clone.creation.volumes);
        *result = g_steal_pointer(&clone.plan);
        return TRUE;
    }

    if (!guest_creation_end(&clone.creation, result, error))
        return FALSE;

    json_object_set(*result, "remarks", json_object_get(clone.plan, "remarks"));
    return TRUE;
}

/* ---- recovery ---- */

static gboolean recover_interrupted_clone_step(Clone *clone, const Journal *journal,
                                               GError **error)
{
    const GuestDriver *driver = clone->creation.driver;
    const GuestSettings *settings = &clone->creation.settings;
    g_autofree char *outcome = NULL;
    if (!json_is_object(journal->step))
        return TRUE;

    if (!journal->snapshot)
        return driver->saver->save_recover(settings, clone->source, journal->step, &clone->step,
                                           error);
    return driver->recover(settings, clone->source,
                           journal->deleting ? GUEST_ACTION_SNAPSHOT_DELETE
                                             : GUEST_ACTION_SNAPSHOT,
                           journal->step, &clone->step, &outcome, error);
}

/* Recovers the source guest first. Its snapshot is deleted last, because an unfinished copy may
 * depend on it. */
gboolean guest_clone_recover(const TaskRequest *request, const json_t *note, const Job *job,
                             char **outcome, GError **error)
{
    g_auto(Clone) clone = {0};
    const Journal journal = journal_from(note);
    if (!begin_clone_task(&clone, request, job, error))
        return FALSE;
    json_object_update_new(clone.creation.volumes.note, json_deep_copy(note));

    if (!recover_interrupted_clone_step(&clone, &journal, error))
        return FALSE;
    if (!guest_create_recover(request, note, &clone.step, outcome, error))
        return FALSE;
    if (journal.snapshot && !delete_snapshot(&clone, journal.snapshot, error))
        return FALSE;
    return job_save_journal(job, NULL, error);
}
