/* command/warning - warnings, which stand out when the console shows a command's output. */
#pragma once

#include "tui/command/context.h"

/* Like cmd_print_notice(), after "Warning: ". */
void cmd_print_warning(const char *format, ...) G_GNUC_PRINTF(1, 2);
/* Declares the next line of the output a warning. Does nothing outside the console. */
void cmd_begin_warning(const CommandContext *cmd);
