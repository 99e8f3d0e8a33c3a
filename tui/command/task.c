/* Commands that make changes, tasks and their logs, and the event stream. */
#include "backend/wire/params/task.h"
#include "backend/base/error_reason.h"
#include "backend/base/text.h"
#include "backend/wire/delta.h"
#include "backend/wire/params/backup.h"
#include "backend/wire/params/guest.h"
#include "backend/wire/params/results.h"
#include "backend/wire/params/watch.h"
#include "backend/wire/reason.h"
#include "backend/wire/remedy.h"
#include "backend/wire/struct.h"
#include "backend/wire/task.h"
#include "backend/wire/task_text.h"
#include "backend/wire/values/way_back.h"
#include "tui/command/action/dry_run.h"
#include "tui/command/action/outcome.h"
#include "tui/command/context.h"
#include "tui/command/extra_parameters.h"
#include "tui/command/output.h"
#include "tui/command/plan.h"
#include "tui/command/warning.h"
#include "tui/prompt/ask.h"
#include "tui/screen/text.h"

#include <stdio.h>
#include <string.h>
#include <unistd.h>

enum { REMOVAL_DEADLINE = 150000, POLL_INTERVAL = 200, LOG_INTERVAL = 250 }; /* ms */
enum { RESTART_SECONDS = 30 };

/* ---- progress ---- */

/* Redraws the progress line on standard error, truncated to the terminal's width. */
static void draw_progress(TaskItem task)
{
    g_autofree char *percent =
        task.given.progress ? g_strdup_printf("%3.0f%%  ", task.progress) : NULL;
    g_autofree char *title = task_text_title_from_json(task.json);
    g_autofree char *raw = g_strdup_printf("%s  %s%s", title, percent ? percent : "",
                                           WIRE_OR(task, doing, WIRE_OR(task, state, "")));
    g_strdelimit(raw, "\n\t", ' ');
    g_autofree char *line = text_sanitize(raw);

    int width = output_terminal_width(STDERR_FILENO, 0), columns = width > 1 ? width - 1 : 79;
    while (text_display_width(line, true) > columns)
        *g_utf8_find_prev_char(line, line + strlen(line)) = '\0';
    fprintf(stderr, "\r%s%s", line, prompts_are_shown_in_tui_dialog() ? "\n" : "\033[K");
    fflush(stderr);
}

typedef struct {
    Connection *connection;
    const char *task;
    gboolean drawn;
    RpcClient *polling; /* the client that has a call of task.show, or NULL */
    gint64 call;
    guint timer;
} Progress;

static void on_task_status(const json_t *task, const GError *error, gpointer user)
{
    Progress *progress = user;
    progress->polling = NULL;
    if (error || !progress->timer)
        return;
    draw_progress(task_item(task));
    progress->drawn = TRUE;
}

static gboolean on_timer(gpointer user)
{
    Progress *progress = user;
    RpcClient *rpc = connection_get_rpc_client(progress->connection);
    if (rpc && !progress->polling) {
        progress->polling = rpc;
        progress->call =
            rpc_call(rpc, "task.show", command_build_task_id_params(progress->task),
                     ANSWER_DEADLINE, on_task_status, progress);
    }
    return G_SOURCE_CONTINUE;
}

static void print_notices(WireStrings texts, const char *before, const char *after)
{
    STRINGS_EACH (text, texts)
        command_print_notice("%s%s%s", before, text, after);
}

void command_print_reply_warnings(const json_t *result)
{
    STRINGS_EACH (warning, result_notes(result).warnings)
        command_print_warning("%s", warning);
}

/* An agent that has just started takes a moment to know its tasks. */
static gboolean may_be_restart(const GError *error)
{
    return wire_error_code(error) == WIRE_ERROR_UNREACHABLE ||
           wire_error_code(error) == WIRE_ERROR_UNAVAILABLE;
}

/* Returns whether the node's agent knows the task again in time. */
static gboolean await_restart(const CommandContext *cmd, Connection *connection,
                              const char *task)
{
    const gint64 deadline = g_get_monotonic_time() + RESTART_SECONDS * G_TIME_SPAN_SECOND;
    while (g_get_monotonic_time() < deadline) {
        if (!client_sleep(cmd->client, POLL_INTERVAL, NULL))
            return FALSE;

        g_autoptr(GError) failure = NULL;
        g_autoptr(json_t) shown = NULL;
        if (client_restore_connection(cmd->client, connection, &failure))
            shown = client_call(cmd->client, connection, "task.show",
                                command_build_task_id_params(task), ANSWER_DEADLINE, &failure);
        if (shown)
            return TRUE;
        if (!may_be_restart(failure))
            return FALSE;
    }
    return FALSE;
}

static json_t *call_task_wait(const CommandContext *cmd, Connection *connection,
                              const char *task, gboolean reconnects, GError **error)
{
    for (;;) {
        g_autoptr(GError) failure = NULL;
        json_t *ended = client_call(cmd->client, connection, "task.wait",
                                    command_build_task_id_params(task), 0, &failure);
        if (ended || !failure)
            return ended;
        if (reconnects && may_be_restart(failure) && await_restart(cmd, connection, task))
            continue;

        if (wire_error_code(failure) == WIRE_ERROR_UNREACHABLE)
            text_set_printf(&failure->message,
                            "%s. The task continues unless its node went down; follow it with: "
                            "gantry task wait %s",
                            failure->message, task);
        return wire_pass_null(error, &failure);
    }
}

/* reconnects: FALSE for the commands to which a lost session means something, as in a reboot.
 */
static json_t *wait_with_progress(const CommandContext *cmd, Connection *connection,
                                  const char *task, gboolean reconnects, GError **error)
{
    Progress progress = {connection, task};
    if (isatty(STDERR_FILENO) || (prompts_are_shown_in_tui_dialog() && cmd->command->lengthy))
        progress.timer = g_timeout_add(POLL_INTERVAL, on_timer, &progress);

    json_t *ended = call_task_wait(cmd, connection, task, reconnects, error);
    g_clear_handle_id(&progress.timer, g_source_remove);
    if (progress.polling)
        rpc_cancel(progress.polling, progress.call);

    if (progress.drawn && !prompts_are_shown_in_tui_dialog())
        fprintf(stderr, "\r\033[K");
    return ended;
}

json_t *command_wait_task(const CommandContext *cmd, Connection *connection, const char *task,
                          GError **error)
{
    json_t *ended = wait_with_progress(cmd, connection, task, FALSE, error);
    command_print_reply_warnings(task_result_of(ended));
    return ended;
}

/* Handles Ctrl-C while waiting for a task. The task keeps running regardless, so ask what the
 * user wants. Returns TRUE to keep waiting. */
static gboolean ask_whether_to_keep_waiting(const CommandContext *cmd, Connection *connection,
                                            const char *task)
{
    if (!isatty(STDIN_FILENO) || !isatty(STDERR_FILENO) || !client_clear_interrupt(cmd->client))
        return FALSE;

    g_autofree char *answer =
        ask_line("The task is still running. Enter detaches, c cancels, w keeps waiting: ");
    (void)client_clear_interrupt(cmd->client);
    if (!answer || (*answer != 'c' && *answer != 'C'))
        return answer && (*answer == 'w' || *answer == 'W');

    g_autoptr(GError) failure = NULL;
    g_autoptr(json_t) done = command_send_rpc(cmd, connection, "task.cancel",
                                              command_build_task_id_params(task), &failure);
    if (!done)
        (void)command_report_error(failure);
    return TRUE; /* keep waiting until the cancelled task has finished or rolled back */
}

void command_print_task_result_notes(const json_t *result)
{
    const ResultNotes notes = result_notes(result);
    WIRE_EACH (removal_file_item, entry, notes.kept)
        command_print_notice("not deleted: %s (%s)", WIRE_OR(entry, path, "?"),
                             WIRE_OR(entry, why, "it is needed"));
    /* If only a container's definition was deleted, "kept" is its directory, not a list. */
    if (json_is_string(notes.kept) && guest_delete_result(result).config)
        command_print_notice("not deleted: %s, and the container's root file system (only its "
                             "definition was deleted; the task's log lists what was kept)",
                             json_string_value(notes.kept));

    if (!isatty(STDERR_FILENO)) /* on a terminal, the task's outcome already lists them */
        print_notices(notes.pending, "", " takes effect at the guest's next start");
    print_notices(notes.remarks, "", "");
    if (notes.unrecorded)
        command_print_notice("done, but the task history may have no record of this task: %s",
                             notes.unrecorded);
}

/* A failure of this call costs only a notification. */
void command_mark_failure_as_seen(const CommandContext *cmd, Connection *connection,
                                  const json_t *task)
{
    if (task_state_of(task) != TASK_FAILED)
        return;

    if (isatty(STDIN_FILENO) && isatty(STDERR_FILENO))
        json_decref(command_send_rpc(cmd, connection, "task.seen",
                                     command_build_task_id_params(task_item(task).id), NULL));
}

static json_t *wait_until_detached(const CommandContext *cmd, Connection *connection,
                                   const char *task, gboolean reconnects, GError **error)
{
    for (;;) {
        g_autoptr(GError) failure = NULL;
        json_t *ended = wait_with_progress(cmd, connection, task, reconnects, &failure);
        if (ended)
            return ended;
        if (wire_error_code(failure) != WIRE_ERROR_CANCELLED)
            return wire_pass_null(error, &failure);

        if (!ask_whether_to_keep_waiting(cmd, connection, task))
            return wire_fail_null(error, WIRE_ERROR_CANCELLED,
                                  "no longer waiting; the task goes on: gantry task wait %s",
                                  task);
    }
}

json_t *command_await_task_end(const CommandContext *cmd, Connection *connection,
                               const char *task, GError **error)
{
    return wait_until_detached(cmd, connection, task, TRUE, error);
}

gboolean command_fail_as_task_did(const Connection *connection, const json_t *task,
                                  GError **error)
{
    const WireErrorCode code =
        task_state_of(task) == TASK_CANCELLED ? WIRE_ERROR_CANCELLED : WIRE_ERROR_FAILED;
    g_autofree char *title = task_text_title_from_json(task);
    g_autofree char *wanted = task_text_name_failed_work(title, task_is_partial(task));

    wire_error_set_with_remedy(error, remedy_copy_from(task), code, NULL,
                               "%s: could not %s: %s", connection_name(connection), wanted,
                               command_get_error_text_of_task(task));
    wire_error_set_reason(error, wire_reason_of_task(task));
    return FALSE;
}

/* Prints an ended task's notes. Fails unless it has succeeded. */
static gboolean conclude_task(const CommandContext *cmd, Connection *connection,
                              const json_t *task, GError **error)
{
    command_print_reply_warnings(task_result_of(task));
    if (task_state_of(task) == TASK_DONE || task_is_partial(task))
        command_print_task_result_notes(task_result_of(task));
    if (task_state_of(task) == TASK_DONE)
        return TRUE;

    command_mark_failure_as_seen(cmd, connection, task);
    return command_fail_as_task_did(connection, task, error);
}

gboolean command_follow_task(const CommandContext *cmd, Connection *connection,
                             const char *task, json_t **ended, GError **error)
{
    json_t *end = wait_until_detached(cmd, connection, task, FALSE, error);
    if (!end)
        return FALSE;

    *ended = end;
    return conclude_task(cmd, connection, end, error);
}

json_t *command_await_task_from_reply(const CommandContext *cmd, Connection *connection,
                                      const json_t *reply, GError **error)
{
    g_autoptr(json_t) ended = NULL;
    return reply && command_follow_task(cmd, connection, task_reply(reply).task, &ended, error)
               ? g_steal_pointer(&ended)
               : NULL;
}

const char *command_get_error_text_of_task(const json_t *task)
{
    const TaskItem item = task_item(task);
    return WIRE_OR(item, error, "see gantry task log");
}

/* ---- changes ---- */

static json_t *plan_removal(const CommandContext *cmd, GError **error)
{
    Connection *connection = command_find_connection(cmd, error);
    if (!connection)
        return NULL;

    json_t *params = command_params_for_method(cmd, wire_method_find("guest.removal"));
    return client_call(cmd->client, connection, "guest.removal", params, REMOVAL_DEADLINE,
                       error);
}

/* Returns a line for every path that goes or stays with the guest, and for each job that names
 * it. */
static json_t *describe_removal(const CommandContext *cmd, const json_t *plan)
{
    json_t *lines = json_array();
    WIRE_EACH (removal_file_item, entry, guest_removal_result(plan).files) {
        gint64 bytes = WIRE_OR(entry, bytes, -1);
        g_autofree char *size =
            bytes < 0 ? g_strdup("with its contents")
                      : g_format_size_full((guint64)bytes, G_FORMAT_SIZE_IEC_UNITS);
        wire_array_add_printf(lines, "goes: %s (%s)", WIRE_OR(entry, path, "?"),
                              WIRE_OR(entry, why, size));
    }

    g_autoptr(json_t) leftovers = command_describe_leftovers(cmd, plan);
    (void)json_array_extend(lines, leftovers);
    STRINGS_EACH (remark, result_notes(plan).remarks)
        wire_array_add(lines, remark);
    return lines;
}

/* Comes before the user is asked to confirm by typing the guest's name. Fails if the deletion
 * would be refused anyway. */
static gboolean print_removal_plan(const CommandContext *cmd, GError **error)
{
    g_autoptr(json_t) plan = plan_removal(cmd, error);
    if (!plan)
        return FALSE;

    g_autoptr(json_t) lines = describe_removal(cmd, plan);
    print_notices(wire_strings_from_json(lines), "", "");
    return TRUE;
}

gboolean command_guest_removal(const CommandContext *cmd, GError **error)
{
    if (!command_is_human_output(cmd) || !isatty(STDOUT_FILENO) || output_is_wide())
        return command_show(cmd, error);

    g_autoptr(json_t) plan = plan_removal(cmd, error);
    if (!plan)
        return FALSE;

    g_autoptr(json_t) lines = describe_removal(cmd, plan);
    (void)command_print_line(cmd, "goes: the definition of %s",
                             guest_delete_params(cmd->params).guest);
    STRINGS_EACH (line, wire_strings_from_json(lines))
        (void)command_print_line(cmd, "%s", line);
    return command_print_line(cmd, "This is the plan: nothing was changed.");
}

gboolean command_confirm_by_typing_name(const CommandContext *cmd, GError **error)
{
    json_t *params = cmd->params;
    const WireParameter *p = wire_parameter_find(cmd->method, "confirm");
    if (!p || json_object_get(params, "confirm"))
        return TRUE;

    g_autofree char *title =
        task_text_format_title(&(TaskTextFacts){cmd->method->name, .params = params});
    g_autofree char *question = g_strdup_printf(
        "%s. %s Type %s: ", title, way_back_find_warning(cmd->method->name, NULL), p->help);
    g_autofree char *typed = ask_line(question);
    if (typed && *typed) {
        json_t *value = wire_parameter_from_text(p, typed, error);
        json_object_set_new(params, p->name, value);
        return value != NULL;
    }
    return wire_fail_reason(error, WIRE_REASON_NOT_CONFIRMED, WIRE_ERROR_PARAMS, "confirm",
                            "repeat %s: --confirm NAME", p->help);
}

/* Only on a terminal: scripts use the exit status instead. */
static void tell_success(const CommandContext *cmd, const json_t *reply, const json_t *task)
{
    if (!command_is_human_output(cmd) || !isatty(STDERR_FILENO))
        return;
    if (cmd->command->remarks_tell_outcome && result_notes(task_result_of(task)).remarks.count)
        return;

    g_autofree char *own =
        task_text_format_outcome(&(TaskTextFacts){cmd->method->name, NULL, cmd->params, reply});
    const TaskItem item = task_item(task);
    command_print_notice("%s", WIRE_OR(item, outcome, own));
}

/* Returns the ID of what the command has created, or NULL. */
static const char *find_created(const CommandContext *cmd, const json_t *task)
{
    const char *key = cmd->command->creates;
    if (!key)
        return NULL;
    return wire_get_string(task_result_of(task), key, wire_get_string(cmd->params, key, NULL));
}

/* Returns the ID of a task that still runs, or a reply's only value, such as a token. */
static const char *find_reply_text(const json_t *reply)
{
    if (task_reply(reply).given.task)
        return task_reply(reply).task;
    if (json_object_size(reply) != 1)
        return NULL;
    return json_string_value(
        json_object_iter_value(json_object_iter((json_t *)(gintptr)reply)));
}

/* A name that the user has given is the same for all guests, unlike an ID. */
static gboolean is_one_of_namesakes(const CommandContext *cmd, const json_t *task)
{
    const char *key = cmd->command->creates;
    if (!cmd->results || !task || !key || g_str_equal(key, "guest"))
        return FALSE;
    return json_object_get(cmd->params, key) != NULL;
}

void command_print_outcome(const CommandContext *cmd, const json_t *reply, const json_t *task)
{
    const gboolean is_done =
        task ? task_state_of(task) == TASK_DONE : !task_reply(reply).given.task;
    command_print_reply_warnings(reply);
    if (is_done)
        tell_success(cmd, reply, task);
    print_notices(result_notes(reply).remarks, "", "");

    if (!command_is_human_output(cmd)) {
        (void)command_print_result(cmd, task ? task : reply);
        return;
    }

    const TaskItem ended = task_item(task);
    const char *text = is_done || task_is_partial(task) ? find_created(cmd, task) : NULL;
    if (!text && !task)
        text = find_reply_text(reply);
    if (text && is_one_of_namesakes(cmd, task))
        (void)command_print_line(cmd, "%s: %s", WIRE_OR(ended, name, "?"), text);
    else if (text)
        (void)command_print_line(cmd, "%s", text);
}

gboolean command_await_and_print_result(const CommandContext *cmd, Connection *connection,
                                        const json_t *answer, GError **error)
{
    if (!answer)
        return FALSE;

    const TaskReply reply = task_reply(answer);
    if (!reply.given.task || cmd->no_wait) {
        command_print_outcome(cmd, answer, NULL);
        return TRUE;
    }

    g_autoptr(json_t) ended = command_await_task_end(cmd, connection, reply.task, error);
    if (!ended) {
        command_print_reply_warnings(answer);
        return FALSE;
    }

    const gboolean is_done = conclude_task(cmd, connection, ended, error);
    command_print_outcome(cmd, answer, ended);
    return is_done;
}

gboolean command_may_ask_for_downtime(const CommandContext *cmd)
{
    return command_should_confirm(cmd) && command_is_human_output(cmd) &&
           isatty(STDERR_FILENO) &&
           !consent_is_explicit(cmd->options->consent, WIRE_REASON_DOWNTIME);
}

gboolean command_ask_for_downtime(const CommandContext *cmd, const char *names, GError **error)
{
    g_autofree char *clean = text_sanitize(names);
    g_autofree char *question = g_strdup_printf(
        "This needs %s to be off. Shut down, and start again afterwards?", clean);
    if (!command_ask_yes_no(cmd, question, 0))
        return wire_fail_reason(error, WIRE_REASON_DOWNTIME, WIRE_ERROR_CANCELLED, NULL,
                                "%s: nothing was changed", names);

    client_accept(cmd->client, WIRE_REASON_DOWNTIME);
    return TRUE;
}

/* The first call has printed the effects. */
static gboolean repeat_with_downtime(const CommandContext *cmd, Connection *connection,
                                     GError **error)
{
    const char *guest = backup_restore_params(cmd->params).over;
    if (!guest)
        guest = guest_show_params(cmd->params).guest;
    if (!command_ask_for_downtime(cmd, guest ? guest : "the guest", error))
        return FALSE;

    json_t *params = command_params_for_method(cmd, cmd->method);
    g_autoptr(json_t) answer =
        client_call(cmd->client, connection, cmd->method->name, params, ANSWER_DEADLINE, error);
    return command_await_and_print_result(cmd, connection, answer, error);
}

gboolean command_run_method(const CommandContext *cmd, GError **error)
{
    if (plan_wants_dry_run(cmd))
        return command_plan_method(cmd, error);
    if (!command_confirm_by_typing_name(cmd, error))
        return FALSE;

    Connection *connection = NULL;
    g_autoptr(GError) failure = NULL;
    g_autoptr(json_t) answer = command_call_method(cmd, &connection, &failure);
    if (command_await_and_print_result(cmd, connection, answer, &failure))
        return TRUE;

    if (wire_error_reason(failure) == WIRE_REASON_DOWNTIME && command_may_ask_for_downtime(cmd))
        return repeat_with_downtime(cmd, connection, error);
    return wire_pass(error, &failure);
}

gboolean command_guest_delete(const CommandContext *cmd, GError **error)
{
    const gboolean asks = !guest_delete_params(cmd->params).confirm && isatty(STDIN_FILENO) &&
                          !plan_wants_dry_run(cmd);
    if (asks && !print_removal_plan(cmd, error))
        return FALSE;

    return command_run_method(cmd, error);
}

/* ---- logs ---- */

gboolean command_log(const CommandContext *cmd, GError **error)
{
    Connection *connection = command_find_connection(cmd, error);
    gboolean follow = log_arguments(cmd->params).follow;
    TaskLogParams params = task_log_params(cmd->params);

    for (;;) {
        g_autoptr(json_t) piece =
            command_send_rpc(cmd, connection, "task.log", task_log_params_json(&params), error);
        if (!piece)
            return FALSE;

        const TaskLogResult log = task_log_result(piece);
        if (!command_is_human_output(cmd) && !follow)
            return command_print_result(cmd, piece);
        if (!output_print(log.text)) {
            *cmd->status = 1;
            return TRUE;
        }

        params.offset = WIRE_OR(log, offset, params.offset);
        if (log.end || (!*log.text && !follow) || output_is_closed())
            return TRUE;
        if (!*log.text && !client_sleep(cmd->client, LOG_INTERVAL, error))
            return FALSE;
    }
}

/* ---- events ---- */

/* Prints one line, also as JSON, so that a program can read the events as they arrive. */
static void print_event(const CommandContext *cmd, const json_t *event)
{
    g_autofree char *line = command_is_human_output(cmd)
                                ? output_format_row_as_line(cmd->command->columns, event)
                                : json_dumps(event, WIRE_DUMP);
    g_autofree char *text = g_strconcat(line ? line : "{}", "\n", NULL);
    (void)command_print_text(cmd, text);
}

typedef struct {
    const CommandContext *cmd;
    GHashTable *ready; /* connections whose watch has sent its full initial snapshot */
} EventWatch;

static void on_notification(Connection *connection, const char *method, const json_t *params,
                            gpointer user)
{
    const EventWatch *watching = user;
    if (strcmp(method, "watch.delta") != 0)
        return;

    const WatchDelta delta = watch_delta(params);
    JSON_EACH (event, delta.objects)
        if (g_hash_table_contains(watching->ready, connection))
            print_event(watching->cmd, event);
    if (delta.ready)
        g_hash_table_add(watching->ready, connection);
}

gboolean command_events(const CommandContext *cmd, GError **error)
{
    g_autoptr(GHashTable) ready = g_hash_table_new(NULL, NULL);
    g_autoptr(json_t) kinds = json_pack("[s]", "event");
    const WatchOpenParams params = {.kinds = wire_strings_from_json(kinds)};
    EventWatch self = {.cmd = cmd, .ready = ready};
    client_set_notify_callback(cmd->client, on_notification, &self);

    guint watching = 0;
    for (guint i = 0; i < client_node_count(cmd->client); i++) {
        g_autoptr(GError) failure = NULL;
        g_autoptr(json_t) watch =
            command_call_node(cmd, i, "watch.open", watch_open_params_json(&params), &failure);
        if (watch)
            watching++;
        else
            *cmd->status = command_report_error(failure);
    }

    /* Run until a signal arrives, the output is closed or no node is connected. */
    while (watching > 0 && !output_is_closed() &&
           client_sleep(cmd->client, LOG_INTERVAL, NULL)) {
        watching = 0;
        for (guint i = 0; i < client_node_count(cmd->client); i++)
            watching +=
                connection_get_rpc_client(client_node_at(cmd->client, i)->connection) != NULL;
        if (watching == 0)
            *cmd->status = wire_error_exit_status(WIRE_ERROR_UNREACHABLE);
    }

    client_set_notify_callback(cmd->client, NULL, NULL);
    if (*cmd->status != 0 && watching == 0)
        return wire_fail(error, WIRE_ERROR_UNREACHABLE, "lost the connection to all nodes");
    return TRUE;
}
