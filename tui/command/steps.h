/* command/steps - what the commands share that are several calls, to several nodes, with a
 * plan that is shown first and asked about. */
#pragma once

#include "tui/command/act.h"

/* Calls and waits; an error begins with the node's name. Steals params; NULL: none. Without a
 * connection it only returns NULL. */
json_t *steps_ask(const Act *act, Connection *connection, const char *method, json_t *params,
                  GError **error);
/* Waits for a task: its object, or what it says after the subject when it has not worked. */
json_t *steps_result(const Act *act, Connection *connection, const char *task,
                     const char *subject, GError **error);
/* The same, where the subject is the node. */
gboolean steps_finish(const Act *act, Connection *connection, const char *task, GError **error);
/* A method that is a task, from its call to its end. Steals params. */
gboolean steps_do(const Act *act, Connection *connection, const char *method, json_t *params,
                  GError **error);
/* For a person, and not among the data that a script reads. Wrapped to the terminal, so a
 * paragraph is one line. */
void steps_say(const Act *act, const char *format, ...) G_GNUC_PRINTF(2, 3);
/* The last word: the text for a person, or else the result, which it steals. Returns TRUE. */
gboolean steps_end(const Act *act, json_t *result, const char *format, ...) G_GNUC_PRINTF(3, 4);
/* Asks whether to go on, unless --yes is given. CANCELLED when not, as nothing was `done`:
 * "changed", "moved". */
gboolean steps_confirm(const Act *act, const char *done, GError **error);

/* The session with a member of that name: one of -H's, or one more, by its name, or else at the
 * address (NULL: none is known). */
Connection *steps_member(const Act *act, const char *name, const char *address, GError **error);
/* The sessions with all other nodes of a cluster, borrowed; NULL when one of them is not seen
 * there: `why` says what it would miss. */
GPtrArray *steps_others(const Act *act, const json_t *status, const char *why, GError **error);
/* Whether the cluster sees all its nodes; `why` says what one that it does not would miss. */
gboolean steps_check_whole(const json_t *status, const char *why, GError **error);
/* Of a node's cluster.status: its addresses by link, borrowed; NULL or empty when unknown. */
const json_t *steps_own_addresses(const json_t *status);
/* Whether the cluster can be changed through the node with that cluster.status. If not,
 * WIRE_ERROR_STATE with the cause: no cluster, its corosync.conf, corosync, or the quorum. */
gboolean steps_check_member(Connection *connection, const json_t *status, GError **error);
/* WIRE_ERROR_PARAMS with that field when the node with that cluster.status says that other
 * machines can't reach this address of its own. */
gboolean steps_check_reachable(const json_t *status, const char *address, const char *field,
                               GError **error);
/* cluster.status of the node that the command is about, which must be in a cluster that is
 * quorate there. *connection is set. */
json_t *steps_cluster(const Act *act, Connection **connection, GError **error);
