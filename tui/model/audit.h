/* model/audit - the audit logs of several nodes as one list. Pure.
 *
 * A node answers with all of its own entries, and with the weightier ones of the others, from
 * the cluster's store (agent/store/audit.h). Those copies count only for a node that has not
 * answered, and only once.
 */
#pragma once

#include <jansson.h>

/* logs: the entries of each node that has answered, newest first, by the node's name. A new
 * array of at most limit entries, newest first. Each log keeps its order, which is that of the
 * requests also where a clock was set back. */
json_t *audit_merge(json_t *logs, size_t limit);
