/* cluster/standing - asks the peers about this node's membership while it is isolated.
 *
 * A node that was offline during a cluster change cannot learn of it from corosync, because the
 * others reject it. So while it is alone, or its corosync is not running, its agent polls the
 * other agents (agent/peer/peers.h) in turn until one replies. The status can then report the
 * cause and the remedy (problems.h). */
#pragma once

#include "agent/cluster/problems.h"

typedef struct ClusterStanding ClusterStanding;

/* changed is called when the peers' report changes. */
ClusterStanding *cluster_standing_new(Agent *agent, void (*changed)(gpointer user),
                                      gpointer user);
void cluster_standing_free(ClusterStanding *standing);

/* Starts or stops polling, depending on whether this node is isolated. */
void cluster_standing_update(ClusterStanding *standing, const ClusterFacts *facts);
/* Returns the last report, borrowed; NULL if no peer has replied or this node is not
 * isolated. */
const ClusterWord *cluster_standing_verdict(const ClusterStanding *standing);
