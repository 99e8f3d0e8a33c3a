/* guest/delete - the task guest.delete: the guest goes by its driver, then its volumes by
 * theirs.
 *
 * The drivers of guests remove files and directories. What else a storage has of a volume, its
 * snapshots, and images that are no files, only the storage can remove; so the volumes of the
 * plan (disks/removal.h) are released when the guest is gone. One that cannot be stays, with a
 * warning. The volumes are in the task's note before the definition goes, so that a recovery
 * releases them, too.
 */
#pragma once

#include "agent/agent.h"
#include "agent/task/kind.h"

gboolean guest_delete_run(const TaskRequest *request, const Job *job, json_t **result,
                          GError **error);
gboolean guest_delete_recover(const TaskRequest *request, const json_t *note, const Job *job,
                              char **outcome, GError **error);
/* In the agent: the cluster forgets a guest that is deleted, and its number is free. */
void guest_delete_ended(Agent *agent, const TaskInfo *info);
