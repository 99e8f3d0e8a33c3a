/* store/private - shared by the files that implement store.h.
 *
 *    store.c    applies corosync.conf: joining and detaching from a store, leaving, membership
 *    views.c    the group's processes, their hellos, the resulting views, and the transport
 *    recover.c  continuing without lost members
 *
 * Everything runs in the main loop. Events report processes that join or leave the group. A
 * store view begins with the first hello after such an event, which assigns its number
 * (backend/store/stream.h). No messages are transported in between. */
#pragma once

#include "agent/cluster/store/store.h"
#include "backend/store/stream.h"

/* An agent process in the store's corosync process group. */
typedef struct {
    MembershipPeer peer;
    StoreMessageUnpacker *unpacker;
    gboolean known; /* its hello was received */
    StoreHello hello;
    guint stray_hellos; /* consecutive hello messages from another membership view */
    ClusterStorePeer status;
    guint other_version; /* the peer's store protocol version if it differs from ours; else 0 */
} ClusterStoreProcess;

struct ClusterStore {
    Agent *agent;
    Membership *membership;
    guint group;
    void (*left_cluster)(Agent *agent); /* may be NULL */
    void (*changed)(gpointer user);
    gpointer user;

    CorosyncText *conf; /* corosync.conf from cluster_store_set_corosync_conf(), or NULL */
    guint64 former_store_id;
    gboolean has_conf, grouped;
    guint32 node_id; /* this node's ID in corosync's process group */

    GPtrArray *peers;         /* of ClusterStoreProcess */
    gboolean has_view_number; /* `view` is valid: the current corosync membership's number */
    guint64 view;
    gint64 since;      /* monotonic */
    guint renewals;    /* new views forced by stray peers since membership last changed */
    gboolean renewing; /* a new membership view was requested, as vote counts changed */
    guint electorate;
    gboolean outlives;        /* offline members lose their store votes: see reconcile.h */
    gboolean forced_recovery; /* set by cluster.recover, until a real majority returns */
    StoreMessagePacker *packer;
    guint flush_source, hello_timer, quiet;
    guint64 hello_revision; /* store revision sent in the last hello message */
    guint receiving;        /* ID of the node that sent the data being unpacked */

    gboolean changing, leaving;
    gboolean adopt_documents; /* replace the local store's documents with the cluster's */
    gboolean had_majority;    /* the store has had a real (not forced) majority */
    guint losses, lost;       /* quorum losses and lost peers when it last had a majority */
    gint64 leaving_since;
    struct Request *recovering; /* cluster.recover request, answered once the store works */
    guint recover_timer;
};

/* ---- store.c ---- */

/* Configures the store from corosync.conf, once the store is available. */
void cluster_store_apply_corosync_conf(ClusterStore *self);
/* On the leader: starts the next membership change towards corosync.conf, if one is needed. */
void cluster_store_reconcile_members(ClusterStore *self);

/* ---- views.c ---- */

void cluster_store_peer_state_free(gpointer process);
/* Returns the node's agent in the store's corosync process group, or NULL. */
ClusterStoreProcess *cluster_store_find_peer(const ClusterStore *self, guint node);

/* Broadcasts a hello now; flags are StoreHello's. */
void cluster_store_send_hello(ClusterStore *self, guint8 flags);
/* Starts sending periodic hellos. */
void cluster_store_start_hello_timer(ClusterStore *self);
/* Returns TRUE if the member's agent is online and still has the same store database. */
gboolean cluster_store_is_member_present(const ClusterStore *self,
                                         const ConsensusMember *member);
/* Returns the votes of the online members; *total gets the votes of all members. */
guint cluster_store_count_online_votes(const ClusterStore *self, guint *total);
/* Requests a new membership view with the current vote counts. Returns FALSE if the present
 * view already has these counts. */
gboolean cluster_store_renew_epoch_if_stale(ClusterStore *self);
/* Records that the store has a real (not forced) majority, if that is the case. */
void cluster_store_mark_had_majority(ClusterStore *self);
/* Implements StoreGroup.send; user is the ClusterStore. */
void cluster_store_send(GBytes *message, gpointer user);
