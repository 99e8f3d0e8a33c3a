/* guest create --any-node: the cluster chooses the node. */
#include "backend/placement/answer.h"
#include "backend/wire/error.h"
#include "tui/command/act.h"
#include "tui/screen/text.h"

#include <stdio.h>

char *act_choose_node(const Act *act, Connection *connection, GError **error)
{
    const WireMethod *method = wire_method_find("guest.place_new");
    g_autoptr(json_t) result =
        act_call(act, connection, method->name, act_params(act, method), error);
    const PlacementAnswer placed = placement_answer(result);
    if (!result)
        return NULL;
    if (!placed.node)
        return wire_fail_null(error, WIRE_ERROR_STATE, "nothing was created: %s",
                              placed.reason);
    g_autofree char *reason = text_clean(placed.reason ? placed.reason : placed.node);
    fprintf(stderr, "%s\n", reason);
    return g_strdup(placed.node);
}
