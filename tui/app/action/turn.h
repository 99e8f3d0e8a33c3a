/* action/turn - an action that comes right behind the person's last one waits for its turn.
 *
 * What a task has done shows a moment before the task ends, so quick fingers would be told that
 * the guest is busy. A call that is refused for a task of this console waits for that task, at
 * most TURN_PATIENCE seconds, and is then sent again. Somebody else's task is never waited for,
 * and the same call twice is not done twice.
 */
#pragma once

#include "tui/app/console_private.h"

enum { TURN_PATIENCE = 30 };

/* As cluster_ask(), and steals params too. It can't be dropped. */
void turn_ask(Console *console, Cluster *cluster, guint node, const char *method,
              json_t *params, guint deadline, RpcReply reply, gpointer user);
