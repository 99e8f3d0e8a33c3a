#include "agent/backup/tasks.h"

#include "agent/backup/restore.h"
#include "agent/backup/tasks_private.h"
#include "agent/task/start.h"
#include "backend/wire/error.h"
#include "backend/wire/message.h"

static gboolean check_run(TaskStart *start, GError **error)
{
    if (!guest_answers(start->guest, error))
        return FALSE;
    /* Tags and notes are part of a backup. */
    json_object_set_new(start->params, "document",
                        guest_table_document(start->agent->guests, start->guest));
    return TRUE;
}

/* About a whole storage: its lock sees to it that they wait for each other. */
static gboolean check_storage(TaskStart *start, GError **error)
{
    task_start_set_object(start, "", wire_get_string(start->params, "storage", "backups"), "");
    return TRUE;
}

const TaskKind backup_task_kinds[] = {
    {.method = "backup.run",
     .lane = TASK_LANE_BULK,
     .lets = TASK_LETS_POWER,
     .check = check_run,
     .run = backup_run,
     .recover = backup_run_recover},
    {.method = "backup.all",
     .lane = TASK_LANE_FREE,
     .check = check_storage,
     .run = backup_all_run},
    {.method = "backup.restore",
     .lane = TASK_LANE_BULK,
     .check = backup_restore_check,
     .run = backup_restore_run,
     .recover = backup_restore_recover,
     .ended = backup_restore_ended},
    {.method = "backup.clean",
     .lane = TASK_LANE_BULK,
     .helps = TRUE,
     .check = check_storage,
     .run = backup_clean_run},
    {.method = "backup.verify",
     .lane = TASK_LANE_BULK,
     .check = check_storage,
     .run = backup_verify_run},
    {.method = NULL},
};
