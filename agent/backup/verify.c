/* The task backup.verify. */
#include "backend/backup/verify.h"
#include "agent/backup/tasks.h"
#include "backend/wire/error.h"
#include "backend/wire/message.h"

/* A task that finds damage has failed: that is what people must hear of. */
static gboolean run(const TaskRequest *request, const Job *job, json_t **result, GError **error)
{
    VerifyFigures figures;
    g_autoptr(Datastore) store = backup_task_open(request, FALSE, NULL, error);
    if (!store || !datastore_lock(store, DATASTORE_SHARED, TRUE, job, error) ||
        !datastore_verify(store, wire_get_string(request->settings, "node", "node"), job,
                          &figures, error))
        return FALSE;
    if (figures.bad + figures.hurt > 0)
        return wire_fail(
            error, WIRE_ERROR_FAILED,
            "%u chunks are damaged, and %u backups hurt: the log names them; take new "
            "backups of those guests",
            figures.bad, figures.hurt);
    *result = json_pack("{s:i,s:I,s:I}", "backups", (int)figures.backups, "chunks",
                        (json_int_t)figures.chunks, "bytes", (json_int_t)figures.bytes);
    json_object_set_new(
        *result, "remarks",
        json_pack("[o]", json_sprintf("nothing is damaged in %s; backups read: %u",
                                      datastore_path(store), figures.backups)));
    return TRUE;
}

const TaskKind backup_verify_task_kinds[] = {
    {.method = "backup.verify",
     .lane = TASK_LANE_BULK,
     .check = backup_task_check_storage,
     .run = run},
    {.method = NULL},
};
