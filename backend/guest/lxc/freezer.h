/* guest/lxc/freezer - freezes and thaws a running container. Blocks.
 *
 * Use these in place of liblxc's freeze() and unfreeze(). liblxc asks the kernel once, and then
 * waits without a limit. But cgroup v1 can miss a process that forks at that moment, and a
 * process that waits for a disk may not freeze at all. So the kernel is asked first, as often
 * as it takes, and liblxc only afterwards, so that it knows the state.
 */
#pragma once

#include "backend/guest/lxc/container.h"

/* Fails with WIRE_ERROR_TIMEOUT if a process has not frozen after a minute. After any failure,
 * the container runs. */
gboolean lxc_freezer_freeze(LxcHandle *handle, GError **error);
/* Also thaws a container whose freezing was interrupted by a kill. */
gboolean lxc_freezer_thaw(LxcHandle *handle, GError **error);
