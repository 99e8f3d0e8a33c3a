#include "agent/task/start.h"

#include "agent/task/board.h"
#include "agent/task/kinds.h"
#include "backend/guest/driver.h"
#include "backend/wire/error.h"

static void task_start_clear(TaskStart *start)
{
    json_decref(start->params);
    g_free(start->object);
    g_free(start->name);
    g_free(start->native);
}
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(TaskStart, task_start_clear)

static gboolean asks_for_guest(const WireMethod *method)
{
    for (const WireParameter *p = method->parameters; p && p->name; p++)
        if (p->type == WIRE_TYPE_GUEST && g_str_equal(p->name, "guest"))
            return TRUE;
    return FALSE;
}

static gboolean find_object(TaskStart *start, Request *request, GError **error)
{
    const char *guest = wire_get_string(request->params, "guest", NULL);
    if (guest && asks_for_guest(request->method)) {
        gboolean needed = !start->kind->elsewhere;
        start->guest =
            guest_table_resolve(request->agent->guests, guest, needed ? error : NULL);
        if (!start->guest)
            return !needed;
    }
    start->object = g_strdup(start->guest ? start->guest->id : request->agent->node);
    start->name = g_strdup(start->guest ? start->guest->summary->name : request->agent->node);
    start->native = g_strdup(start->guest ? start->guest->summary->native : "");
    if (!request->object)
        request->object = g_strdup(start->object);
    return TRUE;
}

void task_start_set_object(TaskStart *start, const char *object, const char *name,
                           const char *native)
{
    g_free(start->object);
    g_free(start->name);
    g_free(start->native);
    start->object = g_strdup(object);
    start->name = g_strdup(name);
    start->native = g_strdup(native);
}

void task_start_answer(const char *id, const GError *error, gpointer user)
{
    request_finish(user, id ? json_pack("{s:s}", "task", id) : NULL,
                   error ? g_error_copy(error) : NULL);
}

void task_start_serve_as(Request *request, const char *method)
{
    GError *error = NULL;
    g_auto(TaskStart) start = {.agent = request->agent,
                               .request = request,
                               .kind = task_kind_find(method),
                               .params = json_copy(request->params)};
    if (!find_object(&start, request, &error) ||
        (start.kind->check && !start.kind->check(&start, &error))) {
        request_fail(request, error);
        return;
    }
    /* The check may have found the guest that the task is about. */
    if (!request->object || guest_driver_of_id(start.object)) {
        g_free(request->object);
        request->object = g_strdup(start.object);
    }
    task_engine_submit(task_board_engine(start.agent->tasks),
                       &(TaskSubmission){.method = method,
                                         .object = start.object,
                                         .name = start.name,
                                         .native = start.native,
                                         .params = start.params,
                                         .owner = request->user,
                                         .uid = request->uid},
                       task_start_answer, request);
}

void task_start_serve(Request *request)
{
    task_start_serve_as(request, request->method->name);
}
