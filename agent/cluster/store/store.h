/* store/store - this node's connection to the store that the cluster's agents replicate.
 *
 * Connects the store (backend/store/store.h) to the agents' group (CLUSTER_GROUP_AGENTS):
 * reports who is online, transports its messages and, on the leader, keeps the store's members
 * in line with corosync.conf:
 *
 *    - gantry.store in corosync.conf, a number written by the founding node, identifies the
 *      cluster's store. A previously standalone node starts afresh and is added.
 *    - reconcile.h decides which of corosync.conf's nodes are members, and their votes.
 *    - A node becomes standalone only after an explicit leave, which renames corosync.conf to
 *      COROSYNC_CONF_LEFT. A file that is merely missing changes nothing.
 *
 * If a node started the view (backend/store/stream.h) with a different hello than the rest, and
 * so is alone in it, its hellos reveal that; the node with the lowest number then has all start
 * a new view.
 *
 * The expected votes are those of the log's members. They are fewer if an administrator has
 * lowered them in corosync (cluster.expected) or the store (recover.h), or if this node
 * survives the loss of half the cluster: see backend/store/PROTOCOL.md, "Fewer votes". */
#pragma once

#include "agent/agent.h"
#include "backend/corosync/conf.h"
#include "backend/corosync/membership.h"
#include "backend/store/store.h"

typedef struct ClusterStore ClusterStore;

/* changed is called when the store's state, or a peer's reported status, changes. */
ClusterStore *cluster_store_new(Agent *agent, Membership *membership, guint group,
                                void (*changed)(gpointer user), gpointer user);
void cluster_store_free(ClusterStore *self);
/* Sets the callback that runs when this node has left the cluster's replicated store. */
void cluster_store_set_leave_callback(ClusterStore *self, void (*left)(Agent *agent));

/* Sets the current corosync.conf (NULL: none). left: the ID of the replicated store of the
 * cluster that this node has left (0: none). */
void cluster_store_set_corosync_conf(ClusterStore *self, const CorosyncText *conf,
                                     guint64 left);
/* Events of the group. */
void cluster_store_on_membership_change(ClusterStore *self, const MembershipPeer *peers,
                                        guint count);
void cluster_store_on_message(ClusterStore *self, const MembershipPeer *from, const void *data,
                              size_t size);
/* Call on a new corosync view, since the expected votes may have changed. */
void cluster_store_on_membership_view(ClusterStore *self);
/* Call when the local store's StoreState has changed, or the store was loaded. */
void cluster_store_on_state_changed(ClusterStore *self);

/* A node's last reported store status; NULL if it has sent none since it came online. */
typedef struct {
    StoreState state;
    guint64 revision, applied;
} ClusterStorePeer;
const ClusterStorePeer *cluster_store_peer_status(const ClusterStore *self, guint node);
/* Whether that node is online and counts towards the store's majority. A new node does so only
 * once it has the documents, which is later than in corosync. */
gboolean cluster_store_has_vote(const ClusterStore *self, guint node);

/* Returns the node's store protocol version if it differs from ours, so that none of its
 * messages are understood; otherwise 0. */
guint cluster_store_get_mismatched_version(const ClusterStore *self, guint node);

/* Returns TRUE if this node is the store's leader or its only member. */
gboolean cluster_store_is_leader(const ClusterStore *self);

/* Removes this node from the store's members, so that the rest form a majority without it. If
 * done gets an error, the node remains a member. */
void cluster_store_remove_local_member(ClusterStore *self, StoreDone done, gpointer user);
/* Call after an explicit join. If the local store is another cluster's, or has an earlier store
 * ID (gantry.store) of this one, the cluster's store replaces it. Its documents are set
 * aside. */
void cluster_store_resync_after_join(ClusterStore *self);
/* Call when this node is not leaving the cluster. If it left the cluster store's consensus
 * group a while ago but is still in the cluster, it is added to the group again. */
void cluster_store_cancel_overdue_leave(ClusterStore *self);
