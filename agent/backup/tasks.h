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
