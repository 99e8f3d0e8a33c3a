/* cluster/quorum_device - the daemon of the quorum device on this node follows corosync.conf.
 *
 * When the file that corosync has loaded names a device, corosync-qdevice is started here,
 * and again when it is found not to run; when it names none any more, it is ended
 * (change/steps.h, before corosync reads that). So a change of the device is one of
 * corosync.conf like every other, also when it is taken back. Programs run in workers. A device
 * whose model is not net is left to whoever made it.
 */
#pragma once

#include "agent/agent.h"
#include "backend/corosync/conf.h"
#include "backend/corosync/membership.h"

#include <jansson.h>

typedef struct QuorumDevice QuorumDevice;

QuorumDevice *quorum_device_new(Agent *agent);
void quorum_device_free(QuorumDevice *device);

/* conf: the file in force; NULL: this node is in no cluster. view may be NULL. */
void quorum_device_follow(QuorumDevice *device, const CorosyncText *conf,
                          const MembershipView *view);
/* Asks the daemon how it is; done is called once, within a few seconds. */
void quorum_device_ask(QuorumDevice *device, void (*done)(gpointer user), gpointer user);

/* What it said when it was asked last: state ("Connected"), tls, algorithm, tie_breaker,
 * since; NULL when nothing is known. Borrowed. */
const json_t *quorum_device_report(const QuorumDevice *device);
/* Why it could not be started, or NULL. */
const char *quorum_device_trouble(const QuorumDevice *device);
