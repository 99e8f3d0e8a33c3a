#include "agent/guest/disks/task_refs.h"
#include "backend/wire/params/cluster.h"

#include "agent/task/agent_call.h"
#include "backend/wire/message.h"
#include "backend/wire/params/results.h"

static GPtrArray *query_path_users(const GuestRefsQuery *query, gconstpointer user,
                                   GError **error)
{
    const TaskRequest *request = user;
    g_autoptr(json_t) paths = wire_array_from_ptr_array(query->paths);
    const ClusterNeedsParams params = {.paths = wire_strings_from_json(paths),
                                       .given.paths = true,
                                       .kind =
                                           query->native ? guest_kind_name(query->kind) : NULL,
                                       .native = query->native,
                                       .beside = query->beside};

    g_autoptr(json_t) answer =
        task_call_agent(request, "cluster.needs", cluster_needs_params_json(&params), error);
    const json_t *found = cluster_needs_result(answer).needs;
    if (!answer)
        return NULL;

    GPtrArray *users = g_ptr_array_new_with_free_func(g_free);
    for (guint i = 0; i < query->paths->len; i++)
        g_ptr_array_add(users, g_strdup(need_item(json_array_get(found, i)).users));
    return users;
}

GuestRefsResolver task_make_path_in_use_checker(const TaskRequest *request)
{
    return (GuestRefsResolver){query_path_users, request};
}
