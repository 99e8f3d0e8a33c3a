/* replication/handover - the moment that a guest's old disks hold after it migrated to a
 * replica.
 *
 * The migration's runs leave it in REPLICA_RUN/NUMBER.handover, with the guest's idle token
 * (replicated.h). A later run, task, start or boot voids it, so a migration that was rolled
 * back vouches for nothing. */
#pragma once

#include "agent/replication/context.h"

/* moment: a ReplicaSyncPoint. time: when it was, in seconds since 1970. */
#define REPLICA_HANDOVER(X) X(JSON, moment) X(NUMBER, time) X(STRING, token)
WIRE_STRUCT(ReplicaHandover, replica_handover, REPLICA_HANDOVER)

/* If this fails, the job gets a warning, and the old disks are incomplete until the next run.
 */
void replica_handover_save(const ReplicaContext *site, const ReplicaHandover *handover);
void replica_handover_void(const ReplicaContext *site);
/* Returns whether there is one that nothing has voided. Its migration may have failed. */
gboolean replica_handover_exists(const ReplicaContext *site);
/* Returns a ReplicaHandover as a new object, or NULL unless the guest left by that migration.
 */
json_t *replica_handover_read(const ReplicaContext *site);
