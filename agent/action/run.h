/* action/run - carries out an action, or plans it (backend/wire/action/action.h), in a task's
 * process. Any task that works on several guests can hand its targets to this.
 *
 * Targets run at once, and one that fails does not hold up the others. A target's calls run in
 * their order until one fails. If it has several, all are checked before the first is made.
 *
 * If the caller accepts `downtime`, a target is planned first. A guest that the plan needs off
 * is shut down, and started again afterwards: also after a failure or a cancellation, and by
 * the recovery if the process is killed. */
#pragma once

#include "agent/task/kind.h"
#include "backend/wire/action/action.h"

/* What the TaskKind of such a task needs. It writes the job's journal. */
#define ACTION_TASK_KIND ACTION_TASK_FLAGS, .recover = action_recover
#define ACTION_TASK_FLAGS                                                                      \
    .lane = TASK_LANE_FREE, .as_owner = TRUE, .reports = TRUE, .grace = 600, .has_dry_run = TRUE

/* targets: of ActionTarget, each with its name, node and calls. parallel: the most of them at a
 * time; 0: as many as the nodes take, or a few if they may be shut down.
 *
 * Sets *result to an ActionResult, also if it fails. It fails if no target has succeeded, with
 * the whole error of a single one. Otherwise each that has failed is a shortfall. In a dry run
 * it makes the plan, which has obstacles instead. */
gboolean action_run(const TaskRequest *request, const Job *job, const json_t *targets,
                    guint parallel, json_t **result, GError **error);

typedef struct {
    guint parallel;
    /* One at a time, and none after one has failed, unless its result says `skipped`. Those
     * left have WIRE_ERROR_CANCELLED. */
    gboolean in_turn;
    guint busy; /* seconds for which a call waits if another task holds its guest */
    /* Asked before each target, whose error it sets. May be NULL. */
    gboolean (*may_begin)(const TaskRequest *request, GError **error);
} ActionPace;

/* Like action_run(). A plan covers all targets, whatever the pace. */
gboolean action_run_paced(const TaskRequest *request, const Job *job, const json_t *targets,
                          const ActionPace *pace, json_t **result, GError **error);

/* A TaskKind.recover(). */
gboolean action_recover(const TaskRequest *request, const json_t *note, const Job *job,
                        char **outcome, GError **error);
