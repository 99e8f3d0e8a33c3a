/* migration/connection - the connections that the source of a migration makes to this node: to
 * the task that receives the guest, to its sockets, and to libvirt. They are served by `gantryd
 * peer`. */
#pragma once

#include "agent/peer/peers.h"

extern const PeerService move_connections;
