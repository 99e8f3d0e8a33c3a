/* task.*: list, show, cancel and wait for tasks, and read their logs. */
#include "agent/agent.h"
#include "agent/local/task_brief.h"
#include "agent/rpc/handlers.h"
#include "agent/task/manager.h"
#include "backend/base/error.h"
#include "backend/wire/params/task.h"

enum { LIST_DEFAULT = 200 };

static json_t *describe_listed_task(const TaskManager *manager, const TaskInfo *info,
                                    bool brief)
{
    /* The manager shows a task as running until its end is recorded. */
    const bool is_ending = task_info_has_ended(info) && !task_manager_has_ended(manager, info);
    if (brief && !is_ending)
        return task_info_brief_json(info);
    return task_manager_task_json(manager, info, FALSE);
}

static void on_tasks_listed(GPtrArray *tasks, const GError *error, gpointer user)
{
    Request *request = user;
    if (error) {
        request_fail(request, g_error_copy(error));
        return;
    }

    const bool brief = task_list_params(request->params).brief;
    json_t *list = json_array();
    PTR_EACH (const TaskInfo, info, tasks)
        json_array_append_new(list, describe_listed_task(request->agent->tasks, info, brief));
    request_reply_with_result(request, json_pack("{s:o}", "tasks", list));
}

/* Prefers the tasks in memory, because progress is not written to the database. */
static void serve_task_list(Request *request)
{
    const TaskListParams params = task_list_params(request->params);
    guint limit = (guint)WIRE_OR(params, limit, LIST_DEFAULT);
    const TaskEngine *engine = task_manager_get_engine(request->agent->tasks);
    g_autoptr(GPtrArray) tasks = task_engine_list(engine, limit);

    if (tasks->len >= limit || !task_engine_may_have_forgotten(engine))
        on_tasks_listed(tasks, NULL, request);
    else if (params.brief)
        local_task_list_brief(request->agent->local, limit, on_tasks_listed, request);
    else
        local_task_list(request->agent->local, NULL, limit, on_tasks_listed, request);
}

static void reply_with_task(Request *request, const TaskInfo *info)
{
    request_reply_with_result(request,
                              task_manager_task_json(request->agent->tasks, info, TRUE));
}

static void on_task_found(GPtrArray *tasks, const GError *error, gpointer user)
{
    Request *request = user;
    if (error)
        request_fail(request, g_error_copy(error));
    else if (tasks->len == 0)
        request_refuse(request, WIRE_ERROR_NOT_FOUND, "task", "there is no task %s",
                       task_show_params(request->params).task);
    else
        reply_with_task(request, tasks->pdata[0]);
}

static void serve_task_show(Request *request)
{
    const char *id = task_show_params(request->params).task;
    const TaskInfo *info =
        task_engine_find_task_info(task_manager_get_engine(request->agent->tasks), id);
    if (info)
        reply_with_task(request, info);
    else
        local_task_find(request->agent->local, id, on_task_found, request);
}

static void serve_task_label(Request *request)
{
    const TaskLabelParams params = task_label_params(request->params);
    TaskEngine *engine = task_manager_get_engine(request->agent->tasks);
    const TaskInfo *info = task_engine_find_task_info(engine, params.task);
    if (info && g_str_equal(info->owner, request->user))
        task_engine_set_label(engine, params.task, params.label);

    serve_task_show(request);
}

static void on_log(const TaskLogChunk *piece, const GError *error, gpointer user)
{
    Request *request = user;
    if (error)
        request_fail(request, g_error_copy(error));
    else
        request_reply_with_result(
            request, json_pack("{s:o,s:I,s:I,s:b}", "text", wire_json_string_new(piece->text),
                               "offset", (json_int_t)piece->next, "size",
                               (json_int_t)piece->size, "end", piece->end));
}

static void serve_task_log_read(Request *request)
{
    const TaskLogParams params = task_log_params(request->params);
    task_log_read(
        task_manager_get_engine(request->agent->tasks), params.task, (guint64)params.offset,
        !wire_role_permits(request->caller->role, WIRE_ROLE_OPERATOR), on_log, request);
}

/* Cancelling needs the same role as starting. Tasks that only the cluster's agents start need
 * admin. */
static gboolean may_cancel(const Request *request, const TaskInfo *info, GError **error)
{
    const WireMethod *method = info ? wire_method_find(info->method) : NULL;
    WireRole needed = method ? MIN(method->role, WIRE_ROLE_ADMIN) : WIRE_ROLE_ADMIN;
    if (!info || wire_role_permits(request->role, needed))
        return TRUE;
    g_autofree char *title = task_info_title(info);
    return wire_fail(error, WIRE_ERROR_NOT_ALLOWED,
                     "cancelling \"%s\" needs the role %s, as starting it does; user %s is %s",
                     title, wire_role_name(needed), request->user,
                     wire_role_name(request->role));
}

static void serve_task_cancel(Request *request)
{
    GError *error = NULL;
    TaskEngine *engine = task_manager_get_engine(request->agent->tasks);
    const char *id = task_cancel_params(request->params).task;

    if (may_cancel(request, task_engine_find_task_info(engine, id), &error))
        (void)task_engine_cancel(engine, id, request->user, &error);
    if (error)
        request_fail(request, error);
    else
        request_reply_with_result(request, json_object());
}

static void serve_task_wait(Request *request)
{
    const TaskWaitParams params = task_wait_params(request->params);
    task_manager_wait(request->agent->tasks, params.task, (guint)params.timeout, request);
}

const HandlerRow handlers_task[] = {
    {"task.list", serve_task_list},
    {"task.show", serve_task_show},
    {"task.log", serve_task_log_read},
    {"task.cancel", serve_task_cancel},
    {"task.wait", serve_task_wait},
    {"task.label", serve_task_label},
    {NULL, NULL},
};
