#include "backend/wire/task.h"

static const char *const state_names[TASK_STATE_COUNT] = {
    [TASK_QUEUED] = "queued", [TASK_RUNNING] = "running",     [TASK_DONE] = "done",
    [TASK_FAILED] = "failed", [TASK_CANCELLED] = "cancelled",
};

const char *task_state_name(TaskState state)
{
    return (unsigned)state < TASK_STATE_COUNT ? state_names[state] : "?";
}

gboolean task_state_from_name(const char *name, TaskState *out)
{
    for (int i = 0; name && i < TASK_STATE_COUNT; i++) {
        if (g_str_equal(state_names[i], name)) {
            *out = (TaskState)i;
            return TRUE;
        }
    }
    return FALSE;
}

gboolean task_state_has_ended(TaskState state)
{
    return state != TASK_QUEUED && state != TASK_RUNNING;
}

TaskState task_state_of(const json_t *task)
{
    TaskState state = TASK_FAILED;
    (void)task_state_from_name(json_string_value(json_object_get(task, "state")), &state);
    return state;
}
