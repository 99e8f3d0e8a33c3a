/* ha/guest_list - a local file that lists the HA guests.
 *
 * At boot, libvirt and LXC may start guests before the agent and the keeper know their current
 * owners. So every start checks this list first (keeper_check_guest_may_start(), and
 * conf/before-start for other programs). A guest is listed here before the cluster learns that
 * it is under HA.
 *
 * The file has one native identifier per line; a missing file is an empty list. A line "held
 * NUMBER NATIVE" says that the local guest with that identifier is guest NUMBER. That outlasts
 * a failover, after which the store cannot tell the stale container from a namesake. */
#pragma once

#include "agent/agent.h"
#include "backend/ha/gate_files.h"

typedef struct HaGuestList HaGuestList;

/* Reads the file, and gives its "held" lines to the guest table. */
HaGuestList *ha_guest_list_new(Agent *agent);
void ha_guest_list_free(HaGuestList *list);
char *ha_guest_list_format_held(int number, const char *native);
/* Replaces the list with the lines, which it sorts in place; a worker writes the changes. */
void ha_guest_list_replace(HaGuestList *list, GPtrArray *lines);
/* Whether the last replacement is on disk. */
gboolean ha_guest_list_is_written(const HaGuestList *list);
/* Returns the lines of the HA guest list as saved on disk. The caller frees them. */
GStrv ha_guest_list_get_saved_entries(const HaGuestList *list);
/* Returns TRUE if the HA guest list on disk has this VM UUID or container directory. */
gboolean ha_guest_list_contains(const HaGuestList *list, const char *native);
