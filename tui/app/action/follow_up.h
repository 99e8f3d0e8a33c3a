/* action/follow_up - shows an action's task when it has ended: Action.shows_task. */
#pragma once

#include "tui/app/core/core.h"

/* Call with the successful reply of the action's method. params has all of the form's values,
 * and is copied. */
void follow_up_show_task(Console *console, Cluster *cluster, guint node, const Action *action,
                         const json_t *params, const json_t *answer);
