/* The task backup.verify. */
#include "agent/backup/storage.h"
#include "agent/backup/tasks.h"
#include "agent/task/config.h"
#include "backend/base/error.h"

/* The task fails if it finds damage, so that users are notified. */
static gboolean run_verify_backups(const TaskRequest *request, const Job *job, json_t **result,
                                   GError **error)
{
    VerifyStats stats;
    BackupVerifyParams params = backup_verify_params(request->params);
    const TaskConfig config = task_config(request->settings);
    const char *node = WIRE_OR(config, node, "node");
    const json_t *storages = backup_task_storages(request);

    g_autoptr(BackupStore) store = NULL;
    if (!backup_storage_open_if_exists(storages, params.storage, FALSE, &store, error))
        return FALSE;
    if (!store) {
        *result = json_pack(
            "{s:i,s:i,s:i,s:[o]}", "backups", 0, "chunks", 0, "bytes", 0, "remarks",
            json_sprintf(
                "storage %s on %s has no backups to verify yet; vzdump archives are not read",
                backup_storage_choose(storages, params.storage, NULL), node));
        return TRUE;
    }

    if (!store->ops->verify(store, node, job, &stats, error))
        return FALSE;

    g_autofree char *locked = stats.locked
                                  ? g_strdup_printf("%u encrypted backups were checked by "
                                                    "checksums alone, without decrypting them",
                                                    stats.locked)
                                  : NULL;
    if (locked)
        job_log(job, "%s", locked);

    if (stats.unreadable_chunks > 0)
        return wire_fail(
            error, WIRE_ERROR_FAILED,
            "%u chunks cannot be read, %u are damaged, and %u backups affected: 'gantry task "
            "log %s' names them; check the disk of %s, then verify again",
            stats.unreadable_chunks, stats.damaged_chunks, stats.damaged_backups, request->id,
            store->label);

    if (stats.unreadable_backups > 0)
        return wire_fail(
            error, WIRE_ERROR_FAILED,
            "%s failed to read %u backups, which are not marked, and %u others are damaged: "
            "'gantry task log %s' has the reasons; check the storage, then verify again",
            store->label, stats.unreadable_backups, stats.damaged_backups, request->id);

    g_autofree char *chunks =
        stats.damaged_chunks
            ? g_strdup_printf("%u %s damaged, and ", stats.damaged_chunks,
                              stats.damaged_chunks == 1 ? "chunk is" : "chunks are")
            : NULL;
    if (chunks || stats.damaged_backups > 0)
        return wire_fail(error, WIRE_ERROR_FAILED,
                         "%s%u backup%s affected in %s: 'gantry task log %s' names them; take "
                         "new backups of those guests",
                         chunks ? chunks : "", stats.damaged_backups,
                         stats.damaged_backups == 1 ? "" : "s", store->label, request->id);

    if (stats.skipped > 0)
        job_warn(
            job,
            "the server did not verify %u backups in %s: 'gantry task log %s' names them. "
            "To verify other owners' backups, give the token the privilege Datastore.Verify",
            stats.skipped, store->label, request->id);

    g_autofree char *scope = stats.skipped
                                 ? g_strdup_printf("the verified backups of %s", store->label)
                                 : g_strdup(store->label);
    *result = json_pack("{s:i,s:I,s:I}", "backups", (int)stats.backups, "chunks",
                        (json_int_t)stats.chunks, "bytes", (json_int_t)stats.bytes);
    json_object_set_new(*result, "remarks",
                        json_pack("[o,s*]",
                                  json_sprintf("nothing is damaged in %s; backups read: %u",
                                               scope, stats.backups),
                                  locked));
    return TRUE;
}

const TaskKind backup_verify_task_kinds[] = {
    {.method = "backup.verify",
     .lane = TASK_LANE_BULK,
     .check = backup_task_check_storage,
     .run = run_verify_backups},
    {.method = NULL},
};
