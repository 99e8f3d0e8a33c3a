/* create/first_listing - holds back the requests that create guests until the store has
 * this node's.
 *
 * Whether a number, name, UUID or MAC address is free is judged from the store. But a guest
 * that was defined while the agent was down, or before its store was made, gets there only
 * after the drivers have listed it. */
#pragma once

#include "agent/rpc/request.h"

/* Returns TRUE if it has taken the request. That is later passed to its handler again, which
 * thus judges everything anew, or fails with WIRE_ERROR_UNAVAILABLE. */
gboolean guest_first_listing_defer(Request *request);
