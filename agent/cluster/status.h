/* cluster/status - this node's view of the cluster, the result of cluster.status. Pure, except
 * for reading the clock. */
#pragma once

#include "agent/cluster/problems.h"

#include <jansson.h>

/* The cluster's name, as corosync.conf has it; NULL when there is none. Borrowed. */
const char *cluster_status_name(const ClusterFacts *facts);
json_t *cluster_status_json(const ClusterFacts *facts);
