/* cluster/request - what the handlers of cluster.* share: what a request needs, and the
 * task that it becomes. */
#pragma once

#include "agent/agent.h"
#include "agent/rpc/request.h"
#include "agent/task/engine.h"
#include "backend/corosync/conf.h"
#include "backend/corosync/membership.h"
#include "backend/wire/params/cluster.h"

/* As cluster.h has them; both may be NULL. */
const CorosyncText *cluster_conf_of(const Request *request);
const MembershipView *cluster_view_of(const Request *request);

/* WIRE_ERROR_STATE or WIRE_ERROR_UNAVAILABLE, in words, when it is not so. */
gboolean cluster_needs_none(const Request *request, GError **error);
gboolean cluster_needs_view(const Request *request, GError **error);
gboolean cluster_needs_quorum(const Request *request, GError **error);

/* Starts the task of the request's method, one of the cluster's at a time, and answers with it;
 * or with error, which is taken. */
void cluster_submit(Request *request, const json_t *params, const char *name, GError *error);
/* The same for a caller that answers itself. */
void cluster_submit_then(Request *request, const json_t *params, const char *name,
                         TaskSubmitted done, gpointer user);

/* A device's certificates are not on a node that joins, nor may they be written over. In
 * quorum_device_methods.c. */
gboolean cluster_needs_no_quorum_device(const Request *request, GError **error);

/* In join/join_methods.c. */
void cluster_serve_add(Request *request);
void cluster_serve_accept(Request *request);
