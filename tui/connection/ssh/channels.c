/* A connection's channels other than RPC: streams and shells, each with its own descriptor. */
#include "backend/base/error.h"
#include "backend/base/text.h"
#include "tui/connection/local.h"
#include "tui/connection/private.h"

#include <string.h>
#include <unistd.h>

struct ConnectionShell {
    Connection *connection; /* holds a reference; for resizing over SSH */
    guint session; /* number of the SSH session that runs the shell; 0: a local shell */
    guint channel;
    int descriptor;
    GPid pid; /* PID of a local shell; 0 over SSH */
};

static gboolean check_connected(const Connection *connection, GError **error)
{
    if (connection->state == CONNECTION_CONNECTED && !connection->lost)
        return TRUE;
    return wire_fail(error, WIRE_ERROR_UNREACHABLE, "%s is not connected",
                     connection_name(connection));
}

/* Identifiers come from the agent, which is not trusted. */
static gboolean is_stream_id(const char *stream)
{
    size_t length = strlen(stream);
    return length >= 1 && length <= 64 && wire_text_check_not_option(stream, NULL) &&
           strspn(stream, G_CSET_a_2_z G_CSET_A_2_Z G_CSET_DIGITS "-_.") == length;
}

int connection_open_stream(Connection *connection, const char *stream, GError **error)
{
    const char *name = connection_name(connection);
    if (!check_connected(connection, error))
        return -1;
    if (!is_stream_id(stream))
        return wire_fail_negative(error, WIRE_ERROR_PARSE,
                                  "%s: the agent returned an invalid stream identifier", name);

    int agent;
    if (connection->tunnel)
        agent = tunnel_open_exec_channel(connection->tunnel, CONNECTION_BRIDGE, NULL);
    else
        agent = local_agent_connect(connection->target->path, name, error);
    if (agent >= 0)
        return local_open_agent_stream_fd(agent, name, connection->target->relay, stream,
                                          error);

    if (connection->tunnel)
        wire_error_set(error, WIRE_ERROR_FAILED, "%s: out of file descriptors", name);
    return -1;
}

/* ---- shells ---- */

ConnectionShell *connection_open_shell(Connection *connection, const char *term, int rows,
                                       int columns, GError **error)
{
    if (!check_connected(connection, error))
        return NULL;
    if (connection->target->relay)
        return wire_fail_null(
            error, WIRE_ERROR_UNAVAILABLE,
            "a shell on %s needs SSH: open this node's shell, and run ssh there",
            connection_name(connection));

    ConnectionShell shell = {connection};
    if (connection->tunnel) {
        shell.session = connection->session;
        shell.descriptor =
            tunnel_open_shell(connection->tunnel, term, rows, columns, &shell.channel);
        if (shell.descriptor < 0)
            return wire_fail_null(error, WIRE_ERROR_FAILED, "%s: out of file descriptors",
                                  connection_name(connection));
    } else {
        shell.descriptor = local_open_shell(term, rows, columns, &shell.pid, error);
        if (shell.descriptor < 0)
            return NULL;
    }
    connection->references++;
    return g_memdup2(&shell, sizeof shell);
}

int connection_shell_get_fd(const ConnectionShell *shell)
{
    return shell->descriptor;
}

void connection_shell_resize(ConnectionShell *shell, int rows, int columns)
{
    const Connection *connection = shell->connection;
    if (!shell->session)
        local_shell_resize(shell->descriptor, rows, columns);
    else if (connection->tunnel && shell->session == connection->session)
        tunnel_resize_pty(connection->tunnel, shell->channel, rows, columns);
}

void connection_shell_close(ConnectionShell *shell)
{
    if (!shell)
        return;

    if (shell->pid)
        local_shell_close(shell->descriptor, shell->pid);
    else
        close(shell->descriptor);
    connection_unref(shell->connection);
    g_free(shell);
}
