/* backup/tasks - what the tasks about backups share. */
#pragma once

#include "agent/task/kind.h"
#include "backend/backup/backup.h"

/* The check() of a task about a whole storage. Such tasks wait for each other at the
 * datastore's own lock. */
gboolean backup_task_check_storage(struct TaskStart *start, GError **error);
/* The datastore of the parameter `storage`. *storage (may be NULL) is its name, borrowed. */
Datastore *backup_task_open(const TaskRequest *request, gboolean create, const char **storage,
                            GError **error);
/* "ns/berlin/vm/100" of vm/100, by the task's namespace. The caller frees it. */
char *backup_task_group(const TaskRequest *request, const char *guest);
/* The name of the backup job or other schedule that started the task, or NULL. Borrowed. */
const char *backup_task_job(const TaskRequest *request);
/* Repeats the warnings of a task (as task.show has it) that did a part of the job's work. */
void backup_task_pass_warnings(const Job *job, const json_t *task, const char *guest);

/* restore_all.c: the task backup.restore_all. */
gboolean backup_restore_all_run(const TaskRequest *request, const Job *job, json_t **result,
                                GError **error);
