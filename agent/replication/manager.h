/* replication/manager - keeps the replicas of this node's guests young, and this node's copies
 * of other guests as the store says (document.h).
 *
 * It starts a run when one is due and no task is at work on the guest, one at a time for each
 * guest, and raises an alarm for a copy that is too old. It acts only while the store is up to
 * date: a node that was away must first hear what became of its guests.
 */
#pragma once

#include "agent/local/task_info.h"
#include "agent/rpc/request.h"

typedef struct ReplicaManager ReplicaManager;

/* The store must be loaded. */
ReplicaManager *replica_manager_new(Agent *agent);
void replica_manager_free(ReplicaManager *manager); /* accepts NULL */

/* A task has made runs: its result has a RunReport for each in "runs". */
void replica_manager_note_task(ReplicaManager *manager, const TaskInfo *info);
/* While a run is at work on that guest, its brief pauses are not told. */
void replica_set_steady(const Agent *agent, const char *id, gboolean steady);
/* Answers replica.receive. */
void replica_manager_receive(ReplicaManager *manager, Request *request);
/* Answers replica.release. */
void replica_manager_release(ReplicaManager *manager, Request *request);
/* What only the source knows: NUMBER -> NODE -> the last run, as RunReport; a new object.
 */
json_t *replica_manager_runs(const ReplicaManager *manager);
