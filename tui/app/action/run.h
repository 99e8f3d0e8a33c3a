/* action/run - runs an action that has no form of its method, for objects of the model. */
#pragma once

#include "tui/app/core/core.h"

/* keys.c: runs a DO_NONE action as below, or else opens its form or migration plan. */
void console_run_action(Console *console, const Action *action, GPtrArray *targets);
/* Confirms a DO_NONE action if needed, and calls the agents. params, which may be NULL, may
 * include the parameter that the action would prompt for (Action.field). */
void console_run_action_with_params(Console *console, const Action *action,
                                    const GPtrArray *targets, const json_t *params);
/* Runs the action on `subjects`, an array of InventoryRef, without asking for confirmation.
 * params: extra method parameters. Steals subjects and params. */
void console_run_action_unconfirmed(Console *console, const Action *action, GArray *subjects,
                                    json_t *params);

/* reboot.c. params: further parameters of guest.reboot, or NULL; they are copied. `run` gets
 * the user's choice, as console_run_action_unconfirmed() takes it. */
typedef void (*ActionRunner)(Console *console, const Action *action, GArray *subjects,
                             json_t *params);
void reboot_ask_confirmation(Console *console, const Action *action, const ModelGuest *guest,
                             const json_t *params, ActionRunner run);
