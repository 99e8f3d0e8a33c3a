#include "agent/task/start.h"

#include "agent/task/manager.h"

static void task_start_context_clear(TaskStart *start)
{
    json_decref(start->params);
    g_free(start->object);
    g_free(start->name);
    g_free(start->native);
}
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(TaskStart, task_start_context_clear)

void task_start_set_object(TaskStart *start, const char *object, const char *name,
                           const char *native)
{
    text_replace_with_copy(&start->object, object);
    text_replace_with_copy(&start->name, name);
    text_replace_with_copy(&start->native, native);
}

void task_start_reply_with_task_id(const char *id, const GError *error, gpointer user)
{
    json_t *answer = id ? json_pack("{s:s}", "task", id) : NULL;
    request_finish_with_worker_result(answer, error, user);
}

void task_start_with_method_override(Request *request, const char *method)
{
    GError *error = NULL;
    GuestKind kind;
    int number;
    g_auto(TaskStart)
        start = {.agent = request->agent,
                 .request = request,
                 .kind = task_manager_get_hooks(request->agent->tasks)->find(method),
                 .params = json_copy(request->params)};
    task_start_set_object(&start, start.agent->node, start.agent->node, "");

    gboolean found = task_manager_get_hooks(start.agent->tasks)->find_subject(&start, &error);
    if (found && !request->object)
        request->object = g_strdup(start.object);
    if (!found || (start.kind->check && !start.kind->check(&start, &error))) {
        request_fail(request, error);
        return;
    }

    /* The task's check() callback may have set start.object to the ID of its guest. */
    if (!request->object || (start.object && guest_id_parse(start.object, &kind, &number)))
        text_replace_with_copy(&request->object, start.object);

    task_engine_submit(task_manager_get_engine(start.agent->tasks),
                       &(TaskSubmission){.method = method,
                                         .object = start.object,
                                         .name = start.name,
                                         .native = start.native,
                                         .params = start.params,
                                         .caller = request->caller},
                       task_start_reply_with_task_id, request);
}

void task_start_from_request(Request *request)
{
    task_start_with_method_override(request, request->method->name);
}
