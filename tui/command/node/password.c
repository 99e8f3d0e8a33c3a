/* node password. It takes no option for the password: every user of a machine can read the
 * arguments of its processes, and the shell's history keeps them. */
#include "backend/wire/params/node.h"
#include "tui/command/context.h"
#include "tui/prompt/ask.h"

#include <unistd.h>

gboolean command_node_password(const CommandContext *cmd, GError **error)
{
    Connection *connection = command_find_connection(cmd, error);
    if (!connection)
        return FALSE;

    const gboolean typed = isatty(STDIN_FILENO);
    g_autofree char *label =
        g_strconcat("New password of root on ", connection_name(connection), NULL);
    char *password = ask_secret(label),
         *again = password && typed ? ask_secret("Once more") : NULL;

    const NodePasswordParams params = {.password = password, .again = again};
    g_autoptr(json_t) answer = NULL;
    if (!password || (typed && !again))
        wire_error_set(error, typed ? WIRE_ERROR_CANCELLED : WIRE_ERROR_PARAMS,
                       "no password was given: type it, or write it to standard input");
    else if (!g_utf8_validate(password, -1, NULL) ||
             (again && !g_utf8_validate(again, -1, NULL)))
        wire_error_set(error, WIRE_ERROR_PARAMS,
                       "the password is not UTF-8: see the terminal's character set");
    else
        answer = command_send_rpc(cmd, connection, "node.password",
                                  node_password_params_json(&params), error);

    secret_wipe_and_free(password);
    secret_wipe_and_free(again);
    return command_await_and_print_result(cmd, connection, answer, error);
}
