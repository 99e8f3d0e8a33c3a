/* guest/relay - a relay (tui/connection/relay.h) for a command. It is served whenever the
 * command waits, and SSH prompts go through tui/prompt/ask.h. */
#pragma once

#include "tui/command/context.h"

typedef struct Relayed Relayed;

/* Both functions return once the node has registered the relay and the user is logged in to the
 * source host. A writable file must already exist. */
Relayed *file_relay_serve_local_file(const CommandContext *cmd, Connection *connection,
                                     const char *path, gboolean writable, GError **error);
Relayed *file_relay_start_for_ssh_source(const CommandContext *cmd, Connection *connection,
                                         const char *target, GError **error);
void file_relay_free(Relayed *relayed);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(Relayed, file_relay_free)

/* Returns the relay's identifier, to pass as the `relay` parameter of an agent method. */
const char *file_relay_get_id(const Relayed *relayed);

/* Allows shutting down this guest on the host, after the user has agreed; no other guest is
 * ever shut down. Either argument may be NULL. */
void file_relay_allow_guest_shutdown(Relayed *relayed, const char *guest);

/* Like command_follow_task(), but reconnects to the node if the connection is lost. After a
 * failure, tells the user what was done to the host's guests. */
gboolean file_relay_follow_task_with_retry(Relayed *relayed, const char *task, json_t **ended,
                                           GError **error);
