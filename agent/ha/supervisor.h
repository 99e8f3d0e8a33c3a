/* ha/supervisor - the HA manager's interface for the guest modules. */
#pragma once

#include "agent/guest/supervisor.h"

extern const GuestSupervisor ha_supervisor;
