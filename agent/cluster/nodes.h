/* cluster/nodes - the node documents in the store.
 *
 *    nodes/NAME  {"number":N,"addresses":[...],"agent":V,"cpus":N,"memory":BYTES,"kvm":B,
 *                 "host":UUID,"move_address":A}; host is as reported by libvirt, and
 *                 move_address is in the subnet of the setting move_network
 *
 * Each node updates its own document when it is out of date, so that the others have this data
 * while the node is offline. corosync.conf defines which nodes exist. When a node is no longer
 * in it, the store's leader adds "removed":SECONDS since 1970 to its document, which is kept
 * for CLUSTER_NODES_RETENTION, so that a node that was offline can learn of its removal
 * (peer_poll.h). A node that was unreachable when removed also gets "dead":true: the remaining
 * nodes are responsible for its guests. A standalone machine has no number or addresses, and
 * keeps only its own document. */
#pragma once

#include "agent/agent.h"
#include "agent/cluster/problems.h"

#define CLUSTER_NODES_FOLDER    "nodes"
#define CLUSTER_NODES_RETENTION 15552000 /* seconds: 180 days */

typedef struct ClusterNodes ClusterNodes;

/* changed is called when a node's document changes. */
ClusterNodes *cluster_nodes_new(Agent *agent, void (*changed)(gpointer user), gpointer user);
void cluster_nodes_free(ClusterNodes *nodes);

/* Updates the node documents in the store. Call after a change, or when the store is writable
 * again. leads: this agent is the store's leader or its only member. */
void cluster_nodes_sync_records(ClusterNodes *nodes, const ClusterFacts *facts, gboolean leads);

/* The functions from here to cluster_nodes_read_document() accept a NULL store. */

/* Returns the names of the nodes that were unreachable when they were removed. */
GPtrArray *cluster_nodes_list_removed_while_down(const Store *store);
/* Returns the removed nodes as CorosyncNode, with names and addresses. */
GPtrArray *cluster_nodes_list_removed(const Store *store);
/* Returns a new object that maps each node's name to its address on the migration network. */
json_t *cluster_nodes_migration_addresses(const Store *store);
/* Returns a new array of all members, each with the known fields of {name, number, addresses,
 * agent, cpus, memory, kvm, member}. */
json_t *cluster_nodes_list(const ClusterFacts *facts);
/* Returns a new array of the node's addresses, without gaps for unused links. */
json_t *cluster_node_addresses_json(const CorosyncNode *node);
/* Returns the name of the node with that number, or NULL. */
char *cluster_nodes_name_by_number(const Store *store, guint number);
/* Returns another node with the same libvirt host UUID as the named one, or NULL. Borrowed from
 * the store's paths: valid until the main context runs again. */
const char *cluster_nodes_find_other_on_same_host(const Store *store, const char *name);
/* Returns the node's record in the cluster store as a new object, empty if there is none. */
json_t *cluster_nodes_read_document(const Store *store, const char *name);

/* The one guard of whatever a node with the previous release would misread. Returns the name
 * (g_free) of such a member, even if it is offline; or NULL if all run this release. */
char *cluster_nodes_find_older(const Store *store);
