/* backup/rules - the firewall rules that a source has, for the task that restores or imports
 * it.
 *
 * A new guest gets them before it is defined, so it never exists without them; they go with its
 * number if it does not come to be. Blocks.
 */
#pragma once

#include "agent/task/kind.h"
#include "backend/guest/backup/source.h"

/* Gives them to the task's guest, if the source has any. The job is warned of those that can't
 * be taken. */
gboolean backup_bring_rules(const TaskRequest *request, const GuestSource *source,
                            const Job *job, GError **error);

/* For a guest that was restored in place and keeps its own rules: says so in remarks, and warns
 * the job if it has none although the source has. */
void backup_report_kept_rules(const TaskRequest *request, const GuestSource *source,
                              json_t *remarks, const Job *job);
