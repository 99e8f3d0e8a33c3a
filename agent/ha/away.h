/* ha/away - a node that shuts down or restarts on purpose says so, which is no failure.
 *
 *   ha/away/NAME  {"since":SECONDS,"returns":B}
 *
 * `gantryd leave`, which gantry-leave.service runs when the machine goes down, has the agent
 * write that. A node that restarts keeps its guests under high availability for HA_AWAY_MAX:
 * they stop with it and start with it. One that shuts down has them shut down first, and each
 * starts on another node as soon as it has ended. The cluster's setting ha_shutdown may say
 * that one or the other is done always, or that the guests migrate first (away_drain.c).
 *
 * HA_AWAY_MARK is in memory: without it the node has started anew, and is not away any more.
 */
#pragma once

#include "agent/rpc/request.h"
#include "backend/ha/plan.h"
#include "backend/store/store.h"

#define HA_AWAY_MAX  600 /* seconds; then it is a failure after all */
#define HA_AWAY_MARK "/run/gantry-leaving"

HaAway ha_away_find(const Store *store, const char *node);
/* Whether this machine has said since its boot that it goes down. */
gboolean ha_away_is_marked(void);
/* Whether no other node is online and stays, so that guests have nowhere to go. */
gboolean ha_away_all_others(const Agent *agent);
/* Writes what the request says, ha.leave; answers it. */
void ha_away_serve(Request *request);
/* Takes back what was said before the machine started, if so. May be called again and again. */
void ha_away_review(Agent *agent);

/* ---- away_drain.c: for ha_shutdown=migrate ---- */

/* Answers ha.leave with the task that drains this node, or with nothing if none is needed. */
void ha_away_drain(Request *request);
/* An event for each guest that is still here. */
void ha_away_tell_left(const Agent *agent, HaAway away);
/* Fetches the guests back, if that is due. May be called again and again. */
void ha_away_undrain(Agent *agent);

/* `gantryd leave [reboot | shutdown | stay]`; without a word systemd is asked. */
int ha_leave_main(int argc, char **argv);
