/* What the tasks about backups share. */
#pragma once

#include "agent/task/kind.h"
#include "backend/backup/backup.h"

/* The datastore of the parameter `storage`. *storage (may be NULL) is its name, borrowed. */
Datastore *backup_task_open(const TaskRequest *request, gboolean create, const char **storage,
                            GError **error);

gboolean backup_run(const TaskRequest *request, const Job *job, json_t **result,
                    GError **error);
gboolean backup_run_recover(const TaskRequest *request, const json_t *note, const Job *job,
                            char **outcome, GError **error);
gboolean backup_all_run(const TaskRequest *request, const Job *job, json_t **result,
                        GError **error);
gboolean backup_clean_run(const TaskRequest *request, const Job *job, json_t **result,
                          GError **error);
gboolean backup_verify_run(const TaskRequest *request, const Job *job, json_t **result,
                           GError **error);
/* "ns/berlin/vm/100" of vm/100, by the task's namespace. The caller frees it. */
char *backup_task_group(const TaskRequest *request, const char *guest);
