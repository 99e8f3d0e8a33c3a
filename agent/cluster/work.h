/* cluster/work - one task of cluster.*, and those that lead a change of corosync.conf
 * through the cluster (change/change.h). */
#pragma once

#include "agent/cluster/wait.h"
#include "agent/task/child.h"
#include "backend/corosync/files.h"
#include "backend/wire/params/cluster.h"

typedef struct {
    const TaskRequest *request;
    const Job *job;
    int directory; /* of corosync's files */
    ClusterWait wait;
    const char *node;   /* this one */
    guint least;        /* members that there must be */
    guint64 ring;       /* the one before; the ring must be later */
    gboolean commanded; /* corosync has answered */
    GError *failure;
} ClusterWork;

/* The file in force, and a copy of the next version. Both are set, or neither. */
gboolean cluster_work_load(const ClusterWork *work, CorosyncText **base, CorosyncText **target,
                           GError **error);

/* Adds a node with a free number to the file. addresses: on the links that the cluster has, in
 * their order; NULL where none is given. */
gboolean cluster_work_place(CorosyncText *conf, const char *name,
                            const char *const addresses[static 2], GError **error);
gboolean cluster_work_add(ClusterWork *work, GError **error);
gboolean cluster_work_remove(ClusterWork *work, GError **error);
/* Each node's agent starts its corosync-qdevice when corosync has read the file
 * (agent/cluster/quorum_device.h); the device must vote on all members for it to stay. */
gboolean cluster_work_quorum_device_add(ClusterWork *work, GError **error);
gboolean cluster_work_quorum_device_remove(ClusterWork *work, GError **error);
/* Two changes: corosync takes another address only for a link that is new. All members check
 * their addresses before the first. When the second does not hold or is cancelled, a third
 * brings back the link as it was. */
gboolean cluster_work_address(ClusterWork *work, GError **error);
/* That third change, after the task was killed. Returns the outcome, to be g_freed. */
char *cluster_work_address_recover(ClusterWork *work, const json_t *journal);
gboolean cluster_work_link_add(ClusterWork *work, GError **error);
gboolean cluster_work_link_remove(ClusterWork *work, GError **error);
/* All nodes have the new key beside the one in force (backend/corosync/key_change.h). */
gboolean cluster_work_rekey(ClusterWork *work, GError **error);
/* In the file; corosync goes by the earlier name until it is started anew. */
gboolean cluster_work_rename(ClusterWork *work, GError **error);
