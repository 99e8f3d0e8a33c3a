/* guest create: on the node that is asked, or on the one that the cluster chooses. */
#include "backend/wire/error.h"
#include "tui/command/act.h"
#include "tui/command/own.h"

gboolean act_guest_create(const Act *act, GError **error)
{
    if (!create_arguments(act->params).any_node)
        return act_change(act, error);
    if (node_arguments(act->params).node)
        return wire_fail(error, WIRE_ERROR_PARAMS, "--node and --any-node exclude each other");
    Connection *connection = act_find_connection(act, error);
    if (!connection || !connection_peer(connection)->peers)
        return connection && act_change(act, error);
    g_autofree char *node = act_choose_node(act, connection, error);
    return node && client_focus(act->client, node, act->options, error) &&
           act_change(act, error);
}
