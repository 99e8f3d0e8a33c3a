/* store/audit - who changed what in the cluster, also when that node is lost.
 *
 * What changes the cluster or ends a guest is kept in the store as well as in the node's own
 * database: the last CLUSTER_AUDIT_MAX entries, each in a document of its own,
 * audit/at/TIME-NODE. Nobody competes for a place, so none is lost however many write at once.
 * The entry of a change of documents travels in the same transaction (rpc/audit.h): both are
 * there or neither. What the store does not take now (no majority) is only in the node's own
 * database.
 *
 * Entries of earlier versions, audit/NUMBER, are read too, and are the first to go.
 */
#pragma once

#include "agent/agent.h"
#include "backend/store/store.h"

#include <jansson.h>

#define CLUSTER_AUDIT_MAX 2048

/* The entry, as audit.list answers it, with its node. */
void cluster_audit_add(Agent *agent, const json_t *entry);
/* The same, as a part of a transaction. */
void cluster_audit_put(const Store *store, StoreTransaction *transaction, const json_t *entry);
/* Those of other nodes, merged into the rows of this one, which are newest first: a new
 * array of at most limit. */
json_t *cluster_audit_merge(const Agent *agent, const json_t *rows, guint limit);
