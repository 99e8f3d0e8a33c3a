/* recovery/mark - tells a node that boots without quorum which of its guests were
 * restored elsewhere meanwhile (guest/recovery/start_gate.h).
 *
 * A mark is a tiny backup in the group host/recovered-NUMBER-DIGEST, where DIGEST stands for
 * the cluster and the lost node. So every kind of store can hold one, the right to back up is
 * enough to write it, and pruning the guest's backups leaves it alone.
 *
 * A restore writes it to each shared storage of the lost node that has backups of the guest.
 * That node reads the marks with recovery.marks, and removes them with recovery.unmark once it
 * has quorum, since the cluster's store then says the same. */
#pragma once

#include "agent/agent.h"
#include "agent/task/kind.h"

/* If the restore of a new guest recovers a lost node's guest, adds the mark to its task's
 * parameters. saved_name: the guest's name in the backup; may be NULL. */
void recovery_mark_plan(const Agent *agent, json_t *params, const char *saved_name);

/* For the task; these block, and do nothing unless a mark was planned. */

/* Call before the restore. A failure is only logged: a full or read-only storage must not
 * prevent a recovery. */
void recovery_mark_write(const TaskRequest *request, const Job *job);
/* Call after the restore, during which the node may have been back and removed the mark. If
 * there can be none, warns, and sets "unmarked" in the task's result. */
void recovery_mark_confirm(const TaskRequest *request, const Job *job, json_t *result);
