/* tables - where the nouns are joined to the folders below them, which know none by name. */
#pragma once

#include "agent/cluster/cluster.h"
#include "agent/rpc/handlers.h"
#include "agent/task/board.h"

/* All tables of handlers, ended by NULL. */
extern const HandlerRow *const agent_handlers[];

/* A method without a handler that is a kind of task is served by task_start_serve(). */
extern const RequestRoutes agent_routes;
extern const TaskHooks agent_task_hooks;
extern const ClusterHooks agent_cluster_hooks;
