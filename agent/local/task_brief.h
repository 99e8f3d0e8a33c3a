/* local/task_brief - tasks with only what is needed to filter, count and name thousands. */
#pragma once

#include "agent/local/database.h"

/* Lists the newest tasks, without dry runs, with what task_info_brief_json() reads. They lack
 * their callers, and may lack parameters and results, so they must never authorize a call. */
void local_task_list_brief(Local *local, guint limit, LocalTasks done, gpointer user);

/* Returns a new object with these members of task_info_json(), unless null or false: id,
 * method, object, owner, label, state, created, ended, error, reason and partial. It also has
 * the quote of a failed task (backend/wire/quote.h). */
json_t *task_info_brief_json(const TaskInfo *info);
