/* guest/names - applies backend/wire/namesakes.h to the guests that a command names. */
#pragma once

#include "tui/command/context.h"

/* Prints the warnings, and may replace names in cmd->params and cmd->guests by IDs. Fails with
 * WIRE_ERROR_AMBIGUOUS. Asks only one connected node, which answers from the cluster's store.
 */
gboolean command_check_guest_names(const CommandContext *cmd, GError **error);
