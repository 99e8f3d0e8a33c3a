/* disks/refs - finds the users of a path in the whole cluster: see backend/guest/refs.h.
 *
 * Each online node is queried through its agent, which knows its own links, mounts and images.
 * For an offline node, the definitions in the store are used; they are current, since they
 * cannot be changed there. If a node can neither be queried nor is known to be offline (its
 * agent is unresponsive, or this partition has no quorum), the result is an error, and nothing
 * may be removed. The store also supplies the definitions of missing guests (missing.h).
 *
 * To prove that a local path is the same file on another node, a probe file with a random name
 * is created next to it, and the other node looks for that.
 *
 * The query is prepared in the main loop and executed in a worker. */
#pragma once

#include "agent/agent.h"
#include "backend/guest/driver.h"

#define GUEST_REFS_DEADLINE 120000 /* ms; deadline of the worker that runs the query */

typedef struct ClusterPathUsage ClusterPathUsage;

/* person: the user on whose behalf the other agents are queried. */
ClusterPathUsage *cluster_path_usage_new(const Agent *agent, const char *person);
void cluster_path_usage_free(ClusterPathUsage *refs);
/* Returns GuestSettings with which guest drivers look for the users of a path on all nodes, not
 * just this one. Valid as long as the ClusterPathUsage. */
const GuestSettings *cluster_path_usage_guest_settings(const ClusterPathUsage *refs);

/* Returns the answer of another node that is online, or NULL. Steals params. Blocks. */
json_t *cluster_path_usage_call_member(const ClusterPathUsage *refs, const char *node,
                                       const char *method, json_t *params);
/* Whether the path is in a shared storage, or on a file system of a network. Blocks. */
gboolean cluster_path_is_on_shared_storage(const json_t *catalog, const char *path);
/* Whether a path that a guest of another node uses is the same file there as here. If that node
 * cannot be asked, the function above decides. Blocks. */
gboolean cluster_path_usage_is_same_on_node(const ClusterPathUsage *refs, const char *path,
                                            const char *node);
