/* replication/tasks - replica.add and replica.run, and what replication asks of all other
 * tasks. */
#pragma once

#include "agent/replication/site.h"
#include "agent/task/kind.h"
#include "backend/wire/params/replica.h"

/* The first step of each task's process, also of a recovery. Runs on the task's guests give way
 * (lock.h). If the task brings a guest of a lost node here, this node's replica becomes that
 * guest, and the job is told how much is lost; WIRE_ERROR_STATE when that must not be. */
gboolean replica_task_begin(const TaskKind *kind, const TaskRequest *request, const Job *job,
                            GError **error);

/* Warns the job if the task's guest has lost a replicated disk, and protects the replica as in
 * loss.h. replaces: the task is about to replace the guest's disks. */
gboolean replica_task_review(const TaskRequest *request, gboolean replaces, const Job *job,
                             GError **error);

/* For the guest of a task; document may be NULL. */
ReplicaSite replica_task_site(const TaskRequest *request, const json_t *document,
                              const Job *job);
/* Has this node's agent change the document, and returns its answer. */
json_t *replica_task_note(const ReplicaSite *site, ReplicaNoteParams params, GError **error);
