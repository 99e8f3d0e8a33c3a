/* snapshot/rotate - the task snapshot.rotate: a job's work on one guest.
 *
 * It takes the new snapshot and deletes the old ones under one lock, so nobody can protect a
 * snapshot between the decision and its deletion. */
#pragma once

#include "agent/task/kind.h"

/* Checks that the keep_* parameters set a limit, and one that a guest can reach. */
gboolean snapshot_check_retention(const json_t *params, GError **error);

gboolean snapshot_rotate_run(const TaskRequest *request, const Job *job, json_t **result,
                             GError **error);
gboolean snapshot_rotate_recover(const TaskRequest *request, const json_t *note, const Job *job,
                                 char **outcome, GError **error);
