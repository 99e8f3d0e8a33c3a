/* ha/warnings - the alarms of this node about high availability. */
#pragma once

#include "agent/agent.h"

/* trouble: why this node can't run such guests, or NULL. has_guests: the cluster has
 * some under high availability; without any there is nothing to warn of. */
void ha_warnings_tell(const Agent *agent, const char *trouble, gboolean has_guests);
