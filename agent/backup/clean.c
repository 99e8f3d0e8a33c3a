/* The task backup.clean. */
#include "agent/backup/tasks.h"
#include "backend/backup/collect.h"
#include "backend/wire/message.h"

static gboolean run(const TaskRequest *request, const Job *job, json_t **result, GError **error)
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

const TaskKind backup_clean_task_kinds[] = {
    {.method = "backup.clean",
     .lane = TASK_LANE_BULK,
     .helps = TRUE,
     .check = backup_task_check_storage,
     .run = run},
    {.method = NULL},
};
