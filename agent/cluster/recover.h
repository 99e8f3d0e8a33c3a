/* cluster/recover - goes on without what a cluster's store has lost, by a person's word.
 *
 * A node that starts alone does not know whether others went on without it, so it changes
 * nothing, also where corosync is quorate: by a quorum device, or as the agent of another node
 * does not run, or began with a new file. Nobody but a person can know that what is missing
 * does not come back, or may be given up. Then those who are here take its votes, in the log,
 * and go on by themselves from then on. What was changed only there is given up: that node
 * takes the documents of the others when it is back (backend/store/PROTOCOL.md, "Fewer votes").
 */
#pragma once

#include "agent/cluster/store/store.h"
#include "agent/rpc/request.h"

/* The nodes whose votes the store lacks: not here, or here with another file than the log
 * knows. Names, as far as known. */
GStrv cluster_recover_missing(const ClusterStore *part);
/* Answers cluster.recover once the store works. */
void cluster_serve_recover(Request *request);
/* The store works with a majority of its own. */
void cluster_recover_end(ClusterStore *part);
/* Nobody waits for it any more. */
void cluster_recover_cancel(ClusterStore *part);
