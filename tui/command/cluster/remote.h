/* cluster/remote - runs a command on a machine without an agent, over the user's own SSH
 * session. Used for the host of a quorum device, which is not a node. */
#pragma once

#include "tui/command/client.h"

#define REMOTE_OUTPUT_MAX (256u << 10)

typedef struct Remote Remote;

/* Connects, verifies the host key and logs in. Returns NULL on error. */
Remote *remote_shell_open(Client *client, const char *target, const CommandOptions *options,
                          GError **error);
void remote_shell_close(Remote *remote);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(Remote, remote_shell_close)

/* Runs command, which must not contain external data. input (may be NULL) is its standard
 * input. Returns its standard output, to be g_freed. Fails with WIRE_ERROR_FAILED and its
 * standard error, or with LIMIT. */
char *remote_shell_run_command(Remote *remote, const char *command, const char *input,
                               GError **error);
