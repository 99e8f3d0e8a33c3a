/* store/private - what the parts of store.h share.
 *
 *   store.c        what corosync.conf says, put in force: joining a store, parting
 *                          with it, leaving, and who its members are to be
 *   views.c  who is in the group, what they say of themselves (hellos), and the
 *                          views of the store that come of it
 *   carry.c  the store's messages, there and back
 *   recover.c      going on without what is lost
 *
 * All of it runs in the main loop. The group's processes come and go by events; a view of
 * the store begins with the first hello after that, which gives it its number
 * (backend/store/stream.h). Between the two nothing is carried.
 */
#pragma once

#include "agent/cluster/store/store.h"
#include "backend/store/stream.h"

/* A process in the group. */
typedef struct {
    MembershipPeer peer;
    StoreUnpacker *unpacker;
    gboolean known; /* it has said hello: */
    StoreHello hello;
    guint astray; /* so many of them in a row were out of another view */
    ClusterStorePeer line;
    guint other_version; /* of the stream, if it has spoken another; else 0 */
} ClusterStoreProcess;

struct ClusterStore {
    Agent *agent;
    Membership *membership;
    guint group;
    void (*left_cluster)(Agent *agent); /* may be NULL */
    void (*changed)(gpointer user);
    gpointer user;

    CorosyncText *conf; /* as last told, or NULL */
    guint64 left;
    gboolean told, grouped;
    guint32 own; /* this node's number in the group */

    GPtrArray *peers; /* of ClusterStoreProcess */
    gboolean counted; /* the view has its number: */
    guint64 view;
    gint64 since;      /* monotonic */
    guint renewals;    /* of views, as a node was astray, since the members changed */
    gboolean renewing; /* a view with other votes was asked for */
    guint electorate;
    gboolean outlives; /* those who are not here lose their votes in the log, see reconcile.h */
    gboolean recovers; /* by a person's word, until the store works with a majority again */
    StorePacker *packer;
    guint pump, hello_timer, quiet;
    guint64 said;    /* the revision in the last hello */
    guint receiving; /* from which node a chunk is being unpacked */

    gboolean changing, leaving;
    gboolean adopts;    /* the cluster's documents, whatever it has */
    gboolean worked;    /* the store has, with a majority of its own: */
    guint losses, lost; /* of quorum, and of the group's members with their nodes, until then */
    gint64 leaving_since;
    struct Request *recovering; /* recover.h: it is answered when the store works */
    guint recover_timer;
};

/* ---- store.c ---- */

/* Puts in force what corosync.conf says, once the store is there. */
void cluster_store_settle(ClusterStore *part);
/* On the node that leads: begins the next step towards the members that corosync.conf says,
 * if there is one. */
void cluster_store_reconcile(ClusterStore *part);

/* ---- views.c ---- */

void cluster_store_process_free(gpointer process);
/* The process of a node, or NULL. */
ClusterStoreProcess *cluster_store_find(const ClusterStore *part, guint node);

/* To all, now; flags: StoreHello's. */
void cluster_store_say_hello(ClusterStore *part, guint8 flags);
/* From now on, now and then. */
void cluster_store_begin_hellos(ClusterStore *part);
void cluster_store_take_hello(ClusterStore *part, ClusterStoreProcess *peer,
                              const StoreHello *hello);
/* The member's agent is here, with the file that the log knows. */
gboolean cluster_store_has(const ClusterStore *part, const ReplicaMember *member);
/* The votes of such members, and of all. */
guint cluster_store_count_here(const ClusterStore *part, guint *total);
/* Asks for a view that counts votes as they are to be counted now. FALSE: it is this one. */
gboolean cluster_store_renew(ClusterStore *part);
/* Keeps in mind that the store works with a majority of its own, if it does. */
void cluster_store_note_work(ClusterStore *part);

/* ---- carry.c ---- */

/* StoreGroup's send; user is the ClusterStore. */
void cluster_store_send(GBytes *message, gpointer user);
