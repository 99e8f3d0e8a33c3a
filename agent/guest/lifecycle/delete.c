#include "agent/guest/lifecycle/delete.h"

#include "agent/guest/disks/disk_row.h"
#include "agent/guest/disks/last_copies.h"
#include "agent/guest/disks/removal.h"
#include "agent/guest/disks/task_refs.h"
#include "agent/guest/inventory/guests.h"
#include "agent/guest/inventory/references.h"
#include "agent/guest/inventory/settings.h"
#include "agent/guest/lifecycle/action.h"
#include "agent/guest/lifecycle/orphans.h"
#include "agent/guest/rules/quota.h"
#include "agent/guest/steps/volumes.h"
#include "agent/storage/elsewhere.h"
#include "agent/storage/owner.h"
#include "agent/task/agent_call.h"
#include "backend/base/error.h"
#include "backend/guest/driver.h"
#include "backend/wire/message.h"
#include "backend/wire/params/results.h"

/* The journal key for the volumes, beside the guest driver's keys. */
#define OWNED "owned_volumes"
#define GONE  "the guest is deleted anyway"

static json_t *build_removal_plan(const TaskRequest *request, GError **error)
{
    GuestRefsResolver callback = task_make_path_in_use_checker(request);
    GuestSettings settings = guest_task_settings_read(request->settings);
    settings.needs = &callback;
    const GuestContext guest = {guest_driver_for_guest_id(request->object), &settings,
                                json_object_get(request->settings, "storages"), request->object,
                                request->native};
    return guest_removal_plan(&guest, request->params, error);
}

/* Releases the volume even if it no longer exists, because it may have left snapshots. */
static gboolean delete_owned_volume(const TaskRequest *request, RemovalVolume volume,
                                    const Job *job, GError **error)
{
    StorageConfig storage;
    const char *name = volume.volume;
    const json_t *catalog = json_object_get(request->settings, "storages");
    const StorageDriver *driver = storage_config_find(catalog, volume.storage, &storage, error);
    g_auto(VolumeLocator) address = {0};
    g_autoptr(GError) failure = NULL;
    if (!driver)
        return FALSE;

    if (driver->locate(&storage, name, &address, &failure)) {
        if (!guest_volumes_require_unused(request, &address, error))
            return FALSE;
    } else if (!g_error_matches(failure, WIRE_ERROR, WIRE_ERROR_NOT_FOUND)) {
        return wire_pass(error, &failure);
    }

    if (!driver->delete_volume(&storage, name, error))
        return FALSE;
    guest_volume_clear_owner(request, storage.name, name);
    if (!failure)
        job_log(job, "removed %s:%s", storage.name, name);
    return TRUE;
}

static void delete_owned_volumes(const TaskRequest *request, const json_t *owned,
                                 const Job *job)
{
    WIRE_EACH (removal_volume, volume, owned) {
        g_autoptr(GError) failure = NULL;
        if (delete_owned_volume(request, volume, job, &failure))
            continue;

        g_autofree char *name = g_strconcat(volume.storage, ":", volume.volume, NULL);
        job_fall_short(job, "volume %s could not be deleted, and stays: %s", name,
                       failure->message);
        if (volume_is_owned_by(json_object_get(request->settings, "storages"), name,
                               request->object))
            (void)guest_volume_assign_owner(request, name, NULL, job);
    }
}

static void remove_from_schedules(const TaskRequest *request, const Job *job)
{
    const json_t *params = guest_unscheduling(request->params).unschedule_call;
    if (!params)
        return;

    g_autoptr(GError) failure = NULL;
    json_decref(task_call_agent(request, "guest.unschedule", json_deep_copy(params), &failure));
    if (failure)
        job_fall_short(
            job,
            "its jobs and schedules were not changed as asked: %s. See 'gantry schedule ls'",
            failure->message);
}

/* The steps that follow the removal of the definition. Adds what stays to `kept`. */
static void finish_deletion(const TaskRequest *request, const json_t *owned, json_t *kept,
                            const Job *job)
{
    delete_owned_volumes(request, owned, job);
    volumes_elsewhere_delete(request, kept, job);
    remove_from_schedules(request, job);
    guest_removal_report_kept(kept, job);
}

/* Lists the files that were not deleted in the result's "kept", unless the driver has already
 * set that to the directory of a container whose definition alone was deleted. */
static void report_files_kept_after_delete(json_t *kept, json_t **result)
{
    if (!*result)
        *result = json_object();
    if (!json_is_string(json_object_get(*result, "kept")))
        json_object_set(*result, "kept", kept);
}

/* ---- a job wrapper that keeps the volumes in the journal when the driver clears it ---- */

typedef struct {
    const Job *job;
    json_t *owned;
    gboolean begun; /* the driver has written to the journal */
} Deletion;

static gboolean save_deletion_journal(const json_t *part, gpointer user, GError **error)
{
    Deletion *deletion = user;
    g_autoptr(json_t) note = part ? json_deep_copy(part) : json_object();
    json_object_set(note, OWNED, deletion->owned);
    deletion->begun = part != NULL;
    /* A full disk must not prevent deleting the volumes that fill it. */
    return job_save_journal(deletion->job, note, part ? error : NULL) || !part;
}

static const JobEvents driver_events = {.save_journal = save_deletion_journal};

/* ---- the task ---- */

/* Returns the result of a dry run. */
static json_t *describe_deletion(const json_t *plan, const Job *job)
{
    job_plan_loss(job, "the guest's definition is deleted for good");
    WIRE_EACH (removal_file_item, file, json_object_get(plan, "files"))
        job_plan_loss(job, "%s is deleted for good", WIRE_OR(file, path, "?"));

    return guest_removal_describe(plan);
}

/* For a guest that exists only in the store, from which the agent removes it afterwards. */
static gboolean forget_guest(const TaskRequest *request, const char *node, const Job *job,
                             json_t **result, GError **error)
{
    const GuestContext guest = {.catalog = json_object_get(request->settings, "storages"),
                                .id = request->object};
    g_autoptr(json_t) plan = json_pack("{s:[],s:[]}", "files", "kept");
    if (!guest_last_copies_plan(&guest, request->params, plan, error))
        return FALSE;

    if (job_is_dry_run(job)) {
        *result = describe_deletion(plan, job);
        return TRUE;
    }

    if (!guest_last_copies_keep(request, plan, job, error))
        return FALSE;

    remove_from_schedules(request, job);
    job_log(job, "%s was a guest of %s, which has left the cluster: its disks are not deleted",
            request->object, node);
    return TRUE;
}

gboolean guest_delete_run(const TaskRequest *request, const Job *job, json_t **result,
                          GError **error)
{
    const char *left = guest_left_params(request->params).left;
    if (left)
        return forget_guest(request, left, job, result, error);

    g_autoptr(json_t) plan = build_removal_plan(request, error);
    if (!plan)
        return FALSE;
    const json_t *orphans = json_object_get(plan, "orphans");
    if (guest_quota_has_disk_limit(request) && json_array_size(orphans))
        return wire_fail(
            error, WIRE_ERROR_LIMIT,
            "cannot delete %s and keep its volumes, because its pool has a disk "
            "quota: add --all-disks and --unused. If it has borrowed a volume, give that back "
            "first, or name it with --disks",
            request->name);

    TaskRequest for_driver = *request;
    for_driver.params = json_object_get(plan, "params");
    if (job_is_dry_run(job)) {
        g_autoptr(json_t) unused = NULL;
        *result = describe_deletion(plan, job);
        return guest_task_run(guest_drivers, &for_driver, job, &unused, error);
    }

    if (!guest_last_copies_keep(request, plan, job, error))
        return FALSE;

    WIRE_EACH (disk_row, disk, orphans)
        if (!guest_volume_assign_owner(request, disk.volume, WIRE_OR(disk, was, disk.disk),
                                       job))
            break;

    Deletion deletion = {.job = job, .owned = json_object_get(plan, "volumes")};
    (void)save_deletion_journal(NULL, &deletion, NULL);
    if (!guest_task_run(guest_drivers, &for_driver,
                        &(Job){&driver_events, &deletion, .parent = deletion.job}, result,
                        error)) {
        if (!deletion.begun)
            (void)job_save_journal(job, NULL, NULL);
        return FALSE;
    }

    json_t *kept = json_object_get(plan, "kept");
    finish_deletion(request, deletion.owned, kept, job);
    report_files_kept_after_delete(kept, result);
    return TRUE;
}

gboolean guest_delete_finish_interrupted(const TaskRequest *request, const json_t *note,
                                         const Job *job, char **outcome, GError **error)
{
    Deletion deletion = {.job = job, .owned = json_object_get(note, OWNED)};
    g_autofree char *recovered = NULL;
    g_autoptr(GError) failure = NULL;
    if ((!deletion.owned || json_object_size(note) > 1) &&
        !guest_task_recover(guest_drivers, request, note,
                            &(Job){&driver_events, &deletion, .parent = deletion.job},
                            &recovered, error))
        return FALSE;
    if (recovered)
        job_log(job, "%s", recovered);
    const GuestSettings settings = guest_task_settings_read(request->settings);
    const GuestDriver *driver = guest_driver_for_guest_id(request->object);
    g_autofree char *definition =
        driver->get_definition(&settings, request->native, TRUE, &failure);
    if (definition) {
        *outcome = g_strdup(recovered ? recovered : "nothing was deleted");
        return TRUE;
    }
    if (!g_error_matches(failure, WIRE_ERROR, WIRE_ERROR_NOT_FOUND))
        return wire_pass(error, &failure);

    g_autoptr(json_t) kept = json_array();
    finish_deletion(request, deletion.owned, kept, job);
    *outcome = g_strdup(GONE);
    return TRUE;
}

void guest_delete_task_ended_cb(Agent *agent, const TaskInfo *info)
{
    if (info->state != TASK_DONE &&
        !g_str_equal(wire_get_string(info->result, "outcome", ""), GONE))
        return;
    if (guest_left_params(info->params).left)
        guest_table_remove_orphan(agent->guests, info->object);
    else
        guest_table_remove_records(agent->guests, info->object);
}
