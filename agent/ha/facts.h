/* ha/facts - what every part of high availability asks of the agent. None has a state. */
#pragma once

#include "agent/agent.h"
#include "agent/guest/inventory/guests.h"

/* Returns the time on the keeper's clock. */
gint64 ha_clock_now(void);
/* Returns TRUE if the store is up to date and writable. */
gboolean ha_store_is_current(const Agent *agent);
gboolean ha_node_is_lost(const Agent *agent, const char *node);
/* Accepts NULL. */
gboolean ha_guest_is_active(const Guest *guest);
