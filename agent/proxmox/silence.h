/* proxmox/silence - nodes of the cluster whose agents did not even greet.
 *
 * A hung agent would cost everybody who asks it the whole time limit. So whoever found it
 * silent notes that, and only one caller in SILENCE_RETRY_SECONDS tries again. A busy agent is
 * silent for a moment too: lists go on without it at once, but a call that needs this very
 * node is refused only when callers have waited SILENCE_HUNG_SECONDS for it in all. Known to
 * the whole process; for any thread.
 */
#pragma once

#include <glib.h>

#define SILENCE_RETRY_SECONDS 5
#define SILENCE_HUNG_SECONDS  9 /* less than the agent here waits for another one */

/* TRUE: the caller asks the node. needed: the call fails without this node. */
gboolean api_silence_may_ask(const char *node, gboolean needed);
/* since: when the caller began to wait, monotonic. */
void api_silence_begin(const char *node, gint64 since);
void api_silence_end(const char *node);
