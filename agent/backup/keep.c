/* The tasks backup.clean and backup.verify. */
#include "agent/backup/tasks_private.h"
#include "backend/backup/collect.h"
#include "backend/backup/verify.h"
#include "backend/wire/error.h"
#include "backend/wire/message.h"

gboolean backup_clean_run(const TaskRequest *request, const Job *job, json_t **result,
                          GError **error)
{
    CollectFigures figures;
    g_autoptr(Datastore) store = backup_task_open(request, FALSE, NULL, error);
    if (!store || !datastore_lock(store, DATASTORE_CLEAN, TRUE, job, error) ||
        (wire_get_boolean(request->params, "complete", FALSE) &&
         !datastore_complete(store, error)) ||
        !datastore_collect(store, job, &figures, error))
        return FALSE;
    g_autofree char *freed = g_format_size_full(figures.freed, G_FORMAT_SIZE_IEC_UNITS);
    g_autofree char *kept = g_format_size_full(figures.bytes, G_FORMAT_SIZE_IEC_UNITS);
    job_log(job, "%s are free again; %s are in use", freed, kept);
    if (figures.unfinished > 0)
        job_log(job, "%u backups that were never finished are removed", figures.unfinished);
    *result = json_pack("{s:I,s:I,s:I,s:i}", "freed", (json_int_t)figures.freed, "used",
                        (json_int_t)figures.bytes, "chunks", (json_int_t)figures.chunks,
                        "unfinished", (int)figures.unfinished);
    return TRUE;
}

/* A task that finds damage has failed: that is what people must hear of. */
gboolean backup_verify_run(const TaskRequest *request, const Job *job, json_t **result,
                           GError **error)
{
    VerifyFigures figures;
    g_autoptr(Datastore) store = backup_task_open(request, FALSE, NULL, error);
    if (!store || !datastore_lock(store, DATASTORE_SHARED, TRUE, job, error) ||
        !datastore_verify(store, wire_get_string(request->settings, "node", "node"), job,
                          &figures, error))
        return FALSE;
    if (figures.bad + figures.hurt > 0) {
        wire_error_set(
            error, WIRE_ERROR_FAILED,
            "%u chunks are damaged, and %u backups hurt: the log names them; take new "
            "backups of those guests",
            figures.bad, figures.hurt);
        return FALSE;
    }
    *result = json_pack("{s:i,s:I,s:I}", "backups", (int)figures.backups, "chunks",
                        (json_int_t)figures.chunks, "bytes", (json_int_t)figures.bytes);
    json_object_set_new(
        *result, "remarks",
        json_pack("[o]", json_sprintf("nothing is damaged in %s; backups read: %u",
                                      datastore_path(store), figures.backups)));
    return TRUE;
}
