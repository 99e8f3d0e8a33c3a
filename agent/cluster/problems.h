/* cluster/problems - what is not well with the cluster, in words, with what to do. Pure
 * but for the clock. */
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
    char *key; /* the same as long as it lasts: cluster/quorum, cluster/link/node2/1 */
    EventSeverity severity;
    char *object;
    char *text;
} ClusterProblem;

/* What another node says of this one's membership: standing.h. */
typedef struct {
    char *teller;     /* its name */
    gboolean removed; /* this node is no member any more */
    gboolean locked;  /* the others let nobody in with the key that this node has */
    guint64 version;  /* of corosync.conf there; 0: not said */
} ClusterWord;

typedef struct {
    const char *node; /* this one's name */
    MembershipState state;
    gint64 since;                 /* when the state began, monotonic */
    const MembershipView *view;   /* may be NULL */
    const CorosyncText *conf;     /* checked; NULL: no cluster */
    const char *conf_trouble;     /* why corosync.conf can't be used, or NULL */
    GHashTable *clocks;           /* of ClusterVital, by node; may be NULL */
    const json_t *qdevice_report; /* quorum_device.h; may be NULL */
    const char *qdevice_trouble;
    StoreStatus store;                     /* this node's part in the cluster's store */
    gboolean store_settled;                /* its state has lasted for a while */
    const char *store_trouble;             /* why it fails, and what to do; or NULL */
    const struct ClusterStore *store_part; /* what the nodes said of theirs; may be NULL */
    const struct ClusterFollow *follow;    /* the nodes' files; may be NULL */
    const Store *documents;                /* NULL: not read yet */
    const struct ClusterLost *lost;        /* which are not seen; may be NULL */
    const ClusterWord *word;               /* of the others, while none is seen; or NULL */
} ClusterFacts;

/* Of ClusterProblem, the worst first; never NULL. */
GPtrArray *cluster_problems(const ClusterFacts *facts);
