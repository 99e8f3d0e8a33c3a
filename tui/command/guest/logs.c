#include "tui/command/guest/logs.h"

#include "backend/wire/params/guest.h"
#include "backend/wire/params/results.h"
#include "tui/command/context.h"
#include "tui/command/output.h"

/* A container also seems stopped for a moment of its reboot. */
enum { STOPPED_REPLIES = 3 };

/* Both methods have the same parameters and results. */
typedef struct {
    const char *method;
    guint pause; /* ms between two readings */
} LogSource;

static const LogSource application = {"guest.logs", 500};
static const LogSource system_log = {"guest.journal",
                                     2000}; /* it runs a program in the guest */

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

static gboolean follow_output(const CommandContext *cmd, Connection *connection,
                              const LogSource *source, json_t *first, GError **error)
{
    g_autoptr(json_t) reply = json_incref(first);
    for (int stopped = 0; stopped < STOPPED_REPLIES && !output_is_closed();) {
        if (!client_sleep(cmd->client, source->pause, NULL))
            return TRUE;

        json_t *params = command_params_for_method(cmd, cmd->method);
        (void)json_object_del(params, "lines");
        wire_set_nonempty_string(params, "cursor", guest_logs_result(reply).cursor);

        g_autoptr(GError) failure = NULL;
        wire_json_unref_and_set(
            &reply, command_send_rpc(cmd, connection, source->method, params, &failure));
        if (g_error_matches(failure, WIRE_ERROR, WIRE_ERROR_CANCELLED))
            return TRUE;
        if (source == &system_log && g_error_matches(failure, WIRE_ERROR, WIRE_ERROR_STATE)) {
            command_print_notice("%s", failure->message); /* it has stopped */
            return TRUE;
        }
        if (!reply)
            return wire_pass(error, &failure);

        print_reply(cmd, reply);
        stopped = guest_logs_result(reply).running ? 0 : stopped + 1;
    }
    return TRUE;
}

static const LogSource *choose_source(const CommandContext *cmd, Connection *connection,
                                      GError **error)
{
    const GuestShowParams params = {.guest = guest_logs_params(cmd->params).guest,
                                    .brief = true};
    g_autoptr(json_t) guest =
        command_send_rpc(cmd, connection, "guest.show", guest_show_params_json(&params), error);
    if (!guest)
        return NULL;

    return guest_item(guest).image ? &application : &system_log;
}

gboolean command_guest_logs(const CommandContext *cmd, GError **error)
{
    Connection *connection = command_find_connection(cmd, error);
    if (!connection)
        return FALSE;

    const LogSource *source = choose_source(cmd, connection, error);
    if (!source)
        return FALSE;

    g_autoptr(json_t) reply =
        command_call_with_command_params(cmd, connection, source->method, error);
    if (!reply)
        return FALSE;

    const gboolean follows = logs_arguments(cmd->params).follow;
    if (!follows && !command_is_human_output(cmd))
        return command_print_result(cmd, reply);

    print_reply(cmd, reply);
    if (!follows || !guest_logs_result(reply).running)
        return TRUE;
    return follow_output(cmd, connection, source, reply, error);
}
