/* migration/withdrawn - the migrations that have ended with their guest staying on this node.
 *
 * A target that was cut off may hold a whole copy, and asks later whose the guest is. That the
 * source has no such guest proves nothing by then: it may have been deleted, or have migrated
 * to a third node. So the source keeps an empty file STATE/withdrawn/ID for a year. Both block.
 */
#pragma once

#include <glib.h>

/* state: the agent's directory. id: the migration's, which must be valid. */
gboolean move_withdrawn_add(const char *state, const char *id, GError **error);
gboolean move_withdrawn_has(const char *state, const char *id);
