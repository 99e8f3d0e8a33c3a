/* schedule run, and the job-run commands. The call only stores a request, which each node of
 * the schedule then serves with a task of its own. */
#include "backend/base/text.h"
#include "backend/wire/params/results.h"
#include "backend/wire/params/schedule.h"
#include "backend/wire/task.h"
#include "backend/wire/values/schedule_progress.h"
#include "tui/command/context.h"

#include <unistd.h>

/* BEGIN_SECONDS covers one retry of a node whose task was refused for the moment. */
enum { POLL_INTERVAL = 500 /* ms */, BEGIN_SECONDS = 75 };

/* Returns the schedule's row as a new reference. */
static json_t *read_schedule(const CommandContext *cmd, Connection *connection,
                             const char *name, GError **error)
{
    g_autoptr(json_t) list =
        command_send_rpc(cmd, connection, "schedule.list", json_object(), error);
    if (!list)
        return NULL;

    const json_t *row = wire_array_find(schedule_list_result(list).schedules, "name", name);
    if (!row)
        return wire_fail_null(error, WIRE_ERROR_NOT_FOUND, "%s was removed during its run",
                              name);
    return json_deep_copy(row);
}

/* Adds the runs that need no more waiting to `settled`, by node: a later run of the schedule
 * may replace them. Returns whether that is all of them. */
static gboolean settle_runs(const json_t *runs, gboolean is_overdue, json_t *settled)
{
    gboolean is_complete = TRUE;
    WIRE_EACH (schedule_progress, run, runs) {
        const char *node = WIRE_OR(run, node, "any node");
        if (json_object_get(settled, node))
            continue;

        const gboolean may_begin =
            g_str_equal(run.state, SCHEDULE_PROGRESS_ASKED) && !is_overdue;
        if (may_begin || text_is_any(run.state, "running", SCHEDULE_PROGRESS_QUEUED))
            is_complete = FALSE;
        else
            json_object_set(settled, node, run.json);
    }
    return is_complete;
}

static void describe_failure(GString *text, const char *node, ScheduleProgress run)
{
    if (g_str_equal(run.state, SCHEDULE_PROGRESS_LOST))
        text_append_item(text, "; ", "%s is offline", node);
    else if (g_str_equal(run.state, SCHEDULE_PROGRESS_ASKED))
        text_append_item(text, "; ", "it has not begun on %s, and does as soon as it can",
                         node);
    else
        text_append_item(text, "; ", "%s: %s", node, WIRE_OR(run, error, run.state));

    if (run.task)
        g_string_append_printf(text, " (gantry task log %s)", run.task);
}

static gboolean check_all_done(const char *name, const json_t *settled, GError **error)
{
    g_autoptr(GString) failures = g_string_new(NULL);
    JSON_MEMBERS (node, run, settled)
        if (task_state_of(run) != TASK_DONE)
            describe_failure(failures, node, schedule_progress(run));
    if (failures->len == 0)
        return TRUE;

    return wire_fail(error, WIRE_ERROR_FAILED, "the run of %s failed: %s", name, failures->str);
}

static gboolean await_runs(const CommandContext *cmd, Connection *connection, const char *name,
                           GError **error)
{
    g_autoptr(json_t) settled = json_object();
    gint64 since = g_get_monotonic_time();

    for (;;) {
        g_autoptr(json_t) row = read_schedule(cmd, connection, name, error);
        if (!row)
            return FALSE;

        const json_t *runs = schedule_item(row).runs;
        if (!runs) {
            command_print_notice(
                "%s is started, but this node must be upgraded to wait for it: "
                "'gantry schedule ls' has the result",
                name);
            return TRUE;
        }

        const gint64 now = g_get_monotonic_time();
        if (wire_array_find(runs, "state", SCHEDULE_PROGRESS_QUEUED))
            since = now;
        if (settle_runs(runs, now - since > BEGIN_SECONDS * G_TIME_SPAN_SECOND, settled))
            break;

        if (!client_sleep(cmd->client, POLL_INTERVAL, error))
            return wire_fail_prefix(error, "no longer waiting; %s goes on: ", name);
    }

    if (!check_all_done(name, settled, error))
        return FALSE;

    if (command_is_human_output(cmd) && isatty(STDERR_FILENO))
        command_print_notice("%s is done", name);
    return TRUE;
}

gboolean command_schedule_run(const CommandContext *cmd, GError **error)
{
    if (cmd->no_wait)
        return command_run_method(cmd, error);

    Connection *connection = NULL;
    g_autoptr(json_t) answer = command_call_method(cmd, &connection, error);
    if (!answer)
        return FALSE;

    if (!await_runs(cmd, connection, schedule_run_params(cmd->params).name, error))
        return FALSE;

    return command_is_human_output(cmd) || command_print_result(cmd, answer);
}
