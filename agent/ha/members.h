/* ha/members - the member list for the keeper (keeper.h). A worker builds it from corosync.conf
 * and its key, since the disk and the resolver may hang. */
#pragma once

#include "agent/agent.h"
#include "backend/corosync/conf.h"

/* done receives a json_t, which it owns, or NULL. */
void ha_members_read(Agent *agent, const CorosyncText *conf, WorkerDone done, gpointer user);
