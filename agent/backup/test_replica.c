/* replica.test: the boot test of backups (test.h), for this node's replica of a guest. It boots
 * a copy, so the replica is only read. Replication runs wait for the task, and a failover
 * cancels it. */
#include "agent/backup/test.h"
#include "agent/guest/inventory/guests.h"
#include "agent/guest/lifecycle/orphans.h"
#include "agent/replication/lost_disks.h"
#include "agent/replication/receive.h"
#include "agent/replication/tasks.h"
#include "agent/task/start.h"
#include "backend/base/each.h"
#include "backend/base/error.h"
#include "backend/guest/migration/ops.h"
#include "backend/storage/clone.h"
#include "backend/storage/handle.h"
#include "backend/wire/quote.h"
#include "backend/wire/remedy.h"

typedef struct {
    RestoreSource source; /* base struct; has only the spec and the NVRAM and TPM state */
    const ReplicaContext *site;
} ReplicaSource;

/* The name is also used for a temporary ZFS clone next to the replica. */
static char *name_for_test_copy(ReplicatedDisk disk)
{
    g_autofree char *base = g_path_get_basename(disk.volume);
    return g_strconcat("test-", base, NULL);
}

static gboolean copy_disk(RestoreSource *source, GuestDiskSpec *disk, const char *directory,
                          const Job *job, GError **error)
{
    const ReplicaContext *site = ((ReplicaSource *)source)->site;
    const ReplicaSyncPoint moment = replica_sync_point(replica_record(site->record).moment);
    const ReplicatedDisk held =
        replicated_disk(wire_array_find(moment.disks, "name", disk->name));
    g_auto(VolumeHandle) volume = {0}, scratch = {0};
    if (!held.volume) {
        job_warn(site->job, "disk %s is not replicated, so the copy boots without it",
                 disk->name);
        disk->own = false;
        return TRUE;
    }
    if (!replica_disk_open(site, held, &volume, error))
        return FALSE;

    g_autofree char *name = name_for_test_copy(held),
                    *path = g_build_filename(directory, name, NULL);
    const VolumeLocator address = {STORAGE_AT_FILE, path, NULL,
                                   volume.address.format == STORAGE_TREE ? STORAGE_TREE
                                                                         : STORAGE_RAW};
    const VolumeSpec spec = {.name = name, .volume = name, .format = address.format};
    volume_handle_init_unmanaged(&address, &scratch);
    guest_spec_set_disk_source(source->spec, disk, &address);

    return storage_create_volume(
        scratch.driver, &scratch.storage, &spec,
        &(StorageOrigin){&volume, held.stream ? moment.snapshot : NULL}, job, error);
}

static void read_nvram_and_tpm_state(ReplicaSource *replica, ReplicaSyncPoint moment)
{
    const GuestMigrationOps *mover = guest_driver_of(replica->source.spec->kind)->mover;
    g_autoptr(GPtrArray) paths = g_ptr_array_new_with_free_func(g_free);
    if (mover->state_files)
        mover->state_files(moment.definition, paths);

    PTR_EACH (const char, path, paths) {
        const ReplicaFile file = replica_file(wire_array_find(moment.files, "path", path));
        if (!file.path)
            continue;

        g_autofree char *copy = replica_staged_file_path(replica->site->number, file);
        char *content = NULL;
        gsize length = 0;
        if (!copy || !g_file_get_contents(copy, &content, &length, NULL))
            continue;

        if (g_str_has_suffix(path, ".permall"))
            replica->source.tpm = g_bytes_new_take(content, length);
        else
            replica->source.nvram = g_bytes_new_take(content, length);
    }
}

static gboolean run_replica_test(const TaskRequest *request, const Job *job, json_t **result,
                                 GError **error)
{
    g_auto(ReplicaContext) site = replica_task_site(request, NULL, job);
    g_autoptr(json_t) journal = json_object();
    BootVerdict verdict = {0};
    if (!replica_record(site.record).whole)
        return wire_fail_remedy(error, REMEDY("replica.list"), WIRE_ERROR_STATE, NULL,
                                "%s has no complete replica of %s: see 'gantry replica ls'",
                                site.own, request->name);

    if (!replica_check_disks_usable(&site, error))
        return FALSE;
    if (!replica_replay_journal(&site, error))
        return FALSE;

    const ReplicaRecord replayed = replica_record(site.record);
    const ReplicaSyncPoint moment = replica_sync_point(replayed.moment);
    g_autoptr(GuestSpec) spec =
        guest_driver_for_guest_id(request->object)->read_spec(moment.definition, error);
    if (!spec)
        return FALSE;

    job_warn(job, "%s is not replicated to %s until this test ends", request->name, site.own);
    ReplicaSource replica = {{.name = (char *)(gintptr)request->name, .spec = spec}, &site};
    read_nvram_and_tpm_state(&replica, moment);
    const gboolean judged =
        backup_test_boot(request, &replica.source, copy_disk, journal, job, &verdict, error);
    g_autofree char *text = verdict.text;
    g_autoptr(json_t) quote = verdict.quote;
    g_bytes_unref(replica.source.nvram);
    g_bytes_unref(replica.source.tpm);
    if (!judged)
        return FALSE;

    if (!backup_test_remove_leftover_guest(request, journal, error))
        return FALSE;
    if (!job_save_journal(job, NULL, error))
        return FALSE;

    if (!verdict.passed) {
        wire_error_set(error, WIRE_ERROR_FAILED,
                       "the replica of %s on %s failed its boot test: %s", request->name,
                       site.own, text);
        wire_error_take_quote(error, g_steal_pointer(&quote));
        return FALSE;
    }

    *result = json_pack(
        "{s:[o]}", "remarks",
        json_sprintf("the replica of %s on %s boots: %s", request->name, site.own, text));
    return TRUE;
}

static gboolean recover_replica_test(const TaskRequest *request, const json_t *note,
                                     const Job *job, char **outcome, GError **error)
{
    g_auto(ReplicaContext) site = replica_task_site(request, NULL, job);
    JSON_EACH (disk, replica_sync_point(replica_record(site.record).moment).disks) {
        g_auto(VolumeHandle) volume = {0};
        g_autofree char *name = name_for_test_copy(replicated_disk(disk));
        if (replica_disk_open(&site, replicated_disk(disk), &volume, NULL) &&
            !storage_remove_clone_leftovers(&volume, name, error))
            return FALSE;
    }

    if (!backup_test_remove_leftover_guest(request, note, error))
        return FALSE;
    *outcome = g_strdup("the copy is deleted");
    return TRUE;
}

static gboolean check_replica_test_request(TaskStart *start, GError **error)
{
    const Agent *agent = start->agent;
    const char *text = replica_test_params(start->params).guest;
    if (guest_set_task_target_if_not_local(start, text))
        return TRUE;
    return guest_table_resolve(agent->guests, text, error) &&
           wire_fail(error, WIRE_ERROR_STATE,
                     "%s is a guest of this node, %s: test its replica on the replica's node",
                     text, agent->node);
}

const TaskKind replica_test_task_kinds[] = {
    {.method = "replica.test",
     .lane = TASK_LANE_BULK,
     .elsewhere = TRUE,
     .check = check_replica_test_request,
     .run = run_replica_test,
     .recover = recover_replica_test},
    {.method = NULL},
};
