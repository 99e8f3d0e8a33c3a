/* How a client waits for a task. */
#include "backend/base/error.h"
#include "backend/client/await.h"

/* An agent that restarts, and then says that the task has failed. */
static json_t *call_restarting(const TaskWatch *watch, const char *method, json_t *params,
                               GError **error)
{
    GString *calls = *(GString *const *)watch->user;
    gboolean first = calls->len == 0;
    json_decref(params);
    g_string_append_printf(calls, "%s ", method);

    if (g_str_equal(watch->id, "unknown"))
        return wire_fail_null(error, WIRE_ERROR_NOT_FOUND, "no such task");
    if (first)
        return wire_fail_null(error, WIRE_ERROR_UNAVAILABLE, "hung up");
    return json_pack("{s:s,s:s}", "state", "failed", "error", "disk full");
}

static gboolean is_cancelled(gpointer user)
{
    return TRUE;
}

static void test_await(void)
{
    g_autoptr(GString) calls = g_string_new(NULL);
    g_autoptr(GError) error = NULL;
    const TaskWatch fresh = {
        .call = call_restarting, .user = &calls, .id = "a", .patience = 900};
    g_auto(TaskWatch) failing = fresh, unknown = fresh, owned = fresh;
    g_assert_cmpint(task_poll(&failing, &error), ==, TASK_QUEUED);
    g_assert_false(task_await(&failing, 0, NULL, &error));
    g_assert_cmpstr(error->message, ==, "disk full");
    g_clear_error(&error);

    unknown.id = "unknown";
    g_assert_false(task_await(&unknown, 0, NULL, &error));
    g_assert_error(error, WIRE_ERROR, WIRE_ERROR_NOT_FOUND);
    g_clear_error(&error);

    owned.owned = TRUE;
    g_assert_false(
        task_await(&owned, 0, &(Job){&(JobEvents){.cancelled = is_cancelled}}, &error));
    g_assert_error(error, WIRE_ERROR, WIRE_ERROR_CANCELLED);
    g_assert_cmpstr(calls->str, ==, "task.show task.wait task.wait task.cancel ");
}

int main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/task/await", test_await);
    return g_test_run();
}
