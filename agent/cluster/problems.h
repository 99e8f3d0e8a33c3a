/* cluster/problems - describes cluster problems and their remedies. Pure, except for reading
 * the clock. */
#pragma once

#include "agent/cluster/clocks.h"
#include "agent/core/events.h"
#include "backend/corosync/conf.h"
#include "backend/corosync/membership.h"
#include "backend/store/store.h"

#include <jansson.h>

/* Clocks that are further apart than this make logs and backups hard to read. */
#define CLUSTER_CLOCKS_APART 1000000 /* microseconds */

typedef struct {
    char *key; /* stable while the problem lasts: cluster/quorum, cluster/link/node2/1 */
    EventSeverity severity;
    char *object;
    char *text;
} ClusterProblem;

/* A peer's report on this node's membership: standing.h. */
typedef struct {
    char *teller;     /* the peer's name */
    gboolean removed; /* this node is no longer a member */
    gboolean locked;  /* the peers reject this node's key */
    guint64 version;  /* of the peer's corosync.conf; 0: not reported */
} ClusterWord;

typedef struct {
    const char *node; /* this node's name */
    MembershipState state;
    gint64 since;                 /* when the state began, monotonic */
    const MembershipView *view;   /* may be NULL */
    const CorosyncText *conf;     /* validated; NULL: no cluster */
    const char *conf_trouble;     /* why corosync.conf can't be used, or NULL */
    GHashTable *clocks;           /* of ClusterVital, by node; may be NULL */
    const json_t *qdevice_report; /* quorum_device.h; may be NULL */
    const char *qdevice_trouble;
    StoreStatus store;                     /* this node's store status */
    gboolean store_settled;                /* the store's state has been stable */
    const char *store_trouble;             /* the store's error and remedy; or NULL */
    const struct ClusterStore *store_part; /* the peers' store status; may be NULL */
    const struct ClusterFollow *follow;    /* the nodes' files; may be NULL */
    const Store *documents;                /* NULL: not read yet */
    const struct ClusterLost *lost;        /* unreachable nodes; may be NULL */
    const ClusterWord *word;               /* a peer's report, while isolated; or NULL */
} ClusterFacts;

/* Returns an array of ClusterProblem, most severe first; never NULL. */
GPtrArray *cluster_problems(const ClusterFacts *facts);
