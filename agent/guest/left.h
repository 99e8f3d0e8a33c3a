/* guest/left - guests of nodes that are not there: taken over, or forgotten.
 *
 * The store has the number, the words and the definition of each guest (inventory/documents.h),
 * also of one whose node is off, was lost, or has left the cluster for good. So another node
 * can take it, where its disks are on storage that both have, and it keeps its number. Whether
 * the other node runs it still can't be known from here: a person says that it does not, by
 * naming the node. If it does after all, both nodes say so when they see each other
 * (inventory/copies.h).
 *
 * The guest of a node that is up can be taken only from a replica, and only if that node has
 * lost its disks and gives it up (agent/replication/loss.h).
 */
#pragma once

#include "agent/guest/inventory/guests.h"
#include "agent/task/kind.h"
#include "agent/task/start.h"
#include "backend/wire/struct.h"

/* What can be done with the guest of another node, for who asks for it here:
 * WIRE_ERROR_NOT_FOUND. FALSE when there is none. */
gboolean guest_left_explain(const GuestTable *table, const char *text, GError **error);

/* guest.take, a task: makes the guest one of this node's, as it was defined last. */
gboolean guest_take_check(TaskStart *start, GError **error);
gboolean guest_take_run(const TaskRequest *request, const Job *job, json_t **result,
                        GError **error);
gboolean guest_take_recover(const TaskRequest *request, const json_t *note, const Job *job,
                            char **outcome, GError **error);
void guest_take_changed(Agent *agent, const TaskInfo *info);
void guest_take_ended(Agent *agent, const TaskInfo *info);

/* Text of an array of them, "/a, /b"; caller frees. */
char *guest_left_join(GPtrArray *disks);

/* guest.recover, a task of agent/drain/drain.h: has guest.take done for all guests of a lost
 * node, each where its disks are reached. */
gboolean guest_recover_check(TaskStart *start, GError **error);

/* guest.delete of a guest whose node has left for good: only what the store has is deleted. */
/* What the checks add to a task's parameters. left: the node whose guest is deleted, which has
 * left the cluster. definition: of the guest that is taken. owner: its node, if that is up. */
#define GUEST_LEFT_PARAMS(X) X(STRING, left) X(STRING, definition) X(STRING, owner)
WIRE_STRUCT(GuestLeftParams, guest_left_params, GUEST_LEFT_PARAMS)
gboolean guest_left_check_delete(TaskStart *start, GError **error);
