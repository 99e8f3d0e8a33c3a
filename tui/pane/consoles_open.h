/* pane/consoles_open - opens what consoles show over connections.
 *
 * A command is this very program on a pty of this machine; how it ended is known
 * when it was reaped. A guest's console or shell is asked of the agent (guest.console,
 * guest.shell) and its stream joined over a channel of its own; a node's shell is a login shell
 * of the person's over SSH, or on this machine. The size goes to stream.resize or to the shell.
 */
#pragma once

#include "tui/connection/connection.h"
#include "tui/pane/consoles.h"

typedef struct ConsolesConnector ConsolesConnector;

/* Finds the connection of a node by the node's name; NULL when there is none. */
typedef Connection *(*ConsolesFindConnection)(const char *node, gpointer user);

/* Must outlive the Consoles that use it. */
ConsolesConnector *consoles_open_new(ConsolesFindConnection find, gpointer user);
void consoles_open_free(ConsolesConnector *opener);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(ConsolesConnector, consoles_open_free)

/* For consoles_new(consoles_open_opener(), opener, ...). */
const ConsolesOpener *consoles_open_opener(void);
