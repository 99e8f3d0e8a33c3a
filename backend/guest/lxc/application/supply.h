/* application/supply - gives a starting container the node's init and its settings
 * (init/protocol.h). Nothing is written to the container's volumes. */
#pragma once

#include "backend/guest/spec/application.h"

/* Implements GuestDriver.supply_init, for LXC's start-host hook: the container's mounts are
 * complete, and none of its programs has run yet. */
gboolean lxc_application_supply_init(const char *native, const GuestSpec *spec, pid_t init,
                                     GError **error);

/* Replaces the application's fields in spec by those of its last start, if there was one. */
void lxc_application_read_started(const char *native, GuestSpec *spec);
