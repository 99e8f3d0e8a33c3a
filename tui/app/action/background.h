/* action/background - actions with several steps on several nodes: joining a cluster, changing
 * a network.
 *
 * The command line already implements these steps, with their checks and plans, and blocks
 * between them. So a second process of this program runs them, without a terminal. Its output
 * and questions arrive over a socket (format: tui/prompt/ask.h), and the console shows them as
 * dialogs: the plan with its confirmation, SSH prompts, and progress. Esc hides a dialog that
 * asks nothing; the steps continue, and their next question opens a dialog again. */
#pragma once

#include "backend/base/danger/consent.h"
#include "tui/app/core/core.h"

/* Called once. outcome: the command's output since its last question, or ""; NULL if it has
 * moved to a pane. error: WIRE_ERROR_CANCELLED if the user declined. watched: its dialog was
 * still shown. */
typedef void (*BackgroundEnd)(const char *outcome, const GError *error, bool watched,
                              gpointer user);

typedef struct {
    const Action *action; /* action->params is the command line template */
    const json_t *params; /* values for the placeholders in braces */
    guint at, member;     /* node indexes for the {at} and {member} placeholders */
    const char *name;     /* guest or network acted on, for the title; or NULL */
    Consent consent;
    BackgroundEnd end;
    gpointer user;
} BackgroundRun;

/* Starts the command in a child process. On failure, returns FALSE and never calls run->end. */
bool background_command_start(Console *console, const BackgroundRun *run, GError **error);
/* Call when the console exits, after its dialogs are gone. */
void background_sighup_all_commands(Console *console);

/* Builds the command's argv, starting with "gantry". Values from the user or from nodes must
 * not be options. at and member are the SSH destinations for the placeholders {at} and
 * {member}, or NULL for a node that is reachable only through another. */
char **background_command_build_argv(const Action *action, const json_t *params, const char *at,
                                     const char *member, const char *ssh_config,
                                     GError **error);
