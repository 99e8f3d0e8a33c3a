/* action/call_queue - makes an action wait for the user's previous one.
 *
 * A task's effect is visible just before the task ends, so a fast user would get a "busy"
 * error. A call that is refused because of one of this console's tasks waits for that task, at
 * most QUEUED_CALL_TIMEOUT seconds, and is then retried. It never waits for someone else's
 * task, and a duplicate call is not executed twice. */
#pragma once

#include "tui/app/core/core.h"

enum { QUEUED_CALL_TIMEOUT = 30 };

/* Like cluster_call(), including stealing params, but the call cannot be cancelled. */
void cluster_call_retry_if_busy(Console *console, Cluster *cluster, guint node,
                                const char *method, json_t *params, guint deadline,
                                RpcReply reply, gpointer user);
