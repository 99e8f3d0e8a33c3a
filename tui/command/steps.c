#include "tui/command/steps.h"

#include "backend/base/text.h"
#include "backend/wire/params/results.h"
#include "backend/wire/remedy.h"
#include "backend/wire/task.h"
#include "tui/command/extra_parameters.h"
#include "tui/command/output.h"
#include "tui/command/plan.h"
#include "tui/prompt/ask.h"
#include "tui/screen/markup.h"
#include "tui/screen/text.h"

#include <stdio.h>
#include <string.h>

/* STEP_DEADLINE is long because generating certificates is slow on a busy machine. */
enum { STEP_DEADLINE = 300000 /* ms */, DEFAULT_WIDTH = 80, MAX_WIDTH = 100 /* columns */ };

json_t *command_call_rpc(const CommandContext *cmd, Connection *connection, const char *method,
                         json_t *params, GError **error)
{
    if (!plan_check_call(cmd, method, error)) {
        json_decref(params);
        return NULL;
    }

    json_t *result = client_call(cmd->client, connection, method, params, STEP_DEADLINE, error);
    if (!result && connection)
        g_prefix_error(error, "%s: ", connection_name(connection));
    return result;
}

json_t *command_await_task(const CommandContext *cmd, Connection *connection, const char *task,
                           const char *subject, GError **error)
{
    g_autoptr(json_t) ended = command_wait_task(cmd, connection, task, error);
    if (!ended || task_state_of(ended) == TASK_DONE)
        return g_steal_pointer(&ended);
    return wire_fail_remedy_null(error, remedy_copy_from(ended), WIRE_ERROR_FAILED, NULL,
                                 "%s%s%s", subject ? subject : "", subject ? ": " : "",
                                 command_get_error_text_of_task(ended));
}

gboolean command_await_node_task(const CommandContext *cmd, Connection *connection,
                                 const char *task, GError **error)
{
    g_autoptr(json_t) ended =
        command_await_task(cmd, connection, task, connection_name(connection), error);
    return ended != NULL;
}

gboolean command_run_task(const CommandContext *cmd, Connection *connection, const char *method,
                          json_t *params, GError **error)
{
    g_autoptr(json_t) reply = command_call_rpc(cmd, connection, method, params, error);
    return reply && command_await_node_task(cmd, connection, task_reply(reply).task, error);
}

void command_print_prose(const CommandContext *cmd, const char *format, ...)
{
    if (cmd->quiet)
        return;

    g_autofree char *text = TEXT_FROM_ARGUMENTS(format);
    FILE *out = command_is_human_output(cmd) ? stdout : stderr;
    int columns = output_terminal_width(fileno(out), DEFAULT_WIDTH);
    /* A dialog wraps the text itself. */
    int width = prompts_are_shown_in_tui_dialog() ? G_MAXINT16 : MIN(columns, MAX_WIDTH);

    g_auto(GStrv) lines = text_wrap(text, width);
    for (char **line = lines; *line; line++)
        (void)fprintf(out, "%s%s", *line, line[1] ? "\n" : "");
    (void)fflush(out);
}

static const char *choose_mark(const char *label)
{
    if (!prompts_are_shown_in_tui_dialog())
        return "";
    if (text_is_any(label, "ERASE", "DAMAGE", "LOSE"))
        return FORM_MARK_DANGER;
    return g_str_equal(label, "WARNING") ? FORM_MARK_WARNING : "";
}

void command_print_labelled_plan(const CommandContext *cmd, const char *plan)
{
    enum { LABEL = 9, DIALOG_WIDTH = 70 /* on a screen of 80 columns */ };
    FILE *out = command_is_human_output(cmd) ? stdout : stderr;
    const int columns = prompts_are_shown_in_tui_dialog()
                            ? DIALOG_WIDTH
                            : output_terminal_width(fileno(out), DEFAULT_WIDTH);
    const char *mark = "";

    SPLIT_EACH (line, plan, "\n") {
        if (strlen(line) <= LABEL)
            continue;

        g_autofree char *label = g_strchomp(g_strndup(line, LABEL));
        if (*label)
            mark = choose_mark(label);

        g_auto(GStrv) rows =
            text_wrap(line + LABEL, CLAMP(columns, 2 * LABEL, MAX_WIDTH) - LABEL);
        for (char **row = rows; *row; row++)
            (void)fprintf(out, "%s%-*s%s\n", mark, LABEL, row == rows ? label : "", *row);
    }
    (void)fflush(out);
}

gboolean command_print_prose_or_data(const CommandContext *cmd, json_t *result,
                                     const char *format, ...)
{
    g_autoptr(json_t) stolen = result;
    if (!command_is_human_output(cmd))
        return command_print_result(cmd, stolen);
    g_autofree char *text = TEXT_FROM_ARGUMENTS(format);
    command_print_prose(cmd, "%s", text);
    return TRUE;
}

gboolean command_ask_to_continue(const CommandContext *cmd, const char *done, GError **error)
{
    if (plan_is_wanted(cmd, PLAN_UNTIL_QUESTION))
        return plan_stop_command(error);
    if (confirm_arguments(cmd->params).yes)
        return TRUE;

    g_autofree char *answer = ask_yes_or_no("\nGo on?", 0);
    if (answer &&
        (g_ascii_strcasecmp(answer, "y") == 0 || g_ascii_strcasecmp(answer, "yes") == 0))
        return TRUE;
    return wire_fail(error, WIRE_ERROR_CANCELLED, "nothing was %s%s", done,
                     answer ? "" : ": use --yes to skip the confirmation");
}

Connection *command_connect_to_cluster_node(const CommandContext *cmd, const char *name,
                                            const char *address, GError **error)
{
    for (guint i = 0; i < client_node_count(cmd->client); i++) {
        Connection *connection = client_node_at(cmd->client, i)->connection;
        if (connection_state(connection) == CONNECTION_CONNECTED &&
            strcmp(connection_name(connection), name) == 0)
            return connection;
    }

    g_autoptr(GError) failure = NULL;
    ClientNode *node = client_connect_node(cmd->client, name, &failure);
    if (!node && address && g_hostname_is_ip_address(address) &&
        wire_error_code(failure) == WIRE_ERROR_UNREACHABLE) {
        const ClientNode *failed =
            client_node_at(cmd->client, client_node_count(cmd->client) - 1);
        node = client_reconnect(cmd->client, failed->connection, address, NULL);
    }
    if (!node)
        return wire_pass_null(error, &failure);

    if (strcmp(connection_name(node->connection), name) == 0)
        return node->connection;
    return wire_fail_null(
        error, WIRE_ERROR_CONFLICT,
        "the host name %s connects to the node %s: check its entry in ~/.ssh/config", name,
        connection_name(node->connection));
}

gboolean command_check_all_nodes_online(const json_t *status, const char *reason,
                                        GError **error)
{
    WIRE_EACH (member_item, node, cluster_status_result(status).nodes)
        if (!node.member)
            return wire_fail(
                error, WIRE_ERROR_STATE,
                "%s is not seen in the cluster: %s, so start it, or remove it from the cluster",
                node.name, reason);
    return TRUE;
}

GPtrArray *command_connect_to_all_other_nodes(const CommandContext *cmd, const json_t *status,
                                              const char *reason, GError **error)
{
    g_autoptr(GPtrArray) others = g_ptr_array_new();
    if (!command_check_all_nodes_online(status, reason, error))
        return NULL;

    WIRE_EACH (member_item, node, cluster_status_result(status).nodes) {
        if (node.local)
            continue;
        Connection *connection = command_connect_to_cluster_node(cmd, node.name, NULL, error);
        if (!connection)
            return NULL;
        g_ptr_array_add(others, connection);
    }
    return g_steal_pointer(&others);
}

/* Returns the first error about the node itself, which is more informative than one about nodes
 * that it cannot see. The agent sorts problems by severity. */
static const char *find_queried_node_error(ClusterStatusResult status)
{
    WIRE_EACH (cluster_problem_item, problem, status.problems)
        if (strcmp(problem.severity, "error") == 0 &&
            g_strcmp0(problem.object, WIRE_OR(status, node, "")) == 0)
            return WIRE_OR(problem, text, NULL);
    return NULL;
}

const json_t *command_get_node_corosync_addresses(const json_t *status)
{
    WIRE_EACH (member_item, node, cluster_status_result(status).nodes)
        if (node.local)
            return node.addresses;
    return NULL;
}

gboolean command_check_node_is_quorate(Connection *connection, const json_t *status,
                                       GError **error)
{
    const ClusterStatusResult seen = cluster_status_result(status);
    const char *name = connection_name(connection), *problem = find_queried_node_error(seen);
    if (seen.quorate && json_array_size(command_get_node_corosync_addresses(status)))
        return TRUE;

    if (problem)
        return wire_fail(error, WIRE_ERROR_STATE, "%s", problem);
    if (!seen.cluster)
        return wire_fail(error, WIRE_ERROR_STATE,
                         "%s is in no cluster: name a member with -H, join one by a code with "
                         "gantry cluster enter MEMBER, or make a cluster with "
                         "gantry cluster create NAME",
                         name);
    if (seen.quorate)
        return wire_fail(error, WIRE_ERROR_STATE,
                         "/etc/corosync/corosync.conf on %s is missing or does not list that "
                         "node: copy it from another member of the cluster %s",
                         name, seen.cluster);
    return wire_fail(error, WIRE_ERROR_STATE,
                     "cluster %s is not quorate on %s: see gantry -H %s cluster status",
                     seen.cluster, name, name);
}

gboolean command_check_address_reachable(const json_t *status, const char *address,
                                         const char *field, GError **error)
{
    const char *reason =
        wire_get_string(cluster_status_result(status).unreachable_addresses, address, NULL);
    return !reason || wire_fail_field(error, WIRE_ERROR_PARAMS, field, "%s", reason);
}

json_t *command_get_quorate_cluster_status(const CommandContext *cmd, Connection **connection,
                                           GError **error)
{
    *connection = command_find_connection(cmd, error);
    g_autoptr(json_t) status =
        command_call_rpc(cmd, *connection, "cluster.status", NULL, error);
    return status && command_check_node_is_quorate(*connection, status, error)
               ? g_steal_pointer(&status)
               : NULL;
}
