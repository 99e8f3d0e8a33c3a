/* cluster/cluster - this node's part in a cluster: membership as it is, in words, in the
 * inventory and as alarms.
 *
 * A node without /etc/corosync/corosync.conf is in no cluster, and all here is quiet.
 * Otherwise the node's object says cluster, quorate, members and cluster_size, and whatever
 * is not well is an alarm (problems.h). The file is read in a worker when corosync
 * says that something changed, never in the main loop.
 */
#pragma once

#include "agent/agent.h"
#include "agent/cluster/problems.h"
#include "agent/rpc/request.h"
#include "backend/corosync/conf.h"
#include "backend/corosync/membership.h"

/* The groups of backend/corosync/membership.h, by index: agents only; agents with whoever
 * changes corosync.conf (change/change.h); and agents that tell of themselves (clocks.h). */
enum { CLUSTER_GROUP_AGENTS, CLUSTER_GROUP_CONFIG, CLUSTER_GROUP_VITALS };
#define CLUSTER_GROUPS_NAMES "gantry/1", "gantry/1/config", "gantry/1/clocks"

typedef struct ClusterPart ClusterPart;

/* What membership means for guests and high availability, which it does not know. */
typedef struct {
    /* The nodes that are not seen, by name, are others now. */
    void (*lost)(Agent *agent, GHashTable *nodes);
    /* This node is alone again. */
    void (*left)(Agent *agent);
    gboolean (*may_leave)(const Agent *agent, GError **error);
} ClusterHooks;

ClusterPart *cluster_part_new(Agent *agent, const ClusterHooks *hooks);
void cluster_part_free(ClusterPart *part);

/* corosync.conf as it was read last; NULL: this node is in no cluster. Borrowed. */
const CorosyncText *cluster_part_conf(const ClusterPart *part);
/* Why corosync.conf, though there is one, can't be used; or NULL. */
const char *cluster_part_trouble(const ClusterPart *part);
/* The nodes of the cluster that this one does not see: names, see lost.h. Borrowed. */
GHashTable *cluster_part_lost(const ClusterPart *part);
/* What another node says of this one's membership: standing.h. Borrowed; or NULL. */
const ClusterWord *cluster_part_word(const ClusterPart *part);
/* Whether that node is none of the cluster's any more: it left or was removed, and is not only
 * off. */
gboolean cluster_part_has_left(const ClusterPart *part, const char *node);
/* The nodes whose corosync.conf is another than the one here, though of the same version. */
GStrv cluster_part_strays(const ClusterPart *part);
/* Its part in the store that the cluster's agents share. */
struct ClusterStore *cluster_part_store(const ClusterPart *part);
/* The store was loaded, or its state is another. */
void cluster_part_store_changed(ClusterPart *part);
Membership *cluster_part_membership(const ClusterPart *part);
/* The file, or corosync's run, has been changed by the agent: look again. */
void cluster_part_refresh(ClusterPart *part);

/* WIRE_ERROR_STATE when something on this node still needs the cluster. */
gboolean cluster_part_may_leave(const ClusterPart *part, GError **error);

/* The nodes of the cluster as the store has them: cluster_nodes_list(). */
json_t *cluster_part_nodes(const ClusterPart *part);
/* Answers cluster.status. */
void cluster_part_status(ClusterPart *part, Request *request);
