/* ha/supervisor - the manager as guests see it. */
#pragma once

#include "agent/guest/supervisor.h"

extern const GuestSupervisor ha_supervisor;
