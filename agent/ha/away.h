/* ha/away - announces a planned shutdown or reboot, so that it is not treated as a failure.
 *
 *    ha/away/NAME  {"since":SECONDS,"returns":B,"how":S}; how is that of ha.leave, since 0.4.0
 *
 * At system shutdown, gantry-leave.service runs `gantryd leave`, which has the agent write this
 * document. A rebooting node keeps its HA guests for HA_AWAY_MAX: they stop and start with it.
 * A node that powers off shuts them down first, and each starts on another node as soon as it
 * has stopped. The cluster setting ha_shutdown can force either behaviour, or migrate the
 * guests first (manager/away_drain.c).
 *
 * HA_AWAY_MARK is on a memory file system: if it is missing, the node has rebooted and is no
 * longer away. */
#pragma once

#include "agent/rpc/request.h"
#include "backend/ha/plan.h"
#include "backend/store/store.h"

#define HA_AWAY_MAX  600 /* seconds that a node may be away before it counts as failed */
#define HA_AWAY_MARK "/run/gantry-leaving"

/* The caller frees it. */
char *ha_away_document_path(const char *node);
HaShutdownState ha_node_shutdown_state(const Store *store, const char *node);
/* Returns when the node announced its shutdown, however long ago, or 0. */
gint64 ha_node_away_since(const Agent *agent, const char *node);
/* Like ha_node_away_since(), but 0 if the node powers off while the cluster runs on. */
gint64 ha_node_rebooting_since(const Store *store, const char *node);
/* Whether this node has announced a shutdown since it booted. */
gboolean ha_node_is_shutting_down(void);
/* Whether all other nodes are offline or shutting down, so that guests cannot migrate. */
gboolean ha_all_peers_down_or_shutting_down(const Agent *agent);

/* `gantryd leave [reboot | shutdown | stay]`; without an argument, it asks systemd. */
int ha_leave_command_main(int argc, char **argv);
