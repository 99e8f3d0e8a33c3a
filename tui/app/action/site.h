/* action/site - the actions on a second site (Action.of_site): how they begin, the plan of a
 * recovery, and the results of a recovery or a drill. */
#pragma once

#include "tui/app/action/action.h"

/* Begins an action of the site pages. params has the site's name, and may preset fields. */
void site_begin_action(struct Console *console, const Action *action, const json_t *params);

/* For the members of Action. */
void site_compose_drill_schedule(json_t *params);
void site_confirm_recovery(struct PendingAction *pending);
void site_show_results(struct Console *console, const json_t *params, const json_t *task);

/* Sets the member `text` of a row to its member `seconds` as a duration, if it has that. */
void site_set_duration(json_t *row, const char *text, const char *seconds);
