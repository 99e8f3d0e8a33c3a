/* rpc/handlers - binds each row of the method table to the function that serves it.
 * One file a noun: guest/methods.c, node/methods.c, ... A long task needs none: see
 * task/start.h.
 */
#pragma once

#include "agent/rpc/request.h"

typedef struct {
    const char *method;
    RequestHandler handle;
} HandlerRow;

/* Each ended by a row without a method. */
extern const HandlerRow handlers_session[];
extern const HandlerRow handlers_guest[];
extern const HandlerRow handlers_ha[];
extern const HandlerRow handlers_backup[];
extern const HandlerRow handlers_backup_jobs[];
extern const HandlerRow handlers_cluster[];
extern const HandlerRow handlers_quorum_device[];
extern const HandlerRow handlers_cluster_key[];
extern const HandlerRow handlers_cluster_change[];
extern const HandlerRow handlers_left[];
extern const HandlerRow handlers_move[];
extern const HandlerRow handlers_needs[];
extern const HandlerRow handlers_net[];
extern const HandlerRow handlers_node[];
extern const HandlerRow handlers_node_setup[];
extern const HandlerRow handlers_notify[];
extern const HandlerRow handlers_task[];
extern const HandlerRow handlers_storage[];
extern const HandlerRow handlers_token[];
extern const HandlerRow handlers_stream[];
extern const HandlerRow handlers_pool[];
extern const HandlerRow handlers_record[];
extern const HandlerRow handlers_role[];
extern const HandlerRow handlers_schedule[];
extern const HandlerRow handlers_settings[];

/* NULL when nothing serves that method. What has no row but is a kind of task is served by
 * task_start_serve(). */
RequestHandler handlers_find(const char *method);
