/* guest/lacks - what this node lacks to start a guest, by a definition that may be another
 * node's. A failover passes over a node that lacks something, so only what is certain to fail
 * the start counts.
 */
#pragma once

#include "backend/guest/driver.h"

/* A list for people, "/iso/a.iso, the bridge vmbr1", to be freed; NULL: nothing, as far as is
 * known. unreached: the result of GuestDriver.unreached, which is not repeated. Blocks. */
char *guest_lacks(const GuestSettings *settings, GuestKind kind, const char *definition,
                  GPtrArray *unreached);
