/* drain/drain - the tasks node.drain and node.undrain: all guests of this node go to others,
 * and those that went come back; and guest.recover: those of a node that was lost come here and
 * to the others. cluster.balance, rule.mend and rule.move run the migrations of cluster.moves
 * in the same way, one at a time and between any nodes.
 *
 * A drain moves nothing by itself. It has the agents do guest.plan and guest.migrate, the
 * agent of the node that has the guest always, and follows those tasks:
 *
 *   plan    every guest is planned for the best node of guest.place where nothing
 *           stands in its way. When a guest has none, nothing is moved at all, unless
 *           such guests shall be skipped
 *   move    a few at once; one that fails is said so in the end and stops no other
 *   list    list.h: what has left, on disk before it goes, for node.undrain
 *
 * It speaks with agents, its own among them, as they do with each other
 * (agent/migration/route.h): migration.send starts a task there for the person who drains. A
 * drain that is killed leaves moves that end by themselves, which its recovery waits for; one
 * that is cancelled cancels them. Either way each guest is on one node, and the list says which
 * have left.
 *
 * The note that recovery reads: {"moves":[{"guest","node","task"}]}.
 */
#pragma once

#include "agent/task/kind.h"

/* The variant of the task's kind: see tasks.c. */
typedef enum {
    DRAIN_AWAY,
    DRAIN_BACK,
    DRAIN_FROM_LOST,
    DRAIN_BALANCE,
    DRAIN_MEND,
    DRAIN_GROUP
} DrainWay;

gboolean drain_run(const TaskRequest *request, const Job *job, json_t **result, GError **error);
gboolean drain_recover(const TaskRequest *request, const json_t *note, const Job *job,
                       char **outcome, GError **error);
