#include "agent/snapshot/rotate.h"

#include "agent/backup/prune.h"
#include "agent/guest/disks/task_refs.h"
#include "agent/guest/inventory/settings.h"
#include "agent/guest/lifecycle/snapshots.h"
#include "agent/guest/rules/admission.h"
#include "backend/base/wait.h"
#include "backend/guest/backup/snapshots.h"
#include "backend/storage/handle.h"
#include "backend/wire/message.h"
#include "backend/wire/params/snapshot.h"
#include "backend/wire/remedy.h"

enum {
    MAX_USED_PERCENT = 90,
    JOB_IN_NAME_MAX = 19, /* a snapshot's name has at most 40 characters */
    NAME_RETRY_US = 200000,
};

typedef struct {
    const TaskRequest *request;
    const Job *job;
    SnapshotRotateParams params;
    GuestSettings settings;
    json_t *snapshots; /* all of the guest's, before the new one */
    guint deleted;
} Rotation;

/* ---- retention ---- */

static PruneKeep read_retention(const json_t *params)
{
    const BackupAllParams rules = backup_all_params(params);
    return backup_retention_from_params(&rules);
}

gboolean snapshot_check_retention(const json_t *params, GError **error)
{
    const PruneKeep keep = read_retention(params);
    const guint most = prune_count_most_kept(&keep);

    if (most == 0)
        return wire_fail_field(error, WIRE_ERROR_PARAMS, "keep_last",
                               "a snapshot job needs a retention rule, such as --keep-last 24");
    if (most > GUEST_SNAPSHOTS_MAX)
        return wire_fail_field(
            error, WIRE_ERROR_PARAMS, "keep_last",
            "the rules would keep %u snapshots of each guest, and the limit is %d: keep fewer",
            most, GUEST_SNAPSHOTS_MAX);
    return TRUE;
}

/* Returns a new array with the names of the job's snapshots that it does not keep. newest: the
 * time of the new snapshot, or 0 if there is none. As with backups, one from the future is kept
 * and displaces no other. */
static json_t *list_expired(const Rotation *rotation, gint64 newest)
{
    g_autoptr(json_t) own =
        task_snapshots_select_automatic(rotation->snapshots, rotation->params.job);
    const gint64 now = newest ? newest : wire_now_unix_seconds();
    json_t *expired = json_array();

    g_autoptr(json_t) counted = json_array();
    g_autoptr(GArray) times = g_array_new(FALSE, FALSE, sizeof(gint64));
    WIRE_EACH (snapshot_item, item, own) {
        if (guest_snapshot_is_partial(item.json)) {
            wire_array_add(expired, item.name);
        } else if (item.created <= now) {
            wire_array_add(counted, item.name);
            g_array_prepend_val(times, item.created);
        }
    }
    if (newest)
        g_array_prepend_val(times, newest);

    const PruneKeep keep = read_retention(rotation->request->params);
    g_autofree const char **reason = g_new0(const char *, times->len + 1);
    prune_select_kept_times(&keep, times, reason);

    /* The names are in the reverse order of the times. */
    JSON_EACH (name, counted)
        if (!reason[times->len - 1 - EACH_INDEX(name)])
            json_array_append(expired, name);
    return expired;
}

/* A snapshot that cannot be deleted does not stop the others. *error is the first failure. */
static void delete_expired(Rotation *rotation, gint64 newest, GError **error)
{
    g_autoptr(GError) first = NULL;
    g_autoptr(json_t) expired = list_expired(rotation, newest);
    STRINGS_EACH (name, wire_strings_from_json(expired)) {
        if (!job_may_continue(rotation->job, error))
            return;

        g_autoptr(GError) failure = NULL;
        if (task_snapshot_delete(rotation->request, name, rotation->job, &failure)) {
            rotation->deleted++;
            continue;
        }

        job_log(rotation->job, "%s. The next run tries again", failure->message);
        if (!first)
            first = g_steal_pointer(&failure);
    }

    if (first)
        g_propagate_error(error, g_steal_pointer(&first));
}

/* ---- checks ---- */

/* Admission's warnings are the same at every run, so only the first one reports them. */
static gboolean check_admission(const Rotation *rotation, GError **error)
{
    const gboolean is_first =
        !wire_array_find(rotation->snapshots, "job", rotation->params.job);
    return guest_check_operation_preconditions(GUEST_ADMIT_SNAPSHOT, rotation->request,
                                               &rotation->settings,
                                               is_first ? rotation->job : NULL, error);
}

static gboolean check_room_for_disk(const Rotation *rotation, const GuestDiskSpec *disk,
                                    GError **error)
{
    g_auto(VolumeHandle) volume = {0};
    if (!volume_handle_from_locator(rotation->settings.storages, &disk->address, &volume,
                                    error))
        return FALSE;

    const VolumeHandle *holder = volume.lower ? volume.lower : &volume;
    StorageUsage usage = {0};
    if (!holder->driver->get_usage(&holder->storage, &usage, error))
        return FALSE;
    g_free(usage.filesystem);

    const double used = (double)usage.used / (double)MAX(usage.total, 1);
    const int percent = (int)(100 * MAX(used, usage.fullness));
    const int limit =
        rotation->params.max_used ? (int)rotation->params.max_used : MAX_USED_PERCENT;
    if (percent <= limit)
        return TRUE;

    return wire_fail_remedy(error, REMEDY("storage.list"), WIRE_ERROR_STORAGE, "max_used",
                            "the storage %s is %d%% full, and the job takes no snapshots above "
                            "%d%%: free some space, or keep fewer snapshots",
                            holder->adhoc ? disk->source : holder->storage.name, percent,
                            limit);
}

static gboolean check_room(const Rotation *rotation, GError **error)
{
    const TaskRequest *request = rotation->request;
    const GuestDriver *driver = guest_driver_for_guest_id(request->object);
    g_autoptr(GuestSpec) spec =
        driver->get_spec(&rotation->settings, request->native, TRUE, error);
    if (!spec)
        return FALSE;

    for (const GuestDiskSpec *disk = spec->disks; disk; disk = disk->next) {
        if (!disk->own || disk->seed || !volume_locator_path_or_rbd_image(&disk->address))
            continue;
        if (!check_room_for_disk(rotation, disk, error))
            return FALSE;
    }
    return TRUE;
}

/* ---- the task ---- */

/* Returns an unused name (g_free), and the time that is in it. Proxmox VE allows no dots. */
static char *choose_name(const Rotation *rotation, gint64 *time, GError **error)
{
    do {
        g_autoptr(GDateTime) now = g_date_time_new_now_local();
        g_autofree char *stamp = g_date_time_format(now, "%Y%m%d-%H%M%S");
        g_autofree char *name =
            g_strdup_printf("auto-%.*s-%s", JOB_IN_NAME_MAX, rotation->params.job, stamp);
        g_strdelimit(name, ".", '_');

        if (!wire_array_find(rotation->snapshots, "name", name)) {
            *time = g_date_time_to_unix(now);
            return g_steal_pointer(&name);
        }
    } while (wait_sleep_cancellable(rotation->job, NAME_RETRY_US, error));
    return NULL;
}

gboolean snapshot_rotate_run(const TaskRequest *request, const Job *job, json_t **result,
                             GError **error)
{
    g_autoptr(json_t) snapshots = task_snapshots_list(request, error);
    if (!snapshots)
        return FALSE;

    Rotation rotation = {.request = request,
                         .job = job,
                         .params = snapshot_rotate_params(request->params),
                         .settings = guest_task_settings_read(request->settings),
                         .snapshots = snapshots};
    if (!check_admission(&rotation, error))
        return FALSE;

    if (!check_room(&rotation, error)) {
        delete_expired(&rotation, 0, NULL); /* so that a stricter rule frees space */
        return FALSE;
    }

    SnapshotItem item = {.job = rotation.params.job, .expendable = rotation.params.expendable};
    g_autofree char *name = choose_name(&rotation, &item.created, error);
    if (!name)
        return FALSE;
    item.name = name;

    /* Old snapshots stay until the new one exists, unless that needs their place. */
    const gboolean is_at_limit = json_array_size(snapshots) >= GUEST_SNAPSHOTS_MAX;
    g_autoptr(GError) unpruned = NULL;
    if (is_at_limit)
        delete_expired(&rotation, item.created, &unpruned);

    if (!task_snapshot_take(request, &item, FALSE, job, error))
        return FALSE;
    job_log(job, "the snapshot '%s' is taken", name);

    if (!is_at_limit)
        delete_expired(&rotation, item.created, &unpruned);
    if (unpruned)
        return wire_pass_prefix(error, &unpruned,
                                "the snapshot '%s' is taken, but older ones remain: ", name);

    *result = snapshot_rotate_result_json(&(SnapshotRotateResult){
        .snapshot = name, .deleted = rotation.deleted, .given.deleted = true});
    return TRUE;
}

gboolean snapshot_rotate_recover(const TaskRequest *request, const json_t *note, const Job *job,
                                 char **outcome, GError **error)
{
    GuestRefsResolver resolver = task_make_path_in_use_checker(request);
    GuestSettings settings = guest_task_settings_read(request->settings);
    settings.needs = &resolver;

    const GuestDriver *driver = guest_driver_for_guest_id(request->object);
    return driver->recover(&settings, request->native, GUEST_ACTION_SNAPSHOT, note, job,
                           outcome, error);
}
