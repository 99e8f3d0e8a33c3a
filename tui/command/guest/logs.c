#include "tui/command/guest/logs.h"

#include "backend/wire/params/results.h"
#include "tui/command/context.h"
#include "tui/command/output.h"

/* A container also seems stopped for a moment of its reboot. */
enum { FOLLOW_PAUSE = 500 /* ms */, STOPPED_REPLIES = 3 };

/* With --follow, JSON output has one reply per line. */
static void print_reply(const CommandContext *cmd, const json_t *reply)
{
    const GuestLogsResult result = guest_logs_result(reply);
    if (result.skipped)
        command_print_notice(
            "Warning: some output is missing: it came faster than it was read");
    if (!*result.text)
        return;

    if (command_is_human_output(cmd)) {
        g_autofree char *text = wire_text_sanitize(result.text, -1, TRUE);
        (void)command_print_text(cmd, text);
        return;
    }

    g_autofree char *json = json_dumps(reply, JSON_COMPACT);
    (void)command_print_line(cmd, "%s%s", cmd->options->format == OUTPUT_YAML ? "- " : "",
                             json);
}

static gboolean follow_output(const CommandContext *cmd, Connection *connection, json_t *first,
                              GError **error)
{
    g_autoptr(json_t) reply = json_incref(first);
    for (int stopped = 0; stopped < STOPPED_REPLIES && !output_is_closed();) {
        if (!client_sleep(cmd->client, FOLLOW_PAUSE, NULL))
            return TRUE;

        json_t *params = command_params_for_method(cmd, cmd->method);
        (void)json_object_del(params, "lines");
        wire_set_string(params, "cursor", guest_logs_result(reply).cursor);

        g_autoptr(GError) failure = NULL;
        wire_json_unref_and_set(
            &reply, command_send_rpc(cmd, connection, cmd->method->name, params, &failure));
        if (g_error_matches(failure, WIRE_ERROR, WIRE_ERROR_CANCELLED))
            return TRUE;
        if (!reply)
            return wire_pass(error, &failure);

        print_reply(cmd, reply);
        stopped = guest_logs_result(reply).running ? 0 : stopped + 1;
    }
    return TRUE;
}

gboolean command_guest_logs(const CommandContext *cmd, GError **error)
{
    Connection *connection = NULL;
    g_autoptr(json_t) reply = command_call_method(cmd, &connection, error);
    if (!reply)
        return FALSE;

    const gboolean follows = logs_arguments(cmd->params).follow;
    if (!follows && !command_is_human_output(cmd))
        return command_print_result(cmd, reply);

    print_reply(cmd, reply);
    if (!follows || !guest_logs_result(reply).running)
        return TRUE;
    return follow_output(cmd, connection, reply, error);
}
