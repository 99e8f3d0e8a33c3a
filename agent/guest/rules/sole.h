/* rules/sole - a task's way to the question of recovery/rivals.h. Blocks. */
#pragma once

#include "agent/guest/rules/admission.h"

/* The rule of admission.c. Fails with WIRE_ERROR_STATE if the guest is to run, but runs already
 * or belongs to another site. `after` may be NULL. */
gboolean guest_sole_check(const GuestAdmission *admission, GError **error);
