/* guest/effects - what a command's change does to guests (backend/wire/values/effects.h):
 * warnings before the change, or a plan instead of it. */
#pragma once

#include "tui/command/context.h"

/* Returns a new EffectsAnswer for a call of one of EFFECTS_METHODS. Fails as that call would.
 * Waits longer under --plan. */
json_t *command_ask_for_effects(const CommandContext *cmd, Connection *connection,
                                const char *method, const json_t *params, GError **error);

/* Prints the warnings for a call that is about to be made. Prints nothing if the agent cannot
 * tell: the call itself reports why it fails. connection may be NULL. */
void command_warn_of_effects(const CommandContext *cmd, Connection *connection,
                             const char *method, const json_t *params);

/* Whether --plan was given, and means the plan of effects. */
gboolean command_wants_effects_plan(const CommandContext *cmd);

/* Prints one plan for calling these methods (NULL-terminated) with the command's parameters. */
gboolean command_print_effects_plan(const CommandContext *cmd, const WireMethod *const *methods,
                                    GError **error);
