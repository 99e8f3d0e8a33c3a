/* placement/status - what each node tells the others of itself, for their placements. */
#pragma once

#include "agent/ha/members.h"
#include "agent/ha/owners.h"
#include "backend/wire/struct.h"

#define HA_STATUS_FOLDER "ha/status"

/* The object locked by tasks that execute a cluster.moves plan. */
#define HA_PLAN_OBJECT "cluster"

/* ha/status/NODE. trouble: why the node cannot run HA guests. memory: what its guests without a
 * memory limit use beyond HA_MEMORY_STEP each. migrating: see
 * ha_find_node_with_running_migration(). storages: its faulty storages, as name -> "failed" or
 * "silent". */
#define HA_STATUS(X)                                                                           \
    X(STRING, trouble) X(INTEGER, memory) X(BOOLEAN, migrating) X(JSON, storages)
WIRE_STRUCT(HaStatus, ha_status, HA_STATUS)

typedef struct HaStatuses HaStatuses;

HaStatuses *ha_statuses_new(const Agent *agent, const HaOwners *owners);
void ha_statuses_free(HaStatuses *statuses);
/* Writes this node's status if it has changed. has_guests: the cluster has HA guests. */
void ha_statuses_publish(HaStatuses *statuses, const char *trouble, gboolean has_guests);
/* Reads the node's status from the store. It is borrowed until a changed one is read. */
HaStatus ha_statuses_read(HaStatuses *statuses, const char *node);
/* Returns `storages` of the node's status as last read, or NULL. */
const json_t *ha_statuses_get_storage_faults(const HaStatuses *statuses, const char *node);

/* Returns a node that is migrating guests or executing a migration plan, or NULL. own_plans:
 * also count this node's cluster.moves tasks. */
const char *ha_find_node_with_running_migration(const Agent *agent, const HaMembers *members,
                                                gboolean own_plans);
