/* The tasks backup.restore_resume and backup.restore_abandon. */
#include "agent/backup/live/holds.h"
#include "agent/backup/live/monitor.h"
#include "agent/backup/live/run.h"
#include "agent/guest/inventory/task_target.h"
#include "backend/guest/backup/live.h"
#include "backend/wire/params/backup.h"
#include "backend/wire/remedy.h"

static gboolean check_is_restoring(const Guest *guest, GError **error)
{
    if (!live_record_exists(guest->summary->native))
        return wire_fail(error, WIRE_ERROR_STATE, "%s %s has no unfinished live restore",
                         guest->id, guest->summary->name);
    return TRUE;
}

/* A running task is replaced only to change its options, since that pauses the VM. */
static gboolean check_resume(TaskStart *start, GError **error)
{
    const Guest *guest = guest_of_task(start);
    if (!check_is_restoring(guest, error))
        return FALSE;

    live_restore_monitor_wake();
    const BackupRestoreResumeParams params = backup_restore_resume_params(start->params);
    if (params.storage || params.given.bandwidth || params.given.salvage)
        return TRUE;

    const TaskInfo *task = live_restore_find_task(start->agent, guest->id);
    if (task && !task_info_has_ended(task))
        return wire_fail(error, WIRE_ERROR_BUSY,
                         "the live restore of %s is running already, as the task %s",
                         guest->summary->name, task->id);
    return TRUE;
}

static gboolean check_abandon(TaskStart *start, GError **error)
{
    const Guest *guest = guest_of_task(start);
    if (!check_is_restoring(guest, error))
        return FALSE;

    if (guest_state_is_active(guest_state(guest)))
        return wire_fail_remedy(error, REMEDY("guest.stop"), WIRE_ERROR_STATE, NULL,
                                "%s %s is not off: stop it first", guest->id,
                                guest->summary->name);
    return TRUE;
}

static const char *const resumptions[] = {LIVE_RESTORE_METHOD, NULL};

const TaskKind backup_live_task_kinds[] = {
    {.method = LIVE_RESTORE_METHOD,
     .lane = TASK_LANE_FREE, /* a paused VM must not wait for other guests' copies */
     .lets_power = TRUE,
     .while_restoring = TRUE,
     .continues = "backup.restore",
     .overrules = resumptions,
     .check = check_resume,
     .run = live_restore_run,
     .ended = backup_holds_review},
    {.method = "backup.restore_abandon",
     .lane = TASK_LANE_POWER,
     .while_restoring = TRUE,
     .overrules = resumptions,
     .check = check_abandon,
     .run = live_restore_abandon,
     .ended = backup_holds_review},
    {.method = NULL},
};
