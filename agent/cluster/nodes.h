/* cluster/nodes - what the store holds of the cluster's nodes.
 *
 *   nodes/NAME  {"number":N,"addresses":[...],"agent":V,"cpus":N,"memory":BYTES,"kvm":B,
 *                "host":UUID}, the last as libvirt says
 *
 * Each node writes its own, when it differs from what is so, for the others to know what it
 * is while it is off. corosync.conf says which nodes there are: the document of one that is not
 * in it any more gets "removed":SECONDS since 1970, by the agent that leads the store, and is
 * kept so for CLUSTER_NODES_REMEMBERED, so that a node which was off hears what became of it
 * (standing.h). One that was not seen any more when it was removed gets "dead":true, too:
 * nobody looks after its guests but those who are left. A machine in no cluster has neither
 * number nor addresses, and keeps its own document only.
 *
 *   cluster/upgraded  {"from":"0.1.0"}
 *
 * The first later agent in a cluster of 0.1.0 writes this together with its own document, which
 * would otherwise erase the evidence. 0.2.0 does not write it.
 */
#pragma once

#include "agent/agent.h"
#include "agent/cluster/problems.h"

#define CLUSTER_NODES_FOLDER     "nodes"
#define CLUSTER_NODES_REMEMBERED 15552000 /* seconds: 180 days */

typedef struct ClusterNodes ClusterNodes;

/* changed: a node's document is another. */
ClusterNodes *cluster_nodes_new(Agent *agent, void (*changed)(gpointer user), gpointer user);
void cluster_nodes_free(ClusterNodes *nodes);

/* Something is otherwise, or the store can be written again: makes the documents right. leads:
 * this agent leads the store, or is alone in it. */
void cluster_nodes_review(ClusterNodes *nodes, const ClusterFacts *facts, gboolean leads);

/* Names of those that were dead when they were removed. */
GPtrArray *cluster_nodes_dead(const Store *store);
/* Those that were removed, of CorosyncNode, with names and addresses. store may be NULL. */
GPtrArray *cluster_nodes_removed(const Store *store);
/* All members, as {name, number, addresses, agent, cpus, memory, kvm, member}, as far as each
 * is known: a new array. */
json_t *cluster_nodes_list(const ClusterFacts *facts);
/* The name of the node with that number, or NULL. */
char *cluster_nodes_name(const Store *store, guint number);
/* Another node that libvirt takes for the same host as that one, or NULL. Borrowed from the
 * store's paths: valid until the main context runs again. */
const char *cluster_nodes_twin(const Store *store, const char *name);
/* The document of that node: a new object, empty if there is none. store may be NULL. */
json_t *cluster_nodes_find(const Store *store, const char *name);

/* Whether the node's agent is of the preview, which calls itself 0.1.0 but names no host. A
 * 0.1.0 that has never reached libvirt is taken for it too. */
gboolean cluster_nodes_is_preview(const Store *store, const char *name);
/* Whether this cluster, or single node, was upgraded from 0.1.0 or the preview while no node
 * had 0.2.0. */
gboolean cluster_nodes_come_from_0_1(const Store *store);
/* The name of a member whose agent is older than a release ("0.2.0"), or NULL. The preview is
 * older than 0.1.0. only: no other node counts; may be NULL. The caller frees it. */
char *cluster_nodes_older(const Store *store, const char *release, const char *only);
