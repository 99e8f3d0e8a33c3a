/* action/background - actions that take several steps on several nodes: joining a cluster,
 * changing a network.
 *
 * The command line has those steps, with their checks and plans, and waits between them. So a
 * second process of this program runs them, without a terminal. What it says and asks comes
 * over a socket (tui/prompt/ask.h has the form of that), and the console shows it as dialogs:
 * the plan with its question, the questions of SSH, and how far it is. Esc hides a dialog that
 * asks nothing; the steps go on, and their next question comes up by itself.
 */
#pragma once

#include "tui/app/console_private.h"

/* Called once. outcome: what it has said since its last question, or ""; NULL: it has a pane
 * now. error: WIRE_ERROR_CANCELLED when the person has said no. watched: its dialog was shown
 * until now. */
typedef void (*BackgroundEnd)(const char *outcome, const GError *error, bool watched,
                              gpointer user);

typedef struct {
    const Action *action; /* its `params` are the command's words */
    const json_t *params; /* what stands for the words in braces */
    guint at, member;     /* the nodes that {at} and {member} lead to */
    const char *name;     /* of its guest or network, or NULL */
    BackgroundEnd end;
    gpointer user;
} BackgroundRun;

/* FALSE with an error: `end` is not called then. */
bool background_start(Console *console, const BackgroundRun *run, GError **error);
/* When the console ends, and has no dialog any more. */
void background_end_all(Console *console);

/* The command's words, from "gantry" on; what is typed or told by nodes may be no option. at
 * and member are targets, or NULL for a node that is reached only through another. */
char **background_words(const Action *action, const json_t *params, const char *at,
                        const char *member, const char *ssh_config, GError **error);
