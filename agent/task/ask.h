/* task/ask - how the process of a task calls its own agent, which has it done for whoever began
 * the task: with an administrator's rights, and under that name in the audit. An agent that is
 * just being started anew is waited for. Blocks. */
#pragma once

#include "agent/task/kind.h"
#include "backend/client/await.h"

/* Steals params. */
json_t *task_ask(const TaskRequest *request, const char *method, json_t *params,
                 GError **error);
/* A watch on a task of the same agent, for task_await() and task_poll(). */
TaskWatch task_watch(const TaskRequest *request, const char *id);
/* As task_ask(), for who is no task, and asks as the user that runs it. */
json_t *agent_ask(const char *socket, const char *method, json_t *params, GError **error);
/* The same, of another member of its cluster; node may be NULL. */
json_t *agent_ask_node(const char *socket, const char *node, const char *method, json_t *params,
                       GError **error);
