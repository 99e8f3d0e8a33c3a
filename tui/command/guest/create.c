/* guest create: on the named node, or on the one that the cluster chooses. */
#include "backend/placement/answer.h"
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
    const WireMethod *method = wire_method_find("guest.place_new");
    g_autoptr(json_t) result =
        act_call(act, connection, method->name, act_params(act, method), error);
    const PlacementAnswer placed = placement_answer(result);
    if (!result)
        return FALSE;
    if (!placed.node)
        return wire_fail(error, WIRE_ERROR_STATE, "nothing was created: %s", placed.reason);
    act_remark("%s", placed.reason ? placed.reason : placed.node);
    return client_select_node(act->client, placed.node, act->options, error) &&
           act_change(act, error);
}
