/* cluster/work - the state of a cluster.* task, and the tasks that coordinate a change of
 * corosync.conf (change/change.h). */
#pragma once

#include "agent/cluster/change/change.h"
#include "agent/cluster/wait.h"
#include "agent/task/child.h"
#include "backend/corosync/files.h"
#include "backend/wire/params/cluster.h"

typedef struct {
    const TaskRequest *request;
    const Job *job;
    int directory;               /* of corosync's files */
    CorosyncText *base, *target; /* see cluster_task_load_corosync_conf() */
    ClusterWait wait;
    const char *node;      /* this node */
    guint min_members;     /* minimum number of members */
    guint64 ring;          /* corosync's previous ring sequence; the new one must be higher */
    gboolean command_done; /* corosync has answered */
    GError *failure;
} ClusterTask;

/* Loads corosync.conf as work->base, and a copy for the next version as work->target. */
gboolean cluster_task_load_corosync_conf(ClusterTask *work, GError **error);
/* Changes corosync.conf on all members from work->base to work->target. change: the options. */
gboolean cluster_task_apply_corosync_conf(const ClusterTask *work, ClusterChange change,
                                          GError **error);

/* Adds a node with a free number to the file. addresses: one per cluster link, in link order;
 * NULL where none is given. */
gboolean cluster_task_add_node_to_conf(CorosyncText *conf, const char *name,
                                       const char *const addresses[static 2], GError **error);

/* Waits until a node that has joined votes in the store. Warns if that takes too long. */
void cluster_task_await_vote(const ClusterTask *work, const char *node);
/* Waits until each member's agent that answers knows of the quorum, and so accepts a change.
 * Fails with WIRE_ERROR_TIMEOUT. */
gboolean cluster_task_await_quorum(const ClusterTask *work, GError **error);

/* The tasks below, except the removal of a node, expect work->base and work->target loaded. */
gboolean cluster_task_add_node(ClusterTask *work, GError **error);
/* Also replaces the key, of which the node has a copy. If that fails, it is a shortfall. */
gboolean cluster_task_remove_node(ClusterTask *work, GError **error);
/* Each node's agent starts corosync-qdevice once corosync loads the file
 * (agent/cluster/quorum_device.h). The change is kept only if the device votes on all
 * members. */
gboolean cluster_task_add_quorum_device(ClusterTask *work, GError **error);
gboolean cluster_task_remove_quorum_device(ClusterTask *work, GError **error);
/* Changes a link's address in two corosync.conf updates, since corosync accepts a different
 * address only on a new link. All members check their addresses before the first update. If the
 * second fails or is cancelled, a third restores the link. */
gboolean cluster_task_readdress_knet_link(ClusterTask *work, GError **error);
/* Restores the link after an address change was killed. Returns the outcome (g_free). */
char *cluster_task_recover_address_change(ClusterTask *work, const json_t *journal);
gboolean cluster_task_add_corosync_link(ClusterTask *work, GError **error);
gboolean cluster_task_remove_corosync_link(ClusterTask *work, GError **error);
/* Switches corosync to the new key. All nodes must already have it beside the current key
 * (backend/corosync/key_change.h). */
gboolean cluster_task_change_corosync_key(ClusterTask *work, GError **error);
/* Changes the name in the file; corosync uses the old name until it is restarted. */
gboolean cluster_task_rename_cluster(ClusterTask *work, GError **error);
