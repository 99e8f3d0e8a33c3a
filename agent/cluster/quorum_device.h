/* cluster/quorum_device - keeps the local quorum device daemon in line with corosync.conf.
 *
 * If the file that corosync has loaded names a device, corosync-qdevice is started, and
 * restarted if found not running. When the device is removed from the file, the daemon is
 * stopped before corosync reloads (change/steps.h). So changing the device is an ordinary
 * change of corosync.conf, including rollback. Programs run in workers. A device whose model is
 * not net is left alone. */
#pragma once

#include "agent/agent.h"
#include "backend/corosync/conf.h"
#include "backend/corosync/membership.h"

#include <jansson.h>

typedef struct QuorumDevice QuorumDevice;

/* queried() runs once per quorum_device_query_status() call, within a few seconds. */
QuorumDevice *quorum_device_new(Agent *agent, void (*queried)(gpointer user), gpointer user);
void quorum_device_free(QuorumDevice *device);

/* conf: the current file, or NULL on a standalone node. view may be NULL. */
void quorum_device_sync_service(QuorumDevice *device, const CorosyncText *conf,
                                const MembershipView *view);
void quorum_device_query_status(QuorumDevice *device);

/* Returns the last queried status: state ("Connected"), tls, encrypted, algorithm, tie_breaker,
 * since; or NULL if unknown. Borrowed. */
const json_t *quorum_device_last_status(const QuorumDevice *device);
/* Returns why corosync-qdevice could not be started, or NULL. */
const char *quorum_device_get_last_error(const QuorumDevice *device);
