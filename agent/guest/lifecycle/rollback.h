/* lifecycle/rollback - snapshot rollback, shared by VMs and containers. Blocks. */
#pragma once

#include "agent/guest/disks/unused.h"
#include "agent/task/kind.h"

/* What the rollback's task would have in its TaskRequest. The session adds this to the plan's
 * parameters if the caller may roll the guest back. */
#define ROLLBACK_CALLER(X) X(STRING, owner) X(INTEGER, role) X(JSON, settings)
WIRE_STRUCT(RollbackCaller, rollback_caller, ROLLBACK_CALLER)

/* Returns guest.rollback_plan's answer, or fails as the rollback would. Changes nothing. */
json_t *guest_rollback_plan(const GuestContext *guest, const json_t *params, GError **error);

/* The task guest.rollback. */
gboolean guest_rollback_run(const TaskRequest *request, const GuestSettings *settings,
                            const Job *job, json_t **result, GError **error);

/* Deletes a snapshot of the task's guest, and a cloud-init seed that only this snapshot used.
 * Fails with WIRE_ERROR_STATE if it is protected. */
gboolean guest_snapshot_delete(const TaskRequest *request, const GuestSettings *settings,
                               const char *name, const Job *job, GError **error);
