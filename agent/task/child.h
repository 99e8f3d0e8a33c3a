/* task/child - the process that runs a task: `gantryd task --directory DIR ID`.
 *
 * It takes the task's lock, reads request.json, finds the method's task kind (kind.h) and runs
 * it with a Job. The Job writes progress, log and journal (the "note") to the task's directory
 * (see task/files), and SIGTERM cancels it. The result is written before the process exits.
 * With --recover, it passes the journal of an interrupted run to the kind's recover(), and
 * removes the journal on success.
 *
 * A failed run also leaves its journal, so run() need not roll back: the agent starts a
 * recovery. A successful run's journal is removed.
 *
 * The process does nothing if another one holds the lock or the task has already run. */
#pragma once

#include "agent/task/kind.h"

/* Called before a task's run() or recover(); if it fails, that function fails too. */
typedef gboolean (*TaskBeginHook)(const TaskKind *kind, const TaskRequest *request,
                                  gboolean recovers, const Job *job, GError **error);
void task_child_set_pre_run_hook(TaskBeginHook begin);
/* Answers job_may_commit(). */
typedef gboolean (*TaskCommitHook)(const TaskKind *kind, const TaskRequest *request,
                                   const Job *job, GError **error);
void task_child_set_commit_hook(TaskCommitHook may_commit);
/* Called before the result is written, to release what the next task may need. */
void task_child_set_post_run_hook(void (*end)(void));

/* argv: "task" and the following arguments. Returns the exit status: 0 if the result was
 * written, even if it is an error. */
int task_child_main(TaskKindFind find, int argc, char **argv);
