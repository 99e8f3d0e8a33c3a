/* cluster/problems - describes cluster problems and their remedies. Pure, except for reading
 * the clock. */
#pragma once

#include "agent/cluster/clocks.h"
#include "agent/core/events.h"
#include "backend/corosync/conf.h"
#include "backend/corosync/membership.h"
#include "backend/doctor/kinds.h"
#include "backend/store/store.h"

#include <jansson.h>

/* Clocks that are further apart than this make logs and backups hard to read. */
#define CLUSTER_CLOCK_SKEW_MAX 1000000 /* microseconds */

typedef struct {
    ProblemType type;
    char *subject; /* or NULL */
    EventSeverity severity;
    char *object;
    char *text;
    gboolean raised_elsewhere; /* another node raises the alarm */
} ClusterProblem;

/* A peer's report on this node's membership: peer_poll.h. */
typedef struct {
    char *peer;            /* the peer's name */
    gboolean removed;      /* this node is no longer a member */
    gboolean key_rejected; /* the peers reject this node's key */
    guint64 version;       /* config_version of the peer's corosync.conf; 0: not reported */
} ClusterPeerVerdict;

typedef struct {
    const char *node; /* this node's name */
    MembershipState state;
    gint64 since;                 /* monotonic time when `state` was entered */
    const MembershipView *view;   /* may be NULL */
    const CorosyncText *conf;     /* validated; NULL: no cluster */
    const char *conf_error;       /* why corosync.conf can't be used, or NULL */
    GHashTable *clocks;           /* of ClusterClockSample, by node; may be NULL */
    const json_t *qdevice_report; /* quorum_device.h; may be NULL */
    const char *qdevice_error;
    StoreStatus store;                        /* this node's store status */
    gboolean store_stable;                    /* the store's state has not changed recently */
    const char *store_error;                  /* store error, with how to fix it; or NULL */
    const struct ClusterStore *cluster_store; /* the peers' store status; may be NULL */
    const struct CorosyncConfSync *follower;  /* the peers' corosync.conf; may be NULL */
    const Store *documents;                   /* NULL: not read yet */
    const struct ClusterLostNodes *lost;      /* unreachable nodes; may be NULL */
    const ClusterPeerVerdict *peer_verdict;   /* a peer's view of this isolated node; or NULL */
    const ClusterClocks *agents;              /* which agents answer; may be NULL */
} ClusterFacts;

/* Returns an array of ClusterProblem, most severe first; never NULL. */
GPtrArray *cluster_find_problems(const ClusterFacts *facts);
