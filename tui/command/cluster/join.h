/* cluster/join - the checks and the plan of cluster join, for a machine that was invited. */
#pragma once

#include "tui/command/act.h"

/* told: the answer to cluster.invitation. Shows the plan. addresses: the joiner's on the links,
 * the second perhaps NULL; the caller frees them. */
gboolean join_plan_invited(const Act *act, const json_t *told, Connection *joiner,
                           char *addresses[2], GError **error);
