/* app/user_commands - user-defined commands. */
#pragma once

#include "tui/app/core/core.h"

/* `where` is a mask from console_get_keybinding_context(). */
bool console_user_command_applies(const ConsoleCommand *command, unsigned where);
const ConsoleCommand *console_user_command_for_key(Console *console, Key key);
void console_user_command_run(Console *console, const ConsoleCommand *command,
                              const GPtrArray *targets);
