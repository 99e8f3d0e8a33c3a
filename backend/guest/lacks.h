/* guest/lacks - finds what this node lacks to start a guest, from a definition that may be
 * another node's. Failover skips a node that lacks something, so only what is certain to fail
 * the start is reported. */
#pragma once

#include "backend/guest/driver.h"

/* Returns a list for display, "/iso/a.iso, the bridge vmbr1", or NULL if nothing is known to be
 * missing. The caller frees it. unreached: the result of GuestDriver.unreached, which is not
 * repeated. Blocks. */
char *guest_lacks(const GuestSettings *settings, GuestKind kind, const char *definition,
                  GPtrArray *unreached);
