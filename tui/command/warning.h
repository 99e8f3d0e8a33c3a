/* command/warning - warnings, which stand out when the console shows a command's output. */
#pragma once

#include "tui/command/context.h"

/* Like command_print_notice(), after "Warning: ". */
void command_print_warning(const char *format, ...) G_GNUC_PRINTF(1, 2);
/* Prints the "warnings" of a reply or of a task's result, which may be NULL. */
void command_print_reply_warnings(const json_t *result);
/* Declares the next line of the output a warning. Does nothing outside the console. */
void command_begin_warning(const CommandContext *cmd);
