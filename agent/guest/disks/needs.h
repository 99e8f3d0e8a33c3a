/* disks/needs - who in the whole cluster needs a path: see backend/guest/needs.h.
 *
 * Each node that is seen is asked by its agent, which knows its own links, mounts and images.
 * For one that is off the cluster's store speaks: its definitions are as they were last, since
 * nobody can change them there. While a node is neither asked nor known to be off (its agent is
 * silent, this side of a cut has no majority), the answer is an error, and nothing may be
 * removed.
 *
 * Whether a path of this node is the same file on another one is proved, not guessed: a file
 * with a random name is made beside it, and the other node looks where it has that.
 *
 * The question is put together in the main loop, and answered in a worker.
 */
#pragma once

#include "agent/agent.h"
#include "backend/guest/driver.h"

#define GUEST_NEEDS_DEADLINE 120000 /* ms, for a worker that asks */

typedef struct ClusterNeeds ClusterNeeds;

/* person: for whom the other agents are asked. */
ClusterNeeds *cluster_needs_new(const Agent *agent, const char *person);
void cluster_needs_free(ClusterNeeds *needs);
/* Drivers with these settings ask the whole cluster. They live as long as needs. */
const GuestSettings *cluster_needs_settings(const ClusterNeeds *needs);
