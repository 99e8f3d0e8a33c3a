/* ha/roll - which guests are under high availability, in a file of this node.
 *
 * When a machine starts, libvirt and LXC may start guests before agent and keeper know whose
 * those are by now. So whoever is about to start one looks here first (keeper_lets_start(), and
 * conf/before-start for all others). A guest stands here before the cluster hears that it is
 * under high availability.
 *
 * One native identifier a line; without the file there is none. A line "held NUMBER NATIVE"
 * says that what this node has under that identifier is the guest of that number: see
 * identity.c.
 */
#pragma once

#include "agent/agent.h"
#include "backend/ha/marks.h"

typedef struct HaRoll HaRoll;

HaRoll *ha_roll_new(Agent *agent);
void ha_roll_free(HaRoll *roll);
/* All of them; what is new is written by a worker. */
void ha_roll_set(HaRoll *roll, const GPtrArray *natives);
/* Those that are on the disk; the caller frees them. */
GStrv ha_roll_list(const HaRoll *roll);
/* It stands there, on the disk. */
gboolean ha_roll_holds(const HaRoll *roll, const char *native);
