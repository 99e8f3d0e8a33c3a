/* node updates, and node upgrade for one node: a first task makes the plan, which is shown for
 * confirmation. A second task installs the updates, whether or not this command stays
 * connected. */
#include "tui/command/node/updates.h"

#include "backend/updates/packages.h"
#include "backend/wire/action/plan.h"
#include "backend/wire/params/node.h"
#include "backend/wire/params/results.h"
#include "backend/wire/params/task.h"
#include "backend/wire/task.h"
#include "tui/command/action/print_plan.h"
#include "tui/command/extra_parameters.h"
#include "tui/command/steps.h"
#include "tui/prompt/ask.h"
#include "tui/screen/text.h"

#include <stdio.h>
#include <string.h>

enum {
    LOG_INTERVAL = 250,
    RETRY_INTERVAL = 1000,
    SURVEY_DEADLINE = 250000 /* ms */,
    AGENT_TIMEOUT = 600 /* s */
};

/* ---- calls ---- */

json_t *upgrade_run_task(const CommandContext *cmd, Connection *connection, const char *method,
                         json_t *params, GError **error)
{
    g_autoptr(json_t) reply = command_call_rpc(cmd, connection, method, params, error);
    if (!reply)
        return NULL;

    g_autoptr(json_t) ended = command_await_task(cmd, connection, task_reply(reply).task,
                                                 connection_name(connection), error);
    if (!ended)
        return NULL;

    json_t *result = task_result_of(ended);
    return json_is_object(result) ? json_incref(result) : json_object();
}

json_t *upgrade_call_rpc_with_retry(const CommandContext *cmd, Connection *connection,
                                    const char *method, json_t *params, guint seconds,
                                    GError **error)
{
    g_autoptr(json_t) given = params;
    const gint64 end = g_get_monotonic_time() + (gint64)seconds * G_USEC_PER_SEC;
    for (;;) {
        g_autoptr(GError) failure = NULL;
        json_t *answer = client_call(cmd->client, connection, method, json_incref(given),
                                     SURVEY_DEADLINE, &failure);
        if (answer)
            return answer;

        WireErrorCode code = wire_error_code(failure);
        if (code == WIRE_ERROR_NOT_ALLOWED || code == WIRE_ERROR_METHOD ||
            code == WIRE_ERROR_NOT_FOUND || g_get_monotonic_time() > end)
            return wire_pass_null(error, &failure);

        /* Do not retry a permanent failure, such as a refused key. */
        ConnectionState state = connection_state(connection);
        if (state == CONNECTION_REFUSED && connection_get_error(connection) &&
            wire_error_code(connection_get_error(connection)) == WIRE_ERROR_AUTH)
            return wire_fail_null(error, WIRE_ERROR_AUTH, "%s",
                                  connection_get_error(connection)->message);

        if (state == CONNECTION_WAITING || state == CONNECTION_REFUSED)
            connection_retry(connection);
        if (!client_sleep(cmd->client, RETRY_INTERVAL, error))
            return NULL;
    }
}

/* ---- output ---- */

void upgrade_print_progress(const CommandContext *cmd, const char *format, ...)
{
    g_autofree char *raw = TEXT_FROM_ARGUMENTS(format);
    g_autofree char *text = text_sanitize(g_strchomp(raw));
    const char *last = strrchr(text, '\n');

    const gboolean in_dialog = prompts_are_shown_in_tui_dialog();
    FILE *out = command_is_human_output(cmd) && !in_dialog ? stdout : stderr;
    if (in_dialog)
        (void)fprintf(out, "\r%s\n", last ? last + 1 : text);
    else
        (void)fprintf(out, "%s\n", text);
    (void)fflush(out);
}

void upgrade_print_prefixed_lines(const CommandContext *cmd, const char *before,
                                  WireStrings texts)
{
    for (gsize i = 0; command_is_human_output(cmd) && i < texts.count; i++)
        command_print_line(cmd, "%s%s", before, wire_strings_get_nth(texts, i));
}

char *upgrade_format_summary(const json_t *object)
{
    const NodeUpdatesResult survey = node_updates_result(object);
    GString *text = g_string_new(NULL);
    int count = (int)survey.count;
    int security = (int)survey.security;
    int removals = (int)json_array_size(survey.packages) - count;

    if (count)
        g_string_append_printf(text, "%d update%s", count, count == 1 ? "" : "s");
    else if (!WIRE_OR(survey, package_lists, true))
        g_string_append(text, "not checked yet, since apt has no package lists: run 'gantry "
                              "node updates --refresh'");
    else
        g_string_append(text, "no updates");
    if (security)
        g_string_append_printf(text, ", %d for security", security);
    if (removals > 0)
        g_string_append_printf(text, ", %d to remove", removals);
    if (survey.new_release)
        g_string_append_printf(text, "; they lead to another release, Debian %d",
                               (int)survey.new_release);

    STRINGS_EACH (reason, survey.reboot_reasons)
        g_string_append_printf(text, "%s%s",
                               EACH_INDEX(reason) ? "; " : "; a reboot is needed: ", reason);
    if (!survey.reboot_reasons.count && node_upgrade_result(object).reboot_expected)
        g_string_append(text, "; the new kernel will need a reboot");
    return g_string_free(text, FALSE);
}

static void print_updates(const CommandContext *cmd, const char *node, NodeUpdatesResult survey)
{
    static const CommandColumn columns[] = {{"package", "PACKAGE"},
                                            {"old", "INSTALLED"},
                                            {"new", "NEW"},
                                            {"security", "SECURITY", AS_YES},
                                            {NULL}};
    g_autoptr(json_t) rows = json_deep_copy(survey.packages);
    g_autofree char *summary = upgrade_format_summary(survey.json);
    JSON_EACH (row, rows)
        if (!package_change(row).new)
            wire_set_string(row, "new", "(is removed)");

    command_print_line(cmd, "%s: %s", node, summary);
    if (json_array_size(rows))
        command_print_table(cmd, columns, rows);
}

/* ---- node updates ---- */

static json_t *check_node_updates(const CommandContext *cmd, guint index, GError **error)
{
    Connection *connection = client_connection(cmd->client, index, error);
    if (updates_arguments(cmd->params).refresh &&
        !command_run_task(cmd, connection, "node.refresh", NULL, error))
        return NULL;
    return command_call_rpc(cmd, connection, "node.updates", NULL, error);
}

gboolean command_node_updates(const CommandContext *cmd, GError **error)
{
    g_autoptr(json_t) all = json_array();
    if (!node_arguments(cmd->params).node && !client_connect_other_nodes(cmd->client, error))
        return FALSE;

    for (guint i = 0; i < client_node_count(cmd->client); i++) {
        g_autoptr(GError) failure = NULL;
        json_t *survey = check_node_updates(cmd, i, &failure);
        if (!survey && wire_error_code(failure) == WIRE_ERROR_CANCELLED)
            return wire_pass(error, &failure);
        if (!survey) {
            *cmd->status = command_report_error(failure);
            continue;
        }
        json_array_append_new(all, survey);
        if (!command_is_human_output(cmd))
            continue;

        const NodeUpdatesResult updates = node_updates_result(survey);
        const char *node = WIRE_OR(updates, node, "?");
        print_updates(cmd, node, updates);
        upgrade_print_prefixed_lines(cmd, "held back: ", updates.held);
        if (updates.interrupted)
            command_print_line(
                cmd, "dpkg was interrupted: run 'gantry node upgrade %s --repair'", node);
    }

    if (command_is_human_output(cmd) && json_array_size(all) &&
        !updates_arguments(cmd->params).refresh)
        command_print_line(cmd, "Based on the cached package lists; --refresh updates them.");
    return command_is_human_output(cmd) || command_print_result(cmd, all);
}

/* ---- node upgrade ---- */

/* The upgrade may restart the agent and sshd, so reconnect if the session is lost. */
static gboolean follow_log(const CommandContext *cmd, Connection *connection, const char *task,
                           GError **error)
{
    TaskLogParams params = {.task = task};
    for (;;) {
        g_autoptr(json_t) piece = upgrade_call_rpc_with_retry(
            cmd, connection, "task.log", task_log_params_json(&params), AGENT_TIMEOUT, error);
        const TaskLogResult log = task_log_result(piece);
        if (*log.text)
            upgrade_print_progress(cmd, "%s", log.text);
        params.offset = WIRE_OR(log, offset, params.offset);

        if (log.end)
            return TRUE;
        if (!piece || (!*log.text && !client_sleep(cmd->client, LOG_INTERVAL, error)))
            return wire_fail_prefix(
                error, "the upgrade continues, see 'gantry task log %s --follow': ", task);
    }
}

static gboolean install_updates(const CommandContext *cmd, Connection *connection,
                                GError **error)
{
    NodeUpgradeParams params = node_upgrade_params(cmd->params);
    params.no_refresh = true; /* the plan already fetched the package lists */
    g_autoptr(json_t) reply = command_call_rpc(cmd, connection, "node.upgrade",
                                               node_upgrade_params_json(&params), error);
    if (!reply || cmd->no_wait)
        return command_await_and_print_result(cmd, connection, reply, error);

    const char *task = task_reply(reply).task, *node = connection_name(connection);
    if (!follow_log(cmd, connection, task, error))
        return FALSE;

    g_autoptr(json_t) ended = NULL;
    gboolean ok = command_follow_task(cmd, connection, task, &ended, error);
    if (ended && !command_is_human_output(cmd))
        return command_print_result(cmd, ended) && ok;
    if (!ok)
        return FALSE;

    const NodeUpgradeResult result = node_upgrade_result(task_result_of(ended));
    int count = (int)result.count;
    command_print_line(cmd, "%s: %d package%s upgraded", node, count, count == 1 ? "" : "s");
    upgrade_print_prefixed_lines(cmd, "a reboot is needed: ", result.reboot_reasons);
    return !result.reboot_needed ||
           command_print_line(cmd, "'gantry node reboot %s' shows what that does to the guests",
                              node);
}

static gboolean reject_rolling_upgrade_options(const CommandContext *cmd, GError **error)
{
    static const char *const rolling[] = {"status",  "resume",     "abandon",
                                          "reboot",  "with_disks", "skip",
                                          "timeout", "no_ceph",    NULL};
    for (const char *const *name = rolling; *name; name++) {
        g_autofree char *option = g_strdelimit(g_strdup(*name), "_", '-');
        if (json_object_get(cmd->params, *name))
            return wire_fail_field(error, WIRE_ERROR_PARAMS, *name,
                                   "--%s is for a rolling upgrade: add --all", option);
    }
    return TRUE;
}

gboolean command_node_upgrade(const CommandContext *cmd, GError **error)
{
    if (upgrade_arguments(cmd->params).all)
        return command_node_upgrade_all(cmd, error);
    if (!reject_rolling_upgrade_options(cmd, error))
        return FALSE;

    NodeUpgradeParams params = node_upgrade_params(cmd->params);
    const gboolean plan_only = params.plan;
    params.plan = true;
    Connection *connection = command_find_connection(cmd, error);
    g_autoptr(json_t) plan = upgrade_run_task(cmd, connection, "node.upgrade",
                                              node_upgrade_params_json(&params), error);
    if (!plan)
        return FALSE;

    const NodeUpgradeResult pending = node_upgrade_result(plan);
    const gboolean idle = json_array_size(pending.packages) == 0 && !pending.interrupted;
    if (command_is_human_output(cmd))
        print_updates(cmd, connection_name(connection), node_updates_result(plan));
    else if (idle && !plan_only)
        command_print_result(cmd, plan);
    if (plan_only)
        return command_print_plan_of_result(cmd, plan_nest(plan), plan);

    if (!command_check_plan(cmd, plan_nest(plan), "installed", error))
        return FALSE;
    if (idle)
        return TRUE;

    if (!command_ask_to_continue(cmd, "installed", error))
        return FALSE;
    return install_updates(cmd, connection, error);
}
