/* replication/child - `gantryd replica`: a process for one run, or for one change of a copy.
 *
 * These are no tasks: a run every few seconds would bury all others in the list, the events and
 * the audit log. The process reads an order from its standard input, and writes an outcome to
 * its standard output.
 */
#pragma once

#include "agent/agent.h"
#include "backend/wire/struct.h"

/* act: "send" to node; "receive" at descriptor 3, a socket that listens; "retire", "forget":
 * see receive.h; "release" to node, with the params of replica.release: see loss.h. */
/* clang-format off */
#define CHILD_ORDER(X)                                                                       \
    X(STRING, act) X(INTEGER, number) X(STRING, kind) X(STRING, native) X(STRING, node)        \
    X(JSON, document) X(JSON, settings) X(JSON, params)
/* Also a row of a task's result. busy: the failure is worth another try in a moment. */
#define RUN_REPORT(X)                                                                     \
    X(STRING, node) X(STRING, error) X(BOOLEAN, busy) X(INTEGER, bytes) X(INTEGER, ms)
/* clang-format on */
WIRE_STRUCT(ChildOrder, child_order, CHILD_ORDER)
WIRE_STRUCT(RunReport, run_report, RUN_REPORT)

typedef struct ReplicaChild ReplicaChild;

/* Called once, never from within; the child is freed after it. */
typedef void (*ReplicaChildDone)(ReplicaChild *child, const RunReport *outcome, gpointer user);

/* It adds the settings to the order. socket: a path to listen at, or NULL. */
ReplicaChild *replica_child_start(Agent *agent, ChildOrder order, const char *socket,
                                  ReplicaChildDone done, gpointer user, GError **error);
/* Only when the agent stops: the process goes on, and nobody hears of its end. */
void replica_child_leave(ReplicaChild *child);

/* Returns its exit status. */
int replica_child_main(int argc, char **argv);
