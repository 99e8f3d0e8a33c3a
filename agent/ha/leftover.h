/* ha/leftover - what a node that was lost still has of a guest that runs elsewhere by now.
 *
 * Its definition here would be a second one of the same guest, which somebody could start. The
 * store has the definition, and the disks are shared, so that only the definition goes. */
#pragma once

#include "agent/agent.h"
#include "agent/ha/guest.h"

/* Removes the definition, unless the guest runs here; in a worker. A number that this node gave
 * it by mistake is free then. done hears whether it is gone. */
typedef void (*HaLeftoverDone)(int number, gboolean is_gone, gpointer user);
void ha_leftover_remove(Agent *agent, const HaGuestDocument *guest, HaLeftoverDone done,
                        gpointer user);
