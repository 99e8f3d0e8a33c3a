/* action/target - plans or makes the calls of one target. Runs in the action's threads. */
#pragma once

#include "agent/action/downtime.h"
#include "backend/wire/action/action.h"

typedef struct {
    const TaskRequest *request;
    const Job *job;
    Links *links;
    Downtime *downtime;
    ActionTarget target;
    gboolean is_alone; /* the action has no other target */
    guint busy;        /* see ActionPace */

    /* See ActionOutcome. The caller sets result to an object, and frees all three. */
    json_t *result, *task;
    GError *error;
    gboolean is_task_error;
    gboolean has_changed; /* a call has succeeded, at least in part */
} TargetRun;

void target_plan(TargetRun *run);
void target_act(TargetRun *run);
