#include "tui/command/guest/relay.h"

#include "tui/connection/relay.h"
#include "tui/prompt/ask.h"

enum {
    RECONNECT_TIMEOUT = 600 /* seconds; equals the timeout of the node's task */,
    PAUSE = 1000 /* ms */
};

struct Relayed {
    const CommandContext *cmd;
    Connection *connection;
    RelayServer *relay;
    gboolean setup_done;
    GError *failure;
};

static void on_relay_setup_done(const GError *error, gpointer user)
{
    Relayed *relayed = user;
    relayed->setup_done = TRUE;
    relayed->failure = error ? g_error_copy(error) : NULL;
}

static void on_ssh_prompt(const Prompt *prompt, gpointer user)
{
    g_auto(AskAnswers) answers = ask_on_terminal(prompt);
    relay_server_answer_ssh_prompt(((Relayed *)user)->relay, (const char *const *)answers);
}

static void on_warning(const char *text, gpointer user)
{
    command_print_notice("gantry: %s", text);
}

static Relayed *start_file_relay_server(const CommandContext *cmd, Connection *connection,
                                        const RelaySource *source, GError **error)
{
    static const RelayEvents events = {on_relay_setup_done, on_ssh_prompt, on_warning};
    g_autoptr(Relayed) relayed = g_new(Relayed, 1);
    *relayed = (Relayed){cmd, connection};
    relayed->relay = relay_server_new(connection, source, &events, relayed);

    while (!relayed->setup_done)
        if (!client_iterate_main_loop(cmd->client, error))
            return NULL;
    if (relayed->failure)
        return wire_pass_null(error, &relayed->failure);
    return g_steal_pointer(&relayed);
}

Relayed *file_relay_serve_local_file(const CommandContext *cmd, Connection *connection,
                                     const char *path, gboolean writable, GError **error)
{
    return start_file_relay_server(cmd, connection,
                                   &(RelaySource){.path = path, .writable = writable}, error);
}

Relayed *file_relay_start_for_ssh_source(const CommandContext *cmd, Connection *connection,
                                         const char *target, GError **error)
{
    g_autoptr(Target) host = connect_target_parse(target, error);
    if (!host)
        return NULL;
    if (!host->host)
        return wire_fail_null(error, WIRE_ERROR_PARAMS, "\"%s\" is not an SSH target", target);

    const RelaySource source = {NULL, host, cmd->options->ssh_config, !ask_can_prompt_user()};
    return start_file_relay_server(cmd, connection, &source, error);
}

void file_relay_free(Relayed *relayed)
{
    if (!relayed)
        return;
    relay_server_free(relayed->relay);
    g_clear_error(&relayed->failure);
    g_free(relayed);
}

const char *file_relay_get_id(const Relayed *relayed)
{
    return relay_server_get_id(relayed->relay);
}

void file_relay_allow_guest_shutdown(Relayed *relayed, const char *guest)
{
    if (relayed && guest)
        relay_server_allow_guest_shutdown(relayed->relay, guest);
}

static gboolean reconnect_node(const Relayed *relayed)
{
    Connection *connection = relayed->connection;
    const gint64 end = g_get_monotonic_time() + (gint64)RECONNECT_TIMEOUT * G_USEC_PER_SEC;
    command_print_notice("the connection to %s is lost; the import resumes when it is back",
                         connection_name(connection));

    while (!connection_get_rpc_client(connection)) {
        if (connection_state(connection) == CONNECTION_REFUSED) {
            if (wire_error_code(connection_get_error(connection)) != WIRE_ERROR_UNREACHABLE)
                return FALSE;
            connection_retry(connection);
        }
        if (g_get_monotonic_time() > end || !client_sleep(relayed->cmd->client, PAUSE, NULL))
            return FALSE;
    }
    return TRUE;
}

gboolean file_relay_follow_task_with_retry(Relayed *relayed, const char *task, json_t **ended,
                                           GError **error)
{
    g_autoptr(GError) failure = NULL;
    do {
        g_clear_error(&failure);
        if (command_follow_task(relayed->cmd, relayed->connection, task, ended, &failure))
            return TRUE;
    } while (wire_error_code(failure) == WIRE_ERROR_UNREACHABLE && reconnect_node(relayed));

    g_autofree char *aftermath = relay_server_format_guest_shutdowns(relayed->relay);
    if (!*ended)
        command_print_notice(
            "the node cannot read the source data unless this command is running: "
            "run the command again within %d minutes to resume",
            RECONNECT_TIMEOUT / 60);
    if (aftermath)
        command_print_notice("%s", aftermath);
    return wire_pass(error, &failure);
}
