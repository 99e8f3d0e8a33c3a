#include "agent/guest/task_needs.h"

#include "agent/task/ask.h"
#include "backend/wire/message.h"

static GPtrArray *ask_agent(const GuestNeedsQuestion *question, gconstpointer user,
                            GError **error)
{
    const TaskRequest *request = user;
    json_t *paths = json_array();
    for (guint i = 0; i < question->paths->len; i++)
        json_array_append_new(paths, wire_string(question->paths->pdata[i]));
    json_t *params = json_pack("{s:o}", "paths", paths);
    if (question->native) {
        json_object_set_new(params, "kind", json_string(guest_kind_name(question->kind)));
        json_object_set_new(params, "native", wire_string(question->native));
    }
    if (question->beside)
        json_object_set_new(params, "beside", wire_string(question->beside));
    g_autoptr(json_t) answer = task_ask(request, "cluster.needs", params, error);
    const json_t *found = json_object_get(answer, "needs");
    if (!answer)
        return NULL;
    GPtrArray *users = g_ptr_array_new_with_free_func(g_free);
    for (guint i = 0; i < question->paths->len; i++)
        g_ptr_array_add(users,
                        g_strdup(wire_get_string(json_array_get(found, i), "users", NULL)));
    return users;
}

GuestNeedsDoor task_needs_door(const TaskRequest *request)
{
    return (GuestNeedsDoor){ask_agent, request};
}
