#include "agent/rpc/handlers.h"

#include "agent/task/kinds.h"
#include "agent/task/start.h"

static const HandlerRow *const tables[] = {
    handlers_backup,        handlers_backup_jobs, handlers_cluster,  handlers_cluster_change,
    handlers_quorum_device, handlers_cluster_key, handlers_guest,    handlers_ha,
    handlers_left,          handlers_move,        handlers_needs,    handlers_net,
    handlers_node,          handlers_node_setup,  handlers_notify,   handlers_pool,
    handlers_record,        handlers_role,        handlers_schedule, handlers_session,
    handlers_settings,      handlers_storage,     handlers_stream,   handlers_task,
    handlers_token,
};

RequestHandler handlers_find(const char *method)
{
    for (size_t i = 0; i < G_N_ELEMENTS(tables); i++)
        for (const HandlerRow *row = tables[i]; row->method; row++)
            if (g_str_equal(row->method, method))
                return row->handle;
    return task_kind_find(method) ? task_start_serve : NULL;
}
