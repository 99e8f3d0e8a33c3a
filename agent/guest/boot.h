/* guest/boot - starts the guests that are marked for it, once after each boot of the node.
 *
 * Guests with a start order (inventory/marks.h) start one after the other, the lowest order
 * first, and after each its delay passes. Guests without one carry libvirt's or LXC's own
 * autostart flag. Those two try once, before the agent has mounted anything; what they left
 * stopped is started here, last. Guests under high availability are left to its manager.
 *
 * A guest waits until its storages are available. On a shared storage it also waits for the
 * cluster's quorum, since another node may have taken it over meanwhile. A waiting guest holds
 * up the later ones for GUEST_BOOT_PATIENCE in all; then they pass it, and it raises an alarm
 * and starts whenever it can.
 *
 * A file in the state directory names the boot that the agent saw last, so a restart of the
 * agent starts nothing. The exception is a restart amid the sequence: a file beside the socket
 * lists the guests that are still due.
 */
#pragma once

#include "agent/agent.h"

#define GUEST_BOOT_PATIENCE 120 /* s */

typedef struct GuestBoot GuestBoot;

/* Begins when all drivers have told of their guests. */
GuestBoot *guest_boot_new(Agent *agent);
void guest_boot_free(GuestBoot *boot); /* NULL is allowed */

/* For any process: whether the agent has yet to find out which guests of this boot are due. A
 * guest that then waits for its storage, maybe for days, does not prolong that. */
gboolean guest_boot_is_under_way(void);
