#include "agent/replication/lost_disks.h"

#include "agent/replication/tasks.h"
#include "backend/base/error.h"
#include "backend/guest/spec/spec.h"
#include "backend/storage/handle.h"
#include "backend/wire/message.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

/* A guest cannot use a volume whose file system has turned read-only. */
static gboolean is_disk_usable(const ReplicaContext *site, ReplicatedDisk disk, GError **error)
{
    g_auto(VolumeHandle) volume = {0};
    return replica_disk_open(site, disk, &volume, error) &&
           (access(disk.where, W_OK) == 0 || (errno != EROFS && errno != EIO) ||
            wire_fail_errno(error, WIRE_ERROR_UNAVAILABLE, "cannot write to %s", disk.where));
}

static gboolean is_disk_attached_to_guest(const GuestSpec *spec, ReplicatedDisk disk)
{
    for (const GuestDiskSpec *one = spec->disks; one; one = one->next)
        if (g_strcmp0(one->source, disk.where) == 0)
            return TRUE;
    return FALSE;
}

/* Returns whether the file was created after `time`. Always FALSE for a device node, which is
 * recreated at each activation. */
static gboolean file_was_created_after(const char *path, double time)
{
    struct statx status;
    return statx(AT_FDCWD, path, 0, STATX_TYPE | STATX_BTIME, &status) == 0 &&
           (status.stx_mask & STATX_BTIME) && !S_ISBLK(status.stx_mode) &&
           (double)status.stx_btime.tv_sec + status.stx_btime.tv_nsec / 1e9 > time;
}

static gboolean record_lost_disks(ReplicaContext *site, const json_t *lost, GError **error)
{
    ReplicaRecord record = replica_record(site->record);
    record.lost = json_object_size(lost) ? lost : NULL;
    record.given.lost = record.lost != NULL;
    return replica_record_write_local(site, &record, error);
}

static gboolean protect_replicas_of_lost_disk(ReplicaContext *site, ReplicatedDisk disk,
                                              char **problem, GError **error)
{
    g_autoptr(json_t) answer =
        replica_task_update_document(site, (ReplicaNoteParams){.what = "keep"}, error);
    if (!answer)
        return wire_fail_prefix(error,
                                "disk %s is lost on this node, and its replica cannot be "
                                "protected from overwriting: ",
                                disk.name);
    *problem =
        g_strdup_printf("replication of %s is suspended: its replica has the only copy of "
                        "disk %s, which was lost on %s. See 'gantry replica ls'",
                        site->guest, disk.name, site->own);
    return record_lost_disks(site, NULL, error);
}

gboolean replica_check_lost_disks(ReplicaContext *site, gboolean replaces, char **problem,
                                  GError **error)
{
    const ReplicaRecord record = replica_record(site->record);
    g_autoptr(json_t) lost = json_object();
    g_autoptr(GuestSpec) spec = NULL;
    g_autofree char *missing = NULL;
    if (!record.source)
        return TRUE;

    WIRE_EACH (replicated_disk, disk, replica_recorded_sync_point(site).disks) {
        const double since = wire_get_number(record.lost, disk.where, 0);
        g_autoptr(GError) failure = NULL;
        const gboolean is_here = is_disk_usable(site, disk, &failure);
        if (is_here && since == 0)
            continue;

        g_autoptr(GError) unread = NULL;
        if (!spec)
            spec = guest_driver_of(site->kind)
                       ->get_spec(&site->settings, site->native, TRUE, &unread);
        /* A killed task may have deleted the guest. */
        if (!spec)
            return wire_error_code(unread) == WIRE_ERROR_NOT_FOUND || wire_pass(error, &unread);

        const gboolean attached = is_disk_attached_to_guest(spec, disk);
        if (!attached && since == 0)
            continue; /* the disk was deleted or moved on purpose since the last run */
        const gboolean is_replaced =
            is_here ? file_was_created_after(disk.where, since) : replaces || !attached;
        if (is_replaced)
            return protect_replicas_of_lost_disk(site, disk, problem, error);
        if (is_here)
            continue;

        json_object_set_new(
            lost, disk.where,
            json_real(since > 0 ? since : (double)g_get_real_time() / G_USEC_PER_SEC));
        if (!missing)
            missing =
                replica_describe_lost_disk(site->guest, disk.name, site->own, failure->message);
    }

    if (!record_lost_disks(site, lost, error))
        return FALSE;
    *problem = g_steal_pointer(&missing);
    return TRUE;
}

gboolean replica_fail_if_disk_lost(ReplicaContext *site, GError **error)
{
    g_autofree char *problem = NULL;
    if (!replica_check_lost_disks(site, FALSE, &problem, error))
        return FALSE;
    if (problem)
        return wire_fail(error, WIRE_ERROR_STATE, "%s", problem);
    return TRUE;
}

gboolean replica_check_disks_usable(const ReplicaContext *site, GError **error)
{
    JSON_EACH (disk, replica_recorded_sync_point(site).disks)
        if (!is_disk_usable(site, replicated_disk(disk), error))
            return wire_fail_prefix(error, "the replica on %s cannot be used: ", site->own);
    return TRUE;
}

gboolean replica_release_source_role(ReplicaContext *site, const char *node,
                                     ReplicaReleaseParams params, GError **error)
{
    g_autofree char *problem = NULL;
    if (!replica_check_lost_disks(site, FALSE, &problem, error))
        return FALSE;

    const GuestMigrationOps *mover = guest_driver_of(site->kind)->mover;
    GuestPresence here = {0};
    if (!mover->probe_presence(&site->settings, site->native, &here, error))
        return FALSE;

    if (!problem &&
        !replica_copy_is_last_remaining(replica_document_find_copy(site->document, node)))
        return wire_fail(error, WIRE_ERROR_STATE,
                         "guest %s is on %s, which is online and has its disks: move it with "
                         "gantry guest migrate %s %s",
                         site->guest, site->own, site->guest, node);
    if (here.active)
        return wire_fail(error, WIRE_ERROR_STATE,
                         "%s is still running on %s: stop it first with gantry guest stop %s",
                         site->guest, site->own, site->guest);

    g_autoptr(json_t) moment = replica_sync_point_json(
        &(ReplicaSyncPoint){.unsent = replica_recorded_sync_point(site).unsent});
    const ReplicaNoteParams taken = {
        .what = "take", .node = node, .id = params.id, .age = params.age, .moment = moment};
    g_autoptr(json_t) answer = replica_task_update_document(site, taken, error);
    if (answer)
        replica_set_guest_start_allowed(site->number, FALSE);
    return answer != NULL;
}
