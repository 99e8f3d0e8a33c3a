/* command/relayed - a relay (tui/connection/relay.h) for a command. It is served while the
 * command waits for anything, and SSH's questions are asked as by tui/prompt/ask.h.
 */
#pragma once

#include "tui/command/act.h"

typedef struct Relayed Relayed;

/* Both return when the node has the offer, and the person is let in at the host. */
Relayed *relayed_file(const Act *act, Connection *connection, const char *path, GError **error);
Relayed *relayed_host(const Act *act, Connection *connection, const char *target,
                      GError **error);
/* The same for an existing file that the node is to write. */
Relayed *relayed_output(const Act *act, Connection *connection, const char *path,
                        GError **error);
void relayed_free(Relayed *relayed);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(Relayed, relayed_free)

/* For a method's parameter `relay`. */
const char *relayed_id(const Relayed *relayed);

/* The person has agreed to have this guest of the host shut down. No other ever is. Either may
 * be NULL. */
void relayed_allow_shutdown(Relayed *relayed, const char *guest);

/* act_follow_task(), but a lost connection to the node is made anew. After a failure the person
 * is told what has been done to the guests of the host. */
gboolean relayed_follow_task(Relayed *relayed, const char *task, json_t **ended,
                             GError **error);
