/* command/arguments - words of a command line to a command's parameters.
 *
 * Required parameters are given in their order. A list among them is the last, and takes all
 * the words that are left; a guest is the first, and takes the spare words where the command is
 * for several. The others, and `confirm`, are options: --name VALUE, --name=VALUE, name=VALUE,
 * and for a boolean --name alone; an underscore in a name may be a dash. After `--` nothing is
 * an option; for a program's arguments (guest exec) the first word ends the options.
 *
 * A JSON object may be given as its text, as a file, or as - for standard input.
 *
 * Beside them: --no-wait, --help, --json, and -H, -o, -F as before the noun.
 */
#pragma once

#include "tui/command/command.h"
#include "tui/command/table.h"

typedef struct {
    json_t *params;
    GPtrArray
        *guests; /* char *: guests, tag:TAG and pool:POOL; empty unless it requires a guest */
    gboolean no_wait;
    gboolean help;
} Arguments;

/* WIRE_ERROR_PARAMS, with advice, when the words don't fit the command; the parameters' own
 * limits are checked too, but for a missing `confirm`. */
gboolean arguments_parse(const Command *command, char *const *words, CommandOptions *options,
                         Arguments *out, GError **error);
void arguments_clear(Arguments *arguments);
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(Arguments, arguments_clear)

/* The letter of its short option, or 0. */
char arguments_letter(const WireParameter *parameter);
/* Is it given in order rather than as an option? */
gboolean arguments_is_positional(const WireParameter *parameter);
