/* spec/hotplug - applies changes to a running container. Both functions are idempotent. */
#pragma once

#include "backend/base/job.h"
#include "backend/guest/lxc/container.h"
#include "backend/guest/spec/spec.h"

/* Unmounts the disks that only old has, and mounts those that only spec has. It stops at the
 * first failure; WIRE_ERROR_BUSY when the container uses one. */
gboolean lxc_hotplug_mounts(LxcHandle *handle, const GuestSpec *old, const GuestSpec *spec,
                            GError **error);
/* Applies to the control groups the configuration lines that are only in `after`. */
void lxc_hotplug_limits(LxcHandle *handle, const char *before, const char *after,
                        const Job *job);
