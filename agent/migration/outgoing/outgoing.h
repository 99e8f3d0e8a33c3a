/* outgoing/outgoing - the source's side of a migration: the tasks guest.migrate and guest.plan.
 *
 *   offer     what there is of the guest, and what stands in the way here
 *   check     migration.check there: all other obstacles; guest.plan ends with that
 *   receive   migration.receive there starts the incoming migration (incoming/incoming.h)
 *   transfer  live: libvirt's migration over relays; else the guest is stopped (restart)
 *             and its volumes are sent and it is defined there
 *   give up   it is not this node's any more: its definition is removed or put aside
 *   commit    the target lets it run
 *   release   the originals of what was copied go back to their storages; the task ends after
 *             the target's, so that the guest is free for the next one
 *
 * Before "give up" whatever fails leaves the guest here, after it the guest is the other
 * node's. A run that fails, is cancelled or killed is recovered from its journal: whether the
 * guest is still defined here says which of the two it is, running or not. It is then let go on
 * (started again, if the migration had stopped it) and that is recorded (withdrawn.h), or the
 * commit is made, as often as it takes.
 */
#pragma once

#include "agent/task/kind.h"

/* What these tasks do: see tasks.c. */
gboolean outgoing_run(const TaskRequest *request, const Job *job, json_t **result,
                      GError **error);
gboolean outgoing_recover(const TaskRequest *request, const json_t *note, const Job *job,
                          char **outcome, GError **error);
gboolean outgoing_plan_run(const TaskRequest *request, const Job *job, json_t **result,
                           GError **error);
