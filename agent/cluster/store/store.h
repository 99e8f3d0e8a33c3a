/* store/store - this node's part in the store that the cluster's agents share.
 *
 * Joins the store (backend/store/store.h) to the agents' group (CLUSTER_GROUP_AGENTS):
 * tells it who is there, carries its messages, and, on the node that leads, keeps the
 * store's members what corosync.conf says:
 *
 *   - Which store is the cluster's stands in corosync.conf as gantry.store, a number that
 *     the founder wrote. A node that was alone until then begins anew and is taken in.
 *   - Who of corosync.conf's nodes is a member, and with how many votes: reconcile.h.
 *   - A node is alone again when somebody let it leave: corosync.conf is gone and lies
 *     beside as COROSYNC_CONF_LEFT. A file that is only missing changes nothing.
 *
 * A node that took another hello than the rest for the beginning of the view
 * (backend/store/stream.h), and so is alone in it, is noticed by its hellos; the one with the
 * lowest number then has all begin anew.
 *
 * Which votes are expected: those of the log's members; or fewer, when a person has told
 * corosync so (cluster.expected) or the store (recover.h), or when this node outlives one half
 * of the cluster: see backend/store/PROTOCOL.md, "Fewer votes".
 */
#pragma once

#include "agent/agent.h"
#include "backend/corosync/conf.h"
#include "backend/corosync/membership.h"
#include "backend/store/store.h"

typedef struct ClusterStore ClusterStore;

/* changed: the state of the store, or a peer's line, is another. */
ClusterStore *cluster_store_new(Agent *agent, Membership *membership, guint group,
                                void (*changed)(gpointer user), gpointer user);
void cluster_store_free(ClusterStore *part);
/* Called when the store has parted with the cluster's. */
void cluster_store_on_left(ClusterStore *part, void (*left)(Agent *agent));

/* corosync.conf as it is now (NULL: there is none), and the number of the store that this
 * node was let out of (0: none). */
void cluster_store_conf(ClusterStore *part, const CorosyncText *conf, guint64 left);
/* Events of the group. */
void cluster_store_members(ClusterStore *part, const MembershipPeer *peers, guint count);
void cluster_store_message(ClusterStore *part, const MembershipPeer *from, const void *data,
                           size_t size);
/* A new view of corosync's: expected votes may be others. */
void cluster_store_view(ClusterStore *part);
/* The store's own state changed, or it was loaded. */
void cluster_store_changed(ClusterStore *part);

/* What a node said of its store last; NULL: nothing since it came. */
typedef struct {
    StoreState state;
    guint64 revision, applied;
} ClusterStorePeer;
const ClusterStorePeer *cluster_store_peer(const ClusterStore *part, guint node);

/* The version of the store's protocol that the node's agent speaks, if it is not this one's:
 * then nothing of it is understood. Else 0. */
guint cluster_store_other_version(const ClusterStore *part, guint node);

/* This node leads the store, or is alone in it. */
gboolean cluster_store_leads(const ClusterStore *part);

/* Takes this node out of the store's members, so that those who stay are a majority
 * without it. done may get an error, and then it stays a member. */
void cluster_store_leave(ClusterStore *part, StoreDone done, gpointer user);
/* This node has joined a cluster by somebody's wish: should its store be of another, or of this
 * one under an earlier number, it gives it up for the cluster's. Its documents are kept aside.
 */
void cluster_store_adopt(ClusterStore *part);
/* Nothing leads out of the cluster at present: a node that was to leave some time ago, and
 * is still here, is taken in again. */
void cluster_store_stay(ClusterStore *part);
