/* guest console and guest exec: streams on this terminal. */
#include "backend/wire/error.h"
#include "backend/wire/message.h"
#include "tui/command/act.h"
#include "tui/command/terminal.h"

#include <stdio.h>
#include <unistd.h>

enum { ANSWER_DEADLINE = 30000 /* ms */ };

typedef struct {
    Connection *connection;
    const char *stream;
} Sized;

static void on_resized(int rows, int columns, gpointer user)
{
    const Sized *sized = user;
    RpcClient *rpc = connection_rpc(sized->connection);
    if (rpc)
        rpc_call(rpc, "stream.resize",
                 json_pack("{s:s,s:i,s:i}", "stream", sized->stream, "rows", rows, "columns",
                           columns),
                 ANSWER_DEADLINE, NULL, NULL);
}

/* Asks for the stream and joins it; the answer holds its name. */
static json_t *open_stream(const Act *act, Connection *connection, json_t *params,
                           int *descriptor, GError **error)
{
    g_autoptr(json_t) answer =
        client_call(act->client, connection, act->method->name, params, ANSWER_DEADLINE, error);
    if (!answer)
        return NULL;
    *descriptor =
        connection_open_stream(connection, wire_get_string(answer, "stream", ""), error);
    return *descriptor >= 0 ? g_steal_pointer(&answer) : NULL;
}

/* The status of the program that ended becomes this one's. A console may end without one. */
static gboolean take_end(const Act *act, Connection *connection, const json_t *answer,
                         gboolean program, GError **error)
{
    g_autoptr(json_t) ended =
        client_call(act->client, connection, "stream.wait",
                    json_pack("{s:s}", "stream", wire_get_string(answer, "stream", "")),
                    ANSWER_DEADLINE, error);
    if (!ended)
        return FALSE;
    const json_t *status = json_object_get(ended, "exit");
    const char *why = wire_get_string(ended, "error", NULL);
    if (json_is_integer(status))
        *act->status = (int)(json_integer_value(status) & 0xff);
    else if (why || program)
        wire_error_set(error, wire_error_from_name(wire_get_string(ended, "code", "failed")),
                       "%s", why ? why : "the program's end was not seen");
    return json_is_integer(status) || !(why || program);
}

gboolean act_console(const Act *act, GError **error)
{
    if (!isatty(STDIN_FILENO) || !isatty(STDOUT_FILENO))
        return wire_fail(error, WIRE_ERROR_PARAMS,
                         "guest console and guest shell need a terminal; for programs there is "
                         "guest exec");
    Connection *connection = act_find_connection(act, error);
    if (!connection)
        return FALSE;
    json_t *params = json_copy(act->arguments->params);
    int rows, columns, descriptor;
    terminal_size(&rows, &columns);
    if (!json_object_get(params, "rows"))
        json_object_set_new(params, "rows", json_integer(rows));
    if (!json_object_get(params, "columns"))
        json_object_set_new(params, "columns", json_integer(columns));
    g_autoptr(json_t) answer = open_stream(act, connection, params, &descriptor, error);
    if (!answer)
        return FALSE;
    Sized sized = {.connection = connection, .stream = wire_get_string(answer, "stream", "")};
    TerminalOptions options = {.raw = TRUE, .resized = on_resized, .user = &sized};
    fprintf(stderr, "Connected to %s. Ctrl-] leaves.\r\n",
            wire_get_string(act->arguments->params, "guest", "the guest"));
    gboolean left = FALSE;
    gboolean good = terminal_join(act->client, descriptor, &options, &left, error);
    if (!good)
        return FALSE;
    fprintf(stderr, "\r\n%s\r\n", left ? "Left the console." : "The console has ended.");
    return left || take_end(act, connection, answer, FALSE, error);
}

gboolean act_exec(const Act *act, GError **error)
{
    Connection *connection = act_find_connection(act, error);
    int descriptor;
    g_autoptr(json_t) answer =
        connection ? open_stream(act, connection, json_copy(act->arguments->params),
                                 &descriptor, error)
                   : NULL;
    if (!answer)
        return FALSE;
    TerminalOptions options = {.no_input = act->arguments->no_input};
    gboolean unread = FALSE;
    if (!terminal_join(act->client, descriptor, &options, &unread, error))
        return FALSE;
    if (unread)
        return TRUE;
    return take_end(act, connection, answer, TRUE, error);
}
