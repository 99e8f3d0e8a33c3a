/* node log, node restart and node service. */
#include "backend/wire/params/node.h"
#include "backend/wire/params/results.h"
#include "tui/command/context.h"
#include "tui/command/extra_parameters.h"
#include "tui/command/output.h"
#include "tui/command/warning.h"

enum { FOLLOW_PAUSE = 500, RETURN_PAUSE = 500 /* ms */, RETURN_TRIES = 120 };

/* With --follow, JSON output has one entry per line. */
static void print_journal_entries(const CommandContext *cmd, const json_t *answer)
{
    g_autoptr(GString) text = g_string_new(NULL);
    WIRE_EACH (journal_entry_item, entry, node_journal_result(answer).entries) {
        g_autofree char *json =
            command_is_human_output(cmd) ? NULL : json_dumps(entry.json, JSON_COMPACT);
        g_string_append_printf(text, "%s%s\n", cmd->options->format == OUTPUT_YAML ? "- " : "",
                               json ? json : entry.line);
    }
    (void)command_print_text(cmd, text->str);
}

/* Follows the log until a signal arrives or the output is closed. */
static gboolean follow_log(const CommandContext *cmd, Connection *connection,
                           const json_t *first, GError **error)
{
    g_autoptr(json_t) answer = json_deep_copy(first);
    NodeJournalResult page = node_journal_result(answer);
    g_autoptr(GError) failure = NULL;
    gboolean behind = FALSE;

    while (!output_is_closed() && (behind || client_sleep(cmd->client, FOLLOW_PAUSE, NULL))) {
        json_t *params = command_params_for_method(cmd, cmd->method);
        json_object_del(params, "lines");
        wire_set_string(params, "after", WIRE_OR(page, cursor, "start"));
        wire_json_unref_and_set(
            &answer, command_send_rpc(cmd, connection, cmd->method->name, params, &failure));
        if (!answer && wire_error_code(failure) == WIRE_ERROR_CANCELLED)
            return TRUE;
        if (!answer)
            return wire_pass(error, &failure);

        print_journal_entries(cmd, answer);
        page = node_journal_result(answer);
        behind = page.more;
    }
    return TRUE;
}

gboolean command_node_log(const CommandContext *cmd, GError **error)
{
    const NodeJournalParams params = node_journal_params(cmd->params);
    gboolean follows = journal_arguments(cmd->params).follow;
    if (follows && params.until)
        return wire_fail_field(error, WIRE_ERROR_PARAMS, "until",
                               "give only one of --follow and --until");

    Connection *connection = NULL;
    g_autoptr(json_t) answer = command_call_method(cmd, &connection, error);
    if (!answer)
        return FALSE;

    const NodeJournalResult page = node_journal_result(answer);
    size_t count = json_array_size(page.entries);
    gboolean wants_more =
        params.given.lines ? (gint64)count < params.lines : params.given.since;
    if (wants_more && page.more)
        command_print_warning("only the newest %zu entries are shown: narrow it with --since, "
                              "--until or --unit",
                              count);

    if (!follows && !command_is_human_output(cmd))
        return command_print_result(cmd, answer);
    if (!follows && !count)
        command_print_notice("no journal entry matches");
    print_journal_entries(cmd, answer);
    return !follows || follow_log(cmd, connection, answer, error);
}

/* Reconnects after a restart of the agent, which ends this session but not the task. */
static Connection *reconnect_after_agent_restart(const CommandContext *cmd,
                                                 const Connection *lost, GError **error)
{
    for (int i = 1; client_sleep(cmd->client, RETURN_PAUSE, error); i++) {
        const ClientNode *node =
            client_reconnect(cmd->client, lost, NULL, i < RETURN_TRIES ? NULL : error);
        if (node || i == RETURN_TRIES)
            return node ? node->connection : NULL;
    }
    return NULL;
}

gboolean command_node_service(const CommandContext *cmd, GError **error)
{
    Connection *connection = NULL;
    g_autoptr(GError) failure = NULL;
    g_autoptr(json_t) answer = command_call_method(cmd, &connection, error);
    if (!answer)
        return FALSE;
    if (command_await_and_print_result(cmd, connection, answer, &failure))
        return TRUE;

    if (connection_get_rpc_client(connection) ||
        g_strcmp0(node_service_params(cmd->params).action, "stop") == 0)
        return wire_pass(error, &failure);
    connection = reconnect_after_agent_restart(cmd, connection, error);
    return connection && command_await_and_print_result(cmd, connection, answer, error);
}
