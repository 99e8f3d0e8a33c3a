/* live/holds - publishes what this node's restores, live or not, need (agent/storage/holds.h),
 * and guards their backups.
 *
 * A hold lasts from the submission of backup.restore until that task has ended and the guest
 * has no record of a live restore. Without quorum it counts on this node, and is published
 * later. Workers and tasks cannot read the store, so the agent mirrors all holds in a file in
 * /run. */
#pragma once

#include "agent/agent.h"
#include "agent/local/task_info.h"

/* ---- in the main loop ---- */

void backup_holds_start(Agent *agent);
/* The store must have been shut down. */
void backup_holds_stop(void);
/* The TaskKind.changed of backup.restore. */
void backup_holds_add_task(Agent *agent, const TaskInfo *info);
/* Ends the holds of the restores that are over. It is a TaskKind.ended; info may be NULL. */
void backup_holds_review(Agent *agent, const TaskInfo *info);
/* Adds or updates the holds of live restores, then reviews all. records: LiveRecords by UUID.
 */
void backup_holds_follow_records(const json_t *records);

/* ---- in any thread or process ---- */

/* Call before deleting a backup. Fails with WIRE_ERROR_BUSY if a restore needs it, and with
 * WIRE_ERROR_STATE if that is a live one. A store can have several names and addresses, so this
 * holds for the backup on every storage. */
gboolean backup_holds_check_removal(const char *backup, GError **error);
