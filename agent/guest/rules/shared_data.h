/* rules/shared_data - a copy and its original do not run on the same data at once. See
 * backend/guest/backup/binds.h for which guests and directories that concerns. All functions
 * block. */
#pragma once

#include "agent/guest/rules/admission.h"

/* The rule of admission.c for a start, against the guests of all nodes. It fails with
 * WIRE_ERROR_STATE. Starts that could conflict on this node wait for the task's process. */
gboolean guest_shared_data_check(const GuestAdmission *admission, GError **error);
/* The rule for a guest that would migrate here. */
gboolean guest_shared_data_list(const GuestAdmission *admission, GError **error);

/* For LXC's hook, which also sees starts without the agent. It knows only the containers in the
 * same LXC path. init: the container's first process, which has its mounts by now. */
gboolean guest_shared_data_check_in_hook(const GuestSpec *spec, const char *native, int init,
                                         GError **error);
