/* net/change - the tasks network.setup, set, add, bridge, remove and restore: change a network,
 * and roll back unless a user confirms over the new network that it works.
 *
 *   1. the files (backend/net/files.h) and the kernel's state (kernel.h) are saved
 *   2. the files are written and applied, and the kernel is compared with them (apply.h)
 *   3. network.confirm within NET_CONFIRM seconds keeps the change. Otherwise, or if step 2
 *      fails or the task is cancelled, files, links, addresses and routes are restored and
 *      verified
 *
 * A confirmed configuration is recorded for network.restore (backend/net/known_good.h).
 *
 * No kind of change is exempt. The task is a separate process and needs no agent for any of
 * this. If it is killed, the agent starts its recovery, which undoes the change. If the machine
 * is reset, net_undo_unconfirmed_main() undoes the change before the network comes up. */
#pragma once

#include "agent/task/kind.h"
#include "backend/net/plan.h"
#include "backend/wire/params/network.h"

#define NET_CONFIRM 60 /* seconds */

/* Plans a network change. The parameters of network.plan cover every action. Blocks. */
NetPlan *net_change_build_plan(NetAction action, const NetworkPlanParams *params,
                               GError **error);

/* Implements `gantryd restore-network`: restores the files of an unconfirmed change. Meant for
 * boot; does not touch the links. Returns the exit status. */
int net_undo_unconfirmed_main(int argc, char **argv);
