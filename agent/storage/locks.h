/* storage/locks - the agents' half of the cluster's locks; backend/storage/lock.h has the
 * rules.
 *
 *   lock/NAME   {"node": who holds it, "token": which of its processes}
 */
#pragma once

#include "agent/rpc/request.h"

typedef struct StorageLocks StorageLocks;

/* Removes the locks that have expired, from now on. The store must live as long. */
StorageLocks *storage_locks_new(struct Store *store);
void storage_locks_free(StorageLocks *locks); /* accepts NULL */

/* storage.lock and storage.unlock */
void storage_locks_serve_lock(Request *request);
void storage_locks_serve_unlock(Request *request);

/* For the agent's child processes: a StorageLockCall. */
json_t *storage_locks_call(const char *method, json_t *params, GError **error);
