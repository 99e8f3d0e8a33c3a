/* placement/answer - a placement as guest.place and guest.place_new answer it. */
#pragma once

#include "backend/wire/message.h"
#include "backend/wire/struct.h"

/* node is absent when none can take the guest. nodes has a PlacementOption for each node of the
 * cluster, the best first. */
#define PLACEMENT_ANSWER(X) X(STRING, guest) X(STRING, node) X(STRING, reason) X(JSON, nodes)
WIRE_STRUCT(PlacementAnswer, placement_answer, PLACEMENT_ANSWER)

/* objection is "" for a node that fits. unreached: the guest's disks that it does not reach.
 * memory is 0 when the node has not told it. */
#define PLACEMENT_OPTION(X)                                                                    \
    X(STRING, node)                                                                            \
    X(BOOLEAN, suitable)                                                                       \
    X(STRING, objection) X(STRING, unreached) X(INTEGER, memory) X(INTEGER, free)
WIRE_STRUCT(PlacementOption, placement_option, PLACEMENT_OPTION)
